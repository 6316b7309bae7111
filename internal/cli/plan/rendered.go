package plan

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
)

// validateRendered blocks an object if the API server would reject a Service, route, policy or Pod that the operator
// makes of it. A CRD's schema cannot check every value that is copied into those.
func (p Planner) validateRendered(ctx context.Context, object *Object, rendered []client.Object) {
	manager := garagecontroller.Owner
	if object.Kind == natscluster.KindNatsCluster {
		manager = natscontroller.Owner
	}

	for _, one := range rendered {
		what, err := p.tryRendered(ctx, one, manager)
		if permission := kube.MissingPermission(err); permission != "" {
			p.Warn("the objects that the operator would write are not validated without permission to " + permission)
		} else if cause := p.describeRejection(err, object.Namespace); cause != "" {
			object.Steps.Once(preview.Blocked, "The API server would reject "+what+": "+redact.Text(cause)+
				". Correct the value in the spec.")
		}
	}
}

// tryRendered writes an object in a dry run, and returns a name for it. It skips the kinds that need no validation.
func (p Planner) tryRendered(ctx context.Context, rendered client.Object, manager string) (what string, err error) {
	c := p.Session.DryRun()
	switch rendered := rendered.(type) {
	case *appsv1.StatefulSet: // before Kubernetes 1.34, its template is not validated
		return "the Pods", c.Create(ctx, podOf(rendered, rendered.Spec.Template, rendered.Spec.VolumeClaimTemplates))
	case *appsv1.DaemonSet:
		return "the Pods", c.Create(ctx, podOf(rendered, rendered.Spec.Template, nil))
	case *corev1.Service, *networkingv1.NetworkPolicy, *unstructured.Unstructured:
	default:
		return "", nil
	}

	kind, kindErr := c.GroupVersionKindFor(rendered)
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(rendered.DeepCopyObject())
	if err := cmp.Or(kindErr, err); err != nil {
		return "", err
	}

	manifest := &unstructured.Unstructured{Object: fields}
	manifest.SetGroupVersionKind(kind)
	return kind.Kind + " " + rendered.GetName(), c.Apply(ctx, client.ApplyConfigurationFromUnstructured(manifest),
		client.FieldOwner(manager), client.ForceOwnership)
}

// podOf returns a Pod as the controller of a workload would create it.
func podOf(workload client.Object, template corev1.PodTemplateSpec, claims []corev1.PersistentVolumeClaim) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: *template.ObjectMeta.DeepCopy(), Spec: *template.Spec.DeepCopy()}
	pod.Namespace = workload.GetNamespace()
	pod.GenerateName = workload.GetName() + "-"
	for _, claim := range claims {
		isClaim := func(volume corev1.Volume) bool { return volume.Name == claim.Name }
		pod.Spec.Volumes = append(slices.DeleteFunc(pod.Spec.Volumes, isClaim), corev1.Volume{
			Name: claim.Name,
			VolumeSource: corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name},
			},
		})
	}
	return pod
}

// describeRejection returns the invalid fields in an error, or its violation of the namespace's Pod Security Standard.
// It returns "" for any other error: a quota counts the running Pods too, and a missing object can be in the input.
func (p Planner) describeRejection(err error, namespace string) string {
	status, isStatus := errors.AsType[*apierrors.StatusError](err)
	if !isStatus {
		return ""
	}

	_, violation, isViolation := strings.Cut(status.Error(), "is forbidden: violates PodSecurity ")
	if isViolation && p.commit.find(client.ObjectKey{Name: namespace}, &corev1.Namespace{}) == nil {
		return "they violate the Pod Security Standard " + violation
	}
	if !apierrors.IsInvalid(err) || status.ErrStatus.Details == nil {
		return ""
	}

	invalid := lists.Filter(status.ErrStatus.Details.Causes, func(c metav1.StatusCause) bool { return c.Field != "" })
	return msgfmt.Reasons(lists.Map(invalid, func(c metav1.StatusCause) string { return c.Field + ": " + c.Message }))
}
