package housekeeping

import (
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

const (
	// snapshotInterval keeps both snapshots within the 24 hours for which Garage remembers deletions. It also
	// separates two attempts, because one that fails can leave a partial copy.
	snapshotInterval = 6 * time.Hour
	// minUptime leaves time to notice that a process has started on a bad database.
	minUptime = time.Hour
)

// Snapshots has the latest attempt of each node, by name.
type Snapshots map[string]*attempt

// An attempt runs in the background, because it can outlast a reconcile. The other fields may be read once done is
// closed.
type attempt struct {
	at      metav1.Time
	done    chan struct{}
	err     error
	endedAt time.Time
}

// Run starts the snapshots that are due, and records those that have ended.
func (s Snapshots) Run(ctx context.Context, env step.Env, snap observe.Snapshot) (out outcome.Outcome) {
	now := env.Clock.Now()
	for _, node := range snap.Nodes {
		if node.GarageNode.Status.Replication.UnknownBlock != "" && render.OperatorSnapshots(snap.Cluster, node.GarageNode) {
			out.Warnings = append(out.Warnings, "The metadata snapshots of "+node.Name()+" are paused until you restore "+
				"or accept its database, as the condition FullyReplicated describes")
		}

		if last := s[node.Name()]; last != nil && (!last.hasEnded() || now.Sub(last.endedAt) < snapshotInterval) {
			if !last.hasEnded() && now.Sub(last.at.Time) > time.Hour {
				out.Warnings = append(out.Warnings, "The metadata snapshot of "+node.Name()+" has run for over an hour")
			}
			if err := last.record(ctx, env, node.GarageNode); errors.Is(err, adminapi.ErrSlowSnapshot) {
				out.Warnings = append(out.Warnings, "The metadata snapshot of "+node.Name()+" is unconfirmed: "+err.Error())
			} else if err != nil {
				out.Warnings = append(out.Warnings, "The metadata snapshot of "+node.Name()+" failed: "+err.Error())
			}
			continue
		}
		if !isSnapshotDue(snap, node, now) {
			continue
		}

		api, err := env.Admin.Client(ctx, node)
		if err != nil {
			return step.Fail(snap.Cluster, err)
		}

		started := &attempt{at: metav1.NewTime(now.Truncate(time.Second)), done: make(chan struct{})}
		s[node.Name()] = started
		out.Incomplete = true
		go func() {
			defer close(started.done)
			_, started.err = api.CreateMetadataSnapshot(context.WithoutCancel(ctx)) // the client sets a timeout
			started.endedAt = env.Clock.Now()
		}()
	}
	return out
}

func (a *attempt) hasEnded() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// record writes the time of a successful attempt to the node's status, or returns the error of a failed one. It does
// nothing while the attempt runs. The next reconcile repeats a status write that fails.
func (a *attempt) record(ctx context.Context, env step.Env, node *v1beta1.GarageNode) error {
	if !a.hasEnded() {
		return nil
	}
	if a.err == nil && !a.at.Equal(node.Status.LastSnapshotAt) {
		_ = env.EditStatus(ctx, node, func(status *v1beta1.GarageNodeStatus) { status.LastSnapshotAt = a.at.DeepCopy() })
	}
	return a.err
}

// isSnapshotDue reports whether the operator should take a snapshot of the node now.
func isSnapshotDue(snap observe.Snapshot, node observe.Node, now time.Time) bool {
	status := node.GarageNode.Status
	process, responds := snap.Processes.Verified(node).Get()
	if !responds || node.IsSuspended() || !render.OperatorSnapshots(snap.Cluster, node.GarageNode) {
		return false
	}

	if process.Uptime < minUptime || mayNeedOlderSnapshots(snap, node) || snap.LacksSnapshotRoom(node, status) {
		return false
	}

	last := ptr.Deref(status.LastSnapshotAt, metav1.Time{})
	return now.Sub(last.Time) >= snapshotInterval
}

// mayNeedOlderSnapshots reports whether the existing snapshots may be better than a new one. Garage keeps only two.
func mayNeedOlderSnapshots(snap observe.Snapshot, node observe.Node) bool {
	replication := node.GarageNode.Status.Replication
	databaseSuspect := replication.Database == v1beta1.DatabaseIncomplete || replication.UnknownBlock != ""
	beingChecked := len(node.SamplePods) > 0 || len(replication.UncheckedOutages) > 0
	return databaseSuspect || beingChecked || node.Repairing() || snap.Cluster.Status.FactorMigration.Running()
}
