package controller

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
)

// summarize copies the outcome of the latest backups to the status, where it outlives their objects. It counts only
// the runs that a restore from the schedule finds. folder is the schedule's current one.
func (s *scheduler) summarize(backups []v1alpha1.HoldfastBackup, folder string) {
	s.followDestination(backups, folder)
	status := &s.object.Status
	for _, backup := range backups {
		done := backup.Status
		if done.StartedAt == nil || done.StartedAt.Before(status.LastVerified.StartedAt) {
			continue
		}
		if done.Destination.HasSameRuns(status.Destination) && done.Path == folder {
			takeRuns(status, done)
		}
		if !done.Phase.IsFinal() {
			continue
		}

		reason := cmp.Or(done.Failure.Reason, v1alpha1.ReasonCompleted)
		result := cmp.Or(outcome(&done.OperationStatus), "The run is verified.")
		s.SetCondition(v1alpha1.ConditionLastBackupSucceeded, done.Phase == v1alpha1.PhaseCompleted, reason,
			fmt.Sprintf("HoldfastBackup %s: %s", backup.Name, result))
		s.repeat(done.Conditions, v1alpha1.ConditionPruned, v1alpha1.ConditionSourcesMatched)
	}
}

// takeRuns records what a backup has seen at the schedule's destination.
func takeRuns(status *v1alpha1.HoldfastBackupScheduleStatus, done v1alpha1.HoldfastBackupStatus) {
	if meta.IsStatusConditionTrue(done.Conditions, v1alpha1.ConditionVerified) {
		status.LastVerified = v1alpha1.Run{Name: done.Run, StartedAt: done.StartedAt, Verified: true, Totals: done.Total}
	}

	hasReadFolder := meta.IsStatusConditionTrue(done.Conditions, v1alpha1.ConditionPruned)
	switch {
	case !done.Phase.IsFinal():
	case len(done.Runs) > 0:
		status.Runs = done.Runs
		status.Inventory = done.Inventory
	case hasReadFolder, done.Failure.Reason == v1alpha1.ReasonWrongKey: // the folder was emptied, or its password changed
		forgetRuns(status)
	}
}

func forgetRuns(status *v1alpha1.HoldfastBackupScheduleStatus) {
	status.LastVerified = v1alpha1.Run{}
	status.Runs = nil
	status.Inventory = v1alpha1.Inventory{}
}

// followDestination moves the runs to status.previous if the schedule no longer leads to them.
func (s *scheduler) followDestination(backups []v1alpha1.HoldfastBackup, folder string) {
	status := &s.object.Status
	current := s.object.Spec.Destination
	described := cmp.Or(status.Destination, lastReadDestination(backups), current)
	describedFolder := cmp.Or(status.Path, folder)
	status.Destination = current
	status.Path = folder
	if described.HasSameRuns(current) && describedFolder == folder {
		return
	}

	if status.Previous.Destination.HasSameRuns(current) && status.Previous.Path == folder { // the edit was reverted
		status.Previous = v1alpha1.PreviousDestination{}
	}
	if newest := newestVerified(status); newest.Name != "" {
		status.Previous = v1alpha1.PreviousDestination{Destination: described, Path: describedFolder, NewestRun: newest}
	}
	forgetRuns(status)
}

// lastReadDestination returns the destination that a status without status.destination describes, or zero.
func lastReadDestination(backups []v1alpha1.HoldfastBackup) v1alpha1.Destination {
	for _, backup := range slices.Backward(backups) {
		if len(backup.Status.Runs) > 0 {
			return backup.Status.Destination
		}
	}
	return v1alpha1.Destination{}
}

// newestVerified returns the newest run that has a verified copy, or zero.
func newestVerified(status *v1alpha1.HoldfastBackupScheduleStatus) v1alpha1.Run {
	for _, run := range slices.Backward(status.Runs) {
		if run.Verified && run.Name >= status.LastVerified.Name {
			return run
		}
	}
	return status.LastVerified
}

// repeat copies conditions of a backup, if it has them.
func (s *scheduler) repeat(conditions []metav1.Condition, types ...string) {
	for _, c := range conditions {
		if slices.Contains(types, c.Type) {
			s.SetCondition(c.Type, c.Status == metav1.ConditionTrue, c.Reason, c.Message)
		}
	}
}
