package status

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Activities of NATS servers and Garage nodes.
const (
	catchingUp     = "CatchingUp"
	joining        = "Joining"
	repairing      = "Repairing"
	restarting     = "Restarting"
	restartPending = "RestartPending"
)

// provisioningGrace is how long a new Pod may be unschedulable while its volumes are provisioned.
const provisioningGrace = time.Minute

// NeedsUser reports whether any wait in the report needs the user, or a consumer is failing.
func (r *Report) NeedsUser() bool {
	isFailing := !r.isAboutClusters && slices.ContainsFunc(r.failures(), (*Failure).needsUser)
	return isFailing || slices.ContainsFunc(r.waits(), wait.NeedsUser)
}

// failures returns the failure of each resource, which can be nil.
func (r *Report) failures() []*Failure {
	all := lists.Map(r.Objects, func(o Object) *Failure { return o.Failure })
	for _, kind := range r.Resources {
		all = append(all, lists.Map(kind.Problems, func(p Problem) *Failure { return p.Failure })...)
	}
	return all
}

// waits returns the waits of each object.
func (r *Report) waits() (all []common.Waits) {
	for _, c := range r.Clusters {
		all = append(all, c.Waits)
	}
	for _, object := range r.Objects {
		all = append(all, object.Waits)
	}

	for _, kind := range r.Resources {
		for _, problem := range kind.Problems {
			all = append(all, problem.Waits)
		}
	}

	for _, schedule := range r.Schedules {
		all = append(all, schedule.Waits)
	}
	for _, transfer := range r.Transfers {
		all = append(all, transfer.Waits)
	}
	return all
}

// IsInconclusive reports whether something is unknown or unhealthy without a planned change that accounts for it.
func (r *Report) IsInconclusive() bool {
	for _, c := range r.Clusters {
		asPlanned := c.Idle() || c.progresses()
		if !asPlanned || slices.Contains([]Health{Starting, Full, Unavailable, Unknown}, c.Health) {
			return true
		}
	}

	waits := slices.Concat(r.waits()...)
	isUnplanned := func(w common.Wait) bool { return w.Operation == wait.Reconcile && w.Deadline != nil }
	hasUnreadyResource := slices.ContainsFunc(r.Resources, func(kind Resources) bool { return kind.Ready < kind.Total })
	hasOutdatedSchedule := slices.ContainsFunc(r.Schedules, func(s Schedule) bool { return s.outdated })
	hasUnreadyObject := slices.ContainsFunc(r.Objects, func(o Object) bool { return !o.Ready })
	return hasUnreadyResource || hasUnreadyObject || hasOutdatedSchedule ||
		slices.ContainsFunc(waits, isUnplanned) || slices.ContainsFunc(waits, isAbandoned)
}

// AddFlags adds global flags of kubectl, such as --context, to every command in the report.
func (r *Report) AddFlags(flags ...string) {
	for _, c := range r.Clusters {
		addFlags(c.Next, flags)
		for _, o := range c.Operations {
			addFlags(o.Remedies, flags)
		}
	}
	for _, w := range slices.Concat(r.waits()...) {
		addFlags(w.Remedies, flags)
	}
	for _, failure := range r.failures() {
		addFlags(failure.remedies(), flags)
	}
}

// addFlags inserts the flags into each kubectl command, before any "--".
func addFlags(remedies []common.Remedy, flags []string) {
	for i, remedy := range remedies {
		if len(remedy.Command) == 0 || remedy.Command[0] != "kubectl" {
			continue
		}
		end := slices.Index(remedy.Command, "--")
		if end < 0 {
			end = len(remedy.Command)
		}
		remedies[i].Command = slices.Concat(remedy.Command[:end], flags, remedy.Command[end:])
	}
}

// isAbandoned reports whether the operator has failed to mark a wait as overdue, and so is probably not running.
func isAbandoned(w common.Wait) bool {
	due, expires := wait.Due(w)
	return !w.NeedsUser && expires && time.Since(due) > wait.Brief
}

// isStuck reports whether the Pod cannot start.
func isStuck(pod *corev1.Pod) bool {
	switch {
	case pod == nil || pod.DeletionTimestamp != nil:
		return false
	case pods.Unschedulable(pod):
		return time.Since(pod.CreationTimestamp.Time) >= provisioningGrace
	}
	containers := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	return pods.Stuck(pod) || pod.Status.Phase == corev1.PodFailed || slices.ContainsFunc(containers, hasCrashed)
}

// hasCrashed reports whether a container is not ready after a recent failure. That covers the parts of a crash loop
// in which it is not in CrashLoopBackOff.
func hasCrashed(container corev1.ContainerStatus) bool {
	exit := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated)
	if container.Ready || exit == nil {
		return false
	}
	return exit.ExitCode != 0 && time.Since(exit.FinishedAt.Time) < wait.Startup
}

// hasFailed reports whether the member is not ready, and no operation accounts for that.
func (m Member) hasFailed() bool {
	if m.Ready || m.mayFail {
		return false
	}
	return isStuck(m.Pod) || m.Activity == "" || m.Activity == restartPending
}

func (m Member) hasFailedPod() bool { return m.hasFailed() && m.Pod != nil }

// advise completes Next. Only the operator decides that the user must act: if the plugin sees a problem, it suggests
// how to investigate instead of reporting that no action is needed.
func (c *Cluster) advise() {
	if len(c.Next) > 0 || len(remediesOf(c.Waits)) > 0 {
		return
	}
	switch {
	case !c.Idle():
		c.adviseWhileBusy()
	case c.disconnected != "":
		c.suggest("Check the link that the warning names. For all conditions and events, run", "describe", c.Ref())
	case c.finding != "":
		c.suggest("Check the disks of the affected members, and then verify again", "holdfast", "verify", c.Ref())
	}
}

// adviseWhileBusy is advise for a cluster that is changing or unhealthy.
func (c *Cluster) adviseWhileBusy() {
	advances := c.advances()
	grace := lists.Find(c.Waits, func(w common.Wait) bool { return w.Gate == autorecovery.GateGracePeriod.Name })
	shutOut := c.waitAt(reach.GateAdmitted)
	unattended := lists.Filter(c.Members, func(m Member) bool { return m.hasFailed() && !c.isRecovering(m) })
	recoveryCoversAll := len(unattended) == 0 && !c.outdated
	failed := cmp.Or(lists.Find(unattended, Member.hasFailedPod), lists.Find(c.Members, Member.hasFailedPod))
	switch {
	case c.takeover != nil:
		c.Next = append(c.Next, c.takeover.Remedies...)
	case c.Blocked():
		c.suggest("Fix the cause above. For all conditions and events, run", "describe", c.Ref())
	case shutOut != nil:
		c.Next = append(c.Next, shutOut.Remedies...)
	case grace != nil && recoveryCoversAll:
		c.say(c.recoveryOutlook())
		c.Next = append(c.Next, grace.Remedies...)
	case slices.ContainsFunc(c.Members, Member.hasFailed) && recoveryCoversAll:
		c.say("The recovery continues by itself.")
	case failed != nil:
		c.suggest("To find out why "+failed.Name+" is not ready, run", "describe", "pod", failed.Pod.Name)
	case (c.progresses() || advances) && len(c.Warnings) > 0:
		c.say("The operation continues by itself.")
	case c.progresses():
		c.say("No action is needed.")
	case advances:
		c.say("No action is needed while this advances.")
	case c.Health == Degraded && c.healthDetails.Command != nil:
		c.suggest(c.healthDetails.Description, c.healthDetails.Command...)
	default:
		c.suggest("If this lasts, check the conditions and events", "describe", c.Ref())
	}
}

// recoveryOutlook promises automatic recovery only if it waits for nothing but its grace period.
func (c *Cluster) recoveryOutlook() string {
	isBlocker := func(w common.Wait) bool { return w.Gate != autorecovery.GateGracePeriod.Name }
	if slices.ContainsFunc(wait.Of(c.Waits, autorecovery.Operation), isBlocker) {
		return "Automatic recovery continues only if the other causes above end."
	}
	return "Automatic recovery continues by itself."
}

// advances reports whether the cluster waits only for long work that has not stalled.
func (c *Cluster) advances() bool {
	return !c.outdated && len(c.Waits) > 0 && lists.All(c.Waits, isLongWork)
}

// isRecovering reports whether a recovery is at work on the member.
func (c *Cluster) isRecovering(m Member) bool {
	return slices.ContainsFunc(wait.Of(c.Waits, autorecovery.Operation), func(w common.Wait) bool {
		return w.Step == m.Name
	})
}

// progresses reports whether the operator reports a change, and nothing suggests that it has run into a problem.
func (c *Cluster) progresses() bool {
	unplanned := wait.Of(c.Waits, wait.Reconcile, wait.Health)
	isUp := slices.ContainsFunc(c.Members, func(m Member) bool { return m.Ready })
	unobserved := isUp && c.Health == Unknown
	hasOnlyPlannedWaits := len(c.Waits) > 0 && len(unplanned) == 0
	isCurrent := !c.outdated && !unobserved
	return hasOnlyPlannedWaits && isCurrent && !slices.ContainsFunc(c.Members, Member.hasFailed)
}

// suggest adds a kubectl command in the cluster's namespace.
func (c *Cluster) suggest(text string, args ...string) {
	c.Next = append(c.Next, common.Remedy{Description: text, Command: append([]string{"kubectl"}, args...)})
	addFlags(c.Next[len(c.Next)-1:], []string{"-n", c.Namespace})
}

// say adds advice without a command.
func (c *Cluster) say(text string) { c.Next = append(c.Next, common.Remedy{Description: text}) }
