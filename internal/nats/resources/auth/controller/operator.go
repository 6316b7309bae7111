package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// gateSystemAccount waits for a problem of the NatsOperator's NatsSystemAccount to end.
var gateSystemAccount = wait.Gate{Name: "SystemAccountSigned", Patience: resource.Patience}

// An operatorRun is one reconcile of a NatsOperator. The account reconcilers write status.systemAccount.jwt and edit
// status.deletedAccounts.
type operatorRun struct {
	*shared
	*resource.Session
	operator *v1beta1.NatsOperator
	history  *history
	// signers are the signing keys in the JWT, if this reconcile has read them.
	signers keys.Signers
}

func (r *shared) startOperator(s *resource.Session, operator *v1beta1.NatsOperator) resource.Handler {
	return resource.Handler{Sync: func(ctx context.Context) error {
		o := &operatorRun{shared: r, Session: s, operator: operator}
		o.history = r.histories.open(ctx, s, operator)
		active, unsent := o.history.restoreRemovals(ctx, operator)
		if active {
			unsent = o.sendRemovals(ctx) // first, and even if the spec is invalid
		}

		err := o.sign(ctx)
		if err != nil {
			s.RemoveConditions(v1beta1.ConditionRetiringKeysInUse) // a stale False would report the rotation as complete
		}
		unreported := o.reportConnection(ctx)
		o.reportLeaving(ctx)
		unsaved := o.history.saveOperator(ctx, operator, active)
		return cmp.Or(resource.IgnoreProblem(unsaved), unreported, err, unsent, unsaved)
	}}
}

// sendRemovals deletes or disables the deleted accounts on every server. It does so on each reconcile, because a
// server that was away still has them and copies them back to its peers.
func (o *operatorRun) sendRemovals(ctx context.Context) error {
	status := &o.operator.Status
	status.DeletedAccounts = slices.DeleteFunc(status.DeletedAccounts, func(deleted v1beta1.DeletedAccount) bool {
		return deleted.Expires != nil && o.Clock.Now().Unix() > deleted.Expires.Unix()
	})
	if len(status.DeletedAccounts) == 0 {
		return nil
	}

	id := refs.Of(o.operator)
	live := &v1beta1.NatsOperator{}
	defer o.deletions.lock(id.String())()

	if err := o.Live.Get(ctx, id.ObjectKey, live); err != nil {
		return err
	}

	err := o.removeAccounts(ctx, live, live.Status.DeletedAccounts...)
	reason := resource.ReasonOf(err)
	switch {
	case errors.Is(err, claims.ErrSameSecond):
		o.RequeueAfter(time.Second)
	case reason == v1beta1.ReasonDisplaced:
		o.Events.Warning(o.operator, nil, "DeletePending", "Delete", "Not removing accounts. "+err.Error())
	case reason == v1beta1.ReasonServersBehind:
		o.Events.Warning(o.operator, nil, "DeletePending", "Delete", err.Error())
		o.AddWaits(wait.Operation{Name: "AccountRemoval"}.Waits(resource.WaitOf(err))...)
	}

	retryIf(o.Session, err != nil) // the system account reports any other cause
	return nil
}

// removeAccounts sends entries to the servers. The caller must hold the NatsOperator's deletion lock.
func (r *shared) removeAccounts(
	ctx context.Context, operator *v1beta1.NatsOperator, entries ...v1beta1.DeletedAccount,
) error {
	signers, err := r.keys.Listed(ctx, operator, operator.Status.SigningKeys)
	if err != nil {
		return err
	}
	// Servers that reject the keys count as a fault, as they do after a connection.
	link := r.openLink(ctx, operator, signers, true /* wasConnected */)
	return link.remove(ctx, operator.Status.SystemAccount, entries)
}

// sign issues the NATS operator's JWT, or checks the one in spec.jwt, and records it in the status.
func (o *operatorRun) sign(ctx context.Context) (err error) {
	owner := keys.OwnerOf(o.operator)
	token := strings.TrimSpace(o.operator.Spec.JWT)
	status := &o.operator.Status
	var signed *jwt.OperatorClaims
	if o.operator.Spec.JWT != "" {
		signed, err = claims.DecodeOfflineOperator(token, o.Clock.Now())
		if err != nil {
			return err
		}
		owner.Offline = signed.Subject
	}

	system, unresolved := o.resolveSystemAccount(ctx)
	set, err := o.history.operatorKeys(ctx, owner, system, unresolved)
	if err != nil {
		return err
	}

	status.PublicKey = set.Identity.Public
	status.SeedSecrets = owner.Generated()
	if unresolved != nil {
		return unresolved
	}

	systemKey := system.Status.PublicKey
	if signed != nil {
		err = claims.CheckOfflineOperator(signed, systemKey, set.Signers.Public())
	} else {
		signed = claims.Operator(o.operator.Name, status.PublicKey, systemKey, account.OperatorKeys(set.Signers, *status))
		token, err = claims.Sign(signed, set.Identity, status.JWT)
	}
	if err != nil {
		return err
	}

	lost := discard.SigningKeys(status.SigningKeys, signed.SigningKeys)
	o.Events.Discard(o.operator, nil, discard.CauseSigningKeys, lost)
	status.JWT = token
	status.SigningKeys = signed.SigningKeys
	o.signers = set.Signers.Only(signed.SigningKeys...)
	if status.SystemAccount.PublicKey != systemKey {
		status.SystemAccount = v1beta1.SystemAccount{PublicKey: systemKey}
	}

	status.SystemAccount.Name = system.ID().Name
	if status.SystemAccount.JWT == "" {
		return systemAccountPending(system)
	}

	accounts, err := refs.ListAccounts(ctx, o.Client, refs.To(refs.Of(o.operator)))
	setRetiring(o.Session, account.UsingRetiringOperatorKeys(set.Signers, system.In(o.operator), accounts))
	return err
}

func (o *operatorRun) resolveSystemAccount(ctx context.Context) (refs.Account, error) {
	id := refs.SystemAccountOf(o.operator)
	object := &v1beta1.NatsSystemAccount{}
	err := refs.Resolve(ctx, o.Client, o.operator, id, object)
	unconnected := o.resolveConnection(ctx) // signing does not need the connection
	setReferences(o.Session, cmp.Or(err, unconnected))
	if err != nil {
		return refs.Account{}, err
	}

	system := refs.View(object)
	if system.Operator() != refs.Of(o.operator) {
		return system, resource.Stalled(v1beta1.ReasonOperatorMismatch, "%s belongs to %s.", id, system.Operator()).
			With(wait.EditSpec("Correct spec.systemAccountRef"))
	}

	const unrecovered = v1beta1.ConditionRevocationsUnrecovered
	copyCondition(o.Session, unrecovered, system.Condition(unrecovered))
	if system.Status.PublicKey == "" {
		return system, systemAccountPending(system)
	}
	return system, nil
}

// systemAccountPending repeats the reason why the system account is not signed.
func systemAccountPending(system refs.Account) error {
	ready := system.Condition(v1beta1.ConditionReady)
	if ready.Status != metav1.ConditionFalse || ready.Reason == v1beta1.ReasonPending {
		return refs.NotSigned(system.ID())
	}
	problem := resource.Blocked(gateSystemAccount.Closedf("%s is not signed (%s).", system.ID(), ready.Reason)).
		With(system.ID().Inspect(v1beta1.ConditionReady))
	problem.Reason = ready.Reason
	problem.Message = system.ID().String() + ": " + ready.Message
	return problem
}
