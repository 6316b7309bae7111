//go:build integration

package garage

import (
	"errors"
	"maps"
	"net/http"
	"strings"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

var (
	before21 = adminapi.Version{Major: 2, Minor: 1}
	before23 = adminapi.Version{Major: 2, Minor: 3}
	before24 = adminapi.Version{Major: 2, Minor: 4}
)

// before reports whether the cluster's Garage version is older than v.
func (l fixture) before(v adminapi.Version) bool { return l.version.Compare(v) < 0 }

// freshRows uses four nodes with replication factor 3 and no layout.
func freshRows() []group {
	return []group{{name: "before the first layout", setup: setup{nodes: 4}, rows: []row{
		{
			name: "a node reports its own ID and version", calls: "GetNodeInfo", pitfalls: []int{26},
			run: nodesAnswerForThemselves,
		},
		{name: "since 2.4 a node reports its address and disk space", calls: "GetNodeInfo", run: extendedNodeInfo},
		{name: "every version reports its counts", calls: "GetNodeStatistics", run: countsOfEmptyNode},
		{name: "the nodes know each other", calls: "GetClusterStatus", run: nodesKnowEachOther},
		{
			name: "health without a layout depends on the version", calls: "GetClusterHealth",
			pitfalls: []int{17, 18}, run: healthWithoutLayout,
		},
		{
			name: "layout 0 is empty and settled", calls: "GetClusterLayout GetClusterLayoutHistory",
			pitfalls: []int{19}, run: layoutZero,
		},
		{name: "wrong tokens and tokens with a dot are denied", run: otherTokens},
		{name: "other paths and methods are bad requests", run: otherRequests},
		{
			name:  "too few nodes are refused with 500, and by a preview with 200",
			calls: "PreviewClusterLayoutChanges ApplyClusterLayout", pitfalls: []int{21}, run: tooFewNodes,
		},
		{
			name: "staged changes of several writers add up", calls: "UpdateClusterLayout", pitfalls: []int{6},
			run: stagingAddsUp,
		},
		{
			name: "reverting drops what others staged", calls: "RevertClusterLayout", pitfalls: []int{9}, run: revertingIsGlobal,
		},
		{name: "a role without a capacity is a gateway", pitfalls: []int{1}, run: roleWithoutCapacity},
		{name: "a role for an unknown node is accepted", run: roleForUnknownNode},
		{name: "bad changes are bad requests, and stage nothing", run: badChanges},
		{name: "removing a missing role stays staged before 2.4", run: phantomRemoval},
		{name: "too few zones are refused", run: tooFewZones},
		{name: "a gateway's zone counts for the maximum", pitfalls: []int{20}, run: gatewayZoneCounts},
		{
			name: "a preview computes what Apply makes, and changes nothing", calls: "PreviewClusterLayoutChanges",
			run: previewThenApply,
		},
		{name: "every node reports healthy after the first layout", calls: "GetClusterHealth", run: healthy},
		{name: "while the status stays the same, so do the other replies", run: statusStandsForOtherReplies},
	}}}
}

func nodesAnswerForThemselves(l fixture) {
	for i := range l.nodes {
		answer := must.Return(l.client(i).GetNodeInfo(l.Context()))(l)
		if answer.Node != l.node(i) {
			l.Errorf("node %d reports ID %s, want %s", i, answer.Node, l.node(i))
		}

		info := answer.Value
		if version, known := info.Version.Get(); !known || version != l.version {
			l.Errorf("version %v of %q, want %s", version, info.GarageVersion, l.version)
		}
		if !strings.HasPrefix(info.DBEngine, "LMDB") {
			l.Errorf("engine %q, want LMDB", info.DBEngine)
		}
		if _, known := info.Hostname.Get(); known == l.before(before23) {
			l.Errorf("hostname is known: %t", known)
		}
	}
}

func extendedNodeInfo(l fixture) {
	info := must.Return(l.client(1).GetNodeInfo(l.Context()))(l).Value
	addr, hasAddr := info.Addr.Get()
	draining, hasDraining := info.Draining.Get()
	data, hasData := info.Data.Get()

	metadata, hasMetadata := info.Metadata.Get()
	for _, known := range []bool{hasAddr, hasDraining, hasData, hasMetadata} {
		if known == l.before(before24) {
			l.Errorf("addr is known: %t, draining: %t, space: %t, %t", hasAddr, hasDraining, hasData, hasMetadata)
		}
	}
	if hasAddr && (addr != l.rpc(1) || draining || data.Total == 0 || metadata.Total == 0) {
		l.Errorf("%+v, want it at %s", info, l.rpc(1))
	}
}

func countsOfEmptyNode(l fixture) {
	value := must.Return(l.client(0).GetNodeStatistics(l.Context()))(l).Value
	tables, known := value.Tables.Get()
	blocks, alsoKnown := value.Blocks.Get()
	if !known || !alsoKnown {
		l.Fatalf("tables are known: %t, blocks: %t", known, alsoKnown)
	}
	if blocks != (adminapi.BlockStatistics{}) {
		l.Errorf("an empty node has %+v", blocks)
	}
	for _, name := range []string{"object", "version", "block_ref"} {
		if table, there := tables[name]; !there || table.Items != 0 {
			l.Errorf("an empty node has in table %s: %+v", name, table)
		}
	}
}

func nodesKnowEachOther(l fixture) {
	status := must.Return(l.client(1).GetClusterStatus(l.Context()))(l)
	if status.LayoutVersion != 0 || len(status.Nodes) != l.nodes {
		l.Errorf("layout %d and %d nodes", status.LayoutVersion, len(status.Nodes))
	}

	for i := range l.nodes {
		node, known := l.seen(1, l.node(i))
		addr, _ := node.Addr.Get()
		if !known {
			l.Errorf("node %d: known = false, want true", i)
			continue
		}
		if !node.Up {
			l.Errorf("node %d: node.Up = false, want true", i)
		}
		if node.Role != nil {
			l.Errorf("node %d: node.Role = %+v, want nil", i, node.Role)
		}
		if node.Draining {
			l.Errorf("node %d: node.Draining = true, want false", i)
		}
		if addr != l.rpc(i) {
			l.Errorf("node %d: addr = %q, want l.rpc(i)", i, addr)
		}
	}

	l.eventually("the node has received its peers' status", func() bool {
		node, _ := l.seen(1, l.node(2))
		name, _ := node.GarageVersion.Get()
		space, known := node.Data.Get()
		return name != "" && known && space.Total > 0
	})
}

func healthWithoutLayout(l fixture) {
	want := adminapi.ClusterHealth{Status: adminapi.OutOfService, KnownNodes: 4, ConnectedNodes: 4}
	if l.before(before21) {
		want.Status = adminapi.Healthy
		want.IsFrom20 = true
		want.Partitions = 256
	}

	if diff := cmp.Diff(want, l.health(0)); diff != "" {
		l.Error(diff)
	}

	_, reply := l.raw(0, http.MethodGet, "/v2/GetClusterHealth", "", "")
	_, ok := reply["storageNodesOk"]
	_, up := reply["storageNodesUp"]
	if ok != l.before(before21) || up == ok {
		l.Errorf("storageNodesOk %t, storageNodesUp %t", ok, up)
	}
}

func layoutZero(l fixture) {
	layout := l.layout(0)
	if layout.Version != 0 {
		l.Errorf("layout.Version = %v, want 0", layout.Version)
	}
	if len(layout.Roles) > 0 {
		l.Errorf("len(layout.Roles) = %v, want 0: %+v", len(layout.Roles), layout.Roles)
	}
	if len(layout.Staged) > 0 {
		l.Errorf("len(layout.Staged) = %v, want 0: %+v", len(layout.Staged), layout.Staged)
	}
	if layout.StagedRedundancy != nil {
		l.Errorf("layout.StagedRedundancy = %+v, want nil", layout.StagedRedundancy)
	}
	if layout.Redundancy.AtLeast != 0 {
		l.Errorf("layout.Redundancy.AtLeast = %v, want 0", layout.Redundancy.AtLeast)
	}

	history := l.history(0)
	want := []adminapi.LayoutVersion{{Status: adminapi.Current}}
	if diff := cmp.Diff(want, history.Versions); diff != "" || !history.Settled() {
		l.Errorf("settled: %t, versions:\n%s", history.Settled(), diff)
	}
}

func otherTokens(l fixture) {
	base, token := l.address(0)
	_, err := l.clientWith(base, strings.Repeat("0", len(token))).GetNodeInfo(l.Context())
	e, ok := errors.AsType[*adminapi.Error](err)
	if !ok {
		l.Fatalf("errors.AsType[*adminapi.Error]() ok = false, want true; err = %v", err)
	}
	if e.Class != adminapi.AccessDenied {
		l.Errorf("e.Class = %q, want %q; err = %v", e.Class, adminapi.AccessDenied, err)
	}
	if e.MayHaveHappened() {
		l.Errorf("e.MayHaveHappened() = true, want false; err = %v", err)
	}

	for _, other := range []string{token + ".x", token[:8] + "." + token[8:], "x"} {
		if status, reply := l.raw(0, http.MethodGet, "/v2/GetClusterStatus", other, ""); status != http.StatusForbidden ||
			reply["code"] != "AccessDenied" {
			l.Errorf("%d %v", status, reply)
		}
	}
}

func otherRequests(l fixture) {
	for path, method := range map[string]string{
		"/v2/getClusterStatus": http.MethodGet, "/v2/GetClusterStatus": http.MethodPost,
		"/v2/ApplyClusterLayout": http.MethodGet,
		"/v2/GetNodeInfo":        http.MethodGet, // no node parameter
	} {
		if status, reply := l.raw(0, method, path, "", "{}"); status != http.StatusBadRequest ||
			reply["code"] != "InvalidRequest" {
			l.Errorf("%s %s: %d %v", method, path, status, reply)
		}
	}
}

func tooFewNodes(l fixture) {
	l.stage(0, adminapi.Assign(l.node(0), storage("z")), adminapi.Assign(l.node(1), storage("z")))
	_, err := l.client(0).PreviewClusterLayoutChanges(l.Context())
	l.expectRefusal(err, "smaller than the replication factor (3)")

	_, err = l.client(0).ApplyClusterLayout(l.Context(), 1)
	l.expectRefusal(err, "smaller than the replication factor (3)")

	_, err = l.client(0).ApplyClusterLayout(l.Context(), 2)
	l.expectRefusal(err, "Invalid new layout version")
	if status, reply := l.raw(0, http.MethodPost, "/v2/PreviewClusterLayoutChanges", "", ""); status != http.StatusOK ||
		reply["error"] == nil {
		l.Errorf("preview: %d %v", status, reply)
	}
	if status, reply := l.raw(0, http.MethodPost, "/v2/ApplyClusterLayout", "",
		`{"version":1}`); status != http.StatusInternalServerError || reply["code"] != "InternalError" {
		l.Errorf("apply: %d %v", status, reply)
	}
	if layout := l.layout(0); layout.Version != 0 || len(layout.Staged) != 2 {
		l.Errorf("a refused Apply changed something: %+v", layout)
	}

	l.revert(0)
}

// revert discards the staged changes and waits until all nodes agree.
func (l fixture) revert(i int) {
	l.Helper()
	layout := must.Return(l.client(i).RevertClusterLayout(l.Context()))(l)
	if len(layout.Staged) > 0 || layout.StagedRedundancy != nil {
		l.Errorf("reverting leaves %+v", layout)
	}
	l.agreed(layout.Version, l.all()...)
}

func (l fixture) staged(i int) map[adminapi.NodeID]adminapi.RoleChange {
	l.Helper()
	changes := map[adminapi.NodeID]adminapi.RoleChange{}
	for _, change := range l.layout(i).Staged {
		changes[change.Node()] = change
	}
	return changes
}

func stagingAddsUp(l fixture) {
	first := adminapi.Assign(l.node(0), storage("z"))
	second := adminapi.Assign(l.node(1), storage("z"))
	l.stage(0, first)
	l.eventually("node 1 receives the change", func() bool { return len(l.staged(1)) == 1 })

	layout := l.stage(1, second)
	if len(layout.Staged) != 2 {
		l.Errorf("node 1 has %+v", layout.Staged)
	}

	want := map[adminapi.NodeID]adminapi.RoleChange{l.node(0): first, l.node(1): second}
	for i := range l.nodes {
		l.eventually("every node has both changes", func() bool {
			return maps.EqualFunc(want, l.staged(i), adminapi.RoleChange.Equal)
		})
	}

	third := adminapi.Assign(l.node(0), storage("y"))
	l.stage(0, third)
	if !l.staged(0)[l.node(0)].Equal(third) {
		l.Errorf("the second change of a node is %+v", l.staged(0))
	}
}

func revertingIsGlobal(l fixture) {
	if len(l.staged(2)) == 0 {
		l.Fatal("nothing is staged by others")
	}
	l.revert(2)
}

func roleWithoutCapacity(l fixture) {
	status, reply := l.raw(0, http.MethodPost, "/v2/UpdateClusterLayout", "",
		`{"roles":[{"id":"`+l.id(0)+`","zone":"z","tags":[]}]}`)
	if status != http.StatusOK {
		l.Errorf("%d %v", status, reply)
	}
	if want := adminapi.Assign(l.node(0), adminapi.Role{
		Zone: "z", Capacity: adminapi.Gateway(),
	}); !l.staged(0)[l.node(0)].Equal(want) {
		l.Errorf("staged: %+v", l.staged(0))
	}

	explicit := l.stage(0, adminapi.Assign(l.node(1), adminapi.Role{Zone: "z", Capacity: adminapi.Gateway()}))
	if len(explicit.Staged) != 2 {
		l.Errorf("len(explicit.Staged) = %v, want 2: %+v", len(explicit.Staged), explicit.Staged)
	}

	l.revert(0)
}

const unknownNode = adminapi.NodeID("0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef")

func roleForUnknownNode(l fixture) {
	change := adminapi.Assign(unknownNode, storage("z"))
	layout := l.stage(0, change)
	if len(layout.Staged) != 1 {
		l.Fatalf("len(layout.Staged) = %v, want 1: %+v", len(layout.Staged), layout.Staged)
	}
	if !layout.Staged[0].Equal(change) {
		l.Errorf("layout.Staged[0] = %+v, want %+v", layout.Staged[0], change)
	}
	if _, known := l.seen(0, unknownNode); known {
		l.Error("the node is known before it has a role")
	}

	l.revert(0)
}

func badChanges(l fixture) {
	for name, body := range map[string]string{
		"a small capacity": `{"roles":[{"id":"` + l.id(0) + `","zone":"z","tags":[],"capacity":1023}]}`,
		"no id":            `{"roles":[{"id":"abc","zone":"z","tags":[],"capacity":4096}]}`,
		"remove false":     `{"roles":[{"id":"` + l.id(0) + `","remove":false}]}`,
	} {
		if status, reply := l.raw(0, http.MethodPost, "/v2/UpdateClusterLayout", "", body); status != http.StatusBadRequest {
			l.Errorf("%s: %d %v", name, status, reply)
		}
	}

	_, err := l.client(0).UpdateClusterLayout(l.Context(), adminapi.LayoutChange{
		Redundancy: &adminapi.ZoneRedundancy{AtLeast: 4},
	})
	l.expectRefusal(err, "must be smaller or equal to the replication factor (3)")
	if layout := l.layout(0); len(layout.Staged) > 0 || layout.StagedRedundancy != nil {
		l.Errorf("staged: %+v", layout)
	}
}

// phantomRemoval is a staged removal of a node without a role. Before Garage 2.4 it stays staged for ever.
func phantomRemoval(l fixture) {
	l.stage(0, adminapi.Remove(unknownNode))
	_, shown := l.staged(0)[unknownNode]
	if shown != l.before(before24) {
		l.Errorf("it shows as staged: %t", shown)
	}
	l.revert(0)
}

func (l fixture) stageStorage(nodes ...int) {
	l.Helper()
	var roles []adminapi.RoleChange
	for _, i := range nodes {
		roles = append(roles, adminapi.Assign(l.node(i), storage("z")))
	}
	l.stage(0, roles...)
}

func tooFewZones(l fixture) {
	l.stageStorage(0, 1, 2)
	two := adminapi.ZoneRedundancy{AtLeast: 2}
	layout := must.Return(l.client(0).UpdateClusterLayout(l.Context(),
		adminapi.LayoutChange{Redundancy: &two}))(l)
	if layout.StagedRedundancy == nil || *layout.StagedRedundancy != two {
		l.Errorf("staged: %+v", layout.StagedRedundancy)
	}

	_, err := l.client(0).PreviewClusterLayoutChanges(l.Context())
	l.expectRefusal(err, "smaller than the redundancy parameter (2)")

	_, err = l.client(0).ApplyClusterLayout(l.Context(), 1)
	l.expectRefusal(err, "smaller than the redundancy parameter (2)")

	l.revert(0)
}

func gatewayZoneCounts(l fixture) {
	l.stageStorage(0, 1, 2)
	l.stage(0, adminapi.Assign(l.node(3), adminapi.Role{Zone: "y", Capacity: adminapi.Gateway()}))
	_, err := l.client(0).ApplyClusterLayout(l.Context(), 1)
	l.expectRefusal(err, "smaller than the redundancy parameter (2)")
	l.revert(0)
}

func previewThenApply(l fixture) {
	l.stageStorage(0, 1, 2)
	preview := must.Return(l.client(0).PreviewClusterLayoutChanges(l.Context()))(l)
	if layout := l.layout(0); layout.Version != 0 || len(layout.Staged) != 3 {
		l.Errorf("the preview changed something: %+v", layout)
	}

	l.firstLayout("preview", preview)
	l.firstLayout("apply", l.apply(0))
	l.agreed(1, l.all()...)
	history := l.history(0)
	if !history.Settled() {
		l.Errorf("history.Settled() = false, want true; history = %+v", history)
	}
	if len(history.Versions) != 1 {
		l.Errorf("len(history.Versions) = %v, want 1: %+v", len(history.Versions), history.Versions)
	}
}

// firstLayout checks that three nodes each store all partitions.
func (l fixture) firstLayout(name string, computed adminapi.Computation) {
	l.Helper()
	layout := computed.Layout
	if _, known := computed.MovedPartitions.Get(); known {
		l.Errorf("%s: the first layout moves something", name)
	}
	if len(computed.Message) == 0 {
		l.Errorf("%s: len(computed.Message) = %v, want at least 1", name, len(computed.Message))
	}
	if layout.Version != 1 {
		l.Errorf("%s: layout.Version = %v, want 1", name, layout.Version)
	}
	if len(layout.Staged) > 0 {
		l.Errorf("%s: len(layout.Staged) = %v, want 0: %+v", name, len(layout.Staged), layout.Staged)
	}
	if len(layout.Roles) != 3 {
		l.Errorf("%s: len(layout.Roles) = %v, want 3: %+v", name, len(layout.Roles), layout.Roles)
	}
	if layout.PartitionSize == 0 {
		l.Errorf("%s: layout.PartitionSize = %v, want anything but 0", name, layout.PartitionSize)
	}

	for _, role := range layout.Roles {
		stored, _ := role.StoredPartitions.Get()
		usable, _ := role.UsableCapacity.Get()
		if !role.Equal(storage("z")) {
			l.Errorf(`%s: role = %+v, want storage("z")`, name, role)
		}
		if stored != 256 {
			l.Errorf("%s: stored = %v, want 256", name, stored)
		}
		if usable != 256*layout.PartitionSize {
			l.Errorf("%s: usable = %v, want %v", name, usable, 256*layout.PartitionSize)
		}
		if usable > capacity {
			l.Errorf("%s: usable = %v, want at most %v", name, usable, capacity)
		}
	}
}

func healthy(l fixture) {
	want := adminapi.ClusterHealth{
		Status: adminapi.Healthy, KnownNodes: 4, ConnectedNodes: 4, StorageNodes: 3, StorageNodesUp: 3,
		Partitions: 256, PartitionsQuorum: 256, PartitionsAllOK: 256, IsFrom20: l.before(before21),
	}
	l.each("every node reports healthy", l.all(), func(i int) bool { return l.health(i) == want })
}
