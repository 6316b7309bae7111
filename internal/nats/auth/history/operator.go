package history

import (
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/refs"
)

// maxLookups is the number of accounts that one reconcile compares with the servers.
const maxLookups = 64

// OperatorKeys reads or generates the keys of a NatsOperator. It generates none before the system account has its key,
// because that account may show that the seeds were lost. unresolved is the reason why it has none.
func (b *Book) OperatorKeys(
	ctx context.Context, owner keys.Owner, system refs.Account, unresolved error,
) (keys.Set, error) {
	set, _, err := b.ensureKeys(ctx, owner, func(ctx context.Context, _ string) ([]string, error) {
		if unresolved != nil {
			return nil, unresolved
		}

		child, err := b.keeper.store.Cached(ctx, system.Object)
		if child.Operator == "" {
			return nil, err
		}
		return []string{child.Operator}, err
	})
	return set, err
}

// RestoreRemovals moves the removals of a restored status into the record, where they wait to be compared with the
// servers. It reports whether the NatsOperator may remove accounts: a copy of a displaced one may still use them.
func (b *Book) RestoreRemovals(ctx context.Context, operator *v1beta1.NatsOperator) (active bool, err error) {
	status := &operator.Status
	if b.isReturning && !b.isNew {
		b.next.Keys = record.Restore(b.next.Keys, status.DeletedAccounts)
		status.DeletedAccounts = nil
		return false, nil
	}

	if b.isReturning {
		b.next.Keys = record.Restore(b.next.Keys, nil)
	}

	var system v1beta1.NatsSystemAccount
	if err := b.session.Client.Get(ctx, refs.SystemAccountOf(operator).ObjectKey, &system); err != nil {
		err = client.IgnoreNotFound(err)
		return err == nil, err
	}
	return !refs.View(&system).IsDisplaced(), nil
}

// SaveOperator writes the record of a NatsOperator. If it is active, it also adds the restored removals and the
// accounts whose objects did not return to status.deletedAccounts.
func (b *Book) SaveOperator(ctx context.Context, operator *v1beta1.NatsOperator, active bool) error {
	status := &operator.Status
	lookups := 0
	accounts, err := refs.ListAccounts(ctx, b.session.Client, refs.To(refs.Of(operator)))
	if err != nil {
		return err
	}

	var due []v1beta1.DeletedAccount
	b.review, due = record.ReviewAccounts(b.next.Keys, record.Accounts{
		Items:    accounts,
		Removals: status.DeletedAccounts,
		IsDenied: func(view refs.Account) bool {
			return refs.IsDenied(refs.Authorize(ctx, b.session.Client, view.Object, refs.Of(operator)))
		},
		Lookup: func(key string) (*jwt.AccountClaims, bool) {
			lookups++
			if lookups > maxLookups || !active {
				return nil, false
			}
			return b.keeper.lookup(ctx, key)
		},
	}, b.grace())
	id := refs.SystemAccountOf(operator)
	if status.SystemAccount.JWT != "" && status.SystemAccount.Name == id.Name {
		b.next.System = status.SystemAccount.PublicKey
		b.next.SystemOwner = record.AccountOwner(refs.NamedAccount(id))
	}

	b.next.Keys = b.review.Keys
	if b.next.Gap.Reason == "" {
		b.next.Gap = record.Gap{} // nothing shows whether supplied keys were used before
	}
	if err := b.save(ctx, status.PublicKey, status.SigningKeys, "accounts"); err != nil {
		return err
	}

	if !active || status.JWT == "" {
		return nil
	}

	room := max(record.MaxKeys-len(status.DeletedAccounts), 0)
	due = due[:min(len(due), room)]
	status.DeletedAccounts = slices.Concat(status.DeletedAccounts, due)
	if len(b.review.Orphaned) > 0 {
		b.session.Events.Warning(operator, nil, "AccountDisabled", "Delete", fmt.Sprintf(
			"Disabling %d accounts whose NatsAccounts no longer exist: %s. Their streams stay on the servers.",
			len(b.review.Orphaned), msgfmt.Names(b.review.Orphaned)))
	}
	return nil
}
