package pendingrevocation

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/leader"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const sweepTimeout = time.Minute

// A Check reports whether a recorded credential has been revoked, or is in use again.
type Check func(context.Context, Credential) bool

// A Tracker is a Recorder that also deletes the records which have lost their purpose. While there is no record that
// it could delete, it sends only one request, at its start. It is safe for concurrent use.
type Tracker struct {
	Recorder
	// Live reads from the API server.
	Live client.Reader
	// Kinds selects the records.
	Kinds []string
	// Cluster describes the kind that Credential.Home names.
	Cluster ClusterKind
	// Period is the interval between two sweeps.
	Period time.Duration
	// NewCheck, if set, returns the check for one sweep.
	NewCheck func() Check

	// homes maps a Credential.Server to its Home. It outlasts the resources, which a prune deletes in any order.
	homes sync.Map
	idle  atomic.Bool
}

// SetHome remembers which cluster has all the servers behind a Credential.Server. home is empty if there is none.
func (t *Tracker) SetHome(server string, home client.ObjectKey) { t.homes.Store(server, home) }

// HomeOf returns the last value of SetHome.
func (t *Tracker) HomeOf(server string) client.ObjectKey {
	value, _ := t.homes.Load(server)
	home, _ := value.(client.ObjectKey)
	return home
}

// Record is Recorder.Record. The credential's Home defaults to that of its Server.
func (t *Tracker) Record(ctx context.Context, c Credential) error {
	defer t.idle.Store(false)
	if c.Home.Name == "" {
		c.Home = t.HomeOf(c.Server)
	}
	return t.Recorder.Record(ctx, c)
}

// Start sweeps until ctx is done.
func (t *Tracker) Start(ctx context.Context) error {
	for {
		if wasIdle := t.idle.Swap(true); !wasIdle {
			var remaining int
			var err error
			completed := leader.Act(ctx, func(ctx context.Context) { remaining, err = t.Sweep(ctx) })
			if err != nil && ctx.Err() == nil {
				log.FromContext(ctx).Error(err, "Cannot review the records of unrevoked credentials")
			}
			if remaining > 0 || err != nil || !completed {
				t.idle.Store(false)
			}
		}

		if sleep.For(ctx, t.Period) != nil {
			return nil //nolint:nilerr // the context has ended
		}
	}
}

// Sweep deletes the records that have lost their purpose, and returns the number of those that a later sweep may
// delete. Whatever it cannot read keeps a record.
func (t *Tracker) Sweep(ctx context.Context) (remaining int, failed error) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()

	var isSettled Check
	if t.NewCheck != nil {
		isSettled = t.NewCheck()
	}

	records, failed := t.List(ctx, t.Live, t.Kinds...)
	destroyed := map[client.ObjectKey]bool{}
	for _, record := range records {
		hasHome := record.Home.Name != ""
		if _, isKnown := destroyed[record.Home]; hasHome && !isKnown {
			var err error
			destroyed[record.Home], err = t.Cluster.isDestroyed(ctx, t.Live, record.Home)
			failed = errors.Join(failed, err)
		}

		switch {
		case destroyed[record.Home] || (isSettled != nil && isSettled(ctx, record)):
			log.FromContext(ctx).Info("Deleting the record of a credential that needs no revocation any more", "id", record.ID)
			err := t.Resolve(ctx, record)
			failed = errors.Join(failed, err)
		case hasHome || isSettled != nil:
			remaining++
		}
	}
	return remaining, failed
}
