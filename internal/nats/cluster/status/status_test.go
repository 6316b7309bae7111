package status

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disk"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

const (
	podReady    = true
	podNotReady = false
)

func server(name string, isReady bool) observe.Server {
	s := observe.Server{Name: name, StatefulSet: &appsv1.StatefulSet{}, Pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Name: name + "-0", OwnerReferences: []metav1.OwnerReference{{Kind: "StatefulSet", Name: name, Controller: new(true)}},
	}}}
	if isReady {
		s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	return s
}

// healthy returns the report of a healthy three-server cluster.
func healthy(changes ...func(*Report)) Report {
	cluster := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "apps", Generation: 7}}
	cluster.Spec.Replicas = 3
	cluster.Spec.JetStream = &v1beta1.JetStream{Ephemeral: new(true)}

	r := Report{
		Cluster: cluster,
		Rendered: &render.Output{
			Revision: "rev2", Endpoints: v1beta1.Endpoints{Client: "nats://demo", Monitor: "http://demo"},
			Limits: v1beta1.JetStreamEffectiveLimits{MaxFileStore: new(resource.MustParse("19Gi"))},
		},
		Servers: fact.Known(
			observe.Servers{server("demo-0", podReady), server("demo-1", podReady), server("demo-2", podReady)},
		),
		Settled: settled.Verdict{
			Known: true, Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: "all", MetaLeader: "demo-1",
			Servers: map[string]settled.ServerFacts{
				"demo-0": {Version: "2.15.3", ConfigRevision: "rev2"}, "demo-1": {Version: "2.15.3", ConfigRevision: "rev2"},
				"demo-2": {Version: "2.15.3", ConfigRevision: "rev2"},
			},
		},
		Rollout: &rollout.Plan{},
	}

	for _, change := range changes {
		change(&r)
	}
	r.JournalledDisks = observe.JournalledDisks(r.Cluster)
	r.Disks = disk.Decide(r.snapshot())
	return r
}

func TestBuildHealthy(t *testing.T) {
	condition := func(kind string, value metav1.ConditionStatus, reason, message string) metav1.Condition {
		return metav1.Condition{
			Type: kind, Status: value, Reason: reason, Message: message, ObservedGeneration: 7,
			LastTransitionTime: metav1.NewTime(now),
		}
	}

	entry := func(name string) v1beta1.ServerStatus {
		return v1beta1.ServerStatus{Name: name, Version: "2.15.3", ConfigRevision: "rev2", Ready: new(true)}
	}
	want := v1beta1.NatsClusterStatus{
		ObservedGeneration: 7, Version: "2.15.3", Replicas: ptr.To[int32](3), ReadyReplicas: ptr.To[int32](3),
		Endpoints: v1beta1.Endpoints{Client: "nats://demo", Monitor: "http://demo"},
		Config:    v1beta1.ConfigStatus{Revision: "rev2", AppliedBy: v1beta1.ApplyRestart},
		JetStream: &v1beta1.JetStreamStatus{
			MetaLeader: "demo-1", Limits: v1beta1.JetStreamEffectiveLimits{MaxFileStore: new(resource.MustParse("19Gi"))},
		},
		Servers: []v1beta1.ServerStatus{entry("demo-0"), entry("demo-1"), entry("demo-2")},
		Conditions: []metav1.Condition{
			condition("Ready", metav1.ConditionTrue, "AllServersReady", "3 of 3 servers ready"),
			condition("Settled", metav1.ConditionTrue, "AllGroupsCurrent", "all"),
			condition("Progressing", metav1.ConditionFalse, "UpToDate", "All servers match the spec."),
			condition("ReplicasAgree", metav1.ConditionTrue, "CountsMatch",
				"the message counts of the replicas show no lasting difference"),
		},
	}

	got := Build(healthy(), now)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}

	again := healthy(func(r *Report) { r.Cluster.Status = got })
	if diff := cmp.Diff(got, Build(again, now.Add(time.Hour))); diff != "" {
		t.Errorf("status changed an hour later with the same input (-before +after):\n%s", diff)
	}
}

func servers(list ...observe.Server) func(*Report) {
	return func(r *Report) { r.Servers = fact.Known(observe.Servers(list)) }
}

// unreplicated gives demo-2 the only replica of a stream.
func unreplicated(r *Report) {
	process := r.Settled.Servers["demo-2"]
	process.Unreplicated = loss.Loss{loss.Exactly("stream", "A/S", 1, "message")}
	r.Settled.Servers["demo-2"] = process
	running(&r.snapshot().Known()[2])
}

// pulling puts a server into ImagePullBackOff.
func pulling(name string) func(*Report) {
	return with(name, func(s *observe.Server) {
		waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}
		s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "nats", State: waiting}}
	})
}

// with makes one server unready and applies change to it.
func with(name string, change func(*observe.Server)) func(*Report) {
	return func(r *Report) {
		all, _ := r.Servers.Get()
		for i := range all {
			if all[i].Name == name {
				all[i] = server(name, podNotReady)
				change(&all[i])
			}
		}
	}
}

// recorded sets a previous status in which every server has run.
func recorded(r *Report) {
	r.Cluster.Status = v1beta1.NatsClusterStatus{Version: "2.15.2"}
	for _, name := range []string{"demo-0", "demo-1", "demo-2"} {
		r.Cluster.Status.Servers = append(r.Cluster.Status.Servers,
			v1beta1.ServerStatus{Name: name, Version: "2.15.2", ConfigRevision: "rev1"})
	}
}

const (
	network = ". Check that the controller can reach the servers, and that they can reach each other on port 6222."
	force   = ": kubectl annotate natscluster demo -n apps --overwrite cluster.nats.mikluko.io/force-step="
	anyway  = " Or restart demo-2 anyway, which takes it offline"
	fixPod  = ". Fix the spec, the Secret or the node."
)

func inspect(server string) string { return ". " + wait.InspectPod("apps", server+"-0").String() }

func running(s *observe.Server) {
	s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	}
}

// overdue gives the report the waits that it had an hour ago.
func overdue(r *Report) { r.Cluster.Status.Waits = Build(*r, now.Add(-time.Hour)).Waits }

// closed returns a plan whose first step has been blocked for the given time.
func closed(since time.Duration, waiting ...wait.Wait) rollout.Plan {
	return rollout.Plan{
		Next: &rollout.Step{Kind: rollout.Restart, Server: "demo-2"}, Gates: waiting,
		Journal: &v1beta1.RolloutStatus{
			Pending: []string{"demo-2", "demo-1", "demo-0"}, Gate: &v1beta1.GateStatus{Since: metav1.NewTime(now.Add(-since))},
		},
	}
}

// Text from servers and users is truncated to the schema's limits.
func TestBounds(t *testing.T) {
	long := strings.Repeat("ä", 600)
	got := Build(healthy(func(r *Report) {
		r.RestartReason = long
		r.Settled.Servers["demo-0"] = settled.ServerFacts{Version: long, ConfigRevision: long}
	}), now)

	for what, text := range map[string]struct {
		text string
		most int
	}{
		"restartReason":  {text: got.Config.RestartReason, most: 1024},
		"version":        {text: got.Servers[0].Version, most: 64},
		"configRevision": {text: got.Servers[0].ConfigRevision, most: 63},
	} {
		if len(text.text) == 0 {
			t.Errorf("%s: len(text.text) = %v, want at least 1", what, len(text.text))
		}
		if len(text.text) > text.most {
			t.Errorf("%s: len(text.text) = %v, want at most %v: %q", what, len(text.text), text.most, text.text)
		}
		if !utf8.ValidString(text.text) {
			t.Errorf("%s: utf8.ValidString(text.text) = false, want true; text.text = %q", what, text.text)
		}
	}
}

func TestAppliedBy(t *testing.T) {
	given := func(apply, revision string) func(*Report) {
		return func(r *Report) {
			servers, _ := r.Servers.Get()
			servers[1].ConfigMap = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{
				v1beta1.AnnotationConfigApply: apply, v1beta1.AnnotationConfigRevision: revision,
			}}}
		}
	}
	for name, tc := range map[string]struct {
		report Report
		want   v1beta1.ApplyMethod
	}{
		"no reload requested":           {report: healthy(), want: v1beta1.ApplyRestart},
		"current revision reloaded":     {report: healthy(given("Reload", "rev2")), want: v1beta1.ApplyReload},
		"previous revision reloaded":    {report: healthy(given("Reload", "rev1")), want: v1beta1.ApplyRestart},
		"reload fell back to a restart": {report: healthy(given("Restart", "rev2")), want: v1beta1.ApplyRestart},
	} {
		t.Run(name, func(t *testing.T) {
			if got := Build(tc.report, now).Config.AppliedBy; got != tc.want {
				t.Errorf("%s, want %s", got, tc.want)
			}
		})
	}
}

func TestConditions(t *testing.T) {
	type brief struct {
		Status          metav1.ConditionStatus
		Reason, Message string
	}

	plan := func(p rollout.Plan) func(*Report) {
		if len(p.Gates) > 0 {
			gate := ptr.Deref(p.Journal.Gate, v1beta1.GateStatus{Since: metav1.NewTime(now)})
			gate.WaitingFor = v1beta1.GateName(p.Gates[0].Gate.Name)
			p.Journal.Gate = &gate
		}
		return func(r *Report) { r.Rollout = &p }
	}

	failure := apply.GateRequest.Closed("no")
	remains := wait.Gate{Name: "a", Reason: "JetStreamDataRemains"}.Closed("m")
	certificate := wait.Gate{Name: "CertificateNotReady"}
	cases := map[string]struct {
		report Report
		kind   string
		want   brief
	}{
		"two of three ready": {
			report: healthy(servers(server("demo-0", podReady), server("demo-1", podReady), server("demo-2", podNotReady))),
			kind:   "Ready",
			want:   brief{Status: "True", Reason: "QuorumAvailable", Message: "2 of 3 servers ready"},
		},
		"one of three ready": {
			report: healthy(servers(server("demo-0", podReady), server("demo-1", podNotReady), server("demo-2", podNotReady))),
			kind:   "Ready",
			want:   brief{Status: "False", Reason: "QuorumUnavailable", Message: "1 of 3 servers ready"},
		},
		"half is no quorum": {
			report: healthy(servers(server("demo-0", podReady)), func(r *Report) { r.Cluster.Spec.Replicas = 2 }),
			kind:   "Ready",
			want:   brief{Status: "False", Reason: "QuorumUnavailable", Message: "1 of 2 servers ready"},
		},
		"a server beyond spec.replicas counts until it is removed": {
			report: healthy(
				servers(
					server("demo-0", podReady),
					server("demo-1", podReady),
					server("demo-2", podNotReady),
					server("demo-3", podReady),
				),
			),
			kind: "Ready",
			want: brief{Status: "True", Reason: "QuorumAvailable", Message: "3 of 4 servers ready"},
		},
		"a large scale-up keeps quorum": {
			report: healthy(func(r *Report) {
				r.Cluster.Spec.Replicas = 7
				r.Cluster.Status.Version = "2.15.3"
			}),
			kind: "Ready",
			want: brief{Status: "True", Reason: "QuorumAvailable", Message: "3 of 7 servers ready"},
		},
		"a Pod is refused": {
			report: healthy(servers(observe.Server{Name: "demo-0", StatefulSet: &appsv1.StatefulSet{}, Cause: "failed quota"})),
			kind:   "Ready",
			want: brief{
				Status:  "False",
				Reason:  "QuorumUnavailable",
				Message: "0 of 3 servers ready: Pod demo-0-0 cannot be created: failed quota",
			},
		},
		"the objects are unknown": {
			report: healthy(func(r *Report) { r.Servers = fact.Unknown[observe.Servers]("no list") }),
			kind:   "Ready",
			want:   brief{Status: "Unknown", Reason: "ObservationFailed", Message: "no list"},
		},
		"a write failed": {
			report: healthy(func(r *Report) { r.Failure = failure }),
			kind:   "Ready",
			want: brief{
				Status:  "False",
				Reason:  "ReconcileFailed",
				Message: "no",
			},
		},

		"unsettled": {
			report: healthy(func(r *Report) {
				r.Settled.Settled = false
				r.Settled.Reason = "MembersOffline"
				r.Settled.Message = "m"
			}),
			kind: "Settled",
			want: brief{Status: "False", Reason: "MembersOffline", Message: "m"},
		},
		"not observed": {
			report: healthy(func(r *Report) { r.Settled = settled.Verdict{Reason: "ObservationFailed", Message: "m"} }),
			kind:   "Settled",
			want:   brief{Status: "Unknown", Reason: "ObservationFailed", Message: "m"},
		},

		"the spec keeps the servers from starting": {
			report: healthy(
				servers(server("demo-0", podReady), server("demo-1", podNotReady), server("demo-2", podNotReady)),
				func(r *Report) {
					r.Blocker = step.GateSupported.Closed("m")
				},
			),
			kind: "Ready",
			want: brief{Status: "False", Reason: "QuorumUnavailable", Message: "1 of 3 servers ready. m"},
		},
		"a failure comes first": {
			report: healthy(func(r *Report) {
				r.Failure = failure
				r.Blocker = step.GateSupported.Closed("m")
			}),
			kind: "Progressing",
			want: brief{Status: "False", Reason: "ReconcileFailed", Message: "no"},
		},
		"blocked": {
			report: healthy(func(r *Report) {
				r.Blocker = step.GateSupported.Closed("m")
				r.Waiting = []wait.Wait{certificate.Closed("x")}
			}),
			kind: "Progressing",
			want: brief{Status: "False", Reason: "InvalidSpec", Message: "m"},
		},
		"a certificate is missing": {
			report: healthy(func(r *Report) {
				r.Waiting = []wait.Wait{
					certificate.Closed("m"), certificate.Closed("n"),
				}
				r.Workload.Terminating = []string{"demo-0"}
			}),
			kind: "Progressing",
			want: brief{Status: "True", Reason: "CertificateNotReady", Message: "m; n"},
		},
		"the objects are unknown, so nothing was decided": {
			report: healthy(func(r *Report) {
				r.Servers = fact.Unknown[observe.Servers]("no list")
				r.Rollout = nil
			}),
			kind: "Progressing",
			want: brief{Status: "Unknown", Reason: "ObservationFailed", Message: "no list"},
		},
		"an old PVC": {
			report: healthy(func(r *Report) {
				r.Workload.Terminating = []string{"demo-0", "demo-1"}
				r.Settled.Servers = nil
			}),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "ClaimTerminating",
				Message: "Waiting for the PVC of demo-0, demo-1 to be deleted",
			},
		},
		"creating": {
			report: healthy(servers(server("demo-0", podReady), server("demo-1", podNotReady)), func(r *Report) {
				delete(r.Settled.Servers, "demo-1")
				delete(r.Settled.Servers, "demo-2")
			}),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "Creating",
				Message: "creating servers (1 of 3 are up); Pod demo-1-0 is not Ready; demo-2 does not exist yet",
			},
		},
		"creating, server unresponsive": {
			report: healthy(func(r *Report) { delete(r.Settled.Servers, "demo-1") }),
			kind:   "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "Creating",
				Message: "creating servers (2 of 3 are up); demo-1 does not answer yet",
			},
		},
		"creating many": {
			report: healthy(servers(), func(r *Report) {
				r.Settled.Servers = nil
				r.Cluster.Spec.Replicas = 5
			}),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "Creating",
				Message: "creating servers (0 of 5 are up); demo-0 does not exist yet; " +
					"demo-1 does not exist yet; demo-2 does not exist yet; and 2 more",
			},
		},
		"a server that was up before is not being created": {
			report: healthy(recorded, func(r *Report) { r.Settled.Servers = nil }),
			kind:   "Progressing",
			want:   brief{Status: "False", Reason: "UpToDate", Message: "All servers match the spec."},
		},

		"before the first step": {
			report: healthy(plan(rollout.Plan{
				Next:    &rollout.Step{Kind: rollout.Restart, Server: "demo-2"},
				Gates:   []wait.Wait{observe.GateSettled.Closed("a"), observe.GateReady.Closed("b")},
				Journal: &v1beta1.RolloutStatus{Pending: []string{"demo-2", "demo-1", "demo-0"}},
			})),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "before restarting demo-2 (1 of 3); waiting for Settled: a",
			},
		},
		"the step was chosen, and then the gate closed": {
			report: healthy(plan(rollout.Plan{
				Next: &rollout.Step{Kind: rollout.Restart, Server: "demo-2"}, Gates: []wait.Wait{observe.GateSettled.Closed("a")},
				Journal: &v1beta1.RolloutStatus{Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			})),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "before restarting demo-2 (1 of 3); waiting for Settled: a",
			},
		},
		"the step is being taken": {
			report: healthy(plan(rollout.Plan{
				Step:    &rollout.Step{Kind: rollout.Restart, Server: "demo-2"},
				Next:    &rollout.Step{Kind: rollout.Restart, Server: "demo-2"},
				Journal: &v1beta1.RolloutStatus{Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			})),
			kind: "Progressing",
			want: brief{Status: "True", Reason: "RollingRestart", Message: "restarting demo-2 (1 of 3)"},
		},
		"first restart in progress": {
			report: healthy(plan(rollout.Plan{
				Next:    &rollout.Step{Kind: rollout.Restart, Server: "demo-1"},
				Gates:   []wait.Wait{observe.GateReady.Closed("Pod demo-2-0 is shutting down")},
				Journal: &v1beta1.RolloutStatus{Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			})),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "restarting demo-2 (1 of 3); waiting for Ready: Pod demo-2-0 is shutting down",
			},
		},
		"first restart complete": {
			report: healthy(plan(rollout.Plan{
				Next: &rollout.Step{Kind: rollout.Restart, Server: "demo-1"}, Gates: []wait.Wait{observe.GateSettled.Closed("a")},
				Journal: &v1beta1.RolloutStatus{TargetRevision: "rev2", Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			})),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "before restarting demo-1 (2 of 3); waiting for Settled: a",
			},
		},
		"last server not yet confirmed": {
			report: healthy(plan(rollout.Plan{
				Gates:   []wait.Wait{observe.GateSettled.Closed("a")},
				Journal: &v1beta1.RolloutStatus{Current: "demo-1", Updated: []string{"demo-0", "demo-2"}},
			})),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "restarting demo-1 (3 of 3); waiting for Settled: a",
			},
		},
		"a Pod that cannot start is also unresponsive": {
			report: healthy(plan(rollout.Plan{
				Next: &rollout.Step{Kind: rollout.Restart, Server: "demo-1"},
				Gates: []wait.Wait{
					observe.GateSettled.Closed("a"),
					observe.GateReady.Closed("Pod demo-2-0 is not Ready: container nats, ImagePullBackOff"),
				},
				Journal: &v1beta1.RolloutStatus{Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			}), pulling("demo-2"), overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "RollingRestart",
				Message: "restarting demo-2 (1 of 3); waiting for Settled: " +
					"Pod demo-2-0 is not Ready: container nats, ImagePullBackOff" + inspect("demo-2") + fixPod,
			},
		},
		"a new NATS cluster never had all its servers": {
			report: healthy(plan(rollout.Plan{
				Next:    &rollout.Step{Kind: rollout.Remove, Server: "demo-2"},
				Gates:   []wait.Wait{observe.GateReady.Closed("Pod demo-2-0 is not Ready: container nats, ImagePullBackOff")},
				Journal: &v1beta1.RolloutStatus{Pending: []string{"demo-2"}},
			}), pulling("demo-2"), func(r *Report) {
				r.Cluster.Spec.JetStream = &v1beta1.JetStream{}
				r.Cluster.Status.JetStream = nil
				r.Settled.MetaLeader = ""
			}, overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "ScalingDown",
				Message: "before removing demo-2; waiting for Ready: " +
					"Pod demo-2-0 is not Ready: container nats, ImagePullBackOff" + inspect("demo-2") +
					". A new NATS cluster elects its first leader only after all its original servers have started. " +
					"Fix the Pod or, if no stream was ever created, delete this NatsCluster and its PVCs and recreate it " +
					"(can discard the PVCs of NATS cluster demo).",
			},
		},
		"a Pod whose Secret is missing": {
			report: healthy(plan(rollout.Plan{
				Next:    &rollout.Step{Kind: rollout.Restart, Server: "demo-1"},
				Gates:   []wait.Wait{observe.GateReady.Closed("Pod demo-2-0 is not Ready: Secret a does not exist")},
				Journal: &v1beta1.RolloutStatus{Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			}), with("demo-2", func(s *observe.Server) { s.MissingSecret = "a" }), overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "RollingRestart",
				Message: "restarting demo-2 (1 of 3); waiting for Ready: Pod demo-2-0 is not Ready: Secret a does not exist" +
					inspect("demo-2") + fixPod,
			},
		},
		"a Pod that cannot start": {
			report: healthy(plan(rollout.Plan{
				Next:    &rollout.Step{Kind: rollout.Restart, Server: "demo-1"},
				Gates:   []wait.Wait{observe.GateReady.Closed("Pod demo-2-0 is not Ready: container nats, ImagePullBackOff")},
				Journal: &v1beta1.RolloutStatus{Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			}), pulling("demo-2"), overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "RollingRestart",
				Message: "restarting demo-2 (1 of 3); waiting for Ready: " +
					"Pod demo-2-0 is not Ready: container nats, ImagePullBackOff" + inspect("demo-2") + fixPod,
			},
		},
		"paused": {
			report: healthy(plan(rollout.Plan{
				Paused: true, Next: &rollout.Step{Kind: rollout.Restart, Server: "demo-2"},
				Gates:   []wait.Wait{observe.GateSettled.Closed("a")},
				Journal: &v1beta1.RolloutStatus{Pending: []string{"demo-2", "demo-1", "demo-0"}},
			})),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "RolloutPaused",
				Message: "before restarting demo-2 (1 of 3): the rollout is paused. Set spec.rollout.paused to false to resume: " +
					`kubectl patch natscluster demo -n apps --type merge -p '{"spec":{"rollout":{"paused":false}}}'`,
			},
		},
		"paused while a server restarts": {
			report: healthy(plan(rollout.Plan{
				Paused: true, Next: &rollout.Step{Kind: rollout.Restart, Server: "demo-1"},
				Gates:   []wait.Wait{observe.GateReady.Closed("Pod demo-2-0 is shutting down")},
				Journal: &v1beta1.RolloutStatus{Current: "demo-2", Pending: []string{"demo-1", "demo-0"}},
			})),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "restarting demo-2 (1 of 3); waiting for Ready: Pod demo-2-0 is shutting down",
			},
		},
		"blocked by groups": {
			report: healthy(plan(closed(10*time.Minute, observe.GateSettled.Closed("2 Raft groups have no leader"))),
				func(r *Report) {
					r.Settled.Groups = []settled.Unsettled{
						{Group: "meta", Reason: "GroupsLeaderless"},
						{Group: "stream a/b", Reason: "MembersOffline", Servers: []string{"demo-2"}},
						{Group: "consumer a/b/c", Reason: "GroupsCatchingUp", Servers: []string{"demo-0", "demo-2"}},
						{Group: "stream c/d", Reason: "GroupsCatchingUp", Servers: []string{"demo-2"}}, {Group: "d"},
						{Group: "e"}, {Group: "f"}, {Group: "g"},
					}
				}, overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "GateBlocked",
				Message: "before restarting demo-2 (1 of 3); waiting for Settled: 2 Raft groups have no leader: " +
					"meta without a leader; stream a/b, stream c/d on demo-2; consumer a/b/c on demo-0, demo-2; d, e, f, g" +
					network + anyway + force + "demo-2",
			},
		},
		"blocked by a Pod": {
			report: healthy(plan(closed(time.Hour, observe.GateReady.Closed("Pod demo-1-0 is not Ready"))), func(r *Report) {
				r.Settled.Groups = []settled.Unsettled{{Group: "meta"}}
			}),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "GateBlocked",
				Message: "before restarting demo-2 (1 of 3); waiting for Ready: Pod demo-1-0 is not Ready",
			},
		},
		"blocked by a Pod that cannot start": {
			report: healthy(plan(closed(time.Hour, observe.GateSettled.Closed("demo-1 does not answer"),
				observe.GateReady.Closed("Pod demo-1-0 is not Ready: container nats, ImagePullBackOff"))),
				pulling("demo-1"), func(r *Report) {
					r.Settled.Groups = []settled.Unsettled{{Group: "meta", Servers: []string{"demo-1"}}}
				}, overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "GateBlocked",
				Message: "before restarting demo-2 (1 of 3); waiting for Settled: Pod demo-1-0 is not Ready: " +
					"container nats, ImagePullBackOff: meta on demo-1" + inspect("demo-1") + fixPod,
			},
		},
		"blocked by a single unhealthy server": {
			report: healthy(plan(closed(time.Hour, observe.GateReady.Closed("Pod demo-0-0 is not Ready"))),
				with("demo-0", func(*observe.Server) {}), overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "GateBlocked",
				Message: "before restarting demo-2 (1 of 3); waiting for Ready: Pod demo-0-0 is not Ready" + inspect(
					"demo-0",
				) + fixPod +
					" If the pending change fixes demo-0, restart it now without affecting other servers" + force + "demo-0",
			},
		},
		"not blocked yet": {
			report: healthy(plan(closed(10*time.Minute-time.Second, observe.GateSettled.Closed("a")))),
			kind:   "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "before restarting demo-2 (1 of 3); waiting for Settled: a",
			},
		},
		"restart would lose a stream": {
			report: healthy(plan(closed(time.Minute, rollout.GateEvacuated.Closed("a"))), unreplicated),
			kind:   "Progressing",
			want: brief{
				Status: "True",
				Reason: "RollingRestart",
				Message: "before restarting demo-2 (1 of 3); waiting for Evacuated: a." + anyway +
					" (can discard stream A/S)" + force + "demo-2",
			},
		},
		"blocked because a restart would lose a stream": {
			report: healthy(plan(closed(time.Hour, rollout.GateEvacuated.Closed("a"))), unreplicated),
			kind:   "Progressing",
			want: brief{
				Status: "True",
				Reason: "GateBlocked",
				Message: "before restarting demo-2 (1 of 3); waiting for Evacuated: a." + anyway +
					" (can discard stream A/S)" + force + "demo-2",
			},
		},
		"data loss unknown": {
			report: healthy(plan(closed(time.Hour, rollout.GateEvacuated.Closed("a"))), func(r *Report) {
				r.Settled.Down = []string{"demo-2"}
				running(&r.snapshot().Known()[2])
			}, overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "GateBlocked",
				Message: "before restarting demo-2 (1 of 3); waiting for Evacuated: a." + anyway +
					" (can discard server demo-2)" + force + "demo-2",
			},
		},
		"the last step is blocked": {
			report: healthy(plan(rollout.Plan{
				Gates: []wait.Wait{observe.GateSettled.Closed("a")},
				Journal: &v1beta1.RolloutStatus{
					Current: "demo-1", Updated: []string{"demo-0", "demo-2"},
					Gate: &v1beta1.GateStatus{Since: metav1.NewTime(now.Add(-time.Hour))},
				},
			}), overdue),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "GateBlocked",
				Message: "restarting demo-1 (3 of 3); waiting for Settled: a" + network,
			},
		},
		"forced step bypasses a blocked gate": {
			report: healthy(plan(func() rollout.Plan {
				p := closed(time.Hour, observe.GateSettled.Closed("a"))
				p.Step = p.Next
				p.Journal.Current = "demo-2"
				p.Journal.Pending = []string{"demo-1", "demo-0"}
				return p
			}())),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "RollingRestart",
				Message: "restarting demo-2 (1 of 3)",
			},
		},
		"reloading": {
			report: healthy(func(r *Report) {
				r.Reload = reload.Plan{
					Changes: []reload.Change{
						{Server: "demo-0", Need: reload.Nothing}, {Server: "demo-1", Need: reload.Confirm},
						{Server: "demo-2", Need: reload.Reload},
					},
				}
			}),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "ReloadPending",
				Message: "Waiting for demo-1, demo-2 to reload the configuration, which the kubelet can take two minutes to update",
			},
		},
		"deletion blocked": {
			report: healthy(func(r *Report) { r.Deletion = deletion.Plan{Wait: remains} }),
			kind:   "Deleting",
			want:   brief{Status: "True", Reason: "JetStreamDataRemains", Message: "m"},
		},
		"reconciliation continues while deletion is blocked": {
			report: healthy(func(r *Report) { r.Deletion = deletion.Plan{Wait: remains} }),
			kind:   "Progressing",
			want:   brief{Status: "False", Reason: "UpToDate", Message: "All servers match the spec."},
		},
		"servers without routes to each other": {
			report: healthy(func(r *Report) {
				r.Cluster.Spec.JetStream = nil
				r.Settled.Servers = map[string]settled.ServerFacts{
					"demo-0": {Remotes: 1}, "demo-1": {Remotes: 1}, "demo-2": {Remotes: 2},
				}
			}),
			kind: "Settled",
			want: brief{
				Status: "False",
				Reason: "MembersOffline",
				Message: "demo-0 has routes to 1 of 2 other servers; demo-1 has routes to 1 of 2 other servers: messages do not " +
					"reach clients on the disconnected servers",
			},
		},
		"stuck Pod with ephemeral data": {
			report: healthy(plan(closed(time.Minute, observe.GateSettled.Closed("a"))), with("demo-2", func(s *observe.Server) {
				waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
				s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "nats", RestartCount: 3, State: waiting}}
			}), recorded, func(r *Report) {
				r.Restarts = map[string]string{"demo-2": ""}
				delete(r.Settled.Servers, "demo-2")
			}, overdue),
			kind: "Progressing",
			want: brief{
				Status: "True",
				Reason: "RollingRestart",
				Message: "before restarting demo-2 (1 of 3); waiting for Settled: Pod demo-2-0 is not Ready: container " +
					"nats, CrashLoopBackOff" + inspect("demo-2") + fixPod +
					" Or replace the Pod of demo-2 (can discard server demo-2)" + force + "demo-2",
			},
		},
		"a removal under way": {
			report: healthy(plan(rollout.Plan{
				Step:    &rollout.Step{Kind: rollout.Remove, Server: "demo-3"},
				Next:    &rollout.Step{Kind: rollout.Remove, Server: "demo-3"},
				Journal: &v1beta1.RolloutStatus{Current: "demo-3", Pending: []string{"demo-2"}},
			})),
			kind: "Progressing",
			want: brief{Status: "True", Reason: "ScalingDown", Message: "removing demo-3"},
		},
		"a removal": {
			report: healthy(plan(rollout.Plan{
				Next: &rollout.Step{Kind: rollout.Remove, Server: "demo-3"}, Gates: []wait.Wait{observe.GateReady.Closed("b")},
				Journal: &v1beta1.RolloutStatus{Pending: []string{"demo-3", "demo-2"}},
			})),
			kind: "Progressing",
			want: brief{
				Status:  "True",
				Reason:  "ScalingDown",
				Message: "before removing demo-3; waiting for Ready: b",
			},
		},
	}

	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			for _, c := range Build(tc.report, now).Conditions {
				if c.Type != tc.kind {
					continue
				}
				if diff := cmp.Diff(tc.want, brief{Status: c.Status, Reason: c.Reason, Message: c.Message}); diff != "" {
					t.Errorf("%s (-want +got):\n%s", tc.kind, diff)
				}
			}
		})
	}
}

func TestJournalIsPreservedWithoutPlan(t *testing.T) {
	journal := &v1beta1.RolloutStatus{TargetRevision: "rev1", Current: "demo-2"}
	held := healthy(func(r *Report) {
		r.Cluster.Status.Rollout = journal
		r.Rollout = nil
		r.Rendered = nil
		r.Cluster.Status.JetStream = &v1beta1.JetStreamStatus{
			Limits: v1beta1.JetStreamEffectiveLimits{MaxFileStore: new(resource.MustParse("1Gi"))},
		}
		r.Blocker = step.GateSupported.Closed("m")
	})

	next := Build(held, now)
	if diff := cmp.Diff(journal, next.Rollout); diff != "" {
		t.Errorf("journal (-want +got):\n%s", diff)
	}
	if got := next.JetStream.Limits.MaxFileStore.String(); got != "1Gi" {
		t.Errorf("the limits became %s", got)
	}

	done := healthy(func(r *Report) { r.Cluster.Status.Rollout = journal })
	if got := Build(done, now).Rollout; got != nil {
		t.Errorf("the journal is still there after the rollout: %v", got)
	}
}

func TestVersionUpdatesAfterLastServer(t *testing.T) {
	cases := map[string]struct {
		change func(*Report)
		want   string
	}{
		"all servers report the new version": {change: func(*Report) {}, want: "2.15.3"},
		"one server runs the old version": {
			change: func(r *Report) { r.Settled.Servers["demo-0"] = settled.ServerFacts{Version: "2.15.2"} },
			want:   "2.15.2",
		},
		"unresponsive server last ran the old version": {
			change: func(r *Report) { delete(r.Settled.Servers, "demo-0") },
			want:   "2.15.2",
		},
		"a server beyond spec.replicas does not count": {
			change: func(r *Report) {
				servers(
					server("demo-0", podReady),
					server("demo-1", podReady),
					server("demo-2", podReady),
					server("demo-3", podReady),
				)(
					r,
				)
				r.Settled.Servers["demo-3"] = settled.ServerFacts{Version: "2.15.2"}
			},
			want: "2.15.3",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if got := Build(healthy(recorded, tc.change), now).Version; got != tc.want {
				t.Errorf("version %s, want %s", got, tc.want)
			}
		})
	}
}

func TestRestartReasonStays(t *testing.T) {
	due := healthy(func(r *Report) { r.RestartReason = "because" })
	first := Build(due, now)
	later := healthy(func(r *Report) { r.Cluster.Status = first })
	if got := Build(later, now).Config.RestartReason; got != "because" {
		t.Errorf("after the rollout the reason is %q", got)
	}
}
