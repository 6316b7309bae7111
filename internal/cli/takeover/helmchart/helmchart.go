// Package helmchart takes over a release of Garage's Helm chart.
//
// The GarageCluster gets the name of the chart's StatefulSet, so the operator adopts the Service that clients use. It
// keeps the PVCs through spec.storage.claimNames. The running Pods become the predecessors of its nodes, and the
// operator reaches them with a temporary admin token, so each Pod restarts only once, in the operator's rollout.
//
// Two Garage processes on one volume would corrupt it. A StatefulSet without replicas therefore keeps the name of the
// chart's. Its selector differs and is immutable, so no tool can apply the chart's StatefulSet again.
//
// # Crash safety
//
// The originals and the manifests are saved before any other write. Until the first manifest is created, no Pod has
// been stopped: a later run repeats all checks and steps, and a rollback restores the saved objects. Afterwards the
// operator owns the Pods, PVCs and Services, and a later run does not touch them.
package helmchart

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Source is a release in the session's namespace. It implements takeover.Source.
type Source struct {
	Session *kube.Session
	CLI     CLI
	Release string
}

// A run is one takeover.
type run struct {
	Source
	installation
	// begun is true if the originals were saved by an earlier command.
	begun bool
	// manifests are the GarageNodes, if any, and then the GarageCluster.
	manifests objects
	literals  map[string][]byte
}

func (s Source) backup() takeover.Backup {
	return takeover.Backup{Client: s.Session, Namespace: s.Session.Namespace, Name: "holdfast-takeover-helm-" + s.Release}
}

func (s Source) helm() helmrelease.Release {
	return helmrelease.Release{Client: s.Session, Namespace: s.Session.Namespace, Name: s.Release}
}

// Plan implements takeover.Source.
func (s Source) Plan(ctx context.Context) (takeover.Plan, error) {
	plan := takeover.Plan{Source: fmt.Sprintf("Helm release %s/%s", s.Session.Namespace, s.Release)}
	saved, err := s.backup().Load(ctx)
	if err != nil {
		return plan, err
	}
	if saved != nil {
		r := &run{Source: s, installation: newInstallation(s.Release, saved), begun: true}
		err = r.resume(ctx, &plan)
		return plan, err
	}

	workload, err := s.findWorkload(ctx)
	if err != nil {
		return plan, err
	}
	if workload[0].GetKind() != kindStatefulSet {
		plan.Block("The release runs a DaemonSet. Only a StatefulSet with PVCs can be taken over. %s",
			volumecheck.WayIn)
		return plan, nil
	}

	r := &run{Source: s}
	r.installation, err = s.collect(ctx, workload)
	if err != nil {
		return plan, err
	}

	err = r.check(ctx, &plan)
	return plan, err
}

// resume plans from the saved originals.
func (r *run) resume(ctx context.Context, plan *takeover.Plan) error {
	saved := r.all.Where(isManifest)
	handedOver, err := r.isHandedOver(ctx, saved)
	mayBeHandedOver := handedOver || err != nil // if that is unknown, no rollback is offered
	if mayBeHandedOver {
		r.manifests = saved
		planErr := r.planRemainder(ctx, plan)
		return cmp.Or(err, planErr)
	}

	plan.Back = r.rollback()
	unchangedErr := r.checkUnchanged(ctx, plan)
	checkErr := r.check(ctx, plan)
	if err := cmp.Or(unchangedErr, checkErr); err != nil {
		plan.Block("%v", err) // a rollback must stay possible
	}
	if len(plan.Blockers) == 0 && !equality.Semantic.DeepEqual(r.manifests, saved) {
		r.blockAsChanged(plan)
	}
	return nil
}

// isHandedOver reports whether the operator may have acted. Its marker on the PVCs outlives the GarageCluster.
func (r *run) isHandedOver(ctx context.Context, manifests objects) (bool, error) {
	for _, object := range slices.Concat(manifests, r.all.OfKind(kindPVC)) {
		live := object.DeepCopy()
		err := r.Session.Get(ctx, client.ObjectKeyFromObject(live), live)
		if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
			continue
		}
		if err != nil {
			return false, err
		}

		isAdoptedPVC := !isManifest(live) && live.GetAnnotations()[owner.Annotation] != ""
		isCreated := live.GetAnnotations()[helmrelease.AnnotationCreated] != ""
		if isAdoptedPVC || isCreated {
			return true, nil
		}
	}
	return false, nil
}

// planRemainder plans the steps that remain after the handover.
func (r *run) planRemainder(ctx context.Context, plan *takeover.Plan) error {
	plan.NoReturn = "the operator has taken over the Pods and PVCs. Correct the GarageCluster if its rollout is blocked"
	if err := r.followEdits(ctx); err != nil {
		return err
	}

	plan.Manifests = r.toCommit()
	secret := r.tokenSecret()
	err := r.Session.Get(ctx, client.ObjectKeyFromObject(secret), secret)
	if apierrors.IsNotFound(err) {
		plan.Note("The takeover is complete")
		return nil
	}

	plan.Steps = append([]takeover.Step{r.tokenStep()}, r.finalSteps()...)
	return err
}

// followEdits gives the manifests the specs that were edited since, so that committing them undoes no correction.
func (r *run) followEdits(ctx context.Context) error {
	for _, manifest := range r.manifests {
		var live unstructured.Unstructured
		live.SetGroupVersionKind(manifest.GroupVersionKind())
		err := r.Session.Get(ctx, client.ObjectKeyFromObject(&manifest), &live)
		if client.IgnoreNotFound(err) != nil && !meta.IsNoMatchError(err) {
			return err
		}
		wasEdited := live.GetGeneration() > 1
		if wasEdited {
			manifest.Object["spec"] = live.Object["spec"]
		}
	}
	return nil
}

// check converts the release and adds everything that blocks. Each stage relies on the one before.
func (r *run) check(ctx context.Context, plan *takeover.Plan) error {
	c := convert(r.installation, plan)
	c.checkRelease()
	ready, err := r.readPods(ctx, plan)
	if err != nil {
		return err
	}
	if err := r.checkSelectors(ctx, c); err != nil {
		return err
	}

	plan.Source += fmt.Sprintf(" (chart %s)", r.set.Labels[labelChart])
	r.literals = c.literals
	plan.Steps = r.steps()
	if len(plan.Blockers) == 0 {
		if garage := r.checkGarage(ctx, c, ready); len(garage.Problems) == 0 {
			c.convertLayout(garage)
		}
	}
	if len(plan.Blockers) == 0 {
		r.setManifests(c)
		plan.Manifests = r.toCommit()
		err = r.checkManifests(ctx, c)
		plan.Note("The Pods are renamed from %s to %s, and so are their DNS names", r.podName(0),
			render.PodName(render.NodeName(r.set.Name, 0)))
	}

	surroundingsErr := r.checkSurroundings(ctx, plan)
	return cmp.Or(err, surroundingsErr)
}

func (r *run) setManifests(c *conversion) {
	var all []runtime.Object
	for _, node := range c.nodes {
		all = append(all, node)
	}
	for _, object := range append(all, c.cluster()) {
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(object) // cannot fail for API types
		r.manifests = append(r.manifests, unstructured.Unstructured{Object: fields})
	}
}

// toCommit returns the manifests, and the objects that now belong to the user. It leaves out Secrets and ConfigMaps.
func (r *run) toCommit() (manifests []export.Manifest) {
	for _, object := range slices.Concat(r.manifests, r.kept()) {
		spec, hasSpec, _ := unstructured.NestedMap(object.Object, "spec")
		if !hasSpec || object.GetKind() == kindStatefulSet || r.isAdopted(&object) {
			continue
		}
		if selector := r.newSelector(&object); selector != nil {
			spec["selector"] = selector
		}

		manifests = append(manifests, helmrelease.Manifest(&object, spec))
	}
	return manifests
}
