package lifecycle

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// DefaultReplicas is the smallest number of replicas that survives the loss of a server.
const DefaultReplicas = 3

// Surroundings is what is known about the place of a new stream.
type Surroundings struct {
	// Members is the number of servers that the NATS cluster is meant to have, or 0 if that is unknown.
	Members int
	// IsChanging is true while the servers of a NatsCluster may not have their final tags.
	IsChanging bool
	// Account is the zero value if it could not be read.
	Account jsapi.Account
	// Origin is the stream that a mirror copies, or nil if that does not exist or is in another account or domain.
	Origin *jsapi.Info
	// FreeBytes is Room.FreeBytes.
	FreeBytes map[string]int64
}

// IsTooSmall reports whether the NATS cluster is known to have too few servers for DefaultReplicas.
func (s Surroundings) IsTooSmall() bool { return s.Members > 0 && s.Members < DefaultReplicas }

// A ReplicaChoice is the number of replicas of a new stream.
type ReplicaChoice struct {
	Count int64
	// Cause says why Count is not the default.
	Cause string

	// An account cannot list the servers, so only a refusal shows that they are too few. These permit that conclusion.
	mayLackMembers, mayLackTags bool
}

const (
	fewMembers = "the NATS cluster has fewer than three servers"
	fewTagged  = "fewer than three servers match its placement"
)

func single(cause string) ReplicaChoice { return ReplicaChoice{Count: 1, Cause: cause} }

// ChooseReplicas returns the number of replicas to request for a new stream.
func ChooseReplicas(stream config.Config, around Surroundings) ReplicaChoice {
	switch {
	case around.IsTooSmall():
		return single(fewMembers)
	case stream.Text("persist_mode") == "async":
		return single("persistMode Async allows only one")
	case slices.Contains(stream.Texts("subjects"), ">"):
		return single("the subject > allows only one")
	case hasOnlyFirstTier(around.Account, stream):
		return single("the account's tiers allow only one")
	case mayStartWithGap(stream, around.Origin):
		return single("NATS can break a replicated mirror that starts by skipping messages. " +
			"It gets more once it has a message")
	}

	placement, _ := stream["placement"].(map[string]any)
	hasTags := len(config.Config(placement).Texts("tags")) > 0
	return ReplicaChoice{
		Count:          DefaultReplicas,
		mayLackMembers: around.Members == 0,
		mayLackTags:    hasTags && !around.IsChanging,
	}
}

// After returns the choice that replaces c once the server has refused it. It returns false if the stream has to wait
// instead, as it does for servers that are offline or full.
func (c ReplicaChoice) After(refusal error) (ReplicaChoice, bool) {
	switch {
	case c.mayLackMembers && jsapi.IsTooFewMembers(refusal):
		return single(fewMembers), true
	case c.mayLackTags && jsapi.IsTooFewTagged(refusal):
		return single(fewTagged), true
	}
	return c, false
}

// String describes the choice, and what can still change it.
func (c ReplicaChoice) String() string {
	switch {
	case c.Cause != "":
		return "1 replica, because " + c.Cause
	case c.Count == 1:
		return "1 replica"
	case c.mayLackTags:
		return fmt.Sprintf("%d replicas, or 1 if %s", c.Count, fewTagged)
	case c.mayLackMembers:
		return fmt.Sprintf("%d replicas, or 1 if %s", c.Count, fewMembers)
	}
	return fmt.Sprintf("%d replicas", c.Count)
}

// hasOnlyFirstTier reports whether R1 is the only tier of the account that has the stream's kind of storage.
func hasOnlyFirstTier(account jsapi.Account, stream config.Config) bool {
	var usable []string
	for name, tier := range account.Tiers {
		limit := tier.Limits.MaxStorage
		if stream.Text("storage") == "memory" {
			limit = tier.Limits.MaxMemory
		}
		if limit != 0 {
			usable = append(usable, name)
		}
	}
	return slices.Equal(usable, []string{"R1"})
}

// mayStartWithGap reports whether a mirror starts after sequence 1, and its filter can skip the message there. The
// leader of an empty mirror moves to that sequence without its followers, which then fail for good at the gap.
func mayStartWithGap(stream config.Config, origin *jsapi.Info) bool {
	fields, _ := stream["mirror"].(map[string]any)
	mirror := config.Config(fields)
	filters := mirrorFilters(mirror)
	if len(filters) == 0 {
		return false
	}

	startsLater := mirror["external"] != nil || mirror.Int("opt_start_seq") > 1 || mirror["opt_start_time"] != nil
	if origin == nil {
		return startsLater
	}

	subjects := origin.Config.Texts("subjects")
	selectsAll := len(subjects) > 0 && discard.Covers(filters, subjects)
	return !selectsAll && (startsLater || origin.State.FirstSeq > 1)
}

// mirrorFilters returns the subjects that a mirror selects, or nil if it selects all.
func mirrorFilters(mirror config.Config) (filters []string) {
	if filter := mirror.Text("filter_subject"); filter != "" {
		filters = append(filters, filter)
	}
	transforms, _ := mirror["subject_transforms"].([]any)
	for _, item := range transforms {
		transform, _ := item.(map[string]any)
		filters = append(filters, config.Config(transform).Text("src"))
	}

	if slices.Contains(filters, "") || slices.Contains(filters, ">") {
		return nil
	}
	return filters
}
