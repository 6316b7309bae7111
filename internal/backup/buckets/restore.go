package buckets

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Restore restores one bucket of a run, or the selected objects of one. It sends no request that deletes an object.
// Call Conflicts, Apply and ReadBack in that order.
type Restore struct {
	Client     *Client
	Repository *repository.Repository
	Slots      Slots
	Item       repository.Item
	Target     task.Target
	// Resume is task.Task.Resume.
	Resume bool
	// Acknowledged is the number of selected objects whose overwrite the user has acknowledged.
	Acknowledged int64

	// selected has the selected objects of the copy, if they are few enough to keep in memory.
	selected []task.Object
	// restored and kept count what Apply has done. failed has its losses, and differing those of ReadBack.
	restored, kept    atomic.Int64
	failed, differing losses
	// isCompared is true if Conflicts has read every object that the target had, and isApplied if Apply has succeeded.
	isCompared, isApplied bool
	// confirmed is the last object whose headers the target has returned unchanged.
	confirmed atomic.Pointer[task.Object]
	// multipart and deferred serve task.Target.OnlyMissing.
	multipart multipartUploads
	deferred  deferredKeys
}

// Conflicts returns the target if the restore needs an acknowledgement that it lacks, or nil. The target has the
// bucket's current size or, for a selection, that of the objects which differ. A selection also reduces the totals of
// r.Item to the selected objects.
func (r *Restore) Conflicts(ctx context.Context) ([]task.Item, error) {
	if err := r.measureSelection(ctx); err != nil {
		return nil, err
	}
	switch {
	case r.Target.OnlyMissing:
		return nil, nil
	case !r.Target.Objects.IsAll():
		return r.selectedConflicts(ctx)
	case r.Target.Overwrite:
		return nil, nil
	}

	if r.Resume {
		err := r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
			if _, err := r.needsUpload(ctx, object, existing); failure.Reason(err) == task.WouldOverwrite {
				return err
			}
			return nil // Apply retries an object that cannot be read, and never replaces it
		})

		if failure.Reason(err) != task.WouldOverwrite {
			return nil, err
		}
	}

	current := task.Item{Kind: task.Bucket, Source: r.Item.Source, Name: r.Target.As}
	for object, err := range r.Client.list(ctx, r.Target.As, "") {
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

// Apply uploads the objects that are missing or, with an acknowledgement, different. It goes on after an object that
// is damaged or that the target refuses, because every repeat would fail at the same place.
func (r *Restore) Apply(ctx context.Context) error {
	write := r.restoreObject
	if r.Target.OnlyMissing {
		write = r.restoreIfMissing
	}
	err := r.eachWithRetries(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
		isWritten, err := write(ctx, object, existing)
		switch {
		case errors.Is(err, errDeferred):
			r.deferred.add(object.Key)
		case err != nil:
			return err
		case isWritten:
			r.restored.Add(1)
		default:
			r.kept.Add(1)
		}
		return nil
	})

	// This comes last, so that damaged objects do not delay the missing ones.
	hasUncompared := r.kept.Load() > 0 && !r.Target.Overwrite && !r.Target.OnlyMissing && !r.isCompared
	if err == nil && hasUncompared {
		err = r.eachWithRetries(ctx, r.checkKept)
	}
	err = cmp.Or(err, r.failed.describe("are not restored"))
	r.isApplied = err == nil
	return err
}

// restoreObject makes the target's object equal to that of the copy, and reports whether that needed an upload.
func (r *Restore) restoreObject(ctx context.Context, object task.Object, existing *task.Object) (bool, error) {
	needed, err := r.needsUpload(ctx, object, existing)
	if err != nil || !needed {
		return false, err
	}
	if err := r.upload(ctx, object, r.checkUnwritten); err != nil {
		return false, err
	}
	if existing == nil {
		return true, r.checkAdded(ctx, object)
	}
	return true, r.checkReplaced(ctx, object)
}

// ReadBack compares the target's listing with the copy, and counts the objects that match. Unless Apply has failed, it
// uploads a missing object again. The error names the objects that remain missing or different.
func (r *Restore) ReadBack(ctx context.Context) (int64, error) {
	if r.Target.OnlyMissing { // Apply has compared each upload, and clients may since have changed or deleted any object
		return r.restored.Load() + r.kept.Load(), nil
	}

	var found atomic.Int64
	err := r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) (err error) {
		if existing == nil && r.isApplied {
			err = r.differing.retry(ctx, func() error { return r.uploadAgain(ctx, object) })
		} else {
			err = outlast(ctx, func() error { return r.checkListed(ctx, object, existing) })
		}
		if err == nil {
			found.Add(1)
		}
		return r.tolerate(ctx, &r.differing, object.Key, err)
	})
	return found.Load(), cmp.Or(err, r.differing.describe("are not restored"))
}

// Results returns what Apply and ReadBack have done. An object that has failed in both has the cause that Apply saw.
func (r *Restore) Results() task.ObjectResults {
	results := task.ObjectResults{
		Restored: r.restored.Load(), Kept: r.kept.Load(), Failed: int64(max(r.failed.count, r.differing.count)),
	}
	named := slices.Concat(r.failed.named, r.differing.named)
	named = named[:min(len(named), task.MaxFailedObjects)]
	slices.SortStableFunc(named, func(a, b task.FailedObject) int { return cmp.Compare(a.Key, b.Key) })
	for _, object := range slices.CompactFunc(named, func(a, b task.FailedObject) bool { return a.Key == b.Key }) {
		object.Bucket = r.Item.Source + "/" + r.Target.Name
		results.FailedObjects = append(results.FailedObjects, object)
	}
	results.Failed = max(results.Failed, int64(len(results.FailedObjects)))
	return results
}

// tolerate adds the failure of one object to lost. It returns the error instead if the whole restore should stop, as
// when the target has stopped answering or no longer accepts the Job's key.
func (r *Restore) tolerate(ctx context.Context, lost *losses, key string, err error) error {
	if failure.Reason(err) == task.SourceFailed {
		if _, outage := r.Client.listFirst(ctx, r.Target.As, key); outage != nil {
			return err
		}
	}
	return lost.add(ctx, key, err)
}

func (r *Restore) uploadAgain(ctx context.Context, object task.Object) error {
	err := r.upload(ctx, object, r.checkUnwritten)
	if failure.Reason(err) == task.WouldOverwrite { // it is too late to ask, and the client's object stays
		return failure.New(task.Differs, "%w", err)
	}
	if err != nil {
		return err
	}
	return r.checkHeaders(ctx, object)
}

// A visitor handles one object of the backup. existing is the target's object of that key, if any.
type visitor func(ctx context.Context, object task.Object, existing *task.Object) error

// eachWithRetries is like each. It retries each visit, and goes on after an object that it adds to r.failed.
func (r *Restore) eachWithRetries(ctx context.Context, visit visitor) error {
	return r.each(ctx, func(ctx context.Context, object task.Object, existing *task.Object) error {
		err := r.failed.retry(ctx, func() error { return visit(ctx, object, existing) })
		return r.tolerate(ctx, &r.failed, object.Key, err)
	})
}

// each visits the selected objects of the backup in parallel.
func (r *Restore) each(ctx context.Context, visit visitor) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		target := newCursor(r.Client.listSelected(ctx, r.Target.As, r.Target.Objects))
		defer target.stop()
		for object, indexErr := range r.objects(ctx) {
			listed, found, err := target.find(object.Key)
			if err := cmp.Or(indexErr, err); err != nil {
				return err
			}
			var existing *task.Object
			if found {
				existing = &listed
			}
			err = r.Slots.start(ctx, group, weightInGarage(object), object.Key, func() error {
				return visit(ctx, object, existing)
			})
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

// upload writes one object. The object becomes visible only after its hash has matched and check has passed.
func (r *Restore) upload(
	ctx context.Context, object task.Object, check func(context.Context, task.Object) error,
) error {
	body, err := r.Repository.Open(ctx, r.Item.ObjectPath(object), object.Digest)
	if err != nil {
		return err
	}
	defer body.Close()
	upload := r.Client.upload(r.Target.As, object, func() error { return check(ctx, object) })
	upload.IsMarked = r.Target.OnlyMissing
	return write(ctx, upload, body)
}
