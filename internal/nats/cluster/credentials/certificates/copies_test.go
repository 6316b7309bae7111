package certificates

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

func TestGatewayCertificateWhileTheSpecIsBlocked(t *testing.T) {
	f := newFixture(t)
	source := issued(t)
	f.cluster.Spec.Replicas = 1
	f.cluster.Spec.Gateway = &v1beta1.Gateway{}
	f.cluster.Spec.Gateway.TLS.SecretRef.Name = source.Name
	f.cluster.Status.ObservedGeneration = 1
	source.Namespace = f.cluster.Namespace
	source.ResourceVersion = ""
	if err := f.store.Create(t.Context(), source); err != nil {
		t.Fatal(err)
	}
	env := step.Env{
		Live: f.store, Applier: f.applier, Events: discardEvents, Clock: clocktesting.NewFakePassiveClock(startTime),
		NATS: &observe.Observer{Cluster: f.cluster},
	}
	snap := startedWith(source)
	server := &snap.Known()[0]
	snap.Cluster = f.cluster
	server.StatefulSet = &appsv1.StatefulSet{}
	server.Pod.Spec.Volumes[0].Secret.SecretName = source.Name

	in := readInput(t.Context(), f.applier, f.cluster)
	certs := Decide(in, startTime).Result
	err := copier{Env: env, snap: snap}.sync(t.Context(), in, &certs)
	got := certs.Listeners[render.Gateway]
	if err != nil {
		t.Fatalf("without a copy, the servers cannot reload the source: err = %v, want nil", err)
	}
	if got == nil {
		t.Fatal("without a copy, the servers cannot reload the source: got nil, want a value")
	}
	if got.SecretName != source.Name {
		t.Errorf("without a copy, the servers cannot reload the source: got.SecretName = %q, want %q",
			got.SecretName, source.Name)
	}

	certs, err = Run(t.Context(), env, snap, false /* isBlocked */)
	if got := certs.Listeners[render.Gateway]; err != nil || got.SecretName == source.Name {
		t.Fatalf("want a copy of the source: %+v, %v", got, err)
	}

	source.Data = issued(t).Data
	if err := f.store.Update(t.Context(), source); err != nil {
		t.Fatal(err)
	}

	certs, err = Run(t.Context(), env, snap, true /* isBlocked */)
	if err != nil {
		t.Fatal(err)
	}
	rotations := certs.Rotations
	if len(rotations) != 1 || rotations[0].Gate.Reason != v1beta1.ReasonAwaitingConfirmation {
		t.Errorf("the CA change is not reported: %+v", rotations)
	}
}

// With a gateway certificate in the result, a renewal would reload the servers, which also read the foreign Secret.
func TestForeignCopyLeavesNoGatewayCertificate(t *testing.T) {
	f := newFixture(t)
	source := issued(t)
	f.cluster.Spec.Replicas = 1
	f.cluster.Spec.Gateway = &v1beta1.Gateway{}
	f.cluster.Spec.Gateway.TLS.SecretRef.Name = source.Name
	source.Namespace = f.cluster.Namespace
	source.ResourceVersion = ""
	foreign := &corev1.Secret{}
	foreign.Namespace = f.cluster.Namespace

	foreign.Name = render.MountedSecretName(f.cluster.Name, render.Gateway)
	for _, secret := range []*corev1.Secret{source, foreign} {
		if err := f.store.Create(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
	}

	in := readInput(t.Context(), f.applier, f.cluster)
	certs := Decide(in, startTime).Result
	if certs.Listeners[render.Gateway] == nil {
		t.Fatal("the source certificate is not usable")
	}

	c := copier{Env: step.Env{Live: f.store, Applier: f.applier}, snap: observe.Snapshot{Cluster: f.cluster}}
	err := c.sync(t.Context(), in, &certs)
	if got := certs.Listeners[render.Gateway]; err == nil || got != nil {
		t.Errorf("got %+v and the error %v, want a conflict and no certificate", got, err)
	}
}
