package scheduling

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateAdmitted waits for a quota or policy to admit a member's Pod. A quota can still count the previous Pod for a few
// seconds.
var GateAdmitted = wait.Gate{Name: "PodAdmitted", Patience: 30 * time.Second}

// admissionError matches the API server's wording for a refusal. An event has no other trace of the error's type.
var admissionError = regexp.MustCompile(`" is (forbidden|invalid): |denied the request`)

// CheckAdmitted blocks if the API server refuses a member's Pod. failure is the result of pods.CreateFailure.
func CheckAdmitted(namespace, member, failure string) wait.Wait {
	w := GateAdmitted.If(admissionError.MatchString(failure), "Kubernetes refuses the Pod of "+member+": "+failure)
	return w.On(member).With(wait.Do("Correct the quota, the policy or the spec. Kubernetes then tries again by itself",
		"kubectl", "get", "events", "-n", namespace, "--field-selector", "reason=FailedCreate"))
}

// IsRefusedByPolicy reports whether the waits of a status show a lasting refusal of the member's Pod for what it
// contains. A quota only counts.
func IsRefusedByPolicy(waits common.Waits, member string) bool {
	return slices.ContainsFunc(waits, func(w common.Wait) bool {
		isLasting := w.Gate == GateAdmitted.Name && w.NeedsUser && slices.Contains(w.Members, member)
		return isLasting && !strings.Contains(w.Cause, "exceeded quota") // the API server's wording
	})
}
