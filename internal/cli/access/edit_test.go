package access

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// withSpec returns the object x/a.
func withSpec(t *testing.T, kind, spec string) client.Object {
	t.Helper()
	known := lists.FirstOrZero(kube.Kinds(), func(own schema.GroupVersionKind) bool { return own.Kind == kind })
	object := must.Get(kube.Scheme.New(known)).(client.Object)
	must.Succeed(t, yaml.UnmarshalStrict([]byte("{metadata: {namespace: x, name: a}, spec: {"+spec+"}}"), object))
	return object
}

func TestEditNamesWhoGainsAndWhoLosesAccess(t *testing.T) {
	const (
		login    = "passwordSecretRef: {name: s, key: k}"
		inShop   = "staticAuth: {accounts: [{name: shop, users: [{name: u, " + login + "}]}]}"
		inStore  = "staticAuth: {accounts: [{name: store, users: [{name: u, " + login + "}]}]}"
		allOf    = "; publish to >; subscribe to >"
		ofUsers  = "{group: auth.nats.mikluko.io, kind: NatsUser, namespace: "
		toHub    = "to: [{group: auth.nats.mikluko.io, kind: NatsAccount, name: hub}]"
		fromKeys = "from: [{kind: GarageKey, namespace: t}], "
	)
	sharing := withSpec(t, "GarageKey", "bucketPermissions: [{bucketRef: {name: a}, read: true}]")
	others := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(sharing).Build()

	for name, tc := range map[string]struct {
		kind, before, after string
		isBlocked           bool
		want                []string
	}{
		"a website": {
			kind: "GarageBucket", after: "website: {enabled: true}",
			want: []string{
				"Gain anyone: GarageBucket x/a becomes public, because its website serves every object without a key",
			},
		},
		"a mistyped key": {
			kind:   "GarageBucket",
			before: "keyPermissions: [{keyRef: {name: app}, read: true, write: true}]",
			after:  "keyPermissions: [{keyRef: {name: ap}, read: true}]",
			want: []string{
				"Lose GarageKey x/app: can no longer read and write GarageBucket x/a",
				"Gain GarageKey x/ap: can read GarageBucket x/a",
			},
		},
		"a permission that the key also declares": {
			kind: "GarageBucket", before: "keyPermissions: [{keyRef: {name: a}, read: true}]",
		},
		"all buckets in place of one": {
			kind: "GarageKey", before: "bucketPermissions: [{globalAlias: b, read: true}]", after: "allBuckets: {read: true}",
			want: []string{"Gain GarageKey x/a: can read every bucket"},
		},
		"an expiry": {
			kind: "GarageKey", after: `expiresAt: "2030-01-01T00:00:00Z"`,
			want: []string{"Lose GarageKey x/a: expires at 2030-01-01T00:00:00Z"},
		},
		"a grant for every bucket": {
			kind:   "GarageReferenceGrant",
			before: fromKeys + "to: [{kind: GarageCluster, name: g}]",
			after:  fromKeys + "to: [{kind: GarageCluster, name: g, bucketScope: Cluster}]",
			want:   []string{"Gain GarageKey resources in namespace t: can use every bucket of GarageCluster g"},
		},
		"a mistyped namespace": {
			kind:   "NatsReferenceGrant",
			before: "from: [" + ofUsers + "team}], " + toHub,
			after:  "from: [" + ofUsers + "taem}], " + toHub,
			want: []string{
				"Lose NatsUser resources in namespace team: can no longer refer to NatsAccount hub",
				"Gain NatsUser resources in namespace taem: can refer to NatsAccount hub",
			},
		},
		"a narrower subject": {
			kind:   "NatsUser",
			before: `permissions: {publish: {allow: ["a.>"]}}`,
			after:  "permissions: {publish: {allow: [a.b]}}",
			want:   []string{"Lose NatsUser x/a: can no longer publish to a.> except a.b"},
		},
		"a dropped denial": {
			kind: "NatsUser", before: `permissions: {subscribe: {deny: ["secret.>"]}}`,
			want: []string{"Gain NatsUser x/a: can subscribe to secret.>"},
		},
		"the same subjects in another order": {
			kind:   "NatsUser",
			before: "permissions: {publish: {allow: [a, b]}}",
			after:  "permissions: {publish: {allow: [b, a]}}",
		},
		"fewer connection types": {
			kind: "NatsUser", before: "connectionTypes: [STANDARD, WEBSOCKET]", after: "connectionTypes: [STANDARD]",
			want: []string{"Lose NatsUser x/a: can no longer connect as WEBSOCKET"},
		},
		"a private export becomes public": {
			kind:   "NatsAccount",
			before: "exports: [{type: Stream, subject: s, access: Private, importers: [{kind: NatsAccount, name: b}]}]",
			after:  "exports: [{type: Stream, subject: s}]",
			want:   []string{"Gain every account: can import the stream s from NatsAccount x/a"},
		},
		"the first login": {
			kind: "NatsCluster", after: inShop,
			want: []string{
				"Lose anyone: can no longer use every subject and stream without a login",
				"Gain static user u: can log in to account shop with key k of Secret s" + allOf,
			},
		},
		"no more logins": {
			kind: "NatsCluster", before: inShop,
			want: []string{"Gain anyone: can use every subject and stream without a login"},
		},
		"a renamed account": {
			kind: "NatsCluster", before: inShop, after: inStore,
			want: []string{
				"Lose static user u: can no longer log in to account shop with key k of Secret s",
				"Gain static user u: can log in to account store with key k of Secret s",
			},
		},
		"a blocked rename": {kind: "NatsCluster", before: inShop, after: inStore, isBlocked: true},
	} {
		edit := Edit{
			Before: withSpec(t, tc.kind, tc.before), After: withSpec(t, tc.kind, tc.after),
			Stored: others, Planned: others, IsBlocked: tc.isBlocked,
		}

		var got []string
		for _, step := range edit.Preview(t.Context()) {
			got = append(got, string(step.Action)+" "+strings.Join(step.Targets, ", ")+": "+step.Reason)
		}

		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		edit.Before = edit.After
		if steps := edit.Preview(t.Context()); steps.Has(preview.Gain, preview.Lose) {
			t.Errorf("%s: steps without an edit = %v, want none", name, steps)
		}
	}
}
