//go:build integration

package garageresources

import (
	"regexp"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// recreateNamespace deletes a tenant's namespace with its bucket "photos" and its key "app", and creates it again. It
// does the work of the namespace controller, which the test API server lacks, and leaves the operator's Role.
func (f *fixture) recreateNamespace(meanwhile ...func()) {
	f.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}}
	f.Must(f.Client.Delete(f.Context(), namespace))
	f.deleteAndWait(keyKind, "app")
	f.deleteAndWait(bucketKind, "photos")
	f.Must(f.Client.DeleteAllOf(f.Context(), &corev1.Secret{}, client.InNamespace(f.Namespace)))
	f.Must(f.Client.Get(f.Context(), client.ObjectKeyFromObject(namespace), namespace))
	namespace.Spec.Finalizers = nil
	f.Must(f.Client.SubResource("finalize").Update(f.Context(), namespace))

	// Markers and namespaces have their times in seconds, and each change of a marker adds one.
	const resolution = 3 * time.Second
	f.Consistently(func() error { return f.Client.Get(f.Context(), client.ObjectKeyFromObject(namespace), namespace) },
		resolution).ShouldNot(gomega.Succeed())
	for _, act := range meanwhile {
		act()
	}
	f.Must(f.Client.Create(f.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}}))
	f.Eventually(func() error { // admission may still know the namespace as terminating
		return f.Client.Create(f.Context(), f.Object("ConfigMap", "admitted"), client.DryRunAll)
	}).Should(gomega.Succeed())
}

func TestFormerTeamsDataNeedsTheOwnersConsent(t *testing.T) {
	const team = "from: [{kind: GarageBucket, namespace: %[1]s}, {kind: GarageKey, namespace: %[1]s}], "
	const toCluster = team + "to: [{kind: GarageCluster}]"
	for name, isGrantEdited := range map[string]bool{"the grant is deleted": false, "the grant is edited": true} {
		t.Run(name, func(t *testing.T) {
			tier.Exhaustive(t)
			t.Parallel()
			f := newFixture(t, 1, rbacv1.PolicyRule{
				APIGroups: []string{""}, Resources: []string{"namespaces"}, Verbs: []string{"get"},
			})
			f.startOperator(nil, nil)
			f.startServer()
			tenant := f.tenant(1)
			f.apply(grantKind, "team", toCluster, tenant.Namespace)
			tenant.ready(bucketKind, "photos", "")
			tenant.ready(keyKind, "app", readWrite)
			f.Must(tenant.s3("app", "photos").write())
			id := tenant.bucket("photos").BucketID

			t.Log("An accidental deletion, whose grant remains, is undone without a consent.")
			tenant.recreateNamespace()
			tenant.ready(bucketKind, "photos", "")
			tenant.ready(keyKind, "app", readWrite+"deletionPolicy: Retain")
			f.Expect(tenant.bucket("photos").BucketID).To(gomega.Equal(id))
			formerKey := tenant.key("app").AccessKeyID

			t.Log("After the team's removal, another team of that name gets neither its bucket nor its key.")
			if isGrantEdited {
				f.apply(grantKind, "team", toCluster, "other")
			} else {
				f.Delete(grantKind, "team")
			}
			tenant.await(bucketKind, "photos", v1beta1.ReasonReferenceNotPermitted)
			tenant.recreateNamespace()
			f.apply(grantKind, "team", toCluster, tenant.Namespace)
			tenant.apply(bucketKind, "photos", "")
			tenant.ready(keyKind, "app", "")
			f.Expect(tenant.await(bucketKind, "photos", v1beta1.ReasonFormerTeam)).To(gomega.ContainSubstring(id))
			f.Expect(tenant.key("app").AccessKeyID).NotTo(gomega.Equal(formerKey))
			tenant.apply(keyKind, "app", readWrite)
			tenant.await(keyKind, "app", v1beta1.ReasonBucketNotReady)
			f.Expect(tenant.s3("app", "photos").list()).To(beForbidden())

			t.Log("Both ways out work.")
			if isGrantEdited {
				tenant.ready(bucketKind, "photos", "globalAlias: fresh")
				f.Expect(tenant.bucket("photos").BucketID).NotTo(gomega.Equal(id))
				return
			}
			f.apply(grantKind, "team", team+"to: [{kind: GarageCluster}, {kind: GarageBucket, name: %[2]q}]",
				tenant.Namespace, id)
			tenant.await(keyKind, "app", v1beta1.ReasonSynced)
			f.Expect(tenant.bucket("photos").BucketID).To(gomega.Equal(id))
			f.Expect(tenant.s3("app", "photos").list()).To(gomega.Succeed())
		})
	}
}

// The operator has no record of the team, as after an upgrade. The new grant is older than the new namespace.
func TestTeamThatLeftUnrecordedIsAFormerTeam(t *testing.T) {
	const team = "from: [{kind: GarageBucket, namespace: %[1]s}, {kind: GarageKey, namespace: %[1]s}], " +
		"to: [{kind: GarageCluster}]"
	for name, c := range map[string]struct {
		isRemoved bool
		want      string
	}{
		"removed with its grant": {isRemoved: true, want: v1beta1.ReasonFormerTeam},
		"deleted by accident":    {want: v1beta1.ReasonSynced},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Exhaustive(t)
			t.Parallel()
			f := newFixture(t, 1, rbacv1.PolicyRule{
				APIGroups: []string{""}, Resources: []string{"namespaces"}, Verbs: []string{"get"},
			})
			f.startOperator(nil, nil)
			f.startServer()
			tenant := f.tenant(1)
			f.apply(grantKind, "team", team, tenant.Namespace)
			tenant.ready(bucketKind, "photos", "")
			tenant.ready(keyKind, "app", readWrite)
			const record = "garage-tenant-history"
			f.Eventually(f.Exists).WithArguments("ConfigMap", record).Should(gomega.BeTrue())

			tenant.recreateNamespace(func() {
				f.Delete("ConfigMap", record)
				if c.isRemoved {
					f.Delete(grantKind, "team")
					f.apply(grantKind, "team", team, tenant.Namespace)
				}
				f.Consistently(f.Exists, time.Second).WithArguments("ConfigMap", record).Should(gomega.BeFalse())
			})
			tenant.ready(keyKind, "app", "")
			f.Eventually(f.Exists).WithArguments("ConfigMap", record).Should(gomega.BeTrue())
			tenant.apply(bucketKind, "photos", "")

			tenant.await(bucketKind, "photos", c.want)
		})
	}
}

func TestLostBucketThatCountedAsEmptyIsReported(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", "")
	f.ready(bucketKind, "logs", "")
	f.ready(bucketKind, "unused", "")
	f.ready(keyKind, "app", `bucketPermissions: [{bucketRef: {name: photos}, write: true},
		{bucketRef: {name: logs}, write: true}, {bucketRef: {name: unused}, read: true}]`)
	f.Must(f.s3("app", "photos").write())
	f.Eventually(f.bucket).WithArguments("logs").Should(gomega.HaveField("Keys", gomega.HaveLen(1)))
	unused := f.bucket("unused").BucketID

	f.startServer() // an empty one

	message := f.await(bucketKind, "photos", v1beta1.ReasonBucketMissing)
	f.await(bucketKind, "logs", v1beta1.ReasonBucketMissing)
	f.Eventually(f.bucket).WithArguments("unused").
		Should(gomega.HaveField("BucketID", gomega.Not(gomega.BeElementOf(unused, ""))))
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.HaveLen(1))

	token := regexp.MustCompile(v1beta1.AnnotationAcceptBucketLoss + `=(\w+)`).FindStringSubmatch(message)
	f.Expect(token).NotTo(gomega.BeNil(), message)
	f.annotate(clusterKind, "garage", v1beta1.AnnotationAcceptBucketLoss, token[1])
	f.await(bucketKind, "photos", v1beta1.ReasonSynced)
	f.await(bucketKind, "logs", v1beta1.ReasonSynced)
	f.Eventually(f.bucket).WithArguments("photos").Should(gomega.HaveField("Keys", gomega.HaveLen(1)))

	t.Log("The consent does not cover the next loss.")
	f.startServer()
	f.await(bucketKind, "photos", v1beta1.ReasonBucketMissing)
}

func TestNewGrantMustSayWhatItShares(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 0)
	const from = "from: [{kind: GarageKey, namespace: apps}]"
	f.RemovePolicies()
	f.Create(grantKind, "stored", from)
	f.Create(grantKind, "narrow", from, "to: "+v1beta1.ImplicitGrantTargets)
	f.RestorePolicies()

	refused := failWith("to: [{kind: GarageCluster, name: CLUSTER}]")
	f.Eventually(func() error { return f.Client.Create(t.Context(), f.Build(grantKind, "new", from), client.DryRunAll) }).
		Should(refused)
	widened := env.Get(f, "narrow", f.Object(grantKind, "narrow"))
	unstructured.RemoveNestedField(widened.Object, "spec", "to")
	f.Expect(f.Client.Update(t.Context(), widened)).To(refused)
	f.Patch(f.Object(grantKind, "stored"), `{"spec":{"limits":{"maxKeys":5}}}`)
}

func TestRecordEndsWithTheLastVolumeOfItsCluster(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	f.ready(keyKind, "app", "")
	id := f.key("app").AccessKeyID

	t.Log("A GarageCluster that is applied again while its Pod stops returns.")
	first := env.Get(f, "garage", f.Object(clusterKind, "garage"))
	pod := f.Object("Pod", "garage-storage-0-0")
	f.Patch(pod.DeepCopy(), `{"metadata":{"finalizers":["example.com/slow"]}}`)
	f.Delete(clusterKind, "garage")
	f.Eventually(func() map[string]string { return env.Get(f, "garage", first.DeepCopy()).GetAnnotations() }).
		Should(gomega.HaveKey(v1beta1.AnnotationDeletionPending))
	f.apply(clusterKind, "garage", clusterSpec, 1, 1)
	f.Patch(pod.DeepCopy(), `{"metadata":{"finalizers":null}}`)
	f.AwaitSuccessor(clusterKind, first)
	f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)

	f.deleteAndWait(clusterKind, "garage")
	f.deleteAndWait(keyKind, "app")
	f.Expect(f.unrevoked()).To(gomega.ConsistOf(id))

	var claims corev1.PersistentVolumeClaimList
	f.Must(f.Client.List(t.Context(), &claims, client.InNamespace(f.Namespace)))
	for _, claim := range claims.Items {
		f.Patch(&claim, `{"metadata":{"finalizers":null}}`)
		f.Must(f.Client.Delete(t.Context(), &claim))
	}
	f.Eventually(f.unrevoked).Should(gomega.BeEmpty())
}

func TestRealKubectlCancelsADeletionThatWaits(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	apply := env.DeployTools["kubectl server-side"]
	bucket := f.Build(bucketKind, "photos", "clusterRef: {name: garage}, deletionPolicy: Delete")
	apply(&f.Fixture, bucket)
	f.ready(keyKind, "app", readWrite)
	f.Must(f.s3("app", "photos").write())
	deleted := env.Get(f, "photos", bucket.DeepCopy())
	f.Delete(bucketKind, "photos")
	f.await(bucketKind, "photos", v1beta1.ReasonBucketNotEmpty)

	apply(&f.Fixture, bucket)

	f.AwaitSuccessor(bucketKind, deleted)
	f.await(bucketKind, "photos", v1beta1.ReasonSynced)

	t.Log("A handle that waits for its keys returns too.")
	handle := env.Get(f, "garage", f.Object(clusterKind, "garage"))
	f.Delete(clusterKind, "garage")
	f.Eventually(func() map[string]string { return env.Get(f, "garage", handle.DeepCopy()).GetAnnotations() }).
		Should(gomega.HaveKey(v1beta1.AnnotationDeletionPending))
	manifest := f.Object(clusterKind, "garage")
	manifest.Object["spec"] = handle.Object["spec"]
	f.Must(f.Client.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(manifest), client.FieldOwner("user")))
	f.AwaitSuccessor(clusterKind, handle)
}
