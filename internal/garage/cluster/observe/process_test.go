package observe

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func runningNode(name string, pod types.UID, restarts int32) Node {
	return Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: name}}, Pod: &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{UID: pod},
		Status: corev1.PodStatus{
			ContainerStatuses: []corev1.ContainerStatus{{Name: render.ContainerGarage, RestartCount: restarts}},
		},
	}}
}

func TestResponseIsDiscardedAfterRestart(t *testing.T) {
	response := Processes{}
	for _, name := range []string{"same", "gone", "unrun", "replaced", "restarted"} {
		response[name] = fact.Known(Process{PodUID: "pod", Restarts: 1})
	}
	response["silent"] = fact.Unknown[Process]("no answer")

	still := response.StillRunning(Nodes{
		runningNode("same", "pod", 1), {GarageNode: runningNode("unrun", "", 0).GarageNode},
		runningNode("replaced", "other", 1), runningNode("restarted", "pod", 2), runningNode("silent", "pod", 1),
	})
	for name, want := range map[string]string{"same": "", "silent": "no answer"} {
		if _, known := still.Of(name).Get(); known != (want == "") || still.Of(name).Why() != want {
			t.Errorf("%s: known %t, %q", name, known, still.Of(name).Why())
		}
	}
	for _, name := range []string{"gone", "unrun", "replaced", "restarted"} {
		if _, known := still.Of(name).Get(); known {
			t.Errorf("%s: the stale response was kept", name)
		}
	}
}

func TestResponseRequiresRecordedID(t *testing.T) {
	node := Node{
		GarageNode: &v1beta1.GarageNode{
			ObjectMeta: metav1.ObjectMeta{Name: "a"}, Status: v1beta1.GarageNodeStatus{NodeID: "1"},
		},
	}
	for why, response := range map[string]fact.Fact[Process]{
		"":          fact.Known(Process{ID: "1"}),
		"no answer": fact.Unknown[Process]("no answer"),
		"the reported node ID does not match status.nodeId": fact.Known(Process{ID: "2"}),
	} {
		own := Processes{"a": response}.Verified(node)
		if _, known := own.Get(); known != (why == "") || own.Why() != why {
			t.Errorf("known %t, %q, want %q", known, own.Why(), why)
		}
	}
}

func TestHungProcessTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := runningNode("a", "pod", 0)
		node.Pod.Name = "a-0"
		node.Pod.Status.PodIP = "10.0.0.1"
		begun := time.Now()

		response := Observe(t.Context(), func(context.Context, Node) (API, error) {
			return &slowAPI{delay: time.Hour}, nil
		}, Nodes{node})
		if took := time.Since(begun); took != 15*time.Second || response.Of("a").Why() != context.DeadlineExceeded.Error() {
			t.Errorf("after %s: %s", took, response.Of("a").Why())
		}
	})
}

func TestUnreachable(t *testing.T) {
	now := time.Unix(10000, 0)
	const (
		peerUp   = true
		peerDown = false
	)
	sees := func(up bool, ago fact.Fact[uint64], uptime time.Duration) fact.Fact[Process] {
		return fact.Known(Process{
			Started: now.Add(-uptime), Status: adminapi.ClusterStatus{
				Nodes: []adminapi.NodeStatus{{ID: "x"}, {ID: "a", Up: up, LastSeenSecondsAgo: ago}},
			},
		})
	}

	never := fact.Unknown[uint64]("never")
	silent := fact.Unknown[Process]("no answer")
	for name, c := range map[string]struct {
		said Processes
		want bool
	}{
		"at the threshold": {
			said: Processes{"b": sees(peerDown, fact.Known[uint64](600), time.Hour), "c": silent},
			want: true,
		},
		"below the threshold": {said: Processes{"b": sees(peerDown, fact.Known[uint64](599), time.Hour)}, want: false},
		"up for one member": {
			said: Processes{"b": sees(peerUp, never, time.Hour), "c": sees(peerDown, fact.Known[uint64](900), time.Hour)},
			want: false,
		},
		"seen recently by one member": {
			said: Processes{
				"b": sees(peerDown, fact.Known[uint64](900), time.Hour), "c": sees(peerDown, fact.Known[uint64](9), time.Hour),
			},
			want: false,
		},
		"never seen, uptime at the threshold": {
			said: Processes{"b": sees(peerDown, never, 600*time.Second), "c": sees(peerDown, never, time.Minute)},
			want: true,
		},
		"never seen, short uptime": {said: Processes{"b": sees(peerDown, never, 599*time.Second)}, want: false},
		"unknown node":             {said: Processes{"b": fact.Known(Process{Started: now.Add(-time.Hour)})}, want: false},
		"no responses":             {said: Processes{"b": silent}, want: false},
	} {
		if got := c.said.Unreachable("a", now); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
