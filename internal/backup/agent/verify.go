package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/buckets"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/streams"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// allShares is the percentage at which a verification reads every file.
const allShares = 100

// lastNoteTimeout bounds the note about the repeats while the Job is being stopped.
const lastNoteTimeout = 15 * time.Second

type verifier struct {
	*agent
	// earlier has the runs of catalog before the one to verify.
	catalog, earlier repository.Catalog
	exists           func(name string, size int64) bool
	// now is the same for all items, so that their rotations stay equal.
	now time.Time
}

func (a *agent) verify(ctx context.Context) error {
	catalog, err := a.repo.Catalog(ctx)
	if err != nil {
		return err
	}

	run := catalog.Find(a.Run)
	if run == nil {
		return failure.New(task.RunNotFound, "the destination has no run %s", a.Run)
	}

	v := verifier{agent: a, catalog: catalog, earlier: catalog[:slices.Index(catalog, run)], now: time.Now()}
	v.exists, err = a.repo.Inventory(ctx)
	if err != nil {
		return err
	}

	for _, item := range run.Lost() {
		a.fail(item, failure.New(task.Corrupt, "its copy.json is missing, or its shared.json or unchanged.json"))
	}
	return v.verifyCopies(ctx, run)
}

func (v verifier) verifyCopies(ctx context.Context, run *repository.Run) error {
	// An interrupted attempt can have the newest copy of an item that has failed in this one.
	upToRun := v.catalog[:len(v.earlier)+1]
	copies := slices.DeleteFunc(upToRun.Latest(), func(c *repository.Copy) bool {
		if c.Run == run.Name {
			return false
		}
		hasVerdict := c.IsVerified() || c.IsDamaged()
		hasOtherWriter := v.catalog.Find(c.Run).Writer != run.Writer
		return hasVerdict || hasOtherWriter || c.IsRepeat() || run.Omits(c.Folder())
	})

	// Small copies come first, in case the Job runs out of time.
	slices.SortStableFunc(copies, func(a, b *repository.Copy) int { return cmp.Compare(a.Bytes, b.Bytes) })
	items := lists.Map(copies, func(c *repository.Copy) task.Item { return c.Item })
	rotations := make([]*repository.Rotation, len(copies))
	err := v.each(ctx, items, func(i int) error {
		c := copies[i]
		if v.Resume && c.IsVerified() {
			v.succeed(items[i])
			return nil
		}
		rotation, err := v.rotation(ctx, c)
		if err == nil {
			err = v.verifyCopy(ctx, c, rotation)
		}
		if err == nil && c.IsRepeat() {
			rotations[i] = rotation
		} else if err == nil {
			v.succeed(items[i])
		}
		return err
	})
	noteErr := v.noteRepeats(ctx, run, copies, rotations)
	return cmp.Or(err, noteErr)
}

// noteRepeats notes and reports the copies that have a rotation, also if the Job is being stopped.
func (v verifier) noteRepeats(
	ctx context.Context, run *repository.Run, copies []*repository.Copy, rotations []*repository.Rotation,
) error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), lastNoteTimeout)
		defer cancel()
	}

	var items []task.Item
	passed := map[string]repository.Rotation{}
	for i, rotation := range rotations {
		if rotation != nil {
			items = append(items, copies[i].Item)
			passed[copies[i].Folder()] = *rotation
		}
	}
	if err := v.repo.NoteRepeats(ctx, run, passed); err != nil {
		return err
	}
	for _, item := range items {
		v.succeed(item)
	}
	return nil
}

// verifyCopy verifies a copy and notes the verdict, except that a repeat has passed. It reads the files that were never
// verified, those that the destination does not list with the right size, and those whose turn it is in the rotation.
func (v verifier) verifyCopy(ctx context.Context, c *repository.Copy, rotation *repository.Rotation) error {
	item, err := v.repo.Record(ctx, c.Item)
	switch {
	case err != nil: // an unreadable record gets its verdict below
	case !item.Unfinished && slices.ContainsFunc(v.Unfinished, item.Covers):
		return failure.New(task.NotRestored, "a restore or a copy into it has begun during the backup, and has not finished")
	case item.Kind == task.Bucket:
		err = v.checkBucket(ctx, c, item, rotation)
	case item.Kind == task.Secrets:
		_, err = v.readIdentities(ctx, c.Item)
	case item.SourceDamaged, item.LostBy != "" && item.Lacks > 0:
		return failure.New(task.SourceFailed, "%s", item.Problem)
	default:
		err = v.checkStream(ctx, item, rotation)
	}

	// An archive that the destination does not deliver must not be inherited either.
	isUnusable := failure.Reason(err) == task.Corrupt || (c.Kind == task.Stream && failure.Reason(err) != task.NoRoom)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil && c.IsRepeat() && !c.IsDamaged():
		return nil
	case err == nil:
		return v.repo.AddNote(ctx, c, repository.Verified, rotation)
	case isUnusable && !c.IsDamaged():
		noteErr := v.repo.AddNote(ctx, c, repository.Damaged, nil)
		return errors.Join(err, noteErr)
	}
	return err
}

// rotation continues the rotation of the item's last verified copy. Without a verified copy, all files count as
// last read when the first copy was taken.
func (v verifier) rotation(ctx context.Context, c *repository.Copy) (*repository.Rotation, error) {
	rotation := &repository.Rotation{}
	percent := v.SamplePercent
	if c.IsDamaged() {
		percent = allShares
	}

	var err error
	for _, run := range slices.Backward(v.earlier) {
		previous := run.Copy(c.Folder())
		if previous == nil {
			continue
		}
		*rotation = repository.Rotation{}
		if previous.IsVerified() {
			*rotation, err = v.repo.Rotation(ctx, previous)
			break
		}
		rotation.Advance(allShares, run.Started)
	}
	rotation.Advance(percent, v.now)
	return rotation, err
}

// checkStream verifies a stream's own files, and then the earlier pieces.
func (v verifier) checkStream(ctx context.Context, item repository.Item, rotation *repository.Rotation) error {
	isIntact := !item.Unchecked
	for name, digest := range item.Files {
		isIntact = isIntact && v.exists(item.Path(item.StoredIn, name), digest.Size)
	}
	if !isIntact || !rotation.SkipUnlessDue(item.Folder()) {
		if err := streams.Verify(ctx, v.repo, item); err != nil {
			return v.markDependent(ctx, item, item.StoredIn, err)
		}
	}

	for _, piece := range item.Pieces {
		name := item.Path(piece.Run, piece.File)
		isIntact := !piece.Unchecked && v.exists(name, piece.Size)
		if isIntact && rotation.SkipUnlessDue(name) {
			continue
		}
		if err := streams.VerifyPiece(ctx, v.repo, item, piece); err != nil {
			return v.markDependent(ctx, item, piece.Run, err)
		}
	}
	return nil
}

// markDependent returns the cause. If that is a damaged file of a run, it first marks the other copies that need the
// run's files, so that no restore chooses one and no backup continues one.
func (v verifier) markDependent(ctx context.Context, item repository.Item, run string, cause error) error {
	if failure.Reason(cause) != task.Corrupt || ctx.Err() != nil {
		return cause
	}
	for _, c := range copiesOf(v.catalog, item.Folder()) {
		if c.Run == item.Run || c.IsDamaged() || c.Chain() != item.Chain() {
			continue
		}
		isDependent, err := v.repo.NeedsFilesOf(ctx, c, run)
		if isDependent || failure.Reason(err) == task.Corrupt {
			err = v.repo.AddNote(ctx, c, repository.Damaged, nil)
		}
		cause = errors.Join(cause, err)
	}
	return cause
}

// checkBucket reads all of a bucket in which it finds damage, so that the next run repairs everything. It records the
// first findings before that, in case the Job runs out of time.
func (v verifier) checkBucket(
	ctx context.Context, c *repository.Copy, item repository.Item, rotation *repository.Rotation,
) error {
	checked := ""
	hasSkipped := false
	if v.Resume && !c.IsDamaged() {
		if err := v.repo.ReadNote(ctx, c, &checked, c.Notes(repository.Checked)...); err != nil {
			return err
		}
	}

	verification := buckets.Verification{
		Repository: v.repo, Slots: v.slots, Entry: c, Item: item, Corrupt: map[string]string{},
	}
	verification.Skips = func(o task.Object) bool {
		isNotDue := false
		if !o.Unchecked && v.exists(item.ObjectPath(o), o.Size) {
			isNotDue = rotation.SkipUnlessDue(o.Key)
		}
		skips := isNotDue || o.Key <= checked
		hasSkipped = hasSkipped || skips
		return skips
	}

	damage, cause := verification.Run(ctx)
	if !damage.Found() {
		return cause
	}

	err := v.noteDamage(ctx, c, damage)
	if !damage.WholeBucket && hasSkipped {
		err = v.findAllDamage(ctx, verification, damage.Keys)
	}
	markErr := v.markSharing(ctx, item, verification.Corrupt)
	return errors.Join(cause, err, markErr)
}

// markSharing withdraws the verification of the earlier copies that have one of the damaged files.
func (v verifier) markSharing(ctx context.Context, item repository.Item, files map[string]string) (failed error) {
	for _, run := range v.earlier {
		if c := run.Copy(item.Folder()); c != nil && c.IsVerified() && len(files) > 0 {
			shares, err := v.repo.Shares(ctx, c, files)
			if shares || failure.Reason(err) == task.Corrupt {
				err = v.repo.AddNote(ctx, c, repository.Damaged, nil)
			}
			failed = cmp.Or(failed, err)
		}
	}
	return failed
}

// noteDamage marks the copy of a bucket as damaged. A note that lists no keys applies to the whole copy.
func (v verifier) noteDamage(ctx context.Context, c *repository.Copy, damage buckets.Damage) error {
	return v.repo.AddNote(ctx, c, repository.Damaged, damage.Keys)
}

// findAllDamage reads every object, and notes the damaged keys together with those already known.
func (v verifier) findAllDamage(ctx context.Context, verification buckets.Verification, known []string) error {
	verification.Skips = func(task.Object) bool { return false }
	damage, _ := verification.Run(ctx) // the first error is the one to report
	if !damage.WholeBucket {
		damage.Keys = lists.Unique(slices.Concat(known, damage.Keys))
	}
	return v.noteDamage(ctx, verification.Entry, damage)
}
