//go:build integration

package backup

import (
	"encoding/json"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/common"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/agent"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestMain(m *testing.M) { env.Main(m) }

const (
	schedule = v1alpha1.KindSchedule
	backup   = v1alpha1.KindBackup
	restore  = v1alpha1.KindRestore
)

// The steps share their servers, and each builds on the state that the earlier ones leave.
func TestBackupAndRestore(t *testing.T) {
	f := start(t)
	destination := f.destination(f.home)
	f.create(f.home, "NatsStream", "orders", "connectionRef: {name: app}, subjects: [orders]")
	f.create(f.home, "GarageBucket", "photos", "clusterRef: {name: demo}")

	f.create(f.home, schedule, "nightly", "%s, retention: {keepLast: 5}, "+
		"sources: {nats: [{connectionRef: {name: app}}], garage: [{clusterRef: {name: demo}}]}", destination)
	f.await(f.home, "NatsStream", "orders", "True")
	f.await(f.home, "GarageBucket", "photos", "True")

	must.Return(f.jetStream().Publish(t.Context(), "orders", []byte("first")))(f)
	f.Must(f.bucket("photos").Put(t.Context(), f.garage, "a", []byte("old")))
	unmanaged := must.Return(f.admin.CreateBucket(t.Context(), "unmanaged"))(f)
	must.Return(f.admin.UpdateBucket(t.Context(), unmanaged.ID, adminapi.BucketUpdate{
		Quotas: &adminapi.Quotas{MaxObjects: new(int64(7))},
		CORS:   &[]adminapi.CORSRule{{AllowedOrigins: []string{"*"}, AllowedMethods: []string{"GET"}}},
	}))(f)

	for _, step := range []struct {
		name     string
		run      func(*fixture)
		fullOnly bool
	}{
		{name: "a Job gets minimal credentials and loses them", run: (*fixture).expectCredentials, fullOnly: false},
		{
			name:     "resources reclaim what is restored",
			run:      func(f *fixture) { f.expectRecovery(destination) },
			fullOnly: true,
		},
		{name: "an overwrite needs an acknowledgement", run: (*fixture).expectOverwrite, fullOnly: true},
		{name: "a killed Job never looks complete", run: (*fixture).expectKilledJob, fullOnly: true},
		{name: "a tenant is limited to its own data", run: (*fixture).expectTenant, fullOnly: true},
		{name: "a forged status selects no bucket", run: (*fixture).expectForgedBucketID, fullOnly: true},
		{name: "a bucket of another cluster is left out", run: (*fixture).expectBucketOfOtherCluster, fullOnly: true},
		{name: "a restore stays within the grant", run: (*fixture).expectRestoreLimits, fullOnly: true},
		{name: "a tenant cannot obstruct a revocation", run: (*fixture).expectObstruction, fullOnly: true},
		{name: "a tenant leaves a bounded number of keys", run: (*fixture).expectBoundedTenantKeys, fullOnly: true},
		{name: "hanging handles delay no revocation", run: (*fixture).expectHangingHandles, fullOnly: true},
		{name: "removing the finalizer keeps no credentials", run: (*fixture).expectRemovedFinalizer, fullOnly: true},
		{name: "a bucket is not restored into another tenant's", run: (*fixture).expectTakenName, fullOnly: true},
		{name: "empty runs and copied objects do no harm", run: (*fixture).expectEmptyAndCopied, fullOnly: true},
		{
			name:     "an abandoned user is deleted",
			run:      func(f *fixture) { f.expectAbandonedUser(destination) },
			fullOnly: true,
		},
		{name: "an adopted bucket is restored", run: (*fixture).expectAdoptedBucket, fullOnly: true},
		{name: "a bucket is copied in", run: (*fixture).expectCopy, fullOnly: true},
		{name: "an unavailable target does not stop a restore", run: (*fixture).expectUnavailableTarget, fullOnly: true},
		{name: "a Job learns of damaged replicas", run: (*fixture).expectDamagedReplicas, fullOnly: true},
		{name: "a ServiceAccount has to allow its use", run: (*fixture).expectServiceAccount, fullOnly: true},
		{name: "scheduled runs do not overlap", run: (*fixture).expectSchedule, fullOnly: true},
		{name: "the idle controller writes nothing", run: (*fixture).expectIdle, fullOnly: true},
	} {
		t.Run(step.name, func(t *testing.T) {
			if step.fullOnly {
				tier.FullOnly(t)
			}
			step.run(f.in(t))
		})
	}
}

// heldTask holds every Job of the operation, and returns the task of the first that follows start.
func (f *fixture) heldTask(operation task.Operation, start func()) (held task.Task) {
	tasks := make(chan task.Task, 1)
	f.kubelet.decide(f.TB, func(work task.Task) fate {
		if work.Operation != operation {
			return run
		}
		if len(tasks) == 0 {
			tasks <- work
		}
		return hold
	})

	start()
	f.Eventually(tasks).Should(gomega.Receive(&held))
	return held
}

func (f *fixture) backup(namespace, name string) v1alpha1.HoldfastBackupStatus {
	var object v1alpha1.HoldfastBackup
	f.In(namespace).Get(name, &object)
	return object.Status
}

func (f *fixture) restore(namespace, name string) v1alpha1.HoldfastRestoreStatus {
	var object v1alpha1.HoldfastRestore
	f.In(namespace).Get(name, &object)
	return object.Status
}

func (f *fixture) schedule() v1alpha1.HoldfastBackupScheduleStatus {
	var object v1alpha1.HoldfastBackupSchedule
	f.Get("nightly", &object)
	return object.Status
}

func names(items []v1alpha1.Item) (all []string) {
	for _, item := range items {
		all = append(all, item.Name)
	}
	return all
}

func bucketOf(garage task.Garage, name string) realgarage.Bucket {
	return realgarage.Bucket{Name: name, AccessKey: garage.S3.AccessKeyID, SecretKey: garage.S3.SecretAccessKey}
}

func (f *fixture) expectRevoked(work task.Task) {
	f.Helper()
	f.awaitKeysRefused(work)
	f.Eventually(func() error {
		conn, err := nats.Connect(f.nats.Client, nats.UserCredentialBytes(work.NATS[0].Connection.Credentials))
		conn.Close()
		return err
	}).Should(gomega.MatchError(gomega.MatchRegexp("(?i)authorization violation|revoked")))
}

func (f *fixture) expectCredentials() {
	ctx := f.Context()
	work := f.heldTask(task.Backup, func() { f.create(f.home, backup, "first", "scheduleName: nightly") })
	f.expectHiddenFromVelero()
	f.Expect(work.Expires).To(gomega.BeTemporally("~", time.Now().Add(6*time.Hour), time.Hour))

	late := work
	late.Expires = time.Now().Add(-time.Minute)
	late.ScratchDir = f.TempDir()
	f.Expect(agent.Run(ctx, late, io.Discard)).To(gomega.MatchError(gomega.ContainSubstring("the task expired")))

	garage := work.Garage[0]
	f.Expect(bucketOf(garage, "photos").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("old"))
	f.Expect(bucketOf(garage, "photos").Put(ctx, f.garage, "b", nil)).To(gomega.MatchError(gomega.ContainSubstring("403")))
	f.Expect(bucketOf(garage, "vault").List(ctx, f.garage)).Error().To(gomega.MatchError(gomega.ContainSubstring("403")))
	f.Expect(must.Return(f.admin.GetKey(ctx, garage.S3.AccessKeyID))(f).Expiration).
		To(gomega.BeTemporally("~", time.Now().Add(6*time.Hour), time.Hour))

	conn := must.Return(nats.Connect(f.nats.Client, nats.UserCredentialBytes(work.NATS[0].Connection.Credentials),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})))(f)
	defer conn.Close()
	f.Must(conn.Publish("$JS.API.STREAM.DELETE.orders", nil))
	f.Eventually(conn.LastError).Should(gomega.MatchError(gomega.ContainSubstring("Permissions Violation")))

	verification := f.heldTask(task.Verify, func() {})
	f.Expect(verification.NATS).To(gomega.BeEmpty())
	f.Expect(verification.Garage).To(gomega.BeEmpty())
	f.expectRevoked(work)

	f.kubelet.decide(f.TB, nil)
	f.await(f.home, backup, "first", v1alpha1.ReasonCompleted)

	done := f.backup(f.home, "first")
	f.Expect(names(done.Items)).To(gomega.ConsistOf("orders", "photos", "unmanaged"))
	f.Eventually(f.schedule).Should(gomega.HaveField("LastVerified.Name", done.Run))
	f.Eventually(func() bool {
		return meta.IsStatusConditionTrue(f.schedule().Conditions, v1alpha1.ConditionSourcesMatched)
	}).Should(gomega.BeTrue())
	f.Expect(meta.FindStatusCondition(f.schedule().Conditions, v1alpha1.ConditionDestinationExternal).Reason).
		To(gomega.Equal(v1alpha1.ReasonInSourceCluster))
	f.Expect(f.gauge("holdfast_backup_last_verified_timestamp_seconds")).To(gomega.BeEquivalentTo(done.StartedAt.Unix()))

	f.Eventually(func(g gomega.Gomega) {
		for _, list := range []client.ObjectList{&corev1.SecretList{}, &batchv1.JobList{}, &authv1beta1.NatsUserList{}} {
			f.Must(f.Client.List(ctx, list, client.InNamespace(f.home), client.HasLabels{v1alpha1.LabelOperation}))
			g.Expect(meta.LenList(list)).To(gomega.BeZero(), "%T", list)
		}
	}).Should(gomega.Succeed())
}

func (f *fixture) gauge(name string) float64 {
	for _, family := range must.Return(f.registry.Gather())(f) {
		for _, metric := range family.GetMetric() {
			for _, label := range metric.GetLabel() { // the controller also sees the schedules of earlier tests
				if family.GetName() == name && label.GetValue() == f.home {
					return metric.GetGauge().GetValue()
				}
			}
		}
	}
	return 0
}

func (f *fixture) expectRecovery(destination string) {
	ctx := f.Context()
	js := f.jetStream()

	// A resource that has never seen data creates an empty replacement instead of reporting the loss.
	for field, object := range map[string][2]string{
		"hadMessages:true": {"NatsStream", "orders"}, "objectCount:1": {"GarageBucket", "photos"},
	} {
		f.Eventually(func() string {
			live := f.Object(object[0], object[1])
			f.Get(object[1], live)
			return fmt.Sprint(live.Object["status"])
		}).Should(gomega.ContainSubstring(field))
	}

	f.Must(js.DeleteStream(ctx, "orders"))
	f.Must(f.bucket("photos").Delete(ctx, f.garage, "a"))
	for _, name := range []string{"photos", "unmanaged"} {
		f.Must(f.admin.DeleteBucket(ctx, must.Return(f.admin.GetBucketByAlias(ctx, name))(f).ID))
	}

	f.await(f.home, "NatsStream", "orders", "DataLossSuspected")

	f.create(f.home, restore, "all", destination+", path: %s", f.schedule().Path)
	f.await(f.home, restore, "all", v1alpha1.ReasonCompleted)
	f.await(f.home, "NatsStream", "orders", "True")

	// The operator can work from a list of buckets that is a minute old.
	f.Eventually(func() string {
		var photos garagev1beta1.GarageBucket
		f.Get("photos", &photos)
		return photos.Status.BucketID
	}).Should(gomega.Equal(must.Return(f.admin.GetBucketByAlias(ctx, "photos"))(f).ID))
	f.await(f.home, "GarageBucket", "photos", "True")
	f.Expect(must.Return(js.Stream(ctx, "orders"))(f).GetMsg(ctx, 1)).To(gomega.HaveField("Data", []byte("first")))
	f.Expect(f.bucket("photos").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("old"))

	unmanaged := must.Return(f.admin.GetBucketByAlias(ctx, "unmanaged"))(f)
	f.Expect(unmanaged.Quotas.MaxObjects).To(gomega.HaveValue(gomega.BeEquivalentTo(7)))
	f.Expect(unmanaged.CORS).To(gomega.ConsistOf(gomega.HaveField("AllowedMethods", []string{"GET"})))
}

func (f *fixture) expectOverwrite() {
	const spec = "scheduleName: nightly, garage: [{clusterRef: {name: demo}, buckets: {include: [photos]}}]"
	const annotate = `{"metadata":{"annotations":{%q:%q}}}`
	ctx := f.Context()
	photos := f.bucket("photos")
	f.Must(photos.Put(ctx, f.garage, "a", []byte("new")))

	f.create(f.home, restore, "again", spec)
	f.await(f.home, restore, "again", v1alpha1.ReasonWouldOverwrite)

	blocked := f.restore(f.home, "again")
	f.Expect(names(blocked.Conflicts)).To(gomega.ConsistOf("photos"))

	// A copy of the object carries the acknowledgement, but has another UID.
	f.delete(f.home, restore, "again")
	f.create(f.home, restore, "again", spec)
	f.patch(f.home, restore, "again", annotate, v1alpha1.AnnotationAcceptOverwrite, blocked.OverwriteToken)
	f.await(f.home, restore, "again", v1alpha1.ReasonWouldOverwrite)
	f.Expect(photos.Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("new"))

	f.patch(f.home, restore, "again", annotate, v1alpha1.AnnotationAcceptOverwrite,
		f.restore(f.home, "again").OverwriteToken)
	f.await(f.home, restore, "again", v1alpha1.ReasonCompleted)
	f.Expect(photos.Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("old"))
}

func (f *fixture) expectKilledJob() {
	fates := map[task.Operation][]fate{task.Backup: {killEarly, killLate, killEarly}, task.Restore: {killLate}}
	f.kubelet.decide(f.TB, func(work task.Task) (next fate) {
		if left := fates[work.Operation]; len(left) > 0 {
			next = left[0]
			fates[work.Operation] = left[1:]
		}
		return next
	})

	f.create(f.home, backup, "killed", "scheduleName: nightly")
	f.await(f.home, backup, "killed", v1alpha1.ReasonInterrupted)
	f.Eventually(func() []metav1.Condition { return f.schedule().Conditions }).Should(gomega.ContainElement(gomega.And(
		gomega.HaveField("Type", v1alpha1.ConditionLastBackupSucceeded), gomega.HaveField("Status", metav1.ConditionFalse))))
	f.Expect(f.schedule().Waits).To(gomega.ConsistOf(gomega.HaveField("Gate", "LastBackupSucceeded")))
	f.Expect(f.backup(f.home, "killed").Waits).To(gomega.ConsistOf(gomega.HaveField("NeedsUser", true)))

	verified := f.backup(f.home, "first").Run
	f.Expect(f.schedule().LastVerified.Name).To(gomega.Equal(verified))

	// An interrupted restore resumes, and does not take its own writes for a conflict.
	f.create(f.home, restore, "copy", "scheduleName: nightly, "+
		"garage: [{clusterRef: {name: demo}, buckets: {include: [photos]}, rename: [{from: photos, to: copy}]}]")
	f.await(f.home, restore, "copy", v1alpha1.ReasonCompleted)
	f.Expect(f.restore(f.home, "copy")).
		To(gomega.And(gomega.HaveField("Run", verified), gomega.HaveField("Job.Serial", int32(3))))
	f.Expect(f.bucket("copy").Get(f.Context(), f.garage, "a")).To(gomega.BeEquivalentTo("old"))
}

func (f *fixture) expectTenant() {
	ctx := f.Context()
	tenant := f.Env.Namespace(f.TB)
	cluster := fmt.Sprintf("clusterRef: {name: demo, namespace: %s}", f.home)
	connection := func(name string) string { return fmt.Sprintf("connectionRef: {name: %s, namespace: %s}", name, f.home) }
	destination := f.destination(tenant)
	f.create(tenant, schedule, "nats", destination+", sources: {nats: [{%s}]}", connection("limited"))

	f.create(tenant, schedule, "garage", destination+", sources: {garage: [{%s}]}", cluster)
	f.await(tenant, schedule, "nats", v1alpha1.ReasonReferenceNotPermitted)
	f.await(tenant, schedule, "garage", v1alpha1.ReasonReferenceNotPermitted)

	f.create(f.home, "GarageReferenceGrant", "tenant",
		"from: [{kind: GarageKey, namespace: %[1]s}, {kind: GarageBucket, namespace: %[1]s}], to: %[2]s", tenant,
		garagev1beta1.ImplicitGrantTargets)
	f.create(f.home, "NatsReferenceGrant", "tenant", "to: [{group: nats.mikluko.io, kind: NatsConnection}], "+
		"from: [{group: backup.holdfast.dev, kind: HoldfastBackup, namespace: %s}]", tenant)
	f.await(tenant, schedule, "nats", v1alpha1.ReasonCredentialsNotShareable)

	f.create(tenant, "GarageBucket", "mine", "%s", cluster)
	f.create(tenant, "GarageBucket", "photos", "%s", cluster) // it claims the name of another namespace's bucket
	f.await(tenant, "GarageBucket", "mine", "True")

	f.create(tenant, schedule, "both", destination+", sources: {garage: [{%s}], nats: [{%s}]}", cluster, connection("app"))
	f.create(tenant, backup, "both", "scheduleName: both")
	f.await(tenant, backup, "both", v1alpha1.ReasonCompleted)
	f.Expect(names(f.backup(tenant, "both").Items)).To(gomega.ConsistOf("orders", "mine"))

	for name, target := range map[string]string{
		"foreign": "garage: [{" + cluster + ", rename: [{from: mine, to: photos}]}]",
		"new":     "garage: [{" + cluster + ", rename: [{from: mine, to: unclaimed}]}]",
		"stream":  "nats: [{" + connection("app") + "}]", // the grant is for backups only
	} {
		f.create(tenant, restore, name, "scheduleName: both, %s", target)
		f.await(tenant, restore, name, v1alpha1.ReasonReferenceNotPermitted)
	}

	f.Expect(f.admin.GetBucketByAlias(ctx, "unclaimed")).Error().To(gomega.MatchError(adminapi.ErrNoSuchBucket))
	f.create(tenant, restore, "own", "scheduleName: both, garage: [{%s}]", cluster)
	f.await(tenant, restore, "own", v1alpha1.ReasonCompleted)

	f.create(tenant, backup, "garage", "scheduleName: garage")
	f.await(tenant, backup, "garage", v1alpha1.ReasonCompleted)

	f.create(tenant, restore, "everything", "scheduleName: garage") // into the cluster that the schedule names
	f.await(tenant, restore, "everything", v1alpha1.ReasonCompleted)

	work := f.heldTask(task.Backup, func() { f.create(tenant, backup, "withdrawn", "scheduleName: both") })
	f.delete(f.home, "NatsReferenceGrant", "tenant")
	f.expectRevoked(work)
	f.await(tenant, backup, "withdrawn", v1alpha1.ReasonReferenceNotPermitted)
}

// tenant returns a namespace with a grant of the same name, and the clusterRef for its objects.
func (f *fixture) tenant() (namespace, cluster string) {
	namespace = f.Env.Namespace(f.TB)
	f.create(f.home, "GarageReferenceGrant", namespace,
		"from: [{kind: GarageKey, namespace: %[1]s}, {kind: GarageBucket, namespace: %[1]s}], to: %[2]s", namespace,
		garagev1beta1.ImplicitGrantTargets)
	return namespace, fmt.Sprintf("clusterRef: {name: demo, namespace: %s}", f.home)
}

func (f *fixture) expectObstruction() {
	tenant, cluster := f.tenant()
	f.create(tenant, "GarageBucket", "obstructed", "%s", cluster)
	f.await(tenant, "GarageBucket", "obstructed", "True")

	f.create(tenant, schedule, "own", f.destination(tenant)+", sources: {garage: [{%s}]}", cluster)
	work := f.heldTask(task.Backup, func() { f.create(tenant, backup, "own", "scheduleName: own") })
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: tenant, Name: f.backup(tenant, "own").Job.Name}}
	disown := []byte(`{"metadata":{"ownerReferences":null,"annotations":{"ran":"1"}}}`)
	f.Must(f.Client.Patch(f.Context(), job, client.RawPatch(types.MergePatchType, disown)))

	f.Eventually(func() bool {
		return meta.IsStatusConditionTrue(f.backup(tenant, "own").Conditions, v1alpha1.ConditionStalled)
	}).Should(gomega.BeTrue())

	f.delete(f.home, "GarageReferenceGrant", tenant)
	f.await(tenant, backup, "own", v1alpha1.ReasonReferenceNotPermitted)
	f.Expect(f.admin.GetKey(f.Context(), work.Garage[0].S3.AccessKeyID)).Error().
		To(gomega.MatchError(adminapi.ErrNoSuchKey))
}

func (f *fixture) expectRemovedFinalizer() {
	work := f.heldTask(task.Backup, func() { f.create(f.home, backup, "forced", "scheduleName: nightly") })
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: f.home, Name: f.backup(f.home, "forced").Job.Name}}

	// The controller adds its finalizer again, unless the object is deleted before it notices.
	f.Eventually(func() error {
		var object v1alpha1.HoldfastBackup
		f.Get("forced", &object)
		f.Must(f.Client.Patch(f.Context(), &object,
			client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
		return f.Client.Delete(f.Context(), &object, client.Preconditions{ResourceVersion: &object.ResourceVersion})
	}).Should(gomega.Succeed())

	f.Must(f.Client.Delete(f.Context(), job, client.PropagationPolicy(metav1.DeletePropagationBackground)))
	f.expectRevoked(work)
}

func (f *fixture) expectTakenName() {
	const only = "garage: [{clusterRef: {name: demo}, buckets: {include: [contested]}%s}]"
	ctx := f.Context()
	lost := must.Return(f.admin.CreateBucket(ctx, "contested"))(f)
	f.create(f.home, backup, "contested", "scheduleName: nightly")
	f.await(f.home, backup, "contested", v1alpha1.ReasonCompleted)
	f.Eventually(func() common.Waits { return append(f.schedule().Waits, f.backup(f.home, "killed").Waits...) }).
		Should(gomega.BeEmpty(), "a later backup supersedes a failed one")

	f.Must(f.admin.DeleteBucket(ctx, lost.ID))
	tenant, cluster := f.tenant()
	f.create(tenant, "GarageBucket", "contested", "%s", cluster)
	f.await(tenant, "GarageBucket", "contested", "True")

	f.create(f.home, restore, "contested", "scheduleName: nightly, "+only, "")
	f.await(f.home, restore, "contested", v1alpha1.ReasonReferenceNotPermitted)

	f.delete(f.home, restore, "contested")
	f.create(f.home, restore, "contested", "scheduleName: nightly, "+only, ", rename: [{from: contested, to: contested}]")
	f.await(f.home, restore, "contested", v1alpha1.ReasonCompleted)
}

func (f *fixture) expectEmptyAndCopied() {
	ctx := f.Context()
	f.Must(must.Return(f.jetStream().Stream(ctx, "orders"))(f).Purge(ctx))
	f.create(f.home, backup, "purged", "scheduleName: nightly")
	f.await(f.home, backup, "purged", v1alpha1.ReasonCompleted)
	f.create(f.home, restore, "purged", "scheduleName: nightly, nats: [{connectionRef: {name: app}}]")
	f.await(f.home, restore, "purged", v1alpha1.ReasonRunAmbiguous)

	// A restored namespace has its objects with their annotations, but without their status.
	var oldBackup v1alpha1.HoldfastBackup
	var oldRestore v1alpha1.HoldfastRestore
	f.Get("purged", &oldBackup)
	f.Get("contested", &oldRestore)

	for kind, object := range map[string]client.Object{backup: &oldBackup, restore: &oldRestore} {
		object.SetName("restored")
		object.SetResourceVersion("")
		f.Must(f.Client.Create(ctx, object))
		f.await(f.home, kind, "restored", v1alpha1.ReasonSkipped)
	}

	var nightly v1alpha1.HoldfastBackupSchedule
	f.Get("nightly", &nightly)
	f.create(f.home, schedule, "typo", "destination: %s, sources: {nats: [{connectionRef: {name: app}, "+
		"streams: {include: [TYPO]}}]}", must.Return(json.Marshal(nightly.Spec.Destination))(f))
	f.create(f.home, backup, "typo", "scheduleName: typo")
	f.await(f.home, backup, "typo", v1alpha1.ReasonNothingSelected)
	f.Expect(f.backup(f.home, "typo").Phase).To(gomega.Equal(v1alpha1.PhaseFailed))
}

func (f *fixture) scheduled() []v1alpha1.HoldfastBackup {
	var list v1alpha1.HoldfastBackupList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.home), client.HasLabels{v1alpha1.LabelSchedule}))
	return list.Items
}

// awaitReconciles returns the writes during several reconciles of a schedule, each of which reads its sources.
func (f *fixture) awaitReconciles() (writes []env.Request) {
	f.requests.Take()
	reads := 0
	f.Eventually(func() int {
		for request, count := range f.requests.Take() {
			if request.Writes() {
				writes = append(writes, request)
			} else if request.Resource == "natsconnections" {
				reads += count
			}
		}
		return reads
	}).Should(gomega.BeNumerically(">=", 4))
	return writes
}

func (f *fixture) expectSchedule() {
	const day = 24 * time.Hour
	f.clock.skew.Add(int64(3 * day))
	f.patch(f.home, schedule, "nightly", `{"spec":{"schedule":"0 2 * * *","timeZone":"Asia/Tokyo","suspend":true}}`)
	f.await(f.home, schedule, "nightly", v1alpha1.ReasonSuspended)
	f.Expect(f.scheduled()).To(gomega.BeEmpty())

	work := f.heldTask(task.Backup, func() { f.patch(f.home, schedule, "nightly", `{"spec":{"suspend":false}}`) })
	f.Eventually(func() bool {
		next := f.schedule().NextScheduleTime
		return next != nil && next.UTC().Hour() == 17
	}).
		Should(gomega.BeTrue())

	f.create(f.home, backup, "manual", "scheduleName: nightly")
	f.await(f.home, backup, "manual", v1alpha1.ReasonQueued)

	f.delete(f.home, backup, "manual")
	f.clock.skew.Add(int64(day))
	f.awaitReconciles()

	running := f.scheduled()
	f.Expect(running).To(gomega.HaveLen(1))

	f.delete(f.home, backup, running[0].Name)
	f.expectRevoked(work)
	f.kubelet.decide(f.TB, nil)
	f.Eventually(f.scheduled).Should(gomega.ConsistOf(gomega.HaveField("Status.Phase", v1alpha1.PhaseCompleted)))

	// A copy from an earlier schedule, as a restored namespace has, does not run.
	copied := &v1alpha1.HoldfastBackup{Spec: running[0].Spec}
	copied.Namespace = f.home
	copied.Name = "copied"
	copied.Annotations = map[string]string{v1alpha1.AnnotationScheduleUID: "earlier"}

	f.Must(f.Client.Create(f.Context(), copied))
	f.await(f.home, backup, "copied", v1alpha1.ReasonSkipped)
	f.Expect(f.backup(f.home, "copied").Items).To(gomega.BeEmpty())
}

// A write that still follows from the last change spoils one period. A controller that keeps writing spoils all.
func (f *fixture) expectIdle() { f.Eventually(f.awaitReconciles).Should(gomega.BeEmpty()) }
