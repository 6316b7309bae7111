package natsload

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestOnlyEditsThatTriggerADefectAreSkipped(t *testing.T) {
	const interest = jetstream.InterestPolicy
	mirrored := profile{isMirrored: true}
	transform := &jetstream.SubjectTransformConfig{Source: "b", Destination: "a"}

	for name, test := range map[string]struct {
		profile  profile
		from, to streamConfig
		want     bool
	}{
		"limit per subject":    {to: streamConfig{MaxMsgsPerSubject: 5, MaxAge: time.Second}, want: true},
		"TTLs and Interest":    {to: streamConfig{AllowMsgTTL: true, Retention: interest}, want: true},
		"limit with TTLs":      {to: streamConfig{MaxMsgsPerSubject: 5, AllowMsgTTL: true}, want: false},
		"limit with Interest":  {to: streamConfig{MaxMsgsPerSubject: 5, Retention: interest}, want: false},
		"limit with deletions": {profile: profile{isPurged: true}, to: streamConfig{MaxMsgsPerSubject: 5}, want: false},
		"limit after Interest": {
			from: streamConfig{Retention: interest}, to: streamConfig{MaxMsgsPerSubject: 1}, want: false,
		},
		"limit of one and TTLs": {to: streamConfig{MaxMsgsPerSubject: 1, AllowMsgTTL: true}, want: true},
		"limit in memory": {
			to:   streamConfig{MaxMsgsPerSubject: 5, AllowMsgTTL: true, Storage: jetstream.MemoryStorage},
			want: true,
		},

		"transform and limit": {to: streamConfig{SubjectTransform: transform, MaxMsgsPerSubject: 1}, want: true},
		"transform and limit in memory": {
			to:   streamConfig{SubjectTransform: transform, MaxMsgsPerSubject: 1, Storage: jetstream.MemoryStorage},
			want: false,
		},

		"seal with rollups": {to: streamConfig{Sealed: true, AllowRollup: true}, want: true},
		"seal with markers": {to: streamConfig{Sealed: true, SubjectDeleteMarkerTTL: time.Second}, want: false},

		"origin keeps all":     {profile: mirrored, to: streamConfig{MaxAge: week, MaxMsgs: unlimited}, want: true},
		"origin expires":       {profile: mirrored, to: streamConfig{MaxAge: time.Second}, want: false},
		"origin with a limit":  {profile: mirrored, to: streamConfig{MaxMsgs: 20}, want: false},
		"scaled with Interest": {profile: profile{isScaled: true}, to: streamConfig{Retention: interest}, want: false},
		"origin with Interest": {profile: mirrored, to: streamConfig{Retention: interest}, want: false},
	} {
		var guard defectGuard
		guard.record(test.profile, test.from)

		if got := guard.allows(test.profile, test.to, "2.15.3"); got != test.want {
			t.Errorf("%s: allows = %v, want %v", name, got, test.want)
		}

		isUnfixed := test.profile.isMirrored || test.profile.isScaled || test.to.Sealed ||
			test.to.SubjectTransform != nil
		want := test.want || !isUnfixed
		if got := guard.allows(test.profile, test.to, "2.15.4"); got != want {
			t.Errorf("%s: on 2.15.4, allows = %v, want %v", name, got, want)
		}
	}
}

func TestNoStreamBeginsWithADefect(t *testing.T) {
	for _, p := range profiles("ledger_", true) {
		var guard defectGuard
		if !guard.allows(p, p.config, "2.15.3") {
			t.Errorf("the first settings of %s trigger a defect", p.name)
		}
	}
}
