package replicationfactor

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// snapshotLifetime is how long a snapshot is recent enough to start the migration.
	snapshotLifetime = time.Hour
	// snapshotRetry is long, because a failed attempt can leave a partial copy on the volume.
	snapshotRetry = 5 * time.Minute
)

// A snapshot is a request that runs in the background, because it can outlast a reconcile.
type snapshot struct {
	startedAt time.Time
	// err may be read once done is closed.
	done chan struct{}
	err  error
}

// state explains why the snapshot, which may be nil, is not usable, and reports whether to request another.
func (s *snapshot) state(now time.Time) (why string, due bool) {
	const writing = "is writing a metadata snapshot"
	if s == nil || now.Sub(s.startedAt) > snapshotLifetime {
		return writing, true
	}

	select {
	case <-s.done: // s.err may now be read
	default:
		return writing, false
	}

	if s.err != nil {
		return "failed to write a metadata snapshot: " + s.err.Error(), now.Sub(s.startedAt) > snapshotRetry
	}
	return "", false
}

func (m *Memory) checkSnapshots(snap observe.Snapshot, now time.Time) wait.Wait {
	return forEach(GateSnapshots, storageNodes(snap), func(node observe.Node) string {
		why, _ := m.snapshots[node.Name()].state(now)
		return why
	}).With(wait.EditSpec("Make sure that the metadata volumes have room for a snapshot"))
}

func (m *Memory) takeSnapshots(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	if m.snapshots == nil {
		m.snapshots = map[string]*snapshot{}
	}

	for _, node := range storageNodes(snap) {
		if _, due := m.snapshots[node.Name()].state(env.Clock.Now()); !due {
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
		}()
		env.Events.Action(node.GarageNode, nil, eventReason, "Snapshot", "Started a metadata snapshot")
	}

	return nil
}
