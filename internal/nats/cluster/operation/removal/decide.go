package removal

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Cluster supplies the spec and the journal.
	Cluster *v1beta1.NatsCluster
	// Servers holds the Kubernetes objects of each server.
	Servers observe.Servers
	// Surplus lists the servers beyond spec.replicas that may have data, and Outdated the planned servers that need a new
	// volume. Both are sorted by ordinal.
	Surplus, Outdated []string
	// Settled and Placement describe the Raft groups.
	Settled   settled.Verdict
	Placement settled.Placement
	// Stranded is that of observe.Snapshot.
	Stranded fact.Fact[settled.Stranded]
	// Withdrawn names the servers whose automatic replacement is no longer justified.
	Withdrawn []string
	// RestartDue is true if the rollout can restart a server now. Restarts precede replacements.
	RestartDue bool
	// NoSystemUser is that of render.Output. NotConnected explains why the generated user cannot connect, or is "".
	NoSystemUser, NotConnected string
}

// Action is one request to NATS or Kubernetes.
type Action string

// The actions of a removal, in order.
const (
	Evacuate          Action = "Evacuate"
	StepDown          Action = "StepDown"
	RemovePeer        Action = "RemovePeer"
	DeleteStatefulSet Action = "DeleteStatefulSet"
	DeletePVC         Action = "DeletePVC"
	DeleteConfigMap   Action = "DeleteConfigMap"
)

// Plan is the next step of a removal.
type Plan struct {
	// Journal is the new status.removals.
	Journal []v1beta1.RemovalStatus
	// Spare is the new status.spareServer.
	Spare string
	// Scans is the new status.removalScans.
	Scans v1beta1.RemovalScans
	// Server is the server that is being removed or is next, or "".
	Server string
	// Action is the request to send now, if any. Journal is then unchanged.
	Action Action
	// Cordon is true if the server must be excluded from stream placement. That is harmless, and can accompany Action.
	Cordon bool
	// Wait is what the removal waits for.
	Wait wait.Wait
	// NeededForQuorum lists the members of the groups that lack a replica, or will lack one without Server.
	NeededForQuorum []string
	// Leaderless lists the groups that have lost their quorum with Server. They can elect a leader only after the
	// removal, so it does not wait for them.
	Leaderless []string
	// Finished is true if this plan completes the server's removal or replacement.
	Finished bool
}

// Blocked reports whether only the user can make the removal possible. A pause does not count.
func (p Plan) Blocked() bool {
	return p.Wait.Blocks() && p.Wait.Gate.NeedsUser() && p.Wait.Gate != step.GatePaused
}

// tombstone is how long nats-server keeps a removed peer from rejoining the meta group.
const tombstone = 5 * time.Minute

// cordonDelay allows for the tag to reach the meta leader, and for streams that were placed before that to appear.
const cordonDelay = 3 * time.Second

// Decide returns the next step.
func Decide(in Input, now metav1.Time) Plan {
	in = in.WithInventories()
	v := view{Input: in, journal: slices.Clone(in.Cluster.Status.Removals), spare: in.Cluster.Status.SpareServer, now: now}
	v.Outdated = lists.Filter(in.Outdated, func(name string) bool { return name != render.SpareName(in.Cluster) })
	withdrawn := v.withdrawConsent()
	v.scans = in.Cluster.Status.RemovalScans
	v.expireScans()

	var plan Plan
	if name := v.choose(); name != "" {
		v.server = in.Servers.Get(name)
		plan = v.step()
		plan.Server = v.server.Name
		plan.NeededForQuorum = v.neededForQuorum()
		plan.Leaderless = v.leaderless()
	} else {
		plan.Server = v.spare
		v.spare = "" // the spare, if any, becomes surplus
	}

	if withdrawn { // a plan that changes the journal must have no action
		plan.Action = ""
	}

	plan.Journal = v.journal
	plan.Spare = v.spare
	plan.Scans = v.nextScans(plan.Server)
	return plan
}

// view is the Input together with the server being removed and a journal that can be modified.
type view struct {
	Input
	journal []v1beta1.RemovalStatus
	spare   string
	scans   v1beta1.RemovalScans
	server  observe.Server
	now     metav1.Time
}

// choose returns the server in progress, or else the next one: requests first, since an unhealthy server blocks all
// others, then surplus servers and outdated ones, each from the highest ordinal down. The meta leader is replaced last.
func (v *view) choose() string {
	if active := observe.ActiveRemoval(v.journal); active != nil {
		return active.Name
	}
	if len(v.journal) > 0 {
		for _, entry := range v.journal {
			if v.isLost(entry.Name) {
				return entry.Name
			}
		}
		return v.journal[0].Name
	}

	if len(v.Surplus) > 0 {
		return v.Surplus[len(v.Surplus)-1]
	}

	if slices.Contains(v.Outdated, v.scans.Leaving) { // a new meta leader must not discard the scans
		return v.scans.Leaving
	}
	for _, name := range slices.Backward(v.Outdated) {
		if name != v.Placement.MetaLeader || len(v.Outdated) == 1 {
			return name
		}
	}
	return ""
}

// whyNotRemovable returns why the spec or the lack of a system user rules out removing the server, or "".
func (in Input) whyNotRemovable(server string) string {
	if why := render.WhyNotRemovable(in.Cluster, server); why != "" {
		return why
	}
	return render.DescribeNoSystemUser(in.NoSystemUser)
}

// step returns the plan for the phase that the server is in.
func (v *view) step() Plan {
	if why := v.whyNotRemovable(v.server.Name); why != "" {
		return Plan{Wait: unsupportedWait(why)}
	}
	if v.Placement.MetaLeader == "" && (v.Settled.Settled || v.Settled.MetaLeader != "") {
		return Plan{Wait: observe.GateSettled.Closed("waiting for the meta leader to report the members of its group")}
	}
	if v.Placement.MetaLeader == "" {
		return Plan{Wait: observe.GateSettled.Closed("waiting for a meta leader: " + v.Settled.Message)}
	}
	if v.NotConnected != "" {
		return Plan{Wait: GateConnected.Closed("waiting for the system user: " + v.NotConnected).With(
			wait.Do("Let the controller reach the client port"))}
	}

	entry := observe.FindRemoval(v.journal, v.server.Name)
	switch {
	case entry == nil || entry.Phase == v1beta1.RemovalRequested:
		return v.start()
	case entry.Phase == v1beta1.RemovalEvacuating:
		plan := v.evacuate(entry)
		plan.Cordon = v.needsCordon()
		plan.Wait = plan.Wait.With(v.failedCopyRemedies()...)
		return plan
	case entry.Phase == v1beta1.RemovalRemoved:
		return v.remove(entry)
	case entry.Phase == v1beta1.RemovalDeleting:
		return v.deleteObjects()
	}
	return v.rejoin(entry)
}

// enter moves the server to a new phase.
func (v *view) enter(phase v1beta1.RemovalPhase) Plan {
	if observe.FindRemoval(v.journal, v.server.Name) == nil {
		v.journal = append(v.journal, v1beta1.RemovalStatus{Name: v.server.Name})
	}

	entry := observe.FindRemoval(v.journal, v.server.Name)
	entry.Phase = phase
	entry.Since = v.now
	if phase == v1beta1.RemovalDeleting {
		entry.RejoinAfter = new(metav1.NewTime(v.now.Add(tombstone)))
	}
	if phase == v1beta1.RemovalRemoved && v.isLost(entry.Name) {
		entry.LostStreams = observe.LastSeen(v.Cluster, entry.Name).UnreplicatedStreams
	}
	return Plan{}
}

func (v *view) finish() Plan {
	v.journal = slices.DeleteFunc(v.journal, func(entry v1beta1.RemovalStatus) bool { return entry.Name == v.server.Name })
	return Plan{Finished: true}
}

// start enters the Evacuating phase once the gates are open, and the server's streams are verified and have a
// destination.
func (v *view) start() Plan {
	if w := v.checkEnoughServers(); w.Blocks() {
		return Plan{Wait: w}
	}
	if w := step.First(v.checkStart(), v.checkInterestStreams()); w.Blocks() {
		return Plan{Wait: w}
	}
	if w := v.checkDestinationZones(); w.Blocks() {
		return v.provideZone(w)
	}
	if v.needsSpare() {
		return v.addSpare()
	}
	if w := v.awaitScans(); w.Blocks() {
		return Plan{Wait: w}
	}
	return v.enter(v1beta1.RemovalEvacuating)
}

// addSpare adds the spare after the scans, so that a cancellation during them has nothing to undo.
func (v *view) addSpare() Plan {
	if !v.isEvacuating(v.server.Name) {
		if w := v.awaitScans(); w.Blocks() {
			return Plan{Wait: w}
		}
	}

	v.spare = render.SpareName(v.Cluster)
	return Plan{}
}

// evacuate handles the Evacuating phase, which ends when the server has no group, is not the meta leader and is
// cordoned.
func (v *view) evacuate(entry *v1beta1.RemovalStatus) Plan {
	if w := v.checkSafe(); w.Blocks() {
		return Plan{Wait: w}
	}
	if v.needsSpare() {
		return v.addSpare()
	}
	if w := v.checkEnoughServers(); w.Blocks() {
		return Plan{Wait: w}
	}
	if w := v.checkDestinationZones(); w.Blocks() {
		return v.provideZone(w)
	}

	if w := v.checkEvacuated(); w.Blocks() {
		plan := Plan{Wait: w}
		// The zone of a spare must have reached the meta leader.
		early := zones.Enforced(v.Settled) && v.now.Sub(entry.Since.Time) < cordonDelay
		unmoved := v.groups(func(g settled.PlacedGroup) bool { return g.Includes(entry.Name) && !g.Moving })
		if !early && len(unmoved) > 0 {
			if busy := v.checkInterestStreams(); busy.Blocks() {
				return Plan{Wait: busy}
			}
			v.requestScans() // a new stream can involve another server, for which checkLeaders then waits
			plan.Action = Evacuate
		}
		return plan
	}

	if v.Placement.MetaLeader == v.server.Name {
		return Plan{Action: StepDown}
	}
	if v.needsCordon() {
		return Plan{Wait: gateCordoned.Closed("waiting for it to reload the tag that excludes it from stream placement").With(
			wait.Do("Delete its Pod, which has no streams left",
				"kubectl", "delete", "pod", render.PodName(v.server.Name), "-n", v.Cluster.Namespace))}
	}
	return v.enter(v1beta1.RemovalRemoved)
}

// remove handles the Removed phase: it confirms the evacuation again, and removes the server from the meta group.
func (v *view) remove(entry *v1beta1.RemovalStatus) Plan {
	if !v.Placement.Meta.Includes(v.server.Name) {
		return v.enter(v1beta1.RemovalDeleting)
	}
	if w := v.checkSafe(); w.Blocks() {
		return Plan{Wait: w}
	}
	if v.checkEvacuated().Blocks() || v.Placement.MetaLeader == v.server.Name || v.needsCordon() {
		return v.enter(v1beta1.RemovalEvacuating)
	}
	if v.now.Sub(entry.Since.Time) < cordonDelay {
		return Plan{Wait: wait.GateProgress.Closed("waiting for the meta leader to exclude it from stream placement")}
	}
	if w := v.checkScope(entry); w.Blocks() {
		return Plan{Wait: w}
	}
	return Plan{Action: RemovePeer}
}

// deleteObjects handles the Deleting phase: it deletes the StatefulSet, the PVC and the ConfigMap, in that order.
func (v *view) deleteObjects() Plan {
	if v.Placement.Meta.Includes(v.server.Name) { // it restarted and rejoined while the controller was down
		return v.enter(v1beta1.RemovalEvacuating)
	}
	if groups := v.groupsOnServer(); len(groups) > 0 {
		return Plan{Wait: gateDeleted.Closed("waiting for it to leave " + msgfmt.Names(groups)).With(checkPlacement)}
	}

	switch server := v.server; {
	case server.StatefulSet != nil:
		return Plan{Action: DeleteStatefulSet}
	case server.Pod != nil:
		return Plan{Wait: observe.GateReady.Closedf("waiting for Pod %s to shut down", server.Pod.Name)}
	case server.PVCTerminating():
		return Plan{Wait: gateDeleted.Closedf("waiting for PVC %s to be deleted", server.PVC.Name).With(
			wait.Do("Find the Pod that still uses it, and stop that Pod", wait.Kubectl("describe", server.PVC)...))}
	case server.PVCLabelled(v.Cluster.Name):
		return Plan{Action: DeletePVC}
	case server.PVC != nil && v.planned(): // the new server would start on it
		return Plan{Wait: CheckLeftoverPVCs(v.Cluster.Namespace, server.PVC.Name)}
	case server.ConfigMap != nil:
		return Plan{Action: DeleteConfigMap}
	case v.planned():
		return v.enter(v1beta1.RemovalRejoining)
	}
	return v.finish()
}

// CheckLeftoverPVCs returns the wait for the PVCs of removed servers that the controller must not delete, if there are
// any.
func CheckLeftoverPVCs(namespace string, pvcs ...string) wait.Wait {
	names := msgfmt.Names(pvcs)
	command := slices.Concat([]string{"kubectl", "delete", "pvc"}, pvcs, []string{"-n", namespace})
	remedy := wait.Do("Their streams were moved or given up when the server was removed, so delete them", command...).
		Discarding(loss.Whole("PVC", names))

	cause := "The controller does not delete PVCs that lack their server's labels: " + names
	return GateLeftover.If(len(pvcs) > 0, cause).With(remedy)
}

// rejoin handles the Rejoining phase, which ends when the new server is in the meta group and the groups have settled.
func (v *view) rejoin(entry *v1beta1.RemovalStatus) Plan {
	switch {
	case !v.planned():
		return v.finish()
	case v.server.Stopped():
		return Plan{Wait: observe.GateReady.Closed("waiting for the new server: " + v.server.WhyNotServing())}
	case !v.Placement.Meta.Includes(entry.Name) && entry.RejoinAfter != nil:
		return Plan{Wait: GateReadmitted.Closed("NATS readmits a removed server after five minutes, at about " +
			entry.RejoinAfter.UTC().Format(time.RFC3339)).
			With(wait.InspectPod(v.Cluster.Namespace, render.PodName(entry.Name)))}
	case slices.ContainsFunc(v.journal, func(other v1beta1.RemovalStatus) bool { return v.isLost(other.Name) }):
		return v.finish() // the groups cannot recover until that server is replaced too
	}

	// Another server's stalled catch-up may need a replacement, which would wait for this one.
	verdict := v.Settled.IgnoringDisputes().IgnoringUnchecked()
	exemptNone := func(string) bool { return false }
	if v.Settled.Disputes(entry.Name) || !verdict.SettledExcept(exemptNone) {
		return Plan{Wait: observe.GateSettled.Closed(v.Settled.Message)}
	}
	if w := v.checkRestored(); w.Blocks() {
		return Plan{Wait: w}
	}
	return v.finish()
}
