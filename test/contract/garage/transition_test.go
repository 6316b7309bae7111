//go:build integration

package garage

import (
	"maps"
	"slices"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// transitionRows covers layout changes while nodes are partitioned or dead.
func transitionRows() []group {
	return []group{
		{name: "staging and Apply at the same time", setup: setup{nodes: 3, laidOut: true}, rows: []row{
			{
				name: "an Apply discards changes staged on a partitioned node", calls: "ApplyClusterLayout",
				pitfalls: []int{6, 8}, run: stagingIsLost,
			},
		}},
		{name: "two Applies of one version", setup: setup{nodes: 3, laidOut: true}, rows: []row{
			{name: "both succeed, and the nodes never agree again", pitfalls: []int{7}, run: twoApplies},
		}},
		{name: "a gateway", setup: setup{nodes: 4, laidOut: true}, rows: []row{
			{name: "a storage node that becomes a gateway counts, and stores nothing", run: becomesGateway},
			{name: "a dead gateway blocks layout changes", pitfalls: []int{20}, run: deadGateway},
		}},
		{name: "a dead node", setup: setup{nodes: 4, laidOut: true}, rows: []row{
			{name: "versions pile up, more than five of them", run: versionsPileUp},
			{
				name:  "skipping a dead node of the current layout is not enough",
				calls: "ClusterLayoutSkipDeadNodes", pitfalls: []int{4}, run: skippingIsNotEnough,
			},
			{
				name: "old versions retire once the unsynced node is removed and skipped", pitfalls: []int{3},
				run: retiredWithoutSync,
			},
			{name: "allowMissingData marks live nodes as synced", pitfalls: []int{4}, run: missingData},
		}},
		{name: "more than five versions", setup: setup{nodes: 3, factor: 1, laidOut: true}, rows: []row{
			{name: "history forgets all but five", pitfalls: []int{8}, run: fiveVersions},
		}},
	}
}

// isolate partitions node i and waits until all nodes have detected it.
func (l fixture) isolate(i int) {
	l.Helper()
	l.cut(i)
	l.each("the node is cut off", l.all(), func(j int) bool {
		up := l.up(j)
		return !slices.ContainsFunc(l.all(), func(k int) bool { return j != k && (j == i || k == i) && up[l.node(k)] })
	})
}

// rejoin ends the partition and reconnects node i.
func (l fixture) rejoin(i int) {
	l.Helper()
	l.heal(i)

	for j := range l.nodes {
		if j == i {
			continue
		}
		for from, to := range map[int]int{i: j, j: i} {
			result := must.Return(l.client(from).ConnectClusterNodes(l.Context(), l.id(to)+"@"+l.rpc(to)))(l)
			if !result[0].Connected {
				l.Errorf("%d to %d: %+v", from, to, result[0])
			}
		}
	}

	l.connected()
}

func stagingIsLost(l fixture) {
	l.isolate(2)
	result := must.Return(l.client(0).ConnectClusterNodes(l.Context(), l.id(2)+"@"+l.rpc(2)))(l)
	if result[0].Connected || result[0].Problem == "" {
		l.Errorf("a node that is cut off: %+v", result[0])
	}

	ours := storage("z")
	theirs := storage("z")
	ours.Tags = []string{"ours"}
	theirs.Tags = []string{"theirs"}
	l.stage(2, adminapi.Assign(l.node(1), theirs))
	l.stage(0, adminapi.Assign(l.node(0), ours))

	version := l.apply(0).Layout.Version
	if got := l.layout(2); got.Version != version-1 || len(got.Staged) != 1 {
		l.Errorf("the node that is cut off has %+v", got)
	}
	history := l.history(0)
	if history.Settled() {
		l.Errorf("history.Settled() = true, want false; history = %+v", history)
	}
	if history.MinAck != version-1 {
		l.Errorf("history.MinAck = %v, want %v", history.MinAck, version-1)
	}

	l.rejoin(2)
	l.agreed(version, l.all()...)

	for i := range l.nodes {
		for _, role := range l.layout(i).Roles {
			if slices.Equal(role.Tags, theirs.Tags) {
				l.Errorf("node %d has the change: %+v", i, role)
			}
		}
	}

	l.settled(l.all()...)
}

func twoApplies(l fixture) {
	l.isolate(2)
	roles := map[int]adminapi.Role{0: storage("z"), 2: storage("z")}
	for i, role := range roles {
		role.Tags = []string{l.id(i)[:8]}
		l.stage(i, adminapi.Assign(l.node(1), role))
		if version := l.apply(i).Layout.Version; version != 2 {
			l.Errorf("node %d makes version %d", i, version)
		}
	}

	l.rejoin(2)
	tags := func(i int) []string {
		for _, role := range l.layout(i).Roles {
			if role.ID == l.node(1) {
				return role.Tags
			}
		}
		return nil
	}

	l.agreed(2, l.all()...) // on the number
	l.always(2*time.Second, "each side keeps its own layout", func() bool {
		return slices.Equal(tags(0), []string{l.id(0)[:8]}) && slices.Equal(tags(1), tags(0)) &&
			slices.Equal(tags(2), []string{l.id(2)[:8]})
	})
}

func becomesGateway(l fixture) {
	l.stage(0, adminapi.Assign(l.node(3), adminapi.Role{Zone: "z", Capacity: adminapi.Gateway()}))
	applied := l.apply(0)
	if moved, known := applied.MovedPartitions.Get(); known == l.before(before24) || known && moved == 0 {
		l.Errorf("%d partitions move, known: %t", moved, known)
	}

	for _, role := range applied.Layout.Roles {
		stored, _ := role.StoredPartitions.Get()
		if _, stores := role.Capacity.Storage(); stores != (role.ID != l.node(3)) || stores != (stored > 0) {
			l.Errorf("%+v", role)
		}
	}

	l.agreed(2, l.all()...)
	l.settled(l.all()...)
	current := l.history(0).Versions[0]
	if current.StorageNodes != 3 {
		l.Errorf("current.StorageNodes = %v, want 3", current.StorageNodes)
	}
	if current.GatewayNodes != 1 {
		l.Errorf("current.GatewayNodes = %v, want 1", current.GatewayNodes)
	}
	node, _ := l.seen(1, l.node(3))
	if node.Draining {
		l.Error("node.Draining = true, want false")
	}
	if node.Role == nil {
		l.Fatal("node.Role = nil, want a value")
	}
	if !node.Role.Equal(adminapi.Role{Zone: "z", Capacity: adminapi.Gateway()}) {
		l.Errorf(`node.Role = %+v, want adminapi.Role{Zone: "z", Capacity: adminapi.Gateway()}`, node.Role)
	}
}

func deadGateway(l fixture) {
	must.Succeed(l, l.kill(3))
	l.eventually("the death is noticed", func() bool { return !l.sees(0, l.node(3)) })
	health := l.health(0)
	if health.Status != adminapi.Healthy {
		l.Errorf("health.Status = %q, want %q", health.Status, adminapi.Healthy)
	}
	if health.ConnectedNodes != 3 {
		l.Errorf("health.ConnectedNodes = %v, want 3", health.ConnectedNodes)
	}

	version := l.apply(0).Layout.Version
	l.agreed(version, 0, 1, 2)
	l.always(3*time.Second, "the change is blocked", func() bool {
		history := l.history(0)
		return history.MinAck == version-1 && history.Trackers[l.node(3)].Ack == version-1
	})
	l.startAgain(3)
	l.settled(0, 1, 2, 3)
}

// versionsPileUp applies six versions while a node with a role is dead.
func versionsPileUp(l fixture) {
	must.Succeed(l, l.kill(3))
	l.each("the death is noticed", []int{0, 1, 2}, func(i int) bool { return !l.sees(i, l.node(3)) })
	for range 6 {
		l.apply(0)
	}
	l.agreed(7, 0, 1, 2)
	history := l.history(0)
	var want []adminapi.LayoutVersion
	for version := uint64(7); version >= 1; version-- {
		want = append(want, adminapi.LayoutVersion{Version: version, Status: adminapi.Draining, StorageNodes: 4})
	}

	want[0].Status = adminapi.Current
	if diff := cmp.Diff(want, history.Versions); diff != "" || history.MinAck != 1 {
		l.Errorf("acknowledged %d\n%s", history.MinAck, diff)
	}
}

func skippingIsNotEnough(l fixture) {
	_, err := l.client(0).ClusterLayoutSkipDeadNodes(l.Context(), adminapi.SkipDeadNodes{Version: 8})
	l.expectRefusal(err, "Invalid version")

	_, err = l.client(0).ClusterLayoutSkipDeadNodes(l.Context(), adminapi.SkipDeadNodes{Version: 1})
	l.expectRefusal(err, "Invalid version")

	skipped := must.Return(l.client(0).ClusterLayoutSkipDeadNodes(l.Context(),
		adminapi.SkipDeadNodes{Version: 7}))(l)
	want := adminapi.SkippedNodes{Ack: []adminapi.NodeID{l.node(3)}}
	if diff := cmp.Diff(want, skipped, cmpopts.EquateEmpty()); diff != "" {
		l.Error(diff)
	}
	l.eventually("the live nodes have synced", func() bool {
		history := l.history(0)
		return history.MinAck == 7 && history.Trackers[l.node(0)] == adminapi.Tracker{Ack: 7, Sync: 7, SyncAck: 7}
	})

	l.always(2*time.Second, "the old versions stay", func() bool {
		history := l.history(0)
		return !history.Settled() && history.Trackers[l.node(3)] == adminapi.Tracker{Ack: 7, Sync: 1, SyncAck: 1}
	})
}

func retiredWithoutSync(l fixture) {
	l.stage(0, adminapi.Remove(l.node(3)))
	l.apply(0)
	l.agreed(8, 0, 1, 2)
	node, _ := l.seen(0, l.node(3))
	if !node.Draining {
		l.Error("node.Draining = false, want true")
	}
	if node.Role != nil {
		l.Errorf("node.Role = %+v, want nil", node.Role)
	}
	health := l.health(0)
	if health.Status != adminapi.Degraded {
		l.Errorf("health.Status = %q, want %q", health.Status, adminapi.Degraded)
	}
	if health.StorageNodes != 4 {
		l.Errorf("health.StorageNodes = %v, want 4", health.StorageNodes)
	}
	if health.StorageNodesUp != 3 {
		l.Errorf("health.StorageNodesUp = %v, want 3", health.StorageNodesUp)
	}

	skipped := must.Return(l.client(0).ClusterLayoutSkipDeadNodes(l.Context(),
		adminapi.SkipDeadNodes{Version: 8}))(l)
	if !slices.Equal(skipped.Ack, []adminapi.NodeID{l.node(3)}) {
		l.Errorf("skipped.Ack = %q, want []adminapi.NodeID{l.node(3)}", skipped.Ack)
	}

	l.settled(0, 1, 2)
	switch health := l.health(0); {
	case health.Status != adminapi.Healthy:
		l.Errorf("health.Status = %q, want %q", health.Status, adminapi.Healthy)
	case health.StorageNodes != 3:
		l.Errorf("health.StorageNodes = %v, want 3", health.StorageNodes)
	}

	l.startAgain(3)
	l.agreed(8, l.all()...)
	l.settled(l.all()...)
}

// missingData kills a node with a role, then skips it with allowMissingData.
func missingData(l fixture) {
	l.stage(0, adminapi.Assign(l.node(3), storage("z")))
	l.apply(0)
	l.agreed(9, l.all()...)
	l.settled(l.all()...)

	must.Succeed(l, l.kill(3))
	l.eventually("the death is noticed", func() bool { return !l.sees(0, l.node(3)) })

	l.apply(0)
	l.agreed(10, 0, 1, 2)
	skipped := must.Return(l.client(0).ClusterLayoutSkipDeadNodes(l.Context(),
		adminapi.SkipDeadNodes{Version: 10, AllowMissingData: true}))(l)
	synced := map[adminapi.NodeID]bool{}
	for _, node := range skipped.Sync {
		synced[node] = true
	}

	if want := map[adminapi.NodeID]bool{
		l.node(0): true, l.node(1): true, l.node(2): true, l.node(3): true,
	}; !maps.Equal(want, synced) {
		l.Errorf("synced = %+v, want %+v; skipped = %+v", synced, want, skipped)
	}
}

func fiveVersions(l fixture) {
	l.stage(0, adminapi.Remove(l.node(2)))
	for version := uint64(2); version <= 8; version++ {
		l.apply(0)
		l.agreed(version, l.all()...)
		l.settled(l.all()...)
	}

	var got []uint64
	for _, version := range l.history(0).Versions {
		got = append(got, version.Version)
		if (version.Status == adminapi.Historical) != (version.Version < 8) {
			l.Errorf("version.Status = %q, want %q: %t", version.Status, adminapi.Historical, version.Version < 8)
		}
		if version.StorageNodes != 2 {
			l.Errorf("version.StorageNodes = %v, want 2", version.StorageNodes)
		}
	}

	if diff := cmp.Diff([]uint64{8, 7, 6, 5, 4, 3}, got); diff != "" {
		l.Error(diff) // without version 1, the last in which node 2 stored anything
	}
}
