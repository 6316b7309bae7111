package managed

import (
	"cmp"
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateCluster waits for an operation of the GarageCluster, such as its creation, that does not need the user.
var gateCluster = wait.Gate{Name: "NoClusterOperation", Patience: wait.Delegated, Reason: v1beta1.ReasonClusterNotReady}

// clusterPoll is the retry interval while a cluster is not ready. Such a retry sends no request to Garage.
const clusterPoll = 2 * time.Second

// A Session is one reconcile of one object.
type Session struct {
	*resource.Session
	Services
	// Target and Garage are set by Connect.
	Target connect.Target
	Garage connect.Connection
	// Started is when the reconcile began.
	Started time.Time

	kind            string
	object          Object
	namespaceLabels map[string]labels.Set
}

// ClusterNotReady returns the problem of an object whose GarageCluster cannot be used.
func ClusterNotReady(cluster client.ObjectKey, cause error) error {
	return resource.Waiting(v1beta1.ReasonClusterNotReady, "Waiting for the cluster: %v.", cause).
		With(resource.Inspect("Check the GarageCluster", v1beta2.KindGarageCluster, cluster)).After(clusterPoll)
}

// Locate returns the namespace and name that a reference in the given object points to.
func Locate(from client.Object, ref v1beta1.ObjectReference) client.ObjectKey {
	return client.ObjectKey{Namespace: cmp.Or(ref.Namespace, from.GetNamespace()), Name: ref.Name}
}

// Connect connects to the object's cluster. It does not check grants.
func (s *Session) Connect(ctx context.Context, cluster v1beta1.ObjectReference) error {
	return s.connect(ctx, cluster, connect.Resolve)
}

// ConnectToRevoke is Connect, but also accepts a deleted GarageCluster whose servers are still running.
func (s *Session) ConnectToRevoke(ctx context.Context, cluster v1beta1.ObjectReference) error {
	return s.connect(ctx, cluster, connect.Find)
}

func (s *Session) connect(
	ctx context.Context, cluster v1beta1.ObjectReference,
	resolve func(context.Context, client.Reader, client.ObjectKey) (connect.Target, error),
) (err error) {
	name := Locate(s.object, cluster)
	s.Target, err = resolve(ctx, s.Client, name)
	if err != nil {
		return ClusterNotReady(name, err)
	}

	s.Garage, err = s.Pool.Connect(ctx, s.Target.Cluster)
	if err == nil {
		return nil
	}
	if waits := s.Target.Cluster.Status.Waits; len(waits) > 0 && !wait.NeedsUser(waits) {
		return resource.Blocked(gateCluster.Closedf("Waiting for the cluster: %v.", err)).After(clusterPoll)
	}
	return ClusterNotReady(name, err)
}

// CheckClusterExists returns an error only if the GarageCluster is gone for good, so that a deletion must not wait.
func (s *Session) CheckClusterExists(ctx context.Context, cluster v1beta1.ObjectReference) error {
	_, err := connect.Find(ctx, s.Live, Locate(s.object, cluster))
	if apierrors.IsForbidden(err) {
		_, err = connect.Find(ctx, s.Client, Locate(s.object, cluster))
	}
	if errors.Is(err, connect.ErrClusterGone) {
		return err
	}
	return nil
}

// CheckCurrent returns an error if the object has changed on the API server. Deleting a watched namespace removes the
// operator's Role first, and leaves it only the permission to patch.
func (s *Session) CheckCurrent(ctx context.Context) error {
	err := s.Session.CheckCurrent(ctx)
	if apierrors.IsForbidden(err) {
		_, err = apply.Patch[client.Object](ctx, s.Client, s.object, func(client.Object) {}, client.DryRunAll)
	}
	return err
}

// Skippable adds the way out to an error that blocks a deletion.
func Skippable(err error) error {
	return resource.WithRemedies(Explain(err), wait.EditSpec("To skip the cleanup, set spec.deletionPolicy to Retain"))
}

// NoHolder makes RecordUnrevoked only report a credential, without asking for its deletion.
const NoHolder = ""

// RecordUnrevoked reports a credential of the object that stays valid. Call it before the finalizer is removed. With a
// holder, the record also asks for the key's deletion when the cluster returns.
func (s *Session) RecordUnrevoked(
	ctx context.Context, id, holder string, cluster v1beta1.ObjectReference, cause string,
) error {
	return s.Unrevoked.Record(ctx, s.Unrevocable(id, holder, cluster, cause))
}

// ServerName returns how a record of an unrevoked credential names a GarageCluster.
func ServerName(cluster client.ObjectKey) string { return "GarageCluster " + cluster.String() }

// Unrevocable returns the record that RecordUnrevoked writes.
func (s *Session) Unrevocable(
	id, holder string, cluster v1beta1.ObjectReference, cause string,
) pendingrevocation.Credential {
	return pendingrevocation.Credential{
		Kind:      s.kind,
		Namespace: s.object.GetNamespace(),
		Name:      s.object.GetName(),
		ID:        id,
		Holder:    holder,
		Server:    ServerName(Locate(s.object, cluster)),
		Cause:     cause,
	}
}

// WithFailover calls run again with another member if the first one failed.
func (s *Session) WithFailover(run func() error) (err error) {
	const attempts = 2
	for range attempts {
		err = run()
		failure, failed := errors.AsType[*adminapi.Error](err)
		if !failed || failure.Class == adminapi.Refused || adminapi.IsUnread(err) {
			break
		}
		s.Pool.MarkFailed(s.Garage)
		if !s.Garage.HasFallback {
			break
		}
	}
	return err
}

// Version identifies the inputs that make an observation obsolete. It includes the annotations, so that the user can
// request a drift check by changing any of them.
func (s *Session) Version(more ...string) string {
	return digest.Of([]any{
		s.object.GetUID(), s.object.GetGeneration(), s.object.GetAnnotations(), more,
		s.Target.Cluster.Spec.ConnectTo, s.Target.Cluster.Status.ClusterID,
	})
}

// Timestamp returns t as the API server stores it, or nil for the zero time.
func Timestamp(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return &metav1.Time{Time: t.Truncate(time.Second)}
}

// Listed shortens an informational list to the length that a status allows.
func Listed[T any](list []T) []T { return list[:min(len(list), v1beta1.MaxListed)] }
