package controller

import (
	"cmp"
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/grants"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
)

// connect resolves the resource's references, checks their grants, acquires a slot and sets s.api.
func (s *session) connect(ctx context.Context) error {
	stream, ref, err := s.resolveStream(ctx)
	if err != nil {
		return err
	}
	if err = s.spec.CheckName(); err == nil && stream != "" {
		err = config.Spec{Name: stream}.CheckName()
	}
	if err != nil {
		return problemf(v1beta1.ReasonRejected, "The %v. Recreate the resource with a valid name.", err)
	}
	if s.conn, err = s.connection(ctx, s.referrer(), ref); err != nil {
		return err
	}
	if !s.slots.acquire(s.key, s.keyOf(ref)) {
		return errNoSlot
	}
	s.api = jsapi.Client{Transport: s.transport(s.conn, s.referrer(), ref, s.streamRef), Stream: stream}
	return nil
}

// resolveStream returns the name of a consumer's stream, and the connection to use.
func (s *session) resolveStream(ctx context.Context) (string, natsv1beta1.ObjectReference, error) {
	ref := s.ConnectionRef
	if s.streamRef.Name == "" {
		return s.stream, ref, nil
	}
	stream := &v1beta1.NatsStream{}
	if err := s.follow(ctx, s.referrer(), s.streamRef, stream); apierrors.IsNotFound(err) {
		return "", ref, problemf(v1beta1.ReasonStreamNotFound, "NatsStream %s does not exist.", s.keyOf(s.streamRef))
	} else if err != nil {
		return "", ref, err
	}
	// An unchanged consumer stays Ready while an edit of its stream is pending.
	usable := view(stream).has(v1beta1.ConditionReady) ||
		s.has(v1beta1.ConditionReady) && meta.IsStatusConditionTrue(stream.Status.Conditions, v1beta1.ConditionReady)
	if !usable && !s.isDeleting() {
		return "", ref, problemf(v1beta1.ReasonStreamNotReady,
			"NatsStream %s is not Ready. Check its conditions.", s.keyOf(s.streamRef))
	}
	if ref.Name == "" {
		ref = stream.Spec.ConnectionRef
		ref.Namespace = ref.NamespaceFrom(stream.Namespace)
	}
	return view(stream).spec.Name, ref, nil
}

func (s *session) referrer() grants.Referrer {
	return grants.Referrer{Group: v1beta1.GroupVersion.Group, Kind: s.kind.name, Namespace: s.key.Namespace}
}

// connection returns the established connection of a NatsConnection that from is allowed to use.
func (c *Controller) connection(
	ctx context.Context, from grants.Referrer, ref natsv1beta1.ObjectReference,
) (*nats.Conn, error) {
	connection, name := &natsv1beta1.NatsConnection{}, ref.NamespaceFrom(from.Namespace)+"/"+ref.Name
	if err := c.follow(ctx, from, ref, connection); apierrors.IsNotFound(err) {
		return nil, problemf(v1beta1.ReasonConnectionNotFound, "NatsConnection %s does not exist.", name)
	} else if err != nil {
		return nil, err
	}
	conn, err := c.pool.Current(connection)
	if failure, ok := errors.AsType[*connect.Error](err); ok {
		return nil, problemf(v1beta1.ReasonConnectionFailed, "NatsConnection %s is not ready. %s", name, failure.Message)
	}
	return conn, err
}

// transport checks the grants for a NatsConnection and an optional NatsStream again before every request that can
// change something. It bypasses the cache, which can learn of a deleted resource before it learns of a withdrawn grant.
func (c *Controller) transport(
	conn *nats.Conn, from grants.Referrer, connection, stream natsv1beta1.ObjectReference,
) jsapi.Transport {
	return c.Transport(conn).Guarded(func(ctx context.Context) error {
		return explainDenial(cmp.Or(
			grants.Check(ctx, c.live, c.client.Scheme(), from, connection, &natsv1beta1.NatsConnection{}),
			grants.Check(ctx, c.live, c.client.Scheme(), from, stream, &v1beta1.NatsStream{})))
	})
}

func (c *Controller) follow(
	ctx context.Context, from grants.Referrer, ref natsv1beta1.ObjectReference, target client.Object,
) error {
	return explainDenial(grants.Get(ctx, c.client, c.client.Scheme(), from, ref, target))
}

func explainDenial(err error) error {
	if denied, ok := errors.AsType[*grants.DeniedError](err); ok {
		return problemf(v1beta1.ReasonReferenceNotPermitted, "%v", denied)
	}
	return err
}

func (s *session) keyOf(ref natsv1beta1.ObjectReference) client.ObjectKey {
	return client.ObjectKey{Namespace: ref.NamespaceFrom(s.key.Namespace), Name: ref.Name}
}

// ownerExists reports whether a resource of any kind has the UID.
func (s *session) ownerExists(ctx context.Context, uid string) (bool, error) {
	if uid == "" || uid == s.uid() {
		return uid != "", nil
	}
	for _, k := range kinds {
		if found, err := s.lookup(ctx, k, uid); err != nil || len(found) > 0 {
			return len(found) > 0, err
		}
	}
	return false, nil
}
