package nodepool

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool/membership"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
)

// An actor takes actions with the preconditions of the objects in a live State.
type actor struct {
	*State
	env step.Env
	// plan is needed only to publish and enroll.
	plan *render.Plan
}

// takeAll takes the actions and returns the first error. It continues after an error, so that one Node cannot block the
// others.
func (a actor) takeAll(ctx context.Context, actions []membership.Action) error {
	var first error
	for _, action := range actions {
		related, note := a.describe(action)
		err := a.take(ctx, action)
		switch {
		case err == nil:
			a.env.Events.Action(a.cluster, related, "NodeLocalPool", string(action.Kind), "Pool "+action.Pool+": "+note)
		case first == nil && client.IgnoreNotFound(err) != nil: // a watch reports the deletion
			first = fmt.Errorf("pool %s: %w", action.Pool, err)
		}
	}
	return first
}

// describe returns the related object and the note for the event of an action.
func (a actor) describe(action membership.Action) (related runtime.Object, note string) {
	node := "Node " + action.Node
	notes := map[membership.Kind]string{
		membership.Activate:   "claimed and activated " + node,
		membership.Publish:    "applied the DaemonSet and its configuration",
		membership.Ungate:     "allowed Pod " + action.Pod + " to start on " + node,
		membership.Enroll:     "created the GarageNode for " + node,
		membership.Pin:        "recorded node ID " + action.ID + " on " + node,
		membership.Retire:     "requested the drain of " + node + ", which is no longer selected",
		membership.Reinstate:  "cancelled the drain of " + node,
		membership.Deactivate: "deactivated " + node,
		membership.DeletePod:  "deleted obsolete Pod " + action.Pod,
		membership.Release:    "released " + node + " and left its directories unchanged",
		membership.DeletePool: "deleted the DaemonSet and its configuration",
	}
	return a.hosts[action.Node], notes[action.Kind]
}

func (a actor) take(ctx context.Context, action membership.Action) error {
	switch action.Kind {
	case membership.Publish:
		return a.publish(ctx, a.pools[action.Pool])
	case membership.Ungate:
		return a.ungate(ctx, action)
	case membership.Enroll:
		return a.enroll(ctx, action)
	case membership.Retire, membership.Reinstate:
		member := a.members[slotKey{pool: action.Pool, node: action.Node}]
		return a.setRetiring(ctx, member.GarageNode, action.Kind == membership.Retire)
	case membership.DeletePod:
		return a.deletePod(ctx, action)
	case membership.DeletePool:
		var errs []error
		for _, object := range a.pools[action.Pool].objects() {
			errs = append(errs, a.env.Applier.Delete(ctx, object, apply.At(object)))
		}
		return errors.Join(errs...)
	default: // the other actions change only the Kubernetes Node
		_, err := apply.Patch(ctx, a.env.Client, a.hosts[action.Node], func(host *corev1.Node) { a.mark(host, action) })
		return err
	}
}

// deletePod stops before it deletes a third unscheduled Pod of one template. A Pod that may run is always deleted.
func (a actor) deletePod(ctx context.Context, action membership.Action) error {
	pod := a.pods[action.Pod]
	if pod.Spec.NodeName == "" {
		template := []any{pod.OwnerReferences, pod.Labels[appsv1.ControllerRevisionHashLabelKey]}
		deletion := recreate.Of(pod, template, "it differs from its template")
		deletion.Object = "the Pod of pool " + action.Pool + " on Node " + action.Node // each has another name
		if err := a.env.Recreations.Count(deletion); err != nil {
			return err
		}
	}
	return backing.DeletePod(ctx, a.env.Applier, pod)
}

// mark applies an action to the labels and annotations of a Node.
func (a actor) mark(host *corev1.Node, action membership.Action) {
	if action.ID != "" {
		metav1.SetMetaDataAnnotation(&host.ObjectMeta, a.keys.NodeID(action.Pool), action.ID)
	}
	switch action.Kind {
	case membership.Activate:
		claim := hostpath.Claim{
			Namespace: a.cluster.Namespace,
			Cluster:   a.cluster.Name,
			Pool:      action.Pool,
			HostPaths: a.pools[action.Pool].Disks.HostPaths(),
		}
		metav1.SetMetaDataAnnotation(&host.ObjectMeta, a.keys.Claim(action.Pool), claim.Encode())
		metav1.SetMetaDataLabel(&host.ObjectMeta, a.keys.Activation(action.Pool), "true")
	case membership.Deactivate:
		slot := a.slots[slotKey{pool: action.Pool, node: action.Node}]
		lost := slot.Lost || (slot.Member != nil && slot.Member.Lost)
		deactivate(host, a.keys, action.Pool, lost)
	case membership.Release:
		delete(host.Annotations, a.keys.Claim(action.Pool))
		delete(host.Annotations, a.keys.NodeID(action.Pool))
	default: // Pin needs only the node ID, which is set above
	}
}

// deactivate removes the pool's activation label from the Node and marks its claim as retiring, in memory.
func deactivate(host *corev1.Node, keys hostpath.Keys, pool string, lost bool) {
	delete(host.Labels, keys.Activation(pool))
	if claim := hostpath.ParseClaim(host.Annotations[keys.Claim(pool)]); claim != nil {
		claim.Retiring = true
		claim.Lost = claim.Lost || lost
		host.Annotations[keys.Claim(pool)] = claim.Encode()
	}
}

func (a actor) publish(ctx context.Context, pool *poolState) error {
	desired, _ := a.plan.Pool(pool.Name)
	if _, err := a.env.Applier.Apply(ctx, a.cluster, desired.ConfigMap); err != nil {
		return err
	}
	var at apply.Precondition
	if pool.set != nil {
		at = apply.At(pool.set)
	}
	return a.env.Applier.ApplyAt(ctx, a.cluster, desired.DaemonSet, at)
}

func (a actor) ungate(ctx context.Context, action membership.Action) error {
	_, err := apply.Patch(ctx, a.env.Client, a.pods[action.Pod], func(pod *corev1.Pod) {
		pod.Spec.SchedulingGates = slices.DeleteFunc(pod.Spec.SchedulingGates, isActivationGate)
		maps.Copy(pod.Labels, render.MemberLabels(a.cluster.Name, action.Pool, action.Node))
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, v1beta2.LabelKubernetesNode, action.Node)
	})
	return err
}

func (a actor) enroll(ctx context.Context, action membership.Action) error {
	member := a.plan.Member(*a.pools[action.Pool].spec, action.Node)
	for key, other := range a.members {
		if other.Name() == member.Name {
			return fmt.Errorf("the GarageNode name %s is already used by Node %s in pool %s; choose another pool name",
				member.Name, key.node, key.pool)
		}
	}

	if action.ID != "" {
		member.Annotations[v1beta2.AnnotationRecoveryNodeID] = action.ID
	}
	return a.env.Applier.ApplyAt(ctx, a.cluster, member, apply.Precondition{})
}

// setRetiring requests or cancels the drain and deletion of a member. It uses a separate field manager, because
// server-side apply would otherwise remove the annotations.
func (a actor) setRetiring(ctx context.Context, member *v1beta1.GarageNode, retiring bool) error {
	_, err := apply.Patch(ctx, a.env.Client, member, func(member *v1beta1.GarageNode) {
		for _, key := range []string{v1beta2.AnnotationDrain, v1beta2.AnnotationPoolRetiring} {
			if retiring {
				metav1.SetMetaDataAnnotation(&member.ObjectMeta, key, "true")
			} else {
				delete(member.Annotations, key)
			}
		}
	}, client.FieldOwner(a.env.Applier.Owner+"-pools"))
	return err
}

// updateMembers applies the pools' capacity, zone and address to their GarageNodes. A larger capacity waits until the
// whole pool mounts its new disks, so that no disk is overfilled and data moves once.
func (s *State) updateMembers(ctx context.Context, applier *apply.Applier, plan *render.Plan) error {
	for _, pool := range s.pools {
		mounted := lists.All(pool.Slots, func(slot *membership.Slot) bool {
			if slot.Member == nil {
				return true
			}
			return len(slot.Pods) == 1 && slot.Pods[0].Disks.SameMounts(pool.Disks)
		})

		for _, slot := range pool.Slots {
			if slot.Member == nil || slot.Member.Deleting || pool.spec == nil {
				continue
			}
			desired := plan.Member(*pool.spec, slot.Node)
			keepFields(desired, s.members[slotKey{pool: pool.Name, node: slot.Node}].GarageNode, mounted)
			if _, err := applier.Apply(ctx, s.cluster, desired); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepFields copies the recovery ID from current to desired and, unless mayGrow is true, a smaller capacity.
func keepFields(desired, current *v1beta1.GarageNode, mayGrow bool) {
	if id := current.Annotations[v1beta2.AnnotationRecoveryNodeID]; id != "" {
		desired.Annotations[v1beta2.AnnotationRecoveryNodeID] = id
	}
	if !mayGrow && desired.Spec.Capacity.Cmp(*current.Spec.Capacity) > 0 {
		desired.Spec.Capacity = current.Spec.Capacity
	}
}
