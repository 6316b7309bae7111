name: Full tests

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.system }} ${{ matrix.tier }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        system: [nats, garage, rook, backup, shared]
        tier: [unit, integration, e2e, race]
        include:
          - {system: qemu, tier: e2e}
          - {system: nats, tier: chaos}
          - {system: garage, tier: chaos}
    env:
      HOLDFAST_CACHE: /opt/holdfast-cache
      # A rerun keeps its number, so it repeats the histories of the run that failed.
      HOLDFAST_SEED: ${{ github.run_number }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade test builds an earlier commit
      - uses: actions/setup-go@v6
        with:
          go-version: "~1.26.8"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/cache@v4
        with:
          path: ${{ env.HOLDFAST_CACHE }}
          key: full-${{ matrix.system }}-${{ matrix.tier }}-${{ hashFiles('tools/toolbox/*.go', 'tools/**/go.sum', 'tools/**/Cargo.lock') }}
          restore-keys: tools-${{ runner.arch }}-
      - name: Test with seed ${{ github.run_number }}
        env:
          TARGET: ${{ matrix.tier == 'chaos' && 'chaos' || format('test-{0}', matrix.tier) }}
          FULL: ${{ matrix.tier != 'race' && '1' || '' }}
        run: >-
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME"
          make "$TARGET" GARAGE=source SYSTEM=${{ matrix.system }} "SEED=$HOLDFAST_SEED"
      - name: Make the caches and results readable for upload
        if: always()
        run: sudo chown -R "$USER" out "$HOLDFAST_CACHE" "$(go env GOCACHE)" "$(go env GOMODCACHE)"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.system }}-${{ matrix.tier }}
          path: |
            out/test
            out/chaos

  # What a new user runs: without root or caches, and on the prebuilt Garage.
  first-run:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "~1.26.8"
          check-latest: true
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make demo
      - run: make test
