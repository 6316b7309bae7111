package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/disruption"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// Replicas queries the servers and returns the placement and health of every Raft group. It writes nothing.
func (r *Reconciler) Replicas(ctx context.Context, cluster *v1beta1.NatsCluster) ([]redundancy.Group, error) {
	rc := newReconciliation(r, cluster)
	read, verdict := rc.readAndObserve(ctx, r.Live)
	servers, known := read.Get()
	if !known || !verdict.Known {
		return nil, errors.New(cmp.Or(read.Why(), verdict.Message))
	}
	view := replicaView{servers: servers.Running(), verdict: verdict}
	for _, server := range view.servers {
		view.all.Servers = append(view.all.Servers, server.Name)
	}
	if cluster.Spec.JetStream == nil {
		service := view.group(view.all)
		service.Name, service.Quorum = "the client Service", 1
		return []redundancy.Group{service}, nil
	}
	api, targets, err := rc.api(ctx, servers)
	if err != nil {
		return nil, err
	}
	groups := view.raftGroups(settled.Observe(ctx, api, targets, true).Placement())
	for _, server := range view.servers {
		if _, answers := verdict.Servers[server.Name]; !answers {
			continue // raftGroups reports it as unknown
		}
		if lost := rollout.Loss(cluster, server, verdict, true); len(lost) > 0 {
			volatile := view.group(settled.PlacedGroup{Servers: []string{server.Name}})
			volatile.Loss = lost
			groups = append(groups, volatile)
		}
	}
	return groups, nil
}

// RestartLoss queries the servers and returns what a rolling restart of the named ones, or of all, would discard.
func (r *Reconciler) RestartLoss(ctx context.Context, cluster *v1beta1.NatsCluster, names []string) (loss.Loss, error) {
	read, verdict := newReconciliation(r, cluster).readAndObserve(ctx, r.Live)
	servers, known := read.Get()
	if !known {
		return nil, errors.New(read.Why())
	}
	var lost loss.Loss
	for _, server := range servers {
		if len(names) == 0 || slices.Contains(names, server.Name) {
			lost = append(lost, rollout.Loss(cluster, server, verdict, false)...)
		}
	}
	return lost, nil
}

type replicaView struct {
	servers observe.Servers
	verdict settled.Verdict
	all     settled.PlacedGroup
}

func (v replicaView) raftGroups(placement settled.Placement) []redundancy.Group {
	standalone, first := len(v.servers) == 1, v.group(v.all)
	switch {
	case placement.MetaLeader != "":
		first = v.group(placement.Meta)
		first.Name = "the JetStream meta group"
	case standalone:
		first.Name = "the client Service"
	default:
		first.Unknown = "no meta leader reports the JetStream members"
	}
	groups := []redundancy.Group{first}
	for _, placed := range placement.Groups {
		groups = append(groups, v.group(placed))
	}
	for _, server := range v.servers {
		if !standalone && !slices.Contains(placement.Complete, server.Name) &&
			memberState(server.WithoutSidecars(), v.verdict) != disruption.Down {
			silent := v.group(settled.PlacedGroup{Servers: []string{server.Name}})
			silent.Unknown = server.Name + " did not report its streams"
			groups = append(groups, silent)
		}
	}
	return groups
}

func (v replicaView) group(placed settled.PlacedGroup) redundancy.Group {
	unavailable := slices.Concat(placed.Offline, v.verdict.Silent, v.verdict.Down, v.verdict.WriteFailed)
	for _, unsettled := range v.verdict.Groups {
		if unsettled.Group == placed.Name {
			unavailable = append(unavailable, unsettled.Servers...)
		}
	}
	var members []redundancy.Member
	for _, name := range slices.Compact(slices.Sorted(slices.Values(placed.Servers))) {
		server := v.servers.Get(name)
		members = append(members, redundancy.Member{
			Name: name, ID: name, Node: pods.NodeName(server.Pod),
			Unavailable: slices.Contains(unavailable, name) ||
				server.Pod != nil && server.WithoutSidecars().Unavailable() != "",
		})
	}
	group := redundancy.Majority(placed.Name, members)
	if placed.Moving {
		group.Unknown = "replicas are moving between servers"
	}
	return group
}
