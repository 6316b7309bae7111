package credentialrestart

import (
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

var (
	// gateLoaded waits for the restarts that apply a login or certificate while the cluster is suspended or blocked.
	gateLoaded = wait.Gate{Name: "CredentialsLoaded", Patience: 15 * time.Minute, Reason: v1beta1.ReasonReloadPending}
	// gateAllowed waits for a decision about a restart that applies a login or certificate, but is unsafe.
	gateAllowed = wait.Gate{Name: "CredentialRestartAllowed", Reason: v1beta1.ReasonReloadPending}
)

// lastDay is how long before its expiry a certificate restarts a server that could otherwise be reloaded later.
const lastDay = 24 * time.Hour

// The causes of a restart that revokes access.
const (
	acceptsOldLogins = "still accepts the previous logins"
	trustsRemovedCA  = "still accepts clients that tls.clientAuth refuses"
)

func revokes(why string) bool { return why == acceptsOldLogins || why == trustsRemovedCA }

// Credentials are what the servers' Secrets contain.
type Credentials struct {
	// AccountsRevision identifies the logins. It is "" if there are none, or they are unknown.
	AccountsRevision string
	// Extended has the earlier revisions from which that one takes no access.
	Extended []string
	// Certificates needs only the usable certificates.
	Certificates render.Output
	// UnwrittenCAs has the servers whose client CAs a dry run would have replaced.
	UnwrittenCAs []string
}

// Plan describes the servers that need a restart.
type Plan struct {
	// Pending lists those that the operator restarts by itself.
	Pending []string
	// Waits has one entry for those, and one for the first server whose restart is unsafe.
	Waits []wait.Wait
	// Loss is what the pending restarts discard without waiting, because they end access.
	Loss loss.Loss

	// next is the server whose Pod to delete now, or "". why says what is outdated.
	next, why string
}

// decide finds the running servers with outdated credentials, and chooses at most one of them for a restart.
// unschedulable blocks for each server whose next Pod could not be scheduled.
func decide(snap observe.Snapshot, wanted Credentials, unschedulable map[string]wait.Wait, now time.Time) Plan {
	isHealthy := snap.Settled.Settled && len(snap.Serving()) == len(snap.Known().Existing())
	isBusy := snap.Repairing() || disruption.Recovering(snap.Known(), snap.Settled, now, false /* overdue */)
	mayRestart := isHealthy && !isBusy && !ptr.Deref(snap.Cluster.Spec.Rollout.Paused, false)

	var plan Plan
	var causes []string
	var unsafe wait.Wait
	for _, server := range snap.Known().Existing() {
		why := whyOutdated(snap, server, wanted, now)
		if why == "" {
			continue
		}
		if w := checkSafe(snap, server, wanted, why, unschedulable[server.Name]); w.Blocks() && mayRestart {
			unsafe = step.First(unsafe, w)
			continue
		}

		plan.Pending = append(plan.Pending, server.Name)
		causes = append(causes, server.Name+" "+why)
		if revokes(why) {
			plan.Loss = append(plan.Loss, disruption.StartLoss(server, snap.Settled).Without(plan.Loss)...)
		}
		if mayRestart && plan.next == "" {
			plan.next = server.Name
			plan.why = why
		}
	}

	var pending wait.Wait
	if len(plan.Pending) > 0 {
		first := snap.Known().Get(plan.Pending[0])
		pending = gateLoaded.Closedf("Restarting one server at a time: %s", msgfmt.Reasons(causes)).On(plan.Pending...).
			With(wait.Do("Make every server healthy, and unset spec.rollout.paused"),
				wait.Do("Or delete the Pod yourself, which can cost the quorum", wait.Kubectl("delete", first.Pod)...))
	}
	plan.Waits = wait.Closed(unsafe, pending)
	return plan
}

// whyOutdated returns a predicate for the server's name if its process has yet to load what it cannot reload, or "".
func whyOutdated(snap observe.Snapshot, server observe.Server, wanted Credentials, now time.Time) string {
	process, answers := snap.Settled.Servers[server.Name]
	if !answers || server.Stopped() || server.ScaledToZero() {
		return ""
	}

	canReload := reload.HasSystemUser(snap.Cluster, server)
	hasOldLogins := render.MountsAccounts(server.Pod.Spec) && wanted.AccountsRevision != "" &&
		process.AccountsRevision != wanted.AccountsRevision
	switch {
	case canReload:
	case hasOldLogins && !slices.Contains(wanted.Extended, process.AccountsRevision):
		return acceptsOldLogins
	case reload.TrustsRemovedCAs(server, process), slices.Contains(wanted.UnwrittenCAs, server.Name):
		return trustsRemovedCA
	case hasOldLogins:
		return "lacks the additions to spec.staticAuth"
	}

	// The obstacle to a reload, such as a ConfigMap that the user is editing, may go away before the certificate
	// expires. A server that can reload is therefore restarted only on the certificate's last day.
	expiry := reloadInput(snap, server, wanted).UnreloadableExpiry(server)
	if expiry.IsZero() || (canReload && expiry.Sub(now) >= lastDay) {
		return ""
	}
	return "still presents a certificate that expires on " + expiry.UTC().Format(time.DateOnly)
}

func reloadInput(snap observe.Snapshot, server observe.Server, wanted Credentials) reload.Input {
	return reload.Input{
		Rendered:    wanted.Certificates,
		Processes:   snap.Settled.Servers,
		Credentials: reload.HasSystemUser(snap.Cluster, server),
	}
}

// checkSafe blocks if the restart could lose data, or the server might not start again.
func checkSafe(
	snap observe.Snapshot,
	server observe.Server,
	wanted Credentials,
	why string,
	unschedulable wait.Wait,
) wait.Wait {
	closed := func(risk string) wait.Wait {
		return gateAllowed.Closedf("%s %s, and needs a restart, but %s", server.Name, why, risk).On(server.Name)
	}
	restart := wait.Do("To restart it anyway, delete the Pod", wait.Kubectl("delete", server.Pod)...)

	if lost := disruption.UrgentLoss(snap.Cluster, server, snap.Settled); len(lost) > 0 {
		return closed("that would discard " + lost.Objects()).With(restart.Discarding(lost...))
	}
	if damaged := damage.CheckUrgentStop(snap, server); damaged.Blocks() {
		return closed(damaged.Cause).With(damaged.Remedies...).With(restart)
	}
	if harmful := disruption.CheckStart(snap, server.Name); harmful.Blocks() && !revokes(why) {
		return closed(harmful.Cause).With(harmful.Remedies...)
	}
	if unschedulable.Blocks() {
		return closed(unschedulable.Cause).With(unschedulable.Remedies...).With(restart)
	}
	if !reloadInput(snap, server, wanted).CoversListeners(server) {
		return closed("one of its listeners has no usable certificate").With(wait.Do("Correct the TLS Secret"), restart)
	}
	return wait.Wait{}
}
