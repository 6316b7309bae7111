package managed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	utilcache "k8s.io/apimachinery/pkg/util/cache"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

const (
	// listingLifetime is how long a marker that another Kubernetes cluster wrote can stay unnoticed by a new resource.
	listingLifetime = time.Minute
	// memberLifetime is how long the state of an unused connection is kept.
	memberLifetime = time.Hour
	// maxMarkerKeys bounds one search for a marker key that is neither deleted nor full.
	maxMarkerKeys = 256
	// markersPerKey is the number of markers at which a key is full. Garage stores all local aliases of a key in one
	// record, which it rewrites for each new marker and reads for each bucket in a reply.
	markersPerKey = 200
	// markerKeyUses is the number of writes between two checks of the marker key.
	markerKeyUses = markersPerKey / 2
)

// An Inventory shares the lists of a cluster's buckets and keys between reconciles, so that creating many resources
// does not list them each time. It is safe for concurrent use, and losing it is safe.
type Inventory struct {
	mu sync.Mutex
	// members has a *memberState for each connection, and marked has the time of the last write for each identity.
	members, marked *utilcache.Expiring
	// held has the last verdict about each pair of a resource and a marked bucket or key.
	held *utilcache.Expiring
	// deleted has the results of LastDeleted, by UID.
	deleted *utilcache.Expiring
	// deleting has the time of the first reconcile of each deletion, by UID.
	deleting *utilcache.Expiring
	locked   sync.Map
}

// NewInventory returns an empty Inventory.
func NewInventory() *Inventory {
	return &Inventory{
		members:  utilcache.NewExpiring(),
		marked:   utilcache.NewExpiring(),
		held:     utilcache.NewExpiring(),
		deleted:  utilcache.NewExpiring(),
		deleting: utilcache.NewExpiring(),
	}
}

type memberState struct {
	keys    listing[adminapi.Key]
	buckets listing[adminapi.Bucket]
	// showsMarkers is true once a reply about one bucket had a marker.
	showsMarkers atomic.Bool
	// grants and revocations count the spare calls in use.
	grants, revocations atomic.Int32

	mu sync.Mutex
	// markerKey is the number of the marker key for new markers, and usesLeft is zero if it must be checked first.
	markerKey, usesLeft int
}

type listing[T any] struct {
	mu                sync.Mutex
	items             []T
	err               error
	started, finished time.Time
	charge            memlimit.Cached
}

// get returns a list that was requested after the given time. Callers that waited for a request share its failure.
func (l *listing[T]) get(ctx context.Context, after time.Time, list func(context.Context) ([]T, error)) ([]T, error) {
	arrived := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()

	isRecent := l.err == nil && l.started.After(after) && arrived.Sub(l.started) < listingLifetime
	failedWhileWaiting := l.err != nil && !l.finished.Before(arrived)
	if isRecent || failedWhileWaiting {
		return l.items, l.err
	}

	l.charge.Release()
	l.items = nil
	l.started = time.Now()
	provider, _, _ := strings.Cut(memlimit.Namespace(ctx), "/") // the list serves all of its tenants
	ctx, lease := memlimit.OpenFor(ctx, provider)
	l.items, l.err = list(ctx)
	lease.Release()
	l.finished = time.Now()
	l.charge.Set(provider, l.items, listingLifetime, l.drop)
	return l.items, l.err
}

func (l *listing[T]) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.items = nil
	l.started = time.Time{}
}

func (i *Inventory) member(garage connect.Connection) *memberState {
	i.mu.Lock()
	defer i.mu.Unlock()
	state, known := i.members.Get(garage.Member)
	if !known {
		state = &memberState{}
	}
	i.members.Set(garage.Member, state, memberLifetime)
	return state.(*memberState)
}

// Keys returns a list of all keys that was requested after the given time. The caller must not modify it.
func (i *Inventory) Keys(ctx context.Context, garage connect.Connection, after time.Time) ([]adminapi.Key, error) {
	return i.member(garage).keys.get(ctx, after, garage.ListKeys)
}

// Buckets is like Keys, for buckets.
func (i *Inventory) Buckets(
	ctx context.Context, garage connect.Connection, after time.Time,
) ([]adminapi.Bucket, error) {
	return i.member(garage).buckets.get(ctx, after, garage.ListBuckets)
}

// Markers returns the markers of a bucket that Garage has just reported. A reply without any does not prove that there
// are none, so it then reads a list that was requested after the given time. The caller must not modify the result.
func (i *Inventory) Markers(
	ctx context.Context, garage connect.Connection, bucket adminapi.Bucket, after time.Time,
) ([]adminapi.Alias, error) {
	state := i.member(garage)
	if len(bucket.Markers) > 0 {
		state.showsMarkers.Store(true)
		return bucket.Markers, nil
	}

	all, err := i.Buckets(ctx, garage, after)
	markers, found := marker.Listed(all, bucket.ID)
	if adminapi.IgnoreTooLarge(err) != nil {
		return markers, err
	}
	if found || state.showsMarkers.Load() {
		return markers, nil
	}

	return nil, fmt.Errorf("the marker of bucket %s is unknown, because Garage's list of buckets lacks the bucket or is "+
		"too large to read; if that lasts, delete unused buckets or aliases, or upgrade to Garage 2.4", bucket.ID)
}

// NoteMarked records the end of a request that writes a marker with the identity, and its error.
func (i *Inventory) NoteMarked(identity owner.Identity, err error) {
	if failure, failed := errors.AsType[*adminapi.Error](err); !failed || failure.MayHaveHappened() {
		i.Invalidate(identity)
	}
}

// Invalidate advances LastMarked, so that the next search for the identity's markers takes a new list.
func (i *Inventory) Invalidate(identity owner.Identity) {
	i.marked.Set(identity, time.Now(), listingLifetime)
}

// LastMarked returns the time after which a list has every marker that this process wrote for the identity.
func (i *Inventory) LastMarked(identity owner.Identity) time.Time {
	value, _ := i.marked.Get(identity)
	at, _ := value.(time.Time)
	return at
}

// LastDeleted returns the object key up to which a GarageBucket's contents were deleted. A listing that starts earlier
// makes Garage read the tombstones of all those objects.
func (i *Inventory) LastDeleted(bucket Object) (key string, found bool) {
	value, _ := i.deleted.Get(bucket.GetUID())
	key, found = value.(string)
	return key, found
}

// NoteDeleted advances LastDeleted.
func (i *Inventory) NoteDeleted(bucket Object, key string) {
	i.deleted.Set(bucket.GetUID(), key, memberLifetime)
}

// ForgetDeleted clears LastDeleted.
func (i *Inventory) ForgetDeleted(bucket Object) { i.deleted.Delete(bucket.GetUID()) }

// TryLock keeps a resource from reclaiming a key or a bucket while its access is revoked as an orphan's. It returns nil
// if the ID is already locked.
func (i *Inventory) TryLock(id string) (unlock func()) {
	if _, taken := i.locked.LoadOrStore(id, true); taken {
		return nil
	}
	return func() { i.locked.Delete(id) }
}

// WithMarkerKey calls write with the ID of a key whose local aliases mark buckets. It creates another key if that one
// is full, or if an administrator has deleted it.
func (i *Inventory) WithMarkerKey(ctx context.Context, garage connect.Connection, write func(id string) error) error {
	state := i.member(garage)
	id, err := state.ensureMarkerKey(ctx, garage, "")
	if err != nil {
		return err
	}
	if err := write(id); !errors.Is(err, adminapi.ErrNoSuchKey) {
		return err
	}

	replacement, err := state.ensureMarkerKey(ctx, garage, id)
	if err != nil {
		return err
	}
	return write(replacement)
}

// ensureMarkerKey returns the ID of a marker key with room. deleted is an ID that was just found missing, or "". It
// tries each ID in turn, because Garage never accepts the ID of a deleted key again.
func (m *memberState) ensureMarkerKey(ctx context.Context, garage connect.Connection, deleted string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if adminapi.MarkerKeyID(m.markerKey) == deleted {
		m.usesLeft = 0
	}

	for tried := 0; m.usesLeft == 0; tried++ {
		if tried == maxMarkerKeys {
			return "", fmt.Errorf("%d keys that mark buckets are deleted or full; the search continues", maxMarkerKeys)
		}
		hasRoom, err := prepareMarkerKey(ctx, garage, adminapi.MarkerKeyID(m.markerKey))
		switch {
		case err != nil:
			return "", err
		case hasRoom:
			m.usesLeft = markerKeyUses
		default:
			m.markerKey++
		}
	}

	m.usesLeft--
	return adminapi.MarkerKeyID(m.markerKey), nil
}

// prepareMarkerKey creates the key if necessary, discards its secret, and reports whether it takes more markers. Garage
// 2.2 does not report a key's markers, so its key is never full.
func prepareMarkerKey(ctx context.Context, garage connect.Connection, id string) (hasRoom bool, err error) {
	key, err := garage.ImportKey(ctx, id, NewSecretKey(), "Holdfast bucket markers (do not delete)")
	if err == nil || errors.Is(err, adminapi.ErrKeyExists) {
		key, err = garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: policy.LongAgo})
	}
	if errors.Is(err, adminapi.ErrNoSuchKey) {
		return false, nil
	}
	return len(key.Buckets) < markersPerKey, adminapi.IgnoreTooLarge(err)
}
