package lostnode

import (
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const declaredLost = "the node is declared lost"

// discards returns what an action on the node gives up, and the user's consent to that.
func discards(snap observe.Snapshot, kind Kind, node observe.Node) (lost loss.Loss, consent string) {
	switch kind {
	case Accept:
		return OnlyOn(snap, node), declaredLost
	case ReleasePVCs:
		_, deleted := deletedPVCs(node)
		return node.Release(deleted...).Loss, "the PVC is deleted and its data is declared lost"
	default:
		return nil, ""
	}
}

// Preview returns what the acknowledgements would discard, and which of them are blocked. One that only waits, for
// example until another member responds, discards later without another confirmation.
func Preview(in Input) (steps preview.Steps) {
	plan := Decide(in)
	for _, node := range in.WithoutLost().WithoutGateways().Nodes {
		var kind Kind
		switch {
		case exceedsConsent(in.Snapshot, node):
		case node.Confirms(v1beta2.AnnotationAcknowledgeLostSource) && hasInvalidReplacement(node):
		case node.Confirms(v1beta2.AnnotationAcknowledgeLostSource) && !mustRefuse(in.Snapshot, node) && !isRefused(node):
			kind = Accept
		case node.Confirms(v1beta2.AnnotationAcceptDataVolumeLoss):
			kind = ReleasePVCs
		}

		lost, consent := discards(in.Snapshot, kind, node)
		steps.Discard(consent, lost)
		for _, finding := range plan.Findings {
			if finding.ID != observe.RecordedID(node.GarageNode) || finding.Gate.Reason != v1beta2.ReasonRecoveryBlocked {
				continue
			}
			if kind == Accept || len(lost) > 0 {
				steps.Add(preview.Wait, wait.Describe(finding.Wait), node.Name())
			} else {
				steps.Add(preview.Blocked, wait.Describe(finding.Wait), node.Name())
			}
		}
	}

	return append(steps, previewRole(in.Snapshot, plan)...)
}

// previewRole is Preview for the declaration on the GarageCluster.
func previewRole(snap observe.Snapshot, plan Plan) (steps preview.Steps) {
	id := PendingRole(snap.Cluster)
	kind := preview.Blocked
	if _, claimed := snap.Nodes.WithID(id); id == "" || claimed {
		return nil
	}
	if !isInUse(snap, id) && !isRoleRefused(snap.Cluster, id) {
		steps.Discard(declaredLost, observe.ReplicasOf(shortID(id)))
		kind = preview.Wait
	}

	for _, finding := range plan.Findings {
		if finding.ID == id {
			steps.Add(kind, wait.Describe(finding.Wait), shortID(id))
		}
	}
	return steps
}
