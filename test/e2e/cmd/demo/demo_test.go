//go:build linux

package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

func TestStepsLastUntilTheNextBegins(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	journal := func(current string) *v1beta1.NatsCluster {
		c := &v1beta1.NatsCluster{}
		if current != "" {
			c.Status.Rollout = &v1beta1.RolloutStatus{Current: current}
		}
		return c
	}

	var restarts steps
	for i, current := range []string{"", "demo-2", "demo-2", "demo-0", "", ""} {
		restarts = restarts.observe(journal(current), at(10*i))
	}
	if len(restarts) != 2 {
		t.Fatalf("len(restarts) = %v, want 2: %+v", len(restarts), restarts)
	}
	if restarts[0].server != "demo-2" {
		t.Fatalf(`restarts[0].server = %q, want "demo-2"`, restarts[0].server)
	}
	if restarts[1].server != "demo-0" {
		t.Fatalf(`restarts[1].server = %q, want "demo-0"`, restarts[1].server)
	}

	if a, b := restarts[0].duration(at(99)), restarts[1].duration(at(99)); a != 20*time.Second || b != 10*time.Second {
		t.Errorf("they lasted %s and %s, want 20 s and 10 s", a, b)
	}
}

func TestNATSView(t *testing.T) {
	c := &v1beta1.NatsCluster{}
	c.Status.Rollout = &v1beta1.RolloutStatus{Current: "demo-1", Pending: []string{"demo-0"}}
	c.Status.Servers = []v1beta1.ServerStatus{
		{Name: "demo-0", Ready: new(true)}, {Name: "demo-1", Ready: new(false)}, {Name: "demo-2", Ready: new(true)},
		{Name: "demo-3", Ready: new(false)},
	}

	got := frame(c, steps{{server: "demo-1", begin: time.Unix(3, 0)}}, time.Unix(10, 0))
	for i, want := range []row{
		{"demo-0", "pending"}, {"demo-1", "restarting", "", "", "7 s"}, {"demo-2", "done"}, {"demo-3", "not ready"},
	} {
		if got.rows[i] != want {
			t.Errorf("row %d: %v, want %v", i, got.rows[i], want)
		}
	}

	c.Status.Conditions = []metav1.Condition{
		{Type: v1beta1.ConditionProgressing, Reason: v1beta1.ReasonUpToDate, Message: "m"},
	}

	for generation, want := range map[int64]string{0: "UpToDate: m", 1: "waiting for the operator"} {
		c.Generation = generation
		if got := frame(c, nil, time.Unix(10, 0)).message; got != want {
			t.Errorf("generation %d: %s, want %s", generation, got, want)
		}
	}
}

func TestOutageStartsMidRollout(t *testing.T) {
	lost := &outage{candidates: map[string]string{"demo-0": "node-2", "demo-1": "node-0"}}
	for _, tc := range []struct {
		updated []string
		current string
		want    bool
	}{
		{updated: nil, current: "demo-1", want: false},                // not during the first restart
		{updated: []string{"demo-1"}, current: "demo-2", want: false}, // the ledger runs on this node
		{updated: []string{"demo-1", "demo-2"}, current: "demo-0", want: true},
	} {
		if got := lost.selectTarget(&v1beta1.RolloutStatus{Updated: tc.updated, Current: tc.current}); got != tc.want {
			t.Errorf("%s after %v: %v, want %v", tc.current, tc.updated, got, tc.want)
		}
	}

	if lost.server != "demo-0" {
		t.Errorf(`lost.server = %q, want "demo-0"`, lost.server)
	}
	if lost.node != "node-2" {
		t.Errorf(`lost.node = %q, want "node-2"`, lost.node)
	}
	if lost.String() != "node-2, which runs demo-0, is powered off" {
		t.Errorf("lost = %q, want %q", lost.String(), "node-2, which runs demo-0, is powered off")
	}

	for current, want := range map[string]bool{"demo-0": true, "demo-1": false} {
		if got := lost.blocks(&v1beta1.RolloutStatus{Current: current}); got != want {
			t.Errorf("blocked with current server %s: %v, want %v", current, got, want)
		}
	}
	if lost.blocks(nil) {
		t.Error("a finished rollout counts as blocked")
	}
}

func TestNATSReport(t *testing.T) {
	process := func(id string, at int64) map[string]server {
		return map[string]server{"demo-0": {pod: id, created: time.Unix(at, 0), version: "2.15.4"}}
	}
	over := &outage{server: "demo-0", node: "node-1", begin: time.Unix(1, 0), end: time.Unix(61, 0)}
	good := ledger.Report{OK: true, Changes: []ledger.Change{{Name: "memory", Acknowledged: minimum}}}

	few := ledger.Report{OK: true, Changes: []ledger.Change{{Name: "memory", Acknowledged: minimum - 1}}}
	bad := ledger.Report{Reasons: []string{"1 lost"}, Changes: good.Changes}
	change := func(before, after map[string]server) *natsChange {
		return &natsChange{name: "memory", version: "2.15.4", before: before, after: after}
	}
	moved := change(process("a", 1), process("b", 2))

	cases := map[string]struct {
		report  ledger.Report
		changes []*natsChange
		want    string
	}{
		"good": {report: good, changes: []*natsChange{moved}, want: ""},
		"a node was lost": {
			report:  good,
			changes: []*natsChange{{name: "memory", version: "2.15.4", before: moved.before, after: moved.after, lost: over}},
			want:    "",
		},
		"no node was lost": {
			report: good,
			changes: []*natsChange{
				{name: "memory", version: "2.15.4", before: moved.before, after: moved.after, lost: &outage{}},
			},
			want: "no node was lost",
		},
		"the same process": {
			report:  good,
			changes: []*natsChange{change(process("a", 1), process("a", 1))},
			want:    "demo-0 was not restarted",
		},
		"a server is gone": {
			report:  good,
			changes: []*natsChange{change(process("a", 1), nil)},
			want:    "demo-0 was not restarted",
		},
		"another version": {
			report:  good,
			changes: []*natsChange{{name: "memory", version: "2.15.2", before: moved.before, after: moved.after}},
			want:    "demo-0 runs 2.15.4, want 2.15.2",
		},
		"the second failed": {
			report:  ledger.Report{OK: true, Changes: append(good.Changes, good.Changes...)},
			changes: []*natsChange{moved, change(process("a", 1), nil)},
			want:    "demo-0 was not restarted",
		},
		"lost":      {report: bad, changes: []*natsChange{moved}, want: "1 lost"},
		"too few":   {report: few, changes: []*natsChange{moved}, want: "fewer than the 1000"},
		"no change": {report: ledger.Report{OK: true}, changes: []*natsChange{moved}, want: "0 changes were marked"},
	}

	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			err := reportNATS(&out, tc.report, tc.changes)
			if succeeded := err == nil; succeeded != (tc.want == "") {
				t.Errorf("err = %v, want success: %t", err, tc.want == "")
			}
			if err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("err = %q, want it to contain %q", err, tc.want)
			}
			if lost := tc.changes[0].lost; lost == over &&
				!strings.Contains(out.String(), "node-1, which runs demo-0, was powered off for 60 s") {
				t.Errorf("the table does not mention the outage:\n%s", out.String())
			}
		})
	}
}

func TestGarageReport(t *testing.T) {
	node := func(identity, pod string, partitions int32) garagev1beta1.GarageNode {
		n := garagev1beta1.GarageNode{}
		n.Status.NodeID = identity
		n.Status.ObservedPodUID = types.UID(pod)
		n.Status.Partitions = &partitions
		n.Status.Version = "cargo:2.5.0"
		return n
	}

	nodes := func(all ...garagev1beta1.GarageNode) map[string]garagev1beta1.GarageNode {
		found := map[string]garagev1beta1.GarageNode{}
		for i, n := range all {
			n.Spec.KubernetesNodeName = fmt.Sprint("node-", i)
			found[fmt.Sprintf("garage-storage-%d", i)] = n
		}
		return found
	}

	a := node("aa", "1", 256)
	b := node("bb", "2", 128)

	good := ledger.Report{OK: true, Unit: "writes", Changes: []ledger.Change{{Acknowledged: minimumWrites}}}
	few := ledger.Report{OK: true, Unit: "writes", Changes: []ledger.Change{{Acknowledged: minimumWrites - 1}}}
	joins := func(before, after map[string]garagev1beta1.GarageNode) *garageChange {
		return &garageChange{name: "c", joins: "node-1", before: before, after: after}
	}
	rolls := func(after garagev1beta1.GarageNode) *garageChange {
		return &garageChange{name: "c", restarted: true, before: nodes(a), after: nodes(after)}
	}

	cases := map[string]struct {
		report ledger.Report
		seen   *garageChange
		want   string
	}{
		"good": {report: good, seen: joins(nodes(a), nodes(a, b)), want: ""},
		"another identity": {
			report: good,
			seen:   joins(nodes(a), nodes(node("cc", "1", 256), b)),
			want:   "c: garage-storage-0 changed its node ID",
		},
		"another Pod": {
			report: good,
			seen:   joins(nodes(a), nodes(node("aa", "3", 256), b)),
			want:   "c: garage-storage-0 was restarted unexpectedly",
		},
		"no partitions": {
			report: good,
			seen:   joins(nodes(a), nodes(a, node("bb", "2", 0))),
			want:   "c: garage-storage-1 stores no partitions",
		},
		"no node added": {report: good, seen: joins(nodes(a), nodes(a)), want: "c: 1 nodes became 1"},
		"one is gone": {
			report: good,
			seen:   &garageChange{name: "c", before: nodes(a, b), after: nodes(a)},
			want:   "c: 2 nodes became 1",
		},
		"renewed":       {report: good, seen: rolls(node("aa", "3", 256)), want: ""},
		"not restarted": {report: good, seen: rolls(a), want: "c: garage-storage-0 was not restarted"},
		"another Node joined": {
			report: good,
			seen:   &garageChange{name: "c", joins: "node-3", before: nodes(a), after: nodes(a, b)},
			want:   "c: node-3 has no member",
		},
		"drained": {report: good, seen: &garageChange{name: "c", leaves: "node-1", before: nodes(a, b), after: nodes(a)}},
		"another Node was drained": {
			report: good,
			seen:   &garageChange{name: "c", leaves: "node-0", before: nodes(a, b), after: nodes(a)},
			want:   "c: node-0 still has a member",
		},
		"lost": {
			report: ledger.Report{Reasons: []string{"1 lost"}, Changes: good.Changes},
			seen:   joins(nodes(a), nodes(a, b)),
			want:   "1 lost",
		},
		"too few": {report: few, seen: joins(nodes(a), nodes(a, b)), want: "99 writes were acknowledged"},
	}

	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			err := reportGarage(&out, tc.report, []*garageChange{tc.seen})
			if succeeded := err == nil; succeeded != (tc.want == "") {
				t.Errorf("err = %v, want success: %t", err, tc.want == "")
			}
			if err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("err = %q, want it to contain %q", err, tc.want)
			}
			if !strings.Contains(out.String(), "garage-storage-0") {
				t.Errorf("no table:\n%s", out.String())
			}
		})
	}
}

func TestGarageView(t *testing.T) {
	cluster := &v1beta2.GarageCluster{}
	node := garagev1beta1.GarageNode{}
	node.Status.NodeID = "0123456789abcdef"
	node.Status.Version = "cargo:2.5.0"
	node.Status.Partitions = new(int32(256))
	node.Status.Conditions = []metav1.Condition{
		{Type: garagev1beta1.ConditionReady, Reason: garagev1beta1.ReasonNodeReady},
	}

	got := frameGarage(cluster, map[string]garagev1beta1.GarageNode{"b": {}, "a": node}, time.Now())
	if want := []row{
		{"a", "NodeReady", "2.5.0", "0123456789", "256"}, {"b", "starting", "-", "", "-"},
	}; !slices.Equal(got.rows, want) {
		t.Errorf("%v, want %v", got.rows, want)
	}

	condition := func(kind, reason string) metav1.Condition {
		return metav1.Condition{Type: kind, Reason: reason, Message: "m"}
	}

	ready := condition(v1beta2.ConditionReady, v1beta2.ReasonClusterReady)
	idle := condition(v1beta2.ConditionStorageDrainReady, v1beta2.ReasonIdle)
	drains := condition(v1beta2.ConditionStorageDrainReady, v1beta2.ReasonDraining)
	rolls := condition(v1beta2.ConditionStorageRolloutReady, v1beta2.ReasonWaiting)

	for _, c := range []struct {
		generation int64
		reported   []metav1.Condition
		want       string
	}{
		{generation: 0, reported: []metav1.Condition{idle, ready}, want: "ClusterReady: m"},
		{generation: 0, reported: []metav1.Condition{ready, drains}, want: "Draining: m"},
		{generation: 0, reported: []metav1.Condition{ready, idle, rolls}, want: "Waiting: m"},
		{generation: 1, reported: []metav1.Condition{ready, drains}, want: "waiting for the operator"},
	} {
		cluster.Generation = c.generation
		cluster.Status.Conditions = c.reported
		if got := frameGarage(cluster, nil, time.Now()).message; got != c.want {
			t.Errorf("generation %d, %v: %s, want %s", c.generation, c.reported, got, c.want)
		}
	}
}

func TestHeadlineDropsDetailsAndAdvice(t *testing.T) {
	for message, want := range map[string]string{
		"restarting demo-2 (1 of 3); waiting for Ready. No action is needed": "restarting demo-2 (1 of 3)",
		"from v2.4.1 to v2.5.0. The rollout waits for this node: a; b":       "from v2.4.1 to v2.5.0",
		"0 of 3 nodes are ready.": "0 of 3 nodes are ready",
	} {
		if got := (view{message: message}).headline(); got != want {
			t.Errorf("headline of %q is %q, want %q", message, got, want)
		}
	}
}
