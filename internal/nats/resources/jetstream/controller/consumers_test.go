package controller

import (
	"testing"
	"time"
)

func TestChecksOfConsumersHaveAFixedBudget(t *testing.T) {
	for consumers, want := range map[int]time.Duration{
		0: time.Minute, 100: time.Minute, 101: 2 * time.Minute, 500: 5 * time.Minute,
		501: defaultResyncPeriod, 5000: defaultResyncPeriod,
	} {
		if got := checkInterval(consumers, defaultResyncPeriod); got != want {
			t.Errorf("%d consumers: interval = %s, want %s", consumers, got, want)
		}
	}
}
