package monitor

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A fixture is a verified cluster whose nodes a, b and c have 100 block references each.
type fixture struct {
	Memory

	snap observe.Snapshot
	now  time.Time
	rows map[string]int64
	// tombstones is the number of further references on each node, whose blocks are deleted.
	tombstones int64
	// copies is the number of further references on each node, which share the blocks of the others.
	copies int64
	// forgotten has the nodes whose database lacks the newest block.
	forgotten string
}

func newFixture(factor int32) *fixture {
	f := &fixture{rows: map[string]int64{"a": 100, "b": 100, "c": 100}}
	f.snap = observe.Snapshot{Cluster: &v1beta2.GarageCluster{}, Processes: observe.Processes{}}
	f.snap.Cluster.Spec.Replication.Factor = factor
	view := observe.Process{PodUID: "pod", Layout: adminapi.Layout{Version: 1}}
	for _, id := range []adminapi.NodeID{"a", "b", "c"} {
		role := adminapi.Role{Zone: "z", Capacity: adminapi.Bytes(1)}
		view.Layout.Roles = append(view.Layout.Roles, adminapi.NodeRole{ID: id, Role: role})
		view.Status.Nodes = append(view.Status.Nodes, adminapi.NodeStatus{ID: id, Up: true})
	}

	for _, name := range []string{"a", "b", "c"} {
		node := observe.Node{GarageNode: &v1beta1.GarageNode{}, Pod: &corev1.Pod{}}
		node.GarageNode.Name = name
		node.Pod.UID = "pod"
		view.ID = adminapi.NodeID(name)
		node.GarageNode.Status = v1beta1.GarageNodeStatus{
			NodeID: name, InLayout: new(true),
			Replication: v1beta1.NodeReplication{State: v1beta1.ReplicationVerified, Process: "pod/0"},
		}
		f.snap.Nodes = append(f.snap.Nodes, node)
		f.snap.Processes[name] = fact.Known(view)
	}

	f.snap.Cluster.Status.Replication = v1beta2.ReplicationStatus{
		VerifiedAt: new(metav1.Now()), LayoutHash: placement(view.Layout),
	}
	f.observe()
	return f
}

// observe tracks the snapshot and writes the statuses. A negative number of rows is unknown.
func (f *fixture) observe() {
	f.load(f.snap)
	for _, n := range f.members {
		n.size = fact.Unknown[observe.Size]("failed")
		if f.rows[n.node.Name()] >= 0 {
			n.size = fact.Known(f.sizeOf(n.node.Name()))
		}
	}

	f.track(f.snap, f.now)
	result := f.result(f.snap, wait.Wait{})
	f.snap.Cluster.Status.Replication = result.Cluster
	for _, node := range f.snap.Nodes {
		node.GarageNode.Status.Replication = result.Nodes[node.Name()]
	}
}

// sizeOf returns the count of a node. With several replicas, node c is the first of every partition.
func (f *fixture) sizeOf(name string) observe.Size {
	blocks := f.rows[name]
	size := observe.Size{BlockReferences: uint64(blocks + f.copies + f.tombstones), Blocks: uint64(blocks)}
	if name == "c" || f.snap.Cluster.Spec.Replication.Factor == 1 {
		size.Tombstones = uint64(f.tombstones)
	}
	return size
}

// edit changes the responses of the nodes with these one-letter names.
func (f *fixture) edit(names string, change func(*observe.Process)) {
	for _, name := range names {
		p, _ := f.snap.Processes[string(name)].Get()
		p.Status.Nodes = slices.Clone(p.Status.Nodes)
		p.Layout.Roles = slices.Clone(p.Layout.Roles)
		change(&p)
		f.snap.Processes[string(name)] = fact.Known(p)
	}
}

func (f *fixture) restart(names string, rows int64) {
	f.edit(names, func(p *observe.Process) {
		p.Restarts++
		f.rows[string(p.ID)] = rows
	})
}

// sampleDisks looks up a sample of one block on each node that is in doubt. An empty database refers to nothing.
func (f *fixture) sampleDisks(hash string) {
	canRefill := f.canRefill(f.snap)
	for _, n := range f.members {
		n.sample.hashes = []string{hash}
		if n.needsSample(f.snap, canRefill, time.Now()) {
			n.lookUpSample(func(hash string) (bool, error) {
				return f.rows[n.node.Name()] != 0 && (hash != "newest" || !strings.Contains(f.forgotten, n.node.Name())), nil
			})
		}
	}
}

func (f *fixture) rollBack(names string, rows int64) {
	f.restart(names, rows)
	f.forgotten = names
}

func (f *fixture) replacePods() { f.edit("abc", func(p *observe.Process) { p.PodUID = "new" }) }
func (f *fixture) newLeader()   { f.Memory = Memory{} }

func (f *fixture) recreate(recorded, rows int64) {
	f.Memory = Memory{Recorded: map[string]v1beta1.NodeReplication{}}
	for _, node := range f.snap.Nodes {
		status := &node.GarageNode.Status.Replication
		f.Recorded[node.Name()] = v1beta1.NodeReplication{MinBlockReferences: recorded, UnknownBlock: status.UnknownBlock}
		*status = v1beta1.NodeReplication{}
		f.rows[node.Name()] = rows
	}
}

func TestBlockRepairWaitsWhileADatabaseIsInDoubt(t *testing.T) {
	const unconfirmed, incomplete = v1beta1.DatabaseUnconfirmed, v1beta1.DatabaseIncomplete
	for name, c := range map[string]struct {
		factor int32
		change func(*fixture)
		want   v1beta1.DatabaseDoubt
	}{
		"one is empty": {factor: 3, change: func(f *fixture) { f.restart("a", 0) }, want: ""},
		"one is empty after a crash": {
			factor: 3,
			change: func(f *fixture) {
				f.restart("bc", 100)
				f.restart("a", 0)
			},
			want: "",
		},
		"two are empty": {factor: 3, change: func(f *fixture) { f.restart("ab", 0) }, want: ""},
		"two are empty, one is behind": {
			factor: 3,
			change: func(f *fixture) {
				f.restart("ab", 0)
				f.restart("c", 100)
			},
			want: incomplete,
		},
		"both replicas are empty":      {factor: 2, change: func(f *fixture) { f.restart("ab", 0) }, want: incomplete},
		"all crashed":                  {factor: 3, change: func(f *fixture) { f.restart("abc", 100) }, want: ""},
		"all Pods replaced":            {factor: 3, change: (*fixture).replacePods, want: ""},
		"all rolled back by one row":   {factor: 3, change: func(f *fixture) { f.rollBack("abc", 99) }, want: unconfirmed},
		"all rolled back to more rows": {factor: 3, change: func(f *fixture) { f.rollBack("abc", 150) }, want: unconfirmed},
		"only one has the newer files": {
			factor: 3,
			change: func(f *fixture) {
				f.restart("bc", 100)
				f.rollBack("a", 100)
			},
			want: unconfirmed,
		},
		"rolled back unobserved": {
			factor: 3,
			change: func(f *fixture) {
				f.newLeader()
				f.rollBack("abc", 99)
			},
			want: unconfirmed,
		},
		"recreated from snapshots": {
			factor: 3,
			change: func(f *fixture) {
				f.recreate(50, 99)
				f.forgotten = "abc"
			},
			want: unconfirmed,
		},
		"taken over empty":            {factor: 3, change: func(f *fixture) { f.recreate(0, 0) }, want: unconfirmed},
		"only replica is rolled back": {factor: 1, change: func(f *fixture) { f.rollBack("a", 99) }, want: unconfirmed},
		"all uncounted":               {factor: 3, change: func(f *fixture) { f.restart("abc", -1) }, want: ""},
		"power cut with the operator": {
			factor: 3,
			change: func(f *fixture) {
				f.newLeader()
				f.restart("abc", 50)
			},
			want: "",
		},
		"rolled back in that cut": {
			factor: 3,
			change: func(f *fixture) {
				f.newLeader()
				f.restart("abc", 49)
			},
			want: incomplete,
		},
		"Pods replaced unobserved": {
			factor: 3,
			change: func(f *fixture) {
				f.newLeader()
				f.replacePods()
			},
			want: "",
		},
		"recreated":                    {factor: 3, change: func(f *fixture) { f.recreate(50, 100) }, want: ""},
		"recreated empty":              {factor: 3, change: func(f *fixture) { f.recreate(50, 0) }, want: incomplete},
		"only replica is empty":        {factor: 1, change: func(f *fixture) { f.restart("a", 0) }, want: incomplete},
		"only replica lost tombstones": {factor: 1, change: func(f *fixture) { f.restart("a", 50) }, want: ""},
		"only replica is put back": {
			factor: 1,
			change: func(f *fixture) {
				f.restart("a", 0)
				f.observe()
				f.restart("a", 100)
			},
			want: "",
		},
		"empty, written to, restarted": {
			factor: 3,
			change: func(f *fixture) {
				f.restart("abc", 0)
				f.observe()
				f.rollBack("abc", 200)
			},
			want: unconfirmed,
		},
		"empty before the Pod shows the restart": {
			factor: 1,
			change: func(f *fixture) {
				f.rows["a"] = 0
				f.observe()
				f.restart("a", 0)
			},
			want: incomplete,
		},
		"only replica is recreated": {factor: 1, change: func(f *fixture) { f.recreate(50, 0) }, want: incomplete},
		"peers are remote": {
			factor: 3,
			change: func(f *fixture) {
				f.snap.Nodes = f.snap.Nodes[:1]
				f.restart("a", 0)
			},
			want: incomplete,
		},
		"deletions while in doubt": {
			factor: 1,
			change: func(f *fixture) {
				f.rollBack("a", 100)
				f.observe()
				f.rows["a"] = 40
				f.observe()
			},
			want: unconfirmed,
		},
		"counted late": {
			factor: 1,
			change: func(f *fixture) {
				f.restart("a", -1)
				f.observe()
				f.rows["a"] = 0
			},
			want: incomplete,
		},
		"empty during a migration": {
			factor: 1,
			change: func(f *fixture) {
				f.snap.Cluster.Status.FactorMigration = v1beta2.FactorMigration{
					Phase: v1beta2.FactorConverging, StartedAt: new(metav1.Now()),
				}
				f.restart("a", 0)
			},
			want: incomplete,
		},
		"one is empty, one is lost": {
			factor: 2,
			change: func(f *fixture) {
				f.snap.Nodes = f.snap.Nodes[:2]
				f.snap.Cluster.Status.LostNodes = []v1beta2.LostNode{{NodeID: "c"}}
				f.restart("a", 0)
			},
			want: incomplete,
		},
		"taken over": {factor: 3, change: func(f *fixture) { f.recreate(0, 100) }, want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			f := newFixture(c.factor)
			c.change(f)
			f.observe()
			g.Expect(f.checkCanVerify(f.snap).Cause).To(gomega.ContainSubstring("may lack metadata"))

			f.newLeader()
			f.observe()
			f.sampleDisks("newest")
			if c.want == "" { // the peers refill it
				f.rows["a"] = 100
				f.sampleDisks("newest")
			}
			f.recordCatchUp()
			f.trustRefilled(f.snap)
			if c.want != "" { // the peers are asked now
				f.sampleDisks("newest")
			}
			node := f.snap.Nodes[0]
			node.GarageNode.Status.Replication = f.members[0].NodeReplication

			node.GarageNode.Status.Replication.Process = "pod/0"
			g.Expect(node.WhyUnfitForBlockRepair() != "").To(gomega.Equal(c.want != ""))
			g.Expect(f.members[0].Database).To(gomega.Equal(c.want))

			obstacle := f.checkCanVerify(f.snap)
			g.Expect(obstacle.Gate.Reason == v1beta2.ReasonMetadataUnconfirmed).To(gomega.Equal(c.want != ""))

			hasEvidence := c.want == incomplete || f.names(func(n *member) bool { return n.UnknownBlock != "" }) != nil
			g.Expect(obstacle.Gate == gateAccepted).To(gomega.Equal(hasEvidence), "a failed check alone needs no user yet")
			g.Expect(len(f.result(f.snap, obstacle).Waits) > 0).To(gomega.Equal(c.want != ""))
		})
	}
}

func TestDoubtEndsOnlyWithAReferenceToEverySampledBlock(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(1)
	f.rollBack("a", 100)
	f.observe()
	f.recordCatchUp()

	f.trustRefilled(f.snap)
	g.Expect(f.checkCanVerify(f.snap).Cause).To(gomega.ContainSubstring("are being compared"))

	f.members[0].sample.hashes = []string{"newest"}
	f.members[0].lookUpSample(func(string) (bool, error) { return false, errors.New("timeout") })
	g.Expect(f.checkCanVerify(f.snap).Cause).To(gomega.ContainSubstring("cannot be checked: timeout"))

	f.sampleDisks("newest")
	f.observe()

	f.newLeader()
	f.restart("a", 200)
	f.observe()
	f.recordCatchUp()
	f.trustRefilled(f.snap)

	f.sampleDisks("written since")
	g.Expect(f.checkCanVerify(f.snap).Cause).To(gomega.ContainSubstring("file of block newest"))

	f.recreate(50, 200)
	f.observe()
	f.recordCatchUp()
	f.sampleDisks("written since")
	g.Expect(f.checkCanVerify(f.snap).Cause).To(gomega.ContainSubstring("file of block newest"))

	f.unhealthy = "b is down"
	f.members[1].silent = "timeout"
	g.Expect(f.result(f.snap, f.checkCanVerify(f.snap)).Condition.Message).
		To(gomega.ContainSubstring("accept-block-loss="))

	f.unhealthy = ""
	f.forgotten = ""
	f.sampleDisks("written since")
	g.Expect(f.checkCanVerify(f.snap)).To(gomega.BeZero())
}

func TestNodeIsSampledIfItsPeersStayDown(t *testing.T) {
	for uptime, want := range map[time.Duration]bool{0: false, time.Hour: true} {
		f := newFixture(3)
		f.restart("a", 100)
		f.edit("a", func(p *observe.Process) {
			p.Status.Nodes = p.Status.Nodes[:1]
			p.Started = time.Now().Add(-uptime)
		})

		f.observe()
		gomega.NewWithT(t).Expect(f.members[0].needsSample(f.snap, f.canRefill(f.snap), time.Now())).To(gomega.Equal(want))
	}
}

func TestGarageThatKeepsTruncatedBlocksIsScrubbedOnceItHasRoom(t *testing.T) {
	g := gomega.NewWithT(t)
	n := newFixture(3).members[0]
	const total = 10 << 30
	startsScrub := func(version string, available uint64, completedAt int64) bool {
		n.trackFullVolume(observe.Process{Info: adminapi.NodeInfo{
			Version: adminapi.ParseVersion(version),
			Data:    fact.Known(adminapi.Space{Available: available, Total: total}),
		}}, time.Now())
		n.rescrubbing = n.trackScrub(adminapi.Scrub{Enabled: true, CompletedAt: time.Unix(completedAt, 0)})
		return n.rescrubbing
	}

	g.Expect(startsScrub("v2.3.0", 0, 1)).To(gomega.BeFalse())
	g.Expect(startsScrub("v2.2.0", total, 1)).To(gomega.BeFalse())
	g.Expect(n.scrub.VolumeFullAt).To(gomega.BeNil())

	g.Expect(startsScrub("v2.2.0", 0, 1)).To(gomega.BeFalse(), "while the volume is full")
	g.Expect(startsScrub("v2.2.0", total, 1)).To(gomega.BeTrue())

	g.Expect(startsScrub("v2.2.0", 0, 2)).To(gomega.BeFalse(), "it filled again during the scrub")
	g.Expect(n.scrub.VolumeFullAt).NotTo(gomega.BeNil())

	n.scrubWatch = scrubWatch{} // as after an upgrade, or for a new leader
	g.Expect(startsScrub("v2.3.0", total, 2)).To(gomega.BeTrue())
	g.Expect(startsScrub("v2.3.0", total, 3)).To(gomega.BeFalse())
	g.Expect(n.scrub.VolumeFullAt).To(gomega.BeNil())
}

func TestOnlyAWholeNewScrubClearsAReadError(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(3)
	n := f.members[0]
	const (
		startsScrub   = true
		startsNoScrub = false
	)
	expect := func(reported adminapi.Scrub, starts bool, reason string, down ...string) {
		t.Helper()
		g.Expect(n.trackScrub(reported)).To(gomega.Equal(starts))

		n.rescrubbing = starts
		n.node.GarageNode.Status.Scrub = n.scrub
		g.Expect(f.result(f.snap, wait.Wait{}).Condition.Reason).To(gomega.Equal(reason))

		data := health.Replicas(f.snap)
		Discount(f.snap, &data)
		g.Expect(data.Down()).To(gomega.Equal(down))
	}

	busy := &adminapi.WorkerError{Message: "read block: read_semaphore acquire timeout"}
	expect(adminapi.Scrub{Enabled: true, ReadError: busy}, startsNoScrub, v1beta2.ReasonReplicasVerified)

	failure := &adminapi.WorkerError{Message: "IO error"}
	expect(adminapi.Scrub{Enabled: true, ReadError: failure}, startsNoScrub, v1beta2.ReasonBlockErrors, "a")

	n.rescrubbing = true // and another error has replaced that one
	expect(adminapi.Scrub{Enabled: true, CompletedAt: time.Unix(9, 0)}, startsNoScrub, v1beta2.ReasonBlockErrors, "a")

	n.scrubWatch = scrubWatch{}
	expect(adminapi.Scrub{}, startsNoScrub, v1beta2.ReasonBlockErrors, "a")

	n.scrubWatch = scrubWatch{}
	expect(adminapi.Scrub{Enabled: true, Running: true}, startsNoScrub, v1beta2.ReasonRestoringReplicas, "a") // resumed
	expect(adminapi.Scrub{Enabled: true, CompletedAt: time.Unix(1, 0)}, startsScrub, v1beta2.ReasonRestoringReplicas, "a")
	expect(adminapi.Scrub{Enabled: true, CompletedAt: time.Unix(1, 0)}, startsScrub, v1beta2.ReasonRestoringReplicas, "a")
	expect(adminapi.Scrub{Enabled: true, CompletedAt: time.Unix(2, 0)}, startsNoScrub, v1beta2.ReasonReplicasVerified)
}

func TestAcceptanceDoesNotCoverALaterRestart(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(3)
	f.restart("abc", 0)
	f.observe()

	f.snap.Cluster.Annotations = map[string]string{v1beta2.AnnotationAcceptBlockLoss: f.acceptance(f.snap.Cluster).Token}
	g.Expect(f.acceptance(f.snap.Cluster).Given()).To(gomega.BeTrue())

	f.restart("a", 0)
	f.observe()
	g.Expect(f.acceptance(f.snap.Cluster).Given()).To(gomega.BeFalse())
}

func TestOnlyVerifiedNodesCountAsReplicas(t *testing.T) {
	type process = observe.Process
	cut := func(p *process) {
		p.Status.Nodes[0].Up = false
		p.Health.StorageNodes = 3
	}

	for name, c := range map[string]struct {
		nodes   string
		change  func(*process)
		behind  []string
		unknown bool
	}{
		"restart":           {nodes: "a", change: func(p *process) { p.Restarts++ }, behind: []string{"a"}, unknown: false},
		"disconnection":     {nodes: "abc", change: cut, behind: []string{"a"}, unknown: false},
		"partial partition": {nodes: "b", change: cut, unknown: true},
		"new zone": {
			nodes:   "abc",
			change:  func(p *process) { p.Layout.Roles[0].Zone = "y" },
			behind:  []string{"a", "b", "c"},
			unknown: true,
		},
		"new gateway": {
			nodes: "abc",
			change: func(p *process) {
				p.Layout.Version = 2
				p.Layout.Roles = append(p.Layout.Roles, adminapi.NodeRole{ID: "g"})
				p.Layout.Roles[3].Capacity = adminapi.Gateway()
			},
			unknown: false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			f := newFixture(3)
			f.edit(c.nodes, c.change)
			f.observe()
			f.edit("abc", func(p *process) {
				p.Status.Nodes[0].Up = true
				p.Health.StorageNodes = 0
			})
			f.newLeader()
			f.observe()
			data := health.Replicas(f.snap)
			Discount(f.snap, &data)

			g.Expect(data.Down()).To(gomega.Equal(c.behind))
			g.Expect(data.Unknown != "").To(gomega.Equal(c.unknown), data.Unknown)
			g.Expect(f.cluster.Outdated != nil).To(gomega.Equal(c.unknown || c.behind != nil))
		})
	}
}

func TestRestartCountsBeforeTheStatusShowsIt(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(3)
	f.snap.Nodes[0].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: render.ContainerGarage, RestartCount: 1},
	}
	data := health.Replicas(f.snap)
	Discount(f.snap, &data)

	g.Expect(data.Down()).To(gomega.ConsistOf("a"))
	g.Expect(f.snap.Nodes[0].WhyUnfitForBlockRepair()).NotTo(gomega.BeEmpty())
	g.Expect(f.snap.Nodes[1].WhyUnfitForBlockRepair()).To(gomega.BeEmpty())
}

func TestBlockErrorsAndSilenceEndTheReassurance(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(3)
	g.Expect(f.result(f.snap, wait.Wait{}).Condition.Status).To(gomega.Equal(metav1.ConditionTrue))

	f.members[1].BlockErrors = 1
	g.Expect(f.result(f.snap, wait.Wait{}).Condition.Reason).To(gomega.Equal(v1beta2.ReasonBlockErrors))
	g.Expect(f.result(f.snap, wait.Wait{}).Waits).To(gomega.HaveLen(1))

	f.observe()
	f.members[1].BlockErrors = 0 // cleared, but not fetched yet
	f.observe()
	g.Expect(f.cluster.Outdated).To(gomega.HaveValue(gomega.BeTrue()))

	f.members[0].silent = "timeout"
	g.Expect(f.result(f.snap, wait.Wait{}).Condition.Status).To(gomega.Equal(metav1.ConditionUnknown))
}

func TestCollectedTombstonesPutNoDatabaseInDoubt(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(3)
	f.tombstones = 10_000
	f.observe()

	f.tombstones = 0
	f.restart("abc", 100)
	f.observe()
	f.sampleDisks("newest")
	g.Expect(f.names((*member).inDoubt)).To(gomega.BeEmpty())
}

func TestRollbackOfSharedBlocksIsIncomplete(t *testing.T) {
	for name, c := range map[string]struct {
		factor int32
		before func(*fixture)
	}{
		"only replica":   {factor: 1, before: func(*fixture) {}},
		"three replicas": {factor: 3, before: func(*fixture) {}},
		"with tombstones": {factor: 1, before: func(f *fixture) {
			f.tombstones = 600_000
		}},
		"a new leader cannot count a peer": {factor: 3, before: func(f *fixture) {
			f.newLeader()
			f.rows["c"] = -1
		}},
	} {
		f := newFixture(c.factor)
		f.copies = 1_000_000
		f.observe()
		c.before(f)
		f.observe()
		f.observe()

		f.copies = 10_000
		f.tombstones = 0
		f.restart("a", 100)
		f.observe()

		f.sampleDisks("newest")
		if got := f.members[0].Database; got != v1beta1.DatabaseIncomplete {
			t.Errorf("%s: the database is %q", name, got)
		}
	}
}

func TestDeletedCopiesPutNoDatabaseInDoubt(t *testing.T) {
	for _, factor := range []int32{1, 3} {
		f := newFixture(factor)
		f.copies = 1_000_000
		f.observe()

		f.tombstones = f.copies
		f.copies = 0
		f.observe()
		f.observe()

		f.tombstones = 0
		f.restart("abc", 100)
		f.observe()
		f.sampleDisks("newest")
		if doubted := f.names((*member).inDoubt); len(doubted) > 0 {
			t.Errorf("with factor %d, %q are in doubt", factor, doubted)
		}
	}
}

func TestUnreportedTombstonesDoNotRaiseTheMinimum(t *testing.T) {
	for name, hideNodeC := range map[string]func(*fixture){
		"it is not counted":     func(f *fixture) { f.rows["c"] = -1 },
		"it is at another site": func(f *fixture) { f.snap.Nodes = f.snap.Nodes[:2] },
	} {
		f := newFixture(3)
		f.newLeader()
		hideNodeC(f)
		f.tombstones = 10_000

		f.observe()
		if got := f.members[0].MinBlockReferences; got != 50 {
			t.Errorf("%s: the minimum is %d, want 50", name, got)
		}
	}
}

func TestReferenceFloorChangesRarely(t *testing.T) {
	var (
		n   member
		got []int64
	)
	for _, count := range []int64{1, 1, 100, 200, 75, 75, 74, 74, 149, 0, 0} {
		n.trackReferences(observe.Size{BlockReferences: uint64(count), Blocks: uint64(count)}, tombstoneEstimate{})
		got = append(got, n.MinBlockReferences)
	}

	gomega.NewWithT(t).Expect(got).To(gomega.Equal([]int64{1, 1, 50, 50, 50, 50, 50, 37, 75, 75, 0}))
}

func TestScrubStatusHasTheFindingsOfTheLastScrub(t *testing.T) {
	var (
		status = scrubStatus(v1beta1.NodeScrub{}, adminapi.Scrub{})
		got    []int64
	)

	for _, reported := range []adminapi.Scrub{
		{CompletedAt: time.Unix(1, 5), Corruptions: 2},
		{CompletedAt: time.Unix(1, 5), Corruptions: 2},
		{Running: true, Corruptions: 5},
		{CompletedAt: time.Unix(2, 0), Corruptions: 5},
		{CompletedAt: time.Unix(3, 0), Corruptions: 5},
		{CompletedAt: time.Unix(4, 0), Corruptions: 1},
	} {
		status = scrubStatus(status, reported)
		got = append(got, *status.CorruptBlocks)
	}

	gomega.NewWithT(t).Expect(got).To(gomega.Equal([]int64{2, 2, 2, 3, 0, 1}))
	first := scrubStatus(v1beta1.NodeScrub{}, adminapi.Scrub{CompletedAt: time.Unix(1, 0), Corruptions: 5})
	gomega.NewWithT(t).Expect(first.CorruptBlocks).To(gomega.BeNil())
}

func TestBlockIsReportedOnlyAfterThePeersWereAsked(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(3)
	f.restart("bc", 100)
	f.rollBack("a", 100)
	f.observe()
	f.sampleDisks("newest") // while it catches up, only its own database counts

	expectRestoreAdvice := func() {
		t.Helper()
		g.Expect(wait.Describe(f.awaitAcceptance(f.snap.Cluster))).To(gomega.And(
			gomega.ContainSubstring("block newest"), gomega.ContainSubstring("put the newer databases back")))
	}
	expectRestoreAdvice()

	f.recordCatchUp()
	g.Expect(f.checkCanVerify(f.snap).Cause).To(gomega.ContainSubstring("are being compared"))

	f.members[0].lookUpSample(func(string) (bool, error) { return false, errors.New("timeout") })
	g.Expect(f.checkCanVerify(f.snap).Gate).To(gomega.Equal(gateSampled))
	expectRestoreAdvice()

	f.sampleDisks("newest")
	g.Expect(f.checkCanVerify(f.snap).Gate).To(gomega.Equal(gateAccepted))

	f.observe()
	f.newLeader()
	f.observe()
	f.members[0].compare(func(string) (bool, error) { return false, nil }) // before its sample is taken again
	g.Expect(f.awaitAcceptance(f.snap.Cluster).Gate).To(gomega.Equal(gateAccepted))
}
