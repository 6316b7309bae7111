//go:build integration

package backup

import (
	"errors"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// backUp takes a nightly backup that must end with the reason.
func (f *fixture) backUp(name, reason string) v1alpha1.HoldfastBackupStatus {
	f.Helper()
	f.create(f.home, backup, name, "scheduleName: nightly")
	return f.awaitBackup(name, reason)
}

func (f *fixture) awaitBackup(name, reason string) v1alpha1.HoldfastBackupStatus {
	f.Helper()
	f.Eventually(func() bool { return f.backup(f.home, name).Phase.IsFinal() }).Should(gomega.BeTrue())
	status := f.backup(f.home, name)
	f.Expect(status.Conditions).To(gomega.ContainElement(gomega.And(
		gomega.HaveField("Type", v1alpha1.ConditionReady), gomega.HaveField("Reason", reason))))
	return status
}

func (f *fixture) recordKeys() []adminapi.Key {
	all := must.Return(f.admin.ListKeys(f.Context()))(f)
	return lists.Filter(all, func(key adminapi.Key) bool { return strings.Contains(key.Name, "unfinished") })
}

func (f *fixture) limitObjects(bucket string, count *int64) {
	id := must.Return(f.admin.GetBucketByAlias(f.Context(), bucket))(f).ID
	update := adminapi.BucketUpdate{Quotas: &adminapi.Quotas{MaxObjects: count}}
	must.Return(f.admin.UpdateBucket(f.Context(), id, update))(f)
}

// The restore's Job writes three of five objects, and the user then deletes the HoldfastRestore.
func TestCopyOfAHalfRestoredBucketIsNotPreferred(t *testing.T) {
	tier.Exhaustive(t)
	ctx := t.Context()
	f := startWithBuckets(t, "photos")
	f.patch(f.home, schedule, "nightly", `{"spec":{"retention":{"keepLast":1}}}`)
	f.runController(f.controllerUser(), nil)
	photos := f.bucket("photos")
	keys := []string{"a", "b", "c", "d", "e"}
	for _, key := range keys {
		f.Must(photos.Put(ctx, f.garage, key, []byte(key)))
	}
	complete := f.backUp("complete", v1alpha1.ReasonCompleted)
	for _, key := range keys {
		f.Must(photos.Delete(ctx, f.garage, key))
	}

	work := f.heldTask(task.Restore, func() { f.create(f.home, restore, "first", "scheduleName: nightly") })
	for _, key := range keys[:3] {
		f.Must(bucketOf(work.Garage[0], "photos").Put(ctx, f.garage, key, []byte(key)))
	}
	f.delete(f.home, restore, "first")
	f.kubelet.decide(t, nil)
	f.Expect(f.admin.GetKey(ctx, work.Garage[0].S3.AccessKeyID)).Error().To(gomega.MatchError(adminapi.ErrNoSuchKey))
	f.Expect(f.recordKeys()).To(gomega.ConsistOf(gomega.HaveField("Expiration", gomega.BeTemporally("<", time.Now()))))

	half := f.backUp("half", v1alpha1.ReasonNotRestored)
	f.Expect(half.Phase).To(gomega.Equal(v1alpha1.PhasePartial))
	f.Expect(names(half.Missing)).To(gomega.ConsistOf("photos"))
	f.Expect(half.Copies).To(gomega.ConsistOf(gomega.HaveField("Run", complete.Run)))

	f.create(f.home, restore, "second", "scheduleName: nightly")
	f.await(f.home, restore, "second", v1alpha1.ReasonCompleted)
	f.Expect(f.restore(f.home, "second").Run).To(gomega.Equal(complete.Run))
	f.Expect(photos.List(ctx, f.garage)).To(gomega.Equal(keys))
	f.Expect(f.recordKeys()).To(gomega.BeEmpty())
	f.backUp("whole", v1alpha1.ReasonCompleted)
}

func TestOnlyARestoreThatHasWrittenLeavesABucketUnfinished(t *testing.T) {
	tier.FullOnly(t)
	ctx := t.Context()
	f := startWithBuckets(t, "logs", "photos")
	f.runController(f.controllerUser(), nil)
	photos := f.bucket("photos")
	f.backUp("complete", v1alpha1.ReasonCompleted)

	t.Log("A restore that only asks for consent leaves no record.")
	f.Must(photos.Put(ctx, f.garage, "a", []byte("changed")))
	f.create(f.home, restore, "blocked", "scheduleName: nightly")
	f.await(f.home, restore, "blocked", v1alpha1.ReasonWouldOverwrite)
	f.Expect(f.recordKeys()).To(gomega.BeEmpty())
	f.delete(f.home, restore, "blocked")

	t.Log("Garage refuses the object of one bucket, during a backup that has read the settings before.")
	f.Must(photos.Delete(ctx, f.garage, "a"))
	f.limitObjects("photos", new(int64(0)))
	f.holdBackup("overtaken")
	f.create(f.home, restore, "refused", "scheduleName: nightly")
	f.Eventually(func() any { return f.restore(f.home, "refused").Phase }).Should(gomega.Equal(v1alpha1.PhasePartial))
	f.limitObjects("photos", nil)
	f.kubelet.decide(t, nil)
	f.Expect(names(f.awaitBackup("overtaken", v1alpha1.ReasonNotRestored).Missing)).To(gomega.ConsistOf("photos"))

	t.Log("A later restore that writes nothing keeps the record.")
	f.Must(photos.Put(ctx, f.garage, "a", []byte("changed")))
	f.create(f.home, restore, "blocked", "scheduleName: nightly")
	f.await(f.home, restore, "blocked", v1alpha1.ReasonWouldOverwrite)
	half := f.backUp("half", v1alpha1.ReasonNotRestored)
	f.Expect(names(half.Missing)).To(gomega.ConsistOf("photos"))

	t.Log("The command in the message keeps the bucket as it is.")
	_, command, _ := strings.Cut(half.Missing[0].Problem, "run: garage ")
	f.garageCLI(strings.Fields(command)...)
	f.backUp("accepted", v1alpha1.ReasonCompleted)
}

func TestBucketOfAnUnfinishedCopyIsPartial(t *testing.T) {
	tier.FullOnly(t)
	f := startWithBuckets(t, "legacy")
	f.runController(f.controllerUser(), nil)
	f.create(f.home, "GarageBucket", "uploads", "clusterRef: {name: demo}")
	f.await(f.home, "GarageBucket", "uploads", "True")
	copyFrom := func(name, bucket string) {
		f.create(f.home, v1alpha1.KindCopy, name, "bucketName: uploads, source: {endpoint: %q, region: garage, "+
			"bucket: %s, credentialsSecretRef: {name: vault}}", f.garage.S3, bucket)
	}

	copyFrom("mistyped", "legazy")
	f.await(f.home, v1alpha1.KindCopy, "mistyped", v1alpha1.ReasonSourceFailed)
	f.Expect(f.recordKeys()).To(gomega.BeEmpty())

	f.heldTask(task.Copy, func() { copyFrom("cancelled", "legacy") })
	f.delete(f.home, v1alpha1.KindCopy, "cancelled")
	f.kubelet.decide(t, nil)
	f.Expect(names(f.backUp("half", v1alpha1.ReasonNotRestored).Missing)).To(gomega.ConsistOf("uploads"))

	t.Log("Restoring that copy by its run accepts it, which needs no Garage administrator.")
	f.create(f.home, restore, "accepted", "scheduleName: nightly, run: %s", f.backup(f.home, "half").Run)
	f.await(f.home, restore, "accepted", v1alpha1.ReasonDiffers)
	f.Expect(f.recordKeys()).To(gomega.BeEmpty())

	copyFrom("again", "legacy")
	f.await(f.home, v1alpha1.KindCopy, "again", v1alpha1.ReasonCompleted)
	f.backUp("whole", v1alpha1.ReasonCompleted)
}

// A flakyGarage fails every other grant once it is armed.
type flakyGarage struct {
	isArmed atomic.Bool
	grants  atomic.Int64
}

func (g *flakyGarage) RoundTrip(r *http.Request) (*http.Response, error) {
	if g.isArmed.Load() && path.Base(r.URL.Path) == "AllowBucketKey" && g.grants.Add(1)%2 == 0 {
		return nil, errors.New("the connection broke")
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestBucketsStayUnfinishedThroughAnInterruptedRevocation(t *testing.T) {
	tier.FullOnly(t)
	f := startWithBuckets(t, "logs", "photos")
	garage := &flakyGarage{}
	f.runController(f.controllerUser(), garage)
	f.backUp("complete", v1alpha1.ReasonCompleted)

	t.Log("A backup notices a restore that is still running.")
	work := f.heldTask(task.Restore, func() { f.create(f.home, restore, "cancelled", "scheduleName: nightly") })
	f.Expect(names(f.backUp("during", v1alpha1.ReasonNotRestored).Missing)).To(gomega.ConsistOf("logs", "photos"))

	garage.isArmed.Store(true)
	f.delete(f.home, restore, "cancelled")
	garage.isArmed.Store(false)

	f.Expect(garage.grants.Load()).To(gomega.BeEquivalentTo(3), "one for each bucket, and one that failed")
	f.Expect(f.admin.GetKey(t.Context(), work.Garage[0].S3.AccessKeyID)).Error().
		To(gomega.MatchError(adminapi.ErrNoSuchKey))
	f.Expect(names(f.backUp("after", v1alpha1.ReasonNotRestored).Missing)).To(gomega.ConsistOf("logs", "photos"))

	t.Log("A second failure leaves no further key.")
	f.heldTask(task.Restore, func() { f.create(f.home, restore, "cancelled", "scheduleName: nightly") })
	f.delete(f.home, restore, "cancelled")
	f.Expect(f.recordKeys()).To(gomega.HaveLen(1))
}

func TestOnlyMissingJudgesEachBucketByItself(t *testing.T) {
	tier.FullOnly(t)
	ctx := t.Context()
	f := startWithBuckets(t, "logs", "photos")
	f.runController(f.controllerUser(), nil)
	photos := f.bucket("photos")
	f.Must(photos.Put(ctx, f.garage, "refused", []byte("content")))
	f.backUp("complete", v1alpha1.ReasonCompleted)
	f.Must(f.bucket("logs").Delete(ctx, f.garage, "a"))
	f.Must(photos.Delete(ctx, f.garage, "refused"))
	f.limitObjects("photos", new(int64(0)))

	f.create(f.home, restore, "missing", "scheduleName: nightly, garage: [{clusterRef: {name: demo}, onlyMissing: true}]")
	f.Eventually(func() any { return f.restore(f.home, "missing").Phase }).Should(gomega.Equal(v1alpha1.PhasePartial))

	f.Expect(f.restore(f.home, "missing").Objects.Failures).To(gomega.ConsistOf(gomega.HaveField("Key", "refused")))
	f.backUp("later", v1alpha1.ReasonCompleted)
}
