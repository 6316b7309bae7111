package layout

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func siteRole(zone string) adminapi.Role {
	return adminapi.Role{Zone: zone, Tags: []string{v1beta2.TagClusterUID + zone}, Capacity: adminapi.Bytes(gib)}
}

func TestFirstLayoutOfAFederation(t *testing.T) {
	alsoStage := func(r adminapi.Role) func(*fixture) {
		return func(f *fixture) { f.layout.Staged = append(f.layout.Staged, adminapi.Assign(id(2), r)) }
	}
	for name, c := range map[string]struct {
		change func(*fixture)
		want   string
	}{
		"every site has staged": {change: func(*fixture) {}, want: "Apply"},
		"this site has not":     {change: func(f *fixture) { f.layout.Staged = f.layout.Staged[1:] }, want: "Stage"},
		"the other site has not": {
			change: func(f *fixture) { f.layout.Staged = f.layout.Staged[:1] },
			want:   GateStaged.Name,
		},
		"another site sorts first": {change: func(f *fixture) { f.Zone = "z" }, want: GateStaged.Name},
		"a site is unreachable":    {change: func(f *fixture) { f.SiteProblem = "timeout" }, want: GateSites.Name},
		"read-only":                {change: func(f *fixture) { f.ReadOnly = true }, want: GateWritable.Name},
		"role of an unlisted site": {change: alsoStage(siteRole("c")), want: GateStaged.Name},
		"role staged by hand":      {change: alsoStage(role("b", gib)), want: GateStaged.Name},
		"disconnected remote node": {change: alsoStage(siteRole("b")), want: GateConnected.Name},
		"obsolete local role":      {change: alsoStage(siteRole("a")), want: "Withdraw"},
	} {
		t.Run(name, func(t *testing.T) {
			f := fresh(1)
			f.Factor = 2
			f.Zone = "a"
			f.RemoteZones = []string{"b"}
			f.OwnerTags = siteRole("a").Tags
			f.node(0).Role = siteRole("a")
			f.layout.Staged = append(assigned(f, 0).Roles, adminapi.Assign(id(1), siteRole("b")))
			f.own["g-storage-0"] = func(v *View) {
				v.Status.Nodes = append(v.Status.Nodes, adminapi.NodeStatus{ID: id(1), Up: true})
			}
			c.change(f)
			plan := Decide(f.input())
			got := wait.Names(plan.Gates)
			if plan.Action != nil {
				got = append(got, string(plan.Action.Kind))
			}

			if !slices.Equal(got, []string{c.want}) {
				t.Errorf("got %v, want %s: %v", got, c.want, plan.Gates)
			}
		})
	}
}

func TestSiteProblem(t *testing.T) {
	// Each node stores all 256 partitions, so the number of nodes is also the replication factor.
	type siteLayout struct {
		version uint64
		nodes   []int
	}
	reporting := func(layout siteLayout) fact.Fact[observe.Process] {
		process := observe.Process{ID: id(0), Layout: adminapi.Layout{Version: layout.version}}
		for _, i := range layout.nodes {
			process.Layout.Roles = append(process.Layout.Roles,
				adminapi.NodeRole{ID: id(i), Role: siteRole("a"), StoredPartitions: fact.Known(uint64(256))})
		}
		return fact.Known(process)
	}
	local := siteLayout{version: 4, nodes: []int{0, 1}}

	for name, c := range map[string]struct {
		view fact.Fact[observe.Process]
		want string
	}{
		"same layout":     {view: reporting(local), want: ""},
		"not joined yet":  {view: reporting(siteLayout{}), want: ""},
		"unreachable":     {view: fact.Unknown[observe.Process]("timeout"), want: "timeout"},
		"newer version":   {view: reporting(siteLayout{version: 5, nodes: []int{0, 1}}), want: "reports layout version 5"},
		"diverged":        {view: reporting(siteLayout{version: 4, nodes: []int{0, 2}}), want: "different roles"},
		"another cluster": {view: reporting(siteLayout{version: 4, nodes: []int{2, 3}}), want: "separate Garage cluster"},
		"another factor": {
			view: reporting(siteLayout{version: 4, nodes: []int{0}}),
			want: "replication factor is 1",
		},
	} {
		got := SiteProblem(observe.Snapshot{
			Cluster: &v1beta2.GarageCluster{Spec: v1beta2.GarageClusterSpec{Replication: v1beta2.ReplicationSpec{Factor: 2}}},
			Nodes: observe.Nodes{{GarageNode: &v1beta1.GarageNode{
				ObjectMeta: metav1.ObjectMeta{Name: "n"}, Status: v1beta1.GarageNodeStatus{NodeID: string(id(0))},
			}}},
			Processes: observe.Processes{"n": reporting(local)},
			Sites:     []observe.Site{{Name: "site b", View: c.view}},
		})
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// fixedLayout only reports a layout. Any other call panics.
type fixedLayout struct {
	API
	at adminapi.Layout
}

func (f fixedLayout) GetClusterLayout(context.Context) (adminapi.Layout, error) { return f.at, nil }

func TestChangeIsNotAppliedUntilEverySiteShowsIt(t *testing.T) {
	both := assigned(fresh(2), 0, 1).Roles
	action := Action{Kind: Apply, Version: 5, Change: adminapi.LayoutChange{Roles: both[:1]}}
	agrees := fixedLayout{at: adminapi.Layout{Version: 4, Staged: both[:1]}}
	for name, remote := range map[string]adminapi.Layout{
		"not propagated": {Version: 4},
		"its own change": {Version: 4, Staged: both[1:]},
		"both changes":   {Version: 4, Staged: both},
		"newer version":  {Version: 5, Staged: both[:1]},
	} {
		if err := apply(t.Context(), agrees, action, []API{agrees, fixedLayout{at: remote}}); !errors.Is(err,
			errLayoutChanged) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
