package plan

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

// committed reads objects, and lists NatsUsers, as they are after the commit. Unlike an overlay, it also returns a
// connection that plan must not dial.
type committed struct{ commit commit }

// Get implements client.Reader.
func (c committed) Get(
	ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption,
) error {
	planned := c.commit.find(key, into)
	if planned == nil {
		return c.commit.live.Get(ctx, key, into, options...)
	}
	overwrite(into, planned)
	return nil
}

// List implements client.Reader.
func (c committed) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	err := c.commit.live.List(ctx, into, options...)
	if users, isUsers := into.(*natsauth.NatsUserList); isUsers {
		namespace := (&client.ListOptions{}).ApplyOptions(options).Namespace
		users.Items = withPlanned(c.commit, namespace, users.Items)
	}
	return err
}
