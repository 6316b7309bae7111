package reclaim

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// retained returns server demo-3 with only a PVC, which has the given history and no labels.
func retained(history string) observe.Server {
	return observe.Server{Name: "demo-3", Ordinal: 3, PVC: &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1beta1.AnnotationHistory: history}},
	}}
}

func TestRestoredStatus(t *testing.T) {
	type status = v1beta1.NatsClusterStatus
	journal := func(phase v1beta1.RemovalPhase) status {
		return status{Removals: []v1beta1.RemovalStatus{{Name: "demo-3", Phase: phase}}}
	}
	stopped := retained(`{"version":"2.15.3"}`)
	stopped.StatefulSet = &appsv1.StatefulSet{
		Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: make([]corev1.PersistentVolumeClaim, 1)},
	}

	removed := retained(`{"writer":"new","removal":{"phase":"Deleting"}}`)
	neverReady := status{NeverReady: new(true)}
	for name, tc := range map[string]struct {
		server       observe.Server
		replicas     int32
		before, want status
	}{
		"a stopped server has run": {
			server:   stopped,
			replicas: 4,
			before:   neverReady,
			want: status{
				NeverReady: new(false), Servers: []v1beta1.ServerStatus{{Name: "demo-3", Version: "2.15.3", Ready: new(false)}},
			},
		},
		"a PVC alone leaves the spec editable": {
			server:   retained(`{"version":"2.15.3"}`),
			replicas: 4,
			before:   neverReady,
			want:     neverReady,
		},
		"removal in progress": {
			server:   retained(`{"writer":"old","removal":{"phase":"Removed"}}`),
			replicas: 3,
			before:   status{},
			want:     journal(v1beta1.RemovalRemoved),
		},
		"the status is newer": {
			server:   retained(`{"writer":"old","removal":{"phase":"Evacuating"}}`),
			replicas: 3,
			before:   journal(v1beta1.RemovalRemoved),
			want:     journal(v1beta1.RemovalRemoved),
		},
		"cancelled request": {
			server:   retained(`{"writer":"new","removal":{"phase":"Requested"}}`),
			replicas: 4,
			before:   status{},
			want:     status{},
		},
		"spare": {
			server:   retained(`{"writer":"old","spare":true}`),
			replicas: 3,
			before:   status{},
			want:     status{SpareServer: "demo-3"},
		},
		"leftover PVC":            {server: removed, replicas: 3, before: status{}, want: status{}},
		"leftover PVC in the way": {server: removed, replicas: 4, before: status{}, want: journal(v1beta1.RemovalDeleting)},
		"invalid record":          {server: retained(`{`), replicas: 4, before: status{}, want: status{}},
	} {
		tc.before.ObservedGeneration = 1
		tc.want.ObservedGeneration = 1
		cluster := &v1beta1.NatsCluster{
			ObjectMeta: metav1.ObjectMeta{Name: "demo", UID: "new"},
			Spec:       v1beta1.NatsClusterSpec{Replicas: tc.replicas}, Status: tc.before,
		}
		got := restored(cluster, observe.Servers{tc.server}, func(client.Object) bool { return true })

		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDescribeInfersWhatThePVCHolds(t *testing.T) {
	only := observe.Server{Name: "demo-0", PVC: &corev1.PersistentVolumeClaim{}}
	labelled := observe.Server{Name: "demo-0", PVC: &corev1.PersistentVolumeClaim{}}
	labelled.PVC.Labels = map[string]string{v1beta1.LabelCluster: "demo"}

	for name, tc := range map[string]struct {
		servers observe.Servers
		want    map[string]string
	}{
		"the only PVC": {servers: observe.Servers{only}, want: map[string]string{v1beta1.AnnotationStandalone: "true"}},
		"labels only":  {servers: observe.Servers{labelled}, want: map[string]string{v1beta1.AnnotationStandalone: "true"}},
		"one of two":   {servers: observe.Servers{only, {Ordinal: 1, OtherPVC: only.PVC}}, want: map[string]string{}},
		"downgraded": {
			servers: observe.Servers{retained(`{"version":"2.16.1"}`)},
			want:    map[string]string{v1beta1.AnnotationDowngradedFrom: "2.16"},
		},
	} {
		if diff := cmp.Diff(tc.want, describe(tc.servers, tc.servers[0], "2.15.3")); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestHistoryListsAccountsWithStreams(t *testing.T) {
	streams := []settled.StoredStream{{Account: "B"}, {Account: "B"}, {Account: "M", Memory: true}}
	for name, tc := range map[string]struct {
		answers bool
		ready   corev1.ConditionStatus
		want    []string
	}{
		"ready":         {answers: true, ready: corev1.ConditionTrue, want: []string{"B"}},
		"still loading": {answers: true, ready: corev1.ConditionFalse, want: []string{"A", "B"}},
		"silent":        {answers: false, ready: corev1.ConditionTrue, want: []string{"A"}},
	} {
		server := retained(`{"accounts":["A"]}`)
		snap := observe.Snapshot{Cluster: &v1beta1.NatsCluster{}}
		server.Pod = &corev1.Pod{Status: corev1.PodStatus{
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: tc.ready}},
		}}

		if tc.answers {
			snap.Settled.Servers = map[string]settled.ServerFacts{server.Name: {Streams: streams}}
		}
		if diff := cmp.Diff(tc.want, nextHistory(snap, server).Accounts); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
