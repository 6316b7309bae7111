package drain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateMode waits for consistencyMode consistent, the only mode in which a drain can be verified.
	GateMode = wait.Gate{Name: "ConsistentMode", Reason: v1beta2.ReasonUnsupportedConsistencyMode}
	// GatePeers waits for the user to confirm the consistency mode of nodes that the operator cannot query.
	GatePeers = wait.Gate{Name: "PeersVerified", Reason: v1beta2.ReasonUnverifiedPeersBlocked}
	// GateTurn waits for another operation to finish before a drain.
	GateTurn = wait.Gate{
		Name: "NoOtherOperation", Patience: wait.Delegated, Reason: v1beta2.ReasonWaitingForStorageRollout,
	}
	// GateVersions waits for all members to run one minor version of Garage, which with replication factor 1 must be
	// 2.3 or later.
	GateVersions = wait.Gate{Name: "OneMinorVersion", Reason: v1beta2.ReasonUnsupportedVersion}
	// GateEngine waits for the user to cancel the drain of a node whose database cannot count its rows.
	GateEngine = wait.Gate{Name: "ExactCounts", Reason: v1beta2.ReasonUnsupportedStorage}
	// GateSurvivors waits for enough other storage nodes to keep every replica.
	GateSurvivors = wait.Gate{Name: "EnoughSurvivors", Reason: v1beta2.ReasonInsufficientCapacity}
	// GateDirectories waits for a disk scan to be able to read every data directory of the node.
	GateDirectories = wait.Gate{
		Name: "DirectoriesRecorded", Patience: time.Minute, Reason: v1beta2.ReasonUnsupportedStorage,
	}
)

// preflightChecks must pass before a drain starts, and again before the removal is applied.
var preflightChecks = []func(*proof) wait.Wait{
	checkReachable, checkSites, checkWritable, checkMode, checkPeers, checkBusy, checkVersions, checkEngine,
	checkSurvivors, checkMinHealthy, checkFreeSpace, checkDirectories, checkScrubEnabled, checkFit,
	func(p *proof) wait.Wait { return checkForeignStaging(p, layout.Hash(p.removal())) },
	checkSettled, checkBlockErrors, checkHealthy,
}

func checkSites(p *proof) wait.Wait { return layout.CheckSitesAgree(p.SiteProblem) }

func checkWritable(p *proof) wait.Wait { return layout.CheckWritable(p.ReadOnly) }

func checkBusy(p *proof) wait.Wait {
	closed := checkNoProblem(GateTurn, p.Busy)
	if closed.Blocks() && p.Obstacle.Blocks() {
		return p.Obstacle
	}
	return closed
}

// checkFit blocks while a member's tables may lack rows. Its block repair would delete the files of the missing rows.
func checkFit(p *proof) wait.Wait {
	var found layout.Findings
	for _, m := range p.members() {
		if m.Unfit != "" {
			found.Add(m.Name, m.Name+" "+m.Unfit)
		}
	}
	return p.Inspect(found.At(health.GateFit))
}

func checkDirectories(p *proof) wait.Wait {
	directories, known := p.Directories.Get()
	missing := !known || len(directories) == 0
	return GateDirectories.If(missing && !p.sourceIsExternal(),
		cmp.Or(p.Directories.Why(), "no data directory is recorded")).
		On(p.journal.Name).
		With(wait.Do("Allow the disk-scan Pod to run and to mount every data volume that the node has used"))
}

// unlessJoining makes a lack of nodes or space wait for a new node that is still starting.
func (p *proof) unlessJoining(closed wait.Wait) wait.Wait {
	joining := p.Growing || slices.ContainsFunc(p.Members, func(m Member) bool { return m.ID == "" })
	if closed.Blocks() && joining {
		closed.Gate = layout.GateIdentified
	}
	return closed
}

// preflight returns the preflight gates that block. It offers the manual override of the free-space estimate only if
// nothing else blocks: otherwise the user would remove the role of a node that cannot be drained.
func (p *proof) preflight() []wait.Wait {
	closed := wait.Check(p, preflightChecks...)
	if lacksOnlySpace(closed) && len(p.Retiring) == 0 {
		closed[0] = closed[0].With(
			p.Garage("If the estimate is too high, stage the removal yourself", p.journal.Name,
				"layout", "remove", fmt.Sprintf("%.16s", p.journal.ID)),
			p.Garage("Then apply it, and the drain continues", p.journal.Name,
				"layout", "apply", "--version", fmt.Sprint(p.latest.Version+1)))
	}
	return closed
}

func lacksOnlySpace(closed []wait.Wait) bool {
	return len(closed) == 1 && closed[0].Gate == GateFreeSpace
}

// begin decides when there is no journal. It restores a lost role first, and otherwise starts the first requested drain
// that passes preflight. No request overtakes one that waits for a trial without a known problem.
func begin(in Input, now time.Time) Plan {
	if in.Lost != nil {
		return restoreLostRole(in, now)
	}
	if in.Request == nil {
		return Plan{}
	}

	plan := beginWith(in, *in.Request, now)
	for _, other := range in.Others {
		if plan.Journal != nil || wait.Has(plan.Gates, GateTrial) {
			break
		}
		in.Directories = other.Directories
		in.Busy = other.Busy
		begun := beginWith(in, other.Request, now)
		if begun.Journal != nil {
			return begun
		}
		if len(begun.trials) > 0 && len(in.Retiring) == 0 { // the nodes of a retiring site share their trials
			plan.trials = append(plan.trials, begun.trials...)
			plan.Gates = append(plan.Gates, begun.Gates...)
		}
	}

	return plan
}

// beginWith runs the preflight checks for one node. The plan has a journal only if they pass.
func beginWith(in Input, target Request, now time.Time) Plan {
	p := startProof(in, target, now)
	plan := Plan{Phase: PhasePreflight, Gates: p.preflight(), RequeueAfter: pollInterval}

	// A lack of space is reported after the trials, because its remedy lets the user remove the role.
	if len(plan.Gates) == 0 || lacksOnlySpace(plan.Gates) {
		plan.trials = p.unfinishedTrials()
	}
	if len(plan.trials) > 0 {
		plan.Gates = p.awaitTrials(plan.trials)
	}
	if wait.Has(plan.Gates, GateTrial) {
		plan.RequeueAfter = requeueAfterAction
	}

	if len(plan.Gates) == 0 {
		plan.Phase = PhaseRemovingRole
		plan.Journal = p.journal
		plan.RequeueAfter = requeueAfterAction
	}
	return p.explain(plan)
}

// startProof returns the working state for a new journal.
func startProof(in Input, target Request, now time.Time) *proof {
	in.Journal = &Journal{
		Name:      target.Name,
		ID:        target.ID,
		Role:      target.Role,
		Hash:      layout.Hash(removal(target.ID)),
		StartedAt: now,
	}

	p := newProof(in, now)
	p.rebase()
	return p
}

// rebase points the journal at the current layout. If the source's role is already gone, through a manual change or a
// drain whose journal was lost, the proof starts from that layout.
func (p *proof) rebase() {
	p.journal.Version = p.latest.Version
	for _, role := range p.latest.Roles {
		if role.ID == p.journal.ID {
			p.journal.Role = role.Role
			p.journal.Version = p.latest.Version + 1
		}
	}
}

func checkReachable(p *proof) wait.Wait {
	var found layout.Findings
	if p.source == nil && !p.Gone {
		found.Add(p.journal.Name, "cannot query the Garage process of "+p.journal.Name)
	}

	for _, m := range p.members() {
		if _, known := m.State.Get(); !known {
			found.Add(m.Name, m.Name+": "+m.State.Why())
		}
	}

	if closed := found.At(layout.GateAnswers); closed.Blocks() {
		return p.withLossRemedies(closed)
	}
	return p.Inspect(layout.GateAnswers.If(p.writer == "", "no other member has a role"))
}

// withLossRemedies adds the remedies for members that may be lost. A drain that has changed nothing can be cancelled
// without them.
func (p *proof) withLossRemedies(closed wait.Wait) wait.Wait {
	closed = p.Inspect(closed)
	lost := "If " + msgfmt.Names(closed.Members) + " is permanently lost, "
	writer := slices.IndexFunc(p.Members, func(m Member) bool { return m.ID == p.writer })
	switch {
	case p.latest.Version == 0: // no member reports a layout, so there is no further advice
	case !adminapi.HasRole(p.latest.Roles, p.journal.ID):
		return closed.With(wait.Do(lost + "follow the recovery that the status offers within ten minutes"))
	case !p.stillRequested() && p.removalIsStaged() && writer >= 0:
		revert := p.Garage(lost+"discard the staged changes", p.Members[writer].Name, "layout", "revert", "--yes")
		return closed.With(revert.Discarding(p.StagedChanges()))
	}
	return closed
}

func checkMode(p *proof) wait.Wait {
	cause := fmt.Sprintf(`the consistency mode is %q, but a drain can only be verified in mode "consistent"`, p.Mode)
	return GateMode.If(p.Mode != string(v1beta2.ConsistencyConsistent), cause).
		With(wait.EditSpec("Set spec.replication.consistencyMode to consistent"))
}

// checkPeers blocks while the layout includes a node that the operator cannot query, unless AssumeConsistent is set.
func checkPeers(p *proof) wait.Wait {
	var names []string
	for _, role := range p.latest.Roles {
		if !slices.ContainsFunc(p.Members, func(m Member) bool { return m.ID == role.ID && !m.External && !m.Remote }) {
			names = append(names, fmt.Sprintf("node %.16s", role.ID))
		}
	}

	if p.sourceIsExternal() && !adminapi.HasRole(p.latest.Roles, p.journal.ID) {
		names = append(names, p.journal.Name)
	}

	return GatePeers.If(len(names) > 0 && !p.AssumeConsistent, msgfmt.Names(names)+" cannot be queried directly").
		On(names...).With(wait.EditSpec("Confirm that it runs in consistent mode, then set " +
		"spec.layoutManagement.drain.unverifiedPeersPolicy to AssumeConsistent"))
}

// checkVersions blocks unless all members run the same minor version, and report their row counts. With one replica,
// they must also report a block that they fail to write, because the source then deletes the only intact file.
func checkVersions(p *proof) wait.Wait {
	var (
		found              layout.Findings
		first, firstSeries string
	)

	for _, m := range p.members() {
		state, responded := m.State.Get()
		series, known := state.Info.Series()
		_, hasCounts := state.Statistics.Tables.Get()
		switch {
		case !responded: // reported by GateAnswers
		case !known:
			found.Add(m.Name, m.Name+": "+state.Info.Version.Why())
		case !hasCounts && !state.SlowCount:
			found.Add(m.Name, m.Name+": "+state.Statistics.Tables.Why())
		case p.Factor <= 1 && state.Info.HidesFailedWrites():
			found.Add(m.Name, m.Name+" runs Garage before 2.3, which can lose the only replica of a block on a full disk")
		case first == "":
			first = m.Name
			firstSeries = series
		case series != firstSeries:
			found.Add(m.Name, fmt.Sprintf("%s runs Garage %s, but %s runs %s", m.Name, series, first, firstSeries))
		}
	}

	return found.At(GateVersions).With(wait.EditSpec("Set spec.image to one release of Garage, 2.3 or later; " +
		"the drain starts after the rollout. If it has already started, cancel it first"))
}

func checkEngine(p *proof) wait.Wait {
	if p.source == nil {
		return wait.Wait{} // reported by GateAnswers
	}
	state, responded := p.source.State.Get()
	cause := fmt.Sprintf("%s uses database engine %q, but a drain needs the exact row counts of LMDB or SQLite",
		p.journal.Name, state.Info.DBEngine)
	return GateEngine.If(responded && !hasExactCounts(state), cause).On(p.journal.Name).
		With(wait.Do("Cancel the drain, or copy the buckets to a new GarageCluster"))
}

// hasExactCounts reports whether the member's database engine counts rows exactly.
func hasExactCounts(state MemberState) bool {
	name := strings.ToLower(state.Info.DBEngine)
	return strings.HasPrefix(name, "lmdb") || strings.HasPrefix(name, "sqlite")
}

// checkSurvivors blocks if fewer storage nodes than the replication factor would remain. Garage's layout preview checks
// the number of zones.
func checkSurvivors(p *proof) wait.Wait {
	storage := 0
	source := false
	for _, role := range p.latest.StorageRoles() {
		switch {
		case role.ID == p.journal.ID:
			source = true
		case !p.leaves(role.ID):
			storage++
		}
	}

	switch {
	case !source && adminapi.HasRole(p.latest.Roles, p.journal.ID):
		return GateSurvivors.Closed(p.journal.Name + " has no storage capacity in the layout").
			With(wait.Do("Give the GarageNode a valid zone and capacity"))
	case p.latest.Version > 0 && p.journal.Role.Zone == "":
		return GateSurvivors.Closed(p.journal.Name +
			" has no role in the layout, and the role to restore on cancellation is unknown").
			With(wait.Do("Give the GarageNode a valid zone and capacity"))
	}

	cause := fmt.Sprintf("%d storage nodes would be left, fewer than the replication factor of %d", storage, p.Factor)
	return p.unlessJoining(GateSurvivors.If(storage < max(p.Factor, 1), cause)).
		With(wait.EditSpec("Add a node first. If the drain has already started, cancel it until the node has joined"))
}

// checkMinHealthy blocks a role removal that would leave too few nodes. GateHealthy ensures that all of them are up.
func checkMinHealthy(p *proof) wait.Wait {
	if !adminapi.HasRole(p.latest.Roles, p.journal.ID) {
		return wait.Wait{}
	}
	remaining := len(p.latest.Roles) - len(p.removal().Roles)
	return p.unlessJoining(layout.CheckMinHealthy(remaining, p.MinHealthy))
}

// checkForeignStaging blocks while any member has staged something other than the change with this hash.
func checkForeignStaging(p *proof, hash string) wait.Wait {
	var found layout.Findings
	for i := range p.Members {
		state, known := p.Members[i].State.Get()
		what := state.Layout.StagedChange()
		if known && !what.IsEmpty() && layout.Hash(what) != hash {
			found.Add(p.Members[i].Name, p.Members[i].Name+foreignChanges)
		}
	}
	return p.ForeignStaging(found)
}

const foreignChanges = " has staged layout changes that the operator did not make"

// checkSettled blocks until every managed member reports the newest layout and has synced it.
func checkSettled(p *proof) wait.Wait {
	var found layout.Findings
	gate := layout.GateSettled
	for _, m := range p.managedMembers() {
		state, known := m.State.Get()
		switch {
		case !known: // reported by GateAnswers
		case state.Layout.Version != p.latest.Version || !layout.SameRoles(state.Layout, p.latest):
			gate = layout.GateAgrees
			found.Add(m.Name, fmt.Sprintf("%s reports a layout that differs from version %d", m.Name, p.latest.Version))
		case !layout.Settled(state.History):
			found.Add(m.Name, fmt.Sprintf("%s reports that layout version %d is still syncing", m.Name, p.latest.Version))
		}
	}

	return p.Inspect(found.At(gate))
}

func checkBlockErrors(p *proof) wait.Wait {
	var found layout.Findings
	for _, m := range p.members() {
		if state, known := m.State.Get(); known {
			found.Add(m.Name, blockErrors(m.Name, state)...)
		}
	}
	return p.BlockErrors(found)
}

func checkHealthy(p *proof) wait.Wait {
	return p.Inspect(checkNoProblem(health.GateHealthy, p.Unhealthy))
}

// checkNoProblem blocks if a fact is unknown or contains a reason to block.
func checkNoProblem(gate wait.Gate, problem fact.Fact[string]) wait.Wait {
	if why, known := problem.Get(); known {
		return gate.If(why != "", why)
	}
	return gate.Closed(problem.Why())
}
