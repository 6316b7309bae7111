package lostnode

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A user who scales a node to zero and deletes its PVCs may be moving their files. Only the node's next start shows
// whether anything is lost, so this file reports the commands that lead there.

// gateProvided waits for the user to recreate and adopt the PVCs of a node that is scaled to zero.
var gateProvided = wait.Gate{Name: "PVCsProvided", Reason: "WaitingForPVCs"}

// stoppedWorkload returns the node's StatefulSet, and whether it is scaled to zero and has no Pod left.
func stoppedWorkload(node observe.Node) (statefulset.Workload, bool) {
	workload, isStatefulSet := node.Workload.(statefulset.Workload)
	return workload, isStatefulSet && node.Pod == nil && workload.IsScaledToZero()
}

// isInMaintenance reports whether the user keeps the node stopped, so that neither its absence nor a deleted PVC
// suggests a loss.
func (d *decision) isInMaintenance(node observe.Node) bool {
	_, isStopped := stoppedWorkload(node)
	isSuspended := node.IsSuspended() || d.Cluster.Spec.Maintenance.IsSuspended()
	return (isStopped && isSuspended) || d.IsOutOfService(node)
}

// poolPodStartup is the time in which a scheduled Pod normally starts Garage and reconnects.
const poolPodStartup = 2 * time.Minute

// isPoolPodStarting reports whether a pool member's Pod has not had the time to run yet. A member that returns to
// service has been down for long, which suggests no loss.
func (d *decision) isPoolPodStarting(node observe.Node) bool {
	if !node.GarageNode.InPool() || node.Pod == nil {
		return false
	}

	justScheduled := slices.ContainsFunc(node.Pod.Status.Conditions, func(c corev1.PodCondition) bool {
		isRecent := d.Now.Sub(c.LastTransitionTime.Time) < poolPodStartup
		return c.Type == corev1.PodScheduled && c.Status == corev1.ConditionTrue && isRecent
	})
	return node.HasNoAdmittedPod() || justScheduled
}

// reportAwaitedPVCs reports each PVC without which a node that is scaled to zero does not start.
func (d *decision) reportAwaitedPVCs(node observe.Node) {
	workload, isStopped := stoppedWorkload(node)
	if !isStopped {
		return
	}

	for _, name := range node.AwaitedPVCs {
		d.report(node, d.awaitAdoption(name))
	}
	for _, name := range workload.ManagedPVCs() {
		switch pvc := node.PVC(name); {
		case pvc == nil:
			d.report(node, d.awaitAdoption(name))
		case pvc.DeletionTimestamp != nil:
			d.report(node, awaitRelease(pvc))
		}
	}
}

// awaitAdoption returns the wait for a PVC that the snapshot lacks. It may exist without the node's labels.
func (d *decision) awaitAdoption(name string) wait.Wait {
	adopt := consent.Consent{
		On:    consent.Object("PersistentVolumeClaim", d.Cluster.Namespace, name, nil),
		Key:   owner.AnnotationAdopt,
		Token: v1beta2.KindGarageCluster + "/" + d.Cluster.Name,
	}
	return gateProvided.Closed("PVC " + name + " is missing or not adopted").With(adopt.Remedy(
		"Create " + name + " and finish copying the old volume. An empty PVC counts as a lost disk. Then adopt it"))
}

// awaitRelease returns the wait for a deleted PVC. The command names its UID, so that it cannot release a successor.
func awaitRelease(pvc *corev1.PersistentVolumeClaim) wait.Wait {
	if !slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim) {
		return gateProvided.Closed("PVC " + pvc.Name + " is still terminating").With(
			wait.Do("Check its finalizers, and the Pods that use it", wait.Kubectl("describe", pvc)...))
	}

	w := gateProvided.Closed("The operator's finalizer keeps the deleted PVC " + pvc.Name)
	if pvc.Spec.VolumeName != "" {
		w = w.With(wait.Do("To move the files of "+pvc.Name+", first keep its volume", "kubectl", "patch", "pv",
			pvc.Spec.VolumeName, "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`))
	}

	patch := fmt.Sprintf(`{"metadata":{"uid":%q,"$deleteFromPrimitiveList/finalizers":[%q,%q]}}`,
		pvc.UID, v1beta2.FinalizerClaim, v1beta2.FinalizerStorageRollout)
	return w.With(wait.Do("Once its volume is kept or copied, release "+pvc.Name+" in order to recreate it",
		wait.Kubectl("patch", pvc, "-p", patch)...).
		Discarding(loss.Whole("the volume, unless it was kept, of PVC", pvc.Name)))
}
