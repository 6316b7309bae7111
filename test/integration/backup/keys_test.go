//go:build integration

package backup

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/client-go/rest"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startWithBuckets starts Garage with one object in each bucket, and the schedule "nightly", but no backup controller.
func startWithBuckets(t *testing.T, buckets ...string) *fixture {
	t.Helper()
	f := (&fixture{Fixture: env.NewFixture(t, wait), clock: &skewedClock{}}).in(t)
	f.home = f.Namespace
	f.startGarage()
	f.kubelet = startKubelet(t, f.Client)
	for _, name := range buckets {
		must.Return(f.admin.CreateBucket(t.Context(), name))(f)
		f.Must(f.bucket(name).Put(t.Context(), f.garage, "a", []byte(name)))
	}
	f.await(f.home, "GarageCluster", "demo", "True")
	f.create(f.home, schedule, "nightly", "%s, sources: {garage: [{clusterRef: {name: demo}}]}", f.destination(f.home))
	return f
}

func (f *fixture) controllerUser() *rest.Config { return f.ChartUser("holdfast-backup", "") }

func (f *fixture) runController(user *rest.Config, garage http.RoundTripper) (stop func()) {
	program := f.newProgram()
	program.Backups.Transport = garage
	return env.Run(f.TB, user, program, env.Hooks{}, f.home)
}

// holdBackup starts a nightly backup, and returns the task of its Job, which does not run before finishBackup.
func (f *fixture) holdBackup(name string) task.Task {
	return f.heldTask(task.Backup, func() { f.create(f.home, backup, name, "scheduleName: nightly") })
}

func (f *fixture) finishBackup(name string) {
	f.Helper()
	f.kubelet.decide(f.TB, nil)
	f.await(f.home, backup, name, v1alpha1.ReasonCompleted)
}

func (f *fixture) awaitKeysRefused(work task.Task) {
	f.Helper()
	for _, garage := range work.Garage {
		f.Eventually(func() error {
			_, err := bucketOf(garage, cmp.Or(garage.Buckets[0].As, garage.Buckets[0].Name)).List(f.Context(), f.garage)
			return err
		}).Should(gomega.MatchError(gomega.MatchRegexp("has expired|No such key")))
	}
}

func (f *fixture) backupKeys() []adminapi.Key {
	all := must.Return(f.admin.ListKeys(f.Context()))(f)
	return lists.Filter(all, func(key adminapi.Key) bool { return keyplan.LabelOf(key) != "" })
}

func (f *fixture) exclude(bucket string) {
	f.patch(f.home, schedule, "nightly",
		`{"spec":{"sources":{"garage":[{"clusterRef":{"name":"demo"},"buckets":{"exclude":[%q]}}]}}}`, bucket)
}

// mostEntries returns the length of the longest list of keys in a bucket's record. No API shows the deleted ones, so
// it reads the headers of the MessagePack arrays in Garage's database.
func (f *fixture) mostEntries() (most int) {
	const (
		shortArray = 0x90
		longArray  = 0xdc
	)
	data := must.Return(os.ReadFile(filepath.Join(f.garage.MetadataDir, "db.lmdb", "data.mdb")))(f)
	for _, match := range regexp.MustCompile(`authorized_keys..vals`).FindAllIndex(data, -1) {
		header := data[match[1]:]
		if header[0] == longArray {
			most = max(most, int(binary.BigEndian.Uint16(header[1:])))
		} else {
			most = max(most, int(header[0]-shortArray))
		}
	}
	return most
}

func TestTwentyBackupsAddOneEntryToABucket(t *testing.T) {
	tier.FullOnly(t)
	f := startWithBuckets(t, "photos")
	f.runController(f.controllerUser(), nil)
	before := f.mostEntries()

	for i := range 20 {
		name := fmt.Sprint("hour-", i)
		f.create(f.home, backup, name, "scheduleName: nightly")
		f.finishBackup(name)
	}

	f.Expect(f.mostEntries() - before).To(gomega.Equal(1))
}

func TestScheduleKeyWorksOnlyDuringItsJobs(t *testing.T) {
	ctx := t.Context()
	forbidden := gomega.MatchError(gomega.ContainSubstring("403"))
	f := startWithBuckets(t, "photos", "private")
	f.runController(f.controllerUser(), nil)
	first := f.holdBackup("first")
	key := first.Garage[0]
	f.Expect(bucketOf(key, "private").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("private"))
	f.finishBackup("first")
	f.Expect(bucketOf(key, "photos").List(ctx, f.garage)).Error().To(forbidden, "between Jobs")

	f.exclude("private")
	must.Return(f.admin.AllowBucketKey(ctx, adminapi.PermissionChange{
		BucketID: must.Return(f.admin.GetBucketByAlias(ctx, "photos"))(f).ID, KeyID: key.S3.AccessKeyID,
		Permissions: adminapi.Permissions{Write: true},
	}))(f)
	f.In(f.home).Await(schedule, "nightly", "Ready", v1alpha1.ReasonOnDemand)
	f.Expect(f.holdBackup("second").Garage[0].S3).To(gomega.Equal(key.S3))
	f.Expect(bucketOf(key, "photos").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("photos"))
	f.Expect(bucketOf(key, "photos").Put(ctx, f.garage, "b", nil)).To(forbidden, "a permission added by hand")
	f.Expect(bucketOf(key, "private").List(ctx, f.garage)).Error().To(forbidden, "a deselected bucket")
	f.finishBackup("second")

	f.clock.skew.Add(int64(keyplan.Lifetime))
	replaced := f.holdBackup("third")
	f.Expect(f.admin.GetKey(ctx, key.S3.AccessKeyID)).Error().To(gomega.MatchError(adminapi.ErrNoSuchKey))
	f.finishBackup("third")
	f.awaitKeysRefused(replaced)
}

func TestScheduleKeyIsNotShared(t *testing.T) {
	tier.FullOnly(t)
	f := startWithBuckets(t, "photos")
	f.runController(f.controllerUser(), nil)
	first := f.holdBackup("first")
	f.finishBackup("first")

	f.heldTask(task.Restore, func() {
		f.create(f.home, restore, "copy", "scheduleName: nightly, garage: [%s, %s]",
			"{clusterRef: {name: demo}, rename: [{from: photos, to: one}]}",
			"{clusterRef: {name: demo}, rename: [{from: photos, to: two}]}")
	})
	f.awaitKeysRefused(first)
	f.kubelet.decide(t, nil)
	f.await(f.home, restore, "copy", v1alpha1.ReasonCompleted)
	f.Eventually(f.backupKeys).Should(gomega.HaveLen(1), "a restore's keys are deleted")

	var nightly v1alpha1.HoldfastBackupSchedule
	f.Get("nightly", &nightly)
	f.delete(f.home, schedule, "nightly")
	nightly.ResourceVersion = ""
	f.Must(f.Client.Create(t.Context(), &nightly))
	f.await(f.home, schedule, "nightly", v1alpha1.ReasonOnDemand)
	f.holdBackup("successor")
	f.awaitKeysRefused(first)
	f.finishBackup("successor")

	f.clock.skew.Add(int64(2 * keyplan.Lifetime))
	f.holdBackup("later")
	f.Expect(f.backupKeys()).To(gomega.HaveLen(1), "the key of the deleted schedule is deleted")
	f.finishBackup("later")
}

// expectBoundedTenantKeys starts with the keys that a tenant leaves by creating and deleting schedules.
func (f *fixture) expectBoundedTenantKeys() {
	tenant, cluster := f.tenant()
	for i := range keyplan.MaxTenantKeys {
		name := keyplan.Name(keyplan.ScheduleLabel(tenant, "deleted"), fmt.Sprint(i), "")
		must.Return(f.admin.ImportKey(f.Context(), fmt.Sprintf("GK%024d", i), fmt.Sprintf("%064d", i), name))(f)
	}
	f.create(tenant, "GarageBucket", "churned", "%s", cluster)
	f.await(tenant, "GarageBucket", "churned", "True")
	f.create(tenant, schedule, "own", f.destination(tenant)+", sources: {garage: [{%s}]}", cluster)

	work := f.heldTask(task.Backup, func() { f.create(tenant, backup, "own", "scheduleName: own") })
	f.kubelet.decide(f.TB, nil)
	f.await(tenant, backup, "own", v1alpha1.ReasonCompleted)

	f.Expect(f.admin.GetKey(f.Context(), work.Garage[0].S3.AccessKeyID)).Error().
		To(gomega.MatchError(adminapi.ErrNoSuchKey))
}

func TestRepeatedRevocationLeavesTheNextJobItsKey(t *testing.T) {
	tier.FullOnly(t)
	f := startWithBuckets(t, "photos")
	f.runController(f.controllerUser(), nil)
	f.holdBackup("first")
	journal := f.backup(f.home, "first").Credentials
	f.finishBackup("first")
	f.clock.skew.Add(int64(time.Hour))
	second := f.holdBackup("second")

	var first v1alpha1.HoldfastBackup
	f.Get("first", &first)
	first.Status.Credentials = journal
	f.Must(f.Client.Status().Update(t.Context(), &first))
	f.Eventually(func() []v1alpha1.Credential { return f.backup(f.home, "first").Credentials }).Should(gomega.BeEmpty())

	f.finishBackup("second")
	f.awaitKeysRefused(second)
}

func TestScheduleKeySurvivesACrashAtEachWrite(t *testing.T) {
	tier.FullOnly(t)
	ctx := t.Context()
	f := startWithBuckets(t, "photos", "private", "local")
	unnamed := must.Return(f.admin.GetBucketByAlias(ctx, "local"))(f).ID
	must.Return(f.admin.AddBucketAlias(ctx, adminapi.Alias{BucketID: unnamed, KeyID: f.vault.AccessKey, Local: "own"}))(f)
	must.Return(f.admin.RemoveBucketAlias(ctx, adminapi.Alias{BucketID: unnamed, Global: "local"}))(f)
	user := f.controllerUser()
	crashes := newKeyCrashes()

	for _, c := range []struct {
		name    string
		arrange func()
		buckets int
	}{
		{name: "create", arrange: func() {}, buckets: 3},
		{name: "deselect", arrange: func() { f.exclude("private") }, buckets: 2},
		{name: "replace", arrange: func() { f.clock.skew.Add(int64(keyplan.Lifetime)) }, buckets: 2},
	} {
		c.arrange()
		crashes.Begin(c.name)
		f.create(f.home, backup, c.name, "scheduleName: nightly")
		count := crashes.RunAll(func(victim *crashinject.Victim) func() {
			f.expectAccessIsJournalled(c.name, c.buckets)
			doomed := rest.CopyConfig(user)
			doomed.Wrap(victim.Through)
			return f.runController(doomed, victim.WrapServerTransport(http.DefaultTransport, describeKeyRequest))
		}, func(dead <-chan struct{}) {
			f.Eventually(func() bool {
				select {
				case <-dead:
					return true
				default:
					return f.backup(f.home, c.name).Phase.IsFinal()
				}
			}).Should(gomega.BeTrue())
		})
		t.Logf("%s: %d crashes", c.name, count)

		done := f.backup(f.home, c.name)
		f.Expect(done.Phase).To(gomega.Equal(v1alpha1.PhaseCompleted))
		f.Expect(done.Total.Entries).To(gomega.BeEquivalentTo(c.buckets))
		f.Expect(f.backupKeys()).
			To(gomega.ConsistOf(gomega.HaveField("Expiration", gomega.BeTemporally("==", time.Unix(1, 0)))))
		f.Expect(must.Return(f.admin.GetKey(ctx, f.backupKeys()[0].ID))(f).Buckets).
			To(gomega.HaveEach(gomega.HaveField("LocalAliases", gomega.BeEmpty())))
	}
	f.Expect(crashes.Left()).To(gomega.BeEmpty())
}

// newKeyCrashes crashes around each kind of write to Garage and to a backup's status, in each state of the journal.
func newKeyCrashes() *crashinject.Injector {
	return crashinject.New(crashinject.Options{
		Part: func(object string, body []byte) (string, bool) {
			var saved v1alpha1.HoldfastBackup
			if !strings.HasPrefix(object, "holdfastbackups/") || json.Unmarshal(body, &saved) != nil {
				return "", false
			}
			return fmt.Sprint(saved.Status.Phase, len(saved.Status.Credentials)), true
		},
		Ends: func(c crashinject.Call, part string) []crashinject.Ending {
			isAboutKeys := strings.HasPrefix(part, "Running") || part == "Verifying1"
			isJournal := strings.HasPrefix(c.Object, "holdfastbackups/") && c.Verb == http.MethodPut
			isGarage := strings.HasPrefix(c.Object, "garage ") && c.Effect()
			if isGarage || (isJournal && isAboutKeys) {
				return []crashinject.Ending{crashinject.Before, crashinject.After}
			}
			return nil
		},
	})
}

// describeKeyRequest tells the request that expires a key from the one that makes it valid.
func describeKeyRequest(r *http.Request) string {
	name := "garage " + path.Base(r.URL.Path)
	if r.GetBody != nil && bytes.Contains(must.Get(io.ReadAll(must.Get(r.GetBody()))), []byte("1970-")) {
		name += " to expire"
	}
	return name
}

// expectAccessIsJournalled checks that each key that gives access expires, is in the backup's journal, and has only
// the selected buckets.
func (f *fixture) expectAccessIsJournalled(name string, buckets int) {
	f.Helper()
	for _, listed := range f.backupKeys() {
		if !listed.Expiration.IsZero() && listed.Expiration.Before(time.Now()) {
			continue
		}
		key := must.Return(f.admin.GetKey(f.Context(), listed.ID))(f)
		if len(key.Buckets) > 0 {
			f.Expect(key.Expiration).NotTo(gomega.BeZero())
			f.Expect(key.Buckets).To(gomega.HaveLen(buckets))
			f.Expect(f.backup(f.home, name).Credentials).To(gomega.ContainElement(gomega.HaveField("ID", key.ID)))
		}
	}
}
