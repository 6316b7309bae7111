package status

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A poll expects the waits as "operation/gate", followed by "!" for those that need the user.
type poll struct {
	minute int
	report Report
	want   string
}

// expectWaits passes each status on to the next poll, and returns the last one.
func expectWaits(t *testing.T, polls ...poll) (last v1beta1.NatsClusterStatus) {
	t.Helper()
	last = Build(healthy(), now)
	for _, p := range polls {
		p.report.Cluster.Status = last
		last = Build(p.report, now.Add(time.Duration(p.minute)*time.Minute))
		var got []string
		for _, w := range last.Waits {
			got = append(got, w.Operation+"/"+w.Gate+map[bool]string{true: "!"}[w.NeedsUser])
		}

		stalled := meta.IsStatusConditionTrue(last.Conditions, v1beta1.ConditionStalled)
		if strings.Join(got, " ") != p.want || stalled != strings.Contains(p.want, "!") {
			t.Errorf("minute %d: got %v and Stalled %t, want %s", p.minute, got, stalled, p.want)
		}
	}
	return last
}

// restarting decides a rollout that has restarted demo-2 and has yet to restart demo-0.
func restarting(r *Report) {
	r.Rollout = new(rollout.Decide(rollout.Input{
		Target: "rev2", Planned: plannedNames(*r), Servers: r.Servers, Settled: r.Settled,
		Restarts: map[string]string{"demo-0": ""}, Journal: &v1beta1.RolloutStatus{Current: "demo-2"},
	}, metav1.NewTime(now)))
}

func silent(r *Report) {
	r.Settled.Settled = false
	r.Settled.Reason = v1beta1.ReasonServersSilent
	r.Settled.Silent = []string{"demo-2"}
	delete(r.Settled.Servers, "demo-2")
}

func lagging(r *Report) {
	r.Settled.Settled = false
	r.Settled.Reason = v1beta1.ReasonGroupsCatchingUp
	r.Settled.Groups = []settled.Unsettled{{Group: "stream A/S", Reason: r.Settled.Reason, Servers: []string{"demo-2"}}}
	running(&r.snapshot().Known()[2])
}

func copied(position uint64) func(*Report) {
	return func(r *Report) {
		r.Settled.Copies = settled.Copies{{Title: "stream A/S", Server: "demo-2", Position: position, Target: 9}}
	}
}

func TestSlowRestartIsNotStalled(t *testing.T) {
	stopping := with("demo-2", func(s *observe.Server) {
		running(s)
		s.Pod.DeletionTimestamp = new(metav1.NewTime(now.Add(time.Hour)))
	})
	expectWaits(t,
		poll{minute: 0, report: healthy(stopping, silent, restarting), want: "RollingRestart/LameDuckEnded"},
		poll{minute: 59, report: healthy(stopping, silent, restarting), want: "RollingRestart/LameDuckEnded"},
		poll{minute: 60, report: healthy(stopping, silent, restarting), want: "RollingRestart/Settled"},
		poll{minute: 65, report: healthy(lagging, copied(1), restarting), want: "RollingRestart/StreamsCopied"},
		poll{minute: 300, report: healthy(lagging, copied(2), restarting), want: "RollingRestart/StreamsCopied"},
		poll{minute: 310, report: healthy(lagging, copied(2), restarting), want: "RollingRestart/StreamsCopied!"},
		poll{minute: 311, report: healthy(lagging, copied(3), restarting), want: "RollingRestart/StreamsCopied"},
		poll{minute: 312, report: healthy(with("demo-2", running), restarting), want: "RollingRestart/Ready"},
		poll{minute: 313, report: healthy(), want: ""})
}

func TestCrashLoopKeepsOneClock(t *testing.T) {
	crashed := func(r *Report) { r.snapshot().Known()[2].Pod.Status.ContainerStatuses[0].RestartCount = 1 }
	failed := func(r *Report) {
		r.Rollout = nil
		r.Failure = apply.GateRequest.Closed("no")
	}

	expectWaits(t,
		poll{minute: 0, report: healthy(silent, restarting), want: "RollingRestart/Settled"},
		poll{minute: 3, report: healthy(with("demo-2", running), restarting), want: "RollingRestart/Ready"},
		poll{minute: 5, report: healthy(silent, failed), want: "Reconcile/RequestSucceeds RollingRestart/Ready"},
		poll{minute: 6, report: healthy(lagging, crashed, restarting), want: "RollingRestart/Settled"},
		poll{minute: 10, report: healthy(silent, restarting), want: "RollingRestart/Settled!"})
}

// A removal reports only its first closed gate. Under load, replicas differ for a moment now and then.
func TestBriefWaitOfARemovalDoesNotRestartTheClockOfAServerThatIsDown(t *testing.T) {
	removalAt := func(gate wait.Gate) Report {
		return healthy(silent, func(r *Report) { r.Removal = &removal.Plan{Server: "demo-0", Wait: gate.Closed("why")} })
	}

	for _, brief := range []wait.Gate{damage.GateCompared, observe.GateListed, observe.GateChecked} {
		t.Run(brief.Name, func(t *testing.T) {
			expectWaits(t,
				poll{minute: 0, report: removalAt(observe.GateSettled), want: "Replacement/Settled"},
				poll{minute: 6, report: removalAt(brief), want: "Replacement/" + brief.Name},
				poll{minute: 7, report: removalAt(observe.GateSettled), want: "Replacement/Settled"},
				poll{minute: 10, report: removalAt(observe.GateSettled), want: "Replacement/Settled!"})
		})
	}
}

func TestServerThatStaysDownNeedsTheUser(t *testing.T) {
	down := healthy(pulling("demo-2"), silent)
	got := expectWaits(
		t,
		poll{minute: 0, report: down, want: "Health/Settled"},
		poll{minute: 10, report: down, want: "Health/Settled!"},
	)

	if got.Waits[0].Cause != got.Servers[2].Message {
		t.Errorf("got.Waits[0].Cause = %q, want %q", got.Waits[0].Cause, got.Servers[2].Message)
	}
	if got.Servers[2].Unsettled == nil {
		t.Error("got.Servers[2].Unsettled = nil, want a value")
	}
	if got.Servers[2].Joining != nil {
		t.Errorf("got.Servers[2].Joining = %v, want nil", got.Servers[2].Joining)
	}
}

func TestTerminatingPVCComesToNeedTheUser(t *testing.T) {
	grown := healthy(func(r *Report) {
		pvc := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: new(metav1.NewTime(now))}}
		servers(append(r.snapshot().Known(), observe.Server{Name: "demo-3", Ordinal: 3, PVC: pvc})...)(r)
		r.Cluster.Spec.Replicas = 4
		for _, name := range plannedNames(*r) {
			r.Rendered.Servers = append(r.Rendered.Servers,
				render.Server{Name: name, StatefulSet: server(name, podReady).StatefulSet})
		}
		r.Workload = workload.Decide(workload.Input{Rendered: *r.Rendered, JetStream: true, Servers: r.Servers})
	})

	got := expectWaits(t, poll{
		minute: 0,
		report: grown,
		want:   "Creation/OldPVCDeleted",
	}, poll{
		minute: 72 * 60,
		report: grown,
		want:   "Creation/OldPVCDeleted!",
	})

	progress := got.Conditions[2]
	if progress.Reason != v1beta1.ReasonClaimTerminating {
		t.Errorf("progress.Reason = %q, want %q", progress.Reason, v1beta1.ReasonClaimTerminating)
	}
	if !strings.HasSuffix(progress.Message, "kubectl describe pvc data-demo-3-0 -n apps") {
		t.Errorf("progress.Message = %q, want it to end with %q",
			progress.Message, "kubectl describe pvc data-demo-3-0 -n apps")
	}
}

func TestReplacementResolvesRefusalsWithoutStalling(t *testing.T) {
	expectWaits(t, poll{
		minute: 0,
		report: healthy(func(r *Report) {
			r.Expansion = storage.Expansion{Refused: []string{"no resize"}, Outdated: []string{"demo-2"}}
			r.Removal = &removal.Plan{Server: "demo-2"}
			r.Rollout = new(closed(0, rollout.GateEvacuated.Closed("a")))
		}),
		want: "Replacement/NextStep RollingRestart/NoOtherOperation",
	})
}

func TestServerJoinsOnce(t *testing.T) {
	var last v1beta1.NatsClusterStatus
	for i, report := range []Report{healthy(silent), healthy(lagging), healthy(lagging), healthy(), healthy(lagging)} {
		report.Cluster.Status = last
		if last = Build(report, now); (last.Servers[2].Joining != nil) != (i < 3) {
			t.Errorf("poll %d: %+v", i, last.Servers[2])
		}
	}
}
