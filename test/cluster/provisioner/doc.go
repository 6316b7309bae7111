// Package provisioner provides the local cluster's PersistentVolumes as directories on its nodes.
//
// A volume is created on the node of its first Pod and pins later Pods to that node. The directory is owned by root, so
// non-root Pods need an fsGroup. The Delete and Retain reclaim policies and expansion are supported, but capacity is
// not enforced. Provisioning, deletion and expansion wait while the node is not ready.
package provisioner
