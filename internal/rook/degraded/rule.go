// Package degraded holds the rule under which an OSD is destroyed while Ceph still needs it. It does no I/O.
//
// The destroy is forced, so this rule replaces Ceph's own check. It counts only replicas that are on another OSD, serve
// their PG, miss no object and have no scrub error. It allows nothing on a report that is missing or out of date, or
// while an OSD that a report lists does not answer.
package degraded

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/capacity"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
)

var (
	// steadyStates do not put a complete replica in doubt. A backfill that has no room copies nothing.
	steadyStates = []string{
		"active", "clean", "remapped", "undersized", "degraded", "scrubbing", "deep", "snaptrim", "snaptrim_wait",
		"backfill_toofull", "peered", "inconsistent", "failed_repair",
	}
	// passingStates normally end without help.
	passingStates = []string{
		"peering", "activating", "creating", "premerge", "laggy", "wait", "repair",
		"recovering", "recovery_wait", "forced_recovery", "backfilling", "backfill_wait", "forced_backfill",
	}
)

// Health is the best state in which the OSD has been since the request. Stopping the OSD or pulling its disk does not
// lower its Health.
type Health string

// The values of Health. The zero value is the strictest.
const (
	Running Health = ""
	// Down is an OSD whose disk may be readable.
	Down Health = "Down"
	// Dead is an OSD that is down and whose label cannot be read. Its destroy removes no replica.
	Dead Health = "Dead"
)

// A Request is the state that the rule judges.
type Request struct {
	ceph.Placement
	OSD    int
	Health Health
	// Room is the result of capacity.Check.
	Room capacity.Verdict
	// NoSpare is the consent to keep only min_size replicas.
	NoSpare bool
	// Answered has the Survivors that have just answered. ScrubHistory covers the Judged pools.
	Answered []int
	ceph.ScrubHistory
	// Others has the IDs of the other OSDs whose replacement has begun to drain or degrade, and has no new disk yet.
	Others []int
	// Stopped is true once the OSD has no Pod.
	Stopped bool

	// places is set only by Forecast. It maps a pool to the number of replicas that it has once the data has moved.
	places map[string]int
}

// A Verdict is the result of the rule. The zero value allows nothing.
type Verdict struct {
	// Allowed permits stopping the OSD or, if the request is Stopped, swapping its disk and destroying it.
	Allowed bool
	// Refusal is a cause that needs the user, and Pending is one that should pass. Each is a clause, and at most one is
	// set.
	Refusal, Pending string
	// Remedy is set if the refusal has a specific one.
	Remedy wait.Remedy
	// NeedsRepair is true if the remedy is a repair, which Ceph does not run while the OSD is down.
	NeedsRepair bool
}

// spareReplicas is what a PG keeps beyond the K that hold its data, so that one more fault loses nothing.
const spareReplicas = 1

// requiredReplicas returns the number of replicas or shards that each PG of the pool must keep.
func (r Request) requiredReplicas(pool ceph.Pool) int {
	switch {
	case r.Health == Dead:
		return pool.K
	case r.NoSpare:
		return max(pool.MinSize, pool.K)
	}
	return max(pool.MinSize, pool.K+spareReplicas)
}

// Judged returns the pools that can use the OSD, or still do after a change of their rule.
func (r Request) Judged() []ceph.Pool {
	return lists.Filter(r.Pools, func(pool ceph.Pool) bool {
		canUse := slices.ContainsFunc(r.Room.Pools, func(p capacity.Pool) bool { return p.Name == pool.Name })
		isOnOSD := func(pg ceph.PG) bool { return slices.Contains(pg.Acting, r.OSD) }
		return canUse || slices.ContainsFunc(pool.PGs, isOnOSD)
	})
}

// Suspects returns the names of the Judged pools that have scrub errors, or may have some.
func (r Request) Suspects() (names []string) {
	for _, pool := range r.Judged() {
		if slices.ContainsFunc(pool.PGs, r.Doubts) {
			names = append(names, pool.Name)
		}
	}
	return names
}

// Survivors returns the other OSDs that serve the Judged pools and are listed as up, in order.
func (r Request) Survivors() (ids []int) {
	for _, pool := range r.Judged() {
		for _, pg := range pool.PGs {
			ids = append(ids, pg.Acting...)
		}
	}
	return slices.DeleteFunc(lists.Unique(ids), func(id int) bool { return id == r.OSD || !r.OSDs[id].Up })
}

// Absent returns the other OSDs of the OSD's pools that are down or do not answer.
func (r Request) Absent() []int {
	down := lists.Filter(r.Room.Peers, func(id int) bool { return !r.OSDs[id].Up })
	silent := lists.Filter(r.Survivors(), func(id int) bool { return !slices.Contains(r.Answered, id) })
	return append(down, silent...)
}

// Check applies the rule. A refusal takes precedence over a cause that is pending.
func (r Request) Check() Verdict {
	verdicts := []Verdict{r.checkOSDs()}
	for _, pool := range r.Pools {
		verdicts = append(verdicts, checkReports(pool)...)
	}

	for _, pool := range r.Judged() {
		for _, pg := range pool.PGs {
			verdicts = append(verdicts, r.checkPG(pool, pg))
		}
	}

	pending := ""
	for _, verdict := range verdicts {
		if verdict.Refusal != "" {
			return verdict
		}
		pending = cmp.Or(pending, verdict.Pending)
	}
	return Verdict{Allowed: pending == "", Pending: pending}
}

// Forecast predicts Check for the time when the data that has another place has moved there. It never allows a step.
func (r Request) Forecast() Verdict {
	r.places = map[string]int{}
	for _, pool := range r.Room.Pools {
		r.places[pool.Name] = keptReplicas(r.Room, pool)
	}
	verdict := r.Check()
	verdict.Allowed = false
	return verdict
}

// checkOSDs checks the state of the OSDs. Like the other checks, it returns the zero Verdict if it has no objection.
func (r Request) checkOSDs() Verdict {
	for _, id := range r.Room.Peers {
		if r.Health != Dead && slices.Contains(r.Others, id) {
			return Verdict{Refusal: "the replacement of " + ceph.Name(id) + " must be completed or cancelled first"}
		}
	}

	for _, id := range r.Survivors() {
		if !slices.Contains(r.Answered, id) {
			return Verdict{
				Refusal: ceph.Name(id) + " does not answer, although Ceph lists it as up",
				Remedy:  wait.Do("Check its Pod and its host. If it has failed, tell Ceph", "ceph", "osd", "down", ceph.Name(id)),
			}
		}
	}

	osd, exists := r.OSDs[r.OSD]
	lingers := r.Stopped && osd.Up
	switch {
	case r.NoDown:
		return Verdict{Refusal: "the nodown flag can hide a failed OSD, and must be unset"}
	case r.Shortfall() != "":
		return Verdict{Refusal: r.Shortfall(), Remedy: wait.Do("Bring back the OSDs that are down or out, or add one")}
	case !exists || lingers:
		return Verdict{Pending: "Ceph has not marked the OSD down yet"}
	}
	return Verdict{}
}

func nameOf(pool ceph.Pool, pg ceph.PG) string { return "PG " + pg.ID + " of pool " + pool.Name }

// doubt returns why the only copy of the PG's data could be on an OSD that is down, or "".
func doubt(pg ceph.PG) string {
	if pg.Unfound > 0 {
		return " has unfound objects"
	}
	for _, state := range []string{"stale", "unknown", "down", "incomplete"} {
		if pg.Is(state) {
			return " is " + state
		}
	}
	return ""
}

// checkReports objects to PGs that have not reported, or whose data may be on an OSD that is down. It applies to
// every pool, because a pool's current CRUSH rule does not show whether the pool had data on the OSD earlier.
func checkReports(pool ceph.Pool) (verdicts []Verdict) {
	if len(pool.PGs) < pool.PGCount {
		verdicts = append(verdicts, Verdict{Pending: "some PGs of pool " + pool.Name + " have not reported"})
	}

	for _, pg := range pool.PGs {
		if isUnreported(pg) {
			verdicts = append(verdicts, Verdict{Pending: nameOf(pool, pg) + doubt(pg)})
		} else if doubt(pg) != "" {
			verdicts = append(verdicts, Verdict{Refusal: nameOf(pool, pg) + doubt(pg)})
		}
	}
	return verdicts
}

// isUnreported is briefly true whenever a primary OSD or the manager stops.
func isUnreported(pg ceph.PG) bool { return pg.Is("stale") || pg.Is("unknown") }

func (r Request) checkPG(pool ceph.Pool, pg ceph.PG) Verdict {
	name := nameOf(pool, pg)
	passing, other := classify(pg)
	canRecover := r.Health == Dead && pg.Is("peered")
	hasFailed := func(id int) bool { return id != r.OSD && !r.OSDs[id].Up }
	switch {
	case r.Health != Dead && slices.ContainsFunc(pg.Acting, hasFailed): // no newer report may come without this OSD
		return Verdict{Refusal: name + " has lost another OSD"}
	case isUnreported(pg):
		return Verdict{} // checkReports waits for it
	case other != "":
		return Verdict{Refusal: name + " is " + other}
	case passing != "":
		return Verdict{Pending: name + " is " + passing}
	case !pg.Is("active") && !canRecover:
		return Verdict{Refusal: name + " is not active"}
	case r.isOutdated(pg):
		return Verdict{Pending: name + " has not reported since the last change"}
	}
	return r.checkReplicas(pool, pg)
}

// checkReplicas refuses unless the PG keeps enough good replicas without the OSD.
func (r Request) checkReplicas(pool ceph.Pool, pg ceph.PG) (verdict Verdict) {
	scrub := r.Scrubs[pg.ID]
	if r.Doubts(pg) && !scrub.Located && !r.acceptsUnlocatedErrors() {
		return r.locateErrors(pool, pg)
	}

	good := r.undamagedOSDs(pg)
	if r.Health == Dead && r.NoSpare {
		good = pg.Complete // Ceph cannot repair the PG until the OSD is replaced. Damaged states the loss.
	}

	arriving := max(0, r.places[pool.Name]-r.countOthers(pg.Acting)) // zero except in a Forecast
	left := r.countOthers(good) + arriving
	if left >= r.requiredReplicas(pool) {
		return Verdict{}
	}

	verdict.Refusal = fmt.Sprintf("%s would keep %d of %d %ss, and needs %d",
		nameOf(pool, pg), left, pool.Size, pool.Unit(), r.requiredReplicas(pool))
	if r.countOthers(scrub.OSDs) > 0 && r.Health != Dead {
		verdict.NeedsRepair = true
		verdict.Remedy = wait.Do("With all its OSDs up, repair its scrub errors", "ceph", "pg", "repair", pg.ID)
	}
	return verdict
}

// undamagedOSDs returns the OSDs that have a complete replica of the PG without a known scrub error.
func (r Request) undamagedOSDs(pg ceph.PG) []int {
	return slices.DeleteFunc(slices.Clone(pg.Complete), func(id int) bool {
		return slices.Contains(r.Scrubs[pg.ID].OSDs, id)
	})
}

// locateErrors returns the refusal for a PG whose scrub errors could be on any OSD.
func (r Request) locateErrors(pool ceph.Pool, pg ceph.PG) Verdict {
	if pg.DeepScrubbed < r.ScrubAfter {
		return Verdict{
			Refusal: "Ceph had scrub errors, and may have forgotten some in pool " + pool.Name + " when the OSD left",
			Remedy:  wait.Do("With all its OSDs up, scrub it again", "ceph", "osd", "pool", "deep-scrub", pool.Name),
		}
	}

	return Verdict{
		Refusal: nameOf(pool, pg) + " has scrub errors on unknown OSDs",
		Remedy: wait.Do("With all its OSDs up, locate them. If that does not help, repair the PG",
			"ceph", "pg", "deep-scrub", pg.ID),
	}
}

// acceptsUnlocatedErrors is true only for an OSD that is down, because Ceph does not scrub a degraded PG.
func (r Request) acceptsUnlocatedErrors() bool {
	if r.Health == Down {
		return r.NoSpare
	}
	return r.Health == Dead
}

func (r Request) countOthers(osds []int) int {
	return lists.Count(osds, func(id int) bool { return id != r.OSD })
}

// classify returns one of the PG's passing states, and one that is neither passing nor steady.
func classify(pg ceph.PG) (passing, other string) {
	for _, state := range pg.States {
		waitsForRoom := state == "backfill_wait" && pg.Is("backfill_toofull")
		if slices.Contains(steadyStates, state) || waitsForRoom {
			continue
		}
		if slices.Contains(passingStates, state) {
			passing = state
		} else {
			other = state
		}
	}
	return passing, other
}

// isOutdated reports whether the PG's report is older than a change to one of its OSDs. The manager serves the previous
// report for some seconds after such a change.
func (r Request) isOutdated(pg ceph.PG) bool {
	osd := r.OSDs[r.OSD]
	switch {
	case !osd.In && slices.Contains(pg.Up, r.OSD):
		return true
	case r.Stopped && slices.Contains(pg.Acting, r.OSD):
		return true
	case r.Stopped && pg.Epoch < osd.DownAt && !pg.Is("clean"):
		// A clean PG on other OSDs is not affected by the stop, and does not report again because of it.
		return true
	}
	return slices.ContainsFunc(pg.Acting, func(id int) bool { return !r.OSDs[id].Up || pg.Epoch < r.OSDs[id].UpFrom })
}
