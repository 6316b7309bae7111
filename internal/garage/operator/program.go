package operator

import (
	"context"
	"errors"
	"flag"
	"maps"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/client-go/discovery"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/webhook"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
)

const defaultImage = "dxflrs/garage:v2.6.0"

// Program is the controllers and the webhook of garage-operator.
type Program struct {
	manager.Options
	// Clusters has the settings of the cluster controller. Setup fills in those that come from the manager.
	Clusters *garagecontroller.Reconciler
	// DriftPeriod is the interval between requests to Garage for an unchanged bucket or key.
	DriftPeriod time.Duration
	// HasPools enables node-local pools and zoneFrom.
	HasPools bool
	// IsNamespaced reports whether the operator has only Roles, and cannot see other namespaces.
	IsNamespaced bool

	webhooks webhook.Options
}

// NewProgram parses the command line.
func NewProgram(args []string) (*Program, error) {
	r := &garagecontroller.Reconciler{Clock: clock.RealClock{}, RecoveryStart: &autorecovery.Start{}}
	p := &Program{Clusters: r, Options: manager.Options{
		Scheme: manager.NewScheme(clientgoscheme.AddToScheme, apiextensionsv1.AddToScheme,
			v1beta1.AddToScheme, v1beta2.AddToScheme),
		FieldOwner: garagecontroller.Owner,
		Cached:     cached(),
	}}

	flags := flag.NewFlagSet("garage-operator", flag.ContinueOnError)
	p.Bind(flags, v1beta2.GroupVersion.Group)
	p.BindOwnerID(flags)
	p.webhooks.Bind(flags)
	r.PodDefaults.Bind(flags)
	flags.StringVar(&r.DefaultImage, "default-garage-image", defaultImage,
		"Garage image for new GarageClusters that do not specify one.")
	flags.StringVar(&r.ScanImage, "operator-image", "", "Image of this operator, for disk scans and the launcher.")
	flags.DurationVar(&p.DriftPeriod, "drift-period", 10*time.Minute,
		"Interval between checks of an unchanged bucket or key in Garage.")
	flags.BoolVar(&p.HasPools, "node-local-pools", false,
		"Enable node-local pools and zoneFrom. The operator then watches and labels Kubernetes Nodes.")
	flags.BoolVar(&r.AutomaticRecovery, "automatic-recovery", false,
		"Act on spec.automaticRecovery. The operator then needs permission to patch PersistentVolumes.")
	allowUnelected := flags.Bool("unsafe-allow-no-leader-election", false,
		"Allow --leader-elect=false. Safe only if two replicas can never run at once, because both would write layouts.")
	if err := manager.Parse(flags, args); err != nil {
		return nil, err
	}

	p.IsNamespaced = len(p.WatchNamespaces) > 0
	switch {
	case p.DriftPeriod < time.Second:
		return nil, errors.New("--drift-period must be at least 1s")
	case p.HasPools && p.IsNamespaced:
		return nil, errors.New("--node-local-pools must watch all namespaces to detect HostPath conflicts")
	case r.DefaultImage == "":
		return nil, errors.New("--default-garage-image is empty: specify an image or omit the flag")
	case !p.LeaderElection && !*allowUnelected:
		return nil, errors.New("--leader-elect=false lets two replicas write one layout: " +
			"run one replica with --unsafe-allow-no-leader-election, or leave leader election on")
	}

	if p.HasPools {
		maps.Copy(p.Cached, garagecontroller.CachedForPools())
	}
	return p, nil
}

// Setup implements manager.Program.
func (p *Program) Setup(ctx context.Context, mgr ctrlmanager.Manager) error {
	if err := webhook.Setup(mgr, p.webhooks); err != nil {
		return err
	}

	r := p.Clusters
	r.Client = mgr.GetClient()
	r.Live = mgr.GetAPIReader()
	r.Events = events.Recorder{Events: mgr.GetEventRecorder(garagecontroller.Owner), Log: mgr.GetLogger()}
	r.Metrics = metrics.New(p.Registry, "garage_operator")
	r.ResyncPeriod = p.ResyncPeriod
	r.OwnerID = p.OwnerID
	if p.HasPools {
		pools, err := discovery.NewDiscoveryClientForConfig(mgr.GetConfig())
		if err != nil {
			return err
		}
		r.Pools = pools
	}

	records := pendingrevocation.Recorder{}.Gauge(r.Live, v1beta1.KindGarageKey, v1beta1.KindGarageAdminToken)
	return errors.Join(
		p.Registry.Register(records),
		p.Registry.Register(bucket.UsageMetrics(mgr.GetCache())),
		r.Setup(mgr, p.Controller()),
		r.SetupShutdowns(mgr),
		conversion.Setup(mgr, p.Controller()),
		p.setupResources(ctx, mgr),
	)
}
