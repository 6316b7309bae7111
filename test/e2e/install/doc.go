// Package install tests the installation commands of docs/install.md against a local registry and cluster.
package install
