// Package natsenv starts NATS servers and the three NATS controllers. It is separate from env so that the
// tests of other systems do not compile them.
package natsenv

import (
	"time"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/auth/controller"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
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

// NewCluster returns nats-cluster-controller, installed in the fixture's namespace, with the given flags.
func NewCluster(f *env.Fixture, flags ...string) *clustercontroller.Program {
	f.Helper()
	program := must.Return(clustercontroller.NewProgram(flags))(f)
	program.Clusters.Namespace = f.Namespace
	f.Cleanup(program.Close)
	return program
}

// NewAuth is like NewCluster for nats-auth-controller. It polls and retries every second.
func NewAuth(f *env.Fixture, flags ...string) *authcontroller.Program {
	f.Helper()
	program := must.Return(authcontroller.NewProgram(flags))(f)
	program.Auth.Namespace = f.Namespace
	program.Auth.RetryPeriod = time.Second
	program.Auth.PollPeriod = time.Second
	return program
}

// NewJetStream is like NewCluster for nats-jetstream-controller.
func NewJetStream(f *env.Fixture, flags ...string) *jetstreamcontroller.Program {
	f.Helper()
	flags = append([]string{"--move-lease-namespace=" + f.Namespace}, flags...)
	return must.Return(jetstreamcontroller.NewProgram(flags))(f)
}

// SystemConnection returns the flag that names the auth controller's NatsConnection in the fixture's namespace.
func SystemConnection(f *env.Fixture, name string) string {
	return "--system-connection=" + f.Key(name).String()
}

// Run runs one of the three controllers under its chart's role, until stop is called or the test ends. By default it
// watches all namespaces.
func Run(f *env.Fixture, program manager.Program, namespaces ...string) (stop func()) {
	f.Helper()
	controller := map[string]string{
		clustercontroller.Owner: "cluster", authcontroller.Owner: "auth", jetstreamcontroller.Owner: "jetstream",
	}[program.ManagerOptions().FieldOwner]
	return env.Run(f.TB, f.ChartUser("holdfast-nats", controller), program, env.Hooks{}, namespaces...)
}
