// Package capacity predicts whether the other OSDs can take the data of an OSD, by failure domain and by capacity. It
// does no I/O.
//
// The capacity is an estimate: each PG is spread, by CRUSH weight, over the OSDs that its rule allows in place of the
// leaving one. CRUSH puts the whole PG on one of them.
package capacity

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
)

// A Verdict describes what would happen to the pools of one OSD if it were drained.
type Verdict struct {
	// Pools has the pools whose rule can select the OSD.
	Pools []Pool
	// Overfull is true if marking the OSD out would fill another OSD, or has already done so.
	Overfull bool
	// Down names the other OSDs of those pools that are down but in. The gaps that they leave in the PGs look like this
	// OSD's, so the forecast can be too low.
	Down []string
	// Peers has the other OSDs of those pools.
	Peers []int

	causes []string
	// absent names the other OSDs of those pools that are down or out.
	absent []string
}

// A Pool is a pool that can have data on the OSD.
type Pool struct {
	ceph.Pool
	// Places is the number of replicas that the rule can place on the other OSDs that are up and in. AllPlaces is that
	// number if every OSD, including this one, were up and in, and PlacesWithOSD if only this one were added.
	Places, AllPlaces, PlacesWithOSD int
}

// Problem returns why some of the data has nowhere to go, in one or two sentences. It returns "" if there is room.
func (v Verdict) Problem() string {
	if len(v.causes) == 0 {
		return ""
	}
	problem := "The OSD's data has nowhere to go: " + msgfmt.Reasons(v.causes) + "."
	if len(v.absent) > 0 {
		problem += " Other OSDs are down or out: " + msgfmt.Names(v.absent) + "."
	}
	return problem
}

// Check returns the verdict for an OSD, which can be up or down, and in or out.
func Check(p ceph.Placement, id int) Verdict {
	var v Verdict
	ids := slices.Sorted(maps.Keys(p.OSDs))
	all := lists.Filter(ids, func(osd int) bool { return p.OSDs[osd].Weight != 0 })
	targets := lists.Filter(all, func(osd int) bool { return osd != id && p.OSDs[osd].Up && p.OSDs[osd].In })

	f := forecast{Placement: p, id: id, targets: targets, moved: map[int]float64{}, arriving: map[int]float64{}}
	var rules []rule
	for _, pool := range p.Pools {
		r := ruleOf(p, pool)
		f.addBackfills(pool)
		if r.uses(id) {
			rules = append(rules, r)
			f.addDrain(pool, r)
			with := r.places(append(slices.Clip(targets), id))
			v.addPool(Pool{Pool: pool, Places: r.places(targets), AllPlaces: r.places(all), PlacesWithOSD: with}, r)
		}
	}

	for _, osd := range all {
		isUsed := slices.ContainsFunc(rules, func(r rule) bool { return r.uses(osd) })
		if isUsed && osd != id {
			v.addPeer(osd, p.OSDs[osd])
		}
	}

	overfull := f.describeOverfull()
	v.causes = append(v.causes, overfull...)
	v.Overfull = v.Overfull || len(overfull) > 0
	return v
}

func (v *Verdict) addPeer(id int, osd ceph.OSD) {
	v.Peers = append(v.Peers, id)
	if osd.Up && osd.In {
		return
	}
	v.absent = append(v.absent, ceph.Name(id))
	if osd.In {
		v.Down = append(v.Down, ceph.Name(id))
	}
}

func (v *Verdict) addPool(pool Pool, r rule) {
	v.Pools = append(v.Pools, pool)
	if pool.Places < pool.Size {
		v.causes = append(v.causes, fmt.Sprintf("pool %s spreads %d %ss by %s, and the other OSDs can hold %d",
			pool.Name, pool.Size, pool.Unit(), r.domains(), pool.Places))
	}
	if slices.ContainsFunc(pool.PGs, func(pg ceph.PG) bool { return pg.Is("backfill_toofull") }) {
		v.causes = append(v.causes, fmt.Sprintf("pool %s cannot backfill because an OSD is too full", pool.Name))
		v.Overfull = true
	}
}

// A forecast adds up the bytes that each OSD would receive.
type forecast struct {
	ceph.Placement
	id      int
	targets []int
	// moved comes from the drain, and arriving from backfills that Ceph has already planned.
	moved, arriving map[int]float64
	// stored is the size of the PGs on the leaving OSD.
	stored float64
}

func shardBytes(pool ceph.Pool, pg ceph.PG) float64 { return float64(pg.Bytes) / float64(pool.K) }

func (f *forecast) addBackfills(pool ceph.Pool) {
	for _, pg := range pool.PGs {
		for _, osd := range pg.Up {
			if !slices.Contains(pg.Acting, osd) {
				f.arriving[osd] += shardBytes(pool, pg)
			}
		}
	}
}

// addDrain spreads the pool's PGs on the leaving OSD over the targets that could take its place.
func (f *forecast) addDrain(pool ceph.Pool, r rule) {
	for _, pg := range pool.PGs {
		// The PGs of an OSD that is down but in have a gap where it was.
		staying := slices.DeleteFunc(slices.Clone(pg.Up), func(osd int) bool { return osd == f.id })
		if len(staying) >= pool.Size {
			continue
		}

		f.stored += shardBytes(pool, pg)
		placed := r.places(staying)
		weights := map[int]float64{}
		total := 0.0
		for _, osd := range f.targets {
			if !slices.Contains(staying, osd) && r.places(append(slices.Clip(staying), osd)) > placed {
				weights[osd] = f.OSDs[osd].Weight
				total += weights[osd]
			}
		}

		for osd, weight := range weights {
			f.moved[osd] += shardBytes(pool, pg) * weight / total
		}
	}
}

// describeOverfull describes the OSDs that the drain would fill above the backfillfull ratio.
func (f *forecast) describeOverfull() (causes []string) {
	// Compression and allocation units change the size on disk. An OSD that is in shows by how much.
	scale := 1.0
	if data := f.OSDs[f.id].Data; data > 0 && f.stored > 0 {
		scale = float64(data) / f.stored
	}

	for _, id := range f.targets {
		osd := f.OSDs[id]
		if f.moved[id] == 0 || osd.Bytes == 0 {
			continue
		}
		incoming := scale * (f.moved[id] + f.arriving[id])
		full := (float64(osd.Used) + incoming) / float64(osd.Bytes)
		if full > f.BackfillFull {
			causes = append(causes, fmt.Sprintf("%s would be about %.0f%% full, and backfill stops at %.0f%%",
				ceph.Name(id), 100*full, 100*f.BackfillFull))
		}
	}
	return causes
}
