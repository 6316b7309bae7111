//go:build integration

package natssettled

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The removal of a lost server waits for this verdict. It includes the streams that have no replica on that server, and
// the groups that clients create and delete meanwhile.
func TestBusySurvivorsOfALostServerAreSettled(t *testing.T) {
	tier.FullOnly(t)
	r := start(t, 4, 0)
	r.wait("the meta group", healthy)
	r.mesh()
	js := r.connect()

	const streams, checks = 32, 20
	for i := range streams {
		must.Return(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: fmt.Sprint("S", i), Replicas: 3}))(t)
	}
	lost := r.servers[3]
	isLost := func(server string) bool { return server == lost.Name }
	must.Succeed(t, lost.Stop())
	r.wait("new leaders", func(_ settled.Observation, v settled.Verdict) bool { return v.SettledExcept(isLost) })

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for i := range streams {
		publish := func(ctx context.Context) { _, _ = js.Publish(ctx, fmt.Sprint("S", i), nil) }
		clients.Go(func() { wait.UntilWithContext(ctx, publish, 10*time.Millisecond) })
	}
	for i := range 4 {
		clients.Go(func() { createAndDeleteGroups(ctx, js, fmt.Sprint("S", i)) })
	}

	var targets []settled.Target
	for _, server := range r.servers {
		targets = append(targets, settled.Target{Name: server.Name, At: server.URL})
	}
	var problems []string
	for range checks {
		time.Sleep(100 * time.Millisecond) //nolint:forbidigo // each check is a separate sample
		if v := settled.Check(ctx, monitorapi.Client{}, targets, settled.WithJetStream); !v.SettledExcept(isLost) {
			problems = append(problems, v.DescribeExcept(isLost))
		}
		// An automatic replacement also waits for this.
		if v := settled.Check(ctx, monitorapi.Client{}, targets[:3], settled.WithJetStream); len(v.Lagging) > 0 {
			problems = append(problems, fmt.Sprint(v.Lagging, " lag"))
		}
	}

	t.Logf("%d of %d checks failed: %q", len(problems), checks, problems)
	gomega.NewWithT(t).Expect(len(problems)).To(gomega.BeNumerically("<=", checks/5))
}
