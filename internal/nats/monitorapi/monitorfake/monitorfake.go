// Package monitorfake fakes the monitoring ports of a healthy NATS cluster. Its replies match those of nats-server
// 2.15.3 in fields and size, so benchmarks measure realistic decoding costs.
package monitorfake

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Cluster is a fake NATS cluster. With one server it is standalone.
type Cluster struct {
	// Servers of the cluster; the first leads the meta group.
	Servers []Server
	Streams []Stream
}

// Server is one nats-server.
type Server struct {
	// Name is the server_name. URL is the monitoring address, such as "http://10.0.0.7:8222".
	Name, URL string
	// Version is the version it reports, and ConfigRevision its server_metadata config_revision.
	Version, ConfigRevision string
}

// Stream is a fake stream. Its replicas are placed round-robin, and its consumers use the same servers.
type Stream struct {
	Account, Name string
	Replicas      int
	Consumers     int
}

// Transport serves the registered servers as an http.RoundTripper or http.Handler and fails requests to other hosts.
// The zero value is ready to use.
type Transport struct {
	mu       sync.Mutex
	servers  map[string]*server // by host and port
	requests int
}

var (
	_ http.RoundTripper = &Transport{}
	_ http.Handler      = &Transport{}
)

// server holds one server's precomputed replies.
type server struct {
	varz     []byte
	jsz      map[string]any
	accounts []json.RawMessage // sorted by name
}

// Serve registers the cluster's servers, replacing any with the same URL.
func (t *Transport) Serve(c Cluster) error {
	for i, of := range c.Servers {
		answers, err := c.answers(i)
		if err != nil {
			return fmt.Errorf("build the replies of %s: %w", of.Name, err)
		}
		t.mu.Lock()
		if t.servers == nil {
			t.servers = map[string]*server{}
		}
		t.servers[strings.TrimPrefix(of.URL, "http://")] = answers
		t.mu.Unlock()
	}
	return nil
}

// Requests returns the number of requests received.
func (t *Transport) Requests() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.requests
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	t.mu.Lock()
	t.requests++
	server, known := t.servers[request.URL.Host]
	t.mu.Unlock()
	if !known {
		return nil, fmt.Errorf("no server answers at %s", request.URL.Host)
	}
	var body []byte
	switch request.URL.Path {
	case "/varz":
		body = server.varz
	case "/jsz":
		page, err := server.page(request)
		if err != nil {
			return nil, err
		}
		body = page
	default:
		return nil, fmt.Errorf("%s is not a path that the fake knows", request.URL.Path)
	}
	return &http.Response{
		Status: "200 OK", StatusCode: http.StatusOK, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {"application/json"}}, Request: request,
		Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)),
	}, nil
}

// ServeHTTP replies as the server registered for the request's host.
func (t *Transport) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	asked := request.Clone(request.Context())
	asked.URL.Host = request.Host
	answer, err := t.RoundTrip(asked)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	defer func() { _ = answer.Body.Close() }()
	maps.Copy(w.Header(), answer.Header)
	_, _ = io.Copy(w, answer.Body) // fails only if the client disconnected
}

// page paginates the accounts as nats-server does.
func (s *server) page(request *http.Request) ([]byte, error) {
	query := request.URL.Query()
	offset, err := strconv.Atoi(query.Get("offset"))
	if err != nil {
		return nil, fmt.Errorf("offset: %w", err)
	}
	limit, err := strconv.Atoi(query.Get("limit"))
	if err != nil {
		return nil, fmt.Errorf("limit: %w", err)
	}
	from := min(offset, len(s.accounts))
	reply := map[string]any{"account_details": s.accounts[from:min(from+limit, len(s.accounts))]}
	maps.Copy(reply, s.jsz)
	return json.MarshalIndent(reply, "", "  ")
}

// answers builds the replies of the server with index at.
func (c Cluster) answers(at int) (*server, error) {
	of := c.Servers[at]
	id := "N" + strings.ToUpper(of.Name)
	varz, err := json.MarshalIndent(c.varz(of, id), "", "  ")
	if err != nil {
		return nil, err
	}
	byAccount := map[string][]any{}
	for i, stream := range c.Streams {
		copies := c.copies(i, stream.Replicas)
		if byAccount[stream.Account] == nil {
			byAccount[stream.Account] = []any{}
		}
		if slices.Contains(copies, at) {
			byAccount[stream.Account] = append(byAccount[stream.Account], c.stream(stream, at, copies))
		}
	}
	s := &server{varz: varz}
	for name, streams := range sortedBy(byAccount) {
		text, err := json.Marshal(account(name, streams))
		if err != nil {
			return nil, err
		}
		s.accounts = append(s.accounts, text)
	}
	s.jsz = c.jsz(id, at, len(s.accounts))
	return s, nil
}

// placement returns the indexes of the stream's servers, the leader first.
func (c Cluster) copies(stream, replicas int) []int {
	copies := make([]int, replicas)
	for i := range copies {
		copies[i] = (stream + i) % len(c.Servers)
	}
	return copies
}
