//go:build integration

package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// manifests writes a file. Each object is "KIND NAME SPEC".
func (f *fixture) manifests(objects ...string) string {
	var content []byte
	for _, object := range objects {
		parts := strings.SplitN(object, " ", 3)
		content = append(content, must.Return(f.Build(parts[0], parts[1], parts[2]).MarshalJSON())(f)...)
	}
	file := filepath.Join(f.TempDir(), "manifests.json")
	f.Must(os.WriteFile(file, content, 0o600))
	return file
}

func (f *fixture) pluginAsAdministrator() func(line string, code int, parts ...string) {
	all := []string{"*"}
	return f.pluginWith(&rbacv1.ClusterRole{
		ObjectMeta: metav1.ObjectMeta{Name: "recover-" + f.home},
		Rules:      []rbacv1.PolicyRule{{APIGroups: all, Resources: all, Verbs: all}},
	})
}

// The e2e drill replaces the Kubernetes cluster. This test has the cases in which a recovery must hold back.
func TestRecover(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	ctx := t.Context()
	expect := f.pluginAsAdministrator()
	const cluster = "clusterRef: {name: demo}"
	f.CreateSecret("password", map[string]string{"password": "secret"})
	destination := strings.Replace(f.destination(f.home), "{", "{encryption: {secretRef: {name: password}}, ", 1)
	spec := destination + ", sources: {identities: true, garage: [{" + cluster + "}]}"
	f.create(f.home, "GarageBucket", "photos", cluster+", website: {enabled: true}")

	for _, name := range []string{"kept", "removed", "rotated"} {
		f.create(f.home, "GarageKey", name, cluster+", secretTemplate: {additionalData: {password: known}}")
		f.await(f.home, "GarageKey", name, "True")
	}
	f.await(f.home, "GarageBucket", "photos", "True")

	f.create(f.home, "NatsAccount", "spare", "operatorRef: {name: demo}")
	f.await(f.home, "NatsAccount", "spare", "True")
	f.await(f.home, "NatsUser", "app", "True")

	f.Must(f.bucket("photos").Put(ctx, f.garage, "a", []byte("old")))

	f.create(
		f.home,
		schedule,
		"thief",
		"%s, sources: {identities: true}",
		strings.Replace(destination, "password", "kept", 1),
	)
	expect("backup thief", cli.ExitNo, "cannot be in a Secret that Holdfast generates")

	f.create(f.home, schedule, "nightly", "%s", spec)
	f.kubelet.decide(t, func(work task.Task) fate {
		copy(work.Clusters, []string{"old"})
		return run
	})

	expect("backup nightly", 0, "Secrets "+f.home+"/identities 18")
	f.kubelet.decide(t, nil)
	expect("backup nightly", cli.ExitNo, owner.AnnotationPreviousCluster+"=old")
	expect("restore nightly", cli.ExitNo, owner.ReasonOwnedByOtherCluster)
	f.Eventually(func() any { return f.schedule().Waits }).
		Should(gomega.ConsistOf(gomega.HaveField("Gate", owner.GateNoOtherCluster.Name)))
	expect("backups -f "+f.manifests(restore+" all "+destination), 0, "default/"+f.home+"/nightly")

	kept := env.Get(f, "kept", &corev1.Secret{})
	f.patch(f.home, "GarageKey", "kept", `{"spec":{"deletionPolicy":"Retain"}}`)
	for _, name := range []string{"kept", "removed", "rotated"} {
		f.delete(f.home, "GarageKey", name)
		_ = f.Client.Delete(ctx, f.Object("Secret", name)) // in place of the garbage collector
	}
	id := env.Get(f, "photos", &garagev1beta1.GarageBucket{}).Status.BucketID
	f.delete(f.home, schedule, "nightly")
	f.delete(f.home, "GarageBucket", "photos")
	f.Must(f.bucket("photos").Delete(ctx, f.garage, "a"))
	f.Must(f.admin.DeleteBucket(ctx, id))

	command := "recover -f " + f.manifests(schedule+" nightly "+spec, "GarageBucket photos "+cluster,
		"GarageBucket unsaved "+cluster,
		"GarageKey kept "+cluster, "GarageKey later "+cluster, "GarageKey rotated "+cluster+", rotation: {revision: b}",
		"NatsAccount spare operatorRef: {name: demo}", backup+" once scheduleName: nightly")
	expect(command+" <<< yes", cli.ExitNo, "--previous-cluster old", "do not declare GarageKey removed",
		"rotated was rotated after the backup", "/later gets new keys", "To restore 1 Secrets",
		"No data is restored for GarageBucket "+f.home+"/unsaved")
	f.Expect(f.Exists("Secret", "kept") || f.Exists("GarageBucket", "photos")).To(gomega.BeFalse())
	expect(command+" --skip "+f.home+"/nightly", cli.ExitNo, "To restore 1 Secrets")
	expect(fmt.Sprintf("%s --skip %s/nightly --identities %[2]s/nightly=none", command, f.home), cli.ExitNo,
		"--previous-cluster old")
	expect("recover --rehearsal -f "+f.manifests("NatsCluster leaf leafRemotes: [{}]"), cli.ExitNo, "would join")
	expect(command+" --rehearsal <<< old", cli.ExitNo, "a rehearsal does not write")
	f.Expect(f.Exists(schedule, "nightly") || f.Exists("Secret", "removed")).To(gomega.BeFalse())
	f.Expect(env.Get(f, "kept", &corev1.Secret{}).Data["access-key-id"]).To(gomega.Equal(kept.Data["access-key-id"]))
	expect(command+" <<< old", cli.ExitNo, "demo/photos 1 of 1", "Missing demo/photos: a Garage administrator must",
		"Applying the schedules")
	f.Expect(must.Return(f.admin.GetBucketByAlias(ctx, "photos"))(f).Website.Enabled).To(gomega.BeFalse())
	expect(command+" --previous-cluster old", cli.ExitNo, "has done this", "Missing GarageBucket "+f.home+"/unsaved")
	f.await(f.home, backup, "once", v1alpha1.ReasonSkipped)

	t.Log("After the schedule's first backup, another attempt neither restores it nor forgets the previous cluster.")
	expect("backup nightly", 0, "Done")

	f.Must(f.bucket("photos").Put(ctx, f.garage, "a", []byte("new")))
	again := command + " --previous-cluster old --overwrite demo/photos"
	expect(again, cli.ExitNo, "already backs up", "--skip "+f.home+"/nightly")
	expect(again+" --skip "+f.home+"/nightly", cli.ExitNo, "from Kubernetes cluster old", "/unsaved: No data")
	f.Expect(f.bucket("photos").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("new"))
	f.expectChoiceOfIdentities(expect, command)
	f.expectIdentitiesWithoutData()
}

// Two accounts each have a stream ORDERS, and the schedule covers only the first. The logins app and limited both
// belong to that one.
func TestRecoverTellsAccountsApart(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	ctx := t.Context()
	expect := f.pluginAsAdministrator()
	f.create(f.home, "NatsAccount", "billing", "operatorRef: {name: demo}, limits: {jetstream: {diskStorage: 10Mi}}")
	f.create(f.home, "NatsUser", "billing", "accountRef: {kind: NatsAccount, name: billing}")
	f.create(f.home, "NatsConnection", "billing", "servers: [%q], credentials: {secretKeyRef: {name: billing-creds}}",
		f.nats.Client)
	const saved = "name: ORDERS, subjects: [orders], connectionRef: {name: limited}"
	const forgotten = "name: ORDERS, subjects: [orders], connectionRef: {name: billing}"
	users := map[string]string{"saved": "app", "forgotten": "billing"}
	f.create(f.home, "NatsStream", "saved", saved)
	f.create(f.home, "NatsStream", "forgotten", forgotten)
	for name, user := range users {
		f.await(f.home, "NatsStream", name, "True")
		must.Return(f.jetStreamOf(user).Publish(ctx, "orders", []byte(name)))(f)
	}

	spec := f.destination(f.home) + ", sources: {nats: [{connectionRef: {name: app}, streams: {exclude: [KV_cache]}}]}"
	f.create(f.home, schedule, "nightly", "%s", spec)
	f.kubelet.decide(t, func(work task.Task) fate {
		copy(work.Clusters, []string{"old"})
		return run
	})
	expect("backup nightly", 0, "app/ORDERS")
	f.kubelet.decide(t, nil)
	f.delete(f.home, schedule, "nightly")
	for name, user := range users {
		f.delete(f.home, "NatsStream", name)
		f.Must(f.jetStreamOf(user).DeleteStream(ctx, "ORDERS"))
	}

	const command = "recover --previous-cluster old -f "
	nightly := schedule + " nightly " + spec
	expect(command+f.manifests(nightly, "NatsStream forgotten "+forgotten), cli.ExitNo,
		"Missing NatsStream "+f.home+"/forgotten: No data was restored for ORDERS in "+f.home+"/billing")

	covered := f.manifests(nightly, "NatsStream saved "+saved, "NatsKeyValue cache connectionRef: {name: limited}")
	expect(command+covered, 0, "The recovery is complete")
	expect(command+covered+" --skip "+f.home+"/nightly", 0, "The recovery is complete")
	f.Expect(must.Return(f.jetStream().Stream(ctx, "ORDERS"))(f).GetMsg(ctx, 1)).
		To(gomega.HaveField("Data", []byte("saved")))
}

func (f *fixture) expectIdentitiesWithoutData() {
	f.patch(f.home, schedule, "nightly", `{"spec":{"sources":{"nats":[{"connectionRef":{"name":"retired"}}]}}}`)
	f.await(f.home, schedule, "nightly", v1alpha1.ReasonSourceNotReady)

	f.create(f.home, backup, "alone", "scheduleName: nightly")
	f.await(f.home, backup, "alone", v1alpha1.ReasonSourceNotReady)

	f.clock.skew.Add(int64(time.Hour))
	f.patch(f.home, schedule, "nightly", `{"spec":{"schedule":"0 * * * *"}}`)
	f.Eventually(func() any { return f.backup(f.home, "alone").Job.WaitingSince }).ShouldNot(gomega.BeNil())

	f.clock.skew.Add(int64(time.Minute))
	f.await(f.home, backup, "alone", v1alpha1.ReasonSourceFailed)
	f.Expect(names(f.backup(f.home, "alone").Items)).To(gomega.ConsistOf("identities"))
	f.Eventually(f.scheduled).Should(gomega.HaveLen(1))
}

func (f *fixture) expectChoiceOfIdentities(expect func(string, int, ...string), command string) {
	f.patch(f.home, "Secret", "spare-account-identity", `{"stringData":{"seed":"other"}}`)
	f.patch(f.home, schedule, "nightly", `{"spec":{"sources":{"garage":null,"nats":[{"connectionRef":{"name":"app"}}]}}}`)
	expect("backup nightly", cli.ExitNo, v1alpha1.ReasonNothingSelected)
	f.Eventually(func() any { return f.schedule().Runs }).Should(gomega.HaveLen(3))
	first := f.home + "/nightly=" + f.schedule().Runs[0].Name
	expect(command+" --copies Newest --run "+first, cli.ExitNo, "replaced in spare-account-identity")
	expect(command+" --skip "+f.home+"/nightly --identities "+first, cli.ExitNo, "has another seed than the backup")
}

func (f *fixture) expectCopy() {
	ctx := f.Context()
	expect := f.plugin()
	must.Return(f.admin.CreateBucket(ctx, "legacy"))(f)
	source := f.bucket("legacy")
	f.Must(source.Put(ctx, f.garage, "a", []byte("old")))
	f.create(f.home, "GarageBucket", "uploads", "clusterRef: {name: demo}, quotas: {maxObjects: 1}")

	command := "copy -f " + f.manifests(fmt.Sprintf("%s in bucketName: uploads, source: {endpoint: %q, region: garage, "+
		"bucket: legacy, credentialsSecretRef: {name: vault}}", v1alpha1.KindCopy, f.garage.S3))
	expect(command+" --dry-run", cli.ExitNo, "Nothing was copied", "1 missing")
	expect(command, 0, "Both buckets are equal (objects: 1)", "Not kept")

	f.Must(source.Put(ctx, f.garage, "a", []byte("new")))
	expect(command+" <<< no", cli.ExitNo, "DATA LOSS", "overwrites 1 objects")
	f.Expect(f.bucket("uploads").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("old"))
	expect(command+" --overwrite uploads", 0, "Equal 1 same")
	f.Expect(f.bucket("uploads").Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("new"))

	f.Must(source.Put(ctx, f.garage, "b", []byte("new")))
	expect(command, cli.ExitNo, v1alpha1.ReasonNoRoom, "its quota is 1")
	f.Eventually(func() (any, error) { return f.admin.ListKeys(ctx) }).
		ShouldNot(gomega.ContainElement(gomega.HaveField("Name", gomega.ContainSubstring(f.home+"/in-"))))
}

func (f *fixture) expectUnavailableTarget() {
	f.create(f.home, restore, "half", "scheduleName: nightly, nats: [{source: app, connectionRef: {name: retired}}], "+
		"garage: [{clusterRef: {name: demo}, buckets: {include: [photos]}, rename: [{from: photos, to: half}]}], "+
		"copies: Newest")
	f.Eventually(func() any { return f.restore(f.home, "half").Job.WaitingSince }).ShouldNot(gomega.BeNil())

	f.clock.skew.Add(int64(time.Minute))
	f.await(f.home, restore, "half", v1alpha1.ReasonSourceFailed)
	f.Expect(f.restore(f.home, "half").Phase).To(gomega.Equal(v1alpha1.PhasePartial))
	f.Expect(f.bucket("half").List(f.Context(), f.garage)).To(gomega.ContainElement("a"))

	f.delete(f.home, restore, "half")
}

func (f *fixture) expectDamagedReplicas() {
	created := must.Return(f.jetStream().Stream(f.Context(), "orders"))(f).CachedInfo().Created
	f.create(f.home, "NatsCluster", "demo", "version: 2.15.4, replicas: 3")
	cluster := env.Get(f, "demo", &clusterv1beta1.NatsCluster{})
	cluster.Status.DamagedStreams = []clusterv1beta1.DamagedStream{{
		GroupReference: clusterv1beta1.GroupReference{Account: "A", Stream: "orders"}, ID: "1", Reason: "MessagesMissing",
		Created: created.Format(time.RFC3339Nano), Damaged: []string{"demo-1"}, Message: "It is short.",
	}}
	f.Must(f.Client.Status().Update(f.Context(), cluster))

	work := f.heldTask(task.Backup, func() { f.create(f.home, backup, "damaged", "scheduleName: nightly") })
	f.Expect(work.NATS[0].Damaged).To(gomega.Equal(map[string][]string{task.StreamID("orders", created): {"demo-1"}}))

	f.delete(f.home, backup, "damaged")
}
