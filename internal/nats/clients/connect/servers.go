package connect

import (
	"cmp"
	"net"
	"net/url"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/hostname"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Servers returns the URLs of a connection in a form that means the same in every namespace. A host name without a dot,
// other than localhost, becomes NAME.NAMESPACE.svc with the connection's namespace. TLS verifies that longer name.
func Servers(connection *natsv1beta1.NatsConnection) []string {
	return lists.Map(connection.Spec.Servers, func(server string) string { return qualify(server, connection.Namespace) })
}

// ClustersAt returns, for each URL, the NatsCluster whose Service it would name. That resource may not exist. The key
// is empty for a URL that names no Service. Short names must have been qualified, as by Servers.
func ClustersAt(servers []string) []client.ObjectKey { return lists.Map(servers, clusterAt) }

// ClusterOf returns the NatsCluster that a connection's first URL would name.
func ClusterOf(connection *natsv1beta1.NatsConnection) (key client.ObjectKey, isAddressed bool) {
	key = clusterAt(cmp.Or(Servers(connection)...))
	return key, key.Name != ""
}

// Namespaces returns those of the Services that the URLs name, sorted, together with the given ones.
func Namespaces(servers []string, others ...string) []string {
	named := lists.Map(ClustersAt(servers), func(key client.ObjectKey) string { return key.Namespace })
	return sets.List(sets.New(named...).Insert(others...).Delete(""))
}

func clusterAt(server string) client.ObjectKey {
	service := hostname.Service(hostname.Of(server), "")
	if service.Namespace == "" {
		return client.ObjectKey{}
	}
	service.Name = strings.TrimSuffix(service.Name, hostname.HeadlessSuffix)
	return service
}

// localClusterAt is clusterAt for decisions that waive a consent or a revocation. Those need to know that the URL does
// not lead to another Kubernetes cluster.
func localClusterAt(server string) (key client.ObjectKey, isLocal bool) {
	if hostname.HasCustomDomain(hostname.Of(server)) {
		return key, false
	}
	key = clusterAt(server)
	return key, key.Name != ""
}

// Endpoint returns the host and the port of a URL that Servers has returned. It has one form for all names of the
// Services and Pods of a NatsCluster.
func Endpoint(server string) string {
	if !strings.Contains(server, "://") {
		server = "nats://" + server
	}
	parsed, err := url.Parse(server)
	if err != nil {
		return server
	}

	host := strings.ToLower(parsed.Hostname())
	if cluster, isLocal := localClusterAt(host); isLocal && strings.Contains(host, ".svc") {
		host = cluster.String()
	}
	defaultPorts := map[string]string{"ws": "80", "wss": "443"}
	return net.JoinHostPort(host, cmp.Or(parsed.Port(), defaultPorts[parsed.Scheme], "4222"))
}

// qualify adds the namespace to a short host name. It returns any other URL unchanged, including an invalid one.
func qualify(server, namespace string) string {
	address := server
	if _, rest, hasScheme := strings.Cut(server, "://"); hasScheme {
		address = rest
	}

	parsed, err := url.Parse("nats://" + address)
	if err != nil || parsed.User != nil {
		return server
	}

	host := parsed.Hostname()
	rest, startsWithHost := strings.CutPrefix(address, host)
	isShort := host != "" && !strings.ContainsAny(host, ".:") && !strings.EqualFold(host, "localhost")
	if !startsWithHost || !isShort {
		return server
	}
	return strings.TrimSuffix(server, rest) + "." + namespace + ".svc" + rest
}
