//go:build integration

package natsauth

import (
	"cmp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	"k8s.io/client-go/util/workqueue"
)

// BenchmarkUserRevocation deletes 100 connected users of one account, eight at a time, and measures the time until each
// is disconnected from one of three servers.
func BenchmarkUserRevocation(b *testing.B) {
	const users, workers, servers = 100, 8, 3
	l := runningLab(b, 1, servers)
	var begun [users]atomic.Pointer[time.Time]
	for i := range users {
		begun[i].Store(&time.Time{})
		l.Create(userKind, userName(i), l.accountRef("orders"))
	}

	closed := make(chan time.Duration, users)
	for i := range users {
		l.connect(i%servers, l.credentials(userName(i))).
			SetClosedHandler(func(*nats.Conn) { closed <- time.Since(*begun[i].Load()) })
	}
	pushes := l.countPushes()

	errs := make([]error, users)
	workqueue.ParallelizeUntil(l.Context(), workers, users, func(i int) {
		begun[i].Store(new(time.Now()))
		errs[i] = l.Client.Delete(l.Context(), l.Object(userKind, userName(i)))
	})
	l.Must(cmp.Or(errs...))

	latencies := make([]time.Duration, users)
	for i := range latencies {
		l.Eventually(closed).Should(gomega.Receive(&latencies[i]))
	}
	slices.Sort(latencies)
	b.ReportMetric(latencies[users*99/100-1].Seconds(), "disconnect-p99-s")
	b.ReportMetric(float64(pushes.Load()), "pushes")
}
