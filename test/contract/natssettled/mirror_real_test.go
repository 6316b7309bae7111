//go:build integration

package natssettled

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var mirrorConfig = jetstream.StreamConfig{
	Name: "MIRROR", Replicas: 3, Mirror: &jetstream.StreamSource{Name: "ORIGIN", FilterSubject: "origin.wanted"},
}

// brokenMirror is a cluster in which both followers of a mirror have a write error.
type brokenMirror struct {
	peers
	js jetstream.JetStream
}

// breakMirror starts a mirror of a stream that begins at sequence 10. The empty mirror's leader moves to that sequence
// without its followers, so they cannot apply the gap that comes next. A filter makes that gap without a race.
func breakMirror(t *testing.T) brokenMirror {
	t.Helper()
	g := gomega.NewWithT(t)
	m := brokenMirror{peers: start(t, 3, 0)}
	m.wait("the meta group", healthy)
	m.mesh()
	m.js = m.connect()

	origin := jetstream.StreamConfig{Name: "ORIGIN", Subjects: []string{"origin.*"}, Replicas: 3, FirstSeq: 10}
	g.Expect(realnats.CreateStream(t.Context(), m.js, origin)).NotTo(gomega.BeNil())
	g.Expect(realnats.CreateStream(t.Context(), m.js, mirrorConfig)).NotTo(gomega.BeNil())
	g.Eventually(m.mirrorState, timeout, pollInterval).Should(gomega.HaveField("LastSeq", uint64(9)))

	must.Succeed(t, realnats.Publish(t.Context(), m.js, "origin.other", 1, 1))
	must.Succeed(t, realnats.Publish(t.Context(), m.js, "origin.wanted", 2, 2))
	m.waitForWriteErrors()
	return m
}

func (m brokenMirror) waitForWriteErrors() settled.Verdict {
	m.Helper()
	return m.wait("two write errors", func(_ settled.Observation, v settled.Verdict) bool {
		return len(v.WriteFailed) == 2
	})
}

func (m brokenMirror) mirrorState() (jetstream.StreamState, error) {
	ctx, cancel := context.WithTimeout(m.Context(), 2*time.Second)
	defer cancel()

	stream, err := m.js.Stream(ctx, mirrorConfig.Name)
	if err != nil {
		return jetstream.StreamState{}, err
	}
	return stream.CachedInfo().State, nil
}

// This pins a defect of nats-server and its remedy. See "Defects of nats-server" in docs/reference/nats-limits.md.
func TestWriteErrorOfAMirrorOutlastsRestartsAndEndsWithItsDeletion(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	m := breakMirror(t)

	for _, server := range m.servers {
		must.Succeed(t, server.Stop())
		must.Succeed(t, server.Start())
		m.waitForWriteErrors()
	}

	// The status finds the stream by these facts.
	mirror := settled.Group{Account: realnats.Accounts[0], Stream: mirrorConfig.Name}
	verdict := m.waitForWriteErrors()
	g.Expect(verdict.Replicas[mirror].Size).To(gomega.Equal(3))
	for _, server := range verdict.WriteFailed {
		g.Expect(verdict.Servers[server].Health.Groups[mirror]).
			To(gomega.HaveSuffix("write error: expected sequence does not match store"))
	}

	m.deleteMirror()

	// The same mirror meets the same gap.
	g.Expect(realnats.CreateStream(t.Context(), m.js, mirrorConfig)).NotTo(gomega.BeNil())
	m.waitForWriteErrors()
	m.deleteMirror()

	afterGap := mirrorConfig
	afterGap.Mirror = &jetstream.StreamSource{Name: "ORIGIN", FilterSubject: "origin.wanted", OptStartSeq: 11}
	g.Expect(realnats.CreateStream(t.Context(), m.js, afterGap)).NotTo(gomega.BeNil())
	must.Succeed(t, realnats.Publish(t.Context(), m.js, "origin.other", 3, 3))
	must.Succeed(t, realnats.Publish(t.Context(), m.js, "origin.wanted", 4, 4))

	m.wait("both messages on every replica", func(o settled.Observation, v settled.Verdict) bool {
		complete := lists.Filter(v.Replicas[mirror].Replicas, func(r replicas.Replica) bool { return r.Last.Min == 13 })
		return healthy(o, v) && len(complete) == 3
	})
}

// deleteMirror repeats the request, because the servers drop it while they elect a meta leader.
func (m brokenMirror) deleteMirror() {
	m.Helper()
	gomega.NewWithT(m.T).Eventually(func() error { return m.js.DeleteStream(m.Context(), mirrorConfig.Name) }).
		WithTimeout(timeout).WithPolling(pollInterval).
		Should(gomega.Or(gomega.Succeed(), gomega.MatchError(jetstream.ErrStreamNotFound)))
	m.wait("the end of the write errors", healthy)
}

// connect returns a client of the first server, which outlasts its restarts.
func (r peers) connect() jetstream.JetStream {
	r.Helper()
	login := nats.UserInfo(realnats.Accounts[0], realnats.Accounts[0])
	conn, err := nats.Connect(r.servers[0].Client, login, nats.MaxReconnects(-1), nats.ReconnectWait(pollInterval))
	must.Succeed(r.T, err)
	r.Cleanup(conn.Close)

	js, err := jetstream.New(conn)
	must.Succeed(r.T, err)
	return js
}
