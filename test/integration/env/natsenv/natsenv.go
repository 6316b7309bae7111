// Package natsenv starts NATS servers and the auth and JetStream controllers. It is separate from env so that the
// tests of other systems do not compile them.
package natsenv

import (
	"testing"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/auth/controller"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// NewServers configures a cluster outside Kubernetes, and does not start it. settings receives a server's directory.
func NewServers(t env.Test, size int, settings func(dir string) map[string]any) []*realnats.Server {
	t.Helper()
	program, err := realnats.Program()
	t.Must(err)
	servers, err := realnats.Make(program, t.TempDir(), size, settings)
	t.Must(err)
	return servers
}

// Start runs a server until the test ends.
func Start(t env.Test, server *realnats.Server) {
	t.Helper()
	t.Must(server.Start())
	t.Cleanup(func() { t.Must(server.Kill()) })
}

// StartTrusting starts servers with the JWTs of a NatsOperatorTrust, which must be Ready.
func StartTrusting(f *env.Fixture, name string, servers ...*realnats.Server) {
	f.Helper()
	trust := env.Get(f, name, &natsv1beta1.NatsOperatorTrust{}).Status
	system := claims.Header(trust.SystemAccountJWT).Subject
	for _, server := range servers {
		server.Config["operator"] = trust.OperatorJWT
		server.Config["system_account"] = system
		server.Config["resolver_preload"] = map[string]string{system: trust.SystemAccountJWT}
		f.Must(server.Write(server.Config))
		Start(f.Test, server)
	}
}

// RunAuth runs the auth controller until stop is called or the test ends. By default it watches all namespaces.
func RunAuth(tb testing.TB, user *rest.Config, o authcontroller.Options, namespaces ...string) (stop func()) {
	tb.Helper()
	if o.Registry == nil {
		o.Registry = prometheus.NewRegistry()
	}
	options := manager.Options{
		FieldOwner: authcontroller.Owner, Cached: authcontroller.Cached(), WatchNamespaces: namespaces,
		AccessProbe: authv1beta1.GroupVersion.WithResource("natsusers").GroupResource(),
	}
	return env.Run(tb, user, options, func(mgr ctrlmanager.Manager, workers controller.Options) error {
		workers.LogConstructor = func(*reconcile.Request) logr.Logger { return o.Log }
		return authcontroller.Setup(tb.Context(), mgr, workers, o)
	})
}

// RunJetStream is like RunAuth for the JetStream controller. It sets the metrics and the default transport.
func RunJetStream(
	tb testing.TB, user *rest.Config, c *jetstreamcontroller.Controller, namespaces ...string,
) (stop func()) {
	tb.Helper()
	registry := prometheus.NewRegistry()
	options := jetstreamcontroller.ManagerOptions()
	options.WatchNamespaces = namespaces
	c.Registry = registry
	c.Metrics = metrics.New(registry, "nats_operator")
	if c.Transport == nil {
		c.Transport = jswire.Over
	}
	return env.Run(tb, user, options, func(mgr ctrlmanager.Manager, workers controller.Options) error {
		return c.Setup(tb.Context(), mgr, workers)
	})
}
