// Package workload renders a GarageCluster's objects and creates the missing ones: Services, GarageNodes, and
// each node's ConfigMap and workload.
//
// # Guarantees
//
// Before the first layout, all GarageNodes are created together. Afterwards, missing nodes are created once every
// existing node has its role and the layout has settled. A node with an undrained PVC is created immediately, because
// the layout may be waiting for it. An existing PVC is adopted only if it belonged to a node with the same name.
//
// This package never changes a Pod template, so an evicted Pod comes back unchanged. It never deletes a GarageNode. A
// deleted node that package deletion blocks gets its workload back, because only a running node can be drained. Under
// the Manual layout policy, operator-created nodes are handed over to the user without a restart.
//
// If the volume settings of a node change before it has ever started, its StatefulSet is recreated, and so are the
// outdated PVCs that never bound. The deletion of such a PVC has a resourceVersion precondition, so it fails if the PVC
// binds meanwhile. This package never deletes a bound PVC.
//
// # Crash safety
//
// GarageNodes and workloads are created with the precondition that they do not exist, so a second leader fails. The
// ConfigMap is created before the workload that mounts it, and the next reconcile completes a partial creation. Each
// node must report its own role, so the cluster does not grow while a member is unresponsive.
package workload
