package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// addTargets completes the task. Only acknowledged conflicts may be overwritten.
func (r *restore) addTargets(ctx context.Context, t *task.Task, routes []route) error {
	t.Run = r.Status.Run
	t.RestoreID = string(r.object.UID)
	t.Resume = r.Status.Job.Interruptions > 0
	if r.consent().Given() {
		for _, c := range r.object.Status.Conflicts {
			t.Accepted = append(t.Accepted, task.Item{
				Kind: task.Kind(c.Kind), Source: c.Source, Name: c.Name, Effect: task.Effect(c.Effect), Entries: c.Entries,
			})
		}
	}

	for _, route := range routes {
		for i, target := range route.targets {
			item := task.Item{Kind: route.kind, Source: route.source, Name: target.As}
			route.targets[i].Overwrite = overwrite.IsAcknowledged(t.Accepted, item)
		}
	}

	r.filled = nil
	if err := r.issueCredentials(ctx, t, routes); err != nil {
		return err
	}
	return r.recordUnfinished(ctx)
}

// issueCredentials resolves every target before it issues any credential. One that is unavailable delays the others
// only briefly.
func (r *restore) issueCredentials(ctx context.Context, t *task.Task, routes []route) error {
	issue := make([]func() error, len(routes))
	problems := make([]error, len(routes))
	isFatal := func(err error) bool {
		transient := []string{v1alpha1.ReasonSourceNotReady, v1alpha1.ReasonJobPending}
		isUnavailable := slices.Contains(transient, resource.ReasonOf(err)) && !sources.IsPreparing(err)
		return err != nil && !isUnavailable
	}

	for i, route := range routes {
		issue[i], problems[i] = r.resolve(ctx, t, route)
		if isFatal(problems[i]) {
			return problems[i]
		}
	}

	for i, route := range routes {
		if problems[i] == nil {
			problems[i] = issue[i]()
		}
		err := problems[i]
		if isFatal(err) {
			return err
		}
		if err != nil {
			all := task.Item{Kind: route.kind, Source: route.source, Name: task.Any}
			t.Unavailable = append(t.Unavailable, all.Failed("%v", err))
		}
	}

	if len(t.Unavailable) == len(routes) {
		r.Status.Job.WaitingSince = nil
		return cmp.Or(problems...)
	}
	return r.awaitRemaining(t)
}

// resolve checks that the route is permitted, and returns the function that adds it to the task.
func (r *restore) resolve(ctx context.Context, t *task.Task, route route) (func() error, error) {
	if route.kind == task.Stream {
		return r.resolveAccount(ctx, t, route)
	}
	cluster, buckets, err := r.buckets(ctx, route)
	if err != nil {
		return nil, err
	}

	return func() (err error) {
		var issued []task.Garage
		if route.fillsBuckets() {
			issued, err = cluster.FillingKeys(ctx, route.source, buckets)
			r.filled = append(r.filled, cluster)
		} else {
			issued, err = cluster.JobKeys(ctx, route.source, buckets, true /* write */)
		}
		if err == nil && route.onlyMissing {
			err = cluster.InspectUploads(ctx, issued, buckets, r.uploads)
		}
		if err == nil {
			t.Garage = append(t.Garage, issued...)
		}
		return err
	}, nil
}

func (r *restore) resolveAccount(ctx context.Context, t *task.Task, route route) (func() error, error) {
	account, err := r.Account(ctx, route.to)
	if err != nil {
		return nil, err
	}

	site, err := sources.SiteOf(ctx, r.Live, account.Name, r.ClusterID)
	if err != nil {
		return nil, err
	}

	return func() error {
		connection, err := r.Login(ctx, account, route.targets)
		if err != nil {
			return err
		}
		t.NATS = append(t.NATS, task.NATS{
			Source: route.source, Connection: connection, Streams: route.targets, Clusters: admittedClusters(site),
		})
		return nil
	}, nil
}

func (r *restore) buckets(ctx context.Context, route route) (*sources.Cluster, []sources.Bucket, error) {
	cluster, err := r.Cluster(ctx, route.to)
	if err != nil {
		return nil, nil, err
	}
	buckets, err := cluster.Prepare(ctx, route.targets, route.rename)
	return cluster, buckets, err
}

// restoreSettings completes the buckets that the Job has restored, and adds what they still lack to its result.
func (r *restore) restoreSettings(ctx context.Context, routes []route, result *task.Result, runs []task.Run) error {
	restored := map[string]*task.Item{}
	for i, item := range result.Items {
		restored[item.String()] = &result.Items[i]
	}
	began := func(run string) time.Time { return runOf(runs, run).Started }

	for _, route := range routes {
		itemOf := func(target task.Target) *task.Item {
			return restored[task.Item{Kind: route.kind, Source: route.source, Name: target.Name}.String()]
		}
		route.targets = slices.DeleteFunc(route.targets, func(target task.Target) bool { return itemOf(target) == nil })
		if !route.restoresSettings() || len(route.targets) == 0 {
			continue
		}
		cluster, buckets, err := r.buckets(ctx, route)
		if err != nil {
			return err
		}
		shortfalls, err := cluster.RestoreSettings(ctx, buckets, began)
		if err != nil {
			return err
		}

		for i, shortfall := range shortfalls {
			item := itemOf(buckets[i].Target)
			if len(shortfall.Missing) > 0 {
				result.Missing = append(result.Missing, item.Failed("it lacks %s", msgfmt.Names(shortfall.Missing)))
			}
			if len(shortfall.Withheld) > 0 {
				item.Problem = "a Garage administrator must bring back, unless it was withdrawn, " +
					msgfmt.Clauses(shortfall.Withheld)
			}
		}
	}

	if result.Failure == nil && len(result.Missing) > 0 {
		result.Failure = &task.Failure{Reason: task.Differs, Message: task.Problems(result.Missing)}
	}
	return nil
}

// warnOfWithheld emits an event about the restored items that have a problem, and moves them to the front, because
// the status lists only the first items.
func (r *restore) warnOfWithheld(items []task.Item) []task.Item {
	withheld := lists.Filter(items, func(item task.Item) bool { return item.Problem != "" })
	if len(withheld) > 0 {
		r.Events.Warning(r.object, nil, "AccessNotRestored", string(task.Restore), task.Problems(withheld))
	}
	return append(withheld, lists.Filter(items, func(item task.Item) bool { return item.Problem == "" })...)
}
