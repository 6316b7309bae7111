//go:build linux

// Package hoststate captures and compares snapshots of a Linux host: network configuration, sysctls, firewall rules,
// mounts, namespaces, cgroups, processes and the directories that container runtimes use.
//
// Tests use it to check that the local cluster leaves nothing behind. It queries the kernel directly where possible, so
// results do not depend on which commands are installed.
package hoststate
