package plan

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestEditedConnectionIsRenderedButNotDialed(t *testing.T) {
	stored := tenantObject(t, "NatsConnection", "spec: {servers: [old]}")
	edited := tenantObject(t, "NatsConnection", "spec: {servers: [new]}")
	operator := tenantObject(t, "NatsOperator", "status: {systemConnections: [{namespace: tenant, name: a}]}")
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(stored, operator).Build()
	p := Planner{Session: &kube.Session{Client: api}, commit: newCommit(api)}
	p.commit.add(edited)

	read := &natsv1beta1.NatsConnection{}
	readFor := func(kind string) error {
		return p.applied(tenantObject(t, kind, "spec: {}")).Get(t.Context(), client.ObjectKeyFromObject(stored), read)
	}
	if err := readFor("NatsStream"); err == nil {
		t.Errorf("a stream gets the servers %v", read.Spec.Servers)
	}
	if err := readFor("NatsCluster"); err != nil || read.Spec.Servers[0] != "new" {
		t.Errorf("a leaf remote gets the servers %v, %v", read.Spec.Servers, err)
	}

	steps := p.previewConnection(t.Context(), &Object{stored: stored}, edited)
	if !steps.Has(preview.Unknown) || !steps.Has(preview.Caution) {
		t.Errorf("steps = %v, want Unknown and the caution for a system connection", steps)
	}
}

func TestStoredSecretGoesOnlyToAForwardedService(t *testing.T) {
	connection := tenantObject(t, "NatsConnection",
		"spec: {servers: ['nats://a.tenant.svc.example.org'], token: {secretKeyRef: {name: a, key: token}}}")
	named := metav1.ObjectMeta{Namespace: "tenant", Name: "a"}
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).
		WithObjects(tenantObject(t, "NatsCluster", "spec: {}"), &corev1.Secret{ObjectMeta: named}).Build()
	check := func() error {
		return newCommit(api).checkMayDial(t.Context(), connection.(*natsv1beta1.NatsConnection))
	}

	if err := check(); err == nil {
		t.Error("without a Service, plan would send the Secret to the host in DNS")
	}

	service := &corev1.Service{ObjectMeta: named, Spec: corev1.ServiceSpec{Selector: map[string]string{"app": "a"}}}
	if err := api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	if err := check(); err != nil {
		t.Errorf("with a Service: err = %v, want nil", err)
	}
}
