package v1beta1

// Consents for the restart of a server.
const (
	// AnnotationAcceptRestartLoss lets restarts and evictions continue although a server would delete messages of a
	// stream when it starts, or would not load the stream or its consumers. The controller never removes it.
	//   - On: NatsCluster
	//   - Value: A comma-separated list of `ACCOUNT/STREAM:CAUSE`, from status.waits
	AnnotationAcceptRestartLoss = "cluster.nats.mikluko.io/accept-restart-loss"
)
