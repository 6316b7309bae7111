package drain

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// publishFor decides every minute for the duration, and returns the last status and when it first needed the user.
func (d *driver) publishFor(duration time.Duration, each func(*driver)) (waits common.Waits, needed time.Duration) {
	needed = never
	for elapsed := time.Duration(0); elapsed <= duration; elapsed += time.Minute {
		d.w.Reported = waits
		each(d)
		d.decide()

		advancing := func(w wait.Wait) wait.Wait {
			if w.Gate == GateScanning { // it has its own measure
				return w
			}
			return w.Measuring(wait.Measure{Active: !d.standsStill})
		}

		waits = wait.Publish(nil, waits, d.now, lists.Map(d.plan.Waits(), advancing), nil)
		switch {
		case len(waits) == 0:
			d.Fatalf("no wait after %s", elapsed)
		case needed == never && wait.NeedsUser(waits):
			needed = elapsed
		case needed != never && !wait.NeedsUser(waits):
			d.Fatalf("no longer needs the user after %s: %+v", elapsed, waits)
		}

		d.now = d.now.Add(time.Minute)
	}
	return waits, needed
}

const never = wait.Delegated

func scanReports(result ScanResult) func(*driver) {
	return func(d *driver) {
		if record := d.w.Journal.FirstScan; record != nil {
			result.Token = record.Token
			d.w.Scan = fact.Known(result)
		}
	}
}

func stateOf(i int, change func(*MemberState)) func(*driver) {
	return func(d *driver) { editState(&d.w, i, change) }
}

// failRepairs makes the last repair fail, and starts another one.
func failRepairs(s *MemberState) {
	if last := &s.Workers[len(s.Workers)-1]; last.State == adminapi.WorkerBusy {
		last.State = adminapi.WorkerDone
		last.Errors = 1
		return
	}
	repaired(highestWorkerID(s.Workers) + 1)(s)
	s.Workers[len(s.Workers)-1].State = adminapi.WorkerBusy
}

func TestStuckDrainNeedsTheUser(t *testing.T) {
	for name, c := range map[string]struct {
		at    Phase
		each  func(*driver)
		after time.Duration
		gate  wait.Gate
		text  string
	}{
		"unreferenced files": {
			at: PhaseVerifyingSourceEmpty,
			each: func(d *driver) {
				d.w.Journal.Recount = &Repair{DoneAt: start}
				if d.w.Journal.FirstScan == nil && !wait.Has(d.plan.Gates, GateFiles) {
					d.decide()
				}
				scanReports(ScanResult{Blocks: 1})(d)
			},
			after: 0,
			gate:  GateFiles,
			text:  "out of /data",
		},
		"foreign staging": {
			at:    PhaseCopyingBlocks,
			each:  stateOf(0, stagedForeign),
			after: 0,
			gate:  layout.GateStaging,
			text:  "revert-layout=true",
		},
		"a block cannot be fetched": {
			at:    PhaseWaitingForBlockGC,
			each:  stateOf(1, func(s *MemberState) { s.BlockErrors = []adminapi.BlockError{{Hash: "b"}} }),
			after: 2 * time.Hour,
			gate:  layout.GateErrors,
			text:  "list-errors on g-1",
		},
		"every repair fails": {
			at:    PhaseCopyingBlocks,
			each:  stateOf(1, failRepairs),
			after: 2*time.Hour + time.Minute,
			gate:  layout.GateErrors,
			text:  "during its repair",
		},
		"every scan fails": {
			at:    PhaseVerifyingSourceEmpty,
			each:  scanReports(ScanResult{Failed: "denied"}),
			after: 30 * time.Minute,
			gate:  GateListed,
			text:  "failed: denied",
		},
		"the scan never starts": {
			at:    PhaseVerifyingSourceEmpty,
			each:  func(*driver) {},
			after: 30 * time.Minute,
			gate:  GateListed,
			text:  "disk scan",
		},
		"a volume is missing": {
			at:    end,
			each:  stateOf(1, func(s *MemberState) { s.Status.Nodes[1].Data = fact.Fact[adminapi.Space]{} }),
			after: wait.Startup,
			gate:  GatePartitions,
			text:  "g-1 does not report",
		},
		"much metadata": {at: PhaseMovingMetadata, each: func(*driver) {}, after: never},
		"many blocks":   {at: PhaseCopyingBlocks, each: func(*driver) {}, after: never},
	} {
		t.Run(name, func(t *testing.T) {
			waits, needed := advanceTo(t, c.at).publishFor(5*time.Hour, c.each)
			if needed != c.after {
				t.Errorf("needed = %v, want %v", needed, c.after)
			}
			if got := wait.Reason(wait.ForUser(waits)); got != c.gate.Name {
				t.Errorf("wait.Reason(wait.ForUser(waits)) = %q, want %q", got, c.gate.Name)
			}
			if !strings.Contains(wait.Message(waits), c.text) {
				t.Errorf("wait.Message(waits) = %q, want it to contain %q", wait.Message(waits), c.text)
			}
			if waits[0].Total != 9 {
				t.Errorf("waits[0].Total = %v, want 9", waits[0].Total)
			}
		})
	}
}

func TestDrainThatStandsStillNeedsTheUserAfterGaragesDelays(t *testing.T) {
	for _, phase := range []Phase{PhaseMovingMetadata, PhaseCopyingBlocks} {
		d := advanceTo(t, phase)
		d.standsStill = true
		from := d.now
		waits, needed := d.publishFor(time.Hour, func(*driver) {})

		quiet := d.w.Journal.SettledAt.Add(offloadInterval).Sub(from)
		if needed < quiet+wait.Standstill || needed > quiet+wait.Standstill+time.Minute {
			t.Errorf("%s needed the user after %s: %+v", phase, needed, waits)
		}
	}

	d := advanceTo(t, PhaseWaitingForBlockGC)
	d.standsStill = true
	if waits, needed := d.publishFor(15*time.Minute, func(*driver) {}); needed != never {
		t.Errorf("a known delay needed the user after %s: %+v", needed, waits)
	}
}

func TestGateGivesTheSameAnswerInEveryPhase(t *testing.T) {
	for gate, change := range map[wait.Gate]func(*driver){
		GateVersions:    stateOf(1, func(s *MemberState) { s.Info.Version = adminapi.ParseVersion("2.4.1") }),
		GateEngine:      stateOf(source, func(s *MemberState) { s.Info.DBEngine = "Fjall" }),
		GateSurvivors:   func(d *driver) { d.w.Factor = 4 },
		GateDirectories: func(d *driver) { d.w.Directories = fact.Unknown[[]string]("the PVC is ReadWriteOncePod") },
		GateMode:        func(d *driver) { d.w.Mode = "degraded" },
	} {
		for phase, d := range map[Phase]*driver{
			PhasePreflight: {T: t, w: newInput(), now: start}, PhaseRemovingRole: advanceTo(t, PhaseRemovingRole),
		} {
			waits, needed := d.publishFor(time.Hour, change)
			if needed > time.Minute {
				t.Errorf("%s in %s: needed = %v, want at most %v", gate.Name, phase, needed, time.Minute)
			}
			if waits[0].Gate != gate.Name {
				t.Errorf("%s in %s: waits[0].Gate = %q, want %q", gate.Name, phase, waits[0].Gate, gate.Name)
			}
			if waits[0].Step != "g-3 "+string(phase) {
				t.Errorf("%s in %s: waits[0].Step = %q, want %q", gate.Name, phase, waits[0].Step, "g-3 "+string(phase))
			}
			if got := len(wait.Remedies(waits)); got == 0 {
				t.Errorf("%s in %s: len(wait.Remedies(waits)) = %v, want at least 1", gate.Name, phase, got)
			}
		}
	}
}

func TestDrainedNodeNeedsTheUserUnlessTheOperatorDeletesIt(t *testing.T) {
	for _, manual := range []bool{false, true} {
		p := &proof{Input: Input{Manual: manual}, journal: &Journal{Name: "g-3"}}
		waits := wait.Publish(nil, nil, start, p.explain(Plan{Phase: PhaseFinalCheck, Proved: true}).Waits(), nil)
		if wait.NeedsUser(waits) != manual {
			t.Errorf("manual=%t: %+v", manual, waits)
		}
	}
}

func TestPassingStatesDoNotStallADrain(t *testing.T) {
	for name, change := range map[string]func(*Input){
		"an upgrade is rolling out": func(w *Input) {
			w.Busy = fact.Known("a pending rollout must finish first")
			editState(w, 1, func(s *MemberState) { s.Info.Version = adminapi.ParseVersion("2.4.1") })
		},
		"a further node is starting": func(w *Input) {
			w.Factor = 4
			w.Members = append(w.Members, Member{Name: "g-4"})
		},
		"scale-up is pending": func(w *Input) {
			w.Factor = 4
			w.Growing = true
		},
		"no member answers": func(w *Input) {
			for i := range w.Members {
				unreachable(i)(w)
			}
		},
	} {
		d := &driver{T: t, w: newInput(), now: start}
		change(&d.w)
		waits, needed := d.publishFor(wait.Brief, func(*driver) {})
		if needed != never {
			t.Errorf("%s: needed = %v, want %v; waits = %+v", name, needed, never, waits)
		}
		if d.plan.Journal != nil {
			t.Errorf("%s: d.plan.Journal = %+v, want nil; waits = %+v", name, d.plan.Journal, waits)
		}
	}
}
