package drain

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func trialOf(i int, phase diskscan.Phase, problem string) Trial {
	return Trial{
		State: diskscan.State{Phase: phase, Problem: problem},
		Name:  member(i).Name, Node: id(i), Remedies: []wait.Remedy{scanner.UseSidecar},
	}
}

func TestDrainStartsOnlyAfterItsTrial(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	d.w.Others = []QueuedRequest{{Request: Request{Name: "g-2", ID: id(2)}, Directories: d.w.Directories, Busy: d.w.Busy}}
	for _, phase := range []diskscan.Phase{diskscan.NotStarted, diskscan.Pending, diskscan.Running, diskscan.Failed} {
		d.w.Trials = []Trial{trialOf(source, phase, ""), trialOf(2, diskscan.Succeeded, "")}
		d.expect(time.Hour, PhasePreflight, "", GateTrial)
	}

	d.w.Trials[0].Problem = "in use"
	if plan := Decide(d.w, d.now); plan.Journal == nil || plan.Journal.Name != "g-2" {
		t.Errorf("a failed trial blocks the next request: %+v", plan)
	}

	d.w.Trials = []Trial{trialOf(source, diskscan.Succeeded, ""), trialOf(2, diskscan.Failed, "denied")}
	d.decide()
	if d.plan.Journal == nil || d.plan.Journal.Name != "g-3" {
		t.Errorf("the drain did not start: %+v", d.plan)
	}
}

func TestRetirementTriesEveryNodeFirst(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	d.w.Factor = 2
	d.w.Retiring = []adminapi.NodeID{id(2), id(source)}
	d.w.Trials = []Trial{trialOf(source, diskscan.Succeeded, ""), trialOf(2, diskscan.Pending, "in use")}
	d.expect(0, PhasePreflight, "", GateDirectories)
}

func TestFailingTrialNamesTheSetting(t *testing.T) {
	d := &driver{T: t, w: newInput(), now: start}
	attempt := []Trial{trialOf(source, diskscan.Failed, "in use"), trialOf(source, diskscan.Running, "")}
	waits, needed := d.publishFor(time.Hour, func(d *driver) {
		minute := int(d.now.Sub(start).Minutes())
		d.w.Trials = []Trial{attempt[minute%2]}
	})

	if needed != time.Minute {
		t.Errorf("needed = %v, want %v", needed, time.Minute)
	}
	if d.plan.Journal != nil {
		t.Errorf("d.plan.Journal = %+v, want nil", d.plan.Journal)
	}
	if !strings.Contains(wait.Message(waits), "diskScan to Sidecar") {
		t.Errorf(`wait.Message(waits) = %q, want it to contain "diskScan to Sidecar"`, wait.Message(waits))
	}
}

func TestScanIsJudgedByItsProgress(t *testing.T) {
	const untilHung = 11 * time.Minute
	running := diskscan.State{Phase: diskscan.Running}
	for name, c := range map[string]struct {
		hangs     int32
		otherwise diskscan.State
		vanishes  bool
		needsUser bool
		text      string
	}{
		"slow": {otherwise: running},
		"stands still": {
			otherwise: diskscan.State{Phase: diskscan.Running, Reads: 7}, needsUser: true, text: "g-3 is at directory entry 7",
		},
		"hangs once":      {hangs: 1, otherwise: running, text: "previous one failed: hung"},
		"always hangs":    {hangs: 1000, otherwise: running, needsUser: true, text: "previous one failed: hung"},
		"always vanishes": {vanishes: true, otherwise: running, needsUser: true, text: scanner.Vanished},
		"silent sidecar": {
			otherwise: diskscan.State{Phase: diskscan.Pending, Problem: "no reply"}, needsUser: true, text: "no reply",
		},
		"no count":  {otherwise: diskscan.State{Phase: diskscan.Succeeded, Output: "{}"}, needsUser: true},
		"no reason": {otherwise: diskscan.State{Phase: diskscan.Failed}, needsUser: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, PhaseVerifyingSourceEmpty)
			d.decide()

			waits, needed := d.publishFor(48*time.Hour, func(d *driver) {
				record := JournalFromStatus(ToStatus(&d.plan, v1beta2.StorageDrain{})).FirstScan
				d.w.Journal.FirstScan = record
				state := c.otherwise
				if record.Failures < c.hangs && d.now.Sub(record.At) >= untilHung {
					state = diskscan.State{Phase: diskscan.Failed, Problem: "hung"}
				}
				if c.vanishes && record.Started {
					state.Phase = diskscan.NotStarted
				}
				d.w.RunningScan = ""
				d.w = d.w.withScanState(record.Token, state)
			})

			inTime := needed == never
			if c.needsUser {
				inTime = needed < time.Hour
			}
			if !inTime {
				t.Errorf("needed the user after %s: inTime = false, want true", needed)
			}
			if d.plan.Phase != PhaseVerifyingSourceEmpty {
				t.Errorf("needed the user after %s: d.plan.Phase = %q, want %q", needed, d.plan.Phase, PhaseVerifyingSourceEmpty)
			}
			if !strings.Contains(wait.Message(waits), c.text) {
				t.Errorf("needed the user after %s: wait.Message(waits) = %q, want it to contain %q",
					needed, wait.Message(waits), c.text)
			}
		})
	}
}

func TestScanThatKeepsFailingIsNotRepeated(t *testing.T) {
	d := advanceTo(t, PhaseVerifyingSourceEmpty)
	d.decide()
	token := d.w.Journal.FirstScan.Token
	d.w = d.w.withScanState(token, diskscan.State{Phase: diskscan.Failed, Problem: "denied"})

	d.w.ScanStopped = recreate.Gate.Closed("stopped")
	d.expect(time.Hour, PhaseVerifyingSourceEmpty, "", recreate.Gate)
	if got := d.plan.Journal.FirstScan.Token; got != token {
		t.Errorf("the failed Pod would be deleted for scan %s", got)
	}

	t.Log("The user deletes the Pod")
	d.w.Scan = fact.Unknown[ScanResult](noScanYet)
	d.w.ScanStopped = wait.Wait{}
	d.w.RunningScan = ""
	if action := Decide(d.w, d.now).Action; action == nil || action.Kind != Scan {
		t.Errorf("got the action %+v", action)
	}
}
