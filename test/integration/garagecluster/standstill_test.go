//go:build integration

package garagecluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// hangResync makes each resync worker of a node sleep for days after its next block. A lower tranquility does not wake
// it, so it stays busy without an error, as on a disk that hangs.
func (l *drainFixture) hangResync(ordinal int) {
	api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
	l.Must(err)
	l.Expect(api.SetWorkerVariable(l.Context(), adminapi.ResyncTranquility, "4000000000")).NotTo(gomega.BeEmpty())
	l.Expect(api.LaunchRepairOperation(l.Context(), adminapi.RepairBlocks)).NotTo(gomega.BeEmpty())
	l.Eventually(func() ([]adminapi.Worker, error) {
		workers, err := api.ListWorkers(l.Context())
		return adminapi.ResyncWorkers(workers.Value), err
	}).Should(gomega.HaveEach(gomega.HaveField("State", adminapi.WorkerThrottled)))
	l.Expect(api.SetWorkerVariable(l.Context(), adminapi.ResyncTranquility, "2")).NotTo(gomega.BeEmpty())
}

func TestDrainThatStandsStillNamesTheNode(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _ := startDrains(t)
	l.hangResync(1)
	l.scale(l.cluster, 3)

	var stalled common.Wait
	writes := 0
	l.Eventually(func(g gomega.Gomega) {
		writes++ // clients keep changing the queues
		name := fmt.Sprint("later-", writes)
		_ = l.bucket.Put(l.Context(), l.server(0), name, []byte(strings.Repeat(name, 2000)))

		g.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(l.cluster), l.cluster)).To(gomega.Succeed())
		stalled = lists.FirstOrZero(kitwait.ForUser(l.cluster.Status.Waits), func(w common.Wait) bool {
			return w.Gate == "DestinationsCopied"
		})
		g.Expect(stalled.Progress).NotTo(gomega.BeNil(), "%+v", l.cluster.Status.Waits)
	}, drainTimeout, "2s").Should(gomega.Succeed())

	message := kitwait.Message(common.Waits{stalled})
	t.Log(message)
	l.Expect(message).To(gomega.MatchRegexp(`garage-storage-1 is at \d+ queued blocks.*delete pod garage-storage-1-0`))

	l.Must(l.Client.Delete(l.Context(), env.Get(l, "garage-storage-1-0", &corev1.Pod{})))
	l.waitForReason(l.cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonIdle)
	l.awaitReady(l.cluster)
	l.expectReadable(0, 1, 2)
}

// Another controller keeps changing the revision label of one node's Pod, which makes each new Pod look outdated.
func TestRestartThatDoesNotHelpStopsAtTheThirdTime(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := startServers(t, kubelet.DefaultGarageFromEnv(t))
	l.startController(controllerOptions{})
	cluster := l.cluster(l.withToken())
	l.awaitReady(cluster)

	pods := sets.New[types.UID]()
	relabel := []byte(`{"metadata":{"labels":{"` + appsv1.ControllerRevisionHashLabelKey + `":"other"}}}`)
	l.Eventually(func(g gomega.Gomega) string {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "garage-storage-2-0"}}
		g.Expect(l.Client.Patch(l.Context(), pod, client.RawPatch(types.MergePatchType, relabel))).To(gomega.Succeed())
		pods.Insert(pod.UID)
		g.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		return kitwait.Message(kitwait.ForUser(cluster.Status.Waits))
	}, "10m", "200ms").Should(gomega.ContainSubstring("stopped recreating the Pod of garage-storage-2"))

	l.Expect(pods).To(gomega.HaveLen(3))

	t.Log("A request by the user restarts the node again.")
	request := []byte(`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"now"}}}}}`)
	set := env.Get(l, "garage-storage-2", &appsv1.StatefulSet{})
	l.Must(l.Client.Patch(l.Context(), set, client.RawPatch(types.MergePatchType, request)))
	l.Eventually(func() v1beta2.GarageClusterStatus {
		return env.Get(l, cluster.Name, &v1beta2.GarageCluster{}).Status
	}, "5m").Should(gomega.And(
		gomega.HaveField("Waits", gomega.BeEmpty()), gomega.HaveField("Recreations", gomega.BeEmpty())))
}

func TestFailingScanPodsAreRecreatedOnlyTwice(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _ := startDrains(t)
	l.failingTask.Store(diskscan.Trial)
	l.scale(l.cluster, 3)

	pod := l.awaitStoppedScan("trial scan")
	l.failingTask.Store(diskscan.Count)
	l.deleteAll(&corev1.Pod{}, pod)

	pod = l.awaitStoppedScan("disk scan")
	l.failingTask.Store("")
	l.deleteAll(&corev1.Pod{}, pod)
	l.waitForReason(l.cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonIdle)
	l.expectReadable(0, 1, 2)
}

// awaitStoppedScan waits until the operator has given up after three Pods, and returns the one to delete.
func (l *drainFixture) awaitStoppedScan(kind string) string {
	l.Helper()
	var stopped common.Wait

	failed := sets.New[types.UID]()
	countFailed := func() int {
		var pods corev1.PodList
		l.Must(l.Client.List(l.Context(), &pods, client.InNamespace(l.Namespace)))
		for _, pod := range pods.Items {
			if pod.Status.Phase == corev1.PodFailed && pod.Spec.Containers[0].Args[0] == l.failingTask.Load() {
				failed.Insert(pod.UID)
			}
		}
		return failed.Len()
	}

	l.Eventually(func(g gomega.Gomega) {
		l.Expect(countFailed()).To(gomega.BeNumerically("<=", 3))
		stopped = lists.FirstOrZero(l.getCluster(g).Status.Waits, func(w common.Wait) bool {
			return w.Gate == recreate.Gate.Name
		})
		g.Expect(stopped.Cause).To(gomega.MatchRegexp(kind + ".*permission denied"))
	}, drainTimeout).Should(gomega.Succeed())
	l.Log(kitwait.Message(common.Waits{stopped}))

	l.Expect(stopped.NeedsUser).To(gomega.BeTrue())
	l.Consistently(countFailed, 6*time.Second).Should(gomega.Equal(countFailed()))

	return lists.FirstOrZero(stopped.Remedies, func(r common.Remedy) bool {
		return strings.HasPrefix(kitwait.Quote(r.Command), "kubectl delete pod ")
	}).Command[3]
}
