package status

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

func TestTwoDeletedGrantsAreTwoCauses(t *testing.T) {
	const cluster = "clusterRef: {name: garage, namespace: platform}"
	var report Report
	add := func(kind, spec, reason string, names ...string) {
		var objects []unstructured.Unstructured
		for _, name := range names {
			objects = append(objects, *objectWith(t, kind+" team/"+name, fmt.Sprintf(`spec: {%s}, status: {
				conditions: [{type: Ready, status: "False", reason: %s, message: About %s.}],
				waits: [{operation: Reconcile, gate: %[2]s, needsUser: true, cause: About %[3]s.,
					remedies: [{description: Fix %[3]s}]}]}`, spec, reason, name)).(*unstructured.Unstructured))
		}
		report.Resources = append(report.Resources, count(kind, objects, nil))
	}
	add("GarageBucket", cluster, "ReferenceNotPermitted", "uploads", "reports")
	add("GarageKey", cluster, "ReferenceNotPermitted", "s3")
	add("NatsConnection", "credentials: {secretKeyRef: {name: app-creds}}", "ConnectionFailed", "nats")
	add("NatsConsumer", "streamRef: {name: orders}", "StreamNotReady", "billing")
	add("NatsKeyValue", "connectionRef: {name: nats}", "Terminal", "invalid")
	add("NatsStream", "connectionRef: {name: nats}", "ConnectionFailed", "orders", "events")
	add("NatsUser", "accountRef: {kind: NatsAccount, name: a, namespace: platform}", "ReferenceNotPermitted", "app")

	expectText(t, report,
		"GarageBucket team/uploads, team/reports; GarageKey team/s3: No GarageReferenceGrant in namespace platform",
		"NatsUser team/app: About app. Also affects NatsConnection team/nats; NatsConsumer team/billing; "+
			"NatsStream team/orders, team/events Next Fix app.",
		"NatsKeyValue team/invalid: About invalid.")
	var out strings.Builder
	report.Print(view.New(&out))
	if got := strings.Count(out.String(), "Next"); got != 3 {
		t.Errorf("remedies = %d, want one for each grant and one for the invalid bucket:\n%s", got, &out)
	}
}
