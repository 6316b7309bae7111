package status

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func TestGarageWithAnEmptyServiceIsNotHealthy(t *testing.T) {
	for want, w := range map[Health]common.Wait{
		Healthy:     {Gate: "Other"},
		Unavailable: {Gate: serving.GateEndpoint.Name},
		Changing:    {Gate: serving.GateGatewayEndpoint.Name},
		Degraded:    {Gate: serving.GateGatewayEndpoint.Name, NeedsUser: true},
	} {
		c := Cluster{Health: Healthy, Waits: common.Waits{w}}

		c.noteEmptyServices()

		if c.Health != want {
			t.Errorf("%+v: health = %s, want %s", w, c.Health, want)
		}
	}
}

func TestSettledNATSNeedsReadyPodsAndASpareVote(t *testing.T) {
	for want, tc := range map[Health]struct {
		ready string
		waits common.Waits
	}{
		Healthy:     {ready: v1beta1.ReasonAllServersReady},
		Degraded:    {ready: v1beta1.ReasonAllServersReady, waits: common.Waits{{Gate: observe.GateQuorum.Name}}},
		Unavailable: {ready: v1beta1.ReasonQuorumUnavailable},
	} {
		c := Cluster{Waits: tc.waits}

		c.setNATSHealth([]metav1.Condition{
			{Type: v1beta1.ConditionReady, Reason: tc.ready},
			{Type: v1beta1.ConditionSettled, Status: metav1.ConditionTrue},
		}, nil)

		if c.Health != want {
			t.Errorf("%+v: health = %s, want %s", tc, c.Health, want)
		}
	}
}
