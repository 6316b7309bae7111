package replace

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/support/cephfake"
)

// assisted returns inputs in which the controller would act if Rook had no flow of its own.
func assisted(base func() Input) func() Input {
	return func() Input {
		in := base()
		in.Record.Attempt = nil
		in.Record.Prepared = nil
		in.Job = Job{}
		in.Record = in.Record.Assist()
		return in
	}
}

func TestAssistLeavesEveryStepToRook(t *testing.T) {
	cases{
		"stopped": {change: nil, action: None, reason: ReasonStopping},
		"draining": {
			change: func(in *Input) {
				in.OSD.Replicas = 1
				in.Drain.Safe = false
			},
			action: None,
			reason: ReasonDraining,
		},
		"still in": {change: func(in *Input) { in.Slot.In = true }, action: None, reason: ReasonStarted},
		"not accepted": {
			change: func(in *Input) { in.OSD.InProgress = false },
			action: None,
			reason: ReasonWaitingForRook,
		},
		"unsafe setting": {change: func(in *Input) { in.Hazard = "x" }, action: None, reason: ReasonBlocked},
		"cancelling": {
			change: func(in *Input) { in.OSD.Requested = false },
			action: None,
			reason: ReasonWaitingForRook,
		},
		"cancelled": {
			change: func(in *Input) { in.OSD = rookapi.OSD{Exists: true} },
			action: Forget,
			reason: ReasonCancelled,
		},
		"announced early": {change: func(in *Input) { in.OSD.ReadyForSwap = true }, action: None, reason: ReasonBlocked},
		"purged":          {change: func(in *Input) { in.Slot = ceph.Slot{} }, action: Forget, reason: ReasonAbandoned},
	}.expectDecisions(t, assisted(drained))

	cases{
		"new disk":      {change: nil, action: Trigger, reason: ReasonProvisioning},
		"no disk":       {change: func(in *Input) { in.Match.Disk = nil }, action: None, reason: ReasonReadyForSwap},
		"not announced": {change: func(in *Input) { in.OSD.ReadyForSwap = false }, action: None, reason: ReasonDestroyed},
		"Pod remains":   {change: func(in *Input) { in.Pods = 1 }, action: None, reason: ReasonStopping},
		"DB missing":    {change: func(in *Input) { in.DBMissing = true }, action: None, reason: ReasonBlocked},
		"disk refused": {
			change: func(in *Input) { in.Match = disks.Match{Refused: []string{"x"}} },
			action: None,
			reason: ReasonDiskRefused,
		},
	}.expectDecisions(t, assisted(swapped))

	cases{
		"claimed":     {change: nil, action: None, reason: ReasonProvisioning},
		"recreated":   {change: func(in *Input) { in.OSD = running().OSD }, action: None, reason: ReasonStarting},
		"rolled back": {change: func(in *Input) { in.Slot = running().Slot }, action: None, reason: ReasonBlocked},
		"up and in": {
			change: func(in *Input) {
				in.OSD = running().OSD
				in.Slot = running().Slot
			},
			action: Forget,
			reason: ReasonCompleted,
		},
	}.expectDecisions(t, assisted(prepared))
}

func TestAssistDeletesOnlyTheDeploymentThatKeepsRookFromStartingTheOSD(t *testing.T) {
	preparedByRook := func() Input {
		in := assisted(prepared)()
		in.Tainted = false
		in.Record.NewDisk = &disks.Disk{OSDs: []string{"new"}}
		return in
	}

	cases{
		"all met": {change: nil, action: Recreate, reason: ReasonWaitingForRook},
		"not announced": {
			change: func(in *Input) { in.OSD.ReadyForSwap = false },
			action: Recreate,
			reason: ReasonWaitingForRook,
		},
		"Job still runs": {change: func(in *Input) { in.RookJob = "job" }, action: None, reason: ReasonProvisioning},
		"on no disk":     {change: func(in *Input) { in.Record.NewDisk = nil }, action: None, reason: ReasonProvisioning},
		"has started":    {change: func(in *Input) { in.Slot.New = false }, action: None, reason: ReasonBlocked},
		"node is fenced": {change: func(in *Input) { in.Tainted = true }, action: None, reason: ReasonWaitingForRook},
		"deleted":        {change: func(in *Input) { in.OSD = rookapi.OSD{} }, action: None, reason: ReasonWaitingForRook},
		"recreated":      {change: func(in *Input) { in.OSD = running().OSD }, action: None, reason: ReasonStarting},
	}.expectDecisions(t, preparedByRook)
}

func TestAssistStopsAndReleasesAnOSDThatWasDestroyedByHand(t *testing.T) {
	runs := func(in *Input) { in.OSD.Replicas = 1 }
	unmarked := func(in *Input) { in.OSD = rookapi.OSD{Exists: true, Replicas: 1} }

	cases{
		"stopped":       {change: nil, action: Release},
		"still running": {change: runs, action: Stop, reason: ReasonStopping},
		"Pod remains":   {change: func(in *Input) { in.Pods = 1 }, action: None, reason: ReasonStopping},
		"Rook's Job":    {change: func(in *Input) { in.RookJob = "job" }, action: None, reason: ReasonWaitingForRook},
		"not requested": {change: unmarked, action: None, reason: ReasonBlocked},
		"not accepted": {
			change: all(unmarked, func(in *Input) { in.OSD.Requested = true }),
			action: None,
			reason: ReasonWaitingForRook,
		},
	}.expectDecisions(t, func() Input {
		in := assisted(swapped)()
		in.Record.DestroyedByHand = true
		return in
	})
}

func TestAssistTriggersThreeReconcilesPerDisk(t *testing.T) {
	g := gomega.NewWithT(t)
	in := assisted(swapped)()
	step := func(after time.Duration) Plan {
		in.Now = in.Now.Add(after)
		plan := Decide(in)
		in.Record = plan.Record
		return plan
	}

	for range maxTriggers {
		g.Expect(step(time.Second).Action).To(gomega.Equal(Trigger))
		g.Expect(step(triggerDelay - time.Second).Action).To(gomega.Equal(None))
	}
	g.Expect(step(time.Hour)).To(gomega.And(
		gomega.HaveField("Action", None), gomega.HaveField("Wait.Gate.Reason", ReasonProvisionFailed)))

	in.Match.Disk = &disks.Disk{ID: "another"}
	g.Expect(step(0).Action).To(gomega.Equal(Trigger))
}

func TestDegradedReplacementBesideRooksOwnFlow(t *testing.T) {
	unaccepted := func(in *Input) {
		in.OSD.InProgress = false
		in.OSD.Paused = false
	}
	cases{
		"healthy": {change: nil, action: TestAndDestroy, reason: ReasonDestroyed},
		"dead":    {change: dead, action: TestAndDestroy, reason: ReasonDestroyed},
		"not accepted": {
			change: all(started, unaccepted, see(cephfake.Healthy)),
			action: None,
			reason: ReasonWaitingForRook,
		},
		"still in": {change: all(started, see(cephfake.Sibling)), action: None, reason: ReasonStarted},
		"out":      {change: all(started, see(cephfake.LiveOut)), action: Stop, reason: ReasonStopping},
		"no taint": {change: func(in *Input) { in.Tainted = false }, action: None, reason: ReasonWaitingForRook},
		"no disk":  {change: noDisk, action: None, reason: ReasonReadyForSwap},
		"no consent": {
			change: func(in *Input) { in.OSD.AllowDegraded = false },
			action: Start,
			reason: ReasonNoRoom,
		},
		"second OSD down":   {change: see(cephfake.SecondDown), action: Start, reason: ReasonBlocked},
		"cancelled":         {change: func(in *Input) { in.OSD.Requested = false }, action: Start, reason: ReasonRestoring},
		"Rook was upgraded": {change: all(announced, noDisk), action: retract, reason: ReasonReadyForSwap},
	}.expectDecisions(t, assisted(stoppedWithData))
}

func TestAssistSaysWhyRookMakesNoProgress(t *testing.T) {
	for want, change := range map[string]func(*Input){
		"not finished its reconcile": func(in *Input) {
			in.OSD.InProgress = false
			in.OSD.Paused = false
		},
		"set the label":     func(in *Input) { in.OSD.InProgress = false },
		"next health check": func(in *Input) { in.Slot.In = true },
		"none is moving":    func(in *Input) { in.Drain = Drain{Stored: 3} },
		"ceph osd unset nobackfill": func(in *Input) {
			in.Drain = Drain{Moving: true}
			in.Flags = []string{"nobackfill"}
		},
		"to stop and destroy it": started,
	} {
		in := assisted(drained)()
		change(&in)
		w := Decide(in).Wait
		later := Publish(1, Publish(1, nil, in.Now, w), in.Now.Add(time.Hour), w)
		gomega.NewWithT(t).Expect(wait.Message(wait.ForUser(later))).To(gomega.ContainSubstring(want))
	}
}

func TestPreview(t *testing.T) {
	type actions = []preview.Action
	blocked := actions{preview.Blocked}
	for name, tc := range map[string]struct {
		scenario cephfake.Scenario
		change   func(*Input)
		want     actions
	}{
		"room": {
			scenario: cephfake.Healthy,
			change:   func(in *Input) { in.Placement.Pools = nil },
			want:     actions{preview.Drain, preview.Replace},
		},
		"degraded": {scenario: cephfake.Dead, change: func(*Input) {}, want: actions{preview.Discard, preview.Replace}},
		"not selected": {
			scenario: cephfake.Dead,
			change:   func(in *Input) { in.Selector.All = false },
			want:     actions{preview.Discard, preview.Replace, preview.Wait},
		},
		"no consent": {scenario: cephfake.Healthy, change: func(in *Input) { in.OSD.AllowDegraded = false }, want: blocked},
		"Rook's own flow": {
			scenario: cephfake.Healthy,
			change:   func(in *Input) { in.Record.Assisted = true },
			want:     actions{preview.Discard, preview.Replace},
		},
		"may be dead": {
			scenario: cephfake.SecondDown,
			change:   readable,
			want:     actions{preview.Wait, preview.Discard, preview.Replace},
		},
		"unsafe setting":  {scenario: cephfake.Healthy, change: func(in *Input) { in.Hazard = "x" }, want: blocked},
		"another request": {scenario: cephfake.Healthy, change: func(in *Input) { in.Others = []int{0} }, want: blocked},
		"second OSD down": {scenario: cephfake.SecondDown, change: func(*Input) {}, want: blocked},
		"scrub error":     {scenario: cephfake.Dead, change: errorsOn(), want: blocked},
		"recovering": {
			scenario: cephfake.SurvivorBehind,
			change:   func(*Input) {},
			want:     actions{preview.Wait, preview.Discard, preview.Replace},
		},
	} {
		g := gomega.NewWithT(t)
		placement, err := tc.scenario.Placement(t.Context())
		g.Expect(err).NotTo(gomega.HaveOccurred())
		in := Input{
			Record: Record{OSD: 1}, OSD: rookapi.OSD{AllowDegraded: true, Replicas: 1}, Placement: placement,
			Selector: disks.Selector{All: true}, Answered: []int{0, 2},
		}
		tc.change(&in)
		var got actions
		for _, step := range Preview(in) {
			got = append(got, step.Action)
		}

		g.Expect(got).To(gomega.Equal(tc.want), name)
	}
}
