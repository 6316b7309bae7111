//go:build integration

package garagecluster

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// fixedImage names the first Garage that keeps an object whose overwrite times out. The operator reads only the tag.
const fixedImage = "dxflrs/garage:v2.6.0"

func startWithFixedImage(t *testing.T) *fixture {
	t.Helper()
	tier.FullOnly(t)
	t.Parallel()
	servers := kubelet.DefaultGarageFromEnv(t)
	servers["garage:v2.6.0"] = servers["garage:v2.5.0"]
	return startServers(t, servers)
}

// rpcTimeouts returns the setting of each Pod, which is zero for Garage's default.
func (l *fixture) rpcTimeouts(g gomega.Gomega) (timeouts []time.Duration) {
	var pods corev1.PodList
	g.Expect(l.Client.List(l.Context(), &pods, client.InNamespace(l.Namespace))).To(gomega.Succeed())
	for _, pod := range pods.Items {
		if name := render.ConfigMapOf(pod.Spec); name != "" {
			var config corev1.ConfigMap
			g.Expect(l.Client.Get(l.Context(), client.ObjectKey{Namespace: l.Namespace, Name: name}, &config)).
				To(gomega.Succeed())
			timeouts = append(timeouts, render.RPCTimeoutIn(&config))
		}
	}
	g.Expect(timeouts).To(gomega.HaveLen(3))
	return timeouts
}

// slowSnapshots replies to every request for a snapshot as Garage does after the RPC timeout.
type slowSnapshots struct{}

func (slowSnapshots) RoundTrip(request *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(request.URL.Path, "/CreateMetadataSnapshot") {
		return http.DefaultTransport.RoundTrip(request)
	}
	body := `{"success":{},"error":{"` + strings.Repeat("a", 64) + `":"Timeout"}}`
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestNewClusterHasTheShortRPCTimeoutAndReportsASlowSnapshot(t *testing.T) {
	l := startWithFixedImage(t)
	stop := l.startController(controllerOptions{defaultImage: fixedImage})
	cluster := l.cluster()
	l.awaitReady(cluster)
	l.Eventually(l.rpcTimeouts).Should(gomega.HaveEach(render.ShortRPCTimeout))
	l.Expect(cluster.Status.PodDefaults.ShortRPCTimeout).To(gomega.BeTrue())
	stop()

	l.startController(controllerOptions{defaultImage: fixedImage, api: withOldPods, admin: slowSnapshots{}})

	l.Eventually(func(g gomega.Gomega) []string {
		g.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		return cluster.Status.Warnings
	}).Should(gomega.ContainElement(gomega.MatchRegexp(`is unconfirmed.*Raise spec\.network\.rpcTimeout`)))
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Network = &v1beta2.NetworkSpec{RPCTimeout: "1h"} })
	l.Eventually(l.rpcTimeouts, "5m").Should(gomega.HaveEach(time.Hour))
}

func TestUpgradedClusterKeepsItsRPCTimeout(t *testing.T) {
	l := startWithFixedImage(t)
	l.startController(controllerOptions{})
	cluster := l.cluster()
	l.awaitReady(cluster)

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Image = fixedImage })

	l.awaitReady(cluster)
	l.Expect(l.rpcTimeouts(l)).To(gomega.HaveEach(gomega.BeZero()))
}
