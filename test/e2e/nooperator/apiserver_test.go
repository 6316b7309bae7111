//go:build linux && e2e

package nooperator_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// rolloutTime bounds a rollout of both systems, and the return of the control plane before it.
const rolloutTime = 10 * time.Minute

// TestRolloutsOutlastAStoppedAPIServer stops the API server twice, each time in the middle of a rollout of both
// systems. No operator restarts, the rollouts finish by themselves, and no acknowledged write is lost.
func TestRolloutsOutlastAStoppedAPIServer(t *testing.T) {
	tier.FullOnly(t)
	test := (&framework.Shard{Name: "e2e-no-api-server", Bare: true}).Start(t, framework.GarageShortDelay())
	f := &fixture{Test: garageenv.Wrap(test), WithT: gomega.NewWithT(t)}
	f.SetDefaultEventuallyPollingInterval(time.Second)
	f.Must(f.Use(f.Context(), f.System))
	f.Must(f.Use(f.Context(), framework.NATS().WithoutExporter()))
	nats := test.Beside(framework.NATS().WithoutExporter()) // each load needs its own namespace

	f.ApplyManifest("garage.yaml", "$REPLICAS", "3", "$NETWORK", "{}")
	messages := nats.StartLoad(nats.Create("nats.yaml"))
	objects := f.StartLoad(f.Until(5*time.Minute, "ready", garageenv.Ready))
	operators := f.operatorRestarts()
	f.Must(messages.Mark(f.Context(), "outages"))
	f.Must(objects.Mark(f.Context(), "outages"))

	f.rollOutAround(nats, "frozen", 30*time.Second, syscall.SIGCONT)
	f.Expect(f.operatorRestarts()).To(gomega.Equal(operators))

	f.rollOutAround(nats, "restarted", 3*time.Minute, syscall.SIGKILL) // the cluster starts it again
	f.Expect(f.operatorRestarts()).To(gomega.Equal(operators))

	f.Must(messages.EndAfterMinimumWrites(f.Context()))
	f.Must(objects.EndAfterMinimumWrites(f.Context()))
	nats.ExpectLoadIntact(messages)
	f.ExpectLoadIntact(objects)
}

// operatorRestarts returns the restart count of each operator's Pod.
func (f *fixture) operatorRestarts() map[types.UID]int32 {
	restarts := map[types.UID]int32{}
	for _, pod := range f.podsIn(framework.Namespace) {
		for _, container := range pod.Status.ContainerStatuses {
			restarts[pod.UID] += container.RestartCount
		}
	}
	return restarts
}

// rollOutAround gives the servers of both systems a new annotation. During the rollouts, it freezes the API server for
// the length of the outage, and then sends it the signal end.
func (f *fixture) rollOutAround(nats *framework.Test, revision string, outage time.Duration, end syscall.Signal) {
	f.Helper()
	const key = "example.com/revision"
	annotations := fmt.Sprintf(`{%q:%q}`, key, revision)
	patch := func(namespace, object, spec string) {
		f.kubectl(fmt.Sprintf(`patch -n %s %s --type=merge -p {"spec":%s}`, namespace, object, spec))
	}
	updated := func(label string) (count int) {
		for _, pod := range append(f.podsIn(f.Namespace), f.podsIn(nats.Namespace)...) {
			if pod.Labels[label] != "" && pod.Annotations[key] == revision {
				count++
			}
		}
		return count
	}

	patch(f.Namespace, "garagecluster/garage", `{"storage":{"podAnnotations":`+annotations+`}}`)
	patch(nats.Namespace, "natscluster/demo", `{"podTemplate":{"metadata":{"annotations":`+annotations+`}}}`)
	nats.UntilMidStep(time.Minute, func(*natscluster.RolloutStatus) bool { return true })
	f.Eventually(updated, 2*time.Minute).WithArguments(v1beta2.LabelNode).ShouldNot(gomega.BeZero())
	f.Expect([]int{updated(v1beta2.LabelNode), updated(natscluster.LabelServer)}).
		To(gomega.HaveEach(gomega.BeNumerically("<", 3)), "both rollouts must be under way")

	f.stopAPIServer(outage, end)

	f.Eventually(updated, rolloutTime).WithArguments(v1beta2.LabelNode).Should(gomega.Equal(3))
	f.Eventually(updated, rolloutTime).WithArguments(natscluster.LabelServer).Should(gomega.Equal(3))
	nats.UpToDate(rolloutTime)
	f.Until(rolloutTime, "ready", garageenv.Ready)
}

// stopAPIServer freezes the API server, and sends it the signal end after the outage.
//
// A controller manager exits when it cannot renew its Lease, and its successor gives each Node a new grace period. That
// of the local cluster has no Lease, and would declare every Node lost, so it is replaced here.
func (f *fixture) stopAPIServer(outage time.Duration, end syscall.Signal) {
	f.Helper()
	signal := func(process string, signal syscall.Signal) {
		f.Must(f.Cluster.SignalControlPlane(f.Context(), process, signal))
	}

	signal("kube-apiserver", syscall.SIGSTOP)
	signal("kube-controller-manager", syscall.SIGSTOP)
	<-time.After(outage)
	signal("kube-apiserver", end)
	f.Eventually(func() (string, error) { return f.Kubectl(f.Context(), "get", "--raw=/readyz") }, 2*time.Minute).
		Should(gomega.HavePrefix("ok"))
	signal("kube-controller-manager", syscall.SIGKILL)
}
