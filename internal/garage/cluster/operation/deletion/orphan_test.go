package deletion

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// runToEnd returns the actions that Decide plans until it has none.
func runToEnd(in Input) (steps []string) {
	for range 40 {
		action := Decide(in).Action
		if action == nil {
			break
		}
		steps = append(steps, strings.TrimSpace(fmt.Sprint(action.Kind, " ", action.Node, " ", action.PVC)))
		if action.Kind == FinalizeCluster {
			break
		}
		simulate(&in, *action)
	}
	return steps
}

func TestOrphanDeletionKeepsPodsAndPVCs(t *testing.T) {
	cluster := func(change func(b *Node)) Input {
		return twoMembers(func(in *Input) {
			in.Cluster.Deleting, in.Cluster.Orphaning, in.Nodes = true, true, in.Nodes[1:]
			in.Nodes[0].DeletePVCs = true
			change(&in.Nodes[0])
		})
	}
	released := []string{"FinalizePVC b data-b", "FinalizePVC b metadata-b", "FinalizeNode b"}
	for name, c := range map[string]struct {
		in   Input
		want []string
	}{
		"before the garbage collector": {cluster(func(*Node) {}), []string{"Mark b", "FinalizeCluster"}},
		"after the garbage collector":  {cluster(func(b *Node) { b.Owned = false }), []string{"Mark b", "FinalizeCluster"}},
		"node that was already stopping": {
			cluster(func(b *Node) { b.Deleting, b.HasWorkload, b.HasPod = true, false, false }),
			slices.Concat([]string{"Mark b"}, released, []string{"FinalizeCluster"}),
		},
		"drained node": {
			deletingB(func(_ *Input, b *Node) { b.Proof, b.DeletePVCs, b.Orphaning = b.ID, true, true }), released,
		},
		"undrained node with a deleted PVC": {
			deletingB(func(_ *Input, b *Node) {
				b.Orphaning, b.PVCs[0].Deleting, b.Unconfirmed = true, true, []string{"data-b"}
			}), released[1:],
		},
		"undrained node": {deletingB(func(_ *Input, b *Node) { b.DeletePVCs, b.Orphaning = true, true }), released},
	} {
		if diff := cmp.Diff(c.want, runToEnd(c.in)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestEarlierNodeDeletionBlocksAnOrphanDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		change func(b *Node)
		wayOut string
	}{
		"running":       {func(*Node) {}, "kubectl delete garagenode b -n ns --cascade=orphan"},
		"deleted again": {func(b *Node) { b.Orphaning = true }, ""},
		"drained":       {func(b *Node) { b.Proof = b.ID }, ""},
		"stopped, with a deleted PVC": {func(b *Node) {
			b.HasWorkload, b.HasPod = false, false
			b.PVCs[0].Deleting, b.Unconfirmed, b.Release = true, []string{"data-b"}, wait.Do("Run", "allow-missing-data=uid")
		}, "allow-missing-data=uid"},
	} {
		plan := Decide(twoMembers(func(in *Input) {
			in.Cluster.Deleting, in.Cluster.Orphaning, in.Nodes = true, true, in.Nodes[1:]
			in.Nodes[0].Deleting, in.Nodes[0].OwnsWorkload = true, true
			c.change(&in.Nodes[0])
		}))
		if (plan.Action == nil) != (c.wayOut != "") || !strings.HasSuffix(waiting(plan), c.wayOut) {
			t.Errorf("%s: %+v, waiting for %q", name, plan.Action, waiting(plan))
		}
	}
}

func TestDiscards(t *testing.T) {
	const pvc = "an unknown number of object replicas of PVC data-b"
	const node = "an unknown number of object replicas of node b"
	deletePVC := Action{Kind: DeletePVC, Node: "b", PVC: "data-b"}
	for name, c := range map[string]struct {
		change func(b *Node)
		action Action
		want   string
	}{
		"undrained PVC": {func(*Node) {}, deletePVC, pvc},
		"drained PVC":   {func(b *Node) { b.Proof = b.ID }, deletePVC, ""},
		"unused PVC":    {func(b *Node) { b.EverInLayout = false }, deletePVC, ""},
		"retained PVC":  {func(*Node) {}, Action{Kind: FinalizePVC, Node: "b", PVC: "data-b"}, ""},
		"deleted PVC": {
			func(b *Node) { b.PVCs[0].Deleting = true }, Action{Kind: FinalizePVC, Node: "b", PVC: "data-b"}, pvc,
		},
		"stop":             {func(*Node) {}, Action{Kind: Stop, Node: "b"}, ""},
		"stop an EmptyDir": {func(b *Node) { b.Ephemeral = true }, Action{Kind: Stop, Node: "b"}, node},
		"abandoned node":   {func(b *Node) { b.LossAccepted = true }, Action{Kind: FinalizeNode, Node: "b"}, node},
		"cluster":          {func(*Node) {}, Action{Kind: FinalizeCluster}, ""},
	} {
		lost, _ := deletingB(func(_ *Input, b *Node) { c.change(b) }).Discards(c.action)
		if got := strings.Join(lost.Phrases(), ", "); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestEarlierPVCDeletionBlocksTheClusterDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(b *Node)
		blocked bool
	}{
		"retained":         {func(*Node) {}, true},
		"stopped":          {func(b *Node) { b.Owned, b.HasWorkload, b.HasPod = false, false, false }, true},
		"confirmed":        {func(b *Node) { b.Unconfirmed = nil }, false},
		"policy is Delete": {func(b *Node) { b.DeletePVCs = true }, false},
		"drained":          {func(b *Node) { b.Proof = b.ID }, false},
		"never used":       {func(b *Node) { b.EverInLayout = false }, false},
		"lost":             {func(b *Node) { b.Recovery = "Resyncing" }, false},
	} {
		plan := Decide(twoMembers(func(in *Input) {
			in.Cluster.Deleting, in.Nodes = true, in.Nodes[1:]
			b := &in.Nodes[0]
			b.PVCs[0].Deleting, b.Unconfirmed, b.Release = true, []string{"data-b"}, wait.Do("Run", "allow-missing-data=uid")
			c.change(b)
		}))
		if (plan.Action == nil) != c.blocked || strings.HasSuffix(waiting(plan), "allow-missing-data=uid") != c.blocked {
			t.Errorf("%s: %+v, waiting for %q", name, plan.Action, waiting(plan))
		}
	}
}
