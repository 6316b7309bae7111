package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var now = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)) }

func name(i int) string { return fmt.Sprintf("g-storage-%d", i) }

// healthyReport returns a report of three healthy nodes at layout version 2.
func healthyReport() Report {
	r := Report{
		Cluster:   &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "g", Generation: 3}},
		Nodes:     &observe.Nodes{},
		Processes: observe.Processes{},
		Layout:    &layout.Plan{Version: 2, Settled: true},
		Compared:  true,
		Rollout:   &rollout.Plan{},
	}

	r.Identity.Current = map[string]bool{}
	r.Identity.Conflicts = map[string]string{}

	reported := observe.Process{
		Info: adminapi.NodeInfo{GarageVersion: "v2.4.1", Data: fact.Known(adminapi.Space{Available: 75, Total: 100})},
		Health: adminapi.ClusterHealth{
			Status: adminapi.Healthy, KnownNodes: 3, ConnectedNodes: 3, StorageNodes: 3, StorageNodesUp: 3,
			Partitions: 256, PartitionsQuorum: 256, PartitionsAllOK: 256,
		},
		Layout: adminapi.Layout{Version: 2},
		History: adminapi.LayoutHistory{
			CurrentVersion: 2, MinAck: 2, Versions: []adminapi.LayoutVersion{
				{Version: 2, Status: adminapi.Current, StorageNodes: 3}, {Version: 1, Status: adminapi.Historical, StorageNodes: 2},
			},
		},
	}

	for i := range 3 {
		reported.Layout.Roles = append(reported.Layout.Roles, adminapi.NodeRole{
			ID: id(i), Role: adminapi.Role{Zone: "z", Tags: []string{"t"}}, StoredPartitions: fact.Known[uint64](256),
		})
	}

	for i := range 3 {
		slot := map[string]string{v1beta2.LabelAutoNodeSlot: strconv.Itoa(i)}
		node := &v1beta1.GarageNode{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name(i), Generation: 1, Labels: slot},
			Status:     v1beta1.GarageNodeStatus{NodeID: string(id(i))},
		}
		node.Spec.ClusterRef.Name = "g"
		*r.Nodes = append(*r.Nodes, observe.Node{GarageNode: node})
		r.Wanted = append(r.Wanted, name(i))
		r.Identity.Current[name(i)] = true
		own := reported
		own.ID = id(i)
		own.Status = adminapi.ClusterStatus{LayoutVersion: 2}
		for j := range 3 {
			own.Status.Nodes = append(own.Status.Nodes, adminapi.NodeStatus{
				ID: id(j), Up: true, Addr: fact.Known(fmt.Sprintf("10.0.0.%d:3901", j)),
			})
		}
		r.Processes[name(i)] = fact.Known(own)
	}
	return r
}

func editProcess(r Report, i int, do func(*observe.Process)) {
	process, _ := r.Processes.Of(name(i)).Get()
	process.Status.Nodes = append([]adminapi.NodeStatus{}, process.Status.Nodes...)
	do(&process)
	r.Processes[name(i)] = fact.Known(process)
}

// join adds a node that is not yet connected to the others.
func join(r *Report) {
	const i = 3
	node := &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Name: name(i), Generation: 1}, Status: v1beta1.GarageNodeStatus{NodeID: string(id(i))},
	}
	*r.Nodes = append(*r.Nodes, observe.Node{GarageNode: node})
	r.Wanted = append(r.Wanted, name(i))
	r.Identity.Current[name(i)] = true
	r.Processes[name(i)] = fact.Known(observe.Process{
		ID: id(i), Status: adminapi.ClusterStatus{Nodes: []adminapi.NodeStatus{{ID: id(i), Up: true}}},
		Health: adminapi.ClusterHealth{Status: adminapi.OutOfService, KnownNodes: 1, ConnectedNodes: 1, Partitions: 256},
	})
}

// setImages sets the image of a node's Pod and that of its StatefulSet.
func setImages(r *Report, i int, has, asks string) {
	spec := func(image string) corev1.PodSpec {
		return corev1.PodSpec{
			Containers: []corev1.Container{{Name: "first", Image: "proxy:1"}, {Name: render.ContainerGarage, Image: image}},
		}
	}
	(*r.Nodes)[i].Pod = &corev1.Pod{Spec: spec(has)}
	(*r.Nodes)[i].Workload = statefulset.Workload{
		Set: &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: spec(asks)}}},
	}
}

func makeUnreachable(r Report, i int) {
	r.Processes[name(i)] = fact.Unknown[observe.Process]("no answer")
}

func (r Report) all() (v1beta2.GarageClusterStatus, map[string]v1beta1.GarageNodeStatus) {
	nodes := map[string]v1beta1.GarageNodeStatus{}
	for _, node := range r.nodes() {
		nodes[node.Name()] = r.Node(node, now)
	}
	return r.Build(nodes, now), nodes
}

func formatCondition(list []metav1.Condition, kind string) string {
	c := meta.FindStatusCondition(list, kind)
	if c == nil {
		return "none"
	}
	return fmt.Sprintf("%s %s: %s", c.Status, c.Reason, c.Message)
}

func TestConditions(t *testing.T) {
	const (
		ready    = v1beta2.ConditionReady
		topology = v1beta2.ConditionStorageTopologyReady
		risk     = v1beta2.ConditionQuorumAtRisk
		peer     = v1beta2.ConditionPeerUnreachable
		rolled   = v1beta2.ConditionStorageRolloutReady
		first    = "g-storage-0's Ready"
		// diagnosis selects status.layoutDiagnosis instead of a condition.
		diagnosis = "the diagnosis of the layout"
		theirs    = "The layout has staged changes that the operator did not make. Staged: "
		revert    = ". Revert all staged changes (can discard the staged layout changes of g): " +
			"kubectl annotate garagecluster g -n ns --overwrite garage.rajsingh.info/revert-layout=true"
	)

	listed := func(n int) string {
		var entries []string
		for i := range n {
			entries = append(entries, fmt.Sprintf("node %016x with 1000000000000 bytes in zone z", i))
		}
		return strings.Join(entries, ", ")
	}

	for label, c := range map[string]struct {
		change func(*Report)
		want   map[string]string
	}{
		"healthy": {
			change: func(*Report) {},
			want: map[string]string{
				ready:    "True ClusterReady: All 3 nodes are connected and have their roles.",
				topology: "True Converged: Layout version 2 includes every node.",
				rolled:   "True Converged: All nodes run the current spec.",
				risk:     "False AllPartitionsQuorate: All partitions have write quorum.",
				peer:     "False AllReachable: No node has been unreachable for ten minutes.",
				first:    "True NodeReady: The node is connected and has its layout role.",
			},
		},
		"only the owner tags wait for blocks": {
			change: func(r *Report) {
				r.Layout.Wanted = true
				r.Layout.OnlyOwnerTags = true
				r.Layout.Gates = []wait.Wait{{Gate: layout.GateBlocks, Cause: "g-storage-0 has just started"}}
			},
			want: map[string]string{ready: "True ClusterReady: All 3 nodes are connected and have their roles."},
		},
		"rollout not evaluated": {
			change: func(r *Report) { r.Rollout = nil },
			want: map[string]string{
				ready:  "False StorageRolloutNotReady: The operator could not compare the Pods with the spec.",
				rolled: "False Initializing: The operator could not compare the Pods with the spec.",
			},
		},
		"rollout condition carried over": {
			change: func(r *Report) {
				r.Rollout = nil
				r.Cluster.Status.Conditions = []metav1.Condition{
					{Type: rolled, Status: metav1.ConditionTrue, Reason: v1beta2.ReasonConverged, Message: "as before"},
				}
			},
			want: map[string]string{rolled: "True Converged: as before"},
		},
		"rollout condition from an older generation": {
			change: func(r *Report) {
				r.Rollout = nil
				r.Cluster.Generation = 2

				r.Cluster.Status.Conditions = []metav1.Condition{
					{
						Type: rolled, Status: metav1.ConditionTrue, Reason: v1beta2.ReasonConverged,
						Message: "as before", ObservedGeneration: 1,
					},
				}
			},
			want: map[string]string{
				ready:  "False StorageRolloutNotReady: The Pods have not been compared with the current spec yet.",
				rolled: "True Converged: as before",
			},
		},
		"no node has a role yet": {
			change: func(r *Report) {
				r.Layout = nil
				makeUnreachable(*r, 0)
				makeUnreachable(*r, 1)
				makeUnreachable(*r, 2)
			},
			want: map[string]string{rolled: "False Initializing: Waiting for all nodes to become ready."},
		},
		"member unreachable": {
			change: func(r *Report) {
				makeUnreachable(*r, 0)
				makeUnreachable(*r, 1)
				makeUnreachable(*r, 2)
				r.nodes()[0].GarageNode.Status.EverInLayout = new(true)
			},
			want: map[string]string{rolled: "False Initializing: Waiting for all nodes to become ready."},
		},
		"nodes that never joined are ignored": {
			change: func(r *Report) {
				makeUnreachable(*r, 0)
				makeUnreachable(*r, 1)
				makeUnreachable(*r, 2)
			},
			want: map[string]string{rolled: "True Converged: All nodes run the current spec."},
		},
		"stale health is ignored when no node responds": {
			change: func(r *Report) {
				r.Cluster.Status.Health = &v1beta2.ClusterHealth{Partitions: new(int32(256)), PartitionsQuorum: new(int32(256))}
				makeUnreachable(*r, 0)
				makeUnreachable(*r, 1)
				makeUnreachable(*r, 2)
			},
			want: map[string]string{risk: "Unknown PartitionsBelowQuorum: Quorum is unknown: no node is responding."},
		},
		"wanted node is missing": {
			change: func(r *Report) { r.Wanted = append(r.Wanted, "g-storage-3") },
			want:   map[string]string{rolled: "False Initializing: Waiting for all nodes to become ready."},
		},
		"rollout blocked": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{Behind: []string{"g-storage-0", "g-storage-1"}, Next: "g-storage-0", Gates: []wait.Wait{
					{Gate: layout.GateSettled, Cause: "a change of the layout comes first"},
					{Gate: health.GateHealthy, Cause: "g-storage-2 did not report its status: no answer"}}}
			},
			want: map[string]string{
				ready: "False StorageRolloutNotReady: Waiting to replace 2 of 3 nodes, g-storage-0 first: a " +
					"change of the layout comes first",
				rolled: "False Waiting: Waiting to replace 2 of 3 nodes, g-storage-0 first: a " +
					"change of the layout comes first",
			},
		},
		"replacing a Pod": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Behind: []string{"g-storage-0"}, Journal: &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"},
					Action: &rollout.Action{},
				}
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (3 of 3, each must catch up and stay healthy for 3s)",
			},
		},
		"image change": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Behind:  []string{"g-storage-0", "g-storage-1", "g-storage-2"},
					Journal: &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"},
				}
				setImages(r, 0, "garage:2", "garage:3")
				setImages(r, 1, "garage:2", "garage:2")
				(*r.Nodes)[2].Pod = nil
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (1 of 3, each must catch up and stay " +
					"healthy for 3s), from garage:2 to garage:3",
			},
		},
		"image change visible on the remaining nodes": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Behind: []string{"g-storage-1"}, Journal: &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"},
				}
				setImages(r, 0, "garage:3", "garage:3")
				setImages(r, 1, "garage:2", "garage:2")
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (2 of 3, each must catch up and stay " +
					"healthy for 3s), from garage:2 to garage:3",
			},
		},
		"config change with a per-node image": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Behind: []string{"g-storage-1"}, Journal: &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"},
				}
				setImages(r, 0, "garage:3", "garage:3")
				setImages(r, 1, "garage:3", "garage:3")
				setImages(r, 2, "garage:2", "garage:2")
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (2 of 3, each must catch up and stay healthy for 3s)",
			},
		},
		"no shared layout and a missing PVC": {
			change: func(r *Report) {
				r.Layout.Version = 0
				r.Expansion.Stuck = []string{"g-storage-1: PVC x is not there"}
			},
			want: map[string]string{diagnosis: "The nodes do not share a layout version yet."},
		},
		"a new Pod does not come up": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Journal:    &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"},
					WaitingFor: rollout.GateRestarted.Closed("its new Pod is not ready: container garage, ImagePullBackOff"),
				}
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (3 of 3, each must catch up and stay " +
					"healthy for 3s). The rollout waits for this node: its new Pod is not ready: container garage, " +
					"ImagePullBackOff",
			},
		},
		"restarted node is catching up": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Journal: &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"}, CatchingUp: true,
					WaitingFor: rollout.GateRestarted.Closed("g-storage-1 is syncing table key"),
				}
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (3 of 3, each must catch up and stay " +
					"healthy for 3s). The rollout waits for this node: it is up, but may lack recent writes; " +
					"g-storage-1 is syncing table key",
			},
		},
		"an overdue restart shows its remedies": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Journal:    &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"},
					WaitingFor: rollout.GateRestarted.Closed("it is not ready").With(wait.EditSpec("Fix or revert the spec")),
				}
				r.store(now.Add(-time.Hour))
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (3 of 3, each must catch up and stay " +
					"healthy for 3s). The rollout waits for this node: it is not ready. " +
					"Fix or revert the spec: kubectl edit garagecluster g -n ns",
			},
		},
		"replacement blocked by a gate": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{
					Journal: &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"},
					Gates:   []wait.Wait{{Gate: rollout.GatePVCs, Cause: "claim c is being deleted"}},
				}
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (3 of 3, each must catch up and stay healthy for 3s). " +
					"The rollout waits: claim c is being deleted",
			},
		},
		"replacement not blocked": {
			change: func(r *Report) {
				r.Rollout = &rollout.Plan{Journal: &v1beta2.StorageRollout{GarageNodeName: "g-storage-0"}}
			},
			want: map[string]string{
				rolled: "False RollingOut: g-storage-0 is restarting (3 of 3, each must catch up and stay healthy for 3s)",
			},
		},
		"warning keeps Ready true": {
			change: func(r *Report) { r.Warnings = []string{"Secret mine has changed"} },
			want: map[string]string{
				ready: "True ClusterReady: All 3 nodes are connected and have their roles. Secret mine has changed",
			},
		},
		"stranded PVCs keep Ready true": {
			change: func(r *Report) { r.Stranded = []string{"data-g-storage-3-0", "metadata-g-storage-3-0"} },
			want: map[string]string{
				ready: "True ClusterReady: All 3 nodes are connected and have their roles. Unused PVCs of " +
					"undrained nodes may hold the only replica of some data: data-g-storage-3-0, metadata-g-storage-3-0. " +
					"To recover it, restore the previous spec.storage.replicas while the other nodes still have their " +
					"original volumes.",
			},
		},
		"a suspected loss keeps Ready true": {
			change: func(r *Report) {
				r.Recovery = &lostnode.Plan{Findings: []lostnode.Finding{{Wait: wait.Wait{
					Operation: wait.Operation{Name: lostnode.Operation}, Cause: "Advice.",
					Gate: wait.Gate{Name: "Data", Reason: "DataVolumeLost"},
				}}}}
			},
			want: map[string]string{ready: "True ClusterReady: All 3 nodes are connected and have their roles. Advice."},
		},
		"stuck expansion keeps Ready true": {
			change: func(r *Report) { r.Expansion.Stuck = []string{"g-storage-1: PVC x does not grow"} },
			want: map[string]string{
				ready:     "True ClusterReady: All 3 nodes are connected and have their roles. g-storage-1: PVC x does not grow",
				topology:  "True Converged: Layout version 2 includes every node.",
				diagnosis: "Volumes are smaller than requested: g-storage-1: PVC x does not grow",
			},
		},
		"PVCs expanding": {
			change: func(r *Report) { r.Expansion.Growing = []string{"g-storage-1: PVC x grows"} },
			want: map[string]string{
				topology: "False WaitingForLayoutSync: Waiting for volume expansion before increasing layout " +
					"capacity: g-storage-1: PVC x grows",
				diagnosis: "Volumes are smaller than requested: g-storage-1: PVC x grows",
			},
		},
		"a failure comes first": {
			change: func(r *Report) {
				r.Failures = wait.Closed(step.GateSpec.Closed("Secret mine does not exist"))
				makeUnreachable(*r, 0)
			},
			want: map[string]string{ready: "False ReconcileFailed: Secret mine does not exist"},
		},
		"node unreachable": {
			change: func(r *Report) {
				makeUnreachable(*r, 0)
				delete(r.Identity.Current, name(0))
				for i := 1; i < 3; i++ {
					editProcess(*r, i, func(p *observe.Process) { p.Status.Nodes[0].Up = false })
				}
			},
			want: map[string]string{
				ready: "False NotAllReplicasReady: 2 of 3 nodes are ready. " +
					"Not ready: g-storage-0 (see kubectl describe garagenode g-storage-0 -n ns).",
				first: "False NodeDisconnected: The node is not responding or is disconnected from its peers: no answer",
			},
		},
		"joining node has no peers yet": {
			change: func(r *Report) { join(r) },
			want: map[string]string{
				ready: "False NotAllReplicasReady: 3 of 4 nodes are ready. " +
					"Not ready: g-storage-3 (see kubectl describe garagenode g-storage-3 -n ns).",
				risk:  "False AllPartitionsQuorate: All partitions have write quorum.",
				first: "True NodeReady: The node is connected and has its layout role.",
			},
		},
		"node unreachable before its peers notice": {
			change: func(r *Report) {
				makeUnreachable(*r, 0)
				delete(r.Identity.Current, name(0))
			},
			want: map[string]string{
				ready: "False NotAllReplicasReady: 2 of 3 nodes are ready. " +
					"Not ready: g-storage-0 (see kubectl describe garagenode g-storage-0 -n ns).",
				first: "False NodeDisconnected: The current Pod has not reported its node ID: no answer",
			},
		},
		"a node has another disk": {
			change: func(r *Report) { r.Identity.Conflicts[name(0)] = "its disk is another one" },
			want:   map[string]string{first: "False ReconcileFailed: its disk is another one"},
		},
		"node never responded": {
			change: func(r *Report) {
				makeUnreachable(*r, 0)
				(*r.Nodes)[0].GarageNode.Status.NodeID = ""
			},
			want: map[string]string{first: "False NodeDisconnected: The node has not reported its node ID: no answer"},
		},
		"a node has no role": {
			change: func(r *Report) {
				for i := range 3 {
					editProcess(*r, i, func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[1:] })
				}
			},
			want: map[string]string{first: "False NotInLayout: The node has no layout role yet."},
		},
		"a node has lost its role": {
			change: func(r *Report) {
				for i := range 3 {
					editProcess(*r, i, func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[1:] })
				}
				(*r.Nodes)[0].GarageNode.Status.RoleVersion = 1
			},
			want: map[string]string{first: "False NotInLayout: The node no longer has a layout role."},
		},
		"draining node without a role": {
			change: func(r *Report) {
				for i := range 3 {
					editProcess(*r, i, func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[1:] })
				}
				r.Drain = &Drain{
					Source: name(0), Plan: drain.Plan{
						Phase: drain.PhaseMovingMetadata, Journal: &drain.Journal{Name: name(0), ID: id(0)},
					},
				}
			},
			want: map[string]string{
				first: "False NotInLayout: The node is draining and no longer has a layout role.",
			},
		},
		"scale-up": {
			change: func(r *Report) {
				r.Wanted = append(r.Wanted, name(3), name(4))
				r.Workload = workload.Plan{Add: []string{name(3)}, Later: []string{name(4)}}
			},
			want: map[string]string{
				ready:    "False NotAllReplicasReady: 3 of 5 nodes are ready.",
				topology: "False AddingMembers: Adding nodes: g-storage-3, g-storage-4",
			},
		},
		"surplus node": {
			change: func(r *Report) {
				r.Wanted = r.Wanted[:2]
				r.Workload.Surplus = []string{name(2)}
			},
			want: map[string]string{
				ready:    "False StorageTopologyNotReady: g-storage-2 will be removed by the scale-down.",
				topology: "False DrainingMember: g-storage-2 will be removed by the scale-down.",
			},
		},
		"layout change blocked": {
			change: func(r *Report) {
				r.Layout.Wanted = true
				r.Layout.Gates = []wait.Wait{
					{Gate: layout.GateConnected, Cause: "g-storage-1 is not connected to g-storage-2"},
				}
			},
			want: map[string]string{
				topology: "False WaitingForLayoutSync: A layout change is blocked: g-storage-1 is not connected to g-storage-2",
			},
		},
		"Garage refuses the layout": {
			change: func(r *Report) {
				r.Layout.Wanted = true
				r.Layout.Refused = "too few zones"
			},
			want: map[string]string{topology: "False WaitingForLayoutSync: Garage rejected the layout change: too few zones"},
		},
		"foreign staging": {
			change: func(r *Report) {
				r.Layout.Gates = []wait.Wait{{Gate: layout.GateStaging}}
				r.Layout.Foreign = []string{"node 01 without a role"}
			},
			want: map[string]string{
				topology: "False WaitingForLayoutSync: " + theirs + "node 01 without a role" + revert,
			},
		},
		"foreign staging exceeds the message limit": {
			change: func(r *Report) {
				r.Layout.Gates = []wait.Wait{{Gate: layout.GateStaging}}
				r.Layout.Foreign = strings.Split(listed(256), ", ")
			},
			want: map[string]string{
				topology: "False WaitingForLayoutSync: " + theirs + listed(5) + " and 251 more; see status.layoutDiagnosis" +
					revert,
				diagnosis: theirs + listed(61) + " and 195 more" + revert,
			},
		},
		"change that waits only for answers": {
			change: func(r *Report) {
				r.Cluster.Status.LayoutVersion = new(int64(2))
				r.Processes = nil
				r.Layout.Wanted = true
				r.Layout.Gates = []wait.Wait{layout.GateAnswers.Closed("no node responds")}
			},
			want: map[string]string{diagnosis: "A layout change is blocked: no node responds"},
		},
		"layout syncing": {
			change: func(r *Report) {
				editProcess(*r, 2, func(p *observe.Process) {
					p.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{id(0): {Sync: 1}}
				})
			},
			want: map[string]string{topology: "False WaitingForLayoutSync: Layout version 2 is still syncing."},
		},
		"one member does not see every storage node": {
			change: func(r *Report) {
				editProcess(*r, 1, func(p *observe.Process) {
					p.Health.Status = adminapi.Degraded
					p.Health.StorageNodesUp = 2
				})
			},
			want: map[string]string{
				ready: "False LayoutNotReady: At least one member is not connected to every node in the layout.",
			},
		},
		"partitions cannot be written": {
			change: func(r *Report) {
				editProcess(*r, 1, func(p *observe.Process) {
					p.Health.Status = adminapi.OutOfService
					p.Health.PartitionsQuorum = 200
				})
			},
			want: map[string]string{
				risk: "True PartitionsBelowQuorum: 56 of 256 partitions have no write quorum. Bring the unavailable nodes back.",
			},
		},
		"gateways hold the majority and are down": {
			change: func(r *Report) {
				for i := range 3 {
					editProcess(*r, i, func(p *observe.Process) {
						p.Layout.Roles = append(slices.Clip(p.Layout.Roles), []adminapi.NodeRole{{ID: "x"}, {ID: "y"}, {ID: "z"}}...)
					})
				}
			},
			want: map[string]string{risk: "True RolesBelowQuorum: Buckets and keys cannot change, because that needs 4 of " +
				"the layout's 6 nodes, including gateways. Bring back or remove node x, node y, node z."},
		},
		"restarted member has no peers": {
			change: func(r *Report) {
				editProcess(*r, 1, func(p *observe.Process) {
					p.Health.Status = adminapi.OutOfService
					p.Health.PartitionsQuorum = 0
					p.Health.ConnectedNodes = 1
				})
			},
			want: map[string]string{risk: "False AllPartitionsQuorate: All partitions have write quorum."},
		},
		"restarted member has found some peers": {
			change: func(r *Report) {
				r.Cluster.Status.StorageRollout.GarageNodeName = name(1)
				editProcess(*r, 1, func(p *observe.Process) {
					p.Health.Status = adminapi.OutOfService
					p.Health.PartitionsQuorum = 201
					p.Health.ConnectedNodes = 2
				})
			},
			want: map[string]string{risk: "False AllPartitionsQuorate: All partitions have write quorum."},
		},
		"all members isolated": {
			change: func(r *Report) {
				for i := range 3 {
					editProcess(*r, i, func(p *observe.Process) {
						p.Health.Status = adminapi.OutOfService
						p.Health.PartitionsQuorum = 0
						p.Health.ConnectedNodes = 1
					})
				}
			},
			want: map[string]string{
				risk: "True PartitionsBelowQuorum: 256 of 256 partitions have no write quorum. Bring the unavailable nodes back.",
			},
		},
		"node unreachable for ten minutes": {
			change: func(r *Report) {
				editProcess(*r, 1, func(p *observe.Process) {
					p.Status.Nodes[0].Up = false
					p.Status.Nodes[0].LastSeenSecondsAgo = fact.Known[uint64](600)
				})
			},
			want: map[string]string{
				peer: "True SustainedUnreachable: Unreachable for ten minutes or more: g-storage-0. " +
					"Check the Pods and their network.",
			},
		},
		"node unreachable for under ten minutes": {
			change: func(r *Report) {
				editProcess(*r, 1, func(p *observe.Process) {
					p.Status.Nodes[0].Up = false
					p.Status.Nodes[0].LastSeenSecondsAgo = fact.Known[uint64](599)
				})
			},
			want: map[string]string{peer: "False AllReachable: No node has been unreachable for ten minutes."},
		},
	} {
		t.Run(label, func(t *testing.T) {
			r := healthyReport()
			c.change(&r)

			cluster, nodes := r.all()
			for kind, want := range c.want {
				got := formatCondition(cluster.Conditions, kind)
				if kind == first {
					got = formatCondition(nodes[name(0)].Conditions, v1beta1.ConditionReady)
				}

				if kind == diagnosis {
					got = cluster.LayoutDiagnosis
				}
				if got != want {
					t.Errorf("%s is\n%s, want\n%s", kind, got, want)
				}
			}
		})
	}
}

func TestLastOperationIsKept(t *testing.T) {
	r := healthyReport()
	previous := &v1beta2.LastOperation{Type: "trigger-repair"}
	r.Cluster.Status.LastOperation = previous
	next, _ := r.all()
	if next.LastOperation == nil {
		t.Fatal("next.LastOperation = nil, want a value")
	}
	if next.LastOperation.Type != previous.Type {
		t.Errorf("next.LastOperation.Type = %q, want %q", next.LastOperation.Type, previous.Type)
	}

	r.Operation = &v1beta2.LastOperation{Type: "scrub-command"}
	if next, _ := r.all(); next.LastOperation != r.Operation {
		t.Errorf("next.LastOperation = %+v, want %+v", next.LastOperation, r.Operation)
	}
}

func TestUnobservedValuesAreKept(t *testing.T) {
	r := healthyReport()
	previous, nodes := r.all()
	r.Cluster.Status = previous
	for i := range *r.Nodes {
		(*r.Nodes)[i].GarageNode.Status = nodes[name(i)]
		makeUnreachable(r, i)
	}
	r.Identity.Current = map[string]bool{}
	r.Layout = nil
	is, _ := r.all()
	is.Waits = nil
	is.Conditions = nil
	previous.Conditions = nil
	is.Phase = ""
	previous.Phase = ""
	is.ReadyReplicas = nil
	is.StorageReadyReplicas = nil
	previous.ReadyReplicas = nil

	previous.StorageReadyReplicas = nil
	if diff := cmp.Diff(previous, is); diff != "" {
		t.Errorf("(-was +is):\n%s", diff)
	}
}

func TestDiskUsageHasHysteresis(t *testing.T) {
	r := healthyReport()
	_, nodes := r.all()
	(*r.Nodes)[0].GarageNode.Status = nodes[name(0)]

	for used, same := range map[uint64]bool{
		259: true, 260: true, 264: true, 265: false, 250: true, 245: true, 244: false,
	} {
		editProcess(r, 0, func(p *observe.Process) {
			p.Info.Data = fact.Known(adminapi.Space{Available: 1000 - used, Total: 1000})
		})
		(*r.Nodes)[0].GarageNode.Status.DataPartition = &v1beta1.Partition{
			Total:     space(nil, fact.Known(adminapi.Space{Available: 750, Total: 1000})).Total,
			Available: nodes[name(0)].DataPartition.Available, UsedPercent: new(int32(25)),
		}

		next := r.Node((*r.Nodes)[0], now).DataPartition
		if (*next.UsedPercent == 25) != same || same && next.Available.Cmp(*nodes[name(0)].DataPartition.Available) != 0 {
			t.Errorf("%d of 1000 used: %d%%, %s available", used, *next.UsedPercent, next.Available)
		}
	}
}

func TestStatusFields(t *testing.T) {
	r := healthyReport()
	r.Layout.Journal = &layout.Journal{Version: 2, Hash: strings.Repeat("ab", 32)}

	cluster, nodes := r.all()
	versions := cluster.LayoutHistory.Versions
	node := nodes[name(1)]
	got := []any{
		cluster.ClusterID, *cluster.LayoutVersion, cluster.Phase, cluster.BuildInfo.Version, *cluster.Replicas,
		*cluster.ScaleReplicas,
		len(versions), *versions[0].Version, *versions[1].StorageNodes,
		node.Zone, *node.Partitions, node.Address, *node.Connected, *node.InLayout, *node.DataPartition.UsedPercent,
	}

	want := []any{
		string(id(0)), int64(2), v1beta2.PhaseRunning, "v2.4.1", int32(3), int32(3), 2, int64(1), int32(3),
		"z", int32(256), "10.0.0.1:3901", true, true, int32(25),
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(r.Layout.Journal, layout.JournalFromStatus(cluster.LayoutChange)); diff != "" {
		t.Errorf("journal round trip (-want +got):\n%s", diff)
	}
	if layout.JournalFromStatus(v1beta2.LayoutChange{}) != nil {
		t.Error("an empty status yields a journal")
	}
}

// everInLayout is set before the role is assigned and stays set after it is removed.
func TestEverInLayout(t *testing.T) {
	ever := func(r Report) *bool { return r.Node((*r.Nodes)[0], now).EverInLayout }
	r := healthyReport()
	if got := ever(r); got == nil || !*got {
		t.Error("everInLayout unset for a node with a role")
	}

	r = healthyReport()
	for i := range 3 {
		editProcess(r, i, func(p *observe.Process) { p.Layout.Roles = nil })
	}
	if ever(r) != nil {
		t.Error("everInLayout set for a node that never had a role")
	}

	give := func(change adminapi.RoleChange) {
		r.Layout = &layout.Plan{
			Action: &layout.Action{
				Kind: layout.Apply, Version: 6, Change: adminapi.LayoutChange{Roles: []adminapi.RoleChange{change}},
			},
		}
	}

	give(adminapi.Assign(id(1), adminapi.Role{}))
	if ever(r) != nil {
		t.Error("everInLayout set by another node's assignment")
	}

	give(adminapi.Remove(id(0)))
	if ever(r) != nil {
		t.Error("everInLayout set by a removal")
	}

	give(adminapi.Assign(id(0), adminapi.Role{}))
	if got := ever(r); got == nil || !*got {
		t.Error("everInLayout unset before an assignment")
	}

	(*r.Nodes)[0].GarageNode.Status.EverInLayout = new(true)
	r.Layout = nil
	if got := ever(r); got == nil || !*got {
		t.Error("everInLayout cleared with the role")
	}
}

// newestVersion never decreases, and ignores a Pod whose replacement is still in progress.
func TestNewestVersion(t *testing.T) {
	for name, c := range map[string]struct{ was, version, runs, rolls, want string }{
		"the first":                    {runs: "cargo:2.4.1", want: "2.4.1"},
		"upgrade":                      {was: "2.3.0", version: "v2.3.0", runs: "v2.4.1", want: "2.4.1"},
		"downgrade":                    {was: "2.4.1", version: "v2.4.1", runs: "v2.3.0", want: "2.4.1"},
		"only status.version recorded": {version: "v2.4.1", runs: "v2.3.0", want: "2.4.1"},
		"no number":                    {was: "2.4.1", version: "v2.4.1", runs: "git:f00", want: "2.4.1"},
		"never had a version number":   {runs: "git:f00"},
		"node being replaced": {
			was: "2.3.0", version: "v2.3.0", runs: "v2.4.1", rolls: "g-storage-0", want: "2.3.0",
		},
		"another node being replaced": {
			was: "2.3.0", version: "v2.3.0", runs: "v2.4.1", rolls: "g-storage-1", want: "2.4.1",
		},
	} {
		r := healthyReport()
		r.Cluster.Status.StorageRollout.GarageNodeName = c.rolls
		(*r.Nodes)[0].GarageNode.Status.NewestVersion = c.was
		(*r.Nodes)[0].GarageNode.Status.Version = c.version

		editProcess(r, 0, func(p *observe.Process) { p.Info.GarageVersion = c.runs })
		if got := r.Node((*r.Nodes)[0], now).NewestVersion; got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// roleVersion distinguishes a lost role from one that is not yet assigned.
func TestRoleVersion(t *testing.T) {
	of := func(r Report, previous int64) int64 {
		(*r.Nodes)[0].GarageNode.Status.RoleVersion = previous
		return r.Node((*r.Nodes)[0], now).RoleVersion
	}

	out := func() Report {
		r := healthyReport()
		for i := range 3 {
			editProcess(r, i, func(p *observe.Process) {
				p.Layout.Version = 5
				p.Layout.Roles = p.Layout.Roles[1:]
			})
		}

		r.Layout = &layout.Plan{}
		return r
	}

	action := func(node int, kind layout.Kind) *layout.Action {
		return &layout.Action{
			Kind: kind, Version: 6, Change: adminapi.LayoutChange{
				Roles: []adminapi.RoleChange{adminapi.Assign(id(node), adminapi.Role{})},
			},
		}
	}

	in := healthyReport()
	for i := range 3 {
		editProcess(in, i, func(p *observe.Process) { p.Layout.Version = 5 })
	}

	for name, c := range map[string]struct {
		was    int64
		action *layout.Action
		in     bool
		want   int64
	}{
		"new role":                              {in: true, want: 5},
		"existing role":                         {was: 2, in: true, want: 2},
		"planned role applied":                  {was: 5, in: true, want: 5},
		"role lost":                             {was: 2, want: 2},
		"never had a role":                      {},
		"assignment planned":                    {action: action(0, layout.Apply), want: 6},
		"reassignment planned":                  {was: 2, action: action(0, layout.Apply), want: 2},
		"assignment planned for another node":   {action: action(1, layout.Apply)},
		"planned version used for another node": {was: 6, action: action(1, layout.Apply)},
		"role lost while another node joins":    {was: 2, action: action(1, layout.Apply), want: 2},
		"staged assignment reverted":            {was: 6, action: action(0, layout.Withdraw), want: 6},
		"no action":                             {was: 6, want: 6},
	} {
		r := out()
		if c.in {
			r = in
			r.Layout = &layout.Plan{}
		}

		r.Layout.Action = c.action
		if got := of(r, c.was); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestBlockedDeletionConditionIsKept(t *testing.T) {
	r := healthyReport()
	node := (*r.Nodes)[0]
	r.Deletion = deletion.Plan{Blocked: map[string]wait.Wait{node.Name(): deletion.GatePods.Closed("it has its role")}}
	node.GarageNode.Status = r.Node(node, now)

	const want = "False PreparationBlocked: it has its role"
	if got := formatCondition(node.GarageNode.Status.Conditions, v1beta1.ConditionDrainPrepared); got != want {
		t.Errorf("%q, want %q", got, want)
	}

	r.Deletion.Blocked = nil
	if got := formatCondition(r.Node(node, now).Conditions, v1beta1.ConditionDrainPrepared); got != want {
		t.Errorf("%q, want %q", got, want)
	}

	r.Deletion.Blocked = map[string]wait.Wait{}
	if got := meta.FindStatusCondition(r.Node(node, now).Conditions, v1beta1.ConditionDrainPrepared); got != nil {
		t.Errorf("deletion is no longer blocked, but the condition is %v", got)
	}
}

// PVCs with the finalizer are recorded by UID, and teardownSince is cleared when the node runs again.
func TestNodeRecordsItsPVCs(t *testing.T) {
	size := resource.MustParse("1Gi")
	node := observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "n"}}}
	node.GarageNode.Spec.Storage = &v1beta1.NodeStorage{
		Metadata: v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{ExistingClaim: "metadata-n-0"}},
		Data:     &v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{Size: &size}},
	}
	node.GarageNode.Status.TeardownSince = new(metav1.NewTime(now))
	for _, name := range []string{"data-n-0", "metadata-n-0", "other"} {
		node.PVCs = append(node.PVCs, corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
			Name: name, UID: types.UID("uid-" + name), Finalizers: []string{v1beta2.FinalizerClaim},
		}})
	}
	r := Report{Cluster: &v1beta2.GarageCluster{}}
	is := r.Node(node, now)

	if diff := cmp.Diff([]v1beta1.ManagedPVC{{Name: "data-n-0", UID: "uid-data-n-0"}}, is.ManagedPVCs); diff != "" ||
		is.TeardownSince == nil {
		t.Errorf("%s, marked %v", diff, is.TeardownSince)
	}

	node.PVCs[0].Finalizers = nil
	node.Workload = statefulset.Workload{Set: &appsv1.StatefulSet{}}
	if is := r.Node(node, now); is.ManagedPVCs != nil || is.TeardownSince != nil {
		t.Errorf("%v, marked %v", is.ManagedPVCs, is.TeardownSince)
	}

	node.GarageNode.OwnerReferences = []metav1.OwnerReference{{Kind: "Composition", UID: "other", Controller: new(true)}}
	if is := r.Node(node, now); is.TeardownSince != nil {
		t.Error("teardownSince kept on a node owned by a user's controller")
	}

	node.GarageNode.OwnerReferences = []metav1.OwnerReference{
		{Kind: v1beta2.KindGarageCluster, UID: "was", Controller: new(true)},
	}
	if is := r.Node(node, now); is.TeardownSince == nil {
		t.Error("teardownSince cleared on a node owned by an earlier GarageCluster")
	}

	node.GarageNode.OwnerReferences = nil
	node.Workload = nil
	node.GarageNode.Spec = v1beta1.GarageNodeSpec{External: &v1beta1.ExternalNode{}}
	if is := r.Node(node, now); is.TeardownSince != nil {
		t.Error("teardownSince kept on an external node")
	}
}

// The recorded tags identify the node's own role, so another owner's tags must not replace them.
func TestForeignRoleIsNotRecorded(t *testing.T) {
	r := healthyReport()
	node := (*r.Nodes)[0]
	node.GarageNode.Status = r.Node(node, now)

	for i := range 3 {
		editProcess(r, i, func(p *observe.Process) {
			p.Layout.Roles = slices.Clone(p.Layout.Roles)
			p.Layout.Roles[0].Tags = []string{"theirs"}
			p.Layout.Roles[0].Zone = "theirs"
		})
	}

	r.Identity.Conflicts[node.Name()] = "it is another one's"
	if is := r.Node(node, now); is.Zone != "z" || !slices.Equal(is.Tags, []string{"t"}) {
		t.Errorf("zone %s, tags %v", is.Zone, is.Tags)
	}

	delete(r.Identity.Conflicts, node.Name())
	if is := r.Node(node, now); is.Zone != "theirs" {
		t.Errorf("zone %s", is.Zone)
	}
}
