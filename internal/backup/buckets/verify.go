package buckets

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// maxDamaged is the number of damaged objects at which verification gives up, and the whole bucket counts as damaged.
// The same applies to maxUnreadable objects in a row.
const maxDamaged = 1000

// Verify reads back a random sample of a bucket's objects, of the given percentage rounded up, and compares their
// hashes. With an error, it returns what the next run must copy again, in the form of repository.Damage, or nil.
func Verify(
	ctx context.Context, repo *repository.Repository, slots Slots, run string, item repository.Item, percent int,
) (damaged []string, err error) {
	index, err := repo.Index(ctx, run, item)
	if err != nil {
		return nil, err
	}
	defer index.Close()
	var found findings
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error {
		left, wanted := item.Entries, (item.Entries*int64(percent)+99)/100
		for object, err := range index.Objects() {
			if err == nil && rand.Int64N(max(left, 1)) < wanted { //nolint:gosec // a sample is no secret
				wanted--
				err = slots.start(groupCtx, group, object.Key, func() error {
					err := failure.Retry(groupCtx, func() error { return readBack(groupCtx, repo, item, object) })
					return found.add(groupCtx, object.Key, err)
				})
			}
			if left--; err != nil {
				return err
			}
		}
		return nil
	})
	err = group.Wait()
	if example := cmp.Or(found.corrupt, found.unreadable); example != nil {
		err = fmt.Errorf("%d damaged or unreadable objects, such as %w", len(found.keys), example)
	}
	if found.gaveUp {
		return []string{}, err
	}
	if err != nil {
		return slices.Sorted(slices.Values(found.keys)), err
	}
	return nil, repo.CheckList(ctx, run, item)
}

func readBack(ctx context.Context, repo *repository.Repository, item repository.Item, object repository.Object) error {
	body, err := repo.Open(ctx, item.ObjectPath(object), object.Digest)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(io.Discard, body)
	return err
}

type findings struct {
	mutex sync.Mutex
	keys  []string
	// corrupt and unreadable are the first errors of their kinds.
	corrupt, unreadable error
	// inARow counts the unreadable objects since the destination last delivered one.
	inARow int
	gaveUp bool
}

// add records the result for one object, and returns an error if verification should stop. An unreadable object counts
// as damaged too, because some S3 services report a lost block by breaking the connection.
func (f *findings) add(ctx context.Context, key string, err error) error {
	if ctx.Err() != nil {
		return err
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	switch {
	case err == nil:
		f.inARow = 0
		return nil
	case failure.Reason(err) == task.Corrupt:
		f.corrupt = cmp.Or(f.corrupt, fmt.Errorf("%q: %w", key, err))
	default:
		f.inARow++
		f.unreadable = cmp.Or(f.unreadable, fmt.Errorf("%q: %w", key, err))
	}
	if f.keys = append(f.keys, key); len(f.keys) >= maxDamaged || f.inARow >= maxUnreadable {
		f.gaveUp = true
		return err
	}
	return nil
}
