package status

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// gateConsumerLoaded waits for the user to correct the settings of a consumer that a server refuses to load.
var gateConsumerLoaded = wait.Gate{Name: "ConsumersLoaded"}

// checkConsumersLoaded blocks if a server has refused a consumer, whichever operation that holds up.
func checkConsumersLoaded(r Report) wait.Wait {
	servers := r.snapshot().Known().Running()
	refusing := lists.Filter(servers, func(s observe.Server) bool { return len(harmfulRefusals(r, s)) > 0 })
	if len(refusing) == 0 {
		return wait.Wait{}
	}

	server := refusing[0]
	refused := harmfulRefusals(r, server)[0]
	name := nameOf(r, refused)
	correct := wait.Do("Correct the settings as a user of that account. In a work queue, narrow the filters until no "+
		"two overlap, and add no subject", "nats", "consumer", "report", "--", refused.Stream)
	remove := wait.Do("If no server runs the consumer, it cannot be edited. Delete it, which works although it times "+
		"out, and create it again. A work queue keeps its unacknowledged messages",
		"nats", "consumer", "rm", "--", refused.Stream, refused.Consumer).
		Discarding(loss.Whole("the position of consumer", name),
			loss.Whole("any messages that an Interest stream keeps only for consumer", name))

	return gateConsumerLoaded.Closedf("%s does not load consumer %s: %s", server.Name, name, refused.Reason).
		On(refusing.Names()...).
		With(correct, loadAgain(r, server), remove)
}

// loadAgain returns the way to make the server try again. That is a restart, if the other servers can cover for it.
func loadAgain(r Report, server observe.Server) wait.Remedy {
	peerIsUnready := slices.ContainsFunc(r.snapshot().Known().Running(), func(peer observe.Server) bool {
		return peer.Name != server.Name && !peer.WithoutSidecars().IsServing()
	})
	if server.Ephemeral() || peerIsUnready || len(absentPeers(r, server.Name)) > 0 {
		return wait.Do("If the server still refuses the consumer after that, change any setting of that consumer")
	}
	return deletePod(r, server.Name, "If the server still refuses the consumer after that, delete the Pod")
}

// harmfulRefusals omits those that block nothing, such as an ephemeral consumer on a ready server.
func harmfulRefusals(r Report, server observe.Server) []settled.Refusal {
	return lists.Filter(r.Settled.Servers[server.Name].Health.Refusals(), func(refused settled.Refusal) bool {
		title := "consumer " + nameOf(r, refused)
		isUnsettled := slices.ContainsFunc(r.Settled.Groups, func(g settled.Unsettled) bool { return g.Group == title })
		return isUnsettled || !server.WithoutSidecars().IsServing()
	})
}

// nameOf returns account/stream/consumer, with the account's display name if a server reports the stream.
func nameOf(r Report, refused settled.Refusal) string {
	stream := r.Settled.Replicas[settled.Group{Account: refused.Account, Stream: refused.Stream}]
	if name, isReported := strings.CutPrefix(stream.Title, "stream "); isReported {
		return name + "/" + refused.Consumer
	}
	return refused.Account + "/" + refused.Stream + "/" + refused.Consumer
}
