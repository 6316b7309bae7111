// Package accounts applies spec.staticAuth. It writes the users and accounts to one file in the Secret NAME-accounts,
// which every server mounts, and reloads the servers until each reports the file's revision.
//
// The file is not part of the configuration revision. A changed password therefore takes effect while a rollout is
// paused or the rest of the spec is blocked. Its own revision is random, because servers publish it on their monitoring
// port and a hash would allow guessing the passwords.
//
// An account that has streams keeps JetStream, even if the spec no longer lists it. The rest of such an edit applies,
// unless a login moves out of that account. A stream that is created between that check and the reload keeps its
// files, and is served again once the account is restored.
//
// Review checks an edit, and Apply writes the file. While the edit is blocked, for whatever reason, the file follows
// the Secrets and has the result of Intersect. A server that awaits a restart gets a variant that it can reload.
//
// # Safety
//
// Crash: the Secret is the only write, and reload requests are idempotent. Leaf nodes may be disconnected twice.
//
// Stale cache or two leaders: Secrets are read from the API server, and the write has a resourceVersion precondition.
package accounts

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/systemuser"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Keys of the Secret besides those of render.AccountsKeyFor. No server mounts them.
const (
	keyRevision = "revision"
	// keyJetStream holds the file's JetStream accounts, which shows whether an edit takes anything from them.
	keyJetStream = "jetstream.json"
	// keyLeaves holds a value of type leaves.
	keyLeaves = "leaves.json"
	// keyApplied holds the last spec.staticAuth that was not blocked, with the retained accounts.
	keyApplied = "applied.json"
	// keyAnonymous holds file.firstAnonymous.
	keyAnonymous = "anonymous.json"
	// keyRevisions holds a value of type revisions.
	keyRevisions = "revisions.json"
)

var (
	// GateReloaded waits for every server to load spec.staticAuth. Until then, previous passwords stay valid.
	GateReloaded = wait.Gate{Name: "StaticAuthReloaded", Patience: wait.Brief, Reason: v1beta1.ReasonReloadPending}
	// gateAccepted waits for a correction or a restart after a server has refused to reload spec.staticAuth.
	gateAccepted = wait.Gate{Name: "StaticAuthAccepted", Reason: v1beta1.ReasonAccountsNotLoaded}
)

// Result is the state of spec.staticAuth on the servers.
type Result struct {
	// Revision identifies the content of the file.
	Revision string
	// Extended has the earlier revisions from which the file takes no access. It is empty if there is a system user.
	Extended []string
	// Callout is the value of AnnotationAuthCallout that the servers need.
	Callout string
	// Pending lists the servers that have yet to reload it.
	Pending []string
	// Problem explains why a part of spec.staticAuth has no effect. It does not block other changes.
	Problem wait.Wait
	// Retention explains why accounts keep JetStream against the spec. That blocks no other change either.
	Retention wait.Wait
	// Grace blocks while a restart for a missing Secret is postponed.
	Grace wait.Wait
	// Access names the logins that have ended before the rest of the edit, and those of the spec that are refused.
	Access reach.Changes
	// LockedOut names the logins that need a restart of the servers.
	LockedOut wait.Wait
}

// An Edit is a spec.staticAuth that has passed its checks. The zero value stands for one that is blocked or absent.
type Edit struct {
	// Retained has the limits of the accounts that keep JetStream against the spec.
	Retained map[string]v1beta1.AccountJetStream
	// Conflict is the error for Secrets that belong to something else. Nothing is written then.
	Conflict error

	retention wait.Wait
	file      file
	live      *corev1.Secret
}

// Review checks spec.staticAuth against the Secrets, the streams and the present users.
func Review(ctx context.Context, env step.Env, snap observe.Snapshot) (Edit, outcome.Outcome) {
	cluster := snap.Cluster
	if blocker := checkSystemAccount(env.Applier, snap); blocker.Blocks() || cluster.Spec.StaticAuth == nil {
		return Edit{}, step.Block(blocker)
	}
	if _, known := snap.Servers.Get(); !known {
		return Edit{}, outcome.Retry(step.WhenBusy, snap.Servers.Why())
	}
	if err := validate(cluster.Spec); err != nil {
		return Edit{}, step.Block(step.Invalid("spec.staticAuth: " + err.Error()))
	}
	if unfit := checkRunningCallouts(cluster.Spec, snap.Known()); unfit.Blocks() {
		return Edit{}, step.Block(unfit)
	}

	live, errLive := readSecret(ctx, env, cluster)
	applied := &v1beta1.StaticAuth{}
	if isInUse(snap) {
		_ = json.Unmarshal(live.Data[keyApplied], applied) // empty if the Secret is new
	}
	f, err := readFile(ctx, env, cluster, applied)
	err = errors.Join(errLive, err)
	if len(apply.Foreign(err)) > 0 && !env.DryRun {
		return Edit{Conflict: err}, outcome.Continue()
	}
	if err != nil {
		return Edit{}, step.Fail(cluster, err)
	}

	edit := Edit{file: f, live: live}
	blocker := edit.complete(snap, applied)
	return edit, step.Block(blocker)
}

// complete adds the retained accounts and the limits to the file, or returns why it must not be written.
func (e *Edit) complete(snap observe.Snapshot, applied *v1beta1.StaticAuth) wait.Wait {
	f := &e.file
	inUse := isInUse(snap)
	previousLimits := e.live.Data[keyJetStream]

	// Leaving a user out revokes it. That must not happen to the clients of a cluster that is being migrated. And no
	// client could use a new server without the token.
	if missing := f.logins.check(); missing.Blocks() && (!inUse || (f.hasToken() && f.logins.token == "")) {
		return missing
	}

	if inUse {
		e.Retained, e.retention = retain(snap, previousLimits)
	}
	if strandsLogins(applied, f.spec.StaticAuth, e.Retained) {
		// Its clients would go on in an empty account, and create their streams a second time.
		return step.First(CheckStranded(snap, render.JetStreamAccounts(f.spec)), e.retention).With(keepBothAccounts)
	}
	f.spec.StaticAuth = withRetained(f.spec.StaticAuth, e.Retained)

	blocker := step.First(checkEdit(snap, f.spec, previousLimits, inUse),
		checkAccess(snap, *f, e.live.Data[keyApplied], inUse))
	f.variables = len(render.MappedTypes(f.spec)) > 0
	f.spec.StaticAuth = deferLimits(snap, f.spec, previousLimits)
	f.applied = f.spec.StaticAuth
	return blocker
}

// Apply writes the file, and reloads the servers that do not have it. For the zero Edit, the file has what both the
// last applied spec and the present one grant.
func Apply(ctx context.Context, env step.Env, snap observe.Snapshot, edit Edit) (result Result, err error) {
	isBlocked := edit.live == nil
	if edit.Conflict != nil || (isBlocked && !isInUse(snap)) {
		return result, nil //nolint:nilerr // the step that has found the conflict reports it
	}
	if isBlocked {
		edit, result, err = restrict(ctx, env, snap)
	}
	if err != nil || edit.live == nil {
		return result, err
	}

	f := edit.file
	result.Revision = string(edit.live.Data[keyRevision])
	result.Retention = edit.retention
	if !isBlocked || len(f.logins.previous) > 0 {
		result.Problem = step.First(result.Problem, f.logins.check(), f.checkCertificateUsers(snap.Known()))
	}

	err = result.write(ctx, env, snap, f, edit.live)
	if !result.Grace.Blocks() {
		result.Access.ShutOut = f.describeRefused(snap.Cluster.Spec.StaticAuth, snap.Known())
	}
	if err != nil {
		result.Access = reach.Changes{}
	}
	if snap.Cluster.Spec.StaticAuth == nil {
		result.Callout = "" // the next Pods have none
	}
	return result, err
}

// isInUse reports whether a server mounts the file.
func isInUse(snap observe.Snapshot) bool {
	return slices.ContainsFunc(snap.Known(), observe.Server.MountsAccounts)
}

// readSecret returns the present Secret, which has no name if it does not exist.
func readSecret(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) (*corev1.Secret, error) {
	live := &corev1.Secret{}
	name := render.AccountsSecretName(cluster.Name)
	err := env.Live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, live)
	if err == nil {
		err = env.Claim(ctx, cluster, live)
	}
	return live, client.IgnoreNotFound(err)
}

// readFile returns the content for the file. applied is the last applied spec.staticAuth.
func readFile(
	ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, applied *v1beta1.StaticAuth,
) (file, error) {
	f := file{spec: cluster.Spec}
	var errUsers, errLogins error
	if render.HasSystemUser(cluster.Spec) {
		f.system, errUsers = systemuser.Ensure(ctx, env, cluster)
	}
	f.spec.StaticAuth, f.logins, errLogins = readLogins(ctx, env.Live, cluster, applied)
	return f, errors.Join(errUsers, errLogins)
}

// write updates the Secret if it differs, and brings the servers up to date with it.
func (r *Result) write(ctx context.Context, env step.Env, snap observe.Snapshot, f file, live *corev1.Secret) error {
	f.remoteAccounts = remoteAccounts(snap.Known())
	// This copy of the snapshot also gets the servers that can be reloaded although their JetStream report is missing.
	snap.Settled.Servers = env.NATS.Processes(ctx, snap)
	f.variables = f.variables || hasCertificateUser(f.spec) || mapsUsers(snap.Known())
	f.mapsGlobal = len(f.spec.StaticAuth.Mappings) > 0 ||
		bytes.HasPrefix(live.Data[render.AccountsKey], []byte(`"mappings"`))
	if isInUse(snap) {
		f.firstAnonymous = firstAnonymous(live.Data)
	}

	var recorded leaves
	_ = json.Unmarshal(live.Data[keyLeaves], &recorded) // empty if the Secret is new
	disconnectLeaves(ctx, env, snap, r.Revision, recorded)
	next := recorded.next(f, snap.Known())

	changed := r.Revision == "" || needsReload(live.Data, f.variants(r.Revision, snap.Known()))
	history := revisionsIn(live.Data)
	if changed && history.awaitsSecret(r.Revision, f, env.Clock.Now()) {
		r.Grace = f.logins.postponed()
		r.Extended = history.extendedBy(f, r.Revision)
		r.Callout = f.wantedCallout()
		return recordGrace(ctx, env, live, history)
	}
	if changed {
		history.prune(snap, r.Revision)
		r.Revision = rand.Text()
	}
	history[r.Revision] = f.grant()
	r.Extended = history.extendedBy(f, r.Revision)

	grants, _ := json.Marshal(history)    // strings, and a spec that was decoded from JSON
	record, _ := json.Marshal(next)       // only strings
	applied, _ := json.Marshal(f.applied) // it was decoded from JSON
	anonymous, _ := json.Marshal(ptr.Deref(f.firstAnonymous, anonymousUser(f.spec.StaticAuth)))
	secret := render.Secret(snap.Cluster, render.AccountsSecretName(snap.Cluster.Name), map[string][]byte{
		keyRevision:  []byte(r.Revision),
		keyJetStream: f.jetStream(),
		keyLeaves:    record,
		keyApplied:   applied,
		keyAnonymous: anonymous,
		keyRevisions: grants,
	})
	maps.Copy(secret.Data, f.variants(r.Revision, snap.Known()))
	r.Callout = f.wantedCallout()

	if !env.DryRun && differs(live.Data, secret.Data) {
		if err := env.Applier.ApplyAt(ctx, snap.Cluster, secret, apply.At(live)); err != nil {
			return err
		}
		if changed {
			env.Events.Action(snap.Cluster, secret, "AccountsUpdated", "Apply",
				"Wrote the users and accounts to Secret "+secret.Name)
		}
	}

	r.reload(ctx, env, snap)
	r.awaitLeaves(snap, next)
	r.LockedOut = f.checkCalloutLogins(snap.Known())
	return nil
}

// needsReload reports whether a file changes. A new variant does not count, since no server has it.
func needsReload(live, files map[string][]byte) bool {
	for key, text := range files {
		if (live[key] != nil || key == render.AccountsKey) && !bytes.Equal(live[key], text) {
			return true
		}
	}
	return false
}

// differs reports whether the Secret needs a write. It ignores keys that others have added, because applying the Secret
// would not remove them.
func differs(live, wanted map[string][]byte) bool {
	own := maps.Clone(live)
	maps.DeleteFunc(own, func(key string, _ []byte) bool {
		return wanted[key] == nil && !strings.HasSuffix(key, render.AccountsKey)
	})
	return !maps.EqualFunc(own, wanted, bytes.Equal)
}

// disconnectLeaves closes the stale leaf node connections of the servers that run revision, and deletes those servers
// from the record.
func disconnectLeaves(ctx context.Context, env step.Env, snap observe.Snapshot, revision string, record leaves) {
	for server, accounts := range record.Stale {
		process, answers := snap.Settled.Servers[server]
		if env.DryRun || !answers || process.AccountsRevision != revision {
			continue
		}
		if err := env.NATS.DisconnectLeaves(ctx, server, process.ID, accounts); err != nil {
			log.FromContext(ctx).Error(err, "Cannot disconnect the leaf nodes of a changed user", "server", server)
			continue
		}
		delete(record.Stale, server)
	}
}

// awaitLeaves adds the servers that have reloaded to Pending while they may have a leaf node with an old login.
func (r *Result) awaitLeaves(snap observe.Snapshot, record leaves) {
	for _, server := range snap.Known() {
		if len(record.Stale[server.Name]) > 0 && snap.Settled.Servers[server.Name].AccountsRevision == r.Revision {
			r.Pending = append(r.Pending, server.Name)
		}
	}
}

// reload sends a request to each server with an older file. A server without a system user is left to the rollout or
// to package credentialrestart, and one that does not respond at all is reloaded when it does.
func (r *Result) reload(ctx context.Context, env step.Env, snap observe.Snapshot) {
	reloader := env.NATS.Reloader(len(snap.Known()))
	for _, server := range snap.Known() {
		process, answers := snap.Settled.Servers[server.Name]
		isOutdated := answers && process.AccountsRevision != r.Revision
		canReload := render.SystemUserOf(server.Pod) != "" && render.MountsAccounts(server.Pod.Spec)
		if !isOutdated || !canReload {
			continue
		}

		var err error
		if !env.DryRun && server.ConfigMap != nil && reload.SafeToReload(server, process) {
			err = reloader(ctx, process.ID)
		}
		if !errors.Is(err, sysapi.ErrRefused) || observe.IsTLSRefusal(err) { // the rollout ends a TLS refusal
			r.Pending = append(r.Pending, server.Name)
			continue
		}

		r.Problem = gateAccepted.Closedf("%s keeps its previous users and accounts: %v", server.Name,
			reload.WithoutValues(err, server)).On(server.Name).With(
			wait.EditSpec("If its log names an error in them, revert the edit before a server restarts"), restartRemedy(snap))
	}
}

// Waits returns why the servers do not run spec.staticAuth yet.
func (r *Result) Waits(snap observe.Snapshot) []wait.Wait {
	pending := GateReloaded.If(len(r.Pending) > 0, "Waiting for "+msgfmt.Names(r.Pending)+" to reload spec.staticAuth, "+
		"which the kubelet can take two minutes to update").On(r.Pending...)
	pending = pending.With(wait.Do("Let the controller reach the client port"), restartRemedy(snap))
	if r.LockedOut.Blocks() {
		pending = r.LockedOut
	}
	return wait.Closed(pending, r.Grace, r.Problem, r.Retention)
}

// restartRemedy returns the remedy that applies the file without a reload.
func restartRemedy(snap observe.Snapshot) wait.Remedy {
	if snap.Cluster.Spec.Maintenance.IsSuspended() { // no rollout would follow the request
		return wait.Do("Otherwise delete the Pods, one at a time").
			Discarding(disruption.TotalLoss(snap, disruption.Ungated)...)
	}
	return wait.Do("Otherwise restart the servers", "kubectl", "rollout", "restart", "statefulset",
		"-l", v1beta1.LabelCluster+"="+snap.Cluster.Name, "-n", snap.Cluster.Namespace,
	).Discarding(disruption.TotalLoss(snap, disruption.Gated)...)
}
