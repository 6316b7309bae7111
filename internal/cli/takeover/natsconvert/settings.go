package natsconvert

import (
	"fmt"
	"math"
	"net/url"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// unchanged lists the settings that go to spec.extraConfig as they are, by section. None is a secret or names a file
// that the server reads.
var unchanged = map[string]string{
	"": `allow_non_tls client_advertise connect_error_reports debug default_js_domain disable_sublist_cache
		feature_flags log_file log_max_num log_size_limit logfile logfile_max_num logfile_size_limit logtime logtime_utc
		max_closed_clients max_conn max_connections max_control_line max_pending max_sub_tokens max_subs
		max_subscription_tokens max_subscriptions max_traced_msg_len no_fast_producer_stall no_sublist_cache ping_interval
		ping_max prof_block_rate prof_port reconnect_error_reports remote_syslog resolver_pinned_accounts syslog trace
		trace_headers trace_verbose write_deadline write_timeout`,
	"tls": `allow_insecure_cipher_suites cipher_suites connection_rate_limit curve_preferences first handshake_first
		immediate min_version timeout`,
	"cluster": `accounts compression connect_backoff connect_retries no_advertise permissions ping_interval ping_max
		pool_size write_deadline write_timeout`,
	"jetstream": `extension_hint info_queue_limit limits max_buffered_msgs max_buffered_size max_concurrent_io
		max_outstanding_catchup meta_compact meta_compact_size meta_compact_sync request_queue_limit strict`,
	render.WebSocket: `allow_origin allow_origins allowed_origin allowed_origins compress compression handshake_timeout
		headers jwt_cookie origin origins pass_cookie ping_interval same_origin token_cookie user_cookie`,
	render.MQTT: `ack_wait ackwait api_timeout consumer_auto_cleanup consumer_inactive_threshold consumer_memory_storage
		consumer_replicas downgrade_qos2_subscribe js_api_timeout js_domain max_ack_pending max_inflight max_pending
		reject_qos2_publish stream_replicas`,
}

// keepUnchanged moves the settings that unchanged lists for a section.
func (c *conversion) keepUnchanged(from *section, name string) {
	object := map[string]any{}
	from.copyTo(object, unchanged[name])
	if len(object) > 0 {
		c.extra[name] = object
	}
}

// The fixed ports of a NatsCluster, by their names in the chart.
var ports = map[string]int64{
	portClient: render.PortClient, portMonitor: render.PortMonitor, portRoutes: 6222,
	render.WebSocket: 8080, render.MQTT: 1883,
}

const (
	portClient  = "nats"
	portMonitor = "monitor"
	portRoutes  = "cluster"
)

func (c *conversion) convertConfig(config *section) {
	c.convertServer(config)
	c.convertClientTLS(config)
	c.convertRoutes(c.child(config, "cluster"))
	c.convertJetStream(config)
	c.convertListeners(config)
	if config.find(operatorKeys...) != "" {
		c.convertOperator(config)
	} else {
		c.convertStaticAuth(config)
	}

	config.copyTo(c.extra, unchanged[""])
	c.rejectOtherSettings()
}

func (c *conversion) convertServer(config *section) {
	if textOf(config.values[config.find("server_name")]) != podName {
		c.plan.Refuse("The servers are not named after their Pods, and JetStream cannot rename a server. %s", useBackup)
	}

	config.discard("server_name")
	config.discard("pid_file", "pidfile")
	c.checkPort(config, portClient, "port")
	c.checkPort(config, portMonitor, "http_port", "monitor_port", "http")
	if config.discard("server_metadata") {
		c.drop("server_metadata, which the operator sets")
	}

	if size, isSet := takeAs[int64](config, "max_payload"); isSet {
		c.spec.MaxPayload = resource.NewQuantity(size, resource.BinarySI)
	}

	c.spec.LameDuck.Duration = seconds(config.duration("lame_duck_duration"))
	c.spec.LameDuck.GracePeriod = seconds(config.duration("lame_duck_grace_period"))
	for _, tag := range texts[string](config, "server_tags") {
		key, value, isPair := strings.Cut(tag, ":")
		if _, repeats := c.spec.ServerTags[key]; repeats || !isPair {
			c.plan.Block("The server tag %q is not KEY:VALUE with a key of its own. Change it, and the placement of the "+
				"streams that use it", tag)
			continue
		}

		if c.spec.ServerTags == nil {
			c.spec.ServerTags = map[string]string{}
		}
		c.spec.ServerTags[key] = value
	}
}

// seconds rounds a duration up to whole seconds. Zero stays unset.
func seconds(duration time.Duration) common.WholeDuration {
	if duration == 0 {
		return ""
	}
	return common.WholeDuration(fmt.Sprintf("%.0fs", math.Ceil(duration.Seconds())))
}

// checkPort blocks unless the listener has the port that a NatsCluster gives it.
func (c *conversion) checkPort(block *section, listener string, names ...string) {
	block.takeDefault("0.0.0.0", "host", "net")
	if port, _ := takeAs[int64](block, names...); port != ports[listener] {
		c.plan.Block("A NatsCluster needs %s%s: %d. Set config.%s.port to that with helm upgrade", block.path, names[0],
			ports[listener], listener)
	}
}

func (c *conversion) convertRoutes(cluster *section) {
	if cluster.exists() != (c.spec.Replicas > 1) {
		c.plan.Refuse("A NatsCluster is one standalone server, or several in one cluster, but the release is neither. %s",
			useBackup)
	}
	if !cluster.exists() {
		return
	}

	c.checkPort(cluster, portRoutes, "port")
	if name := cluster.text("name"); name != c.name {
		c.plan.Refuse("The cluster is named %q and not %q like its StatefulSet, so it would refuse the new servers. %s",
			name, c.name, useBackup)
	}

	name := regexp.QuoteMeta(c.name)
	ownHost := regexp.MustCompile(fmt.Sprintf(`^%s-\d+\.%[1]s-headless(\.%s(\.svc(\..+)?)?)?$`, name, c.Cluster.Namespace))
	isOwn := func(route string) bool {
		parsed, err := url.Parse(route)
		return err == nil && ownHost.MatchString(parsed.Hostname())
	}
	if !lists.All(texts[string](cluster, "routes"), isOwn) { // a URL can contain a password
		c.plan.Block("cluster.routes has a host that is not a Pod of the release. Remove it with helm upgrade")
	}

	if cluster.discard("authorization") {
		c.plan.Block("The routes have a password, which the servers of a NatsCluster cannot send. Remove " +
			"config.cluster.routeURLs.user and password with helm upgrade, and close port 6222 to other Pods with a " +
			"NetworkPolicy unless the routes use TLS")
	}
	if cluster.discard("advertise", "cluster_advertise") {
		c.drop("cluster.advertise, because the servers find each other by their host names")
	}

	c.convertRouteTLS(c.child(cluster, "tls"))
	c.keepUnchanged(cluster, "cluster")
}

func (c *conversion) convertJetStream(config *section) {
	config.takeDefault(false, "jetstream")
	block := c.child(config, "jetstream")
	if !block.exists() {
		return
	}

	block.takeDefault(true, "enable", "enabled")
	c.spec.JetStream = &v1beta1.JetStream{
		Domain:       block.text("domain"),
		SyncInterval: takeSyncInterval(block),
		Limits: v1beta1.JetStreamLimits{
			MaxMemoryStore: c.takeStoreLimit(block, "max_memory_store", "max_mem_store", "max_mem"),
			MaxFileStore:   c.takeStoreLimit(block, "max_file_store", "max_file"),
		},
	}

	c.convertStore(block.text("store_dir", "store", "storedir"))
	c.convertEncryption(block)
	c.keepUnchanged(block, "jetstream")
}

// takeSyncInterval returns the time between flushes. It returns "" if the release sets none, which turns flushing on.
func takeSyncInterval(jetStream *section) string {
	names := []string{"sync_interval", "sync"}
	interval := jetStream.duration(names...)
	if strings.EqualFold(textOf(jetStream.values[jetStream.find(names...)]), "always") {
		jetStream.discard(names...)
		return "always"
	}

	switch {
	case interval == 0:
		return ""
	case interval%time.Minute == 0:
		return fmt.Sprintf("%dm", interval/time.Minute)
	case interval%time.Second == 0:
		return fmt.Sprintf("%ds", interval/time.Second)
	}
	return fmt.Sprintf("%dms", interval.Milliseconds())
}

func (c *conversion) takeStoreLimit(jetStream *section, names ...string) (limit *resource.Quantity) {
	jetStream.takeIf(func(value any) bool {
		text := fmt.Sprint(plain(value))
		if textOf(value) != "" {
			text += "i" // in a string, K, M, G and T are powers of 1024
		}

		size, err := resource.ParseQuantity(text)
		if err != nil {
			return false
		}
		if size.IsZero() {
			c.plan.Note("The chart's jetstream.%s of 0 forbids streams with that storage. A NatsCluster allows them",
				names[0])
		}
		if size.Sign() > 0 {
			limit = resource.NewQuantity(size.Value(), resource.BinarySI)
		}
		return true
	}, names...)
	return limit
}

// convertStore describes the PVCs as they are, because they may have been expanded or have the default StorageClass.
func (c *conversion) convertStore(dir string) {
	claim, inVolume := c.claimAt(dir)
	if claim == "" {
		return
	}
	if inVolume != "" {
		c.plan.Refuse("jetstream.store_dir is not the root of its PVC. %s", useBackup)
	}

	c.DataClaim = claim
	template := lists.FirstOrZero(c.StatefulSet.Spec.VolumeClaimTemplates, func(pvc corev1.PersistentVolumeClaim) bool {
		return pvc.Name == claim
	})
	spec := template.Spec.DeepCopy()
	spec.VolumeMode = nil // the default is the only mode that can be mounted

	for ordinal := range int(c.spec.Replicas) {
		name := claim + "-" + render.ServerName(c.name, ordinal)
		pvc := lists.Find(c.PVCs, func(pvc corev1.PersistentVolumeClaim) bool { return pvc.Name == name })
		if pvc == nil {
			continue
		}

		if ordinal == 0 {
			spec.StorageClassName = pvc.Spec.StorageClassName
		}
		if ordinal == 0 || pvc.Spec.Resources.Requests.Storage().Cmp(*spec.Resources.Requests.Storage()) < 0 {
			spec.Resources = pvc.Spec.Resources
		}
		if !ptr.Equal(pvc.Spec.StorageClassName, spec.StorageClassName) {
			c.plan.Refuse("PVC %s has another StorageClass than that of the first server. %s", name, useBackup)
		}
	}

	c.spec.JetStream.VolumeClaimTemplate = &v1beta1.VolumeClaimTemplate{
		Metadata: v1beta1.EmbeddedObjectMetadata{Labels: template.Labels, Annotations: template.Annotations},
		Spec:     *spec,
	}
}

func (c *conversion) convertEncryption(jetStream *section) {
	key := jetStream.take("key", "ek", "encryption_key")
	cipher := jetStream.text("cipher")
	if textOf(key) == "" {
		return
	}

	encryption := &v1beta1.JetStreamEncryption{KeySecretRef: c.refOf(key, "encryption-key")}
	if previous := jetStream.take("prev_key", "prev_ek", "prev_encryption_key"); textOf(previous) != "" {
		encryption.PreviousKeySecretRef = c.refOf(previous, "previous-encryption-key")
	}
	if strings.EqualFold(cipher, "aes") {
		encryption.Cipher = v1beta1.CipherAES
	}
	c.spec.JetStream.Encryption = encryption
}

func (c *conversion) convertListeners(config *section) {
	if block := c.child(config, render.WebSocket, "ws"); block.exists() {
		block.discard("no_tls") // it has no effect beside tls, and is required without
		c.spec.WebSocket = &v1beta1.AdvertisedListener{Advertise: block.text("advertise")}
		c.spec.WebSocket.Listener = c.convertListener(block, render.WebSocket)
	}
	if block := c.child(config, render.MQTT); block.exists() {
		c.spec.MQTT = new(c.convertListener(block, render.MQTT))
	}

	for _, names := range [][]string{{render.Gateway}, {render.Leafnodes, "leaf"}} {
		if config.discard(names...) {
			c.plan.Block("A release with config.%s cannot be taken over. Disable it with helm upgrade and add it to the "+
				"NatsCluster afterwards, or migrate by backup and restore", names[0])
		}
	}
}

func (c *conversion) convertListener(block *section, name string) v1beta1.Listener {
	c.checkPort(block, name, "port")
	c.keepUnchanged(block, name)
	tls := c.child(block, "tls")
	if !tls.exists() {
		return v1beta1.Listener{}
	}

	c.dropTimeout(tls)
	return v1beta1.Listener{TLS: c.convertListenerTLS(tls, name)}
}

// dropTimeout removes a timeout that the spec has no place for.
func (c *conversion) dropTimeout(block *section) {
	if block.discard("timeout") {
		c.plan.Note("%stimeout returns to the default of nats-server", block.path)
	}
}
