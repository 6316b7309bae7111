package connect

import (
	"cmp"
	"net"
	"net/url"
	"strings"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Servers returns the URLs of a connection in a form that means the same in every namespace. A host name without a dot,
// other than localhost, becomes NAME.NAMESPACE.svc with the connection's namespace. TLS verifies that longer name.
func Servers(connection *natsv1beta1.NatsConnection) []string {
	return lists.Map(connection.Spec.Servers, func(server string) string { return qualify(server, connection.Namespace) })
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
	if cluster, isLocal := clusterAt(host); isLocal && strings.Contains(host, ".svc") {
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
