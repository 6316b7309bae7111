//go:build integration

package natssettled

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// An absence takes a server away from its peers. comeBack lets it receive the messages of clients again.
type absence func(*testing.T, *network, *realnats.Server) (comeBack func())

var absences = map[string]absence{
	"freeze": func(t *testing.T, _ *network, server *realnats.Server) func() {
		t.Helper()
		must.Succeed(t, server.Freeze())
		return func() { must.Succeed(t, server.Thaw()) }
	},
	// After a partition, each TCP connection resumes at its own next retransmission.
	"partition": func(_ *testing.T, n *network, server *realnats.Server) func() {
		n.delay(server.Name, everyRoute)
		return func() { n.delay(server.Name, raftRoute) }
	},
}

// This pins a defect of nats-server. See "Defects of nats-server" in docs/reference/nats-limits.md. A leader that
// returns still subscribes to its stream until it learns of its successor, and refuses updates from its own old state.
// The chaos test tolerates such refusals only after these two faults.
func TestReturningLeaderRefusesAnUpdateThatItsSuccessorApplies(t *testing.T) {
	tier.FullOnly(t)
	for name, leave := range absences {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t)
			r := startWith(t, 3, 0, n.relayRoutes)
			r.createStream(jetstream.StreamConfig{Name: "S", MaxMsgsPerSubject: 1})

			// After about half the freezes, the returning leader learns of its successor first.
			const rounds = 20
			for round := 1; round <= rounds; round++ {
				value := fmt.Sprint("round ", round)
				err := r.updateAsLeaderReturns(n, leave, value)
				t.Logf("%s: the update's error is %v", value, err)

				if isRevisionMismatch(err) {
					r.expectLastValue(value)
					return
				}
			}
			t.Errorf("no update was refused in %d rounds", rounds)
		})
	}
}

// isRevisionMismatch reports whether a key-value client would return the error as ErrKeyRevisionMismatch.
func isRevisionMismatch(err error) bool {
	refusal, isAnswer := errors.AsType[*jetstream.APIError](err)
	return isAnswer && (refusal.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence ||
		refusal.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequenceConstant)
}

// updateAsLeaderReturns makes one compare-and-set with the right revision, and returns the first answer to it.
func (r peers) updateAsLeaderReturns(n *network, leave absence, value string) error {
	r.Helper()
	r.wait("the servers", healthy)
	former := r.awaitLeader(r.connect(), r.servers)
	others := slices.DeleteFunc(slices.Clone(r.servers), func(s *realnats.Server) bool { return s == former })
	bystander := r.connectTo(others[0])

	comeBack := leave(r.T, n, former)
	defer n.delay(former.Name, noRoute)
	successor := r.awaitLeader(bystander, others)
	js := r.connectTo(successor)
	missed := must.Return(js.Publish(r.Context(), "S", []byte("missed by the former leader")))(r.T)

	// A slow follower decides the race between the two answers.
	follower := others[1-slices.Index(others, successor)]
	n.delay(follower.Name, raftRoute)
	defer n.delay(follower.Name, noRoute)
	update := must.Return(js.PublishAsync("S", []byte(value),
		jetstream.WithExpectLastSequencePerSubject(missed.Sequence)))(r.T)
	must.Succeed(r.T, js.Conn().Flush())
	comeBack()

	select {
	case err := <-update.Err():
		return err
	case <-update.Ok():
		return nil
	case <-time.After(3 * time.Second): // less than the election timeout
		return nats.ErrTimeout
	}
}

func (r peers) connectTo(server *realnats.Server) jetstream.JetStream {
	r.Helper()
	return peers{T: r.T, servers: []*realnats.Server{server}}.connect()
}

// awaitLeader waits until one of the candidates leads the stream S.
func (r peers) awaitLeader(js jetstream.JetStream, candidates []*realnats.Server) *realnats.Server {
	r.Helper()
	var at int
	gomega.NewWithT(r.T).Eventually(func() (int, error) {
		ctx, cancel := context.WithTimeout(r.Context(), 500*time.Millisecond)
		defer cancel()
		stream, err := js.Stream(ctx, "S")
		if err != nil {
			return -1, err
		}
		leader := stream.CachedInfo().Cluster.Leader
		at = slices.IndexFunc(candidates, func(s *realnats.Server) bool { return s.Name == leader })
		return at, nil
	}, timeout, pollInterval).ShouldNot(gomega.Equal(-1))
	return candidates[at]
}

func (r peers) expectLastValue(want string) {
	r.Helper()
	r.wait("the servers", healthy)
	stream := must.Return(r.connect().Stream(r.Context(), "S"))(r.T)
	gomega.NewWithT(r.T).Eventually(stream.GetLastMsgForSubject, timeout, pollInterval).WithArguments(r.Context(), "S").
		Should(gomega.HaveField("Data", []byte(want)))
}
