package leafrevocation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// state is a healthy cluster of two servers. A remote was removed from the first a minute ago.
type state struct {
	cluster      v1beta1.NatsCluster
	first, other observe.Server
	process      settled.ServerFacts
	silent       bool
	granted      bool
	verdict      settled.Verdict
	now          time.Time
}

func newState() *state {
	since := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	server := func(name string) observe.Server {
		s := observe.Server{Name: name, StatefulSet: &appsv1.StatefulSet{}}
		s.Pod = &corev1.Pod{}
		s.ConfigMap = &corev1.ConfigMap{}
		s.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		}
		s.ConfigMap.Annotations = map[string]string{
			v1beta1.AnnotationWithdrawn: since.Format(time.RFC3339) + " hub/app", v1beta1.AnnotationConfigRevision: "new",
		}
		return s
	}

	s := &state{first: server("a"), other: server("b"), now: since.Add(time.Minute)}
	s.cluster.Spec.JetStream = &v1beta1.JetStream{}
	s.verdict.Settled = true
	return s
}

func TestDecide(t *testing.T) {
	systemUser := func(s *state) { s.cluster.Spec.Auth = &v1beta1.Auth{SystemCredentials: &natsv1beta1.Credentials{}} }
	later := func(s *state) { s.now = s.now.Add(10 * time.Minute) }
	unsettled := func(s *state) { s.verdict.Settled = false }
	otherRestarted := func(s *state) { s.other.Pod.CreationTimestamp = metav1.NewTime(s.now) }
	otherStopping := func(s *state) { s.other.Pod.DeletionTimestamp = &metav1.Time{Time: s.now} }
	ephemeral := func(s *state) { s.first.StatefulSet.Spec.VolumeClaimTemplates = nil }
	silent := func(s *state) { s.silent = true }
	stream := loss.Loss{loss.Exactly("stream", "A/S", 1, "message")}
	soleReplica := func(s *state) { s.process.Unreplicated = stream }
	replicaInMemory := func(s *state) { s.process.Memory.Used = 1 }
	type changes = []func(*state)

	for name, tc := range map[string]struct {
		changes changes
		want    string
	}{
		"no system user": {changes: nil, want: "open restart"},
		"rollout paused": {
			changes: changes{func(s *state) { s.cluster.Spec.Rollout.Paused = new(true) }},
			want:    "open restart",
		},
		"reload pending": {changes: changes{systemUser}, want: "open"},
		"reload failed":  {changes: changes{systemUser, later}, want: "open restart"},
		"ordinary edit": {
			changes: changes{systemUser, later, later, func(s *state) { s.granted = true }},
			want:    "open",
		},
		"reloaded": {changes: changes{func(s *state) { s.process.ConfigRevision = "new" }}, want: "closed"},
		"new Pod": {
			changes: changes{func(s *state) { s.first.Pod.CreationTimestamp.Time = s.now }},
			want:    "closed",
		},
		"other is stopping":      {changes: changes{otherStopping}, want: "open"},
		"other has no Pod":       {changes: changes{func(s *state) { s.other.Pod = nil }}, want: "open"},
		"other is catching up":   {changes: changes{otherRestarted, unsettled}, want: "open"},
		"other has recovered":    {changes: changes{otherRestarted}, want: "open restart"},
		"other never recovers":   {changes: changes{otherRestarted, unsettled, later}, want: "open restart"},
		"other keeps restarting": {changes: changes{later, later, otherRestarted, unsettled}, want: "open restart overdue"},
		"other keeps stopping":   {changes: changes{later, later, otherStopping}, want: "open  overdue"},
		"sole replica on a PVC":  {changes: changes{soleReplica}, want: "open restart"},
		"sole replica in a Pod":  {changes: changes{soleReplica, ephemeral, later}, want: "open stream A/S"},
		"memory stream": {
			changes: changes{func(s *state) { s.process.InMemory = stream }},
			want:    "open stream A/S",
		},
		"current replicas": {changes: changes{replicaInMemory}, want: "open restart"},
		"lagging replicas": {changes: changes{replicaInMemory, unsettled}, want: "open server a"},
		"silent":           {changes: changes{silent}, want: "open server a"},
		"silent, no JetStream": {
			changes: changes{silent, func(s *state) { s.cluster.Spec.JetStream = nil }},
			want:    "open restart",
		},
	} {
		s := newState()
		for _, change := range tc.changes {
			change(s)
		}
		if !s.silent {
			s.verdict.Servers = map[string]settled.ServerFacts{"a": s.process}
		}
		lostGrant := func(observe.Server) bool { return !s.granted }
		p := decide(&s.cluster, observe.Servers{s.first, s.other}, observe.Servers{s.first}, s.verdict, s.now, lostGrant)
		got := fmt.Sprint(strings.Repeat("closed", len(p.closed)), strings.Repeat("open ", len(p.open)), p.lost.Objects())
		if p.restart != nil {
			got += "restart"
		}

		if p.overdue != nil {
			got += " overdue"
		}
		if got = strings.TrimSpace(got); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
