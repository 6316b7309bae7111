//go:build integration

package garage

import (
	"context"
	"fmt"
	"reflect"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// statusStandsForOtherReplies compares what an observe.Baseline concludes with the replies that it does not request.
func statusStandsForOtherReplies(l fixture) {
	tier.Exhaustive(l)

	var nodes observe.Nodes
	clients := map[string]*adminapi.Client{}
	for _, i := range l.all() {
		name := fmt.Sprint(i)
		clients[name] = l.client(i)
		nodes = append(nodes, observe.Node{
			GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: name}},
			Pod: &corev1.Pod{Status: corev1.PodStatus{
				PodIP: "127.0.0.1", Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			}},
		})
	}
	connect := func(ctx context.Context, node observe.Node) (observe.API, error) {
		return clients[node.Name()], ctx.Err()
	}

	var baseline observe.Baseline
	now := time.Now()
	observeLater := func(i int) observe.Process {
		now = now.Add(time.Minute)
		process, _ := baseline.Observe(l.Context(), connect, nodes, now).Of(fmt.Sprint(i)).Get()
		return process
	}

	l.each("the baseline has the node's replies", l.all(), func(i int) bool {
		p := observeLater(i)
		return p.IsUnchanged && p.ID == l.node(i) && p.Health == l.health(i) &&
			reflect.DeepEqual(p.Layout, l.layout(i)) && reflect.DeepEqual(p.History, l.history(i))
	})

	l.stage(0, adminapi.Assign(l.node(0), storage("elsewhere")))
	hasStaged := func(i int) bool { return len(l.layout(i).Staged) > 0 }
	l.eventually("every node has the staged change", func() bool { return lists.All(l.all(), hasStaged) })
	if p := observeLater(0); len(p.Layout.Staged) == 0 {
		l.Error("the baseline hides a staged change")
	}
	must.Return(l.client(0).RevertClusterLayout(l.Context()))(l)
}
