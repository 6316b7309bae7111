//go:build integration

package natssettled

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// An edit reaches the servers in no fixed order with the messages. See "Differences between replicas" in
// docs/reference/nats-limits.md.
func TestServerThatRaisesALimitLaterKeepsFewerMessages(t *testing.T) {
	tier.FullOnly(t)
	const attempts, limit, surge = 20, 10, 500
	g := gomega.NewWithT(t)
	r := startWith(t, 3, 0, func(map[string]any) {})

	for attempt := range attempts {
		name := fmt.Sprint("S", attempt)
		config := jetstream.StreamConfig{Name: name, Subjects: []string{name}, MaxMsgs: limit, Replicas: 3}
		js, _ := r.createStream(config)

		var writer sync.WaitGroup
		writer.Go(func() {
			for range surge {
				if _, err := js.Publish(t.Context(), name, nil); err != nil {
					t.Error(err)
				}
			}
		})
		g.Eventually(func() uint64 { return r.stateOf(r.servers[0], name).LastSeq }).
			WithTimeout(timeout).WithPolling(time.Millisecond).Should(gomega.BeNumerically(">", limit))
		config.MaxMsgs = -1
		_, err := js.UpdateStream(t.Context(), config)
		writer.Wait()
		must.Succeed(t, err)

		counts := lists.Map(r.servers, func(server *realnats.Server) uint64 {
			g.Eventually(r.stateOf).WithArguments(server, name).WithTimeout(timeout).
				Should(gomega.HaveField("LastSeq", gomega.BeEquivalentTo(surge)))
			return r.stateOf(server, name).Messages
		})
		if slices.Min(counts) < slices.Max(counts) {
			t.Logf("after edit %d, the replicas have %v messages", attempt+1, counts)
			return
		}
	}
	t.Errorf("none of %d edits left a difference; if nats-server is fixed, remove the tolerances for that", attempts)
}

func (r peers) stateOf(server *realnats.Server, name string) monitorapi.StreamState {
	r.Helper()
	page := must.Return(monitorapi.Client{}.Jsz(r.Context(), server.URL, 0, 1024))(r.T)
	for _, account := range page.Accounts {
		for _, stream := range account.Streams {
			if stream.Name == name {
				return stream.State
			}
		}
	}
	return monitorapi.StreamState{}
}
