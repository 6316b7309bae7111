//go:build integration

package natssettled

import (
	"fmt"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// This pins a defect of nats-server. See "Defects of nats-server" in docs/reference/nats-limits.md.
func TestLoweringTheLimitPerSubjectDuringWritesRemovesTheLastValues(t *testing.T) {
	tier.FullOnly(t)
	const keys, history = 1000, 20
	g := gomega.NewWithT(t)
	r := startWith(t, 1, 0, func(map[string]any) {})
	r.mesh()
	js := r.connect()
	putAll := func() {
		for key := range keys {
			if _, err := js.Publish(t.Context(), fmt.Sprint("key.", key), nil); err != nil {
				t.Error(err)
			}
		}
	}

	config := jetstream.StreamConfig{Name: "S", Subjects: []string{"key.*"}, MaxMsgsPerSubject: history}
	stream, err := realnats.CreateStream(t.Context(), js, config)
	must.Succeed(t, err)
	for range history {
		putAll()
	}

	var writer sync.WaitGroup
	writer.Go(putAll)
	config.MaxMsgsPerSubject = 1
	_, err = js.UpdateStream(t.Context(), config)
	writer.Wait()
	must.Succeed(t, err)

	info, err := stream.Info(t.Context())
	must.Succeed(t, err)
	t.Logf("%d of %d keys have a value", info.State.NumSubjects, keys)
	g.Expect(info.State.NumSubjects).To(gomega.BeNumerically("<", keys))
}
