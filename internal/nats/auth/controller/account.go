package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// An accountRun is one reconcile of a NatsAccount or a NatsSystemAccount.
type accountRun struct {
	*reconciler
	report
	// account is the object at the start of the reconcile, and next is the status to write.
	account  accountView
	next     *v1beta1.NatsAccountStatus
	operator v1beta1.NatsOperator
	// users share memory with the cache.
	users v1beta1.NatsUserList
	// token is the account's JWT. current contains its claims, or is nil if the account is not signed.
	token   string
	current *jwt.AccountClaims
	// streamsRemain explains why the account or its JetStream limits cannot be removed yet.
	streamsRemain error
	// confirmedEmpty is true if checkDeletion found that the account has no streams.
	confirmedEmpty bool
	// disabled is true if the account must allow no connections, because its namespace is being deleted.
	disabled bool
	// requests are the user keys that need a revocation.
	requests []revocation.Request
	// seen is the state of the servers, once it was observed. distributed is the JWT that this reconcile distributed.
	seen        *observation
	distributed string
	// signed is true if this reconcile signed a JWT.
	signed bool
}

func (r *reconciler) reconcileAccount(ctx context.Context, object client.Object) (reconcile.Result, error) {
	view := viewAccount(object)
	a := &accountRun{reconciler: r, report: newReport(view.status.Conditions), account: view, next: view.status.DeepCopy()}
	if isDeleting(object) && !controllerutil.ContainsFinalizer(object, v1beta1.FinalizerDelete) {
		return reconcile.Result{}, nil
	}
	// An account that lost its status is reconciled once more, to find out which key to delete.
	if isDeleting(object) && !hasEmptyStatus(object) {
		switch err := a.finalize(ctx); {
		case err == nil:
			return reconcile.Result{}, nil
		case blocked.Reason(err) == "":
			return r.finish(ctx, &a.report, err, a.write)
		default: // the account stays in service, so it still needs renewals and revocations
			a.streamsRemain = err
		}
	}
	a.waiting = isDeleting(object)
	err := a.sync(ctx)
	r.expiry.set(idOf(object), claims.Header(a.next.JWT).Expires)
	return r.finish(ctx, &a.report, err, a.write)
}

func (a *accountRun) write(ctx context.Context) error {
	next := a.next.DeepCopy()
	switch o := a.account.object.(type) {
	case *v1beta1.NatsAccount:
		return writeStatus(ctx, a.reconciler, o, &a.report, &o.Status, next,
			func(s *v1beta1.NatsAccountStatus) (*[]metav1.Condition, *int64) {
				return &s.Conditions, &s.ObservedGeneration
			})
	case *v1beta1.NatsSystemAccount:
		return writeStatus(ctx, a.reconciler, o, &a.report, &o.Status.AccountStatus, &next.AccountStatus,
			func(s *v1beta1.AccountStatus) (*[]metav1.Condition, *int64) {
				return &s.Conditions, &s.ObservedGeneration
			})
	}
	return fmt.Errorf("%T is not an account", a.account.object)
}

func (a *accountRun) listUsers(ctx context.Context) error {
	if err := a.client.List(ctx, &a.users, referencing(idOf(a.account.object)), client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("listing NatsUsers: %w", err)
	}
	a.requests = a.dueRevocations(ctx)
	return nil
}

func (a *accountRun) sync(ctx context.Context) error {
	if err := a.listUsers(ctx); err != nil {
		return err
	}
	err := a.resolveOperator(ctx)
	if err == nil {
		err = a.restrict(ctx)
	}
	if err == nil && a.disabled {
		return a.streamsRemain
	} else if err == nil {
		err = a.issue(ctx)
	}
	if isRejection(blocked.Reason(err)) {
		// Users can be deleted in the meantime. They must stay revoked if the account is signed again.
		a.next.Revocations = a.compact(revocation.Merge(a.revocationSources(nil, nil)), revocation.Limit)
	}
	return err
}

// isRejection reports whether a reason of Ready means that no NatsOperator accepts the account.
func isRejection(reason string) bool {
	return slices.Contains([]string{
		v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonReferenceNotFound, v1beta1.ReasonNotReferenced,
		v1beta1.ReasonPublicKeyInUse,
	}, reason)
}

func (a *accountRun) resolveOperator(ctx context.Context) error {
	self, id := a.account.object, a.account.operatorID()
	err := a.resolve(ctx, self, id, &a.operator)
	a.setReferences(err)
	switch {
	case isDenied(err) && a.next.JWT != "":
		return cmp.Or(a.withdraw(ctx), err)
	case err != nil:
		return err
	case !a.account.isSystem && a.operator.Status.JWT == "":
		return notSigned(id) // the system account's key is not known yet, so no key can be claimed
	case !a.account.isSystem:
		return nil
	case systemAccountOf(&a.operator) != idOf(self):
		a.clearJWT()
		return blocked.Errorf(v1beta1.ReasonNotReferenced, "%s uses %s.", id, systemAccountOf(&a.operator))
	}
	return a.authorize(ctx, a.client, &a.operator, idOf(self))
}

// issue applies the spec. If the spec or the keys are unusable, it keeps the last valid claims.
func (a *accountRun) issue(ctx context.Context) error {
	set, invalid := a.keys.Ensure(ctx, a.account.owner())
	key := cmp.Or(set.Identity.Public, a.next.PublicKey)
	if key == "" {
		return invalid
	}
	if err := a.claimKey(ctx, key); err != nil {
		return err
	}
	if a.current == nil {
		a.loadJWT()
	}
	imports, unresolved := a.resolveImports(ctx, true)
	if err := blocked.Ignore(unresolved); err != nil {
		return err
	}
	var wanted *jwt.AccountClaims
	if invalid == nil {
		a.next.SeedSecrets = a.account.owner().Generated()
		wanted, invalid = a.buildClaims(ctx, set, imports)
	}
	if invalid != nil {
		a.remove(v1beta1.ConditionRetiringKeysInUse) // a stale False would report the rotation as complete
		if a.current == nil {
			return invalid
		}
		wanted = claims.Retain(a.current, imports, set.Signers)
	} else if err := a.reportRetiring(ctx, set.Signers); err != nil {
		return err
	}
	problem := cmp.Or(a.streamsRemain, invalid, unresolved)
	a.reportReady(problem, v1beta1.ReasonSigned, "The account is signed.")
	if err := a.publish(ctx, wanted); err != nil {
		return err
	}
	problem = cmp.Or(a.streamsRemain, problem)
	if meta.IsStatusConditionTrue(a.conditions, v1beta1.ConditionDistributed) {
		a.reportReady(problem, v1beta1.ReasonDistributed, "The account is signed and every server has its JWT.")
	}
	return problem
}

func (a *accountRun) loadJWT() {
	a.token = a.account.token(&a.operator)
	a.current = claims.DecodeAccount(a.token, a.next.PublicKey)
}

// buildClaims returns the claims of the spec, unless they leave no room for another revocation.
func (a *accountRun) buildClaims(ctx context.Context, set keys.Set, imports jwt.Imports) (*jwt.AccountClaims, error) {
	wanted, err := claims.Account(a.account.object.GetName(), a.account.spec, set, imports)
	if err != nil {
		return nil, err
	}
	size := a.maxJWT(ctx)
	revocations := revocation.Merge(a.revocationSources(nil, set.Signers.Public()))
	if capacity := revocation.Capacity(wanted, size); capacity < max(len(revocations), 1) {
		return nil, blocked.Errorf(v1beta1.ReasonInvalidJWT, "The JWT would exceed %d bytes. Remove exports or imports, "+
			"rotate the signing key to clear the revocations, or raise the servers' maxPayload.", size)
	}
	return wanted, nil
}

func (a *accountRun) reportReady(problem error, reason, message string) {
	if problem != nil {
		a.setFalse(v1beta1.ConditionReady, problem)
		return
	}
	a.set(v1beta1.ConditionReady, metav1.ConditionTrue, reason, message)
}

// claimKey records the account's public key, unless another account of the NATS operator has it.
func (a *accountRun) claimKey(ctx context.Context, key string) error {
	if a.account.isSystem {
		a.next.PublicKey = key
		if a.operator.Status.SystemAccount.PublicKey != key {
			return notSigned(idOf(&a.operator))
		}
		return nil
	}
	defer lock(a.claiming, key)()
	if err := a.checkKey(ctx, key); err != nil {
		if blocked.Reason(err) != "" {
			a.next.PublicKey = ""
			a.clearJWT()
		}
		return err
	}
	if err := a.setFinalizer(ctx, a.account.object, v1beta1.FinalizerDelete, true); err != nil {
		return err
	}
	contestable := a.next.PublicKey == "" && a.account.owner().IsAdopted() && !isDeleting(a.account.object)
	a.next.PublicKey = key
	if contestable {
		return a.write(ctx)
	}
	return nil
}

// checkKey returns a blocked.Error if key belongs to another account. Servers would replace that account, or even the
// system account, with this one.
func (a *accountRun) checkKey(ctx context.Context, key string) error {
	if key == a.operator.Status.SystemAccount.PublicKey {
		return keyInUse(key, systemAccountOf(&a.operator))
	}
	// Servers keep a previous system account until they restart.
	var systems v1beta1.NatsSystemAccountList
	if err := a.client.List(ctx, &systems, withKey(key)); err != nil {
		return fmt.Errorf("listing NatsSystemAccounts: %w", err)
	}
	holders, err := a.listAccounts(ctx, withKey(key))
	for i := range systems.Items {
		holders = append(holders, viewAccount(&systems.Items[i]))
	}
	for _, holder := range holders {
		if holder.operatorID() == a.account.operatorID() &&
			outranks(holder.object, a.account.object, a.next.PublicKey == key) {
			return keyInUse(key, idOf(holder.object))
		}
	}
	return err
}

// clearJWT removes everything that describes a JWT from the status. The revocations stay.
func (a *accountRun) clearJWT() {
	a.next.JWT, a.next.JWTHash, a.next.SigningKeys, a.next.Imports, a.next.Distribution = "", "", nil, nil, nil
	a.remove(v1beta1.ConditionDistributed, v1beta1.ConditionRevocationsUnrecovered, v1beta1.ConditionRetiringKeysInUse)
}

// reportRetiring finds the user JWTs and activation tokens that a retiring key signed.
func (a *accountRun) reportRetiring(ctx context.Context, signers keys.Signers) error {
	retiring := sets.New(signers.Public()...).Delete(signers.Active().Public()...)
	if retiring.Len() == 0 {
		a.setRetiring(nil)
		return nil
	}
	var dependents []string
	for i := range a.users.Items {
		if user := &a.users.Items[i]; retiring.Has(user.Status.Issuer) {
			dependents = append(dependents, idOf(user).String())
		}
	}
	importers, err := a.listAccounts(ctx, referencing(idOf(a.account.object)))
	if err != nil {
		return err
	}
	usesRetiring := func(imported *jwt.Import) bool { return retiring.Has(claims.Header(imported.Token).Issuer) }
	for _, importer := range importers {
		signed := claims.DecodeAccount(importer.status.JWT, importer.status.PublicKey)
		if signed != nil && slices.ContainsFunc(signed.Imports, usesRetiring) {
			dependents = append(dependents, idOf(importer.object).String())
		}
	}
	a.setRetiring(dependents)
	return nil
}
