//go:build linux && e2e

package monitoring_test

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/rookfixture"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestDashboardQueriesReturnData installs all charts and creates the states that the dashboards show.
// With HOLDFAST_SCRAPE_CLUSTER=name, it only scrapes that running cluster and reports the queries without data.
func TestDashboardQueriesReturnData(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	if name := os.Getenv("HOLDFAST_SCRAPE_CLUSTER"); name != "" {
		running, err := cluster.Open(name)
		must.Succeed(f, err)
		startPrometheus(f, running).expectDashboards()
		return
	}

	// The default namespace suits the samples, and is removed with the cluster.
	e := (&framework.Shard{Name: "e2e-monitoring"}).Start(t, framework.GarageShortDelay()).In("default")
	e.Must(e.Use(e.Context(),
		framework.NATS().With("jetstream").With("auth")))
	installRookWithCertificate(e)
	p := startPrometheus(f, e.Cluster)

	rejectOSDReplacement(e)
	e.Must(e.Apply(e.Context(), e.Namespace, os.DirFS(e.Box.Root), "config/samples/auth-managed.yaml"))
	e.ApplyManifest("balancer.yaml")
	sendS3Requests(garageenv.Wrap(e), p)

	e.UpToDate(3 * time.Minute)
	p.expectData("nats_operator_balancer_leader_skew")

	// A rate needs another reconcile after the first scrape.
	kubectl(e, "annotate deployment/rook-ceph-osd-0 --overwrite osd.rook.io/replace=again")

	// Gates block a rollout to a missing image, and a drain below the replication factor.
	kubectl(e, `patch natscluster/demo --type=merge --patch={"spec":{"version":"2.15.99"}}`)
	kubectl(e, "annotate garagenode/garage-storage-2 garage.rajsingh.info/drain=true")

	p.expectDashboards()
	p.expectData(`ALERTS{alertname="HoldfastActionNeeded", namespace="default", name="rook-ceph-osd-0"}`)
}

func kubectl(e *framework.Test, command string) {
	e.Helper()
	_, err := e.Kubectl(e.Context(), strings.Fields(command+" --namespace="+e.Namespace)...)
	e.Must(err)
}

// installRookWithCertificate makes one of the scrapes use verified TLS.
func installRookWithCertificate(e *framework.Test) {
	from := time.Now().Add(-time.Hour)
	to := time.Now().Add(24 * time.Hour)
	ca, err := testca.New("metrics", from, to)
	e.Must(err)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: framework.Namespace, Name: "metrics"}}
	secret.Data, err = ca.Issue(from, to, "holdfast-rook-osd-controller.holdfast.svc")
	e.Must(err)
	e.Must(e.Client.Create(e.Context(), secret))
	e.Must(e.Client.Create(e.Context(), rookfixture.CRD()))
	e.Must(e.LoadImages(e.Context(), framework.Rook().Images(e.Box)...))
	e.Must(e.Install(e.Context(), framework.Rook(), "metrics.certificateSecret=metrics", "watchNamespaces={default}"))
}

// rejectOSDReplacement sends an invalid request, which the controller reports without needing Ceph.
func rejectOSDReplacement(e *framework.Test) {
	owner := &unstructured.Unstructured{Object: fields{"metadata": fields{"namespace": e.Namespace, "name": "ceph"}}}
	owner.SetGroupVersionKind(rookapi.ClusterKind)
	e.Must(e.Client.Create(e.Context(), owner))
	osd := rookfixture.OSD{Namespace: e.Namespace, Node: "none", Image: "x", UUID: "x", BlockPath: "x", Mode: "raw"}
	e.Must(e.Client.Create(e.Context(), osd.Deployment(owner)))
	kubectl(e, "annotate deployment/rook-ceph-osd-0 osd.rook.io/replace=unconfirmed")
}

// sendS3Requests runs a load and one anonymous request, because Garage exports a counter only after its first use.
func sendS3Requests(e *garageenv.Test, p *prometheus) {
	load := e.StartLoad(e.Apply("garage.yaml", 3*time.Minute))
	request, err := http.NewRequestWithContext(e.Context(), http.MethodGet,
		"http://garage.default.svc.cluster.local:3900", nil)
	e.Must(err)
	response, err := p.transport().RoundTrip(request)
	e.Must(err)

	e.Must(response.Body.Close())
	p.expectData("rate(api_s3_error_counter[1m])", "rate(block_bytes_written[1m]) > 0")

	_, err = load.Finish(e.Context())
	e.Must(err)
}

// expectDashboards runs the dashboards' queries, and checks that the alerting rules find every controller.
func (p *prometheus) expectDashboards() {
	var leaders, queries []string
	for _, group := range p.ruleGroups(p.rendered) {
		down := slices.IndexFunc(group.Rules, func(r monitoringv1.Rule) bool { return r.Alert == "HoldfastControllerDown" })
		if down < 0 {
			p.Fatalf("%s has no alert for a controller that is down", group.Name)
		}
		leaders = append(leaders, strings.TrimPrefix(group.Rules[down].Expr.String(), "absent"))
	}

	p.expectData(leaders...)

	for _, configMap := range ofKind[corev1.ConfigMap](p.fixture, p.rendered, "ConfigMap") {
		for _, query := range p.queriesOf(configMap) {
			queries = append(queries, selectAll(query))
		}
	}

	if len(queries) == 0 {
		p.Fatal("found no dashboard queries")
	}
	p.expectData(queries...)
}

// selectAll replaces the variables in a query, so that it covers every namespace and cluster.
func selectAll(query string) string {
	return strings.NewReplacer("$namespace", ".+", "$cluster", ".+", "$__rate_interval", "1m").Replace(query)
}

type dashboard struct {
	Panels     []panel
	Templating struct{ List []struct{ Query string } }
}

type panel struct {
	Type, Title string
	Targets     []struct{ Expr string }
}

// isSummary reports whether the panel is in the row about the safety of the data. Such a panel can be empty, as it is
// without backups or quotas, and TestDashboardSummaries tests it.
func (p panel) isSummary() bool { return p.Type == "stat" || p.Type == "bargauge" }

func (f fixture) parseDashboard(content string) (parsed dashboard) {
	f.Helper()
	must.Succeed(f, json.Unmarshal([]byte(content), &parsed))
	return parsed
}

// queriesOf returns the queries of a dashboard's variables, and of its panels apart from the summaries.
func (f fixture) queriesOf(configMap corev1.ConfigMap) (queries []string) {
	var parsed dashboard
	for _, content := range configMap.Data {
		parsed = f.parseDashboard(content)
	}

	for _, graph := range slices.DeleteFunc(parsed.Panels, panel.isSummary) {
		for _, target := range graph.Targets {
			queries = append(queries, target.Expr)
		}
	}

	labelValues := regexp.MustCompile(`^label_values\((.+), \w+\)$`)
	for _, variable := range parsed.Templating.List {
		if found := labelValues.FindStringSubmatch(variable.Query); found != nil {
			queries = append(queries, found[1])
		}
	}
	return queries
}
