package lostnode

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/filesystem"
)

// Tasks are the operator subcommands that recovery Pods run, by name.
var Tasks = map[string]func(ctx context.Context, metadata string, args []string) error{
	render.TaskResetDataLayout: removeDataLayout,
	render.TaskCheckIdentity:   checkIdentity,
}

// removeDataLayout deletes Garage's record of its data directories if one of them has no marker file. Garage refuses
// to start in that state. Without the record it creates a new one, which still finds the blocks in the other
// directories. It returns an error if every marker exists.
func removeDataLayout(_ context.Context, metadata string, data []string) error {
	for _, directory := range data {
		_, err := os.Stat(filepath.Join(directory, "garage-marker"))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return filesystem.IgnoreNotExist(os.Remove(filepath.Join(metadata, "data_layout")))
		case err != nil:
			return err
		}
	}
	return errors.New("no data directory is empty, so Garage fails for another reason")
}

// checkIdentity returns an error if the metadata directory belongs to one of the lost nodes, or contains a database
// that a new identity would inherit.
func checkIdentity(_ context.Context, metadata string, lostIDs []string) error {
	key, err := os.ReadFile(filepath.Join(metadata, "node_key"))
	if filesystem.IgnoreNotExist(err) != nil {
		return err
	}

	id := hex.EncodeToString(key[len(key)/2:]) // the second half is the public key
	databases, _ := filepath.Glob(filepath.Join(metadata, "db.*"))
	databaseWithoutKey := id == "" && len(databases) > 0
	if slices.Contains(lostIDs, id) || databaseWithoutKey {
		return errors.New("the directory contains the metadata of a lost node")
	}
	return nil
}
