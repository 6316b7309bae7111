package monitor

import (
	"testing"

	"github.com/onsi/gomega"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestOperationsWaitForConfirmedDatabases(t *testing.T) {
	annotated := func(key, value string) string { return "metadata: {annotations: {" + key + ": '" + value + "'}}" }
	drain := annotated(v1beta2.AnnotationDrain, "true")
	for name, c := range map[string]struct {
		cluster, node string
		want          bool
	}{
		"idle":             {},
		"rollout":          {cluster: "status: {storageRollout: {garageNodeName: a}}"},
		"drain":            {node: drain, want: true},
		"finished drain":   {node: drain + ", status: {drainProof: {nodeId: a}}"},
		"cycle":            {node: annotated(v1beta2.AnnotationCycle, "true"), want: true},
		"lost data volume": {node: annotated(v1beta2.AnnotationAcceptDataVolumeLoss, "a"), want: true},
		"metadata repair":  {node: "status: {repair: {step: CatchingUp}}", want: true},
		"lost node":        {cluster: "status: {lostNodes: [{garageNodeName: d}]}", want: true},
		"recovered node":   {cluster: "status: {lostNodes: [{garageNodeName: d, step: Completed}]}"},
		"another factor":   {cluster: "status: {replicationFactor: 2}", want: true},
		"migration":        {cluster: "status: {factorMigration: {startedAt: '2026-01-01T00:00:00Z'}}", want: true},
	} {
		g := gomega.NewWithT(t)
		snap := newFixture(3).snap
		g.Expect(yaml.UnmarshalStrict([]byte("{"+c.cluster+"}"), snap.Cluster)).To(gomega.Succeed())
		g.Expect(yaml.UnmarshalStrict([]byte("{"+c.node+"}"), snap.Nodes[0].GarageNode)).To(gomega.Succeed())

		g.Expect(isOperationWaiting(snap)).To(gomega.Equal(c.want), name)
	}
}
