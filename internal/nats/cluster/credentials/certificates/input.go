package certificates

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Cluster is the name of the NatsCluster.
	Cluster string
	// Owns reports whether a Secret is the cluster's own.
	Owns func(*corev1.Secret) bool
	// Replicas is the number of planned servers.
	Replicas int
	// Client and Routes are the Secrets that the spec references, or nil if unset.
	Client, Routes *Reference
	// Listeners has the Secrets of the optional listeners by name.
	Listeners map[string]Reference
	// SelfSigned is nil unless the controller manages the route certificate.
	SelfSigned *SelfSigned
	// RouteHosts are the host names that the Routes certificate must cover.
	RouteHosts []string
	// RouteDomain is the parent domain of the route host names.
	RouteDomain string
}

// Reference is a Secret's name and the result of reading it.
type Reference struct {
	Name   string
	Secret fact.Fact[*corev1.Secret] // nil when it does not exist
}

// SelfSigned is the observed state of the controller-managed route certificate.
type SelfSigned struct {
	// CA is the Secret with the CA key, and TLS is the Secret that the servers mount.
	CA, TLS Reference
	// Edited is true if another field manager wrote the certificate in TLS.
	Edited bool
	// Reloaded is true if every running server is known to present the certificate in TLS, even without a restart.
	Reloaded bool
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
}

// readInput reads the Secrets from the API server and the servers from the cache.
func readInput(ctx context.Context, applier *apply.Applier, cluster *v1beta1.NatsCluster) Input {
	read := func(name string) Reference {
		key := client.ObjectKey{Namespace: cluster.Namespace, Name: name}
		return Reference{Name: name, Secret: fact.Object[corev1.Secret](ctx, applier.Reader, key)}
	}

	spec := cluster.Spec
	in := Input{
		Cluster: cluster.Name,
		Owns: func(secret *corev1.Secret) bool {
			return applier.Identity(cluster).Relation(cluster, secret) != owner.Unrelated
		},
		Replicas:    int(spec.Replicas),
		RouteDomain: render.RouteDomain(cluster),
		Listeners:   map[string]Reference{},
	}

	for _, l := range render.Listeners(cluster) {
		if l.Secret != "" {
			in.Listeners[l.Name] = read(l.Secret)
		}
	}

	if spec.TLS != nil {
		in.Client = new(read(render.ClientSecret(cluster)))
	}

	routes := spec.Routes.TLS
	if spec.Replicas < 2 || !ptr.Deref(routes.Enabled, true) {
		return in // one server has no routes
	}
	if routes.SecretRef.Name != "" || routes.CertManager != nil {
		in.Routes = new(read(render.RoutesSecret(cluster)))
		for ordinal := range int(spec.Replicas) {
			in.RouteHosts = append(in.RouteHosts, render.RouteHost(cluster, ordinal))
		}
		return in
	}

	in.SelfSigned = &SelfSigned{
		CA:      read(render.RoutesCASecretName(cluster.Name)),
		TLS:     read(render.RoutesSecretName(cluster.Name)),
		Servers: observe.Read(ctx, applier.Client, applier.OwnerID, cluster),
	}
	return in
}
