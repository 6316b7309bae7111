//go:build integration

package garagepools

import (
	"regexp"
	"slices"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Nothing but the Nodes outlives the cluster, so they record what a successor needs to read the directories.
func TestRecreatedPoolNeedsTheSameSettings(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.bootstrap()

	spec := f.cluster.Spec
	for message, change := range map[string]func(*v1beta2.GarageClusterSpec){
		"spec.database.engine lmdb": func(s *v1beta2.GarageClusterSpec) {
			s.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseSQLite}
		},
		"spec.replication.factor 3": func(s *v1beta2.GarageClusterSpec) { s.Replication.Factor = 2 },
		"metadata on /mnt/a/metadata": func(s *v1beta2.GarageClusterSpec) {
			s.Storage.NodeLocalPools[0].Metadata.HostPath = "/mnt/b/metadata"
		},
	} {
		f.deleteCluster()
		f.collectGarbage()
		f.cluster = &v1beta2.GarageCluster{
			ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: clusterName}, Spec: *spec.DeepCopy(),
		}
		change(&f.cluster.Spec)
		f.Must(f.Client.Create(t.Context(), f.cluster))

		f.rounds(3)
		f.Expect(meta.FindStatusCondition(f.cluster.Status.Conditions, v1beta2.ConditionReady)).
			To(gomega.HaveField("Message", gomega.ContainSubstring(message)))
		f.Expect(f.daemonSets()).To(gomega.BeEmpty())
		f.expectMembers()
	}

	t.Log("the command in the message lets the pool start")
	ready := meta.FindStatusCondition(f.cluster.Status.Conditions, v1beta2.ConditionReady)
	key := regexp.MustCompile(`kubectl annotate node \S+ (\S+)-`).FindStringSubmatch(ready.Message)[1]
	for i := range 3 {
		edit(f, f.host(i), func(n *corev1.Node) { delete(n.Annotations, key) })
	}
	f.until("the DaemonSet", func() bool { return len(f.daemonSets()) == 1 })
}

func TestOrphanDeletionKeepsPoolRunning(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.bootstrap()
	f.Must(f.Client.Delete(t.Context(), f.cluster, client.PropagationPolicy(metav1.DeletePropagationOrphan)))
	f.until("the removal of the operator's finalizer", func() bool { return len(f.cluster.Finalizers) == 1 })

	f.rounds(2)
	f.expectMembers(0, 1, 2)
	f.Expect(f.pods()).To(gomega.HaveExactElements(slices.Repeat([]any{
		gomega.HaveField("DeletionTimestamp", gomega.BeNil()),
	}, 3)...))
}
