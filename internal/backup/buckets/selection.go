package buckets

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// maxRemembered bounds the selected objects that one agent keeps in memory. With 8 KiB of headers each, they take
// 16 MiB. A larger selection is read from the index in each pass.
const maxRemembered = 2000

// measureSelection sets the item's totals to those of the selected objects, and remembers them if they are few.
func (r *Restore) measureSelection(ctx context.Context) error {
	if r.Target.Objects.IsAll() || r.selected != nil {
		return nil
	}

	var selected []task.Object
	var entries, size int64
	for object, err := range r.objects(ctx) {
		if err != nil {
			return err
		}
		entries++
		size += object.Size
		if entries <= maxRemembered {
			selected = append(selected, object)
		}
	}
	if entries == 0 {
		return failure.New(task.NothingSelected, "its copy in run %s has none of the selected objects", r.Item.Run)
	}

	r.Item.Entries = entries
	r.Item.Bytes = size
	if r.Slots.remembered.TryAcquire(entries) {
		r.selected = selected
	}
	return nil
}

// objects yields the selected objects of the copy in the order of their keys.
func (r *Restore) objects(ctx context.Context) iter.Seq2[task.Object, error] {
	if r.selected == nil {
		return r.Repository.Select(ctx, r.Item, r.Target.Objects, "")
	}
	return func(yield func(task.Object, error) bool) {
		for _, object := range r.selected {
			if !yield(object, nil) {
				return
			}
		}
	}
}

// selectedConflicts counts the selected objects that the target has in another version. After an acknowledgement, it
// asks again only if more objects differ than the user was shown, which it judges without reading them.
func (r *Restore) selectedConflicts(ctx context.Context) ([]task.Item, error) {
	if r.Target.Overwrite {
		surely, _, err := r.countDiffering(ctx, isListedAsDifferent)
		if err != nil || int64(surely.count) <= r.Acknowledged {
			return nil, err
		}
	}

	differing, size, err := r.countDiffering(ctx, r.differs)
	r.isCompared = differing.count == 0
	if err != nil || r.isCompared {
		return nil, err
	}
	target := task.Item{Kind: task.Bucket, Source: r.Item.Source, Name: r.Target.As}
	conflict := target.Failed("%d of the %d selected objects differ from the backup, such as %.100q",
		differing.count, r.Item.Entries, differing.examples())
	conflict.Entries = int64(differing.count)
	conflict.Bytes = size
	return []task.Item{conflict}, nil
}

// countDiffering returns the selected objects that exist and differ, and their size in the target.
func (r *Restore) countDiffering(
	ctx context.Context, differs func(ctx context.Context, object, existing task.Object) bool,
) (*losses, int64, error) {
	found := &losses{}
	var size atomic.Int64
	err := r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
		if existing != nil && differs(ctx, object, *existing) {
			found.record(object.Key, errOtherContent)
			size.Add(existing.Size)
		}
		return ctx.Err()
	})
	return found, size.Load(), err
}

// isListedAsDifferent reports whether the size and the ETag prove that the target has other content.
func isListedAsDifferent(_ context.Context, object, existing task.Object) bool {
	hasOtherHash := keepsETag(object) && keepsETag(existing) && existing.ETag != object.ETag
	return existing.Size != object.Size || hasOtherHash
}

// differs compares the content, the headers and the metadata. An object that the target cannot read differs, so that
// an acknowledged restore replaces it.
func (r *Restore) differs(ctx context.Context, object, existing task.Object) bool {
	if existing.Size != object.Size {
		return true
	}
	var err error
	_ = failure.Retry(ctx, func() error {
		err = r.checkContent(ctx, object)
		if errors.Is(err, errUnreadable) {
			return err
		}
		return nil
	})
	return err != nil && !errors.Is(err, errAbsent)
}

// listSelected is like list, but asks the server only about the selected prefixes and keys.
func (c *Client) listSelected(
	ctx context.Context, bucket string, selection task.ObjectSelection,
) iter.Seq2[task.Object, error] {
	return func(yield func(task.Object, error) bool) {
		for _, keys := range selection.Ranges() {
			for object, err := range c.listRange(ctx, bucket, keys) {
				wantsMore := yield(object, err)
				if !wantsMore || err != nil {
					return
				}
			}
		}
	}
}

func (c *Client) listRange(ctx context.Context, bucket string, keys task.KeyRange) iter.Seq2[task.Object, error] {
	if keys.IsPrefix {
		return c.list(ctx, bucket, keys.Start)
	}
	return func(yield func(task.Object, error) bool) {
		object, err := c.head(ctx, bucket, keys.Start)
		if err != nil { // Garage refuses the request for an object with a client's key (SSE-C), but lists that object
			object, err = c.listFirst(ctx, bucket, keys.Start)
		}
		switch {
		case err != nil:
			yield(task.Object{}, err)
		case object != nil && object.Key == keys.Start:
			yield(*object, nil)
		}
	}
}

// listFirst returns the first object with the prefix, or nil.
func (c *Client) listFirst(ctx context.Context, bucket, prefix string) (*task.Object, error) {
	objects, err := nextPage(ctx, c.pages(bucket, prefix, new(int32(1))))
	if err != nil {
		return nil, failure.Wrap(task.SourceFailed, fmt.Errorf("listing the bucket: %w", err))
	}
	if len(objects) == 0 {
		return nil, nil
	}
	return &objects[0], nil
}
