//go:build integration

package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPluginShowsWhatHasNoBackup(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	ctx := t.Context()
	expect := f.plugin()
	f.create(f.home, "GarageBucket", "photos", "clusterRef: {name: demo}")
	f.create(f.home, "NatsStream", "orders", "connectionRef: {name: app}, subjects: [orders]")
	f.await(f.home, "GarageBucket", "photos", "True")
	f.await(f.home, "NatsStream", "orders", "True")
	must.Return(f.admin.CreateBucket(ctx, "undeclared"))(f)
	must.Return(f.jetStream().CreateStream(ctx, jetstream.StreamConfig{Name: "PAY"}))(f)
	f.create(f.home, schedule, "nightly", "%s, sources: {"+
		"garage: [{clusterRef: {name: demo}, buckets: {include: [photos]}}], "+
		"nats: [{connectionRef: {name: app}, streams: {include: [orders]}}]}", f.destination(f.home))
	expect("backup nightly", 0)
	f.Eventually(f.schedule).Should(gomega.HaveField("Copies", gomega.HaveLen(2)))

	expect("backups -A", cli.ExitNo, "none Bucket "+f.home+" undeclared", "none Stream "+f.home+" PAY",
		"s Stream "+f.home+" orders", "s Bucket "+f.home+" photos "+f.home+"/demo - "+f.home+"/nightly")
	expect("backups -A nightly", cli.ExitError, "takes no schedule")
	expect("status garagecluster/demo", 0, "for 1 of 3 buckets")
	expect("status garagebucket/photos", 0, "HoldfastBackupSchedule "+f.home+" nightly", "read only during its runs")

	t.Log("A refused restore needs no cleanup.")
	expect("restore nightly --bucket demo/photos --key absent", cli.ExitNo, v1alpha1.ReasonNothingSelected)
	var restores v1alpha1.HoldfastRestoreList
	f.Must(f.Client.List(ctx, &restores, client.InNamespace(f.home)))
	f.Eventually(func() v1alpha1.OperationStatus { return f.restore(f.home, restores.Items[0].Name).OperationStatus }).
		Should(gomega.And(gomega.HaveField("Waits", gomega.BeEmpty()), gomega.HaveField("Credentials", gomega.BeEmpty())))
	expect("status", 0)
}

func TestRunsAtAPreviousDestinationDoNotCount(t *testing.T) {
	tier.Exhaustive(t)
	f := startWithBuckets(t, "data")
	f.runController(f.controllerUser(), nil)
	expect := f.plugin()
	expect("backup nightly", 0)
	f.Eventually(f.schedule).Should(gomega.HaveField("Copies", gomega.HaveLen(1)))
	first := f.schedule().LastVerified.Name
	f.CreateSecret("new", map[string]string{"password": "new"})
	edited := f.schedule().Destination
	edited.Prefix = "new"
	edited.Encryption.SecretRef.Name = "new"
	destination := must.Return(yaml.YAMLToJSON(must.Return(yaml.Marshal(edited))(f)))(f)

	spec := fmt.Sprintf("destination: %s, sources: {garage: [{clusterRef: {name: demo}}]}", destination)
	expect("plan -f "+f.manifestFile(schedule, spec), cli.ExitUnknown, first, "out of reach")
	f.patch(f.home, schedule, "nightly", `{"spec": {"destination": %s}}`, destination)

	f.Eventually(f.schedule).Should(gomega.HaveField("Previous.NewestRun.Name", first))
	expect("status", 0, "Last verified never", "The runs up to "+first+" are at the previous destination")
	expect("backups -A", cli.ExitNo, "none Bucket "+f.home+" data")
	expect("backups", 0, "Runs at the previous destination", "path: "+f.schedule().Path)
	previous := f.schedule().Previous
	manifest := must.Return(yaml.Marshal(map[string]any{
		"kind": restore, "spec": map[string]any{"destination": previous.Destination, "path": previous.Path},
	}))(f)
	expect("backups -f - <<< "+string(manifest), 0, "Contents of "+first)

	t.Log("Reverting the edit brings the runs back.")
	f.patch(f.home, schedule, "nightly", `{"spec": {"destination": {"prefix": null, "encryption": null}}}`)
	f.Eventually(f.schedule).Should(gomega.HaveField("LastVerified.Name", first))
	f.Expect(f.schedule().Previous).To(gomega.BeZero())
}

func TestReleasedCopiesOfADeletedBucketLeaveTheDestination(t *testing.T) {
	tier.Exhaustive(t)
	f := startWithBuckets(t, "kept", "former")
	f.runController(f.controllerUser(), nil)
	ctx := t.Context()
	expect := f.plugin()
	f.patch(f.home, schedule, "nightly", `{"spec": {"retention": {"keepLast": 1}}}`)
	expect("backup nightly", 0)
	f.Must(f.bucket("former").Delete(ctx, f.garage, "a"))
	f.garageCLI("bucket", "delete", "--yes", "former")
	expect("backup nightly", 0)
	f.Eventually(f.schedule).Should(gomega.HaveField("Held", gomega.HaveLen(1)))

	f.patch(f.home, schedule, "nightly", `{"metadata": {"annotations": {%q: "%s,"}}}`,
		v1alpha1.AnnotationAcceptCopyLoss, f.schedule().Held[0].LossToken)
	expect("backup nightly", 0)

	files := strings.Join(must.Return(f.vault.List(ctx, f.garage))(f), " ")
	f.Expect(files).To(gomega.ContainSubstring("/kept/"))
	f.Expect(files).NotTo(gomega.ContainSubstring("/former/"))
}

// The steps are those of "Delete the backups of the data" in docs/how-to/teams.md.
func TestDiscardedCopiesOfADeletedBucketLeaveTheDestination(t *testing.T) {
	tier.Exhaustive(t)
	f := startWithBuckets(t, "kept", "former")
	f.runController(f.controllerUser(), nil)
	expect := f.plugin()
	f.patch(f.home, schedule, "nightly", `{"spec": {"retention": {"keepLast": 7, "keepDays": 30}}}`)
	expect("backup nightly", 0)
	f.Must(f.bucket("former").Delete(t.Context(), f.garage, "a"))
	f.garageCLI("bucket", "delete", "--yes", "former")
	f.Eventually(f.schedule).Should(gomega.HaveField("Runs", gomega.HaveLen(1)))

	f.patch(f.home, schedule, "nightly", `{"metadata": {"annotations": {%q: "buckets/demo/former@%s"}}}`,
		v1alpha1.AnnotationAcceptCopyLoss, f.schedule().Runs[0].Name)
	expect("backup nightly", 0)

	files := strings.Join(must.Return(f.vault.List(t.Context(), f.garage))(f), " ")
	f.Expect(files).To(gomega.ContainSubstring("/kept/"))
	f.Expect(files).NotTo(gomega.ContainSubstring("/former/"))
}

func TestRepeatedCopyGetsTheBaselineOfTheLastOne(t *testing.T) {
	tier.Exhaustive(t)
	f := startWithBuckets(t)
	f.runController(f.controllerUser(), nil)
	f.Must(f.vault.Put(t.Context(), f.garage, "a", []byte("content")))
	spec := func(bucket string) string {
		f.await(f.home, "GarageBucket", bucket, "True")
		return fmt.Sprintf("bucketName: %s, source: {endpoint: %q, bucket: vault, credentialsSecretRef: {name: vault}}",
			bucket, f.garage.S3)
	}
	f.create(f.home, "GarageBucket", "uploads", "clusterRef: {name: demo}")
	f.create(f.home, "GarageBucket", "other", "clusterRef: {name: demo}")
	f.create(f.home, v1alpha1.KindCopy, "first", "%s", spec("uploads"))
	f.await(f.home, v1alpha1.KindCopy, "first", "True")

	other := f.heldTask(task.Copy, func() { f.create(f.home, v1alpha1.KindCopy, "other", "%s", spec("other")) })
	f.Expect(other.Copy.Baseline).To(gomega.BeZero())
	f.delete(f.home, v1alpha1.KindCopy, "other")

	second := f.heldTask(task.Copy, func() { f.create(f.home, v1alpha1.KindCopy, "second", "%s", spec("uploads")) })
	f.Expect(second.Copy.Baseline.Source).NotTo(gomega.BeZero())
	f.Expect(second.Copy.Baseline.Target).NotTo(gomega.BeZero())
}
