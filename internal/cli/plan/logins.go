package plan

import (
	"context"
	"reflect"

	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// logins reads NatsConnections and NatsUsers as they are after the commit. Unlike an overlay, it also returns a
// connection that plan must not dial.
type logins struct{ commit commit }

// Get implements client.Reader.
func (l logins) Get(ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
	id := objectID{kind: reflect.TypeOf(into), ObjectKey: key}
	planned, isPlanned := l.commit.objects[id].(*natsv1beta1.NatsConnection)
	if !isPlanned {
		return l.commit.live.Get(ctx, key, into, options...)
	}
	planned.DeepCopyInto(into.(*natsv1beta1.NatsConnection))
	return nil
}

// List implements client.Reader.
func (l logins) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	err := l.commit.live.List(ctx, into, options...)
	if users, isUsers := into.(*natsauth.NatsUserList); isUsers {
		namespace := (&client.ListOptions{}).ApplyOptions(options).Namespace
		users.Items = withPlanned(l.commit, namespace, users.Items)
	}
	return err
}
