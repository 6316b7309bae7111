package s3load

import (
	"errors"
	"net"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// attempts is a retryer that observes every failed request of one write.
type attempts struct {
	aws.RetryerV2
	failed func(error)
	// unanswered is called after each failed request that may still have been applied.
	unanswered func()
	// doubtful is true if a failed request may still have been applied.
	doubtful bool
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
	if !refused(err) {
		a.doubtful = true
		a.unanswered()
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
