//go:build linux && e2e

package unattended_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

// replacement bounds the replacement of one member. NATS readmits a server's name only after five minutes.
const replacement = 12 * time.Minute

// As in a cloud provider's upgrade, each Node is drained as soon as the budgets allow, and destroyed with its disks.
func TestNodeUpgradeNeedsNoCommand(t *testing.T) {
	s := start(t, "e2e-node-upgrade", len(serverNodes), withAutomaticRecovery)
	// Garage is left out, because its accelerated clock makes a wait overdue after 20 seconds.
	stopWatching := s.ExpectNeverStalled(&v1beta1.NatsClusterList{})

	var destroyed []corev1.PersistentVolumeClaim
	for i, node := range serverNodes {
		s.addNode(spareNodes[i])
		s.kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+replacement.String())
		s.logf("drained %s", node)

		destroyed = append(destroyed, s.pvcsOn(node)...)
		s.removeNode(node)
		s.Must(s.Cluster.DestroyVolumes(node))
	}

	s.until(replacement, "three finished replacements", func(r report) bool {
		isFinished := func(action common.RecoveryRecord) bool { return action.FinishedAt != nil }
		return lists.Count(r.recovery.Actions, isFinished) == len(serverNodes)
	})
	s.untilHealthy(5 * time.Minute)
	stopWatching()

	s.expectKept(destroyed)
	s.verifyLoad()
}

// The user runs the one command that each status names. The volumes have been grown by another tool before, and the
// Node comes back with its old disks afterwards.
func TestLostNodeTakesOneCommand(t *testing.T) {
	s := start(t, "e2e-lost-node", 1, withoutAutomaticRecovery)
	plugin, err := s.BuildPlugin(s.Context(), t.TempDir())
	s.Must(err)
	s.growVolumes()

	node := serverNodes[0]
	lost := s.pvcsOn(node)
	s.addNode(spareNodes[0])
	s.removeNode(node)
	s.until(2*time.Minute, "the missing Node in both statuses", func(r report) bool {
		return strings.Contains(nodeGone(r).Cause, "Node "+node)
	})

	reports := s.until(4*time.Minute, "the command in both statuses", func(r report) bool { return lostCommand(r) != nil })

	var commands sync.WaitGroup
	for _, r := range reports {
		command := lostCommand(r)
		commands.Go(func() {
			ctx, cancel := context.WithTimeout(s.Context(), replacement)
			defer cancel()
			out, err := plugin(ctx, append(command[2:], "--yes")...).CombinedOutput()
			s.logf("%s\n$ %s\n%s", wait.Message(r.waits), wait.Quote(command), out)
			if err != nil || strings.Contains(string(out), "DATA LOSS") {
				t.Errorf("%s failed or warned of a loss: %v", wait.Quote(command), err)
			}
		})
	}

	commands.Wait()
	s.untilHealthy(replacement)

	s.expectKept(lost)
	replaced := s.pvcsOn(spareNodes[0])
	if len(replaced) != len(lost) {
		t.Errorf("the new Node has %d PVCs, want %d", len(replaced), len(lost))
	}
	for _, pvc := range lists.Filter(replaced, isData) {
		if size := pvc.Status.Capacity.Storage().String(); size != grownSize {
			t.Errorf("%s has %s, want %s", pvc.Name, size, grownSize)
		}
	}

	s.addNode(node)
	s.verifyLoad()
	s.untilHealthy(time.Minute)
	s.expectKept(lost)
}

func nodeGone(r report) common.Wait {
	return lists.FirstOrZero(r.waits, func(w common.Wait) bool { return w.Gate == autorecovery.GateNodeExists.Name })
}

// lostCommand returns the command that the status offers for a missing Node, or nil.
func lostCommand(r report) []string {
	isLost := func(remedy common.Remedy) bool { return slices.Contains(remedy.Command, "--lost") && !remedy.Discards }
	return lists.FirstOrZero(nodeGone(r).Remedies, isLost).Command
}

const grownSize = "30Gi"

func isData(pvc corev1.PersistentVolumeClaim) bool { return strings.HasPrefix(pvc.Name, "data-") }

// growVolumes expands the data volumes as a volume autoscaler does, and waits until NATS uses the space.
func (s *site) growVolumes() {
	s.Helper()
	before := s.Running()
	patch := fmt.Sprintf(`{"spec":{"resources":{"requests":{"storage":%q}}}}`, grownSize)
	for _, pvc := range lists.Filter(lists.FlatMap(serverNodes, s.pvcsOn), isData) {
		s.kubectl("patch", "pvc", pvc.Name, "-n", pvc.Namespace, "-p", patch)
	}

	_, err := s.UntilCluster(s.Context(), 3*time.Minute, s.Namespace, "demo", "using the larger volumes",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			upToDate, state := framework.UpToDate(cluster)
			limit := cluster.Status.JetStream.Limits.MaxFileStore
			return upToDate && limit.Value() == 30<<30*95/100, fmt.Sprint(limit, state)
		})
	s.Must(err)

	s.ExpectRestarted(before)
}
