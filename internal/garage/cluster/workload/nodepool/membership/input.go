// Package membership decides which Kubernetes Nodes join and leave the node-local pools of a GarageCluster, and which
// pool Pods may start. It performs no I/O. Package nodepool applies its plans and explains why they are safe.
package membership

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Input is the state that the decisions evaluate. Only Decide uses the fields that come from Garage.
type Input struct {
	// Pools are the declared pools, and the removed pools of which something remains, sorted by name.
	Pools  []*Pool
	Layout Layout
}

// Layout summarizes the Garage layout.
type Layout struct {
	// Known is true if a node has reported a layout.
	Known bool
	// Roles counts the storage roles that are committed, staged, or expected for a node that has already started.
	Roles int
	// Survivors counts the committed storage roles of nodes that are not being removed.
	Survivors int
	// Factor is the replication factor.
	Factor int
	// Busy explains why no new member may start, and Unsettled why no member may begin to leave. Either may be empty.
	Busy, Unsettled string
	// OnlyTagsWait is true if the layout is Unsettled only because of tags, so that the pools can be ready.
	OnlyTagsWait bool
	// Draining names the GarageNode in the drain journal, if any.
	Draining string
}

// A Pool is the state of one pool.
type Pool struct {
	Name string
	// Declared is true if the GarageCluster's spec contains the pool.
	Declared bool
	// Disks are the mounts that the pool's Pods should have. They are nil if the pool has no usable spec.
	Disks hostpath.Disks
	// Rejected explains why the declared disks are not used. Disks then come from the existing DaemonSet.
	Rejected string
	// HasObjects is true if the DaemonSet or a ConfigMap exists.
	HasDaemonSet, HasObjects bool
	// Published is true if the DaemonSet and its ConfigMap match their rendering.
	Published bool
	// KeepsTemplate is true if the rendering must not be published, because a running member could not run with it.
	KeepsTemplate bool
	// CreateFailure explains why the DaemonSet cannot create Pods, if that is known.
	CreateFailure string
	// Slots are sorted by Node name.
	Slots []*Slot
}

// A Slot is the relation between one pool and one Kubernetes Node.
type Slot struct {
	Node string
	// NodeExists is false if the Node object was deleted.
	NodeExists bool
	// Selected is true if the pool's selector matches the Node, and Active if the Node has the activation label.
	Selected, Active bool
	// Claim is the pool's claim on the Node, or nil.
	Claim *hostpath.Claim
	// PinnedID is the Garage node ID in the Node's annotation, and RoleIDs are those of the layout roles that are
	// tagged with this pool and Node.
	PinnedID string
	RoleIDs  []string
	// Lost is true if PinnedID was declared permanently lost.
	Lost bool
	// OutOfService is true if the user wants the member to be stopped.
	OutOfService bool
	// Conflict explains why the pool's disks cannot be used on this Node, if they cannot.
	Conflict wait.Wait
	// Pods are the pool's Pods that run on the Node or are meant for it.
	Pods []Pod
	// Member is the GarageNode, or nil.
	Member *Member
}

// A Pod is the state of a pool Pod.
type Pod struct {
	Name                          string
	Gated, Scheduled, Terminating bool
	// Current is true if the pool's DaemonSet controls the Pod, and Retired if a deleted DaemonSet does. An orphaned
	// Pod is neither.
	Current, Retired bool
	// Outdated is true if the Pod differs from the DaemonSet's template.
	Outdated bool
	Disks    hostpath.Disks
	// Problem explains why the Pod is not ready, if that is known.
	Problem string
}

// A Member is the state of a pool's GarageNode.
type Member struct {
	Name string
	// ID is the recorded Garage node ID, or empty.
	ID string
	// HadRole is true if the member may ever have had a layout role.
	HadRole bool
	// Ready is true if the member's current Pod responds with the recorded ID and has a role.
	Ready bool
	// Retiring is true if the operator has requested the member's drain and deletion.
	Retiring bool
	// Lost is true if the user has declared the member permanently lost.
	Lost                bool
	Deleting, Suspended bool
	// StoppedForRepair is true while another Pod may change the metadata directory.
	StoppedForRepair bool
	// SharesIDWith names another GarageNode that has the same ID, if any.
	SharesIDWith string
	// Problem explains why the member is not ready.
	Problem string
}

// occupied reports whether the pool uses the Node, or has not finished leaving it.
func (s *Slot) occupied() bool {
	return s.Active || s.Claim != nil || s.Member != nil || len(s.Pods) > 0
}

func (s *Slot) stopped() bool  { return s.Claim != nil && s.Claim.Retiring }
func (s *Slot) selected() bool { return s.Selected }
func (s *Slot) ready() bool    { return s.Member != nil && s.Member.Ready }

// ids returns the distinct node IDs that are on record for the slot. More than one is a conflict.
func (s *Slot) ids() []string {
	ids := append([]string{s.PinnedID}, s.RoleIDs...)
	if s.Member != nil {
		ids = append(ids, s.Member.ID)
	}
	return slices.DeleteFunc(lists.Unique(ids), func(id string) bool { return id == "" })
}

// A placement is a Slot together with its Pool.
type placement struct {
	*Slot
	pool *Pool
}

func (p placement) action(kind Kind) Action {
	return Action{Kind: kind, Pool: p.pool.Name, Node: p.Node}
}

// placements returns all slots in order, and grouped by Node name.
func (in Input) placements() (all []placement, byNode map[string][]placement) {
	byNode = map[string][]placement{}
	for _, pool := range in.Pools {
		for _, slot := range pool.Slots {
			p := placement{Slot: slot, pool: pool}
			all = append(all, p)
			byNode[slot.Node] = append(byNode[slot.Node], p)
		}
	}
	return all, byNode
}

// A Kind is a type of action.
type Kind string

// Actions in the order of a member's life.
const (
	// Activate writes the claim, the activation label and any known node ID to the Node in one request.
	Activate Kind = "Activate"
	// Publish applies the pool's ConfigMap and DaemonSet.
	Publish Kind = "Publish"
	// Ungate removes a Pod's scheduling gate.
	Ungate Kind = "Ungate"
	// Enroll creates the GarageNode.
	Enroll Kind = "Enroll"
	// Pin records the member's node ID on the Node.
	Pin Kind = "Pin"
	// Retire requests the drain and deletion of the GarageNode.
	Retire Kind = "Retire"
	// Reinstate withdraws that request.
	Reinstate Kind = "Reinstate"
	// Deactivate removes the activation label and marks the claim as retiring.
	Deactivate Kind = "Deactivate"
	// DeletePod deletes a Pod that has not started, or whose member was stopped.
	DeletePod Kind = "DeletePod"
	// Release removes the claim and the node ID from the Node.
	Release Kind = "Release"
	// DeletePool deletes the pool's DaemonSet and ConfigMaps.
	DeletePool Kind = "DeletePool"
)

// An Action is one change. Fields that its Kind does not need are empty.
type Action struct {
	Kind            Kind
	Pool, Node, Pod string
	// ID is the Garage node ID that the member is known to have.
	ID string
}
