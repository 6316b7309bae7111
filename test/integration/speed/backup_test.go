//go:build integration

package speed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const objectBytes = 1 << 10

// manageBackups runs the Garage operator for the server, the backup controller, and their Jobs.
func (l *lab) manageBackups(server *realgarage.Server) (stop func()) {
	l.programs.path(l.Test, "kubectl-holdfast")
	stopOperator := l.manageGarage(server)
	stopController := l.startController("backup-controller", "--agent-image=agent")
	l.runJobs()
	return func() {
		stopOperator()
		stopController()
	}
}

// login creates the Secret for a bucket, and returns the fields that refer to the bucket.
func (l *lab) login(endpoint string, bucket realgarage.Bucket) string {
	l.CreateSecret(bucket.Name,
		map[string]string{"access-key-id": bucket.AccessKey, "secret-access-key": bucket.SecretKey})
	return fmt.Sprintf("endpoint: %q, region: garage, bucket: %s, credentialsSecretRef: {name: %[2]s}",
		endpoint, bucket.Name)
}

// backUpAndRestore has buckets with a key and an object each. The restore starts with an empty server and an empty
// namespace: the operator creates the buckets and keys of the manifests, and a HoldfastRestore follows.
func backUpAndRestore(l *lab, size int) {
	ctx := l.Context()
	remote := l.startGarage()
	vault := must.Return(realgarage.NewBucket(ctx, remote, "vault"))(l)
	l.concurrently(size, func(i int) error { return vault.Put(ctx, remote, nameOf("bare", i), make([]byte, objectBytes)) })

	// The bare client's restore comes first, because its result is the source of the backup.
	source := l.startGarage()
	buckets := make([]realgarage.Bucket, size)
	bareRestore := l.measure(func() {
		l.concurrently(size, func(i int) (err error) {
			buckets[i], err = realgarage.NewBucket(ctx, source, nameOf("app", i))
			content, readErr := vault.Get(ctx, remote, nameOf("bare", i))
			return errors.Join(err, readErr, buckets[i].Put(ctx, source, "a", content))
		})
	})

	stop := l.manageBackups(source)
	l.Create(v1alpha1.KindSchedule, "nightly", "destination: {s3: {"+l.login(remote.S3, vault)+"}}",
		"sources: {garage: [{"+clusterRef+"}]}")
	l.awaitReady(v1alpha1.KindSchedule, "nightly")
	l.compare("backup", func() { l.plugin("backup nightly") }, func() func() {
		return func() {
			l.concurrently(size, func(i int) error {
				content, err := buckets[i].Get(ctx, source, "a")
				return errors.Join(err, vault.Put(ctx, remote, nameOf("bare", i), content))
			})
		}
	})
	l.compareIfSelected("backups", func(l *lab) { l.plugin("backups nightly") }, nil)
	folder := env.Get(l, "nightly", &v1alpha1.HoldfastBackupSchedule{}).Status.Path
	stop()

	l.inNewNamespace().restore(size, remote, vault, folder, bareRestore)
}

// restore measures the recovery. bare has the bare client's requests to the servers.
func (l *lab) restore(size int, remote *realgarage.Server, vault realgarage.Bucket, folder string, bare cost) {
	l.manageBackups(l.startGarage())
	pairs := times(size, func(i int) change {
		name := nameOf("app", i)
		access := "bucketPermissions: [{bucketRef: {name: " + name + "}, read: true, write: true, owner: true}]"
		return changeOf(nil, l.Build("GarageBucket", name, clusterRef), l.Build("GarageKey", name, clusterRef, access))
	})
	manifest := l.writeFile("restore.yaml", fmt.Sprintf(
		"apiVersion: %s\nkind: %s\nmetadata: {name: all}\nspec: {destination: {s3: {%s}}, path: %s}",
		v1alpha1.GroupVersion, v1alpha1.KindRestore, l.login(remote.S3, vault), folder))
	secrets := l.secrets()

	manifests := l.measure(func() { l.perform(creation, pairs) })
	bareObjects := l.measure(l.prepareBare(creation, pairs, secrets))
	data := l.measure(func() { l.plugin("restore -f " + manifest) })

	restores := &v1alpha1.HoldfastRestoreList{}
	l.Must(l.Client.List(l.Context(), restores))
	l.Expect(restores.Items).To(gomega.ContainElement(gomega.And(
		gomega.HaveField("Namespace", l.Namespace), gomega.HaveField("Status.Total.Entries", int64(size)))))
	l.publish("restore", manifests.plus(data), bare.plus(bareObjects))
}

// copyBucket copies objects from another S3 service, and then passes over them again while that is 50 ms away.
func copyBucket(l *lab, size int) {
	rclone := os.Getenv("HOLDFAST_RCLONE")
	tier.Needs(l.TB, rclone != "", "rclone in HOLDFAST_RCLONE")

	ctx := l.Context()
	var latency atomic.Int64
	direct := l.startDirectGarage()
	remote := l.countHTTP(direct.S3, &latency)
	source := must.Return(realgarage.NewBucket(ctx, direct, "source"))(l)
	l.concurrently(size, func(i int) error {
		return source.Put(ctx, direct, fmt.Sprintf("%03d/object-%d", i%100, i), make([]byte, objectBytes+i%100))
	})

	local := l.startGarage()
	target := must.Return(realgarage.NewBucket(ctx, local, "target"))(l)
	l.manageBackups(local)
	l.perform(creation, []change{changeOf(nil, l.Build("GarageBucket", "uploads", clusterRef))})
	manifest := l.writeFile("copy.yaml", fmt.Sprintf(
		"apiVersion: %s\nkind: %s\nmetadata: {name: uploads}\nspec: {source: {%s}, bucketName: uploads}",
		v1alpha1.GroupVersion, v1alpha1.KindCopy, l.login(remote, source)))

	stock := func(verb string) func() func() {
		command := exec.CommandContext(ctx, rclone, verb, asRemote(remote, source), asRemote(local.S3, target),
			"--config=", "--fast-list", fmt.Sprint("--transfers=", workers), fmt.Sprint("--checkers=", workers))
		command.Env = []string{"AWS_EC2_METADATA_DISABLED=true"}
		return func() func() {
			return func() {
				output, err := command.CombinedOutput()
				l.Expect(err).To(gomega.Succeed(), "%s", output)
			}
		}
	}

	l.compare("first", func() { l.plugin("copy -f " + manifest) }, stock("copy"))
	latency.Store(int64(50 * time.Millisecond))
	l.compare("unchanged", func() { l.plugin("copy -f " + manifest) }, stock("check"))
}

// asRemote returns rclone's connection string for a bucket.
func asRemote(endpoint string, bucket realgarage.Bucket) string {
	return fmt.Sprintf(":s3,provider=Other,region=%s,no_check_bucket,endpoint=%q,access_key_id=%s,secret_access_key=%s:%s",
		realgarage.Region, endpoint, bucket.AccessKey, bucket.SecretKey, bucket.Name)
}
