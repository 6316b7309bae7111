package observe

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// A fixedAPI repeats the replies in its Process, and counts the calls.
type fixedAPI struct {
	Process
	err   error
	calls *atomic.Int32
}

func (a *fixedAPI) count() error {
	a.calls.Add(1)
	return a.err
}

func (a *fixedAPI) GetNodeInfo(context.Context) (adminapi.Answer[adminapi.NodeInfo], error) {
	return adminapi.Answer[adminapi.NodeInfo]{Node: a.ID, Value: a.Info}, a.count()
}

func (a *fixedAPI) GetClusterStatus(context.Context) (adminapi.ClusterStatus, error) {
	return a.Status, a.count()
}

func (a *fixedAPI) GetClusterHealth(context.Context) (adminapi.ClusterHealth, error) {
	return a.Health, a.count()
}

func (a *fixedAPI) GetClusterLayout(context.Context) (adminapi.Layout, error) {
	return a.Layout, a.count()
}

func (a *fixedAPI) GetClusterLayoutHistory(context.Context) (adminapi.LayoutHistory, error) {
	return a.History, a.count()
}

// An idleCluster has the healthy nodes a, b and c.
type idleCluster struct {
	baseline Baseline
	nodes    Nodes
	apis     map[string]*fixedAPI
	calls    atomic.Int32
	now      time.Time
}

const fullCalls = 15

func newIdleCluster() *idleCluster {
	c := &idleCluster{apis: map[string]*fixedAPI{}, now: time.Now()}
	free := fact.Known(adminapi.Space{Available: 1 << 30, Total: 1 << 30})
	healthy := Process{
		Status:  adminapi.ClusterStatus{LayoutVersion: 1},
		Health:  adminapi.ClusterHealth{Status: adminapi.Healthy, KnownNodes: 3, ConnectedNodes: 3},
		Layout:  adminapi.Layout{Version: 1},
		History: adminapi.LayoutHistory{CurrentVersion: 1, MinAck: 1},
		Info:    adminapi.NodeInfo{Data: free, Metadata: free},
	}
	ids := []adminapi.NodeID{"a", "b", "c"}
	for _, id := range ids {
		healthy.Layout.Roles = append(healthy.Layout.Roles, adminapi.NodeRole{ID: id})
		healthy.Status.Nodes = append(healthy.Status.Nodes, adminapi.NodeStatus{ID: id, Up: true, Data: free, Metadata: free})
	}

	for _, id := range ids {
		node := runningNode(string(id), "pod", 0)
		node.Pod.Status.PodIP = "10.0.0.1"
		node.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		c.nodes = append(c.nodes, node)

		api := &fixedAPI{Process: healthy, calls: &c.calls}
		api.ID = id
		api.Status.Nodes = slices.Clone(healthy.Status.Nodes)
		c.apis[node.Name()] = api
	}
	return c
}

// observeAfter returns the responses after a pause, and the number of calls for them.
func (c *idleCluster) observeAfter(ctx context.Context, pause time.Duration) (Processes, int) {
	c.now = c.now.Add(pause)
	connect := func(_ context.Context, node Node) (API, error) { return c.apis[node.Name()], nil }
	processes := c.baseline.Observe(ctx, connect, c.nodes, c.now)
	return processes, int(c.calls.Swap(0))
}

func TestIdleClusterCostsOneCallPerNodeAndOneMore(t *testing.T) {
	g := gomega.NewWithT(t)
	c := newIdleCluster()
	first, calls := c.observeAfter(t.Context(), 0)
	g.Expect(calls).To(gomega.Equal(fullCalls))

	second, calls := c.observeAfter(t.Context(), time.Minute)
	g.Expect(calls).To(gomega.Equal(4))
	want, _ := first.Of("b").Get()
	want.IsUnchanged = true
	g.Expect(second.Of("b")).To(gomega.Equal(fact.Known(want)))

	c.apis["b"].Status.Nodes[1].Data = fact.Known(adminapi.Space{Total: 1 << 30})
	third, calls := c.observeAfter(t.Context(), time.Minute)
	g.Expect(calls).To(gomega.Equal(4))
	process, _ := third.Of("b").Get()
	g.Expect(process.FullDisk()).To(gomega.Equal("data"))

	_, calls = c.observeAfter(t.Context(), 10*time.Second)
	g.Expect(calls).To(gomega.Equal(fullCalls), "a busy cluster is queried in full")
}

func TestAnyChangeOfAnIdleClusterIsQueriedInFull(t *testing.T) {
	for name, change := range map[string]func(c *idleCluster){
		"one node loses a peer": func(c *idleCluster) { c.apis["c"].Status.Nodes[0].Up = false },
		"a peer has moved":      func(c *idleCluster) { c.apis["c"].Status.Nodes[0].Addr = fact.Known("10.0.0.9:3901") },
		"a new layout version":  func(c *idleCluster) { c.apis["c"].Status.LayoutVersion++ },
		"a node fails":          func(c *idleCluster) { c.apis["c"].err = errors.New("refused") },
		"a container restarts":  func(c *idleCluster) { c.nodes[2].Pod.Status.ContainerStatuses[0].RestartCount++ },
		"a Pod is replaced":     func(c *idleCluster) { c.nodes[2].Pod.UID = "other" },
		"a Pod is gone":         func(c *idleCluster) { c.nodes[2].Pod = nil },
		"a node is removed":     func(c *idleCluster) { c.nodes = c.nodes[:2] },
		"a node connects": func(c *idleCluster) {
			c.apis["c"].Status.Nodes = append(c.apis["c"].Status.Nodes, adminapi.NodeStatus{ID: "d", Up: true})
		},
		"a change is staged": func(c *idleCluster) {
			for _, api := range c.apis {
				api.Layout.Staged = make([]adminapi.RoleChange, 1)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newIdleCluster()
			c.observeAfter(t.Context(), 0)
			change(c)

			processes, _ := c.observeAfter(t.Context(), time.Minute)

			gomega.NewWithT(t).Expect(processes.Of("a")).To(gomega.Equal(fact.Known(fullReplyOf(c, "a"))))
		})
	}
}

func fullReplyOf(c *idleCluster, name string) Process {
	process := c.apis[name].Process
	process.PodUID = "pod"
	return process
}

func TestUnsettledClusterIsAlwaysQueriedInFull(t *testing.T) {
	for name, change := range map[string]func(api *fixedAPI){
		"degraded":                        func(api *fixedAPI) { api.Health.Status = adminapi.Degraded },
		"a peer returned between replies": func(api *fixedAPI) { api.Status.Nodes[0].Up = false },
		"a version is not acknowledged":   func(api *fixedAPI) { api.History.MinAck = 0 },
		"the layouts differ":              func(api *fixedAPI) { api.Layout.PartitionSize++ },
		"a reply is too large to keep":    func(api *fixedAPI) { api.Info.DBEngine = string(make([]byte, maxBaselineBytes)) },
		"an older version is active": func(api *fixedAPI) {
			api.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{"a": {}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newIdleCluster()
			change(c.apis["c"])
			c.observeAfter(t.Context(), 0)

			_, calls := c.observeAfter(t.Context(), time.Minute)

			gomega.NewWithT(t).Expect(calls).To(gomega.Equal(fullCalls))
		})
	}
}
