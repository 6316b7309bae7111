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
	garageconnect "github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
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

func (r *Recovery) readBackups(ctx context.Context) error {
	unused := sets.KeySet(r.Runs).Union(sets.KeySet(r.Identities)).Insert(r.Skip...)
	for _, manifest := range r.Manifests {
		if manifest.GetKind() != v1alpha1.KindSchedule {
			continue
		}
		f, name := folder{schedule: &v1alpha1.HoldfastBackupSchedule{}, excluded: map[string][]string{}}, nameOf(manifest)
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

// read chooses the data and the identities apart, because older data must not bring back older revocations.
func (r *Recovery) read(ctx context.Context, f *folder) (err error) {
	spec, name := f.schedule.Spec, nameOf(f.schedule)
	id := r.Session.OwnerID(ctx, "backup-controller", f.schedule.Namespace)
	f.spec = v1alpha1.HoldfastRestoreSpec{Destination: spec.Destination, Path: path.Join(id.String(), name), Job: spec.Job}
	if f.spec.Run = r.Identities[name]; spec.Sources.Identities && f.spec.Run != "none" {
		if err := r.readIdentities(ctx, f); err != nil {
			return refuse("%v. Choose with --identities %s=RUN. Name the newest run if the change was deliberate, because "+
				"an older one lacks later revocations. With the run none, all resources get new keys", err, name)
		}
	}
	if slices.Contains(r.Skip, name) || len(spec.Sources.NATS)+len(spec.Sources.Garage) == 0 {
		if f.spec.Run = ""; f.found.HeldBy == "" {
			_ = r.inspect(ctx, f) // only for the holder: the folder may be skipped because it cannot be read
		}
		f.found = task.Result{HeldBy: f.found.HeldBy}
	} else if err = r.readData(ctx, f); err != nil {
		err = refuse("%v. To recover without this data, add --skip %s", err, name)
	}
	return cmp.Or(r.checkHolder(ctx, f), err)
}

func (r *Recovery) readIdentities(ctx context.Context, f *folder) error {
	if err := r.inspect(ctx, f); err != nil {
		return err
	}
	for _, item := range slices.DeleteFunc(slices.Clone(f.found.Items), task.Item.IsData) {
		if f.secretsRun = item.Run; item.Problem != "" && (f.spec.Run == "" || f.found.Identities == nil) {
			return fmt.Errorf("the identities in run %s are in doubt: %s", item.Run, item.Problem)
		}
	}
	if f.found.Identities == nil {
		return errors.New("the folder has no verified identities")
	}
	return json.Unmarshal(f.found.Identities, &f.secrets)
}

func (r *Recovery) readData(ctx context.Context, f *folder) (err error) {
	previous := f.spec.Run
	if f.spec.Run = r.Runs[nameOf(f.schedule)]; f.spec.Run == "" {
		f.spec.Copies = r.Copies
	}
	if f.secretsRun == "" || f.spec.Run != previous || f.spec.Copies != "" {
		err = r.inspect(ctx, f)
	}
	isIgnored := func(item task.Item) bool { return !item.IsData() || r.leavesOut(f, item) }
	f.found.Items = slices.DeleteFunc(f.found.Items, isIgnored)
	f.found.Missing = slices.DeleteFunc(f.found.Missing, isIgnored)
	if err != nil || len(f.found.Items) == 0 {
		return cmp.Or(err, errors.New("the folder has no verified data. Check the chart's ownerID and the destination"))
	}
	for _, item := range f.found.Items {
		if item.Problem != "" {
			return fmt.Errorf("%s: %s. Choose with --copies BeforeLoss, --copies Newest or --run", item, item.Problem)
		}
	}
	return nil
}

// leavesOut reports a bucket that a tenant can no longer restore, because its GarageBucket has left the manifests.
func (r *Recovery) leavesOut(f *folder, item task.Item) bool {
	schedule := f.schedule
	isTenant := cmp.Or(sources.NamespaceOf(item, schedule.Spec.Sources), schedule.Namespace) != schedule.Namespace
	declares := func(m *unstructured.Unstructured) bool {
		alias, _, _ := unstructured.NestedString(m.Object, "spec", "globalAlias")
		return m.GetKind() == "GarageBucket" && m.GetNamespace() == schedule.Namespace &&
			cmp.Or(alias, m.GetName()) == item.Name
	}
	if item.Kind != task.Bucket || item.Name == task.Any || !isTenant || slices.ContainsFunc(r.Manifests, declares) {
		return false
	}
	r.Printer.Field(view.Yellow, "Left out", item.String()+", because the manifests have no GarageBucket for it.")
	f.excluded[item.Source] = append(f.excluded[item.Source], item.Name)
	return true
}

// inspect reads a folder with a dry run.
func (r *Recovery) inspect(ctx context.Context, f *folder) error {
	dryRun := &v1alpha1.HoldfastRestore{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.schedule.Namespace, GenerateName: f.schedule.Name + "-"}, Spec: f.spec,
	}
	dryRun.Spec.DryRun = true
	if err := r.Session.Create(ctx, dryRun); err != nil {
		return err
	}
	defer r.Withdraw(dryRun)
	var contents corev1.Secret
	err, status := r.Follow(ctx, dryRun), &dryRun.Status
	backups.Listings{{
		Title: "Runs in " + f.spec.Path, Runs: status.Runs, Run: status.Run, Total: status.Total, Items: status.Items,
		Missing: status.Missing,
	}}.Print(r.Printer)
	if err == nil {
		err = r.Session.Get(ctx, client.ObjectKey{Namespace: dryRun.Namespace, Name: status.ContentsSecretName}, &contents)
	}
	if err == nil {
		f.found, err = task.Decode[task.Result](ctx, contents.Data[jobs.TaskKey])
	}
	return err
}

// restore names its HoldfastRestore after the copies, so that another attempt follows the same one, or finds it done.
func (r *Recovery) restore(ctx context.Context, f folder) error {
	spec, isShared := f.withTargets()
	if err := r.checkRehearsal(ctx, spec); err != nil {
		return err
	}
	if !isShared { // the list has a limit
		spec = f.spec
	}
	var lacking error
	if len(f.found.Missing) > 0 {
		lacking = errors.New(task.Problems(f.found.Missing))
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
	restore := &v1alpha1.HoldfastRestore{ObjectMeta: name, Spec: spec}
	if err := cmp.Or(client.IgnoreNotFound(err), client.IgnoreAlreadyExists(r.Session.Create(ctx, restore))); err != nil {
		return err
	}
	return cmp.Or(r.Follow(ctx, restore), lacking)
}

// withTargets lists the targets. isShared is true if any is in another namespace, which a restore must be told.
func (f *folder) withTargets() (spec v1alpha1.HoldfastRestoreSpec, isShared bool) {
	spec, isShared = f.spec, len(f.excluded) > 0
	isSameSource := func(a, b task.Item) bool { return a.Kind == b.Kind && a.Source == b.Source }
	for _, item := range slices.CompactFunc(slices.Clone(f.found.Items), isSameSource) {
		namespace := sources.NamespaceOf(item, f.schedule.Spec.Sources)
		ref := v1alpha1.ObjectReference{Namespace: cmp.Or(namespace, f.schedule.Namespace), Name: item.Source}
		if isShared = isShared || namespace != ""; item.Kind == task.Stream {
			spec.NATS = append(spec.NATS, v1alpha1.NATSTarget{ConnectionRef: ref})
		} else {
			selection := v1alpha1.Selection{Exclude: f.excluded[item.Source]}
			spec.Garage = append(spec.Garage, v1alpha1.GarageTarget{ClusterRef: ref, Buckets: selection})
		}
	}
	return spec, isShared
}

// checkRehearsal refuses targets on servers that the original cluster may use too.
func (r *Recovery) checkRehearsal(ctx context.Context, spec v1alpha1.HoldfastRestoreSpec) error {
	if !r.Rehearsal {
		return nil
	}
	const external = "a rehearsal does not write to %s, whose servers do not run in this cluster alone"
	for _, t := range spec.NATS {
		name := client.ObjectKey{Namespace: t.ConnectionRef.Namespace, Name: t.ConnectionRef.Name}
		if site, err := sources.SiteOf(ctx, r.Session, name, ""); !site.RunsServers {
			return cmp.Or(err, fmt.Errorf(external, name))
		}
	}
	for _, t := range spec.Garage {
		name := client.ObjectKey{Namespace: t.ClusterRef.Namespace, Name: t.ClusterRef.Name}
		if target, err := garageconnect.Find(ctx, r.Session, name); err != nil || !target.IsLocal() {
			return cmp.Or(err, fmt.Errorf(external, name))
		}
	}
	return nil
}
