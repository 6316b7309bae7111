package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // the image need not have time zones

	"github.com/robfig/cron/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// historyLimit is the number of finished HoldfastBackups that a schedule keeps of those that it created.
const historyLimit = 10

// scheduleEvents reports false conditions, such as a failed backup, as warnings.
func scheduleEvents(_, next []metav1.Condition) events.Rules {
	rules := events.Rules{}
	for _, condition := range next {
		if condition.Type == v1alpha1.ConditionStalled {
			continue
		}
		rules.Types = append(rules.Types, condition.Type)
		if condition.Status == metav1.ConditionFalse {
			rules.Warnings = append(rules.Warnings, condition.Reason)
		}
	}
	return rules
}

// A scheduler is one reconcile of a HoldfastBackupSchedule.
type scheduler struct {
	sources.Access
	gauges  gauges
	locator locator
	object  *v1alpha1.HoldfastBackupSchedule
}

func (c *Controller) startSchedule(s *resource.Session, object *v1alpha1.HoldfastBackupSchedule) resource.Handler {
	access := sources.Access{Session: s, Pool: c.pool, Owner: object, Kind: v1alpha1.KindBackup}
	return resource.Handler{Sync: (&scheduler{Access: access, gauges: c.gauges, locator: c.locator, object: object}).sync}
}

func (s *scheduler) sync(ctx context.Context) error {
	spec := s.object.Spec
	status := &s.object.Status
	backups, err := s.backups(ctx)
	if err != nil {
		return err
	}

	status.NextScheduleTime = nil
	s.summarize(backups, folderOf(s.OwnerID, s.object))
	next, invalid := parseSchedule(spec, s.Clock.Now())
	var overdue time.Time
	if next != nil && !spec.Suspend && s.object.DeletionTimestamp == nil {
		lastVerified := cmp.Or(status.LastVerified.StartedAt, status.Previous.NewestRun.StartedAt,
			&s.object.CreationTimestamp).Time
		overdue = next(next(lastVerified)) // one missed run is tolerated
		err = s.trigger(ctx, next, backups)
	}

	if overdue.After(s.Clock.Now()) {
		s.RequeueAfter(overdue.Sub(s.Clock.Now()))
	}
	isOverdue := !overdue.IsZero() && !overdue.After(s.Clock.Now())
	s.addWaits(isOverdue, backups)
	s.gauges.record(client.ObjectKeyFromObject(s.object), status, overdue)

	trimErr := s.trimHistory(ctx, backups)
	checkErr := s.check(ctx)
	if err := cmp.Or(invalid, err, trimErr, checkErr); err != nil {
		return err
	}

	switch {
	case spec.Suspend:
		s.SetCondition(v1alpha1.ConditionReady, true, v1alpha1.ReasonSuspended, "Scheduled backups are suspended.")
	case next == nil:
		s.SetCondition(v1alpha1.ConditionReady, true, v1alpha1.ReasonOnDemand, "Create a HoldfastBackup to back up.")
	default:
		s.SetCondition(v1alpha1.ConditionReady, true, v1alpha1.ReasonScheduled, "Backups run on schedule.")
	}
	return nil
}

func (s *scheduler) addWaits(isOverdue bool, backups []v1alpha1.HoldfastBackup) {
	if last := len(backups) - 1; last >= 0 && backups[last].Status.Destination == s.object.Spec.Destination {
		if refusal := checkHolder(s.ClusterID, s.object, &backups[last].Status.OperationStatus); refusal.Blocks() {
			s.AddWaits(refusal)
			return
		}
	}
	s.AddWaits(scheduleWaits(s.object, isOverdue, backups...)...)
}

// parseSchedule returns the function that gives the first run after a time, or nil if the spec has no schedule.
func parseSchedule(spec v1alpha1.HoldfastBackupScheduleSpec, now time.Time) (func(time.Time) time.Time, error) {
	if err := jobs.Validate(spec.Job); err != nil {
		return nil, err
	}
	if spec.Schedule == "" {
		return nil, nil //nolint:nilnil // documented above
	}

	zone, err := time.LoadLocation(spec.TimeZone)
	if err != nil || spec.TimeZone == "Local" {
		return nil, sources.Invalid("Use a name such as Europe/Berlin", "spec.timeZone %q is unknown", spec.TimeZone)
	}
	if strings.Contains(spec.Schedule, "TZ=") || strings.Contains(spec.Schedule, "@every") {
		return nil, sources.Invalid("Use five fields, and spec.timeZone", "spec.schedule supports neither TZ= nor @every")
	}

	parsed, err := cron.ParseStandard(spec.Schedule)
	if err != nil {
		return nil, sources.Invalid("Correct it", "spec.schedule is invalid: %v", err)
	}
	if parsed.Next(now).IsZero() {
		return nil, sources.Invalid("Correct it", "spec.schedule names a date that does not occur")
	}
	return func(after time.Time) time.Time { return nextRun(parsed, after.In(zone)) }, nil
}

// nextRun returns the first run after a time. If the clocks skip that run's time, it runs when they go forward.
func nextRun(schedule cron.Schedule, after time.Time) time.Time {
	next := schedule.Next(after)
	for {
		_, change := after.ZoneBounds()
		if !change.After(after) || !change.Before(next) {
			return next
		}

		_, oldOffset := after.Zone()
		_, newOffset := change.Zone()
		skipped := time.Duration(newOffset-oldOffset) * time.Second
		justBefore := change.Add(-time.Second).In(time.FixedZone("", oldOffset))
		nextWithoutChange := schedule.Next(justBefore)
		if nextWithoutChange.Sub(change) < skipped {
			return change
		}
		after = change
	}
}

// backups returns the schedule's HoldfastBackups, oldest first.
func (s *scheduler) backups(ctx context.Context) ([]v1alpha1.HoldfastBackup, error) {
	var list v1alpha1.HoldfastBackupList
	err := s.Client.List(ctx, &list, client.InNamespace(s.object.Namespace), client.UnsafeDisableDeepCopy)
	var backups []v1alpha1.HoldfastBackup
	for _, backup := range list.Items {
		if backup.Spec.ScheduleName == s.object.Name && backup.DeletionTimestamp == nil {
			backups = append(backups, *backup.DeepCopy())
		}
	}

	began := func(backup v1alpha1.HoldfastBackup) time.Time {
		return cmp.Or(backup.Status.StartedAt, &backup.CreationTimestamp).Time
	}
	slices.SortFunc(backups, func(a, b v1alpha1.HoldfastBackup) int {
		return cmp.Or(began(a).Compare(began(b)), cmp.Compare(a.Status.Run, b.Status.Run), cmp.Compare(a.Name, b.Name))
	})
	return backups, err
}

// trigger creates one backup for all runs that are due, as soon as no other is unfinished.
func (s *scheduler) trigger(
	ctx context.Context, next func(time.Time) time.Time, backups []v1alpha1.HoldfastBackup,
) error {
	status := &s.object.Status
	now := s.Clock.Now()
	due := next(cmp.Or(status.LastScheduleTime, &s.object.CreationTimestamp).Time)

	// The name follows from the saved status, so a crash or a stale cache creates no second backup.
	name := fmt.Sprintf("%s-%d", s.object.Name, due.Unix()/60)
	isBusy := slices.ContainsFunc(backups, func(backup v1alpha1.HoldfastBackup) bool {
		return !backup.Status.Phase.IsFinal() && backup.Name != name
	})
	if !due.After(now) && !isBusy {
		backup := &v1alpha1.HoldfastBackup{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: s.object.Namespace, Name: name,
				Labels:      map[string]string{v1alpha1.LabelSchedule: s.object.Name, podspec.LabelManagedBy: Owner},
				Annotations: map[string]string{v1alpha1.AnnotationScheduleUID: string(s.object.UID)},
				OwnerReferences: []metav1.OwnerReference{{
					APIVersion: v1alpha1.GroupVersion.String(), Kind: v1alpha1.KindSchedule, Name: s.object.Name,
					UID: s.object.UID, Controller: new(true),
				}},
			},
			Spec: v1alpha1.HoldfastBackupSpec{ScheduleName: s.object.Name},
		}

		err := s.Client.Create(ctx, backup)
		if client.IgnoreAlreadyExists(err) != nil {
			return err
		}
		if err == nil {
			s.Emit("BackupCreated", "Created HoldfastBackup %s", name)
		}
		status.LastScheduleTime = new(metav1.NewTime(now.Truncate(time.Minute)))
		due = next(now)
	}

	status.NextScheduleTime = new(metav1.NewTime(due))
	if due.After(now) {
		s.RequeueAfter(due.Sub(now))
	}
	return nil
}

// trimHistory deletes Kubernetes objects only. The runs stay at the destination.
func (s *scheduler) trimHistory(ctx context.Context, backups []v1alpha1.HoldfastBackup) error {
	finished := slices.DeleteFunc(slices.Clone(backups), func(backup v1alpha1.HoldfastBackup) bool {
		return !backup.Status.Phase.IsFinal() || backup.Labels[v1alpha1.LabelSchedule] != s.object.Name
	})
	for i, backup := range finished {
		isRecent := i >= len(finished)-historyLimit
		if isRecent && backup.Status.Failure.Reason != v1alpha1.ReasonSkipped {
			continue
		}
		if err := s.Client.Delete(ctx, &backup, client.Preconditions{UID: &backup.UID}); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
