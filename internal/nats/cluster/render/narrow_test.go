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
		got := rulesOf(c.live)

		if policy := NarrowedPolicy(blocked, got, "ops", ""); policy != nil {
			got = policy.Spec.Ingress
		}

		if diff := cmp.Diff(peersByPort(rulesOf(c.want)), peersByPort(got), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
		if again := NarrowedPolicy(blocked, got, "ops", ""); again != nil {
			t.Errorf("%s: the result is narrowed again: %v", name, again.Spec.Ingress)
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
		"range replaced": {live: balancer("10.0.0.0/8"), blocked: balancer("192.0.2.0/24"), want: balancer(noSources)},
		"port replaced":  {live: "mqtt: {}, servicePorts: [mqtt]", blocked: "servicePorts: [monitor]", want: ""},
	} {
		blocked := clusterWithNetwork(t, c.blocked)
		got := serviceOf(c.live)

		if service := NarrowedService(blocked, got); service != nil {
			got = service
		}

		if diff := cmp.Diff(serviceOf(c.want).Spec, got.Spec, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
		if again := NarrowedService(blocked, got); again != nil {
			t.Errorf("%s: the result is narrowed again: %v", name, again.Spec)
		}
	}
}

func TestNarrowedServiceKeepsItsAnnotations(t *testing.T) {
	applied := clusterWithNetwork(t, `service: {type: LoadBalancer, annotations: {scheme: internal}}`)
	live := clientService(plan{cluster: applied})
	live.Annotations[v1beta1.AnnotationLoginsChecked] = "true"
	live.Annotations[v1beta1.AnnotationSpecDigest] = "old"
	blocked := clusterWithNetwork(t,
		`service: {type: LoadBalancer, annotations: {scheme: public}, loadBalancerSourceRanges: [192.0.2.0/24]}`)

	got := NarrowedService(blocked, live).Annotations

	want := map[string]string{"scheme": "internal", v1beta1.AnnotationLoginsChecked: "true"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestForeignPortNarrowsNoService(t *testing.T) {
	cluster := clusterWithNetwork(t, "")
	live := clientService(plan{cluster: cluster})
	live.Spec.Ports = append(live.Spec.Ports, servicePort("sidecar", 9000))

	if got := NarrowedService(cluster, live); got != nil {
		t.Errorf("got %v, want no change", got.Spec)
	}
}
