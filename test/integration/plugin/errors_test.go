//go:build integration

package plugin

import (
	"testing"

	"github.com/onsi/gomega"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/holdfast-dev/holdfast/internal/cli"
)

func TestErrorsAreOneLine(t *testing.T) {
	f := newFixture(t)
	check := func(cases map[string]string) {
		for line, cause := range cases {
			r := f.expect(line, cli.ExitError, cause)
			f.Expect(r.stdout + r.stderr).To(gomega.MatchRegexp(`^error: .+\n$`))
		}
	}

	valid := manifest("NatsCluster", "demo", "version: 2.15.4, replicas: 3")
	check(map[string]string{
		"status cephcluster/ceph": "the CRD for CephCluster.ceph.rook.io is not installed",

		"plan -f absent.yaml":                 "does not exist",
		"recover -f " + f.file("a: [\nb"):     "manifest.yaml:1: invalid YAML",
		"recover -f " + f.file("replicas: 3"): "with apiVersion and kind",
		"plan -f " + f.file(""):               "no objects",
		"plan -f " + f.file(valid):            "no Deployment of nats-cluster-controller",
		"status absent":                       "not found in namespace",
		"status -o wide":                      "use json or yaml",
		"status --server https://127.0.0.1:1": "cannot reach the Kubernetes API server",
		"check-node absent":                   `nodes "absent" not found`,
		"drain":                               "usage: kubectl holdfast drain [CLUSTER/]MEMBER",
		"staus":                               "Did you mean this? status",
	})

	f.become(&rbacv1.ClusterRole{Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"}},
	}})
	for _, line := range []string{
		"status", "plan -f " + f.file(valid), "check-node a", "restart a", "drain a", "replace a", "report",
		"export natsconnection/a", "export garagecluster/a",
	} {
		check(map[string]string{line: "is forbidden: User"})
	}
}
