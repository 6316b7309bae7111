package falsealarm

import (
	"encoding/json"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAlarmsOfAStatus(t *testing.T) {
	result := func(result, message string) string {
		return `{"verification": {"members": [{"result": "` + result + `", "message": "` + message + `"}]}}`
	}
	const busy = "stream $G/queue: " + noIndex

	for name, tc := range map[string]struct {
		status string
		want   []Kind
	}{
		"verified":         {status: result("Verified", "intact file streams: 3"), want: nil},
		"documented limit": {status: result("Unverified", busy+"; stream $G/next: it has no ind"), want: nil},
		"other reason too": {
			status: result("Unverified", busy+"; stream $G/new: it was replaced"),
			want:   []Kind{Unverified},
		},
		"failed scan":      {status: result("Unverified", "the sidecar did not answer"), want: []Kind{Unverified}},
		"damaged member":   {status: result("Damaged", ""), want: []Kind{Damage}},
		"damaged stream":   {status: `{"damagedStreams": [{}]}`, want: []Kind{Damage}},
		"suspected stream": {status: `{"suspectedStreams": [{}]}`, want: []Kind{Suspicion}},
		"repair":           {status: `{"repair": {}}`, want: []Kind{Damage}},
		"replicas agree":   {status: `{"conditions": [{"type": "ReplicasAgree", "status": "True"}]}`, want: nil},
		"lost messages": {
			status: `{"conditions": [{"type": "ReplicasAgree", "status": "False"}]}`,
			want:   []Kind{Damage},
		},
		"waits for the user": {status: `{"conditions": [{"type": "Stalled", "status": "True"}]}`, want: []Kind{Stalled}},
	} {
		var status clusterStatus
		if err := json.Unmarshal([]byte(tc.status), &status); err != nil {
			t.Fatalf("%v: json.Unmarshal() error = %v, want nil", name, err)
		}

		var got []Kind
		for _, alarm := range status.alarms(&lateServers{}) {
			got = append(got, alarm.Kind)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestOnlySingleReplicasExcuseARefusal(t *testing.T) {
	judge := &Judge{Single: regexp.MustCompile("/single")}
	for name, tc := range map[string]struct {
		finding finding
		want    bool
	}{
		"safe":           {finding: finding{Verdict: "Safe", Affected: []string{"stream $G/orders"}}, want: false},
		"single replica": {finding: finding{Verdict: "Unsafe", Affected: []string{"stream $G/single"}}, want: false},
		"also a watcher": {
			finding: finding{Verdict: "Unsafe", Affected: []string{"stream $G/single", "consumer $G/KV_a/x"}},
			want:    true,
		},
		"unknown": {finding: finding{Verdict: "Unknown"}, want: true},
	} {
		if got := judge.isRefusal(tc.finding); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestObjectionMustLastWithoutABreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		judge := &Judge{Logf: t.Logf, since: map[Kind]time.Time{}}
		details := []string{"Degraded", "", "Degraded", "Degraded", "Degraded"}
		for i, detail := range details {
			isLast := i == len(details)-1
			if got := judge.hasLasted(Alarm{Unhealthy, detail}); got != isLast {
				t.Errorf("check %d: got %t", i, got)
			}
			<-time.After(patience * 2 / 3)
		}
	})
}

func TestRateIsAtMostOneInAHundred(t *testing.T) {
	for name, tc := range map[string]struct {
		objections, samples int
		passes              bool
	}{
		"too few checks":  {objections: 0, samples: 99, passes: false},
		"at the limit":    {objections: 3, samples: 300, passes: true},
		"above the limit": {objections: 3, samples: 299, passes: false},
	} {
		judge := &Judge{Objections: tc.objections, Samples: tc.samples}
		if err := judge.CheckRate(); (err == nil) != tc.passes {
			t.Errorf("%s: CheckRate() = %v, want it to pass: %t", name, err, tc.passes)
		}
	}
}

func TestConsecutiveObjectionsCountOnceOnlyOnRequest(t *testing.T) {
	for countsEpisodes, want := range map[bool]int{false: 4, true: 2} {
		judge := &Judge{CountsEpisodes: countsEpisodes}
		for _, objects := range []bool{true, true, true, false, true} {
			judge.addSample(objects)
		}
		if judge.Objections != want || judge.Samples != 5 {
			t.Errorf("CountsEpisodes %t: got %d of %d, want %d of 5", countsEpisodes, judge.Objections, judge.Samples, want)
		}
	}
}
