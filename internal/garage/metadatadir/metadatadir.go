// Package metadatadir has the operator subcommands that flush, check and repair Garage's metadata directory.
package metadatadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// The subcommands. Their first argument is the metadata directory.
const (
	// TaskFlush and TaskDiscardKey also take the data directories.
	TaskFlush      = "flush-node-key"
	TaskDiscardKey = "discard-node-key"
	// TaskSampleBlocks also takes the times of an outage, and the data directories.
	TaskSampleBlocks = "sample-blocks"
	// TaskCheckSnapshots and TaskReplaceDatabase also take the snapshot directory, the repair's ID, and a snapshot or "".
	TaskCheckSnapshots  = "check-snapshots"
	TaskReplaceDatabase = "replace-database"
)

// ErrNoTask means that a command line is not one of the subcommands.
var ErrNoTask = errors.New("not a task")

// Run runs a subcommand and returns its output.
func Run(args []string) (string, error) {
	switch {
	case len(args) < 2:
	case args[0] == TaskFlush:
		return "", flushFiles(args[1:]...)
	case args[0] == TaskDiscardKey:
		return "", discardKey(args[1])
	case args[0] == TaskSampleBlocks && len(args) > 3:
		return sampleBlocks(args[2], args[3:])
	case len(args) != 5:
	case args[0] == TaskCheckSnapshots:
		names, err := completeSnapshots(args[2])
		if len(names) == 0 && err == nil {
			names, err = completeSnapshots(defaultSnapshots(args[1]))
		}
		return strings.Join(names, " "), err
	case args[0] == TaskReplaceDatabase:
		return "", replaceDatabase(args[1], args[2], args[3], args[4])
	}
	return "", ErrNoTask
}

// defaultSnapshots returns Garage's own snapshot directory, which an installation has used before its takeover.
func defaultSnapshots(metadata string) string { return filepath.Join(metadata, "snapshots") }

// flushFiles flushes directories and the files directly in them.
func flushFiles(directories ...string) (failed error) {
	for _, directory := range directories {
		entries, err := os.ReadDir(directory)
		for _, entry := range entries {
			if entry.Type().IsRegular() {
				failed = errors.Join(failed, Flush(filepath.Join(directory, entry.Name())))
			}
		}
		failed = errors.Join(failed, err, Flush(directory))
	}
	return failed
}

// Flush writes a file or a directory to the disk.
func Flush(path string) error {
	file, err := os.Open(filepath.Clean(path))
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// discardKey removes the key of a node that lost power before it was flushed, and the record of its marker files.
func discardKey(metadata string) error {
	key := filepath.Join(metadata, "node_key")
	if info, err := os.Stat(key); err != nil || info.Size() > 0 {
		return errors.Join(errors.New("node_key is not an empty file"), err)
	}
	if info, err := os.Stat(filepath.Join(metadata, "cluster_layout")); err == nil && info.Size() > 0 {
		return errors.New("the node has a layout, so it may store data under its old ID")
	}
	return errors.Join(os.RemoveAll(filepath.Join(metadata, "data_layout")), os.Remove(key))
}

// replaceDatabase sets the database aside, once for each ID, and then restores the snapshot, if any.
func replaceDatabase(metadata, snapshots, id, snapshot string) (err error) {
	var from format
	source := filepath.Join(snapshots, snapshot)
	if _, err := os.Stat(source); err != nil {
		source = filepath.Join(defaultSnapshots(metadata), snapshot)
	}
	if snapshot != "" {
		if from, err = checkSnapshot(source); err != nil {
			return fmt.Errorf("snapshot %s: %w", snapshot, err)
		}
	}
	aside := filepath.Join(metadata, "damaged-"+id)
	if err := setAside(metadata, aside); err != nil {
		return err
	}
	// The name sorts before every snapshot, so Garage deletes it once it has written another and has two.
	moveOut(aside, filepath.Join(snapshots, "0-damaged-"+id))
	if snapshot == "" {
		return nil
	}
	target, staged := filepath.Join(metadata, from.target), filepath.Join(metadata, "restoring")
	if _, err := os.Stat(target); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := copyFile(filepath.Join(source, from.file), staged); err != nil {
		return errors.Join(err, os.RemoveAll(staged))
	}
	directory := filepath.Dir(target)
	return errors.Join(os.MkdirAll(directory, 0o750), os.Rename(staged, target), Flush(directory), Flush(metadata))
}

// setAside moves the database into a directory, which gets its name only when it has every file.
func setAside(metadata, aside string) error {
	if _, err := os.Stat(aside); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := os.Stat(filepath.Join(metadata, "node_key")); err != nil {
		return fmt.Errorf("the volume is not that of a Garage node: %w", err)
	}
	partial := aside + ".partial"
	files, err := filepath.Glob(filepath.Join(metadata, "db.*"))
	err = errors.Join(err, os.MkdirAll(partial, 0o750))
	for _, file := range files {
		err = errors.Join(err, os.Rename(file, filepath.Join(partial, filepath.Base(file))))
	}
	if err := errors.Join(err, Flush(partial), Flush(metadata)); err != nil {
		return err
	}
	return errors.Join(os.Rename(partial, aside), Flush(metadata))
}

// moveOut makes room for the next database. The files stay if they are unreadable, or the other volume is full.
func moveOut(aside, to string) {
	_ = filepath.WalkDir(aside, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		// Garage's cleanup fails on a subdirectory.
		target := filepath.Join(to, strings.ReplaceAll(strings.TrimPrefix(path, aside+"/"), "/", "_"))
		if err := errors.Join(os.MkdirAll(to, 0o750), copyFile(path, target), Flush(to)); err != nil {
			return errors.Join(err, os.Remove(target))
		}
		return os.Remove(path)
	})
}

func copyFile(from, to string) error {
	source, err := os.Open(filepath.Clean(from))
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	target, err := os.OpenFile(filepath.Clean(to), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close())
}
