//go:build integration

package natscluster

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestMain(m *testing.M) { env.Parallel(m, 7) }

const (
	// wait is the timeout for any expected change, generous enough for a busy host.
	wait = 4 * time.Minute
	// controllerNamespace is the value of Reconciler.Namespace.
	controllerNamespace = "holdfast"
)

// version is the default nats-server version.
var version = realnats.Version()

var exporter = render.ExporterDefaults{Repository: "natsio/prometheus-nats-exporter", Tag: "0.20.2"}

// lab is a test's own namespace with its controller and simulated kubelet.
type lab struct {
	env.Fixture
	kubelet  *kubelet.Kubelet
	versions *versions
	log      eventLog
	// agents maps the UID of each Pod to the http.Handler of its sidecar.
	agents sync.Map
	// scans records the scans of those sidecars.
	scans scanLog
	// scrubImage is the default of controllerOptions.scrubImage.
	scrubImage string
	// stopControllers stops the controller that start launched.
	stopControllers func()
}

// newLab returns a lab without a controller.
func newLab(tb testing.TB) *lab {
	tb.Helper()
	return &lab{Fixture: env.NewFixture(tb, wait)}
}

// start returns a lab with real servers and a controller that watches only the lab's namespace.
func start(tb testing.TB) *lab {
	tb.Helper()
	l := newLab(tb)
	l.startKubelet()
	l.stopControllers = l.startController(controllerOptions{})
	return l
}

func (l *lab) startKubelet() {
	l.kubelet = kubelet.Start(l.TB, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.ServersFromEnv(l.TB),
	})
}

// startReachable is like start, but the plugin can reach the servers.
func startReachable(tb testing.TB) *lab {
	tb.Helper()
	l := newLab(tb)
	l.startForwardingKubelet()
	l.stopControllers = l.startController(controllerOptions{})
	return l
}

// startForwardingKubelet runs all Pods on one Node that serves port forwarding.
func (l *lab) startForwardingKubelet() {
	l.kubelet = kubelet.Start(l.TB, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.ServersFromEnv(l.TB), NodeOf: func(string) string { return l.Namespace },
	})
	routes := http.NewServeMux()
	routes.HandleFunc(kubelet.PortForwardRoute, l.kubelet.ServePortForward)
	l.kubelet.AddNodes(routes, l.Namespace)
}

// controllerOptions customizes the controller under test.
type controllerOptions struct {
	// everywhere watches all namespaces with a ClusterRole. Parallel tests must not use it.
	everywhere bool
	// ownerID is the installation.
	ownerID owner.ID
	// storeCheckImage enables the check of volumes.
	storeCheckImage string
	// scrubImage enables the sidecars that verify files.
	scrubImage string
	// automaticRecovery is the chart value automaticRecovery.enabled.
	automaticRecovery bool
	// podDefaults are those of the chart.
	podDefaults podspec.Defaults
	// resync replaces the default period.
	resync time.Duration
	// also is an additional namespace to watch.
	also string
	// monitor, clock and transport replace the real ones.
	monitor   settled.MonitorAPI
	clock     clock.PassiveClock
	transport func(http.RoundTripper) http.RoundTripper
	// system wraps the connections to system accounts.
	system func(observe.SystemAccounts) observe.SystemAccounts
	// api wraps the clients of the API server.
	api func(client.Client, client.Reader) (client.Client, client.Reader)
}

// systemPool keeps connections to system accounts until the test ends.
func (l *lab) systemPool() *sysapi.Pool {
	pool := &sysapi.Pool{Clock: clock.RealClock{}, Dial: sysapi.Dial}
	l.Cleanup(pool.Close)
	return pool
}

// startController runs the controller until stop is called, or the test ends.
func (l *lab) startController(o controllerOptions) (stop func()) {
	l.Helper()
	if l.versions == nil {
		l.versions = l.record()
	}
	config, namespaces := l.shippedUser(o)
	if o.transport != nil {
		config.Wrap(o.transport)
	}
	end := env.Run(l.TB, config, l.program(o), env.Hooks{API: o.api, Log: l.log.logger()}, namespaces...)
	stopped := false
	l.Cleanup(func() {
		if !stopped && !l.Failed() {
			l.expectObservedGeneration()
		}
	})
	return func() {
		stopped = true
		end()
	}
}

// program returns the controller with the test's overrides.
func (l *lab) program(o controllerOptions) *clustercontroller.Program {
	program := natsenv.NewCluster(&l.Fixture, "--store-check-image="+o.storeCheckImage,
		"--scrub-image="+cmp.Or(o.scrubImage, l.scrubImage), fmt.Sprint("--automatic-recovery=", o.automaticRecovery))
	program.OwnerID = cmp.Or(o.ownerID, program.OwnerID)
	program.ResyncPeriod = cmp.Or(o.resync, program.ResyncPeriod)

	r := program.Clusters
	r.Namespace = controllerNamespace
	r.ScrubTransport = sidecars{l}
	r.PodDefaults = o.podDefaults
	if o.system == nil {
		o.system = wrapSystem(func(c *sysapi.Client) observe.System { return rebound{c, l} })
	}
	r.System = o.system(r.System)

	r.Monitor = &monitorapi.Client{HTTP: &http.Client{Transport: &http.Transport{}}}
	if o.monitor != nil {
		r.Monitor = o.monitor
	}
	if o.clock != nil {
		r.Clock = o.clock
	}
	return program
}

// expectObservedGeneration waits until every NatsCluster's status reflects its latest spec.
func (l *lab) expectObservedGeneration() {
	l.Eventually(func(g gomega.Gomega) {
		var list v1beta1.NatsClusterList
		g.Expect(l.Client.List(context.Background(), &list, client.InNamespace(l.Namespace))).To(gomega.Succeed())
		for _, cluster := range list.Items {
			g.Expect(cluster.Status.ObservedGeneration).To(gomega.Equal(cluster.Generation), cluster.Name)
		}
	}).Should(gomega.Succeed())
}

// shippedUser returns a user with exactly the RBAC permissions of the chart's ServiceAccount.
func (l *lab) shippedUser(o controllerOptions) (config *rest.Config, namespaces []string) {
	l.Helper()
	if !o.everywhere {
		namespaces = append(namespaces, l.Namespace)
	}
	if o.also != "" {
		namespaces = append(namespaces, o.also)
	}
	return l.Env.ControllerUser(l.TB, env.Release{
		Chart: "holdfast-nats", Controller: "cluster", Watched: namespaces,
		Values: fmt.Sprint("automaticRecovery.enabled=", o.automaticRecovery),
	}), namespaces
}

func (l *lab) cluster(name string) *v1beta1.NatsCluster {
	return env.Get(l, name, &v1beta1.NatsCluster{})
}

// change changes a NatsCluster's spec, as a user would.
func (l *lab) change(name string, how func(*v1beta1.NatsClusterSpec)) {
	l.Helper()
	cluster := l.cluster(name)
	before := cluster.DeepCopy()
	how(&cluster.Spec)
	if err := l.Client.Patch(l.Context(), cluster, client.MergeFrom(before)); err != nil {
		l.Fatal(err)
	}
}

// delete deletes an object and waits until it is gone or has been recreated.
func (l *lab) delete(object client.Object) {
	l.Helper()
	uid := object.GetUID()
	if err := l.Client.Delete(l.Context(), object); err != nil {
		l.Fatal(err)
	}

	l.Eventually(func() bool {
		err := l.Client.Get(l.Context(), client.ObjectKeyFromObject(object), object)
		return apierrors.IsNotFound(err) || err == nil && uid != "" && object.GetUID() != uid
	}).Should(gomega.BeTrue(), object.GetName()+" is deleted")
}

// until waits for an up-to-date status that satisfies holds.
func (l *lab) until(name, what string, holds func(*v1beta1.NatsCluster) bool) *v1beta1.NatsCluster {
	l.Helper()
	var seen *v1beta1.NatsCluster
	l.Eventually(func() bool {
		seen = l.cluster(name)
		return seen.Status.ObservedGeneration == seen.Generation && holds(seen)
	}).Should(gomega.BeTrue(), func() string { return name + " does not become " + what + ": " + conditionsOf(seen) })
	return seen
}

func conditionsOf(cluster *v1beta1.NatsCluster) string {
	var lines []string
	for _, c := range cluster.Status.Conditions {
		lines = append(lines, c.Type+" "+string(c.Status)+" "+c.Reason+": "+c.Message)
	}
	for _, w := range cluster.Status.Waits {
		lines = append(lines, w.Operation+" "+w.Step+" waits for "+w.Gate+": "+w.Cause)
	}
	return strings.Join(lines, "\n")
}

func condition(cluster *v1beta1.NatsCluster, kind string) metav1.Condition {
	if found := meta.FindStatusCondition(cluster.Status.Conditions, kind); found != nil {
		return *found
	}
	return metav1.Condition{}
}

// reason returns a check that the condition has the given reason.
func reason(kind, reason string) func(*v1beta1.NatsCluster) bool {
	return func(cluster *v1beta1.NatsCluster) bool { return condition(cluster, kind).Reason == reason }
}

// blockedBy matches a cluster whose Progressing condition has the reason, and names the cause in its message.
func blockedBy(reason, cause string) func(*v1beta1.NatsCluster) bool {
	return func(cluster *v1beta1.NatsCluster) bool {
		progressing := condition(cluster, v1beta1.ConditionProgressing)
		return progressing.Reason == reason && strings.Contains(progressing.Message, cause)
	}
}

func (l *lab) untilSteady(name string) *v1beta1.NatsCluster {
	l.Helper()
	return l.until(name, "in steady state", steadystate.NATSReached)
}

// servers returns the sorted server names in status.
func servers(cluster *v1beta1.NatsCluster) []string {
	var names []string
	for _, server := range cluster.Status.Servers {
		names = append(names, server.Name)
	}
	slices.Sort(names)
	return names
}

// untilMeshed waits until the servers form a full route mesh.
func (l *lab) untilMeshed(servers ...string) {
	l.Helper()
	l.Eventually(func() bool {
		var monitors []string
		for _, server := range servers {
			monitors = append(monitors, "http://"+l.kubelet.Addr(server+"-0")+":8222")
		}
		return realnats.Meshed(l.Context(), monitors...)
	}).Should(gomega.BeTrue(), "every route is there")
}

// clientURL returns the comma-separated client URLs of the running servers.
func (l *lab) clientURL(servers ...string) string {
	var urls []string
	for _, server := range servers {
		if address := l.kubelet.Addr(server + "-0"); address != "" {
			urls = append(urls, "nats://"+address+":4222")
		}
	}
	return strings.Join(urls, ",")
}

func secretNamed(name string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}}
}
