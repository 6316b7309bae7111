package usage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// A Source says where the numbers of a row are from. It is zero if they are live.
type Source struct {
	// FromStatus is true if the servers could not be queried, so that the numbers are from the resources' last sync.
	FromStatus bool `json:"fromStatus,omitempty"`
	// ObservedTime is when the oldest of those numbers was recorded.
	ObservedTime *metav1.Time `json:"observedTime,omitempty"`
}

// include adds numbers that a status has recorded at a time, which can be nil.
func (s *Source) include(recorded *metav1.Time) {
	s.FromStatus = true
	if s.ObservedTime == nil || recorded.Before(s.ObservedTime) {
		s.ObservedTime = recorded
	}
}

// addLastKnown counts the status of the resources whose servers did not answer, or were not queried.
func (n *natsReader) addLastKnown(ctx context.Context) {
	byConnection := map[string][]managed.Resource{}
	for _, declared := range n.resources {
		key := catalog.ConnectionKey(declared)
		isCounted := n.counted[declared.UID()] || n.answered[key]
		if !isCounted && declared.Status.Server.Created != "" && n.selects(declared.Object.GetNamespace(), key.Namespace) {
			byConnection[key.String()] = append(byConnection[key.String()], declared)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(byConnection)) {
		streams := byConnection[name]
		key := catalog.ConnectionKey(streams[0])
		cluster := "of NatsConnection " + name
		connection := catalog.Find[natsv1beta1.NatsConnection](ctx, n.Catalog, key.Namespace, key.Name)
		if connection != nil {
			cluster = n.clusterName(ctx, connection)
		}

		for _, stream := range streams {
			names := JetStreamUse{Namespace: stream.Object.GetNamespace(), Cluster: cluster, Source: Source{FromStatus: true}}
			row := n.add(names, &storedStream{messages: stream.Status.Server.Messages, bytes: recordedBytes(stream)})
			row.include(recordedAt(stream))
		}
		n.addRecordedAccount(ctx, key, cluster, streams)
	}
}

func recordedBytes(stream managed.Resource) int64 {
	size := ptr.Deref(stream.Status.Server.Bytes, resource.Quantity{})
	return size.Value()
}

func recordedAt(stream managed.Resource) *metav1.Time {
	return cmp.Or(stream.Status.Server.ObservedTime, stream.Status.LastSyncedTime)
}

// addRecordedAccount compares the streams of one NatsConnection with the limits that their statuses have recorded. The
// account can have further streams, so its use is a lower bound.
func (n *natsReader) addRecordedAccount(
	ctx context.Context, connection client.ObjectKey, cluster string, streams []managed.Resource,
) {
	account := Account{Name: "of NatsConnection " + connection.String(), Cluster: cluster}
	tiers := map[string]jsapi.Limits{}
	for _, stream := range streams {
		account.include(recordedAt(stream))
		account.Streams.Used++
		storage := &account.Disk
		if declared, _ := stream.Spec.Declared(); declared.Text("storage") == storageMemory {
			storage = &account.Memory
		}
		storage.Used += recordedBytes(stream) * max(stream.Status.Server.ReplicaCount, 1)

		if limits := stream.Status.AccountLimits; limits.DiskBytes != nil || limits.MemoryBytes != nil || limits.Streams > 0 {
			tiers[fmt.Sprint("R", limits.Tier)] = jsapi.Limits{
				MaxStorage: ptr.Deref(limits.DiskBytes, -1), MaxMemory: ptr.Deref(limits.MemoryBytes, -1),
				MaxStreams: limits.Streams,
			}
		}
	}
	if len(tiers) == 0 {
		return
	}
	account.setLimits(tiers)

	account.ID = n.accountID(ctx, connection)
	known := lists.Find(n.report.Accounts, func(other Account) bool { return other.ID == account.ID && other.ID != "" })
	switch {
	case known == nil:
		n.report.Accounts = append(n.report.Accounts, account)
	case known.Cluster == "" || known.FromStatus: // its NatsAccount or another connection has the limits
		known.Cluster = cluster
		known.Streams.Used += account.Streams.Used
		known.Disk.Used += account.Disk.Used
		known.Memory.Used += account.Memory.Used
		known.include(account.ObservedTime)
	}
}
