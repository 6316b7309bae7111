package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Schedule is the summary of a HoldfastBackupSchedule.
type Schedule struct {
	Namespace string   `json:"namespace"`
	Name      string   `json:"name"`
	Sources   []string `json:"sources,omitempty"`
	// LastVerified is the newest verified run, if there is one.
	LastVerified v1alpha1.Run `json:"lastVerified,omitzero"`
	// OldestCopy is the stream or bucket whose last verified copy is oldest.
	OldestCopy v1alpha1.VerifiedCopy `json:"oldestCopy,omitzero"`
	// OutOfReach is the newest run at the schedule's previous destination, if there is one.
	OutOfReach v1alpha1.Run `json:"outOfReach,omitzero"`
	NextRun    *metav1.Time `json:"nextRun,omitempty"`
	Waits      common.Waits `json:"waits,omitempty"`
	Warnings   []string     `json:"warnings,omitempty"`

	outdated bool
	// quiet is true if the cluster that was asked for already shows all that matters.
	quiet bool
}

// A Transfer is a backup or a restore that has not ended, or that still waits for something.
type Transfer struct {
	Name  string       `json:"name"`
	Waits common.Waits `json:"waits,omitempty"`

	// schedule is set for a backup.
	schedule client.ObjectKey
}

const noBackupStatus = "The backup controller has not reported a status yet."

// AddBackups adds the schedules, and the transfers. If all is false, it adds only the schedules that
// have a source in one of the report's clusters.
func (r *Report) AddBackups(ctx context.Context, s *kube.Session, all bool) error {
	var schedules v1alpha1.HoldfastBackupScheduleList
	if err := r.list(ctx, s, v1alpha1.KindSchedule, &schedules); err != nil {
		return err
	}

	r.setBackups(ctx, s, schedules.Items)

	for _, schedule := range schedules.Items {
		if !all {
			isSource := func(c Cluster) bool { return c.SourcesIn(ctx, s, &schedule) != nil }
			if !slices.ContainsFunc(r.Clusters, isSource) {
				continue
			}
		}
		described := describeSchedule(&schedule)
		hasOnlyEarlierRuns := described.OutOfReach.Name != "" && described.LastVerified.Name == ""
		described.quiet = !all && len(described.Waits)+len(described.Warnings) == 0 && !described.hasOlderCopy() &&
			!hasOnlyEarlierRuns
		r.Schedules = append(r.Schedules, described)
	}

	if !all {
		return nil
	}
	var started v1alpha1.HoldfastBackupList
	var restores v1alpha1.HoldfastRestoreList
	var copies v1alpha1.HoldfastCopyList
	backupsErr := r.list(ctx, s, v1alpha1.KindBackup, &started)
	restoresErr := r.list(ctx, s, v1alpha1.KindRestore, &restores)
	copiesErr := r.list(ctx, s, v1alpha1.KindCopy, &copies)
	err := cmp.Or(backupsErr, restoresErr, copiesErr)

	for _, copied := range copies.Items {
		r.addTransfer(v1alpha1.KindCopy, &copied, &copied.Status.OperationStatus, "")
	}
	for _, backup := range started.Items {
		r.addTransfer(v1alpha1.KindBackup, &backup, &backup.Status.OperationStatus, backup.Spec.ScheduleName)
	}

	for _, restore := range restores.Items {
		r.addTransfer(v1alpha1.KindRestore, &restore, &restore.Status.OperationStatus, "")
	}
	return err
}

// list leaves the list empty if the kind is not installed or not readable.
func (r *Report) list(ctx context.Context, s *kube.Session, kind string, list client.ObjectList) error {
	switch err := s.List(ctx, list, client.InNamespace(s.Namespace)); {
	case apierrors.IsForbidden(err):
		r.Denied = append(r.Denied, kind)
	case !meta.IsNoMatchError(err):
		return err
	}
	return nil
}

func (r *Report) addTransfer(kind string, object client.Object, status *v1alpha1.OperationStatus, schedule string) {
	if !status.Phase.IsFinal() || len(status.Waits) > 0 {
		r.Transfers = append(r.Transfers, Transfer{
			Name:     fmt.Sprintf("%s %s", kind, client.ObjectKeyFromObject(object)),
			Waits:    status.Waits,
			schedule: client.ObjectKey{Namespace: object.GetNamespace(), Name: schedule},
		})
	}
}

// isToldBySchedule reports whether a backup has failed, and its schedule calls the user for the same causes.
func (r *Report) isToldBySchedule(t Transfer) bool {
	schedule := lists.FirstOrZero(r.Schedules, func(s Schedule) bool {
		return s.Namespace == t.schedule.Namespace && s.Name == t.schedule.Name
	})
	told := operationsOf(wait.ForUser(schedule.Waits))
	isTold := func(w common.Wait) bool { return w.NeedsUser && mentions(told, wait.Cause(w)) }
	return len(t.Waits) > 0 && lists.All(t.Waits, isTold)
}

// SourcesIn returns the names of the schedule's sources that are the cluster, or a NatsConnection to its Services.
func (c *Cluster) SourcesIn(
	ctx context.Context, s *kube.Session, schedule *v1alpha1.HoldfastBackupSchedule,
) (names []string) {
	all := newReferences(s)
	for _, source := range schedule.Status.Sources {
		key := client.ObjectKey{Namespace: cmp.Or(source.Namespace, schedule.Namespace), Name: source.Name}
		root := target{kind: natsv1beta1.GroupVersion.WithKind(source.Kind), ObjectKey: key}
		if all.leadsTo(ctx, root, c) {
			names = append(names, source.Name)
		}
	}
	return names
}

func describeSchedule(schedule *v1alpha1.HoldfastBackupSchedule) Schedule {
	status := schedule.Status
	s := Schedule{
		Namespace:    schedule.Namespace,
		Name:         schedule.Name,
		LastVerified: status.LastVerified,
		OutOfReach:   status.Previous.NewestRun,
		NextRun:      status.NextScheduleTime,
		Waits:        status.Waits,
	}

	for _, source := range status.Sources {
		s.Sources = append(s.Sources, strings.ToLower(source.Kind)+"/"+source.Name)
	}
	if len(status.Copies) > 0 {
		s.OldestCopy = status.Copies[0]
	}
	if len(status.Held) > 0 {
		s.Warnings = append(s.Warnings,
			fmt.Sprintf("Expired copies are held. To list them, run: kubectl holdfast backups -n %s", s.Namespace))
	}

	if status.ObservedGeneration == 0 {
		s.Warnings = append(s.Warnings, noBackupStatus)
		s.outdated = true
	}

	for _, warning := range []string{v1alpha1.ConditionSourcesMatched, v1alpha1.ConditionDestinationExternal} {
		c := condition(status.Conditions, warning)
		if c.Status == metav1.ConditionFalse || c.Reason == v1alpha1.ReasonLookupFailed {
			s.Warnings = append(s.Warnings, c.Message)
		}
	}
	return s
}

// hasOlderCopy reports whether the last verified run lacks a stream or bucket.
func (s *Schedule) hasOlderCopy() bool {
	return s.OldestCopy.Name != "" && s.OldestCopy.Run != s.LastVerified.Name
}

func (s *Schedule) print(p *view.Printer) {
	p.Heading(v1alpha1.KindSchedule + " " + s.Namespace + "/" + s.Name)
	if run := s.LastVerified; run.StartedAt == nil {
		p.Field(view.Yellow, "Last verified", "never")
	} else {
		p.Field(view.Green, "Last verified", fmt.Sprintf("%s ago: run %s, %s", view.Age(run.StartedAt.Time), run.Name,
			msgfmt.Size(run.Bytes)))
	}
	if s.hasOlderCopy() {
		c := s.OldestCopy
		p.Field(view.Yellow, "Oldest copy", c.Kind+" "+backups.ItemName(c.Item)+": "+backups.Age(c.StartedAt))
	}
	if run := s.OutOfReach.Name; run != "" {
		p.Field(view.Plain, "Earlier runs", fmt.Sprintf("The runs up to %s are at the previous destination, where a restore "+
			"from this schedule does not look. To reach them, run: kubectl holdfast backups -n %s", run, s.Namespace))
	}

	p.Field(view.Plain, "Sources", msgfmt.Names(s.Sources))
	if s.NextRun != nil {
		p.Field(view.Plain, "Next run", s.NextRun.UTC().Format("2006-01-02 15:04 MST"))
	}

	printOperations(p, operationsOf(s.Waits))
	for _, warning := range s.Warnings {
		p.Field(view.Yellow, "Warning", warning)
	}
}

func (t *Transfer) print(p *view.Printer) {
	p.Line("  " + t.Name)
	if len(t.Waits) == 0 {
		p.Field(view.Yellow, "Warning", noBackupStatus)
	}
	printOperations(p, operationsOf(t.Waits))
}
