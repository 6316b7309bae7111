package buckets

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// maxDamaged is the number of damaged objects at which verification gives up, and the whole bucket counts as damaged.
// The same applies to maxUnreadable objects in a row.
const maxDamaged = 1000

const (
	// noteEvery is the number of bytes after which a verification notes its progress.
	noteEvery = 4 << 30
	// objectCost is added to the size of each object, so that many small ones also lead to a note.
	objectCost = 4 << 20
)

// A Verification reads back objects of one copy, and compares their hashes.
type Verification struct {
	Repository *repository.Repository
	Slots      Slots
	Entry      *repository.Copy
	Item       repository.Item
	// Skips reports whether an object need not be read.
	Skips func(task.Object) bool
	// Corrupt receives the run of each key whose file is damaged.
	Corrupt map[string]string
}

// Damage is what the next run must copy again. The zero value means that no damage was found.
type Damage struct {
	// WholeBucket is true if the verification gave up, so that every object counts as damaged.
	WholeBucket bool
	// Keys lists the damaged objects in order, unless WholeBucket is true.
	Keys []string
}

// Found reports whether any object counts as damaged.
func (d Damage) Found() bool { return d.WholeBucket || len(d.Keys) > 0 }

// Run returns the damage that it finds, with an error that describes it. It can also fail without finding any.
func (v Verification) Run(ctx context.Context) (Damage, error) {
	found := findings{files: v.Corrupt}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return v.scan(groupCtx, group, &found) })
	err := group.Wait()
	if example := cmp.Or(found.corrupt, found.unreadable); example != nil {
		err = fmt.Errorf("%d damaged or unreadable objects, such as %w", len(found.keys), example)
	}
	if found.gaveUp {
		return Damage{WholeBucket: true}, err
	}
	if err != nil {
		return Damage{Keys: slices.Sorted(slices.Values(found.keys))}, err
	}
	return Damage{}, v.Repository.CheckList(ctx, v.Item)
}

func (v Verification) scan(ctx context.Context, group *errgroup.Group, found *findings) error {
	var reading sync.WaitGroup
	var cost int64
	for object, err := range v.Repository.Objects(ctx, v.Item) {
		if err != nil {
			return err
		}
		if v.Skips(object) {
			continue
		}

		reading.Add(1)
		err = v.Slots.start(ctx, group, weightOf(object), object.Key, func() error {
			defer reading.Done()
			err := failure.Retry(ctx, func() error {
				return v.Repository.Download(ctx, v.Item.ObjectPath(object), object.Digest, io.Discard)
			})
			return found.add(ctx, object, err)
		})
		if err != nil {
			return err
		}

		cost += object.Size + objectCost
		if cost < noteEvery {
			continue
		}
		reading.Wait()
		cost = 0
		if len(found.keys) == 0 && ctx.Err() == nil && !v.Entry.IsRepeat() { // other runs would see a repeat's note
			if err := v.Repository.AddNote(ctx, v.Entry, repository.Checked, object.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

type findings struct {
	mutex sync.Mutex
	keys  []string
	files map[string]string
	// corrupt and unreadable are the first errors of their kinds.
	corrupt, unreadable error
	// inARow counts the unreadable objects since the destination last delivered one.
	inARow int
	gaveUp bool
}

// add records the result for one object, and returns an error if verification should stop. An unreadable object counts
// as damaged too, because some S3 services report a lost block by breaking the connection.
func (f *findings) add(ctx context.Context, object task.Object, err error) error {
	if ctx.Err() != nil {
		return err
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()

	key := object.Key
	switch {
	case err == nil:
		f.inARow = 0
		return nil
	case failure.Reason(err) == task.Corrupt:
		f.files[key] = object.Run
		f.corrupt = cmp.Or(f.corrupt, fmt.Errorf("%q: %w", key, err))
	default:
		f.inARow++
		f.unreadable = cmp.Or(f.unreadable, fmt.Errorf("%q: %w", key, err))
	}

	f.keys = append(f.keys, key)
	if len(f.keys) >= maxDamaged || f.inARow >= maxUnreadable {
		f.gaveUp = true
		return err
	}
	return nil
}
