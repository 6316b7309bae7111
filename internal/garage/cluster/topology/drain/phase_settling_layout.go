package drain

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// GateOneVersion blocks the SettlingLayout phase while an older layout version is in use.
const GateOneVersion = "OneLayoutVersion"

// verifyLayoutSettled passes when every member reports a single active layout version. It is not enough that all nodes
// have synced, because reads can still go to the source until the old version is retired.
func oneVersion(p *proof) sight {
	var why []string
	for _, m := range p.views() {
		says, known := m.Says.Get()
		switch {
		case !known:
			why = append(why, m.Name+": "+m.Says.Why())
		case !says.History.Settled():
			why = append(why, fmt.Sprintf("%s reports that a layout older than version %d is still in use", m.Name, p.at.Version))
			if !p.j.SettledAt.IsZero() { // retired versions never return, so the layout history was replaced
				p.forget()
			}
		}
	}
	if len(why) > 0 {
		return sight{gates: []gates.Gate{{Name: GateOneVersion, Why: msgfmt.Reasons(why)}}}
	}
	if p.j.SettledAt.IsZero() {
		p.j.SettledAt = p.now
	}
	return sight{}
}
