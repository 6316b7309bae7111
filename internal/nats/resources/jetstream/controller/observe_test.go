package controller

import (
	"testing"
	"time"
)

func TestOnlyConsumersThatCanExpireAreWatched(t *testing.T) {
	for name, tc := range map[string]struct {
		seen observation
		want bool
	}{
		"no threshold":            {want: false},
		"short threshold, in use": {seen: observation{inactiveThreshold: time.Minute, inUse: true}, want: true},
		"long threshold, idle":    {seen: observation{inactiveThreshold: time.Hour}, want: true},
		"long threshold, in use":  {seen: observation{inactiveThreshold: time.Hour, inUse: true}, want: false},
	} {
		if got := tc.seen.canExpireSoon(defaultResyncPeriod); got != tc.want {
			t.Errorf("%s: canExpireSoon = %v, want %v", name, got, tc.want)
		}
	}
}
