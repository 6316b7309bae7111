package v1beta2

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// DeletionPolicyDrain blocks the deletion of a federated site until its data has moved to the other sites.
const DeletionPolicyDrain DeletionPolicy = "Drain"

// Reasons for the Ready and StorageDrainReady conditions during the retirement of a site.
const (
	// ReasonSiteRetiring (False) means that the site is leaving its federation, or has left it.
	ReasonSiteRetiring = "SiteRetiring"
	// ReasonRetirementBlocked (False) means that the retirement cannot start.
	ReasonRetirementBlocked = "RetirementBlocked"
)

// SiteRetirement records the drain of all nodes of a federated site.
type SiteRetirement struct {
	// startedAt is when the operator accepted the request.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// pendingNodes names the storage nodes that may still have data.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=512
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	PendingNodes []string `json:"pendingNodes,omitempty"`
	// drainedNodeIds are the nodes whose drain has completed, and that have had no role since.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=512
	// +kubebuilder:validation:items:MinLength=64
	// +kubebuilder:validation:items:MaxLength=64
	DrainedNodeIDs []string `json:"drainedNodeIds,omitempty"`
	// layoutVersion is the latest layout version against which drainedNodeIds was checked.
	// +optional
	// +kubebuilder:validation:Minimum=1
	LayoutVersion int64 `json:"layoutVersion,omitempty"`
	// completedAt is when the site had no data and no role left. The GarageCluster can then be deleted.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
}

// RetirementRequested reports whether the GarageCluster has the drain annotation.
func (c *GarageCluster) RetirementRequested() bool { return c.Annotations[AnnotationDrain] == "true" }

// IsRetiring reports whether a retirement has started and is still requested.
func (c *GarageCluster) IsRetiring() bool {
	return c.Status.SiteRetirement != nil && c.RetirementRequested()
}

// MayTearDown reports whether the GarageCluster was deleted and its deletion policy lets the nodes stop. A federated
// site stores data for the other sites, so without an explicit policy it must retire first, as with policy Drain.
func (c *GarageCluster) MayTearDown() bool {
	retired := c.Status.SiteRetirement != nil && c.Status.SiteRetirement.CompletedAt != nil
	federatedWithoutPolicy := c.Spec.DeletionPolicy == "" && c.IsFederated()
	mustRetire := c.Spec.DeletionPolicy == DeletionPolicyDrain || federatedWithoutPolicy
	return c.DeletionTimestamp != nil && (!mustRetire || retired)
}
