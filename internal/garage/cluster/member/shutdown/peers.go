package shutdown

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const (
	// probeTimeout is short, because the first request on a closed connection is never answered.
	probeTimeout = time.Second
	probeDelay   = 200 * time.Millisecond
	// reconnectDelay covers a peer's first attempt to reconnect, which it makes within a second. The Pod refuses that
	// attempt at once, but without the Pod it would take ten seconds.
	reconnectDelay = time.Second
)

// API is the part of a peer's Admin API that is needed. GetNodeInfo is forwarded to the stopping node.
type API interface {
	GetNodeInfo(ctx context.Context) (adminapi.Answer[adminapi.NodeInfo], error)
	GetClusterStatus(ctx context.Context) (adminapi.ClusterStatus, error)
}

// stop describes a stopping node and its peers. The zero value has no peers to wait for.
type stop struct {
	id adminapi.NodeID
	// peers are the other ready members.
	peers []API
	// managed are the IDs of all members that have a Pod.
	managed []adminapi.NodeID
	// unmanaged reports whether the spec has peers that the operator cannot instruct.
	unmanaged bool
}

// Peers makes the members of a cluster close their connections to a stopping one.
type Peers struct {
	Env step.Env
	Log logr.Logger

	// reading bounds the memory that is used when all Pods of a large cluster terminate together.
	reading sync.Mutex
}

// Disconnect returns when all peers of the Pod's node report it as down. If that cannot be confirmed, it returns when
// ctx ends, which leaves the peers time to notice by themselves.
func (p *Peers) Disconnect(ctx context.Context, pod *corev1.Pod) {
	ctx, lease := memlimit.OpenFor(ctx, pod.Namespace)
	defer lease.Release()
	log := p.Log.WithValues("pod", client.ObjectKeyFromObject(pod))

	s, err := p.read(ctx, pod)
	if err != nil {
		log.Error(err, "Cannot find the peers of a stopping Pod")
		<-ctx.Done()
		return
	}

	confirmed := s.disconnect(ctx)
	if !confirmed {
		log.Info("Cannot confirm that all peers have disconnected from a stopping Pod")
		<-ctx.Done()
		return
	}

	if len(s.peers) > 0 {
		log.Info("All peers have disconnected from a stopping Pod")
		_ = sleep.For(ctx, reconnectDelay)
	}
}

// read finds the Pod's node and its peers. It returns the zero value if there are no peers to wait for.
func (p *Peers) read(ctx context.Context, pod *corev1.Pod) (stop, error) {
	p.reading.Lock()
	defer p.reading.Unlock()

	cluster := &v1beta2.GarageCluster{}
	key := client.ObjectKey{Namespace: pod.Namespace, Name: pod.Labels[v1beta2.LabelCluster]}
	if err := p.Env.Client.Get(ctx, key, cluster); err != nil {
		return stop{}, client.IgnoreNotFound(err)
	}
	if cluster.MayTearDown() {
		return stop{}, nil
	}

	nodes, err := observe.Read(ctx, p.Env.Client, p.Env.Backing, cluster)
	if err != nil {
		return stop{}, err
	}

	// The Pod itself may be gone already, after a forced deletion.
	at := slices.IndexFunc(nodes, func(n observe.Node) bool {
		return n.Name() == pod.Labels[v1beta2.LabelNode] || (n.Pod != nil && n.Pod.UID == pod.UID)
	})
	if at < 0 || observe.RecordedID(nodes[at].GarageNode) == "" {
		return stop{}, nil // the node has left the cluster, or never joined it
	}

	s := stop{
		id:        observe.RecordedID(nodes[at].GarageNode),
		unmanaged: cluster.IsFederated() || cluster.IsEdge() || slices.ContainsFunc(nodes, observe.Node.External),
	}
	others := slices.Delete(nodes, at, at+1)
	err = s.addPeers(ctx, p.Env.Admin, others)
	return s, err
}

func (s *stop) addPeers(ctx context.Context, admin observe.Admin, others observe.Nodes) error {
	for _, node := range others {
		if node.Pod != nil {
			s.managed = append(s.managed, observe.RecordedID(node.GarageNode))
		}
		if !node.Ready() {
			continue
		}

		var api *adminapi.Client
		err := admin.RememberToken(ctx, node.Pod)
		if err == nil {
			api, err = admin.Client(ctx, node)
		}
		if err != nil {
			return fmt.Errorf("connecting to %s: %w", node.Name(), err)
		}
		s.peers = append(s.peers, adminapi.Through(api, s.id))
	}
	return nil
}

// disconnect probes each peer until it reports the node as down, or ctx ends. It reports whether every peer has closed
// its connection to the node.
func (s stop) disconnect(ctx context.Context) bool {
	confirmed := observe.Concurrently(s.peers, func(peer API) bool {
		for ctx.Err() == nil {
			if up, known := s.probe(ctx, peer); known && !slices.Contains(up, s.id) {
				// Other GarageClusters can connect to this one, such as edge gateways.
				return lists.All(up, func(id adminapi.NodeID) bool { return slices.Contains(s.managed, id) })
			}
			_ = sleep.For(ctx, probeDelay)
		}
		return false
	})
	return !s.unmanaged && !slices.Contains(confirmed, false)
}

// probe makes the peer write to the node. If the node does not answer, it returns the nodes that the peer sees as up.
func (s stop) probe(ctx context.Context, peer API) (up []adminapi.NodeID, known bool) {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	if _, err := peer.GetNodeInfo(limited); err == nil {
		return nil, false // the kubelet has not sent SIGTERM yet
	}

	status, err := peer.GetClusterStatus(ctx)
	for _, node := range status.Nodes {
		if node.Up {
			up = append(up, node.ID)
		}
	}
	return up, err == nil
}
