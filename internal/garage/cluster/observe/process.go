package observe

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// A Process is what one node's Garage says, asked at the Pod's own address.
type Process struct {
	// ID is who it says it is.
	ID adminapi.NodeID
	// PodUID and Restarts are the life of the process that was asked, as the Pod showed it before.
	PodUID   types.UID
	Restarts int32
	// Started is when that life began; zero where the Pod does not say.
	Started time.Time
	Info    adminapi.NodeInfo
	Status  adminapi.ClusterStatus
	Health  adminapi.ClusterHealth
	Layout  adminapi.Layout
	History adminapi.LayoutHistory
}

// Processes are what the nodes say, by the GarageNode's name. One that is not there was not asked.
type Processes map[string]fact.Fact[Process]

// Of is what that node says.
func (p Processes) Of(name string) fact.Fact[Process] {
	said, asked := p[name]
	if !asked {
		return fact.Unknown[Process]("not asked")
	}
	return said
}

// Own is what the node's process says if it is who is recorded: of another one nothing counts for the node.
func (p Processes) Own(node Node) fact.Fact[Process] {
	said := p.Of(node.Name())
	if process, known := said.Get(); known && process.ID != Recorded(node.GarageNode) {
		return fact.Unknown[Process]("its process is not who is recorded")
	}
	return said
}

// Still are what those say of which the nodes, read again, show the same life as when they were asked: an answer may take long.
func (p Processes) Still(nodes Nodes) Processes {
	found := Processes{}
	for name, said := range p {
		node, _ := nodes.Get(name)
		if process, known := said.Get(); known && (node.Pod == nil || node.Pod.UID != process.PodUID || node.Restarts() != process.Restarts) {
			said = fact.Unknown[Process]("what was asked does not run any more")
		}
		found[name] = said
	}
	return found
}

// AwayTooLong is from when on a node that is away is told of, in seconds (garage-operator API, 10 Conditions and reasons).
const AwayTooLong = 600

// Away says that some member has not heard of the node for as long as that, and that none has since.
func (p Processes) Away(id adminapi.NodeID, now time.Time) bool {
	away := false
	for _, said := range p {
		process, known := said.Get()
		if !known {
			continue
		}
		switch misses, known := process.Misses(id, now).Get(); {
		case known && !misses:
			return false
		case known:
			away = true
		}
	}
	return away
}

// Misses says whether the member has not heard of the node for as long as that. It forgets with its process when it did: one that has never heard of
// the node says so only when it has run that long itself.
func (p Process) Misses(id adminapi.NodeID, now time.Time) fact.Fact[bool] {
	for _, seen := range p.Status.Nodes {
		ago, known := seen.LastSeenSecondsAgo.Get()
		runs := now.Sub(p.Started)
		switch {
		case seen.ID != id:
		case seen.Up:
			return fact.Known(false)
		case known:
			return fact.Known(ago >= AwayTooLong)
		case p.Started.IsZero() || runs < AwayTooLong*time.Second:
			return fact.Unknown[bool]("it has not heard of the node since it started")
		default:
			return fact.Known(true)
		}
	}
	return fact.Unknown[bool]("it does not know the node")
}

// API is what a member is asked over. *adminapi.Client is one.
type API interface {
	GetNodeInfo(ctx context.Context) (adminapi.Answer[adminapi.NodeInfo], error)
	GetClusterStatus(ctx context.Context) (adminapi.ClusterStatus, error)
	GetClusterHealth(ctx context.Context) (adminapi.ClusterHealth, error)
	GetClusterLayout(ctx context.Context) (adminapi.Layout, error)
	GetClusterLayoutHistory(ctx context.Context) (adminapi.LayoutHistory, error)
}

// Ask makes the API of the process in the node's Pod, which has an address.
type Ask func(ctx context.Context, node Node) (API, error)

// AdminURL is the address of the node's own Admin API, empty while its Pod has none.
func (n Node) AdminURL(port int32) string {
	if n.Address() == "" {
		return ""
	}
	return "http://" + net.JoinHostPort(n.Address(), strconv.Itoa(int(port)))
}

// patience is how long a node may take to say who it is. A step looks three times, and has a minute for all of it: a process that takes
// connections and does not answer must not use that up, since a new Pod may be what it waits for.
const patience = 15 * time.Second

// Observe asks every node that has a Pod, all at the same time. External nodes have no Admin API that could be asked. One that has not
// said who it is after 15 seconds is silent.
func Observe(ctx context.Context, ask Ask, nodes Nodes) Processes {
	var (
		wait  sync.WaitGroup
		mu    sync.Mutex
		found = Processes{}
	)
	for _, node := range nodes {
		if node.External() {
			continue
		}
		wait.Go(func() {
			said := observe(ctx, ask, node)
			mu.Lock()
			defer mu.Unlock()
			found[node.Name()] = said
		})
	}
	wait.Wait()
	return found
}

func observe(ctx context.Context, ask Ask, node Node) fact.Fact[Process] {
	switch {
	case node.Pod == nil:
		return fact.Unknown[Process](fmt.Sprintf("Pod %s does not exist", render.PodName(node.Name())))
	case node.Address() == "":
		return fact.Unknown[Process](msgfmt.Because(fmt.Sprintf("Pod %s has no address", node.Pod.Name), pods.Trouble(node.Pod)))
	}
	api, err := ask(ctx, node)
	if err != nil {
		return fact.Unknown[Process](err.Error())
	}
	said := Process{PodUID: node.Pod.UID, Restarts: node.Restarts(), Started: node.started()}
	// Who it is comes first: another process may be behind the address by now, and then nothing else it says matters.
	within, stop := context.WithTimeout(ctx, patience)
	defer stop()
	info, err := api.GetNodeInfo(within)
	if err == nil {
		said.ID, said.Info = info.Node, info.Value
		said.Status, err = api.GetClusterStatus(ctx)
	}
	if err == nil {
		said.Health, err = api.GetClusterHealth(ctx)
	}
	if err == nil {
		said.Layout, err = api.GetClusterLayout(ctx)
	}
	if err == nil {
		said.History, err = api.GetClusterLayoutHistory(ctx)
	}
	if err != nil {
		return fact.Unknown[Process](err.Error())
	}
	return fact.Known(said)
}
