package lostnode

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// scaledToZero gives n2 a claim template for its metadata, and mounts its data PVC by name.
func scaledToZero(in *Input) {
	set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(0))}}
	set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "metadata"}}}
	set.Spec.Template.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-n2-0"},
	}}}

	in.Nodes[2].Workload = statefulset.Workload{Node: in.Nodes[2].GarageNode, Set: set}
	in.Nodes[2].Pod = nil
}

func TestStoppedNodeGetsTheCommandsToMoveItsVolumes(t *testing.T) {
	const release = `patch pv old .*Retain.*can discard.*patch pvc metadata-n2-0 .*"uid":"uid-metadata-n2-0"`
	const adopt = "annotate pvc metadata-n2-0 .*annotate pvc data-n2-0 .*holdfast.dev/adopt=GarageCluster/g"
	clusterSuspended := func(in *Input) { in.Cluster.Spec.Maintenance.Suspended = new(true) }
	nodeSuspended := func(in *Input) { in.Nodes[2].GarageNode.Spec.Maintenance.Suspended = new(true) }
	withPolicy := func(in *Input) {
		in.Permitted = true
		in.Cluster.Spec.AutomaticRecovery.Enabled = true
	}
	withoutPVCs := func(in *Input) { in.Nodes[2].PVCs = nil }
	released := func(in *Input) { in.Nodes[2].PVCs[0].Finalizers = nil }

	for name, tc := range map[string]struct {
		change       change
		want         string
		suggestsLoss bool
	}{
		"long copy":         {change: all(clusterSuspended, unseenFor(600)), want: "^$"},
		"deleted":           {change: all(clusterSuspended, deletedPVC("metadata")), want: release},
		"node is suspended": {change: all(nodeSuspended, withPolicy, deletedPVC("metadata")), want: release},
		"still mounted":     {change: all(clusterSuspended, deletedPVC("metadata"), released), want: "describe pvc"},
		"released":          {change: all(clusterSuspended, withoutPVCs), want: adopt},
		"released, resumed": {change: withoutPVCs, want: adopt},
		"deleted, resumed":  {change: deletedPVC("metadata"), want: release, suggestsLoss: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			in := healthy()
			in.Nodes[2].PVCs[0].Spec.VolumeName = "old"
			all(down, scaledToZero, tc.change)(in)

			plan := Decide(*in)

			message := wait.Describe(plan.Waits()...)
			g.Expect(plan.Actions).To(gomega.BeEmpty())
			g.Expect(message).To(gomega.MatchRegexp(tc.want))
			g.Expect(strings.Contains(message, "--lost")).To(gomega.Equal(tc.suggestsLoss), message)
		})
	}
}

func TestPoolMemberThatWasOutOfServiceSuggestsNoLoss(t *testing.T) {
	inPool := func(in *Input) {
		member := in.Nodes[2].GarageNode
		member.Name = render.MemberName(in.Cluster.Name, "ssd", "worker")
		member.Spec = v1beta1.GarageNodeSpec{
			Backing: v1beta1.BackingNodeLocalPool, NodeLocalPoolName: "ssd", KubernetesNodeName: "worker",
		}
		member.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(in.Cluster, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)),
		}
	}
	requested := func(in *Input) {
		in.Cluster.Annotations = map[string]string{v1beta2.AnnotationOutOfService: "ssd/worker"}
	}
	withoutPod := func(in *Input) { in.Nodes[2].Pod = nil }
	gated := func(in *Input) { in.Nodes[2].Pod.Spec.SchedulingGates = []corev1.PodSchedulingGate{{}} }
	scheduled := func(ago time.Duration) change {
		return func(in *Input) {
			in.Nodes[2].Pod.Status.Conditions = []corev1.PodCondition{{
				Type: corev1.PodScheduled, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-ago)),
			}}
		}
	}

	for name, tc := range map[string]struct {
		change       change
		suggestsLoss bool
	}{
		"out of service":        {change: all(requested, withoutPod), suggestsLoss: false},
		"no Pod and no request": {change: withoutPod, suggestsLoss: true},
		"about to be admitted":  {change: gated, suggestsLoss: false},
		"starting":              {change: scheduled(time.Second), suggestsLoss: false},
		"failed to start":       {change: scheduled(poolPodStartup), suggestsLoss: true},
	} {
		in := healthy()
		all(inPool, down, unseenFor(3600), tc.change)(in)

		message := wait.Describe(Decide(*in).Waits()...)

		if strings.Contains(message, "--lost") != tc.suggestsLoss {
			t.Errorf("%s: message = %q, want it to suggest a loss: %t", name, message, tc.suggestsLoss)
		}
	}
}
