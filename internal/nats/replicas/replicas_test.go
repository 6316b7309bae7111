package replicas

import (
	"fmt"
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
	full, hole, bucket, empty := has(1, 100, 100), has(1, 100, 80), has(1, 100, 50), has(101, 100, 0)
	growing, limited := has(1, 100, 100, 1, 200, 200), has(1, 100, 100, 101, 200, 100)
	later, larger, unloaded := full, full, in(Unloaded, full)
	later.LastTime, larger.Bytes = time.Unix(1, 0), 1
	const agree, unknown = "agree", "unknown"
	for name, tc := range map[string]struct {
		group Group
		want  string
	}{
		"equal":                   {of(full, full, full), agree},
		"read at other instants":  {of(growing, has(1, 90, 90, 1, 100, 100), has(1, 200, 200, 1, 210, 210)), agree},
		"purge in flight":         {of(empty, has(1, 100, 100, 101, 100, 0), empty), agree},
		"empty mirror":            {of(empty, has(0, 0, 0), has(201, 200, 0)), agree},
		"clock skew":              {of(expiring(full), expiring(has(11, 100, 90)), expiring(full)), agree},
		"lost start at age limit": {of(expiring(full), has(95, 100, 6), expiring(full)), "MessagesMissing b ac"},
		"ahead without contact":   {of(full, in(Unknown, has(1, 120, 120)), full), "ReplicasDiverged b ac"},
		"advancing behind":        {of(growing, has(1, 10, 10, 1, 20, 20), growing), unknown},
		"copying":                 {of(full, in(Unknown, has(1, 10, 10)), full), unknown},
		"replaying deletions":     {of(hole, in(Lagging, full), hole), unknown},
		"hole":                    {of(full, hole, full), "MessagesMissing b ac"},
		"hole in the leader":      {of(hole, full, full), "MessagesMissing a bc"},
		"one message":             {of(full, has(1, 100, 99), full), "MessagesMissing b ac"},
		"hole under load":         {of(growing, has(1, 105, 104, 1, 205, 204), growing), "MessagesMissing b ac"},
		"hole and age limit":      {of(expiring(full), has(3, 100, 90), full), "MessagesMissing b ac"},
		"lost start":              {of(growing, has(3, 100, 98, 3, 200, 198), growing), "MessagesMissing b ac"},
		"lost everything":         {of(bucket, empty, bucket), "MessagesMissing b ac"},
		"hole and count limit":    {of(limited, has(1, 110, 100, 91, 200, 100), limited), "MessagesMissing b ac"},
		"older messages instead":  {of(has(21, 100, 80), hole, has(21, 100, 80)), "ReplicasDiffer b ac"},
		"copied hole":             {of(hole, hole, full), "ReplicasDiffer ab c"},
		"two replicas":            {of(full, hole), "ReplicasDiffer b a"},
		"bucket":                  {of(bucket, has(1, 100, 40), bucket), "ReplicasDiffer b ac"},
		"bucket without start":    {of(bucket, has(61, 100, 30), bucket), "ReplicasDiffer b ac"},
		"none intact":             {of(hole, has(51, 100, 50)), "ReplicasDiffer ab "},
		"ahead of the leader":     {of(full, in(Lagging, has(1, 120, 120)), full), "ReplicasDiverged b ac"},
		"overtaken":               {of(growing, in(Lagging, has(1, 50, 50)), growing), "ReplicasDiverged b ac"},
		"other last message":      {of(full, later, full), "ReplicasDiverged b ac"},
		"other size":              {of(full, larger, full), "ReplicasDiffer b ac"},
		"unloaded":                {of(full, in(Unloaded, has(1, 5, 5)), full), "RaftStateCorrupt b ac"},
		"unloaded and ahead":      {of(full, in(Unloaded, has(1, 120, 120)), full), "ReplicasDiverged b ac"},
		"unloaded and a hole":     {of(full, unloaded, hole), "ReplicasDiffer bc a"},
		"half unloaded":           {of(in(Unknown, full), unloaded), "ReplicasDiverged b a"},
	} {
		g, got := tc.group, unknown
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
		{v1beta1.ReasonMessagesMissing, "b", "ac", "a", "ac", ""},
		{v1beta1.ReasonMessagesMissing, "b", "ac", "b", "abc", ""},
		{v1beta1.ReasonReplicasDiffer, "bc", "a", "a", "abc", "a"},
		{v1beta1.ReasonReplicasDiffer, "ab", "", "a", "ab", "ab"},
		{v1beta1.ReasonReplicasDiverged, "b", "ac", "a", "abc", "b"},
		{v1beta1.ReasonConsumerAhead, "", "", "a", "", ""},
	} {
		f := Finding{tc.reason, strings.Split(tc.damaged, ""), strings.Split(tc.intact, "")}
		for server := range strings.SplitSeq("abcd", "") {
			removal := f.BlocksRemoval(server, tc.leader)
			restart := IsSole(v1beta1.DamagedStream{Reason: f.Reason, Damaged: f.Damaged, Intact: f.Intact}, server)
			if removal != strings.Contains(tc.removal, server) || restart != strings.Contains(tc.restart, server) {
				t.Errorf("%+v: %s has a blocked removal: %t, and restart: %t", tc, server, removal, restart)
			}
		}
	}
}
