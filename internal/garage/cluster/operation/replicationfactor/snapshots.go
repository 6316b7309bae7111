package replicationfactor

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// snapshotLifetime is how long a snapshot is recent enough to start the migration, beyond the time that the
	// slowest node needs for its own.
	snapshotLifetime = time.Hour
	// snapshotRetry is long, because a failed attempt can leave a partial copy on the volume.
	snapshotRetry = 5 * time.Minute
)

// A snapshot is a request that runs in the background, because it can outlast a reconcile.
type snapshot struct {
	startedAt time.Time
	// err and took may be read once done is closed.
	done chan struct{}
	err  error
	took time.Duration
}

// state explains why the snapshot, which may be nil, is not usable, and reports whether to request another.
func (s *snapshot) state(now time.Time, lifetime time.Duration) (why string, due bool) {
	const writing = "is writing a metadata snapshot"
	if s == nil || now.Sub(s.startedAt) > lifetime {
		return writing, true
	}

	select {
	case <-s.done: // s.err may now be read
	default:
		return writing, false
	}

	if s.err != nil {
		return "failed to write a metadata snapshot: " + s.err.Error(), now.Sub(s.startedAt) > s.took+snapshotRetry
	}
	return "", false
}

// lifetime returns the age up to which a snapshot counts. None expires because it, or another, is slow.
func (m *Memory) lifetime(now time.Time) time.Duration {
	var slowest time.Duration
	for _, s := range m.snapshots {
		select {
		case <-s.done:
			slowest = max(slowest, s.took)
		default:
			slowest = max(slowest, now.Sub(s.startedAt))
		}
	}
	return slowest + snapshotLifetime
}

func (m *Memory) checkSnapshots(snap observe.Snapshot, now time.Time) wait.Wait {
	return forEach(GateSnapshots, storageNodes(snap), func(node observe.Node) string {
		why, _ := m.snapshots[node.Name()].state(now, m.lifetime(now))
		return why
	}).With(
		wait.EditSpec("Make sure that the snapshot volumes, by default the data volumes, have room for the database"),
		wait.EditSpec("If a snapshot outlasts the RPC timeout, restore spec.replication.factor and raise "+
			"spec.network.rpcTimeout. Change the factor again after that rollout"))
}

// requestedSnapshots returns Input.SnapshotRequested.
func (m *Memory) requestedSnapshots(now time.Time) map[string]bool {
	requested := map[string]bool{}
	for name, s := range m.snapshots {
		_, due := s.state(now, m.lifetime(now))
		requested[name] = !due
	}
	return requested
}

func (m *Memory) takeSnapshots(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	if m.snapshots == nil {
		m.snapshots = map[string]*snapshot{}
	}

	now := env.Clock.Now()
	lifetime := m.lifetime(now)
	for _, node := range storageNodes(snap) {
		if _, due := m.snapshots[node.Name()].state(now, lifetime); !due {
			continue
		}

		api, err := env.Admin.Client(ctx, node)
		if err != nil {
			return err
		}

		started := &snapshot{startedAt: env.Clock.Now(), done: make(chan struct{})}
		m.snapshots[node.Name()] = started
		go func() {
			defer close(started.done)
			_, started.err = api.CreateMetadataSnapshot(context.WithoutCancel(ctx)) // the client sets a timeout
			started.took = env.Clock.Since(started.startedAt)
		}()
		env.Events.Action(node.GarageNode, nil, eventReason, "Snapshot", "Started a metadata snapshot")
	}

	return nil
}
