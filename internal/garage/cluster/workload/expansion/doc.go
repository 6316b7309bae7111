// Package expansion expands PVCs that are smaller than the spec requests.
//
// # Guarantees
//
// Operator-created PVCs are expanded one node at a time. An expansion is complete when the PVC's status shows that the
// file system has the new size. Until then the node's layout capacity is not raised, because Garage would overfill the
// disk. The capacities of all nodes are raised together, so that data moves only once.
//
// A PVC is reported and left unchanged if another controller owns it, its StorageClass does not allow expansion, or it
// is already larger. PVCs are never shrunk or recreated. If the storage driver rejects an expansion, the remaining
// nodes are not expanded.
//
// # Crash safety
//
// Progress is derived from the PVCs, and requesting the same size twice has no effect. Each PVC is re-read from the API
// server, checked again and patched with its resourceVersion, so the write fails for a second leader or a recreated
// PVC. Nothing is written if the StorageClass cannot be read.
package expansion
