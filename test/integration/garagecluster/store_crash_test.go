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
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// What is brought about of a whole store.
const (
	making   = "bootstrap"
	deleting = "deletion"
)

// TestStoreKilledAtEveryCall makes a store and deletes it, and ends the controller as TestKilledAtEveryCall does. A first store leaves its
// claims, and a second one of the name takes up those, and takes them along. Each time there is one identity for each claim, one layout that
// all members have, and nothing of what an earlier controller has begun; and nothing but claims is left in the end.
func TestStoreKilledAtEveryCall(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := startServers(t, kubelet.ShortDelayGarageFromEnv(t))
	known, r := l.withToken(), newReaper()
	for round := 0; ; round++ {
		r.Begin(making)
		first := l.cluster(known)
		l.through(r, controllerOptions{}, l.serves(first))
		l.isOneStore(1, 2*round+1)
		identities, kept := l.identities(), l.claimUIDs()
		r.Begin(deleting)
		l.Expect(l.client.Delete(t.Context(), first)).To(gomega.Succeed())
		l.through(r, controllerOptions{}, func(g gomega.Gomega) { g.Expect(l.left()).To(gomega.ConsistOf("token")) })
		l.areFree(kept)

		r.Begin(making)
		second := l.cluster(known, func(cluster *v1beta2.GarageCluster) {
			cluster.Spec.Storage.PVCRetentionPolicy = &v1beta2.PVCRetentionPolicy{WhenDeleted: v1beta2.RetentionDelete}
		})
		l.through(r, controllerOptions{}, l.serves(second))
		l.isOneStore(2, 2*round+2) // in which the roles have changed hands
		if diff := cmp.Diff(identities, l.identities()) + cmp.Diff(kept, l.claimUIDs()); diff != "" {
			t.Errorf("what was kept is not what is used (-before +after):\n%s", diff)
		}
		r.Begin(deleting)
		l.Expect(l.client.Delete(t.Context(), second)).To(gomega.Succeed())
		l.through(r, controllerOptions{}, func(g gomega.Gomega) {
			g.Expect(l.left()).To(gomega.ConsistOf("token"))
			g.Expect(l.claims()).To(gomega.BeEmpty())
		})
		if !crashinject.Every() || all(r) || round == 3 {
			break
		}
	}
	sawStore(t, r)
	tell(t, r)
}

// sawStore fails unless the calls were among those that matter.
func sawStore(t *testing.T, r *crashinject.Reaper) {
	t.Helper()
	node := render.NodeName(clusterName, 0)
	for step, calls := range map[string][]crashinject.Call{
		making: {
			{Verb: http.MethodPost, Object: "secrets"}, {Verb: http.MethodPost, Object: "garagenodes"}, {Verb: http.MethodPost, Object: "statefulsets"},
			{Verb: http.MethodPut, Object: "garagenodes/" + node + "/status"}, {Verb: http.MethodPatch, Object: "persistentvolumeclaims/data-" + render.PodName(node)},
			{Verb: http.MethodPost, Object: "UpdateClusterLayout of " + node}, {Verb: http.MethodPost, Object: "ApplyClusterLayout of " + node},
		},
		deleting: {
			{Verb: http.MethodPut, Object: "garagenodes/" + node + "/status"}, {Verb: http.MethodDelete, Object: "statefulsets/" + node},
			{Verb: http.MethodPatch, Object: "persistentvolumeclaims/data-" + render.PodName(node)},
			{Verb: http.MethodDelete, Object: "persistentvolumeclaims/data-" + render.PodName(node)},
			{Verb: http.MethodPatch, Object: "garagenodes/" + node}, {Verb: http.MethodPatch, Object: "garageclusters/" + clusterName},
		},
	} {
		for _, wanted := range calls {
			if wanted.Step = step; !r.Saw(wanted) {
				t.Errorf("no call was %s", wanted)
			}
		}
	}
}

// serves says that the GarageCluster is at rest, and all of its Pods get requests.
func (l *lab) serves(cluster *v1beta2.GarageCluster) func(gomega.Gomega) {
	return func(g gomega.Gomega) {
		l.rests(cluster)(g)
		var serving corev1.PodList
		g.Expect(l.client.List(l.Context(), &serving, client.InNamespace(l.namespace), client.MatchingLabels{v1beta2.LabelS3Member: "true"})).To(gomega.Succeed())
		g.Expect(serving.Items).To(gomega.HaveLen(3))
	}
}

// isOneStore holds that three members have one layout, of that version, and have never heard of anybody else; that each was started once for each of so many stores; and
// that there is one object for each purpose.
func (l *lab) isOneStore(version uint64, stores int) {
	l.Helper()
	l.hasVersion(version, 3)
	for ordinal := range 3 {
		api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
		l.Expect(err).NotTo(gomega.HaveOccurred())
		status, err := api.GetClusterStatus(l.Context())
		l.Expect(err).NotTo(gomega.HaveOccurred())
		for _, node := range status.Nodes {
			if !slices.Contains(l.recorded(), string(node.ID)) {
				l.Errorf("node %d knows of %s, who is nobody", ordinal, node.ID)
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
		if times != stores {
			l.Errorf("Pod %s was started %d times", pod, times)
		}
	}
	// The GarageCluster, three each of GarageNodes, StatefulSets and Pods, two Services, a budget, a configuration, and the Secrets with the
	// token, its copy and the RPC secret.
	if left := l.left(); len(left) != 1+3*3+2+1+1+3 {
		l.Errorf("there are %v", left)
	}
}

// recorded are the identities on record.
func (l *lab) recorded() (ids []string) {
	l.Helper()
	for _, id := range l.identities() {
		ids = append(ids, id)
	}
	return ids
}

// claimUIDs are the UIDs of the claims by name.
func (l *lab) claimUIDs() map[string]types.UID {
	l.Helper()
	found := map[string]types.UID{}
	for name, claim := range l.claims() {
		found[name] = claim.UID
	}
	return found
}

// areFree holds that the claims are still those, and that whoever deletes one is rid of it.
func (l *lab) areFree(kept map[string]types.UID) {
	l.Helper()
	if diff := cmp.Diff(kept, l.claimUIDs()); diff != "" || len(kept) != 6 {
		l.Errorf("the claims are not what was kept (-before +after):\n%s", diff)
	}
	for name, claim := range l.claims() {
		if claim.DeletionTimestamp != nil || slices.Contains(claim.Finalizers, v1beta2.FinalizerClaim) {
			l.Errorf("claim %s is not free: %v", name, claim.Finalizers)
		}
	}
}
