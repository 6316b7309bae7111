package status

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func journal() *drain.Journal {
	return &drain.Journal{
		Name: name(2), ID: id(2), Version: 4, StartedAt: now, Seen: 5, Roles: strings.Repeat("b", 64),
		CompletedAt: now.Add(40 * time.Minute),
	}
}

func TestDrainConditions(t *testing.T) {
	blocked := []wait.Wait{{Gate: drain.GateEmpty, Cause: "rows"}}
	proved := func(r *Report) {
		j := journal()
		r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Phase: drain.PhaseFinalCheck, Journal: j, Proved: true}}
	}
	refused := func(gate wait.Gate) func(*Report) {
		return func(r *Report) {
			r.Drain = &Drain{
				Source: name(2), Plan: drain.Plan{
					Phase: drain.PhasePreflight, Gates: []wait.Wait{{Gate: health.GateHealthy, Cause: "x"}, {Gate: gate, Cause: "y"}},
				},
			}
		}
	}
	topology := map[string]string{
		"in progress": "False DrainingMember: " + name(2) + " is draining. See condition",
		"cancelling":  "False DrainingMember: " + name(2) + " is getting its role back. See condition",
	}
	rolls := map[string]string{
		"nothing":     "True Converged",
		"in progress": "False Waiting: " + name(2) + " is draining. Rollouts wait until the drain ends.",
		"cancelling":  "False Waiting: " + name(2) + " is getting its role back. Rollouts wait until the drain ends.",
	}
	for label, c := range map[string]struct {
		change                func(*Report)
		cluster, node, scaled string
		proof                 bool
	}{
		"nothing": {
			func(r *Report) { r.Drain = &Drain{} }, "True Idle: No drain is in progress.", "none", "False ScaleDownSafe", false,
		},
		"too few": {
			func(r *Report) { r.ScaleDown = "2 are too few" }, "True Idle: No drain is in progress.", "none",
			"True WouldDropBelowReplicationFactor: 2 are too few", false,
		},
		"another mode": {
			refused(drain.GateMode), "False UnsupportedConsistencyMode: " + name(2) +
				" cannot start draining: y; x",
			"False PreparationBlocked: The drain cannot start", "False ScaleDownSafe", false,
		},
		"unverified peers": {
			refused(drain.GatePeers), "False UnverifiedPeersBlocked: ", "False PreparationBlocked: ",
			"False ScaleDownSafe", false,
		},
		"a rollout": {
			refused(drain.GateBusy), "False WaitingForStorageRollout: ", "False PreparationBlocked: ",
			"False ScaleDownSafe", false,
		},
		"unhealthy": {
			refused(layout.GateAnswers), "False WaitingForClusterHealth: ", "False PreparationBlocked: ",
			"False ScaleDownSafe", false,
		},
		"in progress": {
			func(r *Report) {
				r.Drain = &Drain{Source: name(2), Plan: drain.Plan{
					Phase: drain.PhaseMovingMetadata, Gates: blocked,
					Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now}, Earliest: now,
					Progress: drain.Progress{Files: fact.Known(uint64(42))},
				}}
			},
			"False Draining: " + name(2) + " is draining, phase MovingMetadata, at most 100 blocks on disk, " +
				"earliest completion " + now.UTC().Format(time.DateTime) +
				" UTC. Waiting: rows. To cancel the drain, set spec.storage.replicas back to 3.",
			"False Preparing: The node is draining, phase MovingMetadata: rows", "False ScaleDownSafe", false,
		},
		"cancelling": {
			func(r *Report) {
				r.Drain = &Drain{
					Source: name(2), Plan: drain.Plan{
						Phase: drain.PhaseCancelling, Gates: blocked,
						Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now, Cancelled: true},
					},
				}
			},
			"False Draining: " + name(2) + " is getting its role back. Waiting: rows", "none",
			"False ScaleDownSafe", false,
		},
		"annotated": {
			func(r *Report) {
				marked := (*r.Nodes)[2].GarageNode
				marked.Annotations = map[string]string{v1beta2.AnnotationDrain: "true"}
				r.Drain = &Drain{Source: name(2), Plan: drain.Plan{
					Phase: drain.PhaseWaitingForBlockGC, Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now},
					Progress: drain.Progress{Files: fact.Known(uint64(0))},
				}}
			},
			"False Draining: " + name(2) + " is draining, phase WaitingForBlockGC. " +
				"Waiting: the operator is taking the next step. To cancel the drain, remove its annotation: " +
				"kubectl annotate garagenode " + name(2) + " -n ns garage.rajsingh.info/drain-",
			"False Preparing: ", "False ScaleDownSafe", false,
		},
		"proved": {
			proved, "True Completed: " + name(2) + " is drained and can be deleted.",
			"True PreparedForDeletion: All of the node's data is on other nodes", "False ScaleDownSafe", true,
		},
	} {
		r := healthyReport()
		r.Drain = &Drain{}
		c.change(&r)
		cluster, nodes := r.all()
		node := nodes[name(2)]
		for kind, pair := range map[string][2]string{
			"StorageDrainReady":       {formatCondition(cluster.Conditions, v1beta2.ConditionStorageDrainReady), c.cluster},
			"StorageScaleDownBlocked": {formatCondition(cluster.Conditions, v1beta2.ConditionStorageScaleDownBlocked), c.scaled},
			"DrainPrepared":           {formatCondition(node.Conditions, v1beta1.ConditionDrainPrepared), c.node},
			"StorageTopologyReady": {
				formatCondition(cluster.Conditions, v1beta2.ConditionStorageTopologyReady), topology[label],
			},
			"StorageRolloutReady": {formatCondition(cluster.Conditions, v1beta2.ConditionStorageRolloutReady), rolls[label]},
		} {
			if !strings.HasPrefix(pair[0], pair[1]) {
				t.Errorf("%s: %s is\n%s, want\n%s", label, kind, pair[0], pair[1])
			}
		}
		if drains := r.Drain.IsDraining(name(2)); (*cluster.DrainingNodes == 1) != drains {
			t.Errorf("%s: %d nodes are drained", label, *cluster.DrainingNodes)
		}
		if (node.DrainProof.NodeID == string(id(2))) != c.proof {
			t.Errorf("%s: the proof is %+v", label, node.DrainProof)
		}
	}
}

func TestDrainCaveatsComeFirst(t *testing.T) {
	const (
		bytes = ", run a blockRc repair first: a drain does not verify reference counts. "
		power = "With storage.dataFsync off, a power failure can lose blocks copied in the last minute. "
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
		"factor 2 in preflight": {
			2, false, drain.Plan{Phase: drain.PhasePreflight},
			"With replication factor 2" + bytes + power + name(2) + " cannot start draining",
		},
		"factor 1 while draining": {
			1, false, drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			"With replication factor 1" + bytes + power + name(2) + " is draining, phase MovingMetadata",
		},
		"factor 1 when complete": {
			1, false, drain.Plan{Phase: drain.PhaseFinalCheck, Journal: &done},
			"With replication factor 1" + bytes + power + name(2) + " is drained",
		},
		"fsync enabled": {
			2, true, drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			"With replication factor 2" + bytes + name(2) + " is draining, phase MovingMetadata",
		},
		"cancelling": {
			2, false, drain.Plan{Phase: drain.PhaseCancelling, Journal: journal}, name(2) + " is getting its role back",
		},
		"source gone": {
			2, false, drain.Plan{Phase: drain.PhaseSourceGone, Journal: journal},
			name(2) + " was deleted before its data was verified on the other nodes",
		},
		"external source": {
			3, false, drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			name(2) + " is external, so its disks are not scanned " +
				"and the drain relies on Garage's own counts. " + name(2) + " is draining, phase MovingMetadata",
		},
		"factor 3": {
			3, false, drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			name(2) + " is draining, phase MovingMetadata",
		},
	} {
		r := healthyReport()
		r.Cluster.Spec.Replication.Factor, r.Cluster.Spec.Storage.DataFsync = c.factor, &c.fsync
		if label == "external source" {
			(*r.Nodes)[2].GarageNode.Spec.External, (*r.Nodes)[2].GarageNode.Spec.NodeID = &v1beta1.ExternalNode{}, string(id(2))
		}
		r.Drain = &Drain{Source: name(2), Plan: c.plan}
		cluster, _ := r.all()
		if got := meta.FindStatusCondition(cluster.Conditions, v1beta2.ConditionStorageDrainReady).
			Message; !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got\n%s, want\n%s", label, got, c.want)
		}
	}
}

func TestProofFollowsJournal(t *testing.T) {
	for label, c := range map[string]struct {
		change func(*Drain, *drain.Journal)
		want   string
	}{
		"drain not evaluated":     {nil, "t"},
		"member unreachable":      {func(d *Drain, _ *drain.Journal) { d.Proved = false }, "t"},
		"still proved":            {func(*Drain, *drain.Journal) {}, "t"},
		"completion revoked":      {func(d *Drain, j *drain.Journal) { d.Proved, j.CompletedAt = false, time.Time{} }, ""},
		"no journal":              {func(d *Drain, _ *drain.Journal) { d.Proved, d.Journal = false, nil }, ""},
		"journal of another node": {func(d *Drain, j *drain.Journal) { d.Proved, j.Name = false, name(1) }, ""},
		"newer completion, unconfirmed": {
			func(d *Drain, j *drain.Journal) { d.Proved, j.CompletedAt = false, now.Add(time.Hour) }, "",
		},
		"newer completion, confirmed": {
			func(_ *Drain, j *drain.Journal) { j.CompletedAt = now.Add(time.Hour) }, "0303030303030303-4",
		},
	} {
		r := healthyReport()
		node, _ := r.Nodes.Get(name(2))
		j := journal()
		node.GarageNode.Status.DrainProof = v1beta1.DrainProof{
			TransactionID: "t", NodeID: string(id(2)), LayoutVersion: 5, RoleHash: "h",
			CompletedAt: new(metav1.NewTime(j.CompletedAt)),
		}
		if c.change != nil {
			r.Drain = &Drain{Source: name(2), Plan: drain.Plan{Phase: drain.PhaseFinalCheck, Journal: j, Proved: true}}
			c.change(r.Drain, j)
		}
		if got := r.Node(node, now).DrainProof; got.TransactionID != c.want {
			t.Errorf("%s: the proof is %+v", label, got)
		}
	}
}

// A drain whose source is lost after the removal cannot be cancelled, so the message points to the recovery.
func TestLostSourceHint(t *testing.T) {
	for label, c := range map[string]struct {
		roles  int
		silent bool
		ago    uint64
		want   string
	}{
		"source has its role":      {3, true, 600, ". To cancel the drain, set spec.storage.replicas back to 3."},
		"source responds":          {2, false, 0, ". To cancel the drain, set spec.storage.replicas back to 3."},
		"possibly just restarting": {2, true, 599, ". To cancel the drain, set spec.storage.replicas back to 3."},
		"lost without a role": {
			2, true, 600, ". If " + name(2) +
				" is permanently lost, follow condition StorageRecoveryReady.",
		},
	} {
		r := healthyReport()
		for i := range 3 {
			editProcess(r, i, func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[:c.roles] })
		}
		if c.silent {
			makeUnreachable(r, 2)
			editProcess(r, 0, func(p *observe.Process) {
				for i := range p.Status.Nodes {
					if p.Status.Nodes[i].ID == id(2) {
						p.Status.Nodes[i].Up, p.Status.Nodes[i].LastSeenSecondsAgo = false, fact.Known(c.ago)
					}
				}
			})
			editProcess(r, 1, func(p *observe.Process) { p.Status.Nodes = nil })
		}
		r.Drain = &Drain{
			Source: name(2), Plan: drain.Plan{
				Phase: drain.PhaseMovingMetadata, Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now},
			},
		}
		cluster, _ := r.all()
		if got := formatCondition(cluster.Conditions, v1beta2.ConditionStorageDrainReady); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s: %s", label, got)
		}
	}
}
