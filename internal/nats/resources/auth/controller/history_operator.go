package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// maxLookups is the number of accounts that one reconcile compares with the servers.
const maxLookups = 64

// operatorKeys reads or generates the keys of a NatsOperator. It generates none before the system account has its key,
// because that account may show that the seeds were lost. unresolved is the reason why it has none.
func (h *history) operatorKeys(
	ctx context.Context, owner keys.Owner, system refs.Account, unresolved error,
) (keys.Set, error) {
	set, _, err := h.ensureKeys(ctx, owner, func(ctx context.Context, _ string) ([]string, error) {
		if unresolved != nil {
			return nil, unresolved
		}

		child, err := h.store.records.Cached(ctx, system.Object)
		if child.Operator == "" {
			return nil, err
		}
		return []string{child.Operator}, err
	})
	return set, err
}

// restoreRemovals moves the removals of a restored status into the record, where they wait to be compared with the
// servers. It reports whether the NatsOperator may remove accounts: a copy of a displaced one may still use them.
func (h *history) restoreRemovals(ctx context.Context, operator *v1beta1.NatsOperator) (active bool, err error) {
	status := &operator.Status
	if h.isReturning && !h.isNew {
		h.next.Keys = record.Restore(h.next.Keys, status.DeletedAccounts)
		status.DeletedAccounts = nil
		return false, nil
	}

	if h.isReturning {
		h.next.Keys = record.Restore(h.next.Keys, nil)
	}

	var system v1beta1.NatsSystemAccount
	if err := h.session.Client.Get(ctx, refs.SystemAccountOf(operator).ObjectKey, &system); err != nil {
		err = client.IgnoreNotFound(err)
		return err == nil, err
	}
	return !refs.View(&system).IsDisplaced(), nil
}

// saveOperator writes the record of a NatsOperator. If it is active, it also adds the restored removals and the
// accounts whose objects did not return to status.deletedAccounts.
func (h *history) saveOperator(ctx context.Context, operator *v1beta1.NatsOperator, active bool) error {
	status := &operator.Status
	lookups := 0
	accounts, err := refs.ListAccounts(ctx, h.session.Client, refs.To(refs.Of(operator)))
	if err != nil {
		return err
	}

	var due []v1beta1.DeletedAccount
	h.review, due = record.ReviewAccounts(h.next.Keys, record.Accounts{
		Items:    accounts,
		Removals: status.DeletedAccounts,
		IsDenied: func(view refs.Account) bool {
			return refs.IsDenied(refs.Authorize(ctx, h.session.Client, view.Object, refs.Of(operator)))
		},
		Lookup: func(key string) (*jwt.AccountClaims, bool) {
			lookups++
			if lookups > maxLookups || !active {
				return nil, false
			}
			return h.store.lookup(ctx, refs.Of(operator), key)
		},
	}, h.grace())
	id := refs.SystemAccountOf(operator)
	if status.SystemAccount.JWT != "" && status.SystemAccount.Name == id.Name {
		h.next.System = status.SystemAccount.PublicKey
		h.next.SystemOwner = record.AccountOwner(refs.NamedAccount(id))
	}

	h.next.Keys = h.review.Keys
	if h.next.Gap.Reason == "" {
		h.next.Gap = record.Gap{} // nothing shows whether supplied keys were used before
	}
	if err := h.save(ctx, status.PublicKey, status.SigningKeys, "accounts"); err != nil {
		return err
	}

	if !active || status.JWT == "" {
		return nil
	}

	room := max(record.MaxKeys-len(status.DeletedAccounts), 0)
	due = due[:min(len(due), room)]
	status.DeletedAccounts = slices.Concat(status.DeletedAccounts, due)
	if len(due) > 0 {
		h.session.RequeueAfter(0) // to send them
	}
	if len(h.review.Orphaned) > 0 {
		h.session.Events.Warning(operator, nil, "AccountDisabled", "Delete", fmt.Sprintf(
			"Disabling %d accounts whose NatsAccounts no longer exist: %s. Their streams stay on the servers.",
			len(h.review.Orphaned), msgfmt.Names(h.review.Orphaned)))
	}
	return nil
}
