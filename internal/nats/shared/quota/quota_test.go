package quota

import (
	"math"
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// verdict returns the reason and the message of the condition, or "" if there is no quota.
func verdict(usages []Usage) string {
	if len(usages) == 0 {
		return ""
	}

	condition := Condition("stream", usages, false)
	return condition.Reason + ": " + condition.Message
}

func TestQuotasOfAStream(t *testing.T) {
	for name, c := range map[string]struct {
		stream Stream
		want   string
	}{
		"discards old messages": {stream: Stream{Messages: 10, Bytes: 1000, MaxBytes: 1000, MaxMessages: 10}, want: "^$"},
		"sealed":                {stream: Stream{DiscardsNew: true, Sealed: true, Messages: 1, MaxMessages: 1}, want: "^$"},
		"no limit":              {stream: Stream{DiscardsNew: true, MaxBytes: -1, MaxMessages: -1}, want: "^$"},
		"below the warning": {
			stream: Stream{DiscardsNew: true, Messages: 89, Bytes: 890, MaxBytes: 1000},
			want:   "^WithinQuota",
		},
		"nearly full": {
			stream: Stream{DiscardsNew: true, Messages: 90, Bytes: 900, MaxBytes: 1000},
			want:   "^QuotaNearlyReached: .*near its limit maxBytes.*spec.maxBytes",
		},
		"no room for a large message": {
			stream: Stream{DiscardsNew: true, Messages: 2, Bytes: 700, MaxBytes: 1000},
			want:   "^QuotaReached: .*refuses new messages",
		},
		"a reached limit comes first": {
			stream: Stream{DiscardsNew: true, Messages: 90, Bytes: 900, MaxBytes: 1000, MaxMessages: 90},
			want:   "^QuotaReached: .*maxMsgs of 90",
		},
		"all consumers": {stream: Stream{Consumers: 5, MaxConsumers: 5}, want: "^WithinQuota"},
		"one large value": {
			stream: Stream{DiscardsNew: true, Messages: 1, Bytes: 600, MaxBytes: 1000},
			want:   "^WithinQuota",
		},
		"two limits": {
			stream: Stream{DiscardsNew: true, Messages: 90, Bytes: 900, MaxBytes: 1000, MaxMessages: 90},
			want:   "^QuotaReached: .*maxBytes.*maxMsgs",
		},
		"largest values": {
			stream: Stream{DiscardsNew: true, Messages: 1, Bytes: math.MaxInt64, MaxBytes: math.MaxInt64},
			want:   "^QuotaReached",
		},
	} {
		t.Run(name, func(t *testing.T) {
			gomega.NewWithT(t).Expect(verdict(c.stream.Usages())).To(gomega.MatchRegexp(c.want))
		})
	}
}

func TestQuotasOfAnAccount(t *testing.T) {
	unbounded := Stream{Name: "a", Replicas: 3, Messages: 310, Bytes: 310}
	bounded := unbounded
	bounded.MaxBytes = 310
	tooLarge := Stream{Name: "a", Replicas: 1, Messages: 10, Bytes: 1000, MaxBytes: 1000}

	for name, c := range map[string]struct {
		tier    Tier
		streams []Stream
		want    string
	}{
		"no limit":     {tier: Tier{MaxDisk: -1}, streams: []Stream{unbounded}, want: "^$"},
		"other medium": {tier: Tier{MaxMemory: 1}, streams: []Stream{unbounded}, want: "^$"},
		"other tier":   {tier: Tier{Replicas: 1, MaxDisk: 1}, streams: []Stream{unbounded}, want: "^$"},
		"every replica counts": {
			tier:    Tier{MaxDisk: 1000},
			streams: []Stream{unbounded},
			want:    "^QuotaNearlyReached: The account .*diskStorage",
		},
		"a tier counts one replica": {
			tier:    Tier{Replicas: 3, MaxDisk: 1000},
			streams: []Stream{unbounded, unbounded, unbounded},
			want:    "^WithinQuota",
		},
		"full tier": {
			tier:    Tier{Replicas: 3, MaxDisk: 310},
			streams: []Stream{unbounded},
			want:    "^QuotaReached: .* in tier R3",
		},
		"the stream discards first": {tier: Tier{MaxDisk: 1000}, streams: []Stream{bounded}, want: "^WithinQuota"},
		"another stream can grow": {
			tier:    Tier{MaxDisk: 1000},
			streams: []Stream{bounded, {Name: "b"}},
			want:    "^QuotaNearlyReached",
		},
		"the account refuses before the stream discards": {
			tier:    Tier{MaxDisk: 1000},
			streams: []Stream{tooLarge},
			want:    "^QuotaReached",
		},
		"all streams": {tier: Tier{MaxStreams: 1}, streams: []Stream{bounded}, want: "^WithinQuota"},
	} {
		t.Run(name, func(t *testing.T) {
			usages := c.tier.Usages(Distinct(c.streams))

			gomega.NewWithT(t).Expect(verdict(usages)).To(gomega.MatchRegexp(c.want))
		})
	}
}

func TestWarningEndsWellBelowItsStart(t *testing.T) {
	var statuses []metav1.ConditionStatus
	previous := metav1.ConditionTrue

	for _, messages := range []int64{89, 90, 85, 80, 79, 85} {
		stream := Stream{DiscardsNew: true, Messages: messages, MaxMessages: 100}
		previous = Condition("stream", stream.Usages(), previous == metav1.ConditionFalse).Status
		statuses = append(statuses, previous)
	}

	gomega.NewWithT(t).Expect(statuses).To(gomega.Equal(
		[]metav1.ConditionStatus{"True", "False", "False", "False", "True", "True"}))
}

func TestDefaultLimitOfConsumersIsPresumed(t *testing.T) {
	for name, c := range map[string]struct {
		stream        Stream
		tier          Tier
		version, want string
	}{
		"few":             {stream: Stream{Consumers: 10}, version: "2.15.4", want: "^$"},
		"near":            {stream: Stream{Consumers: 900, MaxConsumers: -1}, version: "2.15.4", want: "^QuotaNearlyReached"},
		"reached":         {stream: Stream{Consumers: 1000}, version: "2.15.4", want: "^QuotaReached.*refuses new consumers"},
		"passed":          {stream: Stream{Consumers: 1001}, version: "2.15.4", want: "^$"},
		"older server":    {stream: Stream{Consumers: 1000}, version: "2.14.1", want: "^$"},
		"own limit":       {stream: Stream{Consumers: 1000, MaxConsumers: 5000}, version: "2.15.4", want: "^$"},
		"account's limit": {stream: Stream{Consumers: 1000}, tier: Tier{MaxConsumers: 5000}, version: "2.15.4", want: "^$"},
	} {
		got := verdict(c.stream.PresumedUsages(c.tier, c.version))
		gomega.NewWithT(t).Expect(got).To(gomega.MatchRegexp(c.want), name)
	}
}
