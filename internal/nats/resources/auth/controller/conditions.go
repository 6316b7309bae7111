package controller

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// gateResigned waits for the JWTs of a retiring key to be signed again, once the servers accept the new key.
var gateResigned = wait.Gate{Name: "RetiringKeysUnused", Patience: wait.Delegated, Reason: "RetiringKeysInUse"}

// untilNextSecond returns the delay after which a JWT gets a later time of issue.
func untilNextSecond(s *resource.Session) time.Duration {
	return time.Second - time.Duration(s.Clock.Now().Nanosecond())
}

// skipSameSecond postpones a reconcile that needs a second JWT within one second.
func skipSameSecond(s *resource.Session) func(error) error {
	return func(err error) error {
		if errors.Is(err, claims.ErrSameSecond) {
			return resource.Skip(untilNextSecond(s), err.Error())
		}
		return err
	}
}

// retryIf selects the retry period instead of the resync period.
func retryIf(s *resource.Session, waiting bool) {
	if waiting {
		s.RequeueAfter(s.RetryPeriod)
	}
}

// setUnknown sets a condition to Unknown.
func setUnknown(s *resource.Session, conditionType, reason, message string) {
	s.SetConditions(metav1.Condition{
		Type:    conditionType,
		Status:  metav1.ConditionUnknown,
		Reason:  reason,
		Message: message,
	})
}

// copyCondition repeats a condition of another object, or removes it if that object lacks it.
func copyCondition(s *resource.Session, conditionType string, from metav1.Condition) {
	from.ObservedGeneration = 0
	if from.Type == "" {
		s.RemoveConditions(conditionType)
	} else {
		s.SetConditions(from)
	}
}

// setReferences sets ReferencesResolved from the result of resolving a reference.
func setReferences(s *resource.Session, err error) {
	reason, message := v1beta1.ReasonResolved, ""
	if refs.IsDenied(err) {
		reason, message = v1beta1.ReasonNoGrant, err.Error()
	} else if err != nil {
		reason, message = cmp.Or(resource.ReasonOf(err), s.FailureReason), err.Error()
	}
	s.SetCondition(v1beta1.ConditionReferencesResolved, err == nil, reason, message)
}

// setRetiring sets RetiringKeysInUse from the names of the objects that still depend on a retiring key.
func setRetiring(s *resource.Session, dependents []string) {
	reason := v1beta1.ReasonNoneInUse
	message := "This covers only the controller's JWTs. Another signer, such as an auth callout service, is not checked."
	slices.Sort(dependents)
	if len(dependents) > 0 {
		reason, message = v1beta1.ReasonInUse, fmt.Sprintf(
			"%d JWTs may still depend on a retiring key: %s. They are re-signed when every server accepts the new key.",
			len(dependents), msgfmt.Names(dependents))
		s.AddWaits(wait.Operation{Name: "KeyRotation"}.Waits(gateResigned.Closed(message))...)
	}
	s.SetCondition(v1beta1.ConditionRetiringKeysInUse, len(dependents) > 0, reason, message)
	retryIf(s, len(dependents) > 0)
}

// setCalloutEncrypted sets CalloutEncrypted from the callout that was signed.
func setCalloutEncrypted(s *resource.Session, callout jwt.ExternalAuthorization) {
	const condition = v1beta1.ConditionCalloutEncrypted
	switch {
	case !callout.IsEnabled():
		s.RemoveConditions(condition)
	case callout.XKey == "":
		s.SetCondition(condition, false, v1beta1.ReasonLoginsExposed, "Other clients and the streams of this account can "+
			"capture logins. Give the callout service a curve key, and set spec.authCallout.xkey.")
	default:
		s.SetCondition(condition, true, v1beta1.ReasonEncrypted, "The account JWT has an xkey.")
	}
}

// findCondition returns the condition of the given type, or the zero value.
func findCondition(conditions []metav1.Condition, conditionType string) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(conditions, conditionType), metav1.Condition{})
}

// progressReasons describe a normal wait, so their events are not warnings.
var progressReasons = []string{
	v1beta1.ReasonPending, v1beta1.ReasonRevoking, v1beta1.ReasonDistributing, v1beta1.ReasonKicking,
	v1beta1.ReasonNoSystemConnection,
}

// eventRules selects the conditions that are or were abnormal, so that creating a valid object emits no event.
func eventRules(previous, next []metav1.Condition) (rules events.Rules) {
	for _, abnormal := range []metav1.Condition{
		{Type: v1beta1.ConditionReady, Status: metav1.ConditionFalse},
		{Type: v1beta1.ConditionDistributed, Status: metav1.ConditionFalse},
		{Type: v1beta1.ConditionCalloutEncrypted, Status: metav1.ConditionFalse},
		{Type: v1beta1.ConditionQuotaAvailable, Status: metav1.ConditionFalse},
		{Type: v1beta1.ConditionRetiringKeysInUse, Status: metav1.ConditionTrue},
	} {
		after := findCondition(next, abnormal.Type)
		if after.Status == abnormal.Status || findCondition(previous, abnormal.Type).Status == abnormal.Status {
			rules.Types = append(rules.Types, abnormal.Type)
		}
		failing := after.Status == metav1.ConditionFalse && after.Status == abnormal.Status
		if failing && !slices.Contains(progressReasons, after.Reason) {
			rules.Warnings = append(rules.Warnings, after.Reason)
		}
	}
	return rules
}
