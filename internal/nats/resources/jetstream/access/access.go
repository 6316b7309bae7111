// Package access resolves the references of JetStream resources, balancers and evacuations to NATS connections, as far
// as NatsReferenceGrants allow. It reports what is missing as a resource.Problem. It also checks the replicas of a
// stream before any of them is removed.
package access

import (
	"cmp"
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/streamscan"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

// gateConnection waits for the NatsConnection that a resource refers to.
var gateConnection = wait.Gate{
	Name: "ConnectionFound", Patience: resource.Patience, Reason: v1beta1.ReasonConnectionNotFound,
}

// A Connector gives resources their connections.
type Connector struct {
	// Client reads from the cache, and Live from the API server.
	Client client.Client
	Live   client.Reader
	Pool   *connect.Pool
	// Transport is jswire.Over, or a wrapper around it.
	Transport func(*nats.Conn) jswire.Transport
	// Scanner is needed only by VerifyRemoval.
	Scanner *streamscan.Scanner
	// Dial makes Connect establish the connection, instead of relying on the NatsConnection's reconciler.
	Dial bool
	// LocalOnly refuses a JetStream domain other than that of the connected server.
	LocalOnly bool
}

// From identifies the resources of one kind in a namespace.
func From(kind, namespace string) grants.Referrer {
	return grants.Referrer{Group: v1beta1.GroupVersion.Group, Kind: kind, Namespace: namespace}
}

// Get reads the object that ref names into target, if the referrer may use that object. If the object does not exist,
// Get returns a problem that closes the given gate.
func (c Connector) Get(
	ctx context.Context, from grants.Referrer, ref natsv1beta1.ObjectReference, target client.Object, missing wait.Gate,
) error {
	err := grants.Get(ctx, c.Client, c.Client.Scheme(), from, ref, target)
	if apierrors.IsNotFound(err) {
		kind, _ := c.Client.GroupVersionKindFor(target)
		return resource.Blocked(missing.Closedf("%s %s/%s does not exist.",
			kind.Kind, ref.NamespaceFrom(from.Namespace), ref.Name)).
			With(wait.Do("Create it. If the reference is wrong, delete this resource and create it with the right one"))
	}
	return explainDenial(err)
}

// Connect returns the established connection of a NatsConnection. stream is a consumer's streamRef, or empty.
//
// The transport checks both grants again before every request that can change something. It bypasses the cache, which
// can learn of a deleted resource before it learns of a withdrawn grant.
func (c Connector) Connect(
	ctx context.Context, from grants.Referrer, ref, stream natsv1beta1.ObjectReference,
) (*nats.Conn, jswire.Transport, error) {
	connection := &natsv1beta1.NatsConnection{}
	if err := c.Get(ctx, from, ref, connection, gateConnection); err != nil {
		return nil, nil, err
	}

	conn, err := c.Pool.Current(connection)
	if c.Dial {
		conn, err = c.Pool.Get(ctx, connection)
	}
	if resource.ReasonOf(err) != "" {
		key := client.ObjectKeyFromObject(connection)
		err = resource.Waiting(v1beta1.ReasonConnectionFailed, "NatsConnection %s is not ready. %s",
			key, resource.WaitOf(err).Cause).With(resource.Inspect("Check its conditions", natsv1beta1.KindNatsConnection, key))
	}
	if err != nil {
		return nil, nil, err
	}

	domain := connection.Spec.JetStreamDomain
	if c.LocalOnly && domain != "" {
		if domain != conn.ConnectedDomain() {
			return nil, nil, resource.Waiting(v1beta1.ReasonConnectionFailed,
				"NatsConnection %s selects JetStream domain %s, but its server is in another one.",
				client.ObjectKeyFromObject(connection), domain).
				With(wait.Do("Create this resource again with a NatsConnection to the servers of that domain"))
		}
		domain = ""
	}

	return conn, c.Transport(conn).InDomain(domain).Guarded(func(ctx context.Context) error {
		connectionErr := grants.Check(ctx, c.Live, c.Client.Scheme(), from, ref, connection)
		streamErr := grants.Check(ctx, c.Live, c.Client.Scheme(), from, stream, &v1beta1.NatsStream{})
		return explainDenial(cmp.Or(connectionErr, streamErr))
	}), nil
}

func explainDenial(err error) error {
	if denied, ok := errors.AsType[*grants.DeniedError](err); ok {
		return resource.Waiting(v1beta1.ReasonReferenceNotPermitted, "%v", denied).
			With(wait.Do("Ask the owner of namespace " + denied.To.Namespace + " for the NatsReferenceGrant"))
	}
	return err
}

// IsMomentary reports whether err resolves by itself and is not worth a status update.
func IsMomentary(err error) bool {
	return resource.IsSkip(err) || errors.Is(err, connect.ErrConnecting) || errors.Is(err, nats.ErrConnectionClosed) ||
		apierrors.IsConflict(err) || apierrors.IsNotFound(err)
}

// MayAbandon reports whether a deleted resource is released although its finalizer failed. That is the case if it no
// longer has a usable reference, if its policy does not cover the loss, or if waiting would block the deletion of its
// namespace.
func (c Connector) MayAbandon(ctx context.Context, namespace string, cause error) bool {
	switch resource.ReasonOf(cause) {
	case v1beta1.ReasonConnectionNotFound, v1beta1.ReasonStreamNotFound, v1beta1.ReasonReferenceNotPermitted,
		v1beta1.ReasonRejected, v1beta1.ReasonWouldDiscard, v1beta1.ReasonReleased:
		return true
	}
	if IsMomentary(cause) {
		return false
	}
	var live corev1.Namespace
	err := c.Live.Get(ctx, client.ObjectKey{Name: namespace}, &live)
	return err == nil && live.DeletionTimestamp != nil
}
