// Package evictions works out which servers can stop without making data unavailable. The PodDisruptionBudget and
// the kubectl plugin's check-node use it.
package evictions

import (
	"cmp"
	"context"
	"errors"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Budget is the result of SyncBudget.
type Budget struct {
	// Managed is true if the rendered PodDisruptionBudget must not be applied, and Stale if the step must run again.
	Managed, Stale bool
	// ToleratesLag is true if the budget closes unless a server catches up within pdb.LagTolerance.
	ToleratesLag bool
}

// SyncBudget makes the PodDisruptionBudget follow spec.podDisruptionBudget and the servers' health, even while the rest
// of the spec is suspended or blocked. Package workload creates the budget of a new cluster.
func SyncBudget(
	ctx context.Context, env step.Env, snap observe.Snapshot, debouncer *pdb.Debouncer,
) (Budget, outcome.Outcome) {
	cluster := snap.Cluster
	live := &policyv1.PodDisruptionBudget{}
	if err := env.Client.Get(ctx, client.ObjectKeyFromObject(cluster), live); client.IgnoreNotFound(err) != nil {
		return Budget{}, outcome.Failed(err)
	}

	result := Budget{Managed: !snap.NeverReady()}
	_, known := snap.Servers.Get()
	var err error
	switch {
	case cluster.Spec.PodDisruptionBudget.IsEnabled():
		if known && result.Managed {
			members := debouncer.Observe(budgetMembers(snap), env.Clock.Now())
			result.ToleratesLag = slices.ContainsFunc(members, func(m pdb.Member) bool { return m.State == pdb.Lagging })
			err = applyBudget(ctx, env, snap, live, members)
		}
	case metav1.IsControlledBy(live, cluster) && live.DeletionTimestamp == nil:
		err = env.Delete(ctx, cluster, "PodDisruptionBudget", live)
	}

	switch {
	case apierrors.IsConflict(err): // Kubernetes updates the budget's status whenever a Pod changes
		result.Stale = true
	case err != nil && live.UID == "", len(apply.Foreign(err)) > 0:
		result.Managed = false // package workload tries too and reports the cause, after the revocations
	case err != nil:
		return result, step.Fail(cluster, err)
	}
	return result, outcome.Continue()
}

// applyBudget writes the budget, and emits an event if its limit changes. live is empty if there is none.
func applyBudget(
	ctx context.Context, env step.Env, snap observe.Snapshot, live *policyv1.PodDisruptionBudget,
	members []pdb.Member,
) error {
	cluster := snap.Cluster
	budget := render.DisruptionBudget(cluster)

	reason := "EvictionsAllowed"
	note := "One server at a time can be evicted"
	if cluster.Spec.PodDisruptionBudget.IsFixed() {
		reason = "EvictionsFixed"
		note = "Evictions follow spec.podDisruptionBudget, whatever the health of the servers"
	} else if cluster.Spec.JetStream != nil { // without Raft groups there is no quorum to protect
		if restricted := pdb.Restrict(budget, v1beta1.LabelServer, members); restricted {
			reason = "EvictionsRestricted"
			note = whyRestricted(snap) + ". " + pdb.WayOut("spec.podDisruptionBudget")
		}
	}

	if _, err := env.Applier.Apply(ctx, cluster, budget); err != nil {
		return err
	}

	keepsLimit := live.Spec.MaxUnavailable.String() == budget.Spec.MaxUnavailable.String() &&
		live.Spec.MinAvailable.String() == budget.Spec.MinAvailable.String()
	if !keepsLimit {
		env.Events.Action(cluster, budget, reason, "Apply", note)
	}
	return nil
}

// CheckBudget returns a wait for each way in which an eviction would lose data, and is therefore refused. A budget that
// the user has fixed or disabled waits for nothing.
func CheckBudget(snap observe.Snapshot) []wait.Wait {
	if spec := snap.Cluster.Spec.PodDisruptionBudget; !spec.IsEnabled() || spec.IsFixed() {
		return nil
	}
	return wait.Closed(disruption.CheckStart(snap, snap.Known().Names()...), disruption.CheckEviction(snap))
}

func whyRestricted(snap observe.Snapshot) string {
	if harmful := CheckBudget(snap); len(harmful) > 0 {
		return "Healthy servers cannot be evicted: " + harmful[0].Cause + ". See status.waits"
	}
	if quorum := snap.Quorum().Check(snap.Known().Names()...); quorum.Blocks() {
		return "Healthy servers cannot be evicted: " + quorum.Cause
	}
	return "Healthy servers cannot be evicted until every server is ready and current"
}

// budgetMembers returns the health of every planned or running server.
func budgetMembers(snap observe.Snapshot) []pdb.Member {
	servers := snap.Known()
	names := render.ServerNamesWith(snap.Cluster, servers.Running().Names())

	// One budget cannot both protect the only intact replica and limit the evictions of the other servers.
	frozen := snap.Repairing() ||
		slices.ContainsFunc(names, func(name string) bool { return len(damage.RestartLoss(snap.Cluster, name)) > 0 })
	allAreNeeded := lists.All(names, snap.Settled.NeededForMetaQuorum) // one that is offline closes the budget itself
	protected := lists.FlatMap(CheckBudget(snap), func(w wait.Wait) []string { return w.Members })
	members := make([]pdb.Member, 0, len(names))
	for _, name := range names {
		state := memberState(servers.Get(name), snap.Settled)
		if active := observe.ActiveRemoval(snap.Cluster.Status.Removals); active != nil && active.Name == name {
			state = max(state, pdb.Impaired) // its groups are changing members
		}
		if frozen || allAreNeeded {
			state = max(state, pdb.Impaired)
		}
		members = append(members, pdb.Member{Name: name, State: state, Protected: slices.Contains(protected, name)})
	}
	return members
}

func memberState(server observe.Server, verdict settled.Verdict) pdb.State {
	_, answers := verdict.Servers[server.Name]
	unready := !server.IsServing()
	impaired := slices.Concat(verdict.Down, verdict.WriteFailed, verdict.Unchecked, verdict.OutsideMeta)
	switch {
	case unready && !answers:
		return pdb.Down
	case unready: // an unready server that responds can still be part of a quorum
		return pdb.Impaired
	case !answers || slices.Contains(impaired, server.Name):
		return pdb.Impaired
	}

	state := pdb.Healthy
	for _, group := range verdict.Groups {
		if !slices.Contains(group.Servers, server.Name) {
			continue
		}
		if group.Reason == v1beta1.ReasonMembersOffline {
			return pdb.Impaired
		}
		state = pdb.Lagging
	}
	return state
}

// Groups queries the servers and returns the placement and health of every Raft group.
func Groups(ctx context.Context, nats *observe.Observer) ([]redundancy.Group, error) {
	snap := nats.Snapshot(ctx, nats.Live)
	servers, known := snap.Servers.Get()
	if !known || !snap.Settled.Known {
		return nil, errors.New(cmp.Or(snap.Servers.Why(), snap.Settled.Message))
	}

	view := replicaView{servers: servers.Running(), verdict: snap.Settled, damage: snap.Cluster.Status.DamagedStreams}
	view.all.Servers = view.servers.Names()

	if snap.Cluster.Spec.JetStream == nil {
		service := view.group(view.all)
		service.Name = "the client Service"
		service.Quorum = 1
		return []redundancy.Group{service}, nil
	}

	observed, err := nats.Groups(ctx, servers)
	if err != nil {
		return nil, err
	}

	groups := view.raftGroups(observed.Placement())
	for _, server := range view.servers {
		groups = append(groups, view.losses(snap, server)...)
	}
	return groups, nil
}

// losses returns a group for what the server loses with its Pod, and one for what it loses when it starts again.
func (v replicaView) losses(snap observe.Snapshot, server observe.Server) (groups []redundancy.Group) {
	alone := settled.PlacedGroup{Servers: []string{server.Name}}
	lost := disruption.PodLoss(snap.Cluster, server, snap.Settled, disruption.Ungated).WithoutEmpty()
	if len(lost) > 0 && !slices.Contains(snap.Settled.Silent, server.Name) { // raftGroups reports that as unknown
		volatile := v.group(alone)
		volatile.Loss = lost
		groups = append(groups, volatile)
	}

	if w := disruption.CheckStart(snap, server.Name); w.Blocks() {
		harmed := v.group(alone)
		harmed.Refusal = "Loses data, because " + wait.Describe(w)
		groups = append(groups, harmed)
	}
	return groups
}

// replicaView has what is needed to tell which members of a group are available. all is a group of every server.
type replicaView struct {
	servers observe.Servers
	verdict settled.Verdict
	all     settled.PlacedGroup
	damage  []v1beta1.DamagedStream
}

// raftGroups returns the meta group, every stream and consumer, and an unknown group for each server that may be up
// but did not report its streams.
func (v replicaView) raftGroups(placement settled.Placement) []redundancy.Group {
	standalone := len(v.servers) == 1
	first := v.group(v.all)
	switch {
	case placement.MetaLeader != "":
		meta := placement.Meta
		if len(v.verdict.MetaMembers) > 0 { // the count that the budget and the rollout use
			meta.Servers = v.verdict.MetaMembers
			meta.Offline = v.verdict.MetaOffline
		}
		first = v.group(meta)
		first.Name = "the JetStream meta group"
	case standalone:
		first.Name = "the client Service"
	default:
		first.Unknown = "no meta leader reports the JetStream members"
		first.MayClearSoon = v.hasNoKnownFault()
	}

	groups := []redundancy.Group{first}
	for _, placed := range placement.Groups {
		isUnsettled := slices.ContainsFunc(v.verdict.Groups, func(g settled.Unsettled) bool { return g.Group == placed.Name })
		if placed.MembersUnknown && !isUnsettled {
			continue // it is being created or deleted
		}
		groups = append(groups, v.group(placed))
	}

	for _, server := range v.servers {
		if !standalone && !slices.Contains(placement.Complete, server.Name) &&
			memberState(server.WithoutSidecars(), v.verdict) != pdb.Down {
			silent := v.group(settled.PlacedGroup{Servers: []string{server.Name}})
			silent.Unknown = server.Name + " did not report its streams"
			silent.MayClearSoon = v.hasNoKnownFault()
			groups = append(groups, silent)
		}
	}
	return groups
}

// group returns the members of a placed group, with their Kubernetes nodes and availability.
func (v replicaView) group(placed settled.PlacedGroup) redundancy.Group {
	unavailable := slices.Concat(placed.Offline, v.verdict.Silent, v.verdict.Down, v.verdict.WriteFailed)
	for _, unsettled := range v.verdict.Groups {
		if unsettled.Group == placed.Name {
			unavailable = append(unavailable, unsettled.Servers...)
		}
	}

	var damaged []string
	for _, d := range v.damage {
		if placed.Name != "" && v.verdict.Replicas[d.GroupReference].Title == placed.Name {
			damaged = append(damaged, d.Damaged...)
		}
	}
	unavailable = append(unavailable, damaged...)

	var members []redundancy.Member
	for _, name := range lists.Unique(placed.Servers) {
		server := v.servers.Get(name)
		podUnavailable := server.Pod != nil && server.WithoutSidecars().WhyUnavailable() != ""
		members = append(members, redundancy.Member{
			Name:        name,
			ID:          name,
			Node:        pods.NodeName(server.Pod),
			Unavailable: podUnavailable || slices.Contains(unavailable, name),
		})
	}

	group := redundancy.Majority(placed.Name, members)
	unchecked := lists.Filter(v.verdict.Unchecked, placed.Includes)
	if placed.Moving {
		group.Unknown = "replicas are moving between servers"
	} else if len(unchecked) > 0 {
		group.Unknown = v.verdict.DescribeUnchecked(unchecked)
	}

	isIncomplete := group.Unknown != "" || len(group.Down()) > 0 || placed.LacksReplica()
	group.MayClearSoon = isIncomplete && len(damaged) == 0 && v.hasNoKnownFault()
	return group
}

// hasNoKnownFault reports whether every Pod is ready and every server runs JetStream. A group is then most likely to be
// incomplete because of a client's change, an election, a burst of writes or a slow reply.
func (v replicaView) hasNoKnownFault() bool {
	isServing := func(server observe.Server) bool { return server.WithoutSidecars().IsServing() }
	return lists.All(v.servers, isServing) && len(v.verdict.Down)+len(v.verdict.WriteFailed) == 0
}
