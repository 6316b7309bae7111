//go:build integration

package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPluginFindsAndRestoresObjects(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	ctx := t.Context()
	expect := f.plugin()
	f.create(f.home, schedule, "nightly", "%s, sources: {garage: [{clusterRef: {name: demo}}]}", f.destination(f.home))
	id := must.Return(f.admin.CreateBucket(ctx, "data"))(f).ID
	setQuota := func(id string, bytes int64) {
		must.Return(f.admin.UpdateBucket(ctx, id, adminapi.BucketUpdate{Quotas: &adminapi.Quotas{MaxSize: &bytes}}))(f)
	}
	setQuota(id, 1<<20)
	data := f.bucket("data")
	for _, key := range []string{"docs/changed", "docs/deleted", "docs/early", "other"} {
		f.Must(data.Put(ctx, f.garage, key, []byte("old")))
	}
	f.Must(data.Put(ctx, f.garage, "large", []byte(strings.Repeat("x", 10_000))))
	expect("backup nightly", 0)
	f.Must(data.Delete(ctx, f.garage, "docs/early"))
	expect("backup nightly", 0)
	f.Eventually(func() []v1alpha1.Run { return f.schedule().Runs }).Should(gomega.HaveLen(2))
	first := f.schedule().Runs[0].Name
	last := f.schedule().Runs[1].Name

	const list, restoreData = "backups nightly --bucket demo/data ", "restore nightly --bucket demo/data"
	expect(list+"--prefix docs/", 0, "docs/changed 3 B", "2 "+first+" "+last, "1 "+first+" "+first+" Absent")
	expect(list+"--key docs/early --run "+last, cli.ExitUnknown, "No objects")
	expect("backups nightly --bucket demo/typo", cli.ExitNo, "no run has a copy")

	f.Must(data.Put(ctx, f.garage, "docs/changed", []byte("new")))
	f.Must(data.Put(ctx, f.garage, "other", []byte("new")))
	f.Must(data.Delete(ctx, f.garage, "docs/deleted"))
	expect(restoreData+" --prefix docs/ --only-missing", 0, "from run "+last+": 1.", "as they were: 1.")
	expect(restoreData+" --prefix docs/ --only-missing", 0, "No selected object of this run is missing")
	expect(restoreData+" --key docs/early", cli.ExitNo, "NothingSelected", `"docs/early" is `+first)
	expect(restoreData+" --key docs/early --run "+first, 0, "from run "+first+": 1.")
	f.Expect(data.Get(ctx, f.garage, "docs/changed")).To(gomega.BeEquivalentTo("new"))
	f.Expect(data.List(ctx, f.garage)).To(gomega.HaveLen(5))

	expect(restoreData+" --prefix docs/ <<< overwrite", 0, "DATA LOSS", "1 of the 2 selected objects differ", "Done")
	f.Expect(data.Get(ctx, f.garage, "docs/changed")).To(gomega.BeEquivalentTo("old"))
	f.Expect(data.Get(ctx, f.garage, "other")).To(gomega.BeEquivalentTo("new"))

	t.Log("A mistyped selection creates no bucket, and a comma does not split a key.")
	expect(restoreData+"=part --key other,large", cli.ExitNo, `the key "other,large"`)
	f.Expect(f.admin.GetBucketByAlias(ctx, "part")).Error().To(gomega.MatchError(adminapi.ErrNoSuchBucket))

	t.Log("A selection restores no settings.")
	expect(restoreData+"=part --key other", 0, "data is restored as part")
	part := must.Return(f.admin.GetBucketByAlias(ctx, "part"))(f)
	f.Expect(part.Quotas).To(gomega.BeZero())
	f.Expect(f.bucket("part").List(ctx, f.garage)).To(gomega.ConsistOf("other"))

	t.Log("A selection that fails leaves no bucket half restored.")
	setQuota(part.ID, 5000)
	expect(restoreData+"=part --key large", cli.ExitNo, "quota is reached")
	expect("backup nightly", 0)

	t.Log("An object that Garage refuses does not stop the others.")
	intoPart := restoreData + "=part --run " + first
	expect(intoPart, cli.ExitNo, "The result is partial", "demo/data large 403", "quota is reached")
	f.Expect(f.bucket("part").List(ctx, f.garage)).
		To(gomega.ConsistOf("docs/changed", "docs/deleted", "docs/early", "other"))

	t.Log("A selection does not finish a bucket that is half restored.")
	expect(intoPart+" --key other", 0)
	expect("backup nightly", cli.ExitNo, v1alpha1.ReasonNotRestored, "demo/part")
}

func TestScheduleThatCannotWorkSaysSo(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	expect := f.plugin()
	platform := f.Env.Namespace(f.TB)
	f.In(platform).CreateSecret("login", map[string]string{"password": "secret"})
	f.create(platform, "NatsConnection", "shared",
		"servers: [%q], password: {username: app, secretKeyRef: {name: login, key: password}}", f.nats.Client)
	f.create(platform, "NatsReferenceGrant", "backups", "to: [{group: nats.mikluko.io, kind: NatsConnection}], "+
		"from: [{group: backup.holdfast.dev, kind: HoldfastBackup, namespace: %s}]", f.home)
	spec := fmt.Sprintf("%s, retention: {keepLast: 1, credentialsSecretRef: {name: pruner}}, sources: {"+
		"garage: [{clusterRef: {name: absent}}], nats: [{connectionRef: {name: shared, namespace: %s}}]}",
		f.destination(f.home), platform)
	file := filepath.Join(t.TempDir(), "schedule.yaml")
	f.Must(os.WriteFile(file, fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {name: nightly}, spec: {%s}}",
		v1alpha1.GroupVersion, schedule, spec), 0o600))
	cause := "A Job would need the password of NatsConnection " + platform + "/shared"

	expect("plan -f "+file, cli.ExitNo, cause, "Create the schedule in namespace "+platform)

	f.create(f.home, schedule, "nightly", "%s", spec)
	f.await(f.home, schedule, "nightly", v1alpha1.ReasonCredentialsNotShareable)
	f.Expect(f.schedule().Waits).To(gomega.ConsistOf(
		gomega.HaveField("Gate", "CredentialsShareable"), gomega.HaveField("Gate", "SourceReady"),
		gomega.HaveField("Cause", gomega.ContainSubstring("Secret pruner does not exist"))))
	expect("status", cli.ExitNo, cause)

	expect("backup nightly", cli.ExitNo, cause, "is not cancelled", "kubectl delete holdfastbackup nightly-")
}
