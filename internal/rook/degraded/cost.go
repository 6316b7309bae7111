package degraded

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/rook/capacity"
)

// keptReplicas returns the number of replicas that the pool's PGs keep without the OSD. An OSD that would overfill
// another stays in, so its replica is not copied elsewhere.
func keptReplicas(v capacity.Verdict, pool capacity.Pool) int {
	if v.Overfull {
		return min(pool.Places, pool.Size-1)
	}
	return pool.Places
}

// Shortfall returns a clause that names a pool for which the rule cannot hold, however long Ceph recovers. It returns
// "" if there is none.
func (r Request) Shortfall() string {
	for _, pool := range r.Room.Pools {
		if left := keptReplicas(r.Room, pool); r.Health != Dead && left < r.requiredReplicas(pool.Pool) {
			return fmt.Sprintf("pool %s would keep %d of %d %ss, and needs %d",
				pool.Name, left, pool.Size, pool.Unit(), r.requiredReplicas(pool.Pool))
		}
	}
	return ""
}

// Loss returns the replicas that a degraded replacement discards without a new copy.
func Loss(v capacity.Verdict) (lost loss.Loss) {
	for _, pool := range v.Pools {
		if keptReplicas(v, pool) < pool.Size {
			lost = append(lost, loss.Exactly("pool", pool.Name, 1, pool.Unit()))
		}
	}
	return lost
}

// Damaged returns the PGs whose objects with scrub errors may have no good copy without the OSD.
func (r Request) Damaged() (lost loss.Loss) {
	for _, pool := range r.Judged() {
		for _, pg := range pool.PGs {
			if len(r.Scrubs[pg.ID].OSDs) > 0 && r.countOthers(r.undamagedOSDs(pg)) < pool.K {
				lost = append(lost, loss.Whole("the damaged objects of PG", pg.ID))
			}
		}
	}
	return lost
}

// Unfilled counts the PGs that are not known to have their data on the new OSD and on the others that are up and in.
func Unfilled(v capacity.Verdict, id int) (count int) {
	for _, pool := range v.Pools {
		count += max(0, pool.PGCount-len(pool.PGs))
		for _, pg := range pool.PGs {
			hasPeered := pg.Is("active") || pg.Is("peered")
			awaitsOSD := slices.Contains(pg.Up, id) && !slices.Contains(pg.Complete, id)
			if !hasPeered || doubt(pg) != "" || awaitsOSD || len(pg.Complete) < pool.PlacesWithOSD {
				count++
			}
		}
	}
	return count
}

// Redundancy is the state of an OSD's pools until its backfill ends.
type Redundancy struct {
	// Short counts the PGs that are not known to have all the replicas that their rule can place.
	Short int
	// Summary is a sentence about the pool that has the fewest replicas to spare. It is empty if Short is zero.
	Summary string
}

// RedundancyOf returns the current redundancy of the verdict's pools.
func RedundancyOf(v capacity.Verdict) (r Redundancy) {
	fewest := 0
	for _, pool := range v.Pools {
		r.Short += max(0, pool.PGCount-len(pool.PGs))
		for _, pg := range pool.PGs {
			if isUnreported(pg) {
				r.Short++
				continue
			}

			left := len(pg.Complete)
			if left >= pool.AllPlaces {
				continue
			}

			r.Short++
			if spare := left - pool.K; r.Summary == "" || spare < fewest {
				fewest = spare
				r.Summary = fmt.Sprintf("Pool %s has %d of %d %ss.", pool.Name, left, pool.Size, pool.Unit())
			}
		}
	}
	if r.Short > 0 && r.Summary == "" {
		r.Summary = Unknown.Summary
	}
	return r
}

// Unknown is the redundancy while Ceph does not report it.
var Unknown = Redundancy{Short: 1, Summary: "The number of remaining replicas is unknown."}
