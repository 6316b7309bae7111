package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/input"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// withdrawTimeout bounds the deletion of a withdrawn object, which an interrupt does not cancel.
const withdrawTimeout = 10 * time.Second

var scheduleNames = namesOf(v1alpha1.GroupVersion.WithKind(v1alpha1.KindSchedule))

func (a *app) backupCommand() *cobra.Command {
	var job backupJob
	command := &cobra.Command{
		Use:     "backup SCHEDULE",
		GroupID: "operate",
		Args:    cobra.ExactArgs(1),
		Short:   "Back up now, and verify the backup",
		Long: `Start a backup with the sources and the destination of a HoldfastBackupSchedule, and follow it until it is
verified. Exits with 2 if it fails, is partial or needs action. A backup that needs action is not cancelled, and
continues once the cause is fixed.`,
		Example:           "  kubectl holdfast backup nightly",
		ValidArgsFunction: a.complete(scheduleNames),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			schedule, err := backups.Schedule(ctx, s, args[0])
			if err != nil {
				return err
			}

			backup := backups.NewBackup(schedule)
			job.kind = v1alpha1.KindBackup
			job.object = backup
			job.status = &backup.Status.OperationStatus
			return a.submit(ctx, s, job)
		}),
	}

	job.addFlags(command)
	return a.withOutput(command)
}

func (a *app) restoreCommand() *cobra.Command {
	var (
		job               backupJob
		source            restoreSource
		until             string
		overwrite, accept []string
		command           *cobra.Command
	)
	command = &cobra.Command{
		Use:     "restore (SCHEDULE | -f FILE)",
		GroupID: "operate",
		Args:    cobra.MaximumNArgs(1),
		Short:   "Restore objects, streams and buckets from a backup",
		Long: `Restore the newest verified copy of every stream and bucket, or a selection, and read the result back. Without
the schedule, use a HoldfastRestore manifest that names the destination. The command asks before it overwrites data, and
exits with 2 if the result differs from the backup.

--prefix and --key restore only some objects of a bucket, or some entries of a key-value bucket. With --only-missing,
the restore brings back deleted ones and leaves all others as they are, so applications can keep writing.

--until restores streams as of a time, from the backups before and after it. If the last backup is older than that time,
run one first. A message that was both published and removed between two backups cannot be restored. Consumers and
buckets are as in the last backup before the time.`,
		Example: `  kubectl holdfast restore nightly --bucket garage/data --prefix contracts/ --only-missing
  kubectl holdfast restore nightly --bucket garage/data --key contracts/acme.pdf
  kubectl holdfast restore nightly --stream nats/KV_config --key feature.search --only-missing
  kubectl holdfast restore nightly --stream nats/ORDERS --until 2030-01-01T14:05:00Z
  kubectl holdfast restore nightly
  kubectl holdfast restore nightly --bucket garage/data=data-yesterday --run 20300101T020000Z-1a2b3c4d
  kubectl holdfast restore -f restore.yaml`,
		ValidArgsFunction: a.complete(scheduleNames),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			if len(overwrite)+len(accept) > 0 && !job.wait {
				return errors.New("--overwrite and --accept need --wait, because the command answers the controller's report")
			}

			restore, err := source.build(ctx, s, args, a.In)
			if err != nil {
				return err
			}
			if err := source.objects.Narrow(&restore.Spec); err != nil {
				return err
			}
			if command.Flags().Changed("until") {
				restore.Spec.Until, err = parseUntil(until, time.Now())
			}
			if err != nil {
				return err
			}

			job.kind = v1alpha1.KindRestore
			job.object = restore
			job.status = &restore.Status.OperationStatus
			job.unblock = func(ctx context.Context) (bool, error) {
				return a.acknowledge(ctx, s, restore, overwrite, accept)
			}

			err = a.submit(ctx, s, job)
			aboutRun := []string{v1alpha1.ReasonRunAmbiguous, v1alpha1.ReasonRunNotFound, v1alpha1.ReasonCorrupt}
			if slices.Contains(aboutRun, restore.Status.Failure.Reason) {
				backups.Listings{{Title: "Runs that --run can select", Runs: restore.Status.Runs}}.Print(a.printer)
			}
			if restore.Status.Phase == v1alpha1.PhaseFailed && len(restore.Status.Items) > 0 {
				a.printer.Heading("Copies")
				backups.PrintItems(a.printer, restore.Status.Items, restore.Status.Total.Items)
			}
			return err
		}),
	}

	job.addFlags(command)
	source.addFlags(command)
	flags := command.Flags()
	flags.StringArrayVar(&source.streams, "stream", nil, "Restore only these streams: CONNECTION/NAME[=NEW]")
	flags.StringArrayVar(&source.buckets, "bucket", nil, "Restore only these buckets: CLUSTER/NAME[=NEW]")
	flags.BoolVar(&source.objects.OnlyMissing, "only-missing", false, "Restore only keys that the bucket does not have")
	flags.StringVar(&until, "until", "", "Restore streams as of this time, such as 2030-01-01T14:05:00Z")
	flags.StringArrayVar(&overwrite, "overwrite", nil, "Overwrite this stream or bucket without asking: SOURCE/NAME")
	flags.StringArrayVar(&accept, "accept", nil, "Accept that this stream loses or repeats messages: SOURCE/NAME")
	command.MarkFlagsMutuallyExclusive("filename", "stream")
	command.MarkFlagsMutuallyExclusive("filename", "bucket")
	command.MarkFlagsMutuallyExclusive("run", "until")
	return a.withOutput(command)
}

// parseUntil requires a time zone, because the user's and the servers' logs often have different ones.
func parseUntil(text string, now time.Time) (*metav1.Time, error) {
	until, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return nil, fmt.Errorf("--until %q is not a time with a zone, such as 2030-01-01T14:05:00Z or "+
			"2030-01-01T15:05:00+01:00", text)
	}
	if until.Nanosecond() != 0 {
		return nil, fmt.Errorf("--until takes whole seconds, such as %s", until.Format(time.RFC3339))
	}
	if until.After(now) {
		return nil, fmt.Errorf("--until %s is in the future; check its time zone, or omit it for the newest copy", text)
	}
	return &metav1.Time{Time: until}, nil
}

func (a *app) backupsCommand() *cobra.Command {
	var source restoreSource
	var bucket, stream string
	command := &cobra.Command{
		Use:     "backups [SCHEDULE | -f FILE]",
		GroupID: "inspect",
		Args:    cobra.MaximumNArgs(1),
		Short:   "List backups and their contents",
		Long: `Without an argument, list what each schedule saw during its last backup: the runs, the last verified copy of
each stream and bucket, and the expired copies that are held. With a schedule, or with a
HoldfastRestore manifest that names a destination, a Job reads the runs there and the contents of one. That changes
nothing at the destination. If the manifest has no path, the command lists the folders of all schedules.

With --all-namespaces, list every stream and bucket on the servers with the age of its last verified copy, the worst
first. The command then exits with 2 if one has no copy, and with 3 if that cannot be told.

With --bucket, list that bucket's objects in all runs, or in the one that --run names. Each version of an object has
a row, with the runs that have it. --stream does the same for the entries of a key-value bucket.`,
		Example: `  kubectl holdfast backups
  kubectl holdfast backups --all-namespaces
  kubectl holdfast backups nightly --bucket garage/data --prefix contracts/
  kubectl holdfast backups nightly --stream nats/KV_config --key feature.search
  kubectl holdfast backups nightly --run 20300101T020000Z-1a2b3c4d
  kubectl holdfast backups -f restore.yaml`,
		ValidArgsFunction: a.complete(scheduleNames),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			listsObjects := bucket != "" || stream != "" || source.objects.IsSet()
			readsDestination := len(args) > 0 || source.file != "" || source.run != "" || listsObjects
			switch {
			case a.allNamespaces && readsDestination:
				return errors.New("--all-namespaces takes no schedule, manifest, run or selection")
			case a.allNamespaces:
				return a.listCoverage(ctx, s)
			case !readsDestination:
				return a.listKnownRuns(ctx, s)
			}

			restore, err := source.build(ctx, s, args, a.In)
			if err != nil {
				return err
			}
			if stream != "" {
				restore.Spec.ListObjects, err = source.objects.QueryEntries(stream)
			} else if listsObjects {
				restore.Spec.ListObjects, err = source.objects.Query(bucket)
			}
			if err != nil {
				return err
			}
			return a.listDestination(ctx, s, restore)
		}),
	}

	source.addFlags(command)
	command.Flags().BoolVarP(&a.allNamespaces, "all-namespaces", "A", false,
		"List every stream and bucket with its last verified copy")
	command.Flags().StringVar(&bucket, "bucket", "", "List the objects of this bucket: CLUSTER/NAME")
	command.Flags().StringVar(&stream, "stream", "", "List the entries of this key-value bucket: CONNECTION/KV_NAME")
	command.MarkFlagsMutuallyExclusive("bucket", "stream")
	command.Flags().StringVar(&source.objects.After, "after", "", "List only the objects whose keys sort after this one")
	return a.withOutput(command)
}

func (a *app) listCoverage(ctx context.Context, s *kube.Session) error {
	found, err := backups.ReadOverview(ctx, s)
	if err != nil {
		return err
	}

	switch {
	case len(found.Items) == 0:
		a.note("No streams or buckets found.")
		a.answerUnknown()
	case found.HasUncovered():
		a.answerNo()
	case found.IsInconclusive():
		a.answerUnknown()
	}
	return a.print(found)
}

func (a *app) listKnownRuns(ctx context.Context, s *kube.Session) error {
	var schedules v1alpha1.HoldfastBackupScheduleList
	if err := s.List(ctx, &schedules, client.InNamespace(s.Namespace)); err != nil {
		return err
	}
	if len(schedules.Items) == 0 {
		a.note("No schedules found in " + status.Scope(s.Namespace) + ". To read a destination, use -f.")
		a.answerUnknown()
	}

	all := backups.Listings{}
	for _, schedule := range schedules.Items {
		all = append(all, backups.Listing{
			Title: fmt.Sprintf("%s %s/%s", v1alpha1.KindSchedule, schedule.Namespace, schedule.Name),
			Runs:  schedule.Status.Runs,
		}.With(&schedule))
	}
	return a.print(all)
}

// listDestination runs the restore as a dry run, and deletes it afterwards.
func (a *app) listDestination(ctx context.Context, s *kube.Session, restore *v1alpha1.HoldfastRestore) error {
	restore.Spec.DryRun = true
	if err := s.Create(ctx, restore, strictly); err != nil {
		return err
	}
	defer a.withdraw(ctx, s, restore)

	job := backupJob{kind: v1alpha1.KindRestore, object: restore, status: &restore.Status.OperationStatus}
	err := a.followJob(ctx, s, job, view.New(a.ErrOut))
	if folders := restore.Status.Folders; len(folders) > 0 {
		return a.print(backups.Folders(folders))
	}
	if restore.Spec.ListObjects != nil {
		return a.printObjects(restore, err)
	}

	found := backups.Listing{
		Title:   "Runs of " + cmp.Or(restore.Spec.ScheduleName, restore.Spec.Path),
		Runs:    restore.Status.Runs,
		Run:     restore.Status.Run,
		Total:   restore.Status.Total,
		Items:   restore.Status.Items,
		Missing: restore.Status.Missing,
	}
	if err != nil && len(found.Runs) == 0 { // if no run could be selected, the list helps to choose one
		return err
	}

	printErr := a.print(backups.Listings{found})
	err = cmp.Or(printErr, err)
	if len(found.Runs) == 0 {
		check := "Check spec.path, which is the old schedule's status.path, and the bucket and prefix or the PVC."
		if restore.Spec.ScheduleName != "" {
			check = "If the schedule has made backups, check its spec.destination."
		}
		a.note("The destination has no run in this folder. " + check)
		a.answerUnknown()
	}
	return err
}

// printObjects prints a listing of objects, also if the Job has failed to read some of the runs.
func (a *app) printObjects(restore *v1alpha1.HoldfastRestore, failure error) error {
	query := restore.Spec.ListObjects
	name := query.Source + "/" + cmp.Or(query.Stream, query.Bucket)
	found := backups.Objects{Bucket: name, ObjectListing: restore.Status.Listing}
	if failed := restore.Status.Failure; failed.Reason != "" { // the remedies are for an object that is withdrawn
		failure = fmt.Errorf("%s: %s", failed.Reason, failed.Message)
	}
	if failure != nil && len(found.Versions) == 0 {
		return failure
	}
	if len(found.Versions) == 0 {
		a.answerUnknown()
	}
	printErr := a.print(found)
	return cmp.Or(printErr, failure)
}

// withdraw deletes a dry run or a blocked restore, also after an interrupt.
func (a *app) withdraw(ctx context.Context, s *kube.Session, object client.Object) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	err := s.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())})
	if client.IgnoreNotFound(err) != nil {
		a.warn(fmt.Sprintf("cannot delete %s: %v", object.GetName(), err))
	}
}

// restoreSource has the flags that describe a HoldfastRestore.
type restoreSource struct {
	file, run, copies string
	streams, buckets  []string
	objects           backups.ObjectFlags
}

func (r *restoreSource) addFlags(command *cobra.Command) {
	command.Flags().StringVarP(&r.file, "filename", "f", "", "A HoldfastRestore manifest, or - for standard input")
	command.Flags().StringVar(&r.run, "run", "", "Name of the run (default: the newest verified copy of each item)")
	command.Flags().StringVar(&r.copies, "copies", "", "For items that vanished or shrank: BeforeLoss or Newest")
	// Unlike a slice, an array does not split its values at commas, which keys can have.
	command.Flags().StringArrayVar(&r.objects.Prefixes, "prefix", nil, "Only the keys that start with this text")
	command.Flags().StringArrayVar(&r.objects.Keys, "key", nil, "Only the object or entry with exactly this key")
}

// build returns the restore that the flags and the optional schedule name in args describe.
func (r *restoreSource) build(
	ctx context.Context, s *kube.Session, args []string, in io.Reader,
) (*v1alpha1.HoldfastRestore, error) {
	hasSchedule := len(args) > 0
	hasFile := r.file != ""
	if hasSchedule == hasFile {
		return nil, errors.New("name either a schedule or, with -f, a HoldfastRestore manifest")
	}

	var restore *v1alpha1.HoldfastRestore
	var err error
	if hasFile {
		restore, err = r.fromFile(in, s.Namespace)
	} else {
		restore, err = r.fromSchedule(ctx, s, args[0])
	}
	if err != nil {
		return nil, err
	}

	restore.Spec.Run = cmp.Or(r.run, restore.Spec.Run)
	restore.Spec.Copies = cmp.Or(r.copies, restore.Spec.Copies)
	return restore, nil
}

func (r *restoreSource) fromSchedule(
	ctx context.Context, s *kube.Session, name string,
) (*v1alpha1.HoldfastRestore, error) {
	schedule, err := backups.Schedule(ctx, s, name)
	if err != nil {
		return nil, err
	}
	return backups.NewRestore(schedule, r.streams, r.buckets)
}

func (r *restoreSource) fromFile(in io.Reader, namespace string) (*v1alpha1.HoldfastRestore, error) {
	manifest, err := input.ReadText(r.file, in)
	if err != nil {
		return nil, err
	}
	return backups.ParseRestore([]byte(manifest), namespace)
}

// acknowledge obtains consent to overwrite the restore's conflicts, or deletes the restore. It returns false if the
// restore is blocked by something else. The token covers only the conflicts that were shown.
func (a *app) acknowledge(
	ctx context.Context, s *kube.Session, restore *v1alpha1.HoldfastRestore, overwrite, accept []string,
) (bool, error) {
	token := restore.Status.OverwriteToken
	conflicts := restore.Status.Conflicts
	if backups.Ready(&restore.Status.OperationStatus).Reason != v1alpha1.ReasonWouldOverwrite || token == "" {
		return false, nil
	}

	asked := consent.Consent{On: restore, Key: v1alpha1.AnnotationAcceptOverwrite, Token: token}
	if asked.Given() {
		return true, nil // the controller has yet to see it
	}

	effects := lists.Filter(conflicts, func(item v1alpha1.Item) bool { return item.Effect != "" })
	conflicts = lists.Filter(conflicts, func(item v1alpha1.Item) bool { return item.Effect == "" })
	answer := "accept"
	if len(conflicts) > 0 {
		answer = "overwrite"
		a.printer.Heading("DATA LOSS: restoring " + restore.Status.Run + " overwrites the following")
		backups.PrintItems(a.printer, conflicts, int64(len(conflicts)))
		a.printer.Line("")
		a.printer.Field(view.Red, "Effect", backups.DescribeOverwrite(restore.Spec))
		backups.PrintUncounted(a.printer, conflicts)
	}

	backups.PrintProblems(a.printer, "Effect", effects)
	if restore.Status.Job.Interruptions > 0 {
		a.printer.Field(view.Yellow, "Warning", "The restore has begun. Cancelling it leaves other targets as they are now.")
	}

	var missingFlags []string
	if others := backups.Unaccepted(conflicts, overwrite); len(others) > 0 {
		missingFlags = append(missingFlags, "--overwrite for each of: "+msgfmt.Names(others))
	}
	if others := backups.Unaccepted(effects, accept); len(others) > 0 {
		missingFlags = append(missingFlags, "--accept for each of: "+msgfmt.Names(others))
	}

	confirmed := len(missingFlags) == 0
	if !confirmed {
		confirmed = a.confirm(answer)
	}
	if !confirmed {
		a.withdraw(ctx, s, restore)
		return false, fmt.Errorf("%w: not confirmed, so the restore was cancelled; in a script, add %s", operate.ErrRefused,
			msgfmt.Clauses(missingFlags))
	}
	return true, annotate(ctx, s, restore, v1alpha1.AnnotationAcceptOverwrite, token)
}

// annotate sets an annotation. The patch has the UID, so that it fails if the object was recreated.
func annotate(ctx context.Context, s *kube.Session, object client.Object, key, value string) error {
	patch := fmt.Appendf(nil, `{"metadata":{"uid":%q,"annotations":{%q:%q}}}`, object.GetUID(), key, value)
	return s.Patch(ctx, object, client.RawPatch(types.MergePatchType, patch))
}
