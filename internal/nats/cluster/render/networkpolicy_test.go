package render_test

import (
	"net/netip"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// peer is a source of connections to a server.
type peer struct {
	namespace string // empty outside Kubernetes
	labels    map[string]string
	ip        string
}

var (
	outside    = peer{ip: "192.0.2.7"}
	prometheus = peer{namespace: "monitoring", labels: map[string]string{"app": "prometheus"}, ip: "10.1.0.1"}
	controller = peer{namespace: "holdfast-system", ip: "10.1.0.2"}
	server     = peer{namespace: "messaging", labels: map[string]string{v1beta1.LabelCluster: "demo"}, ip: "10.1.0.3"}
	neighbour  = peer{namespace: "messaging", labels: map[string]string{v1beta1.LabelCluster: "other"}, ip: "10.1.0.4"}
	impostor   = peer{namespace: "elsewhere", labels: map[string]string{v1beta1.LabelCluster: "demo"}, ip: "10.1.0.5"}
)

// admits evaluates an ingress policy: traffic needs a matching rule, and a rule without peers matches all sources.
func admits(t *testing.T, policy *networkingv1.NetworkPolicy, port int32, from peer) bool {
	t.Helper()
	for _, rule := range policy.Spec.Ingress {
		if len(rule.Ports) == 0 {
			t.Fatalf("a rule without ports allows every port: %v", rule)
		}
		for _, p := range rule.Ports {
			if p.Port.IntVal != port {
				continue
			}
			if len(rule.From) == 0 {
				return true
			}
			for _, one := range rule.From {
				if matches(t, policy.Namespace, one, from) {
					return true
				}
			}
		}
	}
	return false
}

func matches(t *testing.T, home string, one networkingv1.NetworkPolicyPeer, from peer) bool {
	t.Helper()
	if one.IPBlock != nil {
		return netip.MustParsePrefix(one.IPBlock.CIDR).Contains(netip.MustParseAddr(from.ip))
	}
	if from.namespace == "" {
		return false
	}
	if one.NamespaceSelector == nil && from.namespace != home {
		return false
	}
	return selects(t, one.NamespaceSelector, map[string]string{"kubernetes.io/metadata.name": from.namespace}) &&
		selects(t, one.PodSelector, from.labels)
}

func selects(t *testing.T, selector *metav1.LabelSelector, of map[string]string) bool {
	t.Helper()
	if selector == nil {
		return true
	}
	s, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		t.Fatal(err)
	}
	return s.Matches(labels.Set(of))
}

func TestNetworkPolicyAdmits(t *testing.T) {
	const (
		client  = 4222
		route   = 6222
		monitor = 8222
		metrics = 7777
		other   = 9999
	)
	peers := []peer{outside, prometheus, controller, server, neighbour, impostor}
	names := []string{"outside", "prometheus", "controller", "server", "neighbour", "impostor"}

	scrape := []networkingv1.NetworkPolicyPeer{
		{
			NamespaceSelector: &metav1.LabelSelector{
				MatchLabels: map[string]string{"kubernetes.io/metadata.name": "monitoring"},
			},
		},
		{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.0/24"}},
	}

	all := "yyyyyy"
	none := "------"
	cases := map[string]struct {
		change func(*render.Input, *v1beta1.NatsClusterSpec)
		want   map[int32]string // one letter per peer, in the order above
	}{
		"default": {
			change: func(*render.Input, *v1beta1.NatsClusterSpec) {},
			want:   map[int32]string{client: all, route: "---y--", monitor: "--y---", metrics: "--y---", other: none},
		},
		"exporter.from": {
			change: func(_ *render.Input, spec *v1beta1.NatsClusterSpec) { spec.Exporter.From = scrape },
			want:   map[int32]string{client: all, route: "---y--", monitor: "--y---", metrics: "yyy---", other: none},
		},
		"monitor.from": {
			change: func(_ *render.Input, spec *v1beta1.NatsClusterSpec) { spec.Monitor.From = scrape[:1] },
			want:   map[int32]string{client: all, route: "---y--", monitor: "-yy---", metrics: "--y---", other: none},
		},
		"no mesh": {
			change: func(*render.Input, *v1beta1.NatsClusterSpec) {},
			want:   map[int32]string{15008: none, 4143: none},
		},
		"Istio": {
			change: func(in *render.Input, _ *v1beta1.NatsClusterSpec) { in.Mesh = render.MeshIstio },
			want:   map[int32]string{15008: all, 4143: none, route: "---y--", monitor: "--y---"},
		},
		"Linkerd and clientsFrom": {
			change: func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
				in.Mesh = render.MeshLinkerd
				spec.ClientsFrom = scrape[:1]
			},
			want: map[int32]string{4143: "-yyy--", 15008: none},
		},
		"Istio, clientsFrom and an open listener": {
			change: func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
				in.Mesh = render.MeshIstio
				spec.ClientsFrom = scrape[:1]
				spec.Leafnodes = &v1beta1.AdvertisedListener{}
			},
			want: map[int32]string{15008: "-yyy--", 7422: all},
		},
		"scrub": {
			change: func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
				in.ScrubImage = "controller:1"
				spec.Monitor.From = scrape
			},
			want: map[int32]string{7778: "--y---"},
		},
		"clientsFrom": {
			change: func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
				spec.ClientsFrom = scrape[:1]
				spec.WebSocket = &v1beta1.AdvertisedListener{}
				spec.MQTT = &v1beta1.Listener{From: scrape[1:]}
			},
			want: map[int32]string{client: "-yy---", 8080: "-y----", 1883: "y-----", route: "---y--", other: none},
		},
		"clientsFrom and an open listener": {
			change: func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
				spec.ClientsFrom = scrape[:1]
				spec.Leafnodes = &v1beta1.AdvertisedListener{}
			},
			want: map[int32]string{client: "-yy---", 7422: all},
		},
		"isolated": {
			change: func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
				in.Isolated = true
				spec.WebSocket = &v1beta1.AdvertisedListener{}
				spec.Leafnodes = &v1beta1.AdvertisedListener{}
				spec.MQTT = &v1beta1.Listener{From: scrape[1:]}
			},
			want: map[int32]string{
				client: "--y---", 8080: none, 7422: none, 1883: "y-----", route: "---y--", monitor: "--y---",
			},
		},
		"isolated, clientsFrom": {
			change: func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
				in.Isolated = true
				spec.ClientsFrom = scrape[:1]
				spec.WebSocket = &v1beta1.AdvertisedListener{}
				spec.Leafnodes = &v1beta1.AdvertisedListener{}
			},
			want: map[int32]string{client: "-yy---", 8080: "-y----", 7422: none},
		},
		"isolated, Istio": {
			change: func(in *render.Input, _ *v1beta1.NatsClusterSpec) {
				in.Isolated = true
				in.Mesh = render.MeshIstio
			},
			want: map[int32]string{client: "--y---", 15008: "--yy--"},
		},
		"no exporter": {
			change: func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
				spec.Exporter.From = scrape
				spec.Exporter.Enabled = new(false)
			},
			want: map[int32]string{client: all, route: "---y--", monitor: "--y---", metrics: none, other: none},
		},
		"controller outside of a Pod": {
			change: func(in *render.Input, _ *v1beta1.NatsClusterSpec) { in.ControllerNamespace = "" },
			want:   map[int32]string{client: all, route: "---y--", monitor: none, metrics: none, other: none},
		},
		"controller outside of a Pod, exporter.from": {
			change: func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
				in.ControllerNamespace = ""
				spec.Exporter.From = scrape
			},
			want: map[int32]string{client: all, route: "---y--", monitor: none, metrics: "yy----", other: none},
		},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			policy := find[*networkingv1.NetworkPolicy](t, mustRender(t, quickstartWith(test.change)).Shared)
			if len(policy.Spec.PolicyTypes) != 1 || policy.Spec.PolicyTypes[0] != networkingv1.PolicyTypeIngress {
				t.Errorf("policy types %v, want only Ingress", policy.Spec.PolicyTypes)
			}
			if !selects(t, &policy.Spec.PodSelector, server.labels) || selects(t, &policy.Spec.PodSelector, neighbour.labels) {
				t.Errorf("the policy does not select exactly the servers: %v", policy.Spec.PodSelector)
			}

			for port, want := range test.want {
				for i, from := range peers {
					if got := admits(t, policy, port, from); got != (want[i] == 'y') {
						t.Errorf("port %d from %s: admitted %v", port, names[i], got)
					}
				}
			}
		})
	}
}

func TestBackupJobsAreAdmittedOnlyFromTheClustersNamespace(t *testing.T) {
	jobLabels := map[string]string{backupv1alpha1.LabelOperation: "Backup"}
	for name, restrict := range map[string]func(*render.Input, *v1beta1.NatsClusterSpec){
		"isolated": func(in *render.Input, _ *v1beta1.NatsClusterSpec) { in.Isolated = true },
		"clientsFrom": func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.ClientsFrom = []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.0/24"}}}
		},
	} {
		policy := find[*networkingv1.NetworkPolicy](t, mustRender(t, quickstartWith(restrict)).Shared)

		for namespace, want := range map[string]bool{"messaging": true, "elsewhere": false} {
			job := peer{namespace: namespace, labels: jobLabels, ip: "10.1.0.6"}
			if got := admits(t, policy, render.PortClient, job); got != want {
				t.Errorf("%s: a Job in %s is admitted = %t, want %t", name, namespace, got, want)
			}
		}
	}
}
