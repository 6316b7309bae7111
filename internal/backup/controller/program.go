package controller

import (
	"context"
	"errors"
	"flag"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Program is backup-controller.
type Program struct {
	manager.Options
	// Backups has the settings of this controller. Setup fills in those that come from the manager.
	Backups *Controller
}

// NewProgram parses the command line.
func NewProgram(args []string) (*Program, error) {
	c := &Controller{Clock: clock.RealClock{}}
	p := &Program{Backups: c, Options: manager.Options{
		Scheme: manager.NewScheme(corev1.AddToScheme, batchv1.AddToScheme, networkingv1.AddToScheme,
			v1alpha1.AddToScheme, garagev1beta1.AddToScheme, v1beta2.AddToScheme,
			natsv1beta1.AddToScheme, authv1beta1.AddToScheme, clusterv1beta1.AddToScheme),
		FieldOwner:  Owner,
		AccessProbe: v1alpha1.GroupVersion.WithResource("holdfastbackupschedules").GroupResource(),
		Cached: manager.Cached(v1alpha1.LabelOperation,
			[]client.Object{
				&v1alpha1.HoldfastBackupSchedule{}, &v1alpha1.HoldfastBackup{}, &v1alpha1.HoldfastRestore{},
				&v1alpha1.HoldfastCopy{},
			},
			[]client.Object{&batchv1.Job{}, &corev1.Pod{}}),
	}}

	flags := flag.NewFlagSet("backup-controller", flag.ContinueOnError)
	p.Bind(flags, v1alpha1.GroupVersion.Group)
	p.BindOwnerID(flags)
	c.Agent.Defaults.Bind(flags)
	flags.StringVar(&c.Agent.Image, "agent-image", "", "image of backup-agent, which the Jobs run (required)")
	pullPolicy := flags.String("agent-pull-policy", string(corev1.PullIfNotPresent), "pull policy of that image")
	if err := manager.Parse(flags, args); err != nil {
		return nil, err
	}
	if c.Agent.Image == "" {
		return nil, errors.New("--agent-image is required")
	}

	c.Agent.PullPolicy = corev1.PullPolicy(*pullPolicy)
	c.Namespaces = p.WatchNamespaces
	return p, nil
}

// Setup implements manager.Program.
func (p *Program) Setup(ctx context.Context, mgr ctrlmanager.Manager) error {
	cluster, err := owner.ReadCluster(ctx, mgr.GetAPIReader())
	if err != nil {
		return err
	}

	p.Backups.ClusterID = cluster
	p.Backups.OwnerID = p.OwnerID
	p.Backups.ResyncPeriod = p.ResyncPeriod
	p.Backups.Registry = p.Registry
	return p.Backups.Setup(mgr, p.Controller())
}
