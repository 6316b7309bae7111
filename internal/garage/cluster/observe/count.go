package observe

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// countPatience is how long a reconcile waits for a count.
	countPatience = 20 * time.Second
	// emptyPatience applies instead once the tables were empty, as on the source of a drain, which needs a current count.
	// The rest of the database has one entry for each block that the node has yet to hand over, so the count gets
	// faster as the drain proceeds.
	emptyPatience = 6 * time.Minute
	// After a slower count, the node's disk rests for restFactor times its duration, and at most for longestRest.
	restFactor  = 10
	longestRest = time.Hour
)

// ErrSlowCount means that a node needs too long to count its rows for the result to be current.
var ErrSlowCount = errors.New("the node is slow to count its rows")

// Statistics is a node's reply to GetNodeStatistics.
type Statistics = adminapi.Answer[adminapi.NodeStatistics]

// A Size is what a node has counted at some time. It serves for estimates, and proves nothing about the present.
type Size struct {
	Rows, BlockReferences, Blocks uint64
	// Tombstones is the number of deleted block references that the node is going to remove from all of their replicas.
	// Only the first node of each partition queues them.
	Tombstones uint64
}

// SizeOf sums up the statistics. The result is unknown if they are.
func SizeOf(statistics adminapi.NodeStatistics) fact.Fact[Size] {
	tables, hasTables := statistics.Tables.Get()
	blocks, hasBlocks := statistics.Blocks.Get()
	if !hasTables || !hasBlocks {
		return fact.Unknown[Size]("the node reported no counts")
	}

	references := tables["block_ref"]
	size := Size{BlockReferences: references.Items, Blocks: blocks.RCEntries, Tombstones: references.GCQueue}
	for _, table := range tables {
		size.Rows += table.Items
	}
	return fact.Known(size)
}

// A Counter requests the statistics of one node. SQLite reads every row for them, and continues if the client gives up.
// So a slow request continues in the background, and no second one starts meanwhile. The zero value is ready to use.
type Counter struct {
	// process identifies the node and its incarnation.
	process string
	// running is nil unless a request has yet to be collected.
	running   *count
	restUntil time.Time
	size      fact.Fact[Size]
}

// A count is one request. Its other fields may be read once done is closed.
type count struct {
	cancel func()
	done   chan struct{}

	startedAt, endedAt time.Time
	size               fact.Fact[Size]
}

type countReply struct {
	statistics Statistics
	err        error
}

// Count returns statistics that the process gathered during this call, or else an error such as ErrSlowCount.
func (c *Counter) Count(
	ctx context.Context, of Process, request func(context.Context) (Statistics, error),
) (Statistics, error) {
	if process := string(of.ID) + of.Incarnation(); process != c.process {
		c.reset()
		c.process = process
	}

	c.awaitEarlier(ctx)
	c.collect()
	if c.running != nil || time.Now().Before(c.restUntil) {
		return Statistics{}, ErrSlowCount
	}

	select {
	case reply := <-c.start(ctx, of.ID, request):
		if reply.err != nil {
			return Statistics{}, reply.err
		}
		return reply.statistics, memlimit.Keep(ctx, memlimit.SizeOf(&reply.statistics))
	case <-time.After(latency.Extend(ctx, c.patience())):
		return Statistics{}, ErrSlowCount
	case <-ctx.Done():
		return Statistics{}, ctx.Err()
	}
}

func (c *Counter) patience() time.Duration {
	if size, known := c.size.Get(); known && size.Rows == 0 {
		return emptyPatience
	}
	return countPatience
}

// awaitEarlier waits for a request whose caller ran out of time, until that request counts as slow.
func (c *Counter) awaitEarlier(ctx context.Context) {
	if c.running == nil {
		return
	}
	select {
	case <-c.running.done:
	case <-time.After(c.patience() - time.Since(c.running.startedAt)):
	case <-ctx.Done():
	}
}

// start sends the request. Of a reply that is not received from the channel, only the Size stays in memory.
func (c *Counter) start(
	ctx context.Context, id adminapi.NodeID, request func(context.Context) (Statistics, error),
) <-chan countReply {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the client sets a timeout
	started := &count{cancel: cancel, done: make(chan struct{}), startedAt: time.Now()}
	c.running = started

	replies := make(chan countReply, 1)
	go func() {
		reply := countReply{err: context.Canceled}
		ctx, lease := memlimit.Open(ctx)
		defer func() {
			lease.Release()
			cancel()
			started.endedAt = time.Now()
			close(started.done)
			replies <- reply
		}()

		reply.statistics, reply.err = request(ctx)
		if reply.err == nil && reply.statistics.Node == id {
			started.size = SizeOf(reply.statistics.Value)
		}
	}()
	return replies
}

// collect records the result of the request, if that has ended.
func (c *Counter) collect() {
	if c.running == nil {
		return
	}
	select {
	case <-c.running.done:
	default:
		return
	}

	if _, known := c.running.size.Get(); known {
		c.size = c.running.size
	}
	if took := c.running.endedAt.Sub(c.running.startedAt); took >= c.patience() {
		c.restUntil = c.running.endedAt.Add(min(restFactor*took, longestRest))
	}
	c.running = nil
}

// Size returns the result of the last request that has succeeded, however long it took.
func (c *Counter) Size() fact.Fact[Size] {
	c.collect()
	return c.size
}

func (c *Counter) reset() {
	if c.running != nil {
		c.running.cancel()
	}
	*c = Counter{}
}

// Counters has a Counter for each node, which all steps share. The zero value is ready to use.
type Counters struct {
	mu     sync.Mutex
	byName map[string]*Counter
}

// Of returns a node's counter. Calls for different nodes may overlap.
func (c *Counters) Of(node Node) *Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil {
		c.byName = map[string]*Counter{}
	}
	if c.byName[node.Name()] == nil {
		c.byName[node.Name()] = &Counter{}
	}
	return c.byName[node.Name()]
}

// Keep removes the counters of all other nodes. A server can invent any number of those without a GarageNode.
func (c *Counters) Keep(nodes Nodes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, counter := range c.byName {
		if _, exists := nodes.Get(name); !exists {
			counter.reset()
			delete(c.byName, name)
		}
	}
}
