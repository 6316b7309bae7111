package storecheck

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/filesystem"
)

const (
	// VolumeDir is where the server's volume is mounted.
	VolumeDir = "/data"
	// RetiredKey is the key in a server's ConfigMap of the comma-separated IDs of the disks on which it must not start.
	RetiredKey = "retired-disks"

	// idFile is in VolumeDir. nats-server would take it for an account if it were in the store.
	idFile   = "disk-id"
	idLength = 16
	// boundPrefix begins the name of an empty directory in store_dir. The ID of the disk follows.
	boundPrefix = "checked-"
)

var (
	validID = regexp.MustCompile(`^[A-Z2-7]{16}$`)
	unbound = regexp.MustCompile(`Could not write pidfile: .*: no such file or directory`)
)

// identifyDisk returns the ID of the disk at volume, or "" if it cannot have one. The disk gets a new ID if it has
// none, or if it looks unused, because the files were deleted around the ID.
//
// The ID is a file, so that it follows the data through a snapshot, a restore or a move to another PVC.
func identifyDisk(ctx context.Context, volume string, isUsed bool) string {
	file := filepath.Join(volume, idFile)
	text, err := os.ReadFile(file)
	if filesystem.IgnoreNotExist(err) != nil {
		slog.WarnContext(ctx, "The ID of the disk is unreadable", "error", err)
		return ""
	}

	if validID.Match(text) && isUsed {
		return string(text)
	}

	id := rand.Text()[:idLength]
	if err := replaceFile(ctx, file, id); err != nil { // a full disk must not keep the server from starting
		slog.WarnContext(ctx, "The disk cannot get an ID", "error", err)
		return ""
	}
	return id
}

// bindToDisk keeps the Pod's server from starting on any disk but the one with the ID. The kubelet mounts a host path
// anew when it restarts a container, and does not run the init containers again.
//
// nats-server exits before it opens its store if it cannot write its PID file. That file therefore becomes a link to
// its neighbor, by a detour through a directory that only this disk has. Nothing is written to that directory.
func bindToDisk(root, pidFile, storeDir, id string) error {
	if pidFile == "" {
		return errors.New("the server has no PID file")
	}

	link := filepath.Join(root, pidFile)
	if err := filesystem.IgnoreNotExist(os.Remove(link)); err != nil { // it outlives a reboot
		return err
	}
	if id == "" {
		return errors.New("the disk has no ID")
	}

	if err := createLikeParent(filepath.Join(root, storeDir)); err != nil {
		return err
	}
	detour := path.Join(storeDir, boundPrefix+id)
	if err := createLikeParent(filepath.Join(root, detour)); err != nil {
		return err
	}

	back := strings.Repeat("/..", strings.Count(detour, "/"))
	return os.Symlink(detour+back+pidFile+".bound", link)
}

// createLikeParent creates a missing directory with the mode of its parent, because the server can be another user.
func createLikeParent(dir string) error {
	parent, err := os.Stat(filepath.Dir(dir))
	if err != nil {
		return err
	}

	err = os.Mkdir(dir, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.Chmod(dir, parent.Mode())
}

// FoundOtherDisk reports whether the last output of a server shows that it has not started because of bindToDisk.
func FoundOtherDisk(output string) bool { return unbound.MatchString(output) }

// replaceFile writes a file, so that a power cut leaves either the old text or the new.
func replaceFile(ctx context.Context, file, text string) error {
	staged := file + ".new"
	if err := writeDurably(ctx, staged, []byte(text)); err != nil {
		return err
	}

	renameErr := os.Rename(staged, file)
	flushErr := flush(filepath.Dir(file))
	return cmp.Or(renameErr, flushErr)
}

// checkNotRetired returns an error if the file lists the ID.
func checkNotRetired(file, id string) error {
	retired, err := os.ReadFile(file)
	if filesystem.IgnoreNotExist(err) != nil {
		return fmt.Errorf("reading the retired disks: %w", err)
	}
	if id != "" && slices.Contains(strings.Split(string(retired), ","), id) {
		return errors.New("the server has run on another disk since it last used this one " + RetiredRecord)
	}
	return nil
}
