package render

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func TestClusterFlushesOrStatesTheRisk(t *testing.T) {
	pvc := &v1beta1.VolumeClaimTemplate{}
	for _, c := range []struct {
		spec           v1beta1.JetStream
		interval, risk string
	}{
		{spec: v1beta1.JetStream{VolumeClaimTemplate: pvc}, interval: "always"},
		{spec: v1beta1.JetStream{VolumeClaimTemplate: pvc, SyncInterval: "always"}, interval: "always"},
		{spec: v1beta1.JetStream{VolumeClaimTemplate: pvc, SyncInterval: "10s"}, interval: "10s", risk: "the last 10s"},
		{spec: v1beta1.JetStream{Ephemeral: new(true)}, risk: "all messages"},
	} {
		risk := strings.Join(Risks(&v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{JetStream: &c.spec}}), "")
		got := syncInterval(&c.spec)
		if got != c.interval {
			t.Errorf("%+v: got %q, want %q", c, got, c.interval)
		}
		if (risk == "") != (c.risk == "") {
			t.Errorf("%+v: risk = %q, want it empty: %t", c, risk, c.risk == "")
		}
		if !strings.Contains(risk, c.risk) {
			t.Errorf("%+v: risk = %q, want it to contain %q", c, risk, c.risk)
		}
	}
}
