package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// finalize revokes the user, waits for the servers, closes its connections and deletes its Secret, in that order.
func (u *userRun) finalize(ctx context.Context) error {
	err := u.loadAccount(ctx)
	if err == nil {
		if err := u.awaitOtherRevocations(ctx); err != nil {
			return err
		}
		if handled, err := u.finalizeWithoutJournal(ctx); handled {
			return err
		}
	}

	// These reasons are written together with the journal.
	reasons := []string{v1beta1.ReasonRevoking, v1beta1.ReasonDistributing, v1beta1.ReasonKicking}
	ready := findCondition(u.User.Status.Conditions, v1beta1.ConditionReady)
	journalled := slices.Contains(reasons, ready.Reason) && len(u.User.Status.ReplacedKeys) > 0
	if !journalled {
		revokeErr := u.revokeAll(ctx)
		err = errors.Join(err, revokeErr)
	}
	if err != nil {
		return err
	}

	if err := u.awaitRevocation(ctx); err != nil {
		return err
	}

	accountGone := u.Account.Object == nil
	if accountGone && len(u.User.Status.ReplacedKeys) > 0 {
		if err := u.histories.archive(ctx, u.accountID, u.AddToArchive); err != nil {
			return err
		}
	}
	return u.deleteSecrets(ctx)
}

// awaitOtherRevocations returns a problem while the controller needs this user's login.
func (u *userRun) awaitOtherRevocations(ctx context.Context) error {
	isNeeded, err := u.isNeededLogin(ctx, u.User, u.Account)
	if err != nil || !isNeeded {
		return err
	}

	operator, err := peekOperator(ctx, u.cache, u.Account.Operator())
	if err != nil {
		return err
	}
	return resource.Blocked(awaitDependents(operator, u.listLeaving(ctx, operator))).After(prerequisitePoll)
}

// awaitRevocation returns a problem until the journalled keys are revoked and disconnected, or reported as unrevoked.
func (u *userRun) awaitRevocation(ctx context.Context) (err error) {
	phase := u.phase(ctx)
	if phase == revocation.Distributing || phase == revocation.Kicking {
		isLockedOut, isRefused := u.locksOutController(ctx)
		switch {
		case isRefused: // the servers closed the connection before they could confirm the revocation
			phase = revocation.Done
		case isLockedOut || u.isClusterGone(ctx, u.Account.Operator()):
			phase = revocation.Abandoned // the account pushes the revocation when the user is created again
		}
	}

	switch phase {
	case revocation.Revoking:
		err = resource.Waiting(v1beta1.ReasonRevoking,
			"Waiting for %s to revoke the user.", u.accountID).With(u.accountID.Inspect(v1beta1.ConditionReady))
	case revocation.Distributing:
		err = resource.Waiting(v1beta1.ReasonDistributing,
			"Waiting for every server to confirm the revocation.").With(u.accountID.Inspect(v1beta1.ConditionDistributed))
	case revocation.Kicking:
		err = u.kick(ctx)
		if err != nil {
			err = resource.Waiting(v1beta1.ReasonKicking,
				"The user is revoked, but may still be connected: %v", err).
				With(u.accountID.Inspect(v1beta1.ConditionDistributed)).After(time.Second)
		}
	case revocation.Abandoned:
		err = u.reportJournal(ctx)
	case revocation.Done: // nothing to wait for
	}
	return err
}

// locksOutController reports whether the system connection uses this user's Secret and no longer works, and whether
// that is because the servers refuse the login.
func (u *userRun) locksOutController(ctx context.Context) (isLockedOut, isRefused bool) {
	id := u.Account.Operator()
	operator, err := peekOperator(ctx, u.cache, id)
	if _, isFailing := u.failingConnection(ctx, id); !isFailing || err != nil || !u.isLogin(ctx, u.User, operator) {
		return false, false
	}

	_, failure := u.rosters.servers(ctx, id)
	isRefused = connect.WasLoginRefused(failure)

	// The revocation itself breaks the connection, so any other failure counts only after a further poll.
	isRecent := slices.ContainsFunc(u.User.Status.ReplacedKeys, func(key v1beta1.RevokedKey) bool {
		return u.Clock.Since(key.At.Time) < revocationPatience+u.rosters.period
	})
	return isRefused || !isRecent || resource.ReasonOf(failure) == natsv1beta1.ReasonSecretNotFound, isRefused
}

// reportJournal records that servers may still accept the journalled keys.
func (u *userRun) reportJournal(ctx context.Context) (err error) {
	for _, key := range u.User.Status.ReplacedKeys {
		recordErr := u.unrevoked.record(ctx, refs.Of(u.User), key, u.accountID,
			"The account, its NatsOperator, the system connection or the NatsCluster no longer exists.")
		err = errors.Join(err, recordErr)
	}
	return err
}

// withdraw revokes a user that lost its grant or role, and deletes its Secret after journalling the key.
func (u *userRun) withdraw(ctx context.Context, denial error) error {
	if status := u.User.Status; status.PublicKey == "" && status.SecretRef.Name == "" {
		return nil // a restore may still create the grant. Otherwise, the account revokes a recorded key as an orphan
	}
	if refs.IsDenied(denial) {
		if err := refs.ConfirmDenial(ctx, u.Live, u.User, u.accountID); err != nil {
			return err
		}
	}

	loadErr := u.loadAccount(ctx)
	revokeErr := u.revokeAll(ctx)
	if err := errors.Join(loadErr, revokeErr); err != nil {
		return err
	}

	u.ClearKey()
	u.SetCondition(v1beta1.ConditionReady, false, resource.ReasonOf(denial), denial.Error())
	if err := u.SaveStatus(ctx); err != nil {
		return err
	}
	return u.deleteSecrets(ctx)
}

// revokeAll journals every key of the user. It journals the recorded key even if it returns an error.
func (u *userRun) revokeAll(ctx context.Context) error {
	creds, unread := u.keys.ReadCredentials(ctx, u.OwnerID, u.User)
	if unread != nil {
		creds = keys.Credentials{}
	}
	denial := refs.Authorize(ctx, u.Client, u.User, u.accountID)
	if denial == nil && u.Claims != nil { // a key that was never issued also takes room in the revocation list
		secretKeyDenial := u.admit(ctx, creds.Key.Public)
		specKeyDenial := u.admit(ctx, u.User.Spec.PublicKey)
		denial = cmp.Or(secretKeyDenial, specKeyDenial)
	}
	u.RevokeAll(creds, denial == nil)
	return errors.Join(resource.IgnoreProblem(unread), resource.IgnoreProblem(denial))
}

// deleteSecrets deletes the Secrets named in the spec and in the status.
func (u *userRun) deleteSecrets(ctx context.Context) error {
	for name := range sets.New(keys.CredentialsOf(u.User).Name, u.User.Status.SecretRef.Name) {
		if err := u.keys.DeleteCredentials(ctx, u.OwnerID, u.User, name); err != nil {
			return err
		}
	}
	u.User.Status.SecretRef.Name = ""
	return nil
}

// loadAccount reads the account regardless of grants, because a user must be revoked after losing its grant.
func (u *userRun) loadAccount(ctx context.Context) error {
	object := refs.EmptyAccount(u.accountID.Kind)
	err := u.Client.Get(ctx, u.accountID.ObjectKey, object)
	if apierrors.IsNotFound(err) {
		err = u.Live.Get(ctx, u.accountID.ObjectKey, object)
	}
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	return u.setAccount(ctx, object)
}

// phase returns the next step of the revocation of the journalled keys.
func (u *userRun) phase(ctx context.Context) revocation.Phase {
	// Without its account or NatsOperator, only the user's own status shows whether there was a connection.
	distributed := findCondition(u.User.Status.Conditions, v1beta1.ConditionDistributed)
	mayHaveServers := u.rosters.fallback.Name != "" || distributed.Reason != v1beta1.ReasonNoSystemConnection
	if u.Account.Object == nil {
		return u.Phase(mayHaveServers, false /* connected */)
	}

	id := u.Account.Operator()
	operator, err := peekOperator(ctx, u.cache, id)
	if err == nil {
		mayHaveServers = u.rosters.connectionOf(operator).Name != ""
	}

	phase := u.Phase(mayHaveServers, u.hasServers(ctx, id))
	if phase == revocation.Kicking && err == nil && u.isDistributedElsewhere(ctx, operator) {
		return revocation.Distributing
	}
	return phase
}

// isDistributedElsewhere reports whether the account's Distributed condition may describe other servers than those
// that must have the revocation, as it does just after the system connection has changed.
func (u *userRun) isDistributedElsewhere(ctx context.Context, operator *v1beta1.NatsOperator) bool {
	servers, err := u.rosters.servers(ctx, refs.Of(operator))
	if err != nil {
		return false // the condition describes the last servers that responded
	}
	if len(leftBehind(operator, servers)) > 0 {
		return true
	}

	key := u.Account.Status.PublicKey
	others, err := u.lookups.otherJWTs(ctx, servers, u.Account)
	return err != nil || slices.ContainsFunc(others, func(token string) bool {
		other := claims.DecodeAccount(token, key)
		return other == nil || !revocation.Covers(other.Revocations, u.User.Status.ReplacedKeys)
	})
}

// pruneJournal clears the journal of a live user when the servers have the revocations, or after reporting that they
// cannot get them. Servers close the affected connections themselves. An account that is recreated with the same keys
// needs the journal.
func (u *userRun) pruneJournal(ctx context.Context) error {
	if len(u.User.Status.ReplacedKeys) == 0 {
		return nil
	}

	u.RequeueAfter(u.RetryPeriod)
	if err := u.loadAccount(ctx); err != nil {
		return err
	}
	if accountGone := u.Account.Object == nil; accountGone {
		return nil
	}

	phase := u.phase(ctx)
	if phase == revocation.Abandoned {
		if err := u.reportJournal(ctx); err != nil {
			return err
		}
	}

	if phase != revocation.Revoking && phase != revocation.Distributing {
		u.User.Status.ReplacedKeys = nil
	}
	return nil
}

// kick returns nil when every server reports that the revoked keys have no connection.
func (u *userRun) kick(ctx context.Context) error {
	servers, err := u.rosters.servers(ctx, u.Account.Operator())
	if err != nil {
		return err
	}

	for _, key := range u.User.Status.ReplacedKeys {
		if u.IsTaken(key.PublicKey) { // another user has claimed this replaced key and has a newer JWT
			continue
		}
		found, err := servers.Kick(ctx, u.Account.Status.PublicKey, key.PublicKey)
		if found > 0 {
			u.Events.Action(u.User, nil, "UserKicked", "Kick", fmt.Sprintf("Closed %d connections.", found))
			return cmp.Or(err, errors.New("the last check found connections"))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
