//go:build integration

package garage

import (
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// processRows covers nodes that stop and restart.
func processRows() []group {
	return []group{{name: "processes", setup: setup{nodes: 4, laidOut: true}, rows: []row{
		{name: "calls to a stopped node fail without effect", run: deadNode},
		{
			name: "per-node calls are forwarded to a peer",
			calls: "GetNodeInfo GetNodeStatistics ListWorkers GetWorkerVariable SetWorkerVariable " +
				"LaunchRepairOperation ListBlockErrors", run: throughAnother,
		},
		{name: "a restart resets repairs and worker IDs", pitfalls: []int{24}, run: restartForgets},
		{name: "a restart keeps the variables of resync", run: restartKeepsVariables},
		{name: "peers detect a dead node with a delay", run: deathIsNoticed},
		{name: "a restarted node has no details of a dead peer", run: unseenNode},
		{name: "an empty disk gives a node a new ID", pitfalls: []int{11}, run: emptyDisk},
	}}}
}

func deadNode(l fixture) {
	must.Succeed(l, l.stop(3))
	for name, call := range map[string]func(*adminapi.Client) error{
		"read": func(c *adminapi.Client) error {
			_, err := c.GetNodeInfo(l.Context())
			return err
		},
		"effect": func(c *adminapi.Client) error {
			_, err := c.ApplyClusterLayout(l.Context(), 2)
			return err
		},
	} {
		err := call(l.client(3))
		e, ok := errors.AsType[*adminapi.Error](err)
		if !ok {
			l.Errorf("%s: errors.AsType[*adminapi.Error]() ok = false, want true; err = %v", name, err)
			continue
		}
		if e.Class != adminapi.Unavailable {
			l.Errorf("%s: e.Class = %q, want %q; err = %v", name, e.Class, adminapi.Unavailable, err)
		}
		if e.MayHaveHappened() {
			l.Errorf("%s: e.MayHaveHappened() = true, want false; err = %v", name, err)
		}
	}

	l.startAgain(3)
	l.connected()
}

// throughAnother calls node 3 through node 0, first while it runs and then after it stops.
func throughAnother(l fixture) {
	other := adminapi.Through(l.client(0), l.node(3))
	blocks, err := other.ListBlockErrors(l.Context())
	must.Succeed(l, err)
	for what, answered := range map[string]adminapi.NodeID{
		"info":         must.Return(other.GetNodeInfo(l.Context()))(l).Node,
		"statistics":   must.Return(other.GetNodeStatistics(l.Context()))(l).Node,
		"block errors": blocks.Node,
		"variable":     must.Return(other.SetWorkerVariable(l.Context(), adminapi.ResyncTranquility, "5"))(l),
		"repair":       must.Return(other.LaunchRepairOperation(l.Context(), adminapi.RepairBlocks))(l),
	} {
		if answered != l.node(3) {
			l.Errorf("%s: node %s has answered", what, answered)
		}
	}

	name, _ := adminapi.RepairBlocks.Worker()
	l.eventually("its repair is listed by both", func() bool {
		listed := must.Return(other.ListWorkers(l.Context()))(l)
		_, there := l.workers(3)[name]
		return there && listed.Node == l.node(3) &&
			slices.ContainsFunc(listed.Value, func(w adminapi.Worker) bool { return w.Name == name })
	})

	for i, want := range map[int]string{0: "2", 3: "5"} {
		if got := must.Return(l.client(i).GetWorkerVariable(l.Context(), adminapi.ResyncTranquility))(l).
			Value; got != want {
			l.Errorf("node %d has tranquility %s, want %s", i, got, want)
		}
	}

	got := must.Return(other.GetWorkerVariable(l.Context(),
		adminapi.ResyncTranquility))(l)
	if got.Node != l.node(3) {
		l.Errorf("got.Node = %q, want l.node(3)", got.Node)
	}
	if got.Value != "5" {
		l.Errorf(`got.Value = %q, want "5"`, got.Value)
	}

	must.Return(other.SetWorkerVariable(l.Context(), adminapi.ResyncTranquility, "2"))(l)
	must.Succeed(l, l.stop(3))
	l.eventually("forwarded calls fail", func() bool {
		_, err := other.GetNodeInfo(l.Context())
		return err != nil
	})

	l.startAgain(3)
	l.connected()
}

func restartForgets(l fixture) {
	before := l.repaired(2, adminapi.RepairBlocks)
	l.restart(2)
	l.eventually("the workers are there", func() bool {
		_, there := l.workers(2)[adminapi.ResyncWorker+"8"]
		return there
	})

	workers := l.workers(2)
	if worker, there := workers[before.Name]; there {
		l.Errorf("still there: %+v", worker)
	}

	lowest := ^uint64(0)
	for _, worker := range workers {
		lowest = min(lowest, worker.ID)
	}
	if after := l.repaired(2, adminapi.RepairBlocks); lowest > 1 || after.ID > before.ID+1 {
		l.Errorf("ids start at %d, and the repair has %d after %d", lowest, after.ID, before.ID)
	}

	l.connected()
}

func restartKeepsVariables(l fixture) {
	must.Return(l.client(2).SetWorkerVariable(l.Context(), "resync-tranquility", "7"))(l)
	l.restart(2)
	if got := must.Return(l.client(2).GetWorkerVariable(l.Context(), "resync-tranquility"))(l).
		Value; got != "7" {
		l.Errorf("resync-tranquility is %s", got)
	}
	l.connected()
}

// deathIsNoticed also logs how often peers report healthy after a node has died.
func deathIsNoticed(l fixture) {
	l.eventually("the cluster is healthy", func() bool { return l.health(0).Status == adminapi.Healthy })
	must.Succeed(l, l.kill(3))

	stale := 0
	l.eventually("the neighbours notice", func() bool {
		noticed := true
		for i := range 3 {
			health := l.health(i)
			if health.Status == adminapi.Healthy {
				stale++
			}
			noticed = noticed && health.Status == adminapi.Degraded && health.ConnectedNodes == 3 &&
				health.StorageNodes == 4 && health.StorageNodesUp == 3
		}
		return noticed
	})
	l.Logf("peers of a dead node reported healthy %d times", stale)

	node, _ := l.seen(0, l.node(3))
	_, known := node.LastSeenSecondsAgo.Get()
	if node.Up {
		l.Error("node.Up = true, want false")
	}
	if node.Role == nil {
		l.Error("node.Role = nil, want a value")
	}
	if !known {
		l.Error("known = false, want true")
	}
}

// unseenNode relies on the previous row having killed node 3.
func unseenNode(l fixture) {
	l.restart(0)
	l.eventually("node 0 is connected", func() bool { return l.sees(0, l.node(1)) && l.sees(0, l.node(2)) })

	node, known := l.seen(0, l.node(3))
	_, seen := node.LastSeenSecondsAgo.Get()
	_, version := node.GarageVersion.Get()
	_, hostname := node.Hostname.Get()
	_, space := node.Data.Get()

	if !known {
		l.Fatal("known = false, want true")
	}
	if node.Up {
		l.Error("node.Up = true, want false")
	}
	if node.Role == nil {
		l.Error("node.Role = nil, want a value")
	}
	if seen {
		l.Error("seen = true, want false")
	}
	if version {
		l.Error("version = true, want false")
	}
	if hostname {
		l.Error("hostname = true, want false")
	}
	if space {
		l.Error("space = true, want false")
	}

	l.startAgain(3)
	l.connected()
	l.each("every node reports healthy", l.all(), func(i int) bool { return l.health(i).Status == adminapi.Healthy })
}

func emptyDisk(l fixture) {
	old := l.node(3)
	must.Succeed(l, l.stop(3))
	must.Succeed(l, l.wipe(3))
	l.startAgain(3)

	answer := must.Return(l.client(3).GetNodeInfo(l.Context()))(l)
	if answer.Node == old || answer.Node != l.node(3) {
		l.Errorf("the node is %s, and was %s", answer.Node, old)
	}
	l.eventually("the new node is up, without a role, and the old one is not up, with its role", func() bool {
		is, known := l.seen(0, answer.Node)
		was, _ := l.seen(0, old)
		return known && is.Up && is.Role == nil && !was.Up && was.Role != nil
	})
	l.eventually("the new node receives the layout", func() bool { return l.layout(3).Version == l.layout(0).Version })
	health := l.health(0)
	if health.Status != adminapi.Degraded {
		l.Errorf("health.Status = %q, want %q", health.Status, adminapi.Degraded)
	}
	if health.StorageNodesUp != 3 {
		l.Errorf("health.StorageNodesUp = %v, want 3", health.StorageNodesUp)
	}
	if health.ConnectedNodes != 4 {
		l.Errorf("health.ConnectedNodes = %v, want 4", health.ConnectedNodes)
	}
}
