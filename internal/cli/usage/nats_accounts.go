package usage

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/jwt/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// An Account is a NATS account with JetStream, in one cluster.
type Account struct {
	Name string `json:"name"`
	// ID is the public key of a JWT account, or the name of a static one.
	ID string `json:"id"`
	// Namespace is that of the NatsAccount. Static accounts have none.
	Namespace string `json:"namespace,omitempty"`
	// Cluster is empty if no cluster is known to serve the account. Only the limits are known then.
	Cluster string `json:"cluster,omitempty"`
	// Removed is true if the account was deleted or removed from the spec, and the servers keep it for its streams.
	Removed bool `json:"removed,omitempty"`
	AccountUse
	// With Source.FromStatus, the use is only that of the visible resources.
	Source

	// home is the namespace of its NatsCluster or NatsOperator.
	home string
}

// AccountUse compares an account with its limits. Disk and Memory count every replica, as the limits do.
type AccountUse struct {
	Streams Amount `json:"streams"`
	Disk    Amount `json:"disk"`
	Memory  Amount `json:"memory"`
}

// limitOf converts a limit of NATS, which is negative if there is none.
func limitOf(value int64) *int64 {
	if value < 0 {
		return nil
	}
	return &value
}

// setLimits adds up the limits by tier, whose name is "" without tiers. A tier's limit of storage applies to each
// replica.
func (u *AccountUse) setLimits(tiers map[string]jsapi.Limits) {
	sum := func(limit func(tier jsapi.Limits, replicas int64) int64) *int64 {
		var total int64
		for name, tier := range tiers {
			replicas, _ := strconv.ParseInt(strings.TrimPrefix(name, "R"), 10, 64)
			value := limit(tier, max(replicas, 1))
			if value < 0 {
				return nil
			}
			total += value
		}
		return limitOf(total)
	}
	u.Disk.Limit = sum(func(tier jsapi.Limits, replicas int64) int64 { return tier.MaxStorage * replicas })
	u.Memory.Limit = sum(func(tier jsapi.Limits, replicas int64) int64 { return tier.MaxMemory * replicas })
	u.Streams.Limit = sum(func(tier jsapi.Limits, _ int64) int64 {
		if tier == (jsapi.Limits{}) { // servers also report a tier that the account lacks, if a consumer falls into it
			return 0
		}
		return cmp.Or(tier.MaxStreams, -1)
	})
}

// signedLimits returns the limits in an account's JWT by tier. They are empty if it has no JetStream.
func signedLimits(account *natsauth.NatsAccount) map[string]jsapi.Limits {
	signed, err := jwt.DecodeAccountClaims(account.Status.JWT)
	if err != nil || !signed.Limits.IsJSEnabled() {
		return nil
	}

	tiers := signed.Limits.JetStreamTieredLimits
	if len(tiers) == 0 {
		tiers = jwt.JetStreamTieredLimits{"": signed.Limits.JetStreamLimits}
	}
	limits := map[string]jsapi.Limits{}
	for name, tier := range tiers {
		limits[name] = jsapi.Limits{MaxStorage: tier.DiskStorage, MaxMemory: tier.MemoryStorage, MaxStreams: tier.Streams}
	}
	return limits
}

// describeAccounts returns an Account for each of n.stored, followed by the NatsAccounts that no server has reported.
// Servers load a JWT account only when it is used. complete has the clusters whose servers have all answered.
func (n *natsReader) describeAccounts(ctx context.Context, complete []*natscluster.NatsCluster) []Account {
	resources := catalog.All[natsauth.NatsAccount](ctx, n.Catalog)
	byKey := map[string]*natsauth.NatsAccount{}
	for _, resource := range resources {
		byKey[resource.Status.PublicKey] = resource
	}

	var accounts []Account
	reported := map[string]bool{}
	for _, stored := range n.stored {
		account := Account{Name: stored.name, ID: stored.id, Cluster: stored.cluster, AccountUse: stored.use}
		account.Streams.Used = int64(len(stored.streams))
		if resource := byKey[stored.id]; resource != nil {
			account.describe(resource)
		} else {
			n.describeWithoutResource(ctx, &account)
		}
		reported[stored.id] = true
		accounts = append(accounts, account)
	}

	for _, resource := range resources {
		if reported[resource.Status.PublicKey] || len(signedLimits(resource)) == 0 {
			continue
		}
		operator := resource.Spec.OperatorRef.KeyFrom(resource.Namespace)
		account := Account{ID: resource.Status.PublicKey, home: operator.Namespace}
		account.describe(resource)
		trusts := func(cluster *natscluster.NatsCluster) bool { return n.OperatorOf(ctx, cluster) == operator }
		if i := slices.IndexFunc(complete, trusts); i >= 0 {
			account.Cluster = client.ObjectKeyFromObject(complete[i]).String()
		}
		accounts = append(accounts, account)
	}
	return accounts
}

func (a *Account) describe(resource *natsauth.NatsAccount) {
	a.Name = resource.Name
	a.Namespace = resource.Namespace
	if limits := signedLimits(resource); len(limits) > 0 {
		a.setLimits(limits)
	}
}

// describeWithoutResource completes a static account, or one whose NatsAccount was deleted.
func (n *natsReader) describeWithoutResource(ctx context.Context, account *Account) {
	namespace, name, _ := strings.Cut(account.Cluster, "/")
	if name != "" {
		cluster := catalog.Find[natscluster.NatsCluster](ctx, n.Catalog, namespace, name)
		if cluster != nil && cluster.Spec.StaticAuth != nil {
			limits, isDeclared := render.JetStreamAccounts(cluster.Spec)[account.ID]
			account.Removed = !isDeclared
			account.Streams.Limit = limitOf(cmp.Or(int64(limits.MaxStreams), -1))
			return
		}
	}

	for _, operator := range catalog.All[natsauth.NatsOperator](ctx, n.Catalog) {
		isSame := func(deleted natsauth.DeletedAccount) bool { return deleted.PublicKey == account.ID }
		if deleted := lists.Find(operator.Status.DeletedAccounts, isSame); deleted != nil {
			account.Removed = true
			account.Namespace = cmp.Or(deleted.Namespace, operator.Namespace)
		}
	}
}
