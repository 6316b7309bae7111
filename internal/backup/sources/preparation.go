package sources

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// stepsTime is how long one reconcile works on single buckets. It leaves time for a request that hangs.
	stepsTime = 10 * time.Second
	// progressLifetime is how long the progress is remembered after the last reconcile that ran out of time.
	progressLifetime = 10 * time.Minute
	// parallelSteps bounds the concurrent requests about buckets. Most of their time is Garage's hash of the token, which
	// it can compute on all of its cores.
	parallelSteps = 8
	// pauseTime lets the other objects have the worker between two reconciles of one preparation.
	pauseTime = 100 * time.Millisecond
)

// gateBuckets waits for the controller to read, create or configure many buckets, or to grant a Job access to them.
var gateBuckets = wait.Gate{Name: "BucketsPrepared", Patience: wait.Measured, Reason: v1alpha1.ReasonJobPending}

// IsPreparing reports whether the error only means that the next reconcile continues the work.
func IsPreparing(err error) bool {
	return err != nil && resource.WaitOf(err).Gate.Name == gateBuckets.Name
}

// Preparations remembers the progress of work that takes several reconciles. The zero value is ready for concurrent
// use. Losing it only repeats reads, and no authorization depends on it.
type Preparations struct{ byJob sync.Map }

// Resume returns the Preparation for one reconcile.
func (p *Preparations) Resume() *Preparation { return &Preparation{all: p} }

// A Preparation is one reconcile's part of the requests that Garage needs for each bucket.
type Preparation struct {
	all      *Preparations
	job      string
	progress *progress
	spent    time.Duration
}

// progress is what the steps for one Job have done, as far as Garage does not show it.
type progress struct {
	began time.Time
	steps int64
	// swept counts the attempts to delete an abandoned key.
	swept int
	// described has the buckets that were read, and done the steps of once.
	described map[string]description
	done      map[string]bool
	// configured has the Shortfall of each bucket whose settings were restored, by cluster and name.
	configured sync.Map
	// uploads has the answer to each uploadQuery.
	uploads sync.Map
	charge  memlimit.Cached
}

func (a Access) progress() *progress {
	p := a.Preparation
	job := fmt.Sprint(a.Owner.GetUID(), "/", a.Status.Job.Serial)
	if p.job == job {
		return p.progress
	}

	p.job = job
	p.progress = &progress{began: a.Clock.Now(), described: map[string]description{}, done: map[string]bool{}}
	if earlier, found := p.all.byJob.Load(job); found {
		p.progress = earlier.(*progress)
	}
	return p.progress
}

// step runs work, unless this reconcile has used its time. Work that succeeds must not be needed again. A failure uses
// none of the time, so that one source cannot keep the others from advancing.
func (a Access) step(work func() error) error {
	if a.Preparation.spent >= stepsTime {
		return a.pause()
	}

	began := a.Clock.Now()
	if err := work(); err != nil {
		return err
	}
	a.Preparation.spent += a.Clock.Since(began)
	a.progress().steps++
	return nil
}

// stepEach is like step for each index below count. It times the first step, and then runs as many of the others at a
// time as a server that takes them in turn would finish within one reconcile's time.
func (a Access) stepEach(count int, work func(i int) error) error {
	if count == 0 {
		return nil
	}
	p := a.Preparation
	before := p.spent
	if err := a.step(func() error { return work(0) }); err != nil {
		return err
	}
	workers := stepsTime / max(p.spent-before, stepsTime/parallelSteps)

	var mutex sync.Mutex // for the variables below, p.spent and the progress
	var failed error
	next := 1
	counted := a.Clock.Now()
	take := func() (i int, mayRun bool) {
		mutex.Lock()
		defer mutex.Unlock()
		if next == count || failed != nil || p.spent >= stepsTime {
			return 0, false
		}
		next++
		return next - 1, true
	}
	record := func(err error) {
		mutex.Lock()
		defer mutex.Unlock()
		failed = cmp.Or(failed, err)
		if err == nil {
			now := a.Clock.Now()
			p.spent += now.Sub(counted)
			counted = now
			a.progress().steps++
		}
	}

	var running sync.WaitGroup
	for range max(int(workers), 1) {
		running.Go(func() {
			for i, mayRun := take(); mayRun; i, mayRun = take() {
				record(work(i))
			}
		})
	}
	running.Wait()
	if failed == nil && next < count {
		return a.pause()
	}
	return failed
}

// once is like step, for work whose success the next reconcile cannot see.
func (c *Cluster) once(name string, work func() error) error {
	done := c.access.progress().done
	name = c.Name.String() + " " + name
	if done[name] {
		return nil
	}
	err := c.access.step(work)
	done[name] = err == nil
	return err
}

// pause remembers the progress, and returns the problem that ends the reconcile.
func (a Access) pause() error {
	made := a.progress()
	job := a.Preparation.job
	all := &a.Preparation.all.byJob
	all.Store(job, made)
	made.charge.Set(a.Owner.GetNamespace(), &made.described, progressLifetime, func() { all.Delete(job) })

	a.Status.Job.WaitingSince = nil // no source has delayed the Job yet
	preparing := gateBuckets.Closed("Preparing the buckets in Garage").
		With(wait.Do("If that stops advancing, raise the controller's memory limit or select fewer buckets")).
		Measuring(wait.Measure{
			Item: "the buckets", Position: fmt.Sprintf("%d steps", made.steps),
			Left: []int64{-made.steps}, Attempt: made.began.Format(time.RFC3339),
		})
	return resource.Blocked(preparing).After(pauseTime)
}
