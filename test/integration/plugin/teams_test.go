//go:build integration

package plugin

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/holdfast-dev/holdfast/internal/cli/access"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/cli/usage"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// newPlatform is newFixture on an API server of its own, because usage queries the clusters of all namespaces.
func newPlatform(t *testing.T) *fixture {
	t.Helper()
	tier.Exhaustive(t)
	t.Parallel()
	own := env.StartAnother(t)
	f := &fixture{Fixture: env.Fixture{
		Test: env.NewTest(t, timeout), Env: own, Client: own.Client, Namespace: own.Namespace(t),
	}}
	role, err := os.ReadFile("../../../config/rbac/kubectl-holdfast.yaml")
	f.Must(err)
	f.become(env.Decode(t, role)[0])
	return f
}

// asTeam returns a fixture whose commands may only read the Holdfast resources and Pods of one namespace.
func (f *fixture) asTeam(namespace string) *fixture {
	team := &fixture{Fixture: *f.In(namespace)}
	groups := []string{"garage.rajsingh.info", "nats.mikluko.io", "auth.nats.mikluko.io", "jetstream.nats.mikluko.io"}
	team.become(&rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}, Rules: []rbacv1.PolicyRule{
		{APIGroups: groups, Resources: []string{"*"}, Verbs: []string{"get", "list"}},
		{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"}},
	}})
	return team
}

// allowed returns the actions in the status of an object, by NAMESPACE/NAME. It omits entries without any.
func (f *fixture) allowed(arguments string) map[string][]access.Action {
	f.Helper()
	var report status.Report
	r := f.run("status -o json " + arguments)
	f.Expect(json.Unmarshal([]byte(r.stdout), &report)).To(gomega.Succeed(), r.String())

	found := map[string][]access.Action{}
	for _, entry := range report.Objects[0].Access.Entries {
		if len(entry.Allowed) > 0 {
			found[entry.Namespace+"/"+entry.Name] = entry.Allowed
		}
	}
	return found
}

func (f *fixture) usage(arguments string) (report usage.Report) {
	f.Helper()
	r := f.run("usage -o json " + arguments)
	f.Expect(r.code).To(gomega.BeZero(), r.String())
	f.Must(json.Unmarshal([]byte(r.stdout), &report))
	return report
}

// countRequests returns the number of Kubernetes requests of usage -A, and of the status of each object.
func (f *fixture) countRequests(refs ...string) map[string]int {
	f.Helper()
	counts := map[string]int{}
	for _, ref := range append(refs, "usage") {
		var requests env.Requests
		config := rest.CopyConfig(f.Env.Config)
		config.Wrap(requests.Through)
		s, err := kube.New(config, metav1.NamespaceAll)
		f.Must(err)

		if kind, isObject := status.ObjectKind(ref); isObject {
			f.ok(status.ReadObjects(f.Context(), s, kind, ref))
		} else {
			f.ok(usage.Read(f.Context(), s))
		}
		s.Close()
		for _, count := range requests.Take() {
			counts[ref] += count
		}
	}
	return counts
}

// expectNoMoreRequests fails if a command makes more requests than before. It allows for the lookups of two further
// HTTP connections.
func (f *fixture) expectNoMoreRequests(before map[string]int, refs ...string) {
	f.Helper()
	after := f.countRequests(refs...)
	f.Logf("Kubernetes requests: %v before, %v after", before, after)
	for ref, count := range after {
		f.Expect(count).To(gomega.BeNumerically("<=", before[ref]+2), ref)
	}
}

func quoted(subjects []string) string {
	return strings.ReplaceAll(fmt.Sprintf("%q", subjects), `" "`, `", "`)
}
