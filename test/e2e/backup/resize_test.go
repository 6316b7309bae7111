//go:build linux && e2e

package backup_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// codeBlocks returns the blocks of one language in a section of a guide, without their indentation.
func codeBlocks(section, language string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?) *```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, regexp.MustCompile(`(?m)^ {4}`).ReplaceAllString(match[1], ""))
	}
	return blocks
}

// The test runs the commands of "Scale from or to one server" in the guide, in both directions.
func TestGuideScalesFromAndToOneServer(t *testing.T) {
	tier.FullOnly(t)
	f := shard.Start(t, framework.NATS().With("jetstream"))
	f.Must(f.Use(f.Context(), framework.Backup()))
	d := &drill{T: t, Gomega: gomega.NewWithT(t), env: f.Env, bin: t.TempDir(), git: t.TempDir()}
	ctx := f.Context()
	value(f.BuildPlugin(ctx, d.bin))(d)
	_, section, _ := strings.Cut(string(value(os.ReadFile("../../../docs/how-to/nats-scale.md"))(d)),
		"## Scale from or to one server")
	write := func(name, content string) { f.Must(os.WriteFile(filepath.Join(d.git, name), []byte(content), 0o600)) }
	write("kubeconfig", string(value(os.ReadFile(f.Cluster.Kubeconfig()))(d)))
	write("resize.yaml", codeBlocks(section, "yaml")[0])
	manifest := strings.ReplaceAll(string(value(os.ReadFile("testdata/one-server.yaml"))(d)), "NAMESPACE", f.Namespace)
	write("demo.yaml", manifest)

	run := func(script string) {
		t.Log(script)
		shell := exec.CommandContext(ctx, "bash", "-ec", script)
		shell.Dir = d.git
		shell.Env = []string{
			"HOME=" + d.git, "KUBECONFIG=kubeconfig",
			"PATH=" + d.bin + ":" + filepath.Dir(f.Cluster.Kubectl()) + ":" + os.Getenv("PATH"),
		}
		shell.Stdout = t.Output()
		shell.Stderr = t.Output()
		f.Must(shell.Run())
	}
	connect := func() jetstream.JetStream {
		conn := value(nats.Connect("nats://demo."+f.Namespace+".svc.cluster.local:4222",
			nats.SetCustomDialer(d), nats.SkipHostLookup(), nats.NoReconnect(), nats.Timeout(time.Minute)))(d)
		t.Cleanup(conn.Close)
		return value(jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute)))(d)
	}
	list := func() inventory.Inventory {
		found := inventory.Inventory{}
		f.Must(found.AddStreams(ctx, "demo", connect()))
		return found
	}

	const awaitResources = "kubectl wait natsstreams,natsconsumers --all --for=condition=Ready --timeout=5m"
	run("kubectl config set-context --current --namespace " + f.Namespace + "; kubectl apply -f demo.yaml")
	run(awaitResources)
	js := connect()
	d.publish(js, "ORDERS", 10_000)
	d.consume(value(js.Consumer(ctx, "ORDERS", "declared"))(d), declaredAcks)
	d.consume(value(js.CreateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: "own"}))(d), 7)
	value(value(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "settings"}))(d).PutString(ctx, "a", "b"))(d)
	before := list()
	d.Expect(before.Count("/position")).To(gomega.Equal(2))

	for _, servers := range []int{3, 1} {
		write("demo.yaml", strings.Replace(manifest, "replicas: 1", fmt.Sprint("replicas: ", servers), 1))
		for _, block := range codeBlocks(section, "console") {
			// The status fails while the deletion waits for the user.
			run(strings.NewReplacer("status natscluster/NAME", "status natscluster/demo || true", "NAME", "demo").Replace(block))
		}

		run(awaitResources)
		d.Expect(inventory.Diff(before, list())).To(gomega.BeEmpty(), "with %d servers", servers)
	}
}
