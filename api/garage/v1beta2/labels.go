package v1beta2

// Labels that the operator sets, and their values.
const (
	// LabelCluster is the name of the owning GarageCluster. The operator caches only child objects with this label.
	LabelCluster = "garage.rajsingh.info/cluster"
	// LabelTier is the node's tier. It is set on the GarageNode, its child objects and its Pod.
	LabelTier = "garage.rajsingh.info/tier"
	// LabelNode is the name of the GarageNode that an object belongs to.
	LabelNode = "garage.rajsingh.info/node"
	// LabelStorageGroup is the storage group that a node belongs to.
	LabelStorageGroup = "garage.rajsingh.info/storage-group"
	// LabelScaleTarget is on the Pods that the scale subresource counts.
	LabelScaleTarget = "garage.rajsingh.info/scale-target"
	// LabelAutoNodeSlot is the ordinal of an operator-created GarageNode.
	LabelAutoNodeSlot = "garage.rajsingh.info/auto-node-slot"
	// LabelS3Member is "true" on the Pods that the S3 Service selects. Only the operator sets and removes it.
	// With serveWithoutOperator, it is also on the Pod template of a node that serves.
	LabelS3Member = "garage.rajsingh.info/s3-member"

	// TierStorage is the LabelTier value of storage nodes.
	TierStorage = "storage"
	// StorageGroupDefault is the LabelStorageGroup value of PVC-backed nodes.
	StorageGroupDefault = "default"
	// ScaleTargetStorage is the LabelScaleTarget value on the Pods of operator-created nodes.
	ScaleTargetStorage = "storage"
	// ScaleTargetDisabled matches no Pod. It appears in the scale selector of a cluster that cannot be scaled.
	ScaleTargetDisabled = "disabled"
)

const (
	// AnnotationConfigHash is the hash of garage.toml. It is set on ConfigMaps and Pod templates.
	AnnotationConfigHash = "garage.rajsingh.info/config-hash"
	// AnnotationPodSpecHash is the hash of the Pod template, excluding garage.toml. It is set on a StatefulSet and its
	// Pod template.
	AnnotationPodSpecHash = "garage.rajsingh.info/pod-spec-hash"
	// AnnotationEquivalentRevision names, on a StatefulSet, an earlier revision whose Pod needs no restart, because only
	// the settings with which a new Pod rejoins the cluster have changed since.
	AnnotationEquivalentRevision = "garage.rajsingh.info/equivalent-revision"
	// AnnotationAdmittedRejoin on a StatefulSet has digests of the rejoin settings that the operator last applied, and of
	// what admission made of them. It is present only if those differ.
	AnnotationAdmittedRejoin = "garage.rajsingh.info/admitted-rejoin"
	// AnnotationAdminTokenSecret is set on a Pod that another installation started. It names the Secret whose key
	// admin-token the Pod accepts.
	AnnotationAdminTokenSecret = "garage.rajsingh.info/admin-token-secret"
	// AnnotationSpecDigest is the hash of an object as the operator rendered it.
	AnnotationSpecDigest = "garage.rajsingh.info/spec-digest"
	// AnnotationClusterUID records on a PVC the UID of the GarageCluster that assigned the node's layout role. A
	// recreated GarageCluster uses it to recognize those roles. It is removed once the PVC's data is no longer needed.
	AnnotationClusterUID = "garage.rajsingh.info/cluster-uid"
	// AnnotationDatabaseEngine records on a PVC the engine that wrote its metadata. Other engines cannot read it.
	// Set it to the new engine after garage convert-db has succeeded.
	AnnotationDatabaseEngine = "garage.rajsingh.info/database-engine"
	// AnnotationRequestedClass records on a PVC the VolumeAttributesClass that the operator wrote last, so that it does
	// not repeat a write that an older API server ignores.
	AnnotationRequestedClass = "garage.rajsingh.info/requested-attributes-class"
	// AnnotationNumberedVolumes marks a GarageNode whose first data path is /data/data, but uses the volume data-0.
	AnnotationNumberedVolumes = "garage.rajsingh.info/numbered-volumes"
	// AnnotationVolumeRequest is a digest of the settings with which the operator created a PVC.
	AnnotationVolumeRequest = "garage.rajsingh.info/volume-request"
	// AnnotationDeclaredMetadata records on a PVC which of its labels and annotations come from the spec, so that the
	// operator can remove them again.
	AnnotationDeclaredMetadata = "garage.rajsingh.info/declared-metadata"
	// AnnotationTunedWorkers records on a GarageNode the worker variables that the operator has set, and the values to
	// which they return.
	AnnotationTunedWorkers = "garage.rajsingh.info/tuned-workers"
	// AnnotationDiskSettings records on a PVC the settings with which Garage wrote the node's disks, and the parts of
	// the status that must survive a recreation. A Kubernetes Node has it with a suffix for each GarageCluster whose
	// pool stores data there. It is removed when the node is drained.
	AnnotationDiskSettings = "garage.rajsingh.info/disk-settings"
	// AnnotationDrain moves a node's data to the other nodes, after which it can be deleted. On a GarageCluster, it
	// retires the site.
	//   - On: GarageNode, GarageCluster
	//   - Value: `true`
	//   - Cancel: Remove it
	AnnotationDrain = "garage.rajsingh.info/drain"
	// AnnotationFormerS3Member marks a Pod that was removed from the S3 Service. Clients may still be connected to it.
	AnnotationFormerS3Member = "garage.rajsingh.info/former-s3-member"
	// AnnotationPredecessor is "true" on a Pod of another installation that a takeover has handed to the GarageNode in
	// its node label.
	AnnotationPredecessor = "garage.rajsingh.info/predecessor"
	// AnnotationListing identifies the scan that a disk-scan Pod performs during a drain.
	AnnotationListing = "garage.rajsingh.info/listing"
	// AnnotationRecoverStorageRollout recreates the Pod of a stuck rollout.
	//   - On: GarageCluster
	//   - Value: A new value for each request
	AnnotationRecoverStorageRollout = "garage.rajsingh.info/recover-storage-rollout"
	// AnnotationRolloutFence is written to a Pod whose replacement was cancelled. The write changes the
	// resourceVersion, so that a delete request still in flight fails.
	AnnotationRolloutFence = "garage.rajsingh.info/rollout-adoption-fence"
	// AnnotationForceLayoutApply applies the first layout with the available nodes, without waiting for the rest.
	//   - On: GarageCluster
	//   - Value: `true`
	AnnotationForceLayoutApply = "garage.rajsingh.info/force-layout-apply"
	// AnnotationTriggerRepair starts a repair on every node.
	//   - On: GarageCluster
	//   - Value: Tables, Blocks, Versions, MultipartUploads, BlockRefs, BlockRc, Rebalance or Aliases
	AnnotationTriggerRepair = "garage.rajsingh.info/trigger-repair"
	// AnnotationTriggerSnapshot takes a metadata snapshot on every node.
	//   - On: GarageCluster
	//   - Value: `true`
	AnnotationTriggerSnapshot = "garage.rajsingh.info/trigger-snapshot"
	// AnnotationScrubCommand controls the block scrub on every node.
	//   - On: GarageCluster
	//   - Value: `start`, `pause`, `resume` or `cancel`
	//   - Cancel: Set it to `cancel` to stop a running scrub
	AnnotationScrubCommand = "garage.rajsingh.info/scrub-command"
	// AnnotationRevertLayout discards all staged layout changes, including those that the operator did not make.
	//   - On: GarageCluster
	//   - Value: `true`
	AnnotationRevertLayout = "garage.rajsingh.info/revert-layout"
	// AnnotationConnectNodes connects the cluster to peers.
	//   - On: GarageCluster
	//   - Value: A comma-separated list of `ID@HOST:PORT`
	AnnotationConnectNodes = "garage.rajsingh.info/connect-nodes"
	// AnnotationSkipDeadNodes lets a layout change proceed without nodes that are permanently down.
	//   - On: GarageCluster
	//   - Value: `true`
	AnnotationSkipDeadNodes = "garage.rajsingh.info/skip-dead-nodes"
	// AnnotationAllowMissingData accepts possible data loss. A layout version lets AnnotationSkipDeadNodes proceed even
	// if data is not synced or the nodes could return. A node ID allows the deletion of a lost node that has no layout
	// role. The UIDs of deleted PVCs release them even if they may have the last replica.
	//   - On: GarageCluster, GarageNode
	//   - Value: On a GarageCluster, a layout version. On a GarageNode, its node ID or PVC UIDs
	AnnotationAllowMissingData = "garage.rajsingh.info/allow-missing-data"
)

// Finalizers.
const (
	// FinalizerGarageCluster blocks deletion of a GarageCluster until its nodes have stopped.
	FinalizerGarageCluster = "garagecluster.garage.rajsingh.info/finalizer"
	// FinalizerGarageNode blocks deletion of a GarageNode until its data is on other nodes.
	FinalizerGarageNode = "garagenode.garage.rajsingh.info/finalizer"
	// FinalizerClaim blocks deletion of a PVC while its GarageNode exists.
	FinalizerClaim = "garagenode.garage.rajsingh.info/pvc-reservation"
	// FinalizerStorageRollout blocks deletion of a PVC while its Pod is being replaced.
	FinalizerStorageRollout = "garage.rajsingh.info/storage-rollout"
)

// Prefixes of the layout role tags that are reserved for the operator.
const (
	// TagCluster is followed by the GarageCluster's name, a slash and its namespace.
	TagCluster = "cluster:"
	// TagClusterUID is followed by the UID of the GarageCluster that owns the role.
	TagClusterUID = "cluster-uid:"
	// TagTier is followed by the tier.
	TagTier = "tier:"
	// TagRPCAddress is followed by the host:port of this individual node.
	TagRPCAddress = "rpc-address:"
)
