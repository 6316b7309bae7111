package mover

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/nats-io/nkeys"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// neighbors are the balancers and evacuations in all watched namespaces, including the one being reconciled.
// They coordinate through their status. The objects belong to the cache, and must not be modified.
type neighbors struct {
	systems     v1beta1.NatsSystemBalancerList
	accounts    v1beta1.NatsBalancerList
	evacuations v1beta1.NatsClusterEvacuationList
}

func (p *pass) listNeighbors(ctx context.Context) (neighbors, error) {
	var n neighbors
	systemsErr := p.Client.List(ctx, &n.systems, client.UnsafeDisableDeepCopy)
	accountsErr := p.Client.List(ctx, &n.accounts, client.UnsafeDisableDeepCopy)
	evacuationsErr := p.Client.List(ctx, &n.evacuations, client.UnsafeDisableDeepCopy)

	slices.SortFunc(n.systems.Items, func(a, b v1beta1.NatsSystemBalancer) int { return compareAge(&a, &b) })
	slices.SortFunc(n.accounts.Items, func(a, b v1beta1.NatsBalancer) int { return compareAge(&a, &b) })
	return n, errors.Join(systemsErr, accountsErr, evacuationsErr)
}

// compareAge orders objects from the oldest to the newest.
func compareAge(a, b client.Object) int {
	return cmp.Or(a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time),
		cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
}

// isActive reports whether a balancer's last pass reached its NATS cluster and was allowed to run.
func isActive(s v1beta1.MoverStatus) bool {
	return readyReason(s) == v1beta1.ReasonBalancing || readyReason(s) == v1beta1.ReasonMoveRefused
}

// systemBalancer returns the oldest NatsSystemBalancer that has observed the server process, or nil.
func (n neighbors) systemBalancer(serverID string) *v1beta1.NatsSystemBalancer {
	return lists.Find(n.systems.Items, func(b v1beta1.NatsSystemBalancer) bool {
		return slices.ContainsFunc(b.Status.Servers, func(s v1beta1.ServerLoad) bool { return s.ID == serverID })
	})
}

// accountBalancer returns the oldest active NatsBalancer of an account in a NATS cluster, or nil. Unlike public keys,
// account names recur in unrelated NATS clusters, so they match only within namespace.
func (n neighbors) accountBalancer(cluster, account, namespace string) *v1beta1.NatsBalancer {
	return lists.Find(n.accounts.Items, func(b v1beta1.NatsBalancer) bool {
		sameAccount := b.Status.Account == account && (b.Namespace == namespace || nkeys.IsValidPublicAccountKey(account))
		return sameAccount && b.Status.Cluster == cluster && isActive(b.Status.MoverStatus)
	})
}

// isEvacuating reports whether the server process belongs to the source of an active evacuation.
func (n neighbors) isEvacuating(serverID string) bool {
	return slices.ContainsFunc(n.evacuations.Items, func(e v1beta1.NatsClusterEvacuation) bool {
		mayMove := !ptr.Deref(e.Spec.DryRun, false) && readyReason(e.Status.MoverStatus) != v1beta1.ReasonTargetTagsInSource
		return mayMove && ptr.Deref(e.Status.Remaining, 0) > 0 && slices.Contains(e.Status.SourceServerIDs, serverID)
	})
}

func (p *pass) duplicateOf(older client.Object) error {
	return resource.Stalled(v1beta1.ReasonDuplicateBalancer, "%s %s already balances these streams.", p.kind.Name,
		client.ObjectKeyFromObject(older)).With(wait.Do("Delete one of the two"))
}
