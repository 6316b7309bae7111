package controller

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/progress"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// listingLifetime is how long the resources of one resync share a list.
const listingLifetime = 30 * time.Second

// maxName is the length limit of a server or Raft group name in status.
const maxName = 255

// An observation summarizes a server object.
type observation struct {
	digest   string // of the configuration
	marker   config.Marker
	server   v1beta1.ServerStatus
	contents lifecycle.Contents
	offline  []string // the servers of offline replicas
	copies   settled.Copies
	quota    quota.Stream
	overrun  monitorapi.Overrun
	// inactiveThreshold is how long the server keeps an unused consumer, or zero. inUse is true while a client waits.
	inactiveThreshold time.Duration
	inUse             bool
	// reading and filters describe a consumer. streamReplicas is the replica count of its stream, or 0 if it has its own.
	reading        progress.Reading
	filters        []string
	streamReplicas int64
}

func observe(info *jsapi.Info) observation {
	contents := lifecycle.ContentsOf(info)
	server := v1beta1.ServerStatus{
		Created:    info.CreatedAt(),
		RaftGroup:  msgfmt.Truncate(info.Cluster.RaftGroup, maxName),
		Leader:     msgfmt.Truncate(info.Cluster.Leader, maxName),
		Messages:   info.State.Messages,
		Checkpoint: contents.Checkpoint(),
		Origins:    observeOrigins(info),
	}

	if isStream := info.Config["retention"] != nil; isStream {
		server.ReplicaCount = max(info.Config.Int("num_replicas"), 1)
	}
	if info.State.Bytes > 0 {
		server.Bytes = apiresource.NewQuantity(info.State.Bytes, apiresource.BinarySI)
	}
	if contents.HadMessages {
		server.HadMessages = new(true)
	}

	var offline []string
	var copies settled.Copies
	for _, peer := range info.Cluster.Replicas {
		replica := replicaStatus(peer)
		server.Replicas = append(server.Replicas, replica)
		if peer.Offline {
			offline = append(offline, replica.Name)
		} else if !peer.Current && peer.Lag > 0 {
			last := info.State.LastSeq
			copies = append(copies, settled.CopyByLag("the replica", replica.Name, server.Leader, last, peer.Lag))
		}
	}

	var streamReplicas int64
	if info.Config.Int("num_replicas") == 0 {
		streamReplicas = int64(len(server.Replicas)) + 1
	}

	slices.SortFunc(server.Replicas, func(a, b v1beta1.ReplicaStatus) int { return cmp.Compare(a.Name, b.Name) })
	slices.Sort(offline)
	return observation{
		digest:   info.Config.Digest(),
		marker:   info.Config.Owner(),
		server:   server,
		contents: contents,
		offline:  offline,
		copies:   copies,
		quota:    quotaOf(info),
		overrun: monitorapi.OverrunOf(info.AckFloor.Position, info.Delivered.Position, info.Config.Text("ack_policy"),
			info.Config["flow_control"] == true),
		inactiveThreshold: time.Duration(info.Config.Int("inactive_threshold")),
		inUse:             info.NumWaiting > 0 || info.PushBound,
		reading:           progress.Read(info),
		filters:           jsapi.FiltersOf(info.Config),
		streamReplicas:    streamReplicas,
	}
}

// canExpireSoon reports whether the server may delete a consumer for inactivity before the next resync. The second
// period is a margin, because the server counts from the start of a pull request.
func (o observation) canExpireSoon(resyncPeriod time.Duration) bool {
	outlastsResync := o.inUse && o.inactiveThreshold > 2*resyncPeriod
	return o.inactiveThreshold > 0 && !outlastsResync
}

func replicaStatus(peer jsapi.Peer) v1beta1.ReplicaStatus {
	return v1beta1.ReplicaStatus{
		Name:    msgfmt.Truncate(cmp.Or(peer.Name, "unknown"), maxName),
		Current: new(peer.Current && !peer.Offline),
		Lag:     int64(min(peer.Lag, math.MaxInt64)),
	}
}

// listings shares one list among the resources whose resync is due at the same time. A list only confirms that nothing
// changed. Every action is based on a direct read.
type listings struct{ shared sync.Map }

type listingKey struct {
	conn   *nats.Conn
	stream string
	due    int64
}

// get returns the listed state of an object, or the zero value if the list failed or does not contain it.
func (l *listings) get(ctx context.Context, key listingKey, api jsapi.Client, name string) observation {
	load := sync.OnceValue(func() map[string]observation {
		ctx, lease := memlimit.Open(ctx)
		found := map[string]observation{}
		if err := api.List(ctx, func(name string, info *jsapi.Info) { found[name] = observe(info) }); err != nil {
			log.FromContext(ctx).Info("Cannot list JetStream objects; reading them individually", "error", err.Error())
		}
		lease.Release()
		new(memlimit.Cached).Set(memlimit.Namespace(ctx), found, listingLifetime, func() { l.shared.Delete(key) })
		return found
	})

	stored, _ := l.shared.LoadOrStore(key, load)
	list := stored.(func() map[string]observation)
	return list()[name]
}
