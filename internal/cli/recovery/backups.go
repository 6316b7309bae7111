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
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	garageconnect "github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

const (
	// newestRun, as the name of a run, selects the newest verified copy of each item.
	newestRun = ""
	// noRun, in --identities, restores no identities.
	noRun = "none"
)

// A folder has the backups of one schedule.
type folder struct {
	schedule   *v1alpha1.HoldfastBackupSchedule
	spec       v1alpha1.HoldfastRestoreSpec
	found      task.Result
	secrets    corev1.SecretList
	secretsRun string
	// previous has the Kubernetes clusters that this one replaces, separated by commas.
	previous string
	// excluded has the buckets that are left out, by source.
	excluded map[string][]string
}

// readBackups reads the folder of every schedule in the manifests. It fails if a flag names another schedule.
func (r *Recovery) readBackups(ctx context.Context) error {
	unused := sets.KeySet(r.Runs).Union(sets.KeySet(r.Identities)).Insert(r.Skip...)
	for _, manifest := range r.Manifests {
		if manifest.GetKind() != v1alpha1.KindSchedule {
			continue
		}

		f := folder{schedule: &v1alpha1.HoldfastBackupSchedule{}, excluded: map[string][]string{}}
		name := nameOf(manifest)
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(manifest.Object, f.schedule); err != nil {
			return err
		}

		unused.Delete(name)
		r.Printer.Heading("Reading the backups of " + name)
		if err := r.createPrerequisites(ctx, f.schedule); err != nil {
			return err
		}
		if err := r.read(ctx, &f); err != nil {
			return err
		}
		r.folders = append(r.folders, f)
	}

	if len(unused) > 0 {
		return fmt.Errorf("the manifests have no schedule %s", sets.List(unused)[0])
	}
	if len(r.folders) == 0 {
		return errors.New("the manifests have no HoldfastBackupSchedule")
	}
	return nil
}

// read inspects one folder. It selects the runs for the data and the identities separately, because older data must
// not bring back older revocations.
func (r *Recovery) read(ctx context.Context, f *folder) error {
	spec := f.schedule.Spec
	name := nameOf(f.schedule)
	id := r.Session.OwnerID(ctx, "backup-controller", f.schedule.Namespace)
	f.spec = v1alpha1.HoldfastRestoreSpec{Destination: spec.Destination, Path: path.Join(id.String(), name), Job: spec.Job}

	f.spec.Run = r.Identities[name]
	if spec.Sources.Identities && f.spec.Run != noRun {
		if err := r.readIdentities(ctx, f); err != nil {
			return refuse("%v. Choose with --identities %s=RUN. Name the newest run if the change was deliberate, because "+
				"an older one lacks later revocations. With the run none, all resources get new keys", err, name)
		}
	}

	var dataErr error
	hasData := len(spec.Sources.NATS) > 0 || len(spec.Sources.Garage) > 0
	if slices.Contains(r.Skip, name) || !hasData {
		r.readHolder(ctx, f)
	} else {
		dataErr = r.readData(ctx, f)
	}

	if err := r.checkHolder(ctx, f); err != nil {
		return err
	}
	if dataErr != nil {
		return refuse("%v. To recover without this data, add --skip %s", dataErr, name)
	}
	return nil
}

// readHolder records only which Kubernetes cluster holds a folder whose data is not restored.
func (r *Recovery) readHolder(ctx context.Context, f *folder) {
	f.spec.Run = newestRun
	if f.found.OwnerCluster == "" {
		_ = r.inspect(ctx, f) // the folder may be skipped because it cannot be read
	}
	f.found = task.Result{OwnerCluster: f.found.OwnerCluster}
}

func (r *Recovery) readIdentities(ctx context.Context, f *folder) error {
	if err := r.inspect(ctx, f); err != nil {
		return err
	}

	for _, item := range f.found.Items {
		if item.IsData() {
			continue
		}
		f.secretsRun = item.Run
		isChosenByUser := f.spec.Run != newestRun && f.found.Identities != nil
		if item.Problem != "" && !isChosenByUser {
			return fmt.Errorf("the identities in run %s are in doubt: %s", item.Run, item.Problem)
		}
	}

	if f.found.Identities == nil {
		return errors.New("the folder has no verified identities")
	}
	return json.Unmarshal(f.found.Identities, &f.secrets)
}

// readData selects the streams and buckets to restore. It fails if there are none, or if one needs a choice.
func (r *Recovery) readData(ctx context.Context, f *folder) error {
	previous := f.spec.Run
	f.spec.Run = r.Runs[nameOf(f.schedule)]
	if f.spec.Run == newestRun {
		f.spec.Copies = r.Copies
	}

	var err error
	wasReadWithIdentities := f.secretsRun != "" && f.spec.Run == previous && f.spec.Copies == ""
	if !wasReadWithIdentities {
		err = r.inspect(ctx, f)
	}

	f.found.Items = r.selectData(f, f.found.Items)
	f.found.Missing = r.selectData(f, f.found.Missing)
	if err != nil {
		return err
	}
	if len(f.found.Items) == 0 {
		return errors.New("the folder has no verified data. Check the chart's ownerID and the destination")
	}

	for _, item := range f.found.Items {
		if item.Problem != "" {
			return fmt.Errorf("%s: %s. Choose with --copies BeforeLoss, --copies Newest or --run", item, item.Problem)
		}
	}
	return nil
}

// selectData returns the streams and buckets that can be restored. It reports and excludes the undeclared buckets.
func (r *Recovery) selectData(f *folder, items []task.Item) []task.Item {
	var selected []task.Item
	for _, item := range items {
		if !item.IsData() {
			continue
		}
		if r.isUndeclaredBucket(f, item) {
			r.Printer.Field(view.Yellow, "Left out", item.String()+", because the manifests have no GarageBucket for it.")
			f.excluded[item.Source] = append(f.excluded[item.Source], item.Name)
			continue
		}
		selected = append(selected, item)
	}
	return selected
}

// isUndeclaredBucket reports whether the item is a bucket that a tenant can no longer restore, because its
// GarageBucket has left the manifests.
func (r *Recovery) isUndeclaredBucket(f *folder, item task.Item) bool {
	schedule := f.schedule
	isTenant := cmp.Or(sources.NamespaceOf(item, schedule.Spec.Sources), schedule.Namespace) != schedule.Namespace
	declares := func(m *unstructured.Unstructured) bool {
		declared, _ := declaredData(m)
		return declared.kind == task.Bucket && declared.name == item.Name && m.GetNamespace() == schedule.Namespace
	}
	isBucket := item.Kind == task.Bucket && item.Name != task.Any
	return isBucket && isTenant && !slices.ContainsFunc(r.Manifests, declares)
}

// inspect reads a folder with a dry run.
func (r *Recovery) inspect(ctx context.Context, f *folder) error {
	dryRun := &v1alpha1.HoldfastRestore{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.schedule.Namespace, GenerateName: f.schedule.Name + "-"},
		Spec:       f.spec,
	}

	dryRun.Spec.DryRun = true
	if err := r.Session.Create(ctx, dryRun); err != nil {
		return err
	}
	defer r.Withdraw(dryRun)

	err := r.Follow(ctx, dryRun)
	status := &dryRun.Status
	backups.Listings{{
		Title:   "Runs in " + f.spec.Path,
		Runs:    status.Runs,
		Run:     status.Run,
		Total:   status.Total,
		Items:   status.Items,
		Missing: status.Missing,
	}}.Print(r.Printer)
	if err != nil {
		return err
	}

	f.found, err = r.readContents(ctx, dryRun)
	return err
}

// readContents returns the copies that a restore has found.
func (r *Recovery) readContents(ctx context.Context, restore *v1alpha1.HoldfastRestore) (task.Result, error) {
	var contents corev1.Secret
	key := client.ObjectKey{Namespace: restore.Namespace, Name: restore.Status.ContentsSecretRef.Name}
	if err := r.Session.Get(ctx, key, &contents); err != nil {
		return task.Result{}, err
	}
	return task.Decode[task.Result](ctx, contents.Data[jobs.TaskKey])
}

// restore restores the data of one folder. It names the HoldfastRestore after the copies, so that another attempt
// follows the same one, or finds it done.
func (r *Recovery) restore(ctx context.Context, f folder) error {
	spec, needsTargets := f.withTargets()
	if err := r.checkRehearsal(ctx, spec); err != nil {
		return err
	}
	if !needsTargets { // the number of targets is limited, so list them only if necessary
		spec = f.spec
	}

	suffix := digest.Of([]any{f.spec, f.found.Items})[:8]
	name := metav1.ObjectMeta{
		Namespace: f.schedule.Namespace,
		Name:      f.schedule.Name + "-" + suffix,
	}

	earlier := &v1alpha1.HoldfastRestore{ObjectMeta: name}
	err := r.Session.Get(ctx, client.ObjectKeyFromObject(earlier), earlier)
	if phase := earlier.Status.Phase; phase == v1alpha1.PhaseCompleted {
		r.Printer.Field(view.Plain, "Earlier", "HoldfastRestore "+name.Name+" has done this. To repeat it, delete that.")
	} else if phase.IsFinal() {
		err = r.Session.Delete(ctx, earlier)
	}
	if client.IgnoreNotFound(err) != nil {
		return err
	}

	restore := &v1alpha1.HoldfastRestore{ObjectMeta: name, Spec: spec}
	if err := r.Session.Create(ctx, restore); client.IgnoreAlreadyExists(err) != nil {
		return err
	}

	if err := r.Follow(ctx, restore); err != nil {
		return err
	}
	// An item's problem is access that only an administrator can grant again. A later attempt cannot tell whether that
	// has happened, so it only repeats the warning.
	for _, item := range restore.Status.Items {
		if item.Problem != "" && earlier.Status.Phase != v1alpha1.PhaseCompleted {
			r.problems = append(r.problems, item.Source+"/"+item.Name+": "+item.Problem)
		}
	}
	if len(f.found.Missing) > 0 {
		return errors.New(task.Problems(f.found.Missing))
	}
	return nil
}

// withTargets returns the folder's spec with a target for each source. needsTargets is true if the restore must list
// them, because one is in another namespace or excludes buckets.
func (f *folder) withTargets() (spec v1alpha1.HoldfastRestoreSpec, needsTargets bool) {
	spec = f.spec
	needsTargets = len(f.excluded) > 0
	isSameSource := func(a, b task.Item) bool { return a.Kind == b.Kind && a.Source == b.Source }
	for _, item := range slices.CompactFunc(slices.Clone(f.found.Items), isSameSource) {
		namespace := sources.NamespaceOf(item, f.schedule.Spec.Sources)
		ref := v1alpha1.ObjectReference{Namespace: cmp.Or(namespace, f.schedule.Namespace), Name: item.Source}
		if namespace != "" {
			needsTargets = true
		}

		if item.Kind == task.Stream {
			spec.NATS = append(spec.NATS, v1alpha1.NATSTarget{ConnectionRef: ref})
		} else {
			selection := v1alpha1.Selection{Exclude: f.excluded[item.Source]}
			spec.Garage = append(spec.Garage, v1alpha1.GarageTarget{ClusterRef: ref, Buckets: selection})
		}
	}
	return spec, needsTargets
}

// checkRehearsal refuses targets on servers that the original cluster may use too.
func (r *Recovery) checkRehearsal(ctx context.Context, spec v1alpha1.HoldfastRestoreSpec) error {
	if !r.Rehearsal {
		return nil
	}

	const external = "a rehearsal does not write to %s, whose servers do not run in this cluster alone"
	for _, t := range spec.NATS {
		name := client.ObjectKey{Namespace: t.ConnectionRef.Namespace, Name: t.ConnectionRef.Name}
		site, err := sources.SiteOf(ctx, r.Session, name, "")
		if !site.RunsServers {
			return cmp.Or(err, fmt.Errorf(external, name))
		}
	}

	for _, t := range spec.Garage {
		name := client.ObjectKey{Namespace: t.ClusterRef.Namespace, Name: t.ClusterRef.Name}
		target, err := garageconnect.Find(ctx, r.Session, name)
		if err != nil {
			return err
		}
		if !target.IsLocal() {
			return fmt.Errorf(external, name)
		}
	}
	return nil
}
