package replicationfactor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/filesystem"
)

// Tasks are the operator subcommands that run on the metadata directory of a stopped node, by name.
var Tasks = map[string]func(ctx context.Context, metadata, purgeID string) error{
	render.TaskProbeMetadata: probeMetadata,
	render.TaskPurgeLayout:   purgeLayout,
}

const layoutFile = "cluster_layout"

// probeMetadata returns an error unless the directory has a layout and is writable.
func probeMetadata(_ context.Context, metadata, purgeID string) error {
	if _, err := os.Stat(filepath.Join(metadata, layoutFile)); err != nil {
		return err
	}
	probe := filepath.Join(metadata, ".probe-"+purgeID)
	if err := os.WriteFile(probe, nil, 0o600); err != nil {
		return err
	}
	return os.Remove(probe)
}

// purgeLayout renames Garage's layout file, unless this migration has already done so.
func purgeLayout(_ context.Context, metadata, purgeID string) error {
	saved := filepath.Join(metadata, layoutFile+".purged-"+purgeID)
	_, err := os.Stat(saved)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.Rename(filepath.Join(metadata, layoutFile), saved)
	}
	if err != nil {
		return err
	}
	return filesystem.Flush(metadata)
}
