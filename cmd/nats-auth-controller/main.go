// Command nats-auth-controller reconciles NATS operators, accounts and users.
//
//	nats-auth-controller [flags]     run the controller
//	nats-auth-controller check URL   request URL once and exit 0 if it returns HTTP 200
package main

import (
	"context"
	"errors"
	"flag"
	"slices"
	"strings"

	_ "golang.org/x/crypto/x509roots/fallback" // the image has no roots, and a server may have a public certificate
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/controller"
)

func main() { manager.Main("nats-auth-controller", run) }

func run(ctx context.Context, args []string) error {
	options, auth, err := parse(args)
	if err != nil {
		return err
	}

	return manager.Run(ctx, options, func(mgr ctrlmanager.Manager) error {
		auth.Registry = metrics.Registry
		auth.Log = mgr.GetLogger()
		auth.ResyncPeriod = options.ResyncPeriod
		auth.OwnerID = options.OwnerID

		records := pendingrevocation.Recorder{}.Gauge(mgr.GetAPIReader(), v1beta1.KindNatsAccount, v1beta1.KindNatsUser)
		registerErr := metrics.Registry.Register(records)
		setupErr := controller.Setup(ctx, mgr, options.Controller(), auth)
		return errors.Join(registerErr, setupErr)
	})
}

func parse(args []string) (options manager.Options, auth controller.Options, err error) {
	connection := &auth.SystemConnection
	options = manager.Options{
		Scheme:      runtime.NewScheme(),
		FieldOwner:  controller.Owner,
		Cached:      controller.Cached(),
		AccessProbe: v1beta1.GroupVersion.WithResource("natsusers").GroupResource(),
	}

	flags := flag.NewFlagSet("nats-auth-controller", flag.ContinueOnError)
	options.Bind(flags, v1beta1.GroupVersion.Group)
	options.BindOwnerID(flags)
	flags.DurationVar(&auth.OrphanGrace, "orphan-grace", controller.DefaultOrphanGrace,
		"how long a user or account stays valid after its object vanished without being finalized, as in a restore")
	flags.Func("system-connection",
		"namespace/name of the NatsConnection for a NatsOperator without spec.systemConnectionRef",
		func(value string) error {
			connection.Namespace, connection.Name, _ = strings.Cut(value, "/")
			if connection.Namespace == "" || connection.Name == "" {
				return errors.New("expected namespace/name")
			}
			return nil
		})
	if err := manager.Parse(flags, args); err != nil {
		return options, auth, err
	}

	if auth.OrphanGrace <= 0 {
		return options, auth, errors.New("--orphan-grace must be positive")
	}
	watchesConnection := len(options.WatchNamespaces) == 0 ||
		slices.Contains(options.WatchNamespaces, connection.Namespace)
	if connection.Name != "" && !watchesConnection {
		return options, auth, errors.New("--watch-namespaces must include the namespace of --system-connection")
	}

	kinds := runtime.NewSchemeBuilder(clientgoscheme.AddToScheme, v1beta1.AddToScheme, natsv1beta1.AddToScheme)
	return options, auth, kinds.AddToScheme(options.Scheme)
}
