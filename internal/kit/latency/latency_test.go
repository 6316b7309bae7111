package latency

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// slowServer responds after the given time.
type slowServer time.Duration

func (s slowServer) RoundTrip(*http.Request) (*http.Response, error) {
	<-time.After(time.Duration(s))
	return &http.Response{Body: http.NoBody}, nil
}

func TestTimeoutGrowsWithTheRoundTrip(t *testing.T) {
	const timeout = 2 * time.Second
	for roundTrip, want := range map[time.Duration]time.Duration{
		time.Millisecond:       timeout + 20*time.Millisecond,
		800 * time.Millisecond: timeout + 16*time.Second,
		time.Minute:            timeout + time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			link := &Link{}
			response, err := link.Measure(slowServer(roundTrip)).RoundTrip(&http.Request{})
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()

			if got := Extend(Over(t.Context(), link), timeout); got != want {
				t.Errorf("round trip %s: timeout = %s, want %s", roundTrip, got, want)
			}
		})
	}
}

func TestOperatorsKeepTheirTimeouts(t *testing.T) {
	if got := Extend(t.Context(), time.Second); got != time.Second {
		t.Errorf("timeout = %s, want 1s", got)
	}
}
