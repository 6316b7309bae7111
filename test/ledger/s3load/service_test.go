package s3load

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const bucket = "books"

// service is an S3 service with a direct endpoint and two fault-injecting proxies.
type service struct {
	direct  string
	members []*proxy
	client  *s3.Client
	loads   int
	bound   time.Duration
}

// proxy forwards a request unless its tamper hook handles it and returns true.
type proxy struct {
	url    string
	tamper atomic.Pointer[func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool]
}

func (w *proxy) set(tamper func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool) {
	w.tamper.Store(&tamper)
}

func newProxy(t *testing.T, target string) *proxy {
	t.Helper()
	to, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}

	pass := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Host = r.In.Host // the signature covers the host
		},
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
		// as if there were no proxy
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}

	w := &proxy{}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if tamper := w.tamper.Load(); tamper == nil || !(*tamper)(out, r, pass) {
			pass.ServeHTTP(out, r)
		}
	}))
	t.Cleanup(server.Close)
	w.url = server.URL
	return w
}

func through(t *testing.T, direct string) *service {
	t.Helper()
	s := &service{direct: direct, members: []*proxy{newProxy(t, direct), newProxy(t, direct)}}
	config := s.config()
	access, err := config.access()
	if err != nil {
		t.Fatal(err)
	}
	s.client = config.client(access, direct)
	return s
}

// inMemory returns a service backed by gofakes3.
func inMemory(t *testing.T) *service {
	t.Helper()
	backend := s3mem.New()
	if err := backend.CreateBucket(bucket); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(gofakes3.New(backend).Server())
	t.Cleanup(server.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "test-key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return through(t, server.URL)
}

func (s *service) config() Config {
	var urls []string
	for _, m := range s.members {
		urls = append(urls, m.url)
	}
	return Config{
		URL: strings.Join(urls, ","), Bucket: bucket, Region: "garage", Writers: 2, Keys: 60,
		Config: run.Config{Name: "ledger", Interval: time.Millisecond, Minimum: 20, Bound: cmp.Or(s.bound, 20*time.Second)},
	}
}

// load resets the proxies and returns an empty workload that the test drives directly.
func (s *service) load(t *testing.T) *load {
	t.Helper()
	for _, m := range s.members {
		m.set(untouched)
	}
	s.loads++
	config := s.config()
	config.Name = fmt.Sprintf("ledger-%d", s.loads)
	l, err := newLoad(config, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}

	// many pages
	l.confirm = 100 * time.Millisecond
	l.page = 7
	if err := l.SetUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	return l
}

// writeSome does n writes by each writer, one after the other.
func (l *load) writeSome(t *testing.T, n int) {
	t.Helper()
	for _, w := range l.writers {
		for range n {
			next, found := w.choose()
			if !found {
				t.Fatal("there is no key to write")
			}
			w.execute(t.Context(), next)
		}
	}

	if errors := l.runner.Report().Whole.Errors; errors > 0 {
		t.Fatalf("%d writes failed", errors)
	}
}

// key creates a key with the given number of acknowledged writes.
func (l *load) key(t *testing.T, writes int) *object {
	t.Helper()
	w := l.writers[0]
	i := w.create()
	for range writes {
		w.execute(t.Context(), i)
		i.name = overwritten
	}

	if history := i.keyState(); history.acked != uint64(writes) {
		t.Fatalf("%s: history.acked = %v, want %v", i.key, history.acked, uint64(writes))
	}
	return i.object
}

// keyBefore creates a key whose next write has a matching shape.
func (l *load) keyBefore(t *testing.T, is func(shape) bool) *object {
	t.Helper()
	o := l.key(t, 1)
	for !is(shapeOf(o.key, o.keyState().last+1)) {
		l.writers[0].execute(t.Context(), intent{object: o, name: overwritten})
		history := o.keyState()
		if history.acked != history.last {
			t.Fatalf("%s: history.acked = %v, want %v", o.key, history.acked, history.last)
		}
		if history.acked > 1000 {
			t.Fatalf("%s: history.acked = %v, want at most 1000", o.key, history.acked)
		}
	}
	return o
}

func (l *load) delete(t *testing.T, o *object) {
	t.Helper()
	l.writers[0].execute(t.Context(), intent{object: o, name: deleted, deletion: true})
	if history := o.keyState(); !history.absent() {
		t.Fatalf("%s: history.absent() = false, want true; history = %+v", o.key, history)
	}
}

// put writes an object without the ledger's knowledge.
func (s *service) put(t *testing.T, key string, body []byte) {
	t.Helper()
	name := bucket
	if _, err := s.client.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: &name, Key: &key, Body: bytes.NewReader(body),
	}); err != nil {
		t.Fatal(err)
	}
}

func (s *service) remove(t *testing.T, key string) {
	t.Helper()
	name := bucket
	if _, err := s.client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &name, Key: &key}); err != nil {
		t.Fatal(err)
	}
}

// compare runs the final verification and returns the report.
func (l *load) compare(t *testing.T) ledger.Report {
	t.Helper()
	l.Compare(t.Context())
	return l.runner.Report()
}

// rewriteLists changes the answers to lists.
func rewriteLists(change func(string) string) func(http.ResponseWriter, *http.Request, http.Handler) bool {
	return func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool {
		if r.URL.Query().Get("list-type") != "2" {
			return false
		}
		received := httptest.NewRecorder()
		pass.ServeHTTP(received, r)
		w.Header().Set("Content-Type", received.Header().Get("Content-Type"))
		w.WriteHeader(received.Code)
		_, _ = io.WriteString(w, change(received.Body.String()))
		return true
	}
}

// entry returns the XML element for key in a list response, or "".
func entry(list, key string) string {
	at := strings.Index(list, "<Key>"+key+"</Key>")
	if at < 0 {
		return ""
	}
	from := strings.LastIndex(list[:at], "<Contents>")
	to := strings.Index(list[at:], "</Contents>")
	return list[from : at+to+len("</Contents>")]
}

// only tampers with requests of that method for that key.
func only(
	method, key string, tamper func(http.ResponseWriter, *http.Request, http.Handler) bool,
) func(http.ResponseWriter, *http.Request, http.Handler) bool {
	return func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool {
		return r.Method == method && r.URL.Path == "/"+bucket+"/"+key && tamper(w, r, pass)
	}
}

// loseReply passes the request on and ends the connection instead of answering.
func loseReply(_ http.ResponseWriter, r *http.Request, pass http.Handler) bool {
	pass.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

// loseRequest reads the request and ends the connection.
func loseRequest(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
	_, _ = io.Copy(io.Discard, r.Body)
	panic(http.ErrAbortHandler)
}

// refuse responds with status 403.
func refuse(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
	w.WriteHeader(http.StatusForbidden)
	_, _ = fmt.Fprint(w, `<Error><Code>AccessDenied</Code></Error>`)
	return true
}

// fail responds with status 500.
func fail(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
	w.WriteHeader(http.StatusInternalServerError)
	_, _ = fmt.Fprint(w, `<Error><Code>InternalError</Code></Error>`)
	return true
}

// breakOff closes the connection partway through the body.
func breakOff(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
	w.Header().Set("Content-Length", "1000000")
	_, _ = io.WriteString(w, "ledger/")
	_ = http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}
