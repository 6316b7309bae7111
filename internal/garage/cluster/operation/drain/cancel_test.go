package drain

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// fetchDelay is how long after the rows have moved a repair skips their blocks, with the default RPC timeout.
const fetchDelay = 10*time.Minute + blocksync.Margin

// postponing makes a member look like Garage 2.5.
func postponing(s *MemberState) {
	s.Workers = append(s.Workers, adminapi.Worker{Name: adminapi.ResyncBuffer, State: adminapi.WorkerIdle})
}

// cancelAt cancels a drain at replication factor 1, with one destination that postpones repairs.
func cancelAt(t *testing.T, phase Phase) *driver {
	t.Helper()
	d := advanceTo(t, phase)
	d.w.Request = nil
	d.w.Factor = 1
	editState(&d.w, 1, postponing)
	return d
}

// restart keeps only the part of the journal that the status stores.
func (d *driver) restart() {
	d.w.Journal = JournalFromStatus(ToStatus(&d.plan, v1beta2.StorageDrain{}))
}

// expectRestoreAfterRepairs checks that the repairs start at the given time, and that the role is restored after them.
func (d *driver) expectRestoreAfterRepairs(due time.Time) {
	d.Helper()
	d.expect(due.Sub(d.now)-time.Second, PhaseCancelling, "", GateDelays)

	want := "the other nodes must copy the blocks of g-3 first, which Garage delays until " +
		due.Format(time.TimeOnly) + " UTC"
	if got := d.plan.Gates[0].Cause; got != want {
		d.Errorf("got %q, want %q", got, want)
	}

	for i := range d.plan.Progress.Destinations {
		d.restart()
		d.expect(time.Second, PhaseCancelling, Launch, GateCopied)
		editState(&d.w, i, repaired(9))
	}

	d.expect(time.Second, PhaseCancelling, "", GateCopied)
	d.restart()
	d.expect(idleGrace, PhaseCancelling, RestoreRole)
}

func TestRestoringARoleCountsDanglingBlockErrors(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		gate   wait.Gate
	}{
		"cancelled drain": {change: func(*Input) {}, gate: GateCopied},
		"lost role": {
			change: func(w *Input) {
				w.Journal = nil
				w.Lost = w.Request
			},
			gate: layout.GateErrors,
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, PhaseWaitingForBlockGC)
			editState(&d.w, 1, func(s *MemberState) {
				s.BlockErrors = []adminapi.BlockError{{}}
				s.Dangling = 1
			})

			d.expect(idleGrace, PhaseWaitingForBlockGC, "", GateDelays) // the drain ignores the error
			c.change(&d.w)
			d.w.Request = nil
			d.w.Factor = 1
			d.expect(time.Second, PhaseCancelling, "", c.gate)
			if d.w.Members[1].state().Dangling != 1 {
				t.Error("Decide changed its input")
			}
		})
	}
}

func TestDanglingBlockErrorsDoNotBlockACancellationThatKeepsAnOwner(t *testing.T) {
	d := advanceTo(t, PhaseWaitingForBlockGC)
	editState(&d.w, 1, func(s *MemberState) {
		s.BlockErrors = []adminapi.BlockError{{}}
		s.Dangling = 1
	})
	d.w.Request = nil

	d.w.Factor = 2
	d.expect(idleGrace, PhaseCancelling, RestoreRole)
}

func TestUnverifiedDestinationsMustReceiveTheBlocksFirst(t *testing.T) {
	for name, change := range map[string]func(*Member){
		"relayed": func(m *Member) { m.Relayed = true },
		"external": func(m *Member) {
			m.External = true
			m.State = fact.Unknown[MemberState]("external")
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, PhaseWaitingForBlockGC)
			d.w.Request = nil
			d.w.Factor = 1
			change(&d.w.Members[2])
			queue := func(length uint64) {
				editState(&d.w, source, func(s *MemberState) {
					s.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{ResyncQueue: length})
				})
			}
			queue(5)

			d.expect(time.Second, PhaseCancelling, "", GateDelays)
			d.expect(time.Hour, PhaseCancelling, "", GateQueue)

			queue(0)
			d.expect(time.Second, PhaseCancelling, Launch, GateCopied)
		})
	}
}

func TestHandoverWithoutExactCounts(t *testing.T) {
	d := advanceTo(t, PhaseWaitingForBlockGC)
	d.w.Request = nil
	d.w.Factor = 1
	d.w.Members[2].Relayed = true
	editState(&d.w, source, func(s *MemberState) { s.Info.DBEngine = "Fjall" })
	d.now = d.w.Journal.SettledAt.Add(offloadInterval + fetchDelay)
	d.expect(0, PhaseCancelling, "", GateQueue) // the last deletions are not due yet

	editState(&d.w, source, func(s *MemberState) { s.Workers[0].State = adminapi.WorkerBusy })
	d.expect(time.Minute, PhaseCancelling, "", GateQueue)

	editState(&d.w, source, func(s *MemberState) {
		s.Workers[0].State = adminapi.WorkerIdle
		s.BlockErrors = []adminapi.BlockError{{}}
	})
	d.expect(time.Minute, PhaseCancelling, "", GateQueue)
	if why := wait.Describe(d.plan.Waits()...); !strings.Contains(why, "block retry-now --all") {
		t.Errorf("no way out in %q", why)
	}

	// "block retry-now" clears the list, but leaves the workers asleep.
	editState(&d.w, source, func(s *MemberState) {
		postponing(s)
		s.BlockErrors = nil
		s.Workers[0].PersistentErrors = fact.Known[uint64](1)
	})
	d.expect(time.Minute, PhaseCancelling, "", GateQueue)

	editState(&d.w, source, func(s *MemberState) { s.Workers[0].PersistentErrors = fact.Known[uint64](0) })
	d.expect(time.Minute, PhaseCancelling, Launch, GateCopied)
}

// withFormerOwner cancels a drain that needs a handover. Member 4 has lost its role too, and neither node has exact
// counts. The delays have passed.
func withFormerOwner(t *testing.T) *driver {
	t.Helper()
	d := advanceTo(t, PhaseWaitingForBlockGC)
	d.w.Request = nil
	d.w.Factor = 1
	d.w.Members[2].Relayed = true
	d.w.Members = append(d.w.Members, member(4))
	d.w.Roleless = []adminapi.NodeID{id(4)}
	editState(&d.w, 4, applied)
	for _, i := range []int{source, 4} {
		editState(&d.w, i, func(s *MemberState) { s.Info.DBEngine = "Fjall" })
	}
	d.now = d.now.Add(time.Hour)
	return d
}

func TestHandoverIncludesEveryFormerOwner(t *testing.T) {
	withFormerOwner(t).expect(0, PhaseCancelling, Launch, GateCopied)

	failing := func(w *Input) { editState(w, 4, func(s *MemberState) { s.BlockErrors = []adminapi.BlockError{{}} }) }
	for name, change := range map[string]func(*Input){
		"down":            unreachable(4),
		"does not return": failing,
		"external": func(w *Input) {
			failing(w)
			w.Members[4].External = true
		},
		"external and returns": func(w *Input) {
			failing(w)
			w.Members[4].External = true
			w.Roleless = nil
			w.Returning = []Request{{ID: id(4), Role: role}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := withFormerOwner(t)
			change(&d.w)
			gate := GateQueue
			if name == "down" {
				gate = GateOwnersUp
			}
			d.expect(0, PhaseCancelling, "", gate)
		})
	}
}

func TestDowntimeDoesNotCountTowardsTheHandover(t *testing.T) {
	for i, closed := range map[int][]wait.Gate{4: {GateOwnersUp}, source: {layout.GateAnswers, GateOwnersUp}} {
		d := withFormerOwner(t)
		state := d.w.Members[i].State
		unreachable(i)(&d.w)
		d.expect(0, PhaseCancelling, "", closed...)
		if why := wait.Describe(d.plan.Waits()...); !strings.Contains(why, "holdfast replace "+d.w.Members[i].Name) {
			t.Errorf("no way out in %q", why)
		}

		d.w.Members[i].State = state
		d.expect(time.Hour, PhaseCancelling, "", GateDelays)
		d.expect(offloadInterval+fetchDelay, PhaseCancelling, "", GateQueue)
		d.expect(time.Minute, PhaseCancelling, Launch, GateCopied)
	}
}

func TestCancellationWaitsOnlyIfASkippedBlockCanBeLost(t *testing.T) {
	for name, c := range map[string]struct {
		factor, returning int
		postponing        int
		waits             bool
	}{
		"factor 1":                       {factor: 1, returning: 0, postponing: 1, waits: true},
		"unknown factor":                 {factor: 0, returning: 0, postponing: 1, waits: true},
		"factor 2":                       {factor: 2, returning: 0, postponing: 1, waits: false},
		"only the source postpones":      {factor: 1, returning: 0, postponing: source, waits: false},
		"two nodes return at factor 2":   {factor: 2, returning: 1, postponing: 1, waits: true},
		"two nodes return at factor 3":   {factor: 3, returning: 1, postponing: 1, waits: false},
		"three nodes return at factor 3": {factor: 3, returning: 2, postponing: 1, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, PhaseWaitingForBlockGC)
			d.w.Request = nil
			d.w.Factor = c.factor
			editState(&d.w, c.postponing, postponing)

			for i := range c.returning {
				d.w.Returning = append(d.w.Returning, Request{ID: id(4 + i), Role: role})
			}
			if c.waits {
				d.expect(590*time.Second, PhaseCancelling, "", GateDelays)
			} else {
				d.expect(590*time.Second, PhaseCancelling, RestoreRole)
			}
		})
	}
}

func TestRoleIsRestoredAfterPostponedFetches(t *testing.T) {
	// returning adds a node with rows that regains its role together with the source.
	returning := func(d *driver) {
		d.w.Members = append(d.w.Members, member(4))
		d.w.Returning = []Request{{ID: id(4), Role: role}}
		editState(&d.w, 4, applied)
	}

	// offloads lets a node offload its rows late, and returns when it has.
	offloads := func(d *driver, i int) time.Time {
		editState(&d.w, i, func(s *MemberState) {
			s.Workers = append(s.Workers, adminapi.Worker{Name: "object" + adminapi.SyncWorker, State: adminapi.WorkerIdle})
		})
		d.expect(time.Hour, PhaseCancelling, Launch, GateEmpty)
		a := d.plan.Action
		if a.Node != id(i) {
			d.Errorf("a.Node = %q, want %q", a.Node, id(i))
		}
		if a.Repair != adminapi.RepairTables {
			d.Errorf("a.Repair = %q, want %q", a.Repair, adminapi.RepairTables)
		}

		editState(&d.w, i, empty)
		return d.now
	}

	uncounted := func(change func(*MemberState)) func(*driver) time.Time {
		return func(d *driver) time.Time {
			editState(&d.w, source, change)
			return d.now.Add(offloadInterval)
		}
	}

	for name, c := range map[string]struct {
		at Phase
		// moved changes the cluster and returns when the rows count as moved.
		moved func(*driver) time.Time
	}{
		"the drain's own repairs were too early": {
			at:    PhaseWaitingForBlockGC,
			moved: func(d *driver) time.Time { return d.w.Journal.EmptyAt },
		},
		"the source still has rows": {
			at: PhaseMovingMetadata,
			moved: func(d *driver) time.Time {
				d.expect(0, PhaseCancelling, "", GateEmpty)
				return offloads(d, source)
			},
		},
		"a row appears after the repairs": {
			at: PhaseWaitingForBlockGC,
			moved: func(d *driver) time.Time {
				d.expectRestoreAfterRepairs(d.w.Journal.EmptyAt.Add(fetchDelay))
				editAll(&d.w, func(s *MemberState) { s.Workers = s.Workers[:len(s.Workers)-1] })
				editState(&d.w, source, func(s *MemberState) {
					*s = member(source).state()
					applied(s)
				})
				return offloads(d, source)
			},
		},
		"another returning node has rows": {
			at: PhaseWaitingForBlockGC,
			moved: func(d *driver) time.Time {
				returning(d)
				return offloads(d, 4)
			},
		},
		"another returning node is unreachable": {
			at: PhaseWaitingForBlockGC,
			moved: func(d *driver) time.Time {
				returning(d)
				unreachable(4)(&d.w)
				return d.w.Journal.SettledAt.Add(offloadInterval)
			},
		},
		"the source was unreachable": {
			at: PhaseWaitingForBlockGC,
			moved: func(d *driver) time.Time {
				moved := d.w.Journal.EmptyAt
				state := d.w.Members[source].State
				unreachable(source)(&d.w)
				d.expect(time.Minute, PhaseCancelling, "", layout.GateAnswers)
				d.w.Members[source].State = state
				return moved
			},
		},
		"the layout changes": {
			at: PhaseWaitingForBlockGC,
			moved: func(d *driver) time.Time {
				d.expect(time.Minute, PhaseCancelling, "", GateDelays)
				editAll(&d.w, func(s *MemberState) {
					s.Layout.Version = 3
					s.History.CurrentVersion = 3
				})
				return d.now
			},
		},
		"the role was lost without a drain": {
			at: PhaseCopyingBlocks,
			moved: func(d *driver) time.Time {
				d.w.Journal = nil
				d.w.Lost = &Request{Name: "g-3", ID: id(source), Role: role}
				d.expect(time.Minute, PhaseCancelling, "")
				return d.now
			},
		},
		"the source's counts are inexact": {
			at:    PhaseMovingMetadata,
			moved: uncounted(func(s *MemberState) { s.Info.DBEngine = "Fjall" }),
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := cancelAt(t, c.at)
			moved := c.moved(d)
			d.expect(0, PhaseCancelling, "", GateDelays)
			d.restart()
			d.expectRestoreAfterRepairs(moved.Add(fetchDelay))
		})
	}
}

func TestCancellingALongDrainOnlyRepeatsTheRepairs(t *testing.T) {
	d := cancelAt(t, end)
	d.expect(time.Second, PhaseCancelling, Launch, GateCopied)
}

func (m Member) state() MemberState {
	state, _ := m.State.Get()
	return state
}
