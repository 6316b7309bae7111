package layout

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// RequestKind is a layout operation that the user can request by annotation.
type RequestKind string

const (
	// RequestRevert reverts all staged changes, including those of other writers.
	RequestRevert RequestKind = "Revert"
	// RequestForce applies the first layout without waiting for missing nodes.
	RequestForce RequestKind = "Force"
	// RequestSkip advances the layout without acknowledgement from dead nodes.
	RequestSkip RequestKind = "Skip"
)

// Request is a layout operation requested by the user.
type Request struct {
	Kind RequestKind
	// AllowMissing is the layout version for which a RequestSkip accepts missing data, or 0.
	AllowMissing uint64
	// Hash identifies the state for which the request was accepted; it runs only against that state. It is empty before
	// acceptance.
	Hash string
}

func (r *Request) isAccepted() bool { return r.Hash != "" }

func (r *Request) allowsMissingData() bool { return r.AllowMissing != 0 }

// Verdict is the result of evaluating a Request.
type Verdict struct {
	// Refused explains why the request cannot be executed. It is empty if it can.
	Refused string
	// Done reports whether the request is already fulfilled.
	Done bool
	// Hash identifies the state that the request would act on.
	Hash string
}

// Evaluate returns whether the input's Request is done, refused or executable. The Request must not be nil.
func Evaluate(in Input) Verdict {
	v := view{Input: in, writer: in.chooseWriter()}
	if v.writer == nil {
		return in.Request.refuseIfNew("no node is reachable")
	}

	seen, _ := v.writer.View.Get() // the writer's view is always known
	v.layout = seen.Layout
	v.change, v.reason = in.nextChange(v.layout)

	evaluators := map[RequestKind]func(view) Verdict{
		RequestRevert: evaluateRevert,
		RequestForce:  evaluateForce,
		RequestSkip:   evaluateSkip,
	}

	evaluate := evaluators[in.Request.Kind]
	return evaluate(v)
}

// refuseIfNew refuses a new request. An accepted request keeps waiting, because the obstacle may be transient.
func (r *Request) refuseIfNew(why string) Verdict {
	if r.isAccepted() {
		return Verdict{Hash: r.Hash}
	}
	return Verdict{Refused: why}
}

// bindTo accepts the request for the state with the given hash, unless it was accepted for a different state.
func (r *Request) bindTo(hash, moved string) Verdict {
	if r.isAccepted() && r.Hash != hash {
		return Verdict{Refused: moved}
	}
	return Verdict{Hash: hash}
}

// requested reports whether an accepted request has the given kind and hash.
func (in Input) requested(kind RequestKind, hash string) bool {
	return in.Request != nil && in.Request.Kind == kind && in.Request.isAccepted() && in.Request.Hash == hash
}

func evaluateRevert(v view) Verdict {
	staged := v.stagedNow()
	if staged.IsEmpty() {
		return Verdict{Done: true}
	}
	if same(staged, v.change) {
		return Verdict{Refused: "the staged changes match the spec and would be staged again"}
	}
	if closed := wait.Check(v, withdrawChecks...); len(closed) > 0 {
		return v.Request.refuseIfNew(closed[0].Cause)
	}
	return v.Request.bindTo(Hash(staged),
		"the staged changes were modified after the request was accepted: "+msgfmt.Names(describe(staged)))
}

func evaluateForce(v view) Verdict {
	if len(v.layout.Roles) > 0 {
		if v.Request.isAccepted() || v.change.IsEmpty() {
			return Verdict{Done: true}
		}
		return Verdict{Refused: "a layout already exists; force-layout-apply only affects the initial layout"}
	}

	hash := Hash(v.change)
	forced := v
	forced.Request = &Request{Kind: RequestForce, Hash: hash}
	if closed := wait.Check(forced, checks...); len(closed) > 0 {
		return v.Request.refuseIfNew(closed[0].Cause)
	}
	if why := v.earlierRejection(hash); why != "" {
		return Verdict{Refused: why}
	}
	return v.Request.bindTo(hash, "the set of nodes for the initial layout changed after the request was accepted")
}

// evaluateSkip refuses to skip a node that could return, unless the request allows missing data for this version.
func evaluateSkip(v view) Verdict {
	allow := v.Request.AllowMissing
	current := v.layout.Version
	switch {
	case v.Request.allowsMissingData() && allow != current:
		return Verdict{
			Refused: fmt.Sprintf("allow-missing-data names version %d, but the current layout version is %d", allow, current),
		}
	case len(v.laggingNodes()) == 0 && (v.Request.isAccepted() || !checkSynced(v).Blocks()):
		return Verdict{Done: true}
	case len(v.laggingNodes()) == 0:
		return Verdict{Refused: "the layout is not waiting for any dead node"}
	}

	if why := v.whySkipUnsafe(); why != "" {
		return v.Request.refuseIfNew(why)
	}
	return v.Request.bindTo(v.skipHash(), "the set of nodes to skip changed after the request was accepted")
}

// whySkipUnsafe returns why skipping is unsafe now, or "".
func (v view) whySkipUnsafe() string {
	dead := v.deadNodes()
	if why := liveMemberProblem(v, dead); why != "" {
		return why
	}
	if why := whyNotDead(v, dead); why != "" {
		return why
	}
	return whyDeadNodeNeeded(v, dead)
}

// laggingNodes returns the nodes whose trackers the request would advance.
func (v view) laggingNodes() []adminapi.NodeID {
	seen, _ := v.writer.View.Get() // the writer's view is always known
	dead := v.deadNodes()
	var found []adminapi.NodeID
	for id, tracker := range seen.History.Trackers {
		_, down := dead[id]
		late := tracker.Ack < v.layout.Version
		unsynced := late || tracker.Sync < v.layout.Version
		if (down && late) || (v.Request.allowsMissingData() && unsynced) {
			found = append(found, id)
		}
	}

	slices.Sort(found)
	return found
}

// deadNodes returns the display names of the nodes in active layout versions that the writer sees as down.
func (v view) deadNodes() map[adminapi.NodeID]string {
	seen, _ := v.writer.View.Get() // the writer's view is always known
	found := map[adminapi.NodeID]string{}
	for id := range seen.History.Trackers {
		if !sees(seen, id) {
			found[id] = fmt.Sprintf("node %.16s", id)
		}
	}

	for _, node := range v.Nodes {
		if _, is := found[node.ID]; is {
			found[node.ID] = node.Name
		}
	}
	return found
}

func sees(seen View, id adminapi.NodeID) bool {
	return seen.Status.IsUp(id)
}

// liveMemberProblem returns a reason if a member that is not dead is unreachable or reports another layout. A node
// that only the writer considers dead may just be partitioned from it.
func liveMemberProblem(v view, dead map[adminapi.NodeID]string) string {
	for _, node := range v.Nodes {
		_, down := dead[node.ID]
		if down || node.External || !adminapi.HasRole(v.layout.Roles, node.ID) {
			continue
		}

		seen, known := node.View.Get()
		switch {
		case !known:
			return node.Name + ": " + node.View.Why()
		case seen.Layout.Version != v.layout.Version || !SameRoles(seen.Layout, v.layout):
			return fmt.Sprintf("%s and %s report different layouts", node.Name, v.writer.Name)
		}
	}

	return ""
}

// whyNotDead returns a reason if a supposedly dead node responds or is seen by another member.
func whyNotDead(v view, dead map[adminapi.NodeID]string) string {
	for _, id := range slices.Sorted(maps.Keys(dead)) {
		for _, node := range v.Nodes {
			seen, known := node.View.Get()
			switch {
			case known && node.ID == id:
				return dead[id] + " is reachable, but disconnected from the other nodes"
			case known && sees(seen, id):
				return fmt.Sprintf("%s sees %s, which %s does not", node.Name, dead[id], v.writer.Name)
			}
		}
	}

	return ""
}

// whyDeadNodeNeeded returns a reason if a dead node could return or still has a role in the current layout.
func whyDeadNodeNeeded(v view, dead map[adminapi.NodeID]string) string {
	if v.Request.allowsMissingData() {
		return ""
	}

	const anyway = "; if it is permanently lost, also set garage.rajsingh.info/allow-missing-data to the " +
		"current layout version"
	for _, id := range slices.Sorted(maps.Keys(dead)) {
		if adminapi.HasRole(v.layout.Roles, id) {
			return dead[id] + " still has a role in the current layout, so skipping it would not unblock the layout" +
				v.removeRoleHint(id)
		}
		for _, node := range v.Nodes {
			if node.ID == id && node.MayReturn != "" {
				return fmt.Sprintf("%s could come back: %s%s", node.Name, node.MayReturn, anyway)
			}
		}
	}

	return ""
}

// removeRoleHint tells the user how to remove the role of a permanently lost node, or why that is impossible.
func (v view) removeRoleHint(id adminapi.NodeID) string {
	if StorageNodesExcept(v.layout.Roles, id) < v.Factor {
		return fmt.Sprintf(", and Garage requires at least %d storage nodes", v.Factor)
	}
	return fmt.Sprintf("; if it is permanently lost, first remove its role from any Garage Pod: /garage layout "+
		"remove %.16s; /garage layout apply --version %d", id, v.layout.Version+1)
}

// skipHash identifies a skip by its version, its allow-missing-data value and the affected nodes.
func (v view) skipHash() string {
	dead := slices.Sorted(maps.Keys(v.deadNodes()))
	return digest.Of([]any{v.layout.Version, v.Request.AllowMissing, v.laggingNodes(), dead})
}

// skip returns the action for an accepted skip request that is safe to run now, or nil.
func (v view) skip() *Action {
	if v.Request == nil || v.Request.Kind != RequestSkip {
		return nil
	}

	hash := v.skipHash()
	late := v.laggingNodes()
	if !v.requested(RequestSkip, hash) || len(late) == 0 || v.whySkipUnsafe() != "" {
		return nil
	}

	names := lists.Map(late, func(id adminapi.NodeID) string { return fmt.Sprintf("%.16s", id) })
	return &Action{
		Kind:         Skip,
		Writer:       v.writer.ID,
		Version:      v.layout.Version,
		Hash:         hash,
		AllowMissing: v.Request.allowsMissingData(),
		For:          "continuing without acknowledgement from " + msgfmt.Names(names),
	}
}

// Discards returns what the input's Request gives up, and the user's consent to that.
func Discards(in Input) (lost loss.Loss, consent string) {
	v := view{Input: in, writer: in.chooseWriter()}
	if v.writer == nil || in.Request == nil {
		return nil, ""
	}

	seen, _ := v.writer.View.Get() // the writer's view is always known
	v.layout = seen.Layout
	switch {
	case in.Request.Kind == RequestRevert:
		for _, change := range describe(v.stagedNow()) {
			lost = append(lost, loss.Whole("staged layout change", change))
		}
		return lost, "the annotation " + v1beta2.AnnotationRevertLayout + " is set"
	case in.Request.AllowMissing == v.layout.Version:
		for _, id := range v.laggingNodes() {
			name := fmt.Sprintf("%.16s", id)
			if i := slices.IndexFunc(v.Nodes, func(node Node) bool { return node.ID == id }); i >= 0 {
				name = v.Nodes[i].Name
			}
			lost = append(lost, loss.Unknown("node", name, "unsynced object"))
		}
	}

	return lost, "the annotation " + v1beta2.AnnotationAllowMissingData + " names the layout version"
}
