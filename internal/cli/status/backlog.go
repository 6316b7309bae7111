package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// backlogTimeout keeps the status useful while the servers are down.
const backlogTimeout = 10 * time.Second

// A Backlog has the current counters of a consumer.
type Backlog struct {
	// Pending counts the messages that have not been delivered yet.
	Pending int64 `json:"pending"`
	// Unacknowledged counts the delivered messages that await an acknowledgement. Deliveries pause at MaxUnacknowledged.
	Unacknowledged    int64 `json:"unacknowledged"`
	MaxUnacknowledged int64 `json:"maxUnacknowledged,omitempty"`
	// Redelivered counts the messages that were delivered more than once, and are not acknowledged.
	Redelivered int64 `json:"redelivered"`
}

// addBacklog queries the servers for a consumer that exists on them.
func (o *Object) addBacklog(ctx context.Context, c *catalog.Catalog, consumer *natsjetstream.NatsConsumer) {
	if consumer.Status.Server.Created == "" {
		return
	}

	info, err := queryConsumer(ctx, c, managed.View(consumer))
	if err != nil {
		o.Facts = append(o.Facts, Fact{Name: "Backlog", Value: "Unknown. " + catalog.Explain("the consumer", err)})
		return
	}
	o.Backlog = &Backlog{
		Pending: info.Pending, Unacknowledged: info.AckPending, Redelivered: info.Redelivered,
		MaxUnacknowledged: max(info.Config.Int("max_ack_pending"), 0),
	}
}

func queryConsumer(ctx context.Context, c *catalog.Catalog, consumer managed.Resource) (*jsapi.Info, error) {
	stream := consumer.Stream
	key := catalog.ConnectionKey(consumer)
	if ref := consumer.StreamRef; ref.Name != "" {
		parent := &natsjetstream.NatsStream{}
		name := client.ObjectKey{Namespace: ref.NamespaceFrom(consumer.Object.GetNamespace()), Name: ref.Name}
		if err := c.Get(ctx, name, parent); err != nil {
			return nil, err
		}
		stream = managed.View(parent).Spec.ServerName()
		if key.Name == "" {
			key = catalog.ConnectionKey(managed.View(parent))
		}
	}

	connection := &natsv1beta1.NatsConnection{}
	if err := c.Get(ctx, key, connection); err != nil {
		return nil, err
	}

	ctx, cancel := latency.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	api, err := c.JetStream(ctx, connection)
	if err != nil {
		return nil, err
	}
	info, err := jsapi.Client{Transport: api, Stream: stream}.Get(ctx, consumer.Spec.Name)
	if info == nil || !info.IsAuthoritative() {
		return nil, cmp.Or(err, errors.New("it is missing or has no leader"))
	}
	return info, nil
}

func (b *Backlog) printRows(p *view.Printer) {
	if b == nil {
		return
	}
	p.Field(view.Plain, "Backlog", fmt.Sprintf("%d not delivered yet", b.Pending))
	p.Field(view.Plain, "Unacknowledged", withLimit(b.Unacknowledged, b.MaxUnacknowledged, number))
	p.Field(view.Plain, "Redelivered", number(b.Redelivered))
}
