package streams

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

// Restoring a stream with one replica is slow on a server that flushes every write, because the server flushes each
// message. The server does not flush each message of a replicated stream, and flushes the whole stream before it
// completes a change to one replica. In a cluster, a restore therefore adds a spare replica for the transfer.

const (
	// metadataSpare is in the metadata of a stream whose second replica is only a spare.
	metadataSpare = "backup.holdfast.dev/spare-replica"
	// spareMessages is the number of messages whose flushes take about as long as the removal of a replica.
	spareMessages = 5000
)

// withSpareReplica returns the configuration for a transfer with a spare replica, or nil if that would not help.
func (c *Client) withSpareReplica(a *archive, config object) object {
	flushesEach := replicasOf(config) == 1 && config.text("storage") == "file" && config.text("persist_mode") != "async"
	if !flushesEach || a.legacy || a.State.Msgs < spareMessages || c.conn.ConnectedClusterName() == "" {
		return nil
	}

	metadata := maps.Clone(config.child("metadata"))
	metadata[metadataSpare] = "true"
	config = maps.Clone(config)
	config["metadata"] = map[string]any(metadata)
	config["num_replicas"] = json.Number("2")
	return config
}

// replicasOf returns the number of replicas without a spare one.
func replicasOf(config object) int64 {
	if config.child("metadata")[metadataSpare] != nil || config["num_replicas"] == 1 {
		return 1
	}
	return config.number("num_replicas")
}

// sendQuickly is like send, but uses a spare replica if that helps and the cluster has room for one.
func (c *Client) sendQuickly(
	ctx context.Context, a *archive, config object, changes edits, e *expectation,
) (target, error) {
	spare := c.withSpareReplica(a, config)
	if _, isRefused := c.refusedSpares.Load(e.stream); spare == nil || isRefused {
		return c.send(ctx, a, config, changes, e)
	}

	err := c.upload(ctx, a, spare, changes, e)
	if err == nil {
		err = c.removeSpareReplica(ctx, e.stream)
	}
	if err != nil && ctx.Err() == nil && failure.Reason(err) == task.SourceFailed {
		slog.Info("Cannot restore with a spare replica", "stream", e.stream, "error", err)
		c.refusedSpares.Store(e.stream, true)
		return target{}, errSpareRefused
	}
	if err != nil {
		return target{}, err
	}
	return c.awaitComplete(ctx, *e)
}

// errSpareRefused asks for another transfer, which has no spare replica.
var errSpareRefused = failure.New(task.SourceFailed, "the cluster has no room for a spare replica")

// removeSpareReplica returns when the stream has one replica, which is then on the disk.
func (c *Client) removeSpareReplica(ctx context.Context, stream string) error {
	deadline := time.Now().Add(restartPatience)
	for interval := firstComparison; time.Now().Before(deadline); interval = min(2*interval, pollInterval/4) {
		current, err := c.awaitLeader(ctx, stream)
		switch {
		case err != nil:
			return err
		case current == nil || current.isLeaderless():
		case current.Config.child("metadata")[metadataSpare] != nil:
			delete(current.Config.child("metadata"), metadataSpare)
			current.Config["num_replicas"] = 1
			update := func() error { return c.call(ctx, "STREAM.UPDATE."+stream, current.Config, nil) }
			if err := patiently(ctx, update); err != nil {
				return err
			}
		case current.Cluster["desired"] == nil && current.Cluster["replicas"] == nil:
			return nil
		}
		if err := sleep.For(ctx, interval); err != nil {
			return err
		}
	}
	return failure.New(task.SourceFailed, "the cluster has not removed the spare replica")
}
