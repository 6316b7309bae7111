package audit

import (
	"context"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// guardPrefix starts the names of the namespace guard's policies and bindings.
const guardPrefix = "namespace-delete."

func (c cluster) namespaceGuard(ctx context.Context) (string, error) {
	pods, err := c.pods()
	hasPVC := func(pod *corev1.Pod) bool {
		return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
	}
	if err != nil || !slices.ContainsFunc(pods, hasPVC) {
		return "", err
	}

	group := natsv1beta1.GroupVersion.Group
	if c.Kind == v1beta2.KindGarageCluster {
		group = v1beta2.GroupVersion.Group
	}
	isGuarded, err := IsNamespaceGuarded(ctx, c.session, c.Namespace, group)
	return when(!isGuarded, "The namespace guard is missing or off, so deleting the namespace would delete the data."), err
}

func (c cluster) fixNamespaceConsent(ctx context.Context) string {
	hasConsent, _ := hasDeletionConsent(ctx, c.session, c.Namespace) // the general fix applies otherwise
	return when(hasConsent, "Remove the annotation "+common.AnnotationDeleteData+" from the namespace.")
}

// IsNamespaceGuarded reports whether the API server refuses to delete a namespace that has the PVCs of an API group's
// clusters. It asks with a dry run. For a user who may not delete the namespace, it reads the policy instead.
func IsNamespaceGuarded(ctx context.Context, api client.Client, namespace, group string) (bool, error) {
	if slices.Contains([]string{metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic}, namespace) {
		return true, nil // Kubernetes never deletes these
	}

	err := api.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, client.DryRunAll)
	if !apierrors.IsForbidden(err) {
		return false, err
	}
	if strings.Contains(err.Error(), "'"+guardPrefix) { // only the API server's message names the policy
		return true, nil
	}

	var policy admissionv1.ValidatingAdmissionPolicy
	var binding admissionv1.ValidatingAdmissionPolicyBinding
	for _, object := range []client.Object{&policy, &binding} {
		err := api.Get(ctx, client.ObjectKey{Name: guardPrefix + group}, object)
		if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}

	isOn := slices.Contains(policy.Spec.Variables, admissionv1.Variable{Name: "allowAll", Expression: "false"})
	hasConsent, err := hasDeletionConsent(ctx, api, namespace)
	return isOn && slices.Contains(binding.Spec.ValidationActions, admissionv1.Deny) && !hasConsent, err
}

func hasDeletionConsent(ctx context.Context, reader client.Reader, name string) (bool, error) {
	var namespace corev1.Namespace
	err := reader.Get(ctx, client.ObjectKey{Name: name}, &namespace)
	return namespace.Annotations[common.AnnotationDeleteData] == name, err
}
