// Package quota compares streams and accounts with the limits at which NATS refuses clients. It ignores a limit at
// which a stream discards its old messages instead.
package quota

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A warning begins at warningPercent of a quota and ends below clearPercent, as for a GarageBucket. A usage that hovers
// around one value would otherwise keep changing the status, and never last long enough for an alert.
const (
	warningPercent = 90
	clearPercent   = 80
)

// MaxReplicas is the highest replica count of a stream, and so the last tier of an account.
const MaxReplicas = 5

// A Usage is the state of one quota.
type Usage struct {
	// Field names the limit, and Tier is the account's tier that has it, or "".
	Field, Tier string
	// OfAccount is false for a limit of one stream.
	OfAccount bool

	// Amounts are floating-point numbers, because a server can report any integer.
	used, limit float64
	// next is how much the next request is expected to need.
	next float64
	// isOutOfReach is true if other limits keep the usage below this one.
	isOutOfReach bool
	// countsObjects is true for a number of streams or consumers. It is often meant to be reached.
	countsObjects bool
	isBytes       bool
	// refused is what the server refuses at the limit, and relief is how to lower the usage.
	refused, relief string
}

// staticFields maps the JetStream limits of a NatsAccount to their names in a NatsCluster's spec.staticAuth.
var staticFields = map[string]string{
	"diskStorage": "maxFileStore", "memoryStorage": "maxMemoryStore", "streams": "maxStreams", "consumers": "maxConsumers",
}

// StaticField returns the name that a JetStream limit of a NatsAccount has in spec.staticAuth.
func StaticField(field string) string { return cmp.Or(staticFields[field], field) }

// InStaticAccount returns the usage with the name that its limit has in spec.staticAuth.
func (u Usage) InStaticAccount() Usage {
	if u.OfAccount {
		u.Field = StaticField(u.Field)
	}
	return u
}

// Ratio returns the used share of the limit.
func (u Usage) Ratio() float64 { return u.used / u.limit }

// IsReached reports whether the next request would exceed the limit. One large message predicts nothing.
func (u Usage) IsReached() bool { return u.used+max(min(u.next, u.used/2), 1) > u.limit }

// IsWatched reports whether the limit affects the condition. The others have only a metric.
func (u Usage) IsWatched() bool { return !u.countsObjects }

// IsNear reports whether the limit is reached, or can be soon. isWarning is true if the previous check has warned.
func (u Usage) IsNear(isWarning bool) bool {
	percent := float64(warningPercent)
	if isWarning {
		percent = clearPercent
	}
	return u.IsReached() || (!u.isOutOfReach && 100*u.used >= percent*u.limit)
}

// Describe returns the state and the effect of a limit that IsNear, as a clause about the subject. It has no counters,
// so that traffic does not change it.
func (u Usage) Describe(subject string) string {
	amount := fmt.Sprintf("%.0f", u.limit)
	if u.isBytes {
		amount = msgfmt.Size(int64(u.limit))
	}

	limit := u.Field + " of " + amount
	if u.Tier != "" {
		limit += " in tier " + u.Tier
	}
	if u.IsReached() {
		return fmt.Sprintf("%s has reached its limit %s, so NATS refuses %s", subject, limit, u.refused)
	}
	return fmt.Sprintf("%s is near its limit %s", subject, limit)
}

// Condition returns QuotaAvailable, which names every watched limit that is near. noun names the stream or bucket that
// has limits of its own, and isWarning is as for IsNear.
func Condition(noun string, usages []Usage, isWarning bool) metav1.Condition {
	condition := metav1.Condition{Type: v1beta1.ConditionQuotaAvailable, Status: metav1.ConditionFalse}
	near := lists.Filter(usages, func(u Usage) bool { return u.IsWatched() && u.IsNear(isWarning) })
	switch {
	case len(near) == 0:
		condition.Status = metav1.ConditionTrue
		condition.Reason = v1beta1.ReasonWithinQuota
		condition.Message = "No limit of data or connections was near at the last check."
		return condition
	case slices.ContainsFunc(near, Usage.IsReached):
		condition.Reason = v1beta1.ReasonQuotaReached
	default:
		condition.Reason = v1beta1.ReasonQuotaNearlyReached
	}

	condition.Message = strings.Join(lists.Map(near, func(u Usage) string { return u.advise(noun) }), " ")
	return condition
}

func (u Usage) advise(noun string) string {
	if u.Field == fieldDefaultConsumers {
		return u.Describe("The "+noun) + ", unless the servers override that default. " +
			"Delete consumers, or set a higher limit of consumers on the stream or its account."
	}
	if u.OfAccount {
		return fmt.Sprintf("%s. %s, or raise that limit.", u.Describe("The account"), u.relief)
	}
	return fmt.Sprintf("%s. %s, or raise spec.%s.", u.Describe("The "+noun), u.relief, u.Field)
}

// A Stream has the contents and the limits of one replica. A limit of zero or less means unlimited.
type Stream struct {
	Name                                string
	InMemory, DiscardsNew, Sealed       bool
	Replicas                            int64
	Messages, Bytes, Consumers          int64
	MaxMessages, MaxBytes, MaxConsumers int64
}

// messageSize returns the average size of the stored messages, or 0. It stands for the size of the next one.
func (s Stream) messageSize() float64 { return float64(s.Bytes) / float64(max(s.Messages, 1)) }

// room returns how many more bytes the stream's own limits let it store.
func (s Stream) room() float64 {
	room := math.Inf(1)
	if s.MaxBytes > 0 {
		room = float64(s.MaxBytes) - float64(s.Bytes)
	}
	if s.MaxMessages > 0 && s.Messages > 0 {
		room = min(room, (float64(s.MaxMessages)-float64(s.Messages))*s.messageSize())
	}
	return max(room, 0)
}

// Usages returns the stream's own quotas.
func (s Stream) Usages() (usages []Usage) {
	const refused, relief = "new messages", "Consume or delete data"
	refusesMessages := s.DiscardsNew && !s.Sealed // a sealed stream refuses them on purpose
	if refusesMessages && s.MaxBytes > 0 {
		usages = append(usages, Usage{
			Field: "maxBytes", used: float64(s.Bytes), limit: float64(s.MaxBytes), next: s.messageSize(), isBytes: true,
			refused: refused, relief: relief,
		})
	}
	if refusesMessages && s.MaxMessages > 0 {
		usages = append(usages, Usage{
			Field: "maxMsgs", used: float64(s.Messages), limit: float64(s.MaxMessages), refused: refused, relief: relief,
		})
	}

	if s.MaxConsumers > 0 {
		usages = append(usages, Usage{
			Field: "maxConsumers", used: float64(s.Consumers), limit: float64(s.MaxConsumers), countsObjects: true,
		})
	}
	return usages
}

// Distinct returns the largest replica of each stream, sorted by name.
func Distinct(replicas []Stream) []Stream {
	sorted := slices.SortedFunc(slices.Values(replicas), func(a, b Stream) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Bytes, a.Bytes))
	})
	return slices.CompactFunc(sorted, func(a, b Stream) bool { return a.Name == b.Name })
}

// A Tier has the limits of an account for one replica count, or for all. A limit of zero or less is ignored.
type Tier struct {
	// Replicas is 0 for an account without tiers. Only then does each replica count against the limits.
	Replicas                                     int64
	MaxMemory, MaxDisk, MaxStreams, MaxConsumers int64
	// Memory and Disk are the bytes of all replicas.
	Memory, Disk int64
}

func (t Tier) name() string {
	if t.Replicas == 0 {
		return ""
	}
	return fmt.Sprint("R", t.Replicas)
}

// Covers reports whether the tier's limits apply to the stream.
func (t Tier) Covers(s Stream) bool { return t.Replicas == 0 || t.Replicas == max(s.Replicas, 1) }

// LimitsStorage reports whether the tier has a quota of bytes.
func (t Tier) LimitsStorage() bool { return t.MaxMemory > 0 || t.MaxDisk > 0 }

// Usages returns the quotas of a tier, given all streams of its account. It computes Memory and Disk from them.
func (t Tier) Usages(streams []Stream) []Usage {
	streams = lists.Filter(streams, t.Covers)
	t.Memory = 0
	t.Disk = 0
	for _, s := range streams {
		if s.InMemory {
			t.Memory += s.Bytes * max(s.Replicas, 1)
		} else {
			t.Disk += s.Bytes * max(s.Replicas, 1)
		}
	}

	usages := t.StorageUsages(streams...)
	if t.MaxStreams > 0 {
		usages = append(usages, Usage{
			Field: "streams", Tier: t.name(), OfAccount: true, used: float64(len(streams)), limit: float64(t.MaxStreams),
			countsObjects: true,
		})
	}
	return usages
}

// StorageUsages returns the quotas of bytes that can stop the given streams of the tier.
func (t Tier) StorageUsages(streams ...Stream) []Usage {
	inMemory := lists.Filter(streams, func(s Stream) bool { return s.InMemory && !s.Sealed })
	onDisk := lists.Filter(streams, func(s Stream) bool { return !s.InMemory && !s.Sealed })
	return slices.Concat(
		t.storageUsage("diskStorage", t.Disk, t.MaxDisk, onDisk),
		t.storageUsage("memoryStorage", t.Memory, t.MaxMemory, inMemory))
}

func (t Tier) storageUsage(field string, stored, limit int64, streams []Stream) []Usage {
	if limit <= 0 || len(streams) == 0 {
		return nil
	}

	// The limit of a tier counts one replica of each stream.
	uncounted := float64(max(t.Replicas, 1))
	u := Usage{
		Field: field, Tier: t.name(), OfAccount: true, used: float64(stored) / uncounted, limit: float64(limit),
		isBytes: true, refused: "new messages", relief: "Delete data in its streams",
	}

	var growth float64
	for _, s := range streams {
		copies := float64(max(s.Replicas, 1)) / uncounted
		u.next = max(u.next, s.messageSize()*copies)
		growth += s.room() * copies
	}
	u.isOutOfReach = u.used+growth+u.next <= u.limit
	return []Usage{u}
}

// Connections returns the quota of an account's client connections. The limit must be positive.
func Connections(open, limit int64) Usage {
	return Usage{
		Field: "connections", OfAccount: true, used: float64(open), limit: float64(limit),
		refused: "new connections", relief: "Close connections",
	}
}

// fieldDefaultConsumers is the server's setting for streams that have no limit of consumers, in accounts without one.
const fieldDefaultConsumers = "default_max_consumers"

// DefaultConsumers returns the quota of such a stream. Unlike a limit that a user has chosen, it is watched. The limit
// must be positive.
func DefaultConsumers(consumers, limit int64) Usage {
	return Usage{Field: fieldDefaultConsumers, used: float64(consumers), limit: float64(limit), refused: "new consumers"}
}

// PresumedUsages returns DefaultConsumers for a client, which cannot read the servers' setting. It returns nothing
// for a stream that is far below the built-in value, or above it, since the servers then probably allow more.
func (s Stream) PresumedUsages(tier Tier, serverVersion string) []Usage {
	const builtInLimit = 1000
	running, err := version.ParseGeneric(serverVersion)
	hasDefault := err == nil && running.AtLeast(version.MajorMinor(2, 15))

	isReplaced := s.MaxConsumers > 0 || tier.MaxConsumers > 0
	isWithinReach := s.Consumers >= builtInLimit/2 && s.Consumers <= builtInLimit
	if !hasDefault || isReplaced || !isWithinReach {
		return nil
	}
	return []Usage{DefaultConsumers(s.Consumers, builtInLimit)}
}
