//go:build integration

package backup

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestWriteOnceDestination(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	accounts := startNATS(t, "", 1)
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("empty", "")
	source.put("large", string(random(tier.Scale(1000, 9<<20)))) // the latter is uploaded in parts
	fillOrders(accounts[0], 1)

	s := schedule{
		Destination: g.bucket("backups").asDestination(""),
		nats:        accounts[0].asSource(),
		garage:      source.asSource(),
	}
	var written sync.Map

	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		isRefused := r.Method == http.MethodDelete
		if r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/backups/") {
			_, exists := written.LoadOrStore(r.URL.String(), true)
			isRefused = exists || r.Header.Get("Content-MD5") == ""
		}
		if isRefused {
			w.WriteHeader(http.StatusForbidden)
		} else {
			forward()
		}
	}, func() {
		s.expectVerifiedBackup(t, 1)
		s.expectVerifiedBackup(t, 2)
		expectSuccess(t, s.task(task.Verify, 2))
		expectEqual(t, "runs", len(expectSuccess(t, s.task(task.Prune, 2)).Runs), 2)
		expectSuccess(t, s.restoreBucket(2, target))
		expectSuccess(t, s.restoreStreams(2, accounts[1], "ORDERS"))
	})

	expectEqual(t, "objects", target.contents(), source.contents())
	expectOrders(t, accounts[0], accounts[1])
}

// startSeaweedFS starts an S3 server that has versioning and Object Lock.
func startSeaweedFS(t *testing.T) *garage {
	t.Helper()
	program := os.Getenv("HOLDFAST_SEAWEEDFS")
	dir := t.TempDir()
	port := ports.Reserve(t, 8)
	if program == "" {
		t.Fatal("HOLDFAST_SEAWEEDFS is not set")
	}

	must.Do(os.WriteFile(dir+"/s3.json", []byte(`{"identities": [{"name": "test", "actions": ["Admin"],
		"credentials": [{"accessKey": "test", "secretKey": "test-secret"}]}]}`), 0o600))
	line := []string{
		program, "-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-s3", "-s3.config=" + dir + "/s3.json",
		"-s3.port.iceberg=0", "-master.volumeSizeLimitMB=64", "-volume.max=100", "-master.telemetry=false",
		"-master.peers=none",
	}
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		line = append(line, fmt.Sprintf("-%s.port=%d", part, port[i]), fmt.Sprintf("-%s.port.grpc=%d", part, port[4+i]))
	}
	var server process.Process
	must.Do(server.Start("weed", dir+"/log", line...))
	t.Cleanup(func() { must.Do(server.Kill()) })

	return awaitService(t, port[0])
}

// startMinIO starts another one. Its region is that of the tests' clients.
func startMinIO(t *testing.T) *garage {
	t.Helper()
	program := os.Getenv("HOLDFAST_MINIO")
	dir := t.TempDir()
	port := ports.Reserve(t, 1)
	if program == "" {
		t.Fatal("HOLDFAST_MINIO is not set")
	}

	var server process.Process
	must.Do(server.Start("minio", dir+"/log", "env", "MINIO_ROOT_USER=test", "MINIO_ROOT_PASSWORD=test-secret",
		"MINIO_SITE_REGION="+realgarage.Region, "MINIO_BROWSER=off", "MINIO_UPDATE=off", "HOME="+dir,
		program, "server", fmt.Sprint("--address=127.0.0.1:", port[0]), dir+"/data"))
	t.Cleanup(func() { must.Do(server.Kill()) })
	return awaitService(t, port[0])
}

// onOtherServices runs a test with each S3 server other than Garage.
func onOtherServices(t *testing.T, test func(t *testing.T, service *garage)) {
	t.Helper()
	for name, start := range map[string]func(*testing.T) *garage{"SeaweedFS": startSeaweedFS, "MinIO": startMinIO} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t))
		})
	}
}

func awaitService(t *testing.T, port int) *garage {
	t.Helper()
	g := behindProxy(t, &realgarage.Server{S3: fmt.Sprint("http://127.0.0.1:", port)})
	gomega.NewWithT(t).Eventually(func() error {
		_, err := g.open(realgarage.Bucket{AccessKey: "test", SecretKey: "test-secret"}).client.ListBuckets(t.Context(), nil)
		return err
	}, 2*time.Minute, 200*time.Millisecond).Should(gomega.Succeed())
	return g
}

func (g *garage) lockedBucket(name string) *bucket {
	b := g.open(realgarage.Bucket{Name: name, AccessKey: "test", SecretKey: "test-secret"})
	must.Get(b.client.CreateBucket(context.Background(), &s3.CreateBucketInput{
		Bucket: &name, ObjectLockEnabledForBucket: new(true),
	}))
	return b
}

func (b *bucket) lockFor(days int32) {
	must.Get(b.client.PutObjectLockConfiguration(context.Background(), &s3.PutObjectLockConfigurationInput{
		Bucket: &b.name, ObjectLockConfiguration: &types.ObjectLockConfiguration{
			ObjectLockEnabled: types.ObjectLockEnabledEnabled,
			Rule:              &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Mode: "COMPLIANCE", Days: &days}},
		},
	}))
}

func TestObjectLock(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	onOtherServices(t, expectLockedBackups)
}

func expectLockedBackups(t *testing.T, service *garage) {
	t.Helper()
	g := startGarage(t)
	accounts := startNATS(t, "", 1)
	source := g.bucket("source")
	target := g.bucket("target")
	backups := service.lockedBucket("backups")
	fillOrders(accounts[0], 1)
	source.put("a b/é+", "content")
	source.put("large", string(random(9<<20)))

	s := schedule{Destination: backups.asDestination(""), nats: accounts[0].asSource(), garage: source.asSource()}
	s.retention = onlyNewest
	s.expectVerifiedBackup(t, 1)

	s.ObjectLock = true
	expectFailure(t, s.task(task.Backup, 2), task.DestinationFailed, "no default retention")

	backups.lockFor(1)
	s.expectVerifiedBackup(t, 3)

	backups.lockFor(4)
	s.expectVerifiedBackup(t, 4)

	first := s.Path + "/runs/" + runName(1)
	extensions := service.count(http.MethodPut, "/backups/"+first, func() { s.expectVerifiedBackup(t, 5) })
	expectEqual(t, "extensions", extensions, 0)

	pruned := expectSuccess(t, s.pruneAfter(5, 1))
	expectEqual(t, "pruned runs", pruned.Removed, []string{runName(1)})
	expectEqual(t, "locked", copies(pruned.Held), []string{"source@3", "source@4", "ORDERS@3", "ORDERS@4"})

	inherited := slices.DeleteFunc(backups.keys(), func(key string) bool { return !strings.HasPrefix(key, first) })
	expectEqual(t, "inherited files", len(inherited), 5)

	for _, key := range inherited {
		lock := must.Get(
			backups.client.GetObjectRetention(t.Context(), &s3.GetObjectRetentionInput{Bucket: &s.Bucket, Key: &key}),
		)
		expectEqual(t, key+" is locked as long as the run", time.Until(*lock.Retention.RetainUntilDate) > 4*24*time.Hour,
			true)
	}

	// Stolen credentials can hide every file behind a newer version.
	before := time.Now().Add(time.Second)
	<-time.After(2 * time.Second) // versions have their times in seconds

	for i, key := range backups.keys() {
		backups.put(key, "ransom")
		if i%2 == 0 {
			backups.remove(key)
		}
	}

	expectEqual(t, "runs after the attack", s.runs(t), nil)
	s.AsOf = before
	expectEqual(t, "copies before it", copies(expectSuccess(t, s.task(task.Inspect, 0)).Items),
		[]string{"ORDERS@5", "source@5"})
	expectSuccess(t, s.restoreBucket(5, target))
	expectSuccess(t, s.restoreStreams(5, accounts[1], "ORDERS"))
	expectEqual(t, "objects", target.contents(), source.contents())
	expectOrders(t, accounts[0], accounts[1])
}

func TestVersionedBucketKeepsPrunedRuns(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	onOtherServices(t, func(t *testing.T, service *garage) {
		t.Helper()
		g := startGarage(t)
		source := g.bucket("source")
		source.putUnusual()
		for i := range 1100 { // more than one page of a listing
			source.put(fmt.Sprint("many/", i), "")
		}
		backups := service.lockedBucket("backups")
		backups.Region = ""
		s := schedule{Destination: backups.asDestination("secret"), garage: source.asSource()}
		s.expectVerifiedBackup(t, 1)
		want := source.contents()
		source.put("a", "changed")
		s.expectVerifiedBackup(t, 2)
		before := time.Now().Add(time.Second)
		<-time.After(2 * time.Second) // versions have their times in seconds

		pruned := expectSuccess(t, s.pruneAfter(2, 1))

		expectEqual(t, "the bucket keeps versions", pruned.KeepsVersions, true)
		expectEqual(t, "runs", s.runs(t), []string{runName(2)})
		s.expectVerifiedBackup(t, 3)
		latest := g.bucket("latest")
		expectSuccess(t, s.restoreBucket(3, latest))
		expectEqual(t, "objects", latest.contents(), source.contents())

		s.AsOf = before
		earlier := g.bucket("earlier")
		expectSuccess(t, s.restoreBucket(1, earlier))
		expectEqual(t, "objects of the pruned run", earlier.contents(), want)
	})
}
