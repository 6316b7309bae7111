package storecheck

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

const (
	// RequestKey is the key of a Request in a server's ConfigMap.
	RequestKey = "repair.json"
	// AsideDir has the files that repairs have set aside. It is next to the directory that nats-server reads.
	AsideDir = "set-aside"
	// ReceiptFile is the container's termination message, with the size of AsideDir and Request.Receipt.
	ReceiptFile = "/dev/termination-log"
)

// An Action is what a repair does to a volume before the server starts.
type Action string

const (
	// Suspend is like Rebuild, but keeps the server out of the Raft groups until it starts without this request.
	Suspend Action = "Suspend"
	// Rebuild sets the files aside, once, so that the server copies them from the leader.
	Rebuild Action = "Rebuild"
	// Clean deletes the files of these groups that any repair has set aside.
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

	isInvalid := func(name string) bool { return !filepath.IsLocal(name) || name == "." || filepath.Base(name) != name }
	if slices.ContainsFunc(names, isInvalid) {
		return nil, errors.New("it has a name that is not that of a directory")
	}
	return paths, nil
}

// repair ends any suspension in the store directory, and carries out the request in file if that exists.
func repair(root, file, dir, system string) error {
	raft := filepath.Join(dir, "jetstream", system, "_js_")
	groups, _ := os.ReadDir(raft) // a new or unreadable volume has no suspension
	for _, group := range groups {
		if !group.Type().IsRegular() { // a suspension is a file in place of the group's directory
			continue
		}
		if err := os.Remove(filepath.Join(raft, group.Name())); err != nil {
			return err
		}
	}

	var r Request
	text, err := os.ReadFile(file)
	if ignoreMissing(err) != nil {
		return err
	}
	if err == nil {
		if err := json.Unmarshal(text, &r); err != nil {
			return fmt.Errorf("the repair request failed: %w", err)
		}
		if err := r.run(dir, system); err != nil {
			return fmt.Errorf("the repair request failed: %w", err)
		}
	}

	receipt := fmt.Appendln(nil, sizeOf(filepath.Join(dir, AsideDir)), r.Receipt())
	_ = os.WriteFile(filepath.Join(root, ReceiptFile), receipt, 0o600) // the controller reports a missing receipt
	return nil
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

func (r Request) run(dir, system string) error {
	paths, err := r.paths(system)
	if err != nil {
		return err
	}

	aside := filepath.Join(dir, AsideDir)
	if r.Action == Clean {
		return clean(aside, paths)
	}
	if r.Action != Suspend && r.Action != Rebuild {
		return fmt.Errorf("this image does not know the action %q", r.Action)
	}

	for i, path := range paths {
		if err := setAside(filepath.Join(dir, path), filepath.Join(aside, r.ID, path)); err != nil {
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
	if err := ignoreMissing(os.Rename(from, to)); err != nil {
		return err
	}

	// Flush both sides of the rename even after an error, and report the first one.
	createErr := os.MkdirAll(to, 0o750)
	flushToErr := flush(filepath.Dir(to))
	flushFromErr := flush(filepath.Dir(from))
	return cmp.Or(createErr, flushToErr, flushFromErr)
}

// clean deletes the files that any repair has set aside below paths, and returns the first error. It leaves empty
// directories, so that a repeated request does not set the new files aside.
func clean(aside string, paths []string) error {
	repairs, err := os.ReadDir(aside)
	err = ignoreMissing(err)
	for _, repair := range repairs {
		for _, path := range paths {
			path = filepath.Join(aside, repair.Name(), path)
			removeErr := os.RemoveAll(path)
			createErr := ignoreMissing(os.Mkdir(path, 0o750))
			err = cmp.Or(err, removeErr, createErr)
		}
	}
	return err
}

func flush(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return ignoreMissing(err)
	}
	syncErr := file.Sync()
	closeErr := file.Close()
	return cmp.Or(syncErr, closeErr)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
