package usage

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

// A NATSGrant compares what a namespace takes from a NatsOperator or an account with the lowest limits of its grants.
type NATSGrant struct {
	Namespace string `json:"namespace"`
	// Kind and Target identify the NatsOperator or the account. Target has the form NAMESPACE/NAME.
	Kind   string `json:"kind"`
	Target string `json:"target"`
	// Accounts is set for a NatsOperator, and includes disabled accounts. Users is set for an account.
	Accounts *Amount `json:"accounts,omitempty"`
	Users    *Amount `json:"users,omitempty"`
	// The remaining limits apply to each account.
	MaxAccountDisk        *int64 `json:"maxAccountDisk,omitempty"`
	MaxAccountMemory      *int64 `json:"maxAccountMemory,omitempty"`
	MaxAccountConnections *int64 `json:"maxAccountConnections,omitempty"`
}

// A tenancy is a namespace's reference to a NatsOperator or an account.
type tenancy struct {
	namespace, kind string
	target          client.ObjectKey
}

func (r reader) readNATSGrants(ctx context.Context) {
	for t, used := range r.countTenancies(ctx) {
		if t.namespace == t.target.Namespace || !r.selects(t.namespace, t.target.Namespace) {
			continue
		}

		row := NATSGrant{Namespace: t.namespace, Kind: t.kind, Target: t.target.String()}
		from := grants.Referrer{Group: natsauth.GroupVersion.Group, Kind: natsauth.KindNatsUser, Namespace: t.namespace}
		if t.kind == natsauth.KindNatsOperator {
			from.Kind = natsauth.KindNatsAccount
			row.Accounts = &Amount{Used: used}
		} else {
			row.Users = &Amount{Used: used}
		}

		to := grants.Referent{Group: from.Group, Kind: t.kind, Namespace: t.target.Namespace, Name: t.target.Name}
		limits, err := grants.Limits(ctx, r, from, to)
		if err != nil {
			continue // the catalog keeps the error, and a row would look unlimited
		}
		for _, limit := range limits {
			row.apply(limit)
		}
		r.report.NATSGrants = append(r.report.NATSGrants, row)
	}

	slices.SortFunc(r.report.NATSGrants, func(a, b NATSGrant) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Target, b.Target))
	})
}

// countTenancies counts the accounts of each NatsOperator and the users of each account, by namespace.
func (r reader) countTenancies(ctx context.Context) map[tenancy]int64 {
	used := map[tenancy]int64{}
	for _, account := range catalog.All[natsauth.NatsAccount](ctx, r.Catalog) {
		if account.Status.PublicKey != "" {
			operator := account.Spec.OperatorRef.KeyFrom(account.Namespace)
			used[tenancy{namespace: account.Namespace, kind: natsauth.KindNatsOperator, target: operator}]++
		}
	}

	for _, operator := range catalog.All[natsauth.NatsOperator](ctx, r.Catalog) {
		for _, deleted := range operator.Status.DeletedAccounts {
			if deleted.State == natsauth.DeletedAccountDisabled && deleted.Namespace != "" {
				target := client.ObjectKeyFromObject(operator)
				used[tenancy{namespace: deleted.Namespace, kind: natsauth.KindNatsOperator, target: target}]++
			}
		}
	}

	for _, user := range catalog.All[natsauth.NatsUser](ctx, r.Catalog) {
		if user.Status.PublicKey != "" {
			ref := user.Spec.AccountRef
			account := ref.KeyFrom(user.Namespace)
			used[tenancy{namespace: user.Namespace, kind: string(ref.Kind), target: account}]++
		}
	}
	return used
}

func (g *NATSGrant) apply(limits natsv1beta1.ReferenceGrantLimits) {
	if g.Users != nil {
		g.Users.Limit = lower(g.Users.Limit, limits.MaxUsers)
		return
	}

	g.Accounts.Limit = lower(g.Accounts.Limit, limits.MaxAccounts)
	g.MaxAccountDisk = lower(g.MaxAccountDisk, bytesOf(limits.AccountDiskStorage))
	g.MaxAccountMemory = lower(g.MaxAccountMemory, bytesOf(limits.AccountMemoryStorage))
	if limits.AccountConnections != nil {
		g.MaxAccountConnections = lower(g.MaxAccountConnections, new(int64(*limits.AccountConnections)))
	}
}

func bytesOf(size *resource.Quantity) *int64 {
	if size == nil {
		return nil
	}
	return new(size.Value())
}
