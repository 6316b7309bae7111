package controller

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// continueAfterInspection records the missing keys that a Job has left to the next one, which the controller inspects
// first. See task.Uploads. found has the restore's contents, and before the state of the Job that has ended.
func (r *restore) continueAfterInspection(
	ctx context.Context, found task.Result, result *task.Result, before v1alpha1.JobStatus,
) error {
	unreported := slices.DeleteFunc(found.Uploads, func(old task.Uploads) bool {
		return slices.ContainsFunc(result.Uploads, func(uploads task.Uploads) bool { return uploads.Bucket == old.Bucket })
	})
	found.Uploads = slices.Concat(result.Uploads, unreported)
	if err := r.keep(ctx, before.Name, &found); err != nil {
		return r.readResultAgain(ctx, before, err)
	}

	r.object.Status.Objects.Restored += max(result.Restored, 0)
	r.Status.Job.Interruptions = max(before.Interruptions, 1) // the next Job resumes the other targets
	return nil
}

// recordObjects adds the last Job's results to the status. That Job has kept what the earlier ones restored.
func (r *restore) recordObjects(results task.ObjectResults) {
	earlier := r.object.Status.Objects.Restored
	results.Restored += earlier
	results.Kept -= earlier
	r.object.Status.Objects = convertObjectResults(results)
}

// isDeferred reports whether a Job has left missing keys of a bucket to the next one.
func isDeferred(result *task.Result, source, name string) bool {
	return slices.ContainsFunc(result.Uploads, func(uploads task.Uploads) bool {
		return uploads.HasDeferred && uploads.Bucket == source+"/"+name
	})
}
