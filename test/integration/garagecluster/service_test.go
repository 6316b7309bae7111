//go:build integration

package garagecluster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Garage reports that it is healthy, but its only Pod is kept out of the S3 Service.
func TestClusterWithoutAnEndpointIsNotReady(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	var keysAreReadable atomic.Bool
	l := startServers(t, kubelet.DefaultGarageFromEnv(t))
	l.startController(controllerOptions{
		revoke: func(context.Context, *v1beta2.GarageCluster, *adminapi.Client, map[string]bool) error {
			if !keysAreReadable.Load() {
				return errors.New("unreadable key table")
			}
			return nil
		},
	})

	cluster := l.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(1))
		cluster.Spec.Replication.Factor = 1
	})

	l.Eventually(func(g gomega.Gomega) {
		status := env.Get(l, clusterName, &v1beta2.GarageCluster{}).Status
		l.Expect(meta.IsStatusConditionTrue(status.Conditions, v1beta2.ConditionReady)).To(gomega.BeFalse())
		g.Expect(status.Conditions).To(gomega.ContainElement(gomega.And(
			gomega.HaveField("Reason", v1beta2.ReasonNoServiceEndpoints),
			gomega.HaveField("Message", gomega.ContainSubstring("unreadable key table")))))
		g.Expect(status.Waits).To(gomega.ContainElement(gomega.HaveField("Gate", serving.GateEndpoint.Name)))
		g.Expect(status.Phase).To(gomega.Equal(v1beta2.PhasePending))
	}).Should(gomega.Succeed())

	keysAreReadable.Store(true)
	l.awaitReady(cluster)

	pod := env.Get(l, "garage-storage-0-0", &corev1.Pod{})
	l.Expect(pod.Labels).To(gomega.HaveKey(v1beta2.LabelS3Member))
	l.Expect(pods.Ready(pod)).To(gomega.BeTrue())
}
