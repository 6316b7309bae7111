package lostnode

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateRemoved waits for the PVCs and the GarageNode of a lost node to disappear, after the operator has deleted them.
var gateRemoved = wait.Gate{
	Name: "LostObjectsRemoved", Patience: wait.Brief, Reason: string(v1beta2.RecoveryWaitingForReplacement),
}

// Terms say what a request to replace a node consents to. They end the value of the replace-lost-node annotation.
type Terms string

const (
	// AnyLoss accepts the loss of whatever exists only on the node.
	AnyLoss Terms = ""
	// NoLoss confirms a prompt that reported no loss of data. The request waits while that is not true.
	NoLoss Terms = ",no-loss"
	// automatic is for a request that no user has made. It is withdrawn unless its conditions still hold.
	automatic Terms = ",automatic"
)

// Replacement returns the annotations that request the whole replacement of a lost node. The plugin and automatic
// recovery both set these.
func Replacement(node observe.Node, terms Terms) map[string]string {
	annotations := map[string]string{}
	for _, part := range append(observe.LossOf(node.GarageNode, observe.RecordedID(node.GarageNode)), replacement(node)) {
		annotations[part.Key] = part.Token
	}
	annotations[v1beta2.AnnotationReplaceLostNode] += string(terms)
	return annotations
}

func isRequestedAs(node observe.Node, terms Terms) bool {
	return strings.HasSuffix(consent.Value(node.GarageNode, v1beta2.AnnotationReplaceLostNode), string(terms))
}

// exceedsConsent reports whether the node was given up on the promise that nothing is lost, which no longer holds.
func exceedsConsent(snap observe.Snapshot, node observe.Node) bool {
	return isRequestedAs(node, NoLoss) && WhyLossPossible(snap, node) != ""
}

// RequestAnnotations returns the annotations to remove in order to withdraw a declaration of a loss.
func RequestAnnotations() []string {
	return []string{
		v1beta2.AnnotationDrain, v1beta2.AnnotationAcknowledgeLostSource, v1beta2.AnnotationRemoveLostRole,
		v1beta2.AnnotationReplaceLostNode, v1beta2.AnnotationLostSourceRefused,
	}
}

func replacement(node observe.Node) consent.Consent {
	return consent.Consent{
		On:      node.GarageNode,
		Key:     v1beta2.AnnotationReplaceLostNode,
		Token:   string(observe.RecordedID(node.GarageNode)),
		Options: []string{string(NoLoss), string(automatic)},
	}
}

// hasInvalidReplacement reports whether the request to replace the node has an unknown value. "false" is no request.
func hasInvalidReplacement(node observe.Node) bool {
	request := replacement(node)
	return consent.Value(request.On, request.Key) != "" && !request.Given()
}

// IsGenerated reports whether the operator has created the GarageNode from spec.storage.replicas and still manages it.
// It deletes no other lost GarageNode, because it could not create that again.
func IsGenerated(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	_, hasOrdinal := render.Ordinal(node)
	return hasOrdinal && metav1.IsControlledBy(node, cluster) && render.Policy(cluster) != v1beta2.LayoutPolicyManual
}

// isReplaced reports whether the status records the request to replace the lost node with this ID.
func isReplaced(cluster *v1beta2.GarageCluster, id adminapi.NodeID) bool {
	lost, _ := observe.LostRecord(cluster, id)
	return ptr.Deref(lost.Replace, false)
}

// replacedPVCs returns the node's PVCs that are marked with the ID of a lost node that is being replaced. They belong
// to the replacement if the user has deleted the lost GarageNode first.
func replacedPVCs(cluster *v1beta2.GarageCluster, node observe.Node) []corev1.PersistentVolumeClaim {
	return lists.Filter(node.ManagedPVCs(), func(pvc corev1.PersistentVolumeClaim) bool {
		return isReplaced(cluster, adminapi.NodeID(pvc.Annotations[v1beta2.AnnotationLostNodeID]))
	})
}

// removeLostNode plans the deletion of a stopped lost node's PVCs and GarageNode, and returns what that waits for. It
// returns the zero Wait if the next step is the user's.
func (d *decision) removeLostNode(node observe.Node) wait.Wait {
	if !isReplaced(d.Cluster, observe.RecordedID(node.GarageNode)) {
		return wait.Wait{}
	}

	deleted, unretained := d.planPVCDeletion(node)
	switch {
	case unretained.Blocks():
		return unretained
	case !IsGenerated(d.Cluster, node.GarageNode):
		return wait.Wait{}
	case deleted && node.GarageNode.DeletionTimestamp == nil && admitsDeletion(node):
		d.do(DeleteNode, node)
	}
	return gateRemoved.Closed("Deleting the PVCs and the GarageNode of lost node " + node.Name()).With(node.Inspect())
}

// admitsDeletion reports whether the node's status has what the admission policy on DELETE requires.
func admitsDeletion(node observe.Node) bool {
	status := node.GarageNode.Status
	prepared := ptr.Deref(meta.FindStatusCondition(status.Conditions, v1beta1.ConditionDrainPrepared), metav1.Condition{})
	isPrepared := prepared.Reason == v1beta1.ReasonWaitingForReplacement ||
		prepared.Reason == v1beta1.ReasonPreparedForDeletion
	return isPrepared && !ptr.Deref(status.Connected, false)
}

// releaseInheritedPVCs returns the wait of a new node that would start on the PVCs of a lost one. It plans their
// deletion if that was requested.
func (d *decision) releaseInheritedPVCs(node observe.Node) wait.Wait {
	outdated := node.OutdatedPVCs()
	if len(replacedPVCs(d.Cluster, node)) < len(outdated) {
		return awaitPVCDeletion(node)
	}
	if _, unretained := d.planPVCDeletion(node); unretained.Blocks() {
		return unretained
	}
	return gateRemoved.Closedf("%s starts when PVC %s of the lost node is gone", node.Name(), msgfmt.Names(outdated)).With(
		wait.Do("Check the finalizers of the PVC, and the Pods that use it",
			wait.Kubectl("describe", node.PVC(outdated[0]))...))
}

// planPVCDeletion deletes the replaced PVCs once all their volumes are retained. It reports whether all of the node's
// PVCs are retained and deleted, and returns the wait for the volumes that the operator cannot retain.
func (d *decision) planPVCDeletion(node observe.Node) (deleted bool, unretained wait.Wait) {
	pvcs := replacedPVCs(d.Cluster, node)
	unretained, checked := d.checkRetained(pvcs)
	if !checked || unretained.Blocks() {
		return false, unretained
	}

	if slices.ContainsFunc(pvcs, isNotDeleted) {
		d.do(DeletePVCs, node)
		return false, wait.Wait{}
	}
	return len(pvcs) == len(node.ManagedPVCs()), wait.Wait{}
}

// refilledPVCs returns the deleted PVCs of a node that automatic recovery is refilling. No user has given them up.
func refilledPVCs(cluster *v1beta2.GarageCluster, node observe.Node) []corev1.PersistentVolumeClaim {
	var latest common.RecoveryRecord
	for _, action := range cluster.Status.AutomaticRecovery.Actions {
		if action.Member == node.Name() {
			latest = action
		}
	}

	if latest.Action != common.RecoveryRefill || latest.FinishedAt != nil {
		return nil
	}
	return slices.DeleteFunc(node.ManagedPVCs(), isNotDeleted)
}

// checkRetained returns what keeps the volumes of the PVCs from being retained, and whether all have been checked.
func (d *decision) checkRetained(pvcs []corev1.PersistentVolumeClaim) (unretained wait.Wait, checked bool) {
	for _, pvc := range pvcs {
		w, checked := d.Retention[pvc.UID]
		if !checked {
			return wait.Wait{}, false
		}
		if w.Blocks() {
			unretained = w.With(unretained.Remedies...) // the commands for all volumes
			unretained.Gate.Reason = v1beta2.ReasonRecoveryBlocked
		}
	}
	return unretained, true
}

func isNotDeleted(pvc corev1.PersistentVolumeClaim) bool { return pvc.DeletionTimestamp == nil }

// retainVolumes returns Input.Retention. It includes the PVCs that something else has deleted, such as a provisioner,
// because the operator's finalizer still keeps their volumes.
func retainVolumes(ctx context.Context, env step.Env, snap observe.Snapshot) (map[types.UID]wait.Wait, error) {
	retention := map[types.UID]wait.Wait{}
	for _, node := range snap.Nodes {
		for _, pvc := range append(replacedPVCs(snap.Cluster, node), refilledPVCs(snap.Cluster, node)...) {
			w, err := localvolume.Retain(ctx, env.Client, env.Live, &pvc)
			if err != nil {
				return nil, err
			}
			retention[pvc.UID] = w
		}
	}
	return retention, nil
}

func deletePVCs(ctx context.Context, env step.Env, pvcs []corev1.PersistentVolumeClaim) error {
	for _, pvc := range lists.Filter(pvcs, isNotDeleted) {
		if err := env.Applier.Delete(ctx, &pvc, apply.At(&pvc)); err != nil {
			return err
		}
	}
	return nil
}
