package natsconvert_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natsconvert"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestScalerKeepsWorkingOrTheTakeoverSaysSo(t *testing.T) {
	const chartDefault = "cluster {" + routes + ", no_advertise: true}\n"
	for name, tc := range map[string]struct {
		settings    string
		serviceType corev1.ServiceType
		isAnnounced bool
	}{
		"clients inside Kubernetes": {serviceType: corev1.ServiceTypeClusterIP, isAnnounced: true},
		"a load balancer":           {serviceType: corev1.ServiceTypeLoadBalancer},
		"WebSocket clients":         {settings: "websocket {port: 8080, no_tls: true}"},
		"another address":           {settings: `client_advertise: "nats.example.com:4222"`},
	} {
		release := newRelease(t, chartDefault+tc.settings)
		release.Services[0].Spec.Type = tc.serviceType

		var plan takeover.Plan
		spec := natsconvert.Convert(release, &plan).Cluster.Spec

		if got := render.AnnouncesPodIPs(spec); got != tc.isAnnounced {
			t.Errorf("%s: announces Pod IPs = %t, want %t", name, got, tc.isAnnounced)
		}
		if warns := strings.Contains(fmt.Sprint(plan.Notes), render.ScalerNeedsPodIPs); warns == tc.isAnnounced {
			t.Errorf("%s: notes = %s, want a warning only without announcements", name, plan.Notes)
		}
	}
}
