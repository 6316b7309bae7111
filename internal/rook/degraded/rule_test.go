package degraded_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/rook/capacity"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/test/support/cephfake"
)

func placement(t *testing.T, scenario cephfake.Scenario) ceph.Placement {
	t.Helper()
	p, err := scenario.Placement(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return p
}

type change = func(*degraded.Request)

// lastPG changes only the last PG, so that a check that ends early fails the test.
func lastPG(edit func(*ceph.PG)) change {
	return func(r *degraded.Request) { edit(&r.Pools[0].PGs[len(r.Pools[0].PGs)-1]) }
}

func state(states string) change {
	return lastPG(func(pg *ceph.PG) { pg.States = strings.Split(states, "+") })
}

func osd(id int, edit func(*ceph.OSD)) change {
	return func(r *degraded.Request) {
		changed := r.OSDs[id]
		edit(&changed)
		r.OSDs[id] = changed
	}
}

func pool(size, minSize, k int) change {
	return func(r *degraded.Request) { r.Pools[0].Size, r.Pools[0].MinSize, r.Pools[0].K = size, minSize, k }
}

func both(a, b change) change { return func(r *degraded.Request) { a(r); b(r) } }

func running(r *degraded.Request) { r.Stopped = false }

// request returns a request for osd.1, in which every OSD answers.
func request(t *testing.T, scenario cephfake.Scenario, changes ...change) degraded.Request {
	t.Helper()
	r := degraded.Request{Placement: placement(t, scenario), OSD: 1, Stopped: true, Answered: []int{0, 2, 3}}
	for _, change := range changes {
		if change != nil {
			change(&r)
		}
	}
	r.Room = capacity.Check(r.Placement, 1)
	return r
}

func TestRule(t *testing.T) {
	const short = "active+undersized+degraded+"
	// In the scenario Dead, osd.1 went down in epoch 19, and osd.2 came up in epoch 13.
	reportedIn := func(epoch int) change { return lastPG(func(pg *ceph.PG) { pg.Epoch = epoch }) }
	oneLeft := lastPG(func(pg *ceph.PG) { pg.Complete = []int{0} })
	for name, tc := range map[string]struct {
		scenario cephfake.Scenario
		change   change
		want     string
	}{
		"dead":                {cephfake.Dead, nil, "allowed"},
		"live, before a stop": {cephfake.LiveOut, running, "allowed"},
		"live and in":         {cephfake.Healthy, running, "allowed"},
		"full sibling":        {cephfake.SiblingFull, nil, "allowed"},
		"scrubbing":           {cephfake.Dead, state(short + "scrubbing+deep"), "allowed"},
		"waits for room":      {cephfake.Dead, state(short + "backfill_wait+backfill_toofull"), "allowed"},

		"second OSD down": {cephfake.SecondDown, nil, "refused: pool test would keep 1"},
		"second OSD out":  {cephfake.Dead, osd(2, func(o *ceph.OSD) { o.In = false }), "would keep 1"},
		"PGs do not know": {cephfake.Dead, osd(2, func(o *ceph.OSD) { o.Up = false }), "would keep 1"},
		"other replacement": {
			cephfake.Dead, func(r *degraded.Request) { r.Others = []int{2} }, "refused: the replacement of osd.2",
		},

		"survivor lacks objects": {cephfake.SurvivorBehind, nil, "pending: PG 1.0 of pool test is recovering"},
		"and is not recovering": {
			cephfake.Dead, oneLeft, "refused: PG 1.7 of pool test would keep 1 of 3 replicas, and needs 2",
		},
		"only with the OSD": {
			cephfake.LiveOut, both(running, lastPG(func(pg *ceph.PG) { pg.Complete = []int{0, 1} })), "keep 1",
		},
		"unfound state": {
			cephfake.Dead, state(short + "recovery_unfound"), "refused: PG 1.7 of pool test is recovery_unfound",
		},
		"unfound count": {
			cephfake.Dead, lastPG(func(pg *ceph.PG) { pg.Unfound = 1 }), "refused: PG 1.7 of pool test has unfound",
		},
		"scrub error":          {cephfake.Dead, state(short + "inconsistent"), "refused: PG 1.7 of pool test has scrub"},
		"future state":         {cephfake.Dead, state(short + "novel"), "refused"},
		"below min_size":       {cephfake.Dead, state("undersized+degraded+peered"), "refused"},
		"not active":           {cephfake.Dead, state("undersized"), "refused: PG 1.7 of pool test is not active"},
		"refusal after a wait": {cephfake.SurvivorBehind, state("incomplete"), "refused"},
		"backfilling":          {cephfake.Dead, state(short + "backfilling"), "pending"},
		"backfill is queued":   {cephfake.Dead, state(short + "backfill_wait"), "pending"},
		"recovering, too full": {cephfake.Dead, state(short + "recovering+backfill_toofull"), "pending"},
		"peering":              {cephfake.Dead, state("peering"), "pending"},

		"one copy left":   {cephfake.Dead, both(pool(2, 1, 1), oneLeft), "keep 1 of 2 replicas, and needs 2"},
		"two copies left": {cephfake.Dead, pool(3, 1, 1), "allowed"},
		"min_size of 3":   {cephfake.Dead, pool(3, 3, 1), "keep 2 of 3 replicas, and needs 3"},
		"no spare shard":  {cephfake.Dead, pool(3, 2, 2), "and needs 3"},
		"recorded erasure": {
			cephfake.Erasure, both(pool(3, 2, 1), osd(3, func(o *ceph.OSD) { o.Up = true })), "keep 2 of 3 shards",
		},

		"unknown":            {cephfake.Dead, state("unknown"), "pending"},
		"stale":              {cephfake.Dead, state("stale+active+clean"), "pending"},
		"a report is absent": {cephfake.Dead, func(r *degraded.Request) { r.Pools[0].PGCount++ }, "pending: some PGs"},
		"OSD was purged":     {cephfake.Dead, func(r *degraded.Request) { delete(r.OSDs, 1) }, "pending"},
		"still up":           {cephfake.LiveOut, nil, "pending: Ceph has not marked the OSD down"},
		"just stopped":       {cephfake.JustStopped, nil, "pending: PG 1.0 of pool test has not reported"},
		"lists the OSD":      {cephfake.Dead, lastPG(func(pg *ceph.PG) { pg.Acting = []int{0, 1, 2} }), "pending"},
		"before the stop":    {cephfake.Dead, reportedIn(18), "pending"},
		"with the stop":      {cephfake.Dead, reportedIn(19), "allowed"},
		"old, but not final": {cephfake.Dead, both(running, reportedIn(13)), "allowed"},
		"survivor restarted": {cephfake.Dead, both(running, reportedIn(12)), "pending"},
		"clean elsewhere":    {cephfake.Dead, both(state("active+clean"), reportedIn(18)), "allowed"},
		"just marked out":    {cephfake.Healthy, both(running, osd(1, func(o *ceph.OSD) { o.In = false })), "pending"},
	} {
		got := describe(request(t, tc.scenario, tc.change).Check())
		if !strings.Contains(got, tc.want) || (got == "allowed") != (tc.want == "allowed") {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestForecastCountsTheReplicasThatWillMove(t *testing.T) {
	for name, tc := range map[string]struct {
		change change
		want   string
	}{
		"moves":       {second(true, 0, 1), ""},
		"cannot move": {second(false, 0, 1), "refused: PG 2.0 of pool second would keep 1 of 2 replicas, and needs 2"},
		"incomplete survivor": {
			lastPG(func(pg *ceph.PG) { pg.Complete = []int{0, 1} }),
			"refused: PG 1.7 of pool test would keep 1 of 3 replicas, and needs 2",
		},
	} {
		request := request(t, cephfake.Healthy, running, tc.change)
		if got := describe(request.Forecast()); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if request.Check().Allowed {
			t.Errorf("%s: the rule counts a replica that has not moved", name)
		}
	}
}

func TestNoDownFlagRefusesWhereverItIsSet(t *testing.T) {
	for recorded, flagged := range map[string]string{
		`"flags_set":[`:           `"flags_set":["nodown",`,
		`"state":["exists","up"]`: `"state":["exists","nodown","up"]`,
		`"crush_node_flags":{}`:   `"crush_node_flags":{"b":["nodown"]}`,
		`"device_class_flags":{}`: `"device_class_flags":{"hdd":["noout","nodown"]}`,
	} {
		p, err := ceph.Client(func(ctx context.Context, args ...string) ([]byte, error) {
			out, err := cephfake.Dead.Run(ctx, args...)
			return []byte(strings.Replace(string(out), recorded, flagged, 1)), err
		}).Placement(t.Context())
		got := degraded.Request{Placement: p, OSD: 1}.Check()
		if err != nil || !strings.Contains(got.Refusal, "nodown") {
			t.Errorf("%s: got %+v, %v", flagged, got, err)
		}
	}
}

func dead(r *degraded.Request) { r.Health = degraded.Dead }

func readable(r *degraded.Request) { r.Health = degraded.Down }

func silent(r *degraded.Request) { r.Answered = []int{0} }

// errorsOn gives the last PG scrub errors, whose location is unknown without OSDs.
func errorsOn(osds ...int) change {
	return func(r *degraded.Request) {
		r.Scrubs = map[string]ceph.Scrub{"1.7": {OSDs: osds, Located: len(osds) > 0}}
	}
}

func TestRuleJudgesWhatTheReplacementRemoves(t *testing.T) {
	const (
		ok, repair, scrub = "allowed", "ceph pg repair 1.7", "ceph pg deep-scrub 1.7"
		oneDown, twoDown  = cephfake.Dead, cephfake.SecondDown
	)
	behind := lastPG(func(pg *ceph.PG) { pg.Complete = []int{0} })
	down := func(id int) change { return osd(id, func(o *ceph.OSD) { o.Up = false }) }
	others := func(id int) change { return func(r *degraded.Request) { r.Others = []int{id} } }
	lost := func(r *degraded.Request) { r.Pools[1].PGs[0].States = []string{"down"} }
	presumed := func(r *degraded.Request) { r.ScrubAfter = "2027" }
	scrubbedSince := func(r *degraded.Request) { r.ScrubAfter = "2025" }
	scrubbedThen := func(r *degraded.Request) {
		r.ScrubAfter = "2025"
		lastPG(func(pg *ceph.PG) { pg.DeepScrubbed = "2025" })(r)
	}
	type cs = []change
	for name, tc := range map[string]struct {
		scenario          cephfake.Scenario
		changes           cs
		want, wantNoSpare string
	}{
		"dead, two replicas":    {twoDown, cs{dead, pool(2, 1, 1)}, ok, ok},
		"dead, unrelated pool":  {oneDown, cs{dead, second(false, 0)}, ok, ok},
		"dead, unrelated OSD":   {oneDown, cs{dead, down(7)}, ok, ok},
		"dead, min_size 3":      {oneDown, cs{dead, pool(3, 3, 1), state("undersized+degraded+peered")}, ok, ok},
		"two dead":              {twoDown, cs{dead, others(2)}, ok, ok},
		"dead, stale":           {oneDown, cs{dead, state("stale+active")}, "pending", "pending"},
		"dead, down":            {oneDown, cs{dead, state("down")}, "refused", "refused"},
		"dead, incomplete":      {oneDown, cs{dead, state("incomplete")}, "refused", "refused"},
		"dead, not peered":      {oneDown, cs{dead, state("undersized")}, "refused", "refused"},
		"dead, unfound":         {oneDown, cs{dead, lastPG(func(pg *ceph.PG) { pg.Unfound = 1 })}, "unfound", "unfound"},
		"dead, other pool down": {oneDown, cs{dead, second(false, 0), lost}, "second is down", "second is down"},
		"dead, report is old":   {oneDown, cs{dead, down(2)}, "pending", "pending"},
		"survivor fails":        {cephfake.SiblingDead, cs{down(2)}, "lost another", "lost another"},
		"readable, second down": {twoDown, cs{readable}, "refused", "refused"},
		"unrelated, not dead":   {oneDown, cs{second(false, 0), down(7), others(7)}, ok, ok},

		"2+1, dead":         {oneDown, cs{dead, pool(3, 2, 2)}, ok, ok},
		"2+1, healthy":      {oneDown, cs{pool(3, 2, 2)}, "needs 3", ok},
		"2+1, min_size 3":   {oneDown, cs{pool(3, 3, 2)}, "needs 3", "needs 3"},
		"2+1, dead, behind": {oneDown, cs{dead, pool(3, 2, 2), behind}, "needs 2", "needs 2"},

		"errors on the OSD":    {cephfake.Healthy, cs{running, state("active+clean+inconsistent"), errorsOn(1)}, ok, ok},
		"and one is behind":    {oneDown, cs{errorsOn(1), behind}, "needs 2 []", "needs 2 []"},
		"errors on a survivor": {cephfake.Healthy, cs{running, errorsOn(2)}, repair, repair},
		"errors on both":       {cephfake.Healthy, cs{running, pool(3, 1, 1), errorsOn(0, 2)}, repair, repair},
		"unlocated, running":   {cephfake.Healthy, cs{running, errorsOn()}, scrub, scrub},
		"unlocated, stopped":   {oneDown, cs{errorsOn()}, scrub, scrub},
		"unlocated, readable":  {oneDown, cs{readable, errorsOn()}, scrub, ok},
		"unlocated, dead":      {oneDown, cs{dead, errorsOn()}, ok, ok},
		"on one, dead":         {oneDown, cs{dead, errorsOn(2)}, ok, ok},
		"on both, dead":        {oneDown, cs{dead, errorsOn(0, 2)}, "needs 1 []", ok},
		"on both, readable":    {oneDown, cs{readable, errorsOn(0, 2)}, repair, repair},
		"presumed, readable":   {oneDown, cs{readable, presumed}, "pool deep-scrub test", ok},
		"found by that scrub":  {cephfake.Healthy, cs{running, scrubbedThen, errorsOn()}, scrub, scrub},
		"scrubbed since":       {cephfake.LiveOut, cs{running, scrubbedSince}, ok, ok},
		"presumed":             {cephfake.LiveOut, cs{running, presumed}, "pool deep-scrub test", "pool deep-scrub test"},

		"silent survivor":   {oneDown, cs{silent, state("active+laggy")}, "refused: osd.2 does not answer", "refused"},
		"silent, and dead":  {oneDown, cs{dead, silent}, "ceph osd down osd.2", "refused"},
		"down is not asked": {twoDown, cs{dead, silent}, ok, ok},
	} {
		for noSpare, want := range map[bool]string{false: tc.want, true: tc.wantNoSpare} {
			r := request(t, tc.scenario, tc.changes...)
			r.NoSpare = noSpare
			if got := fmt.Sprint(describe(r.Check()), " ", r.Check().Remedy.Command); !strings.Contains(got, want) {
				t.Errorf("%s, noSpare=%t: got %q, want %q", name, noSpare, got, want)
			}
		}
	}
}

func TestSuspectsAndDamaged(t *testing.T) {
	for name, tc := range map[string]struct {
		change            change
		suspects, damaged int
		needsRepair       bool
	}{
		"no errors":      {nil, 0, 0, false},
		"unlocated":      {errorsOn(), 1, 0, false},
		"one survivor":   {errorsOn(2), 1, 0, true},
		"both survivors": {errorsOn(0, 2), 1, 1, true},
		"both behind":    {lastPG(func(pg *ceph.PG) { pg.Complete = nil }), 0, 0, false},
	} {
		r := request(t, cephfake.Dead, tc.change)
		if len(r.Suspects()) != tc.suspects || len(r.Damaged()) != tc.damaged || r.Check().NeedsRepair != tc.needsRepair {
			t.Errorf("%s: got %v, %v and %+v", name, r.Suspects(), r.Damaged(), r.Check())
		}
	}
}

func TestUnfilled(t *testing.T) {
	complete := func(osds ...int) change { return lastPG(func(pg *ceph.PG) { pg.Complete = osds }) }
	twoUp := osd(2, func(o *ceph.OSD) { o.Up = false })
	for name, tc := range map[string]struct {
		change change
		want   int
	}{
		"filled":              {nil, 0},
		"another OSD is dead": {both(twoUp, both(state("peered"), complete(0, 1))), 0},
		"only on the others":  {both(twoUp, complete(0, 2)), 1},
		"a survivor lags":     {complete(0, 1), 1},
		"peering":             {state("peering"), 1},
		"stale":               {state("stale+active"), 1},
		"no reports":          {func(r *degraded.Request) { r.Pools[0].PGCount++; r.Pools = append(r.Pools, r.Pools[0]) }, 2},
	} {
		if got := degraded.Unfilled(request(t, cephfake.Healthy, tc.change).Room, 1); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}

func describe(v degraded.Verdict) (text string) {
	if v.Allowed {
		text = "allowed"
	}
	if v.Refusal != "" {
		text += "refused: " + v.Refusal
	}
	if v.Pending != "" {
		text += "pending: " + v.Pending
	}
	return text
}

func TestCost(t *testing.T) {
	const two = "Pool test has 2 of 3 replicas."
	for name, tc := range map[string]struct {
		scenario                 cephfake.Scenario
		change                   change
		lost, shortfall, summary string
		short                    int
	}{
		"healthy":     {cephfake.Healthy, nil, "1 replica of pool test", "", "", 0},
		"dead":        {cephfake.Dead, nil, "1 replica of pool test", "", two, 8},
		"backfilling": {cephfake.Backfilling, nil, "1 replica of pool test", "", two, 8},
		"can move":    {cephfake.Healthy, pool(2, 1, 1), "", "", "", 0},
		"stays in":    {cephfake.Sibling, nil, "1 replica of pool test", "", "", 0},
		"stays in, with two replicas": {
			cephfake.Healthy, both(pool(2, 1, 1), state("backfill_toofull")), "1 replica of pool test",
			"pool test would keep 1 of 2 replicas, and needs 2", "", 0,
		},
		"more replicas than hosts": {cephfake.Healthy, pool(4, 2, 1), "1 replica of pool test", "", "", 0},
		"worst PG": {
			cephfake.Dead, lastPG(func(pg *ceph.PG) { pg.Complete = []int{0} }), "1 replica of pool test", "",
			"Pool test has 1 of 3 replicas.", 8,
		},
		"erasure": {
			cephfake.Erasure, nil, "1 replica of pool test, 1 shard of pool ec",
			"pool ec would keep 2 of 3 shards, and needs 3", "Pool ec has 2 of 3 shards.", 18,
		},
		"stale":   {cephfake.Healthy, state("stale+active"), "1 replica of pool test", "", degraded.Unknown.Summary, 1},
		"unknown": {cephfake.Healthy, state("unknown"), "1 replica of pool test", "", degraded.Unknown.Summary, 1},
		"stale before degraded": {
			cephfake.Dead, func(r *degraded.Request) { r.Pools[0].PGs[0].States[0] = "stale" }, "1 replica of pool test", "",
			two, 8,
		},
		"equal pools name the first": {
			cephfake.Dead, func(r *degraded.Request) { r.Pools = append(r.Pools, r.Pools[0]); r.Pools[1].Name = "twin" },
			"1 replica of pool test, 1 replica of pool twin", "", two, 16,
		},
		"absent": {
			cephfake.Healthy, func(r *degraded.Request) { r.Pools[0].PGCount += 2 }, "1 replica of pool test", "",
			degraded.Unknown.Summary, 2,
		},
	} {
		r := request(t, tc.scenario, tc.change)
		lost, shortfall, redundancy := degraded.Loss(r.Room), r.Shortfall(), degraded.RedundancyOf(r.Room)
		if lost.String() != tc.lost || shortfall != tc.shortfall ||
			redundancy != (degraded.Redundancy{Short: tc.short, Summary: tc.summary}) {
			t.Errorf("%s: got %q, %q, %+v", name, lost, shortfall, redundancy)
		}
	}
}

// second adds a pool with one PG. Without a rule, it cannot move.
func second(movable bool, osds ...int) change {
	return func(r *degraded.Request) {
		added := ceph.Pool{Name: "second", Size: len(osds), MinSize: 1, K: 1, PGCount: 1, PGs: []ceph.PG{{
			ID: "2.0", States: []string{"active", "clean"}, Epoch: 99, Up: osds, Acting: osds, Complete: osds,
		}}}
		if movable {
			added.Rule = r.Pools[0].Rule
		}
		r.Pools = append(r.Pools, added)
	}
}
