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

	// isCompared is true if Conflicts has read every object that the target had, and isApplied if Apply has succeeded.
	isCompared, isApplied bool
	// confirmed is the last object whose headers the target has returned unchanged.
	confirmed atomic.Pointer[task.Object]
}

// Conflicts returns the target with its current size if the restore needs an acknowledgement that it lacks, or nil.
func (r *Restore) Conflicts(ctx context.Context) ([]task.Item, error) {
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
	r.isCompared = current.Entries == 0 || (!r.Resume && r.hasOnlyCopiedObjects(ctx, current.Entries))
	if r.isCompared {
		return nil, nil
	}
	return []task.Item{current}, nil
}

// Apply uploads the objects that are missing or, with an acknowledgement, different. It goes on after a damaged
// object, because other runs share its file and would fail at the same place.
func (r *Restore) Apply(ctx context.Context) error {
	var lost losses
	var hasKept atomic.Bool
	err := r.eachWithRetries(ctx, &lost, func(ctx context.Context, object task.Object, existing *task.Object) error {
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
			return r.checkAdded(ctx, object)
		}
		return r.checkReplaced(ctx, object)
	})

	// This comes last, so that damaged objects do not delay the missing ones.
	if err == nil && hasKept.Load() && !r.Target.Overwrite && !r.isCompared {
		err = r.eachWithRetries(ctx, &lost, r.checkKept)
	}
	err = cmp.Or(err, lost.describe("are not restored"))
	r.isApplied = err == nil
	return err
}

// ReadBack compares the target's listing with the copy, and counts the objects that match. Unless Apply has failed, it
// uploads a missing object again. The error names the objects that remain missing or different.
func (r *Restore) ReadBack(ctx context.Context) (int64, error) {
	var lost losses
	var found atomic.Int64
	err := r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) (err error) {
		if existing == nil && r.isApplied {
			err = lost.retry(ctx, task.Differs, func() error { return r.uploadAgain(ctx, object) })
		} else {
			err = r.checkListed(ctx, object, existing)
		}
		if err == nil {
			found.Add(1)
		}
		return lost.add(ctx, object.Key, err)
	})
	return found.Load(), cmp.Or(err, lost.describe("are not restored"))
}

func (r *Restore) uploadAgain(ctx context.Context, object task.Object) error {
	err := r.upload(ctx, object)
	if failure.Reason(err) == task.WouldOverwrite { // it is too late to ask, and the client's object stays
		return failure.New(task.Differs, "%w", err)
	}
	if err != nil {
		return err
	}
	return r.checkHeaders(ctx, object)
}

const (
	// maxUnreadable is the number of objects that cannot be read at which the destination counts as failing.
	maxUnreadable = 32
	maxExamples   = 5
)

// losses counts the objects that cannot be read, or that differ.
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
	if reason == task.DestinationFailed || errors.Is(err, errUnreadable) {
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

// retry is like failure.Retry. After maxUnreadable losses it no longer retries errors with the given reason, to leave
// time for the rest.
func (l *losses) retry(ctx context.Context, reason task.Reason, attempt func() error) (err error) {
	_ = failure.Retry(ctx, func() error {
		err = attempt()
		l.mutex.Lock()
		defer l.mutex.Unlock()
		if failure.Reason(err) == reason && l.count >= maxUnreadable {
			return nil
		}
		return err
	})
	return err
}

// describe returns an error that names the first objects, or nil if there are none.
func (l *losses) describe(predicate string) error {
	if l.count == 0 {
		return nil
	}
	slices.Sort(l.examples)
	return fmt.Errorf("%d objects %s, such as %q: %w", l.count, predicate, l.examples, l.first)
}

// A visitor handles one object of the backup. existing is the target's object of that key, if any.
type visitor func(ctx context.Context, object task.Object, existing *task.Object) error

// eachWithRetries is like each. It retries each visit, and goes on after an object that it adds to lost.
func (r *Restore) eachWithRetries(ctx context.Context, lost *losses, visit visitor) error {
	return r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
		err := lost.retry(ctx, task.Differs, func() error { return visit(ctx, object, existing) })
		return lost.add(ctx, object.Key, err)
	})
}

// each visits the objects of the backup in parallel.
func (r *Restore) each(ctx context.Context, visit visitor) error {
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
			err = r.Slots.startBySize(ctx, group, object, func() error { return visit(ctx, object, existing) })
			if err != nil {
				return err
			}
		}
		return nil
	})
	return group.Wait()
}

func (r *Restore) needsUpload(ctx context.Context, object task.Object, existing *task.Object) (bool, error) {
	return overwrite.NeedsUpload(object, existing, r.Target.Overwrite, func() (task.Object, error) {
		return r.Client.digest(ctx, r.Target.As, object.Key)
	})
}

// checkUnwritten fails if a client has written the key since the target was listed, which can be hours ago.
func (r *Restore) checkUnwritten(ctx context.Context, object task.Object) error {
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
func (r *Restore) upload(ctx context.Context, object task.Object) error {
	body, err := r.Repository.Open(ctx, r.Item.ObjectPath(object), object.Digest)
	if err != nil {
		return err
	}
	defer body.Close()
	return r.Client.put(ctx, r.Target.As, object, body, func() error { return r.checkUnwritten(ctx, object) })
}
