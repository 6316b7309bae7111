package controller

import (
	"cmp"
	"context"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

var (
	// gateReferenced waits for a NatsOperator to select this NatsSystemAccount, which may stay unused.
	gateReferenced = wait.Gate{
		Name: "SystemAccountReferenced", Patience: wait.Delegated, Reason: v1beta1.ReasonNotReferenced,
	}
	// gateDistributed waits for every server to have the account's current JWT.
	gateDistributed = wait.Gate{Name: "AccountDistributed", Patience: resource.Patience}
)

// An accountRun is one reconcile of a NatsAccount or a NatsSystemAccount.
type accountRun struct {
	*shared
	*resource.Session
	account.State
	operator v1beta1.NatsOperator
	// users share memory with the cache.
	users v1beta1.NatsUserList
	// history is the account's record.
	history *history
	// link is set when the servers were queried. pushed is the JWT that this reconcile sent to them.
	link   *serverLink
	pushed string
	// signed is true if this reconcile has issued a JWT.
	signed bool
}

func (r *shared) startAccount(s *resource.Session, object client.Object) resource.Handler {
	a := &accountRun{shared: r, Session: s, State: account.State{Account: refs.View(object), OwnerID: s.OwnerID}}
	a.Current = claims.DecodeOwn(a.JWT, a.Status.PublicKey)
	a.Site.Cluster = s.ClusterID
	return resource.Handler{
		Sync:     func(ctx context.Context) error { return a.sync(ctx, false /* disable */) },
		Finalize: a.finalize,
		Explain:  skipSameSecond(s),
		Report: func(*resource.Problem) {
			r.expiry.setAccount(a.ID(), ptr.Deref(a.Current, jwt.AccountClaims{}).Expires)
		},
	}
}

// sync first removes the access that has ended, and then applies the spec, unless the account must be disabled.
func (a *accountRun) sync(ctx context.Context, disable bool) error {
	if err := a.listUsers(ctx); err != nil {
		return err
	}

	err := a.resolveOperator(ctx)
	if err == nil {
		err = a.restrict(ctx, disable)
	}
	if err == nil && !disable {
		err = a.applySpec(ctx)
	}

	if revocation.IsRejection(resource.ReasonOf(err)) {
		// Users can be deleted in the meantime. They must stay revoked if the account is signed again.
		a.Status.Revocations, _ = revocation.Compact(a.Revocations(nil), revocation.Limit, a.Clock.Now())
	}

	distributed := a.checkDistributed(ctx)
	a.AddWaits(wait.Operation{Name: "Distribution"}.Waits(distributed)...)

	unsaved := a.history.saveAccount(ctx, &a.State, a.operator.Status.PublicKey)
	a.reportQuota(ctx)

	// A failure takes precedence over a problem.
	return cmp.Or(resource.IgnoreProblem(err), resource.IgnoreProblem(unsaved), err, unsaved)
}

// checkDistributed returns a wait unless every server has the JWT. An account that no system connection has ever
// reached does not wait if servers can preload its JWT, as they do for the system account and from a NatsAccountTrust.
func (a *accountRun) checkDistributed(ctx context.Context) wait.Wait {
	condition := a.Condition(v1beta1.ConditionDistributed)
	missing := gateDistributed.If(condition.Status == metav1.ConditionFalse, condition.Message)
	if condition.Reason == v1beta1.ReasonSystemConnectionChanged {
		return missing.With(a.Operator().Inspect(v1beta1.ConditionConnected))
	}
	if !a.LacksSystemConnection() {
		missing = missing.With(wait.Do("Check that every server is running and trusts the NatsOperator"))
		if connection := a.connection(); connection.Name != "" {
			missing = missing.With(resource.Inspect("Check the system connection", natsv1beta1.KindNatsConnection, connection))
		}
		if a.IsSystem && claims.IsProvisional(a.JWT) {
			return missing.With(a.history.overwriteRemedy())
		}
		return missing
	}

	if a.isOnlyPreloaded(ctx, a.Account) {
		return wait.Wait{}
	}
	return missing.With(addConnection)
}

// connection returns the NatsOperator's system connection. The NatsOperator must be loaded.
func (a *accountRun) connection() client.ObjectKey { return a.rosters.connectionOf(&a.operator) }

// listUsers reads the account's users and collects the keys to revoke: those that the users have journalled, those
// that they should have, and the recorded keys that no user has. A tenant can keep the controller from writing a
// NatsUser, but cannot change its status.
func (a *accountRun) listUsers(ctx context.Context) error {
	if err := a.Client.List(ctx, &a.users, refs.To(a.ID()), client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	if a.history == nil {
		a.history = a.histories.open(ctx, a.Session, a.Object)
	}

	recorded := revocation.List(a.Status.Revocations)
	denied := map[string]bool{}
	a.Requests = nil
	for i := range a.users.Items {
		user := &a.users.Items[i]
		if isNeeded, err := a.isNeededLogin(ctx, user, a.Account); isNeeded || err != nil {
			user.DeletionTimestamp = nil // the list has its own copy of this field
		}

		_, checked := denied[user.Namespace]
		if !checked && (user.Status.PublicKey != "" || a.history.hasUser(user)) {
			denied[user.Namespace] = a.hasLostGrant(ctx, user)
		}
		ended := denied[user.Namespace] || !a.AllowsRoleOf(user)
		due := revocation.Due(user, ended, recorded, a.Clock.Now())
		a.Requests = append(a.Requests, a.history.attribute(user, due)...)
	}

	a.history.reviewUsers(&a.State, a.users.Items, denied)
	return nil
}

// hasLostGrant reports whether both the cache and the API server deny the user's reference to the account.
func (a *accountRun) hasLostGrant(ctx context.Context, user *v1beta1.NatsUser) bool {
	if err := refs.Authorize(ctx, a.Client, user, a.ID()); !refs.IsDenied(err) {
		return false
	}
	return refs.ConfirmDenial(ctx, a.Live, user, a.ID()) == nil
}

// resolveOperator reads the NatsOperator, and returns a problem unless it accepts the account. It withdraws a signed
// account that has lost its grant.
func (a *accountRun) resolveOperator(ctx context.Context) error {
	id := a.Operator()
	err := refs.Resolve(ctx, a.Client, a.Object, id, &a.operator)
	setReferences(a.Session, err)
	switch {
	case refs.IsDenied(err) && a.JWT != "":
		if withdrawErr := a.withdraw(ctx); withdrawErr != nil {
			return withdrawErr
		}
		return err
	case err != nil:
		return err
	case !a.IsSystem && a.operator.Status.JWT == "":
		return refs.NotSigned(id) // the system account's key is not known yet, so no key can be claimed
	case !a.IsSystem:
		return nil
	case refs.SystemAccountOf(&a.operator) != a.ID():
		a.clearJWT()
		return resource.Blocked(gateReferenced.Closedf("%s uses %s.", id, refs.SystemAccountOf(&a.operator)))
	}

	a.Account = a.In(&a.operator)
	a.Current = claims.DecodeOwn(a.JWT, cmp.Or(a.Status.PublicKey, a.operator.Status.SystemAccount.PublicKey))
	return refs.Authorize(ctx, a.Client, &a.operator, a.ID())
}

// applySpec signs and distributes the spec. If the spec or the keys are unusable, it keeps the last valid claims.
func (a *accountRun) applySpec(ctx context.Context) error {
	set, invalid := a.history.accountKeys(ctx, &a.State, &a.operator, a.users.Items)
	key := cmp.Or(set.Identity.Public, a.Status.PublicKey)
	if key == "" {
		return invalid
	}
	if err := a.claimKey(ctx, key, set.Identity.Pair != nil); err != nil {
		return err
	}

	imports, err := a.resolveImports(ctx, withActivations)
	a.HadUnencryptedCallout = a.history.next.UnencryptedCallout == a.calloutDigest()
	unresolved := a.ResolveCallout(a.users.Items, func() ([]refs.Account, error) {
		return refs.ListAccounts(ctx, a.Client, refs.To(a.Operator()))
	})
	if err := cmp.Or(err, resource.IgnoreProblem(unresolved)); err != nil {
		return err
	}

	var wanted *jwt.AccountClaims
	if invalid == nil {
		a.Status.SeedSecrets = keys.OwnerOf(a.Object).Generated()
		a.MaxSize = a.maxSize(ctx, a.Operator())
		wanted, invalid = a.Build(set, imports.Allowed)
	}

	if invalid != nil {
		a.RemoveConditions(v1beta1.ConditionRetiringKeysInUse) // a stale False would report the rotation as complete
		if a.Current == nil {
			return invalid
		}
		wanted = a.Retained(imports.Allowed, a.remainingSigners(ctx, set))
	} else {
		importers, err := refs.ListAccounts(ctx, a.Client, refs.To(a.ID()))
		if err != nil {
			return err
		}
		setRetiring(a.Session, account.UsingRetiringKeys(set.Signers, a.users.Items, importers))
	}

	retained, err := a.publish(ctx, wanted)
	if err != nil {
		return err
	}

	if invalid == nil {
		a.RecordPrivateExports()
	}
	a.recordCallout(wanted.Authorization)
	setCalloutEncrypted(a.Session, wanted.Authorization)
	if err := cmp.Or(retained, invalid, imports.Omitted, unresolved); err != nil {
		return err
	}

	reason, message := v1beta1.ReasonSigned, "The account is signed."
	if a.Is(v1beta1.ConditionDistributed) {
		reason, message = v1beta1.ReasonDistributed, "The account is signed and every server has its JWT."
	}

	a.SetCondition(v1beta1.ConditionReady, true, reason, message)
	return nil
}

// remainingSigners returns the signing keys for an invalid spec, or nil to keep the present ones. Without a usable
// identity, keys are only removed. While a listed seed is unreadable, none is, because it may be that of any key.
func (a *accountRun) remainingSigners(ctx context.Context, set keys.Set) keys.Signers {
	if len(set.Signers) > 0 {
		return set.Signers
	}

	listed, err := a.keys.Signers(ctx, keys.OwnerOf(a.Object))
	if err != nil || len(listed) < len(keys.OwnerOf(a.Object).Keys.Signing) {
		return nil
	}
	return listed.Only(a.Status.SigningKeys...)
}

// calloutDigest tells a callout that is restored or put back from a new one.
func (a *accountRun) calloutDigest() string { return digest.Of(a.Spec.AuthCallout.Users) }

// recordCallout remembers an unencrypted callout until an encrypted one is signed.
func (a *accountRun) recordCallout(signed jwt.ExternalAuthorization) {
	if signed.XKey != "" {
		a.history.next.UnencryptedCallout = ""
	} else if signed.IsEnabled() {
		a.history.next.UnencryptedCallout = a.calloutDigest()
	}
}

// claimKey records the account's public key, unless another account of the NATS operator has it.
func (a *accountRun) claimKey(ctx context.Context, key string, hasSeed bool) error {
	if a.IsSystem {
		a.Status.PublicKey = key
		if a.operator.Status.SystemAccount.PublicKey != key {
			return refs.NotSigned(a.Operator())
		}
		return nil
	}

	unobserved := a.observe(ctx, key)
	defer a.claiming.lock(a.Operator().String() + " " + key)()

	inUse := a.checkKey(ctx, key)
	notAdmitted := a.history.admit(ctx, &a.State, &a.operator, key)
	err := cmp.Or(inUse, notAdmitted)
	if !hasSeed {
		err = cmp.Or(err, a.CheckNamespace())
	}

	if resource.ReasonOf(err) != "" {
		a.Status.PublicKey = ""
		a.clearJWT()
		return err
	}

	if err := cmp.Or(err, unobserved); err != nil {
		return err
	}
	if err := a.AddFinalizer(ctx); err != nil {
		return err
	}

	contestable := a.Status.PublicKey == "" && keys.OwnerOf(a.Object).IsAdopted() && !isDeleting(a.Object)
	a.Status.PublicKey = key
	if contestable {
		return a.SaveStatus(ctx)
	}
	return nil
}

// checkKey returns a problem if key belongs to another account. Servers would replace that account, or even the system
// account, with this one. They keep a previous system account until they restart.
func (a *accountRun) checkKey(ctx context.Context, key string) error {
	if key == a.operator.Status.SystemAccount.PublicKey {
		return refs.KeyInUse(key, refs.SystemAccountOf(&a.operator))
	}

	var systems v1beta1.NatsSystemAccountList
	holders, err := refs.ListAccounts(ctx, a.Client, refs.WithKey(key))
	listErr := a.Client.List(ctx, &systems, refs.WithKey(key))
	err = cmp.Or(err, listErr)

	for i := range systems.Items {
		holders = append(holders, refs.View(&systems.Items[i]))
	}

	for _, holder := range holders {
		if holder.Operator() == a.Operator() {
			err = cmp.Or(err, refs.CheckHolder(key, holder.Object, a.Object, a.Status.PublicKey == key))
		}
	}
	return err
}

func (a *accountRun) clearJWT() {
	a.SetJWT("")
	a.RemoveConditions(
		v1beta1.ConditionDistributed, v1beta1.ConditionRevocationsUnrecovered, v1beta1.ConditionRetiringKeysInUse)
}

// Whether resolveImports signs the activation tokens of private imports.
const (
	withActivations    = true
	withoutActivations = false
)

// resolveImports returns the allowed imports, and sets ReferencesResolved. Without activate, it reads no Secrets.
func (a *accountRun) resolveImports(ctx context.Context, activate bool) (account.Imports, error) {
	if a.IsSystem {
		accounts, err := refs.ListAccounts(ctx, a.Client, refs.To(a.Operator()))
		return account.Imports{Allowed: account.StepdownImports(accounts)}, err
	}

	exporters := account.Exporters{Get: func(id refs.ID) (refs.Account, error) {
		object := refs.EmptyAccount(id.Kind)
		if err := refs.Resolve(ctx, a.Client, a.Object, id, object, client.UnsafeDisableDeepCopy); err != nil {
			return refs.Account{}, err
		}
		return refs.View(object), refs.Authorize(ctx, a.Client, object, refs.View(object).Operator())
	}}
	exporters.Now = a.Clock.Now()
	exporters.IsManaged = func(key string) (bool, error) {
		if err := a.checkKey(ctx, key); err != nil {
			return true, resource.IgnoreProblem(err)
		}
		return a.histories.hasAccount(ctx, &a.operator, key)
	}

	if activate {
		exporters.Signers = func(from refs.Account) (keys.Signers, error) {
			return a.keys.Signers(ctx, keys.OwnerOf(from.Object))
		}
	}

	imports := a.ResolveImports(exporters)
	reason := v1beta1.ReasonAllImportsResolved
	message := ""
	if imports.Denied {
		reason, message = v1beta1.ReasonNoGrant, imports.Omitted.Error()
	} else if imports.Omitted != nil {
		reason, message = v1beta1.ReasonImportsUnresolved, imports.Omitted.Error()
	}

	a.SetCondition(v1beta1.ConditionReferencesResolved, imports.Omitted == nil, reason, message)
	retryIf(a.Session, imports.Retiring)
	return imports, nil
}
