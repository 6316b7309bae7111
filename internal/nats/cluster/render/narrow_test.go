package render

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
)

func clusterWithNetwork(t *testing.T, fields string) *v1beta1.NatsCluster {
	t.Helper()
	cluster := &v1beta1.NatsCluster{}
	cluster.Name = "q"
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), &cluster.Spec); err != nil {
		t.Fatal(err)
	}
	return cluster
}

func TestNarrowedPolicy(t *testing.T) {
	from := func(peers string) string { return "clientsFrom: [" + peers + "]" }
	const (
		a      = `{podSelector: {matchLabels: {app: a}}}`
		b      = `{podSelector: {matchLabels: {app: b}}}`
		either = `{podSelector: {matchExpressions: [{key: app, operator: In, values: [a, b]}]}}`
		remote = `{namespaceSelector: {}, podSelector: {matchLabels: {app: a}}}`
		wide   = `{ipBlock: {cidr: 10.0.0.0/8}}`
		narrow = `{ipBlock: {cidr: 10.1.0.0/16}}`
		except = `{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}`
	)
	// peersByPort has no peers for a port that is open to all.
	peersByPort := func(rules []networkingv1.NetworkPolicyIngressRule) map[int32][]networkingv1.NetworkPolicyPeer {
		found := map[int32][]networkingv1.NetworkPolicyPeer{}
		for _, rule := range rules {
			for _, port := range rule.Ports {
				found[port.Port.IntVal] = slices.Concat(found[port.Port.IntVal], rule.From)
			}
		}
		return found
	}
	rulesOf := func(fields string) []networkingv1.NetworkPolicyIngressRule {
		cluster := clusterWithNetwork(t, fields)
		return networkPolicy(plan{cluster: cluster, listeners: Listeners(cluster), controllerNamespace: "ops"}).Spec.Ingress
	}

	for name, c := range map[string]struct{ live, blocked, want string }{
		"unchanged":         {live: from(a), blocked: from(a), want: from(a)},
		"opened":            {live: from(a), blocked: "mqtt: {}", want: from(a)},
		"first peers":       {live: "mqtt: {}", blocked: from(a) + ", mqtt: {}", want: from(a) + ", mqtt: {}"},
		"peer replaced":     {live: from(a + "," + wide), blocked: from(a + "," + b), want: from(a)},
		"value removed":     {live: from(either), blocked: from(a), want: from(a)},
		"fewer namespaces":  {live: from(remote), blocked: from(a), want: from(a)},
		"more namespaces":   {live: from(a), blocked: from(remote), want: from(a)},
		"range narrowed":    {live: from(wide), blocked: from(narrow), want: from(narrow)},
		"range widened":     {live: from(narrow), blocked: from(wide), want: from(narrow)},
		"exception added":   {live: from(wide), blocked: from(except), want: from(except)},
		"listener removed":  {live: "mqtt: {}", blocked: "", want: ""},
		"no peer in common": {live: "mqtt: {from: [" + a + "]}", blocked: "mqtt: {from: [" + b + "]}", want: ""},
		"gateway removed":   {live: "gateway: {}", blocked: "", want: "gateway: {}"},
	} {
		blocked := clusterWithNetwork(t, c.blocked)
		wanted, own := WantedRules(blocked, "ops", "")

		got, _ := reach.Rules(rulesOf(c.live), wanted, own, "apps")

		if diff := cmp.Diff(peersByPort(rulesOf(c.want)), peersByPort(got), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
		if _, again := reach.Rules(got, wanted, own, "apps"); len(again.Removed) > 0 {
			t.Errorf("%s: the result is narrowed again: %v", name, again)
		}
	}
}

func TestNarrowedService(t *testing.T) {
	balancer := func(ranges string) string {
		return "service: {type: LoadBalancer, loadBalancerSourceRanges: [" + ranges + "]}"
	}
	serviceOf := func(fields string) *corev1.Service {
		cluster := clusterWithNetwork(t, fields)
		return clientService(plan{cluster: cluster, listeners: Listeners(cluster)})
	}

	for name, c := range map[string]struct{ live, blocked, want string }{
		"exposed":        {live: "", blocked: balancer("10.0.0.0/8"), want: ""},
		"hidden":         {live: balancer("10.0.0.0/8"), blocked: "", want: ""},
		"first range":    {live: balancer(""), blocked: balancer("10.0.0.0/8"), want: balancer("10.0.0.0/8")},
		"ranges removed": {live: balancer("10.0.0.0/8"), blocked: balancer(""), want: balancer("10.0.0.0/8")},
		"range replaced": {live: balancer("10.0.0.0/8"), blocked: balancer("192.0.2.0/24"), want: balancer(reach.Nobody)},
		"range mistyped": {live: balancer("10.0.0.1/32"), blocked: balancer("10.0.0.1"), want: balancer("10.0.0.1/32")},
		"port replaced":  {live: "mqtt: {}, servicePorts: [mqtt]", blocked: "servicePorts: [monitor]", want: ""},
	} {
		blocked := clusterWithNetwork(t, c.blocked)

		got, loss := reach.Service(serviceOf(c.live).Spec, Exposures(blocked)["q"])

		if diff := cmp.Diff(serviceOf(c.want).Spec, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
		if got, want := len(loss.ShutOut) > 0, c.want == balancer(reach.Nobody); got != want {
			t.Errorf("%s: shuts out every client = %t, want %t", name, got, want)
		}
	}
}

func TestForeignPortNarrowsNoService(t *testing.T) {
	cluster := clusterWithNetwork(t, "")
	live := clientService(plan{cluster: cluster})
	live.Spec.Ports = append(live.Spec.Ports, servicePort("sidecar", 9000))

	if _, loss := reach.Service(live.Spec, Exposures(cluster)["q"]); len(loss.Removed) > 0 {
		t.Errorf("removed = %v, want nothing", loss.Removed)
	}
}
