package isolation

import (
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func clusterWith(t *testing.T, spec string) *v1beta1.NatsCluster {
	t.Helper()
	cluster := &v1beta1.NatsCluster{}
	cluster.Name = "demo"
	must.Succeed(t, yaml.UnmarshalStrict([]byte(spec), &cluster.Spec))
	return cluster
}

func TestOnlyAnIngressPolicyThatSelectsAServerIsolates(t *testing.T) {
	cluster := clusterWith(t, `{podTemplate: {metadata: {labels: {tier: data}}}}`)
	pods := []labels.Set{render.PodLabels(cluster, "demo-0")}

	for spec, want := range map[string]bool{
		`{podSelector: {}}`: true,
		`{podSelector: {}, policyTypes: [Ingress, Egress]}`:                      true,
		`{podSelector: {}, policyTypes: [Egress]}`:                               false,
		`{podSelector: {matchLabels: {app.kubernetes.io/name: nats}}}`:           true,
		`{podSelector: {matchLabels: {tier: data}}}`:                             true,
		`{podSelector: {matchLabels: {cluster.nats.mikluko.io/cluster: other}}}`: false,
	} {
		var policy networkingv1.NetworkPolicySpec
		must.Succeed(t, yaml.UnmarshalStrict([]byte(spec), &policy))

		if got := isolates(policy, pods); got != want {
			t.Errorf("%s: isolates = %t, want %t", spec, got, want)
		}
	}
}

func TestConditionNamesClosedListenersAndMissingLogins(t *testing.T) {
	const (
		peers     = `clientsFrom: [{podSelector: {}}]`
		logins    = `staticAuth: {users: [{name: app}]}`
		anonymous = `staticAuth: {accounts: [{name: a, users: [{name: app, anonymous: true}]}]}`
	)
	denied := Result{Policies: []string{"default-deny"}}

	for name, test := range map[string]struct {
		result Result
		spec   string
		// reason is "" if there must be no condition.
		reason     string
		has, lacks string
	}{
		"the only policy": {},
		"default-deny": {
			result: denied, reason: v1beta1.ReasonOtherNetworkPolicy, has: "set spec.clientsFrom for the client port.",
		},
		"assumed": {
			result: Result{Assumed: true}, spec: logins, reason: v1beta1.ReasonOtherNetworkPolicy,
			has: "assumes a default-deny", lacks: "tenants",
		},
		"a further listener": {
			result: denied, spec: peers + ", leafnodes: {}, mqtt: {}, " + logins, reason: v1beta1.ReasonOtherNetworkPolicy,
			has: "set spec.leafnodes.from for the leafnodes port.", lacks: "mqtt",
		},
		"every listener has peers": {result: denied, spec: peers + ", " + logins},
		"no policy of ours":        {result: denied, spec: "monitor: {networkPolicy: false}"},
		"peers without logins":     {spec: peers, reason: v1beta1.ReasonNoLogins, has: "do not separate tenants"},
		"an anonymous user":        {spec: peers + ", " + anonymous, reason: v1beta1.ReasonNoLogins},
		"logins in extraConfig":    {spec: peers + ", extraConfig: {inline: {authorization: {token: a}}}"},
	} {
		got := test.result.Condition(clusterWith(t, "{"+test.spec+"}"))

		if (got == nil) != (test.reason == "") {
			t.Errorf("%s: condition = %v, want the reason %q", name, got, test.reason)
		}
		if got == nil {
			continue
		}
		if got.Reason != test.reason {
			t.Errorf("%s: reason = %s, want %s", name, got.Reason, test.reason)
		}
		if !strings.Contains(got.Message, test.has) {
			t.Errorf("%s: message = %q, want it to contain %q", name, got.Message, test.has)
		}
		if test.lacks != "" && strings.Contains(got.Message, test.lacks) {
			t.Errorf("%s: message = %q, want it without %q", name, got.Message, test.lacks)
		}
	}
}
