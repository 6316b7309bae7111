package managed

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// surveyPage is the number of buckets or keys in one reply. One bucket's error fails its whole page.
	surveyPage = 200
	// minSurveyed is the number of observations below which separate requests are cheaper than a page.
	minSurveyed = 10
	// maxGrowth is how many bytes a renewal or an amendment may add to an observation without being charged for them.
	maxGrowth = 4 << 10
	// maxFailedPages ends the survey of a cluster after that many failures in a row.
	maxFailedPages = 3
)

// A Survey replaces the drift checks of single buckets or keys by the list calls of Garage 2.5.
//
// It only confirms: an observation is renewed if the list agrees with it, and discarded otherwise. Whatever differs,
// is missing or cannot be listed is read by its own reconcile, no later than without a Survey. No reconcile waits for a
// list, and no write is decided from one.
type Survey[V any] struct {
	Observations *Observations[V]
	Clusters     client.Reader
	Pool         *connect.Pool
	// List returns up to limit items in the order of their IDs, starting at the given ID.
	List func(garage *adminapi.Client, ctx context.Context, from string, limit int) ([]V, error)
	ID   func(V) string
	// Agrees reports whether two observations differ in nothing but usage.
	Agrees func(known, listed V) bool
}

// Start implements manager.Runnable. The interval leaves a quarter of the drift period for one round.
func (s Survey[V]) Start(ctx context.Context) error {
	interval := s.Observations.lifetime / 4 * 3
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}

		round, cancel := context.WithTimeout(ctx, interval)
		var clusters sync.WaitGroup
		for key, ids := range s.Observations.prune() {
			clusters.Go(func() {
				if err := s.run(round, key, ids); err != nil {
					log.FromContext(ctx).V(1).Info("Drift checks use single requests", "cluster", key.name, "cause", err)
				}
			})
		}

		clusters.Wait()
		cancel()
	}
}

func (s Survey[V]) run(ctx context.Context, key clusterKey, ids []string) error {
	target, err := connect.Resolve(ctx, s.Clusters, key.name)
	if err != nil {
		return err
	}
	if keyOf(target) != key { // the GarageCluster was replaced, or now leads to another one
		return nil
	}
	garage, err := s.Pool.Connect(ctx, target.Cluster)
	if err != nil {
		return err
	}
	return s.renewAll(ctx, garage.Client, key, ids)
}

// renewAll starts each page at the next of the sorted IDs. That skips unmanaged ranges and the pages that fail.
func (s Survey[V]) renewAll(ctx context.Context, garage *adminapi.Client, key clusterKey, ids []string) error {
	for failures := 0; len(ids) > 0; {
		requested := time.Now()
		leased, lease := memlimit.OpenFor(ctx, key.name.Namespace)
		page, err := s.List(garage, leased, ids[0], surveyPage)
		lease.Release()
		if err != nil {
			// Garage before 2.5 reports the unknown endpoint as an invalid request.
			failures++
			if failures == maxFailedPages || errors.Is(err, adminapi.ErrInvalidRequest) {
				return err
			}
			ids = ids[min(surveyPage, len(ids)):]
			continue
		}

		for _, listed := range page {
			s.renew(key, listed, requested)
		}
		if len(page) < surveyPage {
			break
		}

		covered, found := slices.BinarySearch(ids, s.ID(page[len(page)-1]))
		if found {
			covered++
		}
		ids = ids[max(covered, 1):]
		failures = 0
	}
	return nil
}

// renew ignores a page that was requested before the observation was stored, because it may predate a write.
func (s Survey[V]) renew(key clusterKey, listed V, requested time.Time) {
	s.Observations.mu.Lock()
	defer s.Observations.mu.Unlock()
	entry := s.Observations.clusters[key][s.ID(listed)]
	if entry == nil || entry.version == discarded || !entry.predates(requested) {
		return
	}
	if s.Agrees(entry.value, listed) && memlimit.SizeOf(&listed) <= entry.size+maxGrowth {
		entry.value = listed
		entry.confirmed = requested
	} else {
		entry.version = discarded
	}
}

// prune drops the observations that no reconcile needs, and returns the sorted IDs of each cluster that has enough.
func (o *Observations[V]) prune() map[clusterKey][]string {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := map[clusterKey][]string{}
	for key, entries := range o.clusters {
		for id, entry := range entries {
			if time.Since(entry.used) > o.lifetime {
				entry.charge.Release()
				delete(entries, id)
			}
		}
		if len(entries) == 0 {
			delete(o.clusters, key)
		} else if len(entries) >= minSurveyed {
			all[key] = slices.Sorted(maps.Keys(entries))
		}
	}
	return all
}
