//go:build integration

package chart

import (
	"bufio"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi/garagefake"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
)

// BenchmarkGarageAtRest counts what 1 and 5 GarageClusters of three real servers cost while nothing changes, and what 100 more do
// whose servers are in memory.
func BenchmarkGarageAtRest(b *testing.B) {
	g := &garagesAtRest{}
	g.resting = startResting(b, garageChart(), g.requests)
	g.kubelet = kubelet.Start(b, g.env.Config, kubelet.Options{Namespace: g.namespace, Servers: kubelet.GarageFromEnv(b)})
	b.Run("1", func(b *testing.B) {
		g.make(b, g.namespace, 1)
		g.measure(b, 2*time.Minute) // in one minute it may or may not be looked at
	})
	b.Run("5", func(b *testing.B) {
		g.make(b, g.namespace, 4)
		g.measure(b, time.Minute)
	})
	b.Run("105", func(b *testing.B) {
		namespace := g.env.Namespace(b)
		g.must(g.env.Client.Create(b.Context(), &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "token"}, StringData: map[string]string{"admin-token": garagefake.Token},
		}))
		g.make(b, namespace, 100)
		g.measure(b, time.Minute)
	})
}

// garagesAtRest are GarageClusters at rest: those of one namespace run, the others only answer.
type garagesAtRest struct {
	*resting
	kubelet *kubelet.Kubelet
	real    int
	faked   atomic.Int64
}

// make makes so many more in the namespace, and returns when they are at rest and nothing has been written for a while.
func (g *garagesAtRest) make(b *testing.B, namespace string, more int) {
	b.Helper()
	begin := time.Now()
	for range more {
		cluster := g.created(namespace, fmt.Sprintf("n%d", g.real)).(*v1beta2.GarageCluster)
		if namespace == g.namespace {
			g.real++
			g.must(g.env.Client.Create(b.Context(), cluster))
			continue
		}
		cluster.Name = fmt.Sprintf("n%d", g.pretends)
		cluster.Spec.Admin = &v1beta2.AdminSpec{AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"}}
		g.must(g.env.Client.Create(b.Context(), cluster))
		addresses := g.pretend()
		g.Eventually(func() error { return steadystate.PretendGarage(b.Context(), g.env.Client, cluster, addresses...) }).Should(gomega.Succeed())
	}
	g.Eventually(func() (busy []string, err error) {
		var list v1beta2.GarageClusterList
		err = g.env.Client.List(b.Context(), &list, client.InNamespace(namespace))
		for _, cluster := range list.Items {
			if !steadystate.HoldsGarage(&cluster) {
				busy = append(busy, cluster.Name)
			}
		}
		return busy, err
	}).Should(gomega.BeEmpty())
	g.quiet()
	b.ReportMetric(time.Since(begin).Seconds(), "until-at-rest-s")
}

// quiet returns when nothing was written for longer than it takes from one look at a GarageCluster to the next: what members hear of each
// other after the first is written with the second.
func (g *garagesAtRest) quiet() {
	g.Helper()
	g.resting.requests.Take()
	g.Eventually(func() int {
		<-time.After(70 * time.Second)
		return g.counted(0)["writes"]
	}).WithTimeout(10 * time.Minute).Should(gomega.BeZero())
}

// pretend has three servers in memory answer, and returns their addresses.
func (g *garagesAtRest) pretend() (addresses []string) {
	g.Helper()
	servers, err := garagefake.New(garagefake.Options{Version: "2.4.1", Nodes: 3, Clock: clock.RealClock{}})
	g.must(err)
	for i := range 3 {
		answers := servers.Handler(i)
		addresses = append(addresses, g.listen(3903, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			g.faked.Add(1)
			answers.ServeHTTP(w, request)
		})))
	}
	return addresses
}

// requests are those to the Admin APIs so far: those in memory count, and the real ones say it in their metrics.
func (g *garagesAtRest) requests() int {
	g.Helper()
	all := int(g.faked.Load())
	for number := range g.real {
		for node := range 3 {
			all += g.askedOf(fmt.Sprintf("n%d-storage-%d-0", number, node))
		}
	}
	return all
}

func (g *garagesAtRest) askedOf(pod string) (all int) {
	g.Helper()
	answer, err := http.Get("http://" + g.kubelet.Addr(pod) + ":3903/metrics")
	g.must(err)
	defer func() { _ = answer.Body.Close() }()
	lines := bufio.NewScanner(answer.Body)
	for lines.Scan() {
		if _, counted, is := strings.Cut(lines.Text(), `api_admin_request_counter{api_endpoint="/v2/`); is {
			_, count, _ := strings.Cut(counted, "} ")
			n, err := strconv.Atoi(count)
			g.must(err)
			all += n
		}
	}
	g.must(lines.Err())
	return all
}
