package adminapi

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// A counting server replies with statistics after this time.
type counting time.Duration

func (c counting) RoundTrip(request *http.Request) (*http.Response, error) {
	select {
	case <-request.Context().Done():
		return nil, request.Context().Err()
	case <-time.After(time.Duration(c)):
		return replying(200, fmt.Sprintf(`{"success":{"%064d":{"freeform":""}},"error":{}}`, 1)).RoundTrip(request)
	}
}

func TestStatisticsMayTakeMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for delay, succeeds := range map[time.Duration]bool{50 * time.Minute: true, 2 * time.Hour: false} {
			_, err := client(t, "http://member:3903", counting(delay)).GetNodeStatistics(t.Context())
			if succeeded := err == nil; succeeded != succeeds {
				t.Errorf("after %s: err = %v, want success: %t", delay, err, succeeds)
			}
		}
	})
}
