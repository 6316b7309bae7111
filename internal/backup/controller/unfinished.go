package controller

import (
	"context"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// recheckTimeout bounds how long a source that has become unreachable delays a verification.
const recheckTimeout = 5 * time.Second

// recordUnfinished is the last step before a restore's Job starts. A restore that is deleted earlier leaves no record.
func (r *restore) recordUnfinished(ctx context.Context) error {
	for _, cluster := range r.filled {
		if err := cluster.RecordUnfinished(ctx); err != nil {
			return err
		}
	}
	return nil
}

// A settlement is what a restore's Job has done to the buckets of one route.
type settlement struct {
	to       v1alpha1.ObjectReference
	outcomes map[string]sources.Outcome
}

// settlementsOf returns what a result shows about the buckets. That of a stopped Job shows nothing.
func settlementsOf(routes []route, result *task.Result) (all []settlement) {
	if wasStopped(result) || result.Begun {
		return nil
	}
	written := map[string]task.Item{}
	for _, item := range result.Items {
		written[item.String()] = item
	}

	for _, route := range routes {
		whole := task.Item{Kind: route.kind, Source: route.source, Name: task.Any}
		wasUnavailable := slices.ContainsFunc(result.Missing, func(item task.Item) bool { return item.Covers(whole) })
		outcomes := map[string]sources.Outcome{}
		for _, target := range route.targets {
			item, isWritten := written[task.Item{Kind: route.kind, Source: route.source, Name: target.Name}.String()]
			switch {
			case item.Restored:
				outcomes[target.As] = sources.Finished
			case isWritten && route.onlyMissing && lacksOnlyNamedObjects(result, item):
				outcomes[target.As] = sources.NoWorse
			case isDeferred(result, route.source, target.As) && (item.Kept > 0 || result.Restored == 0):
				outcomes[target.As] = sources.NoWorse
			case isWritten:
				outcomes[target.As] = sources.Unfinished
			case !wasUnavailable:
				outcomes[target.As] = sources.Untouched
			}
		}
		if route.fillsBuckets() && len(outcomes) > 0 {
			all = append(all, settlement{to: route.to, outcomes: outcomes})
		}
	}
	return all
}

// lacksOnlyNamedObjects reports whether the Job has gone through a bucket that already had some of the copy's objects,
// and names each object that it has not restored. A bucket that had none was lost, and so is half restored.
func lacksOnlyNamedObjects(result *task.Result, item task.Item) bool {
	found := ptr.Deref(item.Found, 0)
	named := lists.Count(result.FailedObjects, func(object task.FailedObject) bool {
		return object.Bucket == item.Source+"/"+item.Name
	})
	return item.Kept > 0 && found+int64(named) >= item.Entries
}

// settle removes the records of the buckets that the named Job has finished, or has left no worse than they were.
func (r *restore) settle(ctx context.Context, job string, settlements []settlement) error {
	for _, s := range settlements {
		cluster, err := r.Cluster(ctx, s.to)
		if err != nil {
			return err
		}
		if err := cluster.Settle(ctx, job, s.outcomes); err != nil {
			return err
		}
	}
	return nil
}

// outcomeOfCopy returns what a copy's Job has done to its bucket. Objects that only the target has leave it finished.
func outcomeOfCopy(result *task.Result) sources.Outcome {
	compared := result.Comparison
	switch {
	case wasStopped(result):
		return sources.Unfinished
	case compared != nil && compared.Missing+compared.Changed+compared.Unreadable == 0:
		return sources.Finished
	case result.Begun:
		return sources.Unfinished
	}
	return sources.Untouched
}

// findUnfinished returns task.Task.Unfinished. It skips the sources that do not answer: the backup has checked their
// buckets before it began.
func (b *backup) findUnfinished(ctx context.Context) []task.Item {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	clusters, _ := b.Clusters(ctx, b.of.Spec.Sources.Garage)
	return lists.FlatMap(clusters, func(cluster *sources.Cluster) (items []task.Item) {
		if cluster.Err == nil {
			items, _ = cluster.UnfinishedBuckets(ctx)
		}
		return items
	})
}
