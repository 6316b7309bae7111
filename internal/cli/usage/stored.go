package usage

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Place is an account of a NATS cluster.
type Place struct{ Cluster, AccountID string }

// A Stream is a stream on the servers, or one that a resource has reported if its servers did not answer.
type Stream struct {
	Place
	Account, Name string
	// Namespace is that of its resource, or else that of its NatsCluster or NatsConnection.
	Namespace string
}

// Streams has the streams that the user can see.
type Streams struct {
	Items []Stream
	// Problems describes the servers that did not answer, or that the user may not query.
	Problems []string

	reader *natsReader
}

// ReadStreams returns the streams of all NatsClusters and NatsConnections in the catalog.
func ReadStreams(ctx context.Context, c *catalog.Catalog) Streams {
	n := newNATSReader(ctx, reader{Catalog: c, report: &Report{}})
	n.queryAll(ctx)
	n.findOwnStreams()
	found := Streams{reader: n, Problems: slices.Clone(n.report.Failures)}
	for _, servers := range n.report.Unqueried {
		found.Problems = append(found.Problems, "RBAC does not let you query "+servers+".")
	}
	for _, servers := range n.report.Unrelated {
		found.Problems = append(found.Problems, "Cannot query "+servers+".")
	}

	for _, account := range n.stored {
		for _, stream := range account.streams {
			item := Stream{
				Place: Place{Cluster: account.cluster, AccountID: account.id}, Account: account.name, Name: stream.name,
				Namespace: account.home,
			}
			if declared := lists.Find(n.byName[stream.name], stream.belongsTo); declared != nil {
				item.Namespace = declared.Object.GetNamespace()
			}
			found.Items = append(found.Items, item)
		}
	}

	for _, declared := range n.resources {
		key := catalog.ConnectionKey(declared)
		if !n.counted[declared.UID()] && !n.answered[key] && declared.Status.Server.Created != "" {
			place, _ := found.PlaceOf(ctx, key)
			found.Items = append(found.Items, Stream{
				Place: place, Name: declared.Spec.ServerName(), Namespace: declared.Object.GetNamespace(),
			})
		}
	}
	return found
}

// PlaceOf returns where a NatsConnection leads, and whether its account is known. A part that cannot be found out is
// named after the connection.
func (s Streams) PlaceOf(ctx context.Context, key client.ObjectKey) (place Place, hasAccount bool) {
	n := s.reader
	unknown := "of NatsConnection " + key.String()
	account := n.accountID(ctx, key)
	place = Place{Cluster: unknown, AccountID: cmp.Or(account, unknown)}
	if connection := catalog.Find[natsv1beta1.NatsConnection](ctx, n.Catalog, key.Namespace, key.Name); connection != nil {
		place.Cluster = n.clusterName(ctx, connection)
	}
	return place, account != ""
}
