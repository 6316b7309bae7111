package ceph

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Rados is the first argument of a command for the rados CLI.
const Rados = "rados"

const (
	// osdTimeout ends a request to an OSD that does not answer. answerTime also covers the start of the CLI.
	osdTimeout = "--rados-osd-op-timeout=15"
	answerTime = 45 * time.Second
	// parallelQueries limits the number of CLI processes.
	parallelQueries = 4
)

// Answering queries the OSDs directly, in order, and returns those before the first one that does not answer. The OSD
// map can list an OSD as up for 15 minutes after its host has lost power, if too few hosts are left to report it.
func (c Client) Answering(ctx context.Context, ids []int) (answered []int, err error) {
	for batch := range slices.Chunk(ids, parallelQueries) {
		var queries sync.WaitGroup
		active := make([]bool, len(batch))
		for i, id := range batch {
			queries.Go(func() { active[i] = c.isActive(ctx, id) })
		}
		queries.Wait()
		if i := slices.Index(active, false); i >= 0 {
			_, err = c.OSDMap(ctx) // if this fails too, the OSD is not to blame
			return append(answered, batch[:i]...), err
		}
		answered = append(answered, batch...)
	}
	return answered, nil
}

func (c Client) isActive(ctx context.Context, id int) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	var status struct{ State string }
	err := c.query(ctx, &status, "tell", Name(id), "status", osdTimeout)
	return err == nil && status.State == "active"
}

// A Scrub is the result of a scrub that found errors.
type Scrub struct {
	// Stamp is the value of PG.Scrubbed.
	Stamp string `json:"stamp"`
	// OSDs have a damaged replica. Located is true if that explains every error.
	OSDs    []int `json:"osds,omitempty"`
	Located bool  `json:"located,omitempty"`
}

// A ScrubHistory has the scrub errors that Ceph's reports may no longer show.
type ScrubHistory struct {
	// Scrubs has the known errors by PG ID.
	Scrubs map[string]Scrub `json:"scrubs,omitempty"`
	// ScrubAfter is a time at which unknown PGs had errors. Only a later deep scrub clears a PG.
	ScrubAfter string `json:"scrubAfter,omitempty"`
}

// scrubsKey is the config-key of the history. Errors belong to a PG, so the requests for all OSDs share it.
const scrubsKey = "holdfast/scrub-errors"

// Doubts reports whether the PG has scrub errors, or may have some.
func (h ScrubHistory) Doubts(pg PG) bool {
	_, recorded := h.Scrubs[pg.ID]
	return recorded || pg.Is("inconsistent") || pg.DeepScrubbed < h.ScrubAfter
}

// KeepScrubs stores the history in Ceph.
func (c Client) KeepScrubs(ctx context.Context, history ScrubHistory) error {
	encoded, _ := json.Marshal(history) // the type has no value that fails
	return c.command(ctx, "config-key", "set", scrubsKey, string(encoded))
}

// KeptScrubs returns what KeepScrubs has stored.
func (c Client) KeptScrubs(ctx context.Context) (history ScrubHistory, err error) {
	var kept map[string]string
	if err := c.query(ctx, &kept, "config-key", "dump", scrubsKey); err != nil {
		return history, err
	}
	if err := json.Unmarshal([]byte(cmp.Or(kept[scrubsKey], "{}")), &history); err != nil {
		return history, fmt.Errorf("parsing the config-key %s: %w", scrubsKey, err)
	}
	return history, nil
}

// LastScrubError returns the time at which the health check for scrub errors last changed, or "" if the monitors'
// copy of the cluster log does not show that. They keep 10,000 entries by default, which covers some hours.
func (c Client) LastScrubError(ctx context.Context) (stamp string, err error) {
	var entries []struct{ Stamp, Message string }
	err = c.query(ctx, &entries, "log", "last", "10000", "info", "cluster")
	for _, entry := range entries {
		if strings.HasPrefix(entry.Message, "Health check") && strings.Contains(entry.Message, "OSD_SCRUB_ERRORS") {
			stamp = max(stamp, entry.Stamp)
		}
	}
	return stamp, err
}

// Scrubs returns the scrub errors of the pools by PG ID. When a PG peers, Ceph discards their location, and can even
// drop the state "inconsistent". A known result therefore stays until the next deep scrub or repair. Unless all
// OSDs answer, new errors are not located, because that query could hang.
func (c Client) Scrubs(
	ctx context.Context, pools []Pool, known map[string]Scrub, allAnswer bool,
) (map[string]Scrub, error) {
	found := map[string]Scrub{}
	maps.Copy(found, known) // a PG can be missing from one listing

	for _, pool := range pools {
		for _, pg := range pool.PGs {
			scrub := known[pg.ID]
			if pg.Is("active") && pg.DeepScrubbed > scrub.Stamp {
				scrub = Scrub{}
				delete(found, pg.ID)
			}

			isCurrent := scrub.Located && scrub.Stamp >= pg.Scrubbed
			if !pg.Is("inconsistent") || isCurrent {
				continue
			}

			located, err := c.locate(ctx, pg, scrub.OSDs, allAnswer)
			if err != nil {
				return nil, err
			}
			found[pg.ID] = located
		}
	}
	return found, nil
}

type shardContent struct {
	Size int64
	Data string `json:"data_digest"`
	Omap string `json:"omap_digest"`
}

type inconsistentObject struct {
	// Errors lists the differences between the shards.
	Errors []string
	Shards []struct {
		shardContent
		OSD    int
		Errors []string
	}
}

// damagedOSDs returns the OSDs that the scrub blames, and whether the others agree.
func (o inconsistentObject) damagedOSDs() (osds []int, located bool) {
	versions := map[shardContent]bool{}
	for _, shard := range o.Shards {
		if len(shard.Errors) > 0 {
			osds = append(osds, shard.OSD)
		} else {
			versions[shard.shardContent] = true
		}
	}
	agree := len(o.Errors) == 0 || len(versions) <= 1
	return osds, agree && len(osds) > 0
}

// locate queries which OSDs have the PG's scrub errors, and adds them to those that are known to be damaged.
func (c Client) locate(ctx context.Context, pg PG, damaged []int, allAnswer bool) (Scrub, error) {
	scrub := Scrub{Stamp: pg.Scrubbed, OSDs: slices.Clone(damaged)}
	if !allAnswer || !pg.Is("clean") || pg.Is("stale") || pg.Is("scrubbing") {
		return scrub, nil // the result is out of reach, gone or partial
	}

	var list struct{ Inconsistents []inconsistentObject }
	err := c.query(ctx, &list, Rados, "list-inconsistent-obj", pg.ID, osdTimeout)
	if err != nil && !strings.Contains(err.Error(), "No scrub information") {
		return scrub, err
	}

	scrub.Located = len(list.Inconsistents) > 0 && pg.Scrubbed == pg.DeepScrubbed // a shallow scrub reads no data
	for _, object := range list.Inconsistents {
		osds, located := object.damagedOSDs()
		scrub.OSDs = members(append(scrub.OSDs, osds...))
		scrub.Located = scrub.Located && located
	}
	return scrub, nil
}
