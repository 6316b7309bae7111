package env

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	// labelNoPolicies exempts a namespace from the charts' admission policies.
	labelNoPolicies = "test.holdfast.dev/no-policies"
	// policyTimeout allows for a busy host. The API server loads policies once a second.
	policyTimeout = 2 * time.Minute
)

// probePolicy refuses one ConfigMap. It is installed last, and so shows whether the other policies apply.
const probePolicy = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: probe}
spec:
  matchConstraints:
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps], resourceNames: [probe]}
  validations: [{expression: "false", reason: Forbidden}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: probe}
spec: {policyName: probe, validationActions: [Deny]}
`

// installPolicies installs the charts' admission policies, and waits until they are enforced.
func (e *Env) installPolicies(ctx context.Context, root string) error {
	if meta.IsNoMatchError(e.Client.List(ctx, &admissionv1.ValidatingAdmissionPolicyList{})) {
		return nil // before Kubernetes 1.30
	}

	files, err := filepath.Glob(filepath.Join(root, "config", "admission", "*.yaml"))
	if err != nil {
		return err
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := e.installPolicy(ctx, string(content)); err != nil {
			return fmt.Errorf("installing %s: %w", file, err)
		}
	}

	if err := e.installPolicy(ctx, probePolicy); err != nil {
		return err
	}
	return e.awaitPolicies(ctx, metav1.NamespaceDefault, true /* enforced */)
}

func (e *Env) installPolicy(ctx context.Context, manifests string) error {
	for manifest := range strings.SplitSeq(manifests, "\n---\n") {
		var object client.Object = &admissionv1.ValidatingAdmissionPolicy{}
		if strings.Contains(manifest, "kind: ValidatingAdmissionPolicyBinding") {
			object = &admissionv1.ValidatingAdmissionPolicyBinding{}
		}
		if err := yaml.UnmarshalStrict([]byte(manifest), object); err != nil {
			return err
		}

		if binding, isBinding := object.(*admissionv1.ValidatingAdmissionPolicyBinding); isBinding {
			match := cmp.Or(binding.Spec.MatchResources, &admissionv1.MatchResources{})
			match.NamespaceSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
				{Key: labelNoPolicies, Operator: metav1.LabelSelectorOpDoesNotExist},
			}}
			binding.Spec.MatchResources = match
		}
		if err := e.Client.Create(ctx, object); err != nil {
			return err
		}
	}
	return nil
}

func (e *Env) awaitPolicies(ctx context.Context, namespace string, enforced bool) error {
	isReached := func(ctx context.Context) (bool, error) {
		probe := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "probe"}}
		isRefused := apierrors.IsForbidden(e.Client.Create(ctx, probe, client.DryRunAll))
		return isRefused == enforced, nil
	}
	return wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, policyTimeout, true /* immediate */, isReached)
}

// RemovePolicies exempts a namespace from the charts' admission policies, for a test that is about their absence.
func (e *Env) RemovePolicies(tb testing.TB, namespace string) {
	tb.Helper()
	object := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}
	exempt := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"labels":{%q:""}}}`, labelNoPolicies))
	must.Succeed(tb, e.Client.Patch(tb.Context(), object, exempt))
	must.Succeed(tb, e.awaitPolicies(tb.Context(), namespace, false /* enforced */))
}

// RemovePolicies is Env.RemovePolicies for the fixture's namespace.
func (f *Fixture) RemovePolicies() {
	f.Helper()
	f.Env.RemovePolicies(f.TB, f.Namespace)
}

// RestorePolicies undoes RemovePolicies.
func (f *Fixture) RestorePolicies() {
	f.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}}
	f.Patch(namespace, fmt.Sprintf(`{"metadata":{"labels":{%q:null}}}`, labelNoPolicies))
	f.Must(f.Env.awaitPolicies(f.Context(), f.Namespace, true /* enforced */))
}
