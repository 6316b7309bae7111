//go:build integration

package natssettled

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// These tests pin how a restart interacts with a stream's limits. See "Defects of nats-server" and "Differences between
// replicas" in docs/reference/nats-limits.md.

// batchSize is the number of messages that publishBatch sends.
const batchSize = 100

func onEachVersion(t *testing.T, test func(*testing.T)) {
	t.Helper()
	tier.FullOnly(t)
	for version, program := range realnats.Programs(t) {
		t.Run(version, func(t *testing.T) {
			t.Setenv(realnats.ProgramVariable, program)
			test(t)
		})
	}
}

func (r peers) publishBatch(js jetstream.JetStream, subject string) {
	r.Helper()
	for range batchSize {
		_, err := js.Publish(r.Context(), subject, nil)
		must.Succeed(r.T, err)
	}
}

// liftLimits removes a stream's limits on the age and per subject. It waits for the elections after a server's stop.
func (r peers) liftLimits(js jetstream.JetStream, stream jetstream.Stream) {
	r.Helper()
	config := stream.CachedInfo().Config
	config.MaxAge = 0
	config.MaxMsgsPerSubject = -1

	gomega.NewWithT(r.T).Eventually(func() error {
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		_, err := js.UpdateStream(ctx, config)
		return err
	}, timeout, pollInterval).Should(gomega.Succeed())
}

// counts returns the number of messages in each server's replica, once all of them end with the sequence last.
func (r peers) counts(name string, last uint64) (counts []uint64) {
	r.Helper()
	gomega.NewWithT(r.T).Eventually(func() []uint64 {
		counts = nil
		for _, server := range r.servers {
			page, _ := monitorapi.Client{}.Jsz(r.Context(), server.URL, 0, len(realnats.Accounts)+1)
			for _, account := range page.Accounts {
				for _, stream := range account.Streams {
					if stream.Name == name && stream.State.LastSeq == last {
						counts = append(counts, stream.State.Messages)
					}
				}
			}
		}
		return counts
	}, timeout, pollInterval).Should(gomega.HaveLen(len(r.servers)), name)
	return counts
}

// The server loads the stream with its old settings, and copies the missed messages before it learns of the new ones.
func TestReturningServerAppliesALimitPerSubjectThatWasLifted(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := start(t, 3, 0)
		js, edited := r.createStream(jetstream.StreamConfig{Name: "edited", MaxMsgsPerSubject: 3})
		r.createStream(jetstream.StreamConfig{Name: "unedited", MaxMsgsPerSubject: 3})
		r.wait("the streams", healthy)
		for _, name := range []string{"edited", "unedited"} {
			g.Expect(realnats.Lead(t.Context(), js, name, r.servers[0].Name)).NotTo(gomega.BeNil())
		}

		away := r.servers[2]
		must.Succeed(t, away.Stop())
		r.liftLimits(js, edited)
		r.publishBatch(js, "edited")
		r.publishBatch(js, "unedited")
		must.Succeed(t, away.Start())
		r.wait("the server to be back", healthy)

		g.Expect(r.counts("unedited", batchSize)).To(gomega.Equal([]uint64{3, 3, 3}))
		all := uint64(batchSize)
		g.Expect(r.counts("edited", all)).To(gomega.HaveExactElements(all, all, gomega.BeNumerically("<", all)))

		t.Log("While that replica leads, a client misses a message that was acknowledged after the edit.")
		stream, err := realnats.Lead(t.Context(), js, "edited", away.Name)
		must.Succeed(t, err)
		g.Expect(stream.GetMsg(t.Context(), 1)).Error().To(gomega.MatchError(jetstream.ErrMsgNotFound))
	})
}

func TestReturningServerAppliesAnAgeLimitThatWasLifted(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		const maxAge = 20 * time.Second // longer than an election
		g := gomega.NewWithT(t)
		r := start(t, 3, 0)
		js, _ := r.createStream(jetstream.StreamConfig{Name: "origin"})
		_, sourced := r.createStream(jetstream.StreamConfig{
			Name: "sourced", Sources: []*jetstream.StreamSource{{Name: "origin"}}, MaxAge: maxAge,
		})
		r.publishBatch(js, "origin")
		g.Expect(r.counts("sourced", batchSize)).To(gomega.HaveEach(uint64(batchSize)))
		expiry := time.Now().Add(maxAge)

		away := r.servers[2]
		must.Succeed(t, away.Stop())
		r.liftLimits(js, sourced)
		g.Eventually(time.Now, 2*maxAge).Should(gomega.BeTemporally(">", expiry))
		must.Succeed(t, away.Start())
		r.wait("the server to be back", healthy)

		g.Expect(r.counts("origin", batchSize)).To(gomega.HaveEach(uint64(batchSize)))
		g.Expect(r.counts("sourced", batchSize)).To(gomega.Equal([]uint64{batchSize, batchSize, 0}))
	})
}

// The server copies the missed messages before it learns of their consumer, and so finds no interest in them.
func TestReturningServerDropsTheMessagesOfANewConsumer(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := start(t, 3, 0)
		names := []string{"A", "B", "C", "D"} // the settings can also arrive first
		var js jetstream.JetStream
		for _, name := range names {
			js, _ = r.createStream(jetstream.StreamConfig{Name: name, Retention: jetstream.InterestPolicy})
			g.Expect(realnats.Lead(t.Context(), js, name, r.servers[0].Name)).NotTo(gomega.BeNil())
		}

		away := r.servers[2]
		must.Succeed(t, away.Stop())
		for _, name := range names {
			g.Eventually(func() (jetstream.Consumer, error) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				return js.CreateOrUpdateConsumer(ctx, name, jetstream.ConsumerConfig{Durable: "idle"})
			}, timeout, pollInterval).ShouldNot(gomega.BeNil())
			r.publishBatch(js, name)
		}
		must.Succeed(t, away.Start())
		r.wait("the server to be back", healthy)

		all := uint64(batchSize)
		counts := lists.Map(names, func(name string) []uint64 { return r.counts(name, all) })
		g.Expect(counts).To(gomega.ContainElement(gomega.HaveExactElements(all, all, gomega.BeNumerically("<", all))))
	})
}

// A limit deletes a message without a record, and the server recovers its messages under the new settings.
func TestKilledServerRevivesWhatALiftedLimitHadRemoved(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := startWith(t, 3, 0, func(config map[string]any) {
			config["jetstream"].(map[string]any)["sync_interval"] = "always"
		})
		js, stream := r.createStream(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 3})
		r.publishBatch(js, "S")
		g.Expect(r.counts("S", batchSize)).To(gomega.Equal([]uint64{3, 3, 3}))
		r.liftLimits(js, stream)
		r.publishBatch(js, "S")
		before := r.counts("S", 2*batchSize)

		killed := r.servers[2]
		must.Succeed(t, killed.Kill())
		must.Succeed(t, killed.Start())
		r.wait("the server to be back", healthy)

		g.Expect(r.counts("S", 2*batchSize)).To(gomega.Equal([]uint64{before[0], before[1], 2 * batchSize}))
	})
}

func TestRestartAppliesTheAgeLimitToMessagesThatNeverExpire(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := start(t, 1, 0)
		markerTTLs := map[string]time.Duration{"plain": 0, "marked": time.Second}
		for name, markerTTL := range markerTTLs {
			js, stream := r.createStream(jetstream.StreamConfig{
				Name: name, MaxAge: time.Second, AllowMsgTTL: true, SubjectDeleteMarkerTTL: markerTTL,
			})
			lasting := &nats.Msg{Subject: name, Header: nats.Header{jetstream.MsgTTLHeader: {"never"}}}
			g.Expect(js.PublishMsg(t.Context(), lasting)).NotTo(gomega.BeNil())
			g.Expect(js.Publish(t.Context(), name, nil)).NotTo(gomega.BeNil())

			g.Eventually(func() (*jetstream.RawStreamMsg, error) {
				return stream.GetLastMsgForSubject(t.Context(), name)
			}, timeout, pollInterval).Should(gomega.HaveField("Sequence", uint64(1)), "only the later message expires")
		}

		must.Succeed(t, r.servers[0].Stop())
		must.Succeed(t, r.servers[0].Start())
		r.wait("the server to be back", healthy)

		g.Expect(r.counts("plain", 2)).To(gomega.Equal([]uint64{0}))
		g.Expect(r.counts("marked", 2)).To(gomega.Equal([]uint64{1}))
	})
}

// A restart thus takes nothing from a message whose TTL is merely longer than the age limit.
func TestRunningServerAppliesTheAgeLimitToALongerTTL(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		r := start(t, 1, 0)
		js, _ := r.createStream(jetstream.StreamConfig{Name: "S", MaxAge: time.Second, AllowMsgTTL: true})

		must.Return(js.Publish(t.Context(), "S", nil, jetstream.WithMsgTTL(time.Hour)))(t)

		gomega.NewWithT(t).Eventually(r.stateOf, timeout, pollInterval).WithArguments(r.servers[0], "S").
			Should(gomega.And(gomega.HaveField("LastSeq", uint64(1)), gomega.HaveField("Messages", uint64(0))))
	})
}

func TestRestartRefusesAPushConsumerThatInheritsAnAckLimit(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		g := gomega.NewWithT(t)
		r := start(t, 1, 0)
		js, stream := r.createStream(jetstream.StreamConfig{Name: "S", Retention: jetstream.InterestPolicy})
		must.Return(stream.CreatePushConsumer(t.Context(),
			jetstream.ConsumerConfig{Durable: "push", DeliverSubject: "out", AckPolicy: jetstream.AckNonePolicy}))(t)
		r.publishBatch(js, "S")
		config := stream.CachedInfo().Config
		config.ConsumerLimits.MaxAckPending = 100
		must.Return(js.UpdateStream(t.Context(), config))(t)
		verdict := r.wait("the edit", healthy)
		g.Expect(verdict.Hazards(r.servers[0].Name)).
			To(gomega.ConsistOf(gomega.HaveField("Stream.InvalidConsumers", []string{"push"})))

		must.Succeed(t, r.servers[0].Stop())
		must.Succeed(t, r.servers[0].Start())

		g.Eventually(os.ReadFile, timeout, pollInterval).WithArguments(r.servers[0].Log()).
			Should(gomega.ContainSubstring("consumer requires ack policy for max ack pending"))
		r.wait("the server to be back", healthy)
		r.publishBatch(r.connect(), "S")
		g.Expect(r.stateOf(r.servers[0], "S").Consumers).To(gomega.BeZero())
		g.Expect(r.counts("S", 2*batchSize)).To(gomega.ConsistOf(gomega.BeNumerically("<=", batchSize)))
	})
}

// A memory replica starts empty, and replays the Raft log under the present transform. The old messages then share a
// subject, and so a limit, that they never had.
func TestRestartAppliesANewTransformToOldMessagesInMemory(t *testing.T) {
	onEachVersion(t, func(t *testing.T) {
		t.Helper()
		const perSubject = 3
		r := start(t, 3, 0)
		js, stream := r.createStream(jetstream.StreamConfig{
			Name: "S", Subjects: []string{"a", "b"}, Storage: jetstream.MemoryStorage, MaxMsgsPerSubject: perSubject,
		})
		r.wait("the stream", healthy)
		must.Return(realnats.Lead(t.Context(), js, "S", r.servers[0].Name))(t)
		r.publishBatch(js, "a")
		r.publishBatch(js, "b")
		config := stream.CachedInfo().Config
		config.SubjectTransform = &jetstream.SubjectTransformConfig{Source: "b", Destination: "a"}
		must.Return(js.UpdateStream(t.Context(), config))(t)

		must.Succeed(t, r.servers[2].Stop())
		must.Succeed(t, r.servers[2].Start())
		r.wait("the server to be back", healthy)

		gomega.NewWithT(t).Expect(r.counts("S", 2*batchSize)).
			To(gomega.Equal([]uint64{2 * perSubject, 2 * perSubject, perSubject}))
	})
}
