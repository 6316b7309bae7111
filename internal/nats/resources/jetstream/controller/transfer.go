package controller

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// isTransferring reports whether this reconcile saw the stream moving to another NATS cluster.
func (s *session) isTransferring() bool { return s.transfer.To != "" }

// observeTransfer returns the progress of a stream's move to another NATS cluster, or the zero value.
func (s *session) observeTransfer(ctx context.Context, group jsapi.Cluster) v1beta1.Transfer {
	desired := group.Desired
	transfer := s.Status.Transfer
	if desired == nil || s.api.Stream != "" {
		return v1beta1.Transfer{}
	}
	if desired.Name == "" {
		return transfer
	}

	// The leader reaches the target before the move ends. From then on, only the status has the source.
	if transfer.To != desired.Name {
		if group.Name == desired.Name {
			return v1beta1.Transfer{}
		}
		started := metav1.NewTime(desired.Created.Truncate(time.Second))
		transfer = v1beta1.Transfer{From: group.Name, To: desired.Name, Started: &started}
	}

	transfer.Replicas = nil
	for _, peer := range desired.Replicas {
		peer.Current = peer.Name == group.Leader
		if i := slices.IndexFunc(group.Replicas, func(p jsapi.Peer) bool { return p.Name == peer.Name }); i >= 0 {
			peer = group.Replicas[i]
		}
		transfer.Replicas = append(transfer.Replicas, replicaStatus(peer))
	}

	var moved, total int32
	consumers := jsapi.Client{Transport: s.api.Transport, Stream: s.Spec.ServerName()}
	err := consumers.List(ctx, func(_ string, info *jsapi.Info) {
		total++
		if info.Cluster.Name == desired.Name && info.Cluster.Desired == nil {
			moved++
		}
	})
	if err != nil {
		log.FromContext(ctx).Info("Cannot list the consumers of a moving stream", "error", err.Error())
		return transfer
	}

	transfer.Consumers = v1beta1.TransferConsumers{Moved: &moved, Total: &total}
	return transfer
}
