package status

import (
	"cmp"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Fact is one labelled line about an object's data.
type Fact struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// factAge names the fact that dates the numbers of a status.
const factAge = "As of"

// describeAge returns the value of factAge, or "" if the time is nil.
func describeAge(recorded *metav1.Time) string {
	if recorded == nil {
		return ""
	}
	return view.Age(recorded.Time) + " ago, when the controller last recorded a change."
}

// factsOf returns what the status of a stream, consumer or bucket says about its data.
func factsOf(object unstructured.Unstructured) []Fact {
	var facts []Fact
	switch {
	case object.GetKind() == garagev1beta1.KindGarageBucket:
		facts = bucketFacts(object)
	case object.GetKind() == natsjetstream.KindNatsConsumer:
		facts = consumerFacts(object)
	case object.GroupVersionKind().Group == natsjetstream.GroupVersion.Group:
		facts = streamFacts(object)
	}
	return lists.Filter(facts, func(f Fact) bool { return f.Value != "" })
}

func bucketFacts(object unstructured.Unstructured) []Fact {
	bucket := kube.Typed[garagev1beta1.GarageBucket](&object)
	usage := bucket.Status.QuotaUsage
	if usage == nil {
		return nil
	}

	return append(bucketSize(*usage), Fact{Name: factAge, Value: describeAge(usage.ObservedTime)},
		Fact{Name: "Website", Value: bucket.Status.WebsiteURL})
}

func bucketSize(usage garagev1beta1.QuotaUsage) []Fact {
	return []Fact{
		{Name: "Objects", Value: withLimit(ptr.Deref(usage.ObjectCount, 0), ptr.Deref(usage.ObjectLimit, 0), number)},
		{Name: "Size", Value: withLimit(ptr.Deref(usage.SizeBytes, 0), ptr.Deref(usage.SizeLimit, 0), msgfmt.Size)},
	}
}

// limitedStream has the fields that the JetStream kinds share.
type limitedStream struct {
	Spec struct {
		MaxMsgs  int64             `json:"maxMsgs"`
		MaxBytes resource.Quantity `json:"maxBytes"`
	} `json:"spec"`
	Status natsjetstream.ResourceStatus `json:"status"`
}

func streamFacts(object unstructured.Unstructured) []Fact {
	stream := kube.Typed[limitedStream](&object)
	server := stream.Status.Server
	if server.Created == "" {
		return nil
	}

	size := ptr.Deref(server.Bytes, resource.Quantity{})
	return append(streamSize(server.Messages, size.Value(), stream.Spec.MaxMsgs, stream.Spec.MaxBytes.Value()),
		Fact{Name: factAge, Value: describeAge(cmp.Or(server.ObservedTime, stream.Status.LastSyncedTime))},
		Fact{Name: "Replicas", Value: describeGroup(server)},
		Fact{Name: "Account limits", Value: describeAccountLimits(stream.Status.AccountLimits)})
}

func streamSize(messages, bytes, maxMessages, maxBytes int64) []Fact {
	return []Fact{
		{Name: "Messages", Value: withLimit(messages, maxMessages, number)},
		{Name: "Size", Value: withLimit(bytes, maxBytes, msgfmt.Size)},
	}
}

func describeAccountLimits(limits natsjetstream.AccountLimits) string {
	var parts []string
	if limits.DiskBytes != nil {
		parts = append(parts, msgfmt.Size(*limits.DiskBytes)+" on disk")
	}
	if limits.MemoryBytes != nil {
		parts = append(parts, msgfmt.Size(*limits.MemoryBytes)+" in memory")
	}
	if limits.Streams > 0 {
		parts = append(parts, fmt.Sprint(limits.Streams, " streams"))
	}
	if limits.Tier > 0 {
		parts = append(parts, fmt.Sprint("in tier R", limits.Tier))
	}
	return strings.Join(parts, ", ")
}

func consumerFacts(object unstructured.Unstructured) []Fact {
	consumer := kube.Typed[natsjetstream.NatsConsumer](&object)
	spec := consumer.Spec
	server := consumer.Status.Server
	if server.Created == "" {
		return nil
	}

	stream := "stream " + spec.Stream
	if spec.StreamRef.Name != "" {
		stream = "NatsStream " + path.Join(spec.StreamRef.Namespace, spec.StreamRef.Name)
	}
	facts := []Fact{
		{Name: "Consumer", Value: cmp.Or(consumer.Status.Name, consumer.Name) + " of " + stream},
		{Name: "Subjects", Value: cmp.Or(ptr.Deref(spec.FilterSubject, ""), msgfmt.Names(spec.FilterSubjects))},
	}
	if created, err := time.Parse(time.RFC3339, string(server.Created)); err == nil {
		facts = append(facts, Fact{Name: "Created", Value: view.Age(created) + " ago"})
	}
	return append(facts, Fact{Name: "Replicas", Value: describeGroup(server)})
}

// describeGroup lists the leader and the followers of a stream or consumer.
func describeGroup(server natsjetstream.ServerStatus) string {
	var replicas []string
	if server.Leader != "" {
		replicas = append(replicas, server.Leader+" (leader)")
	}
	return strings.Join(append(replicas, lists.Map(server.Replicas, describeFollower)...), ", ")
}

func describeFollower(follower natsjetstream.ReplicaStatus) string {
	switch {
	case ptr.Deref(follower.Current, false):
		return follower.Name + " (current)"
	case follower.Lag > 0:
		return fmt.Sprintf("%s (behind by %d)", follower.Name, follower.Lag)
	}
	return follower.Name + " (offline or behind)"
}

func number(n int64) string { return strconv.FormatInt(n, 10) }

// withLimit formats an amount, and adds a bar if it has a positive limit.
func withLimit(amount, limit int64, format func(int64) string) string {
	if limit <= 0 {
		return format(amount)
	}
	percent := int(100 * float64(amount) / float64(limit))
	return fmt.Sprintf("%s of %s %s", format(amount), format(limit), view.Meter(percent))
}
