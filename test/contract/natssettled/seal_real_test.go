//go:build integration

package natssettled

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// This pins a defect of nats-server. An empty server creates the stream with its present settings, in which the delete
// markers allow rollups despite the seal. It then fails to apply a rollup from the older Raft log.
func TestReplicaThatAppliesARollupAfterASealCannotWrite(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		r := start(t, 3, 0)
		js, stream := r.createStream(jetstream.StreamConfig{Name: "S", SubjectDeleteMarkerTTL: time.Minute})
		r.publishBatch(js, "S")
		rollup := &nats.Msg{Subject: "S", Header: nats.Header{jetstream.MsgRollup: {jetstream.MsgRollupSubject}}}
		must.Return(js.PublishMsg(t.Context(), rollup))(t)
		config := stream.CachedInfo().Config
		config.Sealed = true
		must.Return(js.UpdateStream(t.Context(), config))(t)

		// The next meta leader takes a snapshot, in which the stream has only its sealed settings.
		metaLeader := r.wait("the seal", healthy).MetaLeader
		erased := r.servers[slices.IndexFunc(r.servers, func(s *realnats.Server) bool { return s.Name == metaLeader })]
		must.Succeed(t, erased.Kill())
		r.wait("a new meta leader", func(_ settled.Observation, v settled.Verdict) bool {
			return v.MetaLeader != "" && v.MetaLeader != metaLeader
		})
		must.Succeed(t, os.RemoveAll(erased.Config["jetstream"].(map[string]any)["store_dir"].(string)))
		must.Succeed(t, erased.Start())

		verdict := r.wait("a write error", func(_ settled.Observation, v settled.Verdict) bool {
			return slices.Contains(v.WriteFailed, erased.Name)
		})
		gomega.NewWithT(t).Expect(verdict.Servers[erased.Name].Health.Groups).
			To(gomega.ContainElement(gomega.HaveSuffix("write error: sealed stream")))
	})
}
