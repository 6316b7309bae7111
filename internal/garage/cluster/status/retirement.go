package status

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// fillRetirement sets status.siteRetirement and returns the StorageDrainReady condition. During a retirement, reason
// Completed refers to the site and never to one node.
func (r Report) fillRetirement(next *v1beta2.GarageClusterStatus) metav1.Condition {
	const kind = v1beta2.ConditionStorageDrainReady
	ofNode := r.drainReady(next.StorageDrain)
	if r.Retirement == nil {
		return ofNode
	}

	next.SiteRetirement = r.Retirement.Record
	switch {
	case !r.Cluster.RetirementRequested():
		return ofNode
	case next.SiteRetirement == nil:
		return condition(kind, metav1.ConditionFalse, v1beta2.ReasonRetirementBlocked,
			msgfmt.Because("The site cannot retire", r.message(retiresite.Operation)))
	case next.SiteRetirement.CompletedAt != nil:
		return condition(kind, metav1.ConditionTrue, v1beta2.ReasonCompleted,
			"All data of this site is on the other sites. The GarageCluster can be deleted.")
	case r.Drain != nil && ofNode.Status == metav1.ConditionFalse:
		return ofNode
	}
	return condition(kind, metav1.ConditionFalse, v1beta2.ReasonDraining,
		"The site is retiring; "+r.message(retiresite.Operation))
}

// withRetirement replaces the Ready condition of a site that is retiring, or must retire before it is deleted.
func (r Report) withRetirement(ready metav1.Condition) metav1.Condition {
	switch {
	case r.Cluster.DeletionTimestamp != nil && (!r.Cluster.IsRetiring() || r.failure() != ""):
		return condition(ready.Type, metav1.ConditionFalse, v1beta2.ReasonDeleting,
			joinSentences(wait.Describe(r.awaitRetirement()), r.failure()))
	case r.Cluster.IsRetiring() && r.failure() == "":
		return condition(ready.Type, metav1.ConditionFalse, v1beta2.ReasonSiteRetiring,
			joinSentences("The site is leaving the federation.", r.message(retiresite.Operation)))
	}
	return ready
}

var (
	// gateRetired waits for the user to retire a federated site that was deleted, or to give up its data.
	gateRetired = wait.Gate{Name: "RetirementRequested", Reason: v1beta2.ReasonDeleting}
	// gateSiteDeleted waits for the deletion of the GarageCluster of a retired site.
	gateSiteDeleted = wait.Gate{Name: "RetiredSiteDeleted", Reason: v1beta2.ReasonSiteRetiring}
)

func (r Report) awaitRetirement() wait.Wait {
	request := consent.Consent{On: r.Cluster, Key: v1beta2.AnnotationDrain, Token: consent.True}
	return gateRetired.Closed("The deletion waits until the site is retired, or spec.deletionPolicy is Destroy").With(
		request.Remedy("Set the policy to Drain, and retire the site"),
		retiresite.Destroy("If the namespace is being deleted, only Destroy works and it deletes the PVCs; to keep the "+
			"data, first set the reclaim policy of their PersistentVolumes to Retain"))
}

// CheckRetirementSpelling is closed if the cluster's drain annotation is ignored only because of its case. A
// GarageNode accepts any case, but the admission policy that guards the deletion of a site does not.
func CheckRetirementSpelling(cluster *v1beta2.GarageCluster) wait.Wait {
	request := consent.Consent{On: cluster, Key: v1beta2.AnnotationDrain, Token: consent.True}
	value := cluster.Annotations[request.Key]
	if cluster.RetirementRequested() || !strings.EqualFold(value, consent.True) {
		return wait.Wait{}
	}
	return gateDrainRequest.Closed("The site is not being retired").With(
		request.Withdraw("Remove the annotation"), request.Remedy("Set it to true to retire the site"))
}

func (r Report) retirementWaits() []wait.Wait {
	operation := wait.Operation{Name: retiresite.Operation}
	deleted := r.Cluster.DeletionTimestamp != nil
	plan := r.Retirement
	switch {
	case deleted && !r.Cluster.RetirementRequested():
		return operation.Waits(r.awaitRetirement())
	case plan == nil:
		return nil
	case plan.Record != nil && plan.Record.CompletedAt != nil:
		return operation.Running(gateSiteDeleted.If(!deleted, "all data of this site is on the other sites").With(
			wait.Do("Delete the GarageCluster", wait.Kubectl("delete", r.Cluster)...)))
	}
	return operation.Waits(plan.Waiting, CheckRetirementSpelling(r.Cluster))
}
