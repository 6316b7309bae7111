package removal

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func TestWhenARemovalExceedsItsConsent(t *testing.T) {
	const requested = v1beta1.RemovalRequested

	for name, tc := range map[string]struct {
		phase                    v1beta1.RemovalPhase
		scope                    string
		streams, withdrawn, meta []string
		want                     bool
	}{
		"nothing is lost":       {phase: requested, scope: ScopeAutomatic},
		"a stream is found":     {phase: requested, scope: ScopeAutomatic, streams: []string{"a/S"}, want: true},
		"found when evacuating": {phase: v1beta1.RemovalEvacuating, scope: "other", streams: []string{"a/S"}, want: true},
		"found when removed":    {phase: v1beta1.RemovalRemoved, scope: ScopeAutomatic, streams: []string{"a/S"}},
		"still a peer":          {phase: v1beta1.RemovalRemoved, scope: "other", meta: []string{"q-0"}, want: true},
		"withdrawn":             {phase: requested, scope: ScopeAutomatic, withdrawn: []string{"q-0"}, want: true},
		"the whole volume":      {phase: requested, streams: []string{"a/S"}, withdrawn: []string{"q-0"}},
	} {
		v := view{Input: Input{Cluster: &v1beta1.NatsCluster{}, Withdrawn: tc.withdrawn}}
		v.Placement.Meta.Servers = tc.meta
		v.Cluster.Status.Servers = []v1beta1.ServerStatus{
			{Name: "q-0", InventoryVolumeUID: "pvc", UnreplicatedStreams: tc.streams},
		}

		entry := v1beta1.RemovalStatus{Name: "q-0", Phase: tc.phase, Scope: tc.scope, VolumeUID: "pvc"}
		if got := v.exceedsScope(entry); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
