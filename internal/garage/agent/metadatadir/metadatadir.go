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

	"github.com/holdfast-dev/holdfast/internal/kit/filesystem"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// The subcommands. Their first argument is the metadata directory.
const (
	// TaskFlush and TaskDiscardKey also take the data directories.
	TaskFlush      = "flush-node-key"
	TaskDiscardKey = "discard-node-key"
	// TaskCheckSnapshots and TaskReplaceDatabase also take the snapshot directory, the repair's ID, a snapshot or "",
	// and the database engine.
	TaskCheckSnapshots  = "check-snapshots"
	TaskReplaceDatabase = "replace-database"
)

// ErrNoTask means that a command line is not one of the subcommands.
var ErrNoTask = errors.New("not a task")

// Run runs a subcommand and returns its output.
func Run(args []string) (string, error) {
	if len(args) < 2 {
		return "", ErrNoTask
	}

	task := args[0]
	metadata := args[1]
	switch {
	case task == TaskFlush:
		return "", flushFiles(args[1:]...)
	case task == TaskDiscardKey:
		return "", discardKey(metadata)
	case task == TaskCheckSnapshots && len(args) == 6:
		names, err := completeSnapshots(args[2], args[5])
		if len(names) == 0 && err == nil {
			names, err = completeSnapshots(defaultSnapshots(metadata), args[5])
		}
		return strings.Join(names, " "), err
	case task == TaskReplaceDatabase && len(args) == 6:
		return "", replaceDatabase(metadata, args[2], args[3], args[4], args[5])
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
				fileErr := filesystem.Flush(filepath.Join(directory, entry.Name()))
				failed = errors.Join(failed, fileErr)
			}
		}
		directoryErr := filesystem.Flush(directory)
		failed = errors.Join(failed, err, directoryErr)
	}
	return failed
}

// flushEach flushes the paths in order, even after a failure.
func flushEach(paths ...string) error {
	return errors.Join(lists.Map(paths, filesystem.Flush)...)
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

	layoutErr := os.RemoveAll(filepath.Join(metadata, "data_layout"))
	keyErr := os.Remove(key)
	return errors.Join(layoutErr, keyErr)
}

// replaceDatabase sets the database aside, once for each ID, and then restores the snapshot, if any.
func replaceDatabase(metadata, snapshots, id, snapshot, engine string) (err error) {
	var from format
	source := filepath.Join(snapshots, snapshot)
	if _, err := os.Stat(source); err != nil {
		source = filepath.Join(defaultSnapshots(metadata), snapshot)
	}
	if snapshot != "" {
		from, err = checkSnapshot(source, engine)
		if err != nil {
			return fmt.Errorf("snapshot %s: %w", snapshot, err)
		}
	}

	aside := filepath.Join(metadata, "damaged-"+id)
	if err := setAside(metadata, aside); err != nil {
		return err
	}

	// After each new snapshot, Garage keeps only the last two entries of the directory. This name sorts before every
	// snapshot, so Garage deletes the damaged database once it has two snapshots.
	moveOut(aside, filepath.Join(snapshots, "0-damaged-"+id))
	if snapshot == "" {
		return nil
	}

	target := filepath.Join(metadata, from.target)
	staged := filepath.Join(metadata, "restoring")
	if _, err := os.Stat(target); !errors.Is(err, fs.ErrNotExist) {
		return err // nil if an earlier attempt has restored the snapshot
	}
	if err := copyFile(filepath.Join(source, from.file), staged); err != nil {
		cleanupErr := os.RemoveAll(staged)
		return errors.Join(err, cleanupErr)
	}

	directory := filepath.Dir(target)
	mkdirErr := os.MkdirAll(directory, 0o750)
	renameErr := os.Rename(staged, target)
	flushErr := flushEach(directory, metadata)
	return errors.Join(mkdirErr, renameErr, flushErr)
}

// setAside moves the database into a directory, which gets its name only when it has every file.
func setAside(metadata, aside string) error {
	if _, err := os.Stat(aside); !errors.Is(err, fs.ErrNotExist) {
		return err // nil if an earlier attempt has finished
	}
	if _, err := os.Stat(filepath.Join(metadata, "node_key")); err != nil {
		return fmt.Errorf("the volume is not that of a Garage node: %w", err)
	}

	partial := aside + ".partial"
	files, globErr := filepath.Glob(filepath.Join(metadata, "db.*"))
	mkdirErr := os.MkdirAll(partial, 0o750)
	errs := []error{globErr, mkdirErr}
	for _, file := range files {
		errs = append(errs, os.Rename(file, filepath.Join(partial, filepath.Base(file))))
	}

	errs = append(errs, flushEach(partial, metadata))
	if err := errors.Join(errs...); err != nil {
		return err
	}

	renameErr := os.Rename(partial, aside)
	flushErr := filesystem.Flush(metadata)
	return errors.Join(renameErr, flushErr)
}

// moveOut makes room for the next database. The files stay if they are unreadable, or the other volume is full.
func moveOut(aside, to string) {
	_ = filepath.WalkDir(aside, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return nil
		}

		// Garage's cleanup fails on a subdirectory.
		flatName := strings.ReplaceAll(strings.TrimPrefix(path, aside+"/"), "/", "_")
		target := filepath.Join(to, flatName)

		mkdirErr := os.MkdirAll(to, 0o750)
		copyErr := copyFile(path, target)
		flushErr := filesystem.Flush(to)
		if err := errors.Join(mkdirErr, copyErr, flushErr); err != nil {
			cleanupErr := os.Remove(target)
			return errors.Join(err, cleanupErr)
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

	_, copyErr := io.Copy(target, source)
	syncErr := target.Sync()
	closeErr := target.Close()
	return errors.Join(copyErr, syncErr, closeErr)
}
