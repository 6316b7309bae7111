package settled

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

var (
	metaGroup     = Group{}
	ordersStream  = Group{Account: "A1", Stream: "ORDERS"}
	auditConsumer = Group{Account: "A1", Stream: "ORDERS", Consumer: "audit"}
)

// groupReport returns one member's report of an R3 group.
func groupReport(group Group, leader string, members ...Member) Report {
	return Report{Group: group, AccountName: "shop", Replicas: 3, Raft: true, Leader: leader, Members: members}
}

// singleReport returns the report of an R1 group.
func singleReport(group Group, leader string) Report {
	return Report{Group: group, AccountName: "shop", Replicas: 1, Leader: leader}
}

// withLastSeq sets the replica's last sequence.
func (r Report) withLastSeq(last uint64) Report {
	r.LastSeq = last
	return r
}

func good(name string) Member    { return Member{Name: name, Current: true} }
func behind(name string) Member  { return Member{Name: name} }
func offline(name string) Member { return Member{Name: name, Offline: true} }

func up(name string, reports ...Report) Server {
	return Server{
		Name: name, Answer: fact.Known(Answer{
			ServerFacts: ServerFacts{ID: "id-" + name}, JetStreamUp: true, Reports: reports,
		}),
	}
}

func down(name string) Server {
	return Server{Name: name, Answer: fact.Known(Answer{ServerFacts: ServerFacts{ID: "id-" + name}})}
}

func silent(name string) Server { return Server{Name: name} }

// follows returns a follower's report. Its member list is unreliable and must be ignored.
func follows(group Group, leader string) Report {
	return groupReport(group, leader, behind("a"), behind("c"))
}

// three returns servers a, b and c with additional reports. a is the meta leader.
func three(a, b, c []Report) []Server {
	return []Server{
		up("a", append([]Report{groupReport(metaGroup, "a", good("b"), good("c"))}, a...)...),
		up("b", append([]Report{follows(metaGroup, "a")}, b...)...),
		up("c", append([]Report{follows(metaGroup, "a")}, c...)...),
	}
}

func TestCatchUpThatOnlyTheServerReportsBlocksChanges(t *testing.T) {
	for name, test := range map[string]struct {
		member   Member
		disputed bool
	}{
		"leader says current": {member: good("c"), disputed: true},
		"leader says behind":  {member: behind("c"), disputed: false},
	} {
		follower := []Report{follows(ordersStream, "b")}
		servers := three(follower, []Report{groupReport(ordersStream, "b", good("a"), test.member)}, follower)
		answer, _ := servers[2].Answer.Get()
		answer.Health.Groups = map[Group]string{ordersStream: "is not current: stream catching up"}
		servers[2].Answer = fact.Known(answer)
		got := Judge(Observation{Servers: servers, JetStream: true})

		none := func(string) bool { return false }
		if got.Settled {
			t.Errorf("%s: got.Settled = true, want false", name)
		}
		if got.SettledExcept(none) {
			t.Errorf("%s: got.SettledExcept(none) = true, want false; got = %+v", name, got)
		}
		if !got.SettledExcept(func(s string) bool { return s == "c" }) {
			t.Errorf("%s: got.SettledExcept(...) = false, want true; got = %+v", name, got)
		}
		if actual := got.Disputes("c"); actual != test.disputed {
			t.Errorf(`%s: got.Disputes("c") = %t, want %t; got = %+v`, name, actual, test.disputed, got)
		}
		if actual := got.CopiesStreams(); actual == test.disputed {
			t.Errorf("%s: got.CopiesStreams() = %t, want %t; got = %+v", name, actual, !test.disputed, got)
		}
		if actual := got.IgnoringDisputes().SettledExcept(none); actual != test.disputed {
			t.Errorf("%s: got.IgnoringDisputes().SettledExcept(none) = %t, want %t; got = %+v", name, actual, test.disputed, got)
		}
	}
}

func TestServerThatCopiesAnotherStreamIsNotDisputed(t *testing.T) {
	other := Group{Account: "A1", Stream: "OTHER"}
	for failure, want := range map[string]bool{"stream catching up": false, "": true} {
		follower := []Report{follows(ordersStream, "b"), follows(other, "b")}
		servers := three(follower, []Report{
			groupReport(ordersStream, "b", good("a"), good("c")), groupReport(other, "b", good("a"), behind("c")),
		}, follower)
		answer, _ := servers[2].Answer.Get()
		answer.Health.Groups = map[Group]string{ordersStream: "stream catching up", other: failure}
		servers[2].Answer = fact.Known(answer)

		got := Judge(Observation{Servers: servers, JetStream: true})
		if got.Disputes("c") != want || got.CopiesStreams() == want {
			t.Errorf("with the failure %q: %+v", failure, got)
		}
	}
}

func TestWaitingForALeaderIsNotCopying(t *testing.T) {
	other := Group{Account: "A1", Stream: "OTHER"}
	follower := follows(ordersStream, "b")
	servers := three([]Report{follower}, []Report{groupReport(ordersStream, "b", good("a"), good("c"))},
		[]Report{follower, follows(other, "")})
	answer, _ := servers[2].Answer.Get()
	answer.Health.Groups = map[Group]string{ordersStream: "stream catching up", other: "stream catching up"}

	servers[2].Answer = fact.Known(answer)
	if got := Judge(Observation{Servers: servers, JetStream: true}); !got.Disputes("c") {
		t.Errorf(`got.Disputes("c") = false, want true; got = %+v`, got)
	}
}

func TestJudge(t *testing.T) {
	const whole = "every Raft group has a leader and every member is current"
	all := []string{"a", "b", "c"}
	for name, tc := range map[string]struct {
		servers     []Server
		noJetStream bool
		want        Verdict // Known is true and Servers is that of all servers that answer, unless notKnown
		notKnown    bool
	}{
		"all groups current": {
			servers: three([]Report{
				follows(ordersStream, "b"),
			}, []Report{groupReport(ordersStream, "b", good("a"), good("c"))}, []Report{follows(ordersStream, "b")}),
			want: Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "a"},
		},
		"no server answers": {
			servers: []Server{silent("a"), silent("b")}, notKnown: true,
			want: Verdict{Reason: v1beta1.ReasonObservationFailed, Message: "no server answers", Silent: []string{"a", "b"}},
		},
		"no server should exist": {
			notKnown: true,
			want:     Verdict{Reason: v1beta1.ReasonObservationFailed, Message: "no server answers"},
		},
		"one silent server, healthy groups": {
			servers: []Server{
				up("a", groupReport(metaGroup, "a", good("b"), good("c"))), silent("b"), up("c", follows(metaGroup, "a")),
			},
			want: Verdict{
				Reason: v1beta1.ReasonServersSilent, Message: "b does not answer", Silent: []string{"b"}, MetaLeader: "a",
			},
		},
		"silent server with a persistent cause": {
			servers: []Server{
				up("a", groupReport(metaGroup, "a")), silent("b"), {Name: "c", Cause: "too much"}, {Name: "d", Cause: "that too"},
			},
			want: Verdict{
				Reason: v1beta1.ReasonServersSilent, Message: "b, c, d do not answer; c: too much",
				Silent: []string{"b", "c", "d"}, Cause: "; c: too much", CauseOf: "c", MetaLeader: "a",
			},
		},
		"a silent server outranks a leaderless group": {
			servers: []Server{silent("c"), up("a", groupReport(metaGroup, "")), silent("b")},
			want: Verdict{
				Reason: v1beta1.ReasonServersSilent, Message: "c, b do not answer", Silent: []string{"c", "b"},
				Groups: []Unsettled{{Group: "meta", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a"}}},
			},
		},
		"silent servers at the message limit": {
			servers: []Server{
				up("a", groupReport(metaGroup, "a")), silent("b"), silent("c"), silent("d"), silent("e"), silent("f"),
			},
			want: Verdict{
				Reason: v1beta1.ReasonServersSilent, Message: "b, c, d, e, f do not answer",
				Silent: []string{"b", "c", "d", "e", "f"}, MetaLeader: "a",
			},
		},
		"silent servers above the message limit": {
			servers: []Server{
				up("a", groupReport(metaGroup, "a")), silent("b"), silent("c"), silent("d"), silent("e"), silent("f"), silent("g"),
			},
			want: Verdict{
				Reason: v1beta1.ReasonServersSilent, Message: "b, c, d, e, f and 1 more do not answer",
				Silent: []string{"b", "c", "d", "e", "f", "g"}, MetaLeader: "a",
			},
		},
		"no server leads the meta group": {
			servers: []Server{
				up("a", groupReport(metaGroup, "")), up("b", groupReport(metaGroup, "")), up("c", groupReport(metaGroup, "")),
			},
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader",
				Groups: []Unsettled{{Group: "meta", Reason: v1beta1.ReasonGroupsLeaderless, Servers: all}},
			},
		},
		"reported meta leader is not a target": {
			servers: []Server{
				up("a", groupReport(metaGroup, "x")), up("b", groupReport(metaGroup, "x")), up("c", groupReport(metaGroup, "x")),
			},
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader",
				Groups: []Unsettled{{Group: "meta", Reason: v1beta1.ReasonGroupsLeaderless, Servers: all}},
			},
		},
		"two servers report meta leadership": {
			servers: []Server{up("a", groupReport(metaGroup, "a", good("b"))), up("b", groupReport(metaGroup, "b", good("a")))},
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader",
				Groups: []Unsettled{{Group: "meta", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a", "b"}}},
			},
		},
		"leader reported only by its followers": {
			servers: three([]Report{groupReport(ordersStream, "b", good("b"))},
				[]Report{groupReport(ordersStream, "a", good("a"))}, nil),
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader", MetaLeader: "a",
				Groups: []Unsettled{
					{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a", "b"}},
				},
			},
		},
		"a starting server names itself without a Raft node": {
			servers: three([]Report{{Group: ordersStream, AccountName: "shop", Replicas: 3, Leader: "a"}}, nil, nil),
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader", MetaLeader: "a",
				Groups: []Unsettled{{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a"}}},
			},
		},
		"a starting server does not displace the leader": {
			servers: three([]Report{{Group: ordersStream, AccountName: "shop", Replicas: 3, Leader: "a"}},
				[]Report{groupReport(ordersStream, "b", good("a"), good("c"))}, nil),
			want: Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "a"},
		},
		"replica count unknown": {
			servers: three([]Report{{Group: ordersStream, AccountName: "shop", Leader: "a"}}, nil, nil),
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader", MetaLeader: "a",
				Groups: []Unsettled{{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a"}}},
			},
		},
		"R1 groups, including a consumer on an R3 stream": {
			servers: three([]Report{
				follows(ordersStream, "b"), singleReport(auditConsumer, "a"),
			}, []Report{groupReport(ordersStream, "b", good("a"))},
				[]Report{singleReport(Group{Account: "A1", Stream: "NOTES"}, "c")}),
			want: Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "a"},
		},
		"R1 group without a leader": {
			servers: three(nil, nil, []Report{singleReport(auditConsumer, "")}),
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader", MetaLeader: "a",
				Groups: []Unsettled{
					{Group: "consumer shop/ORDERS/audit", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"c"}},
				},
			},
		},
		"same stream name in two accounts with the same name": {
			servers: three([]Report{groupReport(ordersStream, "a", good("b"))},
				[]Report{groupReport(Group{Account: "A2", Stream: "ORDERS"}, "b", good("a"))}, nil),
			want: Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "a"},
		},
		"a member is offline, another behind": {
			servers: three(nil, []Report{groupReport(ordersStream, "b", behind("a"), offline("c"))}, nil),
			want: Verdict{
				Lagging: []string{"stream shop/ORDERS"},
				Reason:  v1beta1.ReasonMembersOffline, Message: "1 Raft group has a member offline on c", MetaLeader: "a",
				Groups: []Unsettled{{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"c"}}},
			},
		},
		"a non-target member unsettles streams but not the meta group": {
			servers: []Server{
				up("a", groupReport(metaGroup, "a", offline("x"), behind("y")),
					groupReport(ordersStream, "a", behind("y"), behind("x"))),
			},
			want: Verdict{
				Reason:  v1beta1.ReasonGroupsCatchingUp,
				Message: "1 Raft group has a member on x, y that is not current", MetaLeader: "a",
				MetaMembers: []string{"a", "x", "y"}, MetaOffline: []string{"x", "y"},
				Groups: []Unsettled{
					{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"x", "y"}},
				},
			},
		},
		"members counted as current lack messages, or have no replica yet": {
			servers: three(
				[]Report{
					groupReport(ordersStream, "a", good("b"), good("c")).withLastSeq(9),
					groupReport(auditConsumer, "a", good("b"), good("c")),
				},
				[]Report{follows(ordersStream, "a").withLastSeq(8)}, nil,
			),
			want: Verdict{
				Reason:  v1beta1.ReasonGroupsCatchingUp,
				Message: "1 Raft group has a member on b, c that is not current", MetaLeader: "a",
				Groups: []Unsettled{
					{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"b", "c"}},
				},
			},
		},
		"members are ahead of the leader's observed sequence": {
			servers: three([]Report{
				groupReport(ordersStream, "a", good("b"), good("c")).withLastSeq(9),
			}, []Report{follows(ordersStream, "a").withLastSeq(9)}, []Report{follows(ordersStream, "a").withLastSeq(10)}),
			want: Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "a"},
		},
		"the leader's view of a non-target member is trusted": {
			servers: three([]Report{groupReport(ordersStream, "a", good("x")).withLastSeq(9)}, nil, nil),
			want:    Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "a"},
		},
		"empty mirror with an advanced sequence": {
			servers: three([]Report{func() Report {
				r := groupReport(ordersStream, "a", good("b"), good("c")).withLastSeq(9)
				r.Empty = true
				return r
			}()}, []Report{follows(ordersStream, "a")}, nil),
			want: Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "a"},
		},
		"scaled-up stream without members yet": {
			servers: three([]Report{groupReport(ordersStream, "a")}, []Report{follows(ordersStream, "a")}, nil),
			want: Verdict{
				Reason:  v1beta1.ReasonGroupsCatchingUp,
				Message: "1 Raft group has a member on b, c that is not current", MetaLeader: "a",
				Groups: []Unsettled{
					{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"b", "c"}},
				},
			},
		},
		"a leader is current and online regardless of its member list": {
			servers: three([]Report{groupReport(ordersStream, "a", offline("a"), good("b"), behind("c"))}, nil, nil),
			want: Verdict{
				Reason:  v1beta1.ReasonGroupsCatchingUp,
				Message: "1 Raft group has a member on c that is not current", MetaLeader: "a",
				Groups: []Unsettled{{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"c"}}},
			},
		},
		"sorted by severity, then kind, then name": {
			servers: []Server{
				up("c", groupReport(metaGroup, "c", offline("a"), good("b")),
					groupReport(Group{Account: "A1", Stream: "Z"}, "c", behind("b"))),
				up("b",
					groupReport(ordersStream, "b", offline("x"), offline("a")), groupReport(auditConsumer, "b", offline("c")),
					groupReport(Group{Account: "A1", Stream: "NOTES"}, "b", offline("c"))),
				up("a", follows(metaGroup, "c"), groupReport(Group{Account: "A1", Stream: "Z", Consumer: "z"}, "b")),
			},
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader", Down: []string{"b"}, MetaLeader: "c",
				Groups: []Unsettled{
					{Group: "consumer shop/Z/z", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a"}},
					{Group: "meta", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"a"}},
					{Group: "stream shop/NOTES", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"c"}},
					{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"a", "x"}},
					{Group: "consumer shop/ORDERS/audit", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"c"}},
					{Group: "stream shop/Z", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"b"}},
				},
			},
		},
		"the message covers only the worst reason and lists each server once": {
			servers: three([]Report{groupReport(ordersStream, "a", behind("b"), behind("c"))}, []Report{
				groupReport(Group{Account: "A1", Stream: "NOTES"}, "b", offline("x"), offline("c")),
				groupReport(auditConsumer, "b", offline("a"), offline("c")),
			}, nil),
			want: Verdict{
				Reason: v1beta1.ReasonMembersOffline, Message: "2 Raft groups have a member offline on a, c, x", MetaLeader: "a",
				Groups: []Unsettled{
					{Group: "stream shop/NOTES", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"c", "x"}},
					{Group: "consumer shop/ORDERS/audit", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"a", "c"}},
					{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"b", "c"}},
				},
			},
		},
		"JetStream is not up on a server": {
			servers: []Server{up("a", groupReport(metaGroup, "a", behind("b"))), down("b")},
			want: Verdict{
				Reason: v1beta1.ReasonMembersOffline, Message: "JetStream is not up on b", Down: []string{"b"}, MetaLeader: "a",
				Groups: []Unsettled{{Group: "meta", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"b"}}},
			},
		},
		"a server has not joined a meta group yet": {
			servers: []Server{up("a", groupReport(metaGroup, "a", good("b"))), up("b")},
			want: Verdict{
				Reason: v1beta1.ReasonMembersOffline, Message: "JetStream is not up on b", Down: []string{"b"}, MetaLeader: "a",
			},
		},
		"a leaderless group outranks JetStream being down": {
			servers: []Server{up("a", groupReport(metaGroup, "a", good("b")), groupReport(ordersStream, "b")), down("b")},
			want: Verdict{
				Reason: v1beta1.ReasonGroupsLeaderless, Message: "1 Raft group has no leader", Down: []string{"b"}, MetaLeader: "a",
				Groups: []Unsettled{{Group: "stream shop/ORDERS", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a"}}},
			},
		},
		"JetStream is down on all servers": {
			servers: []Server{down("a"), down("b")},
			want: Verdict{
				Reason: v1beta1.ReasonMembersOffline, Message: "JetStream is not up on a, b", Down: []string{"a", "b"},
			},
		},
		"a standalone server": {
			servers: []Server{up("a", singleReport(ordersStream, "a"), singleReport(auditConsumer, ""))},
			want: Verdict{
				Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: "the server answers and its JetStream is up",
			},
		},
		"a standalone server without JetStream up": {
			servers: []Server{down("a")},
			want:    Verdict{Reason: v1beta1.ReasonMembersOffline, Message: "JetStream is not up on a", Down: []string{"a"}},
		},
		"JetStream disabled": {
			servers: []Server{down("a"), down("b")}, noJetStream: true,
			want: Verdict{Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: "every server answers"},
		},
		"JetStream disabled, one silent server": {
			servers: []Server{down("a"), silent("b")}, noJetStream: true,
			want: Verdict{Reason: v1beta1.ReasonServersSilent, Message: "b does not answer", Silent: []string{"b"}},
		},
		"responding servers missing from the meta leader's list": {
			servers: []Server{
				up("a", follows(metaGroup, "b")), up("b", groupReport(metaGroup, "b", good("d"))),
				up("c", follows(metaGroup, "b")), up("d", follows(metaGroup, "b")),
			},
			want: Verdict{
				Settled: true, Reason: v1beta1.ReasonAllGroupsCurrent, Message: whole, MetaLeader: "b",
				OutsideMeta: []string{"a", "c"},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := tc.want
			want.Known = !tc.notKnown
			want.Servers = map[string]ServerFacts{}
			for _, server := range tc.servers {
				if answer, ok := server.Answer.Get(); ok {
					want.Servers[server.Name] = answer.ServerFacts
				}
			}
			got := Judge(Observation{JetStream: !tc.noJetStream, Servers: tc.servers})
			got.Replicas = nil // tested in packages replicas and damage

			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
		})
	}
}

func TestMessagesAreBounded(t *testing.T) {
	leader := groupReport(metaGroup, "server-0")
	servers := []Server{{}}
	for i := 1; i < 500; i++ {
		name := fmt.Sprintf("server-%d", i)
		leader.Members = append(leader.Members, behind(name))
		servers = append(servers, up(name, follows(metaGroup, "server-0")))
	}
	servers[0] = up("server-0", leader)

	const want = "1 Raft group has a member on server-1, server-2, server-3, server-4, server-5 and 494 more " +
		"that is not current"
	if got := Judge(Observation{JetStream: true, Servers: servers}).Message; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestJudgeDoesNotModifyInput(t *testing.T) {
	members := []Member{offline("x"), good("b")}
	Judge(Observation{
		JetStream: true, Servers: []Server{
			up("a", groupReport(metaGroup, "a", members...)), up("b", follows(metaGroup, "a")),
		},
	})

	if diff := cmp.Diff([]Member{offline("x"), good("b")}, members); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

func TestSurvivorThatLagsIsSeenBesideAnOfflineMember(t *testing.T) {
	group := Group{Account: "A", Stream: "S"}
	for survivor, lags := range map[Member]bool{good("b"): false, behind("b"): true} {
		leading := groupReport(group, "a", survivor, offline("c"))
		servers := three([]Report{leading}, []Report{follows(group, "a")}, nil)[:2]

		verdict := Judge(Observation{JetStream: true, Servers: servers})

		if (len(verdict.Lagging) > 0) != lags || verdict.mayClearSoon() != lags {
			t.Errorf("%+v: got %v", survivor, verdict.Lagging)
		}
	}
}
