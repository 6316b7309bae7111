package peers

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func id(c string) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(c, 64)) }

func sees(up ...string) fact.Fact[adminapi.ClusterStatus] {
	var status adminapi.ClusterStatus
	for _, c := range up {
		status.Nodes = append(status.Nodes, adminapi.NodeStatus{ID: id(c), Up: true})
	}
	return fact.Known(status)
}

func node(c string, up ...string) Node {
	return Node{Name: c, ID: id(c), Address: "10.0.0." + c + ":3901", Sees: sees(up...)}
}

func at(c string) string { return string(id(c)) + "@10.0.0." + c + ":3901" }

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		world Input
		want  []Request
	}{
		"fully connected": {world: Input{Nodes: []Node{node("1", "1", "2"), node("2", "1", "2")}}},
		"no connections": {
			world: Input{Nodes: []Node{node("1", "1"), node("2"), node("3", "3")}},
			want: []Request{
				{Node: "1", To: []string{at("2"), at("3")}},
				{Node: "2", To: []string{at("1"), at("3")}},
				{Node: "3", To: []string{at("1"), at("2")}},
			},
		},
		"one-way connection": {
			world: Input{Nodes: []Node{node("1", "1", "2"), node("2", "2")}},
			want:  []Request{{Node: "2", To: []string{at("1")}}},
		},
		"down peer is reconnected": {
			world: Input{Nodes: []Node{
				{
					Name: "1", ID: id("1"), Address: "10.0.0.1:3901",
					Sees: fact.Known(adminapi.ClusterStatus{Nodes: []adminapi.NodeStatus{{ID: id("2")}}}),
				},
				node("2", "1", "2"),
			}},
			want: []Request{{Node: "1", To: []string{at("2")}}},
		},
		"unreachable node gets no request": {
			world: Input{Nodes: []Node{{Name: "1", ID: id("1"), Address: "10.0.0.1:3901"}, node("2", "2")}},
			want:  []Request{{Node: "2", To: []string{at("1")}}},
		},
		"node without address stays isolated": {
			world: Input{Nodes: []Node{{Name: "1", ID: id("1"), Sees: sees("1")}, node("2", "2")}},
		},
		"static peers": {
			world: Input{Nodes: []Node{node("1", "1", "8")}, Static: []string{at("8"), at("9")}},
			want:  []Request{{Node: "1", To: []string{at("9")}}},
		},
		"static peer ID in upper case": {
			world: Input{
				Nodes:  []Node{{Name: "1", ID: id("1"), Address: "h:1", Sees: sees("a")}},
				Static: []string{strings.Repeat("A", 64) + "@h:2"},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, Decide(c.world)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

type fakeAPI struct {
	answers []adminapi.Connection
	err     error
}

func (t fakeAPI) ConnectClusterNodes(context.Context, ...string) ([]adminapi.Connection, error) {
	return t.answers, t.err
}

func TestActContinuesAfterErrors(t *testing.T) {
	members := map[string]fakeAPI{
		"1": {answers: []adminapi.Connection{{Connected: true}, {Problem: "refused"}}},
		"2": {err: errors.New("no answer")},
		"3": {answers: []adminapi.Connection{{Connected: true}}},
	}
	asked := make(chan string, 4)

	err := Act(t.Context(), func(node string) (API, error) {
		asked <- node
		if api, ok := members[node]; ok {
			return api, nil
		}
		return nil, errors.New("no address")
	}, []Request{
		{Node: "0"},
		{Node: "1", To: []string{"a", "b"}},
		{Node: "2", To: []string{"id@a:3901"}},
		{Node: "3", To: []string{"a"}},
	})

	if len(asked) != 4 {
		t.Errorf("len(asked) = %v, want 4: %+v", len(asked), asked)
	}
	if err == nil {
		t.Fatal("err = nil, want an error")
	}
	if err.Error() != "no address\n1 cannot connect to b: refused\n2 cannot connect to a:3901: no answer" {
		t.Errorf("err = %q, want %q",
			err, "no address\n1 cannot connect to b: refused\n2 cannot connect to a:3901: no answer")
	}
}
