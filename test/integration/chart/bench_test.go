//go:build integration

package chart

import (
	"fmt"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi/monitorfake"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
)

// BenchmarkAtRest counts what 1, 50 and 500 NatsClusters of three servers cost while nothing changes, and when the program
// starts anew: the memory of the shipped program, and what it asks. Their servers are replies of their monitoring ports alone.
func BenchmarkAtRest(b *testing.B) {
	var servers monitorfake.Transport
	r := startResting(b, natsChart(), servers.Requests)
	made := 0
	for _, size := range []struct {
		clusters int
		watched  time.Duration
	}{
		{1, 2 * time.Minute}, // in one minute it may or may not be looked at
		{50, time.Minute},
		{500, time.Minute},
	} {
		b.Run(strconv.Itoa(size.clusters), func(b *testing.B) {
			r.makeNatsClusters(b, &servers, made, size.clusters)
			made = size.clusters
			r.measure(b, size.watched)
		})
	}
	b.Run("restarted", func(b *testing.B) { r.restart(b, made) })
}

// makeNatsClusters makes those from one number to another, and returns when all of them are at rest.
func (r *resting) makeNatsClusters(b *testing.B, servers *monitorfake.Transport, from, to int) {
	b.Helper()
	begin := time.Now()
	var made []*v1beta1.NatsCluster
	for number := from; number < to; number++ {
		cluster := newCluster(r.namespace, fmt.Sprintf("n%d", number))
		cluster.Spec.JetStream = &v1beta1.JetStream{VolumeClaimTemplate: &v1beta1.VolumeClaimTemplate{
			Spec: corev1.PersistentVolumeClaimSpec{Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("20Gi")},
			}},
		}}
		r.must(r.env.Client.Create(b.Context(), cluster))
		made = append(made, cluster)
	}
	for _, cluster := range made {
		var addresses []string
		for range 3 {
			addresses = append(addresses, r.listen(8222, servers))
		}
		r.Eventually(func() error {
			return steadystate.Pretend(b.Context(), r.env.Client, servers, cluster, addresses...)
		}).Should(gomega.Succeed())
	}
	r.Eventually(func() (int, error) {
		var list v1beta1.NatsClusterList
		err := r.env.Client.List(b.Context(), &list, client.InNamespace(r.namespace))
		atRest := 0
		for _, cluster := range list.Items {
			if steadystate.Holds(&cluster) {
				atRest++
			}
		}
		return atRest, err
	}).Should(gomega.Equal(to))
	b.ReportMetric(time.Since(begin).Seconds(), "until-at-rest-s")
}

// restart has the program end and start again, and look at every NatsCluster.
func (r *resting) restart(b *testing.B, clusters int) {
	b.Helper()
	r.replica.stop(syscall.SIGTERM)
	begin := time.Now()
	r.requests.Take()
	asked := r.asked()
	r.replica = r.run()
	r.Eventually(func() int { return r.asked() - asked }).Should(gomega.BeNumerically(">=", 2*3*clusters))
	b.ReportMetric(time.Since(begin).Seconds(), "until-looked-at-s")
	counts := r.counted(asked)
	for what, n := range counts {
		b.ReportMetric(float64(n), what)
	}
	b.ReportMetric(r.peak(), "peak-MiB")
}
