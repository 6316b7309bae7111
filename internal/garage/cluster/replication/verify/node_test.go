package verify

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestNodeCheckEndsWithEvidenceOrLastingErrors(t *testing.T) {
	const never = 48 * time.Hour
	for name, c := range map[string]struct {
		queued, repairErrors           uint64
		failed, dangling, missing      int
		busy, scanning, paused, silent bool
		want                           common.VerificationResult
		after                          time.Duration
	}{
		"empty queue":          {want: common.Verified, after: startDelay},
		"postponed blocks":     {queued: 9, want: common.Verified, after: quietPeriod(0)},
		"interrupted upload":   {queued: 1, failed: 1, dangling: 1, want: common.Verified, after: startDelay},
		"long scan":            {scanning: true, after: never},
		"long queue":           {queued: 9, busy: true, after: never},
		"loss in a long queue": {queued: 9, failed: 1, missing: 1, busy: true, after: never},
		"loss":                 {queued: 9, failed: 1, missing: 1, want: common.Damaged, after: errorPatience},
		"only retries":         {queued: 9, failed: 9, missing: 9, busy: true, want: common.Damaged, after: errorPatience},
		"peer was away": {
			queued: 1, failed: 1, missing: 1, paused: true, want: common.Damaged, after: longestBackoff + errorPatience,
		},
		"failed deletion": {queued: 1, failed: 1, want: common.Unverified, after: errorPatience},
		"failed scan":     {repairErrors: 1, want: common.Unverified},
		"failing scan":    {repairErrors: 1, scanning: true, want: common.Unverified, after: errorPatience},
		"silent":          {silent: true, want: common.Unverified, after: errorPatience},
	} {
		workers := finished()
		workers[1].QueueLength = fact.Known(c.queued)
		workers[2].Errors = c.repairErrors
		workers[2].ConsecutiveErrors = c.repairErrors
		if c.busy {
			workers[1].State = adminapi.WorkerThrottled
		}
		if c.scanning {
			workers[2].State = adminapi.WorkerBusy
		}
		member := Member{FailedBlocks: c.failed, DanglingBlocks: c.dangling, MissingBlocks: c.missing}
		if !c.silent {
			member.Workers = fact.Known(workers)
		}
		check := NodeCheck{repair: newRepair(Member{}, start)}
		if c.paused {
			check.Pause(start)
		}

		var after time.Duration
		got := check.observe(member, start)
		for got.Result == "" && after < never {
			after += 10 * time.Second
			got = check.observe(member, start.Add(after))
		}

		if got.Result != c.want || after != c.after {
			t.Errorf("%s: %+v after %s, want %q after %s", name, got, after, c.want, c.after)
		}
	}
}

func TestNodeHasReadItsDisksOnceItsWorkersAreIdle(t *testing.T) {
	check := NodeCheck{repair: newRepair(Member{}, start)}
	for _, moment := range []struct {
		after   time.Duration
		state   adminapi.WorkerState
		hasRead bool
	}{
		{after: 0, state: adminapi.WorkerIdle},
		{after: startDelay, state: adminapi.WorkerThrottled},
		{after: 2 * startDelay, state: adminapi.WorkerIdle, hasRead: true},
		{after: quietPeriod(0), state: adminapi.WorkerThrottled, hasRead: true},
	} {
		workers := finished()
		workers[1].QueueLength = fact.Known[uint64](9)
		workers[1].State = moment.state

		verdict := check.observe(Member{Workers: fact.Known(workers)}, start.Add(moment.after))

		if verdict.Result != "" {
			t.Errorf("after %s: verdict = %+v, want none", moment.after, verdict)
		}
		if check.HasRead != moment.hasRead {
			t.Errorf("after %s: HasRead = %t, want %t", moment.after, check.HasRead, moment.hasRead)
		}
	}
}

func TestNodeCheckWaitsForAFitNode(t *testing.T) {
	var check NodeCheck
	for unfit, want := range map[string]bool{"": true, "is rolled back": false} {
		if check.canLaunch(Member{Workers: fact.Known(finished()), Unfit: unfit}) != want {
			t.Errorf("%q: got the opposite", unfit)
		}
	}
}

func TestSecondTableSyncWaitsForTheMerkleTrees(t *testing.T) {
	for name, want := range map[string]bool{"block_ref Merkle": false, "version queue": false, "object GC": true} {
		p := Progress{round: secondPass}
		_, launch := p.checkStart([]adminapi.Worker{{Name: name, QueueLength: fact.Known[uint64](maxQueuedRows + 1)}})
		if launch != want {
			t.Errorf("%s: got the opposite", name)
		}
	}
}

func TestNewLeaderAdoptsOnlyARepairOfThisCheck(t *testing.T) {
	newest := adminapi.Worker{ID: 7, Name: "Block repair worker", State: adminapi.WorkerDone}
	repaired := Member{Workers: fact.Known(append([]adminapi.Worker{newest}, finished()...))}
	restarted := Member{Workers: fact.Known(finished()[:2])}
	for name, c := range map[string]struct {
		percent int64
		member  Member
		adopts  bool
	}{
		"launched":     {percent: 10, member: repaired, adopts: true},
		"not launched": {percent: 0, member: repaired, adopts: false},
		"restarted":    {percent: 10, member: restarted, adopts: false},
	} {
		check := NodeCheck{Percent: c.percent}
		check.resume(c.member, start)
		if check.canLaunch(c.member) == c.adopts || c.adopts && check.repair.baseline != newest.ID-1 {
			t.Errorf("%s: adopted %+v", name, check.repair)
		}
	}
}

func TestDecliningErrorsAreNoDamage(t *testing.T) {
	check := NodeCheck{repair: newRepair(Member{}, start)}
	for hour := range 3 {
		member := Member{Workers: fact.Known(finished()), FailedBlocks: 9 - hour, MissingBlocks: 9 - hour}
		if got := check.observe(member, start.Add(time.Duration(hour)*time.Hour)); got.Result != "" {
			t.Errorf("after %d hours: %+v", hour, got)
		}
	}
}

func TestErrorsThatAreStillBeingTracedAreNoDamage(t *testing.T) {
	const failed = 1000
	check := NodeCheck{repair: newRepair(Member{}, start)}
	now := start

	var got Verdict
	for traced := 0; got.Result == "" && traced <= failed; traced += 8 {
		workers := finished()
		workers[1].QueueLength = fact.Known[uint64](failed)
		member := Member{
			Workers: fact.Known(workers), FailedBlocks: failed, DanglingBlocks: traced, MissingBlocks: failed - traced,
		}
		got = check.observe(member, now)
		now = now.Add(10 * time.Second)
	}

	if got.Result != common.Verified {
		t.Errorf("got %+v after %s", got, now.Sub(start))
	}
}
