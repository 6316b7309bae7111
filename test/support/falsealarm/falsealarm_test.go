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
	const busy = "stream $G/queue: " + noIndex + "; verify it while it is idle"

	for name, tc := range map[string]struct {
		status string
		want   []Kind
	}{
		"verified":           {result("Verified", "intact file streams: 3"), nil},
		"documented limit":   {result("Unverified", busy+"; stream $G/next: it has no ind"), nil},
		"other reason too":   {result("Unverified", busy+"; stream $G/new: it was replaced"), []Kind{Unverified}},
		"failed scan":        {result("Unverified", "the sidecar did not answer"), []Kind{Unverified}},
		"damaged member":     {result("Damaged", ""), []Kind{Damage}},
		"damaged stream":     {`{"damagedStreams": [{}]}`, []Kind{Damage}},
		"suspected stream":   {`{"suspectedStreams": [{}]}`, []Kind{Suspicion}},
		"repair":             {`{"repair": {}}`, []Kind{Damage}},
		"replicas agree":     {`{"conditions": [{"type": "ReplicasAgree", "status": "True"}]}`, nil},
		"lost messages":      {`{"conditions": [{"type": "ReplicasAgree", "status": "False"}]}`, []Kind{Damage}},
		"waits for the user": {`{"conditions": [{"type": "Stalled", "status": "True"}]}`, []Kind{Stalled}},
	} {
		var status clusterStatus
		if err := json.Unmarshal([]byte(tc.status), &status); err != nil {
			t.Fatal(name, err)
		}

		var got []Kind
		for _, alarm := range status.alarms() {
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
		"safe":           {finding{Verdict: "Safe", Affected: []string{"stream $G/orders"}}, false},
		"single replica": {finding{Verdict: "Unsafe", Affected: []string{"stream $G/single"}}, false},
		"also a watcher": {finding{Verdict: "Unsafe", Affected: []string{"stream $G/single", "consumer $G/KV_a/x"}}, true},
		"unknown":        {finding{Verdict: "Unknown"}, true},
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
