// Package render builds the Kubernetes objects for a NatsCluster: a StatefulSet and a ConfigMap per server, and the
// shared Services, PodDisruptionBudget and NetworkPolicy.
//
// Rendering is deterministic and does no I/O. It validates the spec again, so that the API server does not reject an
// object after others have been written.
package render

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// plan is the validated Input with its derived values.
type plan struct {
	cluster             *v1beta1.NatsCluster
	controllerNamespace string
	exporter            exporter
	limits              limits
	runtime             podspec.Runtime
	mesh                Mesh
	// isolated is Input.Isolated.
	isolated bool
	// hasSecretPresets is true if the generated users are in the file with the secret settings.
	hasSecretPresets bool
	// grown and regrowing are those of Input.
	grown     []v1beta1.GrownVolume
	regrowing map[string]int64
	// clientTLS and routesTLS are the certificates to mount, nil where the listener has none.
	clientTLS, routesTLS *Certificate
	// scrubs is true if servers get the sidecar of SetScrub.
	scrubs bool
	// trust is nil if authentication is disabled.
	trust *Trust
	// leaving is Input.Leaving.
	leaving []int
	// predecessors is Input.Predecessors.
	predecessors map[string]string
	// spread is the value of AnnotationZoneSpread.
	spread string
	// listeners are the enabled optional listeners, and listenerTLS has their certificates by name.
	listeners   []Listener
	listenerTLS map[string]*Certificate
	// preloads is Input.Preloads.
	preloads map[string]string
	// sections is merged over each server's config.
	sections object
	// secretSettings are the settings of the extra configuration that are stored in a Secret.
	secretSettings object
	// secrets have the files of leaf remotes and of the extra configuration. extraKey is the Secret key of the extra
	// configuration, or "".
	secrets  []client.Object
	extraKey string
	// logsElsewhere is true if the extra configuration has one of logKeys.
	logsElsewhere bool
	// extraFiles is Input.ExtraFiles.
	extraFiles map[string][]byte
	// files are further keys of each ConfigMap. clientCAs has the path of each listener's CAs among them.
	files, clientCAs map[string]string
	// leafLogins is true if the servers start with the file leafKey.
	leafLogins bool
	// remotes is the value of AnnotationLeafRemotes.
	remotes string
	// keys are the encryption keys, from Input.Keys or the inline configuration.
	keys Keys
	// generatesUsers, onlyGenerated and noSystemUser are those of Output. systemUser is the value of AnnotationSystemUser.
	generatesUsers, onlyGenerated bool
	noSystemUser, systemUser      string
	// callout is Input.Callout.
	callout string
	// accounts is the value of AnnotationStaticAuth, and jetStreamAccounts is that of Output.
	accounts          string
	jetStreamAccounts map[string]v1beta1.AccountJetStream
}

// clustered reports whether there is more than one server. A single server must run standalone, because clustered
// JetStream requires routes and cannot form a meta group of one.
func (p plan) clustered() bool { return p.cluster.Spec.Replicas > 1 }

// keepsData reports whether the servers store streams or account JWTs.
func (p plan) keepsData() bool { return p.cluster.Spec.JetStream != nil || p.trust != nil }

// pvc returns the PVC template, or nil if storage is ephemeral.
func (p plan) pvc() *v1beta1.VolumeClaimTemplate {
	if p.cluster.Spec.JetStream == nil {
		return nil
	}
	return p.cluster.Spec.JetStream.VolumeClaimTemplate
}

// Render builds the objects of a NatsCluster. Every error is an *UnsupportedError that names the offending field.
func Render(in Input) (Output, error) {
	p, err := planOf(in)
	if err != nil {
		return Output{}, err
	}
	if err := p.checkPreloads(); err != nil {
		return Output{}, err
	}
	if err := p.planSections(in); err != nil {
		return Output{}, err
	}
	if err := p.checkZones(); err != nil {
		return Output{}, err
	}

	servers := make([]Server, Size(p.cluster))
	configs := make([]config, len(servers))
	for ordinal := range servers {
		name := ServerName(p.cluster.Name, ordinal)
		set, err := statefulSet(p, name)
		if err != nil {
			return Output{}, err
		}
		configs[ordinal] = configFor(p, ordinal)
		servers[ordinal] = Server{
			Name:        name,
			Config:      p.encode(configs[ordinal]),
			StatefulSet: set,
			Limits:      p.limitsOfServer(name).effective(),
			ClaimSizes:  p.claimSizes(name),

			ChartResolver: p.predecessors[name],
			LogsElsewhere: p.logsElsewhere || !reportsLastOutput(set.Spec.Template.Spec),
		}
	}

	// What is added from here on is not part of the revision.
	revision := revisionOf(p, servers)
	for ordinal := range servers {
		server := &servers[ordinal]
		settings := configs[ordinal]
		zone := in.Zones[server.Name]
		if zone != "" {
			settings.ServerTags = append(settings.ServerTags, monitorapi.TagZone+zone)
		}

		settings.ServerMetadata = map[string]string{metadataRevision: revision}
		settings.ResolverPreload = podspec.Overlay(p.preloads, p.trust.preload())

		server.Config = p.encode(settings)
		server.ConfigMap = configMap(p, server.Name, server.Config)
		stamp(server, revision)
		server.Declared = *server.StatefulSet.Spec.Template.Spec.DeepCopy()
		p.recordZone(server.ConfigMap, zone)
		if server.Name == in.Cordoned {
			server.ConfigMap, _ = Cordon(server.ConfigMap) // the rendered configuration is valid
			server.Config = []byte(server.ConfigMap.Data[ConfigKey])
		}
	}

	shared := sharedObjects(p)
	services := listenerServices(p)
	return Output{
		Revision:     revision,
		Shared:       shared,
		External:     p.externalServices(slices.Concat(shared, services)),
		Servers:      servers,
		ScrubImage:   in.scrubImage(),
		Limits:       p.lowestLimits().effective(),
		GrownVolumes: p.grown,
		Endpoints:    endpoints(p),
		ClientTLS:    p.clientTLS,
		RoutesTLS:    p.routesTLS,
		ListenerTLS:  p.listenerTLS,
		Optional:     append(services, p.secrets...),
		ImageSource:  in.Defaults.ImageSource,

		KeyFingerprints:    p.keys.Fingerprints(),
		Authenticated:      p.trust != nil,
		GeneratesUsers:     p.generatesUsers,
		NoSystemUser:       p.noSystemUser,
		JetStreamAccounts:  p.jetStreamAccounts,
		OnlyGeneratedUsers: p.onlyGenerated,
	}, nil
}

func planOf(in Input) (plan, error) {
	spec := in.Cluster.Spec
	if err := check(in.Cluster); err != nil {
		return plan{}, err
	}

	if resources := spec.Verification.Resources; resources != nil {
		if err := checkResources("spec.verification.resources", *resources); err != nil {
			return plan{}, err
		}
	}

	spec.Resources = in.Defaults.Fill(spec.Resources) // the limits of JetStream follow a default too
	limits, err := limitsOf(spec)
	if err != nil {
		return plan{}, err
	}

	exporter, err := exporterOf(spec.Exporter, in.Exporter)
	if err != nil {
		return plan{}, err
	}

	p := plan{
		cluster:             in.Cluster,
		controllerNamespace: in.ControllerNamespace,
		isolated:            in.Isolated,
		exporter:            exporter,
		limits:              limits.whileExpanding(in),
		grown:               in.Grown,
		regrowing:           in.Regrowing,
		runtime:             in.Defaults.Runtime,
		mesh:                in.Mesh,
		trust:               in.Trust,
		scrubs:              in.ScrubImage != "" && VerifiesFiles(in.Cluster),
		leaving:             in.Leaving,
		predecessors:        in.Predecessors,
		spread:              in.spread(),
		listeners:           Listeners(in.Cluster),
		listenerTLS:         listenerCertificates(in),
		preloads:            in.Preloads,
		extraFiles:          in.ExtraFiles,
		callout:             in.Callout,
	}

	if spec.TLS != nil {
		p.clientTLS = orPlaceholder(in.ClientTLS, ClientSecret(in.Cluster))
	}
	if !p.clustered() || !defaultTrue(spec.Routes.TLS.Enabled) {
		return p, nil
	}

	// Without ca.crt, nats-server would verify peers against the system roots, and any publicly trusted certificate
	// could join the cluster.
	if in.RoutesTLS != nil && !in.RoutesTLS.CA {
		return plan{}, refuse("spec.routes.tls.secretRef",
			"the Secret has no ca.crt, which the servers check each other against; add it")
	}

	p.routesTLS = orPlaceholder(in.RoutesTLS, MountedRoutesSecret(in.Cluster))
	return p, nil
}

func listenerCertificates(in Input) map[string]*Certificate {
	found := map[string]*Certificate{}
	for _, l := range Listeners(in.Cluster) {
		if l.Secret != "" {
			found[l.Name] = orPlaceholder(in.ListenerTLS[l.Name], l.Secret)
		}
	}
	return found
}

// orPlaceholder substitutes a name-only certificate for one that is not ready, so that a TLS listener is never rendered
// as plaintext.
func orPlaceholder(certificate *Certificate, name string) *Certificate {
	return cmp.Or(certificate, &Certificate{SecretName: name})
}

// defaultTrue returns *b, or true if b is nil.
func defaultTrue(b *bool) bool { return b == nil || *b }

func endpoints(p plan) v1beta1.Endpoints {
	scheme := "nats"
	if p.clientTLS != nil {
		scheme = "tls"
	}
	return v1beta1.Endpoints{
		Client:  fmt.Sprintf("%s://%s:%d", scheme, ClientHost(p.cluster), PortClient),
		Monitor: fmt.Sprintf("http://%s.%s.svc:%d", headlessName(p.cluster), p.cluster.Namespace, PortMonitor),
		Gateway: ptr.Deref(p.cluster.Spec.Gateway, v1beta1.Gateway{}).Advertise,
	}
}
