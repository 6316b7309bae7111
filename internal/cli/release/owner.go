package release

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// probeTime is how long reachesSameObject waits for a reply, which never comes from another account.
const probeTime = 5 * time.Second

// findOwner returns the target of the resource in the marker, or nil if there is none or the user has named it.
func (r Releaser) findOwner(ctx context.Context, target Target, info *jsapi.Info) (*Target, error) {
	if info == nil {
		return nil, nil
	}

	identity, _ := owner.Parse(info.Config.Owner().Identity)
	kind, isValid := findKind(identity.Kind)
	if !isValid {
		return nil, nil
	}

	object := kind.NewObject()
	if err := r.Session.Get(
		ctx,
		client.ObjectKey{Namespace: identity.Namespace, Name: identity.Name},
		object,
	); err != nil {
		return nil, client.IgnoreNotFound(err)
	}

	// Any client can write a marker, and a resource of the same name can be for another object by now.
	isNamed := slices.ContainsFunc(target.resources, func(o client.Object) bool { return o.GetUID() == object.GetUID() })
	if isNamed || managed.View(object).Status.Ownership.UID != info.Config.Owner().UID {
		return nil, nil
	}

	owned, err := r.resolve(ctx, object)
	if err != nil || owned.Path != target.Path {
		return nil, client.IgnoreNotFound(err)
	}
	return &owned, nil
}

// reachesSameObject reports whether the NatsConnection of other is proven to lead to the object that conn has read as
// info. A copy can have the creation time of the original, so the request is sent through that NatsConnection and its
// reply is received through conn. That works only within one account.
func (r Releaser) reachesSameObject(
	ctx context.Context, pool *connect.Pool, other Target, conn *nats.Conn, info *jsapi.Info,
) bool {
	connection := &natsv1beta1.NatsConnection{}
	if err := r.Session.Get(ctx, other.Connection, connection); err != nil {
		return false
	}
	sender, err := pool.Get(ctx, connection)
	if err != nil {
		return false
	}

	parent, name := other.Path.Split()
	api := jsapi.Client{Transport: across(sender, conn).InDomain(connection.Spec.JetStreamDomain), Stream: parent}
	found, err := api.Get(ctx, name)
	if err != nil || found == nil {
		return false
	}

	// An account can span several JetStream domains.
	return found.CreatedAt() == info.CreatedAt() && found.Cluster.RaftGroup == info.Cluster.RaftGroup
}

// across returns a Transport that sends requests through one connection, and receives the replies through another.
func across(sender, receiver *nats.Conn) jswire.Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		ctx, cancel := latency.WithTimeout(ctx, probeTime)
		defer cancel()

		replies, err := receiver.SubscribeSync(receiver.NewInbox())
		if err != nil {
			return nil, err
		}
		defer func() { _ = replies.Unsubscribe() }()

		if err := receiver.FlushWithContext(ctx); err != nil {
			return nil, err
		}
		if err := sender.PublishRequest(subject, replies.Subject, body); err != nil {
			return nil, err
		}

		reply, err := replies.NextMsgWithContext(ctx)
		if err != nil {
			return nil, err
		}
		return reply.Data, nil
	}
}
