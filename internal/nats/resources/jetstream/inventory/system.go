package inventory

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

// System observes all accounts through the system account.
type System struct {
	Send jswire.Transport
	// ServerID identifies the connected server.
	ServerID string
}

// Cluster observes the streams and consumers in the connected server's NATS cluster. known names the servers that were
// in it earlier, because the meta group does not report the cluster of an offline server.
func (s System) Cluster(ctx context.Context, known []string) (*Snapshot, error) {
	client, connected, err := sysapi.Over(ctx, s.Send, s.ServerID)
	if err != nil {
		return nil, err
	}

	stats, err := client.Stats(ctx, connected.Server.Name)
	if err != nil {
		return nil, err
	}

	local := sets.New(known...).Insert(connected.Server.Name)
	for _, route := range stats.Routes {
		local.Insert(route.Name)
	}

	r := &recorder{client: client, consumers: true}
	return r.snapshot(ctx, connected, local.Has, func(targets []settled.Target) settled.Verdict {
		api := struct {
			*recorder
			settled.HealthAPI
			settled.RemoteAPI
		}{recorder: r, HealthAPI: client, RemoteAPI: client}
		return settled.Check(ctx, api, targets, settled.WithJetStream)
	}), nil
}

// Supercluster observes the streams, but not the consumers or health checks, on every member of the meta group.
func (s System) Supercluster(ctx context.Context) (*Snapshot, error) {
	client, connected, err := sysapi.Over(ctx, s.Send, s.ServerID)
	if err != nil {
		return nil, err
	}
	r := &recorder{client: client}
	return r.snapshot(ctx, connected, func(string) bool { return true }, func(targets []settled.Target) settled.Verdict {
		return settled.Check(ctx, r, targets, settled.WithJetStream)
	}), nil
}

// CheckConfined returns an error unless the common tags of a snapshot's servers rule out every remote server. Nothing
// else keeps a move in its NATS cluster: the meta leader applies its own limits, and then tries the other clusters.
func (s System) CheckConfined(ctx context.Context, snapshot *Snapshot) error {
	if len(snapshot.Remote) == 0 {
		return nil
	}

	client, _, err := sysapi.Over(ctx, s.Send, s.ServerID)
	if err != nil {
		return err
	}

	remote := lists.Unique(snapshot.Remote)
	tags := placement.CommonTags(snapshot.Servers)
	return forEach(ctx, len(remote), func(i int) error {
		reply, err := client.Describe(ctx, remote[i])
		if err != nil {
			return fmt.Errorf("the tags of %s are unknown: %w", remote[i], err)
		}
		if (placement.Server{Tags: reply.Server.Tags}).Matches(tags) {
			return fmt.Errorf("no tag sets this cluster apart from %s", remote[i])
		}
		return nil
	})
}

// CheckLoaded returns an error unless the servers of a NATS cluster have loaded every stream that is assigned to them.
// JSZ omits the streams of an account that a server cannot resolve or has disabled, and only HEALTHZ reports them.
func (s System) CheckLoaded(ctx context.Context, servers []placement.Server, cluster string) error {
	client, _, err := sysapi.Over(ctx, s.Send, s.ServerID)
	if err != nil {
		return err
	}

	return forEach(ctx, len(servers), func(i int) error {
		if servers[i].Cluster != cluster {
			return nil
		}
		health, err := client.Healthz(ctx, servers[i].Name)
		if err != nil {
			return fmt.Errorf("the user must be allowed to publish to %s: %w", sysapi.Ping("HEALTHZ"), err)
		}

		failed := lists.Filter(health.Errors, func(e monitorapi.HealthError) bool { return e.Consumer == "" })
		if len(failed) > 0 {
			byText := func(a, b monitorapi.HealthError) int { return cmp.Compare(a.Error, b.Error) }
			return fmt.Errorf("%s reports %q", servers[i].Name, slices.MinFunc(failed, byText).Error)
		}
		return audit(ctx, client, servers[i].Name)
	})
}

// audit returns an error if the server may store streams of an expired or deleted account, which the general health
// check skips.
func audit(ctx context.Context, client *sysapi.Client, server string) error {
	api := struct {
		*recorder
		settled.AccountsAPI
	}{recorder: &recorder{client: client}, AccountsAPI: client}
	observed := settled.Audit(ctx, api, []settled.Target{{Name: server, At: server}})
	answer, ok := observed.Servers[0].Answer.Get()

	switch {
	case !ok || !answer.JetStreamUp:
		return fmt.Errorf("%s does not report its streams", server)
	case answer.Health.Unlisted != "":
		return fmt.Errorf("on %s, %s", server, answer.Health.Unlisted)
	}
	return nil
}

// A recorder is a settled.MonitorAPI that keeps each server's latest replies, so that a snapshot describes the state
// that was judged.
type recorder struct {
	client    *sysapi.Client
	consumers bool
	replies   sync.Map // server name to *sysapi.Description
}

// Varz returns the server's identity. The jetstream-controller preset does not allow VARZ, so it cannot tell whether
// there is a gateway, and assumes that the meta leader can be behind one.
func (r *recorder) Varz(ctx context.Context, server string) (monitorapi.Varz, error) {
	reply, err := r.client.Describe(ctx, server)
	r.replies.Store(server, &reply)
	assumed := monitorapi.ListenerVarz{Port: -1} // any port but 0 means that the listener is enabled
	return monitorapi.Varz{ID: reply.Server.ID, Name: reply.Server.Name, Gateway: assumed}, err
}

// Jsz reads one page and adds it to the server's reply. Varz must be called first.
func (r *recorder) Jsz(ctx context.Context, server string, offset, limit int) (monitorapi.Jsz, error) {
	page, err := r.client.Streams(ctx, server, offset, limit, r.consumers)
	all := &r.replyOf(server).Jsz
	all.Accounts = append(all.Accounts, page.Accounts...)
	return page, err
}

func (r *recorder) replyOf(server string) *sysapi.Description {
	reply, _ := r.replies.Load(server)
	return reply.(*sysapi.Description)
}

// snapshot reads the selected members of the meta group with judge, provided that all of them are online.
func (r *recorder) snapshot(
	ctx context.Context, connected sysapi.Description, selected func(server string) bool,
	judge func([]settled.Target) settled.Verdict,
) *Snapshot {
	s := newSnapshot()
	members, problem := r.metaMembers(ctx, leaderOf(connected))
	if problem != "" {
		s.Missing = append(s.Missing, problem)
	}

	var targets []settled.Target
	for _, member := range members {
		if !selected(member.Name) {
			if !member.Offline {
				s.Remote = append(s.Remote, member.Name)
			}
			continue
		}
		targets = append(targets, settled.Target{Name: member.Name, At: member.Name})
		if member.Offline {
			s.Missing = append(s.Missing, member.Name+" is offline")
		}
	}

	if len(s.Missing) > 0 {
		return s.finish(settled.Verdict{})
	}

	slices.SortFunc(targets, func(a, b settled.Target) int { return cmp.Compare(a.Name, b.Name) })
	verdict := judge(targets)
	for _, name := range verdict.Silent {
		s.Missing = append(s.Missing, name+" does not answer"+verdict.Cause)
	}

	for _, name := range slices.Sorted(maps.Keys(verdict.Servers)) {
		s.addServer(*r.replyOf(name))
	}
	return s.finish(verdict)
}

func leaderOf(server sysapi.Description) string {
	return ptr.Deref(server.Jsz.Meta, monitorapi.Meta{}).Leader
}

// metaMembers returns the members of the meta group according to its leader, or why they are unknown.
func (r *recorder) metaMembers(ctx context.Context, leader string) (members []monitorapi.Peer, problem string) {
	if leader != "" {
		meta, err := r.client.RemoteMeta(ctx, leader)
		if err != nil {
			return nil, fmt.Sprintf("cannot query the meta leader: %v", err)
		}
		if meta.Leader == leader {
			return append(meta.Replicas, monitorapi.Peer{Name: leader}), ""
		}
	}
	return nil, "the meta group has no leader"
}

func (s *Snapshot) addServer(reply sysapi.Description) {
	server := reply.Server
	d := reply.Jsz
	if leaderOf(reply) == "" {
		s.Missing = append(s.Missing, server.Name+" has no contact with the meta leader")
		return
	}

	maxGroups := d.GroupLimits.MaxHAAssets
	if maxGroups <= 0 { // unlimited
		maxGroups = math.MaxInt64
	}

	s.Servers = append(s.Servers, placement.Server{
		Name:    server.Name,
		ID:      server.ID,
		Cluster: server.Cluster,
		Tags:    server.Tags,
		Capacity: &placement.Capacity{
			Memory:    d.Config.MaxMemory - int64(max(d.Memory, d.ReservedMemory)),
			Storage:   d.Config.MaxStorage - int64(max(d.Storage, d.ReservedStorage)),
			Groups:    max(maxGroups-d.HAAssets, 0),
			UniqueTag: d.Config.UniqueTag,
		},
	})

	for _, account := range d.Accounts {
		s.addAccount(server.Name, account)
	}
}
