package rollout

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// A Plan is the next step, or what it waits for.
type Plan struct {
	// Step, when set, may be taken now.
	Step *Step
	// Next is the server that the gates are about: the next to be touched, empty when the last step has only to
	// prove complete.
	Next *Step
	// Gates are the facts that hold the next step back, in order.
	Gates []gates.Gate
	// Paused says that spec.rollout.paused holds the next step back, whatever the gates say.
	Paused bool
	// Forced says that a person has ordered the step, whatever the gates say.
	Forced bool
	// Fence is a server that was chosen for a step that did not come about, and that the journal is about to drop. Its
	// StatefulSet has to be marked first: a write of that step may still be on its way.
	Fence string
	// Journal is what status.rollout must say before the step is taken; nil when no rollout is under way.
	Journal *v1beta1.RolloutStatus
}

// view is the World as seen for one step.
type view struct {
	World
	servers observe.Servers
	// next is the server of the step, empty where there is none.
	next string
	// removes says that the step takes it away for good.
	removes bool
	// apart says that its step is under way: its own state does not count.
	apart bool
}

// Decide says which server may be touched now, if any. now is used only as the time at which a gate is first
// seen closed.
func Decide(w World, now metav1.Time) Plan {
	servers, known := w.Servers.Get()
	if !known {
		return Plan{Gates: []gates.Gate{{Name: string(v1beta1.GateReady), Why: w.Servers.Why()}}, Journal: w.Journal}
	}
	waiting := order(w, servers)
	if len(waiting) == 0 && w.current() == "" {
		return Plan{} // nothing to do, and nothing begun that has to prove itself
	}
	plan := next(w, servers, waiting)
	if plan.Next != nil || len(plan.Gates) > 0 { // or else the last step has proved complete
		plan.Journal = journal(w, servers, waiting, plan, now)
	}
	plan.Fence = fence(w, servers, plan.Journal)
	return plan
}

// next chooses the next step, if one is left, and says what holds it.
func next(w World, servers observe.Servers, waiting []Step) Plan {
	v := view{World: w, servers: servers}
	var plan Plan
	if len(waiting) > 0 {
		plan.Next, plan.Forced = choose(v, waiting)
		plan.Paused = w.Paused && !plan.Forced && !halfGone(servers, *plan.Next)
		v.next, v.removes = plan.Next.Server, plan.Next.Kind == Remove
		v.apart = v.next == w.current()
	}
	if plan.Next == nil || plan.Next.Kind == Remove || !v.takesNothing(v.next) {
		plan.Gates = gates.Closed(v, checks)
	}
	if plan.Forced || len(plan.Gates) == 0 && !plan.Paused {
		plan.Step = plan.Next
	}
	return plan
}

// halfGone says that the server's removal has begun: that is carried through, paused or not (nats-operator v1 design, 4.5 Removal).
func halfGone(servers observe.Servers, step Step) bool {
	return step.Kind == Remove && servers.Get(step.Server).StatefulSet == nil
}

// current is the server whose step has begun and is not proved complete.
func (w World) current() string {
	if w.Journal == nil {
		return ""
	}
	return w.Journal.Current
}

// takesNothing says that a new template takes nothing away by that server, since it does not run: it has never been up; or
// its own step is under way; or it cannot come up as it is, and no other was begun with that does not run either. A server
// that is only about to come back keeps its template, and the gate waits for it: if the target is bad, it is one of those
// that still work. Nor does one lose a store that is in its Pod, where it has run: the same Pod may come up again with it.
func (v view) takesNothing(name string) bool {
	server := v.servers.Get(name)
	if _, answers := v.Settled.Servers[name]; answers || !server.Stopped() {
		return false
	}
	current := v.current()
	switch {
	case !v.EverUp[name] && v.recorded(), current == name && server.TemplateRevision() == v.Journal.TargetRevision:
		return true
	case !server.Stuck(), v.keeps(server):
		return false
	case current == "":
		return true
	case current == name: // its step was journalled and has not come about
		return !v.unproven(name)
	}
	return !v.servers.Get(current).Stopped() && !v.unproven(name)
}

// keeps says that the server's Pod may have a store in it that has served.
func (v view) keeps(server observe.Server) bool {
	return v.goes(server) && server.HasRun() && (v.Served[server.Name] || !v.recorded())
}

// goes says that the server's store goes with its Pod: it is on no claim, or on one that is being deleted, which only the Pod holds up.
func (v view) goes(server observe.Server) bool {
	return v.Ephemeral || server.ClaimGoes()
}

// recorded says that it would be on record what a server has been: none is Ready that does not answer. Where the controller cannot ask
// the servers at all, as behind a NetworkPolicy, they may have served for months.
func (v view) recorded() bool {
	return !slices.ContainsFunc(v.Planned, func(name string) bool {
		_, answers := v.Settled.Servers[name]
		return !answers && v.servers.Get(name).NotServing() == ""
	})
}

// unproven says that a server other than that one was written for the target and does not say itself that it runs it. The
// journal cannot tell: it names one server, and may have gone on from another on facts that were stale. Nor can the state of
// a container: one that crashes runs for a moment each time. Ready it need not be: for that it may need the others.
func (v view) unproven(name string) bool {
	return slices.ContainsFunc(v.Planned, func(other string) bool {
		server := v.servers.Get(other)
		return other != name && server.StatefulSet != nil && !v.needsRestart(server) && v.Settled.Servers[other].ConfigRevision != v.Target
	})
}

// fence is the journalled server, if the journal is about to drop it, or the revision that it was chosen for, and its step has not come about:
// its StatefulSet is not at that revision. One that is was written, and a write that was sent before that fails.
func fence(w World, servers observe.Servers, next *v1beta1.RolloutStatus) string {
	if w.current() == "" || next != nil && next.Current == w.current() && next.TargetRevision == w.Journal.TargetRevision {
		return ""
	}
	server := servers.Get(w.current())
	if server.StatefulSet == nil || server.TemplateRevision() == w.Journal.TargetRevision {
		return ""
	}
	return server.Name
}

// order lists what is still to be done: servers beyond the plan first, then restarts; the highest ordinal
// first, and the meta leader's server last, since each step down is a pause for every stream that is created
// or changed meanwhile.
func order(w World, servers observe.Servers) []Step {
	var removals, restarts, last []Step
	for _, server := range slices.Backward(servers) {
		switch {
		case !slices.Contains(w.Planned, server.Name):
			if server.StatefulSet != nil || server.ConfigMap != nil {
				removals = append(removals, Step{Remove, server.Name})
			}
		case !w.needsRestart(server):
		case server.Name == w.Settled.MetaLeader:
			last = append(last, Step{Restart, server.Name})
		default:
			restarts = append(restarts, Step{Restart, server.Name})
		}
	}
	return slices.Concat(removals, restarts, last)
}

// needsRestart says whether the server has to be restarted to come to the target.
func (w World) needsRestart(server observe.Server) bool {
	_, needs := w.Restarts[server.Name]
	return needs || server.Orphaned(w.Target)
}

// choose takes the server that a person names. Otherwise one goes first by which nothing is taken away, since it may be what
// all the others wait for; then the journalled one while its step is undone; and then the order counts.
func choose(v view, waiting []Step) (next *Step, forced bool) {
	if i := slices.IndexFunc(waiting, func(s Step) bool { return s.Kind == Restart && s.Server == v.Force }); i >= 0 {
		return &waiting[i], true
	}
	for _, is := range []func(Step) bool{
		func(s Step) bool { return s.Kind == Restart && v.takesNothing(s.Server) },
		func(s Step) bool { return s.Server == v.current() },
	} {
		if i := slices.IndexFunc(waiting, is); i >= 0 {
			return &waiting[i], false
		}
	}
	return &waiting[0], false
}

// journal is the status.rollout that goes with the plan.
func journal(w World, servers observe.Servers, waiting []Step, plan Plan, now metav1.Time) *v1beta1.RolloutStatus {
	next := &v1beta1.RolloutStatus{TargetRevision: w.Target}
	if w.Journal != nil {
		next.Current, next.Minors = w.Journal.Current, w.Journal.Minors
	}
	if plan.Step != nil {
		next.Current = plan.Step.Server
	}
	if plan.Step != nil && plan.Step.Kind == Restart {
		next.Minors = minors(w, servers.Get(plan.Step.Server), next.Minors)
	}
	for _, name := range w.Planned {
		if server := servers.Get(name); name != next.Current && server.StatefulSet != nil && !w.needsRestart(server) {
			next.Updated = append(next.Updated, name)
		}
	}
	for _, step := range waiting {
		if step.Server != next.Current {
			next.Pending = append(next.Pending, step.Server)
		}
	}
	if len(plan.Gates) > 0 {
		next.Gate = &v1beta1.GateStatus{WaitingFor: v1beta1.GateName(plan.Gates[0].Name), Since: since(w.Journal, next, now)}
	}
	return next
}

// minors are those that the journal has, that of the server's template, and the one that it is to get: a process may come and
// go between two looks, and the template that it was started from is gone then.
func minors(w World, server observe.Server, journalled []string) []string {
	next := slices.Clone(journalled)
	for _, version := range []string{server.ImageTag(), w.Version} {
		if minor := observe.Minor(version); minor != "" && !slices.Contains(next, minor) {
			next = append(next, minor)
		}
	}
	return next
}

// since is how long the gate has been closed. It starts anew with each step and each target.
func since(old, next *v1beta1.RolloutStatus, now metav1.Time) metav1.Time {
	if old != nil && old.Gate != nil && old.TargetRevision == next.TargetRevision && old.Current == next.Current {
		return old.Gate.Since
	}
	return now
}

// checks are the gate to the next server, in the order in which they are reported.
var checks = []gates.Check[view]{
	{Name: string(v1beta1.GateSettled), Holds: notSettled},
	{Name: string(v1beta1.GateReady), Holds: notReady},
	{Name: string(v1beta1.GateTargetRevision), Holds: notReported},
	{Name: string(v1beta1.GateEvacuated), Holds: notEvacuated},
}

// notEvacuated blocks while the next server has the only copy of a stream on a disk that its Pod takes along, or may have: its silence is forgiven
// elsewhere where its step is under way. A stream in memory is no reason: that it ends with the process is what was asked for.
func notEvacuated(v view) (string, bool) {
	process, answers := v.Settled.Servers[v.next]
	server, sole, on := v.servers.Get(v.next), process.Sole, "on no claim"
	if !v.Ephemeral {
		on = "on a claim that is being deleted"
	}
	switch {
	case !v.goes(server) || server.Pod == nil: // without a Pod there is no disk that would go
		return "", false
	case !answers && !v.EverUp[v.next] && !server.HasRun():
		return "", false // it never had anything
	case !answers || slices.Contains(v.Settled.Down, v.next):
		return fmt.Sprintf("whether %s has the only copy of a stream, %s, is not known: it does not answer, or reads its disk", v.next, on), true
	case len(sole) == 0:
		return "", false
	}
	return fmt.Sprintf("%s has the only copy of %s, %s, and loses it with its Pod", v.next, msgfmt.Names(sole), on), true
}

// notSettled blocks until every Raft group has a leader and every member is online and current. For a server
// that is looked away from, its own silence and its own memberships are forgiven. A server that answers without
// being a member of the meta group is as good as behind in it.
func notSettled(v view) (string, bool) {
	verdict := v.Settled
	if !verdict.SettledApart(v.forgiven) {
		return verdict.Message, true
	}
	outside := slices.DeleteFunc(slices.Clone(verdict.OutsideMeta), v.forgiven)
	if len(outside) > 0 {
		return msgfmt.Reasons(outside) + ": not in the meta leader's list of members", true
	}
	return "", false
}

// forgiven says that the server's own state does not count. Where one is taken away for good, that of all counts as little which are to go:
// two that are lost would wait for each other.
func (v view) forgiven(name string) bool {
	return v.apart && name == v.next || v.removes && !slices.Contains(v.Planned, name)
}

// notReady blocks until the Pod of every planned server is Ready at its template, knows all the others, and until what is
// left of a removed one has gone. The next server is about to get another template: the present one does not count. Of one that
// answers and is still to get it, only nats-server counts: what is wrong beside it may be what the new template corrects.
func notReady(v view) (string, bool) {
	var why []string
	for _, name := range v.Planned {
		reason := v.unready(name)
		if !v.forgiven(name) && reason != "" {
			why = append(why, reason)
		}
	}
	for _, server := range v.servers {
		if server.Pod != nil && server.Name != v.next && !slices.Contains(v.Planned, server.Name) && server.StatefulSet == nil {
			why = append(why, fmt.Sprintf("Pod %s is still there", server.Pod.Name))
		}
	}
	why = append(why, v.Settled.Apart(v.next)...)
	return msgfmt.Reasons(why), len(why) > 0
}

// unready is why that server holds the next one; empty when it does not.
func (v view) unready(name string) string {
	server := v.servers.Get(name)
	if _, answers := v.Settled.Servers[name]; answers && v.needsRestart(server) {
		server = server.Itself()
	}
	if name == v.next {
		return server.NotServing()
	}
	return cmp.Or(server.NotReady(), v.learns(name))
}

// learns says that the server may not have the accounts yet that were pushed to the others, which it does not keep: those of the next server
// end with its Pod. What does not answer, others tell of.
func (v view) learns(name string) string {
	if process, answers := v.Settled.Servers[name]; answers && process.Up < v.Learns {
		return fmt.Sprintf("%s has run for less than %s, and may not have learnt from the others yet which accounts there are", name, v.Learns)
	}
	return ""
}

// notReported blocks until every server that was written for the target says itself that it runs it: only the
// process knows what it was started with, or has reloaded. The next server is about to be written.
func notReported(v view) (string, bool) {
	var why []string
	for _, name := range v.Planned {
		server := v.servers.Get(name)
		if server.StatefulSet == nil || v.needsRestart(server) || name == v.next {
			continue
		}
		if got := v.Settled.Servers[name].ConfigRevision; got != v.Target {
			why = append(why, fmt.Sprintf("%s does not report revision %s", name, v.Target))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}
