package env

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// Hooks let a test watch or disturb a program. All are optional.
type Hooks struct {
	// API wraps the cached client and the uncached reader.
	API func(client.Client, client.Reader) (client.Client, client.Reader)
	// Log receives the program's log.
	Log logr.Logger
	// Registry receives the program's metrics.
	Registry prometheus.Registerer
	// ReconcileTimeout replaces the minute that a reconcile has by default.
	ReconcileTimeout time.Duration
}

// Run runs a program as its main function does, until stop is called or the test ends. The program opens no port and
// takes no Lease, because many run in one process. If namespaces are given, it watches only those.
func Run(tb testing.TB, user *rest.Config, program manager.Program, hooks Hooks, namespaces ...string) (stop func()) {
	tb.Helper()
	options := program.ManagerOptions()
	options.MetricsAddress = "0"
	options.ProbeAddress = "0"
	options.LeaderElection = false
	options.WatchNamespaces = namespaces
	options.Registry = hooks.Registry
	if hooks.Registry == nil {
		options.Registry = prometheus.NewRegistry()
	}

	mgr := must.Return(manager.New(user, *options))(tb)
	must.Succeed(tb, program.Setup(tb.Context(), hooks.around(mgr)))

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(ctx) }()

	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			tb.Error("the controller:", err)
		}
	})
	tb.Cleanup(stop)
	return stop
}

func (h Hooks) around(mgr ctrlmanager.Manager) ctrlmanager.Manager {
	m := hookedManager{Manager: mgr, hooks: h, client: mgr.GetClient(), reader: mgr.GetAPIReader()}
	if h.API != nil {
		m.client, m.reader = h.API(m.client, m.reader)
	}
	return m
}

type hookedManager struct {
	ctrlmanager.Manager
	hooks  Hooks
	client client.Client
	reader client.Reader
}

// GetClient implements ctrlmanager.Manager.
func (m hookedManager) GetClient() client.Client { return m.client }

// GetAPIReader implements ctrlmanager.Manager.
func (m hookedManager) GetAPIReader() client.Reader { return m.reader }

// GetLogger implements ctrlmanager.Manager.
func (m hookedManager) GetLogger() logr.Logger { return m.hooks.Log }

// GetControllerOptions implements ctrlmanager.Manager.
func (m hookedManager) GetControllerOptions() config.Controller {
	options := m.Manager.GetControllerOptions()
	options.SkipNameValidation = new(true) // tests run several controllers with the same name
	if m.hooks.ReconcileTimeout != 0 {
		options.ReconciliationTimeout = m.hooks.ReconcileTimeout
	}
	return options
}
