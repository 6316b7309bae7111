// Package operator parses the flags of garage-operator and starts its controllers.
package operator

import (
	"context"
	"errors"
	"flag"
	"maps"
	"os"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/discovery"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/webhook"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	kitmetrics "github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const defaultImage = "dxflrs/garage:v2.5.0"

// Run runs garage-operator with the given command-line arguments until ctx ends.
func Run(ctx context.Context, args []string, clock clock.PassiveClock) error {
	switch {
	case len(args) > 1 && diskscan.IsScan(args[0]):
		return report(diskscan.RunInPod(ctx, args))
	case len(args) > 1 && args[0] == diskscan.SidecarCommand:
		return diskscan.Serve(ctx, args[1:])
	case len(args) == 2 && args[0] == volumecheck.Task:
		return report(volumecheck.Run(args[1]))
	case len(args) > 2 && lostnode.Tasks[args[0]] != nil:
		return lostnode.Tasks[args[0]](ctx, args[1], args[2:])
	case len(args) == 3 && replicationfactor.Tasks[args[0]] != nil:
		return replicationfactor.Tasks[args[0]](ctx, args[1], args[2])
	}

	output, err := metadatadir.Run(args)
	if errors.Is(err, metadatadir.ErrNoTask) {
		return runControllers(ctx, args, clock)
	}
	writeErr := os.WriteFile(terminationLog, []byte(output), 0o600)
	return errors.Join(err, writeErr)
}

func runControllers(ctx context.Context, args []string, clock clock.PassiveClock) error {
	var webhooks webhook.Options
	options, settings, err := parse(args, &webhooks)
	if err != nil {
		return err
	}
	if settings.pools {
		maps.Copy(options.Cached, garagecontroller.CachedForPools())
	}

	return manager.Run(ctx, options, func(mgr ctrlmanager.Manager) error {
		if err := webhook.Setup(mgr, webhooks); err != nil {
			return err
		}

		reconciler := &garagecontroller.Reconciler{
			Client:       mgr.GetClient(),
			Live:         mgr.GetAPIReader(),
			Events:       events.Recorder{Events: mgr.GetEventRecorder(garagecontroller.Owner), Log: mgr.GetLogger()},
			Metrics:      kitmetrics.New(metrics.Registry, "garage_operator"),
			Clock:        clock,
			DefaultImage: settings.garage,
			ScanImage:    settings.own,
			PodDefaults:  settings.pods,

			ResyncPeriod:      options.ResyncPeriod,
			OwnerID:           options.OwnerID,
			AutomaticRecovery: settings.recovery,
			RecoveryStart:     &autorecovery.Start{},
		}
		if settings.pools {
			reconciler.Pools, err = discovery.NewDiscoveryClientForConfig(mgr.GetConfig())
			if err != nil {
				return err
			}
		}

		records := pendingrevocation.Recorder{}.Gauge(reconciler.Live, v1beta1.KindGarageKey, v1beta1.KindGarageAdminToken)
		return errors.Join(
			metrics.Registry.Register(records),
			metrics.Registry.Register(bucket.UsageMetrics(mgr.GetCache())),
			reconciler.Setup(mgr, options.Controller()),
			reconciler.SetupShutdowns(mgr),
			conversion.Setup(mgr, options.Controller()),
			SetupResources(ctx, mgr, options.Controller(), reconciler, settings.driftPeriod, options.WatchNamespaces...),
		)
	})
}

// settings are the flags that are specific to this operator.
type settings struct {
	// garage is the default Garage image, and own is the operator's image.
	garage, own string
	pods        podspec.Defaults
	pools       bool
	recovery    bool
	driftPeriod time.Duration
}

func parse(args []string, webhooks *webhook.Options) (options manager.Options, settings settings, err error) {
	options = manager.Options{
		Scheme:     runtime.NewScheme(),
		FieldOwner: garagecontroller.Owner,
		Cached:     Cached(),
	}

	flags := flag.NewFlagSet("garage-operator", flag.ContinueOnError)
	options.Bind(flags, v1beta2.GroupVersion.Group)
	options.BindOwnerID(flags)
	webhooks.Bind(flags)
	settings.pods.Bind(flags)
	flags.StringVar(&settings.garage, "default-garage-image", defaultImage,
		"Garage image for new GarageClusters that do not specify one.")
	flags.StringVar(&settings.own, "operator-image", "", "Image of this operator. Drains need it for the disk-scan Pod.")
	flags.DurationVar(&settings.driftPeriod, "drift-period", 10*time.Minute,
		"Interval between checks of an unchanged bucket or key in Garage.")
	flags.BoolVar(&settings.pools, "node-local-pools", false,
		"Enable node-local pools and zoneFrom. The operator then watches and labels Kubernetes Nodes.")
	flags.BoolVar(&settings.recovery, "automatic-recovery", false,
		"Act on spec.automaticRecovery. The operator then needs permission to patch PersistentVolumes.")
	allowUnelected := flags.Bool("unsafe-allow-no-leader-election", false,
		"Allow --leader-elect=false. Safe only if two replicas can never run at once, because both would write layouts.")
	if err := manager.Parse(flags, args); err != nil {
		return options, settings, err
	}

	switch {
	case settings.driftPeriod < time.Second:
		return options, settings, errors.New("--drift-period must be at least 1s")
	case settings.pools && len(options.WatchNamespaces) > 0:
		return options, settings, errors.New("--node-local-pools must watch all namespaces to detect HostPath conflicts")
	case settings.garage == "":
		return options, settings, errors.New("--default-garage-image is empty: specify an image or omit the flag")
	case !options.LeaderElection && !*allowUnelected:
		return options, settings, errors.New("--leader-elect=false lets two replicas write one layout: " +
			"run one replica with --unsafe-allow-no-leader-election, or leave leader election on")
	}

	kinds := runtime.NewSchemeBuilder(
		clientgoscheme.AddToScheme, apiextensionsv1.AddToScheme, v1beta1.AddToScheme, v1beta2.AddToScheme)
	return options, settings, kinds.AddToScheme(options.Scheme)
}

const terminationLog = "/dev/termination-log"

// report writes the output of a successful task as the container's termination message.
func report(output string, err error) error {
	if err != nil {
		return err
	}
	return os.WriteFile(terminationLog, []byte(output), 0o600)
}
