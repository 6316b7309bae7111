package workload

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/links"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func TestGatewayChangesCannotJoinTwoMetaGroups(t *testing.T) {
	const (
		none   = "null"
		closed = `{"reject_unknown":true}`
		gossip = `{}`
		west   = `{"reject_unknown":true,"gateways":[{"name":"west","url":"tls://west:7222"}]}`
		typo   = `{"reject_unknown":true,"gateways":[{"name":"west","url":"tls://wset:7222"}]}`
		south  = `{"reject_unknown":true,"gateways":[{"name":"south","url":"tls://south:7222"},` +
			`{"name":"west","url":"tls://west:7222"}]}`

		joins, leaves = v1beta1.ReasonOwnMetaGroup, v1beta1.ReasonInvalidSpec
	)

	text := func(gateway string) string { return `{"cluster":{},"jetstream":{},"gateway":` + gateway + `}` }
	running := func(gateways ...string) (servers observe.Servers) {
		for i, gateway := range gateways {
			servers = append(servers, server(i, config(text(gateway))))
		}
		return servers
	}

	own := Input{MetaPeers: []string{"demo-1", "unknown (peerID: " + monitorapi.PeerID("demo-0") + ")"}}
	shared := Input{MetaPeers: []string{"demo-0", "west-0"}}
	pvcOnly := observe.Servers{server(0, bare, withPVC(nil, pvcLive))}
	member := observe.Servers{server(0, bare, withPVC(map[string]string{
		v1beta1.AnnotationHistory: `{"version":"2.15.3"}`,
	}, pvcLive))}
	between := func(southLeader string) Input {
		return beside(Input{NeverReady: true}, neighbor("west", "west-1"), neighbor("south", southLeader))
	}

	for name, tc := range map[string]struct {
		in           Input
		servers      observe.Servers
		wanted, want string
	}{
		"new cluster": {in: Input{NeverReady: true}, wanted: west, want: ""},
		"new PVC":     {in: Input{NeverReady: true}, servers: pvcOnly, wanted: west, want: ""},
		"retained PVC": {
			in:      Input{NeverReady: true, Created: time.Unix(1, 0)},
			servers: pvcOnly,
			wanted:  west,
			want:    joins,
		},
		"recreated member": {in: Input{NeverReady: true}, servers: member, wanted: west, want: joins},
		"recreated, earlier consent": {
			in:      consenting(Input{NeverReady: true}, "join:west"),
			servers: member,
			wanted:  west,
			want:    joins,
		},
		"recreated, with consent": {
			in:      consenting(Input{NeverReady: true}, "join:uid"),
			servers: member,
			wanted:  west,
			want:    "",
		},
		"member without ConfigMaps":  {in: shared, servers: member, wanted: west, want: ""},
		"first remote":               {in: Input{}, servers: running(none), wanted: west, want: joins},
		"gossip without a remote":    {in: own, servers: running(closed), wanted: gossip, want: joins},
		"gateway that admits no one": {in: Input{}, servers: running(none), wanted: closed, want: ""},
		"override": {
			in:      consenting(Input{}, "join:west"),
			servers: running(none),
			wanted:  west,
			want:    "",
		},
		"override without a target": {in: consenting(Input{}, "true"), servers: running(none), wanted: west, want: joins},
		"another supercluster":      {in: shared, servers: running(west), wanted: south, want: joins},
		"earlier consent": {
			in:      consenting(shared, "join:west"),
			servers: running(west),
			wanted:  south,
			want:    joins,
		},
		"consent to the new member": {
			in:      consenting(shared, "join:south"),
			servers: running(west),
			wanted:  south,
			want:    "",
		},
		"new neighbor": {
			in:      beside(shared, neighbor("south", "", "demo", "west")),
			servers: running(west),
			wanted:  south,
			want:    "",
		},
		"neighbor with a meta group": {
			in:      beside(shared, neighbor("south", "south-1")),
			servers: running(west),
			wanted:  south,
			want:    joins,
		},
		"new neighbor of a stranger": {
			in:      beside(shared, neighbor("south", "", "far")),
			servers: running(west),
			wanted:  south,
			want:    joins,
		},
		"neighbor without JetStream": {in: beside(shared, core("south")), servers: running(west), wanted: south, want: ""},
		"member found by gossip": {
			in:      Input{MetaPeers: []string{"west-0", "south-0"}},
			servers: running(west),
			wanted:  south,
			want:    "",
		},
		"removes one of two remotes": {in: shared, servers: running(south), wanted: west, want: ""},
		"bridges two meta groups":    {in: between("south-1"), wanted: south, want: joins},
		"joins one meta group":       {in: between("west-1"), wanted: south, want: ""},
		"leaves with consent": {
			in:      consenting(shared, "leave:west"),
			servers: running(west),
			wanted:  none,
			want:    "",
		},
		"leaves, consent to join": {
			in:      consenting(shared, "join:west"),
			servers: running(west),
			wanted:  none,
			want:    leaves,
		},
		"unchanged":                  {in: own, servers: running(west), wanted: west, want: ""},
		"rollout has begun":          {in: own, servers: running(none, west), wanted: west, want: ""},
		"new URL, own meta group":    {in: own, servers: running(typo), wanted: west, want: joins},
		"new URL, members unknown":   {in: Input{}, servers: running(typo), wanted: west, want: joins},
		"new URL, shared meta group": {in: shared, servers: running(typo), wanted: west, want: ""},
		"leaves a shared meta group": {in: shared, servers: running(west), wanted: none, want: leaves},
		"leaves, members unknown":    {in: Input{}, servers: running(west), wanted: closed, want: leaves},
		"leaves, ConfigMap missing": {
			in:      shared,
			servers: append(running(west), server(1, bare)),
			wanted:  none,
			want:    leaves,
		},
		"last member": {in: own, servers: running(west), wanted: none, want: ""},
	} {
		in := tc.in
		in.Rendered = rendered(2)
		in.JetStream = true
		in.Servers = fact.Known(tc.servers)
		in.Rendered.Servers[0].Config = []byte(text(tc.wanted))
		in.Supercluster.Name = "demo"
		in.Supercluster.UID = "uid"

		got := Decide(in).Blocker
		if got.Gate.Reason != tc.want {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
	}
}

func consenting(in Input, consent string) Input {
	in.Supercluster.Consent = consent
	return in
}

// neighbor returns a NatsCluster with JetStream. Without a leader, it has never been ready.
func neighbor(name, leader string, remotes ...string) *v1beta1.NatsCluster {
	cluster := core(name)
	for _, remote := range remotes {
		cluster.Spec.Gateway.Remotes = append(cluster.Spec.Gateway.Remotes, v1beta1.GatewayRemote{Name: remote})
	}
	cluster.Spec.JetStream = &v1beta1.JetStream{}
	cluster.Status.ObservedGeneration = 1
	cluster.Status.JetStream = &v1beta1.JetStreamStatus{MetaLeader: leader}
	cluster.Status.NeverReady = new(leader == "")
	return cluster
}

// core returns a NatsCluster without JetStream.
func core(name string) *v1beta1.NatsCluster {
	return &v1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1beta1.NatsClusterSpec{Gateway: &v1beta1.Gateway{}},
	}
}

// replying records the replies of members that have JetStream. Those named in established have a meta group.
func replying(in Input, members, established string) Input {
	in.Supercluster.Replies = map[string]links.Member{}
	for name := range strings.FieldsSeq(members) {
		in.Supercluster.Replies[name] = links.Member{JetStream: true, MetaGroup: name == established}
	}
	return in
}

func TestClusterWithoutJetStreamCannotBridgeMetaGroups(t *testing.T) {
	electing := neighbor("b", "b-1")
	electing.Status.JetStream = nil

	for name, tc := range map[string]struct {
		other   *v1beta1.NatsCluster
		consent string
		blocked bool
	}{
		"two leaders":     {other: neighbor("b", "b-1"), blocked: true},
		"leader unknown":  {other: electing, blocked: true},
		"with consent":    {other: electing, consent: "join:a,join:b", blocked: false},
		"the same leader": {other: neighbor("b", "a-1"), blocked: false},
		"one is new":      {other: neighbor("b", ""), blocked: false},
	} {
		in := consenting(beside(Input{}, neighbor("a", "a-1"), tc.other), tc.consent)
		in.Rendered = rendered(2)
		in.Servers = fact.Known(observe.Servers{})
		in.Rendered.Servers[0].Config = []byte(`{"cluster":{},"gateway":{"gateways":[{"name":"a"},{"name":"b"}]}}`)
		if got := Decide(in).Blocker; got.Blocks() != tc.blocked ||
			got.Blocks() && got.Gate.Reason != v1beta1.ReasonOwnMetaGroup {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func beside(in Input, neighbors ...*v1beta1.NatsCluster) Input {
	in.Supercluster.Neighbors = map[string]*v1beta1.NatsCluster{}
	for _, cluster := range neighbors {
		in.Supercluster.Neighbors[cluster.Name] = cluster
	}
	return in
}

func TestMemberStartsWithOneServer(t *testing.T) {
	ready := func(s *observe.Server) {
		s.Pod = &corev1.Pod{Status: corev1.PodStatus{
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
		}}
	}
	outdated := func(s *observe.Server) {
		s.StatefulSet.Spec.Template.Annotations = map[string]string{v1beta1.AnnotationConfigRevision: "old"}
	}

	probed := func(path string) observe.Servers {
		s := server(0, ready)
		probe := &corev1.Probe{}
		probe.HTTPGet = &corev1.HTTPGetAction{Path: path}
		s.StatefulSet.Spec.Template.Spec.Containers = []corev1.Container{{Name: observe.Container, StartupProbe: probe}}
		return observe.Servers{s}
	}

	const weak = "/healthz?js-enabled-only=true"
	alone := Input{MetaPeers: []string{"demo-0"}}
	joined := Input{MetaPeers: []string{"demo-0", "west-0"}}
	const rest = "demo-1 demo-2"
	fresh := Input{NeverReady: true}
	recreated := Input{NeverReady: true, Created: time.Unix(1, 0)}
	allNew := replying(fresh, "a south west", "")
	restored := neighbor("x", "")
	restored.Annotations = map[string]string{v1beta1.AnnotationAcceptMetaGroupChange: "join:demo"}

	first := func() observe.Servers { return observe.Servers{server(0)} }
	kept := func() observe.Servers {
		return append(first(), server(1, bare, withPVC(nil, pvcLive)), server(2, bare, withPVC(nil, pvcLive)))
	}

	for name, tc := range map[string]struct {
		in                 Input
		servers            observe.Servers
		remotes, connected string
		create, held       string
	}{
		"nothing exists":      {in: fresh, remotes: "west", create: "demo-0", held: "connected to west"},
		"gateway unreachable": {in: fresh, servers: first(), remotes: "west", held: "connected to west"},
		"one of two unreachable": {
			in:        fresh,
			servers:   first(),
			remotes:   "south west",
			connected: "south",
			held:      "connected to west",
		},
		"founder": {
			in:        allNew,
			servers:   first(),
			remotes:   "south west",
			connected: "south west",
			create:    rest,
		},
		"founder among neighbors": {
			in:        beside(fresh, neighbor("west", "")),
			servers:   first(),
			remotes:   "west",
			connected: "west",
			create:    rest,
		},
		"another member founds": {
			in:        allNew,
			servers:   first(),
			remotes:   "a west",
			connected: "a west",
			held:      "a founds",
		},
		"founder found by gossip": {in: allNew, servers: first(), remotes: "west", connected: "a west", held: "a founds"},
		"member does not reply": {
			in:        fresh,
			servers:   first(),
			remotes:   "west",
			connected: "west",
			held:      "cannot tell whether west",
		},
		"group without a leader": {
			in:        replying(fresh, "west", "west"),
			servers:   first(),
			remotes:   "west",
			connected: "west",
			held:      "group on west",
		},
		"neighbor has been ready": {
			in:        beside(fresh, neighbor("x", "x-0")),
			servers:   first(),
			remotes:   "x",
			connected: "x",
			held:      "group on x",
		},
		"neighbor on retained PVCs": {
			in:        beside(fresh, restored),
			servers:   first(),
			remotes:   "x",
			connected: "x",
			held:      "cannot tell whether x",
		},
		"gossip without JetStream": {
			in:        beside(fresh, core("a")),
			servers:   first(),
			remotes:   "a",
			connected: "a",
			held:      "a has no JetStream",
		},
		"remote of a remote": {
			in:        beside(fresh, neighbor("b", "", "far")),
			servers:   first(),
			remotes:   "b",
			connected: "b",
			held:      "connected to far",
		},
		"gossip seed alone": {in: fresh, servers: first(), held: "another member connects"},
		"gossip seed found": {in: allNew, servers: first(), connected: "west", create: rest},
		"joined, one member down": {
			in:        Input{},
			servers:   observe.Servers{server(0, ready)},
			remotes:   "a west",
			connected: "a",
			create:    rest,
		},
		"default startup probe":   {in: Input{}, servers: probed("/healthz"), remotes: "west", create: rest},
		"custom probe, no leader": {in: alone, servers: probed(weak), remotes: "west", held: "connected to west"},
		"custom probe, no answer": {in: Input{}, servers: probed(weak), remotes: "west", held: "connected to west"},
		"custom probe, joined":    {in: joined, servers: probed(weak), remotes: "west", create: rest},
		"PVCs of a failed attempt": {
			in:        allNew,
			servers:   kept(),
			remotes:   "a west",
			connected: "a west",
			held:      "a founds",
		},
		"retained PVCs": {in: recreated, servers: kept(), remotes: "a west", connected: "a west", create: rest},
		"retained PVCs, cut off": {
			in:        recreated,
			servers:   kept(),
			remotes:   "a west",
			connected: "a",
			held:      "connected to west",
		},
		"StatefulSets were deleted": {in: Input{}, servers: kept(), remotes: "west", create: rest},
		"PVCs were deleted too":     {in: Input{}, remotes: "west", create: "demo-0", held: "connected to west"},
		"consent":                   {in: consenting(fresh, "start:uid"), servers: first(), remotes: "west", create: rest},
		"consent for a predecessor": {
			in:      consenting(fresh, "start:old"),
			servers: first(),
			remotes: "west",
			held:    "change=start:uid",
		},
		"corrected certificate": {
			in:      fresh,
			servers: observe.Servers{server(0, outdated)},
			remotes: "west",
			create:  "again",
			held:    "connected to west",
		},
	} {
		var remotes []string
		for remote := range strings.FieldsSeq(tc.remotes) {
			remotes = append(remotes, fmt.Sprintf(`{"name":%q}`, remote))
		}
		text := `{"cluster":{},"jetstream":{},"gateway":{"gateways":[` + strings.Join(remotes, ",") + `]}}`
		for _, s := range tc.servers.Existing() {
			config(text)(&s)
		}
		in := tc.in
		in.Rendered = rendered(3)
		in.JetStream = true
		in.Servers = fact.Known(tc.servers)
		in.Rendered.Servers[0].Config = []byte(text)
		in.Supercluster.Name = "demo"
		in.Supercluster.UID = "uid"
		in.Supercluster.Connected = strings.Fields(tc.connected)
		plan := Decide(in)
		create := strings.Join(plan.Create, " ") + strings.Repeat("again", len(plan.Discard))

		if create != tc.create {
			t.Errorf("%s: create = %q, want %q", name, create, tc.create)
		}
		if plan.Held.Blocks() != (tc.held != "") {
			t.Errorf("%s: plan.Held.Blocks() = %t, want %t; plan = %+v", name, plan.Held.Blocks(), tc.held != "", plan)
		}
		if !strings.Contains(wait.Describe(plan.Held), tc.held) {
			t.Errorf("%s: wait.Describe(plan.Held) = %q, want it to contain %q", name, wait.Describe(plan.Held), tc.held)
		}
	}
}

func TestOnlyAConsentThatWasSetIsReportedAsIgnored(t *testing.T) {
	for value, want := range map[string]bool{"": false, "join:west": false, "yes": true} {
		if got := (Supercluster{Consent: value}).allow("join", "west").Ignored(); (got != "") != want {
			t.Errorf("%q: report = %q, want one: %t", value, got, want)
		}
	}
}
