package streams

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// keyOf returns the key in the subject of a key-value entry, or "". It accepts any bucket's name, because a mirror has
// the subjects of its origin.
func keyOf(subject string) string {
	named, isEntry := strings.CutPrefix(subject, "$KV.")
	_, key, _ := strings.Cut(named, ".")
	if !isEntry {
		return ""
	}
	return key
}

// isDeletion reports whether a key-value entry with this header says that its key has no value.
func isDeletion(header []byte) bool {
	operation := headerValue(header, "KV-Operation")
	return operation == "DEL" || operation == "PURGE" || headerValue(header, "Nats-Marker-Reason") != ""
}

// selects reports whether a key is in one of the ranges of task.ObjectSelection.Ranges.
func selects(ranges []task.KeyRange, key string) bool {
	i, isStart := slices.BinarySearchFunc(ranges, key, func(r task.KeyRange, key string) int {
		return cmp.Compare(r.Start, key)
	})
	return key != "" && (isStart || i > 0 && ranges[i-1].Contains(key))
}

// A revision is one message of a key-value bucket, without its value.
type revision struct {
	key            string
	sequence       uint64
	unixNano, size int64
	hash           [sha256.Size]byte
	isDeletion     bool
}

// A KeyLister lists the selected keys in the copies of one key-value bucket. Consecutive copies share most of their
// pieces, and it reads those once.
type KeyLister struct {
	Repository *repository.Repository
	Selection  task.ObjectSelection
	// After, if set, leaves out the keys up to this one.
	After string

	// pieces has the selected revisions in the pieces of the last copy, by the run of each.
	pieces map[string][]revision
}

// List yields the keys that have a value in a copy, in order, as if they were objects. It stops after an error.
func (l *KeyLister) List(ctx context.Context, item repository.Item) iter.Seq2[task.Object, error] {
	return func(yield func(task.Object, error) bool) {
		latest, err := l.latest(ctx, item)
		if err != nil {
			yield(task.Object{}, err)
			return
		}
		for _, key := range slices.Sorted(maps.Keys(latest)) {
			found := latest[key]
			object := task.Object{
				Key: key, Digest: task.Digest{Size: found.size, SHA256: hex.EncodeToString(found.hash[:])},
				Modified: time.Unix(0, found.unixNano).UTC(),
			}
			if !found.isDeletion && !yield(object, nil) {
				return
			}
		}
	}
}

// latest returns the last revision of each selected key.
func (l *KeyLister) latest(ctx context.Context, item repository.Item) (latest map[string]*revision, err error) {
	var listed inventory
	if len(item.Pieces) > 0 {
		listed, err = fetchInventory(ctx, l.Repository, item)
		if err != nil {
			return nil, err
		}
	}

	latest = map[string]*revision{}
	pieces := map[string][]revision{}
	for _, piece := range append(slices.Clone(item.Pieces), item.Archive()) {
		revisions, isKnown := l.pieces[piece.Run]
		if !isKnown {
			revisions, err = l.read(ctx, item, piece)
		}
		if err != nil {
			return nil, err
		}

		pieces[piece.Run] = revisions
		for i, found := range revisions {
			if piece.Run == item.StoredIn || found.sequence <= piece.Through && listed.messages.Has(found.sequence) {
				latest[found.key] = &revisions[i]
			}
		}
	}
	l.pieces = pieces
	return latest, nil
}

func (l *KeyLister) read(
	ctx context.Context, item repository.Item, piece repository.Piece,
) (revisions []revision, err error) {
	a := &archive{download: downloader(l.Repository, item, piece)}
	if isLegacy(item) {
		var release func()
		a, release, err = (&Restore{Repository: l.Repository, Item: item}).openReadable(ctx)
		if err != nil {
			return nil, err
		}
		defer release()
	}

	ranges := l.Selection.Ranges()
	err = a.each(ctx, func(entry backup.Item) error {
		m, isMessage := entry.(*backup.Message)
		if !isMessage || keyOf(m.Subject) <= l.After || !selects(ranges, keyOf(m.Subject)) {
			return nil
		}
		body, err := io.ReadAll(m.Body)
		if err != nil {
			return err
		}
		revisions = append(revisions, revision{
			key: keyOf(m.Subject), sequence: m.Seq, unixNano: m.Ts, size: m.PayloadSize,
			hash: sha256.Sum256(body[m.HdrSize:]), isDeletion: isDeletion(body[:m.HdrSize]),
		})
		return nil
	})
	return revisions, err
}

// openReadable returns the archive in the current format, whichever server the target has.
func (r *Restore) openReadable(ctx context.Context) (a *archive, release func(), err error) {
	space, err := r.Repository.Reserve(ctx, legacyScratch(r.Item))
	if err != nil {
		return nil, nil, err
	}
	a, err = r.fetch(ctx)
	if err == nil && a.legacy {
		defer a.close()
		a, err = convert(ctx, r.Repository, a)
	}
	if err != nil {
		space.Release()
		return nil, nil, err
	}
	return a, func() {
		a.close()
		space.Release()
	}, nil
}
