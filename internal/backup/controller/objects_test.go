package controller

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// restoreOf returns a restore from the GarageCluster "garage", whose target has the further fields.
func restoreOf(t *testing.T, fields string) *v1alpha1.HoldfastRestore {
	t.Helper()
	object := &v1alpha1.HoldfastRestore{ObjectMeta: metav1.ObjectMeta{Name: "restore"}}
	text := "{scheduleName: nightly, garage: [{clusterRef: {name: garage}, " + fields + "}]}"
	gomega.NewWithT(t).Expect(yaml.UnmarshalStrict([]byte(text), &object.Spec)).To(gomega.Succeed())
	return object
}

func TestOnlyARestoreThatMayHaveWrittenNeedsARepeat(t *testing.T) {
	const data = "buckets: {include: [data]}, "
	const first, corrected = data + "objects: {keys: [typo]}", data + "objects: {keys: [key]}, onlyMissing: true"
	scheme := runtime.NewScheme()
	gomega.NewWithT(t).Expect(v1alpha1.AddToScheme(scheme)).To(gomega.Succeed())
	now := time.Now()

	for name, c := range map[string]struct {
		phase         v1alpha1.Phase
		reason, later string
		want          bool
	}{
		"a mistyped key":     {v1alpha1.PhaseFailed, v1alpha1.ReasonNothingSelected, corrected, true},
		"an ambiguous run":   {v1alpha1.PhaseFailed, v1alpha1.ReasonRunAmbiguous, corrected, true},
		"another bucket":     {v1alpha1.PhaseFailed, v1alpha1.ReasonNothingSelected, "buckets: {include: [b]}", true},
		"too little room":    {v1alpha1.PhaseFailed, v1alpha1.ReasonNoRoom, corrected, true},
		"an interrupted Job": {v1alpha1.PhaseFailed, v1alpha1.ReasonInterrupted, corrected, false},
		"a refused object":   {v1alpha1.PhasePartial, v1alpha1.ReasonSourceFailed, corrected, false},
		"a repeat":           {v1alpha1.PhasePartial, v1alpha1.ReasonSourceFailed, first, true},
	} {
		failed := restoreOf(t, first)
		failed.Status.Phase = c.phase
		failed.Status.Failure.Reason = c.reason
		failed.Status.FinishedAt = timeOf(now)
		failed.Status.Job.Serial = 1
		if c.reason != v1alpha1.ReasonNothingSelected && c.reason != v1alpha1.ReasonRunAmbiguous { // these end the first Job
			failed.Status.ContentsSecretRef.Name = "contents"
			failed.Status.Job.Serial++
		}
		later := restoreOf(t, c.later)
		later.Status.Phase = v1alpha1.PhaseCompleted
		later.Status.StartedAt = timeOf(now.Add(time.Minute))

		r := &restore{object: failed}
		r.Status = &failed.Status.OperationStatus
		r.Session = &resource.Session{}
		r.Client = fake.NewClientBuilder().WithScheme(scheme).WithObjects(later).Build()

		gomega.NewWithT(t).Expect(r.isSuperseded(t.Context())).To(gomega.Equal(c.want), name)
	}
}

func TestASelectionOfObjectsSettlesNoUnfinishedRestore(t *testing.T) {
	restored := []task.Item{{Kind: task.Bucket, Source: "garage", Name: "data", Restored: true}}
	for fields, want := range map[string]int{
		"buckets: {include: [data]}":                   1,
		"objects: {keys: [key]}":                       0,
		"objects: {prefixes: [a/]}, onlyMissing: true": 0,
	} {
		g := gomega.NewWithT(t)
		routes, _, err := planRestore(restoreOf(t, fields).Spec, "default", restored)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(settlementsOf(routes, &task.Result{Items: restored})).To(gomega.HaveLen(want), fields)
	}
}

func TestOnlyMissingLeavesABucketUnfinishedOnlyIfItLacksUnnamedObjects(t *testing.T) {
	for name, c := range map[string]struct {
		fields      string
		found, kept int64
		want        sources.Outcome
	}{
		"one refused object": {fields: "onlyMissing: true", found: 9, kept: 1, want: sources.NoWorse},
		"lost bucket":        {fields: "onlyMissing: true", found: 9, want: sources.Unfinished},
		"stopped halfway":    {fields: "onlyMissing: true", found: 5, kept: 5, want: sources.Unfinished},
		"full restore":       {fields: "buckets: {include: [data]}", found: 9, kept: 9, want: sources.Unfinished},
	} {
		g := gomega.NewWithT(t)
		result := &task.Result{Items: []task.Item{
			{Kind: task.Bucket, Source: "garage", Name: "data", Entries: 10, Found: &c.found, Kept: c.kept},
			{Kind: task.Bucket, Source: "garage", Name: "other", Entries: 20, Found: new(int64(20)), Restored: true},
		}}
		result.Restored = 20 + c.found - c.kept
		result.FailedObjects = []task.FailedObject{{Bucket: "garage/data", Key: "refused"}}
		routes, _, err := planRestore(restoreOf(t, c.fields).Spec, "default", result.Items)
		g.Expect(err).NotTo(gomega.HaveOccurred())

		settlements := settlementsOf(routes, result)

		g.Expect(settlements).To(gomega.HaveLen(1), name)
		g.Expect(settlements[0].outcomes).To(gomega.HaveKeyWithValue("data", c.want), name)
	}
}
