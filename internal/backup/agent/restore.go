package agent

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/buckets"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/streams"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A restorer restores one stream or bucket.
type restorer interface {
	Conflicts(ctx context.Context) ([]task.Item, error)
	Apply(ctx context.Context) error
	ReadBack(ctx context.Context) (found int64, err error)
}

// An objectCounter is a restorer that writes objects or entries one by one.
type objectCounter interface{ Results() task.ObjectResults }

// A step is the restore of one copy.
type step struct {
	restorer
	name task.Item
	// record points into the restorer, and load reads it.
	record  *repository.Item
	load    func(context.Context, task.Item) error
	origins []*streams.Restore
	// err is the first failure, and isApplied is true once the target may have changed.
	err       error
	isApplied bool
}

// hasWholeSelection reports whether the copy has every selected object, whatever else it lacks. Having its key is
// not enough, because a copy keeps the last readable version of an object that the backup could not read.
func (s *step) hasWholeSelection() bool {
	bucket, ok := s.restorer.(*buckets.Restore)
	if !ok || bucket.Target.Objects.IsAll() {
		return false
	}

	selection := bucket.Target.Objects
	record := *s.record // its totals are those of the selection
	if len(selection.Prefixes) == 0 && record.Entries == int64(len(selection.Ranges())) {
		record.Unfinished = false // the half-restored bucket had every named key
	}
	return record.HasAllOf(selection)
}

func (a *agent) restore(ctx context.Context) error {
	var steps []*step
	add := func(r restorer, record *repository.Item, kind task.Kind, source string, target task.Target) *step {
		name := task.Item{Kind: kind, Source: source, Name: target.Name, Run: cmp.Or(target.Run, a.Run), Later: target.Later}
		added := &step{restorer: r, name: name, record: record}
		added.load = func(ctx context.Context, name task.Item) (err error) {
			*record, err = a.repo.Record(ctx, name)
			return err
		}
		steps = append(steps, added)
		return added
	}

	for _, account := range a.NATS {
		client, dialErr := streams.Dial(ctx, account.Connection)
		defer client.Close() //nolint:staticcheck // Dial returns a client even if it fails
		peers := map[string]*streams.Restore{}
		for _, target := range account.Streams {
			r := &streams.Restore{
				Client: client, Repository: a.repo, Target: target, ID: a.RestoreID, Accepts: a.accepts, Peers: peers,
				Clusters: account.Clusters,
			}
			added := add(r, &r.Item, task.Stream, account.Source, target)
			added.load = r.Load
			added.err = dialErr
			if target.IsNarrowed() {
				name := task.Item{Kind: task.Stream, Source: account.Source, Name: target.As}
				added.restorer = &streams.EntryRestore{Copy: r, Acknowledged: overwrite.Acknowledged(a.Accepted, name)}
			} else {
				peers[target.As] = r
			}
		}
	}

	for _, cluster := range a.Garage {
		client := buckets.NewClient(ctx, cluster.S3)
		for _, target := range cluster.Buckets {
			r := &buckets.Restore{Client: client, Repository: a.repo, Slots: a.slots, Target: target, Resume: a.Resume}
			r.Acknowledged = overwrite.Acknowledged(a.Accepted,
				task.Item{Kind: task.Bucket, Source: cluster.Source, Name: target.As})
			add(r, &r.Item, task.Bucket, cluster.Source, target)
		}
	}
	if a.Destination.AsOf.IsZero() {
		if err := a.repo.Pin(ctx, a.RestoreID, namesOf(steps)); err != nil { // read access is enough to restore
			slog.Warn("Cannot protect the copies from being pruned during the restore", "error", err)
		}
		defer a.unpin(ctx)
	}
	defer a.countObjects(steps)
	return a.apply(ctx, steps)
}

func (a *agent) countObjects(steps []*step) {
	for _, s := range steps {
		if counter, ok := s.restorer.(objectCounter); ok {
			a.result.Add(counter.Results())
		}
		if bucket, ok := s.restorer.(*buckets.Restore); ok {
			if uploads := bucket.Uploads(); uploads != nil {
				a.result.AddUploads(*uploads)
			}
		}
	}
}

func namesOf(steps []*step) []task.Item {
	return lists.Map(steps, func(s *step) task.Item { return s.name })
}

func (a *agent) accepts(conflict task.Item) bool {
	return !conflict.IsOverwrite() && overwrite.Lists(a.Accepted, conflict)
}

// unpin leaves the pin in place for the next attempt, if the restore was interrupted or awaits an acknowledgement.
func (a *agent) unpin(ctx context.Context) {
	if ctx.Err() != nil || len(a.result.Conflicts) > 0 {
		return
	}
	if err := a.repo.Unpin(ctx, a.RestoreID); err != nil {
		slog.Warn("The copies stay protected from pruning until their pin expires", "error", err)
	}
}

// advance runs work for the steps that have not failed. A stream that fails no longer counts as being restored.
func (a *agent) advance(ctx context.Context, steps []*step, work func(*step) error) {
	_ = a.each(ctx, namesOf(steps), func(i int) error { // the last pass reports an interruption
		if steps[i].err == nil {
			steps[i].err = work(steps[i])
		}
		return nil
	})
	for _, s := range steps {
		if stream, ok := s.restorer.(*streams.Restore); ok && s.err != nil && !s.isApplied {
			delete(stream.Peers, stream.Target.As)
		}
	}
}

// apply checks all targets for conflicts, restores them with origins first, and reads them back.
func (a *agent) apply(ctx context.Context, steps []*step) error {
	a.advance(ctx, steps, func(s *step) error { return s.load(ctx, s.name) })

	catalogErr := a.checkOtherAccounts(ctx, steps)
	conflictErr := a.checkConflicts(ctx, steps)
	if err := cmp.Or(catalogErr, conflictErr); err != nil {
		return err
	}

	ordered, cyclic := waves(steps)
	for _, wave := range append(ordered, cyclic) {
		failed := lists.Filter(steps, func(s *step) bool { return s.err != nil })
		a.advance(ctx, wave, func(s *step) error {
			if origin := failedOrigin(s, failed); origin != nil { // the prediction for this stream no longer holds
				return failure.New(reasonOf(origin.err), "its origin %s was not restored", origin.name.Name)
			}
			s.isApplied = true
			return s.Apply(ctx)
		})

		for _, s := range wave {
			if failure.Reason(s.err) == task.WouldOverwrite {
				return a.askAgain(ctx, steps, s.err)
			}
		}
	}

	for _, effect := range a.Accepted {
		if effect.Effect == task.Replication { // it can show only after any read-back
			a.fail(effect, failure.New(task.Differs, "as accepted, it can repeat or skip messages"))
		}
	}
	return a.each(ctx, namesOf(steps), func(i int) error { return a.readBack(ctx, steps[i]) })
}

// checkOtherAccounts predicts the effects on the backup's streams that follow a target from another account or domain.
// The Job cannot ask their servers, and a link does not show its account, so the origin's name is enough.
func (a *agent) checkOtherAccounts(ctx context.Context, steps []*step) error {
	if len(a.NATS) == 0 {
		return nil
	}
	catalog, err := a.repo.Catalog(ctx)
	for _, follower := range catalog.Latest() {
		for _, s := range steps {
			origin, isStream := s.restorer.(*streams.Restore)
			if !isStream || s.err != nil {
				continue
			}
			followsTarget := slices.Contains(follower.Follows, origin.Target.As) && !s.name.Covers(follower.Item)
			newestRun := catalog[len(catalog)-1]
			if followsTarget && !newestRun.Omits(follower.Folder()) {
				effect := follower.Failed("it follows a stream %s of another account or domain, and can repeat or skip its "+
					"messages", origin.Target.As)
				effect.Effect = task.Replication
				a.addConflicts(effect)
			}
		}
	}
	return err
}

// noteOlderCopy adds the run to each overwrite if it is older than the newest restored run, which the user is shown.
func noteOlderCopy(conflicts []task.Item, run string, steps []*step) {
	for i, conflict := range conflicts {
		if conflict.IsOverwrite() && slices.ContainsFunc(steps, func(s *step) bool { return s.name.Run > run }) {
			conflicts[i].Problem = msgfmt.Because("its copy is from the older run "+run, conflict.Problem)
		}
	}
}

func failedOrigin(s *step, failed []*step) *step {
	for _, other := range failed {
		if origin, ok := other.restorer.(*streams.Restore); ok && slices.Contains(s.origins, origin) {
			return other
		}
	}
	return nil
}

// askAgain reports a conflict that has arisen since the check, such as a client's write.
func (a *agent) askAgain(ctx context.Context, steps []*step, cause error) error {
	a.result.Begun = true
	for _, s := range steps {
		if bucket, ok := s.restorer.(*buckets.Restore); ok {
			bucket.Resume = true
		}
		if s.isApplied {
			s.err = nil
		}
	}
	if err := a.checkConflicts(ctx, steps); err != nil {
		return err
	}
	return failure.New(task.Interrupted, "%w", cause)
}

// waves orders the steps so that each stream follows its origins. That is impossible for those in or behind a cycle.
func waves(steps []*step) (ordered [][]*step, cyclic []*step) {
	isDone := map[restorer]bool{}
	for {
		var wave, blocked []*step
		for _, s := range steps {
			if slices.ContainsFunc(s.origins, func(origin *streams.Restore) bool { return !isDone[origin] }) {
				blocked = append(blocked, s)
			} else {
				wave = append(wave, s)
			}
		}

		if len(wave) == 0 {
			return ordered, blocked
		}
		for _, s := range wave {
			isDone[s.restorer] = true
		}
		ordered = append(ordered, wave)
		steps = blocked
	}
}

// readBack reports what the target has, also after a failure that has left a part of a bucket.
func (a *agent) readBack(ctx context.Context, s *step) error {
	item := s.record.Item
	counter, writesOneByOne := s.restorer.(objectCounter)
	if isUnchanged := s.err != nil && !writesOneByOne; isUnchanged || !s.isApplied {
		return s.err
	}

	found, err := s.ReadBack(ctx)
	if err == nil || failure.Reason(err) == task.Differs {
		item.Found = &found
	}
	item.Restored = s.err == nil && err == nil && found >= item.Entries
	if writesOneByOne {
		item.Kept = counter.Results().Kept
	}

	a.succeed(item)
	switch {
	case s.err != nil:
		return s.err
	case err != nil:
		return err
	case found < item.Entries:
		return failure.New(task.Differs, "the target has %d of the copy's %d entries", found, item.Entries)
	case s.hasWholeSelection():
		return nil
	case s.record.Unfinished:
		return failure.New(task.Differs, "the copy is incomplete, because it was taken after an unfinished restore or copy")
	case s.record.IsIncomplete():
		return failure.New(task.Differs, "the copy is incomplete: %s", item.Problem)
	}
	return nil
}

// checkConflicts predicts what the restore does, and fails unless the user has acknowledged all of that.
func (a *agent) checkConflicts(ctx context.Context, steps []*step) error {
	a.advance(ctx, steps, func(s *step) error {
		conflicts, err := s.Conflicts(ctx)
		noteOlderCopy(conflicts, s.name.Run, steps)
		if err == nil {
			a.addConflicts(conflicts...)
		}
		if stream, ok := s.restorer.(*streams.Restore); ok {
			s.origins = stream.Origins()
		}
		return err
	})

	// Each account's followers are listed once. If that fails, so do all of its streams.
	listed := map[*streams.Client]error{}
	for _, s := range steps {
		if stream, ok := s.restorer.(*streams.Restore); ok && s.err == nil {
			if _, isListed := listed[stream.Client]; !isListed {
				effects, err := stream.Followers(ctx)
				a.addConflicts(effects...)
				listed[stream.Client] = err
			}
			s.err = listed[stream.Client]
		}
	}

	_, cyclic := waves(steps)
	for _, s := range cyclic {
		effect := s.name.Failed("its sources form a cycle, so it can take their messages a second time")
		effect.Effect = task.Replication
		a.addConflicts(effect)
	}

	a.done.Store(0)
	if len(a.result.Conflicts) == 0 {
		return ctx.Err()
	}

	slices.SortStableFunc(a.result.Conflicts, func(a, b task.Item) int { return cmp.Compare(a.String(), b.String()) })
	return failure.New(task.WouldOverwrite, "%d conflicts need an acknowledgement, such as %s", len(a.result.Conflicts),
		a.result.Conflicts[0])
}

func (a *agent) addConflicts(conflicts ...task.Item) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	for _, conflict := range conflicts {
		if !a.accepts(conflict) && !overwrite.Lists(a.result.Conflicts, conflict) {
			a.result.Conflicts = append(a.result.Conflicts, conflict)
		}
	}
}
