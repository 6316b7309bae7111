package render

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// An ExternalService is a rendered Service of type LoadBalancer or NodePort.
type ExternalService struct {
	*corev1.Service
	// Open names the ports that admit clients without credentials, unless spec.exposeWithoutLogins permits that.
	Open []string
}

// connectionTypes has the protocols of each listener that has logins. A gateway has only its certificates.
var connectionTypes = map[string][]v1beta1.ConnectionType{
	Client:    {ConnectionStandard},
	Leafnodes: {ConnectionLeafnode},
	MQTT:      {ConnectionMQTT},
	WebSocket: {ConnectionWebSocket, ConnectionMQTTWS, ConnectionLeafnodeWS},
}

// IsExternalType reports whether clients can reach a Service of that type from outside Kubernetes.
func IsExternalType(kind corev1.ServiceType) bool {
	return kind == corev1.ServiceTypeLoadBalancer || kind == corev1.ServiceTypeNodePort
}

// externalServices returns those among the objects, and gives AnnotationLoginsChecked to each that has no open port.
func (p plan) externalServices(objects []client.Object) (found []ExternalService) {
	spec := p.cluster.Spec
	var config object
	for _, candidate := range objects {
		service, isService := candidate.(*corev1.Service)
		if !isService || !IsExternalType(service.Spec.Type) {
			continue
		}
		if config == nil {
			_ = kjson.Unmarshal(p.encode(configFor(p, 0)), &config) // the rendered configuration is valid JSON
		}

		external := ExternalService{Service: service}
		for _, port := range service.Spec.Ports {
			isOpen := admitsAnonymous(port.Name, spec.StaticAuth, config, p.secretSettings)
			if isOpen && !ptr.Deref(spec.ExposeWithoutLogins, false) {
				external.Open = append(external.Open, port.Name)
			}
		}
		if len(external.Open) == 0 {
			metav1.SetMetaDataAnnotation(&service.ObjectMeta, v1beta1.AnnotationLoginsChecked, "true")
		}
		found = append(found, external)
	}
	return found
}

// ExposedListeners returns the listeners that the spec publishes outside Kubernetes without client certificates, and
// that an anonymous user of static may use. It needs no valid spec.
func ExposedListeners(cluster *v1beta1.NatsCluster, static *v1beta1.StaticAuth) (found []string) {
	p := plan{cluster: cluster, listeners: Listeners(cluster)}
	auths := ClientAuths(cluster.Spec)
	for _, candidate := range append(listenerServices(p), clientService(p)) {
		service, isService := candidate.(*corev1.Service)
		if !isService || !IsExternalType(service.Spec.Type) {
			continue
		}
		for _, port := range service.Spec.Ports {
			if auths[port.Name].CASecretRef.Name == "" && admitsAnonymous(port.Name, static) {
				found = append(found, port.Name)
			}
		}
	}
	return found
}

// ConfigAdmitsAnonymous reports whether nothing in a server's ConfigMap requires credentials on the listener.
func ConfigAdmitsAnonymous(configMap *corev1.ConfigMap, listener string) bool {
	var config object
	if configMap == nil || kjson.Unmarshal(natsconf.JSON(configMap.Data[ConfigKey]), &config) != nil {
		return true
	}
	return admitsAnonymous(listener, nil, config)
}

// admitsAnonymous reports whether a client without a login or a certificate can use the listener. settings are the
// files of the configuration, apart from that of static.
func admitsAnonymous(listener string, static *v1beta1.StaticAuth, settings ...any) bool {
	if connectionTypes[listener] == nil {
		return false
	}

	own := settings
	var overrides []any
	if listener != Client {
		own = lookUp(settings, listener)
		overrides = own
	}

	ownLogins := slices.Concat(lookUp(overrides, "authorization"), lookUp(overrides, "authentication"))
	switch {
	case hasAny(lookUp(own, "tls"), "verify", "verify_and_map"), hasAny(settings, "operator"):
		return false
	case hasAny(overrides, "no_auth_user"):
		return true
	case hasAny(ownLogins, "user", "username", "token"):
		return false
	case hasAny(settings, "no_auth_user"):
		return true
	case static != nil:
		return slices.ContainsFunc(StaticUsers(static), func(user v1beta1.StaticUser) bool {
			return ptr.Deref(user.Anonymous, false) && anonymousMayUse(user, listener)
		})
	}
	return !requiresLogin(settings)
}

// anonymousMayUse reports whether the connection types of the anonymous user include one of the listener's.
func anonymousMayUse(user v1beta1.StaticUser, listener string) bool {
	if len(user.ConnectionTypes) == 0 {
		return listener != Leafnodes
	}
	return slices.ContainsFunc(user.ConnectionTypes, func(kind v1beta1.ConnectionType) bool {
		return slices.Contains(connectionTypes[listener], kind)
	})
}

// requiresLogin reports whether authorization or accounts make nats-server ask for credentials. Users of the system
// account do that only beside another account or an authorization block.
func requiresLogin(settings []any) bool {
	authorization := lookUp(settings, "authorization")
	if hasAny(authorization, "user", "username", "token", "users", "auth_callout", "auth_hook") {
		return true
	}

	accounts := object{}
	for _, value := range lookUp(settings, "accounts") {
		byName, _ := value.(object)
		maps.Copy(accounts, byName)
	}
	onlySystem := len(accounts) == 1 && accounts[DefaultSystemAccount] != nil && len(authorization) == 0
	return !onlySystem && hasAny(slices.Collect(maps.Values(accounts)), "users")
}

// hasAny reports whether one of the blocks sets one of the keys to something other than false or an empty value.
func hasAny(blocks []any, keys ...string) bool {
	values := lists.FlatMap(keys, func(key string) []any { return lookUp(blocks, key) })
	return slices.ContainsFunc(values, func(value any) bool {
		list, isList := value.([]any)
		return len(list) > 0 || (!isList && isEnabled(value))
	})
}
