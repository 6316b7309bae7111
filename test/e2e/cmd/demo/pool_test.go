//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/provisioner"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// members returns ready members on the first Nodes, whose processes have restarted the given number of times.
func members(count, restarts int) garageNodes {
	found := garageNodes{}
	for _, node := range serverNodes[:count] {
		var member v1beta1.GarageNode
		member.Spec.KubernetesNodeName = node
		member.Status = v1beta1.GarageNodeStatus{
			Phase: v1beta2.PhaseReady, NodeID: "id-" + node, Zone: "default", ObservedPodUID: types.UID(node),
			Partitions: new(int32(3 * 256 / count)),
		}
		member.Status.Replication.Process = fmt.Sprint(node, "/", restarts)
		found[node] = member
	}
	return found
}

func clusterOf(count int32, ready metav1.ConditionStatus) *v1beta2.GarageCluster {
	return &v1beta2.GarageCluster{Status: v1beta2.GarageClusterStatus{
		StorageReadyReplicas: &count, Conditions: []metav1.Condition{{Type: v1beta2.ConditionReady, Status: ready}},
	}}
}

// expectError checks that err contains want, or is nil if want is empty.
func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want %q", err, want)
	}
}

func TestPoolIsOnTheDisksThatLosePower(t *testing.T) {
	var cluster v1beta2.GarageCluster
	if err := yaml.UnmarshalStrict(must.Return(manifests.ReadFile("pool.yaml"))(t), &cluster); err != nil {
		t.Fatal(err)
	}

	spec := cluster.Spec.Storage.NodeLocalPools[0]
	for disk, got := range map[string]string{"metadata": spec.Metadata.HostPath, "data": spec.Data.HostPath} {
		if want := path.Join("/var/lib", provisioner.VolumesDir, poolDir, disk); got != want {
			t.Errorf("the %s directory is %s, want %s", disk, got, want)
		}
	}
	if got := spec.Selector.MatchLabels[poolLabel]; got != poolName {
		t.Errorf("the pool selects %s=%s, want %s", poolLabel, got, poolName)
	}
	if got := spec.PodTemplate.ExtraContainers[0].Name; got != sidecarName {
		t.Errorf("the sidecar is %s, want %s", got, sidecarName)
	}
}

func TestWaitsIgnoreAnOutdatedReady(t *testing.T) {
	three := clusterOf(3, metav1.ConditionTrue)
	four := clusterOf(4, metav1.ConditionTrue)
	restarted := readyAfterRestart(members(4, 0))

	oneIsOld := members(4, 1)
	oneIsOld["node-2"] = members(4, 0)["node-2"]
	oneIsDown := members(4, 1)
	down := oneIsDown["node-2"]
	down.Status.Phase = v1beta2.PhasePending
	oneIsDown["node-2"] = down

	for name, c := range map[string]struct {
		is      garagePredicate
		cluster *v1beta2.GarageCluster
		nodes   garageNodes
		want    bool
	}{
		"label not seen":        {is: readyWith(4), cluster: three, nodes: members(3, 0)},
		"member just created":   {is: readyWith(4), cluster: three, nodes: members(4, 0)},
		"layout is syncing":     {is: readyWith(4), cluster: clusterOf(4, metav1.ConditionFalse), nodes: members(4, 0)},
		"joined":                {is: readyWith(4), cluster: four, nodes: members(4, 0), want: true},
		"drain not started":     {is: readyWith(3), cluster: four, nodes: members(4, 0)},
		"source still exists":   {is: readyWith(3), cluster: three, nodes: members(4, 0)},
		"drained":               {is: readyWith(3), cluster: three, nodes: members(3, 0), want: true},
		"power cut not seen":    {is: restarted, cluster: four, nodes: members(4, 0)},
		"one restart not seen":  {is: restarted, cluster: four, nodes: oneIsOld},
		"one is not connected":  {is: restarted, cluster: four, nodes: oneIsDown},
		"all are back, and new": {is: restarted, cluster: four, nodes: members(4, 1), want: true},
	} {
		if got, state := c.is(c.cluster, c.nodes); got != c.want {
			t.Errorf("%s: matched = %t, want %t: %s", name, got, c.want, state)
		}
	}
}

func TestMembersNeedARoleAndARunningSidecar(t *testing.T) {
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	for name, c := range map[string]struct {
		spoil func(*v1beta1.GarageNode, *corev1.Pod)
		want  string
	}{
		"joined": {spoil: func(*v1beta1.GarageNode, *corev1.Pod) {}},
		"no role": {
			spoil: func(member *v1beta1.GarageNode, _ *corev1.Pod) { member.Status.Partitions = nil },
			want:  "node-3 stores no partitions",
		},
		"sidecar has stopped": {
			spoil: func(_ *v1beta1.GarageNode, pod *corev1.Pod) { pod.Status.ContainerStatuses[1].State.Running = nil },
			want:  "the sidecar of node-3 is not running",
		},
		"another Pod": {
			spoil: func(_ *v1beta1.GarageNode, pod *corev1.Pod) { pod.UID = "other" },
			want:  "the sidecar of node-3 is not running",
		},
	} {
		t.Run(name, func(t *testing.T) {
			change := &garageChange{name: "join", joins: joiningNode, before: members(3, 0), after: members(4, 0)}
			pods := map[string]corev1.Pod{}
			for node, member := range change.after {
				pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: member.Status.ObservedPodUID}}
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{
					{Name: "garage", State: running}, {Name: sidecarName, State: running},
				}
				if node == joiningNode {
					c.spoil(&member, &pod)
				}
				change.after[node] = member
				pods[node] = pod
			}

			var out bytes.Buffer
			expectError(t, reportMembers(&out, change, pods), c.want)
			const newMember = "node-3 id-node-3 default - 192 running"
			if c.want == "" && !strings.Contains(strings.Join(strings.Fields(out.String()), " "), newMember) {
				t.Errorf("the table lacks %q:\n%s", newMember, &out)
			}
		})
	}
}

func TestObjectsMustBeReadThroughTheNewMember(t *testing.T) {
	p := &pool{changes: []*garageChange{{joins: joiningNode, before: members(3, 0), after: members(4, 0)}}}
	for verified, want := range map[uint64]string{3: "not read through 4 members", 4: ""} {
		report := ledger.Report{
			Changes:  []ledger.Change{{Acknowledged: minimumWrites}},
			Harmless: []ledger.Count{{Name: "members verified", Number: verified}},
		}
		expectError(t, p.report(&bytes.Buffer{}, report), want)
	}
}

func TestDrainShowsTheTimeLeft(t *testing.T) {
	now := time.Now()
	for left, want := range map[time.Duration]string{
		9*time.Minute + time.Second: "Garage's fixed delays for the drain end in 10 min",
		-time.Second:                "",
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Status.StorageDrain.EarliestEnd = new(metav1.NewTime(now.Add(left)))
		if got := frameGarage(cluster, nil, now).note; got != want {
			t.Errorf("with %s left, the note is %q, want %q", left, got, want)
		}
	}
}

func TestOnlyBlockFilesAreCounted(t *testing.T) {
	dir := t.TempDir()
	blocks := filepath.Join(dir, "ab", "ab")
	if err := os.MkdirAll(blocks, 0o755); err != nil {
		t.Fatal(err)
	}
	hash := strings.Repeat("ab", 32)
	for _, name := range []string{hash, hash + ".zst", hash + ".tmp1234", "garage-marker"} {
		if err := os.WriteFile(filepath.Join(blocks, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if got, err := countBlocks(dir); got != 2 || err != nil {
		t.Errorf("countBlocks = %d, %v, want 2", got, err)
	}
	if _, err := countBlocks(filepath.Join(dir, "absent")); err == nil {
		t.Error("a missing directory counts as empty")
	}
}
