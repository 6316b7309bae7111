package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// verify advances the awaited verifications. Without any, it follows the running one, or records the start of the next,
// whose scan begins in the next reconcile.
func (a Actor) verify(ctx context.Context, snap observe.Snapshot, r *Result) {
	in := a.input(snap, r.Damage, a.Clock.Now())
	running := snap.Cluster.Status.Verification.Current
	r.Status = verification.Sync(snap.Cluster.Status.Verification, in)
	starts := awaitedStarts(r.Status, snap.Cluster.Status.RemovalScans)
	if running != nil && r.Status.Current == nil && starts[running.Member].IsZero() {
		a.stop(ctx, snap.Known().Get(running.Member), agent.Verification)
	}

	isAwaited := a.verifyAwaited(ctx, snap, r, starts)
	if isAwaited {
		return
	}

	if r.Status.Current == nil {
		if due, exists := verification.NextDue(r.Status, in); exists {
			r.pollWithin(max(due.Sub(in.Now), step.WhenBusy))
		}
		if turn, isDue := verification.Next(r.Status, in); isDue {
			r.Status = verification.Start(r.Status, turn.Member, in.Now)
		}
		return
	}

	server := snap.Known().Get(running.Member)
	if a.whyUnavailable(snap.Cluster, server) != "" {
		r.Status = verification.Abandon(r.Status)
		r.pollWithin(step.WhenBusy)
		a.stop(ctx, server, agent.Verification)
		return
	}

	rate := observe.Servers{server}.ScanRate(snap.Cluster, server.Name)
	request := verificationRequest(server, running.StartedAt.Time, rate)
	state := a.ensure(ctx, snap, server.Name, agent.Verification, request)
	r.Status = verification.Progress(r.Status, state.Done, state.Total)
	r.Verified = measure(snap, request.ID, state.Done, state.Total, server.Name)
	r.Verified.Timer = lastResult(r.Status) // a series of short scans advances too
	if compared, hasEnded := a.compareVerified(ctx, snap, r, server.Name, running.StartedAt.Time, state); hasEnded {
		a.finish(snap, r, state, compared, in.Now)
		r.pollWithin(step.WhenBusy) // the next server can be due
	}
}

// verificationRequest returns the request for a server with a Pod. A restart of its container fails the scan, and so
// gives it another ID.
func verificationRequest(server observe.Server, start time.Time, bytesPerSecond int64) scrub.Request {
	container := ptr.Deref(pods.Container(server.Pod, observe.Container), corev1.ContainerStatus{})
	id := fmt.Sprintf("%s/%s/%d", start.UTC().Format(time.RFC3339), server.Pod.UID, container.RestartCount)
	return scrub.Request{ID: id, BytesPerSecond: bytesPerSecond}
}

// canFinish reports whether the result of a scan can be recorded. The entry for a finding needs the stream's replicas.
func canFinish(snap observe.Snapshot, server string, state agent.State) bool {
	hasFindings := state.Report != nil && len(state.Report.Streams)+len(state.Report.Outlines) > 0
	return state.HasEnded() && (!hasFindings || snap.Reports(server))
}

func lastResult(status verification.Status) (at time.Time) {
	for _, m := range status.Members {
		if m.VerifiedAt != nil && m.VerifiedAt.After(at) {
			at = m.VerifiedAt.Time
		}
	}
	return at
}

// withoutRegularRetry removes the retry of a scan that ran to its end, so that the next failure counts as a first one.
func withoutRegularRetry(status verification.Status, server string, period time.Duration) verification.Status {
	status.Members = slices.Clone(status.Members)
	record := lists.Find(status.Members, func(m common.MemberVerification) bool { return m.Name == server })
	if record != nil && record.RetryAt != nil && record.VerifiedAt != nil {
		if record.RetryAt.Sub(record.VerifiedAt.Time) == period {
			record.RetryAt = nil
		}
	}
	return status
}

// finish records the result of the running verification.
func (a Actor) finish(snap observe.Snapshot, r *Result, state agent.State, compared *comparison, now time.Time) {
	server := r.Status.Current.Member
	if state.Report != nil {
		state.Report = compared.withoutExplainedGaps(*state.Report)
		for _, id := range state.Report.UncheckedSubjects {
			compared.results.add(groupOf(id), scrub.Surplus{Unknown: "it has too many subjects to check their lengths"})
		}
		r.Damage = damage.AddReport(snap, r.Damage, server, *state.Report, now)
	}
	result, message := summarize(state, damagedOn(r.Damage, server))
	result, message = compared.results.amend(result, message, suspectedOn(r.Damage, server))
	ended := slices.MaxFunc([]time.Time{r.Status.Current.StartedAt.Time, endOf(state, now)}, time.Time.Compare)
	period := cmp.Or(interval(snap.Cluster), v1beta1.DefaultVerificationInterval)
	r.Status = verification.Finish(withoutRegularRetry(r.Status, server, period), result, message, ended)

	// A scan that ran to its end replaces earlier damage that is no longer listed. Repeating it soon would show the same.
	if result == common.Unverified && state.Report != nil {
		record := lists.Find(r.Status.Members, func(m common.MemberVerification) bool { return m.Name == server })
		record.Result = result
		record.Message = msgfmt.Truncate(message, maxMessage)
		record.RetryAt.Time = record.VerifiedAt.Add(period)
	}

	r.Partial = withPartialScan(r.Partial, server, result, state.Report)

	emit := a.Events.Warning
	if result == common.Verified || result == common.NotCompared {
		emit = a.Events.Action
	}
	note := msgfmt.Truncate(fmt.Sprintf("%s is %s: %s", server, result, message), maxMessage)
	emit(snap.Cluster, nil, "VerificationFinished", "Verify", note)
}

// maxMessage is the schema's limit on the message of a result.
const maxMessage = 256

// summarize returns the result of a scan that has ended. reported has the server's streams with known damage, since
// valid checksums do not show the messages that a server has already dropped.
func summarize(state agent.State, reported []string) (common.VerificationResult, string) {
	if state.Report == nil {
		return common.Unverified, state.Failure
	}

	var damaged, unverified []string
	for _, stream := range state.Report.Streams {
		if stream.Damage != "" {
			damaged = append(damaged, fmt.Sprintf("stream %s has %s", stream.StreamID, stream.Damage))
		} else {
			unverified = append(unverified, fmt.Sprintf("stream %s: %s", stream.StreamID, stream.Unverified))
		}
	}

	switch {
	case len(damaged) > 0:
		return common.Damaged, msgfmt.Reasons(damaged)
	case len(reported) > 0:
		return common.Damaged, "status.damagedStreams lists its replica of " + msgfmt.Names(reported)
	case len(unverified) > 0:
		return common.Unverified, msgfmt.Reasons(unverified)
	}
	return common.Verified, fmt.Sprintf("intact file streams: %d", state.Report.Intact)
}

func interval(cluster *v1beta1.NatsCluster) time.Duration {
	return verification.Interval(cluster.Spec.Verification.VerificationSpec, v1beta1.DefaultVerificationInterval)
}

// OverdueAt returns when the verification is overdue, or zero if it cannot be. A cluster is exempt if it is suspended,
// or if its servers get no sidecar. installed is true if the controller has the sidecar's image.
func OverdueAt(cluster *v1beta1.NatsCluster, installed bool) time.Time {
	hasSidecars := installed && render.VerifiesFiles(cluster) && cluster.Spec.JetStream.VolumeClaimTemplate != nil
	if !hasSidecars || cluster.Spec.Maintenance.IsSuspended() {
		return time.Time{}
	}
	return verification.OverdueAt(cluster.Status.Verification, interval(cluster))
}

// damagedOn returns the streams that may lack messages on the server, because of proven damage.
func damagedOn(entries []v1beta1.DamagedStream, server string) (streams []string) {
	for _, d := range replicas.Proven(entries) {
		differs := slices.Contains(d.Damaged, server) && d.Consumer == "" && d.Reason != v1beta1.ReasonRaftStateCorrupt
		if differs || slices.Contains(replicas.Faulty(d), server) {
			streams = append(streams, d.Stream)
		}
	}
	return streams
}

func (a Actor) input(snap observe.Snapshot, entries []v1beta1.DamagedStream, now time.Time) verification.Input {
	cluster := snap.Cluster
	in := verification.Input{
		Request:  cluster.Annotations[common.AnnotationVerify],
		Interval: interval(cluster),
		Now:      now,
	}

	for _, server := range snap.Known().Running() {
		member := verification.Member{Name: server.Name, Unavailable: a.whyUnavailable(cluster, server)}
		if server.PVC != nil {
			member.Created = server.PVC.CreationTimestamp.Time
		}
		changed := snap.Disks[server.Name].ChangedAt
		if changed != nil && changed.After(member.Created) {
			member.Created = changed.Time
		}
		if snap.Reports(server.Name) { // or its findings could not be listed
			member.NeededAfter = recheckAfter(verification.Of(cluster.Status.Verification, server.Name), entries)
		}
		if server.History().Copied && verification.Of(cluster.Status.Verification, server.Name).Result != common.Damaged {
			member.NeededAfter = member.Created
		}
		if replaced := uncheckedReplacement(cluster.Status, server.Name); !replaced.IsZero() {
			member.NeededAfter = replaced
		}
		if repair := cluster.Status.Repair; repair != nil && repair.Server == server.Name { // it looks for more damage
			member.NeededAfter = repair.Since.Time
		}
		in.Members = append(in.Members, member)
	}
	return in
}

// uncheckedReplacement returns the end of the last automatic replacement, unless the server has been verified since.
// Such a replacement copies replicas without verifying them first.
func uncheckedReplacement(status v1beta1.NatsClusterStatus, server string) (finished time.Time) {
	started := verification.Of(status.Verification, server).StartedAt
	for _, action := range status.AutomaticRecovery.Actions {
		isReplaced := action.Action == common.RecoveryReplace && action.FinishedAt != nil
		if isReplaced && (started == nil || !started.After(action.FinishedAt.Time)) {
			finished = action.FinishedAt.Time
		}
	}
	return finished
}

// recheckAfter has a damaged or differing server verified again once none of its streams is listed. That clears its
// result, or finds the damage that did not fit in the list.
func recheckAfter(record common.MemberVerification, entries []v1beta1.DamagedStream) time.Time {
	isFull := len(replicas.Proven(entries)) == v1beta1.MaxDamagedStreams
	hasRoom := lists.Count(entries, replicas.IsSuspected) < v1beta1.MaxDamagedStreams
	switch {
	case record.Result == common.Differs && hasRoom && len(suspectedOn(entries, record.Name)) == 0:
		return record.VerifiedAt.Time
	case record.Result != common.Damaged || isFull || len(damagedOn(entries, record.Name)) > 0:
		return time.Time{}
	case record.RetryAt != nil: // any time before that attempt leaves the next one to RetryAt
		return record.CreatedAt.Time
	}
	return record.VerifiedAt.Time
}

// whyUnavailable returns why the server cannot be verified now, or "".
func (a Actor) whyUnavailable(cluster *v1beta1.NatsCluster, server observe.Server) string {
	switch {
	case cluster.Status.Repair != nil && len(cluster.Status.Repair.Groups) > 0:
		return "a repair is in progress"
	case !server.WithoutSidecars().IsServing():
		return "its Pod is not ready"
	}
	return a.whyNoSidecar(cluster, server)
}

// whyNoSidecar returns why the server has no sidecar to query, or "".
func (a Actor) whyNoSidecar(cluster *v1beta1.NatsCluster, server observe.Server) string {
	switch {
	case server.HasScrub():
		return ""
	case !a.Installed:
		return "the operator runs without --scrub-image; set the chart value cluster.scrub"
	case !render.VerifiesFiles(cluster):
		return "spec.verification.enabled is false"
	case server.Ephemeral():
		return "it has no PVC"
	}
	return "it gets the sidecar at its next rolling restart"
}
