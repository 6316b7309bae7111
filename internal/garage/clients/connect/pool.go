package connect

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

const (
	// clientLifetime is how long a token is reused before its Secret is read again.
	clientLifetime = time.Minute
	// lastClientLifetime is how long a token stays in use after the operator has lost the permission to read it.
	lastClientLifetime = 10 * time.Minute
	// failureMemory is how long other members are preferred over one that failed.
	failureMemory = time.Hour
)

// A Pool sends all bucket and key requests of a cluster to one member, because Garage serializes alias changes only
// within a node. It moves to another member when that one fails. It is safe for concurrent use.
type Pool struct {
	cached, live client.Reader
	transport    http.RoundTripper
	// The caches are keyed by Connection.Member.
	clients, failures, regions, probes *utilcache.Expiring
}

// NewPool returns a Pool that reads Pods from cached and Secrets from live. transport may be nil.
func NewPool(cached, live client.Reader, transport http.RoundTripper) *Pool {
	return &Pool{
		cached:    cached,
		live:      live,
		transport: transport,
		clients:   utilcache.NewExpiring(),
		failures:  utilcache.NewExpiring(),
		regions:   utilcache.NewExpiring(),
		probes:    utilcache.NewExpiring(),
	}
}

// A Connection is the Admin API of one member.
type Connection struct {
	*adminapi.Client
	// HasFallback reports whether another member could serve the request.
	HasFallback bool
	// Member identifies the Pod, or the version of the management handle.
	Member string
}

// Connect returns a connection to a Target's cluster, without sending a request. It needs one member of the S3 Service,
// not a Ready cluster. Other members may have empty tables.
func (p *Pool) Connect(ctx context.Context, cluster *v1beta2.GarageCluster) (Connection, error) {
	if cluster.Spec.ConnectTo != nil {
		// The condition of a deleted GarageCluster is no longer updated.
		if cluster.DeletionTimestamp == nil &&
			!meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta2.ConditionManagementHandleReady) {
			return Connection{}, fmt.Errorf("ManagementHandleReady of GarageCluster %s is not True", cluster.Name)
		}
		return p.open(fmt.Sprintf("%s/%d", cluster.UID, cluster.Generation), func() (*adminapi.Client, error) {
			return p.endpoint(ctx, cluster)
		})
	}

	var list corev1.PodList
	if err := observe.ListLabelled(ctx, p.cached, cluster, &list); err != nil {
		return Connection{}, fmt.Errorf("listing Pods: %w", err)
	}

	serving := slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		return pod.Labels[v1beta2.LabelS3Member] != "true" || !(observe.Node{Pod: &pod}).Ready()
	})
	if len(serving) == 0 {
		return Connection{}, fmt.Errorf("GarageCluster %s has no node that serves requests", cluster.Name)
	}

	pod := slices.MinFunc(serving, func(a, b corev1.Pod) int {
		storageFirst := cmp.Compare(b.Labels[v1beta2.LabelTier], a.Labels[v1beta2.LabelTier])
		oldestFailureFirst := p.lastFailure(a.UID).Compare(p.lastFailure(b.UID))
		return cmp.Or(oldestFailureFirst, storageFirst, cmp.Compare(a.Name, b.Name))
	})

	admin := observe.Admin{Live: p.live, Transport: p.transport}
	if plan, err := render.Listeners(cluster); err == nil { // the Pod's own port takes precedence
		admin.Port, _ = plan.Ports()
	}
	connection, err := p.open(string(pod.UID), func() (*adminapi.Client, error) {
		return admin.Client(ctx, observe.Node{Pod: &pod})
	})
	connection.HasFallback = len(serving) > 1
	return connection, err
}

// endpoint keeps using the last token while a watched namespace is deleted, which removes the operator's Role before
// the keys.
func (p *Pool) endpoint(ctx context.Context, handle *v1beta2.GarageCluster) (*adminapi.Client, error) {
	name := string(handle.UID) + handle.Spec.ConnectTo.AdminAPIEndpoint
	api, err := Endpoint(ctx, p.live, p.transport, handle)
	if last, known := p.clients.Get(name); known && apierrors.IsForbidden(err) {
		return last.(*adminapi.Client), nil
	}
	if err == nil {
		p.clients.Set(name, api, lastClientLifetime)
	}
	return api, err
}

// MarkFailed makes later connections prefer another member and read the token again.
func (p *Pool) MarkFailed(connection Connection) {
	p.failures.Set(connection.Member, time.Now(), failureMemory)
	p.clients.Delete(connection.Member)
}

func (p *Pool) lastFailure(pod types.UID) time.Time {
	value, _ := p.failures.Get(string(pod))
	at, _ := value.(time.Time)
	return at
}

// open returns the member's cached client, or creates one.
func (p *Pool) open(member string, create func() (*adminapi.Client, error)) (Connection, error) {
	value, _ := p.clients.Get(member)
	if api, ok := value.(*adminapi.Client); ok {
		return Connection{Client: api, Member: member}, nil
	}
	api, err := create()
	if err == nil {
		p.clients.Set(member, api, clientLifetime)
	}
	return Connection{Client: api, Member: member}, err
}

// TransportOr returns the transport that was passed to NewPool, or the fallback if that was nil.
func (p *Pool) TransportOr(fallback http.RoundTripper) http.RoundTripper {
	if p.transport == nil {
		return fallback
	}
	return p.transport
}
