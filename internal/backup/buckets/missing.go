package buckets

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

var (
	// errExists ends an upload whose key a client has written since the listing.
	errExists = errors.New("the key exists")
	// errDeferred leaves a key to the next Job. See task.Uploads.
	errDeferred = errors.New("the controller has yet to inspect the key")

	errUploading = failure.Final(failure.New(task.Differs,
		"a client is uploading it. If that upload was abandoned, restore the key without --only-missing"))
)

// restoreIfMissing uploads an object unless the target has its key, and reports whether the target now has the upload.
//
// Garage has no conditional write, and keeps the version of a key whose upload has begun last. The restore therefore
// leaves a key alone while a client uploads it. The last check precedes the request that makes the object visible.
func (r *Restore) restoreIfMissing(ctx context.Context, object task.Object, existing *task.Object) (bool, error) {
	uploads := r.Target.Uploads
	switch {
	case existing != nil:
		return false, nil
	case uploads != nil && object.Key > uploads.Until:
		return false, errDeferred
	case uploads != nil && slices.Contains(uploads.Running, object.Key):
		return false, errUploading
	}

	var err error
	if object.Size > partSize { // the listing can be old, and an upload in parts changes the key's versions as it starts
		err = r.checkAbsent(ctx, object)
	}
	if err == nil {
		err = r.upload(ctx, object, r.checkAbsent)
	}
	// When a client writes the key, Garage forgets the restore's upload in parts, and refuses the remaining ones.
	if failure.Status(err) == http.StatusNotFound {
		err = cmp.Or(r.checkAbsent(ctx, object), err)
	}
	if errors.Is(err, errExists) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return r.hasUpload(ctx, object)
}

// checkAbsent looks for uploads before it looks for the object, so that one which finishes in between is noticed.
func (r *Restore) checkAbsent(ctx context.Context, object task.Object) error {
	isUploading, err := r.multipart.has(ctx, r.Client, r.Target.As, object.Key)
	if err != nil {
		return failure.Wrap(task.SourceFailed, err)
	}
	existing, err := r.Client.head(ctx, r.Target.As, object.Key)
	switch {
	case existing != nil:
		return errExists
	case isUploading:
		return errUploading
	}
	return err
}

// hasUpload compares the target with an object that was just uploaded. Other content is a client's, and no failure.
func (r *Restore) hasUpload(ctx context.Context, object task.Object) (bool, error) {
	current, err := r.Client.head(ctx, r.Target.As, object.Key)
	switch {
	case err != nil:
		return false, err
	case current == nil:
		return false, errAbsent
	case isListedAsDifferent(ctx, object, *current):
		return false, nil
	case !overwrite.HasSameHeaders(*current, object):
		// Another attempt would take the object for a client's.
		return false, failure.Final(otherHeaders(*current, object))
	}
	return true, nil
}

// deferredKeys has the lowest task.MaxInspected of the keys that are left to the next Job, in order.
type deferredKeys struct {
	mutex sync.Mutex
	keys  []string
}

func (d *deferredKeys) add(key string) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	i, _ := slices.BinarySearch(d.keys, key)
	d.keys = slices.Insert(d.keys, i, key)
	d.keys = d.keys[:min(len(d.keys), task.MaxInspected)]
}

// Uploads returns task.Target.Uploads with the keys that Apply has left to the next Job, or nil.
func (r *Restore) Uploads() *task.Uploads {
	if r.Target.Uploads == nil {
		return nil
	}
	uploads := *r.Target.Uploads
	uploads.Next = r.deferred.keys
	uploads.HasDeferred = len(uploads.Next) > 0
	return &uploads
}
