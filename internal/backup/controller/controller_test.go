package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestParseSchedule(t *testing.T) {
	now := time.Date(2030, time.July, 1, 12, 0, 0, 0, time.UTC)
	for spec, want := range map[[2]string]string{
		{"30 2 * * *", ""}:              "2030-07-02T02:30:00Z",
		{"30 2 * * *", "Europe/Berlin"}: "2030-07-02T00:30:00Z",
		{"0 2 1 1 *", "Europe/Berlin"}:  "2031-01-01T01:00:00Z",
		{"@daily", "Asia/Tokyo"}:        "2030-07-01T15:00:00Z",
		{"0 2 * * *", "Nowhere"}:        v1alpha1.ReasonInvalidSpec,
		{"0 2 * * *", "Local"}:          v1alpha1.ReasonInvalidSpec,
		{"TZ=UTC", ""}:                  v1alpha1.ReasonInvalidSpec,
		{"@every 1s", ""}:               v1alpha1.ReasonInvalidSpec,
		{"0 0 30 2 *", ""}:              v1alpha1.ReasonInvalidSpec,
		{"0 0 0 * * *", ""}:             v1alpha1.ReasonInvalidSpec,
	} {
		next, err := parseSchedule(v1alpha1.HoldfastBackupScheduleSpec{Schedule: spec[0], TimeZone: spec[1]}, now)
		got := resource.ReasonOf(err)
		if err == nil {
			got = next(now).UTC().Format(time.RFC3339)
		}
		gomega.NewWithT(t).Expect(got).To(gomega.Equal(want), "%q", spec)
	}
}

func TestPlanRestore(t *testing.T) {
	items := []task.Item{
		{Kind: task.Stream, Source: "a", Name: "ONE"}, {Kind: task.Stream, Source: "a", Name: "TWO"},
		{Kind: task.Bucket, Source: "a", Name: "files"},
	}
	const nats = "nats: [{connectionRef: {name: a}, "

	for text, want := range map[string][]string{
		"{}": {"a/ONE", "a/TWO", "a/files"},
		"garage: [{clusterRef: {name: b}, source: a}]":                       {"b/files"},
		nats + "streams: {exclude: [T*]}, rename: [{from: ONE, to: COPY}]}]": {"a/COPY"},
		nats + "streams: {include: [ONE, TYPO]}}]":                           {v1alpha1.ReasonNothingSelected},
		nats + "rename: [{from: TYPO, to: COPY}]}]":                          {v1alpha1.ReasonNothingSelected},
		nats + "source: b}]":                                                 {v1alpha1.ReasonNothingSelected},
		nats + "rename: [{from: ONE, to: TWO}]}]":                            {v1alpha1.ReasonInvalidSpec},
		nats + "source: a}, {connectionRef: {name: b}, source: a}]":          {v1alpha1.ReasonInvalidSpec},
	} {
		g := gomega.NewWithT(t)
		var spec v1alpha1.HoldfastRestoreSpec
		g.Expect(yaml.UnmarshalStrict([]byte(text), &spec)).To(gomega.Succeed())
		routes, _, err := planRestore(spec, "home", items)
		var got []string
		if err != nil {
			got = append(got, string(failure.Reason(err)))
		}

		for _, route := range routes {
			for _, target := range route.targets {
				got = append(got, route.to.Name+"/"+target.As)
			}
		}
		g.Expect(got).To(gomega.Equal(want), text)
	}
}

func TestARenamedBucketKeepsItsPrefix(t *testing.T) {
	for rename, want := range map[v1alpha1.Rename]string{
		{From: "KV_a", To: "a-old"}: "KV_a-old", {From: "OBJ_a", To: "KV_b"}: "OBJ_b",
		{From: "KV_a", To: "KV_b"}: "", {From: "OBJ_a", To: "OBJ_b"}: "",
	} {
		g := gomega.NewWithT(t)
		spec := v1alpha1.HoldfastRestoreSpec{
			NATS: []v1alpha1.NATSTarget{{Source: "a", Rename: []v1alpha1.Rename{rename}}},
		}
		_, _, err := planRestore(spec, "home", []task.Item{{Kind: task.Stream, Source: "a", Name: rename.From}})

		if want == "" {
			g.Expect(err).NotTo(gomega.HaveOccurred())
		} else {
			g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("such as "+want+".")), "%v", rename)
		}
	}
}

func TestAnAdoptionIsForOneScheduleAndDestination(t *testing.T) {
	g := gomega.NewWithT(t)
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	schedule.UID = "own"
	const run = "20300101T000000Z-0123abcd"
	schedule.Annotations = map[string]string{v1alpha1.AnnotationAcceptRunAdoption: jobs.Adoption(schedule, run)}
	copied := schedule.DeepCopy()
	moved := schedule.DeepCopy()
	copied.UID = "copy"

	moved.Spec.Destination.PersistentVolumeClaim.ClaimName = "other"
	g.Expect(jobs.Retention(schedule).AdoptUntil).To(gomega.Equal(run))
	g.Expect(jobs.Retention(copied).AdoptUntil).To(gomega.BeEmpty())
	g.Expect(jobs.Retention(moved).AdoptUntil).To(gomega.BeEmpty())
}

func TestAdviceOnOtherRuns(t *testing.T) {
	g := gomega.NewWithT(t)
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	schedule.UID = "own"
	schedule.Spec.Retention.KeepLast = 1
	runs := []task.Run{{Name: "20300101T000000Z-a", Writer: "a"}, {Name: "20300102T000000Z-b", Writer: "b"}}
	advice := func(annotation string) string {
		schedule.Annotations = nil
		if annotation != "" {
			schedule.Annotations = map[string]string{v1alpha1.AnnotationAcceptRunAdoption: annotation}
		}
		return wait.Describe(checkOtherRuns(schedule, jobs.Retention(schedule), convertRuns(runs, len(runs))))
	}

	g.Expect(advice("")).To(gomega.And(
		// Flux removes what kubectl's own field managers wrote.
		gomega.ContainSubstring(" --field-manager=flux-client-side-apply "),
		gomega.ContainSubstring("schedule objects: 2"), gomega.Not(gomega.ContainSubstring("has no effect")),
	))
	for _, invalid := range []string{jobs.Adoption(schedule, "all"), "0123456789ab/" + runs[1].Name} {
		g.Expect(advice(invalid)).To(gomega.ContainSubstring("has no effect"), invalid)
	}
	g.Expect(advice(jobs.Adoption(schedule, runs[1].Name))).To(gomega.BeEmpty())
}

func TestAReplacedDestinationDoesNotBlockTheSchedule(t *testing.T) {
	missing := resource.Waiting(v1alpha1.ReasonDestinationNotReady, "PVC old does not exist.")
	for name, c := range map[string]struct {
		claim       string
		err         error
		phase, want v1alpha1.Phase
	}{
		"unverified":   {claim: "new", err: missing, phase: v1alpha1.PhaseVerifying, want: v1alpha1.PhaseFailed},
		"verified":     {claim: "new", err: missing, phase: v1alpha1.PhasePruning, want: v1alpha1.PhaseCompleted},
		"not replaced": {claim: "old", err: missing, phase: v1alpha1.PhasePruning, want: v1alpha1.PhasePruning},
		"Job runs": {
			claim: "new",
			err:   resource.Waiting(v1alpha1.ReasonJobRunning, "Running."),
			phase: v1alpha1.PhaseVerifying,
			want:  v1alpha1.PhaseVerifying,
		},
	} {
		g := gomega.NewWithT(t)
		object := &v1alpha1.HoldfastBackup{}
		session := &resource.Session{}
		session.Clock = clock.RealClock{}
		object.Status.Phase = c.phase
		object.Status.Destination.PersistentVolumeClaim.ClaimName = "old"
		b := &backup{object: object, of: &v1alpha1.HoldfastBackupSchedule{}}
		b.Session = session
		b.Status = &object.Status.OperationStatus

		b.of.Spec.Destination.PersistentVolumeClaim.ClaimName = c.claim
		g.Expect(b.endIfStranded(c.err) == nil).To(gomega.Equal(c.want.IsFinal()), name)
		g.Expect(object.Status.Phase).To(gomega.Equal(c.want), name)
	}
}

func TestARunIsNotSkippedWhenSummerTimeBegins(t *testing.T) {
	for given, want := range map[[3]string]string{
		{"0 2 * * *", "Europe/Berlin", "2030-03-30T01:00:00Z"}:     "2030-03-31T01:00:00Z",
		{"0 2 * * *", "Europe/Berlin", "2030-03-31T01:00:00Z"}:     "2030-04-01T00:00:00Z",
		{"59 2 * * *", "Europe/Berlin", "2030-03-30T12:00:00Z"}:    "2030-03-31T01:00:00Z",
		{"1 3 * * *", "Europe/Berlin", "2030-03-30T12:00:00Z"}:     "2030-03-31T01:01:00Z",
		{"0 2 * * 1", "Europe/Berlin", "2030-03-30T12:00:00Z"}:     "2030-04-01T00:00:00Z",
		{"30 2 31 3 *", "Europe/Berlin", "2029-07-01T00:00:00Z"}:   "2030-03-31T01:00:00Z",
		{"0 3 * * *", "Europe/Berlin", "2030-10-26T12:00:00Z"}:     "2030-10-27T02:00:00Z",
		{"30 2 * * *", "America/New_York", "2030-03-09T12:00:00Z"}: "2030-03-10T07:00:00Z",
	} {
		g := gomega.NewWithT(t)
		after, err := time.Parse(time.RFC3339, given[2])
		g.Expect(err).NotTo(gomega.HaveOccurred())
		next, err := parseSchedule(v1alpha1.HoldfastBackupScheduleSpec{Schedule: given[0], TimeZone: given[1]}, after)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(next(after).UTC().Format(time.RFC3339)).To(gomega.Equal(want), "%q", given)
	}
}

func TestADeletedObjectLosesItsCredentials(t *testing.T) {
	g := gomega.NewWithT(t)
	ctx := t.Context()
	scheme := runtime.NewScheme()
	g.Expect(authv1beta1.AddToScheme(scheme)).To(gomega.Succeed())
	user := &authv1beta1.NatsUser{}
	user.Namespace = "shared"
	user.Name = "temporary"
	user.Labels = map[string]string{v1alpha1.LabelOperation: "Login"}
	user.Annotations = map[string]string{"backup.holdfast.dev/issued-for": "Kind//name/uid"}

	status := v1alpha1.OperationStatus{Credentials: []v1alpha1.Credential{
		{Type: v1alpha1.TemporaryUser, ID: user.Name, Job: "job", Source: v1alpha1.ObjectReference{Namespace: "shared"}},
	}}
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[loan]())
	defer queue.ShutDown()

	for _, object := range []client.Object{
		&v1alpha1.HoldfastBackup{Status: v1alpha1.HoldfastBackupStatus{OperationStatus: status}},
		&v1alpha1.HoldfastRestore{Status: v1alpha1.HoldfastRestoreStatus{OperationStatus: status}},
		&v1alpha1.HoldfastCopy{Status: v1alpha1.HoldfastCopyStatus{OperationStatus: status}},
	} {
		enqueueGranted(queue, object, object) // an update adds only new credentials
		enqueueDeleted(queue, object)
		g.Expect(queue.Len()).To(gomega.Equal(1))

		deleted, _ := queue.Get()
		server := fake.NewClientBuilder().WithScheme(scheme).WithObjects(user.DeepCopy()).Build()
		failing := fake.NewClientBuilder().WithScheme(runtime.NewScheme()).Build()
		r := revoker{env: resource.Env{Client: server, Live: failing}}
		g.Expect(r.Reconcile(ctx, deleted)).To(gomega.HaveField("RequeueAfter", retryPeriod))

		r.env.Live = server
		g.Expect(r.Reconcile(ctx, deleted)).To(gomega.BeZero())
		g.Expect(server.Get(ctx, client.ObjectKeyFromObject(user), user.DeepCopy())).To(gomega.Satisfy(apierrors.IsNotFound))
	}
}

func TestAScheduleWaitsOnlyForItsLastBackup(t *testing.T) {
	g := gomega.NewWithT(t)
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	set := func(kind string, status metav1.ConditionStatus) {
		meta.SetStatusCondition(&schedule.Status.Conditions,
			metav1.Condition{Type: kind, Status: status, Reason: v1alpha1.ReasonDestinationFailed})
	}

	g.Expect(scheduleWaits(schedule, false)).To(gomega.BeEmpty())
	g.Expect(wait.Names(scheduleWaits(schedule, true))).To(gomega.ConsistOf(gateRecent.Name))

	set(v1alpha1.ConditionLastBackupSucceeded, metav1.ConditionFalse)
	set(v1alpha1.ConditionPruned, metav1.ConditionFalse)
	g.Expect(wait.Names(scheduleWaits(schedule, true))).To(gomega.ConsistOf(gateLastBackup.Name))

	set(v1alpha1.ConditionLastBackupSucceeded, metav1.ConditionTrue)
	schedule.Spec.Suspend = true
	g.Expect(wait.Names(scheduleWaits(schedule, false))).To(gomega.ConsistOf(gatePrune.Name, gateResumed.Name))
}

func TestAnAdoptionIsOfferedOnlyForTheRunsThatWereSeen(t *testing.T) {
	g := gomega.NewWithT(t)
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	last := v1alpha1.HoldfastBackup{}
	schedule.UID = "own"
	schedule.Spec.Retention.KeepLast = 1
	schedule.Status.Conditions = []metav1.Condition{
		{Type: v1alpha1.ConditionPruned, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonOtherRunsKept},
	}
	last.Status.Runs = slices.Repeat([]v1alpha1.Run{{Name: "old", ScheduleUID: "other"}}, v1alpha1.MaxRuns)

	schedule.Status.Runs = last.Status.Runs
	g.Expect(wait.Describe(scheduleWaits(schedule, false, last)...)).To(gomega.ContainSubstring("any backup before old"))

	schedule.Spec.Destination.Prefix = "elsewhere"
	g.Expect(scheduleWaits(schedule, false, last)).To(gomega.BeEmpty())
}

func TestAConsentThatLeavesCopiesHeldIsReported(t *testing.T) {
	g := gomega.NewWithT(t)
	held := &task.Result{Held: []task.Item{{}}}
	wrong := task.Retention{Released: "true"}
	reported := gomega.ContainSubstring("has no effect")

	g.Expect(describePruning(held, wrong)).To(reported)
	g.Expect(describePruning(held, task.Retention{})).NotTo(reported)
	g.Expect(describePruning(&task.Result{}, wrong)).NotTo(reported)
}
