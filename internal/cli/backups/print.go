package backups

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Listing has the runs in one schedule's folder.
type Listing struct {
	// Title names the schedule or the folder.
	Title string         `json:"title"`
	Runs  []v1alpha1.Run `json:"runs"`
	// Run is the selected run, if any, and Items has some or all of its streams and buckets.
	Run     string          `json:"run,omitempty"`
	Total   v1alpha1.Totals `json:"total,omitzero"`
	Items   []v1alpha1.Item `json:"items,omitempty"`
	Missing []v1alpha1.Item `json:"missing,omitempty"`
	// Inventory is that of the schedule's last backup.
	v1alpha1.Inventory
	// Previous is where the schedule's earlier runs are.
	Previous v1alpha1.PreviousDestination `json:"previous,omitzero"`
	schedule client.Object
}

// With returns the listing with the inventory of a schedule.
func (l Listing) With(schedule *v1alpha1.HoldfastBackupSchedule) Listing {
	l.schedule = schedule
	l.Inventory = schedule.Status.Inventory
	l.Previous = schedule.Status.Previous
	return l
}

func (l Listing) printInventory(p *view.Printer) {
	copies := [][]string{{"KIND", "NAME", "AGE", "OLDEST CHECK", "LACKS"}}
	for _, c := range l.Copies {
		lacks := count(c.Lacks)
		if c.LacksConsumers && c.Lacks == 0 {
			lacks = "consumers"
		}
		copies = append(copies, []string{c.Kind, ItemName(c.Item), Age(c.StartedAt), Age(c.CheckedAt), lacks})
	}

	held := [][]string{{"KIND", "NAME", "RUN", "SIZE", "REASON", "TOKEN"}}
	for _, c := range l.Held {
		held = append(held, []string{c.Kind, ItemName(c.Item), c.Run, msgfmt.Size(c.Bytes), c.Reason, c.LossToken})
	}
	if len(l.Copies) > 0 {
		p.Heading("Last verified copies")
		p.Table(copies)
	}
	if len(l.Held) == 0 {
		return
	}

	p.Heading("Expired copies that are held")
	p.Table(held)
	if l.Held[0].LossToken != "" {
		release := consent.Consent{On: l.schedule, Key: v1alpha1.AnnotationAcceptCopyLoss, Token: l.Held[0].LossToken}
		p.Line("  To discard copies at the next backup, list their tokens with commas. For the first:")
		remedy := jobs.Lasting(release.Remedy(""))
		p.Line("    " + wait.Quote(remedy.Command))
	}
}

// Age returns the age of a copy or a check.
func Age(t *metav1.Time) string {
	if t == nil {
		return "never"
	}
	return view.Age(t.Time)
}

func count(number int64) string { return strconv.FormatInt(number, 10) }

// PrintProblems writes the problem of each item that has one.
func PrintProblems(p *view.Printer, label string, items []v1alpha1.Item) {
	for _, item := range items {
		if item.Problem != "" {
			p.Field(view.Red, label, item.Kind+" "+ItemName(item)+": "+item.Problem)
		}
	}
}

// Folders are the folders of the schedules at a destination.
type Folders []string

// Print writes one folder in each line.
func (f Folders) Print(p *view.Printer) {
	p.Heading("Folders that spec.path can select")
	for _, folder := range f {
		p.Line("  " + folder)
	}
}

// Listings is the output of the backups command.
type Listings []Listing

// Print writes the runs, newest first.
func (all Listings) Print(p *view.Printer) {
	for _, l := range all {
		p.Heading(l.Title)
		if len(l.Runs) == 0 {
			p.Line("  No runs.")
		} else {
			p.Table(runRows(l.Runs))
		}
		if len(l.Items) > 0 {
			p.Heading("Contents of " + l.Run)
			PrintItems(p, l.Items, l.Total.Items)
		}
		PrintProblems(p, "Missing", l.Missing)
		l.printInventory(p)
		l.printPrevious(p)
	}
}

// runRows returns the table of runs, newest first. It has a column for the schedule's UID only if the runs differ in
// it.
func runRows(runs []v1alpha1.Run) [][]string {
	rows := [][]string{{"RUN", "AGE", "VERIFIED", "ITEMS", "ENTRIES", "SIZE", "SCHEDULE UID"}}
	for _, run := range slices.Backward(runs) {
		age := view.Age(ptr.Deref(run.StartedAt, metav1.Time{}).Time)
		rows = append(rows, []string{
			run.Name, age, verifiedCell(run), count(run.Items), count(run.Entries), msgfmt.Size(run.Bytes), run.ScheduleUID,
		})
	}
	if lists.All(runs, func(run v1alpha1.Run) bool { return run.ScheduleUID == runs[0].ScheduleUID }) {
		for i, row := range rows {
			rows[i] = row[:len(row)-1]
		}
	}
	return rows
}

func verifiedCell(run v1alpha1.Run) string {
	switch {
	case !run.Verified:
		return "no"
	case run.Partial:
		return "partly"
	}
	return "yes"
}

// PrintItems writes a table of streams and buckets. total is their number, of which a status lists only the first.
func PrintItems(p *view.Printer, items []v1alpha1.Item, total int64) {
	rows := [][]string{{"KIND", "NAME", "ENTRIES", "SIZE"}}
	hasRuns := slices.ContainsFunc(items, func(item v1alpha1.Item) bool { return item.Run != items[0].Run })
	if hasRuns {
		rows[0] = append(rows[0], "RUN")
	}

	for _, item := range items {
		entries := count(item.Entries)
		if item.Found != nil {
			entries = count(*item.Found) + " of " + entries
		}

		row := []string{item.Kind, ItemName(item), entries, msgfmt.Size(item.Bytes)}
		if hasRuns {
			row = append(row, item.Run)
		}
		rows = append(rows, row)
	}
	if len(items) > 0 {
		p.Table(rows)
	}

	if more := total - int64(len(items)); more > 0 {
		p.Line(fmt.Sprintf("  and %d more", more))
	}
	PrintProblems(p, "Warning", items)
}

// PrintUncounted warns of each conflicting stream that shows no entries. Such a stream may have data, because a restore
// does not report an unused stream as a conflict.
func PrintUncounted(p *view.Printer, conflicts []v1alpha1.Item) {
	for _, item := range conflicts {
		if item.Kind == "Stream" && item.Entries == 0 {
			p.Field(view.Red, "Warning", ItemName(item)+" may not be empty. A stream also shows 0 entries if it has no "+
				"leader, or if no server could load its files, which the restore deletes.")
		}
	}
}

// PrintRenames writes the new name of each stream and bucket that a restore renames.
func PrintRenames(p *view.Printer, spec v1alpha1.HoldfastRestoreSpec) {
	renames := lists.FlatMap(spec.NATS, func(target v1alpha1.NATSTarget) []v1alpha1.Rename { return target.Rename })
	for _, target := range spec.Garage {
		renames = append(renames, target.Rename...)
	}
	for _, rename := range renames {
		p.Field(view.Green, "New name", rename.From+" is restored as "+rename.To)
	}
}

// Ready returns the Ready condition, or the zero value.
func Ready(status *v1alpha1.OperationStatus) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionReady), metav1.Condition{})
}

// Failure returns why the operation has failed, and the remedies.
func Failure(status *v1alpha1.OperationStatus) error {
	message := status.Failure.Message
	if ready := Ready(status); ready.Reason == status.Failure.Reason {
		message = ready.Message
	}
	return fmt.Errorf("%s: %s", status.Failure.Reason, message)
}

// explainAfter is how long a step may take before the log adds what it waits for.
const explainAfter = 20 * time.Second

// A ProgressLog prints a line for each step of a backup or a restore. It adds the controller's message if a step is
// slow, or waits for a source, the destination or another backup. The zero value is ready to use.
type ProgressLog struct {
	step, message string
	printed       time.Time
	// hasShownFailure is true once the log has the failure of a backup that still verifies or prunes.
	hasShownFailure bool
}

// Print writes what has changed since the last call.
func (l *ProgressLog) Print(p *view.Printer, status *v1alpha1.OperationStatus, now time.Time) {
	ready := Ready(status)
	step := Step(status)
	message := ready.Message
	waiting := slices.Contains([]string{
		v1alpha1.ReasonSourceNotReady, v1alpha1.ReasonDestinationNotReady, v1alpha1.ReasonReferenceNotPermitted,
		v1alpha1.ReasonQueued,
	}, ready.Reason)
	if ready.Reason == v1alpha1.ReasonJobRunning { // the remedies apply only once the Job has stopped advancing
		message = wait.Message(status.Waits)
	}
	if status.Phase == "" {
		message = "The backup controller has not responded. Check that it runs and watches this namespace."
	}

	stamp := now.Format(time.TimeOnly)
	if status.Failure.Reason != "" && !l.hasShownFailure {
		p.Field(view.Red, stamp, failedStep(status)+": "+status.Failure.Message)
		l.hasShownFailure = true
	}

	switch {
	case step != l.step:
		p.Field(view.Cyan, stamp, step)
		l.step = step
		l.message = ""
		l.printed = now
	case message != l.message && (waiting || now.Sub(l.printed) >= explainAfter):
		p.Field(view.Cyan, stamp, message)
		l.message = message
		l.printed = now
	}
}

// failedStep names the step that has failed in a backup which goes on.
func failedStep(status *v1alpha1.OperationStatus) string {
	switch {
	case meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionVerified) != nil:
		return "The backup has not passed its verification"
	case status.Phase == v1alpha1.PhaseVerifying:
		return "Copying to the destination has failed in part"
	}
	return "Copying to the destination has failed"
}

// Step returns the current step, with the running Job's progress.
func Step(status *v1alpha1.OperationStatus) string {
	progress := status.Progress
	switch {
	case status.Phase == "":
		return string(v1alpha1.PhasePending)
	case progress.Total == 0 || status.Job.UID == "": // between Jobs, the progress is that of the last one
		return status.Step()
	default:
		return fmt.Sprintf("%s %s %s", status.Step(), view.Bar(int(progress.Done), int(progress.Total)),
			msgfmt.Size(progress.Bytes))
	}
}
