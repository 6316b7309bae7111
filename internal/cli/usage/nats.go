package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/deadletters"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// JetStreamUse is what one namespace has in one account. It includes the namespace's undeclared streams.
type JetStreamUse struct {
	Namespace string `json:"namespace"`
	Cluster   string `json:"cluster"`
	Account   string `json:"account,omitempty"`
	// Streams includes key-value buckets and object stores.
	Streams  int64 `json:"streams"`
	Messages int64 `json:"messages"`
	// Bytes is the size of one replica.
	Bytes int64 `json:"bytes"`
	Source
}

// A natsReader assigns the streams on the servers to their resources.
type natsReader struct {
	reader
	resources []managed.Resource
	// byName has the resources by the name of their stream.
	byName map[string][]managed.Resource
	stored []*storedAccount
	// answered has the NatsConnections whose streams are all in stored.
	answered map[client.ObjectKey]bool
	// counted has the UIDs of the resources whose stream was found.
	counted map[string]bool
	rows    map[JetStreamUse]*JetStreamUse
	// installations caches installationFor by namespace, and accountIDs caches the account of each NatsConnection.
	installations map[string]installation
	accountIDs    map[client.ObjectKey]string
	// lists has the NatsConsumers by the name of their list of dead letters. It is read on first use.
	lists map[string][]*natsjetstream.NatsConsumer
}

func newNATSReader(ctx context.Context, r reader) *natsReader {
	n := &natsReader{
		reader: r, resources: r.Streams(ctx), byName: map[string][]managed.Resource{},
		answered: map[client.ObjectKey]bool{}, counted: map[string]bool{}, rows: map[JetStreamUse]*JetStreamUse{},
		installations: map[string]installation{}, accountIDs: map[client.ObjectKey]string{},
	}
	for _, declared := range n.resources {
		name := declared.Spec.ServerName()
		n.byName[name] = append(n.byName[name], declared)
	}
	return n
}

func (r reader) readNATS(ctx context.Context) {
	n := newNATSReader(ctx, r)
	complete := n.queryAll(ctx)
	n.findOwnStreams()
	accounts := n.describeAccounts(ctx, complete)
	for i, account := range n.stored {
		n.addAccount(ctx, account, accounts[i])
	}
	for _, account := range accounts[len(n.stored):] {
		if r.selects(account.Namespace, account.home) {
			r.report.Accounts = append(r.report.Accounts, account)
		}
	}
	n.addLastKnown(ctx)

	for row := range maps.Values(n.rows) {
		r.report.JetStream = append(r.report.JetStream, *row)
	}
	slices.SortFunc(r.report.JetStream, func(a, b JetStreamUse) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Cluster, b.Cluster),
			cmp.Compare(a.Account, b.Account))
	})
	slices.SortFunc(r.report.Accounts, func(a, b Account) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Name, b.Name))
	})
}

// queryAll queries each NatsCluster, and then the NatsConnections that lead elsewhere. It returns the clusters whose
// servers have all answered.
func (n *natsReader) queryAll(ctx context.Context) (complete []*natscluster.NatsCluster) {
	var reached []*natscluster.NatsCluster
	for _, cluster := range catalog.All[natscluster.NatsCluster](ctx, n.Catalog) {
		if cluster.Spec.JetStream == nil {
			reached = append(reached, cluster)
			continue
		}

		accounts, err := n.queryCluster(ctx, cluster)
		n.stored = append(n.stored, accounts...)
		if err == nil {
			complete = append(complete, cluster)
		} else {
			n.fail("NatsCluster "+client.ObjectKeyFromObject(cluster).String(), err, n.isUsed(ctx, cluster))
		}
		if !kube.IsDenied(err) {
			reached = append(reached, cluster)
		}
	}

	used := map[client.ObjectKey]bool{}
	for _, declared := range n.resources {
		if key := catalog.ConnectionKey(declared); n.selects(declared.Object.GetNamespace(), key.Namespace) {
			used[key] = true
		}
	}
	namespaces := lists.Map(slices.Collect(maps.Keys(used)), func(key client.ObjectKey) string { return key.Namespace })
	for _, connection := range catalog.All[natsv1beta1.NatsConnection](ctx, n.Catalog, lists.Unique(namespaces)...) {
		key := client.ObjectKeyFromObject(connection)
		if cluster := n.ClusterOf(ctx, connection); slices.Contains(reached, cluster) {
			n.answered[key] = slices.Contains(complete, cluster) && storesAllStreams(cluster)
		} else if used[key] || (n.selects(key.Namespace) && isConnected(connection)) {
			n.addConnection(ctx, connection, used[key])
		}
	}
	return complete
}

// storesAllStreams is false if the cluster's clients can have streams on the servers of another NATS cluster.
func storesAllStreams(cluster *natscluster.NatsCluster) bool {
	return cluster.Spec.Gateway == nil && len(cluster.Spec.LeafRemotes) == 0
}

func isConnected(connection *natsv1beta1.NatsConnection) bool {
	ready := meta.FindStatusCondition(connection.Status.Conditions, "Ready")
	return ready != nil && ready.Reason == natsv1beta1.ReasonConnected
}

// addConnection adds the account of a connection, unless another address or connection has already shown its streams.
// A connection that no stream uses need not have JetStream.
func (n *natsReader) addConnection(ctx context.Context, connection *natsv1beta1.NatsConnection, isUsed bool) {
	key := client.ObjectKeyFromObject(connection)
	account, err := n.queryConnection(ctx, connection)
	n.answered[key] = err == nil
	if err != nil && (isUsed || account != nil) {
		n.fail("NatsConnection "+key.String(), err, true /* isUsed */)
	}
	if account != nil && !slices.ContainsFunc(n.stored, account.isSameAs) {
		n.stored = append(n.stored, account)
	}
}

func (a *storedAccount) isSameAs(other *storedAccount) bool {
	for name, stream := range a.streams {
		if twin := other.streams[name]; twin != nil && slices.ContainsFunc(twin.created, stream.created[0].Equal) {
			return true
		}
	}
	return len(a.streams) == 0 && len(other.streams) == 0 && a.id == other.id && a.cluster == other.cluster
}

// findOwnStreams sets n.counted.
func (n *natsReader) findOwnStreams() {
	for _, account := range n.stored {
		for _, stream := range account.streams {
			if declared := lists.Find(n.byName[stream.name], stream.belongsTo); declared != nil {
				n.counted[declared.UID()] = true
			}
		}
	}
}

// addAccount adds an account and its streams to the report.
func (n *natsReader) addAccount(ctx context.Context, stored *storedAccount, account Account) {
	isSelected := n.selects(account.Namespace, stored.home)
	isShown := isSelected
	for _, stream := range stored.streams {
		identity, isMarked := owner.Parse(stream.identity)
		namespace := cmp.Or(identity.Namespace, account.Namespace)
		declared := n.consumerWithList(ctx, stored, stream.name)
		if own := lists.Find(n.byName[stream.name], stream.belongsTo); own != nil {
			declared = own.Object
		}
		if declared != nil {
			namespace = declared.GetNamespace()
		}
		if !isSelected && !n.selects(namespace) {
			continue
		}

		isShown = true
		if declared == nil && (!isMarked || n.SeesStreams(ctx, namespace)) {
			n.record(ctx, stored, Undeclared{
				Type: "stream", Cluster: stored.cluster, Account: account.Name, Name: stream.name, Namespace: namespace,
				Items: stream.messages, Bytes: stream.bytes, Origin: stream.origin(n.installationFor(ctx, stored.home)),
			})
		}
		if namespace != "" {
			n.add(JetStreamUse{Namespace: namespace, Cluster: stored.cluster, Account: account.Name}, stream)
		}
	}

	isGone := account.Removed && len(stored.streams) == 0 // a server reports a removed account until it restarts
	if isShown && !isGone {
		n.report.Accounts = append(n.report.Accounts, account)
	}
}

// record adds a stream that no resource manages to the report. A resource of its name that has no stream of its own
// declares it, unless that resource is known to use another account.
func (n *natsReader) record(ctx context.Context, stored *storedAccount, found Undeclared) {
	for _, declared := range n.byName[found.Name] {
		if n.counted[declared.UID()] {
			continue
		}
		if id := n.accountID(ctx, catalog.ConnectionKey(declared)); id == "" || id == stored.id {
			n.notePending(found, declared.Kind(), declared.Object)
			return
		}
	}
	n.report.Undeclared = append(n.report.Undeclared, found)
}

// accountID returns the account that a NatsConnection logs in to, or "" if that is unknown.
func (n *natsReader) accountID(ctx context.Context, key client.ObjectKey) string {
	if _, isKnown := n.accountIDs[key]; isKnown {
		return n.accountIDs[key]
	}
	if connection := catalog.Find[natsv1beta1.NatsConnection](ctx, n.Catalog, key.Namespace, key.Name); connection != nil {
		n.accountIDs[key] = n.AccountOf(ctx, connection)
	}
	return n.accountIDs[key]
}

// installationFor returns the installation of the JetStream controller that watches the namespace.
func (n *natsReader) installationFor(ctx context.Context, namespace string) installation {
	if _, isKnown := n.installations[namespace]; !isKnown {
		n.installations[namespace] = n.installationOf(ctx, kube.JetStreamController, namespace)
	}
	return n.installations[namespace]
}

// belongsTo reports whether a resource that declares a stream of this name means this one. The creation time
// identifies a stream whose marker a client has removed.
func (s *storedStream) belongsTo(declared managed.Resource) bool {
	identity, _ := owner.Parse(s.identity)
	created, err := time.Parse(time.RFC3339Nano, string(declared.Status.Server.Created))
	isNamed := identity.Kind == declared.Kind() && identity.Namespace == declared.Object.GetNamespace() &&
		identity.Name == declared.Object.GetName()
	if s.uid == "" {
		return err == nil && slices.ContainsFunc(s.created, created.Equal)
	}
	// A resource that was recreated has not reclaimed its stream yet, unless it has another one.
	return s.uid == declared.UID() || (isNamed && err != nil)
}

func (s *storedStream) origin(own installation) string {
	identity, isMarked := owner.Parse(s.identity)
	switch {
	case strings.HasPrefix(s.name, "$MQTT_"):
		return "the servers keep it for MQTT clients"
	case !isMarked && strings.HasPrefix(s.name, deadletters.NamePrefix):
		return "dead letters that a NatsConsumer has left"
	case !isMarked:
		return originUnmanaged
	case identity.ID != own.id || own.isElsewhere(s.ownerCluster):
		return originElsewhere
	}
	return "left by " + identity.Kind + " " + identity.Name
}

// add counts a stream in the row that has the names in key, and returns that row.
func (n *natsReader) add(key JetStreamUse, stream *storedStream) *JetStreamUse {
	row := cmp.Or(n.rows[key], new(key))
	n.rows[key] = row
	row.Streams++
	row.Messages += stream.messages
	row.Bytes += stream.bytes
	return row
}
