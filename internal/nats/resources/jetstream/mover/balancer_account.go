package mover

import (
	"cmp"
	"context"
	"errors"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/inventory"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

const defaultPool = "(default)"

// pools are the parsed pools of a NatsBalancer.
type pools struct {
	namespace string
	names     []string
	selectors []labels.Selector
}

// parsePools returns the pools of b, which may be nil.
func parsePools(b *v1beta1.NatsBalancer) (pools, error) {
	if b == nil {
		return pools{}, nil
	}

	p := pools{namespace: b.Namespace}
	for _, pool := range b.Spec.Pools {
		selector, err := metav1.LabelSelectorAsSelector(pool.Selector)
		if err != nil {
			return pools{}, resource.Stalled(v1beta1.ReasonInvalidSpec, "The selector of pool %s is invalid: %v.", pool.Name,
				err).With(wait.EditSpec("Correct the spec"))
		}
		p.names = append(p.names, pool.Name)
		p.selectors = append(p.selectors, selector)
	}
	return p, nil
}

// matching returns the pools that select a resource, or else the default pool.
func (p pools) matching(owner placement.Owner) (names []string) {
	for i, selector := range p.selectors {
		if owner.Namespace == p.namespace && selector.Matches(owner.Labels) {
			names = append(names, p.names[i])
		}
	}
	if len(names) == 0 {
		return []string{defaultPool}
	}
	return names
}

// accountScope is the scope of a NatsBalancer.
type accountScope struct {
	*pass
	self  *v1beta1.NatsBalancer
	pools pools
}

func (a *accountScope) observe(ctx context.Context, movers neighbors) (snapshot *inventory.Snapshot, err error) {
	a.pools, err = parsePools(a.self)
	if err != nil {
		return nil, err
	}

	account, err := a.account(ctx)
	if err != nil {
		return nil, err
	}

	cluster := a.conn.ConnectedClusterName()
	snapshot, err = inventory.Account(ctx, a.send, cluster, account)
	if err != nil {
		return nil, err
	}

	a.self.Status.Account = snapshot.Account
	first := movers.accountBalancer(cluster, snapshot.Account, a.key.Namespace)
	if first != nil && compareAge(first, a.self) < 0 {
		return nil, a.duplicateOf(first)
	}
	return snapshot, nil
}

// account identifies the account of the connection. A user who is confined to the JetStream API may not ask the server.
// The account then comes from the user's JWT, and without one the NatsConnection stands for it.
func (a *accountScope) account(ctx context.Context) (string, error) {
	if a.confined != a.conn {
		account, err := inventory.AccountOfUser(ctx, a.send)
		if !errors.Is(err, nats.ErrPermissionViolation) {
			return account, err
		}
		a.confined = a.conn
	}
	return cmp.Or(accountInJWT(a.conn.Opts), "(NatsConnection "+a.self.Spec.ConnectionRef.Name+")"), nil
}

// accountInJWT returns the account that has issued the user's JWT, or "".
func accountInJWT(options nats.Options) string {
	if options.UserJWT == nil {
		return ""
	}
	token, _ := options.UserJWT() // decoding fails without one
	user, err := jwt.DecodeUserClaims(token)
	if err != nil {
		return ""
	}
	if user.Pub.Deny.Contains(">") { // the sentinel of an auth callout, which places the client in another account
		return ""
	}
	return cmp.Or(user.IssuerAccount, user.Issuer)
}

func (a *accountScope) assess(_ context.Context, snapshot *inventory.Snapshot, movers neighbors) (yieldTo string) {
	a.SetConditions(a.assignPools(snapshot))
	system := movers.systemBalancer(a.conn.ConnectedServerId())
	if system == nil || !isActive(system.Status.MoverStatus) || ptr.Deref(system.Spec.DryRun, false) {
		return ""
	}
	if len(system.Status.Pending) > 0 {
		yieldTo = client.ObjectKeyFromObject(system).String()
	}

	// If the goals of the two balancers conflict, this one stops repeating its moves.
	leaders, replicas := enabledMoves(system.Spec)
	leaders = leaders && system.Status.Capabilities.Leader != v1beta1.LeaderNone
	for _, g := range snapshot.Groups {
		g.FixedLeader = g.FixedLeader || (leaders && !a.leaderMoves[g.ID].IsZero())
		g.FixedReplicas = g.FixedReplicas || (replicas && g.Tried)
	}
	return yieldTo
}

// assignPools sets the pool of each group and status.pools, and returns the Overlapping condition.
func (a *accountScope) assignPools(snapshot *inventory.Snapshot) metav1.Condition {
	var overlapping []string
	streams := map[string]int32{}
	for _, g := range snapshot.Groups {
		names := a.pools.matching(g.Owner)
		g.Pool = names[0]
		if g.IsConsumer() {
			continue
		}
		streams[g.Pool]++
		if len(names) > 1 {
			overlapping = append(overlapping, g.Stream)
		}
	}

	members := placement.ByPool(snapshot.Groups)
	a.self.Status.Pools = nil
	for _, name := range append(a.pools.names, defaultPool) {
		leaders, _ := placement.Count(members[name])
		pool := v1beta1.PoolStatus{Name: name, Streams: new(streams[name]), LeaderSkew: new(leaders.Skew(snapshot.Servers))}
		a.self.Status.Pools = append(a.self.Status.Pools, pool)
		a.setGauge(a.series.skew, *pool.LeaderSkew, name)
	}

	if len(overlapping) > 0 {
		return condition(v1beta1.ConditionOverlapping, true, v1beta1.ReasonStreamsInSeveralPools,
			"Several pools select "+msgfmt.Names(overlapping)+". Each stream belongs to the first pool that matches.")
	}
	return condition(v1beta1.ConditionOverlapping, false, v1beta1.ReasonPoolsDisjoint, "Each stream matches one pool.")
}
