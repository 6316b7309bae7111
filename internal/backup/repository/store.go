package repository

import (
	"context"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	_ "github.com/rclone/rclone/backend/local" // registers the backend
	"github.com/rclone/rclone/fs"
	"github.com/rclone/rclone/fs/config/configmap"
	"github.com/rclone/rclone/fs/object"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A store has the files of a Repository. Its methods take paths as they are after encryption.
type store interface {
	// Root returns the directory, or the bucket followed by the folder.
	Root() string
	// put writes a file. size is an estimate.
	put(ctx context.Context, name string, size int64, body io.Reader) error
	// open reads a file from an offset.
	open(ctx context.Context, name string, offset int64) (io.ReadCloser, error)
	remove(ctx context.Context, name string) error
	// list returns the names of the files and folders in a folder.
	list(ctx context.Context, folder string) ([]string, error)
	// walk visits the files below a folder, in any order.
	walk(ctx context.Context, folder string, visit func(name string, size int64)) error
}

// A volumeStore is a directory on a PVC.
type volumeStore struct{ fs.Fs }

func openVolume(ctx context.Context, destination task.Destination) (store, error) {
	if _, err := os.Stat(destination.Directory); err != nil {
		return nil, err
	}
	backend := fs.MustFind("local")
	settings := configmap.Simple{"no_preallocate": "true", "no_check_updated": "true"}
	root := filepath.Join(destination.Directory, destination.Path)
	files, err := backend.NewFs(ctx, backend.Name, root, fs.ConfigMap(backend.Prefix, backend.Options, "", settings))
	return volumeStore{files}, err
}

func (v volumeStore) put(ctx context.Context, name string, _ int64, body io.Reader) error {
	body = &flusher{from: body, file: path.Join(v.Root(), name)}
	_, err := v.Put(ctx, body, object.NewStaticObjectInfo(name, time.Now(), unknownSize, true, nil, nil))
	return err
}

func (v volumeStore) open(ctx context.Context, name string, offset int64) (io.ReadCloser, error) {
	file, err := v.NewObject(ctx, name)
	if err != nil {
		return nil, err
	}
	if offset == 0 {
		return file.Open(ctx)
	}
	return file.Open(ctx, &fs.RangeOption{Start: offset, End: -1})
}

func (v volumeStore) remove(ctx context.Context, name string) error {
	file, err := v.NewObject(ctx, name)
	if err != nil {
		return err
	}
	return file.Remove(ctx)
}

// list does without rclone, which lists what it cannot read as absent. A prune would then remove the objects that an
// unreadable run needs.
func (v volumeStore) list(_ context.Context, folder string) ([]string, error) {
	return listDirectory(path.Join(v.Root(), folder))
}

func (v volumeStore) walk(_ context.Context, folder string, visit func(name string, size int64)) error {
	return walkDirectory(v.Root(), folder, visit)
}
