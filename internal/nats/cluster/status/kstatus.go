package status

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// kstatusConditions translates Progressing for kstatus. Ready stays True during a rollout and after a refused change,
// so Flux would otherwise consider the spec applied. A missing reference is not Stalled, because the same sync may
// still create it.
func kstatusConditions(progress metav1.Condition) []metav1.Condition {
	kind := v1beta1.ConditionReconciling
	switch progress.Reason {
	case v1beta1.ReasonUpToDate:
		return nil
	case v1beta1.ReasonUnsupportedSpec, v1beta1.ReasonGatewayWithoutTLS, v1beta1.ReasonOwnMetaGroup,
		v1beta1.ReasonTrustInvalid, v1beta1.ReasonAccountTrustInvalid, v1beta1.ReasonLeafRemoteInvalid,
		v1beta1.ReasonScaleDownBlocked, v1beta1.ReasonReplacementBlocked, v1beta1.ReasonExpansionBlocked,
		v1beta1.ReasonLimitBelowUsage, v1beta1.ReasonEncryptionKeyChanged, v1beta1.ReasonAccountInUse,
		v1beta1.ReasonAccountsNotLoaded:
		kind = v1beta1.ConditionStalled
	}
	return []metav1.Condition{condition(kind, metav1.ConditionTrue, progress.Reason, progress.Message)}
}
