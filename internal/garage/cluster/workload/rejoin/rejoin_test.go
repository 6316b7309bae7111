package rejoin

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
)

// newInput returns a cluster with serveWithoutOperator, whose nodes n0, n1 and so on have the IDs id0, id1 and so on.
func newInput(t *testing.T, size int) input {
	t.Helper()
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "garage"}}
	cluster.Spec.Network = &v1beta2.NetworkSpec{Service: &v1beta2.ServiceSpec{ServeWithoutOperator: new(true)}}
	plan, err := render.Listeners(cluster)
	if err != nil {
		t.Fatal(err)
	}

	in := input{
		Snapshot:  observe.Snapshot{Cluster: cluster, Plan: plan},
		conflicts: map[string]string{},
		verdicts:  map[string]bool{},
	}

	for i := range size {
		node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("n", i)}}
		node.Status.NodeID = fmt.Sprint("id", i)
		node.Status.InLayout = new(true)

		set := &appsv1.StatefulSet{}
		set.Spec.Template.Spec.Containers = []corev1.Container{{
			Name: render.ContainerGarage, Ports: []corev1.ContainerPort{{Name: render.PortRPC, ContainerPort: 3901}},
		}}
		in.Nodes = append(in.Nodes, observe.Node{GarageNode: node, Workload: statefulset.Workload{Node: node, Set: set}})
		in.verdicts[node.Name] = true
	}
	return in
}

func TestDesiredSettings(t *testing.T) {
	undecided := func(in *input) { delete(in.verdicts, "n0") }
	for name, c := range map[string]struct {
		change func(*input)
		// served is the ID with which the template has served so far.
		served           string
		connects, serves bool
	}{
		"serving member": {change: func(*input) {}, connects: true, serves: true},
		"not opted in": {served: "id0", connects: true, change: func(in *input) {
			in.Cluster.Spec.Network.Service.ServeWithoutOperator = nil
		}},
		"not admitted yet":    {change: undecided, connects: true},
		"Pod is down":         {change: undecided, served: "id0", connects: true, serves: true},
		"gateway with new ID": {change: undecided, served: "former", connects: true},
		"must leave":          {change: func(in *input) { in.verdicts["n0"] = false }, served: "id0", connects: true},
		"source of a drain": {served: "id0", connects: true, change: func(in *input) {
			in.Cluster.Status.StorageDrain.GarageNodeName = "n0"
		}},
		"role removed while the Pod is down": {served: "id0", connects: true, change: func(in *input) {
			undecided(in)
			in.roles = []adminapi.NodeRole{{ID: "id1"}}
		}},
		"being deleted": {served: "id0", connects: true, change: func(in *input) {
			in.Nodes[0].GarageNode.DeletionTimestamp = &metav1.Time{}
		}},
		"rollout is due": {served: "id0", connects: true, change: func(in *input) {
			in.Rendered = map[string]render.Node{"n0": {ConfigHash: "next"}}
		}},
		"restart requested": {served: "id0", connects: true, change: func(in *input) {
			in.Nodes[0].Pod = &corev1.Pod{}
			in.Nodes[0].Workload.(statefulset.Workload).Set.Status.UpdateRevision = "next"
		}},
		"RPC port changes": {served: "id0", change: func(in *input) {
			in.Nodes[0].Workload.Template().Spec.Containers[0].Ports[0].ContainerPort = 4000
		}},
		"identity conflict": {served: "id0", change: func(in *input) { in.conflicts["n0"] = "cloned" }},
		"lost": {served: "id0", change: func(in *input) {
			in.Cluster.Status.LostNodes = []v1beta2.LostNode{{NodeID: "id0"}}
		}},
		"never in the layout": {change: func(in *input) { in.Nodes[0].GarageNode.Status.InLayout = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInput(t, 3)
			c.change(&in)
			var current render.Rejoin
			if c.served != "" {
				current.Verify = in.Plan.VerifyProbe(c.served)
			}

			got := in.desired(in.Nodes[0], current)
			if connects := render.ProbedID(got.Connect) == "id0"; connects != c.connects {
				t.Errorf("connects = %t, want %t", connects, c.connects)
			}
			if verifies := got.Verify != nil; got.Serve != c.serves || verifies != c.serves {
				t.Errorf("serves = %t and verifies = %t, want %t", got.Serve, verifies, c.serves)
			}
		})
	}
}

func TestPeersAreTheFirstTrustedStorageNodes(t *testing.T) {
	in := newInput(t, 11)
	in.conflicts["n1"] = "foreign"
	in.Cluster.Status.LostNodes = []v1beta2.LostNode{{NodeID: "id2"}}
	in.Nodes[3].GarageNode.Spec.Gateway = new(true)
	in.Nodes[4].GarageNode.Status.InLayout = nil

	var want []string
	for i := 5; i < 10; i++ {
		want = append(want, fmt.Sprintf("id%d@n%d-0.garage-headless:3901", i, i))
	}
	if got := in.peersOf(in.Nodes[0]); strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("got %v, want %v", got, want)
	}
}
