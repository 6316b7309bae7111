package removal

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// gateLeads waits for a server that leaves to lead its streams, so that NATS copies the replicas that it removes.
var gateLeads = wait.Gate{Name: "LeavingServerLeads", Patience: wait.Brief}

const (
	// replicasToCompare is the size from which a stream has a replica besides the leader and the leaving one.
	replicasToCompare = 3
	// maxCommands limits the commands that one wait lists.
	maxCommands = 3
)

// firstCommands returns as many commands as one wait lists, and the same ones in every reconcile.
func firstCommands(commands []wait.Remedy) []wait.Remedy {
	slices.SortFunc(commands, func(a, b wait.Remedy) int { return strings.Compare(a.Text, b.Text) })
	return commands[:min(len(commands), maxCommands)]
}

// followedStreams returns the server's non-empty file streams that another server leads. An evacuation would copy the
// leader and drop this replica. It leaves out streams that are already moving, and replicas that are known to be
// damaged.
func (in Input) followedStreams(server string) []settled.Group {
	var streams []settled.Group
	for _, stored := range in.Settled.Servers[server].Streams {
		id := settled.Group{Account: stored.Account, Stream: stored.Name}
		g := in.Settled.Replicas[id]
		damaged := slices.Contains(g.Damaged, server) ||
			slices.ContainsFunc(replicas.Entries(in.Cluster.Status), func(d v1beta1.DamagedStream) bool {
				return d.GroupReference == id && slices.Contains(d.Damaged, server)
			})
		follows := !g.Moving && g.Leader != server
		hasFileData := !stored.Memory && g.On(server).Messages.Max > 0
		if follows && hasFileData && !damaged {
			streams = append(streams, id)
		}
	}
	return streams
}

// trustLeaders returns the consent to evacuate the server without a verification, and with the present leaders.
func (in Input) trustLeaders(server observe.Server) consent.Consent {
	return consent.Consent{
		On:    in.Cluster,
		Key:   natsv1beta1.AnnotationAcceptUnverifiedReplicas,
		Token: volumeUID(in.Cluster, server),
		List:  true,
		Loss:  loss.Loss{loss.Unknown("server", server.Name, "message")},
	}
}

// trustRemedy returns the command that gives that consent. It overwrites the list, and so names the other servers too.
func (in Input) trustRemedy(server observe.Server) wait.Remedy {
	anyway := in.trustLeaders(server)
	if others := consent.Value(in.Cluster, anyway.Key); others != "" {
		anyway.Token = others + "," + anyway.Token
	}
	return anyway.Remedy("Or trust the present leaders")
}

// streamsToLead returns the followed streams whose other replicas were not found intact. A server notices a damaged
// block only when it reads it, so the copy of another replica can lack messages that this one has.
func (in Input) streamsToLead(server observe.Server) []settled.Group {
	need := verify.BeforeRemoval(in.Cluster.Status, in.Settled, server.Name)
	return slices.DeleteFunc(in.followedStreams(server.Name), func(id settled.Group) bool {
		group := in.Settled.Replicas[id]
		return need.IsMetFor(id, group) && !group.On(server.Name).CanHideMissingFile()
	})
}

// leaderMoves returns the streams whose leadership should move to the server now. None moves during the verification.
func (in Input) leaderMoves(server observe.Server) []settled.Group {
	unverified := verify.BeforeRemoval(in.Cluster.Status, in.Settled, server.Name).Pending(in.Servers)
	if in.trustLeaders(server).Given() || len(unverified) > 0 {
		return nil
	}
	return slices.DeleteFunc(in.streamsToLead(server), func(id settled.Group) bool {
		return in.Settled.Replicas[id].On(server.Name).State != replicas.Current
	})
}

// checkLeaders blocks the evacuation until the replicas of the server's streams have been verified, and the server
// leads its streamsToLead. requested lists the leaderMoves that NATS has accepted.
//
// If the server cannot get a leadership, a third replica must stay, which then shows the difference. With three
// replicas, the leadership is not enough, because NATS can pass it on before the copy begins.
func (in Input) checkLeaders(server observe.Server, requested []settled.Group) wait.Wait {
	if in.trustLeaders(server).Given() {
		return wait.Wait{}
	}
	if w := in.checkVerified(server, verify.BeforeRemoval(in.Cluster.Status, in.Settled, server.Name)); w.Blocks() {
		return w
	}

	var commands []wait.Remedy
	for _, id := range in.streamsToLead(server) {
		if slices.Contains(requested, id) || len(in.Settled.Replicas[id].Replicas) < replicasToCompare {
			commands = append(commands, damage.StepDown(id, server.Name))
		}
	}

	cause := "NATS copies each stream's leader, which may have a damaged block that it has not read, so " +
		server.Name + " must lead its streams first"
	return gateLeads.If(len(commands) > 0, cause).With(firstCommands(commands)...).With(
		wait.Do("Or give such accounts the jetstream-stepdown export, or their streams three replicas"),
		in.trustRemedy(server))
}

// failedCopyRemedies returns the way out of a copy that cannot finish, because the leaving server cannot read a
// message.
func (v *view) failedCopyRemedies() []wait.Remedy {
	for _, g := range v.Settled.Replicas {
		if g.Moving && g.Leader == v.server.Name && g.Size > 1 {
			return []wait.Remedy{wait.Do(`If `+g.Leader+` logs "Error loading message for catchup", its replica is `+
				`damaged, so run "nats stream cluster step-down" for that stream`,
				"kubectl", "logs", render.PodName(g.Leader), "-c", observe.Container, "-n", v.Cluster.Namespace)}
		}
	}
	return nil
}

// moveLeadersTo requests the leaderMoves, and returns what the evacuation must still wait for.
func (a Actor) moveLeadersTo(ctx context.Context, in Input, server observe.Server) wait.Wait {
	ctx, cancel := context.WithTimeout(ctx, observe.LeadTime)
	defer cancel()

	var requested []settled.Group
	for _, id := range in.leaderMoves(server) {
		if err := a.NATS.MoveLeader(ctx, id, server.Name); err == nil {
			requested = append(requested, id)
		}
	}
	return in.checkLeaders(server, requested)
}
