package rollout

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Plan is the next rollout step, or the gates that block it.
type Plan struct {
	// Step is the step to perform now, or nil.
	Step *Step
	// Next is the next step, whether or not it is blocked. It is nil once the last step has begun.
	Next *Step
	// Gates lists the closed gates in reporting order.
	Gates []wait.Wait
	// Later has the gates that are closed now for the restarts after Next. Only a dry run sets it.
	Later []wait.Wait
	// AwaitsRemoval is true if Next is a restart that only the removal in progress blocks, and that keeps the server's
	// storage.
	AwaitsRemoval bool
	// Paused is true if spec.rollout.paused blocks the next step.
	Paused bool
	// Forced is true if the force-step annotation overrides the gates.
	Forced bool
	// Fence names a server whose journalled step is being abandoned. It is fenced before Journal is written, because a
	// write for that step may still be in flight.
	Fence string
	// Journal must be written to status.rollout before Step is performed. It is nil outside a rollout.
	Journal *v1beta1.RolloutStatus
}

// view is the Input together with the step being evaluated.
type view struct {
	Input
	servers observe.Servers
	// next is the step's server, or "" if no step remains.
	next string
	// removes is true if the step is a removal.
	removes bool
	// inProgress is true if the step is already journalled. The gates then ignore that server's own health.
	inProgress bool
}

// Decide returns the next rollout step and the gates that block it. now only timestamps a newly closed gate.
func Decide(in Input, now metav1.Time) Plan {
	servers, known := in.Servers.Get()
	if !known {
		return Plan{Gates: []wait.Wait{observe.GateReady.Closed(in.Servers.Why())}, Journal: in.Journal}
	}

	waiting := pendingSteps(in, servers)
	if len(waiting) == 0 && in.current() == "" {
		return Plan{} // no step is pending or in progress
	}

	plan := next(in, servers, waiting)
	if plan.Next != nil || len(plan.Gates) > 0 { // otherwise the rollout is complete
		plan.Journal = journal(in, servers, waiting, plan, now)
	}

	plan.AwaitsRemoval = plan.Step == nil && awaitsRemoval(in, servers, plan.Next)
	plan.Fence = serverToFence(in, servers, plan.Journal)
	return plan
}

// next chooses the next step and evaluates its gates.
func next(in Input, servers observe.Servers, waiting []Step) Plan {
	v := view{Input: in, servers: servers}
	var plan Plan
	if len(waiting) > 0 {
		plan.Next, plan.Forced = choose(v, waiting)
		plan.Paused = in.Paused && !plan.Forced && !removalStarted(servers, *plan.Next)
		v.next = plan.Next.Server
		v.removes = plan.Next.Kind == Remove
		v.inProgress = v.continuesStep(v.next)
	}

	if plan.Next == nil || plan.Next.Kind == Remove || !v.canSkipGates(v.next) {
		plan.Gates = v.closedGates()
	}

	mayProceed := len(plan.Gates) == 0 && !plan.Paused
	if plan.Forced || mayProceed {
		plan.Step = plan.Next
	}
	return plan
}

// awaitsRemoval reports whether step is a restart that would pass every gate without the removal in progress. It
// excludes the server in replacement, and ephemeral storage, to which the removal may move a stream at any time.
func awaitsRemoval(in Input, servers observe.Servers, step *Step) bool {
	if in.Removing == "" || step == nil || step.Kind != Restart || step.Server == in.Removing {
		return false
	}
	withoutRemoval := in
	withoutRemoval.Removing = ""
	v := view{Input: withoutRemoval, servers: servers, next: step.Server}
	return !v.storageIsEphemeral(servers.Get(step.Server)) && !v.leavingServerDown() && len(v.closedGates()) == 0
}

// removalStarted reports whether the step finishes a partial removal, which continues even while paused.
func removalStarted(servers observe.Servers, step Step) bool {
	return step.Kind == Remove && servers.Get(step.Server).StatefulSet == nil
}

// current returns the server whose step is journalled but not confirmed, or "".
func (in Input) current() string {
	if in.Journal == nil {
		return ""
	}
	return in.Journal.Current
}

// continuesStep reports whether the server has the journalled step, and does not give it up for a wait that can last.
func (v view) continuesStep(name string) bool {
	givesUp := v.isHealthy(name) && v.mustStay(name)
	return name == v.current() && !givesUp
}

// isHealthy reports whether the server serves and responds, and its restart has not begun.
func (v view) isHealthy(name string) bool {
	_, answers := v.Settled.Servers[name]
	server := v.servers.Get(name)
	return answers && server.IsServing() && !server.MarkedForRestart()
}

// mustStay reports whether the server's Node, its streams or a foreign object keep it from restarting.
func (v view) mustStay(name string) bool {
	return v.Unschedulable[name].Blocks() || v.Harm[name].Blocks() || v.checkNames(name).Blocks()
}

// checkNames returns NameConflict if the server is healthy. A restart may be what any other server needs.
func (v view) checkNames(name string) wait.Wait {
	if !v.isHealthy(name) {
		return wait.Wait{}
	}
	return v.NameConflict
}

// stepPerformed reports whether the server has the journalled template and its previous Pod was deleted.
func (in Input) stepPerformed(server observe.Server) bool {
	return server.TemplateRevision() == in.Journal.TargetRevision && !server.AwaitsRestart()
}

// canSkipGates reports whether the server is stopped and can safely get a new template now. That is the case if it has
// never run, its own step is in progress, or it is stuck while no other updated server is failing.
//
// A server that is merely restarting keeps its working template, in case the target is broken. So does a server with
// data in its Pod, which may still recover.
func (v view) canSkipGates(name string) bool {
	server := v.servers.Get(name)
	if _, answers := v.Settled.Servers[name]; answers || !server.Stopped() {
		return false
	}

	current := v.current()
	switch {
	case !v.EverUp[name] && v.historyReliable():
		return true
	case v.mayHoldEphemeralData(server):
		return false
	case current == name && v.stepPerformed(server):
		return true
	case !server.Stuck():
		return false
	case current == "":
		return true
	case current == name: // journalled, but not performed
		return !v.otherUpdateUnconfirmed(name)
	}
	return !v.servers.Get(current).Stopped() && !v.otherUpdateUnconfirmed(name)
}

// mayHoldEphemeralData reports whether replacing the Pod could lose data that the server has served.
func (v view) mayHoldEphemeralData(server observe.Server) bool {
	return v.storageIsEphemeral(server) && server.HasRun() && (v.Served[server.Name] || !v.historyReliable())
}

// storageIsEphemeral reports whether deleting the Pod deletes its data: it has no PVC, or the PVC is terminating.
func (v view) storageIsEphemeral(server observe.Server) bool {
	return v.Ephemeral || server.PVCTerminating()
}

// historyReliable reports whether every ready server responds, so that EverUp and Served can be trusted. Servers that
// the controller cannot reach, for example behind a NetworkPolicy, may have run for months unrecorded.
func (v view) historyReliable() bool {
	return !slices.ContainsFunc(v.Planned, func(name string) bool {
		_, answers := v.Settled.Servers[name]
		return !answers && v.servers.Get(name).IsServing()
	})
}

// otherUpdateUnconfirmed reports whether another server was updated but does not report the target revision. The
// journal cannot show this, because it names one server and may have advanced on stale data. Container state cannot
// either: a crash-looping container runs briefly. Readiness is not required, since it may depend on the other servers.
func (v view) otherUpdateUnconfirmed(name string) bool {
	return slices.ContainsFunc(v.Planned, func(other string) bool {
		server := v.servers.Get(other)
		return other != name && server.StatefulSet != nil && !v.needsRestart(server) &&
			v.Settled.Servers[other].ConfigRevision != v.Target
	})
}

// serverToFence returns the journalled server if next abandons its step or target before its StatefulSet was updated.
// An updated StatefulSet needs no fence, because its resourceVersion has already changed.
func serverToFence(in Input, servers observe.Servers, next *v1beta1.RolloutStatus) string {
	if in.current() == "" {
		return ""
	}

	keepsStep := next != nil && next.Current == in.current() && next.TargetRevision == in.Journal.TargetRevision
	if keepsStep {
		return ""
	}

	server := servers.Get(in.current())
	if server.StatefulSet == nil || in.stepPerformed(server) {
		return ""
	}
	return server.Name
}

// pendingSteps returns removals and then restarts, each from the highest ordinal down. The meta leader restarts last,
// because each election pauses stream creation and updates.
func pendingSteps(in Input, servers observe.Servers) []Step {
	var removals, restarts, last []Step
	for _, server := range slices.Backward(servers) {
		switch {
		case slices.Contains(in.Leaving, server.Name): // package removal takes it out
		case !slices.Contains(in.Planned, server.Name):
			if server.StatefulSet != nil || server.ConfigMap != nil {
				removals = append(removals, Step{Kind: Remove, Server: server.Name})
			}
		case !in.needsRestart(server): // up to date
		case server.Name == in.Settled.MetaLeader:
			last = append(last, Step{Kind: Restart, Server: server.Name})
		default:
			restarts = append(restarts, Step{Kind: Restart, Server: server.Name})
		}
	}
	return slices.Concat(removals, restarts, last)
}

func (in Input) needsRestart(server observe.Server) bool {
	_, needs := in.Restarts[server.Name]
	return needs || server.AwaitsRestart() || server.Orphaned(in.Target)
}

// choose picks the next step. It prefers a forced restart, then a stopped server that can skip the gates (the others
// may be waiting for it), then an interrupted step, one that a removal waits for, the journalled one, and finally the
// first pending one. A server that is being replaced comes last, since the replacement updates it.
func choose(v view, waiting []Step) (next *Step, forced bool) {
	if i := slices.IndexFunc(waiting, func(s Step) bool { return s.Kind == Restart && s.Server == v.Force }); i >= 0 {
		return &waiting[i], true
	}

	lasting := []wait.Gate{damage.GateRepaired, observe.GateReady}
	preferences := []func(Step) bool{
		func(s Step) bool { return s.Kind == Restart && v.canSkipGates(s.Server) },
		func(s Step) bool { return v.servers.Get(s.Server).MarkedForRestart() },
		func(s Step) bool { return v.blocksRemoval(s.Server) },
		func(s Step) bool { return v.continuesStep(s.Server) },
		func(s Step) bool {
			return s.Server != v.Removing && !slices.Contains(lasting, v.Damage[s.Server].Gate) && !v.mustStay(s.Server)
		},
	}

	for _, isPreferred := range preferences {
		if i := slices.IndexFunc(waiting, isPreferred); i >= 0 {
			return &waiting[i], false
		}
	}
	return &waiting[0], false
}

// journal returns status.rollout for the plan.
func journal(in Input, servers observe.Servers, waiting []Step, plan Plan, now metav1.Time) *v1beta1.RolloutStatus {
	next := &v1beta1.RolloutStatus{TargetRevision: in.Target}
	if in.Journal != nil {
		next.Current = in.Journal.Current
		next.Minors = in.Journal.Minors
	}
	if v := (view{Input: in, servers: servers}); onlyStays(plan) && !v.continuesStep(plan.Next.Server) {
		next.Current = "" // the other gates have confirmed that step, and this wait can last
	}
	if plan.Step != nil {
		next.Current = plan.Step.Server
	}
	if plan.Step != nil && plan.Step.Kind == Restart {
		next.Minors = minors(in, servers.Get(plan.Step.Server), next.Minors)
	}

	for _, name := range in.Planned {
		if server := servers.Get(name); name != next.Current && server.StatefulSet != nil && !in.needsRestart(server) {
			next.Updated = append(next.Updated, name)
		}
	}

	for _, step := range waiting {
		if step.Server != next.Current {
			next.Pending = append(next.Pending, step.Server)
		}
	}

	if len(plan.Gates) > 0 {
		since := gateClosedSince(in.Journal, next, now)
		next.Gate = &v1beta1.GateStatus{WaitingFor: journalName(plan.Gates[0].Gate), Since: since}
	}
	return next
}

// onlyStays reports whether the next step waits, and only for the quorum or the reasons of mustStay.
func onlyStays(plan Plan) bool {
	isReason := func(w wait.Wait) bool {
		others := []wait.Gate{apply.GateNames, observe.GateQuorum, disruption.GateHarmless}
		return IsUnschedulable(w) || slices.Contains(others, w.Gate)
	}
	return len(plan.Gates) > 0 && lists.All(plan.Gates, isReason)
}

// minors adds the server's old and new minor versions to the journalled ones. A process can start and exit between two
// polls, leaving no other record of the version that wrote its data.
func minors(in Input, server observe.Server, journalled []string) []string {
	next := slices.Clone(journalled)
	for _, version := range []string{server.ImageTag(), in.Version} {
		if minor := observe.Minor(version); minor != "" && !slices.Contains(next, minor) {
			next = append(next, minor)
		}
	}
	return next
}

// gateClosedSince returns when the gate closed. The time resets with each step and each target.
func gateClosedSince(old, next *v1beta1.RolloutStatus, now metav1.Time) metav1.Time {
	if old != nil && old.Gate != nil && old.TargetRevision == next.TargetRevision && old.Current == next.Current {
		return old.Gate.Since
	}
	return now
}

var (
	// GateTargetRevision waits for every restarted server to report the new configuration.
	GateTargetRevision = wait.Gate{Name: "TargetRevision", Patience: wait.Startup}
	// GateEvacuated waits for a decision about the streams that a restart would lose.
	GateEvacuated = wait.Gate{Name: "Evacuated"}
)

// closedGates returns the waits in reporting order.
func (v view) closedGates() []wait.Wait {
	return wait.Check(v, checkSettled, checkReadyAndLogins, checkTargetRevision, checkStreamsKept,
		func(v view) wait.Wait { return v.Damage[v.next] },
		func(v view) wait.Wait { return v.Harm[v.next] },
		func(v view) wait.Wait { return v.Unschedulable[v.next] },
		func(v view) wait.Wait { return v.checkNames(v.next) },
		func(v view) wait.Wait {
			return observe.Quorum{Cluster: v.Cluster, Namespace: v.Namespace, Verdict: v.Settled}.Check(v.next)
		})
}

// journalName returns status.rollout.gate.waitingFor, which has one name for each check.
func journalName(gate wait.Gate) v1beta1.GateName {
	switch gate {
	case observe.GateLockout, observe.GateAdmitted, step.GateTurn, scheduling.GateFits, scheduling.GateNode,
		apply.GateNames:
		return v1beta1.GateReady
	case damage.GateCompared, observe.GateChecked, observe.GateQuorum:
		return v1beta1.GateSettled
	case observe.GateListed, damage.GateRepaired, disruption.GateHarmless:
		return v1beta1.GateEvacuated
	}
	return v1beta1.GateName(gate.Name)
}

// changesSystemUser reports whether the next step restarts a Pod to add or replace a generated system user.
func (v view) changesSystemUser() bool {
	pod := v.servers.Get(v.next).Pod
	return !v.removes && pod != nil && v.SystemUser != "" && v.SystemUser != pod.Annotations[v1beta1.AnnotationSystemUser]
}

// checkStreamsKept extends checkEvacuated to memory streams if the restart is for the generated system user, because no
// edit of the spec has asked for that.
func checkStreamsKept(v view) wait.Wait {
	w := checkEvacuated(v)
	if !v.changesSystemUser() {
		return w
	}
	if sole := v.Settled.Servers[v.next].InMemory.Names(); len(sole) > 0 && !w.Blocks() {
		w = GateEvacuated.Closedf("%s needs a restart for spec.systemUser, but has the only replica of %s in memory",
			v.next, msgfmt.Names(sole)).With(protectStreams(sole)...)
	}
	if render.SystemUserOf(v.servers.Get(v.next).Pod) == "" {
		w = w.With(wait.EditSpec("To do without the system user and its restart, set spec.systemUser.enabled to false"))
	}
	return w
}

func protectStreams(names []string) []wait.Remedy {
	return []wait.Remedy{
		wait.Do("Add replicas to these streams"),
		wait.Do("Or back them up and delete them").Discarding(loss.Whole("stream", msgfmt.Names(names))),
	}
}

// checkReadyAndLogins extends checkReady to the clients that the next server would refuse, and to a controller that the
// previous one refuses. That server itself can restart again, which is how an edit is reverted.
func checkReadyAndLogins(v view) wait.Wait {
	if v.Repairing {
		return step.GateTurn.Closed("waiting for the repair")
	}

	w := checkReady(v)
	if !v.inProgress {
		w = step.First(w, v.Admitted)
	}
	if w.Blocks() || !v.changesSystemUser() {
		return w
	}
	return v.Lockout
}

// checkEvacuated blocks if the next server may have the only replica of a file stream on ephemeral storage. It checks
// for an unresponsive server itself, because other gates exempt a step in progress. Memory streams do not block.
func checkEvacuated(v view) wait.Wait {
	process, answers := v.Settled.Servers[v.next]
	server := v.servers.Get(v.next)
	sole := process.Unreplicated.Names()
	on := "on ephemeral storage"
	if !v.Ephemeral {
		on = "on a PVC that is being deleted"
	}

	switch {
	case !v.storageIsEphemeral(server) || server.Pod == nil: // no Pod, so no data to lose
		return wait.Wait{}
	case !answers && !v.EverUp[v.next] && !server.HasRun():
		return wait.Wait{} // it has never stored data
	case !answers || slices.Contains(v.Settled.Down, v.next):
		return observe.GateListed.Closedf(
			"%s may have the only replica of a stream %s: the server is unresponsive or still recovering", v.next, on)
	case len(sole) == 0:
		why := process.Health.DescribeUnlisted(v.next)
		return observe.GateListed.If(why != "", why)
	}

	return GateEvacuated.Closedf("%s has the only replica of %s %s, so a restart would lose data", v.next,
		msgfmt.Names(sole), on).With(protectStreams(sole)...)
}

// checkSettled blocks until every Raft group has a leader and every non-exempt member is online and current. A
// responding server must also be a member of the meta group.
func checkSettled(v view) wait.Wait {
	verdict := v.Settled
	if !verdict.IgnoringUnchecked().SettledExcept(v.exempt) {
		return observe.GateSettled.Closed(verdict.DescribeExcept(v.exempt))
	}
	outside := slices.DeleteFunc(slices.Clone(verdict.OutsideMeta), v.exempt)
	if len(outside) > 0 {
		return observe.GateSettled.Closed(msgfmt.Reasons(outside) + ": not in the meta leader's list of members")
	}
	return observe.CheckHealthKnown(verdict, v.exempt)
}

// exempt reports whether the gates ignore the server's own health. A removal exempts all surplus servers, or two failed
// ones would block each other.
func (v view) exempt(name string) bool {
	isOwnStep := v.inProgress && name == v.next
	isSurplus := !slices.Contains(v.Planned, name)
	return isOwnStep || (v.removes && isSurplus)
}

// checkReady blocks until every planned Pod is ready, up to date and routed to its peers, and removed Pods are gone. A
// pending server's Pod may be outdated. Sidecars are ignored on responding servers that await a restart, because the
// new template may be what fixes them.
func checkReady(v view) wait.Wait {
	var why []string
	for _, name := range v.Planned {
		reason := v.whyUnready(name)
		if !v.exempt(name) && reason != "" {
			why = append(why, reason)
		}
	}

	for _, server := range v.servers {
		isRemoved := server.StatefulSet == nil && !slices.Contains(v.Planned, server.Name)
		if isRemoved && server.Pod != nil && server.Name != v.next {
			why = append(why, fmt.Sprintf("Pod %s still exists", server.Pod.Name))
		}
	}

	if v.Removing != "" && !v.blocksRemoval(v.next) {
		why = append(why, v.Removing+" is being removed or replaced")
	}

	why = append(why, v.Settled.MissingRoutes(v.next)...)
	return observe.GateReady.If(len(why) > 0, msgfmt.Reasons(why))
}

// blocksRemoval reports whether a removal waits for the server's Pod to become ready or to finish an interrupted
// restart. The pending restart may be what resolves that, so it must not wait for the removal in turn.
func (v view) blocksRemoval(name string) bool {
	if v.Removing == "" || name == v.Removing || !slices.Contains(v.Planned, name) {
		return false
	}
	server := v.servers.Get(name)
	canFinishRestart := server.MarkedForRestart() && !v.leavingServerDown()
	return !server.IsServing() || canFinishRestart
}

// leavingServerDown reports whether a server that package removal takes out is stopped or stopping. The Ready gate
// covers only planned servers.
func (v view) leavingServerDown() bool {
	return slices.ContainsFunc(v.servers, func(s observe.Server) bool {
		return slices.Contains(v.Leaving, s.Name) && (s.Stopped() || s.Pod.DeletionTimestamp != nil)
	})
}

// whyUnready returns why the named server blocks the Ready gate, or "".
func (v view) whyUnready(name string) string {
	server := v.servers.Get(name)
	if _, answers := v.Settled.Servers[name]; answers && v.needsRestart(server) {
		server = server.WithoutSidecars()
	}
	if name == v.next {
		return server.WhyNotServing()
	}

	why := server.WhyNotReady()
	if v.needsRestart(server) {
		why = server.WhyUnavailable()
	}
	if why != "" {
		return why
	}
	return v.whyAccountsUnsynced(name)
}

// whyAccountsUnsynced returns a reason if the server started too recently to have fetched account JWTs from its peers.
// Restarting the next server could then lose them. Other gates cover unresponsive servers.
func (v view) whyAccountsUnsynced(name string) string {
	if process, answers := v.Settled.Servers[name]; answers && process.Uptime < v.AccountSyncTime {
		return fmt.Sprintf("%s has run for less than %s and may still be syncing accounts from its peers", name,
			v.AccountSyncTime)
	}
	return ""
}

// checkTargetRevision blocks until every updated server reports the target revision. Only the process can confirm which
// configuration it loaded.
func checkTargetRevision(v view) wait.Wait {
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
	return GateTargetRevision.If(len(why) > 0, msgfmt.Reasons(why))
}
