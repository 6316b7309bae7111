package settled

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/support/monitorfake"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// stallingServers is a transport whose /jsz replies hang after sending jsz, until resume is closed.
type stallingServers struct {
	jsz     string
	reading sync.WaitGroup // replies that have neither stalled nor been abandoned
	resume  chan struct{}
}

func (s *stallingServers) RoundTrip(request *http.Request) (*http.Response, error) {
	varz := fmt.Sprintf(`{"server_id":"id","server_name":%q}`, request.URL.Host)
	body := io.NopCloser(strings.NewReader(varz))
	if request.URL.Path == "/jsz" {
		body = stallingBody{text: strings.NewReader(s.jsz), done: sync.OnceFunc(s.reading.Done), resume: s.resume}
	}
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

type stallingBody struct {
	text   *strings.Reader
	done   func()
	resume <-chan struct{}
}

func (b stallingBody) Read(p []byte) (int, error) {
	if b.text.Len() == 0 {
		b.done()
		<-b.resume
	}
	return b.text.Read(p)
}

func (b stallingBody) Close() error {
	b.done()
	return nil
}

func liveHeapMiB() int {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc >> 20)
}

// expectStalledHeapWithin makes eight workers read eight servers each, which stall after sending count copies of
// consumer. At that point the heap must be within limitMiB, and a healthy cluster must still be observable.
func expectStalledHeapWithin(t *testing.T, consumer string, count, limitMiB int) {
	t.Helper()
	const workers = 8
	const prefix = `{"server_id":"id","account_details":[{"stream_detail":[{"consumer_detail":[`
	slow := &stallingServers{jsz: prefix + strings.Repeat(consumer+",", count), resume: make(chan struct{})}
	cluster := monitorfake.Cluster{Streams: []monitorfake.Stream{{Account: "A", Name: "S", Replicas: 3, Consumers: 50}}}
	var targets []Target
	for i := range maxConcurrent {
		name := fmt.Sprintf("demo-%d", i)
		targets = append(targets, Target{Name: name, At: "http://" + name})
		cluster.Servers = append(cluster.Servers, monitorfake.Server{Name: name, URL: "http://" + name})
	}
	check := func(transport http.RoundTripper) Verdict {
		return Check(t.Context(), monitorapi.Client{HTTP: &http.Client{Transport: transport}}, targets, true)
	}

	before := liveHeapMiB()
	var running sync.WaitGroup
	defer running.Wait()
	defer close(slow.resume)
	slow.reading.Add(workers * len(targets))
	for range workers {
		running.Go(func() { check(slow) })
	}
	slow.reading.Wait()

	used := liveHeapMiB() - before
	t.Logf("%d MiB of replies use %d MiB of heap", workers*len(targets)*len(slow.jsz)>>20, used)
	if used > limitMiB {
		t.Errorf("heap grew by %d MiB, want at most %d", used, limitMiB)
	}

	healthy := &monitorfake.Transport{}
	if err := healthy.Serve(cluster); err != nil {
		t.Fatal(err)
	}
	if verdict := check(healthy); !verdict.Settled {
		t.Errorf("stalled servers starve a healthy cluster: %s", verdict.Message)
	}
}

func TestRepliesAreNotBuffered(t *testing.T) {
	expectStalledHeapWithin(t, fmt.Sprintf(`{"name":"c","unused":%q}`, strings.Repeat("x", 1024)), 256, 8)
}

// The consumer names alone would fill the controller's 512Mi memory limit.
func TestDecodedRepliesFitMemoryLimit(t *testing.T) {
	tier.FullOnly(t)
	expectStalledHeapWithin(t, fmt.Sprintf(`{"name":%q}`, strings.Repeat("x", 2048)), 4096, 320)
}
