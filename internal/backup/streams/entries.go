package streams

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"
	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

const (
	// entryRequests is the number of entries that a restore handles at a time.
	entryRequests = 16
	// maxRaces bounds the attempts to write a key that clients keep changing.
	maxRaces = 20
	// The codes with which a server refuses a message because its subject has another last sequence than expected.
	codeWrongLastSequence jswire.Code = 10071
	codeSequenceInFlight  jswire.Code = 10164
)

// An EntryRestore writes the selected entries of a copy into an existing key-value bucket, as new revisions. Each write
// is conditional on the revision that it has seen, so clients can keep writing. It deletes nothing. Call Conflicts,
// Apply and ReadBack in that order.
type EntryRestore struct {
	// Copy has the client, the target, and the copy after its Load.
	Copy *Restore
	// Acknowledged is the number of keys whose overwrite the user has acknowledged.
	Acknowledged int64

	// selected has the sequence of each entry to restore, in order.
	selected []uint64
	// allowsTTL is true if the target accepts entries that expire by themselves.
	allowsTTL bool

	mutex   sync.Mutex
	results task.ObjectResults
}

// An entry is the value of a key in a copy.
type entry struct {
	key           string
	header, value []byte
}

func (r *EntryRestore) subject(key string) string {
	return "$KV." + strings.TrimPrefix(r.Copy.Target.As, "KV_") + "." + key
}

// Results counts what Apply has done.
func (r *EntryRestore) Results() task.ObjectResults { return r.results }

// Conflicts returns the target if selected keys have other values there, and the user has not acknowledged that. It
// reduces the totals of the copy's record to the selected entries.
func (r *EntryRestore) Conflicts(ctx context.Context) ([]task.Item, error) {
	if err := r.checkTarget(ctx); err != nil {
		return nil, err
	}
	if err := r.choose(ctx); err != nil {
		return nil, err
	}
	if r.Copy.Target.OnlyMissing {
		return nil, nil
	}

	var differing, size int64
	example := ""
	err := r.each(ctx, func(ctx context.Context, e entry) error {
		current, err := r.current(ctx, e.key)
		if hasValue(current) && !bytes.Equal(current.Data, e.value) {
			r.mutex.Lock()
			defer r.mutex.Unlock()
			differing++
			size += int64(len(current.Data))
			example = max(example, e.key)
		}
		return err
	})
	if err != nil || differing <= r.Acknowledged {
		return nil, err
	}

	target := task.Item{Kind: task.Stream, Source: r.Copy.Item.Source, Name: r.Copy.Target.As}
	conflict := target.Failed("%d of the %d selected keys have another value than in the backup, such as %.100q",
		differing, len(r.selected), example)
	conflict.Entries = differing
	conflict.Bytes = size
	return []task.Item{conflict}, nil
}

func (r *EntryRestore) checkTarget(ctx context.Context) error {
	name := r.Copy.Target.As
	current, err := r.Copy.Client.awaitLeader(ctx, name)
	if err != nil {
		return err
	}
	if current == nil {
		return failure.New(task.SourceFailed, "the key-value bucket %s does not exist. Create it, or restore all of it "+
			"without --key, --prefix and --only-missing", name)
	}
	if subjects, _ := current.Config["subjects"].([]any); !slices.Contains(subjects, any(r.subject(">"))) {
		return failure.New(task.SourceFailed, "%s accepts no entries. If it is a mirror, restore into its origin", name)
	}
	r.allowsTTL = current.Config["allow_msg_ttl"] == true
	return r.Copy.facts(current).CheckHolder(r.Copy.Clusters)
}

// choose finds the last revision of each selected key. It leaves out an entry that has expired since the backup, such
// as a lock or a session, unless the selection names its key.
func (r *EntryRestore) choose(ctx context.Context) error {
	a, release, err := r.Copy.openReadable(ctx)
	if err != nil {
		return err
	}
	defer release()

	selection := r.Copy.Target.Objects
	ranges := selection.Ranges()
	ages := r.Copy.newSurvey(a.Config)
	latest := map[string]sizedMessage{}
	err = a.each(ctx, func(item backup.Item) error {
		m, isMessage := item.(*backup.Message)
		if !isMessage || !selects(ranges, keyOf(m.Subject)) {
			return nil
		}
		key := keyOf(m.Subject)
		header := make([]byte, m.HdrSize)
		_, err := io.ReadFull(m.Body, header)

		latest[key] = sizedMessage{sequence: m.Seq, size: uint64(m.PayloadSize)}
		isExpired := ages.isExpired(time.Since(time.Unix(0, m.Ts)), headerValue(header, ttlHeader))
		if isDeletion(header) || isExpired && !slices.Contains(selection.Keys, key) {
			delete(latest, key)
		}
		return err
	})
	if err != nil {
		return err
	}

	r.selected = nil
	r.Copy.Item.Bytes = 0
	r.Copy.Item.LacksConsumers = false // none is restored
	unmatched := selection.Terms()
	for key, m := range latest {
		r.selected = append(r.selected, m.sequence)
		r.Copy.Item.Bytes += int64(m.size)
		unmatched = slices.DeleteFunc(unmatched, func(term task.KeyRange) bool { return term.Contains(key) })
	}
	slices.Sort(r.selected)
	r.Copy.Item.Entries = int64(len(r.selected))
	if len(unmatched) > 0 && len(unmatched) == len(selection.Terms()) {
		return failure.New(task.NothingSelected, "the copy has no value for %.120q, or only expired ones. To restore an "+
			"expired entry, name it with --key", unmatched[0].Start)
	}
	return nil
}

// each calls work for the selected entries, several at a time. choose has checked the files before.
func (r *EntryRestore) each(ctx context.Context, work func(context.Context, entry) error) error {
	a, release, err := r.Copy.openReadable(ctx)
	if err != nil {
		return err
	}
	defer release()

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(entryRequests)
	readErr := a.each(ctx, func(item backup.Item) error {
		m, isMessage := item.(*backup.Message)
		if !isMessage {
			return nil
		}
		if _, isSelected := slices.BinarySearch(r.selected, m.Seq); !isSelected {
			return nil
		}
		body, err := io.ReadAll(m.Body)
		if err != nil {
			return err
		}
		e := entry{key: keyOf(m.Subject), header: body[:m.HdrSize], value: body[m.HdrSize:]}
		group.Go(func() error { return work(ctx, e) })
		return ctx.Err()
	})
	if err := group.Wait(); err != nil {
		return err
	}
	return readErr
}

// current returns the last revision of a key in the target, or nil.
func (r *EntryRestore) current(ctx context.Context, key string) (*api.StoredMsg, error) {
	return r.Copy.Client.getMessage(ctx, r.Copy.Target.As, object{"last_by_subj": r.subject(key)})
}

func hasValue(m *api.StoredMsg) bool { return m != nil && !isDeletion(m.Header) }

// Apply writes the entries that are missing or, with an acknowledgement, different. It goes on after an entry that the
// server refuses.
func (r *EntryRestore) Apply(ctx context.Context) error {
	r.results = task.ObjectResults{}
	err := r.each(ctx, func(ctx context.Context, e entry) error {
		isWritten, err := r.restore(ctx, e)
		isRefused := failure.Status(err) != 0
		r.mutex.Lock()
		defer r.mutex.Unlock()
		switch {
		case isRefused:
			bucket := r.Copy.Item.Source + "/" + r.Copy.Item.Name
			failed := task.FailedObject{Bucket: bucket, Key: e.key, Problem: err.Error()}
			r.results.Add(task.ObjectResults{Failed: 1, FailedObjects: []task.FailedObject{failed}})
		case err != nil:
			return err
		case isWritten:
			r.results.Restored++
		default:
			r.results.Kept++
		}
		return nil
	})
	if err == nil && r.results.Failed > 0 {
		first := r.results.FailedObjects[0]
		return failure.New(task.SourceFailed, "%d keys are not restored, such as %.100q: %s",
			r.results.Failed, first.Key, first.Problem)
	}
	return err
}

// restore reports whether it has written the entry.
func (r *EntryRestore) restore(ctx context.Context, e entry) (isWritten bool, err error) {
	target := r.Copy.Target
	attempt := func() error {
		current, err := r.current(ctx, e.key)
		switch {
		case err != nil:
			return failure.Final(err) // it has had its retries
		case hasValue(current) && (target.OnlyMissing || bytes.Equal(current.Data, e.value)):
			return nil
		case hasValue(current) && !target.Overwrite:
			return failure.New(task.WouldOverwrite, "a client has written the key %.100q during the restore", e.key)
		}
		err = r.put(ctx, e, current)
		isWritten = err == nil
		return err
	}

	for range maxRaces {
		err = failure.Retry(ctx, attempt)
		if !jswire.HasCode(err, codeWrongLastSequence, codeSequenceInFlight) {
			break
		}
	}
	return isWritten, err
}

// put writes an entry, unless its key has changed since the given revision, which can be nil.
func (r *EntryRestore) put(ctx context.Context, e entry, seen *api.StoredMsg) error {
	header := nats.Header{}
	if len(e.header) > 0 {
		decoded, err := nats.DecodeHeadersMsg(e.header)
		if err != nil {
			return failure.Final(fmt.Errorf("decoding the headers of the key %.100q: %w", e.key, err))
		}
		for name, values := range decoded {
			// The server's own headers were instructions for the original write.
			if !strings.HasPrefix(name, "Nats-") || name == ttlHeader && r.allowsTTL {
				header[name] = values
			}
		}
	}

	var expected uint64
	if seen != nil {
		expected = seen.Sequence
	}
	header.Set(api.JSExpectedLastSubjSeq, strconv.FormatUint(expected, 10))
	return r.Copy.Client.publish(ctx, r.subject(e.key), header, e.value)
}

// ReadBack counts the entries that the server has confirmed or already had. Clients may since have changed any of them.
func (r *EntryRestore) ReadBack(context.Context) (int64, error) {
	return r.results.Restored + r.results.Kept, nil
}
