package observe

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const (
	// queryTimeout bounds one observation of all nodes. Replacing a Pod takes three observations, which have to fit
	// into one reconcile even if a node hangs, because a new Pod may be the fix.
	queryTimeout = 15 * time.Second
	// serialPeriod is how long calls to one node are sent one at a time. Garage hashes the token on every call, so
	// concurrent calls are reserved for nodes that would otherwise exceed queryTimeout.
	serialPeriod = time.Second
	// maxConcurrentNodes bounds how many nodes one reconcile calls at the same time.
	maxConcurrentNodes = 64
)

// Concurrently calls do for every item, at most 64 at a time, and returns the results in the order of items.
func Concurrently[T, R any](items []T, do func(T) R) []R {
	results := make([]R, len(items))
	ForEach(len(items), func(i int) { results[i] = do(items[i]) })
	return results
}

// ForEach calls do for each index below count, concurrently and with a bound, and waits for all calls.
func ForEach(count int, do func(i int)) {
	var group sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentNodes)
	for i := range count {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			do(i)
		})
	}
	group.Wait()
}

// Observe queries all managed nodes concurrently and returns within 15 seconds. A node that has not answered every
// call by then is unknown. External nodes are skipped because their Admin API is not reachable.
func Observe(ctx context.Context, connect ConnectFunc, nodes Nodes) Processes {
	ctx, cancel := latency.WithTimeout(adminapi.WithSharedEntries(ctx), queryTimeout)
	defer cancel()
	managed := slices.DeleteFunc(slices.Clone(nodes), Node.External)
	results := Concurrently(managed, func(node Node) fact.Fact[Process] { return observeNode(ctx, connect, node) })
	processes := Processes{}
	for i, node := range managed {
		processes[node.Name()] = results[i]
	}
	return processes
}

func observeNode(ctx context.Context, connect ConnectFunc, node Node) fact.Fact[Process] {
	switch {
	case node.Pod == nil && node.GarageNode.InPool():
		return fact.Unknown[Process]("no pool Pod exists on Node " + node.GarageNode.Spec.KubernetesNodeName)
	case node.Pod == nil:
		return fact.Unknown[Process](fmt.Sprintf("Pod %s does not exist", render.PodName(node.Name())))
	case node.Address() == "":
		return fact.Unknown[Process](msgfmt.Because("Pod "+node.Pod.Name+" has no address", pods.NotReadyReason(node.Pod)))
	}

	api, err := connect(ctx, node)
	if err != nil {
		return fact.Unknown[Process](err.Error())
	}

	process := Process{PodUID: node.Pod.UID, Restarts: node.Restarts(), Started: node.started()}
	if !process.Started.IsZero() {
		process.Uptime = time.Since(process.Started)
	}

	err = query(ctx, api, &process)
	return fact.Of(process, err)
}

// query fills p with the responses of one node.
func query(ctx context.Context, api API, p *Process) error {
	var info adminapi.Answer[adminapi.NodeInfo]
	readInfo := func() (err error) {
		info, err = api.GetNodeInfo(ctx)
		return err
	}
	readStatus := func() (err error) {
		p.Status, err = api.GetClusterStatus(ctx)
		return err
	}
	readHealth := func() (err error) {
		p.Health, err = api.GetClusterHealth(ctx)
		return err
	}
	readLayout := func() (err error) {
		p.Layout, err = api.GetClusterLayout(ctx)
		return err
	}
	readHistory := func() (err error) {
		p.History, err = api.GetClusterLayoutHistory(ctx)
		return err
	}

	err := callAll(ctx, readInfo, readStatus, readHealth, readLayout, readHistory)
	p.ID = info.Node
	p.Info = info.Value

	// Concurrent calls can be answered in any order. An old history would make a new layout appear settled.
	if err == nil && p.Layout.Version < p.Status.LayoutVersion {
		err = readLayout()
	}
	if err == nil && p.History.CurrentVersion < p.Layout.Version {
		err = readHistory()
	}
	return err
}

// callAll makes the calls in order and returns the first error. After serialPeriod it starts all remaining calls
// at once, so that a slow node costs about one round trip.
func callAll(ctx context.Context, calls ...func() error) error {
	serial, cancel := context.WithTimeout(ctx, serialPeriod)
	defer cancel()

	var group sync.WaitGroup
	errs := make([]error, len(calls))
	failed := false
	for i := 0; i < len(calls) && !failed; i++ {
		done := make(chan struct{})
		errs[i] = context.Canceled // until the call returns
		group.Go(func() {
			defer close(done)
			errs[i] = calls[i]()
		})
		select {
		case <-done:
			failed = errs[i] != nil
		case <-serial.Done(): // start the next call without waiting for this one
		}
	}

	group.Wait()
	return cmp.Or(errs...)
}

// The operator's own queries can keep Garage's workers busy on a small host, so one poll may never find them idle.
const (
	workerPolls        = 4
	workerPollInterval = 400 * time.Millisecond
)

// WorkerList is a node's response to ListWorkers.
type WorkerList = adminapi.Answer[[]adminapi.Worker]

// PollWorkers lists a node's workers up to four times, for as long as busy returns true. It returns the last list.
func PollWorkers(
	ctx context.Context, list func(context.Context) (WorkerList, error), busy func([]adminapi.Worker) bool,
) (WorkerList, error) {
	workers, err := list(ctx)
	for poll := 1; poll < workerPolls && err == nil && busy(workers.Value); poll++ {
		if err := sleep.For(ctx, workerPollInterval); err != nil {
			return workers, err
		}
		workers, err = list(ctx)
	}
	return workers, err
}

// WorkersOf returns the listed workers, or unknown if the call failed or a node other than id responded.
func WorkersOf(id adminapi.NodeID, workers WorkerList, err error) fact.Fact[[]adminapi.Worker] {
	switch {
	case err != nil:
		return fact.Unknown[[]adminapi.Worker](err.Error())
	case workers.Node != id:
		return fact.Unknown[[]adminapi.Worker](idMismatch)
	}
	return fact.Known(workers.Value)
}
