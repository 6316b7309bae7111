// Command nats-jetstream-controller reconciles NatsConnections, JetStream resources, balancers and evacuations.
//
//	nats-jetstream-controller [flags]     run the controller
//	nats-jetstream-controller check URL   request URL once and exit 0 if it returns HTTP 200
package main

import (
	"context"
	"flag"
	"os"
	"runtime/debug"

	_ "golang.org/x/crypto/x509roots/fallback" // the image has no roots, and a server may have a public certificate
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	kitmetrics "github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
)

const program = "nats-jetstream-controller"

// gcPercent is a quarter of Go's default. Most of the heap is long-lived cache, so collecting earlier saves much memory
// for little CPU time.
const gcPercent = 25

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	manager.Main(program, run)
}

func run(ctx context.Context, args []string) error {
	options := controller.ManagerOptions()
	flags := flag.NewFlagSet(program, flag.ContinueOnError)
	options.Bind(flags, v1beta1.GroupVersion.Group)
	options.BindOwnerID(flags)
	leaseNamespace := flags.String("move-lease-namespace", "default", "namespace of the balancers' Leases")
	if err := manager.Parse(flags, args); err != nil {
		return err
	}

	options.Scheme = runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(corev1.AddToScheme, natsv1beta1.AddToScheme, v1beta1.AddToScheme,
		clusterv1beta1.AddToScheme)
	if err := kinds.AddToScheme(options.Scheme); err != nil {
		return err
	}

	return manager.Run(ctx, options, func(mgr ctrlmanager.Manager) error {
		c := &controller.Controller{
			ResyncPeriod:   options.ResyncPeriod,
			OwnerID:        options.OwnerID,
			Metrics:        kitmetrics.New(metrics.Registry, "nats_operator"),
			Registry:       metrics.Registry,
			LeaseNamespace: *leaseNamespace,
			Transport:      jswire.Over,
		}
		return c.Setup(ctx, mgr, options.Controller())
	})
}
