package drain

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateEmpty waits for the draining node to move its metadata to the other nodes.
var GateEmpty = wait.Gate{Name: "TablesEmpty", Patience: wait.Measured}

// verifyTablesEmpty passes when the source's tables and their queues are empty, and records since when. Seeing a row
// resets that time and all later evidence. A failed read resets nothing.
func verifyTablesEmpty(p *proof) stepResult {
	if p.source == nil {
		return blocked(p.Inspect(layout.GateAnswers.Closed(p.whySourceUnknown())))
	}
	return p.awaitEmptyTables([]*Member{p.source})
}

// awaitEmptyTables is verifyTablesEmpty for any nodes that have lost their roles.
func (p *proof) awaitEmptyTables(nodes []*Member) stepResult {
	for _, m := range nodes {
		left, unknown := nonEmptyTables(m)
		state, _ := m.State.Get()
		switch {
		case state.SlowCount:
			return p.awaitCount(m.Name, state)
		case unknown != "":
			return blocked(p.Inspect(layout.GateAnswers.Closed(unknown).On(m.Name)))
		case len(left) > 0:
			p.resetSinceEmpty()
			return p.awaitOffload(m, left)
		}
	}

	if p.journal.EmptyAt.IsZero() {
		p.journal.EmptyAt = p.now
	}
	return stepResult{}
}

// awaitCount blocks until a node is quick to count. Garage empties its database unasked, unless handovers fail.
func (p *proof) awaitCount(name string, state MemberState) stepResult {
	if size, _ := state.Counted.Get(); size.Rows > 0 {
		p.resetSinceEmpty()
	}

	var failing layout.Findings
	for _, why := range blockErrors(name, state) {
		failing.Add(name, why)
	}
	slow := GateEmpty.Closed(name + " must hand over more data before it can count its rows in time").On(name)
	return blocked(slow, p.BlockErrors(failing))
}

// offloadGrace is how long the source gets to start offloading rows after the layout settles.
const offloadGrace = 30 * time.Second

// awaitOffload blocks on the non-empty tables and prompts an idle source to offload them. Garage offloads when it
// receives a new layout, and every ten minutes. Idle workers are not woken when the layout settles or when a row
// arrives late. A tables repair wakes them, but does not cover every table.
func (p *proof) awaitOffload(m *Member, left []string) stepResult {
	result := blocked(GateEmpty.Closedf("%s still has rows in table %s", m.Name, msgfmt.Names(left)).On(m.Name))
	state, _ := m.State.Get() // known, since it reported rows
	hadTimeToStart := !p.journal.SettledAt.IsZero() && p.now.Sub(p.journal.SettledAt) >= offloadGrace
	if !hadTimeToStart || adminapi.TableSyncPending(state.Workers) {
		return result
	}

	if slices.ContainsFunc(left, adminapi.SyncedByRepair) {
		result.action = &Action{Kind: Launch, Node: m.ID, Repair: adminapi.RepairTables}
	} else {
		result.gates[0].Cause += "; Garage offloads these rows every ten minutes"
	}
	return result
}

// nonEmptyTables returns a member's non-empty tables, or the reason why they are unknown.
func nonEmptyTables(m *Member) (left []string, unknown string) {
	state, responded := m.State.Get()
	if !responded {
		return nil, m.Name + ": " + m.State.Why()
	}

	tables, known := state.Statistics.Tables.Get()
	if !known {
		return nil, m.Name + ": " + state.Statistics.Tables.Why()
	}

	for _, name := range slices.Sorted(maps.Keys(tables)) {
		if t := tables[name]; t.Items+t.Queued() > 0 {
			left = append(left, name)
		}
	}

	if len(tables) == 0 {
		return nil, m.Name + " reported no tables"
	}
	return left, ""
}

func (p *proof) sourceState() (MemberState, bool) {
	if p.source == nil {
		return MemberState{}, false
	}
	return p.source.State.Get()
}

func (p *proof) whySourceUnknown() string {
	if p.source == nil {
		return "cannot find node " + p.journal.Name
	}
	return p.journal.Name + ": " + p.source.State.Why()
}
