package s3load

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// attempts is a retryer that observes every failed request of one write.
type attempts struct {
	aws.RetryerV2
	failed func(error)
	// interrupted is called after each request that was sent completely, and was neither acknowledged nor refused.
	interrupted func()
	// doubtful is true if a failed request may still have been applied.
	doubtful bool
	// sent is true once the present request has been sent completely.
	sent atomic.Bool
}

// trace returns the context for the requests.
func (a *attempts) trace(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteRequest: func(info httptrace.WroteRequestInfo) {
			if info.Err == nil {
				a.sent.Store(true)
			}
		},
	})
}

// with installs the retryer for one operation.
func (a *attempts) with(o *s3.Options) { o.Retryer = a }

// IsErrorRetryable implements aws.Retryer. The SDK calls it once per failed attempt.
func (a *attempts) IsErrorRetryable(err error) bool {
	a.failed(err)
	a.note(err)
	return a.RetryerV2.IsErrorRetryable(err)
}

func (a *attempts) note(err error) {
	wasSent := a.sent.Swap(false)
	if refused(err) {
		return
	}

	a.doubtful = true
	if wasSent {
		a.interrupted()
	}
}

// refused reports whether a request certainly had no effect: the dial failed or the status was 4xx.
func refused(err error) bool {
	var dial *net.OpError
	if errors.As(err, &dial) && dial.Op == "dial" {
		return true
	}
	status := statusOf(err)
	return status >= 400 && status < 500
}

// statusOf returns the HTTP status of err, or 0 if there was no response.
func statusOf(err error) int {
	var response *smithyhttp.ResponseError
	if errors.As(err, &response) && response.Response != nil && response.Response.Response != nil {
		return response.HTTPStatusCode()
	}
	return 0
}
