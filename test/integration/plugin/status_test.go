//go:build integration

package plugin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const screenLines = 25

func (r result) lines() int { return strings.Count(r.stdout, "\n") }

// pokeNATS makes the controller observe the servers now, and not at its next resync.
func (f *fixture) pokeNATS(token string) {
	f.Patch(env.Get(f, "demo", &corev1.Service{}), `{"metadata": {"annotations": {"example.com/poke": "`+token+`"}}}`)
}

func TestFullNATSStoreIsTheHeadlineUntilItGrows(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " servers"), func(t *testing.T) {
			f := newFixture(t)
			small := strings.Replace(f.startNATSController(replicas, ""), "1Gi", "64Mi", 1)
			f.Must(f.apply(small))
			f.awaitIdle("demo")
			js := f.jetStream()
			publish := func(subject string) error {
				_, err := js.Publish(t.Context(), subject, make([]byte, 100_000))
				return err
			}

			t.Log("A stream at its own limit is no fault of the cluster.")
			f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{
				Name: "audit", Replicas: replicas, MaxBytes: 2 << 20, Discard: jetstream.DiscardNew,
			}))
			f.Eventually(publish).WithArguments("audit").WithPolling(0).
				Should(gomega.MatchError(gomega.ContainSubstring("maximum bytes exceeded")))
			f.pokeNATS("limited")
			f.await("status demo", 0, "Healthy", "clients can read and write", "LEADER audit 1.")

			f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "orders", Replicas: replicas}))
			f.Eventually(publish).WithArguments("orders").WithPolling(0).
				Should(gomega.MatchError(gomega.ContainSubstring("10023")))
			f.pokeNATS("full")
			full := f.await("status demo", cli.ExitNo, "Full", "writes are refused", "its maxFileStore of 48Mi",
				"Raise the volume size", "100% of 48.0 MiB", "expand-volumes.md#expand-the-volumes-of-nats")
			f.Expect(full.String()).NotTo(gomega.MatchRegexp("Healthy|continues by itself"))

			t.Log("The first remedy works.")
			larger := strings.Replace(small, "64Mi", "128Mi", 1)
			f.expect("plan --server-side --field-manager user -f "+f.file(larger), 0, "of the PVCs grow in place")
			f.Must(f.apply(larger))
			f.await("status demo", 0, "Healthy", "of 96.0 MiB")
			f.Eventually(publish).WithArguments("orders").Should(gomega.Succeed())
		})
	}
}

func TestReplicatedStreamsOutliveOneFullServer(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.Must(f.apply(strings.Replace(f.startNATSController(3, ""), "1Gi", "64Mi", 1)))
	f.awaitIdle("demo")
	js := f.jetStream()
	publish := func(subject string) error {
		_, err := js.Publish(t.Context(), subject, make([]byte, 100_000))
		return err
	}

	f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "orders", Replicas: 3}))
	logs, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "logs"})
	f.Must(err)
	server := logs.CachedInfo().Cluster.Leader
	f.ok(realnats.Lead(t.Context(), js, "orders", server))
	f.Eventually(publish).WithArguments("logs").WithPolling(0).Should(gomega.MatchError(gomega.ContainSubstring("10023")))

	f.pokeNATS("full")
	f.await("status demo", cli.ExitNo, "Full", "refused by "+server+", but replicated streams continue",
		"1 stream has only one replica")
	f.Eventually(publish).WithArguments("orders").MustPassRepeatedly(10).Should(gomega.Succeed())
}

func TestStatusAndAuditOfNATSFitOnAScreen(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.install("holdfast-garage", "controller.image.repository=a")
	f.startNATS(3, "")
	js := f.jetStream()
	f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	f.Must(realnats.Publish(t.Context(), js, "ORDERS", 1, 300))

	f.pokeNATS("one")
	f.await(
		"status demo-1",
		0,
		"NatsCluster "+f.Namespace+"/demo Healthy",
		"LEADER ORDERS 5.",
		"MiB 3 demo-",
		"Backup none",
	)
	audit := f.expect("audit --operator-namespace "+f.Namespace, cli.ExitNo, "Create a HoldfastBackupSchedule", "--all")
	f.Expect(audit.lines()).To(gomega.BeNumerically("<=", screenLines))
	all := f.expect("audit --all --operator-namespace "+f.Namespace, cli.ExitNo)
	f.Expect(strings.Count(all.stdout, "standby:")).To(gomega.Equal(1))

	for i := range 499 {
		config := jetstream.StreamConfig{Name: fmt.Sprint("s", i), Storage: jetstream.MemoryStorage}
		f.ok(js.CreateStream(t.Context(), config))
	}
	f.pokeNATS("many")
	many := f.await("status", 0, "Healthy", "LEADER ORDERS", "and 495 more")
	f.Expect(many.lines()).To(gomega.BeNumerically("<=", screenLines))

	t.Log("A member has the same name in every command, and its empty memory streams are no loss.")
	for _, member := range []string{"demo-1", "demo/demo-1", "demo demo/demo-1"} {
		prompt := f.expect("restart "+member+" <<< n", cli.ExitNo, "Restart demo-1 in NatsCluster")
		f.Expect(prompt.String()).NotTo(gomega.MatchRegexp("LOSS|Lost|0 messages"))
	}
}

func TestOnlyGarageNodeIsRestartedAndSuspended(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	const name = "garage-storage-0"
	f.Must(f.apply(f.startGarageOperator(1, 1)))
	f.await("status", 0, "Healthy 1 of 1 ready")

	f.expect("restart "+name+" --yes", 0, "The restart is complete.")
	f.Expect(f.await("status", 0, "Healthy", "only one replica").stdout).NotTo(gomega.MatchRegexp("Warning.*replica"))
	f.Expect(env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.Conditions).
		NotTo(gomega.ContainElement(gomega.HaveField("Message", gomega.ContainSubstring("lack a replica"))))

	const resume = `{"spec":{"maintenance":{"suspended":false}}}`
	f.Patch(f.Object("GarageNode", name), strings.Replace(resume, "false", "true", 1))
	f.await("status", 0, "Suspended")
	f.Patch(env.Get(f, name, &appsv1.StatefulSet{}), `{"spec": {"replicas": 0}}`)
	stopped := f.await("status", cli.ExitNo, "Unavailable", "kubectl patch garagenode "+name, resume)
	f.Expect(stopped.String()).NotTo(gomega.MatchRegexp("Running|LayoutChange|by itself"))

	f.Patch(f.Object("GarageNode", name), resume)
	f.await("status", 0, "Healthy 1 of 1 ready")
}

func TestPlanAndStatusPrintAllMissingGrantsAtOnce(t *testing.T) {
	f := newFixture(t)
	storage := f.Namespace + "-storage"
	f.Must(f.Client.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: storage}}))
	f.startGarageOperator(1, 1)
	key := manifest("GarageKey", "app", fmt.Sprintf(`clusterRef: {name: garage, namespace: %[1]s},
		bucketPermissions: [{bucketRef: {name: data, namespace: %[1]s}, read: true}]`, storage))
	const both = "to {kind: GarageCluster, name: garage}, {kind: GarageBucket, name: data}."

	planned := f.expect("plan -f "+f.file(key), cli.ExitNo, "Blocked", both)
	_, grant, _ := strings.Cut(planned.stdout, "\n\n")
	f.Expect(f.expect("plan -f "+f.file(grant+key), cli.ExitUnknown).stdout).NotTo(gomega.ContainSubstring("Blocked"))

	f.Must(f.apply(key))
	f.await("status", cli.ExitUnknown, both, "kubectl holdfast status garagekey/app")
	f.Expect(f.expect("status garagekey/app", cli.ExitUnknown, both).stdout).To(gomega.HaveSuffix(grant))

	user := manifest("NatsUser", "app", "accountRef: {kind: NatsAccount, name: shop, namespace: "+storage+"}")
	f.expect("plan -f "+f.file(user), cli.ExitNo, "No NatsReferenceGrant in namespace "+storage)
}

func TestPlanNamesSettingsWithoutEffect(t *testing.T) {
	f := newFixture(t)
	f.install("holdfast-nats", "cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a,"+
		"automaticRecovery.enabled=true")
	f.install("holdfast-garage", "controller.image.repository=a")
	plan := func(kind, spec string) string {
		return f.expect("plan -f "+f.file(manifest(kind, "demo", spec)), 0).String()
	}

	f.Expect(plan("GarageCluster", "layoutPolicy: Manual, storage: {replicas: 3}")).
		To(gomega.ContainSubstring("Ignored spec.storage.replicas has no effect: with the Manual layout policy"))
	f.Expect(plan("GarageCluster", "layoutPolicy: Manual, storage: {}")).NotTo(gomega.ContainSubstring("Ignored"))
	f.Expect(plan("NatsCluster", "version: 2.15.4, replicas: 1, automaticRecovery: {enabled: true}")).
		To(gomega.ContainSubstring("Ignored spec.automaticRecovery, because"))
}
