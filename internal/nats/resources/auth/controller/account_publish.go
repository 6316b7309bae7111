package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/tenancy"
)

// revocationWarningPercent is how full a growing revocation list may get before the account emits warnings.
const revocationWarningPercent = 75

// restrict renews and distributes the current JWT, with the pending revocations and without the roles and imports that
// are no longer allowed. It reads none of the account's Secrets or streams.
func (a *accountRun) restrict(ctx context.Context, disable bool) error {
	if a.IsRecovering() || a.Status.PublicKey == "" {
		return nil // the JWT was never pushed, or the status was lost
	}

	wanted := new(*a.Current)
	if !a.IsSystem {
		if err := a.checkKey(ctx, a.Status.PublicKey); err != nil {
			return resource.IgnoreProblem(err) // applySpec reports it
		}
		imports, _ := a.resolveImports(ctx, withoutActivations) // fails only for a system account
		wanted = claims.WithoutRemovedRoles(claims.Retain(a.Current, imports.Allowed, nil), a.Spec.Roles)
	}

	if disable {
		wanted = claims.Disabled(a.Status.PublicKey, a.Current)
	}
	if err := a.checkHolder(ctx); err != nil {
		return err
	}

	if a.CheckNamespace() != nil {
		return nil //nolint:nilerr // applySpec reports an account of another namespace
	}

	hash := a.Status.JWTHash
	urgent := disable || a.RemovesAccess(wanted)
	token, err := a.sign(ctx, wanted, keepLifetime)
	if err != nil {
		return err
	}

	err = a.store(ctx, token, false /* force */)
	if err == nil {
		return a.distribute(ctx, wanted, keepLifetime)
	}

	// The account's owner can make the write fail, for example by updating the object continuously.
	if urgent && a.isLatest(ctx, hash) {
		a.push(ctx)
	}
	return err
}

// isLatest reports whether no JWT was stored after the one with the given hash, and no removal was recorded, so
// that a push cannot undo anything.
func (a *accountRun) isLatest(ctx context.Context, hash string) bool {
	if a.isRemovalRecorded() {
		return false
	}
	live := refs.EmptyAccount(a.ID().Kind)
	err := a.Live.Get(ctx, a.ID().ObjectKey, live)
	return apierrors.IsForbidden(err) || (err == nil && refs.View(live).Status.JWTHash == hash)
}

// publish signs wanted if necessary, and pushes the JWT after storing it. retained is the reason why the previous
// JetStream limits stay, if they do. The order of these steps keeps a recovery safe.
func (a *accountRun) publish(ctx context.Context, wanted *jwt.AccountClaims) (retained, err error) {
	limits, err := tenancy.Limits(ctx, a.Client, a.Object, a.Operator())
	notHeld := a.checkHolder(ctx)
	if err := cmp.Or(err, notHeld); err != nil {
		return nil, err
	}

	recovering := a.IsRecovering()
	complete := a.link.stored.Complete
	var dropped []string
	if recovering {
		dropped, err = a.Recover(wanted, !complete && a.link.isConfigured())
		if err != nil {
			return nil, a.reportHeld(err)
		}
	}

	if a.link.isConfigured() || a.WasPushed() {
		retained = a.RetainJetStream(wanted, a.listStreams(ctx), a.Clock.Now())
	}

	capped := tenancy.Cap(wanted, limits)
	canPush := a.link.err == nil && (complete || !recovering)
	release, exceeded := a.capacity.reserve(ctx, &a.State, wanted, canPush)
	defer release()

	retained = cmp.Or(retained, exceeded, capped)
	token, err := a.sign(ctx, wanted, mayExtendLifetime)
	if err != nil {
		return nil, err
	}

	a.RemoveConditions(v1beta1.ConditionRevocationsUnrecovered)
	if recovering && !complete {
		a.link.err = cmp.Or[error](a.link.err, resource.Waiting(v1beta1.ReasonUnreachable,
			"The JWT is not pushed until every server responds, because a server may have unknown revocations."))
		a.SetCondition(v1beta1.ConditionRevocationsUnrecovered, true, resource.ReasonOf(a.link.err),
			"The account was signed without checking every server for earlier revocations. The controller retries.")
		dropped = nil
	}

	lost := discard.SigningKeys(a.Status.SigningKeys, claims.SigningKeys(wanted))
	// restrict and withdraw rely on the stored condition to tell whether the servers may have the JWT.
	if err := a.store(ctx, token, recovering && complete); err != nil {
		return nil, err
	}

	a.Events.Discard(a.Object, nil, discard.CauseSigningKeys, lost)
	a.Events.Discard(a.Object, nil, discard.CauseTakeover, discard.Claims(dropped))
	return retained, a.distribute(ctx, wanted, mayExtendLifetime)
}

// distribute pushes the stored JWT, and signs wanted again if a server has deleted the account since its issue. That
// happens to an account that returns, because its NatsOperator repeats the deletion until the new JWT is stored.
func (a *accountRun) distribute(ctx context.Context, wanted *jwt.AccountClaims, mayExtend bool) error {
	a.push(ctx)
	if !a.IsRefusedAsDeleted {
		return nil
	}

	token, err := a.sign(ctx, wanted, mayExtend)
	if err != nil {
		return err
	}
	if err := a.store(ctx, token, false /* force */); err != nil {
		return err
	}
	a.push(ctx)
	return nil
}

// checkHolder returns a problem unless this object may change the account on the servers.
func (a *accountRun) checkHolder(ctx context.Context) error {
	unobserved := a.observe(ctx, a.Status.PublicKey)
	site, unknown := connect.Site(ctx, a.Client, a.Live, a.connection(), a.Site, a.OtherCluster())
	a.Site = site
	err := a.CheckHolder()
	retryIf(a.Session, a.Status.Ownership.Cluster != "") // the consent is on an object that is not watched
	if unknown != nil && a.IsDisplaced() {
		return unknown
	}

	if err == nil && a.WasDisabled() { // a copy that lacks this account would disable it again
		err = a.link.checkHolder(ctx, a.operator.Status.SystemAccount)
	}
	if err != nil {
		return a.reportHeld(err)
	}
	return unobserved
}

// observe queries the servers for the account's key, once per reconcile.
func (a *accountRun) observe(ctx context.Context, key string) error {
	if a.link != nil {
		return nil
	}

	signers, err := a.keys.Listed(ctx, &a.operator, a.operator.Status.SigningKeys)
	if err != nil {
		return err
	}

	a.link = a.openLink(ctx, &a.operator, signers, a.WasPushed())
	others := a.link.lookup(ctx, key, a.JWT)
	if a.link.err == nil {
		a.Observe(others, a.link.stored.Count(a.JWT) > 0)
	}

	a.MaxSize = a.maxSize(ctx, a.Operator())
	return nil
}

// maxSize returns the size of the largest JWT that can be stored and pushed, in bytes.
func (r *shared) maxSize(ctx context.Context, operator refs.ID) int {
	if servers, err := r.rosters.servers(ctx, operator); err == nil && servers.MaxPayload() > 0 {
		return min(revocation.MaxJWT, servers.MaxPayload())
	}
	return revocation.MaxJWT
}

// reportHeld reports that the servers' JWT is left unchanged if err is a problem, and returns err.
func (a *accountRun) reportHeld(err error) error {
	if reason := resource.ReasonOf(err); reason != "" {
		setUnknown(a.Session, v1beta1.ConditionDistributed, v1beta1.ReasonUnobserved, "See the Ready condition.")
		if a.Condition(v1beta1.ConditionReady).Reason != reason {
			a.Events.Warning(a.Object, nil, "JWTHeld", "Push", err.Error())
		}
	}
	return err
}

// isBlind reports whether the servers could not be read, and may have revocations that the record lacks.
func (a *accountRun) isBlind() bool {
	unread := a.link.err != nil || (a.IsRecovering() && !a.link.stored.Complete)
	return unread && a.history.mayLackRevocations()
}

// Whether sign may give a new JWT a longer lifetime than the current one.
const (
	mayExtendLifetime = true
	keepLifetime      = false
)

// sign returns the JWT for wanted and the revocations from every source, which it also records.
func (a *accountRun) sign(ctx context.Context, wanted *jwt.AccountClaims, mayExtend bool) (string, error) {
	signer, err := a.ChooseSigner(a.link.signers, a.link.accepted, a.operator.Status.SigningKeys)
	retryIf(a.Session, signer.Retiring)
	if err != nil {
		return "", a.reportHeld(err)
	}

	a.IsBlind = a.isBlind()
	revocations, lost := a.Complete(wanted, a.Clock.Now())
	token, err := a.Sign(wanted, signer, mayExtend, a.Clock.Now())
	if errors.Is(err, claims.ErrSameSecond) && a.signed {
		// restrict has used this second. After a requeue, a steady stream of revocations could take every second.
		if sleep.For(ctx, untilNextSecond(a.Session)) == nil {
			token, err = a.Sign(wanted, signer, mayExtend, a.Clock.Now())
		}
	}
	if err != nil {
		return "", a.reportHeld(err)
	}

	a.Events.Discard(a.Object, nil, "its revocation list is full, and the remaining NatsUsers are issued again", lost)
	capacity := revocation.Capacity(wanted, a.MaxSize)
	if len(revocations) > max(len(a.Status.Revocations), capacity*revocationWarningPercent/100) {
		a.Events.Warning(a.Object, nil, "RevocationListFilling", "Revoke", fmt.Sprintf(
			"The account has %d of %d revocations. Rotate its signing key, or a full list will revoke every user.",
			len(revocations), capacity))
	}

	if len(wanted.SigningKeys) > 0 { // a disabled account gets its roles back
		a.Events.Discard(a.Object, nil, discard.CauseRoles, discard.Roles(account.LostRoles(a.Current, wanted)))
	}
	if token != a.JWT {
		a.KeepExpiry(wanted, a.operator.Status.DeletedAccounts...)
	}

	a.Status.Revocations = revocations
	return token, nil
}

// store makes token the account's JWT, and writes it to the API server if it is new or force is true.
func (a *accountRun) store(ctx context.Context, token string, force bool) error {
	changed := token != a.JWT
	a.SetJWT(token)
	if a.Current.Expires != 0 {
		a.RequeueAfter(claims.RenewalTime(a.Current.ClaimsData).Sub(a.Clock.Now()))
	}

	var err error
	if changed {
		err = a.storeNew(ctx)
	} else if force {
		err = a.SaveStatus(ctx)
	}
	if err != nil {
		return err
	}
	if canPush := a.link.err == nil; !canPush { // a removal stays recorded until the JWT can replace it
		return nil
	}
	return a.cancelRemoval(ctx)
}

// storeNew writes a newly signed JWT to the status. That of a system account also goes into its NatsOperator.
func (a *accountRun) storeNew(ctx context.Context) error {
	a.signed = true
	if a.WasPushed() {
		a.Status.Distribution.Current = new(int32(0))
	}
	if a.Condition(v1beta1.ConditionDistributed).Status != metav1.ConditionFalse {
		setUnknown(a.Session, v1beta1.ConditionDistributed, v1beta1.ReasonUnobserved, "A new JWT was signed.")
	}

	if err := a.SaveStatus(ctx); err != nil {
		return err
	}

	log.FromContext(ctx).Info("Signed the account JWT",
		"issuer", a.Current.Issuer, "revocations", len(a.Status.Revocations))
	if !a.IsSystem {
		return nil
	}

	// This write comes second, so that a crash cannot leave a JWT without its RevocationsUnrecovered condition.
	a.operator.Status.SystemAccount.JWT = a.JWT
	return a.Client.Status().Update(ctx, &a.operator)
}

// push distributes the current JWT, unless this reconcile already has, and sets the Distributed condition.
func (a *accountRun) push(ctx context.Context) {
	if a.pushed == a.JWT {
		return
	}

	a.pushed = a.JWT
	result, err := a.link.push(ctx, a.JWT, a.Current.Issuer)
	a.IsRefusedAsDeleted = result.failed.HasDeleted()
	reason := v1beta1.ReasonAllServersCurrent
	message := fmt.Sprintf("%d of %d servers have the current JWT.", result.total-len(result.failed), result.total)
	if err == nil {
		behind := slices.Sorted(maps.Keys(result.failed))
		if received := a.RecordPush(result.total, behind, result.needed, a.Clock.Now()); received {
			a.Events.Action(a.Object, nil, "JWTPushed", "Push", message)
		}

		if len(behind) < result.total {
			if reclaimed := a.Hold(); reclaimed {
				a.Events.Action(a.Object, nil, "Reclaimed", "Push", "Reclaimed the account "+a.Status.PublicKey+".")
			}
		}
	}

	switch {
	case err != nil:
		reason, message = resource.ReasonOf(err), err.Error()
	case a.link.leftBehind != nil:
		reason, message = v1beta1.ReasonSystemConnectionChanged, resource.WaitOf(a.link.leftBehind).Cause
	case result.untrusted:
		reason, message = v1beta1.ReasonUntrustedSigner, fmt.Sprintf("%s Check %s.", message, result.failed)
	case len(result.failed) > 0:
		reason, message = v1beta1.ReasonServersBehind, fmt.Sprintf("%s Check %s.", message, result.failed)
	}

	done := reason == v1beta1.ReasonAllServersCurrent
	a.SetCondition(v1beta1.ConditionDistributed, done, reason, message)
	retryIf(a.Session, !done && a.link.isConfigured())
}
