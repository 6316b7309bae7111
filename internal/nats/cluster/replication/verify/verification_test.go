package verify

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func TestVerificationFollowsAnAutomaticReplacement(t *testing.T) {
	at := func(hour int) *metav1.Time { return new(metav1.Date(2026, 1, 2, hour, 0, 0, 0, time.UTC)) }
	for name, tc := range map[string]struct {
		action             common.RecoveryAction
		finished, verified *metav1.Time
		needed             bool
	}{
		"never verified":  {action: common.RecoveryReplace, finished: at(2), needed: true},
		"verified before": {action: common.RecoveryReplace, finished: at(2), verified: at(1), needed: true},
		"verified since":  {action: common.RecoveryReplace, finished: at(2), verified: at(3), needed: false},
		"not finished":    {action: common.RecoveryReplace, needed: false},
		"a repair":        {action: common.RecoveryRepair, finished: at(2), needed: false},
	} {
		cluster := &v1beta1.NatsCluster{}
		cluster.Status.AutomaticRecovery.Actions = []common.RecoveryRecord{
			{Action: tc.action, Member: "q-1", FinishedAt: tc.finished},
		}
		cluster.Status.Verification.Members = []common.MemberVerification{{Name: "q-0", StartedAt: tc.verified}}
		survivor := observe.Server{Name: "q-0", StatefulSet: &appsv1.StatefulSet{}}
		snap := observe.Snapshot{Cluster: cluster, Servers: fact.Known(observe.Servers{survivor})}

		got := Actor{}.input(snap, nil, at(4).Time).Members[0].NeededAfter
		if got.Equal(at(2).Time) != tc.needed {
			t.Errorf("%s: a verification is needed after %s", name, got)
		}
	}
}

func TestOnlyAScheduledVerificationCanBeOverdue(t *testing.T) {
	created := metav1.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	type spec = v1beta1.NatsClusterSpec

	for name, tc := range map[string]struct {
		edit         func(*spec)
		withoutImage bool
		want         time.Time
	}{
		"default schedule": {edit: func(*spec) {}, want: created.Add(252 * time.Hour)},
		"long interval":    {edit: func(s *spec) { s.Verification.Interval = "2000h" }, want: created.Add(3000 * time.Hour)},
		"on request only":  {edit: func(s *spec) { s.Verification.Interval = "0" }},
		"disabled":         {edit: func(s *spec) { s.Verification.Enabled = new(false) }},
		"suspended":        {edit: func(s *spec) { s.Maintenance.Suspended = new(true) }},
		"no PVC":           {edit: func(s *spec) { s.JetStream.VolumeClaimTemplate = nil }},
		"no JetStream":     {edit: func(s *spec) { s.JetStream = nil }},
		"no sidecar image": {edit: func(*spec) {}, withoutImage: true},
	} {
		cluster := &v1beta1.NatsCluster{}
		cluster.Spec.JetStream = &v1beta1.JetStream{VolumeClaimTemplate: &v1beta1.VolumeClaimTemplate{}}
		cluster.Status.Verification.Members = []common.MemberVerification{{Name: "demo-0", CreatedAt: created}}
		tc.edit(&cluster.Spec)

		if got := OverdueAt(cluster, !tc.withoutImage); !got.Equal(tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestFailureAfterAnInconclusiveScanIsAFirstFailure(t *testing.T) {
	const week = v1beta1.DefaultVerificationInterval
	earlier := metav1.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := metav1.NewTime(earlier.Add(week))

	for previousDelay, want := range map[time.Duration]time.Duration{week: time.Hour, time.Hour: 2 * time.Hour} {
		record := common.MemberVerification{
			Name: "q-0", Result: common.Unverified, VerifiedAt: &earlier,
			RetryAt: new(metav1.NewTime(earlier.Add(previousDelay))),
		}
		status := verification.Status{Members: []common.MemberVerification{record}}

		status = withoutRegularRetry(verification.Start(status, "q-0", now.Time), "q-0", week)
		status = verification.Finish(status, common.Unverified, "failed", now.Time)
		if got := status.Members[0].RetryAt.Sub(now.Time); got != want {
			t.Errorf("after a delay of %s, the next is %s, want %s", previousDelay, got, want)
		}
	}
}
