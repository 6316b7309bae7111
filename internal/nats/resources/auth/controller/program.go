package controller

import (
	"context"
	"errors"
	"flag"
	"slices"
	"strings"

	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
)

// Program is nats-auth-controller.
type Program struct {
	manager.Options
	// Auth has the settings of this controller. Setup fills in those that come from the manager.
	Auth Options
}

// NewProgram parses the command line.
func NewProgram(args []string) (*Program, error) {
	p := &Program{Options: manager.Options{
		Scheme:      manager.NewScheme(clientgoscheme.AddToScheme, v1beta1.AddToScheme, natsv1beta1.AddToScheme),
		FieldOwner:  Owner,
		Cached:      Cached(),
		AccessProbe: v1beta1.GroupVersion.WithResource("natsusers").GroupResource(),
	}}
	connection := &p.Auth.SystemConnection

	flags := flag.NewFlagSet("nats-auth-controller", flag.ContinueOnError)
	p.Bind(flags, v1beta1.GroupVersion.Group)
	p.BindOwnerID(flags)
	flags.DurationVar(&p.Auth.OrphanGrace, "orphan-grace", DefaultOrphanGrace,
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
		return nil, err
	}

	if p.Auth.OrphanGrace <= 0 {
		return nil, errors.New("--orphan-grace must be positive")
	}
	watchesConnection := len(p.WatchNamespaces) == 0 || slices.Contains(p.WatchNamespaces, connection.Namespace)
	if connection.Name != "" && !watchesConnection {
		return nil, errors.New("--watch-namespaces must include the namespace of --system-connection")
	}
	return p, nil
}

// Setup implements manager.Program.
func (p *Program) Setup(ctx context.Context, mgr ctrlmanager.Manager) error {
	p.Auth.Registry = p.Registry
	p.Auth.Log = mgr.GetLogger()
	p.Auth.ResyncPeriod = p.ResyncPeriod
	p.Auth.OwnerID = p.OwnerID

	records := pendingrevocation.Recorder{Namespace: p.Auth.Namespace}
	gauge := records.Gauge(mgr.GetAPIReader(), v1beta1.KindNatsAccount, v1beta1.KindNatsUser)
	registerErr := p.Registry.Register(gauge)
	setupErr := Setup(ctx, mgr, p.Controller(), p.Auth)
	return errors.Join(registerErr, setupErr)
}
