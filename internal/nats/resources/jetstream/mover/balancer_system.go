package mover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/inventory"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

const (
	parallelProbes = 8
	// maxLeaderReason is the length limit of status.capabilities.leaderReason.
	maxLeaderReason = 1024
)

// gateConfined waits for server tags that keep a placement move in its NATS cluster.
var gateConfined = wait.Gate{Name: "MovesConfined", Patience: wait.Brief}

// systemScope is the scope of a NatsSystemBalancer.
type systemScope struct {
	*pass
	self *v1beta1.NatsSystemBalancer
}

func (s *systemScope) observe(ctx context.Context, movers neighbors) (*inventory.Snapshot, error) {
	state := &s.self.Status
	first := movers.systemBalancer(s.conn.ConnectedServerId())
	if first != nil && compareAge(first, s.self) < 0 {
		state.Servers = nil
		state.Skew = v1beta1.Load{}
		state.Pending = nil
		return nil, s.duplicateOf(first)
	}

	if cluster := s.conn.ConnectedClusterName(); cluster != "" && cluster != state.Cluster {
		state.Servers = nil
	}

	known := lists.Map(state.Servers, func(server v1beta1.ServerLoad) string { return server.Name })
	return s.system().Cluster(ctx, known)
}

func (s *systemScope) assess(ctx context.Context, snapshot *inventory.Snapshot, movers neighbors) string {
	state := &s.self.Status
	leaders, replicas := placement.Count(snapshot.Groups)
	state.Servers = nil
	for _, server := range snapshot.Servers {
		state.Servers = append(state.Servers, v1beta1.ServerLoad{
			Name: server.Name,
			ID:   server.ID,
			Load: v1beta1.Load{Leaders: new(leaders[server.Name]), Replicas: new(replicas[server.Name])},
		})
	}

	state.Skew = v1beta1.Load{Leaders: new(leaders.Skew(snapshot.Servers)), Replicas: new(replicas.Skew(snapshot.Servers))}
	s.setGauge(s.series.skew, *state.Skew.Leaders, "")

	accounts := map[string]pools{}
	for _, g := range snapshot.Groups {
		if _, seen := accounts[g.Account]; !seen {
			// The NatsBalancer reports its own invalid selectors.
			accounts[g.Account], _ = parsePools(movers.accountBalancer(state.Cluster, g.Account, s.key.Namespace))
		}
		g.Pool = g.Account + "/" + accounts[g.Account].matching(g.Owner)[0]
	}

	state.Capabilities = s.probeCapabilities(ctx, slices.Sorted(maps.Keys(accounts)))
	if *state.Capabilities.Placement {
		if err := s.system().CheckConfined(ctx, snapshot); err != nil {
			state.Capabilities.Placement = new(false)
			unconfined := gateConfined.Closedf("Placement moves could leave the NATS cluster, because %v.", err).
				With(wait.Do("Give all of its servers a tag that no other server has, with spec.serverTags of a NatsCluster"),
					wait.EditSpec("Otherwise, set spec.moves.placement to false"))
			s.AddWaits(balance.Waits(unconfined)...)
		}
	}

	for _, g := range snapshot.Groups {
		g.FixedReplicas = g.FixedReplicas || !*state.Capabilities.Placement
		g.FixedLeader = g.FixedLeader || !s.hasExport(g.Account)
	}
	return ""
}

// hasExport reports whether a recent probe has found the account's jetstream-stepdown export.
func (s *systemScope) hasExport(account string) bool { return !s.exports[account].IsZero() }

// probeCapabilities updates s.exports. A successful probe counts as an API error of the account, so its result is
// reused for one resync period.
func (s *systemScope) probeCapabilities(ctx context.Context, accounts []string) v1beta1.Capabilities {
	leaders, replicas := enabledMoves(s.self.Spec)
	capabilities := v1beta1.Capabilities{Placement: &replicas}
	if !leaders {
		return capabilities
	}

	maps.DeleteFunc(s.exports, func(_ string, at time.Time) bool { return time.Since(at) > s.ResyncPeriod })
	found := make([]bool, len(accounts))
	workqueue.ParallelizeUntil(ctx, parallelProbes, len(accounts), func(i int) {
		if !s.hasExport(accounts[i]) {
			found[i] = s.mover(accounts[i]).CanStepDown(ctx)
		}
	})

	var lacking []string
	for i, account := range accounts {
		if found[i] {
			s.exports[account] = time.Now()
		} else if !s.hasExport(account) {
			lacking = append(lacking, account)
		}
	}

	switch len(lacking) {
	case 0:
		capabilities.Leader = v1beta1.LeaderFull
		return capabilities
	case len(accounts):
		capabilities.Leader = v1beta1.LeaderNone
	default:
		capabilities.Leader = v1beta1.LeaderPartial
	}

	capabilities.LeaderReason = msgfmt.Truncate(fmt.Sprintf("%d of %d accounts lack the jetstream-stepdown export: %s.",
		len(lacking), len(accounts), msgfmt.Names(lacking)), maxLeaderReason)
	return capabilities
}
