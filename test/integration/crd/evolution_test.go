//go:build integration

package crd

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

// TestNATSRatchet checks an object that predates a rule it violates. Other fields stay editable, and the invalid value
// can be corrected but not replaced with another invalid value.
func TestNATSRatchet(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	ratchet := copyOfCRD(t, e, clusterFile)

	cases := map[string]struct{ invalid, other, valid fields }{
		"version": {
			invalid: fields{"version": "2.14.0"},
			other:   fields{"version": "2.14.1"},
			valid:   fields{"version": "2.15.0"},
		},
		"replicas": {
			invalid: fields{"replicas": int64(100)},
			other:   fields{"replicas": int64(101)},
			valid:   fields{"replicas": int64(64)},
		},
		"image digest": {
			invalid: image(fields{"digest": "sha256:x"}),
			other:   image(fields{"digest": "sha256:y"}),
			valid:   image(fields{"digest": digest}),
		},
		"server tags": {invalid: tags(fields{"a:b": "c"}), other: tags(fields{"a:b": "d"}), valid: tags(fields{"a": "d"})},
		"exporter with too many peers": {
			invalid: exporter(fields{"from": peers(66)}),
			other:   exporter(fields{"from": peers(65)}),
			valid:   exporter(fields{"from": peers(1)}),
		},
		"jetstream limit": {
			invalid: jetstreamLimits(fields{"maxFileStore": "-1"}),
			other:   jetstreamLimits(fields{"maxFileStore": "-2"}),
			valid:   jetstreamLimits(fields{"maxFileStore": "2"}),
		},
		"routes TLS off, by a Secret": {
			invalid: routesTLS(fields{"enabled": false, "secretRef": named("s")}),
			other:   routesTLS(fields{"enabled": false, "secretRef": named("t")}),
			valid:   routesTLS(fields{"enabled": false}),
		},
		"source range": {
			invalid: sourceRanges("203.0.113.5"),
			other:   sourceRanges("203.0.113.6"),
			valid:   sourceRanges("203.0.113.5/32"),
		},
		"auth resolver": {
			invalid: auth(fields{"resolver": "Memory"}),
			other:   auth(fields{"resolver": "Disk"}),
			valid:   auth(fields{"resolver": "Cache"}),
		},
		"trust reference": {
			invalid: trustRef(fields{"name": ""}),
			other:   trustRef(fields{"name": strings.Repeat("a", 254)}),
			valid:   trustRef(fields{"name": "main"}),
		},
	}

	objects := map[string]*unstructured.Unstructured{}
	for name, c := range cases {
		object := cluster(ns, fmt.Sprintf("r-%d", len(objects)), c.invalid)
		ratchet.in(object)
		gomega.NewWithT(t).Eventually(func() error { return e.Client.Create(t.Context(), object) }, wait).
			Should(gomega.Succeed())
		objects[name] = object
	}

	ratchet.tighten(t, e, cluster(ns, "probe", fields{"version": "2.14.0"}))
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			update := func(changes fields, elsewhere string) error {
				next := objects[name].DeepCopy()
				spec := next.Object["spec"].(map[string]any)
				maps.Copy(spec, changes)
				spec["podTemplate"] = map[string]any{"metadata": map[string]any{"labels": map[string]any{"elsewhere": elsewhere}}}
				return e.Client.Update(t.Context(), next, client.DryRunAll)
			}

			if err := update(c.invalid, "a"); err != nil {
				t.Errorf("updating an unrelated field: %v", err)
			}
			if err := update(c.other, "b"); !apierrors.IsInvalid(err) {
				t.Errorf("setting another invalid value: got %v, want Invalid", err)
			}

			if err := update(c.valid, "c"); err != nil {
				t.Errorf("correcting the value: %v", err)
			}
		})
	}
}

const wait = 30 * time.Second

// loose is a copy of a CRD in a group of its own, which accepts anything until it is tightened.
type loose struct {
	crd      *unstructured.Unstructured
	group    string
	versions []any
}

func copyOfCRD(t *testing.T, e *env.Env, file string) *loose {
	t.Helper()
	crd, _ := env.CRD(t, file)
	l := &loose{crd: crd, group: "ratchet.example.com"}
	spec := crd.Object["spec"].(map[string]any)
	l.versions = spec["versions"].([]any)
	plural, _, _ := unstructured.NestedString(spec, "names", "plural")
	crd.SetName(plural + "." + l.group)
	spec["group"] = l.group
	anything := map[string]any{
		"name": l.versions[0].(map[string]any)["name"], "served": true, "storage": true, "schema": map[string]any{
			"openAPIV3Schema": map[string]any{"type": "object", "x-kubernetes-preserve-unknown-fields": true},
		},
	}
	spec["versions"] = []any{anything}
	if err := e.Client.Create(t.Context(), crd); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Client.Delete(context.Background(), crd); err != nil {
			t.Error(err)
		}
	})
	return l
}

// in moves object to the API group of the copied CRD.
func (l *loose) in(object *unstructured.Unstructured) *unstructured.Unstructured {
	object.SetAPIVersion(l.group + "/" + object.GroupVersionKind().Version)
	return object
}

// tighten installs the real schema and waits until the API server rejects probe.
func (l *loose) tighten(t *testing.T, e *env.Env, probe *unstructured.Unstructured) {
	t.Helper()
	patch := client.MergeFrom(l.crd.DeepCopy())
	l.crd.Object["spec"].(map[string]any)["versions"] = l.versions
	if err := e.Client.Patch(t.Context(), l.crd, patch); err != nil {
		t.Fatal(err)
	}

	l.in(probe)
	gomega.NewWithT(t).Eventually(func() bool {
		return apierrors.IsInvalid(e.Client.Create(t.Context(), probe.DeepCopy(), client.DryRunAll))
	}, wait).Should(gomega.BeTrue(), "the schema is in force")
}

func TestNATSConditionsAreOwnedByType(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	if err := e.Client.Create(t.Context(), cluster(ns, "x", nil)); err != nil {
		t.Fatal(err)
	}

	apply := func(owner, kind, reason string) error {
		condition := map[string]any{
			"type": kind, "status": "True", "reason": reason, "message": "",
			"lastTransitionTime": "2026-11-29T12:00:00Z", "observedGeneration": int64(1),
		}
		status := &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": natscluster.GroupVersion.String(), "kind": natscluster.KindNatsCluster,
			"metadata": map[string]any{"namespace": ns, "name": "x"}, "status": map[string]any{"conditions": []any{condition}},
		}}
		return e.Client.Status().Apply(t.Context(), client.ApplyConfigurationFromUnstructured(status),
			client.FieldOwner(owner))
	}

	for _, c := range []struct{ owner, kind, reason string }{
		{owner: "first", kind: "Ready", reason: "AllServersReady"},
		{owner: "second", kind: "Settled", reason: "AllGroupsCurrent"},
		{owner: "first", kind: "Ready", reason: "QuorumAvailable"},
	} {
		if err := apply(c.owner, c.kind, c.reason); err != nil {
			t.Fatalf("%s applies %s: %v", c.owner, c.kind, err)
		}
	}

	if err := apply("second", "Ready", "QuorumUnavailable"); !apierrors.IsConflict(err) {
		t.Errorf("applying another owner's condition: got %v, want a conflict", err)
	}

	got := &natscluster.NatsCluster{}
	if err := e.Client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "x"}, got); err != nil {
		t.Fatal(err)
	}
	reasons := map[string]string{}
	for _, condition := range got.Status.Conditions {
		reasons[condition.Type] = condition.Reason
	}

	want := map[string]string{"Ready": "QuorumAvailable", "Settled": "AllGroupsCurrent"}
	if diff := cmp.Diff(want, reasons); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
}
