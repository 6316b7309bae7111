//go:build linux && e2e

// Package tasks_test follows the pages of the ordinary tasks, on a cluster that has what "make up SYSTEM=backup"
// installs. The tests need root and HOLDFAST_FULL=1.
//
// A test takes its manifests and commands from its page, and compares what the applications had before and after:
//
//	f := start(t, "how-to/example.md")
//	f.save("demo.yaml", "Before you begin") // the first YAML block under that heading
//	f.follow("Before you begin")            // the commands under that heading
//	// ... write data with f.connect, or with package clients ...
//	before := f.inventoryOfNATS()
//	f.follow("Change the cluster", "Check the result")
//	f.Expect(inventory.Diff(before, f.inventoryOfNATS())).To(gomega.BeEmpty())
//
// framework.Page.Commands describes how a page writes its commands. They run back to back, so a page must wait with
// "kubectl wait" or with a plugin command that waits. A command with --watch never ends.
package tasks_test

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var shard = &framework.Shard{Name: "e2e-tasks", Concurrency: 6}

func TestMain(m *testing.M) { framework.Main(m) }

// A fixture is a reader with a page and a terminal. Run and Try run commands that are not on the page, and WriteFile
// saves an edited manifest.
type fixture struct {
	*framework.Test
	*framework.Terminal
	gomega.Gomega
	page framework.Page
	// replacements are pairs of old and new text for the page's commands and manifests, such as a placeholder and its
	// value. They start with the namespace "default", which becomes the test's own.
	replacements []string
}

// start begins a test that runs beside others, so it must not disturb a Node or an operator. page is relative to docs.
// If the page creates namespaces or other cluster-wide objects, no other page may use their names.
func start(t *testing.T, page string) *fixture {
	t.Helper()
	tier.FullOnly(t)
	return newFixture(shard.StartConcurrent(t, framework.NATSWithAllControllers()), page)
}

// startAlone begins a test that has the cluster to itself. It must leave every Node running and uncordoned.
func startAlone(t *testing.T, page string) *fixture {
	t.Helper()
	tier.FullOnly(t)
	return newFixture(shard.Start(t, framework.NATSWithAllControllers()), page)
}

func newFixture(test *framework.Test, page string) *fixture {
	test.Helper()
	test.Must(test.Use(test.Context(), framework.GarageQuick().WithDefaultImage(test.Box)))
	test.Must(test.Use(test.Context(), framework.Backup()))

	f := &fixture{Test: test, Terminal: test.OpenTerminal(), Gomega: gomega.NewWithT(test.T)}
	f.page = framework.ReadPage(test.T, page)
	f.useNamespace(test.Namespace)

	// This runs before the framework removes the NatsClusters and the namespace.
	f.Cleanup(func() {
		if f.Failed() {
			_, _ = f.Try("kubectl holdfast status -A") // only for the log
		}
		f.Must(f.DeleteClusters(f.Context(), framework.GarageQuick(), f.Namespace))
	})
	return f
}

// useNamespace moves the reader to an existing namespace, and resets the replacements. Only one test may use "default",
// and that test deletes its own NatsCluster.
func (f *fixture) useNamespace(namespace string) {
	f.Helper()
	f.Test = f.In(namespace)
	f.Run("kubectl config set-context --current --namespace " + namespace)
	f.replacements = []string{".default.svc", "." + namespace + ".svc", "namespace: default", "namespace: " + namespace}
}

// installNATSCLI puts the "nats" command on the terminal's PATH.
func (f *fixture) installNATSCLI() {
	f.Helper()
	program := must.Return(f.Box.Program(f.Context(), "natscli", "nats"))(f)
	f.Must(os.Symlink(program, filepath.Join(f.Dir, "nats")))
}

// replace adds pairs of old and new text to the replacements.
func (f *fixture) replace(pairs ...string) { f.replacements = append(f.replacements, pairs...) }

func (f *fixture) localize(text string) string {
	return strings.NewReplacer(f.replacements...).Replace(text)
}

// save writes the first YAML block under a heading to a file, and returns it.
func (f *fixture) save(file, heading string) string {
	f.Helper()
	manifest := f.localize(f.page.Section(heading).Blocks("yaml")[0])
	f.WriteFile(file, manifest)
	return manifest
}

// copySamples puts samples where the page's commands expect them, with the replacements made.
func (f *fixture) copySamples(names ...string) {
	f.Helper()
	f.Must(os.MkdirAll(filepath.Join(f.Dir, "config", "samples"), 0o755))
	for _, name := range names {
		path := filepath.Join("config", "samples", name)
		f.WriteFile(path, f.localize(string(must.Return(os.ReadFile(filepath.Join(f.Box.Root, path)))(f))))
	}
}

// follow runs the commands under the headings, and returns their output. Each command must succeed, except for
// "kubectl holdfast status", whose exit code describes the cluster.
func (f *fixture) follow(headings ...string) string {
	f.Helper()
	var outputs strings.Builder
	for _, heading := range headings {
		outputs.WriteString(f.Follow(f.page.Section(heading), f.replacements...))
	}
	return outputs.String()
}

// Dial implements nats.CustomDialer.
func (f *fixture) Dial(network, address string) (net.Conn, error) {
	return f.Cluster.Dial(f.Context(), network, address)
}

func (f *fixture) serviceHost(name string) string {
	return name + "." + f.Namespace + ".svc.cluster.local"
}

// connect returns a client of the Service of the NatsCluster "demo". It does not reconnect.
func (f *fixture) connect(options ...nats.Option) jetstream.JetStream {
	f.Helper()
	return f.connectTo("demo", options...)
}

// connectTo is connect for any NatsCluster.
func (f *fixture) connectTo(cluster string, options ...nats.Option) jetstream.JetStream {
	f.Helper()
	options = append(options, nats.SetCustomDialer(f), nats.SkipHostLookup(), nats.NoReconnect(),
		nats.Timeout(time.Minute))
	conn := must.Return(nats.Connect(f.serviceHost(cluster), options...))(f)
	f.Cleanup(conn.Close)
	return must.Return(jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute)))(f)
}

// secret returns one value of a Secret.
func (f *fixture) secret(name, key string) string {
	f.Helper()
	var secret corev1.Secret
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: f.Namespace, Name: name}, &secret))
	return string(secret.Data[key])
}

// inventoryOfNATS lists the streams and consumers of the NatsCluster "demo", in the account that the options log in to.
func (f *fixture) inventoryOfNATS(options ...nats.Option) inventory.Inventory {
	f.Helper()
	found := inventory.Inventory{}
	f.Must(found.AddStreams(f.Context(), "demo", f.connect(options...)))
	return found
}

// inventoryOfGarage lists the keys, buckets and objects of the GarageCluster "garage", whose token is generated.
func (f *fixture) inventoryOfGarage() inventory.Inventory {
	f.Helper()
	const cluster = "garage"
	found := inventory.Inventory{}
	f.Must(found.AddGarage(f.Context(), inventory.Garage{
		Admin:  "http://" + f.serviceHost(cluster) + ":3903",
		S3:     "http://" + f.serviceHost(cluster) + ":3900",
		Token:  f.secret(cluster+"-admin-token", "admin-token"),
		Client: &http.Client{Transport: &http.Transport{DialContext: f.Cluster.Dial, IdleConnTimeout: time.Second}},
	}))
	return found
}
