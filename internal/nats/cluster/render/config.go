package render

import (
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// metadataRevision is the key of server_metadata under which a server reports the revision that it runs:
// /varz shows it as metadata.config_revision.
const metadataRevision = "config_revision"

// config is nats.conf. nats-server accepts JSON and rejects unknown keys. plan.sections adds the optional parts.
type config struct {
	ServerName string `json:"server_name"`
	Listen     string `json:"listen"`
	// HTTP is the port of the monitoring listener, on the address of the client listener.
	HTTP    int    `json:"http"`
	PIDFile string `json:"pid_file"`
	// In lame duck mode the server waits for the grace period, then disconnects clients over the remaining duration.
	LameDuckDuration    string            `json:"lame_duck_duration"`
	LameDuckGracePeriod string            `json:"lame_duck_grace_period"`
	ServerTags          []string          `json:"server_tags,omitempty"`
	ServerMetadata      map[string]string `json:"server_metadata,omitempty"`
	MaxPayload          int64             `json:"max_payload,omitempty"`
	MaxControlLine      int               `json:"max_control_line,omitempty"`
	TLS                 *tlsConfig        `json:"tls,omitempty"`
	Cluster             *clusterConfig    `json:"cluster,omitempty"`
	JetStream           *jetStreamConfig  `json:"jetstream,omitempty"`
	// Operator is the NATS operator JWT. SystemAccount is a public key, or the name of a static account.
	Operator        string            `json:"operator,omitempty"`
	SystemAccount   string            `json:"system_account,omitempty"`
	Resolver        *resolverConfig   `json:"resolver,omitempty"`
	ResolverPreload map[string]string `json:"resolver_preload,omitempty"`
}

// resolverConfig configures the storage of account JWTs. A full resolver stores all accounts, and a cache resolver only
// recently used ones.
type resolverConfig struct {
	Type        string `json:"type"`
	Dir         string `json:"dir"`
	AllowDelete bool   `json:"allow_delete,omitempty"`
	// Interval is the period for syncing accounts with other servers. There is no sync at startup.
	Interval string `json:"interval,omitempty"`
}

type tlsConfig struct {
	CertFile string `json:"cert_file"`
	KeyFile  string `json:"key_file"`
	// CAFile verifies other servers and, with Verify, clients.
	CAFile string `json:"ca_file,omitempty"`
	Verify bool   `json:"verify,omitempty"`
	Map    bool   `json:"verify_and_map,omitempty"`
}

type clusterConfig struct {
	Name   string     `json:"name"`
	Listen string     `json:"listen"`
	Routes []string   `json:"routes"`
	TLS    *tlsConfig `json:"tls,omitempty"`
}

type jetStreamConfig struct {
	StoreDir       string `json:"store_dir"`
	Domain         string `json:"domain,omitempty"`
	MaxMemoryStore int64  `json:"max_memory_store,omitempty"`
	MaxFileStore   int64  `json:"max_file_store,omitempty"`
	SyncInterval   string `json:"sync_interval,omitempty"`
	UniqueTag      string `json:"unique_tag,omitempty"`
}

// configFor returns one server's configuration, without the revision.
func configFor(p plan, ordinal int) config {
	out := config{
		ServerName:          ServerName(p.cluster.Name, ordinal),
		Listen:              fmt.Sprintf("0.0.0.0:%d", PortClient),
		HTTP:                PortMonitor,
		PIDFile:             filePID,
		LameDuckDuration:    formatSeconds(lameDuckDuration(p.cluster.Spec.LameDuck)),
		LameDuckGracePeriod: formatSeconds(lameDuckGracePeriod(p.cluster.Spec.LameDuck)),
		SystemAccount:       p.systemAccount(),
		ServerTags:          tags(p.cluster.Spec.ServerTags),
	}

	if size := p.cluster.Spec.MaxPayload; size != nil {
		out.MaxPayload = size.Value()
	}
	if p.clientTLS != nil {
		out.TLS = p.listenerTLSAt(Client, dirClientTLS)
	}
	if p.clustered() {
		out.Cluster = &clusterConfig{
			Name:   p.cluster.Name,
			Listen: fmt.Sprintf("0.0.0.0:%d", portRoute),
			Routes: append(routes(p), p.predecessorRoutes()...),
		}
		if p.routesTLS != nil {
			out.Cluster.TLS = tlsAt(dirRoutesTLS)
			out.Cluster.TLS.CAFile = dirRoutesTLS + "/" + KeyCA
		}
	}

	if p.cluster.Spec.JetStream != nil {
		out.JetStream = &jetStreamConfig{
			StoreDir:       storeDir(p.hasPredecessor(out.ServerName)),
			Domain:         p.cluster.Spec.JetStream.Domain,
			MaxMemoryStore: p.limits.memory,
			MaxFileStore:   p.limitsOfServer(out.ServerName).file,
			SyncInterval:   syncInterval(p.cluster.Spec.JetStream),
		}
		if p.spread == SpreadOn {
			out.JetStream.UniqueTag = monitorapi.TagZone
		}
	}

	if p.trust != nil {
		out.Operator = p.trust.OperatorJWT
		out.MaxControlLine = maxControlLine(p.cluster.Spec.Version)
		out.Resolver = resolverFor(p.resolverKind())
		if p.resolverKind() == v1beta1.ResolverFull && AccountSyncTime(p.cluster) > 0 {
			out.Resolver.Interval = accountInterval.String()
		}
	}
	return out
}

// maxControlLine returns the max_control_line with which a server accepts a login of 64 KiB, or 0 if that is its
// default. The earlier limit of 4 KiB is too small for the JWT of a user with access to a few buckets.
func maxControlLine(serverVersion string) int {
	parsed, err := version.ParseGeneric(serverVersion)
	if err == nil && parsed.AtLeast(version.MustParseGeneric("2.15.4")) {
		return 0
	}
	return 64 << 10
}

// accountInterval is the account sync period for servers without a PVC, which restart with no accounts. A whole rollout
// could finish within the default of one minute.
const accountInterval = 10 * time.Second

// AccountSyncTime returns the uptime that a restarted server needs to fetch account JWTs from its peers. It returns 0
// if no sync is needed or possible, for example with a PVC or a single server.
func AccountSyncTime(cluster *v1beta1.NatsCluster) time.Duration {
	spec := cluster.Spec
	syncsAccounts := spec.Auth != nil && spec.Auth.Resolver != v1beta1.ResolverCache
	hasPVC := spec.JetStream != nil && spec.JetStream.VolumeClaimTemplate != nil
	if !syncsAccounts || spec.Replicas == 1 || hasPVC {
		return 0
	}
	return 2 * accountInterval
}

func resolverFor(kind v1beta1.ResolverKind) *resolverConfig {
	if kind == v1beta1.ResolverCache {
		return &resolverConfig{Type: "cache", Dir: dirResolver}
	}
	return &resolverConfig{Type: "full", Dir: dirResolver, AllowDelete: true}
}

// preload supplies the system account JWT, which a server needs before it can reach its peers.
func (t *Trust) preload() map[string]string {
	if t == nil {
		return nil
	}
	return map[string]string{t.SystemAccount: t.SystemAccountJWT}
}

func tlsAt(dir string) *tlsConfig {
	return &tlsConfig{CertFile: dir + "/" + corev1.TLSCertKey, KeyFile: dir + "/" + corev1.TLSPrivateKeyKey}
}

// routes lists every server, including the one being configured. nats-server ignores the route to itself but uses the
// number of routes as the initial size of the meta group.
func routes(p plan) []string {
	var out []string
	for ordinal := range maxReplicas + 1 { // one more for a spare server
		if ordinal < Size(p.cluster) || slices.Contains(p.leaving, ordinal) {
			out = append(out, fmt.Sprintf("nats-route://%s:%d", RouteHost(p.cluster, ordinal), portRoute))
		}
	}
	return out
}

func tags(from map[string]string) []string {
	return lists.Map(slices.Sorted(maps.Keys(from)), func(key string) string { return key + ":" + from[key] })
}
