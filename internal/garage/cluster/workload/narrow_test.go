package workload

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestBlockedEditChangesSourceRangesOnlyToWithdrawOne(t *testing.T) {
	for name, c := range map[string]struct{ live, spec, want string }{
		"first range": {spec: "10.0.0.0/8", want: "10.0.0.0/8"},
		"removed":     {live: "10.0.0.0/8 fd00::/8", spec: "10.0.0.0/8", want: "10.0.0.0/8"},
		"smaller":     {live: "10.0.0.0/8", spec: "10.0.0.0/16", want: "10.0.0.0/16"},
		"added":       {live: "10.0.0.0/8", spec: "10.0.0.0/8 fd00::/8", want: "10.0.0.0/8"},
		"larger":      {live: "10.0.0.0/8", spec: "0.0.0.0/0", want: "10.0.0.0/8"},
		"no ranges":   {live: "10.0.0.0/8", want: "10.0.0.0/8"},
		"mistyped":    {live: "10.0.0.0/8 fd00::/8", spec: "10.0.0.0/88 fd00::/8", want: "fd00::/8"},
	} {
		t.Run(name, func(t *testing.T) {
			live := corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, LoadBalancerSourceRanges: strings.Fields(c.live)}
			service := &v1beta2.ServiceSpec{Type: "LoadBalancer", LoadBalancerSourceRanges: strings.Fields(c.spec)}

			narrowed := narrow(live, v1beta2.GarageClusterSpec{Network: &v1beta2.NetworkSpec{Service: service}})

			if got := strings.Join(narrowed.LoadBalancerSourceRanges, " "); got != c.want {
				t.Errorf("source ranges = %q, want %q", got, c.want)
			}
		})
	}
}
