package helmchart

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

const (
	kindConfigMap      = "ConfigMap"
	kindPod            = "Pod"
	kindPVC            = "PersistentVolumeClaim"
	kindSecret         = "Secret"
	kindService        = "Service"
	kindServiceAccount = "ServiceAccount"
	kindServiceMonitor = "ServiceMonitor"
	kindStatefulSet    = "StatefulSet"
)

// companions are the kinds that a release can have in front of its Pods. They stay as they are.
var companions = []schema.GroupVersionKind{
	{Version: "v1", Kind: kindService},
	{Group: "networking.k8s.io", Version: "v1", Kind: "Ingress"},
	{Group: "networking.k8s.io", Version: "v1", Kind: "NetworkPolicy"},
	{Group: "policy", Version: "v1", Kind: "PodDisruptionBudget"},
	{Group: "gateway.networking.k8s.io", Version: "v1", Kind: "HTTPRoute"},
	{Group: "monitoring.coreos.com", Version: "v1", Kind: kindServiceMonitor},
}

type objects = helmrelease.Objects

// An installation is a release as it was before the takeover.
type installation struct {
	release, namespace string
	set                *appsv1.StatefulSet
	// all are the release's objects, Pods, PVCs and records, and the objects that its Pods refer to.
	all objects
}

func newInstallation(release string, all objects) installation {
	set := kube.Typed[appsv1.StatefulSet](&all.OfKind(kindStatefulSet)[0])
	return installation{release: release, namespace: set.Namespace, set: set, all: all}
}

func (in installation) replicas() int { return int(ptr.Deref(in.set.Spec.Replicas, 1)) }

func (in installation) podName(ordinal int) string { return fmt.Sprintf("%s-%d", in.set.Name, ordinal) }

func (in installation) container() corev1.Container {
	containers := in.set.Spec.Template.Spec.Containers
	return containers[slices.IndexFunc(containers, isGarage)]
}

func isGarage(container corev1.Container) bool { return container.Name == render.ContainerGarage }

func (in installation) mountsPVC(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(volume corev1.Volume) bool {
		return volume.PersistentVolumeClaim != nil && in.all.Get(kindPVC, volume.PersistentVolumeClaim.ClaimName) != nil
	})
}

// owns reports whether the object came with the release.
func (in installation) owns(object client.Object) bool {
	return object.GetAnnotations()[helmrelease.AnnotationRelease] == in.release || in.labelled(object)
}

func (in installation) labelled(object client.Object) bool {
	return labels.SelectorFromSet(in.set.Spec.Selector.MatchLabels).Matches(labels.Set(object.GetLabels()))
}

// kept returns the release's objects that stay in use. Only the chart's own configuration and ServiceAccount do not.
func (in installation) kept() objects {
	return in.all.Where(func(object *unstructured.Unstructured) bool {
		_, isConfig, _ := unstructured.NestedString(object.Object, "data", render.ConfigKey)
		switch kind := object.GetKind(); {
		case helmrelease.IsRecord(object) || isManifest(object) || isConfig:
			return false
		case kind == kindPod || kind == kindPVC:
			return false
		case kind == kindServiceAccount && in.labelled(object):
			return false
		}
		return in.owns(object)
	})
}

func isManifest(object *unstructured.Unstructured) bool {
	return object.GroupVersionKind().Group == v1beta2.GroupVersion.Group
}

// findWorkload returns the release's StatefulSet.
func (s Source) findWorkload(ctx context.Context) (objects, error) {
	runsGarage := func(object *unstructured.Unstructured) bool {
		pod := kube.Typed[appsv1.StatefulSet](object).Spec.Template // a DaemonSet has the same field
		return pod.Labels[render.LabelInstance] == s.Release && pod.Labels[v1beta2.LabelCluster] == "" &&
			slices.ContainsFunc(pod.Spec.Containers, isGarage)
	}

	var found objects
	for _, kind := range []string{kindStatefulSet, "DaemonSet"} {
		all, err := kube.List(ctx, s.Session, appsv1.SchemeGroupVersion.WithKind(kind),
			client.InNamespace(s.Session.Namespace))
		if err != nil {
			return nil, err
		}
		found = append(found, objects(all).Where(runsGarage)...)
	}

	if len(found) == 0 {
		return nil, fmt.Errorf("release %s has no Garage workload in namespace %s that is from Garage's own chart. "+
			"List the releases: helm list -A. %s", s.Release, s.Session.Namespace, volumecheck.WayIn)
	}
	if len(found) > 1 {
		return nil, fmt.Errorf("release %s has %d Garage workloads in namespace %s instead of one. List the releases: "+
			"helm list -n %[3]s", s.Release, len(found), s.Session.Namespace)
	}
	return found, nil
}

// collect reads the objects that belong with the StatefulSet.
func (s Source) collect(ctx context.Context, workload objects) (installation, error) {
	in := newInstallation(s.Release, workload)
	for _, kind := range companions {
		found, err := s.findCompanions(ctx, in, kind)
		if err != nil && !meta.IsNoMatchError(err) {
			return in, err
		}
		in.all = append(in.all, found...)
	}

	for _, ref := range in.references() {
		var object unstructured.Unstructured
		object.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(ref.kind))
		switch err := s.Session.Get(ctx, client.ObjectKey{Namespace: in.namespace, Name: ref.name}, &object); {
		case client.IgnoreNotFound(err) != nil:
			return in, err
		case err == nil:
			in.all = append(in.all, object)
		}
	}

	records, err := s.helm().FindRecords(ctx)
	in.all = append(in.all, records...)
	return in, err
}

// findCompanions also looks for ServiceMonitors in other namespaces, where a value of the chart can put them.
func (s Source) findCompanions(ctx context.Context, in installation, kind schema.GroupVersionKind) (objects, error) {
	selector := client.MatchingLabels(in.set.Spec.Selector.MatchLabels)
	if kind.Kind == kindServiceMonitor {
		found, err := kube.List(ctx, s.Session, kind, selector)
		if !apierrors.IsForbidden(err) {
			return objects(found).Where(func(object *unstructured.Unstructured) bool {
				watched, _, _ := unstructured.NestedStringSlice(object.Object, "spec", "namespaceSelector", "matchNames")
				return object.GetNamespace() == in.namespace || slices.Equal(watched, []string{in.namespace})
			}), err
		}
	}
	return kube.List(ctx, s.Session, kind, client.InNamespace(in.namespace), selector)
}

type reference struct{ kind, name string }

// references returns the Pods, their PVCs, and the objects that the Pod template names.
func (in installation) references() []reference {
	pod := in.set.Spec.Template.Spec
	refs := map[reference]bool{}
	add := func(kind, name string) {
		if name != "" {
			refs[reference{kind: kind, name: name}] = true
		}
	}

	add(kindServiceAccount, pod.ServiceAccountName)
	for ordinal := range in.replicas() {
		add(kindPod, in.podName(ordinal))
		for _, template := range in.set.Spec.VolumeClaimTemplates {
			add(kindPVC, template.Name+"-"+in.podName(ordinal))
		}
	}

	for _, volume := range pod.Volumes {
		add(kindConfigMap, deref(volume.ConfigMap).Name)
		add(kindSecret, deref(volume.Secret).SecretName)
	}

	for _, secret := range pod.ImagePullSecrets {
		add(kindSecret, secret.Name)
	}
	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, env := range container.Env {
			add(kindSecret, deref(deref(env.ValueFrom).SecretKeyRef).Name)
			add(kindConfigMap, deref(deref(env.ValueFrom).ConfigMapKeyRef).Name)
		}
		for _, from := range container.EnvFrom {
			add(kindSecret, deref(from.SecretRef).Name)
			add(kindConfigMap, deref(from.ConfigMapRef).Name)
		}
	}

	return slices.SortedFunc(maps.Keys(refs), func(a, b reference) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
}

// deref returns what the pointer points to, or the zero value for nil.
func deref[T any](value *T) T {
	var zero T
	return ptr.Deref(value, zero)
}
