//go:build integration

package garagecluster

import (
	"net/http"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Lifecycle operations under crash injection.
const (
	creating = "bootstrap"
	deleting = "deletion"
)

// Two clusters are created and deleted under crash injection. The first retains its PVCs, and the second adopts and
// then deletes them. Crashes must leave no extra node IDs, layout versions or objects.
func TestLifecycleKilledAtEveryCall(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startServers(t, kubelet.DefaultGarageFromEnv(t))
	known := l.withToken()
	r := newInjector()
	for round := 0; ; round++ {
		r.Begin(creating)
		first := l.cluster(known)
		l.runWithCrashes(r, controllerOptions{}, l.serves(first))
		l.expectCleanBootstrap(1, 2*round+1)

		identities := l.identities()
		kept := l.pvcUIDs()
		r.Begin(deleting)
		l.Expect(l.Client.Delete(t.Context(), first)).To(gomega.Succeed())

		l.runWithCrashes(r, controllerOptions{}, func(g gomega.Gomega) {
			g.Expect(l.remainingObjects()).To(gomega.ConsistOf("token"))
		})
		l.expectPVCsReleased(kept)

		r.Begin(creating)
		second := l.cluster(known, func(cluster *v1beta2.GarageCluster) {
			cluster.Spec.Storage.PVCRetentionPolicy = &v1beta2.PVCRetentionPolicy{WhenDeleted: v1beta2.RetentionDelete}
		})
		l.runWithCrashes(r, controllerOptions{}, l.serves(second))

		l.expectCleanBootstrap(2, 2*round+2) // in which the roles have changed hands
		if diff := cmp.Diff(identities, l.identities()) + cmp.Diff(kept, l.pvcUIDs()); diff != "" {
			t.Errorf("retained PVCs or node IDs were not reused (-before +after):\n%s", diff)
		}

		r.Begin(deleting)
		l.Expect(l.Client.Delete(t.Context(), second)).To(gomega.Succeed())
		l.runWithCrashes(r, controllerOptions{}, func(g gomega.Gomega) {
			g.Expect(l.remainingObjects()).To(gomega.ConsistOf("token"))
			g.Expect(l.pvcs()).To(gomega.BeEmpty())
		})
		if allCrashesFired(r) || round == 3 {
			break
		}
	}

	expectLifecycleCalls(t, r)
	printCrashSummary(t, r)
}

// expectLifecycleCalls checks that crash injection covered the essential calls.
func expectLifecycleCalls(t *testing.T, r *crashinject.Injector) {
	t.Helper()
	node := render.NodeName(clusterName, 0)
	for step, calls := range map[string][]crashinject.Call{
		creating: {
			{Verb: http.MethodPost, Object: "secrets"}, {Verb: http.MethodPost, Object: "garagenodes"},
			{Verb: http.MethodPost, Object: "statefulsets"},
			{Verb: http.MethodPut, Object: "garagenodes/" + node + "/status"},
			{Verb: http.MethodPatch, Object: "persistentvolumeclaims/data-" + render.PodName(node)},
			{Verb: http.MethodPost, Object: "UpdateClusterLayout of " + node},
			{Verb: http.MethodPost, Object: "ApplyClusterLayout of " + node},
		},
		deleting: {
			{Verb: http.MethodPut, Object: "garagenodes/" + node + "/status"},
			{Verb: http.MethodDelete, Object: "statefulsets/" + node},
			{Verb: http.MethodPatch, Object: "persistentvolumeclaims/data-" + render.PodName(node)},
			{Verb: http.MethodDelete, Object: "persistentvolumeclaims/data-" + render.PodName(node)},
			{Verb: http.MethodPatch, Object: "garagenodes/" + node},
			{Verb: http.MethodPatch, Object: "garageclusters/" + clusterName},
		},
	} {
		for _, wanted := range calls {
			wanted.Step = step
			if !r.Saw(wanted) {
				t.Errorf("crash injection never saw %s", wanted)
			}
		}
	}
}

// serves asserts that the cluster has converged with every Pod in the S3 Service.
func (l *fixture) serves(cluster *v1beta2.GarageCluster) func(gomega.Gomega) {
	return func(g gomega.Gomega) {
		l.converged(cluster)(g)
		var serving corev1.PodList
		g.Expect(l.Client.List(l.Context(), &serving, client.InNamespace(l.Namespace),
			client.MatchingLabels{v1beta2.LabelS3Member: "true"})).To(gomega.Succeed())
		g.Expect(serving.Items).To(gomega.HaveLen(3))
	}
}

// expectCleanBootstrap checks the layout version, that the three members know no other node, that each Pod started once
// per cluster creation, and that no extra objects exist.
func (l *fixture) expectCleanBootstrap(version uint64, creations int) {
	l.Helper()
	l.expectLayoutVersion(version, 3)

	for ordinal := range 3 {
		api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
		l.Expect(err).NotTo(gomega.HaveOccurred())
		status, err := api.GetClusterStatus(l.Context())
		l.Expect(err).NotTo(gomega.HaveOccurred())
		for _, node := range status.Nodes {
			if !slices.Contains(l.recorded(), string(node.ID)) {
				l.Errorf("node %d knows unrecorded node %s", ordinal, node.ID)
			}
		}
	}

	if ids := l.recorded(); len(slices.Compact(slices.Sorted(slices.Values(ids)))) != 3 {
		l.Errorf("the nodes are %v", ids)
	}

	started := map[string]int{}
	for _, event := range l.kubelet.History() {
		if event.Kind == kubelet.Started {
			started[event.Pod]++
		}
	}

	for pod, times := range started {
		if times != creations {
			l.Errorf("Pod %s was started %d times", pod, times)
		}
	}

	// The GarageCluster, three each of GarageNodes, StatefulSets and Pods, two Services, a PodDisruptionBudget, a
	// ConfigMap, and the Secrets for the token, its snapshot and RPC. Task Pods come and go.
	left := slices.DeleteFunc(l.remainingObjects(), taskPodSuffix.MatchString)
	if len(left) != 1+3*3+2+1+1+3 {
		l.Errorf("unexpected set of objects: %v", left)
	}
}

// recorded returns the node IDs in the GarageNodes' statuses.
func (l *fixture) recorded() (ids []string) {
	l.Helper()
	for _, id := range l.identities() {
		ids = append(ids, id)
	}
	return ids
}

func (l *fixture) pvcUIDs() map[string]types.UID {
	l.Helper()
	found := map[string]types.UID{}
	for name, pvc := range l.pvcs() {
		found[name] = pvc.UID
	}
	return found
}

// expectPVCsReleased checks that the PVCs still exist without the operator's finalizer.
func (l *fixture) expectPVCsReleased(kept map[string]types.UID) {
	l.Helper()
	if diff := cmp.Diff(kept, l.pvcUIDs()); diff != "" || len(kept) != 6 {
		l.Errorf("retained PVCs changed (-before +after):\n%s", diff)
	}
	for name, pvc := range l.pvcs() {
		if pvc.DeletionTimestamp != nil || slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim) {
			l.Errorf("PVC %s was not released: %v", name, pvc.Finalizers)
		}
	}
}
