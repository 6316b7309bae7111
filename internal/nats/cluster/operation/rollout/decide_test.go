package rollout

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

const (
	revisionOld = "aaaaaaaaaa"
	revisionNew = "bbbbbbbbbb"
)

var (
	earlier = metav1.NewTime(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))
	now     = metav1.NewTime(time.Date(2026, 1, 2, 3, 9, 5, 0, time.UTC))
)

// server returns a ready, up-to-date server at revision.
func server(ordinal int, revision string, changes ...func(*observe.Server)) observe.Server {
	name := "demo-" + string(rune('0'+ordinal))
	s := observe.Server{
		Name: name, Ordinal: ordinal, ConfigMap: &corev1.ConfigMap{},
		StatefulSet: &appsv1.StatefulSet{Status: appsv1.StatefulSetStatus{UpdateRevision: "hash"}},
		Pod: &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Name: name + "-0", Labels: map[string]string{appsv1.ControllerRevisionHashLabelKey: "hash"},
				OwnerReferences: []metav1.OwnerReference{{Kind: "StatefulSet", Name: name, Controller: new(true)}},
			},
			Status: corev1.PodStatus{
				ContainerStatuses: []corev1.ContainerStatus{
					{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
				},
				Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			},
		},
	}

	s.StatefulSet.Spec.Template.Annotations = map[string]string{v1beta1.AnnotationConfigRevision: revision}
	for _, change := range changes {
		change(&s)
	}
	return s
}

func down(s *observe.Server) { s.Pod.Status.Conditions = nil }

// sidecarDown makes the Pod unready while the nats container stays ready.
func sidecarDown(s *observe.Server) {
	s.Pod.Status.Conditions = nil
	s.Pod.Status.ContainerStatuses[0].Ready = true
}

func orphaned(s *observe.Server) { s.StatefulSet = nil }

func gone(s *observe.Server) {
	s.StatefulSet = nil
	s.Pod = nil
}

// stopped puts the nats container into the waiting state with the given reason.
func stopped(reason string) func(*observe.Server) {
	return func(s *observe.Server) {
		s.Pod.Status = corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Name: observe.Container, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}},
		}}
	}
}

var (
	// A crashing server cannot recover without a change. An evicted one is about to start.
	crashes = stopped("CrashLoopBackOff")
	evicted = stopped("ContainerCreating")
)

// neverStarted marks a server that has never run.
func neverStarted(s *observe.Server) {
	stopped("ImagePullBackOff")(s)
	s.Pod.Annotations = map[string]string{neverUp: "true"}
}

const neverUp = "never up"

// newInput returns three healthy servers that need revisionNew. demo-1 is the meta leader.
func newInput(changes ...func(*Input)) Input {
	in := Input{
		Target: revisionNew, Planned: []string{"demo-0", "demo-1", "demo-2"},
		Servers: fact.Known(observe.Servers{server(0, revisionOld), server(1, revisionOld), server(2, revisionOld)}),
		Settled: settled.Verdict{Known: true, Settled: true, MetaLeader: "demo-1", Servers: map[string]settled.ServerFacts{
			"demo-0": {ConfigRevision: revisionOld, Remotes: 2}, "demo-1": {ConfigRevision: revisionOld, Remotes: 2},
			"demo-2": {ConfigRevision: revisionOld, Remotes: 2},
		}},
	}

	for _, change := range changes {
		change(&in)
	}
	if in.Restarts == nil {
		in.Restarts = map[string]string{}
	}
	servers, _ := in.Servers.Get()
	in.EverUp = map[string]bool{}

	for _, s := range servers.Existing() {
		in.EverUp[s.Name] = s.Pod == nil || s.Pod.Annotations[neverUp] == ""
		if s.TemplateRevision() != in.Target && slices.Contains(in.Planned, s.Name) {
			in.Restarts[s.Name] = "a reason"
		}
	}
	return in
}

func with(servers ...observe.Server) func(*Input) {
	return func(in *Input) {
		in.Servers = fact.Known(observe.Servers(servers))
		in.Settled.Servers = map[string]settled.ServerFacts{}
		for _, s := range servers {
			if !s.Stopped() {
				in.Settled.Servers[s.Name] = settled.ServerFacts{ConfigRevision: s.TemplateRevision()}
			}
		}
		for name, facts := range in.Settled.Servers {
			facts.Remotes = len(in.Settled.Servers) - 1
			in.Settled.Servers[name] = facts
		}
	}
}

func journalled(j v1beta1.RolloutStatus) func(*Input) { return func(in *Input) { in.Journal = &j } }

func unsettled(message string, silent []string, groups ...settled.Unsettled) func(*Input) {
	return func(in *Input) {
		in.Settled.Settled = false
		in.Settled.Message = message
		in.Settled.Silent = silent
		in.Settled.Groups = groups
	}
}

type gate struct{ Name, Why string }

// closed returns the plan's gates under their names in the journal.
func closed(plan Plan) (gates []gate) {
	for _, w := range plan.Gates {
		gates = append(gates, gate{string(journalName(w.Gate)), w.Cause})
	}
	return gates
}

func TestDecide(t *testing.T) {
	type want struct {
		step, next     *Step
		gates          []gate
		journal        *v1beta1.RolloutStatus
		paused, forced bool
		fence          string
	}

	paused := func(in *Input) { in.Paused = true }
	force := func(name string) func(*Input) { return func(in *Input) { in.Force = name } }
	restart := func(name string) *Step { return &Step{Restart, name} }
	cases := map[string]struct {
		world Input
		want  want
	}{
		"nothing to do": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew))),
		},
		"nothing to do, and unsettled: no rollout begins": {
			world: newInput(with(server(0, revisionNew, down), server(1, revisionNew), server(2, revisionNew)),
				unsettled("m", []string{"demo-0"})),
		},
		"the highest ordinal first, the meta leader last": {
			world: newInput(),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"only the meta leader remains": {
			world: newInput(with(server(0, revisionNew), server(1, revisionOld), server(2, revisionNew)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-0"})),
			want: want{step: restart("demo-1"), next: restart("demo-1"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-1", Updated: []string{"demo-0", "demo-2"},
			}},
		},
		"the current server is down": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionNew, down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"}),
				unsettled("demo-2 does not answer", []string{"demo-2"})),
			want: want{next: restart("demo-0"),
				gates: []gate{
					{Name: "Settled", Why: "demo-2 does not answer"}, {Name: "Ready", Why: "Pod demo-2-0 is not Ready"},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				}},
		},
		"gate age survives a change of reason": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionNew, down)),
				journalled(v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2",
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: earlier},
				})),
			want: want{next: restart("demo-0"),
				gates: []gate{{Name: "Ready", Why: "Pod demo-2-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: earlier},
				}},
		},
		"a new target drops the age of a gate": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld, down), server(2, revisionOld)),
				journalled(v1beta1.RolloutStatus{
					TargetRevision: "cccccccccc", Current: "demo-2",
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: earlier},
				})),
			want: want{next: restart("demo-2"), fence: "demo-2", // a write for the old target may be in flight
				gates: []gate{{Name: "Ready", Why: "Pod demo-1-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				}},
		},
		"another step drops the age of a gate": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionNew, down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2", Gate: nil})),
			want: want{next: restart("demo-0"),
				gates: []gate{{Name: "Ready", Why: "Pod demo-2-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				}},
		},
		"Ready and settled, and it reports the old revision": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionNew)), func(in *Input) {
				in.Settled.Servers["demo-2"] = settled.ServerFacts{ConfigRevision: revisionOld, Remotes: 2}
			}, journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"})),
			want: want{next: restart("demo-0"),
				gates: []gate{{Name: "TargetRevision", Why: "demo-2 does not report revision " + revisionNew}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateTargetRevision, Since: now},
				}},
		},
		"health unknown": {
			world: newInput(func(in *Input) { in.Settled = settled.Verdict{Message: "no server answers"} }),
			want: want{
				next: restart("demo-2"), gates: []gate{{Name: "Settled", Why: "no server answers"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-1", "demo-0"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"objects unknown": {
			world: newInput(func(in *Input) { in.Servers = fact.Unknown[observe.Servers]("no list") },
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionOld, Current: "demo-1"})),
			want: want{
				gates:   []gate{{Name: "Ready", Why: "no list"}},
				journal: &v1beta1.RolloutStatus{TargetRevision: revisionOld, Current: "demo-1"},
			},
		},
		"change reverted before the first step": {
			world: newInput(with(server(0, revisionNew, down), server(1, revisionNew), server(2, revisionNew)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionOld, Pending: []string{"demo-2"}})),
		},
		"last server not yet confirmed": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew)),
				unsettled("behind", nil, lagging("demo-1")),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-1"})),
			want: want{gates: []gate{{Name: "Settled", Why: "1 Raft group has a member on demo-1 that is not current"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-1", Updated: []string{"demo-0", "demo-2"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				}},
		},
		"last server confirmed": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-1"})),
		},
		"the journalled server restarts first": {
			world: newInput(journalled(v1beta1.RolloutStatus{TargetRevision: revisionOld, Current: "demo-0"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Pending: []string{"demo-2", "demo-1"},
			}},
		},
		"a journalled server that is down gets a newer target while the others are healthy": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, "cccccccccc", down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: "cccccccccc", Current: "demo-2"}),
				unsettled("m", []string{"demo-2"}, lagging("demo-2"))),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"a journalled server that is down waits while another is behind": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, "cccccccccc", down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: "cccccccccc", Current: "demo-2"}),
				unsettled("m", []string{"demo-2"}, lagging("demo-2", "demo-0"))),
			want: want{
				next:  restart("demo-2"),
				gates: []gate{{Name: "Settled", Why: "1 Raft group has a member on demo-0 that is not current"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a journalled server that is down waits while a group has no leader": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, "cccccccccc", down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: "cccccccccc", Current: "demo-2"}),
				unsettled("m", nil, settled.Unsettled{Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"demo-2"}})),
			want: want{
				next:  restart("demo-2"),
				gates: []gate{{Name: "Settled", Why: "1 Raft group has no leader"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a journalled server that is down waits while another is silent": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, "cccccccccc", down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: "cccccccccc", Current: "demo-2"}),
				unsettled("m", []string{"demo-0", "demo-2"})),
			want: want{
				next:  restart("demo-2"),
				gates: []gate{{Name: "Settled", Why: "demo-0 does not answer"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"an unexpectedly down server blocks": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld, down)),
				unsettled("m", []string{"demo-2"})),
			want: want{next: restart("demo-2"),
				gates: []gate{
					{Name: "Settled", Why: "demo-2 does not answer"},
					{Name: "Ready", Why: "Pod demo-2-0 is not Ready"},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				}},
		},
		"failing sidecars do not block their own fix": {
			world: newInput(with(server(0, revisionOld, sidecarDown), server(1, revisionOld, sidecarDown),
				server(2, revisionOld, sidecarDown))),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"a failing sidecar on the new template blocks": {
			world: newInput(with(server(0, revisionOld, sidecarDown), server(1, revisionOld, sidecarDown),
				server(2, revisionNew, sidecarDown)),
				journalled(v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
				})),
			want: want{
				next: restart("demo-0"), gates: []gate{{Name: "Ready", Why: "Pod demo-2-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"container status of an unresponsive server is not trusted": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld, sidecarDown), server(2, revisionOld)),
				func(in *Input) { delete(in.Settled.Servers, "demo-1") }),
			want: want{
				next: restart("demo-2"), gates: []gate{{Name: "Ready", Why: "Pod demo-1-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"a restarting server blocks": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld, evicted)),
				unsettled("m", []string{"demo-2"})),
			want: want{next: restart("demo-2"),
				gates: []gate{
					{Name: "Settled", Why: "demo-2 does not answer"},
					{Name: "Ready", Why: "Pod demo-2-0 is not Ready"},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				}},
		},
		"a stuck server restarts first if no step is in progress": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld), server(2, revisionOld)),
				unsettled("m", []string{"demo-0"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Pending: []string{"demo-2", "demo-1"},
			}},
		},
		"a stuck, journalled server proceeds regardless of the others": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld), server(2, revisionOld)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-0"}),
				unsettled("m", nil, settled.Unsettled{
					Group: "stream A/S", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"demo-0", "demo-1"},
				})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Pending: []string{"demo-2", "demo-1"},
			}},
		},
		"a step in progress waits only for other servers": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, "bad", down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: "bad", Current: "demo-2"}),
				unsettled("m", nil, settled.Unsettled{
					Group: "stream A/S", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"demo-2", "demo-1"},
				})),
			want: want{
				next:  restart("demo-2"),
				gates: []gate{{Name: "Settled", Why: "1 Raft group has a member on demo-1 that is not current"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a restarting server keeps its template while another step is in progress": {
			world: newInput(with(server(0, revisionOld, evicted), server(1, revisionOld), server(2, revisionNew, crashes)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"}),
				unsettled("m", []string{"demo-0", "demo-2"})),
			want: want{
				next: restart("demo-0"), gates: []gate{
					{
						Name: "Settled", Why: "demo-0, demo-2 do not answer",
					}, {Name: "Ready", Why: "Pod demo-0-0 is not Ready; Pod demo-2-0 is not Ready: container nats, CrashLoopBackOff"},
					{Name: "TargetRevision", Why: "demo-2 does not report revision " + revisionNew},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a crashing server keeps its template while the current server crashes": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld), server(2, revisionNew, crashes)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"}),
				unsettled("m", []string{"demo-0", "demo-2"})),
			want: want{
				next: restart("demo-0"), gates: []gate{
					{
						Name: "Settled", Why: "demo-0, demo-2 do not answer",
					}, {
						Name: "Ready", Why: "Pod demo-0-0 is not Ready: container nats, CrashLoopBackOff; " +
							"Pod demo-2-0 is not Ready: container nats, CrashLoopBackOff",
					},
					{Name: "TargetRevision", Why: "demo-2 does not report revision " + revisionNew},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a crashing server keeps its template while the current server runs briefly": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld), server(2, revisionNew, down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"}),
				unsettled("m", []string{"demo-0", "demo-2"}),
				func(in *Input) { delete(in.Settled.Servers, "demo-2") }),
			want: want{
				next: restart("demo-0"), gates: []gate{
					{
						Name: "Settled", Why: "demo-0, demo-2 do not answer",
					}, {Name: "Ready", Why: "Pod demo-0-0 is not Ready: container nats, CrashLoopBackOff; Pod demo-2-0 is not Ready"},
					{Name: "TargetRevision", Why: "demo-2 does not report revision " + revisionNew},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a crashing server keeps its template even if journalled on stale data": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld), server(2, revisionNew, crashes)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-0"}),
				unsettled("m", []string{"demo-0", "demo-2"})),
			want: want{
				next: restart("demo-0"), gates: []gate{
					{Name: "Settled", Why: "demo-2 does not answer"},
					{Name: "Ready", Why: "Pod demo-2-0 is not Ready: container nats, CrashLoopBackOff"},
					{Name: "TargetRevision", Why: "demo-2 does not report revision " + revisionNew},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-0", Updated: []string{"demo-2"}, Pending: []string{"demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a crashing server restarts before the journalled one": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld, crashes)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-0"}),
				unsettled("m", []string{"demo-2"})),
			want: want{step: restart("demo-2"), next: restart("demo-2"), fence: "demo-0", journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"one server crashes while another does not exist yet": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-1"}),
				unsettled("m", []string{"demo-0"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), fence: "demo-1", journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Pending: []string{"demo-1"},
			}},
		},
		"a removed server's PVC does not block": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld),
				observe.Server{Name: "demo-3", PVC: &corev1.PersistentVolumeClaim{}})),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"all servers crash and the first gets the new template": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld, crashes), server(2, revisionNew, down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"}),
				unsettled("m", []string{"demo-0", "demo-1"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Updated: []string{"demo-2"}, Pending: []string{"demo-1"},
			}},
		},
		"the crashing current server is corrected regardless of the others": {
			world: newInput(with(server(0, revisionOld, evicted), server(1, revisionOld), server(2, "bad", crashes)),
				journalled(v1beta1.RolloutStatus{TargetRevision: "bad", Current: "demo-2"}),
				unsettled("m", []string{"demo-0", "demo-2"})),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"a responding process overrides a crashed container status": {
			world: newInput(with(server(0, revisionOld, crashes), server(1, revisionOld), server(2, revisionOld)),
				func(in *Input) {
					in.Settled.Servers["demo-0"] = settled.ServerFacts{ConfigRevision: revisionOld, Remotes: 2}
				}, unsettled("m", nil, settled.Unsettled{Group: "meta", Reason: v1beta1.ReasonGroupsLeaderless})),
			want: want{
				next: restart("demo-2"), gates: []gate{
					{Name: "Settled", Why: "1 Raft group has no leader"},
					{Name: "Ready", Why: "Pod demo-0-0 is not Ready: container nats, CrashLoopBackOff"},
				}, journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a single server that crashes": {
			world: newInput(with(server(0, "bad", crashes)), func(in *Input) {
				in.Planned = []string{"demo-0"}
				in.Settled = settled.Verdict{Message: "no server answers"}
			}, journalled(v1beta1.RolloutStatus{TargetRevision: "bad", Current: "demo-0"})),
			want: want{
				step: restart("demo-0"), next: restart("demo-0"),
				journal: &v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-0"},
			},
		},
		"StatefulSet scaled to zero": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew, func(s *observe.Server) {
				s.Pod = nil
				s.StatefulSet.Spec.Replicas = new(int32(0))
			})), unsettled("m", []string{"demo-2"}), func(in *Input) { in.Restarts = map[string]string{"demo-2": "edited"} }),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Updated: []string{"demo-0", "demo-1"},
			}},
		},
		"the next server's outdated Pod does not block it": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew),
				server(2, revisionNew, func(s *observe.Server) { s.Pod.Labels = nil })),
				func(in *Input) { in.Restarts = map[string]string{"demo-2": "edited"} }),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Updated: []string{"demo-0", "demo-1"},
			}},
		},
		"a drifted server is restarted": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew)), func(in *Input) {
				in.Settled.Servers["demo-2"] = settled.ServerFacts{ConfigRevision: revisionOld, Remotes: 2}
				in.Restarts = map[string]string{"demo-2": "edited"}
			}, journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"})),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Updated: []string{"demo-0", "demo-1"},
			}},
		},
		"a missing StatefulSet is recreated in a normal step": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew, orphaned))),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Updated: []string{"demo-0", "demo-1"},
			}},
		},
		"all have lost their StatefulSets": {
			world: newInput(with(server(0, revisionNew, orphaned), server(1, revisionNew, orphaned),
				server(2, revisionNew, orphaned))),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"missing routes block": {
			world: newInput(func(in *Input) {
				in.Settled.Servers["demo-0"] = settled.ServerFacts{ConfigRevision: revisionOld}
			}),
			want: want{
				next: restart("demo-2"), gates: []gate{{Name: "Ready", Why: "demo-0 has routes to 0 of 1 other servers"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"account sync blocks": {
			world: newInput(func(in *Input) {
				in.AccountSyncTime = time.Minute
				for name, up := range map[string]time.Duration{"demo-0": time.Minute, "demo-1": time.Minute - 1, "demo-2": 0} {
					in.Settled.Servers[name] = settled.ServerFacts{ConfigRevision: revisionOld, Remotes: 2, Uptime: up}
				}
				in.Planned = append(in.Planned, "demo-3") // another gate reports this unresponsive server
				in.Servers = fact.Known(observe.Servers{
					server(0, revisionOld), server(1, revisionOld), server(2, revisionOld), server(3, revisionNew),
				})
			}),
			want: want{
				next: restart("demo-2"), gates: []gate{
					{Name: "Ready", Why: "demo-1 has run for less than 1m0s and may still be syncing accounts from its peers"},
					{Name: "TargetRevision", Why: "demo-3 does not report revision " + revisionNew},
				}, journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Updated: []string{"demo-3"}, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"a change that isolated the current server is reverted": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, "bad")), func(in *Input) {
				in.Settled.Servers["demo-0"] = settled.ServerFacts{ConfigRevision: revisionNew, Remotes: 1}
				in.Settled.Servers["demo-1"] = settled.ServerFacts{ConfigRevision: revisionNew, Remotes: 1}
				in.Settled.Servers["demo-2"] = settled.ServerFacts{ConfigRevision: "bad"}
			}, journalled(v1beta1.RolloutStatus{TargetRevision: "bad", Current: "demo-2"}),
				unsettled("m", nil, settled.Unsettled{
					Group: "meta", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"demo-2"},
				})),
			want: want{step: restart("demo-2"), next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-2", Updated: []string{"demo-0", "demo-1"},
			}},
		},
		"a removed server's Pod blocks": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld), server(3, revisionOld),
				server(4, revisionOld, func(s *observe.Server) {
					s.StatefulSet = nil
					s.ConfigMap = nil
					s.Pod.DeletionTimestamp = &metav1.Time{}
				})),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-4"})),
			want: want{
				next: &Step{Remove, "demo-3"}, gates: []gate{{Name: "Ready", Why: "Pod demo-4-0 still exists"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-4", Pending: []string{"demo-3", "demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"a reverted step is fenced": {
			world: newInput(journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-0"}),
				func(in *Input) { in.Target = revisionOld }),
			want: want{fence: "demo-0"},
		},
		"a reverted removal is fenced": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionNew)),
				journalled(v1beta1.RolloutStatus{TargetRevision: "third", Current: "demo-2"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), fence: "demo-2", journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Updated: []string{"demo-2"}, Pending: []string{"demo-1"},
			}},
		},
		"a server that never started is updated regardless of the others": {
			world: newInput(with(server(0, revisionOld, neverStarted), server(1, revisionOld, neverStarted),
				server(2, revisionNew, neverStarted)),
				unsettled("m", []string{"demo-0", "demo-1", "demo-2"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Updated: []string{"demo-2"}, Pending: []string{"demo-1"},
			}},
		},
		"a server that never started is updated first": {
			world: newInput(with(server(0, revisionOld, neverStarted), server(1, revisionOld), server(2, revisionOld)),
				unsettled("m", []string{"demo-0"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Pending: []string{"demo-2", "demo-1"},
			}},
		},
		"a server that never started preempts and fences the journalled one": {
			world: newInput(with(server(0, revisionOld, neverStarted), server(1, revisionOld), server(2, revisionOld)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"}),
				unsettled("m", []string{"demo-0"})),
			want: want{step: restart("demo-0"), next: restart("demo-0"), fence: "demo-2", journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Pending: []string{"demo-2", "demo-1"},
			}},
		},
		"a server outside the meta group": {
			world: newInput(func(in *Input) { in.Settled.OutsideMeta = []string{"demo-0"} }),
			want: want{
				next: restart("demo-2"), gates: []gate{
					{Name: "Settled", Why: "demo-0: not in the meta leader's list of members"},
				},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"an edited template is restored": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew)),
				func(in *Input) { in.Restarts = map[string]string{"demo-0": "edited"} }),
			want: want{step: restart("demo-0"), next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-0", Updated: []string{"demo-1", "demo-2"},
			}},
		},
		"a new server must become ready first": {
			world: newInput(with(server(0, revisionOld), server(1, revisionNew, down), server(2, revisionNew)),
				func(in *Input) { in.Settled.MetaLeader = "demo-2" }),
			want: want{
				next: restart("demo-0"), gates: []gate{{Name: "Ready", Why: "Pod demo-1-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Updated: []string{"demo-1", "demo-2"}, Pending: []string{"demo-0"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"a server that does not exist yet is not restarted, and blocks": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld))),
			want: want{
				next: restart("demo-0"), gates: []gate{{Name: "Ready", Why: "demo-2 does not exist yet"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"surplus servers are removed first regardless of their health": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld),
				server(3, revisionOld, down)), unsettled("m", []string{"demo-3"})),
			want: want{step: &Step{Remove, "demo-3"}, next: &Step{Remove, "demo-3"}, journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-3", Pending: []string{"demo-2", "demo-0", "demo-1"},
			}},
		},
		"failed surplus servers do not block each other": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew),
				server(3, revisionOld, down), server(4, revisionOld, down)),
				unsettled("m", []string{"demo-3", "demo-4"})),
			want: want{step: &Step{Remove, "demo-4"}, next: &Step{Remove, "demo-4"}, journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-4", Updated: []string{"demo-0", "demo-1", "demo-2"},
				Pending: []string{"demo-3"},
			}},
		},
		"a removal waits for the others": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew, down), server(2, revisionNew),
				server(3, revisionOld))),
			want: want{
				next: &Step{Remove, "demo-3"}, gates: []gate{{Name: "Ready", Why: "Pod demo-1-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Updated: []string{"demo-0", "demo-1", "demo-2"}, Pending: []string{"demo-3"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"a removed server's ConfigMap is deleted": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew),
				server(3, revisionOld, gone))),
			want: want{step: &Step{Remove, "demo-3"}, next: &Step{Remove, "demo-3"}, journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-3", Updated: []string{"demo-0", "demo-1", "demo-2"},
			}},
		},
		"paused before the first step": {
			world: newInput(paused),
			want: want{paused: true, next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
			}},
		},
		"paused, and the gate is closed too": {
			world: newInput(paused, with(server(0, revisionOld), server(1, revisionOld), server(2, revisionNew, down)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"})),
			want: want{
				paused: true, next: restart("demo-0"), gates: []gate{{Name: "Ready", Why: "Pod demo-2-0 is not Ready"}},
				journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateReady, Since: now},
				},
			},
		},
		"pause does not block completion": {
			world: newInput(paused, with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew)),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-1"})),
		},
		"paused with nothing to do": {
			world: newInput(paused, with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew))),
		},
		"pause does not interrupt a removal": {
			world: newInput(paused, with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew),
				server(3, revisionOld, gone))),
			want: want{step: &Step{Remove, "demo-3"}, next: &Step{Remove, "demo-3"}, journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Current: "demo-3", Updated: []string{"demo-0", "demo-1", "demo-2"},
			}},
		},
		"paused, and a server never started": {
			world: newInput(paused, with(server(0, revisionOld, neverStarted), server(1, revisionOld), server(2, revisionOld))),
			want: want{paused: true, next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
			}},
		},
		"history is not trusted while a ready server is unreachable": {
			world: newInput(with(server(0, revisionOld, neverStarted, evicted), server(1, revisionOld),
				server(2, revisionOld)), unsettled("m", []string{"demo-1"}),
				func(in *Input) { delete(in.Settled.Servers, "demo-1") }),
			want: want{
				next: restart("demo-2"), gates: []gate{
					{Name: "Settled", Why: "demo-1 does not answer"}, {Name: "Ready", Why: "Pod demo-0-0 is not Ready"},
				}, journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a forced step bypasses a closed gate": {
			world: newInput(force("demo-0"), unsettled("m", []string{"demo-1"})),
			want: want{
				forced: true, step: restart("demo-0"), next: restart("demo-0"),
				gates: []gate{{Name: "Settled", Why: "demo-1 does not answer"}}, journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-0", Pending: []string{"demo-2", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"force-step for the next server": {
			world: newInput(force("demo-2"), unsettled("m", []string{"demo-1"})),
			want: want{
				forced: true, step: restart("demo-2"), next: restart("demo-2"),
				gates: []gate{{Name: "Settled", Why: "demo-1 does not answer"}}, journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-2", Pending: []string{"demo-0", "demo-1"},
					Gate: &v1beta1.GateStatus{WaitingFor: v1beta1.GateSettled, Since: now},
				},
			},
		},
		"a forced step overrides the pause, the order and the journal": {
			world: newInput(paused, force("demo-1"),
				journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"})),
			want: want{
				forced: true, fence: "demo-2", step: restart("demo-1"), next: restart("demo-1"), journal: &v1beta1.RolloutStatus{
					TargetRevision: revisionNew, Current: "demo-1", Pending: []string{"demo-2", "demo-0"},
				},
			},
		},
		"force-step for an up-to-date server is ignored": {
			world: newInput(paused, force("demo-2"),
				with(server(0, revisionOld), server(1, revisionOld), server(2, revisionNew))),
			want: want{paused: true, next: restart("demo-0"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Updated: []string{"demo-2"}, Pending: []string{"demo-0", "demo-1"},
			}},
		},
		"force-step for an unknown server is ignored": {
			world: newInput(paused, force("demo")),
			want: want{paused: true, next: restart("demo-2"), journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Pending: []string{"demo-2", "demo-0", "demo-1"},
			}},
		},
		"force-step never removes a server": {
			world: newInput(paused, force("demo-3"),
				with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld), server(3, revisionOld))),
			want: want{paused: true, next: &Step{Remove, "demo-3"}, journal: &v1beta1.RolloutStatus{
				TargetRevision: revisionNew, Pending: []string{"demo-3", "demo-2", "demo-0", "demo-1"},
			}},
		},
		"force-step is ignored while the objects are unknown": {
			world: newInput(force("demo-0"), func(in *Input) { in.Servers = fact.Unknown[observe.Servers]("no list") }),
			want:  want{gates: []gate{{Name: "Ready", Why: "no list"}}},
		},
		"a PVC alone is not a server": {
			world: newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew),
				observe.Server{Name: "demo-3", PVC: &corev1.PersistentVolumeClaim{}})),
		},
	}

	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			plan := Decide(tc.world, now)
			got := want{
				step:    plan.Step,
				next:    plan.Next,
				gates:   closed(plan),
				journal: plan.Journal,
				paused:  plan.Paused,
				forced:  plan.Forced,
				fence:   plan.Fence,
			}

			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(want{})); diff != "" {
				t.Errorf("plan (-want +got):\n%s", diff)
			}
		})
	}
}

func TestLongReasonListIsTruncated(t *testing.T) {
	for planned, want := range map[string]string{
		"abc":   "a does not exist yet; b does not exist yet; c does not exist yet",
		"abcde": "a does not exist yet; b does not exist yet; c does not exist yet; and 2 more",
	} {
		in := newInput()
		in.Planned = strings.Split(planned, "")
		plan := Decide(in, now)
		if len(plan.Gates) != 1 || plan.Gates[0].Cause != want {
			t.Errorf("gates %v, want one with message %q", plan.Gates, want)
		}
	}
}

// The journal keeps the old and new minor version of every restarted server until the rollout ends.
func TestMinors(t *testing.T) {
	runs := func(version string) func(*observe.Server) {
		return func(s *observe.Server) {
			s.StatefulSet.Spec.Template.Spec.Containers = []corev1.Container{{Name: observe.Container, Image: "nats:" + version}}
		}
	}

	to := func(version string, journalled ...string) func(*Input) {
		return func(in *Input) {
			in.Version = version
			if len(journalled) > 0 {
				in.Journal = &v1beta1.RolloutStatus{TargetRevision: revisionOld, Current: "demo-2", Minors: journalled}
			}
		}
	}

	old := with(server(0, revisionOld, runs("2.16.0")), server(1, revisionOld, runs("2.16.0")),
		server(2, revisionOld, runs("2.16.0")))
	for name, tc := range map[string]struct {
		world Input
		want  []string
	}{
		"minor upgrade": {world: newInput(old, to("2.17.1")), want: []string{"2.16", "2.17"}},
		"patch upgrade": {world: newInput(old, to("2.16.1")), want: []string{"2.16"}},
		"rollback":      {world: newInput(old, to("2.16.1", "2.16", "2.17")), want: []string{"2.16", "2.17"}},
		"a removal": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld),
				server(3, revisionOld, runs("2.16.0"))), to("2.17.1")),
			want: nil,
		},
		"a step that has to wait": {world: newInput(old, to("2.17.1"), func(in *Input) { in.Paused = true }), want: nil},
		"waiting for the last one": {
			world: newInput(old, to("2.17.1", "2.16"), func(in *Input) { in.Paused = true }),
			want:  []string{"2.16"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, Decide(tc.world, now).Journal.Minors); diff != "" {
				t.Error(diff)
			}
		})
	}

	if over := Decide(newInput(with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew)),
		to("2.16.1", "2.16", "2.17")), now); over.Journal != nil {
		t.Errorf("journal after completion: %+v", over.Journal)
	}
}

// A server stuck on a missing Secret gets a new template, unless that would lose ephemeral data.
func TestMissingSecretKeepsEphemeralData(t *testing.T) {
	lacking := func(s *observe.Server) {
		evicted(s)
		s.MissingSecret = "certificate"
		s.Pod.Status.ContainerStatuses[0].RestartCount = 1
	}
	lost := []func(*Input){
		with(server(0, revisionOld), server(1, revisionOld, lacking), server(2, revisionNew)),
		unsettled("m", []string{"demo-1"}),
	}

	if plan := Decide(newInput(lost...), now); plan.Step == nil || *plan.Step != (Step{Restart, "demo-1"}) {
		t.Errorf("on a PVC: step %v, gates %v", plan.Step, plan.Gates)
	}

	plan := Decide(newInput(append(lost, func(in *Input) {
		in.Ephemeral = true
		in.Served = map[string]bool{"demo-1": true}
	})...), now)
	if plan.Step != nil || !slices.ContainsFunc(plan.Gates, func(w wait.Wait) bool {
		return strings.Contains(w.Cause, "Pod demo-1-0 is not Ready: Secret certificate does not exist")
	}) {
		t.Errorf("on ephemeral storage: step %v, gates %v", plan.Step, plan.Gates)
	}
}

// The Evacuated gate protects unreplicated streams on ephemeral storage.
func TestEvacuated(t *testing.T) {
	keeps := func(server string) func(*Input) {
		return func(in *Input) {
			one := in.Settled.Servers[server]
			one.Unreplicated = loss.Loss{loss.Exactly("stream", "$G/KEEP", 1, "message")}
			in.Settled.Servers[server] = one
		}
	}

	ephemeral := func(in *Input) {
		in.Ephemeral = true
		in.Served = map[string]bool{"demo-2": true}
	}
	unserved := func(in *Input) {
		in.Ephemeral = true
		in.Served = nil
	}
	underWay := journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"})
	silent := func(in *Input) {
		delete(in.Settled.Servers, "demo-2")
		in.Settled.Settled = false
		in.Settled.Silent = []string{"demo-2"}
	}
	reads := func(in *Input) {
		in.Settled.Settled = false
		in.Settled.Down = []string{"demo-2"}
	}
	crashed := with(server(0, revisionOld), server(1, revisionOld),
		server(2, revisionOld, crashes, func(s *observe.Server) { s.Pod.Status.ContainerStatuses[0].RestartCount = 2 }))

	unknown := []gate{
		{
			Name: "Evacuated", Why: "demo-2 may have the only replica of a stream on ephemeral storage: the server " +
				"is unresponsive or still recovering",
		},
	}

	for name, tc := range map[string]struct {
		world Input
		gates []gate
		step  bool
	}{
		"unreplicated stream on the next server": {
			world: newInput(ephemeral, keeps("demo-2")),
			gates: []gate{
				{
					Name: "Evacuated", Why: "demo-2 has the only replica of $G/KEEP on ephemeral storage, so a " +
						"restart would lose data",
				},
			},
			step: false,
		},
		"unreplicated stream on another server": {world: newInput(ephemeral, keeps("demo-0")), step: true},
		"unreplicated stream on a PVC":          {world: newInput(keeps("demo-2")), step: true},
		"step in progress, unresponsive": {
			world: newInput(ephemeral, underWay, silent),
			gates: unknown,
			step:  false,
		},
		"step in progress, recovering": {world: newInput(ephemeral, underWay, reads), gates: unknown, step: false},
		"unreplicated stream on a terminating PVC": {
			world: newInput(with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld, func(s *observe.Server) {
				s.PVC = &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &now}}
			})), keeps("demo-2")),
			gates: []gate{
				{
					Name: "Evacuated", Why: "demo-2 has the only replica of $G/KEEP on a PVC that is being " +
						"deleted, so a restart would lose data",
				},
			},
			step: false,
		},
		"unresponsive with a PVC": {world: newInput(underWay, silent), step: true},
		"crashing with ephemeral data": {
			world: newInput(ephemeral, crashed),
			gates: append([]gate{{Name: "Ready", Why: "Pod demo-2-0 is not Ready: container nats, CrashLoopBackOff"}},
				unknown...),
			step: false,
		},
		"crashing with ephemeral data after its own step": {
			world: newInput(ephemeral, crashed,
				journalled(v1beta1.RolloutStatus{Current: "demo-2", TargetRevision: revisionOld})),
			gates: unknown,
			step:  false,
		},
		"crashing with a PVC":                 {world: newInput(crashed), step: true},
		"crashing since the template changed": {world: newInput(unserved, crashed), step: true},
		"crashing with unknown history": {
			world: newInput(unserved, crashed, func(in *Input) { delete(in.Settled.Servers, "demo-1") }),
			gates: append([]gate{{Name: "Ready", Why: "Pod demo-2-0 is not Ready: container nats, CrashLoopBackOff"}},
				unknown...),
			step: false,
		},
		"restarting": {
			world: newInput(ephemeral, with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld, evicted))),
			gates: append([]gate{{Name: "Ready", Why: "Pod demo-2-0 is not Ready"}}, unknown...),
			step:  false,
		},
		"it never ran": {
			world: newInput(ephemeral, with(server(0, revisionOld), server(1, revisionOld),
				server(2, revisionOld, stopped("ImagePullBackOff")))),
			step: true,
		},
		"forced": {
			world: newInput(ephemeral, keeps("demo-2"), func(in *Input) { in.Force = "demo-2" }),
			gates: []gate{
				{
					Name: "Evacuated", Why: "demo-2 has the only replica of $G/KEEP on ephemeral storage, so a " +
						"restart would lose data",
				},
			},
			step: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			plan := Decide(tc.world, now)
			if diff := cmp.Diff(tc.gates, closed(plan)); diff != "" || (plan.Step != nil) != tc.step {
				t.Errorf("step %v; gates (-want +got):\n%s", plan.Step, diff)
			}
		})
	}
}

// A removal waits for every other server, so a new template must reach one that fails meanwhile.
func TestFailingServerIsRepairedDuringARemoval(t *testing.T) {
	for name, test := range map[string]struct {
		fault func(*observe.Server)
		want  *Step
	}{
		"healthy":        {fault: func(*observe.Server) {}, want: nil},
		"sidecar fails":  {fault: sidecarDown, want: &Step{Restart, "demo-0"}},
		"server crashes": {fault: crashes, want: &Step{Restart, "demo-0"}},
	} {
		in := newInput(func(in *Input) {
			in.Removing = "demo-2"
			in.Servers = fact.Known(observe.Servers{
				server(0, revisionOld, test.fault), server(1, revisionOld), server(2, revisionOld),
			})
		})

		if servers, _ := in.Servers.Get(); servers[0].Stopped() {
			in.Settled.Settled = false
			in.Settled.Silent = []string{"demo-0"}
			delete(in.Settled.Servers, "demo-0")
		}

		if diff := cmp.Diff(test.want, Decide(in, now).Step); diff != "" {
			t.Errorf("%s: mismatch (-want +got):\n%s", name, diff)
		}
	}
}

// scalingDown returns four servers, of which demo-3 is being removed. The faults apply to demo-0 and demo-3.
func scalingDown(first, leaving func(*observe.Server), changes ...func(*Input)) Input {
	return newInput(append([]func(*Input){
		with(server(0, revisionOld, first), server(1, revisionOld), server(2, revisionOld), server(3, revisionOld, leaving)),
		func(in *Input) {
			in.Removing = "demo-3"
			in.Leaving = []string{"demo-3"}
		},
	}, changes...)...)
}

func noFault(*observe.Server) {}

func shuttingDown(s *observe.Server) { s.Pod.DeletionTimestamp = &now }

func TestInterruptedRestartFinishesDuringARemoval(t *testing.T) {
	marked := func(s *observe.Server) {
		s.Pod.UID = "pod"
		s.StatefulSet.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		s.StatefulSet.Annotations = map[string]string{v1beta1.AnnotationRestartPod: "pod"}
	}
	otherUnready := func(in *Input) {
		servers, _ := in.Servers.Get()
		down(&servers[1])
	}

	for name, test := range map[string]struct {
		in   Input
		want *Step
	}{
		"all others are healthy": {in: scalingDown(marked, noFault), want: &Step{Restart, "demo-0"}},
		"leaving server stops":   {in: scalingDown(marked, shuttingDown), want: nil},
		"leaving server silent":  {in: scalingDown(marked, noFault, unsettled("m", []string{"demo-3"})), want: nil},
		"other server unready":   {in: scalingDown(marked, noFault, otherUnready), want: nil},
	} {
		if diff := cmp.Diff(test.want, Decide(test.in, now).Step); diff != "" {
			t.Errorf("%s: mismatch (-want +got):\n%s", name, diff)
		}
	}
}

func TestPlanReportsARestartThatOnlyARemovalBlocks(t *testing.T) {
	for name, test := range map[string]struct {
		in   Input
		next string
		want bool
	}{
		"scale-down":  {in: scalingDown(noFault, noFault), next: "demo-2", want: true},
		"replacement": {in: newInput(func(in *Input) { in.Removing = "demo-2" }), next: "demo-0", want: true},
		"unsettled": {
			in:   scalingDown(noFault, noFault, unsettled("m", []string{"demo-3"})),
			next: "demo-2",
			want: false,
		},
		"leaving server stops": {in: scalingDown(noFault, shuttingDown), next: "demo-2", want: false},
		"ephemeral storage": {
			in:   scalingDown(noFault, noFault, func(in *Input) { in.Ephemeral = true }),
			next: "demo-2",
			want: false,
		},
		"only the replaced server": {
			in: newInput(
				with(server(0, revisionNew), server(1, revisionNew), server(2, revisionOld)),
				func(in *Input) { in.Removing = "demo-2" },
			),
			next: "demo-2",
			want: false,
		},
	} {
		plan := Decide(test.in, now)
		if plan.Step != nil {
			t.Errorf("%s: plan.Step = %+v, want nil", name, plan.Step)
		}
		if plan.Next.Server != test.next {
			t.Errorf("%s: plan.Next.Server = %q, want %q", name, plan.Next.Server, test.next)
		}
		if plan.AwaitsRemoval != test.want {
			t.Errorf("%s: plan.AwaitsRemoval = %t, want %t", name, plan.AwaitsRemoval, test.want)
		}
	}
}

func TestServerThatCouldNotReturnIsNotRestarted(t *testing.T) {
	unschedulable := func(name string) func(*Input) {
		return func(in *Input) { in.Unschedulable = map[string]wait.Wait{name: scheduling.GateFits.Closed("no room")} }
	}

	first := Decide(newInput(unschedulable("demo-2")), now)
	if diff := cmp.Diff(&Step{Restart, "demo-0"}, first.Step); diff != "" {
		t.Errorf("the other servers go first: %s", diff)
	}

	othersAreDone := with(server(0, revisionNew), server(1, revisionNew), server(2, revisionOld))
	last := Decide(newInput(unschedulable("demo-2"), othersAreDone,
		journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-1"})), now)
	if last.Step != nil || !wait.Has(last.Gates, scheduling.GateFits) {
		t.Errorf("got step %v and gates %v, want it to wait for a Pod that fits", last.Step, wait.Names(last.Gates))
	}
	if last.Journal.Current != "" {
		t.Errorf("%s still counts as restarting", last.Journal.Current)
	}
}

func TestJournalledServerThatCouldNotReturnGivesUpItsStep(t *testing.T) {
	interrupted := func(in *Input) {
		in.Journal = &v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"}
		in.Unschedulable = map[string]wait.Wait{"demo-2": scheduling.GateFits.Closed("no room")}
	}

	first := Decide(newInput(interrupted), now)
	if diff := cmp.Diff(&Step{Restart, "demo-0"}, first.Step); diff != "" {
		t.Errorf("the other servers go first: %s", diff)
	}

	last := Decide(
		newInput(interrupted, with(server(0, revisionNew), server(1, revisionNew), server(2, revisionOld))),
		now,
	)
	// Expect a cancelled step.
	if last.Step != nil {
		t.Errorf("last.Step = %+v, want nil", last.Step)
	}
	if last.Journal.Current != "" {
		t.Errorf("last.Journal.Current = %q, want it empty", last.Journal.Current)
	}
	if last.Fence != "demo-2" {
		t.Errorf(`last.Fence = %q, want "demo-2"`, last.Fence)
	}

	unready := with(server(0, revisionOld), server(1, revisionOld), server(2, revisionOld, down))
	if failed := Decide(newInput(interrupted, unready), now); failed.Step != nil || failed.Journal.Current != "demo-2" {
		t.Errorf("got step %v and journal %+v, want an unready server to keep its step", failed.Step, failed.Journal)
	}
}

func TestNameConflictBlocksOnlyHealthyServers(t *testing.T) {
	conflict := func(in *Input) { in.NameConflict = apply.GateNames.Closed("taken") }
	begun := journalled(v1beta1.RolloutStatus{TargetRevision: revisionNew, Current: "demo-2"})

	healthy := Decide(newInput(conflict, begun), now)
	if diff := cmp.Diff([]gate{{Name: string(v1beta1.GateReady), Why: "taken"}}, closed(healthy)); diff != "" {
		t.Errorf("gates of a healthy server: %s", diff)
	}
	if healthy.Step != nil || healthy.Journal.Current != "" {
		t.Errorf("got step %v and journal %+v, want no restart", healthy.Step, healthy.Journal)
	}

	crashed := with(server(0, revisionOld, crashes), server(1, revisionOld), server(2, revisionOld))
	if diff := cmp.Diff(&Step{Restart, "demo-0"}, Decide(newInput(conflict, crashed), now).Step); diff != "" {
		t.Errorf("a crashed server gets the corrected template: %s", diff)
	}

	updated := with(server(0, revisionNew), server(1, revisionNew), server(2, revisionNew))
	if done := Decide(newInput(conflict, begun, updated), now); done.Journal != nil {
		t.Errorf("the last step does not end: %+v", done.Journal)
	}
}

func lagging(servers ...string) settled.Unsettled {
	return settled.Unsettled{Reason: v1beta1.ReasonGroupsCatchingUp, Servers: servers}
}
