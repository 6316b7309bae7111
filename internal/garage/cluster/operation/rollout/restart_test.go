package rollout

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestRestartsPassTheGates(t *testing.T) {
	for want, change := range map[string]func(*Input){
		"Replace b": func(in *Input) { in.node("b").RestartRequested = true },
		"Replace c": func(in *Input) {
			in.outdate("a")
			in.node("c").Disconnect = true
		},
		"Correct a": func(in *Input) {
			in.outdate("a")
			in.node("a").Ephemeral = true
		},
		health.GateHealthy.Name: func(in *Input) {
			in.node("b").RestartRequested = true
			in.HealthySince = now
		},
		GateLimits.Name: func(in *Input) {
			in.outdate("a")
			in.node("a").LimitProblem = GateLimits.Closed("too large")
		},
	} {
		in := three()
		change(in)
		plan := Decide(*in, now)
		got := strings.Join(wait.Names(plan.Gates), ",")
		if plan.Action != nil {
			got = string(plan.Action.Kind) + " " + plan.Action.Node
		}

		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestClosedS3PortsAreReopenedThroughTheGates(t *testing.T) {
	closeS3 := func(in *Input, names ...string) {
		for _, name := range names {
			in.node(name).S3Closed = true
			in.node(name).Pod.Ready = false
		}
	}
	closeAdmin := func(in *Input, name string) {
		in.fail(name)
		in.node(name).Seen = true
	}

	for name, tc := range map[string]struct {
		change func(*Input)
		// want is the node whose Pod is replaced, or "" if a gate blocks that.
		want string
	}{
		"one node":  {change: func(*Input) {}, want: "b"},
		"all nodes": {change: func(in *Input) { closeS3(in, "a", "c") }, want: "a"},
		"two have closed their Admin ports too": {
			change: func(in *Input) {
				closeS3(in, "a", "c")
				closeAdmin(in, "b")
				closeAdmin(in, "c")
			},
			want: "b",
		},
		"another node is down":      {change: func(in *Input) { in.fail("c") }},
		"another operation runs":    {change: func(in *Input) { in.Blocked = "a is draining" }},
		"its PVC is being deleted":  {change: func(in *Input) { in.node("b").PVCProblem = terminatingPVCWait("data") }},
		"the user has suspended it": {change: func(in *Input) { in.suspend("b") }},
	} {
		in := three()
		closeS3(in, "b")
		tc.change(in)

		got := ""
		if action := Decide(*in, now).Action; action != nil && action.Kind == Replace {
			got = action.Node
		}

		if got != tc.want {
			t.Errorf("%s: replaced node = %q, want %q", name, got, tc.want)
		}
	}
}

func TestDrainSourceRestartsOnlyIfItCanReturn(t *testing.T) {
	type state struct {
		host    corev1.Node
		pod     corev1.Pod
		next    corev1.PodSpec
		drain   v1beta2.StorageDrain
		process observe.Process
		built   Node
	}

	cordon := func(s *state) {
		s.host.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}}
	}
	for name, c := range map[string]struct {
		change func(*state)
		want   bool
	}{
		"has served":      {change: func(*state) {}, want: true},
		"never served":    {change: func(s *state) { s.pod.Annotations = nil }, want: false},
		"another source":  {change: func(s *state) { s.drain.GarageNodeName = "b" }, want: false},
		"cancelled":       {change: func(s *state) { s.drain.Cancelled = new(true) }, want: false},
		"role is removed": {change: func(s *state) { s.process.Layout.Roles = nil }, want: false},
		"PVC is deleted":  {change: func(s *state) { s.built.PVCProblem = GatePVCs.Closed("terminating") }, want: false},
		"suspended":       {change: func(s *state) { s.built.Suspended = "suspended" }, want: false},
		"host is unknown": {change: func(s *state) { s.host.Name = "other" }, want: false},
		"host deselected": {change: func(s *state) { s.next.NodeSelector = map[string]string{"disk": "ssd"} }, want: false},
		"host cordoned":   {change: cordon, want: false},
		"cordon tolerated": {
			change: func(s *state) {
				cordon(s)
				s.next.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
			},
			want: true,
		},
	} {
		s := state{drain: v1beta2.StorageDrain{GarageNodeName: "a"}, built: Node{Pod: &Pod{}}}
		s.host.Name = "host"
		s.pod.Spec.NodeName = "host"
		s.pod.Annotations = map[string]string{v1beta2.AnnotationFormerS3Member: "true"}
		s.process.ID = id(0)
		s.process.Layout.Roles = []adminapi.NodeRole{{ID: id(0)}}
		c.change(&s)
		set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: s.next}}}
		snap := observe.Snapshot{
			Cluster:   &v1beta2.GarageCluster{Status: v1beta2.GarageClusterStatus{StorageDrain: s.drain}},
			Rendered:  map[string]render.Node{"a": {StatefulSet: set}},
			Processes: observe.Processes{"a": fact.Known(s.process)},
		}
		node := observe.Node{Pod: &s.pod, GarageNode: &v1beta1.GarageNode{
			ObjectMeta: metav1.ObjectMeta{Name: "a"}, Status: v1beta1.GarageNodeStatus{NodeID: string(id(0))},
		}}

		env := step.Env{Live: fake.NewClientBuilder().WithObjects(&s.host).Build()}
		if got := withRestartState(t.Context(), env, snap, node, s.built).Disconnect; got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestLimitsAreComparedWithTheRunningNode(t *testing.T) {
	size := func(text string) *resource.Quantity {
		if text == "" {
			return nil
		}
		return new(resource.MustParse(text))
	}

	limited := func(memory string) corev1.PodSpec {
		container := corev1.Container{Name: render.ContainerGarage}
		if memory != "" {
			container.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: *size(memory)}
		}
		return corev1.PodSpec{Containers: []corev1.Container{container}}
	}

	for name, c := range map[string]struct{ buffer, spec, template, pod, mapSize, fileSystem, newConfig, want string }{
		"buffer fits":              {buffer: "1Gi", spec: "2Gi", pod: "512Mi"},
		"buffer exceeds the limit": {buffer: "1Gi", spec: "1Gi", want: "total 1Gi, but the memory limit of a is 1Gi"},
		"limit from a LimitRange":  {buffer: "1Gi", pod: "512Mi", want: "the memory limit of a is 512Mi"},
		"limit is being removed":   {buffer: "1Gi", template: "512Mi", pod: "512Mi"},
		"map fits":                 {mapSize: "2Gi", fileSystem: "2Gi", newConfig: "b"},
		"map is below usage":       {mapSize: "512Mi", fileSystem: "2Gi", newConfig: "b", want: "already uses that much"},
		"snapshots exceed the map": {mapSize: "512Mi", fileSystem: "2Gi"},
		"file system is shared":    {mapSize: "512Mi", fileSystem: "1Ti", newConfig: "b"},
	} {
		cluster := &v1beta2.GarageCluster{}
		set := &appsv1.StatefulSet{}
		pvc := corev1.PersistentVolumeClaim{}
		cluster.Spec.Blocks.RAMBufferMax = size(c.buffer)
		cluster.Spec.Database = &v1beta2.DatabaseSpec{LMDBMapSize: size(c.mapSize)}
		cluster.Spec.Storage.Resources = &limited(c.spec).Containers[0].Resources
		set.Spec.Template.Spec = limited(c.template)
		pvc.Name = "metadata-a-0"
		pvc.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: *size("2Gi")}
		node := observe.Node{
			GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, PVCs: []corev1.PersistentVolumeClaim{pvc},
			Workload: statefulset.Workload{Set: set}, Pod: &corev1.Pod{Spec: limited(c.pod)},
		}
		if c.fileSystem != "" {
			node.GarageNode.Status.MetadataPartition = &v1beta1.Partition{Total: size(c.fileSystem), Available: size("1Gi")}
		}
		rendered := map[string]render.Node{"a": {ConfigHash: c.newConfig}}
		got := wait.Describe(checkLimits(observe.Snapshot{Cluster: cluster, Rendered: rendered}, node))

		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
