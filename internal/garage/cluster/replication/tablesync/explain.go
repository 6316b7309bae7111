package tablesync

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

const (
	// stallPeriod is how long a sync worker must stay on one partition to be reported as stalled.
	stallPeriod = 10 * time.Second
	// fullSyncInterval is how often Garage syncs buckets and keys, and so how soon it uses a dead connection.
	fullSyncInterval = 10 * time.Second
	// pingFailurePeriod is how long five pings take to fail, after which Garage replaces a dead connection.
	pingFailurePeriod = 90 * time.Second
	// partitionStep rounds the number of partitions left, so that the status changes rarely.
	partitionStep = 32
	// crashLoop is the number of restarts from which a container's timeouts no longer explain a standstill. Each restart
	// begins new ones.
	crashLoop = 3
)

type workerKey struct{ member, worker string }

// progress is a sync worker's queue length, and when it was first observed.
type progress struct {
	queue uint64
	since time.Time
}

// trackMember returns why the member has not finished syncing, or "". It records the member's progress in round.
func (in Input) trackMember(m Member, round *Round, now time.Time) string {
	workers, known := m.Workers.Get()
	if !known {
		return "did not report its table sync progress: " + m.Workers.Why()
	}

	tables := adminapi.SyncWorkers(workers)
	if len(tables) == 0 {
		return "reports no table sync workers"
	}

	var why, stalled string
	for _, table := range tables {
		name := strings.TrimSuffix(table.Name, adminapi.SyncWorker)
		switch {
		case table.LastError != nil && table.ConsecutiveErrors > 0:
			why = cmp.Or(why, fmt.Sprintf("failed to sync table %s and retries within %s: %s",
				name, backoff(table.ConsecutiveErrors), table.LastError.Message))
		case table.Syncing():
			why = cmp.Or(why, describeSync(name, table))
		default:
			continue
		}

		since := round.track(in.Round, workerKey{member: m.Name, worker: table.Name}, table, now)
		timeout, isPending := in.requestTimeout(now)
		if table.State == adminapi.WorkerBusy && now.Sub(since) >= stallPeriod && isPending {
			stalled = cmp.Or(stalled, in.describeStall(name, timeout))
			round.Timer = in.timer(timeout)
		}
	}

	return cmp.Or(stalled, why)
}

// track records a worker's queue length, and returns the time since which it has not changed.
func (r *Round) track(previous *Round, key workerKey, worker adminapi.Worker, now time.Time) time.Time {
	queue, _ := worker.QueueLength.Get()
	seen, found := previous.queues[key]
	if !found || seen.queue != queue || worker.State != adminapi.WorkerBusy {
		seen = progress{queue: queue, since: now}
	}
	if r.queues == nil {
		r.queues = map[workerKey]progress{}
	}

	r.queues[key] = seen
	return seen.since
}

// backoff returns Garage's pause after a worker's consecutive errors, rounded up to seconds.
func backoff(errors uint64) time.Duration {
	// Garage starts with one second, and lengthens the pause after each further error up to a limit.
	const (
		growth       = 1.5
		maxIncreases = 10
	)
	seconds := math.Pow(growth, float64(min(errors-1, maxIncreases)))
	return time.Duration(math.Ceil(seconds)) * time.Second
}

func describeSync(name string, worker adminapi.Worker) string {
	queue, _ := worker.QueueLength.Get()
	if queue <= 1 { // the tables of buckets and keys have one partition
		return "is syncing table " + name
	}
	roundedUp := (queue + partitionStep - 1) / partitionStep * partitionStep
	return fmt.Sprintf("is syncing table %s, with at most %d partitions left", name, roundedUp)
}

// requestTimeout returns when a request to the previous Pod times out, or false once none can be pending. Such a
// request was usually sent just after that Pod stopped, and never after the round began.
func (in Input) requestTimeout(now time.Time) (time.Time, bool) {
	for _, sent := range []time.Time{in.RestartedAt.Add(fullSyncInterval), in.Round.StartedAt} {
		if end := sent.Add(in.RPCTimeout); !now.After(end) {
			return end, true
		}
	}
	return time.Time{}, false
}

func (in Input) describeStall(table string, timeout time.Time) string {
	return fmt.Sprintf("makes no progress on table %s, probably because of a request to the previous Pod of %s, "+
		"which times out by %s", table, in.Restarted.Name, clockTime(timeout))
}

// abandonedAt returns when Garage has given up its connections to the previous Pod.
func (in Input) abandonedAt() time.Time {
	return in.RestartedAt.Add(max(fullSyncInterval+in.RPCTimeout, pingFailurePeriod))
}

// timer returns the end of a timeout as Round.Timer.
func (in Input) timer(end time.Time) time.Time {
	if in.Restarts >= crashLoop {
		return time.Time{}
	}
	return end
}

// describeTimeout explains a probe of the restarted member that timed out.
func (in Input) describeTimeout(now time.Time) string {
	why := "gets no reply from " + in.Restarted.Name
	if end := in.abandonedAt(); !now.After(end) {
		why += ", probably over a connection to its previous Pod, which Garage abandons by " + clockTime(end)
	}
	return why
}

func clockTime(t time.Time) string { return t.UTC().Format(time.TimeOnly) + " UTC" }
