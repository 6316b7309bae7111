package replicas

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// has returns a current replica from triples of first sequence, last sequence and message count.
func has(replies ...uint64) Replica {
	c := Sample(replies[0], replies[1], replies[2])
	for i := 3; i < len(replies); i += 3 {
		c = Sample(replies[i], replies[i+1], replies[i+2]).Join(c)
	}
	return Replica{State: Current, Contents: c}
}

func in(state State, r Replica) Replica {
	r.State = state
	return r
}

func expiring(r Replica) Replica {
	r.Expiring = true
	return r
}

// of returns a group on the servers a, b and so on, which a leads if it is current.
func of(all ...Replica) Group {
	g := Group{Size: len(all), Replicas: all}
	for i := range all {
		all[i].Server = string(rune('a' + i))
	}
	if all[0].State == Current {
		g.Leader = "a"
	}
	return g
}

func TestCompare(t *testing.T) {
	full := has(1, 100, 100)
	hole := has(1, 100, 80)
	bucket := has(1, 100, 50)
	empty := has(101, 100, 0)
	growing := has(1, 100, 100, 1, 200, 200)
	limited := has(1, 100, 100, 101, 200, 100)
	later := full
	larger := full
	unloaded := in(Unloaded, full)
	later.LastTime = time.Unix(1, 0)
	larger.Bytes = 1

	const agree, unknown = "agree", "unknown"
	for name, tc := range map[string]struct {
		group Group
		want  string
	}{
		"equal": {group: of(full, full, full), want: agree},
		"read at other instants": {
			group: of(growing, has(1, 90, 90, 1, 100, 100), has(1, 200, 200, 1, 210, 210)),
			want:  agree,
		},
		"purge in flight": {group: of(empty, has(1, 100, 100, 101, 100, 0), empty), want: agree},
		"empty mirror":    {group: of(empty, has(0, 0, 0), has(201, 200, 0)), want: agree},
		"clock skew":      {group: of(expiring(full), expiring(has(11, 100, 90)), expiring(full)), want: agree},
		"lost start at age limit": {
			group: of(expiring(full), has(95, 100, 6), expiring(full)),
			want:  "MessagesMissing b ac",
		},
		"ahead without contact": {group: of(full, in(Unknown, has(1, 120, 120)), full), want: "ReplicasDiverged b ac"},
		"advancing behind":      {group: of(growing, has(1, 10, 10, 1, 20, 20), growing), want: unknown},
		"copying":               {group: of(full, in(Unknown, has(1, 10, 10)), full), want: unknown},
		"replaying deletions":   {group: of(hole, in(Lagging, full), hole), want: unknown},
		"hole":                  {group: of(full, hole, full), want: "MessagesMissing b ac"},
		"hole in the leader":    {group: of(hole, full, full), want: "MessagesMissing a bc"},
		"one message":           {group: of(full, has(1, 100, 99), full), want: "MessagesMissing b ac"},
		"hole under load": {
			group: of(growing, has(1, 105, 104, 1, 205, 204), growing),
			want:  "MessagesMissing b ac",
		},
		"hole and age limit": {group: of(expiring(full), has(3, 100, 90), full), want: "MessagesMissing b ac"},
		"lost start": {
			group: of(growing, has(3, 100, 98, 3, 200, 198), growing),
			want:  "MessagesMissing b ac",
		},
		"lost everything": {group: of(bucket, empty, bucket), want: "MessagesMissing b ac"},
		"hole and count limit": {
			group: of(limited, has(1, 110, 100, 91, 200, 100), limited),
			want:  "MessagesMissing b ac",
		},
		"older messages instead": {group: of(has(21, 100, 80), hole, has(21, 100, 80)), want: "ReplicasDiffer b ac"},
		"copied hole":            {group: of(hole, hole, full), want: "ReplicasDiffer ab c"},
		"two replicas":           {group: of(full, hole), want: "ReplicasDiffer b a"},
		"bucket":                 {group: of(bucket, has(1, 100, 40), bucket), want: "ReplicasDiffer b ac"},
		"bucket without start":   {group: of(bucket, has(61, 100, 30), bucket), want: "ReplicasDiffer b ac"},
		"none intact":            {group: of(hole, has(51, 100, 50)), want: "ReplicasDiffer ab "},
		"ahead of the leader":    {group: of(full, in(Lagging, has(1, 120, 120)), full), want: "ReplicasDiverged b ac"},
		"overtaken": {
			group: of(growing, in(Lagging, has(1, 50, 50)), growing),
			want:  "ReplicasDiverged b ac",
		},
		"other last message":  {group: of(full, later, full), want: "ReplicasDiverged b ac"},
		"other size":          {group: of(full, larger, full), want: "ReplicasDiffer b ac"},
		"unloaded":            {group: of(full, in(Unloaded, has(1, 5, 5)), full), want: "RaftStateCorrupt b ac"},
		"unloaded and ahead":  {group: of(full, in(Unloaded, has(1, 120, 120)), full), want: "ReplicasDiverged b ac"},
		"unloaded and a hole": {group: of(full, unloaded, hole), want: "ReplicasDiffer bc a"},
		"half unloaded":       {group: of(in(Unknown, full), unloaded), want: "ReplicasDiverged b a"},
	} {
		g := tc.group
		got := unknown
		g.Finding = g.Compare()

		if g.Agrees() {
			got = agree
		} else if g.Reason != "" {
			got = fmt.Sprintf("%s %s %s", g.Reason, strings.Join(g.Damaged, ""), strings.Join(g.Intact, ""))
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}

	silent := of(full, full)
	silent.Size = 3
	if silent.Agrees() || growing.Samples != 2 {
		t.Error("a group agrees without one of its replicas, or replies are not counted")
	}
}

func TestProtectedServers(t *testing.T) {
	for _, tc := range []struct{ reason, damaged, intact, leader, removal, restart string }{
		{reason: v1beta1.ReasonMessagesMissing, damaged: "b", intact: "ac", leader: "a", removal: "ac"},
		{reason: v1beta1.ReasonMessagesMissing, damaged: "b", intact: "ac", leader: "b", removal: "abc"},
		{reason: v1beta1.ReasonReplicasDiffer, damaged: "bc", intact: "a", leader: "a", removal: "abc", restart: "a"},
		{reason: v1beta1.ReasonReplicasDiffer, damaged: "ab", leader: "a", removal: "ab", restart: "ab"},
		{reason: v1beta1.ReasonReplicasDiverged, damaged: "b", intact: "ac", leader: "a", removal: "abc", restart: "b"},
		{reason: v1beta1.ReasonConsumerAhead, leader: "a"},
	} {
		f := Finding{Reason: tc.reason, Damaged: strings.Split(tc.damaged, ""), Intact: strings.Split(tc.intact, "")}
		for server := range strings.SplitSeq("abcd", "") {
			removal := f.BlocksRemoval(server, tc.leader)
			restart := IsSole(v1beta1.DamagedStream{Reason: f.Reason, Damaged: f.Damaged, Intact: f.Intact}, server)
			if removal != strings.Contains(tc.removal, server) || restart != strings.Contains(tc.restart, server) {
				t.Errorf("%+v: %s has a blocked removal: %t, and restart: %t", tc, server, removal, restart)
			}
		}
	}
}

func TestAbsentUpTo(t *testing.T) {
	for name, test := range map[string]struct {
		peer Contents
		want uint64
	}{
		"the same":              {peer: Sample(1, 3, 3), want: math.MaxUint64},
		"empty, but ends later": {peer: Sample(10, 9, 0), want: math.MaxUint64},
		"one more":              {peer: Sample(1, 4, 4), want: 0},
		"only a later one":      {peer: Sample(8, 8, 1), want: 7},
		"no counters":           {want: 0},
	} {
		g := Group{Replicas: []Replica{{Server: "a", Contents: Sample(1, 3, 3)}, {Server: "b", Contents: test.peer}}}

		if got := g.AbsentUpTo("a"); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
