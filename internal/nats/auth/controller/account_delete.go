package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/unrevoked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// finalize hands the deletion to the NatsOperator, which retries it for as long as the last JWT is valid. It returns a
// blocked.Error while the deletion waits for streams.
func (a *accountRun) finalize(ctx context.Context) error {
	if err := a.checkDeletion(ctx); err != nil {
		return err
	}
	if err := a.recordDeletion(ctx); err != nil {
		return err
	}
	if err := a.archiveRevocations(ctx); err != nil {
		return err
	}
	return client.IgnoreNotFound(a.setFinalizer(ctx, a.account.object, v1beta1.FinalizerDelete, false))
}

// withdraw deletes or disables an account that lost its grant. It keeps the key and the revocations. It never waits for
// streams, because a tenant could then keep its access by keeping a stream.
func (a *accountRun) withdraw(ctx context.Context) error {
	if err := a.confirmDenial(ctx, a.account.object, a.account.operatorID()); err != nil {
		return err
	}
	if err := a.recordDeletion(ctx); err != nil {
		return err
	}
	a.clearJWT()
	return nil
}

// ownsServerAccount reports whether the account on the servers may have come from this object. An adoption that never
// completed must leave the existing account alone.
func (a *accountRun) ownsServerAccount() bool {
	adopting := a.account.owner().IsAdopted() &&
		meta.IsStatusConditionTrue(a.conditions, v1beta1.ConditionRevocationsUnrecovered)
	return a.next.PublicKey != "" && (a.next.Distribution != nil || a.next.JWT != "" && !adopting)
}

// recordDeletion asks the NatsOperator to remove the account from every server, and also sends the first request
// itself, because the NatsOperator may be about to disappear. If no server gets it, it reports the account as valid.
func (a *accountRun) recordDeletion(ctx context.Context) error {
	if !a.ownsServerAccount() {
		return a.reportUnadoptedUsers(ctx)
	}
	id := a.account.operatorID()
	if err := a.client.Get(ctx, id.ObjectKey, &a.operator); client.IgnoreNotFound(err) != nil {
		return err
	}
	entry := a.deletionEntry(ctx)
	defer lock(a.deletions, id.String())()
	if err := a.live.Get(ctx, id.ObjectKey, &a.operator); apierrors.IsNotFound(err) {
		return a.reportUnrevoked(ctx, id.String()+" does not exist.")
	} else if err != nil {
		return err
	}
	if err := a.checkKey(ctx, a.next.PublicKey); err != nil {
		return blocked.Ignore(err)
	}
	unrecorded := a.addDeletionEntry(ctx, entry)
	err := a.sendRemovals(ctx, &a.operator, []v1beta1.DeletedAccount{entry})
	switch {
	case unrecorded != nil || errors.Is(err, errRetry):
		return cmp.Or(unrecorded, err)
	case err == nil || blocked.Reason(err) == v1beta1.ReasonServersBehind:
		return nil
	}
	return a.reportUnrevoked(ctx, fmt.Sprintf("No server confirmed the removal, which %s retries. %v", id, err))
}

func (a *accountRun) reportUnrevoked(ctx context.Context, cause string) error {
	if a.next.Distribution == nil {
		return nil
	}
	return a.recordUnrevoked(ctx, a.account.object, a.next.PublicKey, a.account.operatorID(), cause)
}

// reportUnadoptedUsers reports the users that were signed before the adoption of their account was blocked.
func (a *accountRun) reportUnadoptedUsers(ctx context.Context) error {
	if len(a.next.DroppedClaims) == 0 || a.next.JWT == "" {
		return nil
	}
	err := a.listUsers(ctx)
	for i := range a.users.Items {
		if user := &a.users.Items[i]; user.Status.PublicKey != "" {
			err = errors.Join(err, a.recordUnrevoked(ctx, user, user.Status.PublicKey, idOf(a.account.object),
				"The account was never adopted, and stays on the servers."))
		}
	}
	return err
}

func (r *reconciler) recordUnrevoked(
	ctx context.Context, object client.Object, key string, parent objectID, cause string,
) error {
	return r.unrevoked.Record(ctx, unrevoked.Credential{
		Kind: idOf(object).kind, Namespace: object.GetNamespace(), Name: object.GetName(), ID: key,
		Server: "the servers of " + parent.String(), Cause: cause,
	})
}

func (a *accountRun) addDeletionEntry(ctx context.Context, entry v1beta1.DeletedAccount) error {
	if !a.cancelsNoDeletion() {
		return nil
	}
	a.operator.Status.DeletedAccounts = append(a.operator.Status.DeletedAccounts, entry)
	if err := a.client.Status().Update(ctx, &a.operator); err != nil {
		return fmt.Errorf("recording the deletion in %s: %w", idOf(&a.operator), err)
	}
	if entry.State == v1beta1.DeletedAccountDisabled {
		a.events.Action(&a.operator, a.account.object, "AccountDisabled", "Delete",
			fmt.Sprintf("Disabling %s (%s). Its streams stay on the servers.", idOf(a.account.object), entry.PublicKey))
		return nil
	}
	a.events.Action(&a.operator, a.account.object, "AccountDeleted", "Delete",
		fmt.Sprintf("Deleting %s (%s) from the servers.", idOf(a.account.object), entry.PublicKey))
	return nil
}

func (a *accountRun) deletionEntry(ctx context.Context) v1beta1.DeletedAccount {
	if i := slices.IndexFunc(a.operator.Status.DeletedAccounts, a.isOwnEntry); i >= 0 {
		return a.operator.Status.DeletedAccounts[i]
	}
	entry := v1beta1.DeletedAccount{PublicKey: a.next.PublicKey}
	signed := claims.DecodeAccount(a.next.JWT, a.next.PublicKey)
	if !a.confirmedEmpty && a.checkNoStreams(ctx, signed) != nil {
		entry.State = v1beta1.DeletedAccountDisabled
	} else if signed != nil && signed.Expires != 0 {
		entry.Expires = new(metav1.Unix(signed.Expires, 0))
	}
	return entry
}

// cancelDeletion stops the NatsOperator from deleting an account that was recreated or admitted again.
func (a *accountRun) cancelDeletion(ctx context.Context) error {
	if a.cancelsNoDeletion() {
		return nil
	}
	defer lock(a.deletions, idOf(&a.operator).String())()
	// A stale cache may still show the account whose deletion is recorded.
	live := emptyAccount(idOf(a.account.object).kind)
	if err := a.live.Get(ctx, client.ObjectKeyFromObject(a.account.object), live); err != nil {
		return err
	}
	if live.GetResourceVersion() != a.account.object.GetResourceVersion() {
		return errRetry
	}
	a.operator.Status.DeletedAccounts = slices.DeleteFunc(a.operator.Status.DeletedAccounts, a.isOwnEntry)
	return a.client.Status().Update(ctx, &a.operator)
}

func (a *accountRun) isOwnEntry(entry v1beta1.DeletedAccount) bool {
	return entry.PublicKey == a.next.PublicKey
}

// archiveKey is the data key under which a generated seed Secret keeps the revocations of a deleted account.
const archiveKey = "revocations"

// readArchive returns one of the account's generated Secrets, or nil if it has none.
func (a *accountRun) readArchive(ctx context.Context) (*corev1.Secret, error) {
	name := cmp.Or(a.next.SeedSecrets.Identity, cmp.Or(a.next.SeedSecrets.Signing...))
	if name == "" {
		return nil, nil
	}
	var secret corev1.Secret
	if err := a.live.Get(ctx, client.ObjectKey{Namespace: a.account.object.GetNamespace(), Name: name},
		&secret); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return &secret, nil
}

// archiveRevocations stores the revocations next to the seed. An account that is recreated with the same keys would
// otherwise accept its deleted users again.
func (a *accountRun) archiveRevocations(ctx context.Context) error {
	if err := a.listUsers(ctx); err != nil {
		return err
	}
	secret, err := a.readArchive(ctx)
	if secret == nil || len(secret.Data) == 0 || ptr.Deref(secret.Immutable, false) {
		return err
	}
	sources := a.revocationSources(nil, a.next.SigningKeys)
	sources.Recorded = slices.Concat(sources.Recorded, decodeArchive(secret))
	revocations := a.compact(revocation.Merge(sources), revocation.Limit)
	content, err := json.Marshal(revocations)
	if err != nil || len(revocations) == 0 {
		return err
	}
	return apply.Edit(ctx, a.client, secret, func(next *corev1.Secret) { next.Data[archiveKey] = content })
}

// decodeArchive returns the revocations in a Secret, which may be nil. Malformed content counts as absent.
func decodeArchive(secret *corev1.Secret) []v1beta1.Revocation {
	var revocations []v1beta1.Revocation
	if secret == nil || json.Unmarshal(secret.Data[archiveKey], &revocations) != nil {
		return nil
	}
	return slices.DeleteFunc(revocations, func(entry v1beta1.Revocation) bool {
		return entry.PublicKey != jwt.All && !nkeys.IsValidPublicUserKey(entry.PublicKey) ||
			slices.ContainsFunc(entry.Issuers, func(key string) bool { return !nkeys.IsValidPublicAccountKey(key) })
	})
}
