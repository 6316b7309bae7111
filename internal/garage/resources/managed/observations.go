package managed

import (
	"cmp"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

// Observations remembers what Garage last reported about each bucket or key. Garage hashes the admin token on every
// request, so a reconcile of an unchanged object compares the spec with this instead. Losing it is safe. A Survey
// renews the observations that have not changed, and removes the unused ones.
type Observations[V any] struct {
	mu       sync.Mutex
	clusters map[clusterKey]map[string]*observation[V]
	lifetime time.Duration
}

// NewObservations returns an empty cache. lifetime is the interval between drift checks.
func NewObservations[V any](lifetime time.Duration) *Observations[V] {
	return &Observations[V]{clusters: map[clusterKey]map[string]*observation[V]{}, lifetime: lifetime}
}

type clusterKey struct {
	name client.ObjectKey
	uid  types.UID
}

func keyOf(target connect.Target) clusterKey {
	return clusterKey{name: client.ObjectKeyFromObject(target.Cluster), uid: target.Cluster.UID}
}

// discarded is the version of an observation that must not be used.
const discarded = ""

const (
	// KeepVersion makes Put keep the version of the stored observation.
	KeepVersion = ""
	// TrustSurvey makes Get accept an observation that only a Survey has kept current.
	TrustSurvey = true
)

type observation[V any] struct {
	value V
	// version is a Session.Version, or discarded.
	version string
	// stored is the time of the last Put, and confirmed is that or the time of a later Survey. used is the time of the
	// last Put or Get.
	stored, confirmed, used time.Time
	// amended is the time of the last Amend.
	amended time.Time
	// size is that of the value at the last Put, in bytes.
	size   int
	charge memlimit.Cached
}

// predates reports whether a request that was sent at the given time is newer than everything in the observation.
func (o *observation[V]) predates(requested time.Time) bool {
	return o.stored.Before(requested) && o.amended.Before(requested)
}

// Get returns the observation that was stored with the given version, if any. The caller must not modify it. If
// surveyed is false, it ignores renewals, so that the caller queries Garage itself once in each drift period.
func (o *Observations[V]) Get(target connect.Target, id, version string, surveyed bool) (value V, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	entry := o.clusters[keyOf(target)][id]
	if entry == nil {
		return value, false
	}

	entry.used = time.Now()
	checked := entry.stored
	if surveyed {
		checked = entry.confirmed
	}
	return entry.value, entry.version == version && time.Since(checked) < o.lifetime
}

// Last returns the stored observation, whatever its version and age, or the zero value.
func (o *Observations[V]) Last(target connect.Target, id string) V {
	value, _ := o.Get(target, id, discarded, TrustSurvey)
	return value
}

// StoredAt returns the time of the last Put, or zero.
func (o *Observations[V]) StoredAt(target connect.Target, id string) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return cmp.Or(o.clusters[keyOf(target)][id], &observation[V]{}).stored
}

// Put stores the response to a request that was sent after the given time. The version may be KeepVersion. If
// another response was stored in the meantime, either may be older, so neither is used.
func (o *Observations[V]) Put(target connect.Target, id, version string, value V, requested time.Time) {
	next := &observation[V]{size: memlimit.SizeOf(&value)}
	next.charge.Set(target.Cluster.Namespace, &value, 0, func() { o.Forget(target, id) })
	o.mu.Lock()
	defer o.mu.Unlock()

	key := keyOf(target)
	now := time.Now()
	if o.clusters[key] == nil {
		o.clusters[key] = map[string]*observation[V]{}
	}

	old := cmp.Or(o.clusters[key][id], &observation[V]{})
	old.charge.Release()
	next.stored = now
	next.confirmed = now
	next.used = now
	if old.predates(requested) {
		next.value = value
		next.version = cmp.Or(version, old.version)
	}
	o.clusters[key][id] = next
}

// Amend applies a change that this process has made in Garage to the stored observation, and reports whether there was
// one. edit must not modify its argument. The rest of the observation gets no newer, so its drift check stays due.
func (o *Observations[V]) Amend(target connect.Target, id string, edit func(V) V) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	entry := o.clusters[keyOf(target)][id]
	if entry == nil || entry.version == discarded {
		return false
	}

	next := edit(entry.value)
	if memlimit.SizeOf(&next) > entry.size+maxGrowth {
		return false
	}
	entry.value = next
	entry.amended = time.Now()
	return true
}

// Forget makes the next reconcile query Garage.
func (o *Observations[V]) Forget(target connect.Target, id string) {
	var none V
	o.Put(target, id, KeepVersion, none, time.Time{}) // Put discards a response that is older than the stored one
}

// ForgetIf is Forget for each observation of the cluster that matches.
func (o *Observations[V]) ForgetIf(target connect.Target, matches func(V) bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, entry := range o.clusters[keyOf(target)] {
		// A discarded entry gets a new time too, so that Put rejects the reply to a request that is already running.
		if entry.version == discarded || matches(entry.value) {
			entry.version = discarded
			entry.stored = time.Now()
		}
	}
}

// Lifetime returns the interval between drift checks.
func (o *Observations[V]) Lifetime() time.Duration { return o.lifetime }
