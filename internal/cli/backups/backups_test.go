package backups

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

func TestNewRestoreGroupsTheSelectionBySource(t *testing.T) {
	shared := v1alpha1.ObjectReference{Name: "main", Namespace: "storage"}
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	schedule.Name = "nightly"
	schedule.Status.Sources = []v1alpha1.SourceReference{{Kind: "GarageCluster", ObjectReference: shared}}

	restore, err := NewRestore(schedule, []string{"main/KV_*", "main/ORDERS=OLD"}, []string{"main/data"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(v1alpha1.HoldfastRestoreSpec{
		ScheduleName: "nightly",
		NATS: []v1alpha1.NATSTarget{{
			ConnectionRef: v1alpha1.ObjectReference{Name: "main"},
			Streams:       v1alpha1.Selection{Include: []string{"KV_*", "ORDERS"}},
			Rename:        []v1alpha1.Rename{{From: "ORDERS", To: "OLD"}},
		}},
		Garage: []v1alpha1.GarageTarget{{ClusterRef: shared, Buckets: v1alpha1.Selection{Include: []string{"data"}}}},
	}, restore.Spec); diff != "" {
		t.Error(diff)
	}
	for _, invalid := range []string{"", "ORDERS", "main/", "/ORDERS", "main/ORDERS=", "main/KV_*=OLD"} {
		if _, err := NewRestore(schedule, []string{invalid}, nil); err == nil {
			t.Errorf("%q was accepted", invalid)
		}
	}
}

// A mistyped field must not turn the restore of one stream into a restore of everything.
func TestParseRestoreRejectsOtherManifests(t *testing.T) {
	for manifest, want := range map[string]string{
		"kind: HoldfastBackupSchedule":                          "must start with a HoldfastRestore",
		"{kind: HoldfastRestore, spec: {streams: [ORDERS]}}":    `unknown field "streams"`,
		"{kind: HoldfastRestore, metadata: {namespace: other}}": "add -n other",
	} {
		if _, err := ParseRestore([]byte(manifest), "shop"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", manifest, err, want)
		}
	}
}

func TestExpiring(t *testing.T) {
	const day = 24 * time.Hour
	last := func(count int) task.Retention { return task.Retention{KeepLast: count} }
	for _, c := range []struct {
		runs          string // one a day, until yesterday; "?" marks an unverified run, and "*" one of another schedule
		before, after task.Retention
		want          string
	}{
		{runs: "a b c d?", after: last(3), want: "a d?"},
		{runs: "a b c d", after: task.Retention{KeepLast: 2, KeepFor: 2 * day}, want: "a b"},
		{runs: "a b c", before: last(3), after: last(2), want: "a b"},
		{runs: "a b c", before: last(1), after: last(1)},
		{runs: "a b c", before: last(1)},
		{runs: "a b c d* e* f*", before: last(5), after: last(2), want: "a b"},
		{runs: "a* b* c", before: last(3), after: task.Retention{KeepLast: 3, AdoptUntil: "b*"}, want: "a*"},
		// Only a protection can have kept a and b, and it depends on keepLast and on which runs are adopted.
		{runs: "a b c d", before: last(2), after: last(1), want: "a b c d"},
		{runs: "a b c d", before: task.Retention{KeepLast: 2, KeepFor: day}, after: last(2)},
		{
			runs: "a* b* c d", before: task.Retention{KeepLast: 1, AdoptUntil: "a*"},
			after: task.Retention{KeepLast: 1, AdoptUntil: "b*"}, want: "a* b*",
		},
	} {
		now := time.Now()
		names := strings.Fields(c.runs)
		var runs []v1alpha1.Run
		for i, name := range names {
			runs = append(runs, v1alpha1.Run{
				Name: name, StartedAt: new(metav1.NewTime(now.Add(time.Duration(i-len(names)) * day))),
				Verified: name[1:] != "?", ScheduleUID: strings.Trim(name[1:], "?"),
			})
		}

		if got := strings.Join(Expiring("nightly", runs, c.before, c.after, now).Names(), " "); got != c.want {
			t.Errorf("%s, %+v to %+v: got %q, want %q", c.runs, c.before, c.after, got, c.want)
		}
	}
}

func TestExpiringAllowsForRunsThatTheStatusOmits(t *testing.T) {
	now := time.Now()
	runs := make([]v1alpha1.Run, v1alpha1.MaxRuns)
	for i := range runs {
		runs[i] = v1alpha1.Run{Name: strconv.Itoa(1000 + i), StartedAt: new(metav1.NewTime(now)), Verified: true}
	}

	const unknown = "an unknown number of older backups of schedule nightly"
	before := task.Retention{KeepLast: 2, KeepFor: 30 * time.Hour}
	for after, want := range map[task.Retention]string{
		{KeepLast: 2, KeepFor: 7 * time.Hour}:                   unknown,
		{KeepLast: 1, KeepFor: 30 * time.Hour}:                  unknown,
		{KeepLast: 2, KeepFor: 30 * time.Hour, AdoptUntil: "1"}: unknown,
		{KeepLast: 3, KeepFor: 31 * time.Hour}:                  "",
		before:                                                  "",
		{}:                                                      "",
	} {
		if got := strings.Join(Expiring("nightly", runs, before, after, now).Phrases(), ", "); got != want {
			t.Errorf("%+v: got %q, want %q", after, got, want)
		}
	}
}

func TestOneOverwriteCoversOneTarget(t *testing.T) {
	conflicts := []v1alpha1.Item{
		{Kind: "Stream", Source: "demo", Name: "orders"}, {Kind: "Bucket", Source: "demo", Name: "orders"},
		{Kind: "Bucket", Source: "demo", Name: "photos"},
	}
	got := Unaccepted(conflicts, []string{"demo/orders", "stream/demo/orders", "demo/photos"})

	if diff := cmp.Diff([]string{"bucket/demo/orders"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestProgressLogExplainsAMissingSecretAtOnce(t *testing.T) {
	for reason, want := range map[string]bool{v1alpha1.ReasonDestinationNotReady: true, v1alpha1.ReasonJobRunning: false} {
		status := &v1alpha1.OperationStatus{Phase: v1alpha1.PhaseRunning, Conditions: []metav1.Condition{
			{Type: v1alpha1.ConditionReady, Reason: reason, Message: "the cause"},
		}}
		var out strings.Builder
		var log ProgressLog
		for range 3 {
			log.Print(view.New(&out), status, time.Now())
		}

		if got := strings.Count(out.String(), "the cause") == 1; got != want {
			t.Errorf("%s: got %q", reason, out.String())
		}
	}
}

func TestProgressLogGivesAdviceOnlyForAJobThatStandsStill(t *testing.T) {
	const advice = "If it hangs, delete the Job"
	for _, needsUser := range []bool{false, true} {
		status := &v1alpha1.OperationStatus{
			Phase:      v1alpha1.PhaseRunning,
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Reason: v1alpha1.ReasonJobRunning, Message: advice}},
			Waits:      common.Waits{{Cause: "It runs", NeedsUser: needsUser, Remedies: []common.Remedy{{Description: advice}}}},
		}
		var out strings.Builder
		var log ProgressLog

		log.Print(view.New(&out), status, time.Now())
		log.Print(view.New(&out), status, time.Now().Add(explainAfter))

		if got := strings.Contains(out.String(), advice); got != needsUser {
			t.Errorf("needsUser %t: output = %q, want advice only if the wait needs the user", needsUser, out.String())
		}
	}
}
