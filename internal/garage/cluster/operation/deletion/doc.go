// Package deletion finalizes GarageClusters, GarageNodes and their PVCs. It adds finalizers, and removes each one only
// when that loses no data.
//
// # Deleting a node
//
// A deleted GarageNode keeps running until one of these is observed:
//   - It has a drain proof, and no member's layout has a role for it.
//   - It was never given a role.
//   - It is a gateway whose role has been removed. Its PVC is deleted regardless of the retention policy.
//   - It is recorded as lost, and package lostnode has finished or needs a replacement for it.
//   - It has no role, is unreachable, and the allow-missing-data annotation names it.
//   - It is deleted with orphan propagation, so that its workload keeps running for a recreated GarageNode.
//   - Its GarageCluster is being deleted or is gone, which includes namespace deletion.
//
// Unknown state blocks the deletion. Deleting a GarageNode therefore never removes a member from a live cluster, or
// leaves fewer nodes than the replication factor.
//
// # Deleting a cluster
//
// Each node is marked in its status, so that the admission policy allows its deletion. It is then stopped, its PVCs are
// retained or deleted according to the spec, and the GarageNode is deleted if the cluster owns it. A user-created
// GarageNode remains, stopped, until the user deletes it or recreates the cluster. Buckets are not checked.
// A federated site counts as deleted only with deletionPolicy Destroy, or once package retiresite has completed.
//
// Orphan deletion of a GarageCluster or GarageNode stops no workload and deletes no PVC, whatever the retention policy.
// Once a deleted GarageCluster's manifest is applied again, the remaining PVCs of its storage nodes are retained too.
//
// # PVCs
//
// A PVC is deleted only if its name and UID are in the node's status and the Pod is gone. It is retained if it may
// contain another cluster's data, or if the GarageCluster no longer exists and its policy is thus unknown. During
// cluster deletion, whenDeleted applies to every node except those already drained and deleted. Deleting a workload
// never deletes a PVC, and user-supplied PVCs are never deleted. A gateway's PVC is released as soon as the user
// deletes it, because the gateway can start again with an empty volume.
//
// An undrained PVC that the user deleted before the GarageCluster blocks the deletion of the cluster until the loss is
// confirmed, unless the retention policy or the deletion of the namespace covers it.
//
// A retained PVC that was not drained keeps an annotation with the cluster's UID. A recreated cluster uses it to adopt
// the node ID, and to restore a role that an unfinished drain removed.
//
// # Crash safety
//
// Actions are taken one at a time. Each is decided again on live state and written with UID and resourceVersion
// preconditions, so a stale cache or a second leader causes at most a discarded plan or a conflict. Finalizers are
// removed in dependency order (PVCs, node, cluster), so the same decision follows after a crash.
//
// The current layout cannot show that a node never had a role. That fact comes from status.everInLayout, which is
// written before the first role is applied. The two cannot race: the layout writer gives no role to a deleted node, and
// this package finalizes only deleted nodes.
//
// A workload or PVC that has lost its labels is read by name and recognized by its owner or finalizer. The teardown
// mark authorizes nothing here, so the finalizer still protects a node if the mark is forged or the admission policy is
// absent.
//
// Without that policy, foreground deletion removes the workload before the finalizer applies. The process then stops,
// but the PVC finalizers keep the data and package workload restarts the node.
package deletion
