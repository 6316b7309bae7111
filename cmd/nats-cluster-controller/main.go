// Command nats-cluster-controller reconciles NatsCluster resources.
//
//	nats-cluster-controller [flags]            run the controller
//	nats-cluster-controller check URL          request URL once and exit 0 if it returns HTTP 200
//	nats-cluster-controller check-store FILE   exit 0 if a server with this configuration can start on its volume
//	nats-cluster-controller scrub-store        serve the controller's requests to scan a server's files
//	nats-cluster-controller scan-store         run one such scan
package main

import (
	"context"
	"errors"
	"flag"
	"os"

	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	kitmetrics "github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/isolation"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// The default exporter image. Pin it at installation with --exporter-digest.
const (
	exporterRepository = "natsio/prometheus-nats-exporter"
	exporterTag        = "0.20.2"
)

func main() { manager.Main("nats-cluster-controller", run) }

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 2 && args[0] == storecheck.Command:
		return storecheck.Check(ctx, "/", args[1])
	case len(args) == 1 && args[0] == agent.Command:
		return agent.Serve(ctx)
	case len(args) == 1 && args[0] == agent.ScanCommand:
		return agent.ScanOnce(ctx)
	}
	return runController(ctx, args)
}

func runController(ctx context.Context, args []string) error {
	options := manager.Options{
		Scheme:     runtime.NewScheme(),
		FieldOwner: clustercontroller.Owner,
		Cached:     clustercontroller.Cached(),
	}

	reconciler := &clustercontroller.Reconciler{
		Monitor:   &monitorapi.Client{},
		Clock:     clock.RealClock{},
		Namespace: os.Getenv("POD_NAMESPACE"),

		RecoveryStart: &autorecovery.Start{},
	}

	flags := flag.NewFlagSet("nats-cluster-controller", flag.ContinueOnError)
	options.Bind(flags, v1beta1.GroupVersion.Group)
	options.BindOwnerID(flags)
	reconciler.PodDefaults.Bind(flags)
	flags.StringVar(&reconciler.Exporter.Repository, "exporter-repository", exporterRepository,
		"repository of the Prometheus exporter's image")
	flags.StringVar(&reconciler.Exporter.Tag, "exporter-tag", exporterTag, "tag of the Prometheus exporter's image")
	flags.StringVar(&reconciler.Exporter.Digest, "exporter-digest", "",
		"digest of the Prometheus exporter's image (default none)")
	flags.StringVar(&reconciler.StoreCheckImage, "store-check-image", "",
		"this program's image, which checks a server's volume before it starts (default: no check)")
	flags.StringVar(&reconciler.ScrubImage, "scrub-image", "",
		"this program's image, which verifies a server's files in a sidecar (default: no sidecar)")
	flags.Func("service-mesh", "istio or linkerd, if the servers run in that mesh (default: none)", reconciler.Mesh.Set)
	flags.BoolVar(&reconciler.AssumeDefaultDeny, isolation.Flag, false,
		"open no listener to every peer, as if another NetworkPolicy selected the servers")
	flags.BoolVar(&reconciler.AllowGatewayWithoutTLS, "allow-gateway-without-tls", false,
		"accept gateways without TLS, which have no authentication")
	flags.BoolVar(&reconciler.AutomaticRecovery, "automatic-recovery", false,
		"act on spec.automaticRecovery, which needs the permission to patch PersistentVolumes")
	if err := manager.Parse(flags, args); err != nil {
		return err
	}

	kinds := runtime.NewSchemeBuilder(clientgoscheme.AddToScheme, v1beta1.AddToScheme, natsv1beta1.AddToScheme)
	if err := kinds.AddToScheme(options.Scheme); err != nil {
		return err
	}

	pool := &sysapi.Pool{Clock: clock.RealClock{}, Dial: sysapi.Dial}
	defer pool.Close()
	return manager.Run(ctx, options, func(mgr ctrlmanager.Manager) error {
		reconciler.Client = mgr.GetClient()
		reconciler.Live = mgr.GetAPIReader()
		reconciler.System = observe.Pooled(pool)
		reconciler.Disconnect = pool.Forget
		reconciler.Events = events.Recorder{Events: mgr.GetEventRecorder(clustercontroller.Owner), Log: mgr.GetLogger()}
		reconciler.Metrics = kitmetrics.New(metrics.Registry, "nats_operator")
		reconciler.ResyncPeriod = options.ResyncPeriod
		reconciler.OwnerID = options.OwnerID

		records := pendingrevocation.Recorder{}.Gauge(mgr.GetAPIReader(), v1beta1.KindNatsCluster)
		registerErr := metrics.Registry.Register(records)
		setupErr := reconciler.Setup(mgr, options.Controller())
		return errors.Join(registerErr, setupErr)
	})
}
