package buckets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Restore restores one bucket of a run. It sends no request that deletes an object.
type Restore struct {
	Client     *Client
	Repository *repository.Repository
	Slots      Slots
	Item       repository.Item
	Target     task.Target
	// Resume is task.Task.Resume.
	Resume bool
}

// Conflicts returns the target with its current size if the restore needs an acknowledgement that it lacks, or nil.
func (r Restore) Conflicts(ctx context.Context) ([]task.Item, error) {
	if r.Target.Overwrite {
		return nil, nil
	}
	if r.Resume {
		err := r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
			return failure.Retry(ctx, func() error {
				_, err := r.needsUpload(ctx, object, existing)
				return err
			})
		})

		if failure.Reason(err) != task.WouldOverwrite {
			return nil, err
		}
	}

	current := task.Item{Kind: task.Bucket, Source: r.Item.Source, Name: r.Target.As}
	for object, err := range r.Client.list(ctx, r.Target.As) {
		if err != nil {
			return nil, err
		}
		current.Entries++
		current.Bytes += object.Size
	}
	if current.Entries == 0 {
		return nil, nil
	}
	return []task.Item{current}, nil
}

// Apply uploads the objects that are missing or, with an acknowledgement, different. It goes on after a damaged
// object, because other runs share its file and would fail at the same place.
func (r Restore) Apply(ctx context.Context) error {
	var lost losses
	var hasKept atomic.Bool
	err := r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
		err := failure.Retry(ctx, func() error {
			needed, err := r.needsUpload(ctx, object, existing)
			if err != nil {
				return err
			}
			if !needed {
				hasKept.Store(true)
				return nil
			}
			if err := r.upload(ctx, object); err != nil {
				return err
			}
			if existing == nil {
				return nil
			}
			return r.checkReplaced(ctx, object)
		})
		return lost.add(ctx, object.Key, err)
	})

	// This comes last, so that damaged objects do not delay the missing ones.
	if err == nil && hasKept.Load() && !r.Target.Overwrite {
		err = r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
			err := failure.Retry(ctx, func() error { return r.checkKept(ctx, object, existing) })
			return lost.add(ctx, object.Key, err)
		})
	}
	if err != nil {
		return err
	}
	if lost.count == 0 {
		return nil
	}
	return lost.describe("are not restored")
}

// errKeptUnreadable can also mean an outage, so it counts towards maxUnreadable.
var errKeptUnreadable = errors.New("the target has it, but cannot read it")

// checkKept reads an object that needsUpload has judged only by its ETag.
func (r Restore) checkKept(ctx context.Context, object task.Object, existing *task.Object) error {
	if existing == nil || existing.ETag != object.ETag {
		return nil
	}

	const remedy = "restore again and acknowledge the overwrite"
	current, err := r.Client.digest(ctx, r.Target.As, object.Key)
	if err != nil {
		return failure.New(task.Differs, "%w. If the cluster is healthy, %s: %w", errKeptUnreadable, remedy, err)
	}
	if current.Digest != object.Digest {
		return failure.New(task.Differs, "the target returns other content for it, so %s", remedy)
	}
	return nil
}

// checkReplaced reads an object that has replaced another. Garage keeps a block that it has, even a damaged one.
func (r Restore) checkReplaced(ctx context.Context, object task.Object) error {
	if _, err := r.Client.digest(ctx, r.Target.As, object.Key); err != nil {
		return failure.New(task.Differs, "the target cannot read it. Scrub the cluster, and restore again: %w", err)
	}
	return nil
}

// ReadBack counts the objects of the copy that the target lists with the right size.
func (r Restore) ReadBack(ctx context.Context) (int64, error) {
	var found atomic.Int64
	err := r.each(ctx, func(_ context.Context, object task.Object, existing *task.Object) error {
		if existing != nil && existing.Size == object.Size {
			found.Add(1)
		}
		return nil
	})
	return found.Load(), err
}

const (
	// maxUnreadable is the number of objects that cannot be read at which the destination counts as failing.
	maxUnreadable = 32
	maxExamples   = 5
)

// losses counts the objects that cannot be read.
type losses struct {
	mutex      sync.Mutex
	count      int
	unreadable atomic.Int64
	examples   []string
	first      error
}

// add records the result for one object, and returns an error if the restore should stop.
func (l *losses) add(ctx context.Context, key string, err error) error {
	reason := failure.Reason(err)
	if ctx.Err() != nil || !slices.Contains([]task.Reason{task.Corrupt, task.DestinationFailed, task.Differs}, reason) {
		return err
	}
	if reason == task.DestinationFailed || errors.Is(err, errKeptUnreadable) {
		if count := l.unreadable.Add(1); count >= maxUnreadable {
			return err
		}
	}
	l.record(key, err)
	return nil
}

func (l *losses) record(key string, err error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.count++
	if l.count <= maxExamples {
		l.examples = append(l.examples, key)
	}
	l.first = cmp.Or(l.first, err)
}

// retry is like failure.Retry. After maxUnreadable losses it no longer retries the source, to leave time for the rest.
func (l *losses) retry(ctx context.Context, attempt func() error) (err error) {
	_ = failure.Retry(ctx, func() error {
		err = attempt()
		l.mutex.Lock()
		defer l.mutex.Unlock()
		if failure.Reason(err) == task.SourceFailed && l.count >= maxUnreadable {
			return nil
		}
		return err
	})
	return err
}

func (l *losses) describe(predicate string) error {
	slices.Sort(l.examples)
	return fmt.Errorf("%d objects %s, such as %q: %w", l.count, predicate, l.examples, l.first)
}

// each visits the objects of the backup in parallel. existing is the target's object of that key, if any.
func (r Restore) each(
	ctx context.Context, visit func(ctx context.Context, object task.Object, existing *task.Object) error,
) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		target := newCursor(r.Client.list(ctx, r.Target.As))
		defer target.stop()
		for object, indexErr := range r.Repository.Objects(ctx, r.Item) {
			listed, found, err := target.find(object.Key)
			if err := cmp.Or(indexErr, err); err != nil {
				return err
			}
			var existing *task.Object
			if found {
				existing = &listed
			}
			err = r.Slots.start(ctx, group, object.Key, func() error { return visit(ctx, object, existing) })
			if err != nil {
				return err
			}
		}
		return nil
	})
	return group.Wait()
}

func (r Restore) needsUpload(ctx context.Context, object task.Object, existing *task.Object) (bool, error) {
	return overwrite.NeedsUpload(object, existing, r.Target.Overwrite, func() (task.Object, error) {
		return r.Client.digest(ctx, r.Target.As, object.Key)
	})
}

// checkUnwritten fails if a client has written the key since the target was listed, which can be hours ago.
func (r Restore) checkUnwritten(ctx context.Context, object task.Object) error {
	if r.Target.Overwrite {
		return nil
	}
	existing, err := r.Client.head(ctx, r.Target.As, object.Key)
	if err != nil {
		return err
	}
	_, err = r.needsUpload(ctx, object, existing)
	return err
}

// upload writes one object. The object becomes visible only after its hash has been checked.
func (r Restore) upload(ctx context.Context, object task.Object) error {
	body, err := r.Repository.Open(ctx, r.Item.ObjectPath(object), object.Digest)
	if err != nil {
		return err
	}
	defer body.Close()
	return r.Client.put(ctx, r.Target.As, object, body, func() error { return r.checkUnwritten(ctx, object) })
}
