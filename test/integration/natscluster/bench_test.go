//go:build integration

package natscluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/benchutil"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
)

const (
	// freezeTime is longer than the failover time that publishers should see.
	freezeTime = 20 * time.Second
	// rolloutTimeout allows three servers their full lame duck duration.
	rolloutTimeout = 8 * time.Minute
)

var trio = []string{"demo-0", "demo-1", "demo-2"}

// BenchmarkUnderLoad restarts, kills and freezes servers of three while the ledger publishes with the options that are
// recommended to clients. It fails where an acknowledged message is lost.
func BenchmarkUnderLoad(b *testing.B) {
	l := start(b)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	program := ledgerproc.Build(l.TB)
	b.Run("restart", func(b *testing.B) { l.measureRestarts(b, program) })

	b.Run("kill", func(b *testing.B) {
		l.measureGaps(b, program, func(server string) {
			from := l.mark()
			l.kubelet.Kill(server + "-0")
			l.whenCurrent(from, server)
			l.Eventually(func() bool { return l.happened(from, kubelet.Ready, server) }).Should(gomega.BeTrue())
		})
	})

	b.Run("freeze", func(b *testing.B) {
		l.measureGaps(b, program, func(server string) {
			thaw := l.kubelet.Freeze(server + "-0")
			<-time.After(freezeTime)
			thaw()
		})
	})
}

// BenchmarkManyClients restarts three servers with 200 clients besides the ledger, once with the default lame duck
// times and once with short ones.
func BenchmarkManyClients(b *testing.B) {
	for name, times := range map[string]v1beta1.LameDuck{
		"default": {}, "short": {Duration: "30s", GracePeriod: "5s"},
	} {
		b.Run(name, func(b *testing.B) {
			l := start(b)
			l.SetDefaultEventuallyTimeout(rolloutTimeout)
			cluster := withJetStream("demo", 3)
			cluster.Spec.LameDuck = times

			l.Add(cluster)
			l.untilSteady("demo")
			l.untilMeshed(trio...)

			clients := l.connectClients(200)
			ledger := l.startLedger(ledgerproc.Build(b), name)
			var rolled benchutil.Rolled
			gaps := ledger.During("restart", func() { rolled = l.restart("5Gi") })
			ledger.ExpectIntact()
			for _, client := range clients {
				l.Expect(client.Flush()).To(gomega.Succeed())
			}

			var stopping []float64
			for _, server := range rolled.Servers {
				stopping = append(stopping, server.Exited.Sub(server.Signalled).Seconds())
			}
			b.ReportMetric(rolled.Ended.Sub(rolled.Begun).Seconds()/float64(len(trio)), "s/server")
			benchutil.Report(b, "lame-duck-s", stopping)
			b.ReportMetric(gaps.P99Millis, "gap-p99-ms")
			b.ReportMetric(gaps.LongestMillis, "gap-longest-ms")
		})
	}
}

// connectClients returns idle clients that reconnect to a random server.
func (l *lab) connectClients(count int) []*nats.Conn {
	l.Helper()
	clients := make([]*nats.Conn, count)
	for i := range clients {
		client, err := nats.Connect(l.clientURL(trio...), nats.MaxReconnects(-1), nats.Timeout(10*time.Second))
		l.Expect(err).NotTo(gomega.HaveOccurred())
		l.Cleanup(client.Close)
		clients[i] = client
	}
	return clients
}

// measureRestarts compares the duration of a rollout with the servers' own restart time. Each round uses new clients,
// because a rollout leaves the old ones on only two servers.
func (l *lab) measureRestarts(b *testing.B, program string) {
	b.Helper()
	var (
		rollouts     benchutil.Rollouts
		p99, longest []float64
	)

	for round := range benchutil.Rounds {
		ledger := l.startLedger(program, fmt.Sprintf("restart%d", round))
		gaps := ledger.During("restart", func() { rollouts = append(rollouts, l.restart(fmt.Sprintf("%dGi", 5+round))) })
		ledger.ExpectIntact()
		p99 = append(p99, gaps.P99Millis)
		longest = append(longest, gaps.LongestMillis)
	}

	rollouts.Report(b)
	benchutil.Report(b, "gap-p99-ms", p99)
	benchutil.Report(b, "gap-longest-ms", longest)
}

// measureGaps disrupts each server in turn and reports the longest publish delay.
func (l *lab) measureGaps(b *testing.B, program string, do func(server string)) {
	b.Helper()
	ledger := l.startLedger(program, strings.ReplaceAll(b.Name(), "/", "-"))
	from := l.mark()

	var longest []float64
	for _, server := range trio {
		gaps := ledger.During(server, func() {
			do(server)
			l.untilSteady("demo")
		})
		longest = append(longest, gaps.LongestMillis)
	}

	if stops := l.stops(from); len(stops) > 0 {
		b.Fatalf("%v were stopped", stops)
	}
	ledger.ExpectIntact()

	benchutil.Report(b, "gap-longest-ms", longest)
}

// restart changes the memory limit and waits for the rollout to finish.
func (l *lab) restart(memory string) benchutil.Rolled {
	l.Helper()
	from := l.mark()
	var watching sync.WaitGroup
	current := map[string]time.Time{}
	var mu sync.Mutex

	for _, server := range trio {
		watching.Go(func() {
			at := l.whenCurrent(from, server)
			mu.Lock()
			defer mu.Unlock()
			current[server] = at
		})
	}

	r := benchutil.Rolled{Begun: time.Now()}
	l.change("demo", withMemory(memory))
	l.untilSteady("demo")

	r.Ended = time.Now()
	watching.Wait()
	r.Servers = benchutil.Restarts(l.since(from))

	for i := range r.Servers {
		r.Servers[i].Back = current[r.Servers[i].Name]
	}
	if len(r.Servers) != 3 {
		l.Fatalf("%d servers were restarted", len(r.Servers))
	}
	return r
}

// whenCurrent waits until a server started after the mark passes /healthz, and returns that time.
func (l *lab) whenCurrent(from mark, server string) time.Time {
	ctx, cancel := context.WithTimeout(l.Context(), rolloutTimeout)
	defer cancel()
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()

	for {
		select {
		case <-ctx.Done():
			l.Errorf("%s has not become current", server)
			return time.Time{}
		case <-look.C:
		}
		if l.happened(from, kubelet.Started, server) && healthy(ctx, l.kubelet.Addr(server+"-0")) {
			return time.Now()
		}
	}
}

// happened reports whether the server has had an event of this kind since the mark.
func (l *lab) happened(from mark, kind kubelet.EventKind, server string) bool {
	return slices.ContainsFunc(l.since(from), func(event kubelet.Event) bool {
		return event.Kind == kind && event.Server == server
	})
}

func healthy(ctx context.Context, address string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+":8222/healthz", nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// BenchmarkCreate counts the API requests needed until a new three-server cluster is Ready.
func BenchmarkCreate(b *testing.B) {
	l := newLab(b)
	l.startKubelet()
	count := &env.Requests{}
	l.startController(controllerOptions{transport: count.Through})

	var all, took []float64
	by := map[string][]float64{}
	for round := range benchutil.Rounds {
		name := fmt.Sprintf("n%d", round)
		begin := time.Now()
		count.Take()
		l.Add(withJetStream(name, 3))
		l.until(name, "Ready", reason(v1beta1.ConditionReady, v1beta1.ReasonAllServersReady))

		requests := count.Take()
		verbs := map[string]float64{}
		took = append(took, time.Since(begin).Seconds())

		for what, n := range requests {
			if what.Verb != "watch" { // watches belong to controller startup
				verbs[what.Verb] += float64(n)
				verbs["all"] += float64(n)
			}
		}

		all = append(all, verbs["all"])
		for _, verb := range []string{"get", "list", "create", "update", "patch", "delete"} {
			by[verb] = append(by[verb], verbs[verb])
		}

		l.delete(l.cluster(name))
		l.Eventually(l.processes).Should(gomega.BeEmpty())
	}

	benchutil.Report(b, "requests", all)
	benchutil.Report(b, "until-ready-s", took)
	for verb, n := range by {
		b.ReportMetric(benchutil.Median(n), verb)
	}
}
