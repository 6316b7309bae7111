package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/resolver"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// finalize revokes the user, waits for the servers, closes its connections and deletes its Secret, in that order.
func (u *userRun) finalize(ctx context.Context) error {
	if !controllerutil.ContainsFinalizer(u.user, v1beta1.FinalizerRevoke) {
		return nil
	}
	account, state, err := u.observeAccount(ctx)
	if err != nil {
		return err
	}
	// These reasons are written together with the journal.
	journalled := slices.Contains([]string{v1beta1.ReasonRevoking, v1beta1.ReasonDistributing, v1beta1.ReasonKicking},
		findCondition(u.conditions, v1beta1.ConditionReady).Reason)
	if !journalled || len(u.next.ReplacedKeys) == 0 {
		if err := u.revokeAll(ctx, account); err != nil {
			return err
		}
	}
	if err := u.awaitRevocation(ctx, account, state); err != nil {
		return err
	}
	if err := u.deleteSecrets(ctx); err != nil {
		return err
	}
	return client.IgnoreNotFound(u.setFinalizer(ctx, u.user, v1beta1.FinalizerRevoke, false))
}

func (u *userRun) awaitRevocation(ctx context.Context, account userAccount, state revocation.Account) error {
	switch revocation.Decide(state, u.next.ReplacedKeys) {
	case revocation.Done:
		return nil
	case revocation.Abandoned:
		var err error
		for _, key := range u.next.ReplacedKeys {
			err = errors.Join(err, u.recordUnrevoked(ctx, u.user, key.PublicKey, u.accountID,
				"The account, its NatsOperator or the system connection no longer exists."))
		}
		return err
	case revocation.Kicking:
		return u.kick(ctx, account.status.PublicKey)
	case revocation.Distributing:
		return blocked.Errorf(v1beta1.ReasonDistributing,
			"Waiting for every server to confirm the revocation. Check the Distributed condition of %s.", u.accountID)
	case revocation.Revoking:
	}
	return blocked.Errorf(v1beta1.ReasonRevoking,
		"Waiting for %s to revoke the user. Check its Ready condition.", u.accountID)
}

// withdraw revokes a user that lost its grant, and deletes its Secret after journalling the key.
func (u *userRun) withdraw(ctx context.Context, denial error) error {
	recorded := u.next.PublicKey != "" || u.next.SecretName != ""
	if !recorded && (u.wasDenied() || !controllerutil.ContainsFinalizer(u.user, v1beta1.FinalizerRevoke)) {
		return nil
	}
	if err := u.confirmDenial(ctx, u.user, u.accountID); err != nil {
		return err
	}
	account, _, err := u.observeAccount(ctx)
	if err != nil {
		return err
	}
	if err := u.revokeAll(ctx, account); err != nil {
		return err
	}
	u.clearKey()
	u.setFalse(v1beta1.ConditionReady, denial)
	if err := u.write(ctx); err != nil {
		return err
	}
	return u.deleteSecrets(ctx)
}

func (u *userRun) wasDenied() bool {
	return findCondition(u.conditions, v1beta1.ConditionReady).Reason == v1beta1.ReasonReferenceNotPermitted
}

// revokeAll journals every key that the user may have a JWT for. That includes a key that is missing from the status
// after a crash or the loss of the status, but only with evidence that the user was entitled to it.
func (u *userRun) revokeAll(ctx context.Context, account userAccount) error {
	creds, unread := u.readCredentials(ctx)
	if unread != nil {
		creds = credentials{}
	}
	denial := u.authorize(ctx, u.client, u.user, u.accountID)
	owned := sets.New(u.next.PublicKey)
	if denial == nil || slices.Contains(account.status.SigningKeys, creds.header.Issuer) &&
		creds.header.Subject == creds.key.Public {
		owned.Insert(creds.key.Public)
	}
	if denial == nil && hasEmptyStatus(u.user) && nkeys.IsValidPublicUserKey(u.user.Spec.PublicKey) {
		owned.Insert(u.user.Spec.PublicKey)
	}
	issued := time.Unix(max(revocation.Recorded(*u.next, time.Now()).At.Unix(),
		creds.issuedAt(account.status.SigningKeys)), 0)
	for _, key := range sets.List(owned) {
		if err := u.revoke(ctx, key, issued); err != nil {
			return err
		}
	}
	return errors.Join(blocked.Ignore(unread), blocked.Ignore(denial))
}

// revoke journals the revocation of key, unless the key is empty or belongs to another user.
func (u *userRun) revoke(ctx context.Context, key string, at time.Time) error {
	if key == "" {
		return nil
	}
	if err := u.checkKey(ctx, key); err != nil {
		return blocked.Ignore(err)
	}
	u.next.ReplacedKeys = revocation.Journal(u.next.ReplacedKeys, key, at)
	return nil
}

// observeAccount reads the account regardless of grants, because a user must be revoked after losing its grant.
func (u *userRun) observeAccount(ctx context.Context) (userAccount, revocation.Account, error) {
	object := emptyAccount(u.accountID.kind)
	err := u.client.Get(ctx, u.accountID.ObjectKey, object)
	if apierrors.IsNotFound(err) {
		err = u.live.Get(ctx, u.accountID.ObjectKey, object)
	}
	// The controller removes a NatsAccount from the servers or reports it, but a system account always stays.
	isSystem := u.accountID.kind == v1beta1.KindNatsSystemAccount && u.options.SystemConnection.Name != ""
	if err != nil {
		return userAccount{}, revocation.Account{Gone: apierrors.IsNotFound(err), OnServers: isSystem},
			client.IgnoreNotFound(err)
	}
	account, err := u.loadAccount(ctx, object)
	ready := findCondition(account.status.Conditions, v1beta1.ConditionReady)
	return account, revocation.Account{
		Unsigned:           account.claims == nil && isRejection(ready.Reason),
		Recorded:           revocation.List(account.status.Revocations),
		Signed:             ptr.Deref(account.claims, jwt.AccountClaims{}).Revocations,
		Distributed:        account.inEffect && account.isDistributed(),
		NoSystemConnection: account.lacksSystemConnection() && u.confirmNoConnection(ctx, account),
		OperatorGone:       ready.Reason == v1beta1.ReasonReferenceNotFound,
		OnServers:          account.status.Distribution != nil || isSystem && !account.lacksSystemConnection(),
	}, err
}

// confirmNoConnection guards against a NoSystemConnection condition that predates the connection. An account that was
// never distributed can also report it while the controller is connected to another NATS operator's servers.
func (u *userRun) confirmNoConnection(ctx context.Context, account userAccount) bool {
	_, err := u.roster.Servers(ctx)
	return errors.Is(err, resolver.ErrNotConfigured) || account.status.Distribution == nil
}

// pruneReplacedKeys clears the journal of a live user when the servers have the revocations. They close the affected
// connections themselves.
func (u *userRun) pruneReplacedKeys(ctx context.Context) error {
	if len(u.next.ReplacedKeys) == 0 {
		return nil
	}
	u.waiting = true
	_, state, err := u.observeAccount(ctx)
	if err != nil || state.Gone { // an account that is recreated with the same keys needs the journal
		return err
	}
	if phase := revocation.Decide(state, u.next.ReplacedKeys); phase != revocation.Revoking &&
		phase != revocation.Distributing {
		u.next.ReplacedKeys = nil
	}
	return nil
}

// kick returns nil when every server reports that the revoked keys have no connection.
func (u *userRun) kick(ctx context.Context, account string) error {
	pending := func(cause error) error {
		u.deadline = time.Now().Add(time.Second)
		return blocked.Errorf(v1beta1.ReasonKicking, "The user is revoked, but may still be connected: %v", cause)
	}
	servers, err := u.roster.Servers(ctx)
	if err != nil {
		return pending(err)
	}
	for _, key := range u.next.ReplacedKeys {
		if err := u.checkKey(ctx, key.PublicKey); blocked.Reason(err) != "" {
			continue // another user has claimed this replaced key and has a newer JWT
		} else if err != nil {
			return err
		}
		found, err := servers.Kick(ctx, account, key.PublicKey)
		if err != nil {
			return pending(err)
		}
		if found > 0 {
			u.events.Action(u.user, nil, "UserKicked", "Kick", fmt.Sprintf("Closed %d connections.", found))
			return pending(errors.New("the last check found connections"))
		}
	}
	return nil
}
