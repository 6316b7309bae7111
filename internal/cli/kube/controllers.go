package kube

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/spf13/pflag"
	appsv1 "k8s.io/api/apps/v1"
	clientevents "k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	garageconnect "github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
)

// OperatorLabels select the Deployments that the charts install.
var OperatorLabels = client.MatchingLabels{"app.kubernetes.io/part-of": "holdfast"}

// The Operator.Name of the controllers whose Deployments are not named after their field managers.
const (
	AuthController      = "nats-auth-controller"
	JetStreamController = "nats-jetstream-controller"
)

// controllerContainer is the container of those Deployments that runs the controller. Admission may add others.
const controllerContainer = "controller"

// An Operator is an installed controller.
type Operator struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace"`
	Version   string `json:"version"`
	// Available is true if the Deployment has an available Pod.
	Available bool `json:"available"`
	// Replicas is the desired number of Pods.
	Replicas int32 `json:"-"`
	// Args is its command line, which the program's own NewProgram can parse.
	Args []string `json:"-"`
	// Options has the flags that all controllers share. Its OwnerID is empty unless the command line has one.
	Options manager.Options `json:"-"`
}

// Watches reports whether the controller reconciles the objects of a namespace.
func (o Operator) Watches(namespace string) bool {
	return len(o.Options.WatchNamespaces) == 0 || slices.Contains(o.Options.WatchNamespaces, namespace)
}

// Operators returns the installed controllers.
func (s *Session) Operators(ctx context.Context) ([]Operator, error) {
	var list appsv1.DeploymentList
	if err := s.List(ctx, &list, client.InNamespace(s.OperatorNamespace), OperatorLabels); err != nil {
		return nil, fmt.Errorf("cannot find the operators (see --operator-namespace): %w", err)
	}

	var operators []Operator
	for _, d := range list.Items {
		args := podspec.Container(d.Spec.Template.Spec.Containers, controllerContainer).Args
		operators = append(operators, Operator{
			Name:      d.Labels["app.kubernetes.io/name"],
			Namespace: d.Namespace,
			Version:   d.Labels["app.kubernetes.io/version"],
			Available: d.Status.AvailableReplicas > 0,
			Replicas:  ptr.Deref(d.Spec.Replicas, 1),
			Args:      args,
			Options:   sharedOptions(args),
		})
	}
	return operators, nil
}

// sharedOptions skips the flags of a single controller, and so also works for another version of it.
func sharedOptions(args []string) (options manager.Options) {
	var shared flag.FlagSet
	options.Bind(&shared, "")
	options.BindOwnerID(&shared)
	options.OwnerID = ""

	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.AddGoFlagSet(&shared)
	_ = flags.Parse(args) // a controller with an invalid value does not start
	return options
}

// FindOperator returns the named controller that watches the namespace, and whether there is one.
func FindOperator(operators []Operator, name, namespace string) (Operator, bool) {
	return lists.Lookup(operators, func(o Operator) bool { return o.Name == name && o.Watches(namespace) })
}

// OwnerID returns the owner ID of the named controller for the namespace. If the user may not read the controller's
// Deployment, it returns FallbackOwnerID.
func (s *Session) OwnerID(ctx context.Context, name, namespace string) owner.ID {
	operators, _ := s.Operators(ctx)
	operator, _ := FindOperator(operators, name, namespace)
	return cmp.Or(operator.Options.OwnerID, s.FallbackOwnerID)
}

var discardEvents = events.Recorder{Events: &clientevents.FakeRecorder{}}

// NATSReconciler returns a cluster controller without settings, wired as by WireNATS.
func (s *Session) NATSReconciler(
	ctx context.Context, c *DryRun, cluster client.Object,
) (*natscontroller.Reconciler, error) {
	r := &natscontroller.Reconciler{}
	return r, s.WireNATS(ctx, r, c, cluster)
}

// WireNATS connects a cluster controller to c and to port forwarding.
func (s *Session) WireNATS(ctx context.Context, r *natscontroller.Reconciler, c *DryRun, cluster client.Object) error {
	dialer := s.Dialer(cluster.GetNamespace())
	pool := &sysapi.Pool{
		Clock: clock.RealClock{},
		Dial: func(ctx context.Context, options sysapi.Options) (*sysapi.Client, error) {
			options.Dialer = dialer.forNATS()
			return sysapi.Dial(ctx, options)
		},
	}

	r.Client = c
	r.Live = c
	r.Events = discardEvents
	r.Clock = clock.RealClock{}
	r.System = observe.Pooled(pool)
	r.Monitor = monitorapi.Client{HTTP: &http.Client{Transport: dialer.Transport()}}
	r.ScrubTransport = dialer.Transport()
	r.OwnerID = s.OwnerID(ctx, natscontroller.Owner, cluster.GetNamespace())
	r.RecoveryStart = nil // the plugin's start delays no recovery
	return dialer.Prepare(ctx, natscluster.LabelCluster, cluster.GetName())
}

// GarageReconciler returns a Garage operator with node-local pools and no other settings, wired as by WireGarage.
func (s *Session) GarageReconciler(
	ctx context.Context, c *DryRun, cluster client.Object,
) (*garagecontroller.Reconciler, error) {
	r := &garagecontroller.Reconciler{Clock: clock.RealClock{}, Pools: s.Clientset.Discovery()}
	return r, s.WireGarage(ctx, r, c, cluster)
}

// WireGarage connects the Garage operator to c and to port forwarding.
func (s *Session) WireGarage(
	ctx context.Context, r *garagecontroller.Reconciler, c *DryRun, cluster client.Object,
) error {
	dialer := s.Dialer(cluster.GetNamespace())
	r.Client = c
	r.Live = c
	r.Events = discardEvents
	r.Transport = dialer.Transport()
	r.OwnerID = s.OwnerID(ctx, garagecontroller.Owner, cluster.GetNamespace())
	r.RecoveryStart = nil // the plugin's start delays no recovery
	return dialer.Prepare(ctx, v1beta2.LabelCluster, cluster.GetName())
}

// GarageAdmin returns the Admin API that the operator uses for the buckets and keys of a GarageCluster.
func (s *Session) GarageAdmin(ctx context.Context, cluster client.ObjectKey) (garageconnect.Connection, error) {
	target, err := garageconnect.Resolve(ctx, s, cluster)
	if err != nil {
		return garageconnect.Connection{}, err
	}
	pool := garageconnect.NewPool(s, s, s.Dialer(cluster.Namespace).Transport())
	if s.garagePools != nil {
		shared, _ := s.garagePools.LoadOrStore(cluster.Namespace, pool)
		pool = shared.(*garageconnect.Pool)
	}
	return pool.Connect(ctx, target.Cluster)
}

// NATSConnections returns a pool that connects as the JetStream controller does. The caller must close it.
func (s *Session) NATSConnections(secrets client.Reader) *connect.Pool {
	return &connect.Pool{
		Preset:  jetstreamcontroller.Owner,
		Program: "kubectl-holdfast", // the controller ignores the audits of requests with its own name
		Secrets: secrets,
		Dialer:  func(namespace string) nats.CustomDialer { return s.Dialer(namespace).forNATS() },
	}
}

// Replicas returns the replica groups of a NatsCluster or a GarageCluster, as its operator observes them.
func (s *Session) Replicas(ctx context.Context, c *DryRun, cluster client.Object) ([]redundancy.Group, error) {
	if garage, isGarage := cluster.(*v1beta2.GarageCluster); isGarage {
		r, err := s.GarageReconciler(ctx, c, garage)
		if err != nil {
			return nil, err
		}
		return r.Replicas(ctx, garage)
	}
	r, err := s.NATSReconciler(ctx, c, cluster)
	if err != nil {
		return nil, err
	}
	return r.Replicas(ctx, cluster.(*natscluster.NatsCluster))
}
