package buckets

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// lookahead is the number of objects by which transfers can overtake a slow one. The index is written in order.
const lookahead = 1024

// A pending delivers one entry of the index. It is closed without one if the object was deleted meanwhile.
type pending chan repository.Object

type backup struct {
	client *Client
	draft  *repository.Draft
	slots  Slots
	item   repository.Item
	// parents has the earlier keys that are prefixes of the current one.
	parents []string
}

// Backup copies the objects that differ from the draft's base run, and returns the item with its totals.
func (c *Client) Backup(
	ctx context.Context, draft *repository.Draft, slots Slots, item repository.Item,
) (repository.Item, error) {
	index, err := draft.NewIndex(item)
	if err != nil {
		return item, err
	}
	defer index.Close()
	b := &backup{client: c, draft: draft, slots: slots, item: item}
	queue := make(chan pending, lookahead)
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(queue)
		return b.scan(groupCtx, group, queue)
	})
	group.Go(func() error {
		for next := range queue {
			if object, exists := <-next; exists {
				if err := index.Add(object); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		return item, err
	}
	return index.Upload(ctx)
}

// scan compares the bucket with the base run, and starts the transfers.
func (b *backup) scan(ctx context.Context, group *errgroup.Group, queue chan<- pending) error {
	base := newCursor(b.inheritable(ctx))
	defer base.stop()
	for listed, err := range b.client.list(ctx, b.item.Name) {
		if err != nil {
			return err
		}
		earlier, found, err := base.find(listed.Key)
		if err != nil {
			return err
		}
		next, isBelowFile := make(pending, 1), b.isBelowFile(listed.Key)
		if found && isUnchanged(earlier, listed) {
			next <- earlier
		} else if err := b.slots.start(ctx, group, listed.Key, func() error {
			defer close(next)
			return failure.Retry(ctx, func() error { return b.transfer(ctx, listed, isBelowFile, next) })
		}); err != nil {
			return err
		}
		select {
		case queue <- next:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// isUnchanged includes the time, because a change of metadata alone keeps the ETag.
func isUnchanged(earlier, listed repository.Object) bool {
	return earlier.Size == listed.Size && earlier.ETag == listed.ETag && earlier.Modified.Equal(listed.Modified)
}

// inheritable yields the objects of the base run that are not known to be damaged.
func (b *backup) inheritable(ctx context.Context) func(yield func(repository.Object, error) bool) {
	return func(yield func(repository.Object, error) bool) {
		item, found := b.draft.Base.Find(task.Bucket, b.item.Source, b.item.Name)
		damaged, isDamaged := b.draft.Damage[b.item.Folder()]
		if !found || isDamaged && len(damaged) == 0 {
			return
		}
		index, err := b.draft.Index(ctx, b.draft.Base.Run, item)
		if failure.Reason(err) == task.Corrupt {
			slog.Warn("Copying all objects, because the previous index is damaged", "error", err)
			return
		}
		if err != nil {
			yield(repository.Object{}, err)
			return
		}
		defer index.Close()
		for object, err := range index.Objects() {
			if _, skip := slices.BinarySearch(damaged, object.Key); !skip && !yield(object, err) {
				return
			}
		}
	}
}

// isBelowFile reports whether a key needs a folder where an earlier key is a file, as "a/b" does after "a". It must be
// called for each key in order.
func (b *backup) isBelowFile(key string) bool {
	b.parents = slices.DeleteFunc(b.parents, func(parent string) bool { return !strings.HasPrefix(key, parent) })
	below := slices.ContainsFunc(b.parents, func(parent string) bool { return key[len(parent)] == '/' })
	b.parents = append(b.parents, key)
	return below
}

func (b *backup) transfer(ctx context.Context, listed repository.Object, isBelowFile bool, result pending) error {
	object, body, err := b.client.get(ctx, b.item.Name, listed.Key)
	if body == nil {
		return err
	}
	defer body.Close()
	// If the object has changed since the listing, this time is too old, and the next run copies the object again.
	object.Run, object.Modified = b.draft.Run, listed.Modified
	object.Hashed = isBelowFile || !b.draft.CanStore(b.item.ObjectPath(object))
	if object.Digest, err = b.draft.Put(ctx, b.item.ObjectPath(object), object.Size, body); err == nil {
		result <- object
	}
	return err
}
