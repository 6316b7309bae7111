package drain

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// If the source disappears, the drain ends once its staged removal is reverted.
func TestSourceIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		at     Phase
		change func(*Input)
		want   []Kind
		gate   wait.Gate
	}{
		"before the removal": {at: PhaseRemovingRole, change: func(*Input) {}, want: []Kind{Abandon}, gate: wait.Gate{}},
		"after the removal":  {at: PhaseFlushingSource, change: func(*Input) {}, want: []Kind{Abandon}, gate: wait.Gate{}},
		"with a member that is lost": {
			at:     PhaseFlushingSource,
			change: func(w *Input) { w.Members[1].State = fact.Unknown[MemberState]("no answer") },
			want:   []Kind{Abandon},
			gate:   wait.Gate{},
		},
		"while cancelling": {
			at:     PhaseFlushingSource,
			change: func(w *Input) { w.Journal.Cancelled = true },
			want:   []Kind{Abandon},
			gate:   wait.Gate{},
		},
		"with its removal staged": {
			at: PhaseRemovingRole,
			change: func(w *Input) {
				editState(w, 0, func(s *MemberState) { s.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(source))} })
			},
			want: []Kind{Withdraw, Abandon},
			gate: wait.Gate{},
		},
		"with all members unreachable": {
			at: PhaseRemovingRole,
			change: func(w *Input) {
				for i := range w.Members {
					w.Members[i].State = fact.Unknown[MemberState]("no answer")
				}
			},
			want: []Kind{""},
			gate: layout.GateAnswers,
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := advanceTo(t, c.at)
			journal := *d.w.Journal
			d.w.Journal = &journal
			d.w.Gone = true
			d.w.Request = nil
			d.w.Members = d.w.Members[:source]
			c.change(&d.w)

			for _, kind := range c.want {
				if c.gate.Name == "" {
					d.expect(time.Second, PhaseSourceGone, kind)
				} else {
					d.expect(time.Second, PhaseSourceGone, kind, c.gate)
				}

				editState(&d.w, 0, func(s *MemberState) { s.Layout.Staged = nil })
			}
		})
	}
}

func unreachable(i int) func(*Input) {
	return func(w *Input) { w.Members[i].State = fact.Unknown[MemberState]("no answer") }
}

func TestGateMessagesGiveRecoverySteps(t *testing.T) {
	const (
		inspect = ": no answer. Check that all Garage nodes run and can reach each other: " +
			"kubectl get pods -n ns -l " + v1beta2.LabelCluster + "=g -o wide"
		recovery = " is permanently lost, follow the recovery that the status offers within ten minutes."
		lost     = "g-1" + inspect + ". If g-1" + recovery
		revert   = "g-1" + foreignChanges + ". Revert all staged changes (can discard the staged layout changes of g): " +
			"kubectl annotate garagecluster g -n ns --overwrite garage.rajsingh.info/revert-layout=true"
	)
	for name, c := range map[string]struct {
		at     Phase
		change func(*Input)
		want   string
	}{
		"a member is lost": {at: PhaseFlushingSource, change: unreachable(1), want: lost},
		"a member is lost while cancelling": {
			at: PhaseFlushingSource,
			change: func(w *Input) {
				w.Request = nil
				w.Factor = 2
				unreachable(1)(w)
			},
			want: lost,
		},
		"source unreachable": {
			at:     PhaseFlushingSource,
			change: unreachable(source),
			want:   "g-3" + inspect + ". If g-3" + recovery,
		},
		"nothing has been applied": {at: PhaseRemovingRole, change: unreachable(1), want: "g-1" + inspect},
		"foreign staging after the removal": {
			at:     PhaseFlushingSource,
			change: func(w *Input) { editState(w, 1, stagedForeign) },
			want:   revert,
		},
		"foreign staging before the removal": {
			at:     PhaseRemovingRole,
			change: func(w *Input) { editState(w, 1, stagedForeign) },
			want:   revert,
		},
		"cancelled with the removal staged": {
			at: PhaseRemovingRole,
			change: func(w *Input) {
				editState(w, 0, func(s *MemberState) { s.Layout.Staged = []adminapi.RoleChange{adminapi.Remove(id(source))} })
				w.Request = nil
				unreachable(1)(w)
			},
			want: "g-1" + inspect + ". If g-1 is permanently lost, discard the staged changes: " +
				"run garage layout revert --yes on g-0 (can discard the staged layout changes of g).",
		},
	} {
		d := advanceTo(t, c.at)
		c.change(&d.w)
		d.decide()
		if got := wait.Describe(d.plan.Gates...); got != c.want {
			t.Errorf("%s:\n%s", name, cmp.Diff(c.want, got))
		}
	}
}

// Once the user removes a lost member's role, the proof starts over without that member.
func TestALostMemberIsLeftOut(t *testing.T) {
	without := func(s *MemberState) {
		s.Layout.Version = 3
		s.History.CurrentVersion = 3
		s.Layout.Roles = append(s.Layout.Roles[:1:1], s.Layout.Roles[2:]...)
	}
	d := advanceTo(t, PhaseFlushingSource)
	d.w.Factor = 2
	editAll(&d.w, without)

	unreachable(1)(&d.w)
	d.expect(time.Second, PhaseCopyingBlocks, Launch, GateCopied)
	if d.plan.Journal.Seen != 3 {
		t.Errorf("d.plan.Journal.Seen = %v, want 3", d.plan.Journal.Seen)
	}

	d = advanceTo(t, PhaseFlushingSource) // this time the source replaces the lost member
	editAll(&d.w, func(s *MemberState) {
		without(s)
		s.Layout.Roles = append(s.Layout.Roles, adminapi.NodeRole{ID: id(source), Role: role})
	})
	unreachable(1)(&d.w)

	d.decide()
	why := d.plan.Gates[0].Cause
	if d.plan.Phase != PhaseRemovingRole {
		t.Errorf("d.plan.Phase = %q, want %q", d.plan.Phase, PhaseRemovingRole)
	}
	if !strings.HasPrefix(why, "2 storage nodes would be left") {
		t.Errorf(`why = %q, want it to start with "2 storage nodes would be left"`, why)
	}

	d.w.Request = nil
	d.expect(time.Second, "", "")
}
