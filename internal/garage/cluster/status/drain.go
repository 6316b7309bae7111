package status

import (
	"fmt"
	"math"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// drained is the journal of a drain with what was measured. What is not known now stays as it was.
func drained(plan *drain.Plan, was v1beta2.StorageDrain) v1beta2.StorageDrain {
	j := plan.Journal
	if j == nil {
		return v1beta2.StorageDrain{}
	}
	bytes, _ := j.Role.Capacity.Storage()
	next := v1beta2.StorageDrain{
		GarageNodeName: j.Name, GarageNodeID: string(j.ID), LayoutVersion: number(j.Version), TargetHash: j.Hash,
		Role:    v1beta2.DrainedRole{Zone: j.Role.Zone, Tags: j.Role.Tags, Capacity: resource.NewQuantity(number(bytes), resource.BinarySI)},
		Refused: msgfmt.UpTo(j.Refused, 1024), StartedAt: at(j.StartedAt), SeenLayoutVersion: number(j.Seen), RoleHash: j.Roles,
		SettledAt: at(j.SettledAt), QuietSince: at(j.EmptyAt), CompletedAt: at(j.CompletedAt),
		Copies: repairs(j.Copies), Checks: repairs(j.Checks), SourceRepair: repair(j.Source), Recount: repair(j.Recount),
		Listing: listing(j.Listed), LastListing: listing(j.Last),
		Step: string(plan.Step), Rows: class(plan.Figures.Rows, was.Rows), QueueLength: class(plan.Figures.Queue, was.QueueLength),
		Blocks: class(plan.Figures.Files, was.Blocks), DestinationsLeft: new(int32(min(plan.Figures.Destinations, math.MaxInt32))),
		EarliestEnd: at(plan.Earliest),
	}
	if j.Cancelled {
		next.Cancelled = new(true)
	}
	for _, paced := range j.Paced {
		next.Paced = append(next.Paced, v1beta2.PacedNode{NodeID: string(paced.Node), ResyncTranquility: number(paced.Was)})
	}
	return next
}

func number(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

// at is a time as the API keeps it, in whole seconds; nil for none.
func at(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return new(metav1.NewTime(t.Truncate(time.Second)))
}

// class is the power of ten that a figure is not above, so that it changes seldom.
func class(figure fact.Fact[uint64], was *int64) *int64 {
	n, known := figure.Get()
	if !known {
		return was
	}
	bound := int64(0)
	if n > 0 {
		bound = 1
	}
	for uint64(bound) < n && bound <= math.MaxInt64/10 {
		bound *= 10
	}
	return &bound
}

func repairs(all []drain.Repair) []v1beta2.DrainRepair {
	var out []v1beta2.DrainRepair
	for i := range all {
		out = append(out, repair(&all[i]))
	}
	return out
}

func repair(r *drain.Repair) v1beta2.DrainRepair {
	if r == nil || r.At.IsZero() {
		return v1beta2.DrainRepair{}
	}
	out := v1beta2.DrainRepair{
		NodeID: string(r.Node), Life: r.Life, StartedAt: at(r.At), Baseline: new(number(r.Baseline)), Worker: number(r.Worker), DoneAt: at(r.DoneAt),
	}
	for _, id := range r.Idle {
		out.Idle = append(out.Idle, number(id))
	}
	return out
}

func listing(l *drain.Listed) v1beta2.DrainListing {
	if l == nil {
		return v1beta2.DrainListing{}
	}
	out := v1beta2.DrainListing{Token: l.Token, Life: l.Life, OrderedAt: at(l.At)}
	if l.Empty {
		out.Empty = new(true)
	}
	return out
}

// DrainJournal is the other way round: what the status says, as the drain's concern reads it; nil outside of a drain.
func DrainJournal(said v1beta2.StorageDrain) *drain.Journal {
	if said.GarageNodeName == "" {
		return nil
	}
	capacity := ptr.Deref(said.Role.Capacity, resource.Quantity{})
	j := &drain.Journal{
		Name: said.GarageNodeName, ID: adminapi.NodeID(said.GarageNodeID),
		Role:    adminapi.Role{Zone: said.Role.Zone, Tags: said.Role.Tags, Capacity: adminapi.Bytes(uint64(capacity.Value()))},
		Version: uint64(said.LayoutVersion), Hash: said.TargetHash, Refused: said.Refused, StartedAt: then(said.StartedAt),
		Cancelled: ptr.Deref(said.Cancelled, false), Seen: uint64(said.SeenLayoutVersion), Roles: said.RoleHash,
		SettledAt: then(said.SettledAt), EmptyAt: then(said.QuietSince), CompletedAt: then(said.CompletedAt),
		Source: readRepair(said.SourceRepair), Recount: readRepair(said.Recount), Listed: readListing(said.Listing), Last: readListing(said.LastListing),
	}
	for i := range said.Copies {
		j.Copies = append(j.Copies, *readRepair(said.Copies[i]))
	}
	for i := range said.Checks {
		j.Checks = append(j.Checks, *readRepair(said.Checks[i]))
	}
	for _, paced := range said.Paced {
		j.Paced = append(j.Paced, drain.Paced{Node: adminapi.NodeID(paced.NodeID), Was: uint64(paced.ResyncTranquility)})
	}
	return j
}

func then(t *metav1.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.Time
}

func readRepair(said v1beta2.DrainRepair) *drain.Repair {
	if said.NodeID == "" {
		return nil
	}
	r := &drain.Repair{
		Node: adminapi.NodeID(said.NodeID), Life: said.Life, At: then(said.StartedAt), Baseline: uint64(ptr.Deref(said.Baseline, 0)),
		Worker: uint64(said.Worker), DoneAt: then(said.DoneAt),
	}
	for _, id := range said.Idle {
		r.Idle = append(r.Idle, uint64(id))
	}
	return r
}

func readListing(said v1beta2.DrainListing) *drain.Listed {
	if said.Token == "" {
		return nil
	}
	return &drain.Listed{Token: said.Token, Life: said.Life, At: then(said.OrderedAt), Empty: ptr.Deref(said.Empty, false)}
}

// Drain is what a pass has found out about taking a node away.
type Drain struct {
	drain.Plan
	// Source is the node that somebody wants to be taken away, or that is; empty for none.
	Source string
}

// Takes says that the node is on its way out.
func (d *Drain) Takes(node string) bool {
	return d != nil && d.Journal != nil && !d.Journal.Cancelled && d.Journal.Name == node
}

// drainReady says whether a node is being taken away, how far that is, and what it waits for.
func (r Report) drainReady(said v1beta2.StorageDrain) metav1.Condition {
	not := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionFalse, reason, message)
	}
	before := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta2.ConditionStorageDrainReady)
	switch {
	case r.Drain == nil && before != nil:
		return *before
	case r.Drain == nil || r.Drain.Step == "":
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionTrue, v1beta2.ReasonIdle, "no node is being taken away")
	case r.Drain.Step == drain.E0:
		return not(r.refusal(), r.yours()+msgfmt.Because(r.Drain.Source+" is to be taken away, which cannot begin", r.Drain.gates()))
	case r.Drain.Journal != nil && !r.Drain.Journal.CompletedAt.IsZero():
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionTrue, v1beta2.ReasonCompleted, r.yours()+r.Drain.Source+" holds nothing that is needed, and may be deleted")
	}
	message := r.Drain.progress(said)
	if how := r.giveUp(); how != "" {
		message += "; if " + r.Drain.Source + " is lost for good, give up what only it has, and delete it: " + how
	} else if how := r.callOff(); how != "" {
		message += "; to call it off, " + how
	}
	if r.Drain.steps() {
		message = r.yours() + message
	}
	return not(v1beta2.ReasonDraining, message)
}

// yours is what a drain does not show of a node that runs elsewhere, or where there are fewer than three copies. It goes before everything
// else, of which the end may be cut off.
func (r Report) yours() string {
	message := ""
	if source, exists := r.nodes().Get(r.Drain.Source); exists && source.External() {
		message = source.Name() + " runs elsewhere, so that nobody looks at its disks (E7): that no block is left there is Garage's word alone; "
	}
	factor := render.Factor(r.Cluster)
	if factor >= 3 {
		return message
	}
	message += fmt.Sprintf("with a replication factor of %d a scrub and a blockRc repair before the drain are yours: it sees that a block is there, not that its bytes are right; ", factor)
	if !ptr.Deref(r.Cluster.Spec.Storage.DataFsync, false) {
		message += "and with storage.dataFsync off, a host that loses its power within about a minute of a copy can lose it; "
	}
	return message
}

// giveUp is what a person does about a node that is lost when its role has gone: without its word there is neither a proof nor a way back. Empty while it
// answers.
func (r Report) giveUp() string {
	node, exists := r.nodes().Get(r.Drain.Source)
	view, seen := r.view()
	_, answers := r.known()[r.Drain.Source]
	if !exists || !seen || answers || node.External() || view.Layout.Version == 0 || !r.Processes.Away(r.recorded(node.Name()), r.Asked) ||
		adminapi.HasRole(view.Layout.Roles, r.recorded(node.Name())) {
		return ""
	}
	return fmt.Sprintf("kubectl annotate garagenode %s -n %s %s=true", node.Name(), r.Cluster.Namespace, v1beta2.AnnotationAllowMissingData)
}

// callOff is what a person does who wants the node to stay; empty where it is too late, or done.
func (r Report) callOff() string {
	node, exists := r.nodes().Get(r.Drain.Source)
	switch {
	case !r.Drain.steps() || !exists || node.GarageNode.DeletionTimestamp != nil:
		return ""
	case node.Marked():
		return fmt.Sprintf("kubectl annotate garagenode %s -n %s %s-", node.Name(), r.Cluster.Namespace, v1beta2.AnnotationDrain)
	}
	if ordinal, auto := render.Ordinal(node.GarageNode); auto {
		return fmt.Sprintf("put spec.storage.replicas back to %d", ordinal+1)
	}
	return ""
}

// refusal is the reason of what holds the beginning: what a person has to change goes before what passes.
func (r Report) refusal() string {
	closed := map[string]bool{}
	for _, gate := range r.Drain.Gates {
		closed[gate.Name] = true
	}
	for _, known := range []struct{ gate, reason string }{
		{drain.GateMode, v1beta2.ReasonUnsupportedConsistencyMode}, {drain.GatePeers, v1beta2.ReasonUnverifiedPeersBlocked},
		{drain.GateBusy, v1beta2.ReasonWaitingForStorageRollout},
	} {
		if closed[known.gate] {
			return known.reason
		}
	}
	return v1beta2.ReasonWaitingForClusterHealth
}

func (d Drain) gates() string {
	var why []string
	for _, gate := range d.Gates {
		why = append(why, gate.Name+" ("+gate.Why+")")
	}
	return msgfmt.Clauses(why)
}

// what is done with the source.
func (d Drain) what() string {
	if d.Step == drain.EC {
		return d.Source + " gets its role back"
	}
	if d.Step == drain.EG {
		return d.Source + " is gone, and nothing shows that what it held is on the other nodes"
	}
	return d.Source + " is being taken away"
}

// steps says that the drain is on its way to a proof.
func (d Drain) steps() bool { return d.Step != drain.EC && d.Step != drain.EG }

// progress is where a drain stands, in figures that change seldom.
func (d Drain) progress(said v1beta2.StorageDrain) string {
	parts := []string{d.what()}
	if d.steps() {
		parts = append(parts, fmt.Sprintf("step %s of E1 to E9", d.Step))
	}
	for _, figure := range []struct {
		most *int64
		what string
	}{{said.Rows, "rows left on it"}, {said.QueueLength, "blocks in its queue"}, {said.Blocks, "blocks on its disks"}} {
		switch {
		case figure.most == nil || !d.steps():
		case *figure.most == 0:
			parts = append(parts, "no "+figure.what)
		default:
			parts = append(parts, fmt.Sprintf("at most %d %s", *figure.most, figure.what))
		}
	}
	message := strings.Join(parts, ", ")
	if said.EarliestEnd != nil {
		message += "; the end is not before " + said.EarliestEnd.UTC().Format(time.DateTime) + " UTC"
	}
	if why := d.gates(); why != "" {
		message += "; waiting for " + why
	}
	return message
}

// blocked says whether fewer nodes are asked for than there are copies.
func (r Report) blocked() metav1.Condition {
	if r.ScaleDown != "" {
		return condition(v1beta2.ConditionStorageScaleDownBlocked, metav1.ConditionTrue, v1beta2.ReasonWouldDropBelowReplicationFactor, r.ScaleDown)
	}
	return condition(v1beta2.ConditionStorageScaleDownBlocked, metav1.ConditionFalse, v1beta2.ReasonScaleDownSafe, "there are nodes enough for every copy")
}

// drainOf says how a node stands that is to be taken away; nothing where that is not said of it.
func (r Report) drainOf(node observe.Node, next v1beta1.GarageNodeStatus) []metav1.Condition {
	say := func(value metav1.ConditionStatus, reason, message string) []metav1.Condition {
		return []metav1.Condition{condition(v1beta1.ConditionDrainPrepared, value, reason, message)}
	}
	if why := markedInVain(node, next); why != "" && (r.Drain == nil || r.Drain.Source != node.Name()) {
		return say(metav1.ConditionFalse, v1beta1.ReasonPreparationBlocked, why)
	}
	switch {
	case r.Drain == nil:
		return nil
	case r.Drain.Source != node.Name():
		if node.Marked() && NeverInLayout(next) {
			return say(metav1.ConditionTrue, v1beta1.ReasonPreparedNotInLayout, "it has never had a role in the layout, and may be deleted")
		}
		return nil
	case r.Drain.Step == drain.E0:
		return say(metav1.ConditionFalse, v1beta1.ReasonPreparationBlocked, msgfmt.Because("it cannot begin to give away what it holds", r.Drain.gates()))
	case r.Drain.Journal == nil || r.Drain.Journal.Cancelled:
		return nil
	case next.DrainProof.NodeID != "":
		return say(metav1.ConditionTrue, v1beta1.ReasonPreparedForDeletion, "everything on it is on the other nodes: it may be deleted")
	}
	return say(metav1.ConditionFalse, v1beta1.ReasonPreparing, msgfmt.Because("it gives away what it holds, step "+string(r.Drain.Step), r.Drain.gates()))
}

// NeverInLayout says that a node was never given a role.
func NeverInLayout(said v1beta1.GarageNodeStatus) bool {
	return said.EverInLayout == nil && !ptr.Deref(said.InLayout, false)
}

// proof is what is on record of a drained node. It is written when all can be seen, and stays as long as the journal of the drain stands
// behind it and nothing is seen to the contrary.
func (r Report) proof(node observe.Node, id adminapi.NodeID) v1beta1.DrainProof {
	was := node.GarageNode.Status.DrainProof
	if r.Drain == nil {
		return was // the pass did not come to it
	}
	j := r.Drain.Journal
	switch {
	case j == nil || j.Name != node.Name() || j.ID != id || j.CompletedAt.IsZero():
		return v1beta1.DrainProof{}
	case was.CompletedAt.Equal(at(j.CompletedAt)):
		return was
	case !r.Drain.Proved:
		return v1beta1.DrainProof{}
	}
	return v1beta1.DrainProof{
		TransactionID: fmt.Sprintf("%.16s-%d", j.ID, j.Version), NodeID: string(j.ID), PodUID: node.GarageNode.Status.ObservedPodUID,
		LayoutVersion: number(j.Seen), RoleHash: j.Roles, CompletedAt: at(j.CompletedAt),
	}
}

// Proof is the identity of a node that is proved to hold nothing that is needed; empty for no proof. Both have to say so, the node and
// the journal of the drain: what a leader has written that decided on an old journal is no proof.
func Proof(cluster *v1beta2.GarageCluster, node v1beta1.GarageNodeStatus) adminapi.NodeID {
	if cluster == nil {
		return ""
	}
	said, proof := cluster.Status.StorageDrain, node.DrainProof
	if said.CompletedAt.IsZero() || said.GarageNodeID != proof.NodeID || !said.CompletedAt.Equal(proof.CompletedAt) {
		return ""
	}
	return adminapi.NodeID(proof.NodeID)
}
