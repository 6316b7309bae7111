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

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
)

// A proxy stands between the controller and the Admin APIs. While it has a flaw some answers are not what a server has said.
type proxy struct {
	servers http.Transport

	mu sync.Mutex
	// member is the address of whom one answer of each look is spoiled, another one each time; the rest is as it was said.
	member  string
	looks   int
	flaw    *flaw
	over    chan struct{} // closed when the flaw is
	spoiled int
	written []string
}

// A flaw is what becomes of answers.
type flaw struct {
	name string
	// says is what the controller has to say of it.
	says string
	// answer is what is answered, with what a server says at hand; over is closed when there is no flaw any more.
	answer func(request *http.Request, server func(*http.Request) (*http.Response, error), over <-chan struct{}) (*http.Response, error)
	// writes says that the answers are those to whoever wants to write the layout, and not those of one member that is looked at.
	writes bool
}

// reads are what a member is asked in each look, in this order.
var reads = []string{"GetNodeInfo", "GetClusterStatus", "GetClusterHealth", "GetClusterLayout", "GetClusterLayoutHistory"}

// before has the proxy stand before that member.
func (p *proxy) before(member string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.member = member
}

// have has the proxy have another flaw from now on, or none.
func (p *proxy) have(f *flaw) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over != nil {
		close(p.over)
	}
	p.flaw, p.over, p.spoiled = f, make(chan struct{}), 0
}

// count is how many answers were spoiled since the flaw began.
func (p *proxy) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.spoiled
}

// wrote is what has reached a server that writes the layout.
func (p *proxy) wrote() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.written)
}

// RoundTrip implements http.RoundTripper.
func (p *proxy) RoundTrip(request *http.Request) (*http.Response, error) {
	p.mu.Lock()
	f, over := p.flaw, p.over
	spoils := p.spoils(request)
	p.mu.Unlock()
	if spoils {
		return f.answer(request, p.server, over)
	}
	return p.server(request)
}

// spoils says whether the answer to a request is spoiled, and counts it.
func (p *proxy) spoils(request *http.Request) bool {
	endpoint, asked := path.Base(request.URL.Path), request.URL.Hostname() == p.member
	if asked && endpoint == reads[0] {
		p.looks++
	}
	if p.flaw == nil || p.flaw.writes && !layoutCall(request) || !p.flaw.writes && (!asked || endpoint != reads[p.looks%len(reads)]) {
		return false
	}
	p.spoiled++
	return true
}

// layoutCall says that a request is one of those with which a layout is written, of which a preview is one.
func layoutCall(request *http.Request) bool {
	return request.Method == http.MethodPost && strings.Contains(request.URL.Path, "ClusterLayout")
}

// server has the server answer.
func (p *proxy) server(request *http.Request) (*http.Response, error) {
	response, err := p.servers.RoundTrip(request)
	endpoint := path.Base(request.URL.Path)
	if layoutCall(request) && endpoint != "PreviewClusterLayoutChanges" && (err != nil || response.StatusCode != http.StatusForbidden) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.written = append(p.written, endpoint)
	}
	return response, err
}

// flaws are all that there are for answers that a member is looked at with, and for those to whoever writes the layout. The last
// two of these come after the server has done what it was asked.
func flaws(seed uint64) []*flaw {
	random := rand.New(rand.NewPCG(seed, seed)) // requests are spoiled one at a time
	html := instead(http.StatusInternalServerError, "<html><body>It is not you, it is us.</body></html>")
	failed := instead(http.StatusOK, fmt.Sprintf(`{"success":{},"error":{"%064d":"InternalError (500): Internal error: Timeout"}}`, 0))
	cut := remade(func(body []byte) io.Reader {
		return io.MultiReader(bytes.NewReader(body[:len(body)/2]), iotest.ErrReader(io.ErrUnexpectedEOF))
	})
	truncated := remade(func(body []byte) io.Reader { return bytes.NewReader(body[:random.IntN(len(body))]) })
	return []*flaw{
		{name: "a web page", says: "status 500", answer: html},
		{name: "a node's error, with status 200", says: "(not understood|unavailable)", answer: failed},
		{name: "a body that is cut", says: "unavailable: unexpected EOF", answer: cut},
		{name: "JSON that ends early", says: "not understood: the reply is not JSON", answer: truncated},
		{name: "a token that is not the member's", says: string(adminapi.AccessDenied), answer: wrongToken},
		{name: "no answer in time", says: "context deadline exceeded", answer: late},
		{name: "a web page for a write", says: "status 500", answer: html, writes: true},
		{name: "a node's error, with status 200, for a write", says: "not understood", answer: failed, writes: true},
		{name: "a token that is not the member's, for a write", says: string(adminapi.AccessDenied), answer: wrongToken, writes: true},
		{name: "a body that is cut, of a write", says: "unexpected EOF", answer: cut, writes: true},
		{name: "JSON that ends early, of a write", says: "not understood: the reply is not JSON", answer: truncated, writes: true},
	}
}

type answering = func(*http.Request, func(*http.Request) (*http.Response, error), <-chan struct{}) (*http.Response, error)

// instead answers in place of the server, who hears nothing.
func instead(status int, body string) answering {
	return func(request *http.Request, _ func(*http.Request) (*http.Response, error), _ <-chan struct{}) (*http.Response, error) {
		return &http.Response{StatusCode: status, Request: request, Body: io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body))}, nil
	}
}

// remade answers with something else made of what the server says.
func remade(change func([]byte) io.Reader) answering {
	return func(request *http.Request, server func(*http.Request) (*http.Response, error), _ <-chan struct{}) (*http.Response, error) {
		response, err := server(request)
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil {
			return nil, err
		}
		response.Body, response.ContentLength = io.NopCloser(change(bytes.TrimSpace(body))), -1
		return response, nil
	}
}

// wrongToken has the server say what it says to a stranger.
func wrongToken(request *http.Request, server func(*http.Request) (*http.Response, error), _ <-chan struct{}) (*http.Response, error) {
	strange := request.Clone(request.Context())
	strange.Header.Set("Authorization", "Bearer another-member")
	return server(strange)
}

// late answers when nobody waits any more.
func late(request *http.Request, _ func(*http.Request) (*http.Response, error), over <-chan struct{}) (*http.Response, error) {
	select {
	case <-request.Context().Done():
		return nil, request.Context().Err()
	case <-over:
		return nil, io.ErrUnexpectedEOF
	}
}
