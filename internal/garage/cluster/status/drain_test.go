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
		"in progress": "False DrainingMember: " + name(2) + " is draining.",
		"cancelling":  "False DrainingMember: " + name(2) + " is getting its role back.",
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
			change:  func(r *Report) { r.Drain = &Drain{} },
			cluster: "True Idle: No drain is in progress.",
			node:    "none",
			scaled:  "False ScaleDownSafe",
			proof:   false,
		},
		"too few": {
			change:  func(r *Report) { r.ScaleDown = "2 are too few" },
			cluster: "True Idle: No drain is in progress.",
			node:    "none",
			scaled:  "True WouldDropBelowReplicationFactor: 2 are too few",
			proof:   false,
		},
		"another mode": {
			change: refused(drain.GateMode),
			cluster: "False UnsupportedConsistencyMode: " + name(2) +
				" cannot start draining: y; x",
			node:   "False PreparationBlocked: The drain cannot start",
			scaled: "False ScaleDownSafe",
			proof:  false,
		},
		"unverified peers": {
			change:  refused(drain.GatePeers),
			cluster: "False UnverifiedPeersBlocked: ",
			node:    "False PreparationBlocked: ",
			scaled:  "False ScaleDownSafe",
			proof:   false,
		},
		"a rollout": {
			change:  refused(drain.GateTurn),
			cluster: "False WaitingForStorageRollout: ",
			node:    "False PreparationBlocked: ",
			scaled:  "False ScaleDownSafe",
			proof:   false,
		},
		"unhealthy": {
			change:  refused(layout.GateAnswers),
			cluster: "False WaitingForClusterHealth: ",
			node:    "False PreparationBlocked: ",
			scaled:  "False ScaleDownSafe",
			proof:   false,
		},
		"in progress": {
			change: func(r *Report) {
				r.Drain = &Drain{Source: name(2), Plan: drain.Plan{
					Phase: drain.PhaseMovingMetadata, Gates: blocked,
					Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now}, Earliest: now,
					Progress: drain.Progress{Files: fact.Known(uint64(42))},
				}}
			},
			cluster: "False Draining: " + name(2) + " is draining, phase MovingMetadata, at most 100 blocks on disk, " +
				"earliest completion " + now.UTC().Format(time.DateTime) +
				" UTC. Waiting: rows. To cancel the drain, set spec.storage.replicas back to 3.",
			node:   "False Preparing: The node is draining, phase MovingMetadata: rows",
			scaled: "False ScaleDownSafe",
			proof:  false,
		},
		"cancelling": {
			change: func(r *Report) {
				r.Drain = &Drain{
					Source: name(2), Plan: drain.Plan{
						Phase: drain.PhaseCancelling, Gates: blocked,
						Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now, Cancelled: true},
					},
				}
			},
			cluster: "False Draining: " + name(2) + " is getting its role back. Waiting: rows",
			node:    "none",
			scaled:  "False ScaleDownSafe",
			proof:   false,
		},
		"annotated": {
			change: func(r *Report) {
				marked := (*r.Nodes)[2].GarageNode
				marked.Annotations = map[string]string{v1beta2.AnnotationDrain: "true"}
				r.Drain = &Drain{Source: name(2), Plan: drain.Plan{
					Phase: drain.PhaseWaitingForBlockGC, Journal: &drain.Journal{Name: name(2), ID: id(2), StartedAt: now},
					Progress: drain.Progress{Files: fact.Known(uint64(0))},
				}}
			},
			cluster: "False Draining: " + name(2) + " is draining, phase WaitingForBlockGC. " +
				"Waiting: the next step is about to start. To cancel the drain, withdraw the request: " +
				"kubectl holdfast drain " + name(2) + " -n ns --cancel",
			node:   "False Preparing: ",
			scaled: "False ScaleDownSafe",
			proof:  false,
		},
		"proved": {
			change:  proved,
			cluster: "True Completed: " + name(2) + " is drained and can be deleted.",
			node:    "True PreparedForDeletion: All of the node's data is on other nodes",
			scaled:  "False ScaleDownSafe",
			proof:   true,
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
			factor: 2,
			fsync:  false,
			plan:   drain.Plan{Phase: drain.PhasePreflight},
			want:   "With replication factor 2" + bytes + power + name(2) + " cannot start draining",
		},
		"factor 1 while draining": {
			factor: 1,
			fsync:  false,
			plan:   drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			want:   "With replication factor 1" + bytes + power + name(2) + " is draining, phase MovingMetadata",
		},
		"factor 1 when complete": {
			factor: 1,
			fsync:  false,
			plan:   drain.Plan{Phase: drain.PhaseFinalCheck, Journal: &done},
			want:   "With replication factor 1" + bytes + power + name(2) + " is drained",
		},
		"fsync enabled": {
			factor: 2,
			fsync:  true,
			plan:   drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			want:   "With replication factor 2" + bytes + name(2) + " is draining, phase MovingMetadata",
		},
		"cancelling": {
			factor: 2,
			fsync:  false,
			plan:   drain.Plan{Phase: drain.PhaseCancelling, Journal: journal},
			want:   name(2) + " is getting its role back",
		},
		"source gone": {
			factor: 2,
			fsync:  false,
			plan:   drain.Plan{Phase: drain.PhaseSourceGone, Journal: journal},
			want:   name(2) + " was deleted before its data was verified on the other nodes",
		},
		"external source": {
			factor: 3,
			fsync:  false,
			plan:   drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			want: name(2) + " is external, so its disks are not scanned " +
				"and the drain relies on Garage's own counts. " + name(2) + " is draining, phase MovingMetadata",
		},
		"factor 3": {
			factor: 3,
			fsync:  false,
			plan:   drain.Plan{Phase: drain.PhaseMovingMetadata, Journal: journal},
			want:   name(2) + " is draining, phase MovingMetadata",
		},
	} {
		r := healthyReport()
		r.Cluster.Spec.Replication.Factor = c.factor
		r.Cluster.Spec.Storage.DataFsync = &c.fsync
		if label == "external source" {
			(*r.Nodes)[2].GarageNode.Spec.External = &v1beta1.ExternalNode{}
			(*r.Nodes)[2].GarageNode.Spec.NodeID = string(id(2))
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
		"drain not evaluated": {change: nil, want: "t"},
		"member unreachable":  {change: func(d *Drain, _ *drain.Journal) { d.Proved = false }, want: "t"},
		"still proved":        {change: func(*Drain, *drain.Journal) {}, want: "t"},
		"completion revoked": {
			change: func(d *Drain, j *drain.Journal) {
				d.Proved = false
				j.CompletedAt = time.Time{}
			},
			want: "",
		},
		"no journal": {
			change: func(d *Drain, _ *drain.Journal) {
				d.Proved = false
				d.Journal = nil
			},
			want: "",
		},
		"journal of another node": {
			change: func(d *Drain, j *drain.Journal) {
				d.Proved = false
				j.Name = name(1)
			},
			want: "",
		},
		"newer completion, unconfirmed": {
			change: func(d *Drain, j *drain.Journal) {
				d.Proved = false
				j.CompletedAt = now.Add(time.Hour)
			},
			want: "",
		},
		"newer completion, confirmed": {
			change: func(_ *Drain, j *drain.Journal) { j.CompletedAt = now.Add(time.Hour) },
			want:   "0303030303030303-4",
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
		"source has its role": {
			roles:  3,
			silent: true,
			ago:    600,
			want:   ". To cancel the drain, set spec.storage.replicas back to 3.",
		},
		"source responds": {
			roles:  2,
			silent: false,
			ago:    0,
			want:   ". To cancel the drain, set spec.storage.replicas back to 3.",
		},
		"possibly just restarting": {
			roles:  2,
			silent: true,
			ago:    599,
			want:   ". To cancel the drain, set spec.storage.replicas back to 3.",
		},
		"lost without a role": {
			roles:  2,
			silent: true,
			ago:    600,
			want: ". If " + name(2) +
				" is permanently lost, replace it: kubectl holdfast replace " + name(2) + " --lost -n " +
				healthyReport().Cluster.Namespace,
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
						p.Status.Nodes[i].Up = false
						p.Status.Nodes[i].LastSeenSecondsAgo = fact.Known(c.ago)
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
			t.Errorf("%s: formatCondition() = %q, want it to end with %q", label, got, c.want)
		}
	}
}
