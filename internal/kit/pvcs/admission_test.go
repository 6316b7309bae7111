//go:build integration

package pvcs_test

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

func TestMain(m *testing.M) { env.MainWithoutCRDs(m) }

func TestOverriddenLabelIsSentOnceAndEditsAreRepaired(t *testing.T) {
	f := env.NewFixture(t, time.Minute)
	f.MutateObjects()
	pvc := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data"}}
	pvc.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	pvc.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	f.Add(pvc)

	declared := map[string]string{"team": "mine", "tier": "gold"}
	next := func() metav1.ObjectMeta {
		return metav1.ObjectMeta{Labels: podspec.Overlay(pvc.Labels, declared), Annotations: pvc.Annotations}
	}

	expectOneWrite := func() {
		t.Helper()
		f.Expect(pvcs.NeedsMetadata(pvc, next())).To(gomega.BeTrue())
		f.Must(pvcs.SetMetadata(t.Context(), f.Client, pvc, next()))
		f.Expect(pvc.Labels).To(gomega.Equal(map[string]string{"team": "platform", "tier": declared["tier"]}))
		f.Expect(pvcs.NeedsMetadata(pvc, next())).To(gomega.BeFalse())
	}

	expectOneWrite()

	f.Patch(pvc, `{"metadata":{"annotations":{"unrelated":"edit"}}}`)
	f.Expect(pvcs.NeedsMetadata(pvc, next())).To(gomega.BeFalse())

	for _, edit := range []string{`"edited"`, "null"} {
		f.Patch(pvc, `{"metadata":{"labels":{"tier":`+edit+`}}}`)
		pvc = env.Get(&f, "data", &corev1.PersistentVolumeClaim{})
		expectOneWrite()
	}

	for _, key := range []string{"team", "tier"} {
		declared[key] = "changed"
		expectOneWrite()
	}
}
