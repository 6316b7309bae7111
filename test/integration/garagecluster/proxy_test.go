//go:build integration

package garagecluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing/iotest"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// A proxy sits between the controller and the Admin APIs and corrupts some responses while a flaw is set.
type proxy struct {
	servers http.Transport

	mu sync.Mutex
	// member is the address of the target. One of its reads is corrupted per observation, in rotation.
	member       string
	observations int
	flaw         *flaw
	over         chan struct{} // closed when the flaw is replaced
	corrupted    int
	written      []string
}

// A flaw is one way of corrupting responses.
type flaw struct {
	name string
	// wantError is a pattern for the error that the status must report.
	wantError string
	// answer produces the corrupted response. It may forward the request to server.
	answer func(
		request *http.Request, server func(*http.Request) (*http.Response, error), over <-chan struct{},
	) (*http.Response, error)
	// writes applies the flaw to layout writes instead of the target's reads.
	writes bool
}

// reads are the endpoints that every observation queries.
var reads = []string{
	"GetNodeInfo", "GetClusterStatus", "GetClusterHealth", "GetClusterLayout", "GetClusterLayoutHistory",
}

func (p *proxy) setTarget(member string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.member = member
}

// setFlaw replaces the flaw. Nil disables corruption.
func (p *proxy) setFlaw(f *flaw) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over != nil {
		close(p.over)
	}
	p.flaw = f
	p.over = make(chan struct{})
	p.corrupted = 0
}

// count returns the number of responses corrupted by the current flaw.
func (p *proxy) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.corrupted
}

// wrote returns the layout writes that reached a server.
func (p *proxy) wrote() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.written)
}

// RoundTrip implements http.RoundTripper.
func (p *proxy) RoundTrip(request *http.Request) (*http.Response, error) {
	p.mu.Lock()
	f := p.flaw
	over := p.over
	spoils := p.shouldCorrupt(request)
	p.mu.Unlock()
	if spoils {
		return f.answer(request, p.server, over)
	}
	return p.server(request)
}

// shouldCorrupt reports whether to corrupt the response to a request, and counts it.
func (p *proxy) shouldCorrupt(request *http.Request) bool {
	endpoint := path.Base(request.URL.Path)
	queried := request.URL.Hostname() == p.member
	if queried && endpoint == reads[0] {
		p.observations++
	}
	if p.flaw == nil || p.flaw.writes && !layoutCall(request) ||
		!p.flaw.writes && (!queried || endpoint != reads[p.observations%len(reads)]) {
		return false
	}
	p.corrupted++
	return true
}

// layoutCall reports whether a request writes or previews the layout.
func layoutCall(request *http.Request) bool {
	return request.Method == http.MethodPost && strings.Contains(request.URL.Path, "ClusterLayout")
}

// server forwards a request to the real server.
func (p *proxy) server(request *http.Request) (*http.Response, error) {
	response, err := p.servers.RoundTrip(request)
	endpoint := path.Base(request.URL.Path)
	if layoutCall(request) && endpoint != "PreviewClusterLayoutChanges" &&
		(err != nil || response.StatusCode != http.StatusForbidden) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.written = append(p.written, endpoint)
	}
	return response, err
}

// flaws returns the flaws for reads, then those for writes. The last two take effect after the server has executed the
// write.
func flaws(seed uint64) []*flaw {
	random := rand.New(rand.NewPCG(seed, seed)) // used by one request at a time
	html := cannedResponse(http.StatusInternalServerError, "<html><body>It is not you, it is us.</body></html>")
	failed := cannedResponse(http.StatusOK,
		fmt.Sprintf(`{"success":{},"error":{"%064d":"InternalError (500): Internal error: Timeout"}}`, 0))
	cut := rewriteBody(func(body []byte) io.Reader {
		return io.MultiReader(bytes.NewReader(body[:len(body)/2]), iotest.ErrReader(io.ErrUnexpectedEOF))
	})
	truncated := rewriteBody(func(body []byte) io.Reader { return bytes.NewReader(body[:random.IntN(len(body))]) })

	return []*flaw{
		{name: "a web page", wantError: "status 500", answer: html},
		{name: "a node's error, with status 200", wantError: "(not understood|unavailable)", answer: failed},
		{name: "a body that is cut", wantError: "unavailable: unexpected EOF", answer: cut},
		{name: "JSON that ends early", wantError: "not understood: the reply is not JSON", answer: truncated},
		{name: "a token that is not the member's", wantError: string(adminapi.AccessDenied), answer: wrongToken},
		{name: "no answer in time", wantError: "context deadline exceeded", answer: late},
		{name: "a web page for a write", wantError: "status 500", answer: html, writes: true},
		{name: "a node's error, with status 200, for a write", wantError: "not understood", answer: failed, writes: true},
		{
			name: "a token that is not the member's, for a write", wantError: string(adminapi.AccessDenied),
			answer: wrongToken, writes: true,
		},
		{name: "a body that is cut, of a write", wantError: "unexpected EOF", answer: cut, writes: true},
		{
			name: "JSON that ends early, of a write", wantError: "not understood: the reply is not JSON",
			answer: truncated, writes: true,
		},
	}
}

type answering = func(
	*http.Request, func(*http.Request) (*http.Response, error), <-chan struct{},
) (*http.Response, error)

// cannedResponse responds without contacting the server.
func cannedResponse(status int, body string) answering {
	return func(
		request *http.Request, _ func(*http.Request) (*http.Response, error), _ <-chan struct{},
	) (*http.Response, error) {
		return &http.Response{
			StatusCode: status, Request: request, Body: io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)),
		}, nil
	}
}

// rewriteBody transforms the server's response body.
func rewriteBody(change func([]byte) io.Reader) answering {
	return func(
		request *http.Request, server func(*http.Request) (*http.Response, error), _ <-chan struct{},
	) (*http.Response, error) {
		response, err := server(request)
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil {
			return nil, err
		}
		response.Body = io.NopCloser(change(bytes.TrimSpace(body)))
		response.ContentLength = -1
		return response, nil
	}
}

// wrongToken forwards the request with an invalid token.
func wrongToken(
	request *http.Request, server func(*http.Request) (*http.Response, error), _ <-chan struct{},
) (*http.Response, error) {
	strange := request.Clone(request.Context())
	strange.Header.Set("Authorization", "Bearer another-member")
	return server(strange)
}

// late blocks until the request times out or the flaw is replaced.
func late(
	request *http.Request, _ func(*http.Request) (*http.Response, error), over <-chan struct{},
) (*http.Response, error) {
	select {
	case <-request.Context().Done():
		return nil, request.Context().Err()
	case <-over:
		return nil, io.ErrUnexpectedEOF
	}
}
