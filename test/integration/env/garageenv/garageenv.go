// Package garageenv starts Garage and its controllers. It is separate from env so that the tests of other systems do
// not compile them.
package garageenv

import (
	"cmp"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	garageoperator "github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// StartServer starts a cluster of one node outside Kubernetes, with additional settings for garage.toml.
func StartServer(t env.Test, settings map[string]any) *realgarage.Server {
	t.Helper()
	program, err := realgarage.Default()
	t.Must(err)
	return realgarage.StartSingle(t.TB, program, settings)
}

// Wire connects a reconciler to a manager. The clock defaults to the real one.
func Wire(r *garagecontroller.Reconciler, mgr ctrlmanager.Manager) {
	r.Client = mgr.GetClient()
	r.Live = mgr.GetAPIReader()
	r.Clock = cmp.Or[clock.PassiveClock](r.Clock, clock.RealClock{})
	r.Events.Events = mgr.GetEventRecorder(garagecontroller.Owner)
	r.Metrics = metrics.New(prometheus.NewRegistry(), "garage_operator")
}

// Operator configures the controllers of the Garage operator.
type Operator struct {
	// Clusters needs only the fields that Wire does not set.
	Clusters *garagecontroller.Reconciler
	// DriftPeriod applies to buckets, keys and tokens. If it is zero, their controllers do not run.
	DriftPeriod time.Duration
	// Namespaced is nil unless the operator knows that it has only Roles.
	Namespaced []string
	// ReconcileTimeout replaces the minute that a reconcile of a bucket or key has.
	ReconcileTimeout time.Duration
}

// Run runs the operator until stop is called or the test ends. By default it watches all namespaces.
func Run(tb testing.TB, user *rest.Config, o Operator, namespaces ...string) (stop func()) {
	tb.Helper()
	options := manager.Options{
		FieldOwner: garagecontroller.Owner, Cached: garageoperator.Cached(), WatchNamespaces: namespaces,
	}
	return env.Run(tb, user, options, func(mgr ctrlmanager.Manager, workers controller.Options) error {
		Wire(o.Clusters, mgr)
		if err := o.Clusters.Setup(mgr, workers); err != nil || o.DriftPeriod == 0 {
			return err
		}
		workers.ReconciliationTimeout = o.ReconcileTimeout
		return garageoperator.SetupResources(tb.Context(), mgr, workers, o.Clusters, o.DriftPeriod, o.Namespaced...)
	})
}
