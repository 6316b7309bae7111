// Package latency lengthens timeouts for a process that reaches the servers over a slow link.
//
// The timeouts of the servers' clients suit an operator in the same network. The kubectl plugin runs the same code from
// a workstation, where one request can also have to find a Pod and to open a port forward.
package latency

import (
	"context"
	"net/http"
	"sync"
	"time"
)

const (
	// roundTrips covers the first request to a server. Finding its Pod takes up to 2 round trips, the port forward up to
	// 8, a login with TLS 4, and the request 1.
	roundTrips = 20
	// maxAllowance bounds the extra wait for a server that does not respond.
	maxAllowance = time.Minute
)

// A Link measures the requests to the API server, which carries the port forwards. The zero value is ready to use.
type Link struct {
	mu       sync.Mutex
	total    time.Duration
	requests int
}

// Measure returns a transport that records how long each response takes to begin. It suits rest.Config.Wrap.
func (l *Link) Measure(next http.RoundTripper) http.RoundTripper { return meter{next: next, link: l} }

type meter struct {
	next http.RoundTripper
	link *Link
}

// RoundTrip implements http.RoundTripper.
func (m meter) RoundTrip(request *http.Request) (*http.Response, error) {
	start := time.Now()
	response, err := m.next.RoundTrip(request)
	if err != nil {
		return response, err
	}

	m.link.mu.Lock()
	defer m.link.mu.Unlock()
	m.link.total += time.Since(start)
	m.link.requests++
	return response, nil
}

// WrappedRoundTripper lets client-go find the transport's TLS settings and cancel its requests.
func (m meter) WrappedRoundTripper() http.RoundTripper { return m.next }

func (l *Link) allowance() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	mean := l.total / time.Duration(max(l.requests, 1))
	return min(roundTrips*mean, maxAllowance)
}

type linkKey struct{}

// Over returns a context whose timeouts allow for the link.
func Over(ctx context.Context, link *Link) context.Context {
	return context.WithValue(ctx, linkKey{}, link)
}

// Extend returns the timeout plus the allowance for the link of ctx, if it has one.
func Extend(ctx context.Context, timeout time.Duration) time.Duration {
	if link, isRemote := ctx.Value(linkKey{}).(*Link); isRemote {
		return timeout + link.allowance()
	}
	return timeout
}

// WithTimeout is context.WithTimeout with the result of Extend.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, Extend(ctx, timeout))
}
