package status

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

func TestEvacuationNamesTheRestartsThatItDefers(t *testing.T) {
	const deferred = ". Spec changes reach demo-0, demo-2 only with a restart, which waits for this removal"
	const unsafe = deferred + ". Forcing a restart now may interrupt streams or lose data."
	for name, test := range map[string]struct {
		change func(*Report)
		want   string
	}{
		"only the removal blocks": {
			change: func(*Report) {},
			want: deferred + ". If this removal needs those changes, " +
				"restart one server at a time: kubectl annotate natscluster demo -n apps --overwrite " +
				v1beta1.AnnotationForceStep + "=demo-2",
		},
		"another gate is closed": {change: func(r *Report) { r.Rollout.AwaitsRemoval = false }, want: unsafe},
		"needed for a quorum": {
			change: func(r *Report) { r.Removal.NeededForQuorum = []string{"demo-2"} },
			want:   unsafe,
		},
		"only the leaving server": {
			change: func(r *Report) { r.Restarts = map[string]string{"demo-3": "a reason"} },
			want:   "",
		},
		"no pending restart": {change: func(r *Report) { r.Restarts = nil }, want: ""},
		"another wait":       {change: func(r *Report) { r.Removal.Wait.Gate = removal.GateReadmitted }, want: ""},
	} {
		report := healthy(func(r *Report) {
			r.Removal = &removal.Plan{
				Server: "demo-3", Wait: removal.GatePlaced.Closed("moving"),
				Journal: []v1beta1.RemovalStatus{{Name: "demo-3", Phase: v1beta1.RemovalEvacuating}},
			}
			r.Rollout = &rollout.Plan{Next: &rollout.Step{Kind: rollout.Restart, Server: "demo-2"}, AwaitsRemoval: true}
			r.Restarts = map[string]string{"demo-2": "a reason", "demo-0": "a reason"}
		}, test.change)

		report.Cluster.Status = Build(report, now.Add(-time.Hour))
		got := meta.FindStatusCondition(Build(report, now).Conditions, v1beta1.ConditionProgressing).Message
		if want := "removing demo-3 (Evacuating): moving" + test.want; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestChangesDoNotAskForARepairWhileOneIsRequested(t *testing.T) {
	damaged := damage.GateRepaired.Closed("corrupt").With(wait.Do("Repair it"))
	for name, change := range map[string]func(*Report){
		"removal": func(r *Report) { r.Removal = &removal.Plan{Server: "demo-2", Wait: damaged} },
		"rollout": func(r *Report) {
			r.Rollout = &rollout.Plan{Journal: &v1beta1.RolloutStatus{}, Gates: []wait.Wait{damaged}}
		},
	} {
		for want, repair := range map[string]*v1beta1.RepairStatus{
			"ReplicasRepaired": nil,
			"NoOtherOperation": {Server: "demo-1"},
		} {
			next := Build(healthy(), now)
			next.Repair = repair
			if got := serverChanges(healthy(change), next, now); len(got) != 1 || got[0].Gate.Name != want {
				t.Errorf("%s: got %+v, want only the gate %s", name, got, want)
			}
		}
	}
}
