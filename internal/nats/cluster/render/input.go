package render

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Input is everything that the objects depend on.
type Input struct {
	// Cluster is the NatsCluster. Of its status, only the JetStream limits and the spare server are used.
	Cluster *v1beta1.NatsCluster
	// ControllerNamespace may reach the monitoring port. If it is empty, the NetworkPolicy closes that port.
	ControllerNamespace string
	// Isolated is true if another policy selects the servers. The NetworkPolicy then opens no port to every peer.
	Isolated bool
	// Exporter supplies defaults for spec.exporter.image.
	Exporter ExporterDefaults
	// Defaults are those of the installation, with the Runtime that the cluster keeps.
	Defaults podspec.Defaults
	// Mesh adapts the headless Service and the NetworkPolicy.
	Mesh Mesh
	// StoreCheckImage is the image for AddStoreCheck, or "" if volumes are not checked.
	StoreCheckImage string
	// ScrubImage is the image for SetScrub, or "" if the installation adds no sidecars.
	ScrubImage string
	// ClientTLS is the certificate for spec.tls, or nil if TLS is off or the certificate is not ready. In the latter
	// case the revision is incomplete, and the servers' objects must not be written.
	ClientTLS *Certificate
	// RoutesTLS is like ClientTLS, for the route listener. It is ignored for a single server.
	RoutesTLS *Certificate
	// Trust is the trusted NATS operator, or nil without spec.auth.
	Trust *Trust
	// Expanding is the capacity in bytes of the smallest PVC that is still below the requested size, or 0.
	Expanding int64
	// Grown lists the servers whose volume is larger than the spec requests.
	Grown []v1beta1.GrownVolume
	// Regrowing has the present size in bytes of those volumes that were recreated smaller, by server.
	Regrowing map[string]int64
	// Leaving lists the ordinals of surplus servers that keep their routes until they are removed.
	Leaving []int
	// Predecessors has the servers whose PVC has AnnotationPredecessor, each with its AnnotationPredecessorResolver or "".
	Predecessors map[string]string
	// Cordoned names the server that must get no new streams because it is being replaced, or is "".
	Cordoned string
	// Zones maps server names to their zones, which are not part of the revision.
	Zones map[string]string
	// AwaitsTags postpones spreading replicas.
	AwaitsTags bool
	// ListenerTLS is like ClientTLS, for the optional listeners by name.
	ListenerTLS map[string]*Certificate
	// LeafRemotes are the resolved spec.leafRemotes.
	LeafRemotes []LeafRemote
	// LeafLogins is true if a server already satisfies ReadsLeafLogins.
	LeafLogins bool
	// ClientCAs has the PEM certificates for each listener with tls.clientAuth. It is otherwise like ClientTLS.
	ClientCAs map[string][]byte
	// Preloads maps account public keys to the JWTs that servers load at startup.
	Preloads map[string]string
	// SecretConfig is the value that spec.extraConfig.secretKeyRef selects.
	SecretConfig []byte
	// ExtraFiles is the present content of the Secret ExtraSecretName.
	ExtraFiles map[string][]byte
	// Keys are the values that spec.jetstream.encryption selects.
	Keys Keys
	// SystemUsers must be set if Output.GeneratesUsers is true, or the revision is incomplete.
	SystemUsers SystemUsers
	// AccountsRevision identifies the content of the Secret AccountsSecretName.
	AccountsRevision string
	// RetainedAccounts have JetStream in that Secret, although spec.staticAuth does not give it to them.
	RetainedAccounts map[string]v1beta1.AccountJetStream
	// Callout is the value of AnnotationAuthCallout.
	Callout string
}

// Trust is a NATS operator and its system account.
type Trust struct {
	// OperatorJWT is the operator's JWT.
	OperatorJWT string
	// SystemAccount and SystemAccountJWT are the system account's public key and JWT. The JWT is not part of the
	// revision, because running servers receive it as a claims update.
	SystemAccount, SystemAccountJWT string
}

// ExporterDefaults is the default exporter image. Digest may be empty.
type ExporterDefaults struct{ Repository, Tag, Digest string }

// Certificate is a Secret of type kubernetes.io/tls that is ready to be mounted.
type Certificate struct {
	// SecretName is the Secret's name, in the NatsCluster's namespace.
	SecretName string
	// Digest is a hash of the Secret data that the servers read.
	Digest string
	// Authorities is a hash of the CA subjects and keys in ca.crt, so it survives a CA renewal. It is empty for the
	// client listener.
	Authorities string
	// NotAfter is the certificate's expiry time.
	NotAfter time.Time
	// CA is true if the Secret has ca.crt.
	CA bool
}

// Output holds the rendered objects. The caller sets their owner references.
type Output struct {
	// Revision is a hash of the configuration, Pod templates and certificates, as 10 hexadecimal digits.
	Revision string
	// Shared are the Services, the PodDisruptionBudget and, unless spec.monitor.networkPolicy is false, the
	// NetworkPolicy.
	Shared []client.Object
	// Servers has one entry per planned server, lowest ordinal first.
	Servers []Server
	// ScrubImage is that of Input, or "" if the spec has no use for it.
	ScrubImage string
	// ImageSource is that of Input, for SetImageSource.
	ImageSource podspec.ImageSource
	// Limits are the lowest JetStream limits of any server. A nil limit uses the nats-server default.
	Limits v1beta1.JetStreamEffectiveLimits
	// GrownVolumes is Input.Grown.
	GrownVolumes []v1beta1.GrownVolume
	// Endpoints are the addresses of the NATS cluster.
	Endpoints v1beta1.Endpoints
	// ClientTLS and RoutesTLS are the certificates that the servers mount, nil where a listener has none.
	ClientTLS, RoutesTLS *Certificate
	// ListenerTLS has the certificates of the optional listeners by name.
	ListenerTLS map[string]*Certificate
	// Optional are the Services and Secrets of optional features.
	Optional []client.Object
	// External points to the Services in Shared and Optional that clients can reach from outside Kubernetes.
	External []ExternalService
	// KeyFingerprints identifies the servers' encryption keys.
	KeyFingerprints Keys
	// Authenticated is true if accounts come from JWTs.
	Authenticated bool
	// GeneratesUsers is true if the configuration takes Input.SystemUsers.
	GeneratesUsers bool
	// OnlyGeneratedUsers is true if those users are the only ones, so that clients must send no credentials.
	OnlyGeneratedUsers bool
	// NoSystemUser explains how to provide the controller with a system user. It is "" if there is one.
	NoSystemUser string
	// JetStreamAccounts has the static accounts with JetStream. It is nil if they are unknown or come from JWTs.
	JetStreamAccounts map[string]v1beta1.AccountJetStream
}

// Server returns the named server and whether it is planned.
func (o Output) Server(name string) (Server, bool) {
	return lists.Lookup(o.Servers, func(server Server) bool { return server.Name == name })
}

// Server holds the rendered objects of one server.
type Server struct {
	// Name is the server's name, which is also its StatefulSet's.
	Name string
	// Config is nats.conf, as JSON.
	Config []byte
	// ConfigMap carries Config under ConfigKey.
	ConfigMap *corev1.ConfigMap
	// StatefulSet runs the server's one Pod.
	StatefulSet *appsv1.StatefulSet
	// Limits are the JetStream limits in Config.
	Limits v1beta1.JetStreamEffectiveLimits
	// ClaimSizes, if set, makes a new volume larger than the StatefulSet requests.
	ClaimSizes apply.ClaimSizes
	// ChartResolver is the server's value in Input.Predecessors, for MountChartResolver.
	ChartResolver string
	// LogsElsewhere is true if the Pod's status does not show why the server exits.
	LogsElsewhere bool
	// Declared is the Pod spec of the revision, whose images are as the spec names them.
	Declared corev1.PodSpec
}

// SetImageSource replaces the registry and the default pull Secrets in the server's template. They are not part of the
// revision.
func (s Server) SetImageSource(source podspec.ImageSource) {
	template := &s.StatefulSet.Spec.Template
	declared := slices.Concat(s.Declared.InitContainers, s.Declared.Containers)
	for _, container := range podspec.Containers(&template.Spec) {
		container.Image = cmp.Or(podspec.Container(declared, container.Name).Image, container.Image)
	}
	template.Spec.ImagePullSecrets = s.Declared.ImagePullSecrets
	source.ApplyTo(template)
}

// StartedWith lists the Pod template annotations that record the revision and certificates at startup. The ConfigMap
// has the same annotations, and a reload updates only those.
var StartedWith = []string{
	v1beta1.AnnotationConfigRevision, v1beta1.AnnotationClientCertificate, v1beta1.AnnotationRouteCertificate,
	v1beta1.AnnotationRouteTrust, CertificateAnnotation(Gateway), CertificateAnnotation(Leafnodes),
	CertificateAnnotation(WebSocket), CertificateAnnotation(MQTT),
}

// StatefulSetLike returns the rendered StatefulSet with the StartedWith annotations of other. Comparing the result with
// other ignores changes that a reload can apply.
func (s Server) StatefulSetLike(other *appsv1.StatefulSet) *appsv1.StatefulSet {
	set := s.StatefulSet.DeepCopy()
	annotations := other.Spec.Template.Annotations
	for _, key := range StartedWith {
		if value, has := annotations[key]; has {
			metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, key, value)
		}
	}

	metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationConfigRevision,
		annotations[v1beta1.AnnotationConfigRevision])
	return set
}

// UnsupportedError reports a spec that cannot be rendered.
type UnsupportedError struct {
	// Path is the offending field, such as spec.replicas.
	Path string
	// Message describes the problem and how to fix it.
	Message string
}

// Error implements error.
func (e *UnsupportedError) Error() string { return e.Path + ": " + e.Message }

func refuse(path, format string, args ...any) error {
	return &UnsupportedError{Path: path, Message: fmt.Sprintf(format, args...)}
}
