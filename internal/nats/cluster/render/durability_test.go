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
		{v1beta1.JetStream{VolumeClaimTemplate: pvc}, "always", ""},
		{v1beta1.JetStream{VolumeClaimTemplate: pvc, SyncInterval: "always"}, "always", ""},
		{v1beta1.JetStream{VolumeClaimTemplate: pvc, SyncInterval: "10s"}, "10s", "the last 10s"},
		{v1beta1.JetStream{}, "", "all messages"},
	} {
		risk := strings.Join(Risks(&v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{JetStream: &c.spec}}), "")
		got := syncInterval(&c.spec)
		if got != c.interval || (risk == "") != (c.risk == "") || !strings.Contains(risk, c.risk) {
			t.Errorf("%+v: got %q and the risk %q", c, got, risk)
		}
	}
}
