// Package degraded holds the rule under which an OSD is destroyed while Ceph still needs it. It does no I/O.
//
// The destroy is forced, so this rule replaces Ceph's own check. It counts only replicas that are on another OSD, serve
// their PG and miss no object, and it allows nothing on a report that is missing or out of date.
package degraded

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/room"
)

var (
	// steadyStates do not put a complete replica in doubt. A backfill that has no room copies nothing.
	steadyStates = []string{
		"active", "clean", "remapped", "undersized", "degraded", "scrubbing", "deep", "snaptrim", "snaptrim_wait",
		"backfill_toofull",
	}
	// passingStates normally end without help.
	passingStates = []string{
		"peering", "activating", "creating", "premerge", "stale", "unknown", "laggy", "wait", "repair",
		"recovering", "recovery_wait", "forced_recovery", "backfilling", "backfill_wait", "forced_backfill",
	}
)

// A Request is the state that the rule judges.
type Request struct {
	ceph.Placement
	OSD int
	// Others has the IDs of the other OSDs whose replacement has begun to drain or degrade, and has no new disk yet.
	Others []int
	// Stopped is true once the OSD has no Pod.
	Stopped bool

	// places is set only by Forecast. It maps a pool to the number of replicas that it has once the data has moved.
	places map[string]int
}

// A Verdict is the result of the rule. The zero value allows nothing.
type Verdict struct {
	// Allowed permits stopping the OSD or, if the request is Stopped, destroying it.
	Allowed bool
	// Refusal is a cause that needs the user, and Pending is one that should pass. Each is a clause, and at most one is
	// set.
	Refusal, Pending string
}

// Required returns the number of complete replicas or shards that each PG of the pool must keep.
func Required(pool ceph.Pool) int { return max(pool.MinSize, pool.K+1) }

// Conflict returns a clause that names the other OSDs or the flag that prevent a degraded replacement, or "".
func (r Request) Conflict() string {
	var replaced, absent []string
	for _, id := range slices.Sorted(maps.Keys(r.OSDs)) {
		switch osd := r.OSDs[id]; {
		case id == r.OSD:
		case slices.Contains(r.Others, id):
			replaced = append(replaced, ceph.Name(id))
		case !osd.Up || !osd.In:
			absent = append(absent, ceph.Name(id))
		}
	}
	switch {
	case len(replaced) > 0:
		return "the replacement of " + msgfmt.Names(replaced) + " must be completed or cancelled first"
	case r.NoDown:
		return "the nodown flag can hide a failed OSD, and must be unset"
	case len(absent) == 0:
		return ""
	case r.needsAbsentOSDs():
		return msgfmt.Names(absent) + " must be up and in"
	}
	return msgfmt.Names(absent) + " must be up and in, or purged"
}

// needsAbsentOSDs reports whether the other OSDs that are down or out may have replicas that the rule depends on.
func (r Request) needsAbsentOSDs() bool {
	isAbsent := func(id int) bool { return id != r.OSD && (!r.OSDs[id].Up || !r.OSDs[id].In) }
	for _, pool := range r.Pools {
		if slices.ContainsFunc(pool.PGs, func(pg ceph.PG) bool { return slices.ContainsFunc(pg.Acting, isAbsent) }) {
			return true
		}
	}
	return !r.checkPGs().Allowed
}

// Check applies the rule to every PG of the cluster.
func (r Request) Check() Verdict {
	if conflict := r.Conflict(); conflict != "" {
		return Verdict{Refusal: conflict}
	}
	return r.checkPGs()
}

// Forecast predicts Check for the time when the data that has another place has moved there. It never allows a step.
func (r Request) Forecast(v room.Verdict) Verdict {
	r.places = map[string]int{}
	for _, pool := range v.Pools {
		r.places[pool.Name] = kept(v, pool)
	}
	verdict := r.Check()
	verdict.Allowed = false
	return verdict
}

func (r Request) checkPGs() Verdict {
	pending := ""
	if osd, exists := r.OSDs[r.OSD]; !exists || r.Stopped && osd.Up {
		pending = "Ceph has not marked the OSD down yet"
	}
	for _, pool := range r.Pools {
		if len(pool.PGs) < pool.PGCount {
			pending = cmp.Or(pending, "some PGs of pool "+pool.Name+" have not reported")
		}
		for _, pg := range pool.PGs {
			verdict := r.checkPG(pool, pg)
			if verdict.Refusal != "" {
				return verdict
			}
			pending = cmp.Or(pending, verdict.Pending)
		}
	}
	return Verdict{Allowed: pending == "", Pending: pending}
}

func (r Request) checkPG(pool ceph.Pool, pg ceph.PG) Verdict {
	name := fmt.Sprintf("PG %s of pool %s", pg.ID, pool.Name)
	passing, other := classify(pg)
	left := r.countOthers(pg.Complete) + max(0, r.places[pool.Name]-r.countOthers(pg.Acting))
	switch {
	case pg.Unfound > 0:
		return Verdict{Refusal: name + " has unfound objects"}
	case other != "":
		return Verdict{Refusal: name + " is " + other}
	case passing != "":
		return Verdict{Pending: name + " is " + passing}
	case !pg.Is("active"):
		return Verdict{Refusal: name + " is not active"}
	case r.isOutdated(pg):
		return Verdict{Pending: name + " has not reported since the last change"}
	case left < Required(pool):
		return Verdict{Refusal: fmt.Sprintf("%s would keep %d of %d %ss, and needs %d",
			name, left, pool.Size, pool.Unit(), Required(pool))}
	}
	return Verdict{}
}

func (r Request) countOthers(osds []int) int {
	return len(slices.DeleteFunc(slices.Clone(osds), func(id int) bool { return id == r.OSD }))
}

// classify returns one of the PG's passing states, and one that is neither passing nor steady.
func classify(pg ceph.PG) (passing, other string) {
	for _, state := range pg.States {
		switch {
		case slices.Contains(steadyStates, state):
		case state == "backfill_wait" && pg.Is("backfill_toofull"):
		case slices.Contains(passingStates, state):
			passing = state
		default:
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
	return slices.ContainsFunc(pg.Acting, func(id int) bool { return pg.Epoch < r.OSDs[id].UpFrom })
}
