package lostnode

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/metadatarepair"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxLostNodes is the size limit of status.lostNodes.
const maxLostNodes = 128

// Input is the state that Decide evaluates.
type Input struct {
	observe.Snapshot
	// Layout is the layout plan for the same snapshot.
	Layout layout.Plan
	// Rebuild is what the verification of Plan.Resyncing waits for, or the zero Wait once it has passed.
	Rebuild fact.Fact[wait.Wait]
	// Volumes locates the volumes of the nodes that do not respond, by node name.
	Volumes map[string]fact.Fact[localvolume.Location]
	// Unplaceable names the nodes whose Kubernetes Node is gone, and for whose successor no Node or no volume was found.
	Unplaceable []string
	// WithoutSpareVolume names the nodes whose successor would not get all its volumes.
	WithoutSpareVolume []string
	// Retention has, for each PVC that a replacement or an automatic refill releases, what keeps its volume from being
	// retained. That is the zero Wait once it is retained.
	Retention map[types.UID]wait.Wait
	// BlockedOffloads names the nodes that cannot finish their table sync, because they have rows for a lost node.
	// It is empty while another node is down or can still finish its sync.
	BlockedOffloads []string
	// Permitted is true if the operator may act on spec.automaticRecovery.
	Permitted bool
	// Started is that of autorecovery.Input.
	Started time.Time
	Now     time.Time
}

// A Kind is a type of action.
type Kind string

const (
	// Request makes the user's request to replace a lost node, on behalf of automatic recovery.
	Request Kind = "Request"
	// RequestRefill is like Request, for a node whose data disk alone is empty.
	RequestRefill Kind = "RequestRefill"
	// Restart deletes a Pod that runs on an empty disk, so that the next one finds a disk that was mounted late.
	Restart Kind = "Restart"
	// Withdraw removes a Request, if it was not accepted.
	Withdraw Kind = "Withdraw"
	// Accept records a node as lost. It cannot be undone.
	Accept Kind = "Accept"
	// AcceptRole is Accept for a role without a GarageNode, and also requests its removal.
	AcceptRole Kind = "AcceptRole"
	// ClearRefusal removes the mark of RefuseRunning once the acknowledgement is withdrawn.
	ClearRefusal Kind = "ClearRefusal"
	// Fence stops a lost node's workload.
	Fence Kind = "Fence"
	// DeletePVCs deletes the PVCs that a lost node has used. Their volumes are retained.
	DeletePVCs Kind = "DeletePVCs"
	// DeleteNode deletes the GarageNode of a lost node, so that package workload creates its replacement.
	DeleteNode Kind = "DeleteNode"
	// Recreate deletes a generated node that stores no data and whose Kubernetes Node is gone, together with its PVCs.
	// Package workload then creates it again.
	Recreate Kind = "Recreate"
	// ReleasePVCs stops a node and finalizes its deleted data PVCs, which can destroy their volumes.
	ReleasePVCs Kind = "ReleasePVCs"
	// ResetDataLayout starts the Pod that lets Garage accept an empty data directory.
	ResetDataLayout Kind = "ResetDataLayout"
	// StopForReset stops a node that is not in a pool, until the Pod of ResetDataLayout has ended.
	StopForReset Kind = "StopForReset"
	// Finish removes the accept-data-volume-loss annotation.
	Finish Kind = "Finish"
)

// needsReread reports whether the action must be a transaction. The others follow from a consent or an accepted loss
// that no later observation can undo, or only remove an annotation.
func (k Kind) needsReread() bool {
	return !slices.Contains([]Kind{ClearRefusal, Fence, ResetDataLayout, Finish}, k)
}

// An Action is one operation on a GarageNode with the given node ID.
type Action struct {
	Kind Kind
	Node string
	ID   adminapi.NodeID
	// Host is the Kubernetes Node with the node's disks, if that is known.
	Host string
}

// A Finding is what one loss waits for. Its gate has the reason of the StorageRecoveryReady condition.
type Finding struct {
	wait.Wait
	ID adminapi.NodeID
}

// Plan is the result of Decide.
type Plan struct {
	Actions []Action
	// Lost is the next status.lostNodes. It does not include the targets of Accept actions.
	Lost []v1beta2.LostNode
	// Findings start with those that only the user can end.
	Findings []Finding
	// Resyncing lists the IDs whose recovery waits only for the verification.
	Resyncing []adminapi.NodeID
	// Rebuild is the next status.rebuild. Decide leaves it as it is.
	Rebuild v1beta2.RebuildStatus
	// Automatic has the next status.automaticRecovery.
	Automatic autorecovery.Plan
}

// Waits returns the waits of all findings.
func (p Plan) Waits() []wait.Wait {
	return lists.Map(p.Findings, func(finding Finding) wait.Wait { return finding.Wait })
}

type decision struct {
	Input
	plan Plan
	// witnesses are the responding members that have a role and are not lost, and the remote Admin API endpoints.
	witnesses []observe.Process
}

func newDecision(in Input) *decision {
	d := &decision{Input: in, plan: Plan{Rebuild: in.Cluster.Status.Rebuild}}
	for _, node := range in.WithoutLost().WithoutGateways().Nodes {
		p, known := in.Processes.Verified(node).Get()
		if known && adminapi.HasRole(p.Layout.Roles, p.ID) {
			d.witnesses = append(d.witnesses, p)
		}
	}

	view, isHandle := in.Processes.Of(observe.EndpointName).Get()
	if isHandle && view.Layout.Version > 0 {
		d.witnesses = append(d.witnesses, view)
	}

	for _, response := range in.SiteViews() {
		view, _ := response.Get()
		d.witnesses = append(d.witnesses, view)
	}
	return d
}

// Decide returns the next recovery actions and the findings to report.
func Decide(in Input) Plan {
	d := newDecision(in)
	for _, lost := range in.Cluster.Status.LostNodes {
		d.plan.Lost = append(d.plan.Lost, d.advance(lost))
	}

	d.planAutomaticRecovery()
	for _, node := range in.WithoutLost().WithoutGateways().Nodes {
		switch {
		case len(node.OutdatedPVCs()) > 0:
			d.report(node, d.releaseInheritedPVCs(node))
		case isRequestedAutomatically(node) && !d.mayAcceptAutomatically(node):
			d.do(Withdraw, node)
		case consent.Value(node.GarageNode, v1beta2.AnnotationAcknowledgeLostSource) != "":
			d.planAcceptance(node)
		case isRefused(node):
			d.do(ClearRefusal, node)
		case consent.Value(node.GarageNode, v1beta2.AnnotationAcceptDataVolumeLoss) != "":
			d.planDataVolume(node)
		default:
			d.diagnose(node)
		}
	}

	d.planDependentNodes()
	d.reportRepairs()
	d.planRoles()
	slices.SortStableFunc(d.plan.Findings, func(a, b Finding) int { return priority(a) - priority(b) })
	return d.plan
}

// findLosses is Decide for a suspended cluster. It plans no action, and leaves the user's requests for later.
func findLosses(in Input) Plan {
	d := newDecision(in)
	d.plan.Lost = in.Cluster.Status.LostNodes
	d.planAutomaticRecovery()
	for _, node := range in.WithoutLost().WithoutGateways().Nodes {
		d.diagnose(node)
	}

	d.reportRepairs()
	slices.SortStableFunc(d.plan.Findings, func(a, b Finding) int { return priority(a) - priority(b) })
	return d.plan
}

func (d *decision) reportRepairs() {
	for _, node := range d.WithoutLost().Nodes {
		w := metadatarepair.Wait(d.Snapshot, node, d.Now)
		if !w.Blocks() {
			continue
		}

		if crashesAfterRepair(node) {
			w.Cause = node.Name() + " still crashes, although its metadata database was replaced"
			w = w.With(d.remediesAfterRepair(node)...)
		}
		d.report(node, w)
	}
}

func (d *decision) do(kind Kind, node observe.Node) {
	d.plan.Actions = append(d.plan.Actions, Action{
		Kind: kind,
		Node: node.Name(),
		ID:   observe.RecordedID(node.GarageNode),
		Host: d.hostOf(node),
	})
}

func (d *decision) report(node observe.Node, w wait.Wait) {
	d.reportID(observe.RecordedID(node.GarageNode), node.Name(), w)
}

func (d *decision) reportID(id adminapi.NodeID, name string, w wait.Wait) {
	w.Operation = wait.Operation{Name: Operation, Step: name}
	d.plan.Findings = append(d.plan.Findings, Finding{Wait: w.On(name), ID: id})
}

func (d *decision) anyWitness(is func(observe.Process) bool) bool {
	return slices.ContainsFunc(d.witnesses, is)
}

func (d *decision) isUp(id adminapi.NodeID) bool {
	return d.anyWitness(func(p observe.Process) bool { return p.SeesUp(id) })
}

func (d *decision) hasRole(id adminapi.NodeID) bool {
	return d.anyWitness(func(p observe.Process) bool { return adminapi.HasRole(p.Layout.Roles, id) })
}

func (d *decision) hasStagedRole(id adminapi.NodeID) bool {
	return d.anyWitness(func(p observe.Process) bool {
		return slices.ContainsFunc(p.Layout.Staged, func(change adminapi.RoleChange) bool { return change.Node() == id })
	})
}

// isTracked reports whether a layout transition involves the node.
func (d *decision) isTracked(id adminapi.NodeID) bool {
	return d.anyWitness(func(p observe.Process) bool {
		_, tracked := p.History.Trackers[id]
		return tracked
	})
}

// planAcceptance accepts the user's declaration that the node is lost, or reports why it cannot.
func (d *decision) planAcceptance(node observe.Node) {
	var w wait.Wait
	drain := consent.Consent{On: node.GarageNode, Key: v1beta2.AnnotationDrain, Token: consent.True}
	lost := observe.ReplicasOf(node.Name())
	invalid := whyRequestInvalid(node, v1beta2.AnnotationAcknowledgeLostSource)
	up := d.whyNotProvedDown(node)
	switch {
	case invalid != "":
		w = gateDeclaration.Closed(invalid)
	case up != "" && isRefused(node):
		w = gateDeclaration.Closed(up)
	case up != "":
		w = gateConfirmed.Closed(up)
	case isRefused(node):
		refusal := consent.Consent{On: node.GarageNode, Key: v1beta2.AnnotationLostSourceRefused}
		w = gateDeclaration.Closed("it was running after that was requested").With(
			refusal.Withdraw("If it is lost now, confirm again").Discarding(lost...))
	case !node.DrainRequested():
		w = gateDeclaration.Closed("it also needs the annotation " + drain.Key + "=true").With(
			drain.Remedy("If it is lost, complete the request").Discarding(lost...))
	case hasInvalidReplacement(node):
		corrected := replacement(node)
		corrected.Token += string(NoLoss)
		w = gateDeclaration.Closed("its annotation " + corrected.Key + " is invalid, and may be meant to limit the loss").
			With(corrected.Remedy("To replace it and delete its PVCs once no data is at risk, correct that"))
	case exceedsConsent(d.Snapshot, node):
		w = gateDeclaration.Closed("that was confirmed while no data was at risk, but now " +
			WhyLossPossible(d.Snapshot, node) + ". The request continues if that ends").
			With(d.replaceRemedy(node, ifLost))
	case len(withRoom(d.plan.Lost, d.Nodes)) >= maxLostNodes:
		w = gateConfirmed.Closed("too many other recoveries are in progress")
	default:
		d.do(Accept, node)
		return
	}

	withdraw := drain.Withdraw(withdrawRequest)
	withdraw.Command = append(withdraw.Command, v1beta2.AnnotationAcknowledgeLostSource+"-",
		v1beta2.AnnotationRemoveLostRole+"-", v1beta2.AnnotationReplaceLostNode+"-")
	d.report(node, w.Gate.Closed(node.Name()+" is not accepted as lost: "+w.Cause).With(withdraw).With(w.Remedies...))
}

// mustRefuse reports whether the node is declared lost, but responds or is seen by any member. The operator never
// queries an external node.
func mustRefuse(snap observe.Snapshot, node observe.Node) bool {
	if !node.Confirms(v1beta2.AnnotationAcknowledgeLostSource) || isRefused(node) || snap.IsLost(node) {
		return false
	}
	_, responds := snap.Processes.Verified(node).Get()
	return responds || seenUp(snap, node)
}

func seenUp(snap observe.Snapshot, node observe.Node) bool {
	return snap.Processes.SeenByPeer(node) || snap.SiteViews().SeenByPeer(node)
}

func isRefused(node observe.Node) bool {
	return metav1.HasAnnotation(node.GarageNode.ObjectMeta, v1beta2.AnnotationLostSourceRefused)
}

// whyRequestInvalid explains why the annotation has no effect on the node, or returns "".
func whyRequestInvalid(node observe.Node, annotation string) string {
	if !node.Confirms(annotation) {
		return fmt.Sprintf("%s is not its node ID %q", annotation, observe.RecordedID(node.GarageNode))
	}
	return node.WhySuspended()
}

// whyNotProvedDown returns why stopping the node could stop a working member, or "".
func (d *decision) whyNotProvedDown(node observe.Node) string {
	id := observe.RecordedID(node.GarageNode)
	process, responds := d.Processes.Of(node.Name()).Get()
	switch {
	case responds && process.ID == id:
		return "it is running"
	case len(d.witnesses) == 0:
		return "no other member is running to confirm that it is down"
	case d.isUp(id):
		return "Garage still reports it as up, which can take 90 seconds to change"
	case responds && (d.hasRole(process.ID) || d.hasStagedRole(process.ID)):
		return fmt.Sprintf("its Pod runs node %.16s, which has a role; remove that role with the Garage CLI", process.ID)
	}

	return ""
}

// withRoom returns a copy of the records. If the list is full, it omits the oldest record that is no longer in use.
func withRoom(records []v1beta2.LostNode, nodes observe.Nodes) []v1beta2.LostNode {
	oldest := slices.IndexFunc(records, func(lost v1beta2.LostNode) bool {
		_, exists := nodes.WithID(adminapi.NodeID(lost.NodeID))
		return lost.Step == v1beta2.RecoveryCompleted && !exists
	})
	if len(records) < maxLostNodes || oldest < 0 {
		return slices.Clone(records)
	}
	return slices.Concat(records[:oldest], records[oldest+1:])
}

// advance returns the next state of a lost node's record.
func (d *decision) advance(lost v1beta2.LostNode) v1beta2.LostNode {
	id := adminapi.NodeID(lost.NodeID)
	node, exists := d.Nodes.WithID(id)
	requestedOnCluster := id == declaredRole(d.Cluster) && !isRoleRefused(d.Cluster, id)
	requestedOnNode := exists && node.Confirms(v1beta2.AnnotationRemoveLostRole)
	if requestedOnCluster || requestedOnNode {
		lost.RemoveRole = new(true)
	}
	if exists && replacement(node).Given() {
		lost.Replace = new(true)
	}
	if node.Workload != nil {
		d.do(Fence, node)
	}

	phase := v1beta2.RecoveryFencing
	if node.Workload == nil && node.Pod == nil && !d.isUp(id) {
		phase = d.phaseAfterFencing(lost)
	}
	if lost.Step != v1beta2.RecoveryCompleted {
		lost.Step = phase
	}

	var removal wait.Wait
	if exists && phase.AllowsDeletion() {
		removal = d.removeLostNode(node)
	}
	if removal.Blocks() {
		d.report(node, removal)
	} else if exists || phase != v1beta2.RecoveryCompleted {
		d.reportID(id, lost.GarageNodeName, d.awaitPhase(lost, phase, node))
	}
	return lost
}

func (d *decision) phaseAfterFencing(lost v1beta2.LostNode) v1beta2.RecoveryPhase {
	id := adminapi.NodeID(lost.NodeID)
	switch {
	case lost.Step == v1beta2.RecoveryCompleted || len(d.witnesses) == 0:
		return lost.Step
	case d.hasRole(id) && !ptr.Deref(lost.RemoveRole, false):
		return v1beta2.RecoveryWaitingForRoleRemoval
	case d.hasRole(id) && d.Layout.NeedsReplacement:
		return v1beta2.RecoveryWaitingForReplacement
	case d.hasRole(id):
		return v1beta2.RecoveryRemovingRole
	case d.isTracked(id):
		return v1beta2.RecoverySettlingLayout
	}

	d.requestVerification(id)
	if !d.isVerified() {
		return v1beta2.RecoveryResyncing
	}
	return v1beta2.RecoveryCompleted
}

func (d *decision) requestVerification(id adminapi.NodeID) {
	d.plan.Resyncing = append(d.plan.Resyncing, id)
}

// isVerified reports whether the requested verification has passed.
func (d *decision) isVerified() bool {
	waitingFor, known := d.Rebuild.Get()
	return known && !waitingFor.Blocks()
}

// planDataVolume advances the replacement of a data volume.
func (d *decision) planDataVolume(node observe.Node) {
	_, responds := d.Processes.Verified(node).Get()
	_, deleted := deletedPVCs(node)
	why := whyRequestInvalid(node, v1beta2.AnnotationAcceptDataVolumeLoss)
	switch {
	case why != "":
		d.report(node, gateDeclaration.Closed("The data volume of "+node.Name()+" is not replaced: "+why).With(
			dataConsent(node).Withdraw(withdrawRequest)))
	case node.External():
		d.report(node, gateDeclaration.Closed("The operator cannot replace the data volume of external node "+node.Name()).
			With(dataConsent(node).Withdraw("Repair the node on its host, and withdraw the request")))
	case d.metadataProblem(node) != "":
		d.diagnose(node)
	case len(deleted) > 0:
		d.planRelease(node, deleted)
	case !responds || node.Pod.DeletionTimestamp != nil:
		if len(node.TaskPods) == 0 && needsDataReset(node) {
			d.do(ResetDataLayout, node)
		}
		if node.Workload != nil && node.AwaitsTask(render.TaskResetDataLayout) {
			d.do(StopForReset, node)
		}
		d.report(node, awaitRestart(node))
	default:
		d.requestVerification(observe.RecordedID(node.GarageNode))
		if d.isVerified() {
			d.do(Finish, node)
		} else {
			d.report(node, d.awaitResync(node.Name()))
		}
	}
}

// needsDataReset reports whether an empty data directory may be why Garage crashes. If the reset has to stop the node,
// the cause must be certain. Otherwise a crash with another cause would make the operator stop the node repeatedly.
func needsDataReset(node observe.Node) bool {
	if node.GarageNode.InPool() {
		return node.LastCrash() != nil
	}
	return lacksDataMarker(node)
}

// planRelease releases the deleted data PVCs if the other nodes have their blocks, or the user accepts the loss. That
// consent names the PVC's UID, because the node ID outlives the volume and would also cover the next one.
func (d *decision) planRelease(node observe.Node, pvcs []string) {
	if node.Pod != nil && render.EphemeralVolume(node.Pod.Spec) != "" {
		d.report(node, gateDeclaration.Closedf("Releasing PVC %s would also lose the EmptyDir of Pod %s",
			msgfmt.Names(pvcs), node.Pod.Name).With(dataConsent(node).Withdraw(withdrawRequest),
			wait.Do("Then delete the Pod, and replace "+node.Name()+" as a lost node").
				Discarding(observe.ReplicasOf(node.Name())...)))
		return
	}

	unretained, checked := d.checkRetained(refilledPVCs(d.Cluster, node))
	if unretained.Blocks() {
		d.report(node, unretained)
	}
	if !checked || unretained.Blocks() {
		return
	}

	w := d.checkOtherReplicas(node)
	release := node.Release(pvcs...)
	if !w.Blocks() || release.Given() {
		d.do(ReleasePVCs, node)
		return
	}

	d.report(node, w.Gate.Closedf("PVC %s is kept, because it may have the last replica of some data: %s",
		msgfmt.Names(pvcs), w.Cause).With(release.Remedy("If that cannot be resolved, accept the loss")))
}

// checkOtherReplicas returns why the other nodes are not known to have all of the node's blocks.
func (d *decision) checkOtherReplicas(node observe.Node) wait.Wait {
	switch {
	case render.Factor(d.Cluster) == 1:
		return gateLastReplica.Closed("the replication factor is 1")
	case render.AllowsSingleReplicaWrites(d.Cluster):
		return gateLastReplica.Closed("the consistency mode is dangerous")
	case d.PendingLostNode() != "":
		return d.copyingGate().Closed(d.PendingLostNode() + " is lost")
	}

	for _, other := range d.WithoutLost().Nodes {
		_, kept := deletedPVCs(other)
		if len(kept) == 0 && (other.Confirms(v1beta2.AnnotationAcceptDataVolumeLoss) || other.Repairing()) {
			return d.copyingGate().Closed(other.Name() + " is still restoring its blocks")
		}
	}

	members := append(health.Members(d.WithoutLost()), health.RemoteMembers(d.Snapshot)...)
	why := cmp.Or(health.Why(members, node.Name()), d.Layout.PendingResync.Cause)
	if !d.Layout.PendingResync.Gate.HasDeadline() {
		return d.copyingGate().If(why != "", why)
	}
	return gateOtherReplicas.If(why != "", why)
}

// copyingGate returns the gate at which a deleted PVC waits for other nodes to copy data. The user is offered to give
// up the PVC only if that work needs the user, and not because it takes long.
func (d *decision) copyingGate() wait.Gate {
	for _, w := range wait.ForUser(d.Cluster.Status.Waits) {
		if w.Gate != gateOtherReplicas.Name {
			return gateOtherReplicas
		}
	}
	return gateOthersCopied
}

// deletedPVCs returns the names of the node's deleted PVCs that the operator's finalizer preserves.
func deletedPVCs(node observe.Node) (metadata string, data []string) {
	for _, pvc := range node.ManagedPVCs() {
		if pvc.DeletionTimestamp == nil || !slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim) {
			continue
		}
		if pvc.Name == render.MetadataPVCOf(node.GarageNode) {
			metadata = pvc.Name
		} else {
			data = append(data, pvc.Name)
		}
	}

	return metadata, data
}
