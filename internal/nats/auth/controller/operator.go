package controller

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/resolver"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// An operatorRun is one reconcile of a NatsOperator. The account reconcilers write status.systemAccount.jwt and edit
// status.deletedAccounts.
type operatorRun struct {
	*reconciler
	report
	operator *v1beta1.NatsOperator
	next     *v1beta1.NatsOperatorStatus
	system   v1beta1.NatsSystemAccount
}

func (r *reconciler) reconcileOperator(ctx context.Context, operator *v1beta1.NatsOperator) (reconcile.Result, error) {
	run := &operatorRun{
		reconciler: r, report: newReport(operator.Status.Conditions), operator: operator, next: operator.Status.DeepCopy(),
	}
	run.next.DeletedAccounts = slices.DeleteFunc(run.next.DeletedAccounts, func(deleted v1beta1.DeletedAccount) bool {
		return deleted.Expires != nil && time.Now().Unix() > deleted.Expires.Unix()
	})
	// Deletes come first, and are sent even if the spec is invalid.
	unsent := run.sendDeletes(ctx)
	err := run.sign(ctx)
	if err != nil {
		run.remove(v1beta1.ConditionRetiringKeysInUse) // a stale False would report the rotation as complete
	}
	return r.finish(ctx, &run.report, cmp.Or(err, unsent), func(ctx context.Context) error {
		return writeStatus(ctx, r, operator, &run.report, &operator.Status, run.next,
			func(s *v1beta1.NatsOperatorStatus) (*[]metav1.Condition, *int64) {
				return &s.Conditions, &s.ObservedGeneration
			})
	})
}

// operatorSigners returns the signing keys that have a seed and are listed in the NATS operator's JWT.
func (r *reconciler) operatorSigners(ctx context.Context, operator *v1beta1.NatsOperator) (keys.Signers, error) {
	return r.listedSigners(ctx, keys.OwnerOf(operator), operator.Status.SigningKeys)
}

func (r *reconciler) listedSigners(ctx context.Context, owner keys.Owner, listed []string) (keys.Signers, error) {
	signers, err := r.keys.Signers(ctx, owner)
	if signers = signers.Only(listed...); err == nil && len(signers) == 0 {
		err = blocked.Errorf(v1beta1.ReasonKeysPending,
			"%s has no usable signing key. Check its Ready condition.", idOf(owner.Object))
	}
	return signers, err
}

func (o *operatorRun) sign(ctx context.Context) (err error) {
	owner, token := keys.OwnerOf(o.operator), strings.TrimSpace(o.operator.Spec.JWT)
	var signed *jwt.OperatorClaims
	if o.operator.Spec.JWT != "" {
		if signed, err = claims.DecodeOfflineOperator(token, time.Now()); err != nil {
			return err
		}
		owner.Offline = signed.Subject
	}
	set, err := o.keys.Ensure(ctx, owner)
	if err != nil {
		return err
	}
	o.next.PublicKey, o.next.SeedSecrets = set.Identity.Public, owner.Generated()
	if err := o.resolveSystemAccount(ctx); err != nil {
		return err
	}
	systemKey := o.system.Status.PublicKey
	if signed != nil {
		err = claims.CheckOfflineOperator(signed, systemKey, set.Signers.Public())
	} else {
		signed = claims.Operator(o.operator.Name, set.Identity.Public, systemKey, o.signingKeys(set.Signers))
		token, err = claims.Sign(signed, set.Identity, o.next.JWT)
	}
	if err != nil {
		return err
	}
	lost := discard.SigningKeys(o.next.SigningKeys, signed.SigningKeys)
	o.events.Discard(o.operator, nil, discard.CauseSigningKeys, lost)
	o.next.JWT, o.next.SigningKeys = token, signed.SigningKeys
	if o.next.SystemAccount.PublicKey != systemKey {
		o.next.SystemAccount = v1beta1.SystemAccount{PublicKey: systemKey}
	}
	o.next.SystemAccount.Name = o.system.Name
	if o.next.SystemAccount.JWT == "" {
		return o.systemAccountPending()
	}
	o.set(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonSigned,
		"The NATS operator and its system account are signed.")
	return o.reportRetiring(ctx, set.Signers)
}

// signingKeys returns the keys to list in the JWT. A removed key stays until the system account is re-signed.
// Otherwise, replacing the only key in one step would make restarted servers reject every account.
func (o *operatorRun) signingKeys(signers keys.Signers) []string {
	listed := sets.New(signers.Public()...)
	if issuer := claims.Header(o.next.SystemAccount.JWT).Issuer; slices.Contains(o.next.SigningKeys, issuer) {
		listed.Insert(issuer)
	}
	return sets.List(listed)
}

func (o *operatorRun) resolveSystemAccount(ctx context.Context) error {
	err := o.resolve(ctx, o.operator, systemAccountOf(o.operator), &o.system)
	o.setReferences(err)
	if err != nil {
		return err
	}
	if other := viewAccount(&o.system).operatorID(); other != idOf(o.operator) {
		return blocked.Errorf(v1beta1.ReasonOperatorMismatch,
			"%s belongs to %s. Correct spec.systemAccountRef.", idOf(&o.system), other)
	}
	if found := findCondition(o.system.Status.Conditions, v1beta1.ConditionRevocationsUnrecovered); found.Type != "" {
		o.set(found.Type, found.Status, found.Reason, found.Message)
	} else {
		o.remove(v1beta1.ConditionRevocationsUnrecovered)
	}
	if o.system.Status.PublicKey == "" {
		return o.systemAccountPending()
	}
	return nil
}

// systemAccountPending repeats the reason why the system account is not signed.
func (o *operatorRun) systemAccountPending() error {
	ready := findCondition(o.system.Status.Conditions, v1beta1.ConditionReady)
	if ready.Status != metav1.ConditionFalse || ready.Reason == v1beta1.ReasonPending {
		return notSigned(idOf(&o.system))
	}
	return blocked.Errorf(ready.Reason, "%s: %s", idOf(&o.system), ready.Message)
}

func (o *operatorRun) reportRetiring(ctx context.Context, signers keys.Signers) error {
	active := signers.Active().Public()
	if len(active) == len(signers) && slices.Contains(active, claims.Header(o.next.SystemAccount.JWT).Issuer) {
		o.setRetiring(nil)
		return nil
	}
	accounts, err := o.listAccounts(ctx, referencing(idOf(o.operator)))
	if err != nil {
		return err
	}
	var dependents []string
	for _, view := range append(accounts, viewAccount(&o.system)) {
		token := view.token(o.operator)
		if token != "" && (!slices.Contains(active, claims.Header(token).Issuer) || !view.isInEffect(token)) {
			dependents = append(dependents, idOf(view.object).String())
		}
	}
	o.setRetiring(dependents)
	return nil
}

// sendDeletes removes or disables the deleted accounts on every server. It does so on each reconcile, because a
// server that was away still has them and copies them back to its peers.
func (o *operatorRun) sendDeletes(ctx context.Context) error {
	if len(o.next.DeletedAccounts) == 0 {
		return nil
	}
	defer lock(o.deletions, idOf(o.operator).String())()
	var live v1beta1.NatsOperator
	if err := o.live.Get(ctx, client.ObjectKeyFromObject(o.operator), &live); err != nil {
		return err
	}
	switch err := o.sendRemovals(ctx, &live, live.Status.DeletedAccounts); {
	case errors.Is(err, errRetry):
		o.deadline = time.Now().Add(time.Second)
	case blocked.Reason(err) == v1beta1.ReasonServersBehind:
		o.events.Warning(o.operator, nil, "DeletePending", "Delete", err.Error())
		fallthrough
	case err != nil: // the system account reports the cause
		o.waiting = true
	}
	return nil
}

// deleteBatch is the number of accounts per delete request, which keeps it within 8 KiB.
const deleteBatch = 96

// sendRemovals deletes or disables accounts on the servers. The caller must hold the NatsOperator's deletion lock. The
// error has the reason ServersBehind if only some servers failed.
func (r *reconciler) sendRemovals(
	ctx context.Context, operator *v1beta1.NatsOperator, entries []v1beta1.DeletedAccount,
) error {
	signers, err := r.operatorSigners(ctx, operator)
	if err != nil {
		return err
	}
	link := r.openLink(ctx, signers, true)
	if link.err != nil {
		return link.err
	}
	signer := signers.Choose(claims.Header(operator.Status.SystemAccount.JWT).Issuer, link.accepted)
	failed, accounts := resolver.Failures{}, []string{}
	collect := func(servers resolver.Failures, failure error) {
		maps.Copy(failed, servers)
		err = cmp.Or(err, failure)
	}
	for _, deleted := range entries {
		switch {
		case deleted.PublicKey == operator.Status.SystemAccount.PublicKey: // servers would reject the whole request
		case deleted.State == v1beta1.DeletedAccountDisabled:
			collect(disableAccount(ctx, link, signer, deleted.PublicKey))
		default:
			accounts = append(accounts, deleted.PublicKey)
		}
	}
	for batch := range slices.Chunk(accounts, deleteBatch) {
		collect(link.servers.Delete(ctx, signer, batch))
	}
	if err != nil || len(failed) == 0 {
		return err
	}
	return blocked.Errorf(v1beta1.ReasonServersBehind,
		"Some servers may still accept deleted accounts (%s). The controller retries.", failed)
}

// disableAccount replaces an account's newest JWT on the servers with one that allows no connections.
func disableAccount(ctx context.Context, link link, signer keys.Key, account string) (resolver.Failures, error) {
	if !link.trust[signer.Public].Any {
		return nil, errUntrusted
	}
	stored, err := link.servers.Lookup(ctx, account)
	if err != nil {
		return nil, err
	}
	newest := slices.MaxFunc(stored.JWTs, func(x, y string) int { // a successful lookup has at least one reply
		return cmp.Compare(claims.Header(x).IssuedAt, claims.Header(y).IssuedAt)
	})
	wanted := claims.Disabled(account, claims.DecodeAccount(newest, account))
	if revocation.Capacity(wanted, link.servers.MaxPayload()) < len(wanted.Revocations) {
		wanted.Revocations = nil // the status or the seed Secret keeps them
	}
	token, err := claims.Sign(wanted, signer, newest)
	switch {
	case err != nil || stored.Count(token) >= link.servers.Len():
		return nil, err
	case token != newest && wanted.IssuedAt <= claims.Header(newest).IssuedAt:
		return nil, errRetry
	}
	return link.servers.Push(ctx, token)
}
