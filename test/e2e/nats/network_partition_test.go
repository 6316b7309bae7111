//go:build linux && e2e

package nats_test

import (
	"context"
	"testing"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestRolloutSurvivesNetworkPartition drops the inbound traffic of a pending server's Kubernetes node, and later
// isolates the restarting server's node. A server that can only send counts as down. It triggers elections when it
// rejoins, and no restart begins until every Raft group has a leader and all its members.
func TestRolloutSurvivesNetworkPartition(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	cut := func(direction cluster.Direction) func(context.Context, string) error {
		return func(ctx context.Context, node string) error { return f.Cluster.CutNode(ctx, node, direction) }
	}

	f.ExpectRolloutSurvives(framework.NodeFaults{
		Waiting: cut(cluster.CutIn), Restarting: cut(cluster.CutBoth), Recover: f.Cluster.JoinNode,
		KeepsProcesses: true,
	})
}
