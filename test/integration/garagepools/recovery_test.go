//go:build integration

package garagepools

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A member of a three-node pool is lost, and its Node is selected again. Garage does not start there while the old
// metadata exists, and another Node takes over the role.
func TestLostMemberIsReplaced(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()
	f.garage.Stop(2)
	lost := new(f.members()[2])
	id := f.garage.ID(2)
	edit(f, lost, func(node *v1beta1.GarageNode) {
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1beta2.AnnotationDrain, "true")
		node.Annotations[v1beta2.AnnotationAcknowledgeLostSource] = id
		node.Annotations[v1beta2.AnnotationRemoveLostRole] = id
	})

	f.untilRecovery(v1beta2.RecoveryWaitingForReplacement)
	f.Expect(f.pods()).To(gomega.HaveLen(2))

	f.Must(f.Client.Delete(t.Context(), lost))
	f.untilReason(v1beta2.ReasonWaitingForMembers, "Unselect the Node")

	f.selectHosts(poolName, outOfPool, 2)
	f.until("the release of the Node", func() bool { return f.marks(2) == "" })

	f.selectHosts(poolName, intoPool, 2)
	f.until("the identity check", func() bool { return len(f.identityChecks()) == 1 })

	check := f.identityChecks()[0]
	f.Expect(check.Spec.NodeName).To(gomega.Equal(f.hosts[2]))
	f.Expect(check.Spec.Containers[0].Args).To(gomega.ContainElement(id))

	check.Status.Phase = corev1.PodFailed
	f.Must(f.Client.Status().Update(t.Context(), &check))
	f.rounds(5)
	f.Expect(f.pods()).To(gomega.HaveLen(2))
	f.Expect(f.cluster.Status.Conditions).To(gomega.ContainElement(
		gomega.HaveField("Message", gomega.ContainSubstring("may contain the metadata of a lost node"))))

	f.selectHosts(poolName, outOfPool, 2)
	f.selectHosts(poolName, intoPool, 3)
	f.untilRecovery(v1beta2.RecoveryCompleted)
	f.untilReady()
	f.expectMembers(0, 1, 3)
	f.Expect(f.identityChecks()).To(gomega.BeEmpty())
	f.Expect(f.garage.Blocks(3)).To(gomega.Equal(f.garage.Blocks(0)))
}

func (f *fixture) untilRecovery(phase v1beta2.RecoveryPhase) {
	f.Helper()
	f.until(string(phase), func() bool {
		f.clock.Step(time.Minute)
		return len(f.cluster.Status.LostNodes) == 1 && f.cluster.Status.LostNodes[0].Step == phase
	})
}

func (f *fixture) identityChecks() []corev1.Pod {
	var list corev1.PodList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))
	return slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		return pod.Annotations[v1beta2.AnnotationDiskTask] != render.TaskCheckIdentity
	})
}

// A declaration that finds the node running does not apply to its next outage, even if the cluster was suspended.
func TestStaleDeclarationOfLossIsRefused(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Spec.Maintenance.Suspended = new(true) })
	edit(f, new(f.members()[2]), func(node *v1beta1.GarageNode) {
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1beta2.AnnotationDrain, "true")
		node.Annotations[v1beta2.AnnotationAcknowledgeLostSource] = f.garage.ID(2)
	})
	f.rounds(2)
	f.garage.Stop(2)
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Spec.Maintenance.Suspended = nil })

	f.rounds(3)
	f.Expect(f.cluster.Status.LostNodes).To(gomega.BeEmpty())

	edit(f, new(f.members()[2]), func(node *v1beta1.GarageNode) {
		delete(node.Annotations, v1beta2.AnnotationLostSourceRefused)
	})
	f.until("the acceptance", func() bool { return len(f.cluster.Status.LostNodes) == 1 })
}

// Neither finishing nor cancelling the drain is possible without the member.
func TestMemoryIsRaisedDuringADrain(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.selectHosts(poolName, intoPool, 3)
	f.bootstrap()

	f.Eventually(func() error {
		next := f.cluster.DeepCopy()
		next.Spec.Storage.NodeLocalPools[0].Name = "b"
		return f.Client.Update(t.Context(), next, client.DryRunAll)
	}).Should(gomega.MatchError(gomega.ContainSubstring("cannot be renamed")))

	f.selectHosts(poolName, outOfPool, 3)
	f.until("the removal of the role", func() bool { return f.cluster.Status.StorageDrain.QuietSince != nil })

	podOf := func(host int) corev1.Pod {
		pods := f.pods()
		return pods[slices.IndexFunc(pods, func(pod corev1.Pod) bool {
			return steadystate.TargetNode(&pod) == f.hosts[host]
		})]
	}

	killed := podOf(0)
	serving := podOf(1)
	f.garage.Stop(0)
	killed.Status.Conditions = nil
	f.Must(f.Client.Status().Update(t.Context(), &killed))

	f.rounds(5)
	f.Expect(podOf(0).UID).To(gomega.Equal(killed.UID))

	pool := f.pool(poolName)
	limits := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("4Gi")}
	pool.PodTemplate = &v1beta2.PodTemplate{Resources: &corev1.ResourceRequirements{Limits: limits}}
	f.editPools(pool)
	f.until("the end of the drain", func() bool { return f.cluster.Status.StorageDrain.CompletedAt != nil })
	f.Expect(podOf(0).Spec.Containers[0].Resources.Limits.Memory().String()).To(gomega.Equal("4Gi"))
	f.Expect(podOf(1).UID).To(gomega.Equal(serving.UID))
	f.untilReady()
	f.expectMembers(0, 1, 2)
}

// A recreated cluster waits for the ID of one member, whose disks are empty or whose Pod cannot start.
func TestRecreatedPoolReplacesAMissingMember(t *testing.T) {
	tier.FullOnly(t)
	for name, empty := range map[string]bool{"empty disks": true, "no Pod": false} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.bootstrap()
			id := f.garage.ID(2)
			declare := func() {
				edit(f, f.cluster, func(c *v1beta2.GarageCluster) {
					metav1.SetMetaDataAnnotation(&c.ObjectMeta, v1beta2.AnnotationRemoveLostRole, id)
				})
			}
			declare()

			f.rounds(2)
			f.Expect(f.cluster.Annotations).To(gomega.HaveKeyWithValue(v1beta2.AnnotationLostSourceRefused, id))

			f.deleteCluster()
			f.collectGarbage()
			f.unschedulable = f.hosts[2]
			f.create(f.pool(poolName))
			f.until("the role's ID on the Node", func() bool { return f.marks(2) == "active claim id" })

			if empty {
				f.garage.Wipe(2)
				f.unschedulable = ""
				f.until("the GarageNode", func() bool { return len(f.members()) == 3 })
			}

			f.untilAdvice("annotate garagecluster garage -n " + f.Namespace + " --overwrite " +
				v1beta2.AnnotationRemoveLostRole + "=" + id)

			declare()
			f.untilRecovery(v1beta2.RecoveryWaitingForReplacement)

			if member, exists := f.members()[2]; exists {
				f.untilAdvice("delete garagenode " + member.Name + " -n " + f.Namespace)
				f.Expect(f.members()[2].Annotations).To(gomega.HaveKeyWithValue(v1beta2.AnnotationAcknowledgeLostSource, id))
				f.Must(f.Client.Delete(t.Context(), &member))
			}

			f.untilReason(v1beta2.ReasonWaitingForMembers, "Unselect the Node")
			f.selectHosts(poolName, outOfPool, 2)
			f.selectHosts(poolName, intoPool, 3)
			f.untilRecovery(v1beta2.RecoveryCompleted)
			f.untilReady()
			f.expectMembers(0, 1, 3)
			f.Expect(f.garage.Blocks(3)).To(gomega.Equal(f.garage.Blocks(0)))
		})
	}
}

// untilAdvice waits until a condition ends with the command.
func (f *fixture) untilAdvice(command string) {
	f.Helper()
	f.until(command, func() bool {
		f.clock.Step(time.Minute)
		return slices.ContainsFunc(f.cluster.Status.Conditions, func(c metav1.Condition) bool {
			return strings.HasSuffix(c.Message, command)
		})
	})
}
