package managed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/kit/unrevoked"
)

// A Session is one reconcile of one object.
type Session struct {
	Env
	// Target and Garage are set by Connect.
	Target connect.Target
	Garage connect.Connection

	kind, finalizer string
	object          Object
	// saved is the object as the API server last returned it.
	saved           runtime.Object
	namespaceLabels map[string]labels.Set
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
	if s.Target, err = resolve(ctx, s.Client, Locate(s.object, cluster)); err == nil {
		s.Garage, err = s.Pool.Connect(ctx, s.Target.Cluster)
	}
	if err != nil {
		return Blocked(v1beta1.ReasonClusterNotReady, "Waiting for the cluster: %v.", err)
	}
	return nil
}

// ClusterGone returns an error if the GarageCluster will not become usable again, so that a deletion must not wait.
func (s *Session) ClusterGone(ctx context.Context, cluster v1beta1.ObjectReference) error {
	if _, err := connect.Find(ctx, s.Live, Locate(s.object, cluster)); errors.Is(err, connect.ErrClusterGone) {
		return err
	}
	return nil
}

// Skippable adds the way out to an error that blocks a deletion.
func Skippable(err error) error {
	const advice = "To skip the cleanup, set spec.deletionPolicy to Retain"
	if blocked, ok := errors.AsType[*BlockedError](err); ok {
		return Blocked(blocked.Reason, "%s %s.", blocked.Message, advice)
	} else if err != nil {
		return fmt.Errorf("%w. %s", err, advice)
	}
	return nil
}

// RecordUnrevoked reports a credential of the object that stays valid. Call it before the finalizer is removed.
func (s *Session) RecordUnrevoked(ctx context.Context, id string, cluster v1beta1.ObjectReference, cause string) error {
	return s.Unrevoked.Record(ctx, unrevoked.Credential{
		Kind: s.kind, Namespace: s.object.GetNamespace(), Name: s.object.GetName(), ID: id,
		Server: "GarageCluster " + Locate(s.object, cluster).String(), Cause: cause,
	})
}

// failOver reports whether err is a member's failure after which another member should be tried.
func (s *Session) failOver(err error) bool {
	if garageErr, ok := errors.AsType[*adminapi.Error](err); !ok || garageErr.Class == adminapi.Refused ||
		adminapi.IgnoreTooLarge(err) == nil {
		return false
	}
	s.Pool.MarkFailed(s.Garage)
	return s.Garage.HasFallback
}

// AddFinalizer adds the kind's finalizer. Call it before creating anything.
func (s *Session) AddFinalizer(ctx context.Context) error {
	if controllerutil.ContainsFinalizer(s.object, s.finalizer) {
		return nil
	}
	return apply.Edit(ctx, s.Client, s.object, func(next Object) { controllerutil.AddFinalizer(next, s.finalizer) })
}

// SaveStatus writes the status if it changed. It returns a conflict if the object changed after it was read, so a
// journal entry fences the action that follows it.
func (s *Session) SaveStatus(ctx context.Context) error {
	if equality.Semantic.DeepEqual(s.saved, s.object) {
		return nil
	}
	if err := s.Client.Status().Update(ctx, s.object); err != nil {
		return fmt.Errorf("writing the status: %w", err)
	}
	before, after := s.saved.(Object).CommonStatus(), s.object.CommonStatus()
	s.Events.Report(s.object, events.Transitions(before.Conditions, after.Conditions, eventRules))
	s.saved = s.object.DeepCopyObject()
	return nil
}

// SetCondition sets one condition in the object's status.
func (s *Session) SetCondition(conditionType string, isTrue bool, reason, message string) {
	condition := metav1.Condition{Type: conditionType, Status: metav1.ConditionFalse, Reason: reason, Message: message}
	if isTrue {
		condition.Status = metav1.ConditionTrue
	}
	list := &s.object.CommonStatus().Conditions
	meta.SetStatusCondition(list, kitstatus.Set(*list, s.object.GetGeneration(), s.Clock.Now(), condition)[0])
}

// Emit reports an action as an event and a log line.
func (s *Session) Emit(reason, format string, args ...any) {
	s.Events.Action(s.object, nil, reason, "Sync", fmt.Sprintf(format, args...))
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
