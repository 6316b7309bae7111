package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// triggerName is the name of a ConfigMap that the CephCluster controls. Deleting it makes Rook reconcile, which
// removing a taint does not.
const triggerName = "osd-replace-trigger"

func isFence(taint corev1.Taint) bool { return taint.Key == rookapi.FenceTaint }

// fenceOwner returns the namespace whose replacement has tainted the node, or "".
func fenceOwner(node *corev1.Node) string {
	return lists.FirstOrZero(node.Spec.Taints, isFence).Value
}

// syncFences taints exactly the nodes that need it. The trigger is created before a taint is removed and deleted
// afterwards, so Rook catches up with the node even after a crash.
func (s *scope) syncFences(ctx context.Context) error {
	var errs []error
	for _, node := range s.nodes {
		owner := fenceOwner(&node)
		needed := s.needsFence(&node)
		switch {
		case owner == "" && needed:
			errs = append(errs, s.setFence(ctx, &node, needed))
		case owner == s.namespace && !needed && !s.hasUnrecordedReplacement(&node):
			if err := s.createTrigger(ctx); err != nil {
				return err
			}
			errs = append(errs, s.setFence(ctx, &node, needed))
		}
	}

	if err := errors.Join(errs...); err != nil {
		return err
	}

	var trigger corev1.ConfigMap
	if err := s.Client.Get(ctx, s.key(triggerName), &trigger); err != nil {
		return client.IgnoreNotFound(err)
	}
	return client.IgnoreNotFound(s.Client.Delete(ctx, &trigger))
}

func (s *scope) needsFence(node *corev1.Node) bool {
	for _, record := range s.journal.records {
		if record.Fenced && record.Node == node.Name {
			return true
		}
	}
	return false
}

// hasUnrecordedReplacement reports whether the node has an OSD whose lost record has not been rebuilt yet.
func (s *scope) hasUnrecordedReplacement(node *corev1.Node) bool {
	return slices.ContainsFunc(s.deployments, func(d appsv1.Deployment) bool {
		id, isOSD := rookapi.IDOf(&d)
		_, recorded := s.journal.records[id]
		usesFence := s.support != rookapi.Native || rookapi.Describe(&d).AllowDegraded
		return isOSD && usesFence && !recorded && rookapi.Describe(&d).InProgress && runsOn(&d, node)
	})
}

func (s *scope) setFence(ctx context.Context, node *corev1.Node, fenced bool) error {
	next := node.DeepCopy()
	next.Spec.Taints = slices.DeleteFunc(next.Spec.Taints, isFence)
	if fenced {
		next.Spec.Taints = append(next.Spec.Taints,
			corev1.Taint{Key: rookapi.FenceTaint, Value: s.namespace, Effect: corev1.TaintEffectPreferNoSchedule})
	}

	patch := client.MergeFromWithOptions(node, client.MergeFromWithOptimisticLock{})
	if err := s.Client.Patch(ctx, next, patch); err != nil {
		return fmt.Errorf("updating the taints of node %s: %w", node.Name, err)
	}
	log.FromContext(ctx).Info("Updated the node's fence", "node", node.Name, "fenced", fenced)
	return nil
}

// createTrigger takes the owner from any of Rook's Deployments. If there is none, the CephCluster is gone.
func (s *scope) createTrigger(ctx context.Context) error {
	for _, d := range s.deployments {
		owner := metav1.GetControllerOf(&d)
		if owner == nil || owner.Kind != rookapi.ClusterKind.Kind {
			continue
		}
		owner.BlockOwnerDeletion = nil
		trigger := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
			Namespace:       s.namespace,
			Name:            triggerName,
			OwnerReferences: []metav1.OwnerReference{*owner},
			Labels:          map[string]string{jobs.LabelComponent: "trigger"},
		}}
		return client.IgnoreAlreadyExists(s.Client.Create(ctx, trigger))
	}
	return nil
}
