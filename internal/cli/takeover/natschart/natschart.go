// Package natschart takes over a release of the NATS Helm chart, one server at a time.
//
// The NatsCluster and its PVCs are created first. Each PVC names a volume that is still bound to the chart's PVC, so
// its Pod stays pending. A server moves when the chart's Pod has stopped and the volume's claimRef is changed. A volume
// has one claim, so Kubernetes itself keeps a server from running twice, and the claimRef records where it runs.
//
// Until the takeover finishes, the new PVCs have v1beta1.AnnotationPredecessor. The operator then keeps the chart's
// directory layout and routes, and restarts nothing, so a rollback can move every server back.
//
// # Crash safety
//
// The originals and the objects to create are saved before any other write. The volumes are retained before any Pod
// stops, so deleting either PVC deletes no data. The saved objects are marked before the first step that
// cannot be undone.
package natschart

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natsconvert"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// annotationFinal marks the Secret with the saved objects once a rollback is impossible.
const annotationFinal = "holdfast.dev/takeover-final"

// Source is a release in the session's namespace. It implements takeover.Source.
type Source struct {
	Session *kube.Session
	// Monitor reaches the monitoring ports by Pod IP.
	Monitor monitorapi.Client
	Release string
	Options natsconvert.Options
}

// A run is one takeover.
type run struct {
	Source
	// set is the chart's StatefulSet before the takeover.
	set *appsv1.StatefulSet
	// originals are the StatefulSet, its PVCs with streams, the release's records, and its objects that stay in use.
	originals objects
	// created are the objects to create, in order. The NatsCluster is the last.
	created objects
	inputs  inputs
}

func (s Source) helm() helmrelease.Release {
	return helmrelease.Release{Client: s.Session, Namespace: s.Session.Namespace, Name: s.Release}
}

func (s Source) backup() takeover.Backup {
	return takeover.Backup{Client: s.Session, Namespace: s.Session.Namespace, Name: "holdfast-takeover-nats-" + s.Release}
}

// find reads the named object. It reports whether that exists.
func (s Source) find(ctx context.Context, name string, into client.Object) (bool, error) {
	err := s.Session.Get(ctx, client.ObjectKey{Namespace: s.Session.Namespace, Name: name}, into)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return false, nil
	}
	return err == nil, err
}

// Plan implements takeover.Source.
func (s Source) Plan(ctx context.Context) (takeover.Plan, error) {
	plan := takeover.Plan{Source: fmt.Sprintf("Helm release %s/%s", s.Session.Namespace, s.Release)}
	saved, err := s.backup().Load(ctx)
	if err != nil {
		return plan, err
	}

	r := &run{Source: s}
	if saved == nil {
		err = r.begin(ctx, &plan)
	} else {
		err = r.resume(ctx, saved, &plan)
	}
	return plan, err
}

// resume plans from the saved objects.
func (r *run) resume(ctx context.Context, saved objects, plan *takeover.Plan) error {
	r.inputs = saved[0].GetAnnotations()
	saved = saved[1:]
	r.created = saved.Where(isCreated)
	r.originals = saved.Where(func(object *unstructured.Unstructured) bool { return !isCreated(object) })
	r.set = kube.Typed[appsv1.StatefulSet](&r.originals[0])
	if err := r.followEdits(ctx); err != nil {
		return err
	}
	plan.Manifests = r.toCommit()

	finishing, err := r.isFinishing(ctx)
	if err != nil {
		return err
	}
	if finishing {
		plan.NoReturn = "every server has moved, and its volume is given the operator's directory layout"
		plan.Steps = r.finalSteps()
		return nil
	}

	plan.Steps = r.steps()
	plan.Back = r.rollback()
	r.noteLosses(ctx, plan)
	if err := r.checkResumable(ctx, plan); err != nil {
		plan.Block("%v", err) // a rollback must stay possible
	}
	return nil
}

// isFinishing reports whether the point of no return has been passed.
func (r *run) isFinishing(ctx context.Context) (bool, error) {
	var backup corev1.Secret
	_, err := r.find(ctx, r.backup().Name, &backup)
	return backup.Annotations[annotationFinal] != "", err
}

// followEdits gives the NatsCluster the spec that was edited since, so that committing it undoes no correction.
func (r *run) followEdits(ctx context.Context) error {
	cluster := r.created.Get(v1beta1.KindNatsCluster, r.set.Name)
	var live unstructured.Unstructured
	live.SetGroupVersionKind(cluster.GroupVersionKind())
	_, err := r.find(ctx, r.set.Name, &live)
	if wasEdited := live.GetGeneration() > 1; wasEdited {
		cluster.Object["spec"] = live.Object["spec"]
	}
	return err
}

// isPrinted reports whether an original is among the manifests. The specs of other kinds can have secret values.
func (r *run) isPrinted(object *unstructured.Unstructured) bool {
	return slices.Contains(companions, object.GroupVersionKind()) && !r.isAdopted(object)
}

// toCommit returns the manifests, and the objects that now belong to the user. It leaves out Secrets and ConfigMaps.
func (r *run) toCommit() (manifests []export.Manifest) {
	for _, object := range append(r.kept().Where(r.isPrinted), r.created...) {
		spec, hasSpec, _ := unstructured.NestedMap(object.Object, "spec")
		if !hasSpec || r.isServerPVC(&object) {
			continue
		}

		plain := object.DeepCopy()
		unstructured.RemoveNestedField(plain.Object, "metadata", "annotations", helmrelease.AnnotationCreated)
		manifests = append(manifests, helmrelease.Manifest(plain, spec))
	}
	return manifests
}
