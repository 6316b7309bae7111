//go:build linux && integration

package scrub

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestSearchFindsOnlyMessagesThatStillExist(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "aes")
	stream := l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1})
	for i := range 500 {
		l.publish("S", i)
	}
	l.publish("S", 99)
	l.ok(nil, stream.DeleteMsg(t.Context(), 101))
	search := func(last uint64) []Surplus {
		o := Outline{StreamID: StreamID{Account: "$G", Name: "S"}, Unrecorded: seqset.Between(100, last).Pack()}
		return l.scan(Request{Outlines: []Outline{o}}).Surplus
	}

	l.Expect(search(101)).To(gomega.BeEmpty())
	l.Expect(search(102)).To(gomega.ConsistOf(gomega.HaveField("Unknown", gomega.ContainSubstring("no index"))))
	l.Expect(search(200)).To(gomega.ConsistOf(gomega.HaveField("Sequences", "102-200")))
}

// The other replica has lost a block of overwrites. It counts the old values instead, so the counts are equal.
func TestSearchDoesNotExcuseLostOverwritesUnderATransform(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	transform := &jetstream.SubjectTransformConfig{Source: "S.>", Destination: "stored.>"}
	l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1, SubjectTransform: transform})
	const keys = 200
	for i := range 2 * keys {
		l.publish("S", i%keys)
	}
	search := func(first, last uint64) []Surplus {
		o := Outline{StreamID: StreamID{Account: "$G", Name: "S"}, Unrecorded: seqset.Between(first, last).Pack()}
		return l.scan(Request{Outlines: []Outline{o}}).Surplus
	}

	l.Expect(search(1, keys)).To(gomega.BeEmpty(), "old values")
	l.Expect(search(keys+1, keys+50)).
		To(gomega.ConsistOf(gomega.HaveField("Unknown", gomega.ContainSubstring("transform"))))
}

// A server starts no writer for a block if its first record after a restart is a deletion.
func TestDelayedWritesAreLostOnlyIfTheyNeverAppear(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	l.create(jetstream.StreamConfig{Name: "S"})
	for i := range 500 {
		l.publish("S", i)
	}
	state, blocks := l.stop()
	state.Streams[StreamID{Account: "$G", Name: "S"}].Config.Replicas = 3
	last := blocks[len(blocks)-1]
	written := l.read(last)
	l.ok(nil, os.Truncate(last, 0))

	l.Expect(l.scan(Request{}).Streams).To(gomega.ConsistOf(gomega.HaveField("Damage", gomega.HavePrefix("no record"))))

	queries := 0
	l.store.IndexInterval = time.Minute
	l.store.Query = func(context.Context) (Server, error) {
		queries++
		if queries == 10 {
			l.ok(nil, os.WriteFile(last, written, 0o600))
		}
		return *state, nil
	}
	report := l.scan(Request{})
	l.Expect(report.Streams).To(gomega.BeEmpty())
	l.Expect(report.Outlines).To(gomega.ConsistOf(gomega.HaveField("Unrecorded", gomega.BeEmpty())))
}

// The server removes a block with its last message, and keeps only a deletion record of the stream's last sequence.
func TestIdleStreamWithADeletedEndNeedsNoIndex(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	stream := l.create(jetstream.StreamConfig{Name: "S"})
	for i := range 500 {
		l.publish("S", i)
	}
	for range 500 {
		l.publish("S", 500)
	}
	l.ok(nil, stream.Purge(t.Context(), jetstream.WithPurgeSubject("S.500")))
	for range 10 {
		l.ok(nil, stream.DeleteMsg(t.Context(), l.publish("S", 500)))
	}

	id := StreamID{Account: "$G", Name: "S"}
	state, _ := l.stop()
	state.Streams[id].Config.Replicas = 3
	l.ok(nil, os.Remove(l.store.streamFile(id, "msgs/"+indexFile)))

	l.Expect(l.scan(Request{}).Streams).To(gomega.BeEmpty())

	beUnverified := gomega.ConsistOf(gomega.HaveField("Unverified", gomega.ContainSubstring("no index")))
	idle := state.Streams[id]
	delayed := idle
	delayed.State.LastSeq++
	delayed.State.Messages++
	state.Streams[id] = delayed
	l.Expect(l.scan(Request{}).Streams).To(beUnverified, "with a delayed write")

	state.Streams[id] = idle
	idle.Config.MaxMsgsPer = 1
	l.Expect(l.scan(Request{}).Streams).To(beUnverified, "with a limit per subject")

	idle.Config.MaxMsgsPer = 0
	l.ok(nil, os.Remove(l.store.streamFile(id, "msgs/3.blk")))
	l.Expect(l.scan(Request{}).Streams).To(gomega.ConsistOf(gomega.HaveField("Damage", gomega.HavePrefix("no record"))))
}

func TestMarkerOfALostOnlyBlockIsNoDeletion(t *testing.T) {
	l := start(t, os.Getenv(realnats.ProgramVariable), "")
	l.create(jetstream.StreamConfig{Name: "S"})
	for i := range 10 {
		l.publish("S", i)
	}
	l.ok(nil, l.server.Stop())
	l.ok(nil, os.Remove(l.store.Dir+"/$G/streams/S/msgs/1.blk"))
	l.startServer()
	l.Eventually(l.js.Stream, time.Minute).WithArguments(t.Context(), "S").ShouldNot(gomega.BeNil())
	state, err := l.store.Query(t.Context())
	l.ok(nil, err)
	state.Streams[StreamID{Account: "$G", Name: "S"}].Config.Replicas = 3
	l.store.Query = func(context.Context) (Server, error) { return state, nil }

	outline := l.scan(Request{}).Outlines[0]

	l.Expect(seqset.Unpack(outline.Unrecorded)).To(gomega.Equal(seqset.Between(1, 10)))
	l.Expect(outline.Trimmed).To(gomega.BeEmpty())
}

// The lost block can have no other message that the stream still needs, so its last one must show the loss.
func TestMarkerOfALostNewestBlockIsNoDeletion(t *testing.T) {
	const last = 500
	for name, laterMessages := range map[string]int{"idle": 0, "written again": 1} {
		t.Run(name, func(t *testing.T) {
			l := start(t, os.Getenv(realnats.ProgramVariable), "")
			l.create(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1})
			for i := range last {
				l.publish("S", i)
			}
			_, blocks := l.stop()
			l.ok(nil, os.Remove(blocks[len(blocks)-1]))
			l.startServer()
			l.Eventually(l.js.Stream, time.Minute).WithArguments(t.Context(), "S").ShouldNot(gomega.BeNil())
			for i := range laterMessages {
				l.publish("S", last+i)
			}
			state, err := Query(t.Context(), l.server.URL)
			l.ok(nil, err)
			state.Streams[StreamID{Account: "$G", Name: "S"}].Config.Replicas = 3
			l.store.Query = func(context.Context) (Server, error) { return state, nil }

			outline := l.scan(Request{}).Outlines[0]

			l.Expect(seqset.Unpack(outline.Unrecorded)).To(gomega.ConsistOf(gomega.HaveField("Last", uint64(last))))
		})
	}
}
