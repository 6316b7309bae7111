package drain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Names of the gates of Preflight, in their order.
const (
	GateAnswers     = "MembersAnswer"
	GateMode        = "ConsistentMode"
	GatePeers       = "PeersVerified"
	GateBusy        = "NothingElseRuns"
	GateVersions    = "OneMinorVersion"
	GateEngine      = "ExactCounts"
	GateSurvivors   = "EnoughSurvivors"
	GateDirectories = "DirectoriesRecorded"
	GateStaging     = "StagingOwn"
	GateSettled     = "LayoutSettled"
	GateErrors      = "NoBlockErrors"
	GateWhole       = "StoreWhole"
)

// refusals are why a drain does not begin, and is not applied.
var refusals = []gates.Check[*proof]{
	{Name: GateAnswers, Holds: silent},
	{Name: GateMode, Holds: inconsistent},
	{Name: GatePeers, Holds: unverified},
	{Name: GateBusy, Holds: func(p *proof) (string, bool) { return holdsUnlessEmpty(p.Busy.Get, p.Busy.Why) }},
	{Name: GateVersions, Holds: versions},
	{Name: GateEngine, Holds: engine},
	{Name: GateSurvivors, Holds: survivors},
	{Name: GateRoom, Holds: cramped},
	{Name: GateDirectories, Holds: func(p *proof) (string, bool) {
		directories, known := p.Directories.Get()
		return p.Directories.Why(), !p.elsewhere() && (!known || len(directories) == 0)
	}},
	{Name: GateStaging, Holds: func(p *proof) (string, bool) { return foreign(p, removal(p.j.ID)) }},
	{Name: GateSettled, Holds: moving},
	{Name: GateErrors, Holds: unclean},
	{Name: GateWhole, Holds: notWhole},
}

// begin is a drain that is asked for and has not begun.
func begin(w World, now time.Time) Plan {
	if w.Lost != nil {
		return regain(w, now)
	}
	if w.Order == nil {
		return Plan{}
	}
	plan := beginWith(w, *w.Order, now)
	for _, other := range w.Others {
		if plan.Journal != nil {
			break
		}
		w.Directories, w.Busy = other.Directories, other.Busy
		if begun := beginWith(w, other.Order, now); begun.Journal != nil {
			plan = begun
		}
	}
	return plan
}

func beginWith(w World, of Order, now time.Time) Plan {
	p := first(w, of, now)
	plan := Plan{Step: PhasePreflight, Gates: gates.Closed(p, refusals), Wake: poll}
	if len(plan.Gates) == 0 {
		plan.Step, plan.Journal, plan.Wake = PhaseRemovingRole, p.j, soon
	}
	return plan
}

// first is the beginning of a journal.
func first(w World, of Order, now time.Time) *proof {
	w.Journal = &Journal{Name: of.Name, ID: of.ID, Role: of.Role, Hash: layout.Hash(removal(of.ID)), StartedAt: now}
	p := newProof(w, now)
	p.base()
	return p
}

// base has the journal speak of the layout that is there now. A source whose role is gone already, by somebody else's hand or in a
// drain whose journal is lost, is proved from there on.
func (p *proof) base() {
	p.j.Version = p.at.Version
	for _, role := range p.at.Roles {
		if role.ID == p.j.ID {
			p.j.Role, p.j.Version = role.Role, p.at.Version+1
		}
	}
}

// silent holds until every member has answered.
func silent(p *proof) (string, bool) {
	var (
		why     []string
		forGood string
	)
	if p.source == nil && !p.Gone {
		why = append(why, fmt.Sprintf("the process of %s cannot be asked", p.j.Name))
	}
	for _, m := range p.members() {
		if _, known := m.Says.Get(); !known {
			why, forGood = append(why, m.Name+": "+m.Says.Why()), cmp.Or(forGood, p.forGood(m))
		}
	}
	if len(why) == 0 && p.teller == "" {
		why = append(why, "no other member has a role")
	}
	return msgfmt.Reasons(why) + forGood, len(why) > 0
}

// forGood says what a person can do about a member that is silent and will not come back; empty where a drain has changed nothing, and
// can be called off without it.
func (p *proof) forGood(m *Member) string {
	lost := fmt.Sprintf("; if %s is lost for good, ", m.Name)
	switch {
	case p.at.Version == 0 || m.ID == p.j.ID:
		return ""
	case !adminapi.HasRole(p.at.Roles, p.j.ID):
		return lost + p.withoutIt(m)
	case !p.wanted() && p.oursIsStaged():
		return lost + "drop what is staged in one of the Pods: /garage layout revert --yes"
	}
	return ""
}

// withoutIt is how its role goes by hand: then it is none that is waited for. Where too few nodes would be left, Garage makes no version
// without it but one in which the source has its role again. The version before waits for the word of a dead node, and with fewer than three
// copies for what only that one had. Our own order for that refuses a node whose claims are there.
func (p *proof) withoutIt(m *Member) string {
	order := fmt.Sprintf("remove %.16s", m.ID)
	if bytes, _ := p.j.Role.Capacity.Storage(); layout.StoringWithout(p.at.Roles, m.ID) < p.Factor && !p.Gone {
		order = fmt.Sprintf("assign %.16s --replace %.16s -z %s -c %d", p.j.ID, m.ID, p.j.Role.Zone, bytes)
		for _, tag := range p.j.Role.Tags {
			order += fmt.Sprintf(" -t %q", tag)
		}
	}
	next := p.at.Version + 1
	said := fmt.Sprintf("take its role away in one of the Pods: /garage layout %s; /garage layout apply --version %d; /garage layout skip-dead-nodes --version %d",
		order, next, next)
	if p.Factor < 3 {
		said += " --allow-missing-data"
	}
	return said + fmt.Sprintf("; delete the claims of %s before it can start again, or what was deleted since comes back with it", m.Name)
}

func inconsistent(p *proof) (string, bool) {
	return fmt.Sprintf("the consistency mode is %q: trackers mean something in mode \"consistent\" only", p.Mode), p.Mode != "consistent"
}

// unverified holds while the layout has a process that cannot be asked, unless a person answers for it.
func unverified(p *proof) (string, bool) {
	var names []string
	for _, role := range p.at.Roles {
		if !slices.ContainsFunc(p.Members, func(m Member) bool { return m.ID == role.ID && !m.External }) {
			names = append(names, fmt.Sprintf("node %.16s", role.ID))
		}
	}
	if p.elsewhere() && !adminapi.HasRole(p.at.Roles, p.j.ID) {
		names = append(names, p.j.Name)
	}
	return msgfmt.Names(names) + " cannot be asked how it sees the store, and spec.layoutManagement.drain.unverifiedPeersPolicy is not AssumeConsistent",
		len(names) > 0 && !p.AssumeConsistent
}

// leastVersion is the first that has counts of tables.
var leastVersion = adminapi.Version{Major: 2, Minor: 3}

// versions holds unless all members run one minor version that can count.
func versions(p *proof) (string, bool) {
	var why []string
	first, minor := "", adminapi.Version{}
	for _, m := range p.members() {
		says, answers := m.Says.Get()
		version, known := says.Info.Version.Get()
		of := adminapi.Version{Major: version.Major, Minor: version.Minor}
		switch {
		case !answers:
			continue // which another gate says
		case !known:
			why = append(why, m.Name+": "+says.Info.Version.Why())
			continue
		case version.Compare(leastVersion) < 0:
			why = append(why, fmt.Sprintf("%s runs %s, which does not say how many rows it has", m.Name, version))
		}
		if first == "" {
			first, minor = m.Name, of
		}
		if of != minor {
			why = append(why, fmt.Sprintf("%s runs %s and %s another minor version", m.Name, version, first))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// engine holds unless the source's counts are exact.
func engine(p *proof) (string, bool) {
	if p.source == nil {
		return "", false // which another gate says
	}
	says, answers := p.source.Says.Get()
	name := strings.ToLower(says.Info.DBEngine)
	exact := strings.HasPrefix(name, "lmdb") || strings.HasPrefix(name, "sqlite")
	return fmt.Sprintf("%s runs the engine %q, whose counts are not exact", p.j.Name, says.Info.DBEngine), answers && !exact
}

// survivors holds while there would be fewer copies than wanted. Whether the zones suffice, Garage's preview says.
func survivors(p *proof) (string, bool) {
	storage, source := 0, false
	for _, role := range p.at.Roles {
		_, positive := role.Capacity.Storage()
		switch {
		case !positive:
		case role.ID == p.j.ID:
			source = true
		default:
			storage++
		}
	}
	switch {
	case !source && adminapi.HasRole(p.at.Roles, p.j.ID):
		return p.j.Name + " stores nothing in the layout", true
	case p.at.Version > 0 && p.j.Role.Zone == "":
		return p.j.Name + " has no role in the layout, and which it is to have is not known", true
	}
	return fmt.Sprintf("%d storage nodes would be left, fewer than the replication factor of %d", storage, p.Factor), storage < max(p.Factor, 1)
}

// foreign holds while a member shows something staged that is not the change.
func foreign(p *proof, change adminapi.LayoutChange) (string, bool) {
	var why []string
	for i := range p.Members {
		says, known := p.Members[i].Says.Get()
		what := staged(says.Layout)
		if known && !nothing(what) && layout.Hash(what) != layout.Hash(change) {
			why = append(why, p.Members[i].Name+" has something staged by somebody else")
		}
	}
	return msgfmt.Reasons(why) + toRevert, len(why) > 0
}

// toRevert is how a person drops what somebody else has staged.
const toRevert = "; it is neither applied nor dropped, unless " + v1beta2.AnnotationRevertLayout + "=true is set on the GarageCluster, which drops all of it"

func nothing(change adminapi.LayoutChange) bool {
	return len(change.Roles) == 0 && change.Redundancy == nil
}

// moving holds while a change of the layout is under way.
func moving(p *proof) (string, bool) {
	var why []string
	for _, m := range p.views() {
		says, known := m.Says.Get()
		switch {
		case !known:
		case says.Layout.Version != p.at.Version || !layout.SameRoles(says.Layout, p.at):
			why = append(why, fmt.Sprintf("%s shows another layout than version %d", m.Name, p.at.Version))
		case !layout.Settled(says.History):
			why = append(why, fmt.Sprintf("%s sees version %d still being taken over", m.Name, p.at.Version))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// unclean holds while any member has a block that it could not check.
func unclean(p *proof) (string, bool) {
	var why []string
	for _, m := range p.members() {
		if says, known := m.Says.Get(); known {
			why = append(why, errorsOf(m.Name, says)...)
		}
	}
	return reasons(why), len(why) > 0
}

func notWhole(p *proof) (string, bool) { return holdsUnlessEmpty(p.Lacks.Get, p.Lacks.Why) }

// holdsUnlessEmpty holds with what is known to be in the way, and with why it is not known.
func holdsUnlessEmpty(get func() (string, bool), why func() string) (string, bool) {
	if is, known := get(); known {
		return is, is != ""
	}
	return why(), true
}
