package observe

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Process contains the Admin API responses of one Garage process, queried at its Pod's IP address.
type Process struct {
	// ID is the node ID that the process reported.
	ID adminapi.NodeID
	// PodUID and Restarts identify the process. They were read from the Pod before the query.
	PodUID   types.UID
	Restarts int32
	// Started is the start time of the container, or zero if unknown.
	Started time.Time
	// Uptime is the wall-clock time from Started until the query, or zero if unknown.
	Uptime  time.Duration
	Info    adminapi.NodeInfo
	Status  adminapi.ClusterStatus
	Health  adminapi.ClusterHealth
	Layout  adminapi.Layout
	History adminapi.LayoutHistory
	// IsUnchanged is true if a Baseline has confirmed that the cluster is idle, and as healthy as before.
	IsUnchanged bool
}

// Processes contains the responses of the queried nodes, by GarageNode name.
type Processes map[string]fact.Fact[Process]

// Of returns the response from the named node's Pod, whichever node ID it reported.
func (p Processes) Of(name string) fact.Fact[Process] {
	response, asked := p[name]
	if !asked {
		return fact.Unknown[Process]("the node was not queried")
	}
	return response
}

const idMismatch = "the reported node ID does not match status.nodeId"

// Verified returns the node's response, or unknown if the reported node ID differs from the recorded one.
func (p Processes) Verified(node Node) fact.Fact[Process] {
	response := p.Of(node.Name())
	if process, known := response.Get(); known && process.ID != RecordedID(node.GarageNode) {
		return fact.Unknown[Process](idMismatch)
	}
	return response
}

// StillRunning returns a copy in which a response is unknown if nodes shows that its process has since been restarted
// or replaced.
func (p Processes) StillRunning(nodes Nodes) Processes {
	found := Processes{}
	for name, response := range p {
		node, _ := nodes.Get(name)
		process, known := response.Get()
		runsInPod := name != EndpointName && !node.Relayed
		if known && runsInPod && !node.runs(process) {
			response = fact.Unknown[Process]("the Garage process restarted during the query")
		}
		found[name] = response
	}
	return found
}

// runs reports whether the process is the current one in the node's Pod.
func (n Node) runs(process Process) bool {
	return n.Pod != nil && n.Pod.UID == process.PodUID && n.Restarts() == process.Restarts
}

// UnreachableSeconds is how long a node must be down before it is reported as unreachable.
const UnreachableSeconds = 600

// Unreachable reports whether at least one member has not seen the node for UnreachableSeconds, and no member has seen
// it more recently.
func (p Processes) Unreachable(id adminapi.NodeID, now time.Time) bool {
	unreachable := false
	for _, response := range p {
		process, known := response.Get()
		if !known {
			continue
		}
		lostContact, known := process.LostContact(id, now).Get()
		if !known {
			continue
		}
		if !lostContact {
			return false
		}
		unreachable = true
	}
	return unreachable
}

// LostContact reports whether this member has not seen the node for UnreachableSeconds. Garage forgets last-seen times
// on restart, so the result for a node it has never seen is unknown until the process has run that long.
func (p Process) LostContact(id adminapi.NodeID, now time.Time) fact.Fact[bool] {
	seen := p.Status.Find(id)
	if seen == nil {
		return fact.Unknown[bool]("the member does not know the node")
	}

	ago, known := seen.LastSeenSecondsAgo.Get()
	switch {
	case seen.Up:
		return fact.Known(false)
	case known:
		return fact.Known(ago >= UnreachableSeconds)
	case p.Started.IsZero() || now.Sub(p.Started) < UnreachableSeconds*time.Second:
		return fact.Unknown[bool]("the member has not seen the node since its own restart")
	default:
		return fact.Known(true)
	}
}

// API is the part of the Admin API that Observe uses. *adminapi.Client implements it.
type API interface {
	GetNodeInfo(ctx context.Context) (adminapi.Answer[adminapi.NodeInfo], error)
	GetClusterStatus(ctx context.Context) (adminapi.ClusterStatus, error)
	GetClusterHealth(ctx context.Context) (adminapi.ClusterHealth, error)
	GetClusterLayout(ctx context.Context) (adminapi.Layout, error)
	GetClusterLayoutHistory(ctx context.Context) (adminapi.LayoutHistory, error)
}

// ConnectFunc returns the Admin API of a node whose Pod has an IP address.
type ConnectFunc func(ctx context.Context, node Node) (API, error)

// AdminURL returns the base URL of the node's Admin API, or "" if its Pod has no IP address.
func (n Node) AdminURL(port int32) string {
	if n.Address() == "" {
		return ""
	}
	podPort := n.Port(render.PortAdmin, port)
	return "http://" + net.JoinHostPort(n.Address(), strconv.Itoa(int(podPort)))
}

// Port returns the number of the Pod's named port, or fallback if it has none. The number differs from the spec while
// a port change rolls out.
func (n Node) Port(name string, fallback int32) int32 {
	for _, container := range n.Pod.Spec.Containers {
		for _, port := range container.Ports {
			if container.Name == render.ContainerGarage && port.Name == name {
				return port.ContainerPort
			}
		}
	}
	return fallback
}

// Incarnation identifies one run of the process. It changes when the container restarts or the Pod is replaced.
func (p Process) Incarnation() string { return fmt.Sprintf("%s/%d", p.PodUID, p.Restarts) }

// Incarnations identifies the set of responding processes. It changes when one restarts or stops responding.
func (p Processes) Incarnations() string {
	var all []string
	for name, response := range p {
		if process, known := response.Get(); known {
			all = append(all, name+" "+process.Incarnation())
		}
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

// SeesUp reports whether this member considers the given node to be up.
func (p Process) SeesUp(id adminapi.NodeID) bool {
	return p.Status.IsUp(id)
}

// SeenByPeer reports whether any other responding member considers the node to be up.
func (p Processes) SeenByPeer(node Node) bool {
	for name, response := range p {
		if process, known := response.Get(); known && name != node.Name() && process.SeesUp(RecordedID(node.GarageNode)) {
			return true
		}
	}
	return false
}

// RolesUp returns the number of nodes with a role that the process is connected to.
func (p Process) RolesUp() int {
	return lists.Count(p.Layout.Roles, func(role adminapi.NodeRole) bool { return p.SeesUp(role.ID) })
}
