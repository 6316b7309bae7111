//go:build integration

package natscluster

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// announced returns the addresses that the servers give to NATS and WebSocket clients.
func (l *lab) announced() (urls []string) {
	l.Helper()
	l.untilMeshed(trio...)

	for _, server := range trio {
		var varz struct {
			Client    []string `json:"connect_urls"`
			WebSocket []string `json:"ws_connect_urls"`
		}
		request, err := http.NewRequestWithContext(l.Context(), http.MethodGet,
			"http://"+l.kubelet.Addr(server+"-0")+":8222/varz", nil)
		l.Must(err)
		reply, err := http.DefaultClient.Do(request)
		l.Must(err)
		l.Must(json.NewDecoder(reply.Body).Decode(&varz))
		l.Must(reply.Body.Close())
		urls = append(append(urls, varz.Client...), varz.WebSocket...)
	}
	return urls
}

func TestOutsideClientsGetNoPodAddress(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.Expect(l.announced()).NotTo(gomega.BeEmpty())

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.Service = &v1beta1.ServiceTemplate{Type: corev1.ServiceTypeLoadBalancer}
		spec.ExposeWithoutLogins = new(true)
	})
	l.untilSteady("demo")
	l.Expect(l.announced()).To(gomega.BeEmpty())

	t.Log("Only WebSocket clients come from outside")
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.Service = nil
		spec.WebSocket = &v1beta1.AdvertisedListener{}
	})
	l.untilSteady("demo")
	l.Expect(l.announced()).To(gomega.BeEmpty())
}
