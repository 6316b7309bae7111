package drainmodel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// A History is one simulation run: a cluster and the controller instances that act on it.
type History struct {
	fault.Controllers
	Cluster *Cluster
	// Completed counts the proofs.
	Completed int
	Destroyed bool

	decide Decide
	last   drain.Plan
	lags   []*int
	broken error
}

// NewHistory returns an empty history. It must run inside a testing/synctest bubble.
func NewHistory(w *Cluster, decide Decide) *History {
	return &History{Cluster: w, Controllers: fault.Controllers{Scheduler: &fault.Scheduler{}}, decide: decide}
}

var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func (h *History) now() time.Time { return epoch.Add(time.Duration(h.Cluster.Clock) * time.Second) }

// Start starts one more instance of the controller.
func (h *History) Start(ctx context.Context) *fault.Instance {
	lag := new(int)
	c := &controller{History: h, lag: lag}
	h.lags = append(h.lags, lag)
	return h.Add(ctx, "controller-", func(ctx context.Context, i *fault.Instance) {
		c.instance = i
		c.run(ctx, i)
	})
}

// SetLag makes an instance's cache lag by the given number of versions.
func (h *History) SetLag(instance *fault.Instance, versions int) {
	*h.lags[slices.Index(h.Instances, instance)] = versions
}

// Resume runs an instance's next call with the given fate. A sleep advances the virtual clock.
func (h *History) Resume(instance *fault.Instance, fate fault.Fate) *fault.Call {
	call := h.Scheduler.Next(instance)
	if call == nil {
		return nil
	}
	if call.Class == fault.Idle {
		seconds := int(call.After / time.Second)
		h.Cluster.Advance((seconds + tick - 1) / tick * tick)
		fate = fault.Fate{Kind: fault.GoOn}
	}
	h.Scheduler.Resume(instance, fate)
	return call
}

// checkProof fails if an object was under-replicated both before the controller's last read and now. The controller
// cannot know about a loss in between.
func (h *History) checkProof(before []int) {
	h.Completed++
	var bad []int
	for _, o := range h.Cluster.missing(false) {
		if slices.Contains(before, o) {
			bad = append(bad, o)
		}
	}
	if len(bad) > 0 {
		h.fail(fmt.Errorf("node %d was declared drained, but objects %v have too few replicas without it",
			h.Cluster.Source, bad))
	}
}

// destroy deletes the source and its disks.
func (h *History) destroy(on Record) error {
	if h.Cluster.Record.newest().Version != on.Version || !on.Deleted {
		return errConflict
	}
	if bad := h.Cluster.missing(true); len(bad) > 0 {
		h.fail(fmt.Errorf("node %d was destroyed, but objects %v have too few replicas without it", h.Cluster.Source, bad))
	}
	s := h.Cluster.source()
	s.up = false
	s.gone = true
	s.disk = disk{}
	h.Destroyed = true
	return nil
}

func (h *History) fail(err error) { h.broken = errors.Join(h.broken, err) }

// Err returns the violations found so far, or nil.
func (h *History) Err() error { return errors.Join(h.broken, h.Scheduler.Err()) }
