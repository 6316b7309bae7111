package plan

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// tenantObject returns an object in namespace tenant.
func tenantObject(t *testing.T, kind, fields string) client.Object {
	t.Helper()
	manifest := &unstructured.Unstructured{}
	text := "{metadata: {namespace: tenant, name: a}, " + fields + "}"
	if err := yaml.Unmarshal([]byte(text), &manifest.Object); err != nil {
		t.Fatal(err)
	}
	for _, known := range kube.Kinds() {
		if known.Kind == kind {
			manifest.SetGroupVersionKind(known)
		}
	}

	typed, err := toTyped(manifest)
	if err != nil {
		t.Fatal(err)
	}
	return typed
}

func TestReferenceToAnotherNamespaceNeedsAGrant(t *testing.T) {
	const ref = "{name: x, namespace: NAMESPACE}"
	for name, tc := range map[string]struct{ kind, fields string }{
		"backup of streams":  {kind: "HoldfastBackupSchedule", fields: "sources: {nats: [{connectionRef: " + ref + "}]}"},
		"backup of buckets":  {kind: "HoldfastBackupSchedule", fields: "sources: {garage: [{clusterRef: " + ref + "}]}"},
		"restore of streams": {kind: "HoldfastRestore", fields: "nats: [{connectionRef: " + ref + "}]"},
		"restore of buckets": {kind: "HoldfastRestore", fields: "garage: [{clusterRef: " + ref + "}]"},
		"copy":               {kind: "HoldfastCopy", fields: "bucketName: a"},
		"import": {
			kind: "NatsAccount", fields: "imports: [{accountRef: {kind: NatsAccount, name: x, namespace: NAMESPACE}}]",
		},
		"operator trust":  {kind: "NatsOperatorTrust", fields: "operatorRef: " + ref},
		"account trust":   {kind: "NatsAccountTrust", fields: "accountRef: " + ref},
		"balancer":        {kind: "NatsBalancer", fields: "connectionRef: " + ref},
		"system balancer": {kind: "NatsSystemBalancer", fields: "connectionRef: " + ref},
		"evacuation":      {kind: "NatsClusterEvacuation", fields: "connectionRef: " + ref},
	} {
		for namespace, want := range map[string]bool{"tenant": false, "platform": true} {
			spec := func(fields string) string {
				return "spec: {" + strings.ReplaceAll(fields, "NAMESPACE", namespace) + "}"
			}
			bucket := tenantObject(t, garagev1beta1.KindGarageBucket, spec("clusterRef: "+ref))

			steps := stepsAfterGrants(t, tc.kind, tenantObject(t, tc.kind, spec(tc.fields)), bucket)

			if steps.Has(preview.Blocked) != want {
				t.Errorf("%s in %s: steps = %v, want blocked to be %t", name, namespace, steps, want)
			}
		}
	}
}

func TestFinishedRestoreNeedsNoGrant(t *testing.T) {
	const kind = "HoldfastRestore"
	restore := tenantObject(t, kind,
		"spec: {garage: [{clusterRef: {name: x, namespace: platform}}]}, status: {phase: Failed}")

	if steps := stepsAfterGrants(t, kind, restore); len(steps) > 0 {
		t.Errorf("steps = %v, want none", steps)
	}
}

func stepsAfterGrants(t *testing.T, kind string, accepted client.Object, stored ...client.Object) preview.Steps {
	t.Helper()
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(stored...).Build()
	p := Planner{Session: &kube.Session{Client: api}, commit: newCommit(api), Warn: func(text string) { t.Error(text) }}
	object := &Object{Kind: kind}
	p.checkGrants(t.Context(), object, accepted)
	return object.Steps
}
