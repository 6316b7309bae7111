//go:build integration

package garagecluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Drain operations under crash injection.
const (
	draining    = "drain"
	withdrawing = "drain cancelled early"
	restoring   = "drain cancelled late"
)

// Three drains run under crash injection: one cancelled while the removal is staged, one cancelled after it is applied,
// and one to completion. Each layout change must create exactly one version, every object must stay readable, and no
// other Pod or foreign object may be touched.
func TestDrainKilledAtEveryCall(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startDrains(t)
	foreign := l.createForeignObjects()
	stop()
	r := newInjector()
	o := controllerOptions{clock: l.clock}
	source := render.NodeName(clusterName, 3)
	version := l.settledAt(4)

	l.setDrainAnnotation(source, "true")
	crashinject.New(crashinject.Options{Part: currentStep, Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
		if strings.HasPrefix(c.Object, "UpdateClusterLayout ") {
			return []crashinject.Ending{crashinject.After}
		}
		return nil
	}}).RunOne(l.victim(o), l.untilDoneOrCrashed(func(g gomega.Gomega) {
		g.Expect(false).To(gomega.BeTrue(), "nothing is staged")
	}))

	r.Begin(withdrawing)
	l.setDrainAnnotation(source, "")
	l.runWithCrashes(r, o, l.drainIdle)
	l.expectLayoutVersion(version, 4)

	r.Begin(draining)
	l.setDrainAnnotation(source, "true")
	l.runWithCrashes(r, o, func(g gomega.Gomega) {
		g.Expect(l.getCluster(g).Status.StorageDrain.SettledAt).NotTo(gomega.BeNil())
	})
	r.Begin(restoring)
	l.setDrainAnnotation(source, "")

	l.runWithCrashes(r, o, l.drainIdle)
	l.expectLayoutVersion(version+2, 4)
	l.expectReadable(0, 1, 2, 3)

	for round := 0; ; round++ {
		version = l.settledAt(4)
		r.Begin(draining)
		l.scale(l.cluster, 3)

		l.runWithCrashes(r, o, func(g gomega.Gomega) {
			l.drainIdle(g)
			g.Expect(l.nodes()).To(gomega.HaveLen(3))
			g.Expect(l.pvcs()).To(gomega.HaveLen(6 + 1)) // includes the foreign PVC
		})
		l.expectLayoutVersion(version+1, 3)
		l.expectReadable(0, 1, 2)

		if allCrashesFired(r) || round == 3 {
			break
		}
		stop := l.startController(o)

		l.scale(l.cluster, 4)
		l.Eventually(l.drainIdle).Should(gomega.Succeed())

		l.settledAt(4)
		stop()
	}

	l.expectUntouched(foreign)
	for _, event := range l.kubelet.History() {
		if event.Kind == kubelet.Stopping && event.Pod != render.PodName(source) {
			t.Errorf("Pod %s was stopped", event.Pod)
		}
	}
	expectDrainCalls(t, r, source)

	printCrashSummary(t, r)
}

// expectDrainCalls checks that crash injection covered the essential calls.
func expectDrainCalls(t *testing.T, r *crashinject.Injector, source string) {
	t.Helper()
	for step, calls := range map[string][]crashinject.Call{
		"RemovingRole":         {{Verb: http.MethodPost, Object: "ApplyClusterLayout of " + render.NodeName(clusterName, 0)}},
		"FlushingSource":       {{Verb: http.MethodPost, Object: "LaunchRepairOperation of " + source}},
		"VerifyingSourceEmpty": {{Verb: http.MethodPost, Object: "pods"}},
		"FinalCheck":           {{Verb: http.MethodPost, Object: "pods"}},
		"proved": {
			{Verb: http.MethodDelete, Object: "garagenodes/" + source},
			{Verb: http.MethodDelete, Object: "statefulsets/" + source},
			{Verb: http.MethodDelete, Object: "persistentvolumeclaims/data-" + render.PodName(source)},
			{Verb: http.MethodDelete, Object: "persistentvolumeclaims/metadata-" + render.PodName(source)},
		},
	} {
		for _, wanted := range calls {
			wanted.Step = draining + " of " + step
			if !r.Saw(wanted) {
				t.Errorf("crash injection never saw %s", wanted)
			}
		}
	}
}

func (l *drainFixture) getCluster(g gomega.Gomega) *v1beta2.GarageCluster {
	g.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(l.cluster), l.cluster)).To(gomega.Succeed())
	return l.cluster
}

// drainIdle asserts that the cluster has converged with no drain and no disk-scan Pod.
func (l *drainFixture) drainIdle(g gomega.Gomega) {
	l.converged(l.cluster)(g)
	found := meta.FindStatusCondition(l.cluster.Status.Conditions, v1beta2.ConditionStorageDrainReady)
	g.Expect(found).NotTo(gomega.BeNil())
	g.Expect(found.Reason).To(gomega.Equal(v1beta2.ReasonIdle), found.Message)
	g.Expect(found.ObservedGeneration).To(gomega.Equal(l.cluster.Generation))
	g.Expect(l.cluster.Status.StorageDrain).To(gomega.BeZero())

	var pods corev1.PodList
	g.Expect(l.Client.List(l.Context(), &pods, client.InNamespace(l.Namespace))).To(gomega.Succeed())
	for _, pod := range pods.Items {
		g.Expect(pod.Annotations).NotTo(gomega.HaveKey(v1beta2.AnnotationListing), pod.Name)
	}
}

// settledAt waits for a settled layout with the given number of nodes and returns its version.
func (l *fixture) settledAt(nodes int) (version uint64) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		for ordinal := range nodes {
			api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
			g.Expect(err).NotTo(gomega.HaveOccurred())
			layout, err := api.GetClusterLayout(l.Context())
			g.Expect(err).NotTo(gomega.HaveOccurred())

			history, err := api.GetClusterLayoutHistory(l.Context())
			g.Expect(err).NotTo(gomega.HaveOccurred())
			g.Expect(layout.Roles).To(gomega.HaveLen(nodes))
			g.Expect(layout.Staged).To(gomega.BeEmpty())
			g.Expect(history.Settled()).To(gomega.BeTrue())

			version = layout.Version
		}
	}).Should(gomega.Succeed())
	return version
}

func (l *fixture) expectLayoutVersion(wanted uint64, nodes int) {
	l.Helper()
	if version := l.settledAt(nodes); version != wanted {
		l.Errorf("the layout is version %d, want %d", version, wanted)
	}
}

// createForeignObjects creates objects that have the cluster's label but another owner. It keeps updating one of them
// to trigger reconciles.
func (l *drainFixture) createForeignObjects() []client.Object {
	l.Helper()
	about := metav1.ObjectMeta{
		Namespace: l.Namespace, Name: "foreign", Labels: map[string]string{v1beta2.LabelCluster: clusterName},
	}
	config := &corev1.ConfigMap{ObjectMeta: about}

	pvc := &corev1.PersistentVolumeClaim{
		ObjectMeta: about, Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			},
		},
	}

	for _, object := range []client.Object{config, pvc} {
		l.Expect(l.Client.Create(l.Context(), object)).To(gomega.Succeed())
	}

	ctx, cancel := context.WithCancel(context.Background())
	l.Cleanup(cancel)
	go func() {
		for ticks := time.NewTicker(700 * time.Millisecond); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case now := <-ticks.C:
				patch := fmt.Appendf(nil, `{"data":{"at":%q}}`, now)
				_ = l.Client.Patch(ctx, &corev1.ConfigMap{ObjectMeta: about},
					client.RawPatch("application/merge-patch+json", patch))
			}
		}
	}()
	return []client.Object{config, pvc}
}

// expectUntouched checks that the objects exist and that the controller never wrote them.
func (l *drainFixture) expectUntouched(objects []client.Object) {
	l.Helper()
	for _, was := range objects {
		is := was.DeepCopyObject().(client.Object)
		l.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(was), is)).To(gomega.Succeed())
		touched := slices.ContainsFunc(is.GetManagedFields(), func(by metav1.ManagedFieldsEntry) bool {
			return strings.HasPrefix(by.Manager, garagecontroller.Owner)
		})

		if is.GetUID() != was.GetUID() {
			l.Errorf("%T %s was modified: is.GetUID() = %q, want %q", is, is.GetName(), is.GetUID(), was.GetUID())
		}
		if got := is.GetDeletionTimestamp(); got != nil {
			l.Errorf("%T %s was modified: is.GetDeletionTimestamp() = %v, want nil", is, is.GetName(), got)
		}
		if touched {
			l.Errorf("%T %s was modified: touched = true, want false", is, is.GetName())
		}
	}
}
