//go:build integration

package apply_test

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	fieldOwner = "holdfast-test"
	digest     = "test.holdfast.dev/digest"
)

func TestMain(m *testing.M) { env.MainWithoutCRDs(m) }

// fixture has a namespace, an owner object and an Applier whose requests are counted and can be intercepted.
type fixture struct {
	*testing.T
	apply.Applier
	// user is a client with a different field owner.
	user  client.WithWatch
	owner *corev1.ConfigMap
	// reads counts cache reads, and liveReads counts direct reads from the API server.
	reads, liveReads, writes int
	// beforeWrite runs before each write and can fail it. stale replaces cache reads.
	beforeWrite func(what string) error
	stale       func(obj client.Object) error
	// liveReadErr, if set, is returned by direct reads.
	liveReadErr error
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	server := env.Start(t)
	user, err := client.NewWithWatch(server.Config, client.Options{FieldOwner: "kubectl-edit"})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{T: t, user: user}
	f.owner = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: server.Namespace(t), Name: "owner"}}
	must.Succeed(f, user.Create(t.Context(), f.owner))

	f.Applier = apply.Applier{
		Client: interceptor.NewClient(user, interceptor.Funcs{
			Get:    f.cachedGet,
			Create: f.create,
			Patch:  f.patch,
		}),
		Reader: interceptor.NewClient(user, interceptor.Funcs{Get: f.liveGet}),
		Owner:  fieldOwner, DigestAnnotation: digest,
	}
	return f
}

func (f *fixture) cachedGet(
	ctx context.Context, c client.WithWatch, key client.ObjectKey, obj client.Object, options ...client.GetOption,
) error {
	f.reads++
	if f.stale != nil {
		return f.stale(obj)
	}
	return c.Get(ctx, key, obj, options...)
}

func (f *fixture) liveGet(
	ctx context.Context, c client.WithWatch, key client.ObjectKey, obj client.Object, options ...client.GetOption,
) error {
	f.liveReads++
	if f.liveReadErr != nil {
		return f.liveReadErr
	}
	return c.Get(ctx, key, obj, options...)
}

func (f *fixture) create(
	ctx context.Context, c client.WithWatch, obj client.Object, options ...client.CreateOption,
) error {
	f.writes++
	if f.beforeWrite != nil {
		if err := f.beforeWrite("create"); err != nil {
			return err
		}
	}
	return c.Create(ctx, obj, options...)
}

func (f *fixture) patch(
	ctx context.Context, c client.WithWatch, obj client.Object, patch client.Patch, options ...client.PatchOption,
) error {
	f.writes++
	if f.beforeWrite != nil {
		if err := f.beforeWrite(string(patch.Type())); err != nil {
			return err
		}
	}
	return c.Patch(ctx, obj, patch, options...)
}

const (
	wantWrite   = true
	wantNoWrite = false
)

// expectApply applies desired and checks whether it wrote.
func (f *fixture) expectApply(desired client.Object, changed bool) {
	f.Helper()
	got, err := f.Apply(f.Context(), f.owner, desired)
	must.Succeed(f, err)
	if got != changed {
		f.Fatalf("Apply returned changed=%t, want %t", got, changed)
	}
}

// expectNoOp checks that another Apply of desired reads once and does not write.
func (f *fixture) expectNoOp(desired client.Object) {
	f.Helper()
	f.reads = 0
	f.liveReads = 0
	f.writes = 0
	f.expectApply(desired, wantNoWrite)

	read := f.reads
	if _, secret := desired.(*corev1.Secret); secret {
		read = f.liveReads
		f.liveReads = f.reads
	}

	// Expect a single read.
	if read != 1 {
		f.Fatalf("steady state: read = %v, want 1", read)
	}
	if f.liveReads != 0 {
		f.Fatalf("steady state: f.liveReads = %v, want 0", f.liveReads)
	}
	if f.writes != 0 {
		f.Fatalf("steady state: f.writes = %v, want 0", f.writes)
	}
}

// live reads the current version of desired from the API server.
func live[T client.Object](f *fixture, desired T) T {
	f.Helper()
	got := desired.DeepCopyObject().(T)
	must.Succeed(f, f.user.Get(f.Context(), client.ObjectKeyFromObject(desired), got))
	return got
}

func (f *fixture) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: f.owner.Namespace, Name: name,
		Labels: map[string]string{"test.holdfast.dev/app": name, "test.holdfast.dev/part": "server"},
	}
}

func (f *fixture) configMap() *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: f.meta("config"), Data: map[string]string{"keep": "a", "drop": "b"}}
}

func (f *fixture) secret() *corev1.Secret {
	return &corev1.Secret{ObjectMeta: f.meta("secret"), Data: map[string][]byte{"key": []byte("k"), "drop": []byte("d")}}
}

func (f *fixture) service() *corev1.Service {
	return &corev1.Service{ObjectMeta: f.meta("service"), Spec: corev1.ServiceSpec{
		Selector:                 map[string]string{"app": "a"},
		PublishNotReadyAddresses: true,
		Ports: []corev1.ServicePort{
			{Name: "client", Port: 4222, TargetPort: intstr.FromString("client")},
			{Name: "monitor", Port: 8222, TargetPort: intstr.FromInt32(8222)},
		},
	}}
}

func (f *fixture) budget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: f.meta("budget"), Spec: policyv1.PodDisruptionBudgetSpec{
		MaxUnavailable: new(intstr.FromInt32(1)),
		Selector:       &metav1.LabelSelector{MatchLabels: map[string]string{"app": "a"}},
	}}
}

func (f *fixture) networkPolicy() *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{ObjectMeta: f.meta("policy"), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "a"}},
		Ingress: []networkingv1.NetworkPolicyIngressRule{
			{Ports: []networkingv1.NetworkPolicyPort{{Port: new(intstr.FromInt32(4222))}}},
			{
				Ports: []networkingv1.NetworkPolicyPort{{Port: new(intstr.FromInt32(8222))}},
				From:  []networkingv1.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{}}},
			},
		},
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
	}}
}
