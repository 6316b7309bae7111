package evictions

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func healthyCluster() observe.Snapshot {
	snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{}, Processes: observe.Processes{}}
	snap.Cluster.Name = "g"

	for _, name := range []string{"a", "b", "c"} {
		node := observe.Node{GarageNode: &v1beta1.GarageNode{}, Pod: &corev1.Pod{}}
		node.GarageNode.Name = name
		node.GarageNode.Status = v1beta1.GarageNodeStatus{NodeID: name, InLayout: new(true)}
		node.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		snap.Nodes = append(snap.Nodes, node)
		snap.Processes[name] = fact.Known(observe.Process{
			ID: adminapi.NodeID(name), Health: adminapi.ClusterHealth{ConnectedNodes: 3},
		})
	}
	return snap
}

func editFirst(change func(*observe.Process)) func(observe.Snapshot) {
	return func(snap observe.Snapshot) {
		process, _ := snap.Processes["a"].Get()
		change(&process)
		snap.Processes["a"] = fact.Known(process)
	}
}

// gatewaysDown adds roles that no member sees.
func gatewaysDown(ids ...adminapi.NodeID) func(observe.Snapshot) {
	return editFirst(func(p *observe.Process) {
		p.Layout.Version = 1
		for _, id := range append(ids, "a", "b", "c") {
			p.Layout.Roles = append(p.Layout.Roles, adminapi.NodeRole{ID: id})
			p.Status.Nodes = append(p.Status.Nodes, adminapi.NodeStatus{ID: id, Up: !slices.Contains(ids, id)})
		}
	})
}

var restartFirst = editFirst(func(p *observe.Process) { p.Restarts++ })

func TestBudgetProtectsHealthyNodes(t *testing.T) {
	for name, c := range map[string]struct {
		change func(observe.Snapshot)
		want   string
	}{
		"healthy": {change: func(observe.Snapshot) {}, want: ""},
		"no Pod":  {change: func(s observe.Snapshot) { s.Nodes[0].Pod = nil }, want: "a is down"},
		"empty volume": {
			change: editFirst(func(p *observe.Process) { p.ID = "new" }),
			want:   "a does not respond with its node ID",
		},
		"partitioned": {
			change: editFirst(func(p *observe.Process) { p.Health.ConnectedNodes = 1 }),
			want:   "a is not connected to any peer",
		},
		"restarted": {change: restartFirst, want: "a is catching up after a restart"},
		"full disk": {
			change: editFirst(func(p *observe.Process) { p.Info.Data = fact.Known(adminapi.Space{Total: 1 << 30}) }),
			want:   "a has a full disk",
		},
		"rollout": {
			change: func(s observe.Snapshot) { s.Cluster.Status.StorageRollout.GarageNodeName = "a" },
			want:   "a is restarting",
		},
		"one gateway down": {
			change: gatewaysDown("x"),
			want:   "buckets and keys would lose their majority while node x is down",
		},
		"joining node": {
			change: func(s observe.Snapshot) {
				s.Nodes[0].Pod = nil
				s.Nodes[0].GarageNode.Status.InLayout = nil
			},
			want: "",
		},
		"fixed budget": {
			change: func(s observe.Snapshot) {
				s.Nodes[0].Pod = nil
				s.Cluster.Spec.Storage.PodDisruptionBudget = &common.PodDisruptionBudget{MinAvailable: new(intstr.FromInt32(2))}
			},
			want: "",
		},
	} {
		snap := healthyCluster()
		c.change(snap)
		budget := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable: new(intstr.FromInt32(2)),
			Selector:     &metav1.LabelSelector{MatchLabels: map[string]string{v1beta2.LabelS3Member: "true"}},
		}}
		got := strings.Join(restrict(budget, snap, map[string][]string{"restarted": {"a"}}[name]), ",")
		minimum := 2
		selector := v1beta2.LabelS3Member + "=true"
		if c.want != "" {
			minimum = 3
			selector = v1beta2.LabelNode + " notin (a)"
		}

		if name == "one gateway down" { // no storage node is exempt
			selector = v1beta2.LabelNode + " notin (g-gateway)"
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if actual := budget.Spec.MinAvailable.IntValue(); actual != minimum {
			t.Errorf("%s: budget.Spec.MinAvailable.IntValue() = %v, want %v", name, actual, minimum)
		}
		if actual := metav1.FormatLabelSelector(budget.Spec.Selector); actual != selector {
			t.Errorf("%s: metav1.FormatLabelSelector(budget.Spec.Selector) = %q, want %q", name, actual, selector)
		}
	}
}

func TestGatewayBudgetProtectsTheMajority(t *testing.T) {
	const open, closed = v1beta2.LabelS3Member + "=true", v1beta2.LabelNode + " notin "
	for name, c := range map[string]struct {
		change func(observe.Snapshot)
		want   string
	}{
		"healthy":           {change: func(observe.Snapshot) {}, want: open},
		"storage node down": {change: func(s observe.Snapshot) { s.Nodes[1].Pod = nil }, want: closed + "(g-gateway)"},
		"gateway down":      {change: func(s observe.Snapshot) { s.Nodes[2].Pod = nil }, want: closed + "(c,g-gateway)"},
		"fixed budget": {
			change: func(s observe.Snapshot) {
				s.Nodes[1].Pod = nil
				s.Cluster.Spec.Gateway = &v1beta2.GatewaySpec{
					PodDisruptionBudget: &common.PodDisruptionBudget{MaxUnavailable: new(intstr.FromInt32(1))},
				}
			},
			want: open,
		},
	} {
		snap := healthyCluster()
		snap.Nodes[2].GarageNode.Spec.Gateway = new(true)
		gatewaysDown()(snap)
		c.change(snap)
		budget := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt32(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: map[string]string{v1beta2.LabelS3Member: "true"}},
		}}
		reasons := restrictGateways(budget, snap)

		if got := metav1.FormatLabelSelector(budget.Spec.Selector); got != c.want ||
			(budget.Spec.MaxUnavailable != nil) != (c.want == open) {
			t.Errorf("%s: got %s, %v and %v, want %s", name, got, budget.Spec, reasons, c.want)
		}
	}
}
