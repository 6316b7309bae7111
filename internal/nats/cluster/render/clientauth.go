package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// The connection types of nats-server.
const (
	ConnectionStandard   = "STANDARD" // a NATS client on the client port
	ConnectionWebSocket  = "WEBSOCKET"
	ConnectionLeafnode   = "LEAFNODE"
	ConnectionLeafnodeWS = "LEAFNODE_WS"
	ConnectionMQTT       = "MQTT"
	ConnectionMQTTWS     = "MQTT_WS"
	ConnectionInProcess  = "IN_PROCESS" // no network connection has this type
)

// ListenerOf names the listener whose settings decide how each type of connection logs in.
var ListenerOf = map[v1beta1.ConnectionType]string{
	ConnectionStandard:   Client,
	ConnectionWebSocket:  WebSocket,
	ConnectionLeafnode:   Leafnodes,
	ConnectionLeafnodeWS: Leafnodes,
	ConnectionMQTT:       MQTT,
	ConnectionMQTTWS:     MQTT,
}

// MappedVariable followed by a connection type is a variable that nats.conf sets to that type if its listener maps
// certificates to users. The file of package accounts must use each, or nats-server takes it for an unknown setting.
const MappedVariable = "mapUsers_"

// ControllerTLSSecretName returns the name of the Secret with the cluster controller's client certificate.
func ControllerTLSSecretName(cluster string) string { return cluster + "-controller-tls" }

// ClientAuths returns the settings of each enabled listener. They are empty unless it requires client certificates.
func ClientAuths(spec v1beta1.NatsClusterSpec) map[string]v1beta1.ClientAuth {
	found := map[string]v1beta1.ClientAuth{Client: ptr.Deref(spec.TLS, v1beta1.ListenerTLS{}).ClientAuth}
	for _, l := range Listeners(&v1beta1.NatsCluster{Spec: spec}) {
		found[l.Name] = l.TLS.ClientAuth
	}
	return found
}

// MappedTypes returns the types of connection that log in by certificate, in no particular order.
func MappedTypes(spec v1beta1.NatsClusterSpec) []v1beta1.ConnectionType {
	auths := ClientAuths(spec)
	return slices.DeleteFunc(slices.Collect(maps.Keys(ListenerOf)), func(kind v1beta1.ConnectionType) bool {
		return !ptr.Deref(auths[ListenerOf[kind]].MapUsers, false)
	})
}

// MappedTypesIn is like MappedTypes, for a server's ConfigMap.
func MappedTypesIn(config *corev1.ConfigMap) []v1beta1.ConnectionType {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(ListenerOf)), func(kind v1beta1.ConnectionType) bool {
		return !strings.Contains(config.Data[ConfigKey], `"`+MappedVariable+string(kind)+`"`)
	})
}

// planClientCAs adds the CAs to the ConfigMap under keys that depend on their content. A new CA thereby changes
// nats.conf, and reaches a server together with it.
func (p *plan) planClientCAs(bundles map[string][]byte) {
	p.files = map[string]string{}
	p.clientCAs = map[string]string{}
	for listener, auth := range ClientAuths(p.cluster.Spec) {
		if auth.CASecretRef.Name == "" {
			continue
		}
		key := clientCAKey(listener, bundles[listener])
		p.files[key] = string(bundles[listener])
		p.clientCAs[listener] = dirConfig + "/" + key
	}

	for _, kind := range MappedTypes(p.cluster.Spec) {
		p.sections[MappedVariable+string(kind)] = kind
	}
}

func clientCAKey(listener string, bundle []byte) string {
	return listener + "." + digest.Of(bundle)[:digestLength] + "." + KeyCA
}

// clientCAsIn returns the listener of each key of a ConfigMap that has client CAs.
func clientCAsIn(config *corev1.ConfigMap) map[string]string {
	found := map[string]string{}
	for key := range config.Data {
		for _, listener := range ListenerOf {
			if strings.HasPrefix(key, listener+".") && strings.HasSuffix(key, "."+KeyCA) {
				found[key] = listener
			}
		}
	}
	return found
}

// WithClientCAs returns a live ConfigMap with the client CAs that replace returns, under their present keys. replace
// returns nil to keep a listener's CAs. The result has its own revision, and is nil if nothing is replaced.
func WithClientCAs(from *corev1.ConfigMap, replace func(listener string, trusted []byte) []byte) *corev1.ConfigMap {
	files := map[string]string{}
	for key, listener := range clientCAsIn(from) {
		if bundle := replace(listener, []byte(from.Data[key])); bundle != nil {
			files[key] = string(bundle)
		}
	}

	if len(files) == 0 {
		return nil
	}

	var settings object
	if err := kjson.Unmarshal(natsconf.JSON(from.Data[ConfigKey]), &settings); err != nil || settings == nil {
		return nil // no server runs such a file
	}
	return withFiles(from, settings, files)
}

// WithFirstClientCAs is like WithClientCAs for the listeners that have TLS, and do not check client certificates yet.
// It makes each of those that has a bundle require a certificate.
func WithFirstClientCAs(from *corev1.ConfigMap, bundles map[string][]byte) *corev1.ConfigMap {
	var settings object
	if len(bundles) == 0 || kjson.Unmarshal(natsconf.JSON(from.Data[ConfigKey]), &settings) != nil {
		return nil
	}

	files := map[string]string{}
	for listener, bundle := range bundles {
		section := settings
		if listener != Client {
			section, _ = settings[listener].(object)
		}
		block, hasTLS := section["tls"].(object)
		if !hasTLS || block["ca_file"] != nil || len(bundle) == 0 {
			continue
		}

		key := clientCAKey(listener, nil) // see HasReplacedClientCAs
		files[key] = string(bundle)
		block["ca_file"] = dirConfig + "/" + key
		block["verify"] = true
	}

	if len(files) == 0 {
		return nil
	}
	return withFiles(from, settings, files)
}

// withFiles returns the ConfigMap with the settings and the files, under a revision of its own.
func withFiles(from *corev1.ConfigMap, settings object, files map[string]string) *corev1.ConfigMap {
	revision := digest.Of([]any{settings, files})[:digestLength]
	settings["server_metadata"] = object{metadataRevision: revision}
	next := withSettings(from, settings)
	maps.Copy(next.Data, files)
	metav1.SetMetaDataAnnotation(&next.ObjectMeta, v1beta1.AnnotationConfigRevision, revision)
	return next
}

// HasReplacedClientCAs reports whether the ConfigMap has CAs from WithClientCAs or WithFirstClientCAs.
func HasReplacedClientCAs(config *corev1.ConfigMap) bool {
	for key, listener := range clientCAsIn(config) {
		if key != clientCAKey(listener, []byte(config.Data[key])) {
			return true
		}
	}
	return false
}

// listenerTLSAt returns the tls block of a listener whose certificate is in dir.
func (p plan) listenerTLSAt(listener, dir string) *tlsConfig {
	settings := tlsAt(dir)
	if caFile, required := p.clientCAs[listener]; required {
		settings.CAFile = caFile
		settings.Verify = true
	}
	settings.Map = ptr.Deref(ClientAuths(p.cluster.Spec)[listener].MapUsers, false)
	return settings
}

// checkExtraTLS rejects extra settings that compete with or bypass spec.tls.clientAuth, or would lock out the user of
// spec.auth.systemCredentials.
func checkExtraTLS(spec v1beta1.NatsClusterSpec, inline, secret object) error {
	managed := ClientAuths(spec)[Client].CASecretRef.Name != ""
	if managed && slices.Contains(lookUp([]any{inline, secret}, "allow_non_tls"), any(true)) {
		return refuse("spec.extraConfig", "allow_non_tls would let clients bypass spec.tls.clientAuth; remove it")
	}

	hasCredentials := ptr.Deref(spec.Auth, v1beta1.Auth{}).SystemCredentials != nil
	for _, key := range []string{"verify", "verify_and_map", "ca_file"} {
		values := lookUp([]any{inline}, "tls", key)
		competes := managed && len(values) > 0
		locksOut := hasCredentials && slices.Contains(values, any(true))
		if competes || locksOut {
			return refuse(pathInline, "tls.%s would lock out the controller; remove it, and use spec.tls.clientAuth", key)
		}
	}

	if hasCredentials && requiresHandshakeFirst(inline) {
		return refuse(pathInline, "%s would lock out the controller; set it to auto", pathHandshakeFirst)
	}
	return nil
}

const (
	pathHandshakeFirst = "tls.handshake_first"
	// maxFallbackDelay leaves the controller half of the time that it has to connect.
	maxFallbackDelay = time.Second
)

// requiresHandshakeFirst reports whether the client port would not serve a client that waits for the INFO message, as
// the controller does. With auto or a duration, a server sends that message after a delay.
func requiresHandshakeFirst(settings object) bool {
	values := lists.FlatMap([]string{"handshake_first", "first", "immediate"}, func(key string) []any {
		return lookUp([]any{settings}, "tls", key)
	})
	return slices.ContainsFunc(values, func(value any) bool {
		text := strings.ToLower(fmt.Sprint(value))
		if delay, err := time.ParseDuration(text); err == nil {
			return delay <= 0 || delay > maxFallbackDelay
		}
		return !slices.Contains([]string{"false", "off", "auto", "auto_fallback"}, text)
	})
}

// NewRefusals describes the clients that a server with the ConfigMap current accepts, but would refuse with next.
func NewRefusals(current, next *corev1.ConfigMap) []string {
	before := MappedTypesIn(current)
	after := MappedTypesIn(next)
	var clients []string
	kinds := []v1beta1.ConnectionType{ConnectionStandard, ConnectionLeafnode, ConnectionMQTT, ConnectionWebSocket}
	for _, kind := range kinds {
		port := " on the " + ListenerOf[kind] + " port"
		ca := dirConfig + "/" + ListenerOf[kind] + "."
		if strings.Contains(next.Data[ConfigKey], ca) && !strings.Contains(current.Data[ConfigKey], ca) {
			clients = append(clients, "connections without a certificate"+port)
		}

		wasMapped := slices.Contains(before, kind)
		willBeMapped := slices.Contains(after, kind)
		switch {
		case willBeMapped && !wasMapped:
			clients = append(clients, "passwords and the anonymous user"+port)
		case wasMapped && !willBeMapped:
			clients = append(clients, "certificate users"+port)
		}
	}
	return clients
}
