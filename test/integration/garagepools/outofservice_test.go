//go:build integration

package garagepools

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A member stops although the operator crashes around each write. For an hour, nothing else stops and nothing suggests
// a loss. The member then returns with its role, and the postponed rollout runs.
func TestMemberGoesOutOfServiceAndReturns(t *testing.T) {
	f := newFixture(t)
	f.bootstrap()
	before := f.admittedPods()
	f.Expect(f.previewOutOfService(0)).To(gomega.ConsistOf(gomega.HaveField("Action", preview.Stop)))

	f.injectCrashes(func(crashinject.Call) []crashinject.Ending {
		return []crashinject.Ending{crashinject.Before, crashinject.After}
	})
	f.crashes.Begin("stop")
	f.requestOutOfService(0)
	f.untilOutOfService(0)
	f.Expect(f.crashes.Left()).NotTo(gomega.ContainElement(gomega.HaveField("Call.Verb", http.MethodDelete)))
	f.crashes = nil
	f.victim = nil
	f.restartOperator()

	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Spec.Blocks.CompressionLevel = "3" })
	for range 12 {
		f.clock.Step(5 * time.Minute)
		f.round()
	}

	delete(before, 0)
	f.Expect(f.admittedPods()).To(gomega.Equal(before))
	f.expectMembers(0, 1, 2)
	f.Expect(f.cluster.Status.StorageRollout.GarageNodeName).To(gomega.BeEmpty())
	f.Expect(f.gatesThatNeedTheUser()).To(gomega.ConsistOf("PoolMemberInService"))
	groups, err := f.operator.Replicas(t.Context(), f.cluster)
	f.Must(err)
	f.Expect(groups).To(gomega.ContainElement(gomega.HaveField("Refusal", gomega.ContainSubstring("out of service"))))

	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { delete(c.Annotations, v1beta2.AnnotationOutOfService) })
	f.untilReady()

	f.expectMembers(0, 1, 2)
	f.Expect(f.admittedPods()).To(gomega.HaveEach(gomega.Not(gomega.BeElementOf(before[1], before[2]))))
	f.Expect(f.cluster.Status.LayoutVersion).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))
	f.Expect(f.members()[0].Status.Conditions).NotTo(
		gomega.ContainElement(gomega.HaveField("Type", v1beta1.ConditionOutOfService)))
}

// A member that is down stops at once. When the request moves on, the next member waits until the first has caught up.
func TestOnlyOneMemberIsOutOfService(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.bootstrap()
	f.garage.Stop(2)
	f.requestOutOfService(2)
	f.untilOutOfService(2)
	running := f.admittedPods()[1]

	f.requestOutOfService(1)
	f.untilGate("OtherMembersReplicated")
	f.until("the stop of the second member", func() bool {
		f.clock.Step(20 * time.Second)
		return !slices.ContainsFunc(f.pods(), func(pod corev1.Pod) bool {
			return pod.UID == running && pod.DeletionTimestamp == nil
		})
	})

	f.Expect(f.members()[2].Status.Replication.State).To(gomega.Equal(v1beta1.ReplicationVerified))
}

func TestOutOfServiceIsRefusedWithoutWriteQuorum(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.selectHosts(poolName, intoPool, 0, 1, 2)
	f.create(f.pool(poolName))
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Spec.Replication.Factor = 2 })
	f.untilReady()
	before := f.admittedPods()
	f.Expect(f.previewOutOfService(0)).To(gomega.ConsistOf(gomega.HaveField("Action", preview.Blocked)))

	f.requestOutOfService(4)
	f.untilGate("PoolMemberNamed")
	f.requestOutOfService(0)
	f.untilGate("WriteQuorumKept")
	f.rounds(2 * terminationRounds)

	f.Expect(f.admittedPods()).To(gomega.Equal(before))
	f.Expect(meta.IsStatusConditionFalse(f.members()[0].Status.Conditions, v1beta1.ConditionOutOfService)).
		To(gomega.BeTrue())
}

func (f *fixture) annotateOutOfService(cluster *v1beta2.GarageCluster, host int) {
	metav1.SetMetaDataAnnotation(&cluster.ObjectMeta, v1beta2.AnnotationOutOfService, poolName+"/"+f.hosts[host])
}

func (f *fixture) requestOutOfService(host int) {
	f.Helper()
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { f.annotateOutOfService(c, host) })
}

func (f *fixture) previewOutOfService(host int) preview.Steps {
	edited := f.cluster.DeepCopy()
	f.annotateOutOfService(edited, host)

	writer := f.operator.Client
	defer func() { f.operator.Client = writer }()
	f.operator.Client = client.NewDryRunClient(writer)
	return f.operator.Preview(f.Context(), edited, nil)
}

// untilOutOfService also checks that the condition is True only once no Pod can use the disks.
func (f *fixture) untilOutOfService(host int) {
	f.Helper()
	f.until("condition OutOfService", func() bool {
		return meta.IsStatusConditionTrue(f.members()[host].Status.Conditions, v1beta1.ConditionOutOfService)
	})
	f.Expect(f.admittedPods()).NotTo(gomega.HaveKey(host))
}

func (f *fixture) untilGate(gate string) {
	f.Helper()
	f.until("gate "+gate, func() bool {
		return slices.ContainsFunc(f.cluster.Status.Waits, func(w common.Wait) bool { return w.Gate == gate })
	})
}

func (f *fixture) gatesThatNeedTheUser() (gates []string) {
	for _, w := range f.cluster.Status.Waits {
		if w.NeedsUser {
			gates = append(gates, w.Gate)
		}
	}
	return gates
}

// admittedPods returns the Pods without a scheduling gate, by the index of their Node.
func (f *fixture) admittedPods() map[int]types.UID {
	admitted := map[int]types.UID{}
	for _, pod := range f.pods() {
		if len(pod.Spec.SchedulingGates) == 0 {
			admitted[slices.Index(f.hosts, steadystate.TargetNode(&pod))] = pod.UID
		}
	}
	return admitted
}
