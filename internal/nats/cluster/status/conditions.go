package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
)

// ready returns the Ready condition. Surplus servers count until they are removed.
func ready(r Report, next v1beta1.NatsClusterStatus) metav1.Condition {
	servers, known := r.Servers.Get()
	count, wanted, members := countReady(next.Servers), len(next.Servers), countMembers(next)
	var causes []string
	for _, entry := range next.Servers {
		if servers.Get(entry.Name).Cause != "" || slices.Contains(r.Settled.WriteFailed, entry.Name) {
			causes = append(causes, entry.Message)
		}
	}
	message := msgfmt.Because(fmt.Sprintf("%d of %d servers ready", count, wanted), msgfmt.Reasons(causes))
	switch failure := cmp.Or(r.Failure.Text, removal.LeftoverMessage(r.Cluster.Namespace, next.LeftoverPVCs)); {
	case failure != "":
		return condition(v1beta1.ConditionReady, metav1.ConditionFalse, v1beta1.ReasonReconcileFailed, failure)
	case r.Blocker != nil && r.Blocker.Reason == v1beta1.ReasonGatewayWithoutTLS:
		return condition(v1beta1.ConditionReady, metav1.ConditionFalse, r.Blocker.Reason, r.Blocker.Message)
	case !known:
		return condition(v1beta1.ConditionReady, metav1.ConditionUnknown, v1beta1.ReasonObservationFailed, r.Servers.Why())
	case count >= wanted:
		return condition(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonAllServersReady, message)
	case 2*count > members:
		return condition(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonQuorumAvailable, message)
	}
	return condition(v1beta1.ConditionReady, metav1.ConditionFalse, v1beta1.ReasonQuorumUnavailable,
		withRefusal(message, r))
}

// withRefusal adds the way out if the servers do not start because of the spec.
func withRefusal(message string, r Report) string {
	if r.Blocker == nil || r.Blocker.Reason != v1beta1.ReasonUnsupportedSpec {
		return message
	}
	return message + ". " + r.Blocker.Message
}

func settledCondition(r Report) metav1.Condition {
	value := metav1.ConditionFalse
	switch {
	case !r.Settled.Known:
		value = metav1.ConditionUnknown
	// no Raft group reveals the partition
	case r.Settled.Settled && r.Cluster.Spec.JetStream == nil && len(r.Settled.MissingRoutes("")) > 0:
		return condition(v1beta1.ConditionSettled, value, v1beta1.ReasonMembersOffline,
			msgfmt.Reasons(r.Settled.MissingRoutes(""))+": messages do not reach clients on the disconnected servers")
	case r.Settled.Settled:
		value = metav1.ConditionTrue
	}
	return condition(v1beta1.ConditionSettled, value, r.Settled.Reason, r.Settled.Message)
}

// progressing returns the Progressing condition with the first reason that applies.
func progressing(r Report, next v1beta1.NatsClusterStatus, now time.Time) metav1.Condition {
	is := func(value metav1.ConditionStatus, reason, message string) metav1.Condition {
		return condition(v1beta1.ConditionProgressing, value, reason, message)
	}
	switch {
	case r.Failure.Text != "":
		return is(metav1.ConditionFalse, v1beta1.ReasonReconcileFailed, r.Failure.Text)
	case r.Deletion.Reason != "" && r.Rendered == nil && r.Blocker == nil:
		return is(metav1.ConditionFalse, v1beta1.ReasonUpToDate,
			"Reconciliation has stopped: Kubernetes is deleting or has orphaned the servers.")
	case r.Blocker != nil:
		return is(metav1.ConditionFalse, r.Blocker.Reason, r.Blocker.Message)
	case r.Workload.Unknown != "":
		return is(metav1.ConditionUnknown, v1beta1.ReasonObservationFailed, r.Workload.Unknown)
	case len(r.Waiting) > 0:
		var messages []string
		for _, wait := range r.Waiting {
			messages = append(messages, wait.Message)
		}
		return is(metav1.ConditionTrue, r.Waiting[0].Reason, msgfmt.Reasons(messages))
	case len(r.Workload.Discard) > 0:
		return is(metav1.ConditionTrue, v1beta1.ReasonCreating, "Recreating servers that have no data with the new spec.")
	case r.Workload.Held != "":
		return is(metav1.ConditionTrue, v1beta1.ReasonWaitingForMembers, r.Workload.Held)
	case len(r.Workload.Terminating) > 0:
		return is(metav1.ConditionTrue, v1beta1.ReasonClaimTerminating, fmt.Sprintf(
			"Waiting for the PVC of %s to be deleted. To see what still uses it, run: kubectl describe pvc data-%s-0 -n %s",
			strings.Join(r.Workload.Terminating, ", "), r.Workload.Terminating[0], r.Cluster.Namespace))
	}
	return changing(r, next, now)
}

// changing returns the Progressing condition for a reconcile that is not blocked.
func changing(r Report, next v1beta1.NatsClusterStatus, now time.Time) metav1.Condition {
	is := func(value metav1.ConditionStatus, reason, message string) metav1.Condition {
		return condition(v1beta1.ConditionProgressing, value, reason, message)
	}
	if message := creating(r, next); message != "" {
		return is(metav1.ConditionTrue, v1beta1.ReasonCreating, message)
	}
	if removalLeads(r) {
		return removing(r, now)
	}
	if r.Rollout != nil && r.Rollout.Journal != nil {
		reason, message := rolling(r, now)
		return is(metav1.ConditionTrue, reason, message)
	}
	if pending := r.Reload.Pending(); len(pending) > 0 {
		return is(metav1.ConditionTrue, v1beta1.ReasonReloadPending, fmt.Sprintf(
			"Waiting for %s to reload the configuration. No action is needed. "+
				"The kubelet can take two minutes to update the file; after three minutes the server is restarted instead.",
			msgfmt.Names(pending)))
	}
	if pending := r.Accounts.Pending; len(pending) > 0 {
		return is(metav1.ConditionTrue, v1beta1.ReasonReloadPending, fmt.Sprintf(
			"Waiting for %s to reload spec.staticAuth. The kubelet can take two minutes to update the file. If this lasts, "+
				"let the controller reach the client port, or run: %s", msgfmt.Names(pending), accounts.RestartCommand(r.Cluster)))
	}
	if problem := r.Accounts.Problem; problem != nil {
		return is(metav1.ConditionFalse, problem.Reason, problem.Message)
	}
	if refused := r.Expansion.Refused; len(refused) > 0 {
		return is(metav1.ConditionFalse, v1beta1.ReasonExpansionBlocked, fmt.Sprintf(
			"Cannot expand the volumes: %s. Fix the cause, or restore the size in spec.jetstream.volumeClaimTemplate.",
			refused[0]))
	}
	if growing := r.Expansion.InProgress; len(growing) > 0 {
		return is(metav1.ConditionTrue, v1beta1.ReasonExpandingVolumes, msgfmt.Reasons(growing)+".")
	}
	return is(metav1.ConditionFalse, v1beta1.ReasonUpToDate, "All servers match the spec.")
}

// creating returns a progress message while a planned server has never reported a version, and "" otherwise.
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
	if !r.Settled.Known && countReady(next.Servers) > 0 {
		why = []string{"the controller cannot reach the ready servers: " + r.Settled.Message}
	}
	if slices.Contains(missing, next.SpareServer) {
		why = append(why, next.SpareServer+" is a temporary spare for a replacement")
	}
	total := len(planned(r))
	return fmt.Sprintf("creating servers (%d of %d are up); %s", total-len(missing), total, msgfmt.Reasons(why))
}

// blockedAfter is how long a gate stays closed before the reason becomes GateBlocked.
const blockedAfter = 10 * time.Minute

// rolling describes the rollout: the current server, the closed gates and the user's next action.
func rolling(r Report, now time.Time) (reason, message string) {
	reason, message = v1beta1.ReasonRollingRestart, describeStep(r)
	if next := r.Rollout.Next; next != nil && next.Kind == rollout.Remove {
		reason = v1beta1.ReasonScalingDown
		message = "removing " + next.Server
		if r.Rollout.Step == nil {
			message = "before " + message
		}
	}
	if r.Rollout.Paused && !stepInProgress(r) {
		return v1beta1.ReasonRolloutPaused, "paused " + message + ". Set spec.rollout.paused to false to resume."
	}
	gate := r.Rollout.Journal.Gate
	blocked := gate != nil && r.Rollout.Step == nil && now.Sub(gate.Since.Time) >= blockedAfter
	message += describeGates(r, blocked)
	if blocked {
		return v1beta1.ReasonGateBlocked, message + ". " + blockedAdvice(r)
	}
	return reason, message + ". " + advice(r)
}

// describeGates lists the closed gates. If blocked is true, it adds the Raft groups that block the first one.
func describeGates(r Report, blocked bool) string {
	var all []string
	for i, gate := range r.Rollout.Gates {
		all = append(all, fmt.Sprintf("%s: %s", gate.Name, gate.Why))
		if i == 0 && blocked {
			all[0] += describeGroups(r)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "; waiting for " + strings.Join(all, "; and for ")
}

// maxGroupListBytes limits each list of group names, since a cluster can have thousands.
const maxGroupListBytes = 1000

// describeGroups lists the Raft groups that block the Settled gate, grouped by problem, worst first.
func describeGroups(r Report) string {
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
		troubles[i] = msgfmt.Within(named[trouble], maxGroupListBytes) + trouble
	}
	return ": " + msgfmt.Clauses(troubles)
}

// blockedAdvice returns the user's options for a gate that has been closed longer than blockedAfter.
func blockedAdvice(r Report) string {
	if blockedByDataLoss(r) {
		return dataLossAdvice(r)
	}
	if next := stuckAdvice(r); next != "" {
		return next
	}
	resumes := "The rollout resumes when every group has a leader and every member is current."
	if r.Rollout.Gates[0].Name != string(v1beta1.GateSettled) || len(r.Settled.Groups) == 0 {
		resumes = "The rollout resumes when this is resolved."
	}
	next := r.Rollout.Next
	if next == nil || next.Kind != rollout.Restart {
		return resumes
	}
	if server := soleUnhealthyServer(r); server != "" {
		return fmt.Sprintf("%s If the pending change fixes %s, restart it now without affecting other servers: %s",
			resumes, server, forceStep(r, server))
	}
	costs := "takes another server offline"
	if mayLoseData(r, next.Server) {
		costs = "loses any data stored only on that server"
	}
	return fmt.Sprintf("%s To restart %s anyway, which %s, run: %s", resumes, next.Server, costs,
		forceStep(r, next.Server))
}

// soleUnhealthyServer returns the only unhealthy server if it awaits a restart that loses no data, or "".
func soleUnhealthyServer(r Report) string {
	servers, _ := r.Servers.Get()
	for _, name := range r.Rollout.Journal.Pending {
		others := func(server observe.Server) bool { return server.Name != name && server.NotServing() != "" }
		itself := func(server string) bool { return server == name }
		unhealthy := !r.Settled.Settled || servers.Get(name).NotServing() != ""
		if unhealthy && !mayLoseData(r, name) && r.Settled.SettledExcept(itself) && !slices.ContainsFunc(servers, others) {
			return name
		}
	}
	return ""
}

// mayLoseData reports whether the server may have the only replica of a stream on ephemeral storage.
func mayLoseData(r Report, server string) bool {
	process, answers := r.Settled.Servers[server]
	servers, _ := r.Servers.Get()
	ephemeral := r.Cluster.Spec.JetStream != nil && r.Cluster.Spec.JetStream.VolumeClaimTemplate == nil ||
		servers.Get(server).PVCTerminating()
	return ephemeral && (!answers || slices.Contains(r.Settled.Down, server) || len(process.Unreplicated) > 0 ||
		process.Health.Unlisted != "")
}

func forceStep(r Report, server string) string {
	return fmt.Sprintf("kubectl annotate natscluster %s -n %s %s=%s", r.Cluster.Name, r.Cluster.Namespace,
		v1beta1.AnnotationForceStep, server)
}

// blockedByDataLoss reports whether known data loss is all that blocks the next step. Waiting does not resolve that.
func blockedByDataLoss(r Report) bool {
	if len(r.Rollout.Gates) == 0 || r.Rollout.Gates[0].Name != string(v1beta1.GateEvacuated) || r.Rollout.Next == nil {
		return false
	}
	process := r.Settled.Servers[r.Rollout.Next.Server]
	return len(process.Unreplicated)+len(process.InMemory) > 0 // otherwise the loss is only possible
}

func dataLossAdvice(r Report) string {
	return "Add replicas to these streams, or back them up and delete them. To restart anyway and lose them, run: " +
		forceStep(r, r.Rollout.Next.Server)
}

// stepInProgress reports whether a step has begun and its server has not recovered yet.
func stepInProgress(r Report) bool {
	current, next := r.Rollout.Journal.Current, r.Rollout.Next
	return current != "" && (next == nil || next.Server != current) && (next == nil || !hasRecovered(r, current))
}

// describeStep names the server being restarted or, once it has recovered, the next one.
func describeStep(r Report) string {
	journal, next := r.Rollout.Journal, r.Rollout.Next
	number := len(journal.Updated) + 1
	total := len(journal.Updated) + len(journal.Pending)
	if journal.Current != "" {
		total++
	}
	switch {
	case r.Rollout.Step != nil || stepInProgress(r):
		return fmt.Sprintf("restarting %s (%d of %d)", journal.Current, number, total)
	case journal.Current != "" && next.Server != journal.Current:
		number++ // the current server has recovered
	}
	return fmt.Sprintf("before restarting %s (%d of %d)", next.Server, number, total)
}

func hasRecovered(r Report, server string) bool {
	servers, _ := r.Servers.Get()
	return servers.Get(server).NotReady() == "" &&
		r.Settled.Servers[server].ConfigRevision == r.Rollout.Journal.TargetRevision
}

// stuckAdvice returns advice for a Pod that cannot start, or "". It includes the cause unless a gate already does.
func stuckAdvice(r Report) string {
	if len(r.Settled.WriteFailed) > 0 {
		return "Follow the advice in the StoragePressure condition. The rollout then resumes."
	}
	servers, _ := r.Servers.Get()
	for _, server := range servers {
		why := server.NotServing()
		if server.PodRefused() {
			return "Correct the spec, or the quota or policy that refuses the Pod. The rollout then resumes."
		}
		if why == "" || !podStuck(server) {
			continue
		}
		next := fmt.Sprintf("Run kubectl describe pod -n %s and fix the spec, the Secret or the node. "+
			"The rollout then resumes.", r.Cluster.Namespace)
		if blocksFirstElection(r, server) {
			next = fmt.Sprintf("A new NATS cluster elects its first leader only after all its original servers "+
				"have started. Run kubectl describe pod -n %s "+
				"and fix the Pod or, if no stream was ever created, delete this NatsCluster and its PVCs and recreate it.",
				r.Cluster.Namespace)
		}
		if server.HasRun() && waitsForRestart(r, server) && mayLoseData(r, server.Name) {
			next = fmt.Sprintf("Replacing the Pod may lose data stored only there; see kubectl describe pod -n %s. "+
				"To replace it anyway, run: %s",
				r.Cluster.Namespace, forceStep(r, server.Name))
		}
		if slices.ContainsFunc(r.Rollout.Gates, func(gate gates.Gate) bool { return strings.Contains(gate.Why, why) }) {
			return next
		}
		return why + ". " + next
	}
	return ""
}

func podStuck(server observe.Server) bool {
	return server.Pod != nil && server.Pod.DeletionTimestamp == nil &&
		(server.MissingSecret != "" || pods.Stuck(server.Pod))
}

// blocksFirstElection reports whether the server has never started and the meta group has no known leader so far.
func blocksFirstElection(r Report, server observe.Server) bool {
	known := r.Cluster.Status.JetStream != nil && r.Cluster.Status.JetStream.MetaLeader != ""
	servers, _ := r.Servers.Get()
	retained := slices.ContainsFunc(servers, func(s observe.Server) bool {
		return s.Retained(r.Cluster.CreationTimestamp.Time) || s.OtherPVC != nil
	})
	return r.Cluster.Spec.JetStream != nil && !known && !retained && r.Settled.MetaLeader == "" && !server.HasRun() &&
		!slices.ContainsFunc(r.Cluster.Status.Servers, func(s v1beta1.ServerStatus) bool {
			return s.Name == server.Name && s.Version != ""
		})
}

// waitsForRestart reports whether the server still lacks the target template.
func waitsForRestart(r Report, server observe.Server) bool {
	journal := r.Rollout.Journal
	return slices.Contains(journal.Pending, server.Name) || server.Name == journal.Current &&
		(server.TemplateRevision() != journal.TargetRevision || server.AwaitsRestart())
}

// advice returns the user's next action during a normal rollout.
func advice(r Report) string {
	if blockedByDataLoss(r) && r.Rollout.Step == nil {
		return dataLossAdvice(r)
	}
	if next := stuckAdvice(r); next != "" {
		return next
	}
	if !r.Settled.Known && r.Rollout.Step == nil && !stepInProgress(r) {
		return "The rollout resumes when the controller can reach the servers."
	}
	server := r.Rollout.Journal.Current
	if server == "" {
		server = r.Rollout.Next.Server
	}
	return fmt.Sprintf("No action is needed: a server moves its clients before it stops (see spec.lameDuck). "+
		"If this lasts ten minutes, run: kubectl describe pod %s-0 -n %s",
		server, r.Cluster.Namespace)
}
