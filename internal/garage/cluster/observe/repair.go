package observe

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// LastCrash returns the last exit of a Garage container that keeps failing, or nil.
func (n Node) LastCrash() *corev1.ContainerStateTerminated {
	garage := pods.Container(n.Pod, render.ContainerGarage)
	if garage == nil || garage.Ready || n.Pod.DeletionTimestamp != nil {
		return nil
	}
	return cmp.Or(garage.State.Terminated, garage.LastTerminationState.Terminated)
}

// OptionStaleReads follows the token of a RepairRequest to accept stale reads.
const OptionStaleReads = ",accept-stale-reads"

// RepairRequest returns the request to repair the node's metadata database. It names the node and the last Pod in
// which Garage responded.
func (n Node) RepairRequest() consent.Consent {
	pod := cmp.Or(n.GarageNode.Status.ObservedPodUID, n.GarageNode.UID)
	return consent.Consent{
		On:      n.GarageNode,
		Key:     v1beta2.AnnotationRepairMetadata,
		Token:   fmt.Sprintf("%s/%.8s", LossTarget(n.GarageNode), pod),
		Options: []string{OptionStaleReads},
	}
}

// RepairRemedy returns the remedy of making the RepairRequest.
func (n Node) RepairRemedy(text string) wait.Remedy {
	return n.RepairRequest().Remedy(text).ByPlugin("repair", n.Name(), "-n", n.GarageNode.Namespace)
}

// CancelRepair returns the remedy of withdrawing the RepairRequest.
func (n Node) CancelRepair(text string) wait.Remedy {
	return n.RepairRequest().Withdraw(text).ByPlugin("repair", n.Name(), "-n", n.GarageNode.Namespace, "--cancel")
}

// Repairing reports whether a repair of the node's metadata database has started and not ended.
func (n Node) Repairing() bool { return n.GarageNode.Status.Repair.Step != "" }

// StoppedForRepair reports whether a metadata repair is at a step during which Garage must not run.
func (n Node) StoppedForRepair() bool {
	return n.Repairing() && n.GarageNode.Status.Repair.Step != v1beta1.RepairCatchingUp
}

// CanListKeys reports whether the member reaches half of all nodes, including gateways. S3 does not need that many.
func (p Process) CanListKeys() bool {
	return 2*p.RolesUp() >= len(p.Layout.Roles)
}
