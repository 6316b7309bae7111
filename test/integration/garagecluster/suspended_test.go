//go:build integration

package garagecluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func (l *fixture) suspend(name string, suspended bool) {
	l.Helper()
	node := l.nodes()[name]
	edited := node.DeepCopy()
	edited.Spec.Maintenance.Suspended = &suspended
	l.Expect(l.Client.Patch(l.Context(), edited, client.MergeFrom(&node))).To(gomega.Succeed())
}

// A suspended node keeps its Pod while the others upgrade. A suspended cluster keeps all its Pods and still reports
// their health. Pending changes roll out on resume.
func TestSuspended(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t)
	cluster := l.cluster(l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Image = "dxflrs/garage:v2.4.1"
	})
	l.waitReady(cluster)
	const one = "garage-storage-1"
	before := l.uids()
	l.suspend(one, true)
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Image = image })
	l.Eventually(func() string { return l.rolloutCondition(cluster) }).Should(gomega.HavePrefix(
		"False Waiting: Waiting to replace 1 of 3 nodes, " + one +
			" first: spec.maintenance.suspended of GarageNode " + one + " is true. Resume GarageNode"))
	for name, uid := range l.uids() {
		if (uid == before[name]) != (name == one) {
			t.Errorf("%s has Pod %s, and had %s", name, uid, before[name])
		}
	}
	if !meta.IsStatusConditionTrue(l.nodes()[one].Status.Conditions, v1beta1.ConditionSuspended) {
		t.Errorf("%s has no Suspended condition", one)
	}
	l.suspend(one, false)
	l.Eventually(func() types.UID { return l.uids()[one] }).ShouldNot(gomega.Equal(before[one]))
	l.waitReady(cluster)

	before = l.uids()
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) {
		spec.Maintenance.Suspended, spec.Logging.Level = new(true), "debug"
	})
	reports := func(kind string) string {
		l.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		found := meta.FindStatusCondition(cluster.Status.Conditions, kind)
		if found == nil {
			return "none"
		}
		return fmt.Sprintf("%s %s", found.Status, found.Reason)
	}
	l.Eventually(func() string {
		return reports(v1beta2.ConditionSuspended)
	}).Should(gomega.Equal("True " + v1beta2.ReasonMaintenanceSuspended))
	observer := l.observe(queryMember, threePods...)
	l.Consistently(func(g gomega.Gomega) {
		g.Expect(maps.Equal(l.uids(), before)).To(gomega.BeTrue())
		g.Expect(reports(v1beta2.ConditionReady)).To(gomega.Equal("True " + v1beta2.ReasonClusterReady))
	}, 15*time.Second, time.Second).Should(gomega.Succeed())
	observer.end()
	// A dead connection to the last restarted node would show by now, even without traffic. Skip the last snapshot,
	// which was interrupted.
	looks := observer.seen[:len(observer.seen)-1]
	if at := slices.IndexFunc(looks, func(now snapshot) bool { return !now.healthy() }); at >= 0 {
		t.Errorf("cluster became unhealthy after the rollout, at %s: %q", looks[at].at.Format(time.StampMilli),
			looks[at].problems)
	}
	// A lost Pod is still reported during suspension.
	l.Expect(l.Client.Delete(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: render.PodName(one)},
	})).To(gomega.Succeed())
	l.Eventually(func() string {
		return reports(v1beta2.ConditionReady)
	}).Should(gomega.Equal("False " + v1beta2.ReasonNotAllReplicasReady))
	l.Eventually(func(g gomega.Gomega) { // and its replacement rejoins the S3 Service
		var pods corev1.PodList
		g.Expect(l.Client.List(t.Context(), &pods, client.InNamespace(l.Namespace),
			client.MatchingLabels{v1beta2.LabelS3Member: "true"})).To(gomega.Succeed())
		g.Expect(pods.Items).To(gomega.HaveLen(3))
		g.Expect(reports(v1beta2.ConditionReady)).To(gomega.Equal("True " + v1beta2.ReasonClusterReady))
	}).Should(gomega.Succeed())
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Maintenance = v1beta2.Maintenance{} })
	l.Eventually(func(g gomega.Gomega) {
		for name, uid := range l.uids() {
			g.Expect(uid).NotTo(gomega.Equal(before[name]))
		}
		g.Expect(reports(v1beta2.ConditionSuspended)).To(gomega.Equal("none"))
	}).Should(gomega.Succeed())
	l.waitReady(cluster)
	l.expectOneDownAtATime()
}
