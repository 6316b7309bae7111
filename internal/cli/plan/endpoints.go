package plan

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

var errUnreviewed = errors.New("plan sends no token to an Admin API whose address or Secret is new")

// An adminLogin is the Admin API of another site, and the Secret that a GarageCluster sends to it.
type adminLogin struct {
	scheme, host string
	token        v1beta2.SecretKeyRef
}

// adminLoginsOf returns the logins in spec.remoteClusters and spec.connectTo.
func adminLoginsOf(cluster *v1beta2.GarageCluster) (all []adminLogin) {
	add := func(endpoint string, token *v1beta2.SecretKeyRef) {
		if address, err := url.Parse(endpoint); err == nil && token != nil {
			all = append(all, adminLogin{scheme: address.Scheme, host: address.Host, token: *token})
		}
	}

	ownToken := ptr.Deref(cluster.Spec.Admin, v1beta2.AdminSpec{}).AdminTokenSecretRef
	for _, remote := range cluster.Remotes() {
		add(remote.Connection.AdminAPIEndpoint, cmp.Or(remote.Connection.AdminTokenSecretRef, ownToken))
	}
	if to := cluster.Spec.ConnectTo; to != nil {
		add(to.AdminAPIEndpoint, to.AdminTokenSecretRef)
	}
	return all
}

// An endpointGuard refuses requests to the Admin APIs whose logins are only in the input. A plan runs before its
// manifests are reviewed, and such a login can name any server and any Secret of the namespace.
type endpointGuard struct {
	next  http.RoundTripper
	hosts []string
	// refused has the hosts that the preview has tried to reach.
	refused sync.Map
}

// guardEndpoints returns the transport for the preview of a cluster.
func (p Planner) guardEndpoints(
	ctx context.Context, cluster *v1beta2.GarageCluster, next http.RoundTripper,
) *endpointGuard {
	guard := &endpointGuard{next: next}
	check := func(cluster *v1beta2.GarageCluster) {
		live := &v1beta2.GarageCluster{}
		_ = p.Session.Get(ctx, client.ObjectKeyFromObject(cluster), live) // without it, every login is new
		for _, login := range adminLoginsOf(cluster) {
			if !slices.Contains(adminLoginsOf(live), login) {
				guard.hosts = append(guard.hosts, login.host)
			}
		}
	}

	check(cluster)
	// Edge gateways use the login of the GarageCluster that they refer to.
	for _, other := range allPlanned[v1beta2.GarageCluster](p.commit) {
		if cluster.IsEdge() && other.Namespace == cluster.Namespace && p.creates(ctx, client.ObjectKeyFromObject(&other)) {
			check(&other)
		}
	}
	return guard
}

// RoundTrip implements http.RoundTripper.
func (g *endpointGuard) RoundTrip(request *http.Request) (*http.Response, error) {
	if !slices.Contains(g.hosts, request.URL.Host) {
		return g.next.RoundTrip(request)
	}

	if request.Body != nil {
		_ = request.Body.Close()
	}
	g.refused.Store(request.URL.Host, true)
	return nil, errUnreviewed
}

// steps names the Admin APIs that the prediction lacks.
func (g *endpointGuard) steps() (steps preview.Steps) {
	for _, host := range g.hosts {
		if _, isRefused := g.refused.Load(host); isRefused {
			steps.Add(preview.Unknown, "not checked, because "+errUnreviewed.Error(), host)
		}
	}
	return steps
}
