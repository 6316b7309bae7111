package credentialrestart

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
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

// lastDay is how long before its expiry a certificate stops waiting for a healthy cluster. It leaves time for every
// restart to use up rollout.UrgentPatience.
const lastDay = 24 * time.Hour

// Credentials are what the servers' Secrets contain.
type Credentials struct {
	// AccountsRevision identifies the logins. It is "" if there are none, or they are unknown.
	AccountsRevision string
	// Certificates needs only the usable certificates.
	Certificates render.Output
}

// Plan describes the servers that need a restart.
type Plan struct {
	// Pending lists those that the operator restarts by itself.
	Pending []string
	// Waits has one entry for those, and one for the first server whose restart is unsafe.
	Waits []wait.Wait

	// next is the server whose Pod to delete now, or "". why says what is outdated.
	next, why string
}

// A need is the reason for the restart of one server. The zero value means that there is none.
type need struct {
	// why is a predicate for the server's name.
	why    string
	urgent bool
}

// decide finds the running servers with outdated credentials, and chooses at most one of them for a restart.
func decide(snap observe.Snapshot, wanted Credentials, now time.Time) Plan {
	const overdue = false
	mustWait := snap.Repairing() || rollout.Recovering(snap.Known(), snap.Settled, now, overdue)
	isHealthy := snap.Settled.Settled && len(snap.Serving()) == len(snap.Known().Existing())

	var plan Plan
	var causes []string
	var unsafe wait.Wait
	for _, server := range snap.Known().Existing() {
		n := needOf(snap, server, wanted, now)
		if n.why == "" {
			continue
		}
		if w := checkSafe(snap, server, wanted, n); w.Blocks() {
			unsafe = step.First(unsafe, w)
			continue
		}

		plan.Pending = append(plan.Pending, server.Name)
		causes = append(causes, server.Name+" "+n.why)
		mayRestart := !mustWait && (n.urgent || isHealthy)
		if mayRestart && plan.next == "" {
			plan.next = server.Name
			plan.why = n.why
		}
	}

	var pending wait.Wait
	if len(plan.Pending) > 0 {
		first := snap.Known().Get(plan.Pending[0])
		pending = gateLoaded.Closedf("Restarting one server at a time: %s", msgfmt.Reasons(causes)).On(plan.Pending...).
			With(wait.Do("Make the other servers healthy, or delete the Pod yourself", wait.Kubectl("delete", first.Pod)...))
	}
	plan.Waits = wait.Closed(unsafe, pending)
	return plan
}

// needOf returns what the server's process has yet to load, and cannot reload.
func needOf(snap observe.Snapshot, server observe.Server, wanted Credentials, now time.Time) need {
	process, answers := snap.Settled.Servers[server.Name]
	if !answers || server.Stopped() || server.ScaledToZero() {
		return need{}
	}

	hasOldLogins := render.MountsAccounts(server.Pod.Spec) && wanted.AccountsRevision != "" &&
		process.AccountsRevision != wanted.AccountsRevision
	if hasOldLogins && !reload.HasSystemUser(snap.Cluster, server) {
		return need{why: "still accepts the previous logins", urgent: true}
	}

	expiry := reloadInput(snap, server, wanted).UnreloadableExpiry(server)
	if expiry.IsZero() {
		return need{}
	}
	return need{
		why:    "still presents a certificate that expires on " + expiry.UTC().Format(time.DateOnly),
		urgent: expiry.Sub(now) < lastDay,
	}
}

func reloadInput(snap observe.Snapshot, server observe.Server, wanted Credentials) reload.Input {
	return reload.Input{
		Rendered:    wanted.Certificates,
		Processes:   snap.Settled.Servers,
		Credentials: reload.HasSystemUser(snap.Cluster, server),
	}
}

// checkSafe blocks if the restart could lose data, or the server might not start again.
func checkSafe(snap observe.Snapshot, server observe.Server, wanted Credentials, n need) wait.Wait {
	closed := func(risk string) wait.Wait {
		return gateAllowed.Closedf("%s %s, and needs a restart, but %s", server.Name, n.why, risk).On(server.Name)
	}
	restart := wait.Do("To restart it anyway, delete the Pod", wait.Kubectl("delete", server.Pod)...)

	if lost := rollout.UrgentLoss(snap.Cluster, server, snap.Settled); len(lost) > 0 {
		return closed("that would discard " + lost.Objects()).With(restart.Discarding(lost...))
	}
	if damaged := damage.CheckStop(snap, server); damaged.Blocks() {
		return closed(damaged.Cause).With(damaged.Remedies...).With(restart)
	}
	if !reloadInput(snap, server, wanted).CoversListeners(server) {
		return closed("one of its listeners has no usable certificate").With(wait.Do("Correct the TLS Secret"), restart)
	}
	return wait.Wait{}
}
