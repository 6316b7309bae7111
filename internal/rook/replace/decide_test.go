package replace

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// drained returns an input that allows the destroy, while Rook is busy again.
func drained() Input {
	return Input{
		Record: Record{UUID: "old", MarkedOut: true, MarkSettled: true, Fenced: true, FenceSettled: true},
		OSD:    rookapi.OSD{Exists: true, Requested: true, InProgress: true, Paused: true, Rewritable: true, UUID: "old"},
		Slot:   ceph.Slot{Exists: true, UUID: "old"}, Tainted: true, Drain: Drain{Safe: true}, Now: time.Unix(1000, 0),
		Answered: []int{0, 2, 3}, Usage: ceph.Usage{Weight: 1, Reweight: 1},
	}
}

func cancelled() Input {
	in := drained()
	in.OSD.Requested = false
	return in
}

func destroyed() Input {
	in := drained()
	in.Slot = ceph.Slot{Exists: true, Destroyed: true}
	return in
}

// swapped returns an input that allows the prepare Job.
func swapped() Input {
	in := destroyed()
	in.OSD.ReadyForSwap = true
	in.Match.Disk = &disks.Disk{ID: "disk"}
	in.Record.Attempt = &Attempt{Disk: *in.Match.Disk, NotBefore: in.Now}
	return in
}

func failedAfterClaim() Input {
	in := swapped()
	in.Slot = ceph.Slot{Exists: true, New: true, UUID: "new"}
	in.Job.Result = &agent.Result{Error: "failed"}
	return in
}

func prepared() Input {
	in := failedAfterClaim()
	in.Job = Job{}
	in.Record.Attempt = nil
	in.Record.Prepared = &agent.Result{UUID: "new"}
	return in
}

func running() Input {
	in := prepared()
	in.OSD = rookapi.OSD{Exists: true, UUID: "new"}
	in.Slot = ceph.Slot{Exists: true, Up: true, In: true, UUID: "new"}
	return in
}

func reason(p Plan) string { return p.Wait.Gate.Reason + p.Notice.Reason }

func message(p Plan) string { return wait.Describe(p.Wait) + p.Notice.Note }

// retract is what cases expect before the action of a plan that has Retract.
const retract Action = "Retract+"

type cases map[string]struct {
	change func(*Input)
	action Action
	reason string
}

func (c cases) expectDecisions(t *testing.T, base func() Input) {
	t.Helper()
	for name, tc := range c {
		in := base()
		if tc.change != nil {
			tc.change(&in)
		}
		if !in.NeedsDrain() {
			in.Drain = Drain{}
		}
		if !in.NeedsPlacement() && !in.ReportsRedundancy() {
			in.Placement = ceph.Placement{}
		}
		if !in.NeedsScan() {
			in.Match = disks.Match{}
		}
		plan := Decide(in)
		if plan.Retract {
			plan.Action = retract + plan.Action
		}

		if plan.Action != tc.action || reason(plan) != tc.reason {
			t.Errorf("%s: got %q, %+v; want %q, %s", name, plan.Action, reason(plan)+": "+message(plan), tc.action, tc.reason)
		}
	}
}

func TestDestroyNeedsEveryPrecondition(t *testing.T) {
	cases{
		"all met":        {change: nil, action: Destroy, reason: ReasonDestroyed},
		"unsafe setting": {change: func(in *Input) { in.Hazard = "x" }, action: None, reason: ReasonBlocked},
		"foreign label":  {change: func(in *Input) { in.OSD.InProgress = false }, action: None, reason: ReasonBlocked},
		"label removed":  {change: func(in *Input) { in.OSD.Paused = false }, action: Mark, reason: ReasonStarted},
		"mark unsettled": {
			change: func(in *Input) { in.Record.MarkSettled = false },
			action: None,
			reason: ReasonWaitingForRook,
		},
		"fence unsettled": {
			change: func(in *Input) { in.Record.FenceSettled = false },
			action: None,
			reason: ReasonWaitingForRook,
		},
		"Rook catches up": {
			change: func(in *Input) {
				in.Record = Record{UUID: "old"}
				in.RookCaughtUp = true
			},
			action: Destroy,
			reason: ReasonDestroyed,
		},
		"Rook's Job runs": {change: func(in *Input) { in.RookJob = "job" }, action: None, reason: ReasonWaitingForRook},
		"not inspected":   {change: func(in *Input) { in.Record.Uninspected = true }, action: None},
		"taint removed": {
			change: func(in *Input) {
				in.Tainted = false
				in.RookCaughtUp = true
			},
			action: None,
			reason: ReasonWaitingForRook,
		},
		"still in":        {change: func(in *Input) { in.Slot.In = true }, action: MarkOut, reason: ReasonDraining},
		"not safe":        {change: func(in *Input) { in.Drain.Safe = false }, action: None, reason: ReasonDraining},
		"not scaled down": {change: func(in *Input) { in.OSD.Replicas = 1 }, action: Stop, reason: ReasonStopping},
		"Pod remains":     {change: func(in *Input) { in.Pods = 1 }, action: None, reason: ReasonStopping},
		"announced early": {
			change: func(in *Input) { in.OSD.ReadyForSwap = true },
			action: retract + Destroy,
			reason: ReasonDestroyed,
		},
		"node deleted": {change: func(in *Input) { in.NodeGone = true }, action: None, reason: ReasonBlocked},
		"ID reused":    {change: func(in *Input) { in.Slot.UUID = "other" }, action: None, reason: ReasonBlocked},
		"purged": {
			change: func(in *Input) {
				in.Slot = ceph.Slot{}
				in.OSD = rookapi.OSD{}
			},
			action: Forget,
			reason: ReasonAbandoned,
		},
		"not marked": {
			change: func(in *Input) {
				in.OSD.Paused = false
				in.OSD.InProgress = false
			},
			action: Mark,
			reason: ReasonStarted,
		},
	}.expectDecisions(t, drained)
}

func TestCancelReversesOnlyItsOwnChanges(t *testing.T) {
	cases{
		"marked out":     {change: nil, action: MarkIn},
		"unsafe setting": {change: func(in *Input) { in.Hazard = "x" }, action: MarkIn},
		"was out before": {change: func(in *Input) { in.Record.MarkedOut = false }, action: Restore},
		"back in":        {change: func(in *Input) { in.Slot.In = true }, action: Restore},
		"foreign label": {
			change: func(in *Input) {
				in.Slot.In = true
				in.OSD.InProgress = false
			},
			action: Forget,
			reason: ReasonCancelled,
		},
	}.expectDecisions(t, cancelled)
}

func TestReadyForSwapNeedsAWorkingFence(t *testing.T) {
	cases{
		"all met":         {change: nil, action: Announce, reason: ReasonReadyForSwap},
		"unsafe setting":  {change: func(in *Input) { in.Hazard = "x" }, action: None, reason: ReasonBlocked},
		"taint removed":   {change: func(in *Input) { in.Tainted = false }, action: None, reason: ReasonWaitingForRook},
		"markers removed": {change: func(in *Input) { in.OSD.Paused = false }, action: Mark},
		"scaled up":       {change: func(in *Input) { in.OSD.Replicas = 1 }, action: Stop, reason: ReasonStopping},
		"only the label":  {change: func(in *Input) { in.OSD.InProgress = false }, action: Mark},
		"old UUID kept":   {change: func(in *Input) { in.Slot.UUID = "old" }, action: Announce, reason: ReasonReadyForSwap},
	}.expectDecisions(t, destroyed)
}

func TestPrepareNeedsEveryPrecondition(t *testing.T) {
	cases{
		"all met": {change: nil, action: Prepare, reason: ReasonProvisioning},
		"no Deployment": {
			change: func(in *Input) { in.OSD = rookapi.OSD{} },
			action: Prepare,
			reason: ReasonProvisioning,
		},
		"first scan": {change: func(in *Input) { in.Record.Attempt = nil }, action: None, reason: ReasonProvisioning},
		"too early":  {change: func(in *Input) { in.Now = in.Now.Add(-1) }, action: None, reason: ReasonProvisioning},
		"another disk": {
			change: func(in *Input) { in.Match.Disk.ID = "other" },
			action: None,
			reason: ReasonProvisioning,
		},
		"Job running": {change: func(in *Input) { in.Job.Running = true }, action: None, reason: ReasonProvisioning},
		"Job failed": {
			change: func(in *Input) { in.Job.Result = &agent.Result{} },
			action: None,
			reason: ReasonProvisionFailed,
		},
		"disk removed": {change: func(in *Input) { in.Match.Disk = nil }, action: None, reason: ReasonReadyForSwap},
		"disk refused": {
			change: func(in *Input) { in.Match = disks.Match{Refused: []string{"x"}} },
			action: None,
			reason: ReasonDiskRefused,
		},
		"DB missing":  {change: func(in *Input) { in.DBMissing = true }, action: None, reason: ReasonBlocked},
		"Pod remains": {change: func(in *Input) { in.Pods = 1 }, action: None, reason: ReasonStopping},
		"not announced": {
			change: func(in *Input) { in.OSD.ReadyForSwap = false },
			action: Announce,
			reason: ReasonReadyForSwap,
		},
		"Rook's Job runs": {change: func(in *Input) { in.RookJob = "job" }, action: None, reason: ReasonWaitingForRook},
		"Rook busy": {
			change: func(in *Input) { in.Record.FenceSettled = false },
			action: None,
			reason: ReasonWaitingForRook,
		},
		"purged":        {change: func(in *Input) { in.Slot = ceph.Slot{} }, action: retract, reason: ReasonBlocked},
		"node busy":     {change: func(in *Input) { in.NodeBusy = true }, action: None, reason: ReasonWaitingForJob},
		"taint removed": {change: func(in *Input) { in.Tainted = false }, action: None, reason: ReasonWaitingForRook},
		"unsafe setting": {
			change: func(in *Input) {
				in.Match.Disk = nil
				in.Hazard = "x"
			},
			action: None,
			reason: ReasonBlocked,
		},
		"late cancel": {
			change: func(in *Input) {
				in.Match.Disk = nil
				in.OSD.Requested = false
			},
			action: None,
			reason: ReasonCancelRefused,
		},
	}.expectDecisions(t, swapped)
}

func TestOnlyAFailedAttemptIsDestroyedAgain(t *testing.T) {
	cases{
		"failed": {change: nil, action: ForceDestroy},
		"Job deleted": {
			change: func(in *Input) {
				in.Job = Job{}
				in.Record.Attempt = Decide(swapped()).Record.Attempt
			},
			action: ForceDestroy,
		},
		"no Job yet": {change: func(in *Input) { in.Job = Job{} }, action: retract, reason: ReasonBlocked},
		"Job came late": {
			change: func(in *Input) { in.Job.Result.SlotTaken = true },
			action: retract,
			reason: ReasonBlocked,
		},
		"claimed again": {
			change: func(in *Input) { in.Job.Result.UUID = "earlier" },
			action: retract,
			reason: ReasonBlocked,
		},
		"kept in": {
			change: func(in *Input) {
				in.Slot.In = true
				in.Record.KeepIn = true
			},
			action: ForceDestroy,
		},
		"marked in": {change: func(in *Input) { in.Slot.In = true }, action: MarkOut},
		"Job running": {
			change: func(in *Input) { in.Job = Job{Running: true} },
			action: None,
			reason: ReasonProvisioning,
		},
		"succeeded":     {change: func(in *Input) { in.Job.Result.UUID = "new" }, action: None},
		"foreign claim": {change: func(in *Input) { in.Record.Attempt = nil }, action: retract, reason: ReasonBlocked},
		"has run":       {change: func(in *Input) { in.Slot.New = false }, action: retract, reason: ReasonBlocked},
		"is up":         {change: func(in *Input) { in.Slot.Up = true }, action: retract, reason: ReasonBlocked},
	}.expectDecisions(t, failedAfterClaim)
}

func TestHandBack(t *testing.T) {
	cases{
		"known template": {change: nil, action: HandBack, reason: ReasonStarting},
		"already up":     {change: func(in *Input) { in.Slot = running().Slot }, action: HandBack, reason: ReasonStarting},
		"foreign claim":  {change: func(in *Input) { in.Slot.UUID = "other" }, action: retract, reason: ReasonBlocked},
		"unknown, fenced": {
			change: func(in *Input) { in.OSD.Rewritable = false },
			action: None,
			reason: ReasonWaitingForRook,
		},
		"unknown template": {
			change: func(in *Input) {
				in.OSD.Rewritable = false
				in.Tainted = false
			},
			action: Recreate,
			reason: ReasonWaitingForRook,
		},
		"no Deployment": {
			change: func(in *Input) {
				in.OSD = rookapi.OSD{}
				in.Tainted = false
			},
			action: None,
			reason: ReasonWaitingForRook,
		},
	}.expectDecisions(t, prepared)
	cases{
		"up and in": {change: nil, action: Forget, reason: ReasonCompleted},
		"no weight": {change: func(in *Input) { in.Usage.Weight = 0 }, action: None, reason: ReasonBlocked},
		"down":      {change: func(in *Input) { in.Slot.Up = false }, action: None, reason: ReasonStarting},
		"out":       {change: func(in *Input) { in.Slot.In = false }, action: None, reason: ReasonStarting},
	}.expectDecisions(t, running)
}

func TestRetriesBackOffAndEndUntilTheUserResetsThem(t *testing.T) {
	g := gomega.NewWithT(t)
	in := swapped()
	in.Record.Attempt = nil

	for _, delay := range []time.Duration{4 * time.Second, 34 * time.Second, 64 * time.Second} {
		g.Expect(in.Record.Vacancy(true, false).Faulty).To(gomega.BeEmpty())
		in.Record = Decide(in).Record
		g.Expect(in.Record.Attempt.NotBefore.Sub(in.Now)).To(gomega.Equal(delay))
		in.Job.Result = &agent.Result{}
		in.Record = Decide(in).Record
		in.Job = Job{}
	}

	g.Expect(in.Record.Vacancy(true, false).Faulty).To(gomega.ConsistOf("disk"))
	in.OSD.ReadyForSwap = false
	g.Expect(Decide(in).Record.Failures).To(gomega.BeEmpty())
}

func TestFaultyDiskIsNotRetried(t *testing.T) {
	g := gomega.NewWithT(t)
	in := swapped()
	in.Job.Result = &agent.Result{Faulty: true}
	g.Expect(Decide(in).Record.Vacancy(true, false).Faulty).To(gomega.ConsistOf("disk"))
}

func TestRestoredMarkWaitsForRookAgain(t *testing.T) {
	g := gomega.NewWithT(t)
	in := drained()
	in.OSD.Paused = false
	in.Record = Decide(in).Record
	in.OSD.Paused = true
	g.Expect(reason(Decide(in))).To(gomega.Equal(ReasonWaitingForRook))
}

func TestDestroyingTheNewOSDReopensTheSlot(t *testing.T) {
	g := gomega.NewWithT(t)
	in := running()
	in.Slot = destroyed().Slot
	in.Record = Decide(in).Record
	g.Expect(in.Record.StaleUUIDs()).To(gomega.ConsistOf("old", "new"))
	g.Expect(Decide(in).Action).To(gomega.Equal(Mark))

	in.OSD.InProgress = true
	in.OSD.Paused = true
	in.OSD.ReadyForSwap = true
	in.Match = disks.Match{Stale: &disks.Disk{OSDs: []string{"new"}}}
	g.Expect(reason(Decide(in))).To(gomega.Equal(ReasonReadyForSwap), "the user did not cancel")
	g.Expect(message(Decide(in))).To(gomega.ContainSubstring("Or wipe it"))
}

func TestSwapInstructionUsesTheCurrentKernelName(t *testing.T) {
	g := gomega.NewWithT(t)
	in := swapped()
	in.Record.Disk = disks.Disk{ID: "a", Name: "sdb"}
	in.Match = disks.Match{Stale: &disks.Disk{ID: "a", Name: "sdc"}}
	g.Expect(message(Decide(in))).To(gomega.MatchRegexp(`Replace /dev/sdc .* blank disk\.$`))
	in.Match.Stale = nil
	g.Expect(message(Decide(in))).To(gomega.ContainSubstring("no longer visible"))
}

func TestPlanRecordsWhatLaterStepsRelyOn(t *testing.T) {
	g := gomega.NewWithT(t)
	in := drained()
	in.Record.MarkedOut = false
	in.Record.Fenced = false
	g.Expect(Decide(in).Record.Fenced).To(gomega.BeTrue(), "drained")
	g.Expect(Decide(in).Record.MarkedOut).To(gomega.BeFalse(), "already out")

	in.Slot.In = true
	g.Expect(Decide(in).Record.Fenced).To(gomega.BeFalse(), "draining")
	g.Expect(Decide(in).Record.MarkedOut).To(gomega.BeTrue(), "draining")

	in.OSD.Paused = false
	g.Expect(Decide(in).Record.MarkSettled).To(gomega.BeFalse(), "label removed")

	g.Expect(Decide(failedAfterClaim()).Record.StaleUUIDs()).To(gomega.ConsistOf("old", "new"))
	g.Expect(Decide(prepared()).Record.Fenced).To(gomega.BeTrue(), "not started yet")

	in = swapped()
	in.Job.Result = &agent.Result{Faulty: true}
	g.Expect(Decide(in).Record.Vacancy(true, false).Faulty).To(gomega.ConsistOf("disk"))
}

func TestStalledDrainNamesTheCause(t *testing.T) {
	g := gomega.NewWithT(t)
	in := drained()
	in.Drain = Drain{Stored: 5}
	g.Expect(message(Decide(in))).To(gomega.ContainSubstring("too few OSDs"))

	in.Drain.Unclean = 2
	g.Expect(message(Decide(in))).To(gomega.HavePrefix("PGs remain on the OSD, and some PGs"))

	before := message(Decide(in))
	in.Drain = Drain{Stored: 4, Unclean: 1}
	g.Expect(message(Decide(in))).To(gomega.Equal(before), "a change of the counts must cause no write")

	in.Drain.Stored = 0
	g.Expect(message(Decide(in))).To(gomega.HavePrefix("No PG remains on the OSD, but Ceph does not"))
}

func TestDeletingTheDeploymentCancels(t *testing.T) {
	g := gomega.NewWithT(t)
	in := drained()
	in.OSD = rookapi.OSD{}
	g.Expect(Decide(in).Action).To(gomega.Equal(MarkIn))
	in.Slot.In = true
	g.Expect(Decide(in).Action).To(gomega.Equal(Forget))
	g.Expect(message(Decide(in))).To(gomega.HavePrefix("The Deployment was deleted"))
}

func TestAConsentWithAWrongValueIsReported(t *testing.T) {
	for _, key := range []string{rookapi.AnnotationAcceptDegraded, rookapi.AnnotationAcceptNoSpare} {
		d := rookapi.Ref("rook-ceph", 1)
		d.Annotations = map[string]string{key: "true"}
		in := Input{Record: Record{OSD: 1}, OSD: rookapi.Describe(d)}
		if in.OSD.AllowDegraded || in.OSD.AllowNoSpare {
			t.Errorf("%s=true gives consent", key)
		}
		if got, want := in.allow("Accept", key).Ignored, `the value "true" of `+key+" has no effect here"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
