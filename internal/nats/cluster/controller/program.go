package controller

import (
	"context"
	"errors"
	"flag"
	"os"

	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// The default exporter image. Pin it at installation with --exporter-digest.
const (
	exporterRepository = "natsio/prometheus-nats-exporter"
	exporterTag        = "0.20.2"
)

// Program is nats-cluster-controller.
type Program struct {
	manager.Options
	// Clusters has the settings of this controller. Setup fills in those that come from the manager.
	Clusters *Reconciler

	pool *sysapi.Pool
}

// NewProgram parses the command line.
func NewProgram(args []string) (*Program, error) {
	pool := &sysapi.Pool{Clock: clock.RealClock{}, Dial: sysapi.Dial}
	r := &Reconciler{
		Monitor:       &monitorapi.Client{},
		System:        observe.Pooled(pool),
		Disconnect:    pool.Forget,
		Clock:         clock.RealClock{},
		Namespace:     os.Getenv("POD_NAMESPACE"),
		RecoveryStart: &autorecovery.Start{},
	}
	p := &Program{Clusters: r, pool: pool, Options: manager.Options{
		Scheme:     manager.NewScheme(clientgoscheme.AddToScheme, v1beta1.AddToScheme, natsv1beta1.AddToScheme),
		FieldOwner: Owner,
		Cached:     Cached(),
	}}

	flags := flag.NewFlagSet("nats-cluster-controller", flag.ContinueOnError)
	p.Bind(flags, v1beta1.GroupVersion.Group)
	p.BindOwnerID(flags)
	r.PodDefaults.Bind(flags)
	flags.StringVar(&r.Exporter.Repository, "exporter-repository", exporterRepository,
		"repository of the Prometheus exporter's image")
	flags.StringVar(&r.Exporter.Tag, "exporter-tag", exporterTag, "tag of the Prometheus exporter's image")
	flags.StringVar(&r.Exporter.Digest, "exporter-digest", "",
		"digest of the Prometheus exporter's image (default none)")
	flags.StringVar(&r.StoreCheckImage, "store-check-image", "",
		"this program's image, which checks a server's volume before it starts (default: no check)")
	flags.StringVar(&r.ScrubImage, "scrub-image", "",
		"this program's image, which verifies a server's files in a sidecar (default: no sidecar)")
	flags.Func("service-mesh", "istio or linkerd, if the servers run in that mesh (default: none)", r.Mesh.Set)
	flags.BoolVar(&r.AssumeDefaultDeny, "assume-default-deny", false,
		"open no listener to every peer, as if another NetworkPolicy selected the servers")
	flags.BoolVar(&r.AllowGatewayWithoutTLS, "allow-gateway-without-tls", false,
		"accept gateways without TLS, which have no authentication")
	flags.BoolVar(&r.AutomaticRecovery, "automatic-recovery", false,
		"act on spec.automaticRecovery, which needs the permission to patch PersistentVolumes")
	return p, manager.Parse(flags, args)
}

// Setup implements manager.Program.
func (p *Program) Setup(_ context.Context, mgr ctrlmanager.Manager) error {
	r := p.Clusters
	r.Client = mgr.GetClient()
	r.Live = mgr.GetAPIReader()
	r.Events = events.Recorder{Events: mgr.GetEventRecorder(Owner), Log: mgr.GetLogger()}
	r.Metrics = metrics.New(p.Registry, "nats_operator")
	r.ResyncPeriod = p.ResyncPeriod
	r.OwnerID = p.OwnerID

	records := pendingrevocation.Recorder{}.Gauge(r.Live, v1beta1.KindNatsCluster)
	registerErr := p.Registry.Register(records)
	setupErr := r.Setup(mgr, p.Controller())
	return errors.Join(registerErr, setupErr)
}

// Close closes the connections to system accounts.
func (p *Program) Close() { p.pool.Close() }
