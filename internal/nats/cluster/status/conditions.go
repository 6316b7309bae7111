package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
)

// ready counts planned servers whose Pod is Ready at its template.
func ready(r Report, known bool, count int) metav1.Condition {
	wanted := int(r.Cluster.Spec.Replicas)
	message := fmt.Sprintf("%d of %d servers ready", count, wanted)
	switch {
	case r.Failure.Text != "":
		return condition(v1beta1.ConditionReady, metav1.ConditionFalse, v1beta1.ReasonReconcileFailed, r.Failure.Text)
	case !known:
		return condition(v1beta1.ConditionReady, metav1.ConditionUnknown, v1beta1.ReasonObservationFailed, r.Servers.Why())
	case count >= wanted:
		return condition(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonAllServersReady, message)
	case 2*count > wanted:
		return condition(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonQuorumAvailable, message)
	}
	return condition(v1beta1.ConditionReady, metav1.ConditionFalse, v1beta1.ReasonQuorumUnavailable, message)
}

func settledCondition(r Report) metav1.Condition {
	value := metav1.ConditionFalse
	switch {
	case !r.Settled.Known:
		value = metav1.ConditionUnknown
	case r.Settled.Settled && r.Cluster.Spec.JetStream == nil && len(r.Settled.Apart("")) > 0: // no Raft group tells of it
		return condition(v1beta1.ConditionSettled, value, v1beta1.ReasonMembersOffline, msgfmt.Reasons(r.Settled.Apart(""))+": messages do not reach clients of the others")
	case r.Settled.Settled:
		value = metav1.ConditionTrue
	}
	return condition(v1beta1.ConditionSettled, value, r.Settled.Reason, r.Settled.Message)
}

// progressing is the first that holds, in the order of the reasons in the api package.
func progressing(r Report, next v1beta1.NatsClusterStatus, now time.Time) metav1.Condition {
	is := func(value metav1.ConditionStatus, reason, message string) metav1.Condition {
		return condition(v1beta1.ConditionProgressing, value, reason, message)
	}
	switch {
	case r.Failure.Text != "":
		return is(metav1.ConditionFalse, v1beta1.ReasonReconcileFailed, r.Failure.Text)
	case r.Deletion.Reason != "" && r.Rendered == nil && r.Hold == nil:
		return is(metav1.ConditionFalse, v1beta1.ReasonUpToDate, "nothing is changed any more: Kubernetes deletes its servers, or has set them free")
	case r.Hold != nil:
		return is(metav1.ConditionFalse, r.Hold.Reason, r.Hold.Message)
	case r.Workload.Unknown != "":
		return is(metav1.ConditionUnknown, v1beta1.ReasonObservationFailed, r.Workload.Unknown)
	case len(r.Waiting) > 0:
		return is(metav1.ConditionTrue, r.Waiting[0].Reason, r.Waiting[0].Message)
	case len(r.Workload.Terminating) > 0:
		return is(metav1.ConditionTrue, v1beta1.ReasonClaimTerminating, fmt.Sprintf(
			"waiting for the claim of %s to be deleted; what still uses it is in kubectl describe pvc data-%s-0 -n %s",
			strings.Join(r.Workload.Terminating, ", "), r.Workload.Terminating[0], r.Cluster.Namespace))
	}
	return changing(r, next, now)
}

// changing is what is under way where nothing stands in the way.
func changing(r Report, next v1beta1.NatsClusterStatus, now time.Time) metav1.Condition {
	is := func(value metav1.ConditionStatus, reason, message string) metav1.Condition {
		return condition(v1beta1.ConditionProgressing, value, reason, message)
	}
	if message := creating(r, next); message != "" {
		return is(metav1.ConditionTrue, v1beta1.ReasonCreating, message)
	}
	if r.Rollout != nil && r.Rollout.Journal != nil {
		reason, message := rolling(r, now)
		return is(metav1.ConditionTrue, reason, message)
	}
	if pending := r.Reload.Pending(); len(pending) > 0 {
		return is(metav1.ConditionTrue, v1beta1.ReasonReloadPending, fmt.Sprintf(
			"waiting for %s to load the new configuration, without a restart; you need do nothing: a kubelet may take two minutes to bring it, and after three the server is restarted instead",
			msgfmt.Names(pending)))
	}
	return is(metav1.ConditionFalse, v1beta1.ReasonUpToDate, "every server runs what the spec asks for")
}

// creating holds while a planned server has never reported a version.
func creating(r Report, next v1beta1.NatsClusterStatus) string {
	servers, known := r.Servers.Get()
	var missing, why []string
	for _, entry := range next.Servers {
		if !known || entry.Version != "" || !slices.Contains(planned(r), entry.Name) {
			continue
		}
		missing = append(missing, entry.Name)
		if reason := servers.Get(entry.Name).NotReady(); reason != "" {
			why = append(why, reason)
		} else {
			why = append(why, entry.Name+" does not answer yet")
		}
	}
	if len(missing) == 0 {
		return ""
	}
	total := int(r.Cluster.Spec.Replicas)
	return fmt.Sprintf("creating servers (%d of %d are up); %s", total-len(missing), total, msgfmt.Reasons(why))
}

// blockedAfter is how long a gate may be closed before that is worth a warning (nats-operator v1 design, 4.4 Rollout).
const blockedAfter = 10 * time.Minute

// rolling says which server, what is waited for, and what to do.
func rolling(r Report, now time.Time) (reason, message string) {
	reason, message = v1beta1.ReasonRollingRestart, doing(r)
	if next := r.Rollout.Next; next != nil && next.Kind == rollout.Remove {
		reason = v1beta1.ReasonScalingDown
		message = "removing " + next.Server
		if r.Rollout.Step == nil {
			message = "before " + message
		}
	}
	if r.Rollout.Paused && !underWay(r) {
		return v1beta1.ReasonRolloutPaused, "paused " + message + "; set spec.rollout.paused to false to go on"
	}
	gate := r.Rollout.Journal.Gate
	blocked := gate != nil && r.Rollout.Step == nil && now.Sub(gate.Since.Time) >= blockedAfter
	message += waits(r, blocked)
	if blocked {
		return v1beta1.ReasonGateBlocked, message + "; " + wayOut(r)
	}
	return reason, message + "; " + advice(r)
}

// waits names every gate that holds, and where the first has held for long the groups behind it.
func waits(r Report, blocked bool) string {
	var all []string
	for i, gate := range r.Rollout.Gates {
		all = append(all, fmt.Sprintf("%s: %s", gate.Name, gate.Why))
		if i == 0 && blocked {
			all[0] += groups(r)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "; waiting for " + strings.Join(all, "; and for ")
}

// mostOfGroups is how long the names of groups with the same trouble may be, in bytes: a store has thousands.
const mostOfGroups = 1000

// groups names the Raft groups that hold the gate, and on which servers, worst first; those with the same trouble together.
func groups(r Report) string {
	if r.Rollout.Gates[0].Name != string(v1beta1.GateSettled) || len(r.Settled.Groups) == 0 {
		return ""
	}
	var troubles []string
	named := map[string][]string{}
	for _, group := range r.Settled.Groups {
		trouble := ""
		if group.Reason == v1beta1.ReasonGroupsLeaderless {
			trouble = " without a leader"
		} else if len(group.Servers) > 0 {
			trouble = " on " + msgfmt.Names(group.Servers)
		}
		if named[trouble] == nil {
			troubles = append(troubles, trouble)
		}
		named[trouble] = append(named[trouble], group.Group)
	}
	for i, trouble := range troubles {
		troubles[i] = msgfmt.Within(named[trouble], mostOfGroups) + trouble
	}
	return ": " + msgfmt.Clauses(troubles)
}

// wayOut is what opens a gate that has been closed for long.
func wayOut(r Report) string {
	if losing(r) {
		return giveUp(r)
	}
	if next := stuck(r); next != "" {
		return next
	}
	opens := "it opens by itself when all of them have a leader and every member is current"
	if r.Rollout.Gates[0].Name != string(v1beta1.GateSettled) || len(r.Settled.Groups) == 0 {
		opens = "it opens by itself when that holds"
	}
	next := r.Rollout.Next
	if next == nil || next.Kind != rollout.Restart {
		return opens
	}
	if server := ailing(r); server != "" {
		return fmt.Sprintf("%s; if %s needs what it is restarted for, restart it now, which takes no other server away: %s", opens, server, forceStep(r, server))
	}
	costs := "takes one more server away"
	if mayLose(r, next.Server) {
		costs = "loses whatever only that one has"
	}
	return fmt.Sprintf("%s; to restart %s all the same, which %s: %s", opens, next.Server, costs, forceStep(r, next.Server))
}

// ailing is the one server that holds the gate and waits for its own restart, while all the others are whole; empty when there is none.
func ailing(r Report) string {
	servers, _ := r.Servers.Get()
	for _, name := range r.Rollout.Journal.Pending {
		others := func(server observe.Server) bool { return server.Name != name && server.NotServing() != "" }
		itself := func(server string) bool { return server == name }
		unwell := !r.Settled.Settled || servers.Get(name).NotServing() != ""
		if unwell && !mayLose(r, name) && r.Settled.SettledApart(itself) && !slices.ContainsFunc(servers, others) {
			return name
		}
	}
	return ""
}

// mayLose says that the server's disk goes with its Pod, and that it has something alone, or does not say.
func mayLose(r Report, server string) bool {
	process, answers := r.Settled.Servers[server]
	servers, _ := r.Servers.Get()
	goes := r.Cluster.Spec.JetStream != nil && r.Cluster.Spec.JetStream.VolumeClaimTemplate == nil || servers.Get(server).ClaimGoes()
	return goes && (!answers || slices.Contains(r.Settled.Down, server) || len(process.Sole) > 0)
}

func forceStep(r Report, server string) string {
	return fmt.Sprintf("kubectl annotate natscluster %s -n %s %s=%s", r.Cluster.Name, r.Cluster.Namespace, v1beta1.AnnotationForceStep, server)
}

// losing says that nothing holds the next step but what it would lose for good, and that does not get better by waiting.
func losing(r Report) bool {
	if len(r.Rollout.Gates) == 0 || r.Rollout.Gates[0].Name != string(v1beta1.GateEvacuated) || r.Rollout.Next == nil {
		return false
	}
	return len(r.Settled.Servers[r.Rollout.Next.Server].Sole) > 0 // or else it is only not known
}

func giveUp(r Report) string {
	return "give them more copies, or save what is in them and delete them; or restart it all the same, and lose them: " + forceStep(r, r.Rollout.Next.Server)
}

// underWay says that a server's step has begun and the server is not back yet.
func underWay(r Report) bool {
	current, next := r.Rollout.Journal.Current, r.Rollout.Next
	return current != "" && (next == nil || next.Server != current) && (next == nil || !isBack(r, current))
}

// doing names the server that is being restarted, or the next one once that is back and runs what it should.
func doing(r Report) string {
	journal, next := r.Rollout.Journal, r.Rollout.Next
	number := len(journal.Updated) + 1
	total := len(journal.Updated) + len(journal.Pending)
	if journal.Current != "" {
		total++
	}
	switch {
	case r.Rollout.Step != nil || underWay(r):
		return fmt.Sprintf("restarting %s (%d of %d)", journal.Current, number, total)
	case journal.Current != "" && next.Server != journal.Current:
		number++ // it is back
	}
	return fmt.Sprintf("before restarting %s (%d of %d)", next.Server, number, total)
}

func isBack(r Report, server string) bool {
	servers, _ := r.Servers.Get()
	return servers.Get(server).NotReady() == "" && r.Settled.Servers[server].ConfigRevision == r.Rollout.Journal.TargetRevision
}

// stuck is what to do about a Pod that cannot start, which does not get better by waiting; empty when there is none. Why it cannot is often
// not the first gate's reason: the same server is also silent.
func stuck(r Report) string {
	servers, _ := r.Servers.Get()
	for _, server := range servers {
		why := server.NotServing()
		if why == "" || server.Pod == nil || server.Pod.DeletionTimestamp != nil || server.Lacks == "" && !pods.Stuck(server.Pod) {
			continue
		}
		next := fmt.Sprintf("see kubectl describe pod -n %s and correct the spec, the Secret or the node: the rollout goes on by itself then", r.Cluster.Namespace)
		if founding(r, server) {
			next = fmt.Sprintf("the servers of a new NATS cluster elect their first leader once every one has started, and remember how many there are: see kubectl describe pod -n %s "+
				"and have it start; or, if there has never been a stream, delete this NatsCluster and its claims, and make it anew", r.Cluster.Namespace)
		}
		if server.HasRun() && waitsForRestart(r, server) && mayLose(r, server.Name) {
			next = fmt.Sprintf("what is on its disk, which goes with its Pod, may be nowhere else: see kubectl describe pod -n %s; to give it the new template all the same: %s",
				r.Cluster.Namespace, forceStep(r, server.Name))
		}
		if slices.ContainsFunc(r.Rollout.Gates, func(gate gates.Gate) bool { return strings.Contains(gate.Why, why) }) {
			return next
		}
		return why + "; " + next
	}
	return ""
}

// founding says that the meta group has never had a leader as far as is known, for want of that server.
func founding(r Report, server observe.Server) bool {
	known := r.Cluster.Status.JetStream != nil && r.Cluster.Status.JetStream.MetaLeader != ""
	servers, _ := r.Servers.Get()
	kept := slices.ContainsFunc(servers, func(s observe.Server) bool {
		return s.Claim != nil && s.Claim.CreationTimestamp.Time.Before(r.Cluster.CreationTimestamp.Time)
	})
	return r.Cluster.Spec.JetStream != nil && !known && !kept && r.Settled.MetaLeader == "" && !server.HasRun() &&
		!slices.ContainsFunc(r.Cluster.Status.Servers, func(s v1beta1.ServerStatus) bool { return s.Name == server.Name && s.Version != "" })
}

// waitsForRestart says that the server does not have the template of the rollout yet.
func waitsForRestart(r Report, server observe.Server) bool {
	journal := r.Rollout.Journal
	return slices.Contains(journal.Pending, server.Name) || server.Name == journal.Current && server.TemplateRevision() != journal.TargetRevision
}

// advice is what to do next.
func advice(r Report) string {
	if losing(r) && r.Rollout.Step == nil {
		return giveUp(r)
	}
	if next := stuck(r); next != "" {
		return next
	}
	server := r.Rollout.Journal.Current
	if server == "" {
		server = r.Rollout.Next.Server
	}
	return fmt.Sprintf("no other server is touched meanwhile, and you need do nothing: a server may take two minutes to hand its clients over; if it stays like this for ten minutes, see kubectl describe pod %s-0 -n %s",
		server, r.Cluster.Namespace)
}
