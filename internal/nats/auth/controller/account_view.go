package controller

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
)

// An accountView is a read-only view of a NatsAccount or a NatsSystemAccount. A system account has no limits, exports,
// imports or expiry, and its JWT is stored in the NatsOperator.
type accountView struct {
	object   client.Object
	isSystem bool
	spec     v1beta1.NatsAccountSpec
	status   v1beta1.NatsAccountStatus
}

func viewAccount(object client.Object) accountView {
	view := accountView{object: object}
	switch o := object.(type) {
	case *v1beta1.NatsAccount:
		view.spec, view.status = o.Spec, o.Status
	case *v1beta1.NatsSystemAccount:
		view.isSystem, view.spec.AccountSpec, view.status.AccountStatus = true, o.Spec.AccountSpec, o.Status.AccountStatus
	}
	return view
}

func emptyAccount(kind string) client.Object {
	if kind == v1beta1.KindNatsSystemAccount {
		return &v1beta1.NatsSystemAccount{}
	}
	return &v1beta1.NatsAccount{}
}

// listAccounts returns the matching NatsAccounts. They share memory with the cache.
func (r *reconciler) listAccounts(ctx context.Context, match client.MatchingFields) ([]accountView, error) {
	var list v1beta1.NatsAccountList
	if err := r.client.List(ctx, &list, match, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("listing NatsAccounts: %w", err)
	}
	views := make([]accountView, len(list.Items))
	for i := range list.Items {
		views[i] = viewAccount(&list.Items[i])
	}
	return views, nil
}

func (v accountView) operatorID() objectID {
	return target(v.object, v1beta1.KindNatsOperator, v.spec.OperatorRef)
}

func (v accountView) owner() keys.Owner { return keys.OwnerOf(v.object) }

// token returns the account's JWT, or "". operator is used only for a system account.
func (v accountView) token(operator *v1beta1.NatsOperator) string {
	if v.isSystem && systemAccountOf(operator) == idOf(v.object) {
		return operator.Status.SystemAccount.JWT
	}
	return v.status.JWT
}

func (v accountView) isDistributed() bool {
	return meta.IsStatusConditionTrue(v.status.Conditions, v1beta1.ConditionDistributed)
}

func (v accountView) lacksSystemConnection() bool {
	return findCondition(v.status.Conditions, v1beta1.ConditionDistributed).Reason == v1beta1.ReasonNoSystemConnection
}

// isInEffect reports whether the status describes token, and the controller has no server left to send it to.
func (v accountView) isInEffect(token string) bool {
	return v.status.JWTHash == hashJWT(token) && (v.isDistributed() || v.lacksSystemConnection())
}

func (v accountView) exportsStepdown() bool {
	return slices.ContainsFunc(v.spec.Exports, func(export v1beta1.Export) bool {
		return export.Preset == v1beta1.ExportPresetJetStreamStepdown
	})
}

func hashJWT(token string) string { return digest.Of(token) }
