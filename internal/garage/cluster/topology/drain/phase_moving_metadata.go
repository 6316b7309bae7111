package drain

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// GateEmpty is the gate of MovingMetadata.
const GateEmpty = "TablesEmpty"

// emptied is MovingMetadata: the source has no row in any table, nor in the queues of one. Since when, a clock tells. A reading with a row
// stops it and drops all that was seen after; one that fails does not.
func emptied(p *proof) sight {
	left, unknown := p.rows()
	switch {
	case unknown != "":
		return sight{gates: []gates.Gate{{Name: GateEmpty, Why: unknown}}}
	case len(left) > 0:
		p.forgetRows()
		return p.given(left)
	case p.j.EmptyAt.IsZero():
		p.j.EmptyAt = p.now
	}
	return sight{}
}

// offload is how long after the layout has settled the source has to begin to give its rows away.
const offload = 30 * time.Second

// given is how the rows of these tables go. The source gives them away when it hears of another layout, and every ten minutes. It moves on to the
// settled layout by itself, of which its idle workers do not hear; and a row may come when a worker has ended. A repair has it look now, but
// not at every table.
func (p *proof) given(left []string) sight {
	var why []string
	for _, name := range left {
		why = append(why, fmt.Sprintf("%s still has rows of table %s", p.j.Name, name))
	}
	seen := sight{gates: []gates.Gate{{Name: GateEmpty, Why: msgfmt.Reasons(why)}}}
	says, _ := p.saysSource() // known: its rows are
	if p.j.SettledAt.IsZero() || p.now.Sub(p.j.SettledAt) < offload || adminapi.SendsRows(says.Workers) {
		return seen
	}
	if slices.ContainsFunc(left, adminapi.Repaired) {
		seen.action = &Action{Kind: Launch, Node: p.j.ID, Repair: adminapi.RepairTables}
	} else {
		seen.gates[0].Why += "; Garage looks for such rows every ten minutes"
	}
	return seen
}

// rows says which tables of the source are not empty, or why that is not known.
func (p *proof) rows() (left []string, unknown string) {
	says, answers := p.saysSource()
	if !answers {
		return nil, p.sourceUnknown()
	}
	tables, known := says.Statistics.Tables.Get()
	if !known {
		return nil, p.j.Name + ": " + says.Statistics.Tables.Why()
	}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		if t := tables[name]; t.Items+t.Queued() > 0 {
			left = append(left, name)
		}
	}
	if len(tables) == 0 {
		return nil, p.j.Name + " names no table"
	}
	return left, ""
}

// saysSource is what the source says.
func (p *proof) saysSource() (Says, bool) {
	if p.source == nil {
		return Says{}, false
	}
	return p.source.Says.Get()
}

func (p *proof) sourceUnknown() string {
	if p.source == nil {
		return "there is no node " + p.j.Name
	}
	return p.j.Name + ": " + p.source.Says.Why()
}
