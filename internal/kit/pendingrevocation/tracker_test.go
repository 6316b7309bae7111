package pendingrevocation_test

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientevents "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
)

func TestRecordEndsWhenNothingIsLeftOfItsCluster(t *testing.T) {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "storage"}}
	member := metav1.ObjectMeta{Namespace: "storage", Name: "demo", Labels: map[string]string{"cluster": "demo"}}
	foreignClaim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "storage", Name: "b", UID: "b"}}
	volumeOf := func(claim corev1.ObjectReference) client.Object {
		return &corev1.PersistentVolume{
			ObjectMeta: metav1.ObjectMeta{Name: "volume"}, Spec: corev1.PersistentVolumeSpec{ClaimRef: &claim},
		}
	}

	for name, c := range map[string]struct {
		left             []client.Object
		isExternal, ends bool
	}{
		"no namespace":     {ends: true},
		"empty namespace":  {left: []client.Object{namespace}, ends: true},
		"external servers": {isExternal: true},
		"the resource":     {left: []client.Object{namespace, &appsv1.Deployment{ObjectMeta: member}}},
		"an orphaned Pod":  {left: []client.Object{namespace, &corev1.Pod{ObjectMeta: member}}},
		"a PVC":            {left: []client.Object{namespace, &corev1.PersistentVolumeClaim{ObjectMeta: member}}},
		"an adopted PVC": {left: []client.Object{namespace, &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Namespace: "storage", Name: "own", Annotations: map[string]string{"record": "{}"}},
		}}},
		"a retained volume": {
			left: []client.Object{volumeOf(corev1.ObjectReference{Namespace: "storage", UID: "a"})},
		},
		"another namespace's volume": {
			left: []client.Object{volumeOf(corev1.ObjectReference{Namespace: "other", UID: "a"})}, ends: true,
		},
		"another application's volume": {
			left: []client.Object{namespace, foreignClaim, volumeOf(corev1.ObjectReference{Namespace: "storage", UID: "b"})},
			ends: true,
		},
	} {
		g := gomega.NewWithT(t)
		api := fake.NewClientBuilder().WithObjects(c.left...).Build()
		tracker := &pendingrevocation.Tracker{
			Recorder: pendingrevocation.Recorder{Client: api, Events: events.Recorder{Events: &clientevents.FakeRecorder{}}},
			Live:     api,
			Kinds:    []string{"Key"},
			Cluster: pendingrevocation.ClusterKind{
				Kind: appsv1.SchemeGroupVersion.WithKind("Deployment"), Label: "cluster", Record: "record",
			},
		}
		if !c.isExternal {
			tracker.SetHome("servers", client.ObjectKey{Namespace: "storage", Name: "demo"})
		}
		credential := pendingrevocation.Credential{Kind: "Key", Namespace: "app", Name: "a", ID: "1", Server: "servers"}
		g.Expect(tracker.Record(t.Context(), credential)).To(gomega.Succeed())

		g.Expect(tracker.Sweep(t.Context())).Error().NotTo(gomega.HaveOccurred(), name)

		records, err := tracker.List(t.Context(), api, "Key")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(len(records) == 0).To(gomega.Equal(c.ends), name)
	}
}
