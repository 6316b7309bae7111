package controller

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// gateSchedule waits for the HoldfastBackupSchedule that a backup or a restore names.
	gateSchedule = wait.Gate{Name: "ScheduleFound", Patience: resource.Patience, Reason: v1alpha1.ReasonScheduleNotFound}
	// gateSelection waits for a NatsConnection or a bucket that the schedule selects.
	gateSelection = wait.Gate{
		Name: "SourcesSelected", Patience: resource.Patience, Reason: v1alpha1.ReasonNothingSelected,
	}
	// gateOtherSources waits up to a minute for the remaining sources or targets. The Job then starts without them.
	gateOtherSources = wait.Gate{Name: "AllSourcesReady", Patience: wait.Brief, Reason: v1alpha1.ReasonJobPending}
	// gateQueue waits for another backup of the same schedule to end.
	gateQueue = wait.Gate{Name: "NoOtherBackup", Patience: wait.Delegated, Reason: v1alpha1.ReasonQueued}
	// gateOverwrite waits for consent to the overwrites and other effects in status.conflicts.
	gateOverwrite = wait.Gate{Name: "OverwriteAccepted", Reason: v1alpha1.ReasonWouldOverwrite}
	// gateSucceeded waits for the user to repeat or delete a backup or a restore of theirs that has failed or is partial.
	// A restore that has changed nothing does not wait.
	gateSucceeded = wait.Gate{Name: "RunSucceeded", Reason: "Failed"}
	// gateLastBackup waits for a backup to succeed after the schedule's last one has failed or was partial.
	gateLastBackup = wait.Gate{Name: "LastBackupSucceeded", Reason: "LastBackupFailed"}
	// gateRecent waits for a verified backup after two of the schedule's intervals without one.
	gateRecent = wait.Gate{Name: "BackupRecent", Patience: resource.Patience, Reason: "BackupOverdue"}
	// gatePrune waits for a backup to remove the expired runs after the last one could not.
	gatePrune = wait.Gate{Name: "PruneSucceeded", Reason: "PruneFailed"}
	// gateAdoption waits for consent to prune the runs that another schedule object wrote to the same folder.
	gateAdoption = wait.Gate{Name: "PruningAccepted", Reason: v1alpha1.ReasonOtherRunsKept}
	// gateResumed waits for the user to unset spec.suspend.
	gateResumed = wait.Gate{Name: "Resumed", Reason: v1alpha1.ReasonSuspended}
)

// advice has the next action after each kind of failure that an agent can report.
var advice = map[string]string{
	v1alpha1.ReasonSourceFailed:      "Repair or exclude what status.missing names, and check that the Job can reach it",
	v1alpha1.ReasonDestinationFailed: "Check the destination's endpoint, region, credentials and free space",
	v1alpha1.ReasonWrongKey:          "Use the password of the earlier backups, or another prefix",
	v1alpha1.ReasonCorrupt:           "Back up again or restore another run, and check the destination's storage",
	v1alpha1.ReasonDiffers:           "Check the targets in status.missing before you start their clients",
	v1alpha1.ReasonRunNotFound:       "Check the prefix and the path, or choose one of status.runs",
	v1alpha1.ReasonInterrupted:       "Check spec.job.resources, and what else stops the Job's Pods",
	v1alpha1.ReasonTimedOut:          "Raise spec.job.timeout, or check why the Pod is slow or does not start",
	v1alpha1.ReasonNothingSelected:   "Correct the selectors or names",
	v1alpha1.ReasonJobFailed:         "Use the same version for the controller and the agent",
	v1alpha1.ReasonNotRestored:       "Restore or copy it again. If it is meant to be empty, exclude it until it has data",
	v1alpha1.ReasonDataLeftOut:       "The objects are backed up. Correct or accept what status.missing names",
	v1alpha1.ReasonNoRoom:            "Set or raise spec.job.scratchVolume.size",
	owner.ReasonOwnedByOtherCluster:  "After the loss of a Kubernetes cluster, use the plugin's recover command",
}

// restoreAdvice overrides advice for a HoldfastRestore.
var restoreAdvice = map[string]string{
	v1alpha1.ReasonSourceFailed: "Fix the causes in status.missing and status.objects.failures, and restore the " +
		"same run again",
}

// copyAdvice overrides advice for a HoldfastCopy.
var copyAdvice = map[string]string{
	v1alpha1.ReasonSourceFailed: "Check spec.source, and that the Job can reach both buckets",
	v1alpha1.ReasonDiffers:      "Stop the writers and copy again. spec.deleteExtra removes what only the target has",
	v1alpha1.ReasonNoRoom:       "Raise the GarageBucket's quota, or add storage to the GarageCluster",
}

func nothingSelected(schedule *v1alpha1.HoldfastBackupSchedule) error {
	return resource.Blocked(gateSelection.Closed("The schedule selects no NatsConnection and no bucket").
		With(wait.Do("Create them, or correct spec.sources", wait.Kubectl("edit", schedule)...)))
}

// scheduleWaits returns what follows from the schedule's earlier backups. None of it keeps the next one from running.
func scheduleWaits(
	schedule *v1alpha1.HoldfastBackupSchedule, isOverdue bool, backups ...v1alpha1.HoldfastBackup,
) []wait.Wait {
	var reported string // a destination that fails the backup fails the pruning too
	failed := func(gate wait.Gate, conditionType string) wait.Wait {
		c := meta.FindStatusCondition(schedule.Status.Conditions, conditionType)
		switch {
		case c == nil || c.Status != metav1.ConditionFalse || c.Reason == reported:
			return wait.Wait{}
		case c.Reason == v1alpha1.ReasonOtherRunsKept:
			return checkOtherRuns(schedule, jobs.Retention(schedule), runsAt(schedule.Spec.Destination, backups))
		}

		reported = c.Reason
		return gate.Closed(c.Message).With(wait.Do(advice[c.Reason]), wait.Do("When the cause is fixed, back up again",
			"kubectl", "holdfast", "backup", schedule.Name, "-n", schedule.Namespace))
	}

	backupFailed := failed(gateLastBackup, v1alpha1.ConditionLastBackupSucceeded)
	pruneFailed := failed(gatePrune, v1alpha1.ConditionPruned)
	waits := wait.Closed(backupFailed, pruneFailed)
	if !wait.Has(waits, gateLastBackup) { // otherwise that is the cause
		waits = append(waits,
			gateRecent.If(isOverdue, "No backup was verified for two of the schedule's intervals").With(
				wait.Do("Check what the unfinished backup waits for", "kubectl", "holdfast", "status", "-n", schedule.Namespace),
				wait.EditSpec("If backups take longer than the interval, change spec.schedule")))
	}

	suspended := gateResumed.If(schedule.Spec.Suspend, "Scheduled backups are suspended").
		With(wait.EditSpec("Remove spec.suspend. To back up only on demand, also remove spec.schedule"))
	return wait.Operation{Name: string(task.Backup)}.Waits(append(waits, suspended)...)
}

// runsAt returns the runs that were last seen at a destination. A consent must not name those of an earlier one.
func runsAt(destination v1alpha1.Destination, backups []v1alpha1.HoldfastBackup) []v1alpha1.Run {
	for _, backup := range slices.Backward(backups) {
		if backup.Status.Destination == destination && len(backup.Status.Runs) > 0 {
			return backup.Status.Runs
		}
	}
	return nil
}

// checkOtherRuns asks for consent to prune the runs that the policy does not cover.
func checkOtherRuns(schedule *v1alpha1.HoldfastBackupSchedule, policy task.Retention, runs []v1alpha1.Run) wait.Wait {
	adoption := consent.Consent{On: schedule, Key: v1alpha1.AnnotationAcceptRunAdoption}
	writers := map[string]bool{}
	newest := ""
	for _, run := range runs {
		if !policy.Covers(run.Name, run.ScheduleUID) {
			writers[run.ScheduleUID] = true
			newest = run.Name
			adoption.Loss = append(adoption.Loss, loss.Whole("backup", run.Name))
		}
	}

	if newest == "" || policy.KeepsAll() {
		return wait.Wait{}
	}
	cause := fmt.Sprintf("Runs of an earlier schedule of this name, or of one in another cluster, are kept regardless of "+
		"spec.retention (runs: %d, newest: %s, schedule objects: %d)", len(adoption.Loss), newest, len(writers))
	if len(runs) == v1alpha1.MaxRuns { // a status lists no more, and the consent covers all earlier ones
		adoption.Loss = slices.Insert(adoption.Loss, 0, loss.Whole("any backup before", runs[0].Name))
	}

	adoption.Token = jobs.Adoption(schedule, newest)
	adopt := adoption.Remedy("If those schedules are all gone, let the next backups prune the runs")
	return gateAdoption.Closed(cause).
		With(wait.EditSpec("To leave them alone, back up to another spec.destination.prefix"), jobs.Lasting(adopt))
}
