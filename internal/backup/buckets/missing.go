package buckets

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// errExists ends an upload whose key a client has written since the listing.
var errExists = errors.New("the key exists")

// restoreIfMissing uploads an object unless the target has its key, and reports whether the target now has the upload.
//
// Garage has no conditional write. The last check precedes the request that makes the object visible, so only a
// client's upload that has begun before the restore's and has not ended at that check can be lost.
func (r *Restore) restoreIfMissing(ctx context.Context, object task.Object, existing *task.Object) (bool, error) {
	if existing != nil {
		return false, nil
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

func (r *Restore) checkAbsent(ctx context.Context, object task.Object) error {
	existing, err := r.Client.head(ctx, r.Target.As, object.Key)
	if existing != nil {
		return errExists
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
