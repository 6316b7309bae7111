package agent

import (
	"context"
	"math"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

func serve(t *testing.T, scan ScanFunc) Client {
	t.Helper()
	server := httptest.NewServer(Handler(t.Context(), "uid", t.TempDir(), scan))
	t.Cleanup(server.Close)
	return Client{URL: server.URL, Token: "uid"}
}

func TestSidecarOutlivesAKilledScan(t *testing.T) {
	g := gomega.NewWithT(t)
	client := serve(t, inChild("sh", "-c", `grep -q doomed && kill -9 $$; echo '{"done":1} {"report":{"intact":2}}'`))
	g.Eventually(client.Ensure, "30s").WithArguments(t.Context(), Verification, scrub.Request{ID: "doomed"}).
		Should(gomega.HaveField("Failure", gomega.ContainSubstring("killed")))
	g.Eventually(client.Ensure, "30s").WithArguments(t.Context(), Verification, scrub.Request{ID: "next"}).
		Should(gomega.And(
			gomega.HaveField("Report", &scrub.Report{Intact: 2}),
			gomega.HaveField("Failure", ""),
			gomega.HaveField("Age", gomega.BeNumerically(">", 0)),
		))
}

func TestOnlyAnAuthorizedNewRequestStartsAScan(t *testing.T) {
	g := gomega.NewWithT(t)
	var started, ended atomic.Int32
	client := serve(t, func(ctx context.Context, _ scrub.Request, _ func(scrub.Progress)) (scrub.Report, error) {
		started.Add(1)
		<-ctx.Done()
		ended.Add(1)
		return scrub.Report{}, ctx.Err()
	})

	g.Expect(Client{URL: client.URL}.Ensure(t.Context(), Examination, scrub.Request{})).Error().To(gomega.HaveOccurred())
	for _, id := range []string{"1", "1", "2", "2"} {
		g.Expect(client.Ensure(t.Context(), Verification, scrub.Request{ID: id})).To(gomega.BeZero())
	}

	g.Expect(client.Stop(t.Context(), Verification)).To(gomega.Succeed())
	g.Eventually(ended.Load, "30s").Should(gomega.BeEquivalentTo(2))
	g.Expect(started.Load()).To(gomega.BeEquivalentTo(2))
}

func TestScanGivesUpBeforeTheContainerRunsOutOfMemory(t *testing.T) {
	g := gomega.NewWithT(t)
	budget := func(limit string) uint64 { return memoryBudget(fstest.MapFS{"memory.max": {Data: []byte(limit)}}) }
	g.Expect(budget("max\n")).To(gomega.Equal(uint64(math.MaxUint64)))
	g.Expect(budget("1000\n")).To(gomega.BeEquivalentTo(300))

	ctx, stop := withMemoryBudget(t.Context(), budget("1000"))
	defer stop()
	g.Eventually(ctx.Done(), "30s").Should(gomega.BeClosed())
	g.Expect(context.Cause(ctx)).To(gomega.MatchError(errMemory))
}
