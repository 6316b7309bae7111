package controller

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

const (
	// accountTimeout keeps a user that may not read its account from delaying the streams.
	accountTimeout = 2 * time.Second
	// watchedRatio is the usage of an account's limit from which its streams are checked every watchInterval.
	watchedRatio = 0.5
)

// accounts shares the usage of each connection's account, so that the requests do not depend on the number of streams.
type accounts struct {
	shared sync.Map // *nats.Conn to func() []quota.Tier
}

// get returns the tiers of the account, or nil if they cannot be read. The result is at most maxAge old, unless the
// account had no limits.
func (a *accounts) get(ctx context.Context, conn *nats.Conn, api jswire.Transport, maxAge time.Duration) []quota.Tier {
	load := sync.OnceValue(func() []quota.Tier {
		tiers := readTiers(ctx, api)
		if tiers != nil && !slices.ContainsFunc(tiers, quota.Tier.LimitsStorage) {
			maxAge = defaultResyncPeriod
		}
		time.AfterFunc(maxAge, func() { a.shared.Delete(conn) })
		return tiers
	})

	stored, _ := a.shared.LoadOrStore(conn, load)
	read := stored.(func() []quota.Tier)
	return read()
}

func readTiers(ctx context.Context, api jswire.Transport) (tiers []quota.Tier) {
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	account, err := jsapi.Client{Transport: api}.Account(ctx)
	if err != nil {
		return nil
	}

	tierOf := func(replicas int64) quota.Tier {
		usage := account.UsageFor(replicas)
		return quota.Tier{
			Replicas:     replicas,
			MaxMemory:    usage.Limits.MaxMemory,
			MaxDisk:      usage.Limits.MaxStorage,
			MaxStreams:   usage.Limits.MaxStreams,
			MaxConsumers: usage.Limits.MaxConsumers,
			Memory:       usage.Memory,
			Disk:         usage.Storage,
		}
	}
	if !account.HasTiers() {
		return []quota.Tier{tierOf(0)}
	}

	for replicas := range int64(quota.MaxReplicas) {
		tiers = append(tiers, tierOf(replicas+1))
	}
	return tiers
}

func quotaOf(info *jsapi.Info) quota.Stream {
	return quota.Stream{
		InMemory:     info.Config.Text("storage") == "memory",
		DiscardsNew:  info.Config.Text("discard") == "new",
		Sealed:       info.Config["sealed"] == true,
		Replicas:     info.Config.Int("num_replicas"),
		Messages:     info.State.Messages,
		Bytes:        info.State.Bytes,
		Consumers:    info.State.Consumers,
		MaxMessages:  info.Config.Int("max_msgs"),
		MaxBytes:     info.Config.Int("max_bytes"),
		MaxConsumers: info.Config.Int("max_consumers"),
	}
}

// readAccount updates the usage of a stream's account. After a failed request, the previous one stays.
func (s *session) readAccount(ctx context.Context) {
	if s.IsConsumer() {
		return
	}

	if tiers := s.accounts.get(ctx, s.conn, s.api.Transport, s.accountMaxAge()); tiers != nil {
		s.memo.tiers = tiers
	}
	if s.memo.isStatic == nil && slices.ContainsFunc(s.memo.tiers, quota.Tier.LimitsStorage) {
		s.memo.isStatic = new(s.isInStaticAccount(ctx))
	}
}

// accountMaxAge is short enough for each resync to get a new reading.
func (s *session) accountMaxAge() time.Duration { return min(s.ResyncPeriod, watchInterval) / 2 }

// tier returns the tier of the account that covers the observed stream.
func (s *session) tier() quota.Tier {
	return lists.FirstOrZero(s.memo.tiers, func(t quota.Tier) bool { return t.Covers(s.seen.quota) })
}

// limitsOf returns status.accountLimits, from which a team learns the limits of an account that it cannot read.
func limitsOf(tier quota.Tier) v1beta1.AccountLimits {
	if !tier.LimitsStorage() && tier.MaxStreams <= 0 {
		return v1beta1.AccountLimits{}
	}

	limits := v1beta1.AccountLimits{Tier: tier.Replicas, Streams: max(tier.MaxStreams, 0)}
	if tier.MaxDisk >= 0 {
		limits.DiskBytes = &tier.MaxDisk
	}
	if tier.MaxMemory >= 0 {
		limits.MemoryBytes = &tier.MaxMemory
	}
	return limits
}

// usages returns the quotas of the observed stream, and those of its account that can stop it.
func (s *session) usages() []quota.Usage {
	stream := s.seen.quota
	tier := s.tier()
	usages := append(stream.Usages(), tier.StorageUsages(stream)...)
	if s.memo.tiers == nil { // the account may have a limit of consumers
		return usages
	}
	return append(usages, stream.PresumedUsages(tier, s.conn.ConnectedServerVersion())...)
}

// canFillSoon reports whether a quota of the observed stream should not wait for the next resync period.
func (s *session) canFillSoon() bool {
	return slices.ContainsFunc(s.usages(), func(u quota.Usage) bool {
		return u.IsWatched() && (!u.OfAccount || u.Ratio() >= watchedRatio)
	})
}

// reportQuota sets QuotaAvailable. A full stream still matches its spec and can be read, so it stays Ready.
func (s *session) reportQuota() {
	if s.memo.tiers != nil {
		s.Status.AccountLimits = limitsOf(s.tier())
	}

	usages := s.usages()
	s.quotas.Set(quota.Resource{Kind: s.kind.Name, Namespace: s.key.Namespace, Name: s.key.Name}, usages)
	if !slices.ContainsFunc(usages, quota.Usage.IsWatched) {
		s.RemoveConditions(v1beta1.ConditionQuotaAvailable)
		return
	}

	isWarning := meta.IsStatusConditionFalse(s.Status.Conditions, v1beta1.ConditionQuotaAvailable)
	if ptr.Deref(s.memo.isStatic, false) {
		usages = lists.Map(usages, quota.Usage.InStaticAccount)
	}
	s.SetConditions(quota.Condition(s.Noun, usages, isWarning))
}

// isInStaticAccount reports whether the resource's NatsCluster is known, and declares its accounts in spec.staticAuth.
func (s *session) isInStaticAccount(ctx context.Context) bool {
	connection := &natsv1beta1.NatsConnection{}
	if err := s.access.Client.Get(ctx, s.connection, connection); err != nil {
		return false
	}
	if connection.Spec.Credentials.SecretKeyRef.Name != "" { // a JWT
		return false
	}

	cluster, _, _ := s.readNatsCluster(ctx, connection) // only the wording of advice depends on it
	return cluster != nil && cluster.Spec.StaticAuth != nil
}
