package natsload

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	keyCount = 8
	// keyHistory is the number of revisions that the bucket keeps of each key.
	keyHistory = 5
	// These share no factor with keyCount, so that every key is deleted and purged in turn.
	deleteEvery, purgeEvery = 7, 23
	// purgeSuffix ends the id of a purge.
	purgeSuffix = "/purge"
)

// A keyWriter puts, deletes and purges the keys of a bucket in turn. Finish reads its records after it has stopped.
type keyWriter struct {
	*run.Tracker
	load   *load
	bucket string
	js     jetstream.JetStream
	keys   []*keyRecord
}

// A keyRecord has the writes to one key. The value of each is its id, and its sequence is the revision.
type keyRecord struct {
	name string
	// acked has the acknowledged writes, without those that a check has seen leave the history.
	acked      []Message
	unresolved []string
	// faults is the number of findings at the last check.
	faults int
}

func newKeyWriter(l *load) *keyWriter {
	bucket := l.config.Name + "-keys"
	w := &keyWriter{Tracker: l.runner.UnlistedTracker("bucket " + bucket), load: l, bucket: bucket}
	for i := range keyCount {
		w.keys = append(w.keys, &keyRecord{name: fmt.Sprint("key-", i)})
	}
	return w
}

func (w *keyWriter) subject(key *keyRecord) string { return "$KV." + w.bucket + "." + key.name }

func (w *keyWriter) setUp(ctx context.Context) error {
	bucket, err := w.js.CreateKeyValue(ctx, jetstream.KeyValueConfig{
		Bucket: w.bucket, History: keyHistory, Storage: jetstream.FileStorage, Replicas: w.load.config.Replicas,
	})
	if err != nil {
		return fmt.Errorf("create: %w", err)
	}
	status, err := bucket.Status(ctx)
	if err != nil {
		return fmt.Errorf("get bucket status: %w", err)
	}
	if status.Values() != 0 {
		return &run.TakenError{What: "bucket " + w.bucket, Holds: "keys"}
	}
	return nil
}

// write changes one key after another until stop is closed. It leaves a key alone while its history looks wrong,
// because further writes would hide a loss. Only verify reports that, since a former leader gives stale answers.
func (w *keyWriter) write(ctx context.Context, stop <-chan struct{}) {
	n := 0
	w.load.runner.Ticks(ctx, stop, func() bool {
		n++
		key := w.keys[n%keyCount]
		stored, err := w.read(ctx, key)
		if err != nil {
			w.Failed(err)
			return true
		}

		faults := compareKey(w.bucket, key, stored)
		if len(faults) != key.faults {
			w.load.runner.Log.Info("the check of a key has changed", "key", key.name, "findings", faults)
		}
		key.faults = len(faults)
		if len(faults) > 0 {
			return true
		}

		key.acked = slices.DeleteFunc(key.acked, func(m Message) bool { return !slices.Contains(stored, m) })
		w.writeOnce(ctx, key, n)
		return true
	})
}

// writeOnce publishes what a key-value client would. That client does not return the revision of a delete or purge.
func (w *keyWriter) writeOnce(ctx context.Context, key *keyRecord, n int) {
	m := nats.NewMsg(w.subject(key))
	id := fmt.Sprintf("%s/%d", key.name, n)
	switch {
	case n%purgeEvery == 0:
		id += purgeSuffix
		m.Header.Set("KV-Operation", "PURGE")
		m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	case n%deleteEvery == 0:
		id += "/delete"
		m.Header.Set("KV-Operation", "DEL")
	}
	m.Data = []byte(id)

	begin := time.Now()
	stored, err := tryPublish(ctx, w.js, m)
	if err != nil {
		key.unresolved = append(key.unresolved, id)
		w.Retried(err)
		return
	}
	key.acked = append(key.acked, stored)
	w.Acknowledged(stored.Sequence, id, time.Since(begin), ledger.KeyWrites)
}

// read returns the history of a key from the leader, oldest first. The key-value client would ask any replica.
func (w *keyWriter) read(ctx context.Context, key *keyRecord) ([]Message, error) {
	var stored []Message
	for next := uint64(1); ; {
		m, isFound, err := w.readFrom(ctx, key, next)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", key.name, err)
		}
		if !isFound {
			return stored, nil
		}
		stored = append(stored, m)
		next = m.Sequence + 1
	}
}

// readFrom returns the first revision of a key that is not below from.
func (w *keyWriter) readFrom(ctx context.Context, key *keyRecord, from uint64) (_ Message, isFound bool, _ error) {
	attempt, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	reply, err := w.js.Conn().RequestWithContext(attempt, "$JS.API.STREAM.MSG.GET.KV_"+w.bucket,
		fmt.Appendf(nil, `{"seq":%d,"next_by_subj":%q}`, from, w.subject(key)))
	if err != nil {
		return Message{}, false, err
	}

	var answer struct {
		Error   *jetstream.APIError
		Message struct {
			Seq  uint64
			Data []byte
		}
	}
	if err := json.Unmarshal(reply.Data, &answer); err != nil {
		return Message{}, false, err
	}

	switch {
	case answer.Error == nil:
		return Message{Sequence: answer.Message.Seq, ID: string(answer.Message.Data)}, true, nil
	case answer.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return Message{}, false, nil
	default:
		return Message{}, false, answer.Error
	}
}

// verify reports the keys whose history is wrong, and has been for confirmAfter.
func (w *keyWriter) verify(ctx context.Context) {
	var wrongSince time.Time
	for {
		faults, err := w.compareAll(ctx)
		switch {
		case err != nil && ctx.Err() != nil:
			w.load.runner.Found.Problem("bucket %s is unverified because re-reading it failed: %v", w.bucket, err)
			return
		case err != nil:
		case len(faults) == 0:
			return
		case wrongSince.IsZero():
			wrongSince = time.Now()
		case time.Since(wrongSince) > confirmAfter:
			w.load.runner.Found.Add(faults...)
			return
		}
		run.Pause(ctx, afterFailure)
	}
}

func (w *keyWriter) compareAll(ctx context.Context) (faults []ledger.Finding, _ error) {
	for _, key := range w.keys {
		stored, err := w.read(ctx, key)
		if err != nil {
			return nil, err
		}
		faults = append(faults, compareKey(w.bucket, key, stored)...)
	}
	return faults, nil
}

// compareKey checks the stored history of a key, oldest first, against its writes. An unanswered write can take effect
// at any later time, so only the stored revisions show whether an acknowledged one was due to leave.
func compareKey(bucket string, key *keyRecord, stored []Message) []ledger.Finding {
	f := findings{stream: "KV_" + bucket}

	// oldest is the first revision that the limit and the purges leave.
	var oldest uint64
	if len(stored) >= keyHistory {
		oldest = stored[len(stored)-keyHistory].Sequence
	}
	for _, m := range stored {
		if strings.HasSuffix(m.ID, purgeSuffix) {
			oldest = max(oldest, m.Sequence)
		}
	}

	var kept []Message
	for _, m := range stored {
		if m.Sequence < oldest {
			f.add(ledger.Returned, m, fmt.Sprintf("stored, although the history begins at revision %d", oldest))
		} else {
			kept = append(kept, m)
		}
	}

	isKept := f.checkCopies(History{Acknowledged: key.acked, Unresolved: key.unresolved}, kept)
	for _, m := range key.acked {
		if m.Sequence >= oldest && !isKept[m.ID] {
			f.add(ledger.Lost, m, "acknowledged, not in the history of the key")
		}
	}
	f.checkRising(key.acked, "acknowledged")
	return f.Sorted()
}
