package refs

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// An Account is a view of a NatsAccount or a NatsSystemAccount. A system account has no limits, exports, imports or
// expiry in Spec, and its JWT is stored in the NatsOperator.
type Account struct {
	Object   client.Object
	IsSystem bool
	Spec     v1beta1.NatsAccountSpec
	// Status points into Object.
	Status *v1beta1.AccountStatus
	// JWT is empty if the account is not signed. A system account gets it from In.
	JWT string
	// PrivateExports is the status field of a NatsAccount.
	PrivateExports []v1beta1.PrivateExportStatus
}

// View returns the view of an account.
func View(object client.Object) Account {
	if o, isSystem := object.(*v1beta1.NatsSystemAccount); isSystem {
		spec := v1beta1.NatsAccountSpec{AccountSpec: o.Spec.AccountSpec}
		return Account{Object: o, IsSystem: true, Spec: spec, Status: &o.Status.AccountStatus}
	}
	o, _ := object.(*v1beta1.NatsAccount)
	return Account{
		Object: o, Spec: o.Spec, Status: &o.Status.AccountStatus, JWT: o.Status.JWT, PrivateExports: o.Status.PrivateExports,
	}
}

// EmptyAccount returns a new object of an account kind.
func EmptyAccount(kind string) client.Object {
	if kind == v1beta1.KindNatsSystemAccount {
		return &v1beta1.NatsSystemAccount{}
	}
	return &v1beta1.NatsAccount{}
}

// NamedAccount returns an account that has only its kind, namespace and name.
func NamedAccount(id ID) client.Object {
	object := EmptyAccount(id.Kind)
	object.SetNamespace(id.Namespace)
	object.SetName(id.Name)
	return object
}

// ListAccounts returns the matching NatsAccounts. They share memory with the cache.
func ListAccounts(ctx context.Context, cache client.Reader, match client.MatchingFields) (views []Account, err error) {
	var list v1beta1.NatsAccountList
	err = cache.List(ctx, &list, match, client.UnsafeDisableDeepCopy)
	for i := range list.Items {
		views = append(views, View(&list.Items[i]))
	}
	return views, err
}

// In returns the view with the JWT that a NatsOperator stores for it, if it is that operator's system account.
func (a Account) In(operator *v1beta1.NatsOperator) Account {
	if SystemAccountOf(operator) == a.ID() {
		a.JWT = operator.Status.SystemAccount.JWT
	}
	return a
}

// ID returns the account's ID.
func (a Account) ID() ID { return Of(a.Object) }

// Operator returns the ID of the account's NatsOperator.
func (a Account) Operator() ID { return Target(a.Object, v1beta1.KindNatsOperator, a.Spec.OperatorRef) }

// Condition returns the condition of the given type, or the zero value.
func (a Account) Condition(conditionType string) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(a.Status.Conditions, conditionType), metav1.Condition{})
}

// Is reports whether the condition of the given type is True.
func (a Account) Is(conditionType string) bool {
	return meta.IsStatusConditionTrue(a.Status.Conditions, conditionType)
}

// LacksSystemConnection reports whether the account's JWTs are not sent to any server.
func (a Account) LacksSystemConnection() bool {
	return a.Condition(v1beta1.ConditionDistributed).Reason == v1beta1.ReasonNoSystemConnection
}

// WasPushed reports whether a server has confirmed a JWT of the account, which need not be the current one.
func (a Account) WasPushed() bool { return a.Status.Distribution != nil }

// IsDisplaced reports whether a copy of the account, or another installation, has it on the servers.
func (a Account) IsDisplaced() bool {
	holder := a.Status.Ownership
	if holder.DisplacedBy == "" || holder.UID != string(a.Object.GetUID()) {
		return false
	}
	inOtherCluster := holder.Cluster != ""
	return inOtherCluster || !owner.Reclaim(a.Object, holder.DisplacedBy).Given()
}

// IsInEffect reports whether the status describes JWT, and the controller has no server left to send it to.
func (a Account) IsInEffect() bool {
	return a.Status.JWTHash == digest.Of(a.JWT) && (a.Is(v1beta1.ConditionDistributed) || a.LacksSystemConnection())
}

// MonitoringExports returns spec.monitoringExports of a system account, and nil for any other.
func (a Account) MonitoringExports() *bool {
	if o, isSystem := a.Object.(*v1beta1.NatsSystemAccount); isSystem {
		return o.Spec.MonitoringExports
	}
	return nil
}

// ExportsStepdown reports whether the account has the jetstream-stepdown preset.
func (a Account) ExportsStepdown() bool {
	return slices.ContainsFunc(a.Spec.Exports, func(export v1beta1.Export) bool {
		return export.Preset == v1beta1.ExportPresetJetStreamStepdown
	})
}

// AllowsRoleOf reports whether the account's role bindings admit the user.
func (a Account) AllowsRoleOf(user *v1beta1.NatsUser) bool {
	return !slices.ContainsFunc(a.Spec.RoleBindings, func(binding v1beta1.RoleBinding) bool {
		return binding.Namespace == user.Namespace && !slices.Contains(binding.Roles, user.Spec.Role)
	})
}
