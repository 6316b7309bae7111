package connect

import (
	"context"
	"regexp"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// localURL matches a Service of a NatsCluster, or one of its Pods. Another domain can lead to another cluster.
var localURL = regexp.MustCompile(
	`^(?:\w+://)?(?:(?:[^.]+\.)?([^.]+)-headless|([^.]+))\.([^.:]+)(?:\.svc(?:\.cluster\.local\.?)?)?(?::\d+)?$`)

// Site completes site for the data behind a NatsConnection. It finds out who runs the servers only if that decides
// about the marked cluster.
func Site(
	ctx context.Context, cache, live client.Reader, name client.ObjectKey, site owner.Site, marked owner.Cluster,
) (_ owner.Site, err error) {
	if site.Admits(marked) {
		return site, nil
	}
	connection := &natsv1beta1.NatsConnection{}
	site.Via = connection
	if err := cache.Get(ctx, name, connection); err != nil || site.Admits(marked) {
		return site, err
	}
	for _, url := range connection.Spec.Servers {
		if site.RunsServers, err = runsAlone(ctx, live, url, connection.Spec.JetStreamDomain); !site.RunsServers {
			break
		}
	}
	return site, err
}

// runsAlone reports whether the URL and the domain lead only to the servers of a NatsCluster.
func runsAlone(ctx context.Context, live client.Reader, url, domain string) (bool, error) {
	parts := localURL.FindStringSubmatch(url)
	if parts == nil {
		return false, nil
	}
	cluster := &unstructured.Unstructured{} // the kind may not be installed
	cluster.SetGroupVersionKind(clusterv1beta1.GroupVersion.WithKind(clusterv1beta1.KindNatsCluster))
	err := live.Get(ctx, client.ObjectKey{Namespace: parts[3], Name: parts[1] + parts[2]}, cluster)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err) {
		return false, nil
	}
	spec, _ := cluster.Object["spec"].(map[string]any)
	own, _, _ := unstructured.NestedString(spec, "jetstream", "domain")
	return err == nil && spec["gateway"] == nil && spec["leafRemotes"] == nil && (domain == "" || domain == own), err
}
