package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// settleTime limits each step of a peer removal. A leader notices a lost quorum within 20 seconds, and an election
// takes up to 10.
const settleTime = time.Minute

// A peerRemoval removes servers from the meta group of a cluster. It keeps no journal: each request follows from a new
// roll call, so an interrupted removal can be repeated.
type peerRemoval struct {
	reader    client.Reader
	system    *sysapi.Client
	cluster   *v1beta1.NatsCluster
	servers   []string
	mayRescue bool
}

// RemovePeers returns the request that removes deleted servers from the meta group of a NatsCluster. mayRescue permits
// lowering the quorum for that.
func RemovePeers(ctx context.Context, s *kube.Session, ref string, servers []string, mayRescue bool) (*Request, error) {
	_, name := status.SplitRef(ref)
	summary, err := status.One(ctx, s, "natscluster/"+name)
	if err != nil {
		return nil, err
	}

	cluster := summary.Object.(*v1beta1.NatsCluster)
	reconciler, err := s.NATSReconciler(ctx, s.DryRun(), cluster)
	if err != nil {
		return nil, err
	}
	observer := reconciler.Observer(cluster)
	system, err := connectAsSystemUser(ctx, observer)
	if err != nil {
		return nil, err
	}

	p := peerRemoval{reader: s, system: system, cluster: cluster, servers: servers, mayRescue: mayRescue}
	group, err := p.await(ctx, func(metaGroup) error { return nil })
	if err != nil {
		return nil, err
	}

	r := &Request{Cluster: summary, Title: "Remove " + msgfmt.Names(servers) + " from the meta group"}
	leaving := among(group.members, servers)
	if len(leaving) == 0 {
		r.Effect = "None, because no server with such a name is in the meta group."
		r.Outcome = group.describe()
		return r, nil
	}

	r.Confirmation = Yes
	r.Effect = "The quorum no longer counts " + msgfmt.Names(leaving) + ". Make sure that they were deleted: " +
		"servers outside this namespace that are only cut off look the same, and would lose their streams."
	p.mayRescue = !group.hasQuorum() // the consent covers only a rescue that the prompt shows
	if p.mayRescue {
		r.Danger = fmt.Sprintf("The quorum is lowered to %d of %d servers. If the others are only cut off, or return with "+
			"their data, both sides can elect a leader, and one loses its streams.", len(group.voters), len(group.members))
		r.Loss = unknownStreams(leaving)
	} else {
		r.setStranded(observer.Stranded(ctx, observer.Snapshot(ctx, s)), leaving)
	}

	r.perform = func(ctx context.Context, _ client.Client) (err error) {
		p.system, err = connectAsSystemUser(ctx, observer) // the prompt can outlast a connection
		if err != nil {
			return err
		}
		remaining, err := p.remove(ctx, leaving)
		r.Outcome = remaining.describe()
		return err
	}
	return r, nil
}

func connectAsSystemUser(ctx context.Context, observer *observe.Observer) (*sysapi.Client, error) {
	cluster := observer.Cluster
	if cluster.Spec.JetStream == nil || cluster.Spec.Replicas == 1 {
		return nil, fmt.Errorf("%w: %s is in no meta group; name a member with JetStream", ErrRefused, cluster.Name)
	}
	if why := render.WhyNoSystemUser(cluster.Spec); why != "" {
		return nil, fmt.Errorf("%w: %s has no system user: %s", ErrRefused, cluster.Name, why)
	}

	read := observe.Read(ctx, observer.Live, observer.OwnerID, cluster)
	servers, known := read.Get()
	if !known {
		return nil, read.Err()
	}
	if err := observer.Query(ctx, servers, func(context.Context, settled.MonitorAPI, []settled.Target) {}); err != nil {
		return nil, err
	}
	if err := observer.Connect(ctx); err != nil {
		return nil, err
	}

	membership, _ := observer.Membership()
	return membership.(*sysapi.Client), nil
}

// setStranded sets the loss to what exists only on the servers.
func (r *Request) setStranded(census fact.Fact[settled.Stranded], servers []string) {
	stranded, known := census.Get()
	if !known {
		r.Danger = "The streams of these servers cannot be listed: " + census.Why() + ". After a crash, that can take " +
			"four minutes."
		r.Loss = unknownStreams(servers)
		return
	}

	r.NoLoss = "according to the meta leader, no file stream or durable consumer depends on these servers."
	for _, server := range servers {
		streams, consumers := stranded.On(server)
		for _, name := range streams {
			r.AddLoss(loss.Loss{loss.Whole("stream", name)})
		}
		for _, name := range consumers {
			r.AddLoss(loss.Loss{loss.Whole("consumer", name)})
		}
	}
}

func unknownStreams(servers []string) (lost loss.Loss) {
	for _, server := range servers {
		lost = append(lost, loss.Unknown("server", server, "stream"))
	}
	return lost
}

// remove removes the servers one at a time, as NATS requires, and returns the group without them.
func (p peerRemoval) remove(ctx context.Context, leaving []string) (group metaGroup, err error) {
	for _, server := range leaving {
		group, err = p.await(ctx, func(g metaGroup) error { return p.advance(ctx, g, server) })
		if err != nil {
			break
		}
	}
	return group, err
}

// advance sends the next request for the server's removal. It returns errUnsettled until a leader no longer lists it.
func (p peerRemoval) advance(ctx context.Context, g metaGroup, server string) (err error) {
	switch {
	case g.leader == "": // needing every voter makes the one with the newest log the leader
		err = p.system.Rescue(ctx, len(g.voters))
	case slices.Contains(g.members, server):
		err = p.system.Remove(ctx, server)
	default:
		return nil
	}

	if err != nil {
		return fmt.Errorf("%w: %w", errUnsettled, err)
	}
	return fmt.Errorf("%w: no leader has confirmed the removal of %s", errUnsettled, server)
}

// await calls the roll, checks that the removal is permitted, and calls act. It repeats that after errUnsettled.
func (p peerRemoval) await(ctx context.Context, act func(metaGroup) error) (group metaGroup, err error) {
	deadline := time.Now().Add(settleTime) // a context with this deadline would cut a roll call short
	err = wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		group = newMetaGroup(p.cluster, p.system.RollCall(ctx), p.servers)
		err := group.checkRemoval(p.servers, p.mayRescue)
		if err == nil {
			err = p.checkDeleted(ctx)
		}
		if err == nil {
			err = act(group)
		}

		if errors.Is(err, errUnsettled) && time.Now().Before(deadline) {
			return false, nil
		}
		return true, err
	})
	return group, err
}

// checkDeleted refuses a server that is only down, as far as the cluster's namespace shows that.
func (p peerRemoval) checkDeleted(ctx context.Context) error {
	var clusters v1beta1.NatsClusterList
	if err := p.reader.List(ctx, &clusters, client.InNamespace(p.cluster.Namespace)); err != nil {
		return err
	}
	for _, cluster := range clusters.Items {
		if planned := among(p.servers, render.ServerNames(&cluster)); len(planned) > 0 {
			return fmt.Errorf("%w: NatsCluster %s still has %s; for one lost server, use the command replace --lost, "+
				"and for a lost member, delete its NatsCluster first", ErrRefused, cluster.Name, msgfmt.Names(planned))
		}
	}

	for _, server := range p.servers {
		key := client.ObjectKey{Namespace: p.cluster.Namespace, Name: render.PodName(server)}
		err := p.reader.Get(ctx, key, &corev1.Pod{})
		if err == nil {
			return fmt.Errorf("%w: Pod %s still exists; wait until it is gone, or delete its Node if that is lost",
				ErrRefused, key.Name)
		}
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
