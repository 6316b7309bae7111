package controller

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// PreviewGrowth names the streams and buckets that get the default number of replicas once an edit has made a
// NatsCluster large enough for that. A user who may not list all namespaces gets those of the cluster's namespace.
func PreviewGrowth(
	ctx context.Context, c client.Client, pool *connect.Pool, cluster *clusterv1beta1.NatsCluster,
) (steps preview.Steps) {
	around := lifecycle.Surroundings{Members: int(cluster.Spec.Replicas)}
	var stored clusterv1beta1.NatsCluster
	err := c.Get(ctx, client.ObjectKeyFromObject(cluster), &stored)
	if err != nil || stored.Spec.Replicas >= lifecycle.DefaultReplicas || around.IsTooSmall() {
		return nil
	}

	rooms := map[client.ObjectKey]lifecycle.Room{}
	for _, kind := range managed.Kinds {
		list := kind.NewList()
		err := c.List(ctx, list)
		if apierrors.IsForbidden(err) {
			err = c.List(ctx, list, client.InNamespace(cluster.Namespace))
		}
		if err != nil && !meta.IsNoMatchError(err) {
			steps.Note(preview.Info, fmt.Sprintf("A %s without spec.replicas may get more replicas: %v", kind.Name, err))
		}

		for _, object := range manager.Objects(list) {
			s := newPreviewSession(c, pool, object)
			if !s.mayAwaitReplicas(ctx, cluster) {
				continue
			}

			description, err := s.previewGrowth(ctx, around, rooms)
			if err != nil {
				steps.Note(preview.Info, fmt.Sprintf("%s %s may get more replicas: %v", kind.Name, s.key, err))
			}
			steps.Note(preview.Update, description)
		}
	}
	return steps
}

// mayAwaitReplicas reports whether the resource leaves its replicas to the controller, and has too few in the cluster.
func (s *session) mayAwaitReplicas(ctx context.Context, cluster *clusterv1beta1.NatsCluster) bool {
	declared, _ := s.Declared()
	count := s.Status.Server.ReplicaCount
	if s.IsConsumer() || declared["num_replicas"] != nil || count == 0 || count >= lifecycle.DefaultReplicas {
		return false
	}

	connection := &natsv1beta1.NatsConnection{}
	key := s.ConnectionRef.KeyFrom(s.key.Namespace)
	if err := s.access.Client.Get(ctx, key, connection); err != nil {
		return false
	}
	addressed, _ := connect.ClusterOf(connection)
	return addressed == client.ObjectKeyFromObject(cluster)
}

// previewGrowth describes the raise of one stream, or returns "". rooms has what remains behind each NatsConnection.
func (s *session) previewGrowth(
	ctx context.Context, around lifecycle.Surroundings, rooms map[client.ObjectKey]lifecycle.Room,
) (string, error) {
	if err := s.connect(ctx); err != nil {
		return "", err
	}
	current, err := s.api.Get(ctx, s.Spec.ServerName())
	if err != nil || current == nil || !current.Config.Owner().AwaitsReplicas {
		return "", err
	}

	if _, isKnown := rooms[s.connection]; !isKnown {
		room, err := s.readRoom(ctx)
		if err != nil {
			return "", err
		}
		rooms[s.connection] = room
	}
	return s.describeRaise(ctx, current, around, rooms[s.connection])
}
