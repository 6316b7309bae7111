package usage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/hostname"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

const storageMemory = "memory"

// A storedAccount is what the servers of one cluster report about an account.
type storedAccount struct {
	// cluster is NAMESPACE/NAME of a NatsCluster, or else the host that a NatsConnection names.
	cluster string
	// home is the namespace of that NatsCluster or NatsConnection.
	home string
	// id is the public key or the static name, and name is for display.
	id, name string
	use      AccountUse
	streams  map[string]*storedStream
}

// A storedStream has the counters of a stream's fullest replica.
type storedStream struct {
	name            string
	created         []time.Time
	messages, bytes int64
	// uid, identity and ownerCluster are those of the ownership marker.
	uid, identity string
	ownerCluster  owner.Cluster
}

// queryCluster returns the accounts of a NatsCluster from the monitoring ports, which need no login and also show the
// accounts that have no user left. After an error, it returns what the other servers have reported.
func (r reader) queryCluster(ctx context.Context, cluster *natscluster.NatsCluster) ([]*storedAccount, error) {
	var list corev1.PodList
	err := r.Session.List(ctx, &list, client.InNamespace(cluster.Namespace),
		client.MatchingLabels{natscluster.LabelCluster: cluster.Name})
	if err != nil {
		return nil, err
	}
	servers := lists.Filter(list.Items, func(pod corev1.Pod) bool {
		return pod.Status.Phase == corev1.PodRunning && pod.Spec.RestartPolicy == corev1.RestartPolicyAlways
	})

	dialer := r.Session.Dialer(cluster.Namespace)
	if err := dialer.Prepare(ctx, natscluster.LabelCluster, cluster.Name); err != nil {
		return nil, err
	}
	monitor := monitorapi.Client{HTTP: &http.Client{Transport: dialer.Transport()}}
	replies := make([]monitorapi.Jsz, len(servers))
	errs := make([]error, len(servers))
	var group sync.WaitGroup
	for i, pod := range servers {
		group.Go(func() {
			address := net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(render.PortMonitor))
			replies[i], errs[i] = monitor.Streams(ctx, "http://"+address)
			if errs[i] == nil && replies[i].Disabled {
				errs[i] = fmt.Errorf("JetStream is not running in Pod %s", pod.Name)
			}
		})
	}
	group.Wait()

	err = cmp.Or(errs...)
	if len(servers) < int(cluster.Spec.Replicas) {
		err = fmt.Errorf("only %d of its %d servers are running", len(servers), cluster.Spec.Replicas)
	}
	return mergeReplies(client.ObjectKeyFromObject(cluster), replies), err
}

func mergeReplies(cluster client.ObjectKey, replies []monitorapi.Jsz) []*storedAccount {
	accounts := map[string]*storedAccount{}
	for _, reply := range replies {
		for _, reported := range reply.Accounts {
			account := cmp.Or(accounts[reported.ID], &storedAccount{
				cluster: cluster.String(), home: cluster.Namespace, id: reported.ID, name: cmp.Or(reported.Name, reported.ID),
				streams: map[string]*storedStream{},
			})
			accounts[reported.ID] = account
			if reported.MaxStorage != 0 || reported.MaxMemory != 0 { // both are zero with tiers
				account.use.Disk.Limit = limitOf(int64(reported.MaxStorage))
				account.use.Memory.Limit = limitOf(int64(reported.MaxMemory))
			}
			for _, replica := range reported.Streams {
				account.addReplica(replica)
			}
		}
	}
	return slices.Collect(maps.Values(accounts))
}

func (a *storedAccount) addReplica(replica monitorapi.Stream) {
	stream := cmp.Or(a.streams[replica.Name], &storedStream{name: replica.Name})
	a.streams[replica.Name] = stream
	stream.created = append(stream.created, replica.Created)
	stream.messages = max(stream.messages, int64(replica.State.Messages))
	stream.bytes = max(stream.bytes, int64(replica.State.Bytes))

	config := cmp.Or(replica.Config, &monitorapi.StreamConfig{})
	stream.uid = cmp.Or(stream.uid, config.Metadata.Owner)
	stream.identity = cmp.Or(stream.identity, config.Metadata.Identity)
	stream.ownerCluster = cmp.Or(stream.ownerCluster, owner.ParseCluster(config.Metadata.Cluster))
	if config.Storage == storageMemory {
		a.use.Memory.Used += int64(replica.State.Bytes)
	} else {
		a.use.Disk.Used += int64(replica.State.Bytes)
	}
}

// queryConnection returns the account of a NatsConnection. It returns both an account and an error if some streams did
// not answer.
func (r reader) queryConnection(ctx context.Context, connection *natsv1beta1.NatsConnection) (*storedAccount, error) {
	api, err := r.JetStream(ctx, connection)
	if err != nil {
		return nil, err
	}
	info, err := jsapi.Client{Transport: api}.Account(ctx)
	if err != nil {
		return nil, err
	}

	account := &storedAccount{
		cluster: r.clusterName(ctx, connection), home: connection.Namespace, id: r.AccountOf(ctx, connection),
		streams: map[string]*storedStream{},
	}
	account.id = cmp.Or(account.id, "of NatsConnection "+client.ObjectKeyFromObject(connection).String())
	account.name = account.id
	account.use.Disk.Used = info.Storage
	account.use.Memory.Used = info.Memory
	tiers := map[string]jsapi.Limits{"": info.Limits}
	if info.HasTiers() {
		clear(tiers)
		for name, tier := range info.Tiers {
			tiers[name] = tier.Limits
		}
	}
	account.use.setLimits(tiers)

	missing, err := jsapi.Client{Transport: api}.ListAndFindMissing(ctx, func(name string, stream *jsapi.Info) {
		marker := stream.Config.Owner()
		account.streams[name] = &storedStream{
			name: name, created: []time.Time{stream.Created}, messages: stream.State.Messages, bytes: stream.State.Bytes,
			uid: marker.UID, identity: marker.Identity, ownerCluster: marker.Cluster,
		}
	})
	if err != nil {
		return nil, err
	}
	if len(missing) > 0 {
		return account, fmt.Errorf("these streams did not answer: %s", msgfmt.Names(missing))
	}
	return account, nil
}

// clusterName returns the NatsCluster of a connection, or else its first host and its JetStream domain.
func (r reader) clusterName(ctx context.Context, connection *natsv1beta1.NatsConnection) string {
	if cluster := r.ClusterOf(ctx, connection); cluster != nil {
		return client.ObjectKeyFromObject(cluster).String()
	}

	host := hostname.Of(cmp.Or(connect.Servers(connection)...))
	if domain := connection.Spec.JetStreamDomain; domain != "" {
		return host + " (" + domain + ")"
	}
	return host
}
