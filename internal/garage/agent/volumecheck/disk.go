package volumecheck

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/filesystem"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// The files of a metadata directory, and the one that identifies a data directory.
const (
	keyFile        = "node_key"
	layoutFile     = "cluster_layout"
	dataLayoutFile = "data_layout"
	markerFile     = "garage-marker"
)

// blockDirectory is the pattern of the top-level directories that hold block files.
const blockDirectory = "[0-9a-f][0-9a-f]"

// maxSearched is the number of directories that a search reads on each volume, which may be a large share.
const maxSearched = 5000

// String describes the directory in a message.
func (d Disk) String() string {
	if d.SubPath == "" {
		return "PVC " + d.PVC
	}
	return "the directory " + d.SubPath + " of PVC " + d.PVC
}

// source returns the directory as the spec would name it.
func (d Disk) source() string {
	if d.SubPath == "" {
		return "{existingClaim: " + d.PVC + "}"
	}
	return "{existingClaim: " + d.PVC + ", subPath: " + d.SubPath + "}"
}

func (d Disk) path(name string) string { return filepath.Join(d.Root, d.SubPath, name) }

func (d Disk) has(name string) bool {
	_, err := os.Stat(d.path(name))
	return d.Root != "" && err == nil
}

// read returns the content of a file, or nil if there is none.
func (d Disk) read(name string) ([]byte, error) {
	if d.Root == "" {
		return nil, nil
	}
	content, err := os.ReadFile(d.path(name))
	return content, filesystem.IgnoreNotExist(err)
}

// list returns the names in the directory, or nil if there is none.
func (d Disk) list() ([]string, error) {
	if d.Root == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(d.path("."))
	return lists.Map(entries, fs.DirEntry.Name), filesystem.IgnoreNotExist(err)
}

// writtenPaths returns the directory, if it exists, and the entries near its top that Garage changes.
func (d Disk) writtenPaths() (paths []string) {
	if !d.has(".") {
		return nil
	}

	patterns := []string{"db.lmdb/*.mdb", "db.sqlite", "db.sqlite-*", "db.fjall/*", "*_layout", blockDirectory}
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(d.path(".")), pattern) // the patterns are valid
		paths = append(paths, lists.Map(names, d.path)...)
	}
	return append(paths, d.path("."))
}

// lastWritten returns when the engine's database last changed, or the zero time if the directory has none.
func (d Disk) lastWritten(engine string) (last time.Time) {
	patterns := map[string][]string{
		"lmdb": {"db.lmdb/data.mdb"}, "sqlite": {"db.sqlite", "db.sqlite-wal"}, "fjall": {"db.fjall/*"},
	}
	for _, pattern := range patterns[engine] {
		names, _ := fs.Glob(os.DirFS(d.path(".")), pattern) // the patterns are valid
		for _, name := range names {
			if info, err := os.Stat(d.path(name)); err == nil && info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	return last
}

// enginesIn returns the engines that have a database among the names of a metadata directory.
func enginesIn(names []string) []string {
	return lists.Filter([]string{"lmdb", "sqlite", "fjall"}, func(engine string) bool {
		return slices.Contains(names, "db."+engine)
	})
}

// search returns the matching directories on the PVCs of the disks, the nearest to each root first.
func search(disks []Disk, matches func(Disk) bool) (found []Disk) {
	searched := map[string]bool{"": true}
	for _, disk := range disks {
		if searched[disk.Root] {
			continue
		}
		searched[disk.Root] = true

		queue := []Disk{{PVC: disk.PVC, Root: disk.Root}}
		for i := 0; i < len(queue) && len(queue) < maxSearched; i++ {
			queue = append(queue, queue[i].subdirectories()...)
		}
		found = append(found, lists.Filter(queue, matches)...)
	}
	return found
}

// oneOf returns the only candidate as the spec would name it. Several can be other nodes or outdated copies, among
// which the user must choose.
func oneOf(candidates []Disk) string {
	if len(candidates) == 1 {
		return candidates[0].source()
	}
	return "the directory that this node's old Pod used, among " + msgfmt.Names(lists.Map(candidates, Disk.source))
}

// isNestedWith reports whether one of the directories contains the other.
func (d Disk) isNestedWith(other Disk) bool {
	a := d.path(".") + "/"
	b := other.path(".") + "/"
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// subdirectories omits the directories of blocks, and the snapshots and recycle bins of file servers.
func (d Disk) subdirectories() (found []Disk) {
	hasBlocks := d.has(markerFile)
	entries, _ := os.ReadDir(d.path(".")) // such as lost+found, which only root can read
	for _, entry := range entries {
		isHex, _ := filepath.Match(blockDirectory, entry.Name())
		isSkipped := (hasBlocks && isHex) || strings.ContainsAny(entry.Name()[:1], ".#@")
		if entry.IsDir() && !isSkipped {
			child := d
			child.SubPath = filepath.Join(d.SubPath, entry.Name())
			found = append(found, child)
		}
	}
	return found
}
