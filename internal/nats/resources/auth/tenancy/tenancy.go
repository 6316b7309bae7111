// Package tenancy bounds what a namespace takes from the NatsOperator or the account of another: the limits of its
// grants, and its share of the account's revocation list.
package tenancy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/nats-io/jwt/v2"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

// Of returns the namespace whose share a user counts against, or "" for a user of the account's owner. The temporary
// user of a backup always counts, even in the account's namespace, because a tenant can start backups.
func Of(user *v1beta1.NatsUser) string {
	if user.Spec.AccountRef.NamespaceFrom(user.Namespace) == user.Namespace &&
		!metav1.HasLabel(user.ObjectMeta, backupv1alpha1.LabelOperation) {
		return ""
	}
	return user.Namespace
}

// Limits returns the limits of the grants that let an account or a user reference its parent.
func Limits(
	ctx context.Context, reader client.Reader, from client.Object, to refs.ID,
) ([]natsv1beta1.ReferenceGrantLimits, error) {
	group := v1beta1.GroupVersion.Group
	return grants.Limits(ctx, reader,
		grants.Referrer{Group: group, Kind: refs.Of(from).Kind, Namespace: from.GetNamespace()},
		grants.Referent{Group: group, Kind: to.Kind, Namespace: to.Namespace, Name: to.Name})
}

func overLimit(cause, advice string) error {
	return resource.Stalled(v1beta1.ReasonGrantLimitExceeded, "%s", cause).
		With(wait.Do(advice), wait.Do("Otherwise, ask for other spec.limits in the NatsReferenceGrant"))
}

// tieWindow covers the second in which an object was created, and the delay of the cache. Until it ends, another object
// can appear that precedes this one.
const tieWindow = 2 * time.Second

// checkCount returns a problem if used has reached the limit. It postpones an object that is within its tieWindow.
func checkCount(object client.Object, used int64, limit *int64, what string) error {
	if limit != nil && time.Since(object.GetCreationTimestamp().Time).Abs() < tieWindow {
		return resource.Skip(tieWindow, "objects of the same second must be counted together")
	}
	if limit == nil || used < *limit {
		return nil
	}
	return overLimit(fmt.Sprintf("This namespace has reached its limit of %d %s.", *limit, what), "Use an existing one")
}

// precedes reports whether other, which has the given key, takes a place before object. Older objects count without a
// key, because they may be getting one at this moment.
func precedes(other client.Object, key string, object client.Object) bool {
	if other.GetNamespace() != object.GetNamespace() || other.GetName() == object.GetName() {
		return false
	}
	order := cmp.Or(
		other.GetCreationTimestamp().Compare(object.GetCreationTimestamp().Time),
		cmp.Compare(other.GetName(), object.GetName()),
	)
	return key != "" || order < 0
}

// AdmitAccount returns a problem if a new account with the given key would exceed a grant's maxAccounts.
func AdmitAccount(
	ctx context.Context, reader client.Reader, account refs.Account, key string, siblings []refs.Account,
	removals []v1beta1.DeletedAccount,
) error {
	used := map[string]bool{}

	for _, other := range siblings {
		if precedes(other.Object, other.Status.PublicKey, account.Object) {
			used[cmp.Or(other.Status.PublicKey, other.Object.GetName())] = true
		}
	}

	for _, removal := range removals {
		if removal.Namespace == account.Object.GetNamespace() && removal.State == v1beta1.DeletedAccountDisabled {
			used[removal.PublicKey] = true
		}
	}

	delete(used, key)
	limits, err := Limits(ctx, reader, account.Object, account.Operator())
	for _, limit := range limits {
		err = cmp.Or(err,
			checkCount(account.Object, int64(len(used)), limit.MaxAccounts, "accounts, which includes disabled ones"))
	}
	return err
}

// Cap lowers the limits in an account's claims to those of the grants. It returns a problem if that changes a limit
// that was set.
func Cap(account *jwt.AccountClaims, limits []natsv1beta1.ReferenceGrantLimits) (problem error) {
	asked := account.Limits
	own := &account.Limits
	lower := func(value *int64, wanted, limit int64) {
		if *value < 0 || *value > limit {
			*value = limit
		}
		if wanted > limit {
			problem = overLimit("The account is signed, but with the grant's lower limits.", "Lower or remove spec.limits")
		}
	}

	storage := func(value *int64, wanted int64, limit *apiresource.Quantity) {
		if limit != nil && limit.CmpInt64(math.MaxInt64) < 0 {
			tiers := int64(max(len(own.JetStreamTieredLimits), 1))
			perTier := max(limit.Value()/tiers, 1) // zero would disable JetStream, which discards streams
			lower(value, wanted, perTier)
		}
	}

	own.JetStreamTieredLimits = maps.Clone(own.JetStreamTieredLimits)
	for _, limit := range limits {
		if limit.AccountConnections != nil {
			lower(&own.Conn, asked.Conn, int64(*limit.AccountConnections))
		}

		storage(&own.MemoryStorage, asked.MemoryStorage, limit.AccountMemoryStorage)
		storage(&own.DiskStorage, asked.DiskStorage, limit.AccountDiskStorage)
		for name, tier := range own.JetStreamTieredLimits {
			storage(&tier.MemoryStorage, asked.JetStreamTieredLimits[name].MemoryStorage, limit.AccountMemoryStorage)
			storage(&tier.DiskStorage, asked.JetStreamTieredLimits[name].DiskStorage, limit.AccountDiskStorage)
			own.JetStreamTieredLimits[name] = tier
		}
	}
	return problem
}

// tenantsPercent is the part of an account's revocation list that its tenants share.
const tenantsPercent = 75

// Usage describes an account's revocation list, and the keys that may yet enter it.
type Usage struct {
	Users       []v1beta1.NatsUser
	Revocations []v1beta1.Revocation
	// Recorded is the number of keys in the account's record, and Capacity the number of revocations that fit.
	Recorded, Capacity int
}

// AdmitUser returns a problem unless a tenant's user may get a new key.
//
// A revocation is never refused, so each key reserves one when it is issued. Tenants share three quarters of the list,
// and each may use no more than it leaves to the others.
func (u Usage) AdmitUser(user *v1beta1.NatsUser, limits []natsv1beta1.ReferenceGrantLimits) (err error) {
	own := 0              // entries that this namespace uses or has reserved
	reserved := 0         // entries that all tenants have reserved
	orphans := u.Recorded // recorded keys that no user has
	before := int64(0)    // users of this namespace that precede this one

	for i := range u.Users {
		other := &u.Users[i]
		live := 0
		if other.Status.PublicKey != "" {
			live = 1
		}

		orphans -= live
		if Of(other) != "" {
			reserved += live + len(other.Status.ReplacedKeys)
		}
		if Of(other) == user.Namespace {
			own += live + len(other.Status.ReplacedKeys)
		}
		if precedes(other, other.Status.PublicKey, user) {
			before++
		}
	}

	for _, entry := range u.Revocations {
		if entry.Tenant == user.Namespace {
			own++
		}
	}

	for _, limit := range limits {
		err = cmp.Or(err, checkCount(user, before, limit.MaxUsers, "users in the account"))
	}

	if err != nil {
		return err
	}

	free := u.Capacity*tenantsPercent/100 - len(u.Revocations) - reserved - max(orphans, 0)
	if own < free {
		return nil
	}

	return resource.Waiting(v1beta1.ReasonRevocationShareUsed,
		"The current and revoked users of this namespace have used up its share of the account's revocation list.").
		With(wait.Do("Ask the account's owner to rotate its signing key, which clears the list, or for another account"))
}
