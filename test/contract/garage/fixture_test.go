//go:build integration

package garage

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// setup describes the initial cluster of a group.
type setup struct {
	nodes, factor     int
	degraded, noScrub bool
	// laidOut gives all nodes equal storage roles before the first row.
	laidOut bool
	// objects is the number of objects to write after the layout is applied.
	objects int
}

// cluster is a Garage cluster, real or in memory.
type cluster interface {
	// address returns a node's Admin API URL and token.
	address(i int) (base, token string)
	transport() http.RoundTripper
	id(i int) string
	rpc(i int) string
	stop(i int) error
	kill(i int) error
	start(i int) error
	wipe(i int) error
	cut(i int)
	heal(i int)
	store(t *testing.T, objects int) error
	blocks(i int) (int, error)
	loseBlock(i int) error
	// delays returns how long a node keeps an unreferenced block, and how long it waits to fetch a missing one.
	delays() (block, pull time.Duration)
	// now is the cluster's time, and wait lets some of it pass.
	now() time.Time
	wait(d time.Duration)
}

// fixture gives one row access to the cluster.
type fixture struct {
	*testing.T
	cluster
	version adminapi.Version
	nodes   int
	callLog *callLog
}

// callLog records the requested endpoints.
type callLog struct {
	by        http.RoundTripper
	mu        sync.Mutex
	endpoints map[string]bool
}

// RoundTrip implements http.RoundTripper.
func (a *callLog) RoundTrip(r *http.Request) (*http.Response, error) {
	a.mu.Lock()
	a.endpoints[strings.TrimPrefix(r.URL.Path, "/v2/")] = true
	a.mu.Unlock()
	return a.by.RoundTrip(r)
}

func (l fixture) client(i int) *adminapi.Client {
	l.Helper()
	base, token := l.address(i)
	return l.clientWith(base, token)
}

func (l fixture) clientWith(base, token string) *adminapi.Client {
	l.Helper()
	c, err := adminapi.New(base, token, l.callLog)
	if err != nil {
		l.Fatal(err)
	}
	return c
}

// expectRefusal checks that err is Refused and that its message contains words.
func (l fixture) expectRefusal(err error, words string) {
	l.Helper()
	e, ok := errors.AsType[*adminapi.Error](err)
	if !ok {
		l.Fatalf("ok = false, want true; err = %v", err)
	}
	if e.Class != adminapi.Refused {
		l.Errorf("e.Class = %q, want %q; err = %v", e.Class, adminapi.Refused, err)
	}
	if e.MayHaveHappened() {
		l.Errorf("e.MayHaveHappened() = true, want false; err = %v", err)
	}
	if !strings.Contains(e.Message, words) {
		l.Errorf("e.Message = %q, want it to contain %q; err = %v", e.Message, words, err)
	}
}

// raw sends a request without the client. An empty token selects the node's admin token.
func (l fixture) raw(i int, method, path, token, body string) (status int, reply map[string]any) {
	l.Helper()
	base, own := l.address(i)
	if token == "" {
		token = own
	}
	request, err := http.NewRequestWithContext(l.Context(), method, base+path, bytes.NewReader([]byte(body)))
	must.Succeed(l, err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := l.transport().RoundTrip(request)
	must.Succeed(l, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	must.Succeed(l, err)
	if err := json.Unmarshal(text, &reply); err != nil {
		l.Fatalf("%s: %v in %s", path, err, text)
	}
	return response.StatusCode, reply
}

const (
	// waitTimeout allows for a restarted node, whose layout takes 30 s to settle even on an idle host.
	waitTimeout = 3 * time.Minute
	// pollInterval is long because each request costs the server about 100 ms of CPU time.
	pollInterval = time.Second
	// pollBackoff multiplies the duration of a poll to get the next delay, which limits the load from parallel groups.
	pollBackoff     = 4
	maxPollInterval = 5 * time.Second
)

// eventually polls until the condition is true, using the cluster's clock.
func (l fixture) eventually(what string, condition func() bool) {
	l.Helper()
	l.within(waitTimeout, what, condition)
}

func (l fixture) within(limit time.Duration, what string, condition func() bool) {
	l.Helper()
	for end := l.now().Add(limit); ; {
		begun := time.Now()
		if condition() {
			return
		}
		if !l.now().Before(end) {
			l.Fatalf("timed out after %s waiting until %s", limit, what)
		}

		l.wait(max(pollInterval, limit/600, min(maxPollInterval, pollBackoff*time.Since(begun))))
	}
}

// always checks that the condition stays true for span.
func (l fixture) always(span time.Duration, what string, condition func() bool) {
	l.Helper()
	for end := l.now().Add(span); l.now().Before(end); l.wait(pollInterval) {
		if !condition() {
			l.Fatalf("expected for %s: %s", span, what)
		}
	}
}

func (l fixture) node(i int) adminapi.NodeID { return adminapi.NodeID(l.id(i)) }

const capacity = 1_000_000_000

func storage(zone string) adminapi.Role {
	return adminapi.Role{Zone: zone, Tags: []string{"holdfast"}, Capacity: adminapi.Bytes(capacity)}
}

func (l fixture) layout(i int) adminapi.Layout {
	l.Helper()
	return must.Return(l.client(i).GetClusterLayout(l.Context()))(l)
}

func (l fixture) history(i int) adminapi.LayoutHistory {
	l.Helper()
	return must.Return(l.client(i).GetClusterLayoutHistory(l.Context()))(l)
}

func (l fixture) health(i int) adminapi.ClusterHealth {
	l.Helper()
	return must.Return(l.client(i).GetClusterHealth(l.Context()))(l)
}

// seen returns member by's view of node, and whether it knows the node.
func (l fixture) seen(by int, node adminapi.NodeID) (adminapi.NodeStatus, bool) {
	l.Helper()
	for _, status := range must.Return(l.client(by).GetClusterStatus(l.Context()))(l).Nodes {
		if status.ID == node {
			return status, true
		}
	}
	return adminapi.NodeStatus{}, false
}

// up returns the connection state of each node known to member by.
func (l fixture) up(by int) map[adminapi.NodeID]bool {
	l.Helper()
	up := map[adminapi.NodeID]bool{}
	for _, status := range must.Return(l.client(by).GetClusterStatus(l.Context()))(l).Nodes {
		up[status.ID] = status.Up
	}
	return up
}

func (l fixture) sees(by int, node adminapi.NodeID) bool {
	l.Helper()
	status, known := l.seen(by, node)
	return known && status.Up
}

func (l fixture) stage(i int, changes ...adminapi.RoleChange) adminapi.Layout {
	l.Helper()
	return must.Return(l.client(i).UpdateClusterLayout(l.Context(), adminapi.LayoutChange{Roles: changes}))(l)
}

// apply applies the next layout version on node i.
func (l fixture) apply(i int) adminapi.Computation {
	l.Helper()
	return must.Return(l.client(i).ApplyClusterLayout(l.Context(), l.layout(i).Version+1))(l)
}

// agreed waits until these nodes show the version, with nothing staged.
func (l fixture) agreed(version uint64, nodes ...int) {
	l.Helper()
	l.each("the nodes show the layout", nodes, func(i int) bool {
		layout := l.layout(i)
		return layout.Version == version && len(layout.Staged) == 0
	})
}

// settled waits until one version is active on these nodes.
func (l fixture) settled(nodes ...int) {
	l.Helper()
	l.each("the layout settles", nodes, func(i int) bool { return l.history(i).Settled() })
}

// each waits until the condition has been true once on each node. Requests are expensive, so it does not poll a node
// again after that.
func (l fixture) each(what string, nodes []int, condition func(i int) bool) {
	l.Helper()
	left := slices.Clone(nodes)
	l.eventually(what, func() bool {
		left = slices.DeleteFunc(left, condition)
		return len(left) == 0
	})
}

// connected waits until every node is connected to every other.
func (l fixture) connected() {
	l.Helper()
	l.each("the nodes are connected", l.all(), func(i int) bool {
		up := l.up(i)
		return !slices.ContainsFunc(l.all(), func(j int) bool { return !up[l.node(j)] })
	})
}

func (l fixture) all() []int {
	var all []int
	for i := range l.nodes {
		all = append(all, i)
	}
	return all
}

// layOut gives every node a storage role.
func (l fixture) layOut() {
	l.Helper()
	var roles []adminapi.RoleChange
	for i := range l.nodes {
		roles = append(roles, adminapi.Assign(l.node(i), storage("z")))
	}
	l.stage(0, roles...)
	l.agreed(l.apply(0).Layout.Version, l.all()...)
	l.each("the cluster is healthy", l.all(), func(i int) bool { return l.health(i).Status == adminapi.Healthy })
}

func (l fixture) workers(i int) map[string]adminapi.Worker {
	l.Helper()
	byName := map[string]adminapi.Worker{}
	for _, worker := range must.Return(l.client(i).ListWorkers(l.Context()))(l).Value {
		if byName[worker.Name].ID < worker.ID {
			byName[worker.Name] = worker
		}
	}
	return byName
}

// repaired launches a repair and returns its worker when that is done.
func (l fixture) repaired(i int, repair adminapi.Repair) adminapi.Worker {
	l.Helper()
	name, _ := repair.Worker()
	before := uint64(0)
	for _, worker := range l.workers(i) {
		before = max(before, worker.ID)
	}

	if node := must.Return(l.client(i).LaunchRepairOperation(l.Context(), repair))(l); node != l.node(i) {
		l.Errorf("node %s repairs, want %s", node, l.node(i))
	}

	var worker adminapi.Worker
	l.eventually(name+" is done", func() bool {
		worker = l.workers(i)[name]
		return worker.ID > before && worker.State == adminapi.WorkerDone
	})
	return worker
}

// rows returns the row count of the tables that reference blocks, and the resync queue length. Counter tables are
// excluded because a repair cannot trigger their sync.
func (l fixture) rows(i int) (rows, queue uint64) {
	l.Helper()
	value := must.Return(l.client(i).GetNodeStatistics(l.Context()))(l).Value

	tables, _ := value.Tables.Get()
	for _, name := range []string{"object", "version", "block_ref"} {
		table, has := tables[name]
		if !has {
			l.Fatalf("node %d has no table %s: %v", i, name, slices.Sorted(maps.Keys(tables)))
		}
		rows += table.Items
	}

	blocks, _ := value.Blocks.Get()
	return rows, blocks.ResyncQueue
}

// awaitMerkleTrees waits until all rows are in the Merkle trees. A row that enters the tree late stays on a removed
// node until the next periodic sync, ten minutes later.
func (l fixture) awaitMerkleTrees() {
	l.Helper()
	l.each("the Merkle queues are empty", l.all(), func(i int) bool {
		tables, _ := must.Return(l.client(i).GetNodeStatistics(l.Context()))(l).
			Value.Tables.Get()
		for _, table := range tables {
			if table.Queued() > 0 {
				return false
			}
		}
		return true
	})
}

func (l fixture) onDisk(i int) int {
	l.Helper()
	return must.Return(l.blocks(i))(l)
}
