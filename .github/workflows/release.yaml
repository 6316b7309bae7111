name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  release:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - name: Push the images and write the charts and manifests
        env:
          GITHUB_TOKEN: ${{ github.token }} # ko uses it for ghcr.io
          PLUGIN_PLATFORMS: linux/amd64,linux/arm64,darwin/amd64,darwin/arm64
          REPO_URL: ${{ github.server_url }}/${{ github.repository }}
        run: make dist PUSH=1 "REGISTRY=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" "VERSION=$GITHUB_REF_NAME"
      - name: Push the charts as OCI artifacts
        env:
          GITHUB_TOKEN: ${{ github.token }}
        run: |
          helm="$(go -C tools/toolbox run ./cmd/toolbox helm)/helm"
          "$helm" registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GITHUB_TOKEN"
          for chart in out/dist/release/holdfast-*.tgz; do
            "$helm" push "$chart" "oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
          done
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file CHANGELOG.md out/dist/release/*
