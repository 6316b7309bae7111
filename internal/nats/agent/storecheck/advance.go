package storecheck

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

// AdvanceKey is the key in a server's ConfigMap of a list of Advance, as JSON.
const AdvanceKey = "advance.json"

// An Advance moves the end of a replica up to its Raft snapshot. The snapshot's author had flushed the messages between
// them, so they were removed if no replica has them. A request has no effect once the replica or its snapshot has
// changed, so it can be repeated or outdated.
type Advance struct {
	Account   string `json:"account"`
	Stream    string `json:"stream"`
	RaftGroup string `json:"raftGroup"`
	// Last is the replica's last sequence, according to the server process that began at Started.
	Last    uint64    `json:"last"`
	Started time.Time `json:"started"`
	// Limit is the sequence up to which no replica had a message after Last.
	Limit uint64 `json:"limit"`
}

// advanceAll carries out the requests in file. A failure does not keep the server from starting its other streams.
func advanceAll(ctx context.Context, file string, store scrub.Store, system string) {
	var requests []Advance
	text, _ := os.ReadFile(file) // it exists only while a stream is deadlocked
	if err := json.Unmarshal(text, &requests); err != nil {
		return
	}

	for _, a := range requests {
		if err := a.run(ctx, store, system); err != nil {
			slog.WarnContext(ctx, "A stream cannot be advanced to its Raft snapshot", "stream", a.Stream, "error", err)
		}
	}
}

func (a Advance) run(ctx context.Context, store scrub.Store, system string) error {
	if err := checkNames(a.Account, a.Stream, a.RaftGroup); err != nil {
		return err
	}

	dir := filepath.Join(store.Dir, system, "_js_", a.RaftGroup, "snapshots")
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if len(files) != 1 { // the server deletes the others when it starts
		return fmt.Errorf("it has %d snapshots", len(files))
	}
	info, err := files[0].Info()
	if err != nil || !info.ModTime().Before(a.Started) {
		return err
	}

	snapshot, err := os.ReadFile(filepath.Join(dir, info.Name()))
	if err != nil {
		return err
	}
	end, err := scrub.SnapshotEnd(a.RaftGroup, snapshot)
	if err != nil {
		return err
	}
	if end > a.Limit {
		return fmt.Errorf("another replica has sequence %d", a.Limit+1)
	}

	id := scrub.StreamID{Account: a.Account, Name: a.Stream}
	return store.Advance(ctx, id, a.Last, end, info.ModTime(), func(block scrub.Cut) error {
		slog.InfoContext(ctx, "Advancing a stream to its Raft snapshot", "stream", id.String(), "from", a.Last, "to", end)
		return writeThrough(block.Path+".tmp", block.Path, block.New)
	})
}
