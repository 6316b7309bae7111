package reach

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// A Narrower applies the half of an edit that removes access, so that the objects of one cluster admit what both the
// running and the new spec admit. It runs before the edit is checked, changes nothing in an object that admits no more
// than the new spec, and continues after an error.
//
// A narrowed object records its running form in podspec.AnnotationRunning. Each later edit is compared with that
// record, so a revert restores the access even if the cluster stays blocked or suspended. Applying the spec removes
// the record.
type Narrower struct {
	Applier *apply.Applier
	Events  events.Recorder
	Owner   client.Object
	DryRun  bool

	// Changes and Err are the results.
	Changes Changes
	Err     error
}

// Service narrows a Service, which may come from the cache.
func (n *Narrower) Service(ctx context.Context, live *corev1.Service, wanted Exposure) {
	present := live.Spec
	present.Ports = lists.Filter(present.Ports, func(port corev1.ServicePort) bool { return n.hasSet(live, port) })
	present.LoadBalancerSourceRanges = SourceRanges(present.LoadBalancerSourceRanges, live.Annotations)
	running := recorded(live, present)
	running, _ = Service(running, Exposure{Type: running.Type})

	both, loss := Service(running, wanted)
	next := &corev1.Service{ObjectMeta: n.metadata(live, running, loss), Spec: both}
	if n.hasTypeSetByHand(live) {
		next.Spec.Type = live.Spec.Type
	}
	if next.Spec.Type != corev1.ServiceTypeLoadBalancer { // the API server would refuse the annotation
		delete(next.Annotations, corev1.AnnotationLoadBalancerSourceRangesKey)
	}
	n.write(ctx, "Service", live, next, loss)
}

// hasTypeSetByHand reports whether the user has changed the type of a narrowed Service, as in a suspension.
func (n *Narrower) hasTypeSetByHand(live *corev1.Service) bool {
	setsType := func(entry metav1.ManagedFieldsEntry) bool {
		isOthersEdit := entry.Manager != n.Applier.Owner && entry.Subresource == "" && entry.FieldsV1 != nil
		return isOthersEdit && strings.Contains(entry.FieldsV1.String(), `"f:type":`)
	}
	return live.Annotations[podspec.AnnotationRunning] != "" && slices.ContainsFunc(live.ManagedFields, setsType)
}

// hasSet reports whether the operator has set the port. Applying a Service removes no port that someone else has added.
func (n *Narrower) hasSet(live *corev1.Service, port corev1.ServicePort) bool {
	key := fmt.Sprintf(`k:{\"port\":%d,`, port.Port)
	return slices.ContainsFunc(live.ManagedFields, func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager == n.Applier.Owner && entry.FieldsV1 != nil && strings.Contains(entry.FieldsV1.String(), key)
	})
}

// Policy narrows a NetworkPolicy, which may come from the cache. If it does not exist, the argument has its name and
// the rules that are in effect without it. adapt returns the running rules with the changes that no edit causes, and
// own is the argument of Rules.
func (n *Narrower) Policy(
	ctx context.Context, live *networkingv1.NetworkPolicy, adapt func([]Rule) []Rule, wanted []Rule, own []Peer,
) {
	running := adapt(recorded(live, live.Spec.Ingress))
	both, loss := Rules(running, wanted, own, live.Namespace)
	loss.isAdapted = !equality.Semantic.DeepEqual(running, live.Spec.Ingress)

	next := &networkingv1.NetworkPolicy{ObjectMeta: n.metadata(live, running, loss), Spec: live.Spec}
	next.Spec.Ingress = both
	n.write(ctx, "NetworkPolicy", live, next, loss)
}

// write replaces live with next if that ends or restores any access, and adds the loss to the results.
func (n *Narrower) write(ctx context.Context, kind string, live, next client.Object, loss Loss) {
	isOwn := live.GetUID() == "" || metav1.IsControlledBy(live, n.Owner)
	if !isOwn || live.GetDeletionTimestamp() != nil {
		return
	}

	name := kind + " " + live.GetName()
	isDue := len(loss.Removed) > 0 || loss.isAdapted || live.GetAnnotations()[podspec.AnnotationRunning] != ""
	if isDue && !n.DryRun && !n.isWritten(live, next) {
		if err := n.Applier.ApplyAt(ctx, n.Owner, next, apply.At(live)); err != nil {
			n.Err = errors.Join(n.Err, fmt.Errorf("ending the access that the spec removes from %s: %w", name, err))
			return
		}
		n.Events.Action(n.Owner, next, kind+"Narrowed", "Apply",
			name+" now admits the clients that both the running and the new spec admit")
	}

	if len(loss.Removed) > 0 {
		n.Changes.Objects = append(n.Changes.Objects, kind+"/"+live.GetName())
		n.Changes.Removed = append(n.Changes.Removed, msgfmt.Names(withoutRepeats(loss.Removed))+" from "+name)
	}
	for _, predicate := range withoutRepeats(loss.ShutOut) {
		n.Changes.ShutOut = append(n.Changes.ShutOut, name+" "+predicate)
	}
}

func (n *Narrower) isWritten(live, next client.Object) bool {
	matches, err := n.Applier.Matches(n.Owner, next, live)
	return matches && err == nil
}

// recorded returns the record of a narrowed object, or else its present form.
func recorded[T any](live client.Object, present T) T {
	var record T
	if json.Unmarshal([]byte(live.GetAnnotations()[podspec.AnnotationRunning]), &record) != nil {
		return present
	}
	return record
}

// metadata returns the live labels and annotations, with the record if there is a loss. Those of the new spec could
// make a load balancer public, or replace it.
func (n *Narrower) metadata(live client.Object, running any, loss Loss) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{
		Namespace: live.GetNamespace(), Name: live.GetName(),
		Labels: maps.Clone(live.GetLabels()), Annotations: maps.Clone(live.GetAnnotations()),
	}
	delete(meta.Annotations, n.Applier.DigestAnnotation)
	delete(meta.Annotations, podspec.AnnotationRunning)
	if len(loss.Removed) > 0 {
		record, _ := json.Marshal(running) // an API type always encodes
		metav1.SetMetaDataAnnotation(&meta, podspec.AnnotationRunning, string(record))
	}
	return meta
}
