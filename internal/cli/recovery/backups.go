package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// A folder has the backups of one schedule.
type folder struct {
	schedule   *v1alpha1.HoldfastBackupSchedule
	spec       v1alpha1.HoldfastRestoreSpec
	heldBy     string
	found      task.Result
	secrets    corev1.SecretList
	secretsRun string
}

func (r *Recovery) readBackups(ctx context.Context) error {
	unused := sets.KeySet(r.Runs).Insert(r.Skip...)
	for _, manifest := range r.Manifests {
		if manifest.GetKind() != v1alpha1.KindSchedule {
			continue
		}
		f, name := folder{schedule: &v1alpha1.HoldfastBackupSchedule{}}, nameOf(manifest)
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(manifest.Object, f.schedule); err != nil {
			return err
		}
		unused.Delete(name)
		r.Printer.Heading("Reading the backups of " + name)
		switch err := r.inspect(ctx, &f); {
		case err == nil:
			r.folders = append(r.folders, f)
		case slices.Contains(r.Skip, name):
			r.Printer.Field(view.Yellow, "Skipped", err.Error())
		default:
			return refuse("%v\nTo recover without these backups, add --skip %s", err, name)
		}
	}
	if len(unused) > 0 {
		return fmt.Errorf("the manifests have no schedule %s", sets.List(unused)[0])
	}
	if len(r.folders) == 0 {
		return errors.New("the manifests have no HoldfastBackupSchedule with backups")
	}
	return nil
}

// inspect reads a folder with a dry run.
func (r *Recovery) inspect(ctx context.Context, f *folder) error {
	s, schedule := r.Session, f.schedule
	id := s.OwnerID(ctx, "backup-controller", schedule.Namespace)
	f.spec = v1alpha1.HoldfastRestoreSpec{
		Destination: schedule.Spec.Destination, Path: path.Join(id.String(), nameOf(schedule)), Job: schedule.Spec.Job,
	}
	if f.spec.Run = r.Runs[nameOf(schedule)]; f.spec.Run == "" {
		f.spec.Copies = r.Copies
	}
	dryRun := &v1alpha1.HoldfastRestore{
		ObjectMeta: metav1.ObjectMeta{Namespace: schedule.Namespace, GenerateName: schedule.Name + "-"}, Spec: f.spec,
	}
	dryRun.Spec.DryRun = true
	if err := r.createPrerequisites(ctx, schedule); err != nil {
		return err
	}
	if err := s.Create(ctx, dryRun); err != nil {
		return err
	}
	defer r.Withdraw(dryRun)
	var contents corev1.Secret
	err, status := r.Follow(ctx, dryRun), &dryRun.Status
	if err == nil {
		err = s.Get(ctx, client.ObjectKey{Namespace: dryRun.Namespace, Name: status.ContentsSecretName}, &contents)
	}
	backups.Listings{{
		Title: "Runs in " + f.spec.Path, Runs: status.Runs, Run: status.Run, Total: status.Total, Items: status.Items,
		Missing: status.Missing,
	}}.Print(r.Printer)
	f.heldBy = status.HeldBy
	return cmp.Or(err, f.decode(ctx, contents.Data[jobs.TaskKey]))
}

func (f *folder) decode(ctx context.Context, contents []byte) (err error) {
	if f.found, err = task.Decode[task.Result](ctx, contents); err != nil || len(f.found.Items) == 0 {
		return cmp.Or(err, errors.New("the folder has no verified copy. Check the chart's ownerID and the destination"))
	}
	for _, item := range f.found.Items {
		if item.Problem != "" {
			return fmt.Errorf("%s: %s. Choose with --copies BeforeLoss, --copies Newest or --run", item, item.Problem)
		}
		if item.Kind == task.Secrets {
			f.secretsRun, err = item.Run, json.Unmarshal(f.found.Identities, &f.secrets)
		}
	}
	return err
}

// restore names its HoldfastRestore after the copies, so that another attempt follows the same one, or finds it done.
func (r *Recovery) restore(ctx context.Context, f folder) error {
	if slices.Contains(r.Skip, nameOf(f.schedule)) {
		r.Printer.Field(view.Yellow, "Skipped", "As requested.")
		return nil
	}
	var lacking error
	if len(f.found.Missing) > 0 {
		lacking = errors.New(task.Problems(f.found.Missing))
	}
	if !slices.ContainsFunc(f.found.Items, func(item task.Item) bool { return item.Kind != task.Secrets }) {
		return lacking
	}
	name := metav1.ObjectMeta{
		Namespace: f.schedule.Namespace, Name: f.schedule.Name + "-" + digest.Of([]any{f.spec, f.found.Items})[:8],
	}
	earlier := &v1alpha1.HoldfastRestore{ObjectMeta: name}
	err := r.Session.Get(ctx, client.ObjectKeyFromObject(earlier), earlier)
	if phase := earlier.Status.Phase; phase == v1alpha1.PhaseCompleted {
		r.Printer.Field(view.Plain, "Earlier", "HoldfastRestore "+name.Name+" has done this. To repeat it, delete that.")
	} else if phase.IsFinal() {
		err = r.Session.Delete(ctx, earlier)
	}
	restore := &v1alpha1.HoldfastRestore{ObjectMeta: name, Spec: f.withTargets()}
	if err := cmp.Or(client.IgnoreNotFound(err), client.IgnoreAlreadyExists(r.Session.Create(ctx, restore))); err != nil {
		return err
	}
	return cmp.Or(r.Follow(ctx, restore), lacking)
}

// withTargets lists the targets if any is in another namespace, where a restore without its schedule does not look.
func (f *folder) withTargets() v1alpha1.HoldfastRestoreSpec {
	spec, isShared := f.spec, false
	isSameSource := func(a, b task.Item) bool { return a.Kind == b.Kind && a.Source == b.Source }
	for _, item := range slices.CompactFunc(slices.Clone(f.found.Items), isSameSource) {
		ref := v1alpha1.ObjectReference{Namespace: sources.NamespaceOf(item, f.schedule.Spec.Sources), Name: item.Source}
		if isShared = isShared || ref.Namespace != ""; item.Kind == task.Stream {
			spec.NATS = append(spec.NATS, v1alpha1.NATSTarget{ConnectionRef: ref})
		} else if item.Kind == task.Bucket {
			spec.Garage = append(spec.Garage, v1alpha1.GarageTarget{ClusterRef: ref})
		}
	}
	if isShared {
		return spec
	}
	return f.spec
}
