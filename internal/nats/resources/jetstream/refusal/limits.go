package refusal

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// A medium is memory or file storage, with the fields that limit it.
type medium struct {
	noun string
	// accountField and streamField are in an account's limits, and serverAdvice raises the limit of the servers.
	accountField, streamField, serverAdvice string
	// limit and streamLimit are the account's, and negative if it has none.
	limit, streamLimit int64
}

func mediumOf(stream config.Config, usage jsapi.Usage) medium {
	if stream.Text("storage") == "memory" {
		return medium{
			noun: "memory", accountField: "memoryStorage", streamField: "memoryMaxStreamBytes",
			serverAdvice: "raise the NatsCluster's memory limit or spec.jetstream.limits.maxMemoryStore",
			limit:        usage.Limits.MaxMemory, streamLimit: usage.Limits.MaxMemoryStream,
		}
	}

	return medium{
		noun: "file storage", accountField: "diskStorage", streamField: "diskMaxStreamBytes",
		serverAdvice: "raise the NatsCluster's volume size or spec.jetstream.limits.maxFileStore",
		limit:        usage.Limits.MaxStorage, streamLimit: usage.Limits.MaxFileStream,
	}
}

func formatBytes(bytes int64) string { return resource.NewQuantity(bytes, resource.BinarySI).String() }

// raise returns the advice for a limit of the account, which is given by its name in a NatsAccount.
func (r Request) raise(ctx context.Context, field string) string {
	if r.IsStatic != nil && r.IsStatic(ctx) {
		field = quota.StaticField(field) + " in the NatsCluster's spec.staticAuth"
	}
	return "raise the account's JetStream limit " + field
}

// storage explains an error that a server returns both for the account's limit and for its own.
func (r Request) storage(ctx context.Context, _ *jswire.Error) (cause, advice string) {
	account, err := r.API.Account(ctx)
	if err != nil || r.API.Stream != "" {
		return "", ""
	}

	usage := account.UsageFor(replicasOf(r.Config))
	m := mediumOf(r.Config, usage)
	if m.limit < 0 {
		return r.serverStorage(ctx)
	}

	// Without tiers, every replica counts against the account. The server's own sum may not reflect that.
	footprint := func(stream config.Config) int64 {
		if account.HasTiers() {
			return max(stream.Int("max_bytes"), 0)
		}
		return max(stream.Int("max_bytes"), 0) * replicasOf(stream)
	}

	var reserved int64
	err = r.API.List(ctx, func(name string, other *jsapi.Info) {
		isInTier := !account.HasTiers() || replicasOf(other.Config) == replicasOf(r.Config)
		if name != r.Name && isInTier && mediumOf(other.Config, usage).noun == m.noun {
			reserved += footprint(other.Config)
		}
	})
	if err != nil {
		return "", ""
	}

	needed := footprint(r.Config)
	if reserved+max(needed, 1) <= m.limit {
		return r.serverStorage(ctx)
	}
	return fmt.Sprintf("The account may use %s of %s, its other streams reserve %s, and this one needs %s",
			formatBytes(m.limit), m.noun, formatBytes(reserved), formatNeed(needed)),
		"Lower spec.maxBytes here or on another stream, or " + r.raise(ctx, m.accountField)
}

func formatNeed(bytes int64) string {
	if bytes <= 0 {
		return "some"
	}
	return formatBytes(bytes)
}

// serverStorage explains that too few servers have room. An account cannot read their limits or total reservations.
func (r Request) serverStorage(ctx context.Context) (cause, advice string) {
	account, err := r.API.Account(ctx)
	if err != nil {
		return "", ""
	}

	m := mediumOf(r.Config, account.Usage)
	if r.Config.Int("max_bytes") <= 0 {
		return "The servers have no free " + m.noun, "Delete messages, lower another stream's maxBytes, or " + m.serverAdvice
	}

	// The account's own sum counts each replica from nats-server 2.15.4, and each stream once before that.
	var others int64
	err = r.API.List(ctx, func(name string, other *jsapi.Info) {
		if name != r.Name && mediumOf(other.Config, account.Usage).noun == m.noun {
			others += max(other.Config.Int("max_bytes"), 0)
		}
	})
	if err != nil {
		return "", ""
	}

	needed := formatBytes(r.Config.Int("max_bytes"))
	return fmt.Sprintf("The stream needs %s of %s on %s, which is not free. The account's other streams reserve %s, and "+
			"stored messages and other accounts count too",
			needed, m.noun, countServers(replicasOf(r.Config)), formatBytes(others)),
		"Lower spec.maxBytes here or on another stream, or " + m.serverAdvice
}

func (r Request) streamSize(ctx context.Context, _ *jswire.Error) (cause, advice string) {
	size := r.Config.Int("max_bytes")
	if size <= 0 {
		return "The account has maxBytesRequired", "Set spec.maxBytes"
	}

	account, err := r.API.Account(ctx)
	if err != nil {
		return "", ""
	}

	m := mediumOf(r.Config, account.UsageFor(replicasOf(r.Config)))
	return fmt.Sprintf("The account allows %s of %s per stream, and this one asks for %s",
		formatBytes(m.streamLimit), m.noun, formatBytes(size)), "Lower spec.maxBytes, or " + r.raise(ctx, m.streamField)
}

func (r Request) streamCount(ctx context.Context, _ *jswire.Error) (cause, advice string) {
	account, err := r.API.Account(ctx)
	if err != nil {
		return "", ""
	}

	limit := account.UsageFor(replicasOf(r.Config)).Limits.MaxStreams
	return fmt.Sprintf("The account has reached its limit of %d streams, which includes buckets", limit),
		"Delete a stream, or " + r.raise(ctx, "streams")
}

func (r Request) tier(context.Context, *jswire.Error) (cause, advice string) {
	return fmt.Sprintf("The account has tiered limits, but none for tier R%d", replicasOf(r.Config)),
		"Change spec.replicas, or add that tier to the account"
}

// parentLimits returns a consumer's stream, and the limits of the account for that stream.
func (r Request) parentLimits(ctx context.Context) (*jsapi.Info, jsapi.Limits, error) {
	stream, err := r.API.Parent(ctx)
	if err != nil {
		return nil, jsapi.Limits{}, err
	}

	account, err := r.API.Account(ctx)
	return stream, account.UsageFor(replicasOf(stream.Config)).Limits, err
}

func (r Request) consumerCount(ctx context.Context, _ *jswire.Error) (cause, advice string) {
	stream, account, err := r.parentLimits(ctx)
	if err != nil {
		return "", ""
	}

	const reached = "Stream %s has reached %s limit of %d consumers"
	own := stream.Config.Int("max_consumers")
	switch {
	case own > 0 && (account.MaxConsumers <= 0 || own <= account.MaxConsumers):
		return fmt.Sprintf(reached, stream.Name(), "its", own), "Delete a consumer, or raise the stream's maxConsumers"
	case account.MaxConsumers > 0:
		return fmt.Sprintf(reached, stream.Name(), "the account's", account.MaxConsumers),
			"Delete a consumer, or " + r.raise(ctx, "consumers")
	}
	return fmt.Sprintf("Stream %s has reached the servers' default limit of consumers", stream.Name()),
		"Delete a consumer, or set the stream's maxConsumers"
}

func (r Request) ackPending(ctx context.Context, _ *jswire.Error) (cause, advice string) {
	stream, account, err := r.parentLimits(ctx)
	if err != nil {
		return "", ""
	}

	const exceeds = "The consumer's maxAckPending of %d exceeds the limit of %s"
	wanted := r.Config.Int("max_ack_pending")
	limits, _ := stream.Config["consumer_limits"].(map[string]any)
	if own := config.Config(limits).Int("max_ack_pending"); own > 0 && wanted > own {
		return fmt.Sprintf(exceeds, wanted, "stream "+stream.Name()),
			"Lower spec.maxAckPending, or raise the stream's consumerLimits.maxAckPending"
	}
	if account.MaxAckPending > 0 && wanted > account.MaxAckPending {
		return fmt.Sprintf(exceeds, wanted, "the account"), "Lower spec.maxAckPending, or " + r.raise(ctx, "maxAckPending")
	}
	return "", ""
}
