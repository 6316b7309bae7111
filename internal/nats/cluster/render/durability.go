package render

import "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"

const syncAlways = "always"

// syncInterval returns sync_interval. It is empty for the default of nats-server, which is two minutes.
func syncInterval(jetStream *v1beta1.JetStream) string {
	if jetStream.SyncInterval == "" && jetStream.VolumeClaimTemplate != nil {
		return syncAlways
	}
	return jetStream.SyncInterval
}

// Risks states what the cluster's settings can lose in a power cut.
func Risks(cluster *v1beta1.NatsCluster) []string {
	switch jetStream := AssumeStorage(cluster).Spec.JetStream; {
	case jetStream == nil:
		return nil
	case jetStream.VolumeClaimTemplate == nil:
		return []string{"On ephemeral storage, a power cut can lose all messages"}
	case syncInterval(jetStream) != syncAlways:
		return []string{"With jetstream.syncInterval set, a power cut can lose the messages acknowledged in the last " +
			jetStream.SyncInterval + ", and leave replicas that differ"}
	}
	return nil
}
