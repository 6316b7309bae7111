package certificates

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	k8sevents "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

var discardEvents = events.Recorder{Events: &k8sevents.FakeRecorder{}}

// fixture is a three-server NatsCluster and a fake API server that counts requests.
type fixture struct {
	*testing.T
	cluster *v1beta1.NatsCluster
	store   client.WithWatch
	applier *apply.Applier
	gets    []string // Secrets that were read, each name once
	writes  int
	// beforeWrite runs ahead of each write and can fail it.
	beforeWrite func(number int) error
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1beta1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	f := &fixture{T: t, beforeWrite: func(int) error { return nil }}
	f.cluster = &v1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "messaging", UID: testUID},
		Spec:       v1beta1.NatsClusterSpec{Version: "2.15.3", Replicas: 3},
	}
	f.store = fake.NewClientBuilder().WithScheme(scheme).WithObjects(f.cluster).WithReturnManagedFields().Build()

	write := func() error {
		f.writes++
		return f.beforeWrite(f.writes)
	}
	counted := interceptor.NewClient(f.store, interceptor.Funcs{
		Get: func(
			ctx context.Context, c client.WithWatch, key client.ObjectKey, obj client.Object, options ...client.GetOption,
		) error {
			if _, ok := obj.(*corev1.Secret); ok && (len(f.gets) == 0 || f.gets[len(f.gets)-1] != key.Name) {
				f.gets = append(f.gets, key.Name)
			}
			return c.Get(ctx, key, obj, options...)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
			if _, ok := list.(*corev1.SecretList); ok {
				t.Error("Secrets were listed")
			}
			return c.List(ctx, list, options...)
		},
		Create: func(ctx context.Context, c client.WithWatch, obj client.Object, options ...client.CreateOption) error {
			if err := write(); err != nil {
				return err
			}
			return c.Create(ctx, obj, options...)
		},
		Patch: func(
			ctx context.Context, c client.WithWatch, obj client.Object, patch client.Patch, options ...client.PatchOption,
		) error {
			if err := write(); err != nil {
				return err
			}
			return c.Patch(ctx, obj, patch, options...)
		},
	})

	f.applier = &apply.Applier{
		Client: counted, Reader: counted, Owner: "test", DigestAnnotation: v1beta1.AnnotationSpecDigest,
	}
	return f
}

func (f *fixture) ensure() (Result, error) {
	f.Helper()
	f.gets = nil
	f.writes = 0
	_, result, err := ensure(f.Context(), f.applier, discardEvents, observe.Snapshot{Cluster: f.cluster}, startTime)
	return result, err
}

func (f *fixture) mustEnsure() Result {
	f.Helper()
	result, err := f.ensure()
	if err != nil {
		f.Fatal(err)
	}
	return result
}

func (f *fixture) secret(name string) *corev1.Secret {
	f.Helper()
	var secret corev1.Secret
	if err := f.store.Get(f.Context(), client.ObjectKey{Namespace: "messaging", Name: name}, &secret); err != nil {
		f.Fatal(err)
	}
	return &secret
}

// The first reconcile creates both Secrets with owner and labels. The second writes nothing.
func TestEnsureCreatesSecretsOnce(t *testing.T) {
	f := newFixture(t)
	result := f.mustEnsure()

	for _, name := range []string{caName, tlsName} {
		secret := f.secret(name)
		if !metav1.IsControlledBy(secret, f.cluster) {
			t.Errorf("%s: metav1.IsControlledBy(secret, f.cluster) = false, want true", name)
		}
		if secret.Labels[v1beta1.LabelCluster] != "demo" {
			t.Errorf(`%s: secret.Labels[v1beta1.LabelCluster] = %q, want "demo"`, name, secret.Labels[v1beta1.LabelCluster])
		}
		if secret.Type != corev1.SecretTypeTLS {
			t.Errorf("%s: secret.Type = %q, want %q", name, secret.Type, corev1.SecretTypeTLS)
		}
	}

	if result.Routes == nil {
		t.Fatal("result.Routes = nil, want a value")
	}
	if result.Routes.Digest != routesCertificate(f.secret(tlsName)).Digest {
		t.Fatalf("result.Routes.Digest = %q, want routesCertificate(f.secret(tlsName)).Digest", result.Routes.Digest)
	}
	if result.Waiting != nil {
		t.Fatalf("result.Waiting = %+v, want nil", result.Waiting)
	}

	if diff := cmp.Diff(result, f.mustEnsure()); diff != "" {
		t.Errorf("the second reconcile returned a different result:\n%s", diff)
	}
	if f.writes != 0 {
		t.Errorf("%d writes in steady state", f.writes)
	}
	if diff := cmp.Diff([]string{caName, tlsName}, f.gets); diff != "" {
		t.Errorf("Secrets read in steady state (-want +got):\n%s", diff)
	}
}

func TestEnsureReadsOnlyReferencedSecrets(t *testing.T) {
	cases := map[string]struct {
		change func(*v1beta1.NatsClusterSpec)
		reads  []string
		waits  []string
	}{
		"one server": {change: func(s *v1beta1.NatsClusterSpec) { s.Replicas = 1 }},
		"route TLS off": {
			change: func(s *v1beta1.NatsClusterSpec) { s.Routes.TLS.Enabled = new(false) },
		},
		"referenced route certificate": {
			change: func(s *v1beta1.NatsClusterSpec) { s.Routes.TLS.SecretRef.Name = "mine" },
			reads:  []string{"mine"}, waits: []string{gateRoute.Name},
		},
		"one server, both certificates referenced": {
			change: func(s *v1beta1.NatsClusterSpec) {
				s.Replicas = 1
				s.Routes.TLS.SecretRef.Name = "mine"
				s.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "yours"}}
			},
			reads: []string{"yours"}, waits: []string{gateClient.Name},
		},
	}
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			test.change(&f.cluster.Spec)
			result := f.mustEnsure()
			if diff := cmp.Diff(test.reads, f.gets); diff != "" {
				t.Errorf("Secrets read (-want +got):\n%s", diff)
			}

			var waits []string
			for _, w := range result.Waiting {
				waits = append(waits, w.Gate.Name)
			}
			if diff := cmp.Diff(test.waits, waits); diff != "" || f.writes != 0 {
				t.Errorf("%d writes, waits (-want +got):\n%s", f.writes, diff)
			}
		})
	}
}

// A named route certificate has to be valid for each planned server.
func TestEnsureRequiresEveryRouteHost(t *testing.T) {
	f := newFixture(t)
	f.mustEnsure()
	mine := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "messaging", Name: "mine"}, Data: f.secret(tlsName).Data,
	}
	if err := f.store.Create(t.Context(), mine); err != nil {
		t.Fatal(err)
	}

	f.cluster.Spec.Routes.TLS.SecretRef.Name = "mine"
	result := f.mustEnsure()
	if result.Routes == nil {
		t.Fatal("result.Routes = nil, want a value")
	}
	if result.Routes.SecretName != "mine" {
		t.Errorf(`result.Routes.SecretName = %q, want "mine"`, result.Routes.SecretName)
	}
	if result.Waiting != nil {
		t.Errorf("result.Waiting = %+v, want nil", result.Waiting)
	}

	f.cluster.Name = "other"
	if result := f.mustEnsure(); result.Routes != nil || len(result.Waiting) != 1 {
		t.Errorf("result %+v", result)
	}
}

// ensure converges after a failure at any write.
func TestEnsureResumesAfterCrash(t *testing.T) {
	broken := errors.New("injected crash")
	for crash := 1; ; crash++ {
		f := newFixture(t)
		f.beforeWrite = func(number int) error {
			if number == crash {
				return broken
			}
			return nil
		}

		_, err := f.ensure()
		if err == nil {
			if crash < 3 {
				t.Errorf("only %d writes", crash-1)
			}
			return
		}

		if !errors.Is(err, broken) {
			t.Fatalf("write %d: %v", crash, err)
		}

		f.beforeWrite = func(int) error { return nil }
		if result := f.mustEnsure(); result.Routes == nil {
			t.Errorf("after a crash at write %d: result %+v", crash, result)
		}
	}
}

// When two leaders create a CA concurrently, the second write fails and that leader adopts the first CA.
func TestEnsureWithTwoLeaders(t *testing.T) {
	for name, before := range map[string]func(*fixture){
		"both create the CA": func(*fixture) {},
		"both replace a damaged Secret": func(f *fixture) {
			f.mustEnsure()
			damaged := f.secret(caName)
			damaged.Data[corev1.TLSPrivateKeyKey] = []byte("x")
			if err := f.store.Update(f.Context(), damaged); err != nil {
				f.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			before(f)
			other := *f.applier
			other.Client = f.store
			other.Reader = f.store

			f.beforeWrite = func(number int) error {
				if number > 1 {
					return nil
				}
				_, _, err := ensure(t.Context(), &other, discardEvents, observe.Snapshot{Cluster: f.cluster}, startTime)
				return err
			}

			_, err := f.ensure()
			if !apierrors.IsAlreadyExists(err) && !apierrors.IsConflict(err) {
				t.Fatalf("the second leader got %v", err)
			}

			first := f.secret(caName)
			f.mustEnsure()
			if diff := cmp.Diff(first.Data, f.secret(caName).Data); diff != "" || f.writes != 0 {
				t.Errorf("the first leader's CA was replaced, with %d writes:\n%s", f.writes, diff)
			}
		})
	}
}

func TestEnsureRefusesForeignSecrets(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{caName, tlsName} {
		theirs := &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: "messaging", Name: name}, Data: map[string][]byte{"a": []byte("b")},
		}
		if err := f.store.Create(t.Context(), theirs); err != nil {
			t.Fatal(err)
		}
	}

	_, err := f.ensure()
	var got []apply.ForeignError
	for _, foreign := range apply.Foreign(err) {
		got = append(got, *foreign)
	}

	want := []apply.ForeignError{
		{Kind: "Secret", Namespace: "messaging", Name: caName}, {Kind: "Secret", Namespace: "messaging", Name: tlsName},
	}
	if diff := cmp.Diff(want, got); diff != "" || f.writes != 0 {
		t.Errorf("%d writes, foreign (-want +got):\n%s", f.writes, diff)
	}
}

// A manual edit of the leaf certificate is repaired without changing the CA.
func TestEnsureRepairsManualEdit(t *testing.T) {
	f := newFixture(t)
	was := f.mustEnsure()
	ca := f.secret(caName)
	edited := f.secret(tlsName)
	edited.Data[corev1.TLSCertKey] = []byte("mine now")
	if err := f.store.Update(t.Context(), edited); err != nil {
		t.Fatal(err)
	}

	now := f.mustEnsure()
	if now.Routes == nil || now.Routes.Digest == was.Routes.Digest {
		t.Errorf("result %+v after %+v", now.Routes, was.Routes)
	}
	if diff := cmp.Diff(ca.Data, f.secret(caName).Data); diff != "" {
		t.Errorf("the CA was touched:\n%s", diff)
	}
}
