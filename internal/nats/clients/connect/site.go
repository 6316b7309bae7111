package connect

import (
	"context"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Site completes site for the data behind a NatsConnection. It checks whether this Kubernetes cluster runs the servers
// only if site does not already admit the marked cluster.
func Site(
	ctx context.Context, cache, live client.Reader, name client.ObjectKey, site owner.Site, marked owner.Cluster,
) (owner.Site, error) {
	if site.Admits(marked) {
		return site, nil
	}

	connection := &natsv1beta1.NatsConnection{}
	site.Via = connection
	if err := cache.Get(ctx, name, connection); err != nil {
		return site, err
	}
	if site.Admits(marked) { // the NatsConnection has the user's consent
		return site, nil
	}

	var err error
	for _, url := range Servers(connection) {
		site.RunsServers, err = runsAlone(ctx, live, url, connection.Spec.JetStreamDomain)
		if !site.RunsServers {
			break
		}
	}
	return site, err
}

// NamesOnlyMissingClusters reports whether every server of a NatsConnection is a Service of this Kubernetes cluster
// whose NatsCluster does not exist. That is also true of servers that Holdfast does not run, so it means that they are
// gone only if they do not respond. It returns false after a failed read.
func NamesOnlyMissingClusters(ctx context.Context, cache, live client.Reader, name client.ObjectKey) bool {
	connection := &natsv1beta1.NatsConnection{}
	if err := cache.Get(ctx, name, connection); err != nil {
		return false
	}

	return lists.All(Servers(connection), func(url string) bool {
		key, isLocal := localClusterAt(url)
		if !isLocal || !strings.Contains(url, ".svc") { // nats.example could be a public host
			return false
		}
		_, err := readCluster(ctx, live, key)
		return apierrors.IsNotFound(err)
	})
}

// SoleCluster returns the NatsCluster that runs every server of a NatsConnection and shares its accounts with no other
// servers. The key is empty if there is none. With an error, it is the NatsCluster that could not be read.
func SoleCluster(ctx context.Context, cache, live client.Reader, name client.ObjectKey) (client.ObjectKey, error) {
	connection := &natsv1beta1.NatsConnection{}
	if err := cache.Get(ctx, name, connection); err != nil {
		return client.ObjectKey{}, err
	}

	key, isAddressed := ClusterOf(connection)
	isSame := func(url string) bool {
		other, _ := localClusterAt(url)
		return other == key
	}
	if !isAddressed || !lists.All(Servers(connection), isSame) {
		return client.ObjectKey{}, nil
	}

	cluster, err := readCluster(ctx, live, key)
	if err == nil && !isIsolated(cluster) {
		return client.ObjectKey{}, nil
	}
	return key, err
}

func isIsolated(cluster *unstructured.Unstructured) bool {
	spec, _ := cluster.Object["spec"].(map[string]any)
	return spec["gateway"] == nil && spec["leafRemotes"] == nil
}

func readCluster(ctx context.Context, live client.Reader, key client.ObjectKey) (*unstructured.Unstructured, error) {
	cluster := &unstructured.Unstructured{} // the kind may not be installed
	cluster.SetGroupVersionKind(clusterv1beta1.GroupVersion.WithKind(clusterv1beta1.KindNatsCluster))
	return cluster, live.Get(ctx, key, cluster)
}

// runsAlone reports whether the URL and the domain lead only to the servers of a NatsCluster.
func runsAlone(ctx context.Context, live client.Reader, url, domain string) (bool, error) {
	key, isLocal := localClusterAt(url)
	if !isLocal {
		return false, nil
	}

	cluster, err := readCluster(ctx, live, key)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	own, _, _ := unstructured.NestedString(cluster.Object, "spec", "jetstream", "domain")
	return isIsolated(cluster) && (domain == "" || domain == own), nil
}
