package settled

import (
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// ConsumerCounts describes the durable and ephemeral consumers of one server.
type ConsumerCounts struct {
	// Replicas counts those with a replica on the server.
	Replicas int
	// DefaultLimit applies to a stream if neither it nor its account has a limit. It is not positive if there is none.
	DefaultLimit int
	// Led counts those that the server leads, for each stream without a limit of its own. A consumer can have fewer
	// replicas than its stream, so only the sum over all servers is the stream's number.
	Led map[Group]int
}

// countConsumers adds the consumers that the named server reports for an account.
func (a *Answer) countConsumers(server string, account monitorapi.Account) {
	leads := func(leader string) bool { return leader == server || !a.hasMetaGroup() }
	leadsDurable := func(c monitorapi.Consumer) bool { return c.Cluster == nil || leads(c.Cluster.Leader) }
	leadsEphemeral := func(c monitorapi.EphemeralConsumer) bool { return leads(c.Leader) }

	for _, stream := range account.Streams {
		a.Consumers.Replicas += len(stream.Consumers) + len(stream.Ephemeral)

		led := lists.Count(stream.Consumers, leadsDurable) + lists.Count(stream.Ephemeral, leadsEphemeral)
		hasDefaultLimit := a.Consumers.DefaultLimit > 0 && stream.Config != nil && stream.Config.MaxConsumers <= 0
		if led == 0 || !hasDefaultLimit {
			continue
		}

		if a.Consumers.Led == nil {
			a.Consumers.Led = map[Group]int{}
		}
		a.Consumers.Led[Group{Account: account.ID, Stream: stream.Name}] = led
	}
}
