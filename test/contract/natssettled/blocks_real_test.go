//go:build integration

package natssettled

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// These tests pin how a block that one replica has lost makes the other replicas differ too.

const (
	// smallBlocks is a size limit with which a block has about 70 messages of payloadSize bytes.
	smallBlocks = 120_000
	payloadSize = 400
	// threeBlocks is a number of such messages.
	threeBlocks = 200
)

// dropSecondBlock restarts a server without that block of the stream S.
func (r peers) dropSecondBlock(server *realnats.Server) {
	r.Helper()
	must.Succeed(r.T, server.Kill()) // a shutdown would record the deletions in an index and a Raft snapshot

	store := server.Config["jetstream"].(map[string]any)["store_dir"].(string)
	blocks := must.Return(filepath.Glob(filepath.Join(store, "jetstream/*/streams/S/msgs/2.blk")))(r.T)
	gomega.NewWithT(r.T).Expect(blocks).To(gomega.HaveLen(1))
	must.Succeed(r.T, os.Remove(blocks[0]))

	must.Succeed(r.T, server.Start())
	r.wait("the server to be back", healthy)
}

// The damaged replica then has a message that the intact ones lack.
func TestLostBlockRevivesWhatALimitHadRemoved(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := start(t, 3, 0)
		js, _ := r.createStream(jetstream.StreamConfig{
			Name: "S", Subjects: []string{"S.*"}, MaxMsgsPerSubject: 1, MaxBytes: smallBlocks,
		})
		for i := range threeBlocks {
			subject := fmt.Sprint("S.", i)
			if i == threeBlocks/2 { // the second block overwrites sequence 2
				subject = "S.1"
			}
			g.Expect(js.Publish(t.Context(), subject, make([]byte, payloadSize))).NotTo(gomega.BeNil())
		}
		g.Expect(r.counts("S", threeBlocks)).To(gomega.HaveEach(uint64(threeBlocks - 1)))
		intact := must.Return(realnats.Lead(t.Context(), js, "S", r.servers[0].Name))(t)

		r.dropSecondBlock(r.servers[2])

		g.Expect(intact.GetMsg(t.Context(), 2)).Error().To(gomega.MatchError(jetstream.ErrMsgNotFound))
		damaged := must.Return(realnats.Lead(t.Context(), js, "S", r.servers[2].Name))(t)
		g.Expect(damaged.GetMsg(t.Context(), 2)).To(gomega.HaveField("Subject", "S.1"))
	})
}

func TestFollowerCopiesTheHoleOfItsLeader(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := start(t, 3, 0)
		js, _ := r.createStream(jetstream.StreamConfig{Name: "S", MaxBytes: smallBlocks})
		for range threeBlocks {
			g.Expect(js.Publish(t.Context(), "S", make([]byte, payloadSize))).NotTo(gomega.BeNil())
		}
		g.Expect(r.counts("S", threeBlocks)).To(gomega.HaveEach(uint64(threeBlocks)))
		g.Expect(realnats.Lead(t.Context(), js, "S", r.servers[0].Name)).NotTo(gomega.BeNil())

		follower, damaged := r.servers[1], r.servers[2]
		r.dropSecondBlock(damaged)
		must.Succeed(t, follower.Kill())
		r.publishBatch(js, "S")
		must.Succeed(t, damaged.Stop()) // it replaces its Raft log with a snapshot, which lists the hole as deleted
		must.Succeed(t, damaged.Start())
		g.Expect(realnats.Lead(t.Context(), js, "S", damaged.Name)).NotTo(gomega.BeNil())
		must.Succeed(t, follower.Start())
		r.wait("the follower to be back", healthy)

		all := uint64(threeBlocks + batchSize)
		fewer := gomega.BeNumerically("<", all)
		g.Expect(r.counts("S", all)).To(gomega.HaveExactElements(all, fewer, fewer))
	})
}
