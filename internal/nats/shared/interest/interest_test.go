package interest

import (
	"testing"
	"time"
)

func TestOnlyAnInterestStreamWithConsumersAndRecentMessagesIsBusy(t *testing.T) {
	for name, tc := range map[string]struct {
		retention string
		consumers int
		silence   time.Duration
		want      bool
	}{
		"busy":        {retention: "interest", consumers: 1, silence: IdleTime - 1, want: true},
		"idle":        {retention: "interest", consumers: 1, silence: IdleTime},
		"no consumer": {retention: "interest"},
		"limits":      {retention: "limits", consumers: 1},
		"work queue":  {retention: "workqueue", consumers: 1},
	} {
		if got := IsBusy(tc.retention, tc.consumers, tc.silence); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
