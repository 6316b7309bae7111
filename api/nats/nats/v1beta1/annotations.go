package v1beta1

const (
	// AnnotationAcceptUnverifiedReplicas moves or removes replicas without checking their files first, so NATS copies and
	// keeps the present leaders. It does not skip the repair of a replicated stream. The controllers never remove it.
	//   - On: NatsCluster, NatsStream, NatsKeyValue, NatsObjectStore, NatsClusterEvacuation
	//   - Value: The value that the status gives. On a NatsCluster, that is a comma-separated list of PVC UIDs
	AnnotationAcceptUnverifiedReplicas = "nats.mikluko.io/accept-unverified-replicas"
)
