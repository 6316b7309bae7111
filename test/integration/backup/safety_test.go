//go:build integration

package backup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// manifestFile writes a manifest of the backup API with the name nightly, and returns its path.
func (f *fixture) manifestFile(kind, spec string) string {
	file := filepath.Join(f.TempDir(), "manifest.yaml")
	f.Must(os.WriteFile(file, fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {name: nightly}, spec: {%s}}",
		v1alpha1.GroupVersion, kind, spec), 0o600))
	return file
}

func TestOnlyMissingLeavesRunningUploadsAlone(t *testing.T) {
	tier.Exhaustive(t)
	f := startWithBuckets(t, "data")
	f.runController(f.controllerUser(), nil)
	ctx := t.Context()
	expect := f.plugin()
	data := f.bucket("data")
	deleted := []string{"deleted", "in-parts", "slow"}
	for _, key := range deleted {
		f.Must(data.Put(ctx, f.garage, key, []byte("old")))
	}
	expect("backup nightly", 0)
	for _, key := range deleted {
		f.Must(data.Delete(ctx, f.garage, key))
	}

	newer := bytes.Repeat([]byte("newer"), 1<<20)
	end := make(chan struct{})
	uploaded := make(chan error, 1)
	go func() { uploaded <- data.PutUntil(ctx, f.garage, "slow", newer, end) }()
	id := must.Return(f.admin.GetBucketByAlias(ctx, "data"))(f).ID
	f.Eventually(func() (bool, error) { return f.admin.HasPlainUploads(ctx, id) }).Should(gomega.BeTrue())
	f.Must(data.PutPart(ctx, f.garage, "in-parts", []byte("newer")))

	expect("restore nightly --bucket demo/data --only-missing", cli.ExitNo,
		"demo/data in-parts a client is uploading", "demo/data slow a client is uploading", "demo/data 2 of 4")
	close(end)

	f.Must(<-uploaded)
	f.Expect(must.Return(data.Get(ctx, f.garage, "slow"))(f)).To(gomega.HaveLen(len(newer)))
	f.Expect(data.Get(ctx, f.garage, "deleted")).To(gomega.BeEquivalentTo("old"))
	f.Expect(f.admin.IsUploading(ctx, id, "in-parts")).To(gomega.BeTrue())
	f.Expect(f.admin.IsUploading(ctx, id, "never written")).To(gomega.BeFalse())

	t.Log("The bucket is not half restored, and an abandoned upload has a way out.")
	expect("backup nightly", 0)
	f.Eventually(func() []v1alpha1.Run { return f.schedule().Runs }).Should(gomega.HaveLen(2))
	expect("restore nightly --bucket demo/data --key in-parts --run "+f.schedule().Runs[0].Name, 0)
	f.Expect(data.Get(ctx, f.garage, "in-parts")).To(gomega.BeEquivalentTo("old"))
}

func TestNoJobGetsTheLoginOfASystemAccount(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	expect := f.plugin()
	destination := f.destination(f.home)
	f.await(f.home, "NatsUser", "auth", "True")
	f.await(f.home, "NatsConnection", "app", "True")
	var system corev1.Secret
	f.Get("auth-creds", &system)
	f.CreateSecret("copied", map[string]string{"user.creds": string(system.Data["user.creds"])})
	f.create(f.home, "NatsConnection", "copied", "servers: [%q], credentials: {secretKeyRef: {name: copied}}",
		f.nats.Client)

	f.create(f.home, schedule, "nightly", "%s, sources: {nats: [{connectionSelector: {}}]}", destination)
	work := f.heldTask(task.Backup, func() { f.create(f.home, backup, "first", "scheduleName: nightly") })

	f.Expect(lists.Map(work.NATS, func(n task.NATS) string { return n.Source })).To(gomega.ConsistOf("app", "limited"))
	f.Expect(work.Unavailable).To(gomega.BeEmpty())

	const named = "%s, sources: {nats: [{connectionRef: {name: %s}}]}"
	expect("plan -f "+f.manifestFile(schedule, fmt.Sprintf(named, destination, "auth")), cli.ExitNo, "system account")
	f.create(f.home, schedule, "named", named, destination, "copied")
	f.await(f.home, schedule, "named", v1alpha1.ReasonCredentialsNotShareable)
}
