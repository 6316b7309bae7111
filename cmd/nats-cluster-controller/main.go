// Command nats-cluster-controller reconciles NatsCluster resources.
//
//	nats-cluster-controller [flags]            run the controller
//	nats-cluster-controller check URL          request URL once and exit 0 if it returns HTTP 200
//	nats-cluster-controller check-store FILE   exit 0 if a server with this configuration can start on its volume
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	kitmetrics "github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/unrevoked"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

// The default exporter image. Pin it at installation with --exporter-digest.
const (
	exporterRepository = "natsio/prometheus-nats-exporter"
	exporterTag        = "0.20.2"
)

func main() { manager.Main("nats-cluster-controller", run) }

func run(ctx context.Context, args []string) error {
	if len(args) == 2 && args[0] == storecheck.Command {
		return storecheck.Check(ctx, "/", args[1])
	}
	options, own, err := parse(args)
	if err != nil {
		return err
	}
	pool := &sysapi.Pool{Clock: clock.RealClock{}, Dial: sysapi.Dial}
	defer pool.Close()
	return manager.Run(ctx, options, func(mgr ctrlmanager.Manager) error {
		reconciler := &clustercontroller.Reconciler{
			Client:     mgr.GetClient(),
			Live:       mgr.GetAPIReader(),
			Monitor:    &monitorapi.Client{},
			System:     observe.Pooled(pool),
			Disconnect: pool.Forget,
			Events:     events.Recorder{Events: mgr.GetEventRecorder(clustercontroller.Owner), Log: mgr.GetLogger()},
			Metrics:    kitmetrics.New(metrics.Registry, "nats_operator"),
			Clock:      clock.RealClock{},
			Namespace:  os.Getenv("POD_NAMESPACE"),
			Exporter:   own.exporter,

			ResyncPeriod:           options.ResyncPeriod,
			OwnerID:                options.OwnerID,
			StoreCheckImage:        own.storeCheckImage,
			AllowGatewayWithoutTLS: own.allowGatewayWithoutTLS,
		}
		records := unrevoked.Recorder{}.Gauge(mgr.GetAPIReader(), v1beta1.KindNatsCluster)
		return errors.Join(metrics.Registry.Register(records), reconciler.Setup(mgr, options.Controller()))
	})
}

// settings holds the flags that only this controller has.
type settings struct {
	exporter               render.ExporterDefaults
	storeCheckImage        string
	allowGatewayWithoutTLS bool
}

func parse(args []string) (manager.Options, settings, error) {
	options := manager.Options{
		Scheme: runtime.NewScheme(), FieldOwner: clustercontroller.Owner, Cached: clustercontroller.Cached(),
	}
	var own settings
	flags := flag.NewFlagSet("nats-cluster-controller", flag.ContinueOnError)
	options.Bind(flags, v1beta1.GroupVersion.Group)
	options.BindOwnerID(flags)
	flags.StringVar(&own.exporter.Repository, "exporter-repository", exporterRepository,
		"repository of the Prometheus exporter's image")
	flags.StringVar(&own.exporter.Tag, "exporter-tag", exporterTag, "tag of the Prometheus exporter's image")
	flags.StringVar(&own.exporter.Digest, "exporter-digest", "",
		"digest of the Prometheus exporter's image (default none)")
	flags.StringVar(&own.storeCheckImage, "store-check-image", "",
		"this program's image, which checks a server's volume before it starts (default: no check)")
	flags.BoolVar(&own.allowGatewayWithoutTLS, "allow-gateway-without-tls", false,
		"accept gateways without TLS, which have no authentication")
	if err := flags.Parse(args); err != nil {
		return options, own, err
	}
	if flags.NArg() > 0 {
		return options, own, fmt.Errorf("unknown argument %q", flags.Arg(0))
	}
	return options, own, errors.Join(clientgoscheme.AddToScheme(options.Scheme),
		v1beta1.AddToScheme(options.Scheme), natsv1beta1.AddToScheme(options.Scheme))
}
