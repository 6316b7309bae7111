package falsealarm

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func readyPods(uids map[string]types.UID) (pods []corev1.Pod) {
	for server, uid := range uids {
		var pod corev1.Pod
		pod.UID = uid
		pod.Labels = map[string]string{natscluster.LabelServer: server}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		pods = append(pods, pod)
	}
	return pods
}

func TestOnlyAMissedEditThatKeepsMoreExplainsASuspicion(t *testing.T) {
	const raised = "max_age: 5 -> 90"
	for name, c := range map[string]struct {
		stream, edited, what, how, server string
		// earlier moves the absence of demo-0 into the past.
		earlier     time.Duration
		isExplained bool
	}{
		"raised":         {stream: "s", edited: "s", what: "maxAge", how: raised, server: "demo-0", isExplained: true},
		"lifted":         {stream: "s", edited: "s", how: "max_msgs: 5 -> -1", server: "demo-0", isExplained: true},
		"lowered":        {stream: "s", edited: "s", how: "max_msgs: -1 -> 5", server: "demo-0"},
		"other setting":  {stream: "s", edited: "s", how: "description: a -> b", server: "demo-0"},
		"other stream":   {stream: "s", edited: "t", how: raised, server: "demo-0"},
		"running server": {stream: "s", edited: "s", how: raised, server: "demo-1"},
		"after restart":  {stream: "s", edited: "s", how: raised, server: "demo-0", earlier: time.Hour},
		"consumer":       {stream: "s", edited: "s", what: "consumer idle", how: "created", server: "demo-0"},
		"Interest consumer": {
			stream: "l_unread", edited: "l_unread", what: "consumer idle", how: "created", server: "demo-0",
			isExplained: true,
		},
	} {
		var log strings.Builder
		slog.New(slog.NewTextHandler(&log, nil)).Info("edit", "stream", c.edited, "what", c.what, "how", c.how)
		var late lateServers
		middle := time.Now().Add(-c.earlier)
		pods := readyPods(map[string]types.UID{"demo-0": "new", "demo-1": "same"})
		late.observe(readyPods(map[string]types.UID{"demo-0": "old", "demo-1": "same"}), middle.Add(-time.Minute))
		late.observe(pods, middle.Add(time.Minute))
		suspected := natscluster.DamagedStream{ID: "1", Reason: natscluster.ReasonMessagesMissing}
		suspected.Stream = c.stream
		suspected.Damaged = []string{c.server}
		status := clusterStatus{SuspectedStreams: []natscluster.DamagedStream{suspected}}
		status.Verification.Members = []common.MemberVerification{
			{Name: c.server, Result: common.Differs, Message: "it lacks messages of A/" + c.stream},
		}

		late.explain(status.SuspectedStreams, log.String(), pods)

		want := 2
		if c.isExplained {
			want = 0
		}
		if got := status.alarms(&late); len(got) != want {
			t.Errorf("%s: alarms = %v, want %d", name, got, want)
		}
	}
}
