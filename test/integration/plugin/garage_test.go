//go:build integration

package plugin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/fastclock"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startGarage creates the GarageCluster garage and returns its manifest.
func (f *fixture) startGarage(replicas, factor int) string {
	realgarage.NeedsTestBuild(f.TB) // the fast clock matches its delays
	return f.startAnyGarage(replicas, factor)
}

// startAnyGarage is startGarage for a test that moves no blocks, and so runs on any build of Garage.
func (f *fixture) startAnyGarage(replicas, factor int) string {
	text := f.startGarageOperator(replicas, factor)
	f.Expect(f.plan(text, "Create")[0].Targets).To(gomega.HaveLen(replicas))
	f.Must(f.apply(text))
	f.awaitIdle("garage")
	return text
}

// startGarageOperator is startGarage without applying the manifest.
func (f *fixture) startGarageOperator(replicas, factor int) string {
	return f.startGarageOperatorOn(fastclock.Clock{}, replicas, factor)
}

// startGarageOperatorOn is startGarageOperator with another clock. The operator also watches the tenants.
func (f *fixture) startGarageOperatorOn(now clock.PassiveClock, replicas, factor int, tenants ...string) string {
	f.startNodes(kubelet.DefaultGarageFromEnv(f.TB))
	f.install("holdfast-garage", "controller.image.repository=a,controller.garageImage="+garageImage)
	operator := garageenv.NewProgram(f.TB, "--default-garage-image="+garageImage, "--operator-image=a")
	operator.Clusters.Clock = now
	garageenv.Run(&f.Fixture, operator, append(tenants, f.Namespace)...)
	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	return manifest("GarageCluster", "garage", fmt.Sprintf(`replication: {factor: %d}, network: {rpcTimeout: 10s},
		storage: {replicas: %d, metadata: {size: 1Gi}, data: {size: 2Gi, storageClassName: %s}},
		admin: {adminTokenSecretRef: {name: token}}`, factor, replicas, f.Namespace))
}

func (f *fixture) admin() *adminapi.Client {
	api, err := adminapi.New("http://"+f.kubelet.Addr("garage-storage-0-0")+":3903", realgarage.Token, nil)
	f.Must(err)
	return api
}

func TestInspectsAndExportsGarage(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startGarage(1, 1)
	f.await("status", 0, "Healthy 1 of 1 ready", "garage-storage-0 yes storage 2.5.0")

	f.plan(current, "None")
	f.await("check-node "+f.node(0), cli.ExitNo, "The only replica is on this Node: object data")
	f.expect("drain garage-storage-0 --yes", cli.ExitNo, "fewer than the replication factor")
	f.expect("replace garage-storage-0 --lost --yes", cli.ExitNo, "is not lost")
	f.Expect(env.Get(f, "garage-storage-0", &garagev1beta1.GarageNode{}).Annotations).
		NotTo(gomega.HaveKey(v1beta2.AnnotationDrain))

	bucket, err := f.admin().CreateBucket(t.Context(), "www.example")
	f.Must(err)
	rule := adminapi.LifecycleRule{ID: "old", Status: "Enabled", Filter: adminapi.LifecycleFilter{Prefix: "tmp/"}}
	rule.Expiration.Days = 7
	bucket, err = f.admin().UpdateBucket(t.Context(), bucket.ID, adminapi.BucketUpdate{
		Quotas: &adminapi.Quotas{MaxSize: new(int64(1 << 30))}, Lifecycle: &[]adminapi.LifecycleRule{rule},
		Website: &adminapi.Website{Enabled: true, IndexDocument: "home.html"},
	})
	f.Must(err)
	exported := f.await("export garagecluster/garage", 0, "maxSize: 1Gi", "prefix: tmp/", "home.html").stdout
	f.plan(exported, "Adopt")

	f.Must(f.apply(exported))
	f.await("status", 0, "GarageBucket 1/1")

	adopted, err := f.admin().GetBucketByAlias(t.Context(), "www.example")
	f.Must(err)
	adopted.Markers = nil
	f.Expect(adopted).To(gomega.Equal(bucket))
	f.expect("export garage/garage", 0, "skipped bucket www.example")
}

func TestBucketThatAClientCreatedIsPlannedAndExported(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startGarage(1, 1)
	f.Must(f.apply(manifest("GarageKey", "app", "clusterRef: {name: garage}, permissions: {createBucket: true}")))
	f.await("status garagekey/app", 0, "Ready")

	secret := env.Get(f, "app", &corev1.Secret{}).Data
	uploads := realgarage.Bucket{
		Name: "uploads", AccessKey: string(secret["access-key-id"]), SecretKey: string(secret["secret-access-key"]),
	}
	f.Must(uploads.Put(t.Context(), &realgarage.Server{S3: "http://" + f.kubelet.Addr("garage-storage-0-0") + ":3900"},
		"", nil))

	steps := f.plan(manifest("GarageBucket", "uploads", "clusterRef: {name: garage}"), "Blocked")
	f.Expect(steps[0].Reason).To(gomega.ContainSubstring("GarageKey app already has a bucket named uploads"))

	f.Must(f.apply(f.expect("export garagecluster/garage", 0, "name: uploads", "bucketId").stdout))
	f.await("status garagebucket/uploads", 0, "Ready")
}

func TestPlanPredictsTheRefusalOfAFormerTeamsBucket(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	team := f.In(f.Env.Namespace(t))
	f.Must(f.apply(f.startGarageOperatorOn(clock.RealClock{}, 1, 1, team.Namespace))) // markers have its time
	f.awaitIdle("garage")
	grant := manifest("GarageReferenceGrant", "team",
		"from: [{kind: GarageBucket, namespace: "+team.Namespace+"}], to: [{kind: GarageCluster}]")
	f.Must(f.apply(grant))
	cluster := "clusterRef: {name: garage, namespace: " + f.Namespace + "}"
	team.Create("GarageBucket", "photos", cluster)
	team.Await("GarageBucket", "photos", "Ready", garagev1beta1.ReasonSynced)
	f.Eventually(f.Exists).WithArguments("ConfigMap", "garage-tenant-history").Should(gomega.BeTrue())
	team.Delete("GarageBucket", "photos")
	team.AwaitGone("GarageBucket", "photos")

	// No controller empties a deleted namespace here.
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: team.Namespace}}
	team.DeleteNamespace()
	f.Must(f.Client.Get(t.Context(), client.ObjectKeyFromObject(namespace), namespace))
	namespace.Spec.Finalizers = nil
	f.Must(f.Client.SubResource("finalize").Update(t.Context(), namespace))
	const resolution = 3 * time.Second // of the times in markers and namespaces
	f.Consistently(func() error { return f.Client.Get(t.Context(), client.ObjectKeyFromObject(namespace), namespace) },
		resolution).ShouldNot(gomega.Succeed())
	withBucket := func(spec string) string {
		bucket := manifest("GarageBucket", "photos, namespace: "+team.Namespace, cluster+spec)
		return bucket + grant + "---\n{apiVersion: v1, kind: Namespace, metadata: {name: " + team.Namespace + "}}\n"
	}

	f.plan(withBucket(""), "Adopt")

	f.Delete("GarageReferenceGrant", "team")
	f.Eventually(func() map[string]string { return env.Get(f, "garage-tenant-history", &corev1.ConfigMap{}).Data }).
		Should(gomega.HaveKeyWithValue(team.Namespace, gomega.ContainSubstring("withdrawn")))
	steps := f.plan(withBucket(""), "Blocked")
	f.Expect(steps[0].Reason).To(gomega.ContainSubstring("belongs to a former team"))
	f.plan(withBucket(", globalAlias: fresh"), "Create")
}

func TestPlanNamesTheSecretsOfANewRegion(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startGarage(1, 1)
	f.Must(f.apply(manifest("GarageKey", "app", "clusterRef: {name: garage}, secretTemplate: {name: s3}") +
		manifest("GarageKey", "plain", "clusterRef: {name: garage}, secretTemplate: {includeRegion: false}")))
	f.await("status", 0, "GarageKey 2/2")

	//nolint:dupword // one step for each Secret
	steps := f.plan(strings.Replace(current, "spec: {", "spec: {s3Api: {region: eu}, ", 1), "Restart Update Update")
	f.Expect(steps).To(gomega.ContainElements(
		gomega.HaveField("Reason", gomega.ContainSubstring("breaks S3 clients")),
		gomega.HaveField("Targets", gomega.ConsistOf(f.Namespace+"/s3"))))
}

func TestPlanNamesTheObjectsOfAThrowawayBucket(t *testing.T) {
	f := newFixture(t)
	const spec = "clusterRef: {name: garage}, deletionPolicy: Delete"
	careful := manifest("GarageBucket", "scratch", spec)
	throwaway := f.file(manifest("GarageBucket", "scratch", spec+", deleteContents: true"))
	plan := func(arguments string) string { return f.expect("plan -o json -f "+arguments, 0).stdout }

	// No operator runs, so the test writes its records.
	f.Must(f.apply(careful))
	bucket := env.Get(f, "scratch", &garagev1beta1.GarageBucket{})
	bucket.Status.BucketID = strings.Repeat("a", 64)
	bucket.Status.ManagedGlobalAliases = []string{"scratch"}
	f.Must(f.Client.Status().Update(t.Context(), bucket))

	f.Patch(bucket, `{"metadata":{"finalizers":["`+garagev1beta1.FinalizerBucket+`"]}}`)
	f.Expect(plan(throwaway)).To(gomega.ContainSubstring("its namespace discards the objects of bucket scratch"))

	f.Delete("GarageBucket", "scratch")
	f.expect("plan -f "+throwaway, cli.ExitLoss, "DATA LOSS", "the objects of bucket scratch")
	f.Patch(bucket, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`,
		garagev1beta1.AnnotationDeletionPending, bucket.UID))
	f.Expect(plan(throwaway)).To(gomega.ContainSubstring("The deletion stops"))
	f.Expect(plan(f.file(careful))).NotTo(gomega.ContainSubstring("discards"))
}

func TestPlansAndExportsManagedBuckets(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startGarage(1, 1)
	const cluster = "clusterRef: {name: garage}, "
	data := func(more string) string {
		return manifest("GarageBucket", "data", cluster+`deletionPolicy: Delete, localAliases: [{keyRef: app, alias: mine}],
			keyPermissions: [{keyRef: {name: app}, read: true, write: true}], `+more)
	}
	f.Must(f.apply(data("") + manifest("GarageKey", "app", cluster) +
		manifest("GarageBucket", "other", cluster+"globalAlias: renamed")))

	f.await("status", 0, "GarageBucket 2/2", "GarageKey 1/1")
	f.ok(f.admin().CreateBucket(t.Context(), "other"))
	f.expectTakenNames(data("globalAlias: renamed"))

	secret := env.Get(f, "app", &corev1.Secret{}).Data
	app := realgarage.Bucket{
		Name: "mine", AccessKey: string(secret["access-key-id"]), SecretKey: string(secret["secret-access-key"]),
	}

	server := &realgarage.Server{S3: "http://" + f.kubelet.Addr("garage-storage-0-0") + ":3900"}
	f.Eventually(func() error { return app.Put(t.Context(), server, "object", []byte("text")) }).Should(gomega.Succeed())

	grant := func(to string) string {
		return manifest("GarageReferenceGrant", "tenants", "from: [{kind: GarageKey, namespace: eve}], to: [{kind: "+to+"}]")
	}
	f.Must(f.apply(grant("GarageBucket")))
	f.expect("export garage/garage", 0, "GarageReferenceGrant tenants would share it")

	f.Must(f.apply(grant("GarageCluster")))
	f.Must(f.apply(f.expect("export garage/garage --all", 0, "name: data", "name: other-2").stdout))
	for _, name := range []string{"data", "other"} {
		f.Expect(env.Get(f, name, &garagev1beta1.GarageBucket{}).Generation).To(gomega.BeEquivalentTo(1), name)
	}

	f.await("plan --server-side --field-manager user -f "+f.file(data("lifecycle: {rules: [{id: a, expirationDays: 1}]}")),
		cli.ExitLoss, "up to 1 object of bucket data")
	f.expect("plan --server-side --field-manager user -f "+f.file(data("quotas: {maxObjects: 5}")), 0, "Update")

	retained := manifest("GarageKey", "kept", cluster+"deletionPolicy: Retain")
	f.Must(f.apply(retained))
	f.await("status", 0, "GarageKey 2/2")

	f.Must(f.Client.Delete(t.Context(), env.Get(f, "kept", &garagev1beta1.GarageKey{})))
	f.Must(f.Client.Delete(t.Context(), env.Get(f, "other", &garagev1beta1.GarageBucket{})))
	f.await("plan -f "+f.file(retained+manifest("GarageBucket", "other", cluster+"globalAlias: renamed")), 0,
		"an earlier GarageKey with this name", "an earlier GarageBucket with this name")
	f.expect("plan -f "+f.file(manifest("GarageKey", "app", cluster+"rotation: {revision: a, overlap: 0s}")),
		cli.ExitLoss, "key "+app.AccessKey)
}

// expectTakenNames expects the unmanaged bucket other, and the GarageBuckets data and other, whose bucket is renamed.
// rename is a manifest that gives that name to data.
func (f *fixture) expectTakenNames(rename string) {
	bucket := func(name, spec string) string {
		return manifest("GarageBucket", name, "clusterRef: {name: garage}, "+spec)
	}
	const plan = "plan --server-side --field-manager user -f "
	f.plan(bucket("new", ""), "Create")

	f.plan(manifest("GarageBucket", "new", "clusterRef: {name: typo}"), "Unknown")
	f.expect(plan+f.file(bucket("new", "globalAlias: other")), cli.ExitNo, "Another bucket is named other", "or adopt")

	f.plan(bucket("renamed", ""), "Blocked")
	f.plan(bucket("new", "bucketId: "+env.Get(f, "other", &garagev1beta1.GarageBucket{}).Status.BucketID), "Blocked")
	f.expect(plan+f.file(bucket("new", "")+bucket("twin", "globalAlias: new")), cli.ExitNo, "also declares bucket new")
	f.expect(plan+f.file(rename), cli.ExitNo, "Another bucket is named renamed")
	f.expect(plan+f.file(rename+bucket("other", "globalAlias: data")), 0)

	f.unreachable.Store(true)
	f.plan(bucket("new", ""), "Unknown")
	f.unreachable.Store(false)

	f.Must(f.apply(bucket("renamed", "")))
	f.await("status garagecluster/garage", cli.ExitNo, "Healthy", "/renamed: Another bucket is named renamed")
	f.Must(f.Client.Delete(f.Context(), env.Get(f, "renamed", &garagev1beta1.GarageBucket{})))
	f.await("status garagecluster/garage", 0)
}

// The command itself may see the drained node before the operator deletes it, so this test polls only afterwards.
func TestDrainSucceedsAfterAScaleDownRemovedTheNode(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startGarage(2, 1)
	const name = "garage-storage-1"
	s := &kube.Session{Client: f.Client, Namespace: f.Namespace}
	request, err := operate.Drain(t.Context(), s, name, operate.Options{})
	f.Must(err)
	f.Must(request.Submit(t.Context(), s))
	f.Must(f.apply(strings.Replace(current, "replicas: 2", "replicas: 1", 1)))

	var cluster *status.Cluster
	f.Eventually(func() *status.Member {
		cluster, err = status.One(t.Context(), s, "garage/garage")
		f.Must(err)
		return cluster.Member(name)
	}).Should(gomega.BeNil())
	f.Expect(request.Done(cluster)).To(gomega.BeTrue())
}

func TestDrainsAndReplacesGarageNodes(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startGarage(2, 1)
	const name = "garage-storage-1"
	before := f.pods()
	f.expect("restart garage "+name+" --yes -o json", 0, `"kind": "GarageCluster"`, "] 1/2 "+name)
	f.Expect(f.podChanges(before)).To(gomega.ConsistOf("Restart " + name))

	f.expect("drain --cancel "+name, 0, "nothing to cancel")
	f.expect("drain "+name+" <<< y", 0, "Delete the drained GarageNode: kubectl delete garagenode "+name)
	f.Expect(env.Get(f, name, &garagev1beta1.GarageNode{}).Status.DrainProof.CompletedAt).NotTo(gomega.BeNil())
	f.expect("drain --cancel "+name, 0, "The drain is cancelled.")
	f.Expect(f.admin().GetClusterLayout(t.Context())).To(gomega.HaveField("Roles", gomega.HaveLen(2)))

	f.awaitIdle("garage")
	f.expect("replace --yes "+name, 0, name+" is replaced.")
	f.Expect(f.podChanges(before)).To(gomega.ConsistOf("Drain "+name, "Create garage-r1-storage-1"))
}

// servesS3 reports whether the client Service has a ready Pod.
func (f *fixture) servesS3() bool {
	var pods corev1.PodList
	selector := env.Get(f, "garage", &corev1.Service{}).Spec.Selector
	f.Must(f.Client.List(f.Context(), &pods, client.InNamespace(f.Namespace), client.MatchingLabels(selector)))
	return slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool { return observe.Node{Pod: &pod}.Ready() })
}

func TestClusterIsNotHealthyWhileAFactorChangeStopsS3(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startGarage(2, 1)
	session := &kube.Session{Client: f.Client, Namespace: f.Namespace}
	var whileOffline []status.Health

	f.Patch(f.Object("GarageCluster", "garage"), fmt.Sprintf(
		`{"metadata": {"annotations": {%q: "factor=2"}}, "spec": {"replication": {"factor": 2}}}`,
		v1beta2.AnnotationPurgeClusterLayout))
	f.Eventually(func() v1beta2.FactorMigrationPhase {
		wasServing := f.servesS3()
		cluster, err := status.One(t.Context(), session, "garage/garage")
		f.Must(err)
		if !wasServing && !f.servesS3() {
			whileOffline = append(whileOffline, cluster.Health)
		}
		return env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.FactorMigration.Phase
	}).WithTimeout(10 * time.Minute).Should(gomega.Equal(v1beta2.FactorCompleted))

	f.Expect(whileOffline).To(gomega.ContainElement(status.Unavailable))
	f.Expect(whileOffline).NotTo(gomega.ContainElement(status.Healthy))
	f.await("status", 0, "Healthy 2 of 2 ready")
}

func TestRefusesAReplacementWhoseDrainWouldBlock(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startGarage(1, 1)
	f.Must(f.apply(strings.Replace(current, "factor: 1", "factor: 1, consistencyMode: degraded", 1)))
	f.awaitIdle("garage")
	f.expect("replace --yes garage-storage-0", cli.ExitNo, "The replacement ends with a drain", "nothing was changed")
}

func TestDeclaresGarageNodeLost(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startGarage(3, 3)
	const name = "garage-storage-2"
	f.stop(name + "-0")

	f.Eventually(func() bool { return ptr.Deref(env.Get(f, name, &garagev1beta1.GarageNode{}).Status.Connected, false) }).
		Should(gomega.BeFalse())
	f.await("check-node "+f.node(0), cli.ExitNo, "Loses quorum with 1 of 3 replicas (down or behind: "+name)
	f.expect("replace --yes "+name, cli.ExitNo, "add --lost")

	old := env.Get(f, name, &garagev1beta1.GarageNode{})
	prompt := f.expect("replace --lost --wait=false "+name+" <<< y", 0, "cannot be undone", "Only there", "nothing")
	f.Expect(prompt.stdout).NotTo(gomega.ContainSubstring("DATA LOSS"))
	f.Eventually(func(g gomega.Gomega) { // the plugin has exited
		var pvc corev1.PersistentVolumeClaim
		g.Expect(f.Client.Get(t.Context(), f.Key("data-"+name+"-0"), &pvc)).To(gomega.Succeed())
		g.Expect(pvc.UID).NotTo(gomega.BeElementOf(old.Status.ManagedPVCs[0].UID, old.Status.ManagedPVCs[1].UID))
	}).Should(gomega.Succeed())
	f.Expect(env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.LostNodes).To(gomega.HaveLen(1))

	// With a second node down, the plugin cannot know what exists only there.
	const second = "garage-storage-1"
	f.stop(second + "-0")
	f.await("replace --lost "+second+" <<< y", cli.ExitNo, "DATA LOSS", "are not restored yet", "not confirmed")
}

func TestDeclaredLossCannotBeCancelled(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startGarage(3, 3)
	const name = "garage-storage-2"

	f.Must(f.apply(strings.Replace(current, "replicas: 3", "replicas: 3, layoutPolicy: Manual", 1)))
	f.Eventually(func() any { return env.Get(f, name, &garagev1beta1.GarageNode{}).OwnerReferences }).
		Should(gomega.BeEmpty())

	f.stop(name + "-0")
	f.await("replace --lost --yes "+name, 0, "Next", "kubectl delete garagenode "+name)
	f.expect("replace --cancel "+name, cli.ExitNo, "was declared lost")
	f.Expect(env.Get(f, name, &garagev1beta1.GarageNode{}).Annotations).
		To(gomega.HaveKeyWithValue(v1beta2.AnnotationReplaceLostNode, gomega.HaveSuffix(",no-loss")))
}

func TestPlanCountsTheGarageNodesThatComeWithANewFactor(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	current := f.startGarageOperator(1, 1)
	f.Must(f.apply(current))
	f.awaitIdle("garage")
	const confirmed = "{annotations: {" + v1beta2.AnnotationPurgeClusterLayout + ": factor=3}, name: garage}"
	grown := strings.NewReplacer("factor: 1", "factor: 3", "{name: garage}", confirmed).Replace(current)
	node := func(name string) string {
		return manifest("GarageNode", name,
			"clusterRef: {name: garage}, zone: a, capacity: 1Gi, storage: {metadata: {size: 1Gi}, data: {size: 1Gi}}")
	}

	f.expect("plan -f "+f.file(strings.Replace(grown, "replicas: 1", "replicas: 3", 1)), 0, "from 1 to 3")
	f.expect("plan -f "+f.file(grown+node("b")), cli.ExitNo, "2 of the 3 storage nodes")
	f.expect("plan -f "+f.file(grown+node("b")+node("c")), 0, "from 1 to 3")
}
