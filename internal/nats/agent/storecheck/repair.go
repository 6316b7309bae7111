package storecheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/filesystem"
)

const (
	// RequestKey is the key of a Request in a server's ConfigMap.
	RequestKey = "repair.json"
	// AsideDir has the files that repairs have set aside. It is next to the directory that nats-server reads.
	AsideDir = "set-aside"
)

// An Action is what a repair does to a volume before the server starts.
type Action string

const (
	// Trim cuts the corrupt records out of the streams, once, and sets a copy of each corrupt file aside.
	Trim Action = "Trim"
	// Suspend is like Rebuild, but keeps the server out of the Raft groups until it starts without this request.
	Suspend Action = "Suspend"
	// Rebuild sets the files aside, once, so that the server copies them from the leader.
	Rebuild Action = "Rebuild"
	// Clean deletes the files that this repair has set aside. Those of a cancelled one may be the only copy, and stay.
	Clean Action = "Clean"
)

// A Request is one step of a repair. The controller that writes it can be newer than the init container.
type Request struct {
	// ID identifies the repair.
	ID         string   `json:"id"`
	Action     Action   `json:"action"`
	RaftGroups []string `json:"raftGroups"`
	// Streams has the account and name of each stream whose message blocks are rebuilt. Its consumers stay.
	Streams [][2]string `json:"streams,omitempty"`
	// Consumers has the account, stream and name of each consumer whose position is rebuilt. Its settings stay, so that
	// it keeps its interest in the stream's messages.
	Consumers [][3]string `json:"consumers,omitempty"`
	// InPlace makes Rebuild delete the files at once.
	InPlace bool `json:"inPlace,omitempty"`
}

// Receipt returns the text with which the init container confirms the request.
func (r Request) Receipt() string { return r.ID + "/" + string(r.Action) }

// paths returns the directories, with those of Raft first: a log without its messages would count as current.
func (r Request) paths(system string) (paths []string, err error) {
	names := append([]string{r.ID}, r.RaftGroups...)
	for _, group := range r.RaftGroups {
		paths = append(paths, filepath.Join("jetstream", system, "_js_", group))
	}

	for _, stream := range r.Streams {
		names = append(names, stream[:]...)
		paths = append(paths, filepath.Join("jetstream", stream[0], "streams", stream[1], "msgs"))
	}

	for _, consumer := range r.Consumers {
		names = append(names, consumer[:]...)
		paths = append(paths, filepath.Join("jetstream", consumer[0], "streams", consumer[1], "obs", consumer[2]))
	}
	return paths, checkNames(names...)
}

func checkNames(names ...string) error {
	isInvalid := func(name string) bool { return !filepath.IsLocal(name) || name == "." || filepath.Base(name) != name }
	if slices.ContainsFunc(names, isInvalid) {
		return errors.New("it has a name that is not that of a directory")
	}
	return nil
}

// repair ends any suspension in the store directory, and carries out and returns the request in file, if any.
func repair(ctx context.Context, file, dir, system string) (Request, error) {
	raft := filepath.Join(dir, "jetstream", system, "_js_")
	groups, _ := os.ReadDir(raft) // a new or unreadable volume has no suspension
	for _, group := range groups {
		if !group.Type().IsRegular() { // a suspension is a file in place of the group's directory
			continue
		}
		if err := os.Remove(filepath.Join(raft, group.Name())); err != nil {
			return Request{}, err
		}
	}

	text, err := os.ReadFile(file)
	if err != nil {
		return Request{}, filesystem.IgnoreNotExist(err)
	}

	var r Request
	if err := json.Unmarshal(text, &r); err != nil {
		return Request{}, fmt.Errorf("the repair request failed: %w", err)
	}
	if err := r.run(ctx, dir, system); err != nil {
		return Request{}, fmt.Errorf("the repair request failed: %w", err)
	}
	return r, nil
}

func sizeOf(dir string) int64 {
	var bytes int64
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

func (r Request) run(ctx context.Context, dir, system string) error {
	paths, err := r.paths(system)
	if err != nil {
		return err
	}

	aside := filepath.Join(dir, AsideDir, r.ID)
	switch r.Action {
	case Trim:
		return r.trim(ctx, dir, aside)
	case Suspend, Rebuild:
		return r.empty(dir, aside, paths)
	case Clean:
		return clean(aside, paths)
	}
	return fmt.Errorf("this image does not know the action %q", r.Action)
}

// empty moves the paths from dir to aside.
func (r Request) empty(dir, aside string, paths []string) error {
	for i, path := range paths {
		move := setAside
		if isConsumerDir := i >= len(r.RaftGroups)+len(r.Streams); isConsumerDir {
			move = setPositionAside
		}
		if err := move(filepath.Join(dir, path), filepath.Join(aside, path)); err != nil {
			return err
		}

		isRaftDir := i < len(r.RaftGroups)
		if r.Action == Suspend && isRaftDir {
			// A file in its place keeps nats-server from creating the directory.
			if err := os.WriteFile(filepath.Join(dir, path), nil, 0o600); err != nil {
				return err
			}
		}
	}

	if r.InPlace {
		return clean(aside, paths)
	}
	return nil
}

// setAside moves a directory unless its destination exists. It creates the destination even if there is nothing to
// move, so that a repeated request leaves the new files alone.
func setAside(from, to string) error {
	_, err := os.Stat(to)
	if err == nil {
		return nil // already set aside
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o750); err != nil {
		return err
	}
	if err := filesystem.IgnoreNotExist(os.Rename(from, to)); err != nil {
		return err
	}

	// Flush both sides of the rename even after an error, and report the first one.
	createErr := os.MkdirAll(to, 0o750)
	flushToErr := flush(filepath.Dir(to))
	flushFromErr := flush(filepath.Dir(from))
	return cmp.Or(createErr, flushToErr, flushFromErr)
}

// positionFile has the position of a consumer, in its directory.
const positionFile = "o.dat"

// setPositionAside is setAside for only the positionFile of a directory.
func setPositionAside(from, to string) error {
	_, err := os.Stat(to)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	// The destination must not exist before the file has moved.
	staging := to + ".moving"
	if err := os.MkdirAll(staging, 0o750); err != nil {
		return err
	}
	err = os.Rename(filepath.Join(from, positionFile), filepath.Join(staging, positionFile))
	if err := filesystem.IgnoreNotExist(err); err != nil {
		return err
	}
	if err := flush(from); err != nil {
		return err
	}
	return setAside(staging, to)
}

// clean deletes the files below paths in aside, and returns the first error. It leaves empty directories, so that a
// repeated request does not set the new files aside.
func clean(aside string, paths []string) (err error) {
	for _, path := range paths {
		files, listErr := os.ReadDir(filepath.Join(aside, path))
		err = cmp.Or(err, filesystem.IgnoreNotExist(listErr))
		for _, file := range files {
			removeErr := os.RemoveAll(filepath.Join(aside, path, file.Name()))
			err = cmp.Or(err, removeErr)
		}
	}
	return err
}

func flush(dir string) error { return filesystem.IgnoreNotExist(filesystem.Flush(dir)) }
