package replace

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/test/support/cephfake"
)

func see(scenario cephfake.Scenario) func(*Input) {
	return func(in *Input) {
		var err error
		in.Placement, err = scenario.Placement(context.Background())
		if err != nil {
			panic(err)
		}
		in.Slot.Up = in.Placement.OSDs[1].Up
		in.Slot.In = in.Placement.OSDs[1].In
	}
}

func all(changes ...func(*Input)) func(*Input) {
	return func(in *Input) {
		for _, change := range changes {
			change(in)
		}
	}
}

func consent(in *Input) { in.OSD.AllowDegraded = true }

func marked(in *Input) {
	in.OSD.InProgress = true
	in.OSD.Paused = true
}

func started(in *Input) {
	in.OSD.Replicas = 1
	in.Pods = 1
}

// requested returns a new request for osd.1 of three hosts, while Rook is busy.
func requested() Input {
	in := drained()
	in.Record = Record{OSD: 1, UUID: "old", Replicas: 1}
	in.Drain = Drain{}
	in.Tainted = false
	in.OSD.InProgress = false
	in.OSD.Paused = false
	all(started, see(cephfake.Healthy))(&in)
	return in
}

// stoppedWithData returns an input that allows the forced destroy once it is announced.
func stoppedWithData() Input {
	in := drained()
	in.Record.OSD = 1
	in.Record.Replicas = 1
	in.Record.Degraded = true
	in.Drain = Drain{}
	in.Record.Offered = true
	in.Match.Disk = &disks.Disk{ID: "new"}
	all(consent, see(cephfake.Dead))(&in)
	return in
}

func announced(in *Input) { in.OSD.ReadyForSwap = true }

func noDisk(in *Input) { in.Match = disks.Match{} }

func dead(in *Input) { in.Record.Health = degraded.Dead }

func readable(in *Input) { in.Record.Health = degraded.Down }

func errorsOn(osds ...int) func(*Input) {
	return func(in *Input) { in.Record.Scrubs = map[string]ceph.Scrub{"1.0": {OSDs: osds, Located: len(osds) > 0}} }
}

func twoReplicas(in *Input) {
	in.Placement.Pools[0].Size = 2
	in.Placement.Pools[0].MinSize = 1
}

func TestNothingChangesWithoutRoom(t *testing.T) {
	moving := func(in *Input) { in.Drain.Moving = true }
	cases{
		"three hosts":       {change: nil, action: None, reason: ReasonNoRoom},
		"three hosts, dead": {change: see(cephfake.Dead), action: None, reason: ReasonNoRoom},
		"dead, other PGs":   {change: all(see(cephfake.Dead), moving), action: None, reason: ReasonNoRoom},
		"full sibling":      {change: see(cephfake.Sibling), action: None, reason: ReasonNoRoom},
		"room lost":         {change: marked, action: None, reason: ReasonNoRoom},
		"drain stalls":      {change: all(marked, see(cephfake.LiveOut)), action: None, reason: ReasonNoRoom},
		"drain progresses":  {change: all(marked, see(cephfake.LiveOut), moving), action: None, reason: ReasonDraining},
		"room":              {change: twoReplicas, action: Mark, reason: ReasonStarted},
		"Rook does not wait": {
			change: all(marked, twoReplicas, func(in *Input) { in.RookJob = "job" }),
			action: MarkOut,
			reason: ReasonDraining,
		},

		"consent":         {change: consent, action: Mark, reason: ReasonStarted},
		"consent, marked": {change: all(consent, marked), action: MarkOut, reason: ReasonDraining},
		"consent, out": {
			change: all(consent, marked, see(cephfake.LiveOut)),
			action: None,
			reason: ReasonWaitingForRook,
		},
		"consent, no space":   {change: all(consent, marked, see(cephfake.Sibling)), action: SetNoOut},
		"consent, second OSD": {change: all(consent, see(cephfake.SecondDown)), action: None, reason: ReasonBlocked},
		"consent, two": {
			change: all(consent, func(in *Input) { in.Others = []int{0} }),
			action: None,
			reason: ReasonBlocked,
		},
		"consent, too few": {
			change: all(consent, func(in *Input) { in.Placement.Pools[0].K = 2 }),
			action: None,
			reason: ReasonBlocked,
		},
		"consent, unfound": {
			change: all(consent, func(in *Input) { in.Placement.Pools[0].PGs[0].Unfound = 1 }),
			action: None,
			reason: ReasonBlocked,
		},
		"consent, bad survivor": {change: all(consent, errorsOn(2)), action: None, reason: ReasonBlocked},
		"consent, bad disk":     {change: all(consent, errorsOn(1)), action: Mark, reason: ReasonStarted},
	}.expectDecisions(t, requested)
}

func TestNoRoomNamesOnlyOptionsThatWork(t *testing.T) {
	g := gomega.NewWithT(t)
	in := requested()
	g.Expect(message(Decide(in))).To(gomega.HaveSuffix("osd.rook.io/accept-degraded=osd.1"))
	in.Placement.Pools[0].MinSize = 3
	g.Expect(message(Decide(in))).To(
		gomega.ContainSubstring("not possible: pool test would keep 2 of 3 replicas, and needs 3."))
}

func TestConsentDoesNotForceADrainThatCanFinish(t *testing.T) {
	g := gomega.NewWithT(t)
	in := requested()
	all(consent, twoReplicas)(&in)
	g.Expect(Decide(in).Record.Degraded).To(gomega.BeFalse())

	in = stoppedWithData()
	in.Placement = ceph.Placement{}
	in.Drain.Safe = true
	g.Expect(Decide(in)).To(gomega.And(gomega.HaveField("Action", Destroy), gomega.HaveField("Record.Degraded", false)))
}

func TestForcedDestroyNeedsEveryPrecondition(t *testing.T) {
	withdrawn := func(in *Input) { in.OSD.AllowDegraded = false }
	cases{
		"all met":       {change: announced, action: TestAndDestroy, reason: ReasonDestroyed},
		"room appears":  {change: all(announced, twoReplicas), action: TestAndDestroy, reason: ReasonDestroyed},
		"not announced": {change: nil, action: Offer, reason: ReasonReadyForSwap},
		"no new disk":   {change: all(announced, noDisk), action: None, reason: ReasonReadyForSwap},
		"too small": {
			change: all(announced, func(in *Input) { in.Match = disks.Match{Refused: []string{"x"}} }),
			action: None,
			reason: ReasonDiskRefused,
		},
		"DB missing":      {change: func(in *Input) { in.DBMissing = true }, action: None, reason: ReasonBlocked},
		"node busy":       {change: func(in *Input) { in.NodeBusy = true }, action: None, reason: ReasonWaitingForJob},
		"scan hangs":      {change: func(in *Input) { in.Hung = true }, action: None, reason: ReasonBlocked},
		"silent survivor": {change: func(in *Input) { in.Answered = []int{0} }, action: Start, reason: ReasonBlocked},
		"wrong disk pulled": {
			change: all(announced, see(cephfake.SecondDown)),
			action: retract + Start,
			reason: ReasonBlocked,
		},
		"started again": {
			change: all(started, see(cephfake.LiveOut), errorsOn(2)),
			action: MarkIn,
			reason: ReasonBlocked,
		},
		"two dead": {
			change: all(announced, dead, see(cephfake.SecondDown)),
			action: TestAndDestroy,
			reason: ReasonDestroyed,
		},
		"label is back": {
			change: all(dead, see(cephfake.SecondDown), func(in *Input) { in.Match.Stale = &disks.Disk{OSDs: []string{"old"}} }),
			action: Start,
			reason: ReasonBlocked,
		},
		"still running":      {change: all(started, see(cephfake.LiveOut)), action: Stop, reason: ReasonStopping},
		"Pod remains":        {change: func(in *Input) { in.Pods = 1 }, action: None, reason: ReasonStopping},
		"still up":           {change: see(cephfake.LiveOut), action: None, reason: ReasonCheckingReplicas},
		"old statistics":     {change: see(cephfake.JustStopped), action: None, reason: ReasonCheckingReplicas},
		"survivor is behind": {change: see(cephfake.SurvivorBehind), action: None, reason: ReasonCheckingReplicas},
		"and it runs": {
			change: all(started, see(cephfake.SurvivorBehind)),
			action: None,
			reason: ReasonCheckingReplicas,
		},
		"fence unsettled": {
			change: func(in *Input) { in.Record.FenceSettled = false },
			action: None,
			reason: ReasonWaitingForRook,
		},
		"cancelled": {
			change: func(in *Input) { in.OSD.Requested = false },
			action: MarkIn,
			reason: ReasonRestoring,
		},

		"second OSD down": {change: see(cephfake.SecondDown), action: Start, reason: ReasonBlocked},
		"and it is empty": {
			change: all(see(cephfake.SecondDown), func(in *Input) { in.Record.Drained = true }),
			action: None,
			reason: ReasonBlocked,
		},
		"scrub error": {
			change: func(in *Input) { in.Placement.Pools[0].PGs[0].States[1] = "inconsistent" },
			action: Start,
			reason: ReasonBlocked,
		},
		"unsafe setting":    {change: func(in *Input) { in.Hazard = "x" }, action: Start, reason: ReasonBlocked},
		"consent withdrawn": {change: withdrawn, action: Start, reason: ReasonNoRoom},
		"and PGs move": {
			change: all(withdrawn, func(in *Input) { in.Drain.Moving = true }),
			action: Start,
			reason: ReasonRestoring,
		},
	}.expectDecisions(t, stoppedWithData)

	gomega.NewWithT(t).Expect(Decide(stoppedWithData()).Loss.String()).To(gomega.Equal("1 replica of pool test"))
}

func TestOnlyMovingDataMayTakeAnyTime(t *testing.T) {
	for _, moving := range []bool{false, true} {
		draining := drained()
		stopped := stoppedWithData()
		draining.Drain = Drain{Stored: 5, Unclean: 5, Moving: moving, Active: moving}
		stopped.Drain = Drain{Moving: moving}
		stopped.Placement.Pools[0].PGs[0].States = []string{"activating"}

		for in, want := range map[*Input]bool{&draining: !moving, &stopped: true} {
			first := Publish(1, nil, in.Now, Decide(*in).Wait)
			later := Publish(1, first, in.Now.Add(time.Hour), Decide(*in).Wait)
			if wait.NeedsUser(first) || wait.NeedsUser(later) != want {
				t.Errorf("moving=%t: got %+v, then %+v", moving, first, later)
			}
		}
	}
}

func TestDrainThatCephReportsAsMovingIsJudgedByItsObjects(t *testing.T) {
	in := drained()
	var waits common.Waits
	for _, step := range []struct {
		objects   int64
		needsUser bool
	}{
		{objects: 900, needsUser: false},
		{objects: 800, needsUser: false},
		{objects: 850, needsUser: true},
		{objects: 800, needsUser: true},
		{objects: 799, needsUser: false},
	} {
		in.Drain = Drain{Stored: 5, Unclean: 5, Moving: true, Objects: step.objects}
		in.Now = in.Now.Add(wait.Standstill)
		waits = Publish(1, waits, in.Now, Decide(in).Wait)
		namesPosition := strings.Contains(wait.Message(waits), "objects left, in 5 PGs")
		if wait.NeedsUser(waits) != step.needsUser || namesPosition != step.needsUser {
			t.Errorf("at %d objects: %s", step.objects, wait.Message(waits))
		}
	}
}

func TestNoOutLastsUntilTheNewOSDIsUp(t *testing.T) {
	keptIn := func(in *Input) {
		in.Record.OSD = 1
		in.Record.Degraded = true
		in.Record.KeepIn = true
		in.Record.SetNoOut = true
		in.Slot.NoOut = true
	}

	g := gomega.NewWithT(t)
	in := stoppedWithData()
	keptIn(&in)
	in.Slot.In = true

	in.OSD.ReadyForSwap = true
	g.Expect(Decide(in).Action).To(gomega.Equal(TestAndDestroy))

	cases{
		"backfilling": {change: all(keptIn, see(cephfake.Backfilling)), action: UnsetNoOut},
		"completed":   {change: all(keptIn, see(cephfake.Healthy)), action: UnsetNoOut},
		"starting":    {change: all(keptIn, see(cephfake.Dead)), action: None, reason: ReasonStarting},
		"user's flag": {
			change: all(keptIn, see(cephfake.Healthy), func(in *Input) { in.Record.SetNoOut = false }),
			action: Forget,
			reason: ReasonCompleted,
		},
	}.expectDecisions(t, running)
	cases{
		"cancelled": {
			change: all(keptIn, func(in *Input) {
				in.Slot.In = true
				in.OSD.InProgress = false
			}),
			action: UnsetNoOut,
		},
	}.expectDecisions(t, cancelled)
}

func TestNoOutOutlastsAConflictButNotTheConsent(t *testing.T) {
	cases{
		"second OSD down":   {change: nil, action: None, reason: ReasonBlocked},
		"consent withdrawn": {change: func(in *Input) { in.OSD.AllowDegraded = false }, action: UnsetNoOut},
	}.expectDecisions(t, func() Input {
		in := requested()
		all(consent, marked, see(cephfake.SiblingDead))(&in)
		in.Record.Degraded = true
		in.Record.KeepIn = true
		in.Record.SetNoOut = true
		in.Slot.NoOut = true
		in.Placement.OSDs[2] = ceph.OSD{In: true, Weight: 1}
		return in
	})
}

func TestSlowScanDoesNotAdvisePullingADiskWithData(t *testing.T) {
	for _, scenario := range []cephfake.Scenario{cephfake.Healthy, cephfake.SurvivorBehind} {
		in := requested()
		all(consent, marked, see(scenario))(&in)
		in.Record.Uninspected = true
		gomega.NewWithT(t).Expect(message(Decide(in))).To(gomega.ContainSubstring("Do not remove the OSD's disk yet."))
	}
}

func TestDegradedReplacementEndsWithTheBackfill(t *testing.T) {
	cases{
		"backfilling":     {change: see(cephfake.Backfilling), action: None, reason: ReasonBackfilling},
		"no statistics":   {change: nil, action: None, reason: ReasonBackfilling},
		"filled":          {change: see(cephfake.Healthy), action: Forget, reason: ReasonCompleted},
		"requested again": {change: all(see(cephfake.Dead), func(in *Input) { in.OSD.Requested = true }), action: Forget},
	}.expectDecisions(t, func() Input {
		in := running()
		in.Record.OSD = 1
		in.Record.Degraded = true
		return in
	})
}

func TestOSDStaysInWhileAnotherIsDownButIn(t *testing.T) {
	keptIn := func(in *Input) {
		in.Record.Degraded = true
		in.Record.KeepIn = true
		in.Record.SetNoOut = true
		in.Slot.NoOut = true
	}
	cases{
		"down but in": {change: nil, action: None, reason: ReasonBlocked},
		"with noout":  {change: all(consent, keptIn), action: None, reason: ReasonBlocked},
		"out": {
			change: func(in *Input) { in.Placement.OSDs[2] = ceph.OSD{Weight: 1} },
			action: MarkOut,
			reason: ReasonDraining,
		},
	}.expectDecisions(t, func() Input {
		in := requested()
		marked(&in)
		in.Placement.Pools[0].Size = 1
		in.Placement.Pools[0].MinSize = 1
		in.Placement.OSDs[2] = ceph.OSD{In: true, Weight: 1}
		return in
	})
}

func TestAdviceToPullAHungDiskEndsWithTheRule(t *testing.T) {
	for scenario, want := range map[cephfake.Scenario]string{
		cephfake.LiveOut: "reboot the node", cephfake.SecondDown: "not safe",
	} {
		in := stoppedWithData()
		all(started, see(scenario))(&in)
		in.Record.Uninspected = true
		in.Hung = true
		gomega.NewWithT(t).Expect(message(Decide(in))).To(gomega.ContainSubstring(want))
	}
}

func TestOldDiskWithAZeroedLabelIsNotItsOwnReplacement(t *testing.T) {
	for wasBlank, want := range map[bool]Action{false: TestAndDestroy, true: None} {
		in := stoppedWithData()
		in.OSD.ReadyForSwap = true
		in.Record.Disk.ID = "old"
		in.Record.Disk.Blank = wasBlank
		in.Match = disks.Match{Disk: &disks.Disk{ID: "old", Blank: true}}
		gomega.NewWithT(t).Expect(Decide(in).Action).To(gomega.Equal(want))
	}
}

func TestDegradedAdvice(t *testing.T) {
	const noSpare = "accept-no-spare=osd.1"
	erasure := func(in *Input) { in.Placement.Pools[0].K = 2 }
	notOffered := func(in *Input) { in.Record.Offered = false }
	unscanned := func(in *Input) { in.Record.Uninspected = true }

	after := func(stamp string) func(*Input) { return func(in *Input) { in.Record.ScrubAfter = stamp } }
	noDB := func(in *Input) { in.DBMissing = true }
	leftover := func(in *Input) { in.Match = disks.Match{Stale: &disks.Disk{Leftover: true}} }
	filled := func(in *Input) {
		in.OSD = running().OSD
		in.Slot = running().Slot
		in.Record.Prepared = running().Record.Prepared
	}

	for name, tc := range map[string]struct {
		change    func(*Input)
		want, not string
	}{
		"swap": {change: noDisk, want: "Keep the old disk.*cancel", not: "wipe"},
		"scan hangs": {
			change: all(notOffered, readable, unscanned, see(cephfake.SecondDown)),
			want:   "timed out.*pull it",
			not:    "wipe",
		},
		"died since":         {change: all(notOffered, errorsOn()), want: "repeat the request", not: "pull"},
		"survivor is blamed": {change: all(notOffered, errorsOn(2)), want: "repair.*repeat the request", not: "pull"},
		"no good replica": {
			change: all(dead, errorsOn(0, 2)),
			want:   "damaged objects of PG 1.0.*" + noSpare,
			not:    "pg repair",
		},
		"DB lost": {change: noDB, want: "cancel.*add another.*purge", not: "force"},
		"DB lost, destroyed": {
			change: all(noDB, announced, func(in *Input) { in.Slot.Destroyed = true }),
			want:   "--force",
			not:    "cancel",
		},
		"reuse": {change: leftover, want: "wipe", not: "put it back"},
		"old disk is readable": {
			change: func(in *Input) { in.Match = disks.Match{Stale: &disks.Disk{Name: "sdb", OSDs: []string{"old"}}} },
			want:   "give up the option to cancel.*wipe /dev/sdb old",
			not:    "put it back",
		},
		"old disk has only its active volume": {
			change: func(in *Input) {
				in.Record.Layout.LVM = true
				in.Match = disks.Match{Stale: &disks.Disk{Name: "sdb", Used: true}}
			},
			want: "wipe /dev/sdb old",
			not:  "put it back",
		},
		"old disk is unreadable": {
			change: func(in *Input) { in.Match = disks.Match{Stale: &disks.Disk{Name: "sdb"}} },
			want:   "Replace /dev/sdb",
			not:    "wipe",
		},
		"survivor fails": {
			change: all(leftover, see(cephfake.SecondDown)),
			want:   "put it back",
			not:    "wipe|" + noSpare,
		},
		"2+1": {change: erasure, want: noSpare, not: "wipe"},
		"2+1, min_size 3": {
			change: all(erasure, func(in *Input) { in.Placement.Pools[0].MinSize = 3 }),
			want:   "needs 3",
			not:    noSpare,
		},
		"unlocated, readable": {change: all(readable, errorsOn()), want: noSpare, not: "wipe"},
		"unlocated, running":  {change: errorsOn(), want: "ceph pg deep-scrub 1.0", not: noSpare},
		"completed": {
			change: all(dead, errorsOn(), filled, see(cephfake.Healthy)),
			want:   "errors: test.*deep-scrub.*repair",
			not:    "by-path",
		},
		"completed, presumed": {
			change: all(dead, after("2027"), filled, see(cephfake.Healthy)),
			want:   "deep-scrub.*Keep the",
			not:    "by-path",
		},
		"completed, scrubbed": {
			change: all(dead, after("2025"), filled, see(cephfake.Healthy)),
			want:   "wipe",
			not:    "scrub",
		},
		"cannot be repaired": {
			change: all(notOffered, readable, errorsOn(2)),
			want:   "OSDs up.*pull its disk.*repeat",
			not:    "wipe",
		},
		"bay is taken": {
			change: func(in *Input) { in.Record.Successor = "osd.7" },
			want:   "osd.7. Do not wipe.*purge",
			not:    "swap the",
		},
	} {
		in := stoppedWithData()
		in.Record.Disk.Links = []string{"/dev/disk/by-path/1"}
		tc.change(&in)
		gomega.NewWithT(t).Expect(message(Decide(in))).
			To(gomega.And(gomega.MatchRegexp(tc.want), gomega.Not(gomega.MatchRegexp(tc.not))), name)
	}
}

func TestDegradedReplacementNeedsTheUserOnlyWhenNothingMoves(t *testing.T) {
	filling := func() Input {
		in := running()
		in.Record.OSD = 1
		in.Record.Degraded = true
		see(cephfake.Backfilling)(&in)
		return in
	}

	keptIn := requested()
	all(consent, marked, see(cephfake.Sibling))(&keptIn)

	for name, tc := range map[string]struct {
		in          Input
		state, flag string
		want        bool
	}{
		"backfill moves":         {in: filling(), state: "backfilling", want: false},
		"backfill has no room":   {in: filling(), state: "backfill_toofull", want: true},
		"backfill is paused":     {in: filling(), state: "backfilling", flag: "nobackfill", want: true},
		"recovery, OSD stays in": {in: keptIn, state: "backfilling", want: false},
	} {
		in := tc.in
		in.Flags = []string{tc.flag}
		in.Drain.Unclean = 8
		in.Drain.Active = true
		for i := range in.Placement.Pools[0].PGs {
			in.Placement.Pools[0].PGs[i].States = []string{"active", tc.state}
		}
		w := Decide(in).Wait
		later := Publish(1, Publish(1, nil, in.Now, w), in.Now.Add(72*time.Hour), w)

		gomega.NewWithT(t).Expect(later).To(gomega.ConsistOf(gomega.HaveField("NeedsUser", tc.want)), name)
	}
}
