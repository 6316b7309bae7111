//go:build linux && e2e

// Package release_test follows an installation from an earlier version to production. It needs root, the repository's
// history and HOLDFAST_FULL=1.
package release_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/cli/audit"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var systems = []framework.System{framework.NATS().With("jetstream"), framework.Garage()}

func TestMain(m *testing.M) { framework.Main(m) }

type fixture struct{ *framework.Test }

func start(t *testing.T, name string) fixture {
	t.Helper()
	tier.FullOnly(t)
	shard := &framework.Shard{Name: name, Bare: true}
	return fixture{shard.Start(t, systems[0]).In(metav1.NamespaceDefault)}
}

func (f fixture) kubectl(line string) string {
	f.Helper()
	out, err := f.Kubectl(f.Context(), strings.Fields(line)...)
	f.Must(err)
	return out
}

func (f fixture) applySample(name string, replace ...string) {
	f.Helper()
	f.Must(f.Apply(f.Context(), f.Namespace, os.DirFS(f.Box.Root), "config/samples/"+name, replace...))
}

func (f fixture) awaitReady() {
	f.Helper()
	f.kubectl("wait natsclusters --all --for=condition=Settled --timeout=10m")
	f.kubectl("wait natsclusters,natsstreams,garageclusters,garagebuckets,garagekeys --all " +
		"--for=condition=Ready --timeout=10m")
}

func (f fixture) applyQuickstart() {
	f.Helper()
	for _, sample := range []string{"quickstart.yaml", "quickstart-stream.yaml", "garage-quickstart.yaml"} {
		f.applySample(sample)
	}
	f.awaitReady()
}

func TestAuditFailsTheQuickstartAndPassesProduction(t *testing.T) {
	f := start(t, "e2e-audit")
	g := gomega.NewWithT(t)
	plugin, err := f.BuildPlugin(f.Context(), t.TempDir())
	f.Must(err)
	f.kubectl("apply -f " + f.Box.Root + "/config/rbac/kubectl-holdfast.yaml")
	f.kubectl("create clusterrolebinding auditor --clusterrole=kubectl-holdfast --user=auditor")

	expect := func(cluster string, exitCode int, failed ...string) {
		t.Helper()
		text, _ := plugin(f.Context(), "audit", cluster, "--as=auditor").CombinedOutput()
		t.Logf("kubectl holdfast audit %s\n%s", cluster, text)
		command := plugin(f.Context(), "audit", cluster, "--as=auditor", "--output=json")
		text, _ = command.Output()
		var report audit.Report
		f.Must(json.Unmarshal(text, &report))

		g.Expect(report.Count(audit.Unknown)).To(gomega.BeZero())
		g.Expect(failedChecks(report)).To(gomega.ConsistOf(failed))
		g.Expect(command.ProcessState.ExitCode()).To(gomega.Equal(exitCode))
	}

	for _, system := range systems {
		f.Must(f.Use(f.Context(), system))
	}
	f.applyQuickstart()
	expect("garage", 2, "alerts", "backups", "network", "retain", "spread")

	f.applySample("quickstart-stream.yaml", "orders", "jobs", "ORDERS", "JOBS", "replicas: 3", "retention: WorkQueue")
	f.awaitReady()
	expect("demo", 2, "alerts", "authentication", "backups", "headroom", "network", "retain", "spread", "streams", "tls")

	f.applyProduction()
	expect("objects", 2, "backups")
	out, err := plugin(f.Context(), "backup", "production", "--timeout=10m").CombinedOutput()
	g.Expect(err).NotTo(gomega.HaveOccurred(), string(out))
	f.kubectl("wait holdfastbackupschedule/production --for=condition=LastBackupSucceeded --timeout=2m")
	expect("objects", 0)
	expect("events", 0)

	mistyped := plugin(f.Context(), "audit", "events", "--operator-namespace=holdfst", "--skip=health,backups")
	out, _ = mistyped.Output()
	g.Expect(string(out)).To(gomega.ContainSubstring("found no operator"))
	g.Expect(mistyped.ProcessState.ExitCode()).To(gomega.Equal(3))

	f.kubectl("apply -f testdata/handle.yaml")
	out, _ = plugin(f.Context(), "audit", "objects", "--all").Output()
	g.Expect(string(out)).To(gomega.ContainSubstring("No working schedule has a verified copy of: indirect."))

	f.Must(f.Uninstall(f.Context(), framework.Garage()))
	expect("objects", 2, "health")

	f.kubectl("patch holdfastbackupschedule/production --type=merge " +
		`--patch={"spec":{"destination":{"s3":{"bucket":"other"}}}}`)
	expect("events", 2, "backups")
}

func failedChecks(report audit.Report) (names []string) {
	for _, result := range report.Results {
		if result.Verdict == audit.Failed && !slices.Contains(names, result.Check) {
			names = append(names, result.Check)
		}
	}
	return names
}

// applyProduction provides what the sample needs. The quickstart's Garage stands in for the external destination,
// which the audit cannot tell from the IP address of a Pod.
func (f fixture) applyProduction() {
	f.kubectl("apply -f testdata/platform.yaml")
	for _, system := range append(slices.Clone(systems), framework.Backup()) {
		f.Must(f.LoadImages(f.Context(), system.Images(f.Box)...))
		values := []string{"metrics.prometheusRule.enabled=true", "metrics.serviceMonitor.enabled=true"}
		if system.Name != framework.Backup().Name {
			values = append(values, "automaticRecovery.enabled=true")
		}
		f.Must(f.Install(f.Context(), system, values...))
	}

	from := time.Now().Add(-time.Hour)
	to := time.Now().AddDate(1, 0, 0)
	ca, err := testca.New("test", from, to)
	f.Must(err)
	files, err := ca.Issue(from, to, "events.default.svc", "*.events-headless.default.svc")
	f.Must(err)
	f.Must(f.Client.Create(f.Context(),
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "events-tls"}, Data: files}))
	ip := f.kubectl("get pod/garage-storage-0-0 -o=jsonpath={.status.podIP}")
	f.applySample("production.yaml", "https://s3.example.com", "http://"+ip+":3900", "eu-central-1", "garage",
		"bucket: backups", "bucket: data", "offsite", "app")

	f.awaitReady()
}
