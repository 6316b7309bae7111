package failure

import (
	"errors"
	"io"
	"net/http"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func reply(status int, code string) error {
	return Wrap(task.DestinationFailed, &smithyhttp.ResponseError{
		Response: &smithyhttp.Response{Response: &http.Response{StatusCode: status}},
		Err:      &smithy.GenericAPIError{Code: code},
	})
}

func TestRetryOutlastsAnOutageOfAMinute(t *testing.T) {
	for name, outage := range map[string]error{
		"unavailable":        reply(http.StatusServiceUnavailable, "ServiceUnavailable"),
		"internal error":     reply(http.StatusInternalServerError, "InternalError"),
		"too many requests":  reply(http.StatusTooManyRequests, ""),
		"idle connection":    reply(http.StatusBadRequest, "RequestTimeout"),
		"throttled by STS":   reply(http.StatusBadRequest, "Throttling"),
		"refused connection": &smithyhttp.RequestSendError{Err: syscall.ECONNREFUSED},
		"no NATS server":     Outage(errors.New("no responders")),
	} {
		synctest.Test(t, func(t *testing.T) {
			// The outage breaks a transfer after an hour. A second one breaks the next attempt.
			outages := 2
			var end time.Time
			err := Retry(t.Context(), func() error {
				switch {
				case time.Now().Before(end):
					return outage
				case outages == 0:
					return nil
				}
				<-time.After(time.Hour)
				outages--
				end = time.Now().Add(time.Minute)
				if outages == 0 {
					return outage
				}
				return io.ErrUnexpectedEOF
			})
			if err != nil {
				t.Errorf("%s: err = %v, want nil", name, err)
			}
		})
	}
}

func TestRetryGivesUp(t *testing.T) {
	for name, c := range map[string]struct {
		err    error
		within time.Duration
	}{
		"a refusal":        {err: reply(http.StatusForbidden, "AccessDenied")},
		"a damaged file":   {err: New(task.Corrupt, "damaged")},
		"a lasting outage": {err: reply(http.StatusBadGateway, ""), within: 2 * time.Minute},
		"a lost block":     {err: io.ErrUnexpectedEOF, within: 3 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			inner := func() error { return Retry(t.Context(), func() error { return c.err }) }

			err := Retry(t.Context(), inner)

			if !errors.Is(err, c.err) {
				t.Errorf("%s: err = %v, want %v", name, err, c.err)
			}
			if took := time.Since(began); took > c.within {
				t.Errorf("%s: simulated time = %s, want at most %s", name, took, c.within)
			}
		})
	}
}
