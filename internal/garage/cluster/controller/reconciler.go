package controller

import (
	"context"
	"net/http"
	"time"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout/catchup"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/resync"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// Owner is the controller's field owner and user agent.
const Owner = "garage-operator"

// How soon a GarageCluster is looked at again when nothing wakes it: what the processes say raises no event in Kubernetes, and a
// named Secret is not watched.
const (
	whenSettled   = time.Minute
	whenUnsettled = 10 * time.Second
	whenBusy      = 2 * time.Second
	// whenActed is after something was done that the next look has to show.
	whenActed = 300 * time.Millisecond
)

// A Reconciler reconciles GarageClusters.
type Reconciler struct {
	// Client reads from the cache and writes.
	Client client.Client
	// Live reads from the API server: Secrets, which are not cached, and whatever a step is decided on.
	Live client.Reader
	// Transport carries the requests to the Admin APIs; nil for the package's own.
	Transport http.RoundTripper
	// Events and Metrics tell of transitions and conditions.
	Events  events.Recorder
	Metrics *metrics.Recorder
	// Clock is the time.
	Clock clock.PassiveClock
	// ResyncPeriod is the interval between reconciles of a healthy, unchanged cluster. Zero means one minute.
	ResyncPeriod time.Duration
	// Whole remembers since when stores are whole.
	Whole health.Memory
	// Caught remembers what members were told to send.
	Caught catchup.Memory
	// Moved remembers whose blocks have moved since the layout was changed.
	Moved resync.Memory
	// LookerImage is the controller's own image, in which the Pod runs that looks at disks in a drain; without it none can end.
	LookerImage string
	// DefaultImage is Garage's image where a GarageCluster names none.
	DefaultImage string
}

// Reconcile brings one GarageCluster a step nearer to its spec.
func (r *Reconciler) Reconcile(ctx context.Context, cluster *v1beta2.GarageCluster) (reconcile.Result, error) {
	if !cluster.DeletionTimestamp.IsZero() {
		return r.tearDown(ctx, cluster)
	}
	p := newPass(r, cluster)
	out := outcome.InTurn(ctx,
		p.readObjects,     // what the API server says
		p.suspend,         // nothing is changed on a person's order, but who serves
		p.keepCredentials, // the RPC secret, and the tokens
		p.render,          // the objects that the spec asks for
		p.ask,             // what the processes say
		p.identify,        // who each node is
		p.growClaims,      // disks to the size that they are to have
		p.compareLayout,   // what the layout lacks
		p.drain,           // a node that is taken away
		p.letGo,           // nodes that are to go, or are held
		p.bringIntoBeing,  // shared objects, missing nodes, and what runs them
		p.connect,         // members that do not see each other
		p.followOrders,    // what people ask for by annotation
		p.changeLayout,    // at most one version of the layout
		p.chooseWhoServes, // which Pods get requests
		p.setWorkers,      // how the nodes' background workers work
		p.roll,            // at most one Pod is replaced
		p.catchUp,         // the one that is back gets what it missed
		p.dropRevisions,   // configurations that nothing runs
	)
	out = p.goOnServing(ctx, out)
	return outcome.Told(out, p.report.Failure.Text, func() error { return p.writeStatus(ctx) }, p.wake)
}

func (r *Reconciler) applier() *apply.Applier {
	return &apply.Applier{Client: r.Client, Reader: r.Live, Owner: Owner, DigestAnnotation: v1beta2.AnnotationSpecDigest}
}
