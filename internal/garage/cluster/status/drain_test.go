package status

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
)

func journal() *drain.Journal {
	return &drain.Journal{
		Name: name(2), ID: id(2), Version: 4, StartedAt: now, Seen: 5, Roles: strings.Repeat("b", 64),
		CompletedAt: now.Add(40 * time.Minute),
	}
}

func TestConditionsOfADrain(t *testing.T) {
	held := []gates.Gate{{Name: drain.GateEmpty, Why: "rows"}}
	proved := func(r *Report) {
		j := journal()
		r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Step: drain.PhaseFinalCheck, Journal: j, Proved: true}}
	}
	refused := func(gate string) func(*Report) {
		return func(r *Report) {
			r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Step: drain.PhasePreflight, Gates: []gates.Gate{{Name: drain.GateWhole, Why: "x"}, {Name: gate, Why: "y"}}}}
		}
	}
	topology := map[string]string{
		"under way":       "False DrainingMember: " + name(2) + " is being taken away, as condition",
		"on the way back": "False DrainingMember: " + name(2) + " gets its role back, as condition",
	}
	rolls := map[string]string{
		"nothing":         "True Converged",
		"under way":       "False Waiting: " + name(2) + " is being taken away: no Pod is replaced meanwhile",
		"on the way back": "False Waiting: " + name(2) + " gets its role back: no Pod is replaced meanwhile",
	}
	for label, c := range map[string]struct {
		change                func(*Report)
		cluster, node, scaled string
		proof                 bool
	}{
		"nothing": {func(r *Report) { r.Drain = &Drain{} }, "True Idle: no node is being taken away", "none", "False ScaleDownSafe", false},
		"too few": {func(r *Report) { r.ScaleDown = "2 are too few" }, "True Idle: no node is being taken away", "none", "True WouldDropBelowReplicationFactor: 2 are too few", false},
		"another mode": {
			refused(drain.GateMode), "False UnsupportedConsistencyMode: " + name(2) + " is to be taken away, which cannot begin: StoreWhole (x); ConsistentMode (y)",
			"False PreparationBlocked: it cannot begin", "False ScaleDownSafe", false,
		},
		"unverified peers": {refused(drain.GatePeers), "False UnverifiedPeersBlocked: ", "False PreparationBlocked: ", "False ScaleDownSafe", false},
		"a rollout":        {refused(drain.GateBusy), "False WaitingForStorageRollout: ", "False PreparationBlocked: ", "False ScaleDownSafe", false},
		"not whole":        {refused(drain.GateAnswers), "False WaitingForClusterHealth: ", "False PreparationBlocked: ", "False ScaleDownSafe", false},
		"under way": {
			func(r *Report) {
				r.Drain = &Drain{Source: name(2), Plan: drain.Plan{
					Step: drain.PhaseMovingMetadata, Gates: held, Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now}, Earliest: now,
					Figures: drain.Figures{Rows: fact.Known(uint64(42)), Queue: fact.Unknown[uint64]("x"), Files: fact.Unknown[uint64]("x")},
				}}
			},
			"False Draining: " + name(2) + " is being taken away, step MovingMetadata, at most 100 rows left on it; the end is not before " + now.UTC().Format(time.DateTime) +
				" UTC; waiting for TablesEmpty (rows); to call it off, put spec.storage.replicas back to 3",
			"False Preparing: it gives away what it holds, step MovingMetadata: TablesEmpty (rows)", "False ScaleDownSafe", false,
		},
		"on the way back": {
			func(r *Report) {
				r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Step: drain.PhaseCancelling, Gates: held, Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now, Cancelled: true}}}
			},
			"False Draining: " + name(2) + " gets its role back; waiting for TablesEmpty (rows)", "none", "False ScaleDownSafe", false,
		},
		"marked": {
			func(r *Report) {
				marked := (*r.Nodes)[2].GarageNode
				marked.Annotations = map[string]string{v1beta2.AnnotationDrain: "true"}
				r.Drain = &Drain{Source: name(2), Plan: drain.Plan{
					Step: drain.PhaseWaitingForBlockGC, Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now}, Figures: drain.Figures{Rows: fact.Known(uint64(0))},
				}}
			},
			"False Draining: " + name(2) + " is being taken away, step WaitingForBlockGC, no rows left on it; to call it off, kubectl annotate garagenode " + name(2) + " -n ns garage.rajsingh.info/drain-",
			"False Preparing: ", "False ScaleDownSafe", false,
		},
		"proved": {
			proved, "True Completed: " + name(2) + " holds nothing that is needed, and may be deleted",
			"True PreparedForDeletion: everything on it is on the other nodes", "False ScaleDownSafe", true,
		},
	} {
		r := resting()
		r.Drain = &Drain{}
		c.change(&r)
		cluster, nodes := r.all()
		node := nodes[name(2)]
		for kind, pair := range map[string][2]string{
			"StorageDrainReady":       {told(cluster.Conditions, v1beta2.ConditionStorageDrainReady), c.cluster},
			"StorageScaleDownBlocked": {told(cluster.Conditions, v1beta2.ConditionStorageScaleDownBlocked), c.scaled},
			"DrainPrepared":           {told(node.Conditions, v1beta1.ConditionDrainPrepared), c.node},
			"StorageTopologyReady":    {told(cluster.Conditions, v1beta2.ConditionStorageTopologyReady), topology[label]},
			"StorageRolloutReady":     {told(cluster.Conditions, v1beta2.ConditionStorageRolloutReady), rolls[label]},
		} {
			if !strings.HasPrefix(pair[0], pair[1]) {
				t.Errorf("%s: %s is\n%s, want\n%s", label, kind, pair[0], pair[1])
			}
		}
		if drains := r.Drain.Takes(name(2)); (*cluster.DrainingNodes == 1) != drains {
			t.Errorf("%s: %d nodes are drained", label, *cluster.DrainingNodes)
		}
		if (node.DrainProof.NodeID == string(id(2))) != c.proof {
			t.Errorf("%s: the proof is %+v", label, node.DrainProof)
		}
	}
}

// What a drain does not show is said from the beginning, and first.
func TestFewCopies(t *testing.T) {
	const (
		bytes = " a scrub and a blockRc repair before the drain are yours: it sees that a block is there, not that its bytes are right; "
		power = "and with storage.dataFsync off, a host that loses its power within about a minute of a copy can lose it; "
	)
	journal := &drain.Journal{Name: name(2), ID: id(2), StartedAt: now}
	done := *journal
	done.CompletedAt = now
	for label, c := range map[string]struct {
		factor int32
		fsync  bool
		plan   drain.Plan
		want   string
	}{
		"two copies, as it is asked for":  {2, false, drain.Plan{Step: drain.PhasePreflight}, "with a replication factor of 2" + bytes + power + name(2) + " is to be taken away"},
		"one copy, as it goes on":         {1, false, drain.Plan{Step: drain.PhaseMovingMetadata, Journal: journal}, "with a replication factor of 1" + bytes + power + name(2) + " is being taken away, step MovingMetadata"},
		"one copy, and it may be deleted": {1, false, drain.Plan{Step: drain.PhaseFinalCheck, Journal: &done}, "with a replication factor of 1" + bytes + power + name(2) + " holds nothing"},
		"data is written through":         {2, true, drain.Plan{Step: drain.PhaseMovingMetadata, Journal: journal}, "with a replication factor of 2" + bytes + name(2) + " is being taken away, step MovingMetadata"},
		"it gets its role back":           {2, false, drain.Plan{Step: drain.PhaseCancelling, Journal: journal}, name(2) + " gets its role back"},
		"it is gone":                      {2, false, drain.Plan{Step: drain.PhaseSourceGone, Journal: journal}, name(2) + " is gone, and nothing shows that what it held is on the other nodes"},
		"it runs elsewhere": {3, false, drain.Plan{Step: drain.PhaseMovingMetadata, Journal: journal}, name(2) + " runs elsewhere, so that nobody looks at its disks: " +
			"that no block is left there is Garage's word alone; " + name(2) + " is being taken away, step MovingMetadata"},
		"three copies": {3, false, drain.Plan{Step: drain.PhaseMovingMetadata, Journal: journal}, name(2) + " is being taken away, step MovingMetadata"},
	} {
		r := resting()
		r.Cluster.Spec.Replication.Factor, r.Cluster.Spec.Storage.DataFsync = c.factor, &c.fsync
		if label == "it runs elsewhere" {
			(*r.Nodes)[2].GarageNode.Spec.External, (*r.Nodes)[2].GarageNode.Spec.NodeID = &v1beta1.ExternalNode{}, string(id(2))
		}
		r.Drain = &Drain{Source: name(2), Plan: c.plan}
		cluster, _ := r.all()
		if got := meta.FindStatusCondition(cluster.Conditions, v1beta2.ConditionStorageDrainReady).Message; !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: it says\n%s, want\n%s", label, got, c.want)
		}
	}
}

// The proof of a node stays while nothing is seen to the contrary, and goes when something is, or when no journal stands behind it.
func TestProofStaysAndGoes(t *testing.T) {
	for label, c := range map[string]struct {
		change func(*Drain, *drain.Journal)
		want   string
	}{
		"the pass did not come to it": {nil, "t"},
		"a member is silent":          {func(d *Drain, _ *drain.Journal) { d.Proved = false }, "t"},
		"it is seen once more":        {func(*Drain, *drain.Journal) {}, "t"},
		"not any more":                {func(d *Drain, j *drain.Journal) { d.Proved, j.CompletedAt = false, time.Time{} }, ""},
		"no journal is there":         {func(d *Drain, _ *drain.Journal) { d.Proved, d.Journal = false, nil }, ""},
		"another node's is":           {func(d *Drain, j *drain.Journal) { d.Proved, j.Name = false, name(1) }, ""},
		"another proof is begun":      {func(d *Drain, j *drain.Journal) { d.Proved, j.CompletedAt = false, now.Add(time.Hour) }, ""},
		"another proof is there":      {func(_ *Drain, j *drain.Journal) { j.CompletedAt = now.Add(time.Hour) }, "0303030303030303-4"},
	} {
		r := resting()
		node, _ := r.Nodes.Get(name(2))
		j := journal()
		node.GarageNode.Status.DrainProof = v1beta1.DrainProof{TransactionID: "t", NodeID: string(id(2)), LayoutVersion: 5, RoleHash: "h", CompletedAt: new(metav1.NewTime(j.CompletedAt))}
		if c.change != nil {
			r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Step: drain.PhaseFinalCheck, Journal: j, Proved: true}}
			c.change(r.Drain, j)
		}
		if got := r.Node(node, now).DrainProof; got.TransactionID != c.want {
			t.Errorf("%s: the proof is %+v", label, got)
		}
	}
}

// A source that is lost when its role has gone is called off by nobody: what a person can do is to give it up.
func TestALostSource(t *testing.T) {
	for label, c := range map[string]struct {
		roles  int
		silent bool
		ago    uint64
		want   string
	}{
		"it has its role":        {3, true, 600, "; to call it off, put spec.storage.replicas back to 3"},
		"it answers":             {2, false, 0, "; to call it off, put spec.storage.replicas back to 3"},
		"it may only restart":    {2, true, 599, "; to call it off, put spec.storage.replicas back to 3"},
		"it is lost without one": {2, true, 600, "; if " + name(2) + " is lost for good, give up what only it has, and delete it: kubectl annotate garagenode " + name(2) + " -n ns garage.rajsingh.info/allow-missing-data=true"},
	} {
		r := resting()
		for i := range 3 {
			says(r, i, func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[:c.roles] })
		}
		if c.silent {
			silence(r, 2)
			says(r, 0, func(p *observe.Process) {
				for i := range p.Status.Nodes {
					if p.Status.Nodes[i].ID == id(2) {
						p.Status.Nodes[i].Up, p.Status.Nodes[i].LastSeenSecondsAgo = false, fact.Known(c.ago)
					}
				}
			})
			says(r, 1, func(p *observe.Process) { p.Status.Nodes = nil })
		}
		r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Step: drain.PhaseMovingMetadata, Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now}}}
		cluster, _ := r.all()
		if got := told(cluster.Conditions, v1beta2.ConditionStorageDrainReady); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s: %s", label, got)
		}
	}
}
