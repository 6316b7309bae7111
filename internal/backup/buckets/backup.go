package buckets

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// lookahead is the number of objects by which transfers can overtake a slow one. The index is written in order.
const lookahead = 1024

// A backup notes its stored objects in batches, so that a killed Job loses about a twentieth of its work.
const (
	noteFraction    = 20
	minNoteBatch    = 10
	maxNoteBatch    = 500
	maxNoteInterval = 10 * time.Second
	// lastNoteTimeout bounds the note after a failure, when the Job may already be stopping.
	lastNoteTimeout = 15 * time.Second
)

// A pending delivers one entry of the index. It is closed without one if the object was deleted or is unreadable.
type pending chan task.Object

type backup struct {
	client *Client
	draft  *repository.Draft
	slots  Slots
	window *window
	item   repository.Item
	entry  *repository.Copy
	// unnoted has the stored objects that the entry does not list yet.
	unnoted []task.Object
	// parents has the earlier keys that are prefixes of the current one.
	parents []string
	// unreadable counts the objects that the source does not deliver.
	unreadable losses
}

// Backup copies the objects that no earlier attempt has stored, and returns the item with its totals.
func (c *Client) Backup(
	ctx context.Context, draft *repository.Draft, slots Slots, item repository.Item,
) (repository.Item, error) {
	index, err := draft.NewIndex()
	if err != nil {
		return item, err
	}
	defer index.Close()

	b := &backup{client: c, draft: draft, slots: slots, window: newWindow(), item: item, entry: draft.Entry(item)}
	queue := make(chan pending, lookahead)
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(queue)
		return b.scan(groupCtx, group, queue)
	})

	group.Go(func() error { return b.record(ctx, queue, index) })
	err = group.Wait()
	if err == nil {
		item, err = index.Upload(ctx, b.withLosses(item))
	}
	if err != nil { // also when the Job is being stopped
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastNoteTimeout)
		defer cancel()
		_ = b.note(ctx) // the first error is the one to report
	}
	return item, err
}

// withLosses returns the item with the objects that could not be read.
func (b *backup) withLosses(item repository.Item) repository.Item {
	item.Lacks = int64(b.unreadable.count)
	if item.Lacks > 0 {
		item.Problem = item.Failed("%v", b.unreadable.describe("cannot be read")).Problem
	}
	if b.unreadable.count == len(b.unreadable.named) {
		for _, object := range b.unreadable.named {
			item.Unread = append(item.Unread, object.Key)
		}
	}
	return item
}

// record writes the queued objects to the index, and notes those that this run has stored.
func (b *backup) record(ctx context.Context, queue <-chan pending, index *repository.IndexWriter) error {
	stored := 0
	noted := time.Now()
	for next := range queue {
		// While finished transfers are waiting, a note would only hold up the next ones.
		batch := maxNoteBatch
		if len(next) == 0 {
			batch = min(max(stored/noteFraction, minNoteBatch), maxNoteBatch)
		}
		var noteErr error
		isDue := len(b.unnoted) >= batch || time.Since(noted) > maxNoteInterval
		if isDue && ctx.Err() == nil {
			noteErr = b.note(ctx)
			noted = time.Now()
		}

		var addErr error
		if object, exists := <-next; exists {
			addErr = index.Add(object)
			if object.Run == b.draft.Run {
				b.unnoted = append(b.unnoted, object)
				stored++
			}
		}
		if err := cmp.Or(noteErr, addErr); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return ctx.Err()
}

// note lists the newly stored objects in the catalog, so that the next attempt need not copy them again.
func (b *backup) note(ctx context.Context) error {
	if len(b.unnoted) == 0 {
		return nil
	}
	if err := b.draft.AddNote(ctx, b.entry, repository.Stored, b.unnoted); err != nil {
		return err
	}
	b.unnoted = nil
	return nil
}

// scan compares the bucket with what is stored, and starts the transfers.
func (b *backup) scan(ctx context.Context, group *errgroup.Group, queue chan<- pending) error {
	base, unfinished := b.draft.Earlier(b.item)
	var cursors []*cursor
	for _, attempt := range unfinished {
		cursors = append(cursors, newCursor(b.storedBy(ctx, attempt)))
	}

	cursors = append(cursors, newCursor(b.inheritable(ctx, base)))
	for _, c := range cursors {
		defer c.stop()
	}

	for listed, listErr := range b.client.list(ctx, b.item.Name, "") {
		earlier, err := findStored(cursors, listed)
		if err := cmp.Or(listErr, err); err != nil {
			return err
		}
		next, err := b.begin(ctx, group, listed, earlier)
		if err != nil {
			return err
		}
		select {
		case queue <- next:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// begin inherits an unchanged object, or starts its transfer. It must be called for each key in order.
func (b *backup) begin(
	ctx context.Context, group *errgroup.Group, listed task.Object, earlier *task.Object,
) (pending, error) {
	next := make(pending, 1)
	isBelowFile := b.trackKey(listed.Key)
	if isUnchanged(earlier, listed) && !b.draft.MustExtend(earlier.Upkeep) {
		next <- *earlier
		return next, nil
	}

	if err := b.window.enter(ctx); err != nil {
		return nil, err
	}
	return next, b.slots.start(ctx, group, weightOf(listed), listed.Key, func() error {
		defer b.window.leave()
		defer close(next)
		return b.store(ctx, listed, earlier, isBelowFile, next)
	})
}

// isUnchanged reports whether the stored version is current. The time counts, because new metadata keeps the ETag.
func isUnchanged(earlier *task.Object, listed task.Object) bool {
	return earlier != nil && earlier.Size == listed.Size && earlier.ETag == listed.ETag &&
		earlier.Modified.Equal(listed.Modified)
}

// findStored returns the newest stored version of an object, or nil.
func findStored(cursors []*cursor, listed task.Object) (*task.Object, error) {
	for _, c := range cursors {
		earlier, found, err := c.find(listed.Key)
		if err != nil {
			return nil, err
		}
		if found {
			return &earlier, nil
		}
	}
	return nil, nil
}

// inheritable yields the objects of the base that are not known to be damaged.
func (b *backup) inheritable(ctx context.Context, base *repository.Copy) iter.Seq2[task.Object, error] {
	return func(yield func(task.Object, error) bool) {
		record, damaged, checked, err := b.readBase(ctx, base)
		if err != nil {
			yield(task.Object{}, err)
			return
		}
		hasBase := record.Run != ""
		isAllDamaged := hasBase && base.IsDamaged() && len(damaged) == 0
		if !hasBase || isAllDamaged {
			return
		}
		isVerified := base.IsVerified()
		for object, err := range b.draft.Objects(ctx, record) {
			object.Unchecked = object.Unchecked && !isVerified && object.Key > checked
			if _, isDamaged := slices.BinarySearch(damaged, object.Key); isDamaged {
				continue
			}
			if !yield(object, repository.IgnoreDamage(err)) {
				return
			}
		}
	}
}

// readBase returns the record of the base, if any, with the notes of its verification.
func (b *backup) readBase(
	ctx context.Context, base *repository.Copy,
) (record repository.Item, damaged []string, checked string, err error) {
	record, err = b.draft.Base(ctx, base)
	if record.Run == "" {
		return record, nil, "", err
	}
	if base.IsDamaged() {
		err = b.draft.ReadNote(ctx, base, &damaged, base.Notes(repository.Damaged)...)
	}
	checkedErr := b.draft.ReadNote(ctx, base, &checked, base.Notes(repository.Checked)...)
	return record, damaged, checked, cmp.Or(err, checkedErr)
}

// storedBy yields the objects that an unfinished attempt has noted.
func (b *backup) storedBy(ctx context.Context, attempt *repository.Copy) iter.Seq2[task.Object, error] {
	return func(yield func(task.Object, error) bool) {
		for _, name := range attempt.Notes(repository.Stored) {
			var objects []task.Object
			if err := b.draft.ReadNote(ctx, attempt, &objects, name); err != nil {
				yield(task.Object{}, err)
				return
			}
			for _, object := range objects {
				if !yield(object, nil) {
					return
				}
			}
		}
	}
}

// store extends the lock of the earlier file, or copies the object. If a working source cannot deliver it, the copy
// keeps the last version that could be read.
func (b *backup) store(
	ctx context.Context, listed task.Object, earlier *task.Object, isBelowFile bool, result pending,
) error {
	inherit := func() (bool, error) {
		exists, err := b.draft.Extend(ctx, &earlier.Upkeep, b.item.ObjectPath(*earlier))
		if exists {
			result <- *earlier
		}
		return exists, err
	}

	if isUnchanged(earlier, listed) {
		exists, err := inherit()
		if err != nil {
			return err
		}
		if exists {
			return nil
		}
	}

	err := b.unreadable.retry(ctx, func() error { return b.transfer(ctx, listed, isBelowFile, result) })
	if failure.Reason(err) != task.SourceFailed {
		return err
	}

	probe := &s3.ListObjectsV2Input{Bucket: &b.item.Name, MaxKeys: new(int32(1))}
	if _, outage := b.client.s3.ListObjectsV2(ctx, probe); outage != nil {
		return err
	}

	slog.Error("Skipping an object", "item", b.item, "key", listed.Key, "error", err)
	b.unreadable.record(listed.Key, err)
	if earlier == nil {
		return nil
	}
	_, err = inherit()
	return err
}

// trackKey adds a key to b.parents, and reports whether it needs a folder where an earlier key is a file, as "a/b"
// does after "a". It must be called for each key in order.
func (b *backup) trackKey(key string) (isBelowFile bool) {
	b.parents = slices.DeleteFunc(b.parents, func(parent string) bool { return !strings.HasPrefix(key, parent) })
	below := slices.ContainsFunc(b.parents, func(parent string) bool { return key[len(parent)] == '/' })
	b.parents = append(b.parents, key)
	return below
}

func (b *backup) transfer(ctx context.Context, listed task.Object, isBelowFile bool, result pending) error {
	if err := b.slots.reads.Acquire(ctx, 1); err != nil {
		return err
	}
	endRead := sync.OnceFunc(func() { b.slots.reads.Release(1) })
	defer endRead()

	object, download, err := b.client.open(ctx, b.item.Name, listed.Key)
	if err != nil {
		return err
	}
	if download == nil { // deleted since the listing
		return nil
	}
	defer download.Body.Close()

	var body io.Reader = download.Body
	if object.Size > 0 && object.Size <= smallSize { // the source need not wait for a distant destination
		content := make([]byte, object.Size)
		if _, err := io.ReadFull(download.Body, content); err != nil {
			return failure.Wrap(task.SourceFailed, err)
		}
		body = bytes.NewReader(content)
		endRead()
	}

	// If the object has changed since the listing, this time is too old, and the next run copies the object again.
	object.Run = b.draft.Run
	object.Modified = listed.Modified
	object.Upkeep = b.draft.Fresh()
	object.Hashed = isBelowFile || !b.draft.CanStore(b.item.ObjectPath(object))
	object.Digest, err = b.draft.Put(ctx, b.item.ObjectPath(object), object.Size, body)
	if err != nil {
		return err
	}
	result <- object
	return nil
}
