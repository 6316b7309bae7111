package layout

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// theirs is a change staged by another writer.
var theirs = adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id(1))}}

// losing returns four nodes. The last is down and has lost its role, and the previous version is still active.
func losing() *fixture {
	f := settled(4)
	f.layout.Roles = f.layout.Roles[:3]
	f.node(3).Blocked = "it is draining"
	f.history = moved(4)
	f.history.Trackers = map[adminapi.NodeID]adminapi.Tracker{
		id(0): {Ack: 4, Sync: 3, SyncAck: 3}, id(1): {Ack: 4, Sync: 4, SyncAck: 3},
		id(2): {Ack: 4, Sync: 4, SyncAck: 3}, id(3): {Ack: 3, Sync: 3, SyncAck: 3},
	}
	f.down(3)
	return f
}

// down makes a node unreachable for the operator and its peers.
func (f *fixture) down(i int) {
	f.silent[f.node(i).Name] = "no answer"
	for j := range f.Nodes {
		name := f.node(j).Name
		was := f.own[f.node(j).Name]
		f.own[name] = func(v *View) {
			if was != nil {
				was(v)
			}
			for k := range v.Status.Nodes {
				if v.Status.Nodes[k].ID == id(i) {
					v.Status.Nodes[k].Up = false
				}
			}
		}
	}
}

// sees applies a further change to one node's view.
func (f *fixture) sees(i int, do func(*View)) {
	was := f.own[f.node(i).Name]
	f.own[f.node(i).Name] = func(v *View) {
		if was != nil {
			was(v)
		}
		do(v)
	}
}

func TestEvaluate(t *testing.T) {
	const (
		anyway = "; if it is permanently lost, also set garage.rajsingh.info/allow-missing-data to the current layout version"
		nodes  = "the set of nodes to skip changed after the request was accepted"
	)
	for name, c := range map[string]struct {
		given func() *fixture
		order Request
		// want is the refusal, "done", or the action that follows acceptance.
		want string
		// later is the verdict if the request was accepted for a different state.
		later string
	}{
		"no node reachable": {
			given: func() *fixture {
				f := settled(1)
				f.silent["g-storage-0"] = "no answer"
				return f
			},
			order: Request{Kind: RequestRevert},
			want:  "no node is reachable",
			later: "waits",
		},

		"revert foreign changes": {
			given: func() *fixture {
				f := settled(3)
				f.stage(theirs)
				return f
			},
			order: Request{Kind: RequestRevert},
			want:  "Withdraw 4: the staged changes are no longer wanted",
			later: "the staged changes were modified after the request was accepted: removal of node 0202020202020202",
		},
		"revert before the first layout": {
			given: func() *fixture {
				f := fresh(4)
				f.stage(theirs)
				f.node(3).Blocked = "identity conflict"
				return f
			},
			order: Request{Kind: RequestRevert},
			want:  "Withdraw 0: the staged changes are no longer wanted",
			later: "the staged changes were modified after the request was accepted: removal of node 0202020202020202",
		},
		"revert with nothing staged": {
			given: func() *fixture { return settled(3) }, order: Request{Kind: RequestRevert}, want: "done", later: "done",
		},
		"revert of the desired change": {
			given: func() *fixture {
				f := grown()
				f.stage(assigned(f, 3))
				return f
			},
			order: Request{Kind: RequestRevert},
			want:  "the staged changes match the spec and would be staged again",
			later: "the staged changes match the spec and would be staged again",
		},
		"revert with an unreachable member": {
			given: func() *fixture {
				f := settled(3)
				f.stage(theirs)
				f.silent["g-storage-2"] = "no answer"
				return f
			},
			order: Request{Kind: RequestRevert},
			want:  "g-storage-2: no answer",
			later: "waits",
		},

		"force without a missing node": {
			given: func() *fixture {
				f := fresh(4)
				f.node(3).ID = ""
				f.silent["g-storage-3"] = "no Pod"
				return f
			},
			order: Request{Kind: RequestForce},
			want:  "Apply 1: initial layout with g-storage-0, g-storage-1, g-storage-2",
			later: "the set of nodes for the initial layout changed after the request was accepted",
		},
		"force without a blocked node": {
			given: func() *fixture {
				f := fresh(4)
				f.node(1).Blocked = "identity conflict"
				return f
			},
			order: Request{Kind: RequestForce},
			want:  "Apply 1: initial layout with g-storage-0, g-storage-2, g-storage-3",
			later: "the set of nodes for the initial layout changed after the request was accepted",
		},
		"force below the replication factor": {
			given: func() *fixture {
				f := fresh(3)
				f.node(1).Blocked = "identity conflict"
				return f
			},
			order: Request{Kind: RequestForce},
			want:  "2 nodes are fewer than the replication factor of 3",
			later: "waits",
		},
		"force with foreign changes": {
			given: func() *fixture {
				f := fresh(3)
				f.own["g-storage-1"] = func(v *View) { v.Layout.Staged = theirs.Roles }
				return f
			}, order: Request{Kind: RequestForce},
			want:  "g-storage-1 has staged layout changes that the operator did not make: removal of node 0202020202020202",
			later: "waits",
		},
		"force after Garage rejected the layout": {
			given: func() *fixture {
				f := fresh(3)
				f.Journal = &Journal{Version: 1, Hash: Hash(assigned(f, 0, 1, 2)), Refused: "too few zones"}
				return f
			},
			order: Request{Kind: RequestForce}, want: "too few zones", later: "too few zones",
		},
		"force with an existing layout": {
			given: func() *fixture { return settled(3) }, order: Request{Kind: RequestForce},
			want: "done", later: "done",
		},
		"force a later change": {
			given: func() *fixture {
				f := settled(3)
				f.Nodes[0].Role.Zone = "elsewhere"
				return f
			},
			order: Request{Kind: RequestForce},
			want:  "a layout already exists; force-layout-apply only affects the initial layout", later: "done",
		},

		"skip a permanently lost node": {
			given: losing, order: Request{Kind: RequestSkip},
			want: "Skip 4: continuing without acknowledgement from 0404040404040404", later: nodes,
		},
		"skip all lagging nodes with allow-missing-data": {
			given: losing, order: Request{Kind: RequestSkip, AllowMissing: 4},
			want: "Skip 4 missing: continuing without acknowledgement from 0101010101010101, 0404040404040404", later: nodes,
		},
		"allow-missing-data for another version": {
			given: losing, order: Request{Kind: RequestSkip, AllowMissing: 3},
			want:  "allow-missing-data names version 3, but the current layout version is 4",
			later: "allow-missing-data names version 3, but the current layout version is 4",
		},
		"skip on a settled layout": {
			given: func() *fixture { return settled(3) }, order: Request{Kind: RequestSkip},
			want: "done", later: "done",
		},
		"skip when only live nodes lag": {
			given: func() *fixture {
				f := settled(3)
				f.history = moved(3)
				return f
			},
			order: Request{Kind: RequestSkip},
			want:  "the layout is not waiting for any dead node",
			later: "done",
		},
		"skip when the dead node has acknowledged": {
			given: func() *fixture {
				f := losing()
				f.history.Trackers[id(3)] = adminapi.Tracker{Ack: 4, Sync: 3, SyncAck: 3}
				return f
			},
			order: Request{Kind: RequestSkip}, want: "the layout is not waiting for any dead node", later: "done",
		},
		"skip a lagging live node with allow-missing-data": {
			given: func() *fixture {
				f := losing()
				f.history.Trackers[id(3)] = adminapi.Tracker{Ack: 4, Sync: 4, SyncAck: 3}
				return f
			},
			order: Request{Kind: RequestSkip, AllowMissing: 4},
			want:  "Skip 4 missing: continuing without acknowledgement from 0101010101010101", later: nodes,
		},
		"skip a node that may return": {
			given: func() *fixture {
				f := losing()
				f.node(3).MayReturn = "its Pod still exists"
				return f
			},
			order: Request{Kind: RequestSkip},
			want:  "g-storage-3 could come back: its Pod still exists" + anyway,
			later: "waits",
		},
		"skip a node that may return with allow-missing-data": {
			given: func() *fixture {
				f := losing()
				f.node(3).MayReturn = "its Pod still exists"
				return f
			},
			order: Request{Kind: RequestSkip, AllowMissing: 4},
			want:  "Skip 4 missing: continuing without acknowledgement from 0101010101010101, 0404040404040404",
			later: nodes,
		},
		"skip a node with a role": {
			given: func() *fixture {
				f := settled(4)
				f.history = losing().history
				f.down(3)
				return f
			},
			order: Request{Kind: RequestSkip},
			want: "g-storage-3 still has a role in the current layout, so skipping it would not unblock the " +
				"layout; if it is permanently lost, first remove its role from any Garage Pod: /garage layout " +
				"remove 0404040404040404; /garage layout apply --version 5", later: "waits",
		},
		"skip a node needed for the replication factor": {
			given: func() *fixture {
				f := settled(3)
				f.history = losing().history
				f.down(2)
				return f
			},
			order: Request{Kind: RequestSkip},
			want: "g-storage-2 still has a role in the current layout, so skipping it would not unblock the " +
				"layout, and Garage requires at least 3 storage nodes", later: "waits",
		},
		"skip a node without a GarageNode": {
			given: func() *fixture {
				f := losing()
				f.Nodes = f.Nodes[:3]
				return f
			},
			order: Request{Kind: RequestSkip},
			want:  "Skip 4: continuing without acknowledgement from 0404040404040404",
			later: nodes,
		},
		"skip a node that a member sees": {
			given: func() *fixture {
				f := losing()
				f.sees(2, func(v *View) { v.Status.Nodes[3].Up = true })
				return f
			},
			order: Request{Kind: RequestSkip}, want: "g-storage-2 sees g-storage-3, which g-storage-0 does not", later: "waits",
		},
		"skip a reachable node": {
			given: func() *fixture {
				f := losing()
				delete(f.silent, "g-storage-3")
				return f
			},
			order: Request{Kind: RequestSkip},
			want:  "g-storage-3 is reachable, but disconnected from the other nodes",
			later: "waits",
		},
		"skip with an unreachable member": {
			given: func() *fixture {
				f := losing()
				f.silent["g-storage-1"] = "no answer"
				return f
			},
			order: Request{Kind: RequestSkip, AllowMissing: 4},
			want:  "g-storage-1: no answer",
			later: "waits",
		},
		"skip ignores joining nodes": {
			given: func() *fixture {
				f := losing()
				f.Nodes = append(f.Nodes, Node{Name: "g-new", ID: id(7), Role: role("z1", gib), Blocked: "later"},
					Node{Name: "g-far", ID: id(8), External: true, Blocked: "later"})
				f.silent["g-new"] = "no answer"
				return f
			},
			order: Request{Kind: RequestSkip},
			want:  "Skip 4: continuing without acknowledgement from 0404040404040404", later: nodes,
		},
		"skip with differing versions": {
			given: func() *fixture {
				f := losing()
				f.sees(1, func(v *View) { v.Layout.Version = 3 })
				return f
			},
			order: Request{Kind: RequestSkip},
			want:  "g-storage-1 and g-storage-0 report different layouts",
			later: "waits",
		},
		"skip with differing roles": {
			given: func() *fixture {
				f := losing()
				f.sees(1, func(v *View) { v.Layout.Roles = v.Layout.Roles[1:] })
				return f
			}, order: Request{Kind: RequestSkip},
			want: "g-storage-1 and g-storage-0 report different layouts", later: "waits",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := c.given().input()
			if got := evaluate(in, c.order, ""); got != c.want {
				t.Errorf("%s\nwant\n%s", got, c.want)
			}
			if got := evaluate(in, c.order, "another"); got != c.later {
				t.Errorf("accepted for a different state: %s\nwant\n%s", got, c.later)
			}
		})
	}
}

// evaluate summarizes the verdict on a request, or the action that it leads to.
func evaluate(in Input, request Request, hash string) string {
	request.Hash = hash
	in.Request = &request

	verdict := Evaluate(in)
	switch {
	case verdict.Refused != "":
		return verdict.Refused
	case verdict.Done:
		return "done"
	case hash != "":
		ordered := describeAction(Decide(in))
		in.Request = nil
		if alone := describeAction(Decide(in)); alone != ordered {
			return ordered
		}
		return "waits"
	}
	return describeAction(Decide(accepted(in, verdict.Hash)))
}

// accepted returns the input with its request accepted for the given hash.
func accepted(in Input, hash string) Input {
	request := *in.Request
	request.Hash = hash
	in.Request = &request
	return in
}

func describeAction(plan Plan) string {
	if plan.Action == nil {
		return ""
	}
	missing := ""
	if plan.Action.AllowMissing {
		missing = " missing"
	}
	return string(plan.Action.Kind) + " " + string('0'+rune(plan.Action.Version)) + missing + ": " + plan.Action.For
}

// A request has no effect unless it was accepted with the matching kind and hash.
func TestRequestRequiresMatchingHash(t *testing.T) {
	staged := settled(3)
	staged.stage(theirs)
	waiting := fresh(4)
	waiting.node(3).Blocked = "identity conflict"

	for kind, f := range map[RequestKind]*fixture{RequestRevert: staged, RequestForce: waiting, RequestSkip: losing()} {
		in := f.input()
		in.Request = &Request{Kind: kind}
		hash := Evaluate(in).Hash
		if describeAction(Decide(accepted(in, hash))) == "" {
			t.Fatalf("accepted request %s produced no action", kind)
		}

		for _, request := range []*Request{nil, {Kind: kind}, {Kind: kind, Hash: "another"}, {Kind: "other", Hash: hash}} {
			in.Request = request
			if got := describeAction(Decide(in)); got != "" {
				t.Errorf("%s with %+v: %s", kind, request, got)
			}
		}
	}
}

func TestActSkips(t *testing.T) {
	for name, c := range map[string]struct {
		given func(*writer)
		calls string
	}{
		"state unchanged":    {given: func(*writer) {}, calls: "Skip 4 true"},
		"another node died":  {given: func(api *writer) { api.cluster.history.Trackers[id(7)] = adminapi.Tracker{Ack: 3} }},
		"dead node returned": {given: func(api *writer) { delete(api.cluster.silent, "g-storage-3") }},
	} {
		t.Run(name, func(t *testing.T) {
			api := &writer{cluster: losing(), meanwhile: map[string]func(){}}
			api.cluster.Request = &Request{Kind: RequestSkip, AllowMissing: 4}
			api.cluster.Request.Hash = Evaluate(api.cluster.input()).Hash
			action := Decide(api.cluster.input()).Action
			c.given(api)

			isStale, err := api.act(t, *action)
			if diff := cmp.Diff(c.calls, strings.Join(api.calls, " ")); diff != "" || err != nil {
				t.Errorf("calls (-want +got): %v\n%s", err, diff)
			}
			if isStale != (c.calls == "") {
				t.Errorf("stale: %t", isStale)
			}
		})
	}
}

func TestActRevertsOnRequest(t *testing.T) {
	api := &writer{cluster: settled(3), meanwhile: map[string]func(){}}
	api.cluster.stage(theirs)
	api.cluster.Request = &Request{Kind: RequestRevert, Hash: Hash(theirs)}
	_, err := api.act(t, *Decide(api.cluster.input()).Action)
	if err != nil {
		t.Fatalf("api.act() error = %v, want nil", err)
	}
	if strings.Join(api.calls, " ") != "Get Revert" {
		t.Errorf(`api.calls = %q, want "Get Revert"`, strings.Join(api.calls, " "))
	}
	if len(api.cluster.layout.Staged) != 0 {
		t.Errorf(
			"len(api.cluster.layout.Staged) = %v, want 0: %+v",
			len(api.cluster.layout.Staged),
			api.cluster.layout.Staged,
		)
	}
}

func TestDiscards(t *testing.T) {
	staged := settled(3)
	staged.stage(theirs)

	version := Decide(losing().input()).Version
	for name, c := range map[string]struct {
		fixture *fixture
		request Request
		want    string
	}{
		"revert":            {fixture: staged, request: Request{Kind: RequestRevert}, want: "^staged layout change "},
		"nothing to revert": {fixture: settled(3), request: Request{Kind: RequestRevert}, want: "^$"},
		"skip":              {fixture: losing(), request: Request{Kind: RequestSkip}, want: "^$"},
		"allow missing data": {
			fixture: losing(),
			request: Request{Kind: RequestSkip, AllowMissing: version},
			want:    "unsynced objects of node",
		},
	} {
		in := c.fixture.input()
		in.Request = &c.request
		lost, _ := Discards(in)
		if got := strings.Join(lost.Phrases(), ", "); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
