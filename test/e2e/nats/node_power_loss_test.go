//go:build linux && e2e

package nats_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestRolloutSurvivesNodePowerLoss powers off Kubernetes nodes during a rollout: first that of a pending server, then
// that of the restarting server. No restart begins until every Raft group has recovered. The first fault leaves two of
// three servers down, so writes pause until one returns and leaders are elected.
func TestRolloutSurvivesNodePowerLoss(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	f.RollWithNodeFaults(framework.NodeFaults{
		Waiting: f.Cluster.KillNode, Restarting: f.Cluster.KillNode, Recover: f.Cluster.StartNode,
	})
}
