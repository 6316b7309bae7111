// Package controller replaces the OSDs whose Deployments request it. One reconcile handles one namespace, because a
// namespace has one CephCluster and its replacements share Kubernetes nodes and blank disks.
package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/leader"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// Owner is the controller's field owner and the source of its events.
const Owner = jobs.Manager

// reconcileTimeout leaves time for the other OSDs when commands for some of them time out.
const reconcileTimeout = 15 * time.Minute

// A Reconciler runs OSD replacements.
type Reconciler struct {
	// Client reads from the cache, which only serves to find work. Decisions use Live.
	Client  client.Client
	Live    client.Reader
	Exec    Exec
	Events  events.Recorder
	Metrics *metrics.Recorder
	Clock   clock.PassiveClock
	// AgentImage is the controller's own image, from which the Jobs copy the agent.
	AgentImage string
	// PodDefaults are the installation's settings for the Jobs' Pods.
	PodDefaults podspec.Defaults
	// PollPeriod is the interval between checks during a long wait, such as a drain.
	PollPeriod time.Duration

	// reports maps a namespace to its map[int]report.
	reports sync.Map
	// recreations maps a namespace to its *recreate.Ledger.
	recreations sync.Map
}

// Cached returns the kinds to watch. CephClusters are read on demand, so the controller can start before Rook is
// installed.
func Cached() map[client.Object]cache.ByObject {
	cached := manager.Cached(rookapi.LabelCluster, []client.Object{&corev1.Node{}}, []client.Object{&appsv1.Deployment{}})
	maps.Copy(cached, manager.Cached(jobs.LabelComponent, nil, []client.Object{&corev1.ConfigMap{}}))
	for kind, options := range cached {
		options.Transform = dropUnusedFields
		cached[kind] = options
	}
	return cached
}

// dropUnusedFields keeps the cache small in clusters with many OSDs.
func dropUnusedFields(object any) (any, error) {
	switch o := object.(type) {
	case *corev1.Node:
		o.ManagedFields = nil
		o.Status = corev1.NodeStatus{}
	case *appsv1.Deployment:
		delete(o.Annotations, "banzaicloud.com/last-applied")
		o.ManagedFields = nil
		o.Spec.Template.Spec = corev1.PodSpec{NodeSelector: o.Spec.Template.Spec.NodeSelector}
	}
	return object, nil
}

// Setup adds the controller to the manager. namespaces lists the watched namespaces, or is empty for all.
func (r *Reconciler) Setup(mgr ctrlmanager.Manager, options controller.Options, namespaces []string) error {
	byNamespace := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
		namespace := o.GetNamespace()
		if node, ok := o.(*corev1.Node); ok {
			namespace = fenceOwner(node)
		}
		isWatched := len(namespaces) == 0 || slices.Contains(namespaces, namespace)
		if namespace == "" || !isWatched {
			return nil
		}
		return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: namespace}}}
	})

	options.ReconciliationTimeout = reconcileTimeout
	build := builder.ControllerManagedBy(mgr).Named("osd-replacement").WithOptions(options).
		Watches(&appsv1.Deployment{}, byNamespace, builder.WithPredicates(predicate.Funcs{UpdateFunc: requestChanged})).
		Watches(&corev1.ConfigMap{}, byNamespace).
		Watches(&corev1.Node{}, byNamespace)
	return leader.Complete[reconcile.Request](build, r)
}

// requestChanged ignores the controller's own status annotation, which changes throughout a drain.
func requestChanged(e event.UpdateEvent) bool {
	before := e.ObjectOld.(*appsv1.Deployment)
	after := e.ObjectNew.(*appsv1.Deployment)
	if rookapi.Describe(before) != rookapi.Describe(after) {
		return true
	}
	return before.Generation != after.Generation &&
		before.Annotations[rookapi.AnnotationWaits] == after.Annotations[rookapi.AnnotationWaits]
}
