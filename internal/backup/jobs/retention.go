package jobs

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Retention returns the rules by which a Job prunes the schedule's current destination.
func Retention(schedule *v1alpha1.HoldfastBackupSchedule) task.Retention {
	const day = 24 * time.Hour
	rules := schedule.Spec.Retention
	policy := task.Retention{
		KeepLast: int(rules.KeepLast), KeepFor: time.Duration(rules.KeepDays) * day,
		KeepDailyFor: time.Duration(rules.KeepDaily) * day, Writer: string(schedule.UID),
		Released: strings.ReplaceAll(consent.Value(schedule, v1alpha1.AnnotationAcceptCopyLoss), " ", ""),
	}
	ownPrefix := Adoption(schedule, "")
	run, isOwn := strings.CutPrefix(consent.Value(schedule, v1alpha1.AnnotationAcceptRunAdoption), ownPrefix)
	if isOwn && task.IsRunName(run) {
		policy.AdoptUntil = run
	}
	return policy
}

// Adoption returns the value of v1alpha1.AnnotationAcceptRunAdoption that covers the run and all earlier ones. It
// depends on the UID and the destination, so that it is no consent for a copy of the schedule, or for runs elsewhere.
func Adoption(schedule *v1alpha1.HoldfastBackupSchedule, run string) string {
	return digest.Of([]any{schedule.UID, schedule.Spec.Destination})[:12] + "/" + run
}

// Lasting adapts the remedy of a consent that must stay on the schedule until a backup has used it. Flux removes what
// kubectl's default field manager wrote.
func Lasting(remedy wait.Remedy) wait.Remedy {
	remedy.Command = slices.Insert(remedy.Command, len(remedy.Command)-1, "--field-manager=flux-client-side-apply")
	return remedy
}
