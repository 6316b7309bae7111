package usage

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// isUsed reports whether the selected namespace has the cluster, or a connection, stream or account in it.
func (n *natsReader) isUsed(ctx context.Context, cluster *natscluster.NatsCluster) bool {
	if n.selects(cluster.Namespace) {
		return true
	}

	for _, connection := range catalog.All[natsv1beta1.NatsConnection](ctx, n.Catalog) {
		isSelected := n.selects(connection.Namespace) || slices.ContainsFunc(n.resources, func(r managed.Resource) bool {
			return n.selects(r.Object.GetNamespace()) && catalog.ConnectionKey(r) == client.ObjectKeyFromObject(connection)
		})
		if isSelected && n.ClusterOf(ctx, connection) == cluster {
			return true
		}
	}

	operator := n.OperatorOf(ctx, cluster)
	return slices.ContainsFunc(catalog.All[natsauth.NatsAccount](ctx, n.Catalog), func(a *natsauth.NatsAccount) bool {
		return n.selects(a.Namespace) && a.Spec.OperatorRef.KeyFrom(a.Namespace) == operator
	})
}

// consumerWithList returns the NatsConsumer whose dead letters a stream of the account stores, or nil.
func (n *natsReader) consumerWithList(ctx context.Context, account *storedAccount, stream string) client.Object {
	if n.lists == nil {
		n.lists = map[string][]*natsjetstream.NatsConsumer{}
		for _, consumer := range catalog.All[natsjetstream.NatsConsumer](ctx, n.Catalog) {
			name := consumer.Status.Consumer.DeadLetters.Stream
			n.lists[name] = append(n.lists[name], consumer)
		}
	}

	for _, consumer := range n.lists[stream] { // several accounts can use the same names
		connection, _, err := catalog.Locate(ctx, n.Catalog, managed.View(consumer))
		if err != nil {
			return consumer
		}
		if id := n.accountID(ctx, client.ObjectKeyFromObject(connection)); id == "" || id == account.id {
			return consumer
		}
	}
	return nil
}
