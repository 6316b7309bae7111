// Package cluster runs a multi-node Kubernetes cluster on one Linux host, without a container engine or registry. Each
// node has its own namespaces, containerd, kubelet and kube-proxy. The host's links, routes, firewall and sysctls are
// not modified.
//
// Clusters are identified by name and outlive the program that starts them. All processes of a cluster descend from one
// process, the hub (see internal/initd), so Down needs only the name, even after a crash.
//
// The hub and the nodes re-execute the importing program with a different argv[0]. This package's init function detects
// that and never returns to main.
package cluster
