//go:build integration

package garagepools

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestOrphanedPoolIsTakenBackWithoutRestart(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.bootstrap()

	uids := func() (all []types.UID) {
		for _, pod := range f.pods() {
			all = append(all, pod.UID)
		}
		return all
	}

	before := uids()
	for range 2 { // the second incarnation must pass on the labels of the first
		for _, list := range []client.ObjectList{
			&v1beta1.GarageNodeList{}, &appsv1.DaemonSetList{}, &corev1.ConfigMapList{}, &corev1.SecretList{},
			&corev1.ServiceList{}, &policyv1.PodDisruptionBudgetList{},
		} {
			f.Must(f.Client.List(t.Context(), list, client.InNamespace(f.Namespace)))
			f.Must(meta.EachListItem(list, func(item runtime.Object) error {
				return f.Client.Patch(t.Context(), item.(client.Object),
					client.RawPatch(types.MergePatchType, []byte(`{"metadata": {"ownerReferences": null}}`)))
			}))
		}

		f.deleteCluster()
		f.create(f.pool(poolName))
		f.untilReady()

		f.rounds(3)
		f.expectMembers(0, 1, 2)
		f.Expect(uids()).To(gomega.Equal(before))
		f.Expect(metav1.IsControlledBy(&f.daemonSets()[0], f.cluster)).To(gomega.BeTrue())
	}
}

func TestAnotherOwnerIDTakesNoHostPaths(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.bootstrap()
	f.deleteCluster()
	f.collectGarbage()
	f.operator.OwnerID = "other"
	f.create(f.pool(poolName))

	f.rounds(5)
	f.Expect(f.daemonSets()).To(gomega.BeEmpty())

	message := meta.FindStatusCondition(f.cluster.Status.Conditions, v1beta2.ConditionReady).Message
	for i := range 3 {
		f.Expect(f.marks(i)).To(gomega.BeEmpty())
		f.Expect(message).To(gomega.ContainSubstring("node/" + f.hosts[i]))
		edit(f, f.host(i), func(host *corev1.Node) {
			host.Annotations[owner.AnnotationAdopt] = v1beta2.KindGarageCluster + "/" + clusterName
		})
	}

	f.untilReady()
	f.expectMembers(0, 1, 2)
	f.Expect(f.host(0).Annotations).NotTo(gomega.HaveKey(owner.AnnotationAdopt))
}
