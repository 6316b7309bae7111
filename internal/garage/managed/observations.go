package managed

import (
	"cmp"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	utilcache "k8s.io/apimachinery/pkg/util/cache"

	"github.com/holdfast-dev/holdfast/internal/garage/connect"
)

// Observations remembers what Garage last reported about each bucket or key. Garage hashes the admin token on every
// request, so a reconcile of an unchanged object compares the spec with this instead. Losing it is safe.
type Observations[V any] struct {
	mu       sync.Mutex
	entries  *utilcache.Expiring
	lifetime time.Duration
}

// NewObservations returns an empty cache. lifetime is the interval between drift checks.
func NewObservations[V any](lifetime time.Duration) *Observations[V] {
	return &Observations[V]{entries: utilcache.NewExpiring(), lifetime: lifetime}
}

type observationKey struct {
	cluster types.UID
	id      string
}

type observation[V any] struct {
	value V
	// version is a Session.Version, or empty if the value must not be used.
	version string
	stored  time.Time
}

func (o *Observations[V]) lookup(target connect.Target, id string) (observationKey, observation[V]) {
	key := observationKey{target.Cluster.UID, id}
	value, _ := o.entries.Get(key)
	entry, _ := value.(observation[V])
	return key, entry
}

// Get returns the observation that was stored with the given version, if any. The caller must not modify it.
func (o *Observations[V]) Get(target connect.Target, id, version string) (V, bool) {
	_, entry := o.lookup(target, id)
	return entry.value, entry.version == version
}

// Put stores the response to a request that was sent after the given time. An empty version keeps the stored one. If
// another response was stored in the meantime, either may be older, so neither is used.
func (o *Observations[V]) Put(target connect.Target, id, version string, value V, requested time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	key, old := o.lookup(target, id)
	next := observation[V]{stored: time.Now()}
	if old.stored.Before(requested) {
		next.value, next.version = value, cmp.Or(version, old.version)
	}
	o.entries.Set(key, next, o.lifetime)
}

// Forget makes the next reconcile query Garage.
func (o *Observations[V]) Forget(target connect.Target, id string) {
	o.Put(target, id, "", *new(V), time.Time{})
}
