package expansion

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
)

// A Resize is an increase of one PVC's storage request.
type Resize struct {
	// Node names the GarageNode, and PVC is the desired state.
	Node string
	PVC  render.PVC
	// UID is the UID of the existing PVC.
	UID types.UID
	// From is the current storage request.
	From resource.Quantity
}

// Plan lists the PVCs to expand now and describes the state of the others.
type Plan struct {
	// Grow lists the resizes to request now. They all belong to one node.
	Grow []Resize
	// Growing has one message for each PVC that is expanding or queued for expansion.
	Growing []string
	// Stuck has one message for each PVC that cannot reach the size in the spec.
	Stuck []string
	// Undersized explains, by node name, why a node's data PVCs are smaller than the spec requests.
	Undersized map[string]string
	// Share is the available fraction of the requested capacity, for nodes whose PVCs cannot expand.
	Share map[string]float64
}

// state compares a PVC with its size in the spec. The order of the values matters.
type state int

const (
	// complete: the PVC has the requested size.
	complete state = iota
	// blocked: the PVC cannot be expanded and was not changed.
	blocked
	// due: the storage request must be raised.
	due
	// growing: the expansion is in progress.
	growing
	// failing: the storage driver or the API server rejected the expansion.
	failing
)

type volume struct {
	node  string
	claim render.PVC
	live  *corev1.PersistentVolumeClaim
	at    state
	why   string
}

// Decide returns the PVCs to expand now. Only the first node with a due, running or failed expansion may proceed.
func Decide(in Input) Plan {
	plan := Plan{Undersized: map[string]string{}, Share: map[string]float64{}}
	all := in.all()
	turn := first(all, func(at state) bool { return at > blocked })
	failed := first(all, func(at state) bool { return at == failing })
	for _, one := range all {
		if one.claim.Data && !pvcs.HasCapacity(one.live, one.claim.Size) && plan.Undersized[one.node] == "" {
			plan.Undersized[one.node] = one.why
		}
		switch {
		case one.at == blocked || one.at == failing:
			plan.Stuck = append(plan.Stuck, one.why)
		case one.at == due && one.node == turn:
			plan.Grow = append(plan.Grow, Resize{
				Node: one.node, PVC: one.claim, UID: one.live.UID, From: *one.live.Spec.Resources.Requests.Storage(),
			})
			plan.Growing = append(plan.Growing, one.why)
		case one.at == due && failed != "":
			plan.Stuck = append(plan.Stuck, one.why+", once "+failed+" has finished expanding")
		case one.at != complete:
			plan.Growing = append(plan.Growing, one.why)
		}
	}
	plan.share(all)
	return plan
}

func (p *Plan) share(all []volume) {
	if len(p.Growing) > 0 {
		return
	}
	has, wanted := map[string]float64{}, map[string]float64{}
	for _, one := range all {
		if one.claim.Data && one.live != nil {
			has[one.node] += min(one.live.Status.Capacity.Storage().AsApproximateFloat64(),
				one.claim.Size.AsApproximateFloat64())
		}
		if one.claim.Data {
			wanted[one.node] += one.claim.Size.AsApproximateFloat64()
		}
	}
	for node := range p.Undersized {
		if has[node] > 0 {
			p.Share[node] = has[node] / wanted[node]
		}
	}
}

func (in Input) all() []volume {
	var all []volume
	for _, node := range in.Nodes {
		for _, claim := range node.PVCs {
			if claim.Existing {
				continue
			}
			one := volume{node: node.Name, claim: claim, live: node.claim(claim.Name)}
			one.at, one.why = in.classify(node, claim, one.live)
			one.why = node.Name + ": " + one.why
			all = append(all, one)
		}
	}
	return all
}

func first(all []volume, is func(state) bool) string {
	for _, one := range all {
		if is(one.at) {
			return one.node
		}
	}
	return ""
}

// classify returns the PVC's state and, unless it is complete, an explanation.
func (in Input) classify(node Node, claim render.PVC, live *corev1.PersistentVolumeClaim) (state, string) {
	if live == nil {
		return blocked, fmt.Sprintf("PVC %s is missing or has lost its labels", claim.Name)
	}
	requested := live.Spec.Resources.Requests.Storage()
	switch requested.Cmp(claim.Size) {
	case -1:
		if why := cmp.Or(node.Blocked, pvcs.ExpansionBlocker(live, in.Classes)); why != "" {
			return blocked, fmt.Sprintf("PVC %s cannot expand from %s to %s: %s", claim.Name, requested, &claim.Size, why)
		}
		if why := in.Refused[claim.Name]; why != "" { // a quota, for example, would also reject the other nodes
			return failing, fmt.Sprintf("PVC %s cannot expand from %s to %s: %s", claim.Name, requested, &claim.Size, why)
		}
		return due, fmt.Sprintf("PVC %s will expand from %s to %s", claim.Name, requested, &claim.Size)
	case 1:
		return blocked, fmt.Sprintf("PVC %s already requests %s and cannot shrink to %s: set %s to at least the "+
			"current request", claim.Name, requested, &claim.Size, claim.Path)
	}
	if pvcs.HasCapacity(live, claim.Size) {
		return complete, ""
	}
	at := growing
	stage, infeasible := pvcs.ResizeProgress(live)
	if live.Status.Phase != corev1.ClaimBound {
		at, stage = blocked, "the PVC is not bound yet"
	} else if infeasible {
		at = failing
	}
	return at, fmt.Sprintf("PVC %s has %s of %s: %s", claim.Name, live.Status.Capacity.Storage(), requested, stage)
}
