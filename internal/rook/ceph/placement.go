package ceph

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Placement describes where Ceph stores its data, and where its CRUSH rules allow it to.
type Placement struct {
	OSDs  map[int]OSD
	Pools []Pool
	// Buckets is the CRUSH hierarchy by ID. Each device class has its own copy.
	Buckets map[int]Bucket
	// BackfillFull is the fraction of its size above which an OSD accepts no backfill.
	BackfillFull float64
	// NoDown is true if the nodown flag is set anywhere. An OSD that has failed can then still be listed as up.
	NoDown bool
}

// IsMoving reports whether any PG is recovering or backfilling.
func (p Placement) IsMoving() bool {
	return slices.ContainsFunc(p.Pools, func(pool Pool) bool {
		return slices.ContainsFunc(pool.PGs, func(pg PG) bool { return pg.Is("recovering") || pg.Is("backfilling") })
	})
}

// An OSD is the state and utilization of one OSD. The sizes are zero if the OSD does not report them.
type OSD struct {
	Up, In bool
	// UpFrom and DownAt are the epochs in which the OSD was last marked up and down.
	UpFrom, DownAt int
	// Weight is the CRUSH weight.
	Weight float64
	// Used includes BlueStore's own metadata, and Data does not.
	Bytes, Used, Data int64
}

// A Pool is a pool with its CRUSH rule and placement groups.
type Pool struct {
	Name          string
	Size, MinSize int
	// K is the number of data shards of an erasure-coded pool, and 1 for a replicated pool.
	K       int
	Erasure bool
	Rule    []Step
	// PGCount is the number of placement groups in the OSD map. PGs has those that the manager has statistics for.
	PGCount int
	PGs     []PG
}

// Unit returns "replica", or "shard" for an erasure-coded pool.
func (p Pool) Unit() string {
	if p.Erasure {
		return "shard"
	}
	return "replica"
}

// A Step is one step of a CRUSH rule.
type Step struct {
	Op, Type  string
	Item, Num int
}

// A Bucket is a node of the CRUSH hierarchy. Its items are OSDs, or buckets if their ID is negative.
type Bucket struct {
	Type  string
	Items []int
}

// A PG is the last report of a placement group.
type PG struct {
	ID     string
	States []string
	// Epoch is the OSD map epoch of the report.
	Epoch int
	// Up has the OSDs that CRUSH selects, and Acting those that serve the PG. Complete has the acting OSDs that miss no
	// object. All are sorted, and have no OSD twice.
	Up, Acting, Complete []int
	// Bytes is the size of the objects, before replication and compression.
	Bytes int64
	// Unfound counts the objects whose newest version is on no running OSD.
	Unfound int
	// Scrubbed and DeepScrubbed are sortable times.
	Scrubbed, DeepScrubbed string
}

// Is reports whether the PG has the state, such as "active".
func (pg PG) Is(state string) bool { return slices.Contains(pg.States, state) }

type pgStat struct {
	PGID, State string
	Epoch       int `json:"reported_epoch"`
	Up, Acting  []int
	// Available has entries such as "3", or "3(1)" for a shard.
	Available    []string `json:"avail_no_missing"`
	Scrubbed     string   `json:"last_scrub_stamp"`
	DeepScrubbed string   `json:"last_deep_scrub_stamp"`
	Sum          struct {
		Bytes   int64 `json:"num_bytes"`
		Omap    int64 `json:"num_omap_bytes"`
		Unfound int   `json:"num_objects_unfound"`
	} `json:"stat_sum"`
}

func (s pgStat) parse() PG {
	pg := PG{
		ID:           s.PGID,
		States:       strings.Split(s.State, "+"),
		Epoch:        s.Epoch,
		Up:           members(s.Up),
		Acting:       members(s.Acting),
		Bytes:        s.Sum.Bytes + s.Sum.Omap,
		Unfound:      s.Sum.Unfound,
		Scrubbed:     s.Scrubbed,
		DeepScrubbed: s.DeepScrubbed,
	}

	// Ceph maintains the list of available OSDs only for a degraded PG.
	pg.Complete = slices.Clone(pg.Acting)
	if pg.Is("degraded") {
		pg.Complete = slices.DeleteFunc(pg.Complete, func(id int) bool { return !s.isAvailable(id) })
	}
	return pg
}

// isAvailable reports whether Ceph lists the OSD as missing no object of the PG.
func (s pgStat) isAvailable(id int) bool {
	return slices.ContainsFunc(s.Available, func(shard string) bool {
		osd, _, _ := strings.Cut(shard, "(")
		return osd == strconv.Itoa(id)
	})
}

// noOSD is Ceph's placeholder for a shard that has no OSD.
const noOSD = math.MaxInt32

// members returns the distinct OSD IDs in order, without noOSD.
func members(ids []int) []int {
	return slices.DeleteFunc(lists.Unique(ids), func(id int) bool { return id == noOSD })
}

type crushDump struct {
	Buckets []struct {
		ID    int
		Type  string `json:"type_name"`
		Items []struct{ ID int }
	}
	Rules []struct {
		ID    int `json:"rule_id"`
		Steps []Step
	}
}

type poolDump struct {
	ID         int    `json:"pool"`
	Name       string `json:"pool_name"`
	Type, Size int
	MinSize    int    `json:"min_size"`
	Rule       int    `json:"crush_rule"`
	PGs        int    `json:"pg_num"`
	Profile    string `json:"erasure_code_profile"`
}

type osdDump struct {
	BackfillFull float64 `json:"backfillfull_ratio"`
	Pools        []poolDump
	Profiles     map[string]map[string]string `json:"erasure_code_profiles"`
	OSDs         []struct {
		OSD, Up, In int
		UpFrom      int `json:"up_from"`
		DownAt      int `json:"down_at"`
		State       []string
	}
	Flags      []string        `json:"flags_set"`
	NodeFlags  json.RawMessage `json:"crush_node_flags"`
	ClassFlags json.RawMessage `json:"device_class_flags"`
}

// hasFlag reports whether the cluster, an OSD, a CRUSH node or a device class has the flag.
func (d osdDump) hasFlag(flag string) bool {
	for _, osd := range d.OSDs {
		if slices.Contains(osd.State, flag) {
			return true
		}
	}
	return slices.Contains(d.Flags, flag) ||
		strings.Contains(string(d.NodeFlags)+string(d.ClassFlags), strconv.Quote(flag))
}

type usageRow struct {
	ID     int
	Weight float64 `json:"crush_weight"`
	KB     int64
	Used   int64 `json:"kb_used"`
	Data   int64 `json:"kb_used_data"`
	Omap   int64 `json:"kb_used_omap"`
}

// Placement reads the placement with four queries. The OSD map is read last, so it is at least as new as the reports
// of the PGs.
func (c Client) Placement(ctx context.Context) (Placement, error) {
	var (
		stats struct {
			Ready bool     `json:"pg_ready"`
			PGs   []pgStat `json:"pg_stats"`
		}
		df    struct{ Nodes []usageRow }
		crush crushDump
		dump  osdDump
	)
	if err := c.query(ctx, &stats, "pg", "ls"); err != nil {
		return Placement{}, err
	}

	if err := c.query(ctx, &df, "osd", "df"); err != nil {
		return Placement{}, err
	}
	if err := c.query(ctx, &crush, "osd", "crush", "dump"); err != nil {
		return Placement{}, err
	}
	if err := c.query(ctx, &dump, "osd", "dump"); err != nil {
		return Placement{}, err
	}

	if !stats.Ready {
		return Placement{}, errors.New("the Ceph manager has not received the PG statistics yet")
	}
	if len(dump.OSDs) == 0 || len(crush.Buckets) == 0 || len(df.Nodes) == 0 {
		return Placement{}, errors.New("ceph returned no OSDs or no CRUSH buckets")
	}

	pools, err := dump.pools(crush, stats.PGs)
	return Placement{
		OSDs:         dump.osds(df.Nodes),
		Pools:        pools,
		Buckets:      crush.buckets(),
		BackfillFull: dump.BackfillFull,
		NoDown:       dump.hasFlag("nodown"),
	}, err
}

func (c crushDump) buckets() map[int]Bucket {
	buckets := map[int]Bucket{}
	for _, row := range c.Buckets {
		bucket := Bucket{Type: row.Type}
		for _, item := range row.Items {
			bucket.Items = append(bucket.Items, item.ID)
		}
		buckets[row.ID] = bucket
	}
	return buckets
}

func (d osdDump) osds(rows []usageRow) map[int]OSD {
	usage := map[int]usageRow{}
	osds := map[int]OSD{}
	for _, row := range rows {
		usage[row.ID] = row
	}

	for _, osd := range d.OSDs {
		row := usage[osd.OSD]
		osds[osd.OSD] = OSD{
			Up:     osd.Up == 1,
			In:     osd.In == 1,
			UpFrom: osd.UpFrom,
			DownAt: osd.DownAt,
			Weight: row.Weight,
			Bytes:  row.KB << 10,
			Used:   row.Used << 10,
			Data:   (row.Data + row.Omap) << 10,
		}
	}
	return osds
}

func (d osdDump) pools(crush crushDump, stats []pgStat) (pools []Pool, err error) {
	const replicated = 1
	pgs := map[string][]PG{}
	rules := map[int][]Step{}
	for _, stat := range stats {
		pool, _, _ := strings.Cut(stat.PGID, ".")
		pgs[pool] = append(pgs[pool], stat.parse())
	}

	for _, rule := range crush.Rules {
		rules[rule.ID] = rule.Steps
	}

	for _, row := range d.Pools {
		pool := Pool{
			Name:    row.Name,
			Size:    row.Size,
			MinSize: row.MinSize,
			K:       1,
			Erasure: row.Type != replicated,
			Rule:    rules[row.Rule],
			PGCount: row.PGs,
			PGs:     pgs[strconv.Itoa(row.ID)],
		}

		if pool.Erasure {
			pool.K = dataShards(d.Profiles[row.Profile], row.MinSize)
		}
		if pool.K < 1 || pool.Rule == nil {
			return nil, fmt.Errorf("the CRUSH rule or min_size of pool %s is unknown", pool.Name)
		}
		pools = append(pools, pool)
	}
	return pools, nil
}

// dataShards returns k. An LRC profile that is defined by layers has a mapping instead. Ceph keeps min_size at or above
// k, so that fallback never overstates the number of spare shards.
func dataShards(profile map[string]string, minSize int) int {
	if k, _ := strconv.Atoi(profile["k"]); k > 0 {
		return k
	}
	if mapped := strings.Count(profile["mapping"], "D"); mapped > 0 {
		return mapped
	}
	return minSize
}
