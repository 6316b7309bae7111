package controller

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

// The lengths of a run's name and of a bucket's in a status.
const (
	maxRunBytes    = 64
	maxBucketBytes = 512
)

func objectsOf(selection *v1alpha1.ObjectSelection) task.ObjectSelection {
	if selection == nil {
		return task.ObjectSelection{}
	}
	return task.ObjectSelection(*selection)
}

func searchOf(query *v1alpha1.ObjectQuery) *task.Search {
	if query == nil {
		return nil
	}
	return &task.Search{
		Source: query.Source, Bucket: cmp.Or(query.Stream, query.Bucket), IsStream: query.Stream != "",
		Objects: objectsOf(query.Objects), After: query.After, Limit: v1alpha1.MaxObjectVersions,
	}
}

// wantedBy returns the selections of objects that the backup must match.
func wantedBy(spec v1alpha1.HoldfastRestoreSpec) (wanted []task.Wanted) {
	if spec.DryRun {
		return nil
	}
	for _, r := range routesOf(spec, nil) {
		if !r.objects.IsAll() {
			wanted = append(wanted, task.Wanted{
				Source: r.source, Buckets: task.Selection(r.selection), Objects: r.objects, IsStream: r.kind == task.Stream,
			})
		}
	}
	return wanted
}

// restoresOnlyObjects reports whether the spec restores no whole stream and no whole bucket.
func restoresOnlyObjects(spec v1alpha1.HoldfastRestoreSpec) bool {
	routes := routesOf(spec, nil)
	return len(routes) > 0 && lists.All(routes, func(r route) bool { return r.isNarrowed() })
}

// lossOf returns what the overwrite of a conflict discards.
func lossOf(spec v1alpha1.HoldfastRestoreSpec, conflict v1alpha1.Item) loss.Item {
	selectsObjects := len(spec.Garage) > 0 &&
		lists.All(spec.Garage, func(target v1alpha1.GarageTarget) bool { return target.Objects != nil })
	selectsEntries := len(spec.NATS) > 0 &&
		lists.All(spec.NATS, func(target v1alpha1.NATSTarget) bool { return target.Entries != nil })
	switch {
	case conflict.Kind != string(task.Bucket) && selectsEntries:
		return loss.AtMost("key-value bucket", conflict.Name, uint64(max(conflict.Entries, 0)), "value")
	case conflict.Kind != string(task.Bucket):
		return loss.Whole("the contents of stream", conflict.Name)
	case selectsObjects:
		return loss.AtMost("bucket", conflict.Name, uint64(max(conflict.Entries, 0)), "object")
	}
	return loss.Whole("the objects with restored keys in bucket", conflict.Name)
}

// withConflicts adds conflicts to the known ones. A target whose objects or entries were counted again is listed once.
func withConflicts(known, added []v1alpha1.Item) []v1alpha1.Item {
	known = slices.DeleteFunc(known, func(old v1alpha1.Item) bool {
		return old.Effect == "" && slices.ContainsFunc(added, func(c v1alpha1.Item) bool {
			return c.Effect == "" && c.Kind == old.Kind && c.Source == old.Source && c.Name == old.Name
		})
	})
	return append(known, added...)
}

// convertListing bounds a Job's listing, because the API server would reject a status with one invalid value.
func convertListing(listing task.Listing) v1alpha1.ObjectListing {
	converted := v1alpha1.ObjectListing{
		ContinueAfter:   msgfmt.Truncate(listing.ContinueAfter, v1alpha1.MaxKeyBytes),
		OmittedVersions: max(listing.OmittedVersions, 0),
	}
	for _, v := range listing.Versions[:min(len(listing.Versions), v1alpha1.MaxObjectVersions)] {
		version := v1alpha1.ObjectVersion{
			Key: msgfmt.Truncate(v.Key, v1alpha1.MaxKeyBytes), Bytes: max(v.Size, 0), ModifiedAt: timeOf(v.Modified),
			Runs: max(v.Runs, 0), FirstRun: msgfmt.Truncate(v.FirstRun, maxRunBytes),
			LastRun: msgfmt.Truncate(v.LastRun, maxRunBytes),
		}
		if v.InNextRun == task.Changed || v.InNextRun == task.Absent {
			version.InNextRun = string(v.InNextRun)
		}
		if version.Key != "" {
			converted.Versions = append(converted.Versions, version)
		}
	}
	return converted
}

// convertObjectResults is like convertListing.
func convertObjectResults(results task.ObjectResults) v1alpha1.ObjectResults {
	converted := v1alpha1.ObjectResults{
		Restored: max(results.Restored, 0), Kept: max(results.Kept, 0), Failed: max(results.Failed, 0),
	}
	for _, object := range results.FailedObjects[:min(len(results.FailedObjects), v1alpha1.MaxFailedObjects)] {
		failed := v1alpha1.FailedObject{
			Bucket: msgfmt.Truncate(object.Bucket, maxBucketBytes), Key: msgfmt.Truncate(object.Key, v1alpha1.MaxKeyBytes),
			Problem: msgfmt.Truncate(redact.Text(object.Problem), maxProblemBytes),
		}
		if failed.Bucket != "" && failed.Key != "" {
			converted.Failures = append(converted.Failures, failed)
		}
	}
	return converted
}
