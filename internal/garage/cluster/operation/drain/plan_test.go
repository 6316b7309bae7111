package drain

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestRequeueInterval(t *testing.T) {
	for _, c := range []struct {
		at    Phase
		after time.Duration
		what  func(*driver) bool
		want  time.Duration
	}{
		{
			at:    PhaseCopyingBlocks,
			after: time.Second,
			what:  func(d *driver) bool { return d.plan.Action != nil },
			want:  2 * time.Second,
		},
		{
			at:    PhaseMovingMetadata,
			after: time.Second,
			what:  func(d *driver) bool { return len(d.plan.Gates) > 0 && d.plan.Action == nil },
			want:  10 * time.Second,
		},
		{
			at:    PhaseWaitingForBlockGC,
			after: idleGrace,
			what:  func(d *driver) bool { return d.plan.Phase == PhaseWaitingForBlockGC },
			want:  30 * time.Second,
		},
		{
			at:    PhaseWaitingForBlockGC,
			after: 615 * time.Second,
			what:  func(d *driver) bool { return d.plan.Phase == PhaseWaitingForBlockGC },
			want:  22 * time.Second,
		},
		{
			at:    PhaseWaitingForBlockGC,
			after: 635 * time.Second,
			what:  func(d *driver) bool { return d.plan.Phase == PhaseWaitingForBlockGC },
			want:  10 * time.Second,
		},
		{at: end, after: 0, what: func(d *driver) bool { return d.plan.Proved }, want: time.Minute},
	} {
		d := advanceTo(t, c.at)
		d.now = d.now.Add(c.after)
		d.decide()
		if !c.what(d) || d.plan.RequeueAfter != c.want {
			t.Errorf("in %s: %+v requeues after %s, want %s", c.at, d.plan, d.plan.RequeueAfter, c.want)
		}
	}
}

func TestEarliestEnd(t *testing.T) {
	d := advanceTo(t, PhaseRemovingRole)
	d.decide()
	if want := start.Add(610*time.Second + 30*time.Second); !d.plan.Earliest.Equal(want) {
		t.Errorf("at the start: %s, want %s", d.plan.Earliest, want)
	}

	d = advanceTo(t, PhaseMovingMetadata)
	d.expect(time.Minute, PhaseMovingMetadata, "", GateEmpty)
	if want := start.Add(610*time.Second + 30*time.Second); d.plan.Journal.SettledAt.IsZero() ||
		!d.plan.Earliest.Equal(want) {
		t.Errorf("with rows left: %s, want %s", d.plan.Earliest, want)
	}

	editState(&d.w, source, empty)
	d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)
	if want := d.now.Add(610*time.Second + 30*time.Second); !d.plan.Earliest.Equal(want) {
		t.Errorf("with none left: %s, want %s", d.plan.Earliest, want)
	}
}

func TestNewestLayout(t *testing.T) {
	silent := func(m *Member) { m.State = fact.Unknown[MemberState]("no answer") }
	staging := func(m *Member) {
		reported, _ := m.State.Get()
		reported.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(2))}
		m.State = fact.Known(reported)
	}

	roleless := func(m *Member) {
		reported, _ := m.State.Get()
		reported.Layout.Roles = slices.DeleteFunc(slices.Clone(reported.Layout.Roles),
			func(r adminapi.NodeRole) bool { return r.ID == id(0) })
		m.State = fact.Known(reported)
	}

	newer := func(m *Member) {
		reported, _ := m.State.Get()
		reported.Layout.Version = 2
		m.State = fact.Known(reported)
	}

	for name, c := range map[string]struct {
		change  func([]Member)
		without adminapi.NodeID
		teller  adminapi.NodeID
		staged  int
	}{
		"all agree":                {teller: id(0)},
		"the first is unreachable": {change: func(m []Member) { silent(&m[0]) }, teller: id(1)},
		"the first is the source":  {without: id(0), teller: id(1)},
		"the first is behind":      {change: func(m []Member) { newer(&m[1]) }, teller: id(1)},
		"the first has no role":    {change: func(m []Member) { roleless(&m[0]) }, teller: id(1)},
		"staging on the first":     {change: func(m []Member) { staging(&m[0]) }, teller: id(0), staged: 1},
		"staging on the second":    {change: func(m []Member) { staging(&m[1]) }, teller: id(0)},
		"all unreachable": {
			change: func(m []Member) {
				silent(&m[0])
				silent(&m[1])
			},
		},
		"only the source responds": {change: func(m []Member) { silent(&m[0]) }, without: id(1)},
	} {
		t.Run(name, func(t *testing.T) {
			members := []Member{member(0), member(1)}
			if c.change != nil {
				c.change(members)
			}

			at, writer := newestLayout(members, c.without)
			if writer != c.teller || len(at.Staged) != c.staged {
				t.Errorf("writer %s, layout %+v; want %s, %d staged", writer, at, c.teller, c.staged)
			}
		})
	}
}

// A drain does not wait for an unreachable node that has no role yet.
func TestNodesWithoutARoleDoNotCount(t *testing.T) {
	d := advanceTo(t, PhaseMovingMetadata)
	joining := member(8)
	joining.State = fact.Unknown[MemberState]("no answer")
	d.w.Members = append(d.w.Members, joining)
	editState(&d.w, source, empty)
	d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)
}

// With AssumeConsistent, an external destination is neither queried nor repaired.
func TestExternalDestinationsAreSkipped(t *testing.T) {
	d := advanceTo(t, PhaseMovingMetadata)
	d.w.AssumeConsistent = true
	d.w.Members[2].External = true
	d.w.Members[2].State = fact.Unknown[MemberState]("it is not asked")
	editState(&d.w, source, empty)

	for i := range 2 {
		d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)
		editState(&d.w, i, repaired(3))
	}
	d.expect(time.Second, PhaseCopyingBlocks, "", GateCopied)
	d.expect(idleGrace, PhaseWaitingForBlockGC, "", GateDelays)
}

func TestClearedBlockErrorsCountUntilTheRetry(t *testing.T) {
	worker := adminapi.Worker{
		Name: adminapi.ResyncWorker + "1", QueueLength: fact.Known[uint64](1), PersistentErrors: fact.Known[uint64](1),
	}
	state := MemberState{Workers: []adminapi.Worker{worker, {Name: adminapi.ResyncBuffer}}}
	state.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{ResyncQueue: 1})

	if why := blockErrors("a", state); len(why) != 1 || why[0] != "a"+" has blocks that failed to resync" {
		t.Errorf("the node is blocked by %q", why)
	}
}

func TestOnlyDanglingBlockErrorsAreIgnored(t *testing.T) {
	worker := adminapi.Worker{
		Name: adminapi.ResyncWorker + "1", QueueLength: fact.Known[uint64](2), PersistentErrors: fact.Known[uint64](2),
	}
	for name, c := range map[string]struct {
		counted          uint64
		listed, dangling int
		blocks           bool
	}{
		"all dangling":              {counted: 2, listed: 2, dangling: 2, blocks: false},
		"one is needed":             {counted: 2, listed: 2, dangling: 1, blocks: true},
		"one failed after counting": {counted: 1, listed: 2, dangling: 1, blocks: true},
		"one awaits its retry":      {counted: 1, listed: 1, dangling: 1, blocks: true},
		"one is no longer listed":   {counted: 2, listed: 1, dangling: 1, blocks: true},
	} {
		state := MemberState{
			Workers:     []adminapi.Worker{worker, {Name: adminapi.ResyncBuffer}},
			BlockErrors: make([]adminapi.BlockError, c.listed), Dangling: c.dangling,
		}
		state.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{ResyncErrors: c.counted})

		if why := blockErrors("a", state); len(why) > 0 != c.blocks {
			t.Errorf("%s: the node is blocked by %q", name, why)
		}
	}
}
