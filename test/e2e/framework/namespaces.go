//go:build linux

package framework

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
)

// A PodSecurity is a Pod Security Standard.
type PodSecurity string

// The standards. Tests run under Restricted, unless they call AllowPods.
const (
	Restricted PodSecurity = "restricted"
	Baseline   PodSecurity = "baseline"
	Privileged PodSecurity = "privileged"
)

const labelEnforce = "pod-security.kubernetes.io/enforce"

// CreateNamespace creates a namespace that enforces the restricted Pod Security Standard. In a hardened cluster, it
// also gets the quota and the pull Secret.
func (e *Env) CreateNamespace(ctx context.Context, namespace *corev1.Namespace) error {
	metav1.SetMetaDataLabel(&namespace.ObjectMeta, labelEnforce, string(Restricted))
	if err := e.Client.Create(ctx, namespace); err != nil {
		return err
	}
	return e.Cluster.HardenNamespace(ctx, namespace.Name)
}

// DeleteNamespace starts the deletion of a namespace with its data, for which the namespace guard needs a consent.
func (e *Env) DeleteNamespace(ctx context.Context, name string) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, common.AnnotationDeleteData, name)
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
	if err := e.Client.Patch(ctx, namespace, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return err
	}
	return e.Client.Delete(ctx, namespace)
}

// AllowPods relaxes the standard of the test's namespace, for node-local pools and for the Pods of other projects.
func (f *Test) AllowPods(standard PodSecurity) {
	f.Helper()
	f.Must(f.enforce(f.Context(), f.Namespace, standard))
}

func (e *Env) enforce(ctx context.Context, namespace string, standard PodSecurity) error {
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:%q}}}`, labelEnforce, standard)
	object := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}
	return e.Client.Patch(ctx, object, client.RawPatch(types.MergePatchType, patch))
}

// ensureChartNamespace creates the operators' namespace, unless it exists.
func (e *Env) ensureChartNamespace(ctx context.Context) error {
	err := e.CreateNamespace(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: Namespace}})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}
