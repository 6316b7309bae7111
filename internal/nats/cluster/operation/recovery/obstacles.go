package recovery

import (
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// noMajorityReplicas is the only replica count above one at which a stream has no majority without one server.
const noMajorityReplicas = 2

// findObstacles explains what would make checkReplacement ask for the user, if a server were lost now. Damage is left
// out, because it has its own waits.
func (in Input) findObstacles() (obstacles []string) {
	cluster := in.Cluster
	if !cluster.Spec.AutomaticRecovery.Enabled || cluster.Spec.JetStream == nil {
		return nil
	}

	const noServer = "No server would be replaced, because "
	if why := render.WhyNotRemovable(cluster, render.ServerName(cluster.Name, 0)); why != "" {
		return []string{noServer + why}
	}
	if in.NoSystemUser != "" {
		return []string{noServer + render.DescribeNoSystemUser(in.NoSystemUser)}
	}
	if ptr.Deref(cluster.Spec.Rollout.Paused, false) {
		obstacles = append(obstacles, noServer+"spec.rollout.paused is true")
	}

	return slices.Concat(obstacles, in.unreplicatedObstacles(), in.majorityObstacles(),
		autorecovery.DescribeNoSpareVolume(in.WithoutSpareVolume))
}

func (in Input) unreplicatedObstacles() (obstacles []string) {
	var holders, unlisted []string
	var lost loss.Loss
	cluster := in.withReportedInventories()
	for _, server := range cluster.Status.Servers {
		refused := removal.BeyondPolicy(cluster, server.Name, removal.Listed(cluster, server.Name))
		if len(refused) > 0 {
			holders = append(holders, server.Name)
			lost = append(lost, refused...)
		}
		if observe.MayBeCut(server.UnreplicatedStreams) || observe.MayBeCut(server.UnreplicatedConsumers) {
			unlisted = append(unlisted, server.Name)
		}
	}

	if len(holders) > 0 {
		obstacles = append(obstacles, msgfmt.Names(holders)+" would not be replaced, because that would discard "+
			lost.Objects()+". Give them three replicas, or set spec.automaticRecovery.discardUnreplicated")
	}
	if len(unlisted) > 0 {
		obstacles = append(obstacles, msgfmt.Names(unlisted)+" would not be replaced, because the status cannot name "+
			"all that exists only there. Give more streams and consumers three replicas")
	}
	return obstacles
}

// withReportedInventories returns a copy of the cluster that lists what the servers have just reported, because its
// status is one poll behind.
func (in Input) withReportedInventories() *v1beta1.NatsCluster {
	cluster := in.Cluster.DeepCopy()
	for i := range cluster.Status.Servers {
		server := &cluster.Status.Servers[i]
		if process, answers := in.Settled.Servers[server.Name]; answers {
			server.UnreplicatedStreams = observe.BoundInventory(process.Unreplicated.Names())
			server.UnreplicatedConsumers = observe.BoundInventory(process.UnreplicatedConsumers)
		}
	}
	return cluster
}

func (in Input) majorityObstacles() []string {
	var servers, groups []string
	for name, process := range in.Settled.Servers {
		for _, stream := range process.Streams {
			if stream.Replicas == noMajorityReplicas {
				servers = append(servers, name)
				groups = append(groups, stream.Account+"/"+stream.Name)
			}
		}
		for _, consumer := range process.TwoReplicaConsumers {
			servers = append(servers, name)
			groups = append(groups, consumer)
		}
	}

	if len(groups) == 0 {
		return nil
	}
	return []string{msgfmt.Names(lists.Unique(servers)) + " would not be replaced, because no majority would be left of " +
		msgfmt.Names(lists.Unique(groups)) + ". Give them three replicas instead of two"}
}
