package storecheck

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

const (
	// ContentsKey is the key in a server's ConfigMap of the Contents that a copy of its volume must have, as JSON.
	ContentsKey = "expected-contents"

	// KeyDir is where an encrypted server's secret settings are mounted.
	KeyDir = "/etc/nats-extra-config"
	// KeyFile is the name of those settings in KeyDir.
	KeyFile = "extra.conf"
)

// Contents has the last sequence of each file stream of a server, by account ID and stream name.
type Contents map[string]map[string]uint64

// compareContents returns CompleteRecord or PartialRecord, or "" if there are no Contents in file or the store is
// unreadable. Only the files of a stopped server can show this: NATS creates a missing stream again, and gives the
// missing sequences to new messages.
func compareContents(ctx context.Context, file string, store scrub.Store) string {
	var expected Contents
	text, _ := os.ReadFile(file) // it exists only while a volume may be exchanged
	if err := json.Unmarshal(text, &expected); err != nil {
		return ""
	}

	result := CompleteRecord
	for account, streams := range expected {
		for name, last := range streams {
			id := scrub.StreamID{Account: account, Name: name}
			isReached, err := store.Reaches(ctx, id, last)
			switch {
			case err != nil:
				slog.WarnContext(ctx, "A stream cannot be compared", "stream", id.String(), "error", err)
				result = ""
			case !isReached:
				slog.WarnContext(ctx, "The volume lacks all or part of a stream", "stream", id.String(), "sequence", last)
				return PartialRecord
			}
		}
	}
	return result
}
