//go:build integration

package garage

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// settledRows covers clusters in steady state.
func settledRows() []group {
	return []group{
		{name: "steady state", setup: setup{nodes: 3, laidOut: true, objects: 12}, rows: []row{
			{
				name:  "connecting succeeds for connected nodes and fails for unknown ones",
				calls: "ConnectClusterNodes", run: connecting,
			},
			{name: "a snapshot's success is null", calls: "CreateMetadataSnapshot", pitfalls: []int{21}, run: snapshots},
			{name: "seven of eight resync workers are disabled", calls: "ListWorkers", run: disabledWorkers},
			{name: "a queue is not empty although its worker is idle", pitfalls: []int{2}, run: idleIsNotEmpty},
			{
				name:  "variables are read and set, or refused with status 200",
				calls: "GetWorkerVariable SetWorkerVariable", pitfalls: []int{21}, run: variables,
			},
			{name: "each repair starts a named worker that finishes", calls: "LaunchRepairOperation", run: repairs},
			{name: "the other repairs start none", run: repairsWithoutWorker},
			{name: "a throttled worker's state is an object", run: throttledWorker},
			{name: "no block fails", calls: "ListBlockErrors", run: noBlockErrors},
			{
				name: "skipping dead nodes is refused on a settled layout", calls: "ClusterLayoutSkipDeadNodes",
				run: skippingWhenSettled,
			},
			{name: "an empty Apply creates a version", pitfalls: []int{8}, run: emptyApply},
			{name: "an unchanged role is not staged", run: unchangedRole},
			{name: "a tag change reaches all nodes", run: otherTags},
		}},
		{name: "without scrub", setup: setup{nodes: 1, factor: 1, noScrub: true, laidOut: true, objects: 1}, rows: []row{
			{name: "there is no scrub worker, and its commands are refused", run: withoutScrub},
			{name: "a block that is lost fails, and is listed", calls: "ListBlockErrors", run: lostBlock},
			{name: "it is traced to its object", calls: "GetBlockInfo InspectObject", realOnly: true, run: tracedBlock},
			{name: "only that block has a reference", calls: "GetBlockInfo", realOnly: true, run: referencedBlock},
			{name: "a retry ends its backoff", calls: "RetryBlockResync", realOnly: true, run: retriedBlock},
		}},
		{name: "consistency mode degraded", setup: setup{nodes: 2, factor: 2, degraded: true, laidOut: true}, rows: []row{
			{name: "nothing ever drains", pitfalls: []int{14}, run: degradedHidesDraining},
		}},
		{name: "one node", setup: setup{nodes: 1, factor: 1, laidOut: true}, rows: []row{
			{name: "the second layout stays draining", pitfalls: []int{19}, run: singleNodeNeverSettles},
		}},
	}
}

func connecting(l fixture) {
	results := must.Return(l.client(0).ConnectClusterNodes(l.Context(),
		l.id(0)+"@"+l.rpc(0), l.id(1)+"@"+l.rpc(1), string(unknownNode)+"@127.0.0.1:1", "nonsense"))(l)
	for i, want := range []bool{true, true, false, false} {
		if results[i].Connected != want || want != (results[i].Problem == "") {
			l.Errorf("node %d: %+v", i, results[i])
		}
	}
}

func snapshots(l fixture) {
	if node := must.Return(l.client(1).CreateMetadataSnapshot(l.Context()))(l); node != l.node(1) {
		l.Errorf("node %s made it, want %s", node, l.node(1))
	}
	_, reply := l.raw(1, http.MethodPost, "/v2/CreateMetadataSnapshot?node=self", "", "")
	success, there := reply["success"].(map[string]any)[l.id(1)]
	if !there {
		l.Fatalf("there = false, want true; reply = %v", reply)
	}
	if success != nil {
		l.Errorf("success = %+v, want nil; reply = %v", success, reply)
	}
}

func disabledWorkers(l fixture) {
	l.eventually("all workers are there", func() bool {
		_, there := l.workers(0)[adminapi.ResyncWorker+"8"]
		return there
	})

	for i := 1; i <= 8; i++ {
		worker, there := l.workers(0)[fmt.Sprint(adminapi.ResyncWorker, i)]
		_, queue := worker.QueueLength.Get()
		_, errors := worker.PersistentErrors.Get()
		if !there {
			l.Fatal("there = false, want true")
		}
		if queue != (i == 1) {
			l.Errorf("queue = %t, want %t", queue, i == 1)
		}
		if errors != (i == 1) {
			l.Errorf("errors = %t, want %t", errors, i == 1)
		}
		if (len(worker.Freeform) > 0) == (i == 1) {
			l.Errorf("len(worker.Freeform) = %v, want more than 0: %t; worker.Freeform = %q",
				len(worker.Freeform), i != 1, worker.Freeform)
		}
	}

	if _, there := l.workers(0)["Block scrub worker"]; !there {
		l.Error("no scrub worker")
	}
	l.eventually("the resync buffer exists since 2.5", func() bool {
		_, there := l.workers(0)[adminapi.ResyncBuffer]
		return there != l.before(adminapi.Version{Major: 2, Minor: 5})
	})
}

// idleIsNotEmpty relies on new blocks being queued for ten seconds later. It writes an object on every poll because a
// busy host can miss that window.
func idleIsNotEmpty(l fixture) {
	l.eventually("the worker is idle and its queue is not empty", func() bool {
		must.Succeed(l, l.store(l.T, 1))
		worker := l.workers(0)[adminapi.ResyncWorker+"1"]
		if worker.Errors > 0 {
			l.Fatalf("worker.Errors = %v, want 0", worker.Errors)
		}
		length, _ := worker.QueueLength.Get()
		return worker.State == adminapi.WorkerIdle && length > 0
	})
	l.eventually("the statistics show a queue", func() bool {
		must.Succeed(l, l.store(l.T, 1))
		_, queue := l.rows(0)
		return queue > 0
	})
}

func repairs(l fixture) {
	for _, repair := range []adminapi.Repair{
		adminapi.RepairBlocks, adminapi.RepairVersions, adminapi.RepairMultipartUploads, adminapi.RepairBlockRefs,
		adminapi.RepairBlockRC, adminapi.RepairRebalance,
	} {
		worker := l.repaired(0, repair)
		if worker.Errors > 0 {
			l.Errorf("%s: worker.Errors = %v, want 0", repair, worker.Errors)
		}
		if worker.LastError != nil {
			l.Errorf("%s: worker.LastError = %+v, want nil", repair, worker.LastError)
		}
	}
}

func repairsWithoutWorker(l fixture) {
	before := l.workers(0)
	for _, repair := range []adminapi.Repair{
		adminapi.RepairTables, adminapi.RepairAliases,
		adminapi.ScrubStart, adminapi.ScrubPause, adminapi.ScrubResume, adminapi.ScrubCancel, adminapi.ScrubCancel,
	} {
		if _, err := l.client(0).LaunchRepairOperation(l.Context(), repair); err != nil {
			l.Errorf("%s: l.client(0).LaunchRepairOperation() error = %v, want nil", repair, err)
		}
	}

	if after := l.workers(0); len(after) != len(before) {
		l.Errorf("%d workers before and %d after", len(before), len(after))
	}
}

// throttledWorker raises the tranquility until the throttled state lasts long enough to observe.
func throttledWorker(l fixture) {
	set := func(value string) {
		must.Return(l.client(0).SetWorkerVariable(l.Context(), "resync-tranquility", value))(l)
	}
	set("1000")

	must.Return(l.client(0).LaunchRepairOperation(l.Context(), adminapi.RepairBlocks))(l)
	l.eventually("the worker is throttled", func() bool {
		return l.workers(0)[adminapi.ResyncWorker+"1"].State == adminapi.WorkerThrottled
	})

	set("0")
	l.eventually("the worker is idle again", func() bool {
		return l.workers(0)[adminapi.ResyncWorker+"1"].State == adminapi.WorkerIdle
	})
}

func variables(l fixture) {
	c := l.client(0)
	get := func(name string) string {
		answer := must.Return(c.GetWorkerVariable(l.Context(), name))(l)
		if answer.Node != l.node(0) {
			l.Errorf("node %s answers", answer.Node)
		}
		return answer.Value
	}

	if got := get("resync-worker-count"); got != "1" {
		l.Errorf("resync-worker-count is %q", got)
	}

	must.Return(c.SetWorkerVariable(l.Context(), "resync-tranquility", "0"))(l)
	if got := get("resync-tranquility"); got != "0" {
		l.Errorf("resync-tranquility is %q", got)
	}

	running := []adminapi.Worker{{Name: adminapi.ScrubWorker, Progress: fact.Known("1%")}}
	if scrub, err := l.client(0).GetScrub(l.Context(), running); err != nil || scrub.CompletedAt.Unix() > 0 {
		l.Errorf("during the first scrub: %+v, %v", scrub, err)
	}
	if got := get("scrub-last-completed"); (got == "never") == l.before(before24) {
		l.Errorf("scrub-last-completed is %q", got)
	}

	_, err := c.GetWorkerVariable(l.Context(), "nonsense")
	l.expectRefusal(err, "variable does not exist")

	for name, value := range map[string]string{
		"nonsense": "1", "scrub-last-completed": "1", "resync-worker-count": "9", "resync-tranquility": "x",
	} {
		if _, err := c.SetWorkerVariable(l.Context(), name, value); err == nil {
			l.Errorf("%s can be set to %s", name, value)
		} else {
			l.expectRefusal(err, "")
		}
	}

	status, reply := l.raw(0, http.MethodPost, "/v2/GetWorkerVariable?node=self", "", `{"variable":"nonsense"}`)
	text, _ := reply["error"].(map[string]any)[l.id(0)].(string)
	if status != http.StatusOK {
		l.Errorf("status = %v, want %v", status, http.StatusOK)
	}
	if !strings.HasPrefix(text, "InternalError (500): ") {
		l.Errorf(`text = %q, want it to start with "InternalError (500): "`, text)
	}
	if len(reply["success"].(map[string]any)) > 0 {
		l.Errorf(`len(reply["success"].(map[string]any)) = %v, want 0: %+v`,
			len(reply["success"].(map[string]any)), reply["success"].(map[string]any))
	}
}

func noBlockErrors(l fixture) {
	answer := must.Return(l.client(0).ListBlockErrors(l.Context()))(l)
	if answer.Node != l.node(0) {
		l.Errorf("answer.Node = %q, want l.node(0)", answer.Node)
	}
	if len(answer.Value) > 0 {
		l.Errorf("len(answer.Value) = %v, want 0: %+v", len(answer.Value), answer.Value)
	}
}

func lostBlock(l fixture) {
	must.Succeed(l, l.loseBlock(0))
	l.repaired(0, adminapi.RepairBlocks)
	var failed []adminapi.BlockError
	l.eventually("the block is listed", func() bool {
		failed = l.blockErrors()
		return len(failed) == 1
	})
	e := failed[0]
	if len(e.Hash) != 64 {
		l.Errorf("len(e.Hash) = %v, want 64: %q", len(e.Hash), e.Hash)
	}
	if e.References != 1 {
		l.Errorf("e.References = %v, want 1", e.References)
	}
	if e.Errors != 1 {
		l.Errorf("e.Errors = %v, want 1", e.Errors)
	}
	if e.NextTryIn.Seconds() > 60 {
		l.Errorf("e.NextTryIn.Seconds() = %v, want at most 60", e.NextTryIn.Seconds())
	}
	if e.NextTryIn == 0 {
		l.Errorf("e.NextTryIn = %v, want anything but 0", e.NextTryIn)
	}

	// ListWorkers shows the state after the worker's last step, which can lag.
	l.eventually("the worker counts it", func() bool {
		errors, _ := l.workers(0)[adminapi.ResyncWorker+"1"].PersistentErrors.Get()
		return errors == 1
	})
}

func (l fixture) blockErrors() []adminapi.BlockError {
	l.Helper()
	return must.Return(l.client(0).ListBlockErrors(l.Context()))(l).Value
}

func (l fixture) onlyBlockError() adminapi.BlockError {
	l.Helper()
	failed := l.blockErrors()
	if len(failed) != 1 {
		l.Fatalf("got %+v, want one block error", failed)
	}
	return failed[0]
}

func tracedBlock(l fixture) {
	api := l.client(0)
	refs := must.Return(api.GetBlockInfo(l.Context(), l.onlyBlockError().Hash))(l)
	// Expect one live reference from o0.
	if len(refs.Value) != 1 {
		l.Fatalf("len(refs.Value) = %v, want 1: %+v", len(refs.Value), refs.Value)
	}
	if refs.Value[0].Deleted {
		l.Fatal("refs.Value[0].Deleted = true, want false")
	}
	if refs.Value[0].Key != "o0" {
		l.Fatalf(`refs.Value[0].Key = %q, want "o0"`, refs.Value[0].Key)
	}

	ref := refs.Value[0]
	versions := must.Return(api.InspectObject(l.Context(), ref.BucketID, ref.Key))(l)
	if !slices.Equal(versions, []adminapi.ObjectVersion{{UUID: ref.Version}}) {
		l.Errorf("got %+v, want the complete version %s", versions, ref.Version)
	}
	if _, err := api.GetBlockInfo(l.Context(), strings.Repeat("0", 64)); err == nil {
		l.Error("an unknown block has references")
	}
}

func referencedBlock(l fixture) {
	for hash, want := range map[string]bool{l.onlyBlockError().Hash: true, strings.Repeat("0", 64): false} {
		if got := must.Return(l.client(0).HasBlockReference(l.Context(), hash))(l); got != want {
			l.Errorf("block %s: got %t, want %t", hash, got, want)
		}
	}
}

func retriedBlock(l fixture) {
	before := l.onlyBlockError()
	must.Succeed(l, l.client(0).RetryBlockResync(l.Context()))
	postponed := func(e adminapi.BlockError) bool { return e.NextTryIn > 0 }

	// Garage 2.5 no longer lists the block, and earlier versions may already have tried it again.
	if after := l.blockErrors(); len(after) > 0 && postponed(after[0]) && after[0].Errors == before.Errors {
		l.Errorf("the block is still postponed: %+v", after)
	}

	l.repaired(0, adminapi.RepairBlocks)
	l.within(30*time.Second, "the block fails again", func() bool {
		return slices.ContainsFunc(l.blockErrors(), postponed)
	})
}

func skippingWhenSettled(l fixture) {
	_, err := l.client(0).ClusterLayoutSkipDeadNodes(l.Context(), adminapi.SkipDeadNodes{Version: 1})
	l.expectRefusal(err, "only one live cluster layout version")
}

func emptyApply(l fixture) {
	before := l.layout(0)
	applied := l.apply(0)
	if applied.Layout.Version != before.Version+1 {
		l.Errorf("applied.Layout.Version = %v, want %v", applied.Layout.Version, before.Version+1)
	}
	if len(applied.Layout.Roles) != len(before.Roles) {
		l.Errorf("len(applied.Layout.Roles) = %v, want %v: %+v",
			len(applied.Layout.Roles), len(before.Roles), applied.Layout.Roles)
	}
	if moved, known := applied.MovedPartitions.Get(); known == l.before(before24) || moved != 0 {
		l.Errorf("%d partitions move, known: %t", moved, known)
	}

	l.agreed(before.Version+1, l.all()...)
	l.settled(l.all()...)
	versions := l.history(0).Versions
	if len(versions) != 2 {
		l.Fatalf("len(versions) = %v, want 2: %+v", len(versions), versions)
	}
	if versions[0].Status != adminapi.Current {
		l.Errorf("versions[0].Status = %q, want %q", versions[0].Status, adminapi.Current)
	}
	if versions[1].Status != adminapi.Historical {
		l.Errorf("versions[1].Status = %q, want %q", versions[1].Status, adminapi.Historical)
	}
}

func unchangedRole(l fixture) {
	if layout := l.stage(0, adminapi.Assign(l.node(1), storage("z"))); len(layout.Staged) != 0 {
		l.Errorf("len(layout.Staged) = %v, want 0: %+v", len(layout.Staged), layout.Staged)
	}
}

func otherTags(l fixture) {
	role := storage("z")
	role.Tags = []string{"a", "b"}
	l.stage(0, adminapi.Assign(l.node(1), role))
	version := l.apply(0).Layout.Version
	l.agreed(version, l.all()...)
	l.settled(l.all()...)

	node, _ := l.seen(2, l.node(1))
	if node.Role == nil {
		l.Fatal("node.Role = nil, want a value")
	}
	if !cmp.Equal(node.Role.Tags, role.Tags) {
		l.Errorf("node.Role.Tags = %q, want %q", node.Role.Tags, role.Tags)
	}
}

func withoutScrub(l fixture) {
	if worker, there := l.workers(0)["Block scrub worker"]; there {
		l.Errorf("there = true, want false; worker = %+v", worker)
	}
	_, err := l.client(0).LaunchRepairOperation(l.Context(), adminapi.ScrubStart)
	l.expectRefusal(err, "scrub worker is not running")
	_, err = l.client(0).GetWorkerVariable(l.Context(), "scrub-tranquility")
	l.expectRefusal(err, "variable does not exist")
}

func degradedHidesDraining(l fixture) {
	for range 2 {
		version := l.apply(0).Layout.Version
		history := l.history(0)
		if !history.Settled() {
			l.Errorf("history.Settled() = false, want true; history = %+v", history)
		}
		if history.CurrentVersion != version {
			l.Errorf("history.CurrentVersion = %v, want %v", history.CurrentVersion, version)
		}
		l.agreed(version, l.all()...)
	}
}

// singleNodeNeverSettles shows that syncAck does not advance without peers. Only the next Apply advances it, or a
// restart if the sync tracker had been saved.
func singleNodeNeverSettles(l fixture) {
	inStep := func(version uint64) adminapi.Tracker {
		return adminapi.Tracker{Ack: version, Sync: version, SyncAck: version - 1}
	}
	stuck := func(version uint64) {
		l.Helper()
		want := inStep(version)
		l.eventually("the node has synced", func() bool { return l.history(0).Trackers[l.node(0)] == want })

		l.always(3*time.Second, "the older layout stays", func() bool {
			history := l.history(0)
			return history.Trackers[l.node(0)] == want && !history.Settled() &&
				slices.ContainsFunc(history.Versions, func(v adminapi.LayoutVersion) bool {
					return v.Version == version-1 && v.Status == adminapi.Draining
				})
		})
	}

	l.apply(0)
	stuck(2)
	l.restart(0)
	l.eventually("the node has synced again", func() bool {
		history := l.history(0)
		return history.Settled() && history.CurrentVersion == 2 || history.Trackers[l.node(0)] == inStep(2)
	})

	l.apply(0)
	stuck(3)
}

// restart stops a node, starts it, and waits until it answers.
func (l fixture) restart(i int) {
	l.Helper()
	must.Succeed(l, l.stop(i))
	l.startAgain(i)
}

func (l fixture) startAgain(i int) {
	l.Helper()
	must.Succeed(l, l.start(i))
	l.eventually("the node answers", func() bool {
		_, err := l.client(i).GetNodeInfo(l.Context())
		return err == nil
	})
}
