//go:build integration

package chart

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/hostile"
	"github.com/holdfast-dev/holdfast/test/support/monitorfake"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

const (
	hostileNamespaces = 20
	hostileEndpoints  = 200
)

// inHostileNamespaces calls create count times, spread over new namespaces that have a Secret "token".
func (r *benchmark) inHostileNamespaces(count int, create func(f *env.Fixture, name string, i int)) {
	for namespace := range hostileNamespaces {
		f := env.NewFixture(r.TB, wait)
		each := count / hostileNamespaces
		f.CreateSecret("token", map[string]string{"admin-token": "token"})
		for i := namespace * each; i < (namespace+1)*each; i++ {
			create(&f, fmt.Sprint("hostile", i), i)
		}
	}
}

// expectWithinMemoryLimit includes the pages of the binary. It also fails if the controller has exited.
func (r *benchmark) expectWithinMemoryLimit(b *testing.B) {
	b.Helper()
	limit := only[*appsv1.Deployment](b, r.objects).Spec.Template.Spec.Containers[0].Resources.Limits.Memory()
	peak := r.kilobytes("VmHWM") / 1024
	b.ReportMetric(peak, "peak-rss-MiB")
	b.ReportMetric(r.gauge("process_cpu_seconds_total"), "cpu-s")
	r.Expect(peak).To(gomega.BeNumerically("<", limit.Value()>>20))
}

// BenchmarkHostileGarage revokes a key and restarts a real cluster while 200 handles hang or flood. Half of them pass
// their health check, so that their bucket and key send requests too.
func BenchmarkHostileGarage(b *testing.B) {
	r := startBenchmark(b, garageChart(), nil)
	node := kubelet.Start(b, r.env.Config, kubelet.Options{
		Namespace: r.namespace, Servers: kubelet.DefaultGarageFromEnv(b),
	})
	f := env.NewFixtureIn(b, wait, r.namespace)
	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	cluster := r.newResource(r.namespace, "real").(*v1beta2.GarageCluster)
	cluster.Spec.Admin = &v1beta2.AdminSpec{AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"}}
	f.Add(cluster)

	isSteady := func() bool { return steadystate.GarageReached(env.Get(&f, "real", &v1beta2.GarageCluster{})) }
	r.Eventually(isSteady).Should(gomega.BeTrue())

	f.Create("GarageKey", "app", "clusterRef: {name: real}")
	api, err := adminapi.New("http://"+node.Addr("real-storage-0-0")+":3903", realgarage.Token, nil)
	r.Must(err)
	r.Eventually(api.ListKeys).WithArguments(b.Context()).Should(gomega.HaveLen(1))

	var attacks atomic.Int64
	servers := hostile.HTTPServers()
	r.inHostileNamespaces(hostileEndpoints, func(f *env.Fixture, name string, i int) {
		address := r.listen(3903, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			if i%10 < 5 && request.URL.Path == "/v2/GetClusterHealth" {
				_, _ = io.WriteString(w, `{"status":"healthy","knownNodes":1,"connectedNodes":1,"storageNodes":1,
					"storageNodesUp":1,"partitions":256,"partitionsQuorum":256,"partitionsAllOk":256}`)
				return
			}
			attacks.Add(1)
			servers[(i+i/10)%len(servers)](w, request)
		}))

		f.Create("GarageCluster", name,
			fmt.Sprintf(`connectTo: {adminApiEndpoint: "http://%s:3903", adminTokenSecretRef: {name: token}}`, address))
		f.Create("GarageBucket", name, "clusterRef: {name: "+name+"}")
		f.Create("GarageKey", name, "clusterRef: {name: "+name+"}")
	})

	r.Eventually(attacks.Load).Should(gomega.BeNumerically(">=", hostileEndpoints))

	begin := time.Now()
	f.Delete("GarageKey", "app")
	r.Eventually(api.ListKeys).WithArguments(b.Context()).Should(gomega.BeEmpty())

	b.ReportMetric(time.Since(begin).Seconds(), "revoked-s")
	b.Log("revoked after", time.Since(begin)) // a failed benchmark prints no metrics
	begin = time.Now()
	pod := env.Get(&f, "real-storage-0-0", &corev1.Pod{})

	f.Patch(cluster, `{"spec": {"logging": {"level": "warn"}}}`)
	r.Eventually(isSteady, 2*wait).Should(gomega.BeTrue())
	r.Expect(env.Get(&f, pod.Name, &corev1.Pod{}).UID).NotTo(gomega.Equal(pod.UID))

	b.ReportMetric(time.Since(begin).Seconds(), "rollout-s")
	b.ReportMetric(float64(attacks.Load()), "hostile-replies")
	r.expectWithinMemoryLimit(b)
}

// BenchmarkHostileJetStream creates a stream on a real server while 200 connections with a stream each hang or flood.
func BenchmarkHostileJetStream(b *testing.B) {
	r := startBenchmark(b, jetStreamChart(), func() int { return 0 })
	own := env.NewFixtureIn(b, wait, r.namespace)
	own.SetDefaultEventuallyPollingInterval(20 * time.Millisecond)
	server := natsenv.NewServers(r.Test, 1, func(string) map[string]any { return nil })[0]
	natsenv.Start(r.Test, server)
	r.expectReasons(newConnection(r.namespace, server.Client), natsv1beta1.ReasonConnected)

	servers := hostile.NATSServers()
	r.inHostileNamespaces(hostileEndpoints, func(f *env.Fixture, name string, i int) {
		f.Create("NatsConnection", name, fmt.Sprintf("servers: [%q]", hostile.Listen(b, servers[i%len(servers)].Serve)))
		f.Create("NatsStream", name, "connectionRef: {name: "+name+"}")
	})

	created := time.Now()
	own.Add(newStream(r.namespace, "orders"))
	own.Eventually(own.Condition).WithArguments("NatsStream", "orders", "Ready").
		Should(gomega.HaveField("Status", metav1.ConditionTrue))
	b.ReportMetric(time.Since(created).Seconds(), "ready-s")
	<-time.After(35 * time.Second) // rejected connections are dialed again

	deleted := time.Now()
	own.Delete("NatsStream", "orders")
	own.AwaitGone("NatsStream", "orders")
	b.ReportMetric(time.Since(deleted).Seconds(), "deleted-s")
	r.expectWithinMemoryLimit(b)
}

// BenchmarkHostileNATS creates a cluster of fake servers while the monitoring ports of 200 others hang or flood.
func BenchmarkHostileNATS(b *testing.B) {
	const replicas = 5
	var healthy, unused monitorfake.Transport
	r := startBenchmark(b, natsChart(), nil)
	servers := hostile.HTTPServers()

	r.inHostileNamespaces(hostileEndpoints/replicas, func(f *env.Fixture, name string, _ int) {
		cluster := newCluster(f.Namespace, name)
		cluster.Spec.Replicas = replicas
		f.Add(cluster)
		var addresses []string
		for i := range replicas {
			addresses = append(addresses, r.listen(8222, servers[i%len(servers)]))
		}

		r.Eventually(func() error {
			return steadystate.FakeNATSPods(b.Context(), r.env.Client, &unused, cluster, addresses...)
		}).Should(gomega.Succeed())
	})

	r.createNatsClusters(b, &healthy, 0, 1)
	r.expectWithinMemoryLimit(b)
}
