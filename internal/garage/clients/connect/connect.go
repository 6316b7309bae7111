// Package connect finds the Admin API and the client endpoints of a GarageCluster.
package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// maxHops bounds a chain of connectTo.clusterRef, which may be a cycle.
const maxHops = 8

// ErrClusterGone reports that a GarageCluster does not exist or is being deleted.
var ErrClusterGone = errors.New("does not exist or is being deleted")

// A Target is a Garage cluster as reached through one GarageCluster.
type Target struct {
	// Cluster runs the nodes or has their Admin API endpoint. It is at the end of any connectTo.clusterRef chain.
	Cluster *v1beta2.GarageCluster
	// edge is the first GarageCluster in that chain with its own gateways, if any.
	edge *v1beta2.GarageCluster
	// S3 is the URL for Holdfast's own S3 clients, and ClientS3 the one for the Secrets of GarageKeys.
	S3, ClientS3 string
	// Path has the names of the GarageClusters that lead to Cluster, including its own.
	Path []string
	// Deleting is true if one of them is being deleted.
	Deleting bool
}

// Resolve returns the target of the named GarageCluster, or an error that may wrap ErrClusterGone.
func Resolve(ctx context.Context, reader client.Reader, name client.ObjectKey) (Target, error) {
	target, err := Find(ctx, reader, name)
	if target.Deleting {
		return Target{}, fmt.Errorf("GarageCluster %s %w", name, ErrClusterGone)
	}
	return target, err
}

// isUsable reports whether a GarageCluster still leads to running servers, although it may have been deleted.
func isUsable(cluster *v1beta2.GarageCluster) bool {
	return !cluster.MayTearDown() || slices.Contains(cluster.Finalizers, v1beta2.FinalizerRevocation)
}

// Find is Resolve, but also accepts a deleted GarageCluster through which keys can still be revoked.
func Find(ctx context.Context, reader client.Reader, name client.ObjectKey) (Target, error) {
	var (
		s3       string // the nearest connectTo.s3Endpoint
		declared string // the nearest s3Api.clientEndpoint
		path     []string
		deleting bool
		edge     *v1beta2.GarageCluster
	)

	for range maxHops {
		cluster := &v1beta2.GarageCluster{}
		err := reader.Get(ctx, name, cluster)
		if apierrors.IsNotFound(err) || !isUsable(cluster) {
			return Target{}, fmt.Errorf("GarageCluster %s %w", name, ErrClusterGone)
		}
		if err != nil {
			return Target{}, fmt.Errorf("reading GarageCluster %s: %w", name, err)
		}

		path = append(path, name.Name)
		deleting = deleting || cluster.DeletionTimestamp != nil
		to := ptr.Deref(cluster.Spec.ConnectTo, v1beta2.ConnectToSpec{})
		if s3 == "" && edge == nil { // a nearer endpoint or gateway takes precedence
			declared = cmp.Or(declared, ptr.Deref(cluster.Spec.S3API, v1beta2.S3APISpec{}).ClientEndpoint)
		}

		s3 = cmp.Or(s3, strings.TrimSuffix(to.S3Endpoint, "/"))
		name.Name = to.ClusterRef.Name
		if edge == nil && cluster.IsEdge() {
			edge = cluster
		}
		if name.Name == "" {
			fallback, err := defaultS3(cmp.Or(edge, cluster))
			return Target{
				Cluster:  cluster,
				edge:     edge,
				Path:     path,
				Deleting: deleting,
				S3:       cmp.Or(s3, fallback),
				ClientS3: cmp.Or(strings.TrimSuffix(declared, "/"), s3, fallback),
			}, err
		}
	}
	return Target{}, fmt.Errorf("connectTo.clusterRef forms a cycle, or a chain of over %d GarageClusters", maxHops)
}

// Endpoints returns the addresses at which a GarageCluster serves clients. They differ from those of its spec while an
// edit waits or is refused. The error is that of an invalid spec, and only occurs if the cluster has never served.
func Endpoints(cluster *v1beta2.GarageCluster) (v1beta2.Endpoints, error) {
	var served, declared v1beta2.Endpoints
	if !cluster.IsHandle() { // its status repeats what is derived from this result
		served = cluster.Status.Endpoints
	}

	plan, err := render.Listeners(cluster)
	if err == nil {
		declared = plan.Endpoints()
	}
	if served.S3 == "" {
		return declared, err
	}

	served.WebPort = cmp.Or(served.WebPort, declared.WebPort)
	served.WebDomain = cmp.Or(served.WebDomain, declared.WebDomain)
	return served, nil
}

// AssumeApplied changes a copy of a GarageCluster so that Endpoints follows its spec, as a preview needs.
func AssumeApplied(cluster *v1beta2.GarageCluster) { cluster.Status.Endpoints = v1beta2.Endpoints{} }

// defaultS3 returns the URL of the S3 Service. For a management handle, it is the Admin API's host with the S3 port.
func defaultS3(cluster *v1beta2.GarageCluster) (string, error) {
	endpoints, err := Endpoints(cluster)
	service := endpoints.S3
	if err != nil || !cluster.IsHandle() {
		return service, err
	}

	admin, err := url.Parse(cluster.Spec.ConnectTo.AdminAPIEndpoint)
	if err != nil {
		return "", err
	}
	port := service[strings.LastIndex(service, ":")+1:]
	return admin.Scheme + "://" + net.JoinHostPort(admin.Hostname(), port), nil
}

// IsLocal reports whether this installation runs the whole Garage cluster, so that no operator in another Kubernetes
// cluster has it as its own.
func (t Target) IsLocal() bool {
	spec := t.Cluster.Spec
	return spec.ConnectTo == nil && len(spec.RemoteClusters) == 0 &&
		len(ptr.Deref(spec.Network, v1beta2.NetworkSpec{}).BootstrapPeers) == 0
}

// Site returns the rules for taking buckets and keys into the given Kubernetes cluster.
func (t Target) Site(cluster owner.Cluster) owner.Site {
	return owner.Site{Cluster: cluster, RunsServers: t.IsLocal(), Via: t.Cluster}
}

// Front returns the GarageCluster whose servers answer S3 clients.
func (t Target) Front() *v1beta2.GarageCluster { return cmp.Or(t.edge, t.Cluster) }

// DeclaredRegion returns spec.s3Api.region of the GarageCluster that serves S3 clients, or "".
func (t Target) DeclaredRegion() string {
	return ptr.Deref(t.Front().Spec.S3API, v1beta2.S3APISpec{}).Region
}

// IsExternal reports whether S3 clients use servers that the operator does not configure.
func (t Target) IsExternal() bool { return t.Front().IsHandle() }

// ServesWebsites reports whether the GarageCluster's web endpoint is enabled.
func (t Target) ServesWebsites() bool {
	web := ptr.Deref(t.Front().Spec.WebAPI, v1beta2.WebAPISpec{})
	return ptr.Deref(web.Enabled, true)
}

// WebsiteURL returns the URL of a bucket's website, or "" if the cluster serves none or its domain is unknown.
func (t Target) WebsiteURL(alias string) string {
	host := t.WebsiteHost(alias)
	if host == "" {
		return ""
	}

	web := ptr.Deref(t.Front().Spec.WebAPI, v1beta2.WebAPISpec{})
	return cmp.Or(web.Scheme, "http") + "://" + host
}

// WebsiteHost returns the host of WebsiteURL.
func (t Target) WebsiteHost(alias string) string {
	isUnknown := t.IsExternal() && ptr.Deref(t.Front().Spec.WebAPI, v1beta2.WebAPISpec{}).RootDomain == ""
	endpoints, _ := Endpoints(t.Front()) // an invalid spec has no domain
	if !t.ServesWebsites() || isUnknown || endpoints.WebDomain == "" {
		return ""
	}
	return alias + "." + endpoints.WebDomain
}

// Endpoint returns a client for spec.connectTo.adminApiEndpoint, which must be set. It fails if the token is unusable.
func Endpoint(
	ctx context.Context, live client.Reader, transport http.RoundTripper, handle *v1beta2.GarageCluster,
) (*adminapi.Client, error) {
	to := handle.Spec.ConnectTo
	token, err := Token(ctx, live, handle.Namespace, *to.AdminTokenSecretRef)
	if err != nil && handle.DeletionTimestamp != nil {
		token, err = Token(ctx, live, handle.Namespace, v1beta2.SecretKeyRef{Name: TokenCopy(handle.Name)})
	}
	if err != nil {
		return nil, err
	}
	return adminapi.New(to.AdminAPIEndpoint, token, transport)
}

// TokenCopy returns the name of the Secret that keeps a GarageCluster's admin token during namespace deletion.
func TokenCopy(cluster string) string { return cluster + "-revocation-token" }

// Token reads an admin token from a Secret.
func Token(ctx context.Context, live client.Reader, namespace string, ref v1beta2.SecretKeyRef) (string, error) {
	var secret corev1.Secret
	if err := live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ref.Name}, &secret); err != nil {
		return "", fmt.Errorf("reading the admin token: %w", err)
	}

	key := cmp.Or(ref.Key, render.KeyAdminToken)
	token := strings.TrimSpace(string(secret.Data[key]))
	if token == "" {
		return "", fmt.Errorf("key %s of Secret %s is missing or empty", key, ref.Name)
	}
	return token, nil
}
