package buckets

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

var (
	// errUnreadable can also mean an outage, so it counts towards maxUnreadable.
	errUnreadable = errors.New("the target has it, but cannot read it")

	errAbsent       = failure.New(task.Differs, "the target does not have it")
	errOtherContent = failure.New(task.Differs, "the target has other content for it")
)

// otherHeaders returns the error for an object whose headers differ from those in the target.
func otherHeaders(current, object task.Object) error {
	return failure.New(task.Differs, "the target has other headers or metadata for it: %s",
		msgfmt.Names(overwrite.OtherHeaders(current, object)))
}

// hasOnlyCopiedObjects reports whether each of the target's count objects is intact and the same as in the copy, as
// after a restore that has failed. The restore then only adds objects. Any error leaves the decision to the user.
func (r *Restore) hasOnlyCopiedObjects(ctx context.Context, count int64) bool {
	var matched atomic.Int64
	err := r.each(ctx, func(_ context.Context, object task.Object, existing *task.Object) error {
		if existing != nil && existing.Size == object.Size {
			matched.Add(1)
		}
		return nil
	})
	if err != nil || matched.Load() != count {
		return false
	}

	err = r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
		if existing == nil {
			return nil
		}
		return outlast(ctx, func() error { return r.checkContent(ctx, object) })
	})
	return err == nil
}

// outlast repeats a comparison during an outage, but not because of a difference.
func outlast(ctx context.Context, compare func() error) (err error) {
	hasFailed := false
	_ = failure.Retry(ctx, func() error {
		err = compare()
		isFirstBreak := errors.Is(err, errUnreadable) && !hasFailed // an outage can begin during a download
		hasFailed = true
		if failure.IsOutage(err) || isFirstBreak {
			return err
		}
		return nil
	})
	return err
}

// checkAdded compares the headers of a new object, unless the target has just returned the same ones for another. One
// request stores the headers with the content, and checkListed compares that for every object.
func (r *Restore) checkAdded(ctx context.Context, object task.Object) error {
	last := r.confirmed.Load()
	isConfirmed := last != nil && maps.Equal(last.Headers, object.Headers) && maps.Equal(last.Metadata, object.Metadata)
	if isConfirmed && keepsETag(object) {
		return nil
	}
	if err := r.checkHeaders(ctx, object); err != nil {
		return err
	}
	r.confirmed.Store(&object)
	return nil
}

// checkReplaced reads an object that has replaced another. Garage keeps a block that it has, even a damaged one.
func (r *Restore) checkReplaced(ctx context.Context, object task.Object) error {
	err := r.checkContent(ctx, object)
	if errors.Is(err, errUnreadable) {
		return fmt.Errorf("scrub the cluster, and restore again: %w", err)
	}
	return err
}

// checkKept compares what needsUpload has not: the headers, and the content if it has trusted the ETag.
func (r *Restore) checkKept(ctx context.Context, object task.Object, existing *task.Object) (err error) {
	switch {
	case existing == nil:
	case existing.ETag == object.ETag:
		err = r.checkContent(ctx, object)
	default:
		err = r.checkHeaders(ctx, object)
	}
	if err != nil {
		return fmt.Errorf("if the cluster is healthy, restore again and acknowledge the overwrite: %w", err)
	}
	return nil
}

// checkListed compares an object with the target's listing. It reads the object only if the ETag is unexpected.
func (r *Restore) checkListed(ctx context.Context, object task.Object, listed *task.Object) error {
	switch {
	case listed == nil:
		return errAbsent
	case listed.Size != object.Size:
		return errOtherContent
	case listed.ETag != object.ETag && keepsETag(object):
		return r.checkContent(ctx, object)
	}
	return nil
}

// keepsETag reports whether the ETag is the MD5 hash of the content both at the source and after an upload. That of an
// object in parts depends on their sizes.
func keepsETag(object task.Object) bool {
	return object.Size <= partSize && !strings.Contains(object.ETag, "-")
}

// checkHeaders compares the size, the headers and the metadata of the target's object.
func (r *Restore) checkHeaders(ctx context.Context, object task.Object) error {
	current, err := r.Client.head(ctx, r.Target.As, object.Key)
	switch {
	case err != nil:
		return err
	case current == nil:
		return errAbsent
	case current.Size != object.Size:
		return errOtherContent
	case !overwrite.HasSameHeaders(*current, object):
		return otherHeaders(*current, object)
	}
	return nil
}

// checkContent reads the target's object, and compares its hash, its headers and its metadata.
func (r *Restore) checkContent(ctx context.Context, object task.Object) error {
	current, err := r.Client.digest(ctx, r.Target.As, object.Key)
	switch {
	case err != nil:
		return failure.New(task.Differs, "%w: %w", errUnreadable, err)
	case current.Key == "":
		return errAbsent
	case current.Digest != object.Digest:
		return errOtherContent
	case !overwrite.HasSameHeaders(current, object):
		return otherHeaders(current, object)
	}
	return nil
}
