package status

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/redact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Set returns a new condition list with exactly the wanted conditions, in order. A condition keeps a non-zero
// ObservedGeneration, which lets callers carry it over without re-evaluating it. The others get generation.
//
// LastTransitionTime is copied from previous while the status is unchanged, so that steady state needs no write. New
// times are truncated to seconds, as the API server stores them. Messages are redacted, and truncated to
// wait.MaxMessage runes.
func Set(previous []metav1.Condition, generation int64, now time.Time, wanted ...metav1.Condition) []metav1.Condition {
	var next []metav1.Condition
	for _, want := range wanted {
		condition := metav1.Condition{
			Type:               want.Type,
			Status:             want.Status,
			Reason:             want.Reason,
			Message:            truncate(redact.Text(want.Message)),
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

func truncate(message string) string {
	if runes := []rune(message); len(runes) > wait.MaxMessage {
		return string(runes[:wait.MaxMessage-1]) + "…"
	}
	return message
}
