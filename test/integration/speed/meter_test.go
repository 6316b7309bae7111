//go:build integration

package speed

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// A meter counts the requests and the CPU time of one lab.
type meter struct {
	kubernetes env.Requests
	// lastWrite is the end of the latest write to Kubernetes, and lastEvent that of the latest write of an Event.
	lastWrite, lastEvent atomic.Int64

	mu sync.Mutex
	// calls counts the requests to Garage by endpoint.
	calls map[string]int
	// messages return the number of messages that each NATS server has received.
	messages []func() int

	// controllers and servers are process IDs. exitedCPU is the CPU time of the plugin and the Jobs, in nanoseconds.
	controllers, servers []int
	exitedCPU            atomic.Int64
}

type roundTripper func(*http.Request) (*http.Response, error)

func (r roundTripper) RoundTrip(request *http.Request) (*http.Response, error) { return r(request) }

func (m *meter) countKubernetes(next http.RoundTripper) http.RoundTripper {
	counted := m.kubernetes.Through(next)
	return roundTripper(func(request *http.Request) (*http.Response, error) {
		request.Header.Del("Authorization") // next has the administrator's certificate
		response, err := counted.RoundTrip(request)
		switch {
		case request.Method == http.MethodGet:
		case strings.Contains(request.URL.Path, "/events"):
			m.lastEvent.Store(time.Now().UnixNano())
		default:
			m.lastWrite.Store(time.Now().UnixNano())
		}
		return response, err
	})
}

// countHTTP returns the address of a proxy for Garage's Admin or S3 API. It delays each request by the latency, if that
// is not nil.
func (l *lab) countHTTP(address string, latency *atomic.Int64) string {
	forward := httputil.NewSingleHostReverseProxy(must.Return(url.Parse(address))(l))
	transport := &http.Transport{MaxIdleConnsPerHost: 100, DisableCompression: true}
	forward.Transport = transport
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		endpoint := "S3 " + request.Method
		if strings.HasPrefix(request.URL.Path, "/v2/") {
			endpoint = path.Base(request.URL.Path)
		}
		l.count(endpoint)
		if latency != nil {
			<-time.After(time.Duration(latency.Load()))
		}
		forward.ServeHTTP(w, request)
	}))
	l.Cleanup(proxy.Close)
	l.Cleanup(transport.CloseIdleConnections)
	return proxy.URL
}

func (m *meter) count(endpoint string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.calls == nil {
		m.calls = map[string]int{}
	}
	m.calls[endpoint]++
}

func (m *meter) takeCalls() map[string]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := maps.Clone(m.calls)
	clear(m.calls)
	return taken
}

func (m *meter) sumMessages() (sum int) {
	for _, read := range m.messages {
		sum += read()
	}
	return sum
}

// cpuTime returns the CPU time of the processes that still run.
func cpuTime(pids []int) (sum time.Duration) {
	const (
		tick = 10 * time.Millisecond
		// The indexes of utime and stime in /proc/PID/stat, counted after the program's name.
		user, system = 11, 12
	)
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if _, rest, found := strings.Cut(string(text), ") "); found {
			fields := strings.Fields(rest)
			sum += time.Duration(must.Get(strconv.Atoi(fields[user]))+must.Get(strconv.Atoi(fields[system]))) * tick
		}
	}
	return sum
}

var memoryFields = regexp.MustCompile(`(?s)VmHWM:\s*(\d+).*RssFile:\s*(\d+)`)

// peakMiB returns the highest peak of the processes' resident memory, without the pages of their binaries.
func peakMiB(pids []int) (peak float64) {
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if kibibytes := memoryFields.FindStringSubmatch(string(text)); kibibytes != nil {
			peak = max(peak, float64(must.Get(strconv.Atoi(kibibytes[1]))-must.Get(strconv.Atoi(kibibytes[2])))/1024)
		}
	}
	return peak
}

// A cost is what one step took.
type cost struct {
	time, cpu, serverCPU time.Duration
	// kubernetes includes writes.
	kubernetes, writes, servers int
	// details has the number of requests of each type.
	details map[string]int
}

func (c cost) plus(other cost) cost {
	sum := cost{
		time: c.time + other.time, cpu: c.cpu + other.cpu, serverCPU: c.serverCPU + other.serverCPU,
		kubernetes: c.kubernetes + other.kubernetes, writes: c.writes + other.writes, servers: c.servers + other.servers,
		details: maps.Clone(c.details),
	}
	for request, count := range other.details {
		sum.details[request] += count
	}
	return sum
}

// measure runs work, and waits until the controllers have stopped writing. The time ends with the last write that is
// not an Event, if that comes after the end of work.
func (l *lab) measure(work func()) cost {
	l.Helper()
	ownCPU := func() time.Duration { return cpuTime(l.controllers) + time.Duration(l.exitedCPU.Load()) }
	l.awaitQuiet()
	l.kubernetes.Take()
	l.takeCalls()
	messages := l.sumMessages()
	cpu := ownCPU()
	serverCPU := cpuTime(l.servers)
	started := time.Now()

	work()
	c := cost{time: time.Since(started)}
	l.awaitQuiet()

	c.time = max(c.time, time.Unix(0, l.lastWrite.Load()).Sub(started))
	c.cpu = ownCPU() - cpu
	c.serverCPU = cpuTime(l.servers) - serverCPU
	c.details = map[string]int{"NATS": l.sumMessages() - messages}
	maps.Copy(c.details, l.takeCalls())
	maps.DeleteFunc(c.details, func(_ string, count int) bool { return count == 0 })
	for _, count := range c.details {
		c.servers += count
	}
	for request, count := range l.kubernetes.Take() {
		c.details[request.Verb+" "+path.Base(request.Resource)] += count
		c.kubernetes += count
		if request.Writes() {
			c.writes += count
		}
	}
	return c
}

func (l *lab) awaitQuiet() {
	l.Helper()
	const quiet = 1200 * time.Millisecond // longer than the delay with which the auth controller batches its records
	l.Eventually(func() time.Duration {
		return time.Since(time.Unix(0, max(l.lastWrite.Load(), l.lastEvent.Load())))
	}).Should(gomega.BeNumerically(">", quiet))
}

// compare measures a step of Holdfast, and then the one that prepareBare returns. Later steps depend on both, so
// they run even if the pattern of -bench does not select the step.
func (l *lab) compare(step string, ours func(), prepareBare func() (bare func())) {
	l.Helper()
	c := l.measure(ours)
	l.publish(step, c, l.measure(prepareBare()))
}

func (l *lab) publish(step string, c, bare cost) {
	l.b.Run(step, func(b *testing.B) { l.report(b, step, c, bare) })
}

// compareIfSelected is compare for a step that changes nothing. bare may be nil.
func (l *lab) compareIfSelected(step string, ours, bare func(*lab)) {
	l.b.Run(step, func(b *testing.B) {
		sub := *l
		sub.Test = env.NewTest(b, timeout)
		c := sub.measure(func() { ours(&sub) })
		var bareCost cost
		if bare != nil {
			bareCost = sub.measure(func() { bare(&sub) })
		}
		l.report(b, step, c, bareCost)
	})
}

func (l *lab) report(b *testing.B, step string, c, bare cost) {
	b.Helper()
	b.Logf("Holdfast: %v", c.details)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(c.time.Seconds(), "s")
	b.ReportMetric(float64(c.kubernetes), "kube-requests")
	b.ReportMetric(float64(c.writes), "kube-writes")
	b.ReportMetric(float64(c.servers), "server-requests")
	b.ReportMetric(c.cpu.Seconds(), "cpu-s")
	b.ReportMetric(c.serverCPU.Seconds(), "server-cpu-s")
	b.ReportMetric(peakMiB(l.controllers), "peak-MiB")
	if bare.time > 0 {
		b.Logf("bare: %v", bare.details)
		b.ReportMetric(c.time.Seconds()/bare.time.Seconds(), "time/bare")
		b.ReportMetric(float64(c.kubernetes+c.servers)/float64(max(bare.kubernetes+bare.servers, 1)), "requests/bare")
	}

	usual, isLarge := l.usual[step]
	if !isLarge {
		l.usual[step] = c
		return
	}

	const resolution = 10 * time.Millisecond // of the CPU time
	b.ReportMetric(float64(c.kubernetes+c.servers)/float64(max(usual.kubernetes+usual.servers, 1)), "requests/usual")
	b.ReportMetric(c.cpu.Seconds()/max(usual.cpu, resolution).Seconds(), "cpu/usual")
}
