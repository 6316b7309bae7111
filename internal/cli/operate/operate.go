// Package operate builds the requests behind restart, drain and replace. A request sets the documented
// annotations, and retains the volumes of a lost member. The operator performs the work with all its safety checks,
// whether or not the plugin keeps running. RemovePeers acts itself, because its servers belong to no resource any more.
package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// ErrRefused marks a request that the operator does not carry out.
var ErrRefused = errors.New("refused")

// An AlreadyDoneError replaces a request whose goal is already reached. The command then succeeds without a change.
type AlreadyDoneError struct {
	Cluster *status.Cluster
	Message string
}

// Error implements the error interface.
func (e *AlreadyDoneError) Error() string { return e.Message }

func nothingToCancel(cluster *status.Cluster, member string) error {
	return &AlreadyDoneError{Cluster: cluster, Message: member + " has no such request, so there is nothing to cancel."}
}

// A Request is an operation that has not been submitted yet.
type Request struct {
	Cluster *status.Cluster
	// Title names the operation, and Effect explains it.
	Title, Effect string
	// Danger, if set, describes an outage or loss.
	Danger string
	// Confirmation is what the user must type: Yes, NoConfirmation, or a name if data can be lost.
	Confirmation string
	// Loss is what the operation discards, in addition to what the prediction for Preview reports. If either is not
	// empty, the user must type a name even if Confirmation is Yes.
	Loss loss.Loss
	// NoLoss, if set, explains why nothing exists only on a member that is given up.
	NoLoss string
	// AcceptsLoss reports that the command line already gives up the data of a member that it names.
	AcceptsLoss bool
	// Preview, if set, is the annotated object, for which the operator's response can be predicted. The prediction
	// can fail, so a request that is itself the consent to a loss must also set Loss.
	Preview client.Object
	// Done reports whether the operation has ended or needs the user's next step. Outcome describes that state.
	Done    func(*status.Cluster) (bool, error)
	Outcome string
	// Progress, if set, returns the steps of work that has no entry in status.waits.
	Progress func(*status.Cluster) []status.Operation

	targets []client.Object
	patch   func(target client.Object) fields
	// retained names the PVCs whose volumes must outlive them.
	retained []string
	// perform, if set, does the work of a request that the operator cannot carry out.
	perform func(context.Context, client.Client) error
}

const (
	// Yes is the confirmation of an operation that keeps all data.
	Yes = "yes"
	// NoConfirmation is that of a cancellation, for which the user is not asked.
	NoConfirmation = ""
)

// AddLoss adds the objects that the request's loss does not name yet.
func (r *Request) AddLoss(lost loss.Loss) { r.Loss = append(r.Loss, lost.Without(r.Loss)...) }

// Expected returns what the user must type. An operation that discards data always requires a name.
func (r *Request) Expected() string {
	if len(r.Loss) > 0 && (r.Confirmation == Yes || r.Confirmation == NoConfirmation) {
		return r.Cluster.Name
	}
	return r.Confirmation
}

type fields = map[string]any

func fieldsOf(annotations map[string]string) fields {
	converted := fields{}
	for key, value := range annotations {
		converted[key] = value
	}
	return converted
}

// Submit makes the request.
func (r *Request) Submit(ctx context.Context, c client.Client) error {
	if err := r.retainVolumes(ctx, c); err != nil {
		return err
	}
	if r.perform != nil {
		return r.perform(ctx, c)
	}

	for _, target := range r.targets {
		body, err := json.Marshal(r.patch(target))
		if err != nil {
			return err
		}
		if err := c.Patch(ctx, target, client.RawPatch(types.MergePatchType, body)); err != nil {
			return err
		}
	}
	return nil
}

// setAnnotationPatch completes a request with annotations, of which nil values are removed. The patch has the UID,
// so that it fails if the object is recreated while the user decides.
func (r *Request) setAnnotationPatch(target client.Object, annotations fields) *Request {
	r.targets = []client.Object{target}
	r.patch = func(client.Object) fields {
		return fields{"metadata": fields{"uid": target.GetUID(), "annotations": annotations}}
	}
	return r
}

// Options modify a drain or replacement.
type Options struct {
	// Cancel withdraws an earlier request, and Lost gives up the member's data.
	Cancel, Lost bool
	// Degraded permits replacing an OSD whose data has nowhere to go.
	Degraded bool
	// Keep names the NATS replicas that a repair keeps, as SERVER or ID:SERVER.
	Keep []string
}

// Replace returns the request that moves a NATS server, Garage node or OSD to new storage.
func Replace(ctx context.Context, s *kube.Session, ref string, o Options) (*Request, error) {
	cluster, member, err := status.FindMember(ctx, s, ref)
	if err != nil {
		return nil, err
	}

	r := &Request{
		Cluster:      cluster,
		Title:        "Replace " + member.Name,
		Confirmation: Yes,
		Outcome:      member.Name + " is replaced.",
		AcceptsLoss:  o.Lost,
	}
	if o.Cancel {
		r.Title = "Cancel the replacement of " + member.Name
		r.Confirmation = NoConfirmation
		r.Outcome = "The replacement is cancelled."
	}

	if d, isOSD := member.Object.(*appsv1.Deployment); isOSD {
		return r.replaceOSD(ctx, s, d, o)
	}
	if o.Degraded {
		return nil, fmt.Errorf("%w: --degraded applies only to an OSD", ErrRefused)
	}
	if node, isGarage := member.Object.(*garagev1beta1.GarageNode); isGarage {
		return r.replaceGarageNode(ctx, s, node, o)
	}
	return r.replaceServer(ctx, s, member, o)
}
