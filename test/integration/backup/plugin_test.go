//go:build integration

package backup

import (
	"archive/zip"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// plugin returns a function that runs a command with the plugin's ClusterRole. Text after " <<< " is its input.
func (f *fixture) plugin() func(line string, code int, parts ...string) {
	return f.pluginWith(env.Decode(f.TB, must.Return(os.ReadFile("../../../config/rbac/kubectl-holdfast.yaml"))(f))[0])
}

func (f *fixture) pluginWith(role client.Object) func(line string, code int, parts ...string) {
	kubeconfig := "--kubeconfig=" + env.Kubeconfig(f.TB, f.Env.UserWithRole(f.TB, role), f.home)
	execute := func(line string) (int, string) {
		ctx, cancel := context.WithTimeout(f.Context(), 2*wait)
		defer cancel()
		line, input, _ := strings.Cut(line, " <<< ")
		streams, in, out, _ := genericiooptions.NewTestIOStreams()
		in.WriteString(input)
		streams.ErrOut = out
		return cli.Run(ctx, append(strings.Fields(line), kubeconfig), streams), out.String()
	}

	f.Eventually(func() int {
		code, _ := execute("backups")
		return code
	}).ShouldNot(gomega.Equal(cli.ExitError))

	return func(line string, want int, parts ...string) {
		f.Helper()
		code, out := execute(line)
		f.Logf("$ kubectl holdfast %s\n%s", line, out)
		f.Expect(code).To(gomega.Equal(want))
		for _, part := range parts {
			f.Expect(strings.Join(strings.Fields(out), " ")).To(gomega.ContainSubstring(part))
		}
	}
}

func TestPlugin(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	ctx := t.Context()
	destination := f.destination(f.home)
	expect := f.plugin()
	spec := destination + ", sources: {nats: [{connectionRef: {name: app}}], garage: [{clusterRef: {name: demo}}]}"
	manifest := func(kind, spec string) string {
		return fmt.Sprintf("apiVersion: %s\nkind: %s\nmetadata: {name: nightly}\nspec: {%s}",
			v1alpha1.GroupVersion, kind, spec)
	}
	f.create(f.home, "NatsStream", "orders", "connectionRef: {name: app}, subjects: [orders]")
	f.create(f.home, "GarageBucket", "photos", "clusterRef: {name: demo}")

	f.create(f.home, schedule, "nightly", "%s", spec)
	f.await(f.home, "NatsStream", "orders", "True")
	f.await(f.home, "GarageBucket", "photos", "True")
	f.await(f.home, schedule, "nightly", "True")

	must.Return(f.jetStream().Publish(ctx, "orders", []byte("first")))(f)
	photos := f.bucket("photos")
	f.Must(photos.Put(ctx, f.garage, "a", []byte("old")))

	expect("backup absent", cli.ExitError, "not found in namespace "+f.home)
	expect("backups -f - <<< "+manifest(restore, destination+", path: a/b/typo"), cli.ExitUnknown, "Check spec.path")
	expect("backup nightly", 0, "Done", "Stream app/orders 1", "Bucket demo/photos 1 3 B")
	expect("backup nightly -o yaml", 0, "kind: HoldfastBackup", "phase: Completed")
	f.Eventually(func() []v1alpha1.Run { return f.schedule().Runs }).Should(gomega.HaveLen(2))

	first := f.schedule().Runs[0].Name
	last := f.schedule().Runs[1].Name
	expect("backups", 0, first, last)
	expect("status garagecluster/demo", 0, "Last verified", "ago: run "+last, "Warning The destination is in")

	file := filepath.Join(t.TempDir(), "schedule.yaml")
	f.Must(os.WriteFile(file, []byte(manifest(schedule, spec+", retention: {keepLast: 1}")), 0o600))
	expect("plan -f "+file, cli.ExitLoss, "backup "+first)

	f.Must(photos.Put(ctx, f.garage, "a", []byte("new")))
	expect("restore nightly --bucket demo/photos=copy --run "+first, 0, "Run "+first+" is restored",
		"photos is restored as copy")
	f.Expect(f.bucket("copy").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("old"))
	expect("restore nightly --stream app/absent", cli.ExitNo, "NothingSelected", "Stream app/orders")
	expect("restore nightly --overwrite demo/photos <<< yes", cli.ExitNo, "DATA LOSS", "for each of: app/orders")
	f.Expect(photos.Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("new"))
	expect("restore nightly --bucket demo/photos <<< overwrite", 0, "DATA LOSS", "Done")
	f.Expect(photos.Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("old"))

	bundle := filepath.Join(t.TempDir(), "report.zip")
	expect("report "+bundle, 0)
	archive := must.Return(zip.OpenReader(bundle))(f)
	defer archive.Close()
	must.Return(archive.Open("holdfast-report/" + f.home + "/holdfastbackupschedule/nightly.yaml"))(f)

	alone := " <<< " + manifest(restore, destination+", path: "+f.schedule().Path)
	f.delete(f.home, schedule, "nightly")
	expect("backups -f -"+alone, 0, first, "Contents of "+last, "Bucket demo/photos")
	expect("restore -f - --overwrite demo/photos --overwrite app/orders"+alone, 0, "Run "+last+" is restored")

	// The dry run and the restore that was not confirmed are deleted.
	f.Eventually(func() []v1alpha1.HoldfastRestore {
		var list v1alpha1.HoldfastRestoreList
		f.Must(f.Client.List(ctx, &list, client.InNamespace(f.home)))
		return list.Items
	}).Should(gomega.HaveLen(4))

	// A recreated schedule keeps the runs of its predecessor until the user adopts them.
	spec += ", retention: {keepLast: 1}"
	f.create(f.home, schedule, "nightly", "%s", spec)
	expect("backup nightly", 0, "Warning Runs of an earlier schedule", "runs: 2, newest: "+last)
	f.Eventually(func() []v1alpha1.Run { return f.schedule().Runs }).Should(gomega.HaveLen(3))

	kept := meta.FindStatusCondition(f.schedule().Conditions, v1alpha1.ConditionPruned).Message
	_, adoption, _ := strings.Cut(kept, v1alpha1.AnnotationAcceptRunAdoption+"=")
	expect("status garagecluster/demo", cli.ExitNo, adoption)
	expect("restore -f -"+alone, cli.ExitNo, "RunAmbiguous", "another schedule object than "+last, "SCHEDULE UID")

	annotations := fmt.Sprintf(`"annotations": {%q: %q}`, v1alpha1.AnnotationAcceptRunAdoption, adoption)
	adopting := strings.Replace(manifest(schedule, spec), "name: nightly", "name: nightly, "+annotations, 1)
	f.Must(os.WriteFile(file, []byte(adopting), 0o600))
	expect("plan -f "+file, cli.ExitLoss, first, last)

	f.patch(f.home, schedule, "nightly", `{"metadata": {%s}}`, annotations)
	// The restore that was not confirmed still pins its run.
	expect("backup nightly -o yaml", 0, "Runs pruned: 2. Runs kept: 2.", "name: "+last)
}

func TestBadDay(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	ctx := t.Context()
	destination := f.destination(f.home)
	expect := f.plugin()

	f.create(f.home, "NatsStream", "events", "connectionRef: {name: app}, subjects: [events]")
	f.await(f.home, "NatsStream", "events", "True")

	js := f.jetStream()
	must.Return(js.CreateStream(ctx, jetstream.StreamConfig{Name: "PAY"}))(f)
	must.Return(js.Publish(ctx, "PAY", []byte("paid")))(f)
	f.create(f.home, schedule, "nightly", destination+", retention: {keepLast: 1}, sources: {nats: [%s]}",
		"{connectionRef: {name: app}}, {connectionRef: {name: retired}}")

	t.Log("A missing source delays the others for a minute.")
	f.create(f.home, backup, "partial", "scheduleName: nightly")
	f.Eventually(func() common.Waits { return f.backup(f.home, "partial").Waits }).
		Should(gomega.ConsistOf(gomega.HaveField("Gate", "AllSourcesReady")))

	f.clock.skew.Add(int64(time.Minute))
	f.await(f.home, backup, "partial", v1alpha1.ReasonSourceFailed)

	done := f.backup(f.home, "partial")
	f.Expect(done.Phase).To(gomega.Equal(v1alpha1.PhasePartial))
	f.Expect(done.Missing).To(gomega.ConsistOf(gomega.HaveField("Source", "retired")))
	f.Eventually(f.schedule).Should(gomega.HaveField("Copies", gomega.HaveLen(3)))
	f.Expect(f.schedule().Waits).To(gomega.ContainElement(gomega.HaveField("Gate", "LastBackupSucceeded")))
	f.Expect(f.schedule().LastVerified).To(gomega.BeZero())
	expect("backups", 0, "partly", "Stream retired/* never")

	f.Must(js.DeleteStream(ctx, "PAY"))
	expect("restore nightly", cli.ExitNo, "The result is partial", "app/PAY 1 of 1", "Missing Stream retired/*")

	t.Log("A restore asks about a stream that has vanished, and about one that follows it.")
	f.Must(js.DeleteStream(ctx, "PAY"))
	f.patch(f.home, schedule, "nightly", `{"spec":{"sources":{"nats":[{"connectionRef":{"name":"app"}}]}}}`)
	f.await(f.home, schedule, "nightly", "True")
	expect("backup nightly", 0, "Done")
	f.Eventually(f.schedule).Should(gomega.HaveField("Held", gomega.HaveLen(1)))
	f.Expect(f.gauge("holdfast_backup_item_last_verified_timestamp_seconds")).
		To(gomega.BeEquivalentTo(f.schedule().Copies[0].StartedAt.Unix()))
	expect("restore nightly", cli.ExitNo, "RunAmbiguous", "Stream app/PAY: run")
	expect("restore nightly --copies BeforeLoss", 0, "from earlier runs", "app/PAY 1 of 1")

	all := must.Return(
		js.CreateStream(ctx, jetstream.StreamConfig{Name: "ALL", Sources: []*jetstream.StreamSource{{Name: "PAY"}}}),
	)(
		f,
	)

	f.Eventually(func() uint64 { return must.Return(all.Info(ctx))(f).State.Msgs }).Should(gomega.BeEquivalentTo(1))
	const again = "restore nightly --stream app/PAY --overwrite app/PAY"
	expect(again, cli.ExitNo, "a second time", "--accept for each of: app/ALL")
	expect(again+" --accept app/ALL", cli.ExitNo, "Differs", "app/PAY 1 of 1")

	t.Log("Only the prune gets its credentials and the release.")
	token := f.schedule().Held[0].LossToken
	expect("backups", 0, "BeforeLoss "+token, v1alpha1.AnnotationAcceptCopyLoss+"="+token)

	f.patch(f.home, schedule, "nightly", `{"metadata":{"annotations":{%q:%q}},`+
		`"spec":{"retention":{"credentialsSecretRef":{"name":"pruner"}}}}`, v1alpha1.AnnotationAcceptCopyLoss, token)
	expect("backup nightly", 0, "Warning Secret pruner does not exist")

	f.CreateSecret("pruner", map[string]string{"access-key-id": "pruner", "secret-access-key": "secret"})
	work := f.heldTask(task.Prune, func() { f.create(f.home, backup, "last", "scheduleName: nightly") })
	f.Expect(work.Destination.S3.AccessKeyID).To(gomega.Equal("pruner"))
	f.Expect(work.Retention.Released).To(gomega.Equal(token))
	f.Expect(f.backup(f.home, "last").Failure).To(gomega.BeZero())
}
