//go:build integration

package demo

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	timeout  = 8 * time.Minute
	natsPort = 4222
	s3Port   = 3900
)

const introduction = `
Real:      the Kubernetes API server, both operators, three NATS and three Garage servers, their data and clients.
Simulated: the scheduler, the StatefulSet controller, kubelets, Services and volumes. Pods are local processes.
Left out:  the power cut, which needs the local cluster.
`

func TestMain(m *testing.M) { env.Main(m) }

// show prints lines that "make demo" passes on to the user. kind is "step", "event" or "text".
func show(kind, format string, args ...any) {
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), "\n") {
		fmt.Printf("%s: %s\n", kind, line)
	}
}

func TestRollingRestartsLoseNoWrite(t *testing.T) {
	tier.FullOnly(t)
	show("text", introduction)
	show("step", "starting the API server and compiling the operators")
	builds := startBuilds(t)
	env.Start(t)
	results := "\nSYSTEM  WENT THROUGH       ACKNOWLEDGED WRITES  LOST"

	for _, system := range []struct {
		name    string
		restart func(*demo) *ledgerproc.Ledger
	}{{name: "NATS", restart: (*demo).restartNATS}, {name: "Garage", restart: (*demo).restartGarage}} {
		passed := t.Run(system.name, func(t *testing.T) {
			show("step", "running %s through a restart", system.name)
			load := system.restart(&demo{Fixture: env.NewFixture(t, timeout), builds: builds})
			show("event", "verifying every acknowledged write")
			acknowledged, lost := load.ExpectIntact()
			results += fmt.Sprintf("\n%-7s a rolling restart  %-20d %d", system.name, acknowledged, lost)
		})
		if !passed {
			return
		}
	}

	show("step", "stopping the API server")
	show("text", "%s", results)
}

// builds maps the name of each program to a function that waits until it is compiled, and returns its path.
type builds map[string]func() (string, error)

// startBuilds compiles the programs in the background, in the order of their use.
func startBuilds(t *testing.T) builds {
	t.Helper()
	sources := []string{"cmd/nats-cluster-controller", "test/ledger/cmd/ledger", "cmd/garage-operator"}
	dir := t.TempDir()
	all := builds{}

	for _, source := range sources {
		name := filepath.Base(source)
		all[name] = sync.OnceValues(func() (string, error) {
			build := exec.CommandContext(t.Context(), "go", "-C", "../../../"+source, "build", "-ldflags=-s -w", "-o", dir)
			build.Stderr = os.Stderr
			return filepath.Join(dir, name), build.Run()
		})
	}

	var building sync.WaitGroup
	t.Cleanup(building.Wait)
	building.Go(func() {
		for _, source := range sources {
			_, _ = all[filepath.Base(source)]() // demo.program reports the error
		}
	})
	return all
}

// demo is the namespace of one system.
type demo struct {
	env.Fixture
	builds         builds
	operatorExited chan struct{}
}

func (d *demo) program(name string) string {
	path, err := d.builds[name]()
	d.Must(err)
	return path
}

func (d *demo) restartNATS() *ledgerproc.Ledger {
	const kind, name = "NatsCluster", "demo"
	nodes := kubelet.Start(d.TB, d.Env.Config, kubelet.Options{
		Namespace: d.Namespace, Servers: kubelet.ServersFromEnv(d.TB),
	})
	d.startOperator("holdfast-nats", "cluster", "nats-cluster-controller")

	await := func() {
		d.watch(kind, name, natscluster.ConditionProgressing, func() bool {
			cluster := env.Get(d, name, &natscluster.NatsCluster{})
			return cluster.Status.ObservedGeneration == cluster.Generation && steadystate.NATSReached(cluster)
		})
	}

	d.apply("quickstart.yaml")
	await()

	show("event", "starting producers and consumers that record every acknowledged message")
	load := ledgerproc.Start(d.TB, d.program("ledger"), "--url", "nats://"+nodes.ProxyService(name, natsPort))
	show("event", "changing the memory limit to 8Gi")
	d.expectRestart(load, func() {
		d.Patch(d.Object(kind, name), `{"spec":{"resources":{"limits":{"memory":"8Gi"}}}}`)
		await()
	})
	return load
}

func (d *demo) restartGarage() *ledgerproc.Ledger {
	const kind, name = "GarageCluster", "garage"
	servers := kubelet.GarageFromEnv(d.TB)
	image := slices.Max(slices.Collect(maps.Keys(servers)))
	nodes := kubelet.Start(d.TB, d.Env.Config, kubelet.Options{Namespace: d.Namespace, Servers: servers})
	d.startOperator("holdfast-garage", "", "garage-operator", "--default-garage-image="+image,
		"--unsafe-allow-no-leader-election") // there is only this process
	await := func() {
		d.watch(kind, name, v1beta2.ConditionReady, func() bool {
			return steadystate.GarageReached(env.Get(d, name, &v1beta2.GarageCluster{}))
		})
	}

	d.apply("garage-quickstart.yaml")
	await()

	show("event", "starting S3 clients that use a GarageKey and record every acknowledged write")
	d.Eventually(d.Condition).WithArguments("GarageKey", "app", "Ready").
		Should(gomega.HaveField("Status", gomega.BeEquivalentTo("True")))

	credentials := d.TempDir()
	for key, value := range env.Get(d, "app", &corev1.Secret{}).Data {
		d.Must(os.WriteFile(filepath.Join(credentials, key), value, 0o600))
	}
	load := ledgerproc.StartS3(d.TB, d.program("ledger"), "--url", "http://"+nodes.ProxyService(name, s3Port),
		"--access", credentials, "--bucket", "data", "--sdk-defaults", "--rate=2")

	show("event", "changing the compression level to 3")
	d.expectRestart(load, func() {
		d.Patch(d.Object(kind, name), `{"spec":{"blocks":{"compressionLevel":"3"}}}`)
		await()
	})
	return load
}

// startOperator runs an operator's binary with the RBAC permissions of its chart. It logs to standard error.
func (d *demo) startOperator(chart, controller, name string, flags ...string) {
	flags = append(flags, "--leader-elect=false", "--metrics-bind-address=0", "--health-probe-bind-address=0")
	kubeconfig := env.Kubeconfig(d.TB, d.ChartUser(chart, controller), d.Namespace)
	operator := exec.CommandContext(d.Context(), d.program(name), flags...)
	operator.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "POD_NAMESPACE="+d.Namespace)
	operator.Stderr = os.Stderr
	operator.SysProcAttr = process.DieWithParent()
	d.Must(operator.Start())

	d.operatorExited = make(chan struct{})
	go func() {
		_ = operator.Wait() // its log has the cause
		close(d.operatorExited)
	}()
	d.Cleanup(func() { <-d.operatorExited })
}

func (d *demo) apply(sample string) {
	show("event", "applying config/samples/%s", sample)
	for _, object := range env.Samples(d.TB)[sample] {
		d.Add(object)
	}
}

// watch shows each change of a condition until isDone returns true.
func (d *demo) watch(kind, name, conditionType string, isDone func() bool) {
	var shown string
	d.Eventually(func() bool {
		d.Expect(d.operatorExited).NotTo(gomega.BeClosed(), "the operator has exited")
		condition := d.Condition(kind, name, conditionType)
		sentence, _, _ := strings.Cut(condition.Message, ". ")
		headline, _, _ := strings.Cut(sentence, "; ")
		if headline != "" && headline != shown {
			show("event", "%s: %s", condition.Reason, headline)
			shown = headline
		}
		return isDone()
	}).Should(gomega.BeTrue(), "%s %s is not up to date", kind, name)
}

// expectRestart checks that change replaces all three Pods while the load continues.
func (d *demo) expectRestart(load *ledgerproc.Ledger, change func()) {
	before := d.podUIDs()
	load.During("restart", change)
	d.Expect(d.podUIDs()).To(gomega.And(gomega.HaveLen(3), gomega.HaveEach(gomega.Not(gomega.BeElementOf(before)))))
}

func (d *demo) podUIDs() []types.UID {
	var pods corev1.PodList
	d.Must(d.Client.List(d.Context(), &pods, client.InNamespace(d.Namespace)))
	var uids []types.UID
	for _, pod := range pods.Items {
		uids = append(uids, pod.UID)
	}
	return uids
}
