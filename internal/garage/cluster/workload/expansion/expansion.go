// Package expansion expands PVCs that are smaller than the spec requests.
//
// # Guarantees
//
// Operator-created PVCs are expanded one node at a time. An expansion is complete when the PVC's status shows that the
// file system has the new size. Until then the node's layout capacity is not raised, because Garage would overfill the
// disk. The capacities of all nodes are raised together, so that data moves only once. They also wait until every
// node has mounted its added disks.
//
// A PVC is reported and left unchanged if another controller owns it, or its StorageClass does not allow expansion. If
// the storage driver rejects an expansion, the remaining nodes are not expanded. PVCs are never shrunk or recreated.
//
// A PVC that another tool has made larger is complete. Its node keeps its layout capacity, which is a weight and not a
// limit: raising it would move more data to the node whose disk was the fullest.
//
// # Crash safety
//
// Progress is derived from the PVCs, and requesting the same size twice has no effect. Each PVC is re-read from the API
// server, checked again and patched with its resourceVersion, so the write fails for a second leader or a recreated
// PVC. Nothing is written if the StorageClass cannot be read.
package expansion

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names an expansion in status.waits.
const Operation = "VolumeExpansion"

var (
	// gateResized waits for the storage driver and the kubelet to resize the volumes of one node.
	gateResized = wait.Gate{Name: "VolumesExpanded", Patience: time.Hour}
	// gateMounted waits for the rollout to restart each node with its added disks.
	gateMounted = wait.Gate{Name: "AddedDisksMounted", Patience: wait.Delegated}
	// gateExpandable waits for a StorageClass, quota or storage driver to allow the size that the spec requests.
	gateExpandable = wait.Gate{Name: "ExpansionAccepted", Patience: wait.Brief}
)

// Input is the state that Decide evaluates.
type Input struct {
	// Nodes are the cluster's nodes, sorted by name.
	Nodes []Node
	// Classes contains allowVolumeExpansion by StorageClass name. A missing entry is unknown.
	Classes map[string]fact.Fact[bool]
	// Refused contains the API server's rejection of an expansion, by PVC name.
	Refused map[string]string
}

// A Node is a GarageNode with its desired and existing PVCs.
type Node struct {
	Name string
	// PVCs are the desired PVCs.
	PVCs []render.PVC
	// Adding is true if the node has further disks, which it does not use yet.
	Adding bool
	// Live are the existing PVCs that carry the node's label.
	Live []corev1.PersistentVolumeClaim
	// Blocked explains why the node's PVCs must not be expanded now. It is empty if they may be.
	Blocked string
}

func (in Input) node(name string) Node {
	i := slices.IndexFunc(in.Nodes, func(n Node) bool { return n.Name == name })
	return in.Nodes[i]
}

func (n Node) claim(name string) *corev1.PersistentVolumeClaim {
	return lists.Find(n.Live, func(p corev1.PersistentVolumeClaim) bool { return p.Name == name })
}

// Classes returns the StorageClass names of the PVCs that need expansion.
func Classes(nodes []Node) map[string]bool {
	wanted := map[string]bool{}
	for _, node := range nodes {
		for _, claim := range node.PVCs {
			live := node.claim(claim.Name)
			if claim.Existing || live == nil || live.Spec.StorageClassName == nil || *live.Spec.StorageClassName == "" {
				continue
			}
			if live.Spec.Resources.Requests.Storage().Cmp(claim.Size) < 0 {
				wanted[*live.Spec.StorageClassName] = true
			}
		}
	}
	return wanted
}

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
	// Waits are those of the bound PVCs that are too small. A PVC that is not bound keeps its Pod from starting instead.
	Waits []wait.Wait
	// Undersized explains, by node name, why a node's data PVCs are smaller than the spec requests.
	Undersized map[string]string
	// Share is the available fraction of the requested capacity, for nodes whose PVCs cannot expand.
	Share map[string]float64
}

// state compares a PVC with its size in the spec.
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

// A volume is a desired PVC, the existing one if any, and the result of comparing them.
type volume struct {
	node  string
	claim render.PVC
	live  *corev1.PersistentVolumeClaim
	state state
	why   string
}

// Decide returns the PVCs to expand now. Only the first node with a due, running or failed expansion may proceed.
func Decide(in Input) Plan {
	plan := Plan{Undersized: map[string]string{}, Share: map[string]float64{}}
	all := in.all()
	turn := firstNodeIn(all, due, growing, failing)
	failed := firstNodeIn(all, failing)

	for _, vol := range all {
		if vol.claim.Data && !pvcs.HasCapacity(vol.live, vol.claim.Size) && plan.Undersized[vol.node] == "" {
			plan.Undersized[vol.node] = vol.why
		}
		switch {
		case vol.state == blocked || vol.state == failing:
			plan.Stuck = append(plan.Stuck, vol.why)
		case vol.state == due && vol.node == turn:
			plan.Grow = append(plan.Grow, Resize{
				Node: vol.node,
				PVC:  vol.claim,
				UID:  vol.live.UID,
				From: *vol.live.Spec.Resources.Requests.Storage(),
			})
			plan.Growing = append(plan.Growing, vol.why)
		case vol.state == due && failed != "":
			plan.Stuck = append(plan.Stuck, vol.why+", once "+failed+" has finished expanding")
		case vol.state != complete:
			plan.Growing = append(plan.Growing, vol.why)
		}
	}

	plan.share(all)
	plan.Waits = in.waits(all, turn)
	plan.awaitDisks(lists.Filter(in.Nodes, func(n Node) bool { return n.Adding }))
	return plan
}

// awaitDisks reports the nodes that have not mounted their added disks yet.
func (p *Plan) awaitDisks(nodes []Node) {
	if names := lists.Map(nodes, func(n Node) string { return n.Name }); len(names) > 0 {
		cause := "an added disk is not mounted yet on " + msgfmt.Names(names)
		p.Growing = append(p.Growing, cause)
		p.Waits = append(p.Waits, wait.Operation{Name: Operation}.Waits(gateMounted.Closed(cause).On(names...))...)
	}
}

// waits returns the waits of the bound PVCs that are too small. turn names the node that may expand now.
func (in Input) waits(all []volume, turn string) (waits []wait.Wait) {
	for _, vol := range all {
		bound := vol.live != nil && vol.live.Status.Phase == corev1.ClaimBound
		if !bound || pvcs.HasCapacity(vol.live, vol.claim.Size) || in.node(vol.node).Blocked != "" {
			continue
		}
		inspect := wait.Do("Check the PVC and its StorageClass", wait.Kubectl("describe", vol.live)...)
		if vol.state == blocked || vol.state == failing {
			waits = append(waits, gateExpandable.Closed(vol.why).On(vol.node).With(
				wait.Do("If the volume cannot expand, replace the node with one on new volumes"), inspect))
		} else if vol.node == turn {
			waits = append(waits, gateResized.Closed(vol.why).On(vol.node).With(inspect))
		}
	}
	return wait.Operation{Name: Operation, Step: turn}.Waits(waits...)
}

// share sets p.Share, unless an expansion is still under way.
func (p *Plan) share(all []volume) {
	if len(p.Growing) > 0 {
		return
	}

	has := map[string]float64{}
	wanted := map[string]float64{}
	for _, vol := range all {
		if !vol.claim.Data {
			continue
		}
		size := vol.claim.Size.AsApproximateFloat64()
		wanted[vol.node] += size
		if vol.live != nil {
			has[vol.node] += min(vol.live.Status.Capacity.Storage().AsApproximateFloat64(), size)
		}
	}

	for node := range p.Undersized {
		if has[node] > 0 {
			p.Share[node] = has[node] / wanted[node]
		}
	}
}

// all classifies the PVCs that the operator manages, in the order of their nodes.
func (in Input) all() []volume {
	var all []volume
	for _, node := range in.Nodes {
		for _, claim := range node.PVCs {
			if claim.Existing {
				continue
			}
			vol := volume{node: node.Name, claim: claim, live: node.claim(claim.Name)}
			vol.state, vol.why = in.classify(node, claim, vol.live)
			vol.why = node.Name + ": " + vol.why
			all = append(all, vol)
		}
	}
	return all
}

// firstNodeIn returns the name of the first node that has a PVC in one of the states, or "".
func firstNodeIn(all []volume, states ...state) string {
	return lists.FirstOrZero(all, func(vol volume) bool { return slices.Contains(states, vol.state) }).node
}

// classify returns the PVC's state and, unless it is complete, an explanation.
func (in Input) classify(node Node, claim render.PVC, live *corev1.PersistentVolumeClaim) (state, string) {
	if live == nil {
		return blocked, fmt.Sprintf("PVC %s is missing or has lost its labels", claim.Name)
	}

	requested := live.Spec.Resources.Requests.Storage()
	if requested.Cmp(claim.Size) < 0 {
		if why := cmp.Or(node.Blocked, pvcs.ExpansionBlocker(live, in.Classes)); why != "" {
			return blocked, fmt.Sprintf("PVC %s cannot expand from %s to %s: %s", claim.Name, requested, &claim.Size, why)
		}
		if why := in.Refused[claim.Name]; why != "" { // a quota, for example, would also reject the other nodes
			return failing, fmt.Sprintf("PVC %s cannot expand from %s to %s: %s", claim.Name, requested, &claim.Size, why)
		}
		return due, fmt.Sprintf("PVC %s will expand from %s to %s", claim.Name, requested, &claim.Size)
	}

	if pvcs.HasCapacity(live, claim.Size) {
		return complete, ""
	}

	current := growing
	stage, infeasible := pvcs.ResizeProgress(live)
	if live.Status.Phase != corev1.ClaimBound {
		current = blocked
		stage = "the PVC is not bound yet"
	} else if infeasible {
		current = failing
	}
	return current, fmt.Sprintf("PVC %s has %s of %s: %s", claim.Name, live.Status.Capacity.Storage(), requested, stage)
}

// An Actor patches PVCs.
type Actor struct {
	// Client writes, and Live reads from the API server.
	Client client.Client
	Live   client.Reader
}

var errChanged = fmt.Errorf("the PVC %w", step.ErrSnapshotOutdated)

// Act raises one PVC's storage request and returns the patched PVC. It fails if the live PVC no longer matches the
// decision. It is no transaction, because it destroys nothing and depends on that PVC alone.
func (a *Actor) Act(
	ctx context.Context, in Input, resize Resize, namespace string,
) (*corev1.PersistentVolumeClaim, error) {
	live := &corev1.PersistentVolumeClaim{}
	if err := a.Live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: resize.PVC.Name}, live); err != nil {
		return nil, fmt.Errorf("expanding PVC %s: %w", resize.PVC.Name, err)
	}
	current, _ := in.classify(in.node(resize.Node), resize.PVC, live)
	unchanged := live.UID == resize.UID && live.Spec.Resources.Requests.Storage().Cmp(resize.From) == 0
	if current != due || !unchanged {
		return nil, fmt.Errorf("expanding PVC %s: %w", resize.PVC.Name, errChanged)
	}
	return pvcs.Expand(ctx, a.Client, live, resize.PVC.Size)
}

// Result is the plan of the expansion step, and what it observed.
type Result struct {
	Plan Plan

	classes  map[string]fact.Fact[bool]
	rejected map[string]string
}

// Replan decides again on another snapshot, reusing the StorageClasses and rejections that Run observed.
func (s Result) Replan(snap observe.Snapshot) Plan { return Decide(s.input(snap)) }

func (s Result) input(snap observe.Snapshot) Input {
	return Input{Nodes: buildNodes(snap), Classes: s.classes, Refused: s.rejected}
}

// Run raises the storage requests of at most one node's PVCs to the size in the spec.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) (Result, outcome.Outcome) {
	var result outcome.Outcome
	classes := pvcs.ReadClasses(ctx, env.Live, Classes(buildNodes(snap)))
	state := Result{classes: classes, rejected: map[string]string{}}
	in := state.input(snap)
	actor := Actor{Client: env.Client, Live: env.Live}

	for _, resize := range Decide(in).Grow {
		pvc, err := actor.Act(ctx, in, resize, snap.Cluster.Namespace)
		if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
			state.rejected[resize.PVC.Name] = err.Error() // a quota, for example, must not stop the other steps
			continue
		}
		if err != nil {
			return Result{}, step.Fail(snap.Cluster, err)
		}
		result.Acted = true
		node, _ := snap.Nodes.Get(resize.Node)
		env.Events.Action(node.GarageNode, pvc, "PVCExpanding", "Expand",
			fmt.Sprintf("Expanding PVC %s from %s to %s", resize.PVC.Name, &resize.From, &resize.PVC.Size))
	}

	state.Plan = state.Replan(snap)
	return state, result
}

// Rerender returns snap.Rendered, adjusted for multi-disk nodes whose PVCs cannot expand: each disk is configured
// with its actual size. Otherwise Garage would fill the small disk and fail writes while the others have space.
func (s Result) Rerender(snap observe.Snapshot) (map[string]render.Node, error) {
	rendered := maps.Clone(snap.Rendered)
	for name := range s.Plan.Share {
		node, _ := snap.Nodes.Get(name)
		if _, managed := rendered[name]; !managed || len(node.GarageNode.Spec.Storage.DataPaths) == 0 {
			continue
		}
		var err error
		rendered[name], err = snap.Plan.Node(withActualCapacity(node), rendered[name].Omitted...)
		if err != nil {
			return nil, err
		}
	}
	return rendered, nil
}

// withActualCapacity returns a copy of the GarageNode in which no data path has more capacity than its PVC.
func withActualCapacity(node observe.Node) *v1beta1.GarageNode {
	capped := node.GarageNode.DeepCopy()
	claims, _ := render.PVCs(capped) // the node was rendered before
	for i := range capped.Spec.Storage.DataPaths {
		disk := &capped.Spec.Storage.DataPaths[i]
		claim := lists.FirstOrZero(claims, func(claim render.PVC) bool { return claim.Mount == disk.Path })
		pvc := node.PVC(claim.Name)
		if disk.Size == nil || pvc == nil || pvc.Status.Capacity.Storage().IsZero() {
			continue
		}
		// Provisioners may round the request up.
		for _, actual := range []*resource.Quantity{pvc.Status.Capacity.Storage(), pvc.Spec.Resources.Requests.Storage()} {
			if actual.Cmp(*cmp.Or(disk.Capacity, disk.Size)) < 0 {
				disk.Capacity = actual
			}
		}
	}
	return capped
}

func buildNodes(snap observe.Snapshot) []Node {
	var nodes []Node
	for _, node := range snap.Nodes {
		desired, err := render.PVCs(node.GarageNode)
		built := Node{Name: node.Name(), PVCs: desired, Live: node.PVCs, Adding: node.AddsDisk()}
		for _, added := range node.PendingDisks() {
			built.PVCs = slices.DeleteFunc(built.PVCs, func(claim render.PVC) bool { return claim.Name == added.Name })
		}
		switch {
		case err != nil:
			built.Blocked = err.Error()
		case node.GarageNode.DeletionTimestamp != nil:
			built.Blocked = "the GarageNode is being deleted"
		default:
			built.Blocked = node.WhySuspended()
		}
		nodes = append(nodes, built)
	}
	return nodes
}

// Preview returns the PVCs that Run would expand, and those that it cannot.
func Preview(ctx context.Context, env step.Env, snap observe.Snapshot) (steps preview.Steps) {
	state := Result{classes: pvcs.ReadClasses(ctx, env.Live, Classes(buildNodes(snap)))}
	for _, vol := range state.input(snap).all() {
		switch {
		case vol.live == nil || vol.live.Spec.Resources.Requests.Storage().Cmp(vol.claim.Size) >= 0:
			// There is nothing to resize.
		case vol.state == due:
			steps.Add(preview.Expand, "to "+vol.claim.Size.String(), vol.claim.Name)
		default:
			steps.Note(preview.Blocked, vol.why)
		}
	}
	return steps
}
