package status

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render/podextras"
)

// PodExtras is the result of validating the extra containers and volumes.
type PodExtras struct {
	// Checked is false if the reconcile did not validate them.
	Checked bool
	// Invalid is the first problem, or nil.
	Invalid *podextras.Error
}

// podExtrasValid builds the PodExtrasValid condition, or keeps the previous one if the extras were not validated.
func (r Report) podExtrasValid() []metav1.Condition {
	const kind = v1beta2.ConditionPodExtrasValid
	switch {
	case r.PodExtras.Invalid != nil:
		return []metav1.Condition{condition(kind, metav1.ConditionFalse, r.PodExtras.Invalid.Reason,
			joinSentences(r.PodExtras.Invalid.Error(), "The Pods keep running unchanged until this is corrected."))}
	case r.PodExtras.Checked:
		return []metav1.Condition{
			condition(kind, metav1.ConditionTrue, v1beta2.ReasonValid, "All extra containers and volumes are valid."),
		}
	}
	return previousConditions(r.Cluster.Status.Conditions, kind)
}

// problemOf returns why the extras of the named GarageNode are invalid, or "".
func (e PodExtras) problemOf(node string) string {
	if e.Invalid == nil || e.Invalid.Node != node {
		return ""
	}
	return e.Invalid.Error()
}
