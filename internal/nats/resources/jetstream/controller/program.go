package controller

import (
	"context"
	"flag"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/mover"
)

// defaultResyncPeriod is the default interval between drift checks.
const defaultResyncPeriod = 10 * time.Minute

// Program is nats-jetstream-controller.
type Program struct {
	manager.Options
	// JetStream has the settings of this controller. Setup fills in those that come from the manager.
	JetStream *Controller
}

// NewProgram parses the command line.
func NewProgram(args []string) (*Program, error) {
	cached := map[client.Object]cache.ByObject{&natsv1beta1.NatsConnection{}: {}, &natsv1beta1.NatsReferenceGrant{}: {}}
	for _, k := range slices.Concat(managed.Kinds, mover.Kinds) {
		cached[k.NewObject()] = cache.ByObject{Transform: managed.TrimManagedFields}
	}

	p := &Program{JetStream: &Controller{Transport: jswire.Over}, Options: manager.Options{
		Scheme: manager.NewScheme(corev1.AddToScheme, coordinationv1.AddToScheme, natsv1beta1.AddToScheme,
			v1beta1.AddToScheme, clusterv1beta1.AddToScheme),
		FieldOwner:   Owner,
		Cached:       cached,
		ResyncPeriod: defaultResyncPeriod,
		AccessProbe:  v1beta1.GroupVersion.WithResource("natsstreams").GroupResource(),
	}}

	flags := flag.NewFlagSet("nats-jetstream-controller", flag.ContinueOnError)
	p.Bind(flags, v1beta1.GroupVersion.Group)
	p.BindOwnerID(flags)
	flags.StringVar(&p.JetStream.LeaseNamespace, "move-lease-namespace", "default", "namespace of the balancers' Leases")
	return p, manager.Parse(flags, args)
}

// Setup implements manager.Program.
func (p *Program) Setup(ctx context.Context, mgr ctrlmanager.Manager) error {
	p.JetStream.ResyncPeriod = p.ResyncPeriod
	p.JetStream.OwnerID = p.OwnerID
	p.JetStream.Registry = p.Registry
	p.JetStream.Metrics = metrics.New(p.Registry, "nats_operator")
	return p.JetStream.Setup(ctx, mgr, p.Controller())
}
