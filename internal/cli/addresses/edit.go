package addresses

import (
	"cmp"
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	garagerender "github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/exposure"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/website"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	natsrender "github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// anyMember is the listener behind the DNS name of a Pod.
const anyMember = "member"

// An Edit is a change of one resource.
type Edit struct {
	Live client.Reader
	// Before is the stored resource, and After is the edited one.
	Before, After client.Object
	// Steps is the operator's predicted response, which names the members that leave.
	Steps preview.Steps
	// Secrets has the Secrets of the resource's namespace that are applied together with it, by name.
	Secrets map[string]*corev1.Secret
	// Input has all manifests that are applied together with it, and nil for a document that could not be read.
	Input []*unstructured.Unstructured
}

// Preview returns the addresses that the edit removes, restricts or opens. Not every kind has addresses.
func (e Edit) Preview(ctx context.Context) (preview.Steps, error) {
	before, err := e.surfaceOf(ctx, e.Before, nil)
	if err != nil {
		return nil, err
	}
	after, err := e.surfaceOf(ctx, e.After, e.leaving())
	if err != nil {
		return nil, err
	}

	names := e.compareCertificates(ctx, before.certificates, after.certificates)
	return slices.Concat(compare(before.addresses, after.addresses), e.findBrokenRoutes(ctx, before, after), names), nil
}

// leaving returns the members whose names disappear. Unlike a Garage node, a replaced NATS server keeps its name.
func (e Edit) leaving() (members []string) {
	_, keepsNames := e.After.(*natscluster.NatsCluster)
	_, staysAfterDrain := e.After.(*garagev1beta1.GarageNode) // until the user deletes it
	for _, step := range e.Steps {
		isRenamed := step.Action == preview.Replace && !keepsNames
		isScaledAway := step.Action == preview.Drain && !staysAfterDrain
		if isScaledAway || step.Action == preview.Remove || isRenamed {
			members = append(members, step.Targets...)
		}
	}
	return members
}

func (e Edit) surfaceOf(ctx context.Context, object client.Object, leaving []string) (surface, error) {
	switch object := object.(type) {
	case *natscluster.NatsCluster:
		return e.ofNATS(ctx, object, leaving), nil
	case *v1beta2.GarageCluster:
		return e.ofGarage(ctx, object, nil, leaving)
	case *garagev1beta1.GarageNode:
		cluster := &v1beta2.GarageCluster{}
		name := client.ObjectKey{Namespace: object.Namespace, Name: object.Spec.ClusterRef.Name}
		if err := e.Live.Get(ctx, name, cluster); err != nil {
			return surface{}, client.IgnoreNotFound(err)
		}
		return e.ofGarage(ctx, cluster, object, leaving)
	case *garagev1beta1.GarageBucket:
		return e.ofBucket(ctx, object)
	}
	return surface{}, nil
}

// services returns the existing Services. Without them, the addresses have placeholders for what Kubernetes allocates.
func (e Edit) services(ctx context.Context) []corev1.Service {
	var list corev1.ServiceList
	_ = e.Live.List(ctx, &list, client.InNamespace(e.After.GetNamespace()))
	return list.Items
}

func (e Edit) ofNATS(ctx context.Context, cluster *natscluster.NatsCluster, leaving []string) (s surface) {
	requests := natsrender.ManagedCertificates(cluster)
	clientPort := natsrender.Listener{Name: natsrender.Client, Secret: natsrender.ClientSecret(cluster)}
	for _, l := range append(natsrender.Listeners(cluster), clientPort) {
		request := lists.FirstOrZero(requests, func(c natsrender.ManagedCertificate) bool { return c.Listener == l.Name })
		if l.Secret != "" {
			s.certificates = append(s.certificates, certificate{listener: l.Name, secret: l.Secret, request: request.Object})
		}
	}
	s.addServices(natsrender.Network(cluster), e.services(ctx))

	s.addName(anyMember, natsrender.ClientHost(cluster))
	for ordinal, server := range natsrender.ServerNames(e.Before.(*natscluster.NatsCluster)) {
		if !slices.Contains(leaving, server) {
			s.addName(anyMember, natsrender.RouteHost(cluster, ordinal))
		}
	}
	return s
}

// ofGarage returns the surface of a cluster. edited, if not nil, replaces one of its GarageNodes.
func (e Edit) ofGarage(
	ctx context.Context, cluster *v1beta2.GarageCluster, edited *garagev1beta1.GarageNode, leaving []string,
) (s surface, err error) {
	plan, err := garagerender.Listeners(cluster)
	if err != nil || cluster.IsHandle() {
		return s, err
	}
	var nodes garagev1beta1.GarageNodeList
	if err := e.Live.List(ctx, &nodes, client.InNamespace(cluster.Namespace)); err != nil {
		return s, err
	}

	headless := garagerender.HeadlessName(cluster.Name) + "." + cluster.Namespace + ".svc"
	s.addName(anyMember, headless)
	var public []client.Object
	hasGateways := len(garagerender.GatewayNames(cluster)) > 0
	for _, node := range nodes.Items {
		if node.Spec.ClusterRef.Name != cluster.Name || slices.Contains(leaving, node.Name) {
			continue
		}
		if edited != nil && node.Name == edited.Name {
			node = *edited
		}

		hasGateways = hasGateways || isUsersGateway(cluster, &node)
		endpoint := plan.PublicEndpoint(&node)
		if endpoint.Service != nil {
			public = append(public, endpoint.Service)
		}
		if endpoint.Host != "" {
			purpose := "RPC host of " + node.Name
			s.addresses = append(s.addresses, address{listener: purpose, host: endpoint.Host, via: purpose})
		}
		if node.Spec.Storage != nil && node.IsGateway() == cluster.IsEdge() { // the headless Service selects its Pod
			s.addName(anyMember, garagerender.PodName(node.Name)+"."+headless)
		}
	}

	s.addServices(append(plan.Services(hasGateways), public...), e.services(ctx))
	s.addRoute(garagerender.PortS3, exposure.RenderS3(cluster, plan))
	buckets, websites := plan.VirtualHosts()
	s.addName("buckets", buckets)
	s.addName("websites", websites)
	return s, nil
}

// isUsersGateway reports whether the node is a gateway that stays whatever spec.gateway says.
func isUsersGateway(cluster *v1beta2.GarageCluster, node *garagev1beta1.GarageNode) bool {
	isManaged := metav1.IsControlledBy(node, cluster) && cluster.Spec.LayoutPolicy != v1beta2.LayoutPolicyManual
	return node.IsGateway() && !isManaged
}

func (e Edit) ofBucket(ctx context.Context, bucket *garagev1beta1.GarageBucket) (s surface, err error) {
	stored := e.Before.(*garagev1beta1.GarageBucket)
	if stored.Status.GlobalAlias == "" { // clients cannot have used it
		return s, nil
	}
	alias := cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)
	if bucket == stored {
		alias = stored.Status.GlobalAlias // a rename can be blocked
	}
	s.addName(garagerender.PortS3, bucketScheme+alias)
	for _, local := range bucket.Spec.LocalAliases {
		via := "GarageKey " + local.KeyRef
		s.addresses = append(s.addresses, address{listener: via, host: bucketScheme + local.Alias, via: via})
	}

	isWebsite := stored.Spec.Website == nil && ptr.Deref(stored.Status.WebsiteEnabled, false) // enabled through S3
	if bucket.Spec.Website != nil {
		isWebsite = bucket.Spec.Website.Enabled
	}
	if !isWebsite {
		return s, nil
	}

	target, err := connect.Resolve(ctx, e.Live, managed.Locate(bucket, bucket.Spec.ClusterRef))
	if errors.Is(err, connect.ErrClusterGone) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	s.addName(garagerender.PortWeb, target.WebsiteHost(alias))
	s.addRoute(garagerender.PortWeb, website.Render(bucket, target, alias))
	return s, nil
}
