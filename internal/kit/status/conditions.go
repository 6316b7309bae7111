package status

import (
	"cmp"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

// maxMessage limits a condition message, in runes, so that the status does not grow with the cluster.
const maxMessage = 1024

// maxAdviceMessage applies instead to a message with a kubectl command. The way out of a blocked state usually comes
// last, after causes that can fill maxMessage by themselves.
const maxAdviceMessage = 4096

// maxAdoptionMessage applies instead to a message with an adoption command, which must name every object. The API
// allows 32768 characters.
const maxAdoptionMessage = 32000

// Set returns a new condition list with exactly the wanted conditions, in order. A condition keeps a non-zero
// ObservedGeneration, which lets callers carry it over without re-evaluating it. The others get generation.
//
// LastTransitionTime is copied from previous while the status is unchanged, so that steady state needs no write. New
// times are truncated to seconds, as the API server stores them. Messages are redacted, and truncated to
// 1024 runes, or to a higher limit if they have a command.
func Set(previous []metav1.Condition, generation int64, now time.Time, wanted ...metav1.Condition) []metav1.Condition {
	var next []metav1.Condition
	for _, want := range wanted {
		condition := metav1.Condition{
			Type: want.Type, Status: want.Status, Reason: want.Reason, Message: truncate(redact.Text(want.Message)),
			ObservedGeneration: cmp.Or(want.ObservedGeneration, generation),
			LastTransitionTime: metav1.NewTime(now.Truncate(time.Second)),
		}
		if before := meta.FindStatusCondition(previous, want.Type); before != nil && before.Status == want.Status {
			condition.LastTransitionTime = before.LastTransitionTime
		}
		next = append(next, condition)
	}
	return next
}

// CurrentMessage returns the message of the condition of type kind if it has the given reason and generation, and ""
// otherwise. Controllers use it to keep reporting a failure during a retry, so that the condition does not flap.
func CurrentMessage(list []metav1.Condition, generation int64, kind, reason string) string {
	existing := meta.FindStatusCondition(list, kind)
	if existing == nil || existing.Reason != reason || existing.ObservedGeneration != generation {
		return ""
	}
	return existing.Message
}

func truncate(message string) string {
	limit := maxMessage
	if strings.Contains(message, " "+owner.AnnotationAdopt+"=") {
		limit = maxAdoptionMessage
	} else if strings.Contains(message, "kubectl ") {
		limit = maxAdviceMessage
	}
	if runes := []rune(message); len(runes) > limit {
		return string(runes[:limit-1]) + "…"
	}
	return message
}
