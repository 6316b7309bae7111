package metadatarepair

import (
	"slices"
	"testing"
	"time"
)

const recent, old = "2026-01-02T01:00:01Z", "2026-01-02T01:00:00Z"

var (
	now                           = time.Date(2026, 1, 3, 0, 0, 0, 0, time.UTC)
	intact, behind, damaged, away = Peer{Up: true}, Peer{Up: true, Behind: true}, Peer{Damaged: true}, Peer{}
)

func TestStart(t *testing.T) {
	for name, c := range map[string]struct {
		in   Input
		peer Peer
		want Next
	}{
		"damage alone":              {Input{Crashing: true, Damaged: true, Factor: 3}, intact, AwaitRequest},
		"lost":                      {Input{Requested: true, Lost: true, Factor: 3}, intact, AwaitRequest},
		"working":                   {Input{Requested: true, Factor: 3}, intact, Begin},
		"working, peer damaged":     {Input{Requested: true, Factor: 3}, damaged, AwaitPeers},
		"working, peer behind":      {Input{Requested: true, Factor: 3}, behind, AwaitPeers},
		"crashing, peer damaged":    {Input{Requested: true, Crashing: true, Factor: 3}, damaged, Begin},
		"incomplete, peer behind":   {Input{Requested: true, Damaged: true, Factor: 3}, behind, Begin},
		"peer unreachable":          {Input{Requested: true, Damaged: true, Factor: 2}, away, AwaitPeers},
		"the peer is not a replica": {Input{Requested: true, Factor: 1}, away, Begin},
	} {
		c.in.Peers = []Peer{intact, c.peer}
		if Decide(c.in) != c.want {
			t.Errorf("%s: got %s, want %s", name, Decide(c.in), c.want)
		}
	}
}

func TestSource(t *testing.T) {
	in := func(zone string) Peer { return Peer{Damaged: true, Zone: zone} }
	for name, c := range map[string]struct {
		factor, spread int
		peers          []Peer
		choice         string
		want           Next
	}{
		"intact peers":             {3, 1, []Peer{intact, behind}, "", Refill},
		"peers despite consent":    {3, 1, []Peer{intact, damaged}, recent, Refill},
		"unreachable peer":         {3, 1, []Peer{away, damaged}, recent, AwaitPeers},
		"all damaged":              {3, 1, []Peer{damaged, damaged}, "", AwaitConsent},
		"all damaged, old":         {3, 1, []Peer{damaged, damaged}, old, Restore},
		"one zone of two":          {2, 2, []Peer{in("a"), intact}, "", Refill},
		"two zones of two":         {2, 2, []Peer{in("b"), intact}, "", AwaitConsent},
		"unknown zones":            {3, 3, []Peer{damaged, damaged, intact}, "", AwaitConsent},
		"recent beside intact":     {2, 1, []Peer{damaged, intact}, recent, Restore},
		"old beside intact":        {2, 1, []Peer{damaged, intact}, old, AwaitConsent},
		"old without replicas":     {1, 1, []Peer{intact}, old, Restore},
		"single node":              {1, 0, nil, "", AwaitConsent},
		"single node, unchecked":   {1, 0, nil, "2026-01-02T12:00:00Z", AwaitConsent},
		"single node, no snapshot": {1, 0, nil, NoSnapshot, Restore},
	} {
		if got := Decide(Input{
			Step: Preparing, Requested: true, Stopped: true, Task: TaskSucceeded, Zone: "a", Now: now,
			Factor: c.factor, Spread: c.spread, Peers: c.peers, Snapshots: []string{recent, old}, Choice: c.choice,
		}); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestStaleReadsNeedConsent(t *testing.T) {
	for step, proceeds := range map[string]Next{"": Begin, Preparing: Refill} {
		for _, c := range []struct {
			quorum  int
			peer    Peer
			allowed bool
			want    Next
		}{
			{0, damaged, false, proceeds},
			{1, intact, false, AwaitClients},
			{1, intact, true, proceeds},
			{1, damaged, false, AwaitClients},
			{2, intact, false, proceeds},
			{2, damaged, false, AwaitClients},
		} {
			if got := Decide(Input{
				Step: step, Requested: true, Damaged: true, Stopped: true, Factor: 3, Peers: []Peer{intact, c.peer},
				ReadQuorum: c.quorum, AllowsStaleReads: c.allowed,
			}); got != c.want {
				t.Errorf("step %q, %+v: got %s", step, c, got)
			}
		}
	}
}

func TestSteps(t *testing.T) {
	for want, inputs := range map[Next][]Input{
		Abandon: {
			{Step: Preparing, Stopped: true},
			{Step: Replacing, Requested: true, Lost: true},
			{Step: CatchingUp, Requested: true, Crashing: true, Damaged: true},
			{Step: CatchingUp, Crashing: true},
		},
		Stop:      {{Step: Preparing, Requested: true, Factor: 3}, {Step: Replacing, Requested: true}},
		StartTask: {{Step: Preparing, Requested: true, Stopped: true}, {Step: Replacing, Requested: true, Stopped: true}},
		AwaitTask: {
			{Step: Preparing, Requested: true, Stopped: true, Task: TaskIdle, Choice: NoSnapshot},
			{Step: Replacing, Requested: true, Stopped: true, Task: TaskIdle},
			{Step: Replacing, Stopped: true, Task: TaskRunning},
		},
		DeleteTask: {{Step: Replacing, Task: TaskIdle}},
		Restart:    {{Step: Replacing, Requested: true, Task: TaskSucceeded}, {Step: Replacing}},
		AwaitCatchUp: {
			{Step: CatchingUp},
			{Step: CatchingUp, Requested: true, Damaged: true},
			{Step: CatchingUp, Requested: true, Crashing: true},
		},
		Finish: {{Step: CatchingUp, CaughtUp: true}},
	} {
		for _, in := range inputs {
			if got := Decide(in); got != want {
				t.Errorf("%+v: got %s, want %s", in, got, want)
			}
		}
	}
}

func TestOnlyTimesAreSnapshots(t *testing.T) {
	if got := (Input{Snapshots: []string{"../x", old}}).Choices(); !slices.Equal(got, []string{old, NoSnapshot}) {
		t.Errorf("got %q", got)
	}
}

func TestRepairStopsNoRunningNodeThatCouldNotReturn(t *testing.T) {
	in := Input{Requested: true, Factor: 1, Unschedulable: true}
	if got := Decide(in); got != AwaitNode {
		t.Errorf("running node: got %s, want %s", got, AwaitNode)
	}

	in.Crashing = true
	if got := Decide(in); got != Begin {
		t.Errorf("crashing node: got %s, want %s", got, Begin)
	}
}
