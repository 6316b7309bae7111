//go:build integration

package chart

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/client-go/rest"

	"github.com/holdfast-dev/holdfast/test/integration/env"
)

// resting is an installation of which is counted what it costs while nothing changes.
type resting struct {
	*installation
	namespace string // of what it looks after
	requests  env.Requests
	replica   *replica
	token     string
	// asked is how often servers without a process were asked so far, of which there are so many.
	asked    func() int
	pretends int
}

// startResting runs one replica, which reaches the API server through a proxy that counts.
func startResting(b *testing.B, c chart, asked func() int) *resting {
	b.Helper()
	e := env.Start(b)
	r := &resting{asked: asked, installation: install(b, c, e.Namespace(b), map[string]any{}), namespace: e.Namespace(b)}
	target, err := url.Parse(e.Config.Host)
	r.must(err)
	// Without the administrator's certificate: the program says who it is.
	transport, err := rest.TransportFor(&rest.Config{Host: e.Config.Host, TLSClientConfig: rest.TLSClientConfig{CAData: e.Config.CAData}})
	r.must(err)
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite:   func(request *httputil.ProxyRequest) { request.SetURL(target) },
		Transport: r.requests.Through(transport),
	})
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	b.Cleanup(proxy.Close)
	r.reach(proxy.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}))
	r.token = r.installation.token(r.scraper())
	r.replica = r.run()
	return r
}

// listen has another server without a process answer at a port, and returns its address.
func (r *resting) listen(port int, answers http.Handler) string {
	r.Helper()
	address := fmt.Sprintf("127.%d.%d.%d", 128+os.Getpid()%100, r.pretends/250, r.pretends%250+1)
	listener, err := net.Listen("tcp", fmt.Sprintf("%s:%d", address, port))
	r.must(err)
	server := &http.Server{Handler: answers, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	r.Cleanup(func() { _ = server.Close() })
	r.pretends++
	return address
}

// measure watches for so long, and reports by the minute.
func (r *resting) measure(b *testing.B, watched time.Duration) {
	b.Helper()
	const cycles = "go_gc_cycles_total_gc_cycles_total"
	collected := r.gauge(cycles)
	r.requests.Take()
	asked := r.asked()
	<-time.After(watched)
	counts := r.counted(asked)
	for what, n := range counts {
		b.ReportMetric(float64(n)/watched.Minutes(), what+"/min")
	}
	// Once it has been collected, which the runtime does every two minutes if nothing else makes it.
	r.Eventually(func() float64 { return r.gauge(cycles) }).Should(gomega.BeNumerically(">", collected))
	b.ReportMetric(r.gauge("go_gc_heap_live_bytes")/(1<<20), "heap-MiB")
	b.ReportMetric(r.kilobytes("VmRSS")/1024, "rss-MiB")
	b.ReportMetric(r.peak(), "peak-MiB")
}

// peak is the most memory that the program had so far and that the kernel could not have taken back: without the pages of
// its file.
func (r *resting) peak() float64 { return (r.kilobytes("VmHWM") - r.kilobytes("RssFile")) / 1024 }

// counted is what was asked since the last call, and of the servers since they had been asked so often.
func (r *resting) counted(asked int) map[string]int {
	counts := map[string]int{"get": 0, "list": 0, "watch": 0, "writes": 0, "lease": 0, "servers": r.asked() - asked}
	for what, n := range r.requests.Take() {
		switch {
		case what.Resource == "leases":
			counts["lease"] += n
		case what.Writes():
			counts["writes"] += n
			counts[what.Verb+"-"+what.Resource] += n // where there should be none, the figures say what it was
		default:
			counts[what.Verb] += n
		}
	}
	return counts
}

// kilobytes reads what the kernel says of the program's memory.
func (r *resting) kilobytes(name string) float64 {
	r.Helper()
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.replica.cmd.Process.Pid))
	r.must(err)
	for line := range strings.Lines(string(content)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == name+":" {
			number, err := strconv.ParseFloat(words[1], 64)
			r.must(err)
			return number
		}
	}
	r.Fatalf("the kernel does not say %s", name)
	return 0
}

// gauge reads one of the program's metrics.
func (r *resting) gauge(name string) float64 {
	r.Helper()
	status, body := r.scrape(r.replica, r.token)
	for line := range strings.Lines(body) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			number, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			r.must(err)
			return number
		}
	}
	r.Fatalf("%d, and no metric %s", status, name)
	return 0
}
