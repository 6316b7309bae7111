package storecheck

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/filesystem"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

// trim carries out the action Trim. Each file is replaced atomically, so the server can start after any interruption.
func (r Request) trim(ctx context.Context, dir, aside string) error {
	marker := filepath.Join(aside, "trimmed")
	if _, err := os.Stat(marker); err == nil {
		return nil
	}

	scratch := filepath.Join(aside, "scratch")
	apply := func(cut scrub.Cut) error {
		saved := filepath.Join(aside, strings.TrimPrefix(cut.Path, dir))
		if err := os.MkdirAll(filepath.Dir(saved), 0o750); err != nil {
			return err
		}
		if len(cut.New) == 0 {
			return filesystem.IgnoreNotExist(rename(cut.Path, saved))
		}
		if len(cut.Old) > 0 {
			if err := writeThrough(scratch, saved, cut.Old); err != nil {
				return err
			}
		}
		return writeThrough(scratch, cut.Path, cut.New)
	}

	store := scrub.Store{Dir: filepath.Join(dir, "jetstream")}
	for _, stream := range r.Streams {
		if err := store.Trim(ctx, scrub.StreamID{Account: stream[0], Name: stream[1]}, apply); err != nil {
			return err
		}
	}
	return writeThrough(scratch, marker, nil)
}

// writeThrough writes data to scratch, and renames that to path.
func writeThrough(scratch, path string, data []byte) error {
	if err := os.WriteFile(scratch, data, 0o600); err != nil {
		return err
	}
	if err := flush(scratch); err != nil {
		return err
	}
	return rename(scratch, path)
}

// rename moves a file durably.
func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	flushToErr := flush(filepath.Dir(to))
	flushFromErr := flush(filepath.Dir(from))
	return cmp.Or(flushToErr, flushFromErr)
}
