//go:build integration

package plugin

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func (f *fixture) runJetStreamController() {
	natsenv.Run(&f.Fixture, natsenv.NewJetStream(&f.Fixture, "--resync-period=1m"), f.Namespace)
}

// connectToExternalNATS starts a server outside Kubernetes, the NatsConnection demo and the JetStream controller.
func (f *fixture) connectToExternalNATS() jetstream.JetStream { return f.connectToExternalCluster(1) }

// connectToExternalCluster is connectToExternalNATS for any number of servers.
func (f *fixture) connectToExternalCluster(size int) jetstream.JetStream {
	servers := natsenv.NewServers(f.Test, size, func(string) map[string]any { return map[string]any{} })
	for _, server := range servers {
		natsenv.Start(f.Test, server)
	}

	js := f.connectTo(servers[0])
	f.Must(f.apply(manifest("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", servers[0].Client))))
	f.runJetStreamController()
	return js
}

func (f *fixture) connectTo(server *realnats.Server, options ...nats.Option) jetstream.JetStream {
	var conn *nats.Conn
	f.Eventually(func() (err error) {
		conn, err = nats.Connect(server.Client, options...)
		return err
	}).Should(gomega.Succeed())
	f.Cleanup(conn.Close)

	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	f.Must(err)
	return js
}

func TestPlanNamesDiscardedMessagesAndExportChangesNothing(t *testing.T) {
	f := newFixture(t)
	js := f.connectToExternalNATS()
	stream := manifest("NatsStream", "mine", "connectionRef: {name: demo}, name: ORDERS, deletionPolicy: Delete")
	f.Must(f.apply(strings.Replace(stream, "{name: mine}", "{name: mine, labels: {pool: a}}", 1) +
		manifest("NatsConsumer", "billing", "streamRef: {name: mine}")))

	f.await("status", 0, "NatsStream 1/1", "NatsConsumer 1/1")
	for range 1000 {
		f.ok(js.PublishAsync("ORDERS", nil))
	}
	<-js.PublishAsyncComplete()

	limited := func(limit string) string {
		return "plan -f " + f.file(strings.Replace(stream, "name: ORDERS", "name: ORDERS, maxMsgs: "+limit, 1))
	}
	f.expect(limited("1"), cli.ExitLoss, "999 messages of stream ORDERS, because the spec changes maxMsgs", "DATA LOSS")
	f.expect(limited("1000"), 0, "Update")

	// An unmanaged stream must not take the name of an existing resource.
	f.ok(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "MINE"}))
	f.ok(js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "taken"}))
	named := func(kind, name string) string {
		return manifest(kind, "new", "connectionRef: {name: demo}, name: "+name)
	}
	f.plan(named("NatsStream", "MINE"), "Blocked")
	f.plan(named("NatsStream", "ORDERS"), "Blocked")

	f.plan(named("NatsKeyValue", "taken"), "Blocked")
	f.expect("plan -f "+f.file(named("NatsKeyValue", "free")+named("NatsStream", "KV_free")), cli.ExitNo,
		"/new also declares stream KV_free")

	f.Must(js.DeleteKeyValue(t.Context(), "taken"))
	// The server's own consumer for this source is not exported.
	f.ok(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "jobs", Retention: jetstream.InterestPolicy}))

	f.ok(js.UpdateStream(t.Context(), jetstream.StreamConfig{
		Name: "MINE", Sources: []*jetstream.StreamSource{{Name: "jobs"}},
	}))
	f.await("export natsconnection/demo", 0, "the server manages it for a mirror or source")

	before := env.Get(f, "mine", &natsjetstream.NatsStream{})
	exported := f.expect("export natsconnection/demo --all", 0, "name: mine-2").stdout
	f.Expect(f.expect("plan -f "+f.file(exported), 0, "Adopt").stdout).NotTo(gomega.ContainSubstring("Change"))

	f.Must(f.apply(exported))
	f.await("status", 0, "NatsStream 3/3", "NatsConsumer 1/1")

	after := env.Get(f, "mine", &natsjetstream.NatsStream{})
	f.Expect(after.Generation).To(gomega.Equal(before.Generation))
	f.Expect(after.Labels).To(gomega.Equal(before.Labels))
}

func TestPlanAndStatusOfRemovedFieldsAndMirrors(t *testing.T) {
	f := newFixture(t)
	f.connectToExternalNATS()
	stream := func(name, spec string) string {
		return manifest("NatsStream", name, "connectionRef: {name: demo}, "+spec)
	}
	f.Must(f.apply(stream("s", "maxAge: 5s, denyPurge: true") + stream("copy", "mirror: {name: s}") +
		stream("dead", "mirror: {name: s, external: {apiPrefix: $JS.typo.API}}")))

	f.Eventually(func() string { return f.run("status").stdout }).Should(gomega.And(
		gomega.ContainSubstring("copy from s: lag 0"), gomega.ContainSubstring("dead from s ($JS.typo.API): no contact")))
	f.expect("plan -f "+f.file(stream("s", "")), 0, "Keep", "keeps denyPurge", "Update", "maxAge")

	f.Must(f.Client.Delete(t.Context(), env.Get(f, "s", &natsjetstream.NatsStream{})))
	f.await("plan -f "+f.file(stream("s", "maxAge: 5s, denyPurge: true")), 0, "is reclaimed")
}

func TestPluginNeverPrintsAPasswordFromAURL(t *testing.T) {
	f := newFixture(t)
	f.runJetStreamController()
	var printed strings.Builder
	f.Must(f.Client.Create(t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "login"},
		StringData: map[string]string{"username": "CANARY", "password": "CANARY"},
	}))

	for i, servers := range []string{
		"nats://app:ab/CANARY@q.invalid:4222", "app:CANARY#a@q.invalid", `nats://app:CANARY", "CANARY@q.invalid`,
		"nats://app:CANARY@127.0.0.1:1",
	} {
		name := fmt.Sprint("c", i)
		stream := manifest("NatsStream", name, "connectionRef: {name: "+name+"}")
		refused := manifest("NatsConnection", name, `servers: ["`+servers+`"]`)
		f.Expect(f.apply(refused)).To(gomega.MatchError(gomega.ContainSubstring("set spec.password or spec.token")))

		fmt.Fprintln(&printed, f.run("plan -f "+f.file(refused)))
		accepted := []string{"nats://q:99999", "nats://127.0.0.1:1"}[i%2]
		f.Must(f.apply(stream +
			manifest("NatsConnection", name, `servers: ["`+accepted+`"], password: {secretKeyRef: {name: login}}`)))
		f.Eventually(func() any { return env.Get(f, name, &natsjetstream.NatsStream{}).Status.Conditions }).
			ShouldNot(gomega.BeEmpty())

		fmt.Fprintln(&printed, f.run("export natsconnection/"+name), f.run("plan -f "+f.file(stream+
			manifest("NatsConnection", name, "servers: [q]")+
			manifest("NatsConnection", "refused", `servers: ["`+servers+` CANARY,CANARY@q"]`))))
	}

	file := filepath.Join(f.TempDir(), "report.zip")
	fmt.Fprintln(&printed, f.run("status"), f.run("report "+file))
	archive, err := zip.OpenReader(file)
	f.Must(err)
	defer archive.Close()

	for _, entry := range archive.File {
		content, err := fs.ReadFile(archive, entry.Name)
		f.Must(err)
		printed.Write(content)
	}

	f.Expect(printed.String()).To(gomega.ContainSubstring("InvalidSpec"))
	for line := range strings.Lines(printed.String()) {
		f.Expect(line).NotTo(gomega.ContainSubstring("CANARY"))
	}
}
