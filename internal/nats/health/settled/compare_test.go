package settled

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

func TestRulesCoverWhatEachServerAppliesForItself(t *testing.T) {
	type stream = monitorapi.Stream
	addConsumer := func(s *stream) { s.Consumers = append(s.Consumers, monitorapi.Consumer{Name: "watcher"}) }
	for name, tc := range map[string]struct {
		retention           string
		edit                func(*stream)
		changes, leavesGaps bool
	}{
		"age":         {edit: func(s *stream) { s.Config.MaxAge = 1 }, changes: true},
		"count":       {edit: func(s *stream) { s.Config.MaxMsgs = 1 }, changes: true},
		"size":        {edit: func(s *stream) { s.Config.MaxBytes = 1 }, changes: true},
		"transform":   {edit: func(s *stream) { s.Config.Transform.Destination = "x" }, changes: true},
		"per subject": {edit: func(s *stream) { s.Config.MaxMsgsPer = 1 }, changes: true, leavesGaps: true},
		"TTLs":        {edit: func(s *stream) { s.Config.AllowMsgTTL = true }, changes: true, leavesGaps: true},
		"rollups":     {edit: func(s *stream) { s.Config.AllowRollup = true }, changes: true, leavesGaps: true},
		"retention":   {edit: func(s *stream) { s.Config.Retention = "interest" }, changes: true, leavesGaps: true},
		"replicas":    {edit: func(s *stream) { s.Config.Replicas = 5 }},
		"consumer":    {edit: addConsumer},
		"worker":      {retention: "workqueue", edit: addConsumer, leavesGaps: true},
		"interest":    {retention: "interest", edit: addConsumer, changes: true, leavesGaps: true},
		"watcher": {
			retention: "interest", changes: true, leavesGaps: true,
			edit: func(s *stream) { s.Ephemeral = []monitorapi.EphemeralConsumer{{Name: "x"}} },
		},
		"filter": {
			retention: "interest", edit: func(s *stream) { s.Consumers[0].Config.Filter = "x" }, changes: true, leavesGaps: true,
		},
	} {
		s := stream{
			Config:    &monitorapi.StreamConfig{Retention: tc.retention},
			Consumers: []monitorapi.Consumer{{Name: "billing", Config: &monitorapi.ConsumerConfig{}}},
		}
		before := rulesOf(s)

		tc.edit(&s)

		if after := rulesOf(s); (after != before) != tc.changes || after.LeaveGaps != tc.leavesGaps {
			t.Errorf("%s: got %+v after %+v", name, after, before)
		}
	}
}

// busyObservation has a stream whose follower is one message behind its leader.
func busyObservation(last uint64) Observation {
	o := Observation{JetStream: true}
	for i, name := range []string{"a", "b"} {
		meta := Report{Raft: true, Leader: "a", Replicas: 2, Members: []Member{{Name: "b", Current: true}}}
		stream := meta
		stream.Group = Group{Stream: "orders"}
		stream.LastSeq = last - uint64(i)
		stream.Contents = new(replicas.Sample(1, stream.LastSeq, stream.LastSeq))
		answer := Answer{ServerFacts: ServerFacts{ID: name}, JetStreamUp: true, Reports: []Report{meta, stream}}
		o.Servers = append(o.Servers, Server{Name: name, Answer: fact.Known(answer)})
	}
	return o
}

func TestSlowObservationProvesNoDifference(t *testing.T) {
	const timeout = 20 * time.Second
	for name, tc := range map[string]struct {
		second    time.Duration
		isSettled bool
	}{
		"the second poll is faster":      {second: 5 * time.Second, isSettled: true},
		"the second poll is interrupted": {second: 12 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			duration := 12 * time.Second
			last := uint64(0)

			verdict := poll(ctx, func() (Observation, func()) {
				select {
				case <-ctx.Done():
					return Observation{}, func() {}
				case <-time.After(duration):
				}
				duration = tc.second
				last += 100
				return busyObservation(last), func() {}
			})

			stream := verdict.Replicas[Group{Stream: "orders"}]
			if !verdict.Known {
				t.Errorf("%s: verdict.Known = false, want true", name)
			}
			if verdict.Settled != tc.isSettled {
				t.Errorf("%s: verdict.Settled = %t, want %t", name, verdict.Settled, tc.isSettled)
			}
			if stream.IsProven() {
				t.Errorf("%s: stream.IsProven() = true, want false", name)
			}
		})
	}
}

func TestDiscardPolicySeparatesOnlyFullReplicas(t *testing.T) {
	rules := func(discard string) replicas.Rules {
		return rulesOf(monitorapi.Stream{Config: &monitorapi.StreamConfig{MaxMsgs: 100, Discard: discard}})
	}

	for messages, want := range map[uint64]bool{10: false, 100: true} {
		replica := replicas.Replica{State: replicas.Current}
		replica.Messages.Max = messages
		separates := func(before, after string) bool {
			return replicas.Change{}.With(rules(before), rules(after)).CanHaveTrimmed(replica)
		}

		if separates("old", "new") != want || separates("new", "old") != want {
			t.Errorf("with %d messages, a changed policy separates the replicas: want %t", messages, want)
		}
	}
}

func TestPositionBeyondTheStreamBlamesOnlyAMinority(t *testing.T) {
	for positions, want := range map[[3]uint64]string{
		{9, 9, 9}:    "",
		{73, 9, 9}:   v1beta1.ReasonRaftStateCorrupt,
		{9, 9, 73}:   v1beta1.ReasonRaftStateCorrupt,
		{73, 73, 73}: v1beta1.ReasonConsumerAhead,
		{73, 73, 9}:  v1beta1.ReasonConsumerAhead,
	} {
		consumer := replicas.Group{Size: 3, Leader: "0"}
		g := merged{}
		g.Position = positions[0]
		for i, position := range positions {
			consumer.Replicas = append(consumer.Replicas, replicas.Replica{Server: strconv.Itoa(i), State: replicas.Current})
			g.holders = append(g.holders, holder{Report: &Report{Position: position}})
		}

		if got := compareWithEnd(consumer, g, 20).Reason; got != want {
			t.Errorf("%v: got %q, want %q", positions, got, want)
		}
	}
}

func TestOverrunIsJudgedWhileAnotherServerIsDown(t *testing.T) {
	const ackFloor = 73
	current := func(server string, first uint64) replicas.Replica {
		replica := replicas.Replica{Server: server, State: replicas.Current}
		replica.First.Max = first
		return replica
	}

	for name, c := range map[string]struct {
		stream       []replicas.Replica
		isImpossible bool
	}{
		"the third server is down": {stream: []replicas.Replica{current("leader", 1), current("own", 1)}, isImpossible: true},
		"the messages expired":     {stream: []replicas.Replica{current("leader", 74), current("own", 74)}},
		"expired on one server":    {stream: []replicas.Replica{current("leader", 1), current("own", 1), current("3", 74)}},
		"its own replica lags":     {stream: []replicas.Replica{current("leader", 1), {Server: "own"}}},
		"the leader is down":       {stream: []replicas.Replica{current("own", 1), current("3", 1)}},
	} {
		verdict := Verdict{Replicas: map[Group]replicas.Group{{}: {Size: 3, Leader: "leader", Replicas: c.stream}}}

		got := verdict.hasImpossibleOverrun(holder{name: "own", Report: &Report{Overrun: ackFloor}})

		if got != c.isImpossible {
			t.Errorf("%s: impossible = %t, want %t", name, got, c.isImpossible)
		}
	}
}
