package garageoperator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// The supported releases are 0.oldestMinor to 0.newestMinor.
const (
	oldestMinor = 7
	newestMinor = 10
)

const helmPolicy = "helm.sh/resource-policy"

func (s *Source) checkOperator(ctx context.Context, plan *takeover.Plan) error {
	deployments := typed[appsv1.Deployment](s.operator, kindDeployment)
	if len(deployments) == 0 {
		plan.Block("Found no Deployment of garage-operator. Check the context, or install the release that ran last")
		return nil
	}

	for _, deployment := range deployments {
		checkRelease(plan, deployment)
	}
	crds := typed[apiextensionsv1.CustomResourceDefinition](s.operator, kindCRD)
	if len(crds) != len(s.schemas) {
		plan.Block("Found %d CRDs in %s, but Holdfast has %d. Install a supported release of garage-operator",
			len(crds), group, len(s.schemas))
	}

	for _, crd := range crds {
		s.checkCRD(plan, crd)
	}
	kindsErr := s.checkOtherKinds(ctx, plan)
	uninstallErr := s.checkUninstall(ctx, plan)
	extraErr := s.checkExtraObjects(ctx, plan)
	gitOpsErr := plan.CheckGitOps(ctx, s.Client, s.operator.all()...)
	return cmp.Or(kindsErr, uninstallErr, extraErr, gitOpsErr)
}

// checkOtherKinds blocks on the resources of kinds that Holdfast lacks, such as GarageReplication. Nothing would
// reconcile them. The takeover leaves their CRDs alone.
func (s *Source) checkOtherKinds(ctx context.Context, plan *takeover.Plan) error {
	crds, err := kube.List(ctx, s.Client, apiextensionsv1.SchemeGroupVersion.WithKind(kindCRD))
	if err != nil {
		return err
	}

	for i := range crds {
		kind := text(&crds[i], "spec", "names", "kind")
		if text(&crds[i], "spec", "group") != group || isSupportedKind(kind) {
			continue
		}

		version, _ := apihelpers.GetCRDStorageVersion(kube.Typed[apiextensionsv1.CustomResourceDefinition](&crds[i]))
		resources, err := kube.List(ctx, s.Client, schema.GroupVersionKind{Group: group, Version: version, Kind: kind})
		if err != nil {
			return err
		}

		plan.Note("Holdfast does not support %s. Its CRD stays, and has no effect", kind)
		for j := range resources {
			plan.Block("Holdfast does not support %s. Delete it while garage-operator runs, or keep that operator",
				describe(&resources[j]))
		}
	}
	return nil
}

func (s *Source) checkUninstall(ctx context.Context, plan *takeover.Plan) error {
	for _, crd := range s.operator.of(kindCRD) {
		deletes, err := helmrelease.UninstallDeletes(ctx, s.Client, crd)
		if err != nil {
			return err
		}
		if deletes {
			plan.Block("Uninstalling Helm release %s would delete CRD %s with all its resources. Upgrade the release with "+
				"crds.keep=true, because Helm ignores annotations that are added by hand",
				crd.GetAnnotations()["meta.helm.sh/release-name"], crd.GetName())
		}
	}
	return nil
}

// checkExtraObjects blocks on the user's own objects in garage-operator's release, such as the RPC secret.
func (s *Source) checkExtraObjects(ctx context.Context, plan *takeover.Plan) error {
	for _, deployment := range s.operator.of(kindDeployment) {
		all, err := helmrelease.Uninstalled(ctx, s.Client, deployment)
		if err != nil {
			return err
		}

		for _, one := range all {
			isExtra := strings.HasSuffix(one.Template, "/extra-objects.yaml")
			isUntracedSecret := one.Template == "" && strings.HasSuffix(one.Kind, "Secret")
			if one.GroupVersionKind().Group == group || isExtra || isUntracedSecret {
				plan.Block("Uninstalling Helm release %s would delete %s %s. Give it the annotation %s: keep in the "+
					"release's values or templates, and upgrade the release",
					deployment.GetAnnotations()["meta.helm.sh/release-name"], one.Kind, one.Name, helmPolicy)
			}
		}
	}
	return nil
}

func checkRelease(plan *takeover.Plan, deployment *appsv1.Deployment) {
	manager := deployment.Spec.Template.Spec.Containers[0]
	tag := cmp.Or(imageref.Parse(manager.Image).Tag, deployment.Labels["app.kubernetes.io/version"]) // with only a digest
	version, known := adminapi.ParseVersion(tag).Get()

	isSupported := known && version.Major == 0 && version.Minor >= oldestMinor && version.Minor <= newestMinor
	if !isSupported {
		plan.Block("Image %s of Deployment %s/%s is an unknown version. Run a release from 0.%d to 0.%d, with its "+
			"version as the tag", manager.Image, deployment.Namespace, deployment.Name, oldestMinor, newestMinor)
		return
	}

	plan.Source = "garage-operator " + version.String()
	if slices.Contains(manager.Args, "--enable-cosi") || slices.Contains(manager.Args, "--enable-cosi=true") {
		plan.Block("Holdfast has no COSI driver. Replace the BucketClaims with GarageBuckets, and turn off cosi.enabled")
	}
}

func (s *Source) checkCRD(plan *takeover.Plan, crd *apiextensionsv1.CustomResourceDefinition) {
	stored, _ := apihelpers.GetCRDStorageVersion(crd)
	if ours, known := s.schemas[crd.Spec.Names.Kind]; !known || ours.version != stored {
		plan.Block("CRD %s stores the unknown version %s. Install a supported release of garage-operator", crd.Name, stored)
	}
}

// migrateStorage rewrites all resources in the storage version, because the API server refuses a CRD without a
// version that is still stored. It needs garage-operator's conversion webhook.
func (s *Source) migrateStorage(ctx context.Context) error {
	for _, saved := range s.operator.of(kindCRD) {
		live := saved.DeepCopy()
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(saved), live); err != nil {
			return err
		}

		crd := kube.Typed[apiextensionsv1.CustomResourceDefinition](live)
		kind := schema.GroupVersionKind{Group: group, Kind: crd.Spec.Names.Kind}
		kind.Version = s.schemas[kind.Kind].version
		if slices.Equal(crd.Status.StoredVersions, []string{kind.Version}) {
			continue
		}

		list, err := kube.List(ctx, s.Client, kind)
		if err != nil {
			return err
		}
		for i := range list {
			if err := s.Client.Update(ctx, &list[i], takeover.FieldOwner); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
		patch := fmt.Appendf(nil, `{"status":{"storedVersions":[%q]}}`, kind.Version)
		if err := s.Client.Status().Patch(ctx, live, client.RawPatch(types.MergePatchType, patch)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Source) webhooks() []*object {
	return s.operator.of("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")
}

// stopOperator deletes the webhook configurations first, because they reject requests once nothing answers them.
func (s *Source) stopOperator(ctx context.Context) error {
	for _, saved := range s.webhooks() {
		live := saved.DeepCopy()
		err := s.Client.Get(ctx, client.ObjectKeyFromObject(live), live)
		if err == nil {
			err = s.Client.Delete(ctx, live)
		}
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}

	for _, saved := range typed[appsv1.Deployment](s.operator, kindDeployment) {
		err := takeover.Edit(ctx, s.Client, saved, func(live *appsv1.Deployment) { live.Spec.Replicas = new(int32(0)) })
		if client.IgnoreNotFound(err) != nil {
			return err
		}

		pods, err := s.podsOf(ctx, saved.Namespace, saved.Spec.Selector)
		if err != nil {
			return err
		}
		for _, pod := range pods {
			if pod.Status.Phase != corev1.PodFailed && pod.Status.Phase != corev1.PodSucceeded {
				return takeover.Waiting("Pod %s/%s has not stopped", pod.Namespace, pod.Name)
			}
		}
	}
	return nil
}

// whileStopped makes a step after the handover wait if GitOps or Helm has started garage-operator again.
func (s *Source) whileStopped(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, saved := range s.operator.of(kindDeployment) {
			live := &object{}
			live.SetGroupVersionKind(saved.GroupVersionKind())
			err := s.Client.Get(ctx, client.ObjectKeyFromObject(saved), live)
			if client.IgnoreNotFound(err) != nil {
				return err
			}

			hasReplicas := ptr.Deref(kube.Typed[appsv1.Deployment](live).Spec.Replicas, 1) > 0
			if err == nil && belongsToOperator(live) && hasReplicas {
				return takeover.Waiting("%s runs garage-operator again. Suspend what started it, which may also have "+
					"restored its CRDs and webhooks. If Holdfast is not installed yet, use --rollback and begin again. "+
					"Otherwise uninstall garage-operator without its CRDs, and upgrade the holdfast-garage release",
					describe(saved))
			}
		}
		return run(ctx)
	}
}

func (s *Source) podsOf(ctx context.Context, namespace string, of *metav1.LabelSelector) ([]corev1.Pod, error) {
	selector, err := metav1.LabelSelectorAsSelector(of)
	if err != nil {
		return nil, err
	}
	var list corev1.PodList
	err = s.Client.List(ctx, &list, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector})
	return list.Items, err
}

func (s *Source) startOperator(ctx context.Context) error {
	if err := s.record(recordObjects).Delete(ctx); err != nil { // they are out of date once the operator runs
		return err
	}

	for _, saved := range typed[appsv1.Deployment](s.operator, kindDeployment) {
		err := takeover.Edit(ctx, s.Client, saved, func(live *appsv1.Deployment) { live.Spec.Replicas = saved.Spec.Replicas })
		if err != nil {
			return fmt.Errorf("%w; if garage-operator was uninstalled, install it again", err)
		}
	}

	for _, saved := range s.webhooks() {
		if err := s.Client.Create(ctx, forCreation(saved), takeover.FieldOwner); client.IgnoreAlreadyExists(err) != nil {
			return err
		}
	}
	return s.record(recordOperator).Delete(ctx)
}

// forCreation returns a copy without the fields that the API server sets.
func forCreation(saved *object) *object {
	out := saved.DeepCopy()
	delete(out.Object, "status")
	out.SetUID("")
	out.SetResourceVersion("")
	return out
}

// replaceCRDs gives each CRD Holdfast's spec. It also removes the labels and annotations by which Flux and Argo CD
// would prune the CRDs.
func (s *Source) replaceCRDs(ctx context.Context) error {
	for _, saved := range s.operator.of(kindCRD) {
		ours := s.schemas[text(saved, "spec", "names", "kind")]
		live := saved.DeepCopy()
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(saved), live); err != nil {
			return err
		}
		if live.GetAnnotations()[annotationReplaced] != "" {
			continue
		}

		if err := s.checkLiveResources(ctx, ours); err != nil {
			return err
		}
		live.SetLabels(ours.crd.Labels)
		live.SetAnnotations(podspec.Overlay(ours.crd.Annotations,
			map[string]string{helmPolicy: "keep", annotationReplaced: "true"}))
		live.Object["spec"] = fieldsOf(&ours.crd.Spec)
		if err := s.Client.Update(ctx, live, takeover.FieldOwner); err != nil {
			return err
		}
	}
	return nil
}

// checkLiveResources catches the edits that were made after the objects were saved.
func (s *Source) checkLiveResources(ctx context.Context, ours kindSchema) error {
	list, err := kube.List(ctx, s.Client,
		schema.GroupVersionKind{Group: group, Version: ours.version, Kind: ours.crd.Spec.Names.Kind})
	var plan takeover.Plan
	for i := range list {
		s.schemas.convert(ctx, &plan, &list[i])
	}
	if len(plan.Blockers) > 0 {
		return errors.New(strings.Join(plan.Blockers, ". "))
	}
	return err
}

func (s *Source) restoreCRDs(ctx context.Context) error {
	if err := s.record(recordDone).Delete(ctx); err != nil {
		return err
	}

	for _, saved := range s.operator.of(kindCRD) {
		err := takeover.Edit(ctx, s.Client, saved, func(live *object) {
			if live.GetAnnotations()[annotationReplaced] != "" {
				live.SetLabels(saved.GetLabels())
				live.SetAnnotations(saved.GetAnnotations())
				live.Object["spec"] = runtime.DeepCopyJSONValue(saved.Object["spec"])
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Source) awaitHoldfast(ctx context.Context) error {
	holdfast, err := s.holdfast(ctx)
	if err != nil {
		return err
	}
	if holdfast == nil {
		return takeover.Waiting("Commit the manifests from --manifests. Then install the holdfast-garage chart " +
			"for all namespaces with GarageClusters, with the Helm flags --take-ownership and, in Helm 4, " +
			"--force-conflicts. Until then, --rollback returns to garage-operator")
	}
	return nil
}
