package v1alpha1

// Labels, annotations and the finalizer.
const (
	// LabelOperation is on every Job and its Pod, with a value such as Backup or Verify.
	LabelOperation = "backup.holdfast.dev/operation"
	// LabelSchedule is the name of the schedule that created a HoldfastBackup.
	LabelSchedule = "backup.holdfast.dev/schedule"
	// AnnotationScheduleUID is the UID of the schedule that created a HoldfastBackup. A copy of that object in another
	// cluster does not run.
	AnnotationScheduleUID = "backup.holdfast.dev/schedule-uid"
	// AnnotationRanAs is the UID of a backup or a restore whose first Job has ended. A copy with it does not run.
	AnnotationRanAs = "backup.holdfast.dev/ran-as"
	// AnnotationAcceptOverwrite accepts the overwrites and other effects in status.conflicts.
	//   - On: HoldfastRestore, HoldfastCopy
	//   - Value: status.overwriteToken
	AnnotationAcceptOverwrite = "backup.holdfast.dev/accept-overwrite"
	// AnnotationRunsJobs lets every backup, restore and copy in the namespace run as this ServiceAccount.
	//   - On: ServiceAccount
	//   - Value: "true"
	AnnotationRunsJobs = "backup.holdfast.dev/runs-jobs"
	// AnnotationAcceptRunAdoption puts the runs that other schedules have so far written to the folder under this
	// schedule's retention rules.
	//   - On: HoldfastBackupSchedule
	//   - Value: The value in the Pruned condition
	//   - Cancel: Remove it before the next backup prunes
	AnnotationAcceptRunAdoption = "backup.holdfast.dev/accept-run-adoption"
	// AnnotationAcceptCopyLoss gives up held copies. The next backup prunes them.
	//   - On: HoldfastBackupSchedule
	//   - Value: Comma-separated tokens from status.held, or FOLDER@RUN for all copies of a deleted stream or bucket
	//   - Cancel: Remove it before the next backup prunes
	AnnotationAcceptCopyLoss = "backup.holdfast.dev/accept-copy-loss"
	// Finalizer blocks the deletion of a backup or a restore until its temporary credentials are revoked.
	Finalizer = "backup.holdfast.dev/credentials"
)

// Condition types.
const (
	// ConditionReady is True for a schedule that can run, a verified backup, and a complete restore.
	ConditionReady = "Ready"
	// ConditionStalled is True while the user must act, and after a failure.
	ConditionStalled = "Stalled"
	// ConditionVerified reports whether a backup was read back and matched.
	ConditionVerified = "Verified"
	// ConditionPruned reports whether the retention rules were applied after a backup.
	ConditionPruned = "Pruned"
	// ConditionSourcesMatched is False if a source or an include pattern has selected nothing for a backup.
	ConditionSourcesMatched = "SourcesMatched"
	// ConditionK2VLeftOut is True if a backup lacks K2V items or excludes them, and Unknown if it could not count them.
	ConditionK2VLeftOut = "K2VLeftOut"
	// ConditionLastBackupSucceeded reports the outcome of a schedule's latest finished backup.
	ConditionLastBackupSucceeded = "LastBackupSucceeded"
	// ConditionDestinationExternal is False if a schedule's destination would be lost with this Kubernetes cluster.
	ConditionDestinationExternal = "DestinationExternal"
)

// Reasons of a schedule.
const (
	ReasonScheduled       = "Scheduled"
	ReasonOnDemand        = "OnDemand"
	ReasonSuspended       = "Suspended"
	ReasonExternal        = "External"
	ReasonInSameCluster   = "InSameCluster"
	ReasonInSourceCluster = "InSourceCluster"
	ReasonLookupFailed    = "LookupFailed"
)

// Reasons of an object that waits, or that is blocked before its Job starts.
const (
	ReasonInvalidSpec             = "InvalidSpec"
	ReasonScheduleNotFound        = "ScheduleNotFound"
	ReasonSourceNotReady          = "SourceNotReady"
	ReasonDestinationNotReady     = "DestinationNotReady"
	ReasonReferenceNotPermitted   = "ReferenceNotPermitted"
	ReasonCredentialsNotShareable = "CredentialsNotShareable"
	ReasonNothingSelected         = "NothingSelected"
	ReasonQueued                  = "Queued"
	ReasonJobPending              = "JobPending"
	ReasonJobRunning              = "JobRunning"
	ReasonRevocationPending       = "RevocationPending"
	ReasonRunAmbiguous            = "RunAmbiguous"
	ReasonWouldOverwrite          = "WouldOverwrite"
	ReasonReconcileFailed         = "ReconcileFailed"
)

// Reasons of a finished backup or restore.
const (
	ReasonCompleted         = "Completed"
	ReasonAllMatched        = "AllMatched"
	ReasonOtherRunsKept     = "OtherRunsKept"
	ReasonSkipped           = "Skipped"
	ReasonSourceFailed      = "SourceFailed"
	ReasonDestinationFailed = "DestinationFailed"
	ReasonWrongKey          = "WrongKey"
	ReasonDiffers           = "Differs"
	ReasonCorrupt           = "Corrupt"
	ReasonRunNotFound       = "RunNotFound"
	ReasonInterrupted       = "Interrupted"
	ReasonTimedOut          = "TimedOut"
	ReasonNotRestored       = "NotRestored"
	ReasonNoRoom            = "NoRoom"
	ReasonJobFailed         = "JobFailed"
	ReasonDataLeftOut       = "DataLeftOut"
)

// Reasons of the condition K2VLeftOut.
const (
	ReasonItemsFound      = "ItemsFound"
	ReasonItemsExcluded   = "ItemsExcluded"
	ReasonItemsNotCounted = "ItemsNotCounted"
)
