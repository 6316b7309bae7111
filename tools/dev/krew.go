package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// krewManifest is the file name that krew requires: the name of the plugin.
const krewManifest = "holdfast.yaml"

const krewHeader = `apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: holdfast
spec:
  version: v%s
  homepage: %q
  shortDescription: Inspect and operate Holdfast's clusters
  description: |
    Shows what the Holdfast operators for Garage, NATS and Rook are waiting
    for, previews changes, and requests restarts, replacements and backups.
  caveats: |
    Use the same version as the operators.
  platforms:
`

const krewPlatform = `  - selector:
      matchLabels: {os: %q, arch: %q}
    uri: %q
    sha256: "%x"
    bin: %s
`

// A pluginArchive is the packaged plugin of one platform.
type pluginArchive struct{ goos, goarch, path string }

// writeKrewManifest describes the archives as assets of the version's release in a GitHub repository.
func writeKrewManifest(dir, repositoryURL, version string, archives []pluginArchive) error {
	repositoryURL = strings.TrimSuffix(repositoryURL, "/")
	manifest := fmt.Appendf(nil, krewHeader, version, repositoryURL)
	for _, archive := range archives {
		content, err := os.ReadFile(archive.path)
		if err != nil {
			return err
		}
		uri := fmt.Sprintf("%s/releases/download/v%s/%s", repositoryURL, version, filepath.Base(archive.path))
		manifest = fmt.Appendf(manifest, krewPlatform, archive.goos, archive.goarch, uri, sha256.Sum256(content), pluginName)
	}
	return os.WriteFile(filepath.Join(dir, krewManifest), manifest, 0o644)
}
