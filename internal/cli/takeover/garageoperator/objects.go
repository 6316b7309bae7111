package garageoperator

import (
	"context"
	"maps"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	kindCRD         = "CustomResourceDefinition"
	kindDeployment  = "Deployment"
	kindStatefulSet = "StatefulSet"
	kindDaemonSet   = "DaemonSet"
	kindPod         = "Pod"
	kindPVC         = "PersistentVolumeClaim"
	kindNode        = "Node"
	kindService     = "Service"
	kindConfigMap   = "ConfigMap"
	kindBudget      = "PodDisruptionBudget"

	labelName = "app.kubernetes.io/name"
)

var group = v1beta2.GroupVersion.Group

type (
	object  = unstructured.Unstructured
	objects []object
)

func (o objects) all() (all []client.Object) {
	for i := range o {
		all = append(all, &o[i])
	}
	return all
}

// of returns the objects of the given kinds.
func (o objects) of(kinds ...string) (found []*object) {
	for i := range o {
		if slices.Contains(kinds, o[i].GetKind()) {
			found = append(found, &o[i])
		}
	}
	return found
}

// resources returns the objects in Garage's API group.
func (o objects) resources() (found []*object) {
	for i := range o {
		if o[i].GroupVersionKind().Group == group {
			found = append(found, &o[i])
		}
	}
	return found
}

// get returns an object, or nil.
func (o objects) get(kind, namespace, name string) *object {
	return lists.Find(o, func(item object) bool {
		return item.GetName() == name && item.GetKind() == kind && item.GetNamespace() == namespace
	})
}

func typed[T any](from objects, kind string) []*T {
	return lists.Map(from.of(kind), func(one *object) *T { return kube.Typed[T](one) })
}

// fieldsOf converts a pointer to an API struct.
func fieldsOf(from any) map[string]any {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(from) // cannot fail for API types
	return fields
}

func text(from *object, path ...string) string {
	value, _, _ := unstructured.NestedString(from.Object, path...)
	return value
}

func describe(o *object) string {
	return o.GetKind() + " " + strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/")
}

func controllerOf(o metav1.Object) types.UID {
	if controller := metav1.GetControllerOf(o); controller != nil {
		return controller.UID
	}
	return ""
}

// readOperator returns garage-operator's Deployments, webhook configurations and CRDs.
func readOperator(ctx context.Context, c client.Client) (objects, error) {
	var found objects
	for _, kind := range []schema.GroupVersionKind{
		appsv1.SchemeGroupVersion.WithKind(kindDeployment), apiextensionsv1.SchemeGroupVersion.WithKind(kindCRD),
		admissionv1.SchemeGroupVersion.WithKind("MutatingWebhookConfiguration"),
		admissionv1.SchemeGroupVersion.WithKind("ValidatingWebhookConfiguration"),
	} {
		list, err := kube.List(ctx, c, kind)
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(list, func(o object) bool { return !belongsToOperator(&o) })...)
	}
	return found, nil
}

func isSupportedKind(name string) bool {
	return slices.ContainsFunc(kube.Kinds(), func(kind schema.GroupVersionKind) bool {
		return kind.Group == group && kind.Kind == name
	})
}

func belongsToOperator(o *object) bool {
	switch o.GetKind() {
	case kindCRD:
		return text(o, "spec", "group") == group && isSupportedKind(text(o, "spec", "names", "kind"))
	case kindDeployment:
		pod := kube.Typed[appsv1.Deployment](o).Spec.Template
		if pod.Labels["control-plane"] != "controller-manager" {
			return false
		}
		return pod.Labels[labelName] == "garage-operator" || strings.Contains(pod.Spec.Containers[0].Image, "garage-operator")
	}

	return slices.ContainsFunc(kube.Typed[admissionv1.ValidatingWebhookConfiguration](o).Webhooks,
		func(hook admissionv1.ValidatingWebhook) bool {
			service := hook.ClientConfig.Service
			return service != nil && service.Path != nil && strings.Contains(*service.Path, "garage-rajsingh-info")
		})
}

// readObjects returns the resources, and the objects that belong to them or refer to their Pods.
func readObjects(ctx context.Context, c client.Client) (objects, error) {
	isOther := func(kind schema.GroupVersionKind) bool { return kind.Group != group }
	var found objects
	for _, kind := range slices.DeleteFunc(kube.Kinds(), isOther) {
		list, err := kube.List(ctx, c, kind)
		if err != nil {
			return nil, err
		}
		found = append(found, list...)
	}

	namespaces := map[string]bool{}
	for _, cluster := range found.of(v1beta2.KindGarageCluster) {
		namespaces[cluster.GetNamespace()] = true
	}

	owners := map[types.UID]bool{}
	for _, parent := range found.of(v1beta2.KindGarageCluster, v1beta1.KindGarageNode) {
		owners[parent.GetUID()] = true
	}

	for _, namespace := range slices.Sorted(maps.Keys(namespaces)) {
		children, err := readChildren(ctx, c, namespace, owners)
		if err != nil {
			return nil, err
		}
		found = append(found, children...)
	}

	hosts, err := readHosts(ctx, c, found)
	return append(found, hosts...), err
}

// readChildren returns a namespace's PVCs, Services and PodDisruptionBudgets, and the objects that the owners
// control. It adds the controlled objects to owners, so that the Pods of a workload are found too.
func readChildren(ctx context.Context, c client.Client, namespace string, owners map[types.UID]bool) (objects, error) {
	var found objects
	core := corev1.SchemeGroupVersion
	for _, kind := range []schema.GroupVersionKind{ // owners first
		appsv1.SchemeGroupVersion.WithKind(kindStatefulSet), appsv1.SchemeGroupVersion.WithKind(kindDaemonSet),
		core.WithKind(kindPod), core.WithKind(kindConfigMap), policyv1.SchemeGroupVersion.WithKind(kindBudget),
		core.WithKind(kindPVC), core.WithKind(kindService),
	} {
		list, err := kube.List(ctx, c, kind, client.InNamespace(namespace))
		if err != nil {
			return nil, err
		}

		for _, child := range list {
			owned := owners[controllerOf(&child)]
			if owned || slices.Contains([]string{kindPVC, kindService, kindBudget}, kind.Kind) {
				found = append(found, child)
				owners[child.GetUID()] = owned
			}
		}
	}
	return found, nil
}

// readHosts returns the metadata of the Nodes that run the Pods.
func readHosts(ctx context.Context, c client.Client, found objects) (objects, error) {
	hosts, err := kube.List(ctx, c, corev1.SchemeGroupVersion.WithKind(kindNode))
	used := map[string]bool{}
	for _, pod := range found.of(kindPod) {
		used[text(pod, "spec", "nodeName")] = true
	}
	hosts = lists.Filter(hosts, func(host object) bool { return used[host.GetName()] })
	for i := range hosts {
		delete(hosts[i].Object, "status")
		hosts[i].SetManagedFields(nil)
	}
	return hosts, err
}
