//go:build linux && e2e

package unattended_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

const bucketStream = "$G/KV_settings"

// refill bounds the wait for a Garage node. Each takes longer than the last, because the load keeps adding blocks.
const refill = 30 * time.Minute

// As in an upgrade of Talos or k3s, each Node is drained as soon as the budgets allow, and returns under its name with
// empty volume directories. One is then deleted for a while, with no spare, and returns with its disks.
func TestReinstalledNodesNeedNoCommand(t *testing.T) {
	s := start(t, "e2e-reinstall", 0, true)
	g := gomega.NewWithT(t)
	s.addBucket()
	s.untilNATS("the bucket as an obstacle", func(status v1beta1.NatsClusterStatus) bool {
		return strings.Contains(fmt.Sprint(status.AutomaticRecovery.Obstacles), bucketStream)
	})

	var erased []corev1.PersistentVolumeClaim
	for i, node := range serverNodes {
		s.kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+refill.String())
		s.logf("drained %s", node)
		erased = append(erased, s.pvcsOn(node)...)

		s.Must(s.Cluster.EraseNode(s.Context(), node))
		s.addNode(node)
		s.kubectl("uncordon", node)
		s.untilNATS("the empty disk on "+node, func(status v1beta1.NatsClusterStatus) bool {
			return lists.Count(status.Servers, hasChangedDisk) == i+1
		})
	}

	s.until(refill, "three finished replacements in Garage", func(r report) bool {
		isFinished := func(action common.RecoveryRecord) bool { return action.FinishedAt != nil }
		return r.isNATS || lists.Count(r.recovery.Actions, isFinished) == len(serverNodes)
	})
	s.untilHealthy(refill)

	status := s.untilNATS("the loss", func(status v1beta1.NatsClusterStatus) bool { return status.MessageLoss.ID != "" })
	g.Expect(status.MessageLoss.Disks).To(gomega.ConsistOf(gomega.HaveField("Streams", gomega.ConsistOf(bucketStream))))
	g.Expect(wait.Message(status.Waits)).To(gomega.ContainSubstring(bucketStream))
	for _, server := range status.Servers {
		record := verification.Of(status.Verification, server.Name)
		g.Expect(record.CreatedAt.Time).To(gomega.BeTemporally("==", server.Disk.ChangedAt.Time), server.Name)
	}

	isOfGarage := func(pvc corev1.PersistentVolumeClaim) bool { return pvc.Namespace == s.garage.Namespace }
	s.expectKept(lists.Filter(erased, isOfGarage))

	s.expectNodeWithoutSuccessorIsAwaited()
	s.verifyLoad()
}

func hasChangedDisk(server v1beta1.ServerStatus) bool { return server.Disk.ChangedAt != nil }

// pastGracePeriod is when NATS would have made a request. It leaves the Node time to return, because the accelerated
// clock of Garage ends the wait for a successor after 150 seconds.
const pastGracePeriod = 45 * time.Second

// expectNodeWithoutSuccessorIsAwaited deletes a Node for longer than the grace period, while no other accepts a Pod.
func (s *site) expectNodeWithoutSuccessorIsAwaited() {
	s.Helper()
	node := serverNodes[0]
	before := s.pvcsOn(node)
	s.kubectl("cordon", serverNodes[1], serverNodes[2])
	s.kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+replacement.String())
	s.kubectl("patch", "natscluster", "demo", "-n", s.Namespace, "--type=merge",
		"-p", `{"spec":{"automaticRecovery":{"discardUnreplicated":true}}}`)
	s.untilNATS("no obstacle", func(status v1beta1.NatsClusterStatus) bool {
		return len(status.AutomaticRecovery.Obstacles) == 0
	})

	s.removeNode(node)
	s.until(2*time.Minute, "both systems waiting for a Node", func(r report) bool {
		isOverGrace := func(need common.RecoveryRecord) bool {
			return !r.isNATS || time.Since(need.Since.Time) > pastGracePeriod
		}
		awaitsNode := func(w common.Wait) bool { return strings.Contains(w.Cause, "could run the successor") }
		return slices.ContainsFunc(r.waits, awaitsNode) && slices.ContainsFunc(r.recovery.Needs, isOverGrace)
	})

	s.addNode(node)
	s.kubectl("uncordon", serverNodes[1], serverNodes[2])
	s.untilHealthy(replacement)
	volumeOf := func(pvc corev1.PersistentVolumeClaim) string { return pvc.Spec.VolumeName }
	gomega.NewWithT(s).Expect(lists.Map(s.pvcsOn(node), volumeOf)).To(gomega.ConsistOf(lists.Map(before, volumeOf)))
}

// untilNATS returns the status of NATS once it satisfies the predicate, which must take less than two minutes.
func (s *site) untilNATS(what string, holds func(v1beta1.NatsClusterStatus) bool) v1beta1.NatsClusterStatus {
	s.Helper()
	cluster, err := s.UntilCluster(s.Context(), 2*time.Minute, s.Namespace, "demo", "reporting "+what,
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			return holds(cluster.Status), framework.Summary(cluster)
		})
	s.Must(err)
	s.logf("saw %s", what)
	return cluster.Status
}

// addBucket creates a key-value bucket with the default of one replica.
func (s *site) addBucket() {
	s.Helper()
	js := s.connect("demo-0")
	defer js.Conn().Close()

	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "settings"})
	s.Must(err)
	_, err = bucket.PutString(ctx, "a", "b")
	s.Must(err)
}
