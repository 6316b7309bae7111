//go:build integration

package chart

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/hostile"
)

// createNatsOperator creates a NatsOperator, its system account, an account and a user, which all have the same name.
// The NatsConnection of that name is left to the caller.
func createNatsOperator(f *env.Fixture, name string) {
	f.Helper()
	ref := "{name: " + name + "}"
	f.Create(v1beta1.KindNatsOperator, name, "systemAccountRef: "+ref, "systemConnectionRef: "+ref)
	f.Create(v1beta1.KindNatsSystemAccount, name, "operatorRef: "+ref)
	f.Create(v1beta1.KindNatsAccount, name, "operatorRef: "+ref)
	f.Create(v1beta1.KindNatsUser, name, "accountRef: {kind: NatsAccount, name: "+name+"}")
}

// startRealNatsOperator creates the NatsOperator "real" with a real server, and connects its user.
func startRealNatsOperator(f *env.Fixture) *nats.Conn {
	f.Helper()
	servers := natsenv.NewServers(f.Test, 1, func(dir string) map[string]any {
		return map[string]any{"resolver": map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true}}
	})
	createNatsOperator(f, "real")
	f.Create("NatsOperatorTrust", "real", "operatorRef: {name: real}")
	f.Create(v1beta1.KindNatsUser, "auth", "accountRef: {kind: NatsSystemAccount, name: real}", "preset: auth-controller")
	f.Create("NatsConnection", "real", fmt.Sprintf("servers: [%q]", servers[0].Client),
		"credentials: {secretKeyRef: {name: auth-creds}}")

	f.Await("NatsOperatorTrust", "real", v1beta1.ConditionReady, v1beta1.ReasonMirrored)
	natsenv.StartTrusting(f, "real", servers...)
	f.Await(v1beta1.KindNatsAccount, "real", v1beta1.ConditionReady, v1beta1.ReasonDistributed)
	f.Await(v1beta1.KindNatsUser, "real", v1beta1.ConditionReady, v1beta1.ReasonSigned)

	credentials := env.Get(f, "real-creds", &corev1.Secret{}).Data["user.creds"]
	conn, err := nats.Connect(servers[0].Client, nats.UserCredentialBytes(credentials), nats.NoReconnect())
	f.Must(err)
	f.Cleanup(conn.Close)
	return conn
}

// BenchmarkHostileAuth revokes a user and adds an account on a real server, while the servers of 200 other
// NatsOperators, with an account and a user each, hang, flood or lie.
func BenchmarkHostileAuth(b *testing.B) {
	r := startBenchmark(b, natsAuthChart(), nil)
	f := env.NewFixtureIn(b, wait, r.namespace)
	f.SetDefaultEventuallyPollingInterval(50 * time.Millisecond)
	conn := startRealNatsOperator(&f)

	var servers []func(net.Conn)
	for _, server := range hostile.NATSServers() {
		servers = append(servers, server.Serve)
	}
	for _, server := range hostile.Resolvers() {
		servers = append(servers, server.Serve)
	}

	var accounts []func() string
	r.inHostileNamespaces(hostileEndpoints, func(f *env.Fixture, name string, i int) {
		f.Create("NatsConnection", name, fmt.Sprintf("servers: [%q]", hostile.Listen(b, servers[i%len(servers)])))
		createNatsOperator(f, name)
		accounts = append(accounts, func() string {
			return f.Condition(v1beta1.KindNatsAccount, name, v1beta1.ConditionDistributed).Reason
		})
	})
	for _, reason := range accounts { // each account has met its servers
		r.Eventually(reason).ShouldNot(gomega.BeElementOf("", v1beta1.ReasonUnobserved))
	}

	begin := time.Now()
	f.Delete(v1beta1.KindNatsUser, "real")
	f.Eventually(conn.IsClosed).Should(gomega.BeTrue())
	b.ReportMetric(time.Since(begin).Seconds(), "revoked-s")
	b.Log("revoked after", time.Since(begin)) // a failed benchmark prints no metrics
	f.AwaitGone(v1beta1.KindNatsUser, "real")
	<-time.After(35 * time.Second) // rejected connections are dialed again

	begin = time.Now()
	f.Create(v1beta1.KindNatsAccount, "later", "operatorRef: {name: real}")
	f.Await(v1beta1.KindNatsAccount, "later", v1beta1.ConditionReady, v1beta1.ReasonDistributed)
	b.ReportMetric(time.Since(begin).Seconds(), "distributed-s")
	r.expectWithinMemoryLimit(b)
}
