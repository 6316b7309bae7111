package autorecovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	start      = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	onlyThere  = wait.Gate{Name: "OnlyThere"}
	notYet     = wait.Gate{Name: "NotYet", Patience: wait.Brief}
	unreadable = fact.Unknown[localvolume.Location]("forbidden")
)

// A cluster is three members with automatic recovery, whose status is kept between reconciles.
type cluster struct {
	*gomega.WithT
	Input
	plan Plan
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{WithT: gomega.NewWithT(t)}
	c.Input = Input{Spec: common.AutomaticRecoverySpec{Enabled: true}, Permitted: true, Now: start}
	c.Members = make([]Member, 3)
	for i := range c.Members {
		c.heal(i)
	}
	return c
}

func (c *cluster) heal(i int) {
	name := fmt.Sprint("m", i)
	c.Members[i] = Member{
		Name: name, Storage: name + c.Now.String(), Down: fact.Known(false), Remedy: wait.Do("Replace", "replace", name),
	}
}

func (c *cluster) lose(i int) {
	c.Members[i].Down = fact.Known(true)
	c.Members[i].Volume = fact.Known(localvolume.Location{Volume: "pv", Node: fmt.Sprint("node", i), NodeGone: true})
}

func (c *cluster) reconcile() {
	c.plan = Decide(c.Input)
	c.Status = c.plan.Status
}

// run reconciles for at most the duration, and returns the first request, or "".
func (c *cluster) run(duration time.Duration) string {
	step := max(poll, duration/360)
	for end := c.Now.Add(duration); c.Now.Before(end); c.Now = c.Now.Add(step) {
		c.reconcile()
		if request := c.plan.Request; request != nil {
			c.Status = c.plan.Requested(c.Now)
			return fmt.Sprint(request.Action, " ", request.Member)
		}
	}
	return ""
}

func (c *cluster) gates() string { return strings.Join(wait.Names(c.plan.Waits), " ") }

func TestHealthyClusterHasNoStatusAndIsNotPolled(t *testing.T) {
	c := newCluster(t)
	c.Expect(Decide(c.Input)).To(gomega.BeZero())
}

func TestLostMemberIsReplacedAfterTheGracePeriod(t *testing.T) {
	for period, want := range map[string]time.Duration{"": 15 * time.Minute, "30s": 30 * time.Second} {
		c := newCluster(t)
		c.Spec.GracePeriod = period
		c.lose(1)

		c.Expect(c.run(want)).To(gomega.BeEmpty())
		c.Expect(c.Status.Actions).To(gomega.BeEmpty())
		c.Expect(c.plan.Covered).To(gomega.ConsistOf("m1"))
		c.Expect(c.plan.Poll).To(gomega.Equal(poll))
		c.Expect(c.gates()).To(gomega.Equal(GateGracePeriod.Name))
		c.Expect(c.plan.Waits[0].Gate.Patience).To(gomega.Equal(want + wait.Startup))
		c.Expect(c.plan.Waits[0].Cause).To(gomega.ContainSubstring(start.Add(want).Format(time.RFC3339)))

		c.reconcile()
		c.Expect(c.plan.Request).To(gomega.BeNil(), "the action must be recorded first")
		c.Expect(c.plan.Poll).To(gomega.Equal(time.Second))
		c.Expect(Describe(c.Status, c.Now)).To(gomega.BeEmpty())
		c.Expect(c.run(time.Second)).To(gomega.Equal("Replace m1"))
		c.Expect(Note(*c.plan.Request)).To(gomega.HavePrefix("Replacing m1"))

		c.Busy = []string{"m1"}
		c.heal(1)
		c.Expect(c.run(time.Hour)).To(gomega.BeEmpty())
		c.Expect(Describe(c.Status, c.Now)).To(gomega.ConsistOf("replace m1: requested 60m ago, not finished"))

		c.Busy = nil
		c.Expect(c.run(time.Hour)).To(gomega.BeEmpty())
		c.Expect(Describe(c.Status, c.Now)).To(gomega.ConsistOf("replace m1: requested 120m ago, finished after 60m"))
	}
}

func TestBlockedReplacementPromisesNoTime(t *testing.T) {
	c := newCluster(t)
	c.lose(0)
	c.Members[0].Blockers = []wait.Wait{notYet.Closed("a layout is syncing")}

	c.Expect(c.run(time.Minute)).To(gomega.BeEmpty())
	c.Expect(c.plan.Waits[0].Cause).To(gomega.HaveSuffix("unless the Node returns"))
	c.Expect(c.run(time.Hour)).To(gomega.BeEmpty())
	c.Expect(c.plan.Waits[0].Cause).To(gomega.HaveSuffix("automatic recovery is blocked"))
}

func TestNothingIsReplaced(t *testing.T) {
	present := fact.Known(localvolume.Location{Volume: "pv", Node: "node0"})
	for name, tc := range map[string]struct {
		change  func(*cluster)
		gates   string
		covered bool
	}{
		"without the policy": {
			change: func(c *cluster) {
				c.Spec.Enabled = false
				c.lose(1)
			},
			gates:   strings.Repeat("NodeExists ", 2),
			covered: false,
		},
		"without permission": {
			change:  func(c *cluster) { c.Permitted = false },
			gates:   "RecoveryPermitted NodeExists",
			covered: false,
		},
		"Node not ready": {change: func(c *cluster) { c.Members[0].Volume = present }, covered: false},
		"Nodes unknown": {
			change:  func(c *cluster) { c.Members[0].Volume = unreadable },
			gates:   "VolumeLocated",
			covered: false,
		},
		"Nodes not read": {
			change:  func(c *cluster) { c.Members[0].Volume = fact.Fact[localvolume.Location]{} },
			covered: false,
		},
		"up but unreadable": {
			change: func(c *cluster) {
				c.heal(0)
				c.Members[0].Volume = unreadable
			},
			covered: false,
		},
		"two Nodes gone": {
			change:  func(c *cluster) { c.lose(1) },
			gates:   strings.Repeat("NodeExists OnlyOneMemberLost ", 2),
			covered: false,
		},
		"all Nodes gone": {
			change: func(c *cluster) {
				c.lose(1)
				c.lose(2)
			},
			gates:   strings.Repeat("NodeExists OnlyOneMemberLost ", 3),
			covered: false,
		},
		"still connected": {
			change:  func(c *cluster) { c.Members[0].Down = fact.Known(false) },
			gates:   "GracePeriodEnded LostMemberDown",
			covered: true,
		},
		"peers silent": {
			change:  func(c *cluster) { c.Members[0].Down = fact.Unknown[bool]("no") },
			gates:   "GracePeriodEnded LostMemberDown",
			covered: true,
		},
		"another down": {
			change:  func(c *cluster) { c.Members[2].Down = fact.Known(true) },
			gates:   "GracePeriodEnded OtherMembersUp",
			covered: true,
		},
		"another unknown": {
			change:  func(c *cluster) { c.Members[2].Down = fact.Unknown[bool]("no") },
			gates:   "GracePeriodEnded OtherMembersUp",
			covered: true,
		},
		"another recovering": {
			change:  func(c *cluster) { c.Busy = []string{"m2"} },
			gates:   "GracePeriodEnded OtherMembersUp",
			covered: true,
		},
		"already requested": {change: func(c *cluster) { c.Busy = []string{"m0"} }, covered: false},
		"data only there": {
			change:  func(c *cluster) { c.Members[0].Blockers = []wait.Wait{{}, onlyThere.Closed("x")} },
			gates:   "NodeExists OnlyThere",
			covered: false,
		},
		"survivors behind": {
			change:  func(c *cluster) { c.Members[0].Blockers = []wait.Wait{notYet.Closed("x")} },
			gates:   "GracePeriodEnded NotYet",
			covered: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.lose(0)
			tc.change(c)

			c.Expect(c.run(48 * time.Hour)).To(gomega.BeEmpty())
			c.Expect(c.Status.Actions).To(gomega.BeEmpty())
			c.Expect(c.gates()).To(gomega.Equal(strings.TrimSpace(tc.gates)))
			c.Expect(len(c.plan.Covered) > 0).To(gomega.Equal(tc.covered))
		})
	}
}

func TestMissingNodeIsNamedAtOnceWithOneCommand(t *testing.T) {
	c := newCluster(t)
	c.Spec.Enabled = false
	c.lose(2)
	c.reconcile()

	c.Expect(c.Status).To(gomega.BeZero())
	c.Expect(c.plan.Waits[0].Members).To(gomega.ConsistOf("m2"))
	c.Expect(wait.Message(wait.Publish(nil, nil, c.Now, c.plan.Waits, nil))).To(gomega.Equal(
		"Node node2, which has the volume of m2, no longer exists. Replace: replace m2"))
}

func TestGracePeriodStartsAgain(t *testing.T) {
	for name, interrupt := range map[string]func(*cluster){
		"Node returned":     func(c *cluster) { c.Members[0].Volume = fact.Known(localvolume.Location{Node: "node0"}) },
		"Nodes unknown":     func(c *cluster) { c.Members[0].Volume = unreadable },
		"another Node gone": func(c *cluster) { c.lose(1) },
		"another volume":    func(c *cluster) { c.Members[0].Storage = "" },
		"policy off":        func(c *cluster) { c.Spec.Enabled = false },
		"status lost":       func(c *cluster) { c.Status = Status{} },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.lose(0)
			c.Expect(c.run(DefaultGracePeriod + time.Second)).To(gomega.BeEmpty())
			c.Expect(c.Status.Actions).To(gomega.HaveLen(1))

			interrupt(c)
			c.reconcile()
			c.Expect(c.plan.Request).To(gomega.BeNil())
			c.Expect(c.Status.Actions).To(gomega.BeEmpty())

			c.Spec.Enabled = true
			c.heal(1)
			c.lose(0)
			c.Expect(c.run(DefaultGracePeriod)).To(gomega.BeEmpty())
			c.Expect(c.run(time.Minute)).To(gomega.Equal("Replace m0"))
		})
	}
}

func TestSuspensionOnlyReportsAndRestartsTheGracePeriod(t *testing.T) {
	c := newCluster(t)
	c.lose(1)
	c.Expect(c.run(DefaultGracePeriod - time.Minute)).To(gomega.BeEmpty())

	c.Suspended = true
	c.Expect(c.run(24 * time.Hour)).To(gomega.BeEmpty())
	c.Expect(c.gates()).To(gomega.Equal(GateNodeExists.Name))

	c.Suspended = false
	c.Expect(c.run(DefaultGracePeriod - time.Minute)).To(gomega.BeEmpty())
	c.Expect(c.run(2 * time.Minute)).To(gomega.Equal("Replace m1"))
}

func TestRequestIsCountedAfterACrash(t *testing.T) {
	c := newCluster(t)
	c.Members[1].Damaged = "stream"
	c.reconcile()
	c.reconcile()
	c.Expect(Note(*c.plan.Request)).To(gomega.HavePrefix("Repairing m1"))

	c.Busy = []string{"m1"}
	c.reconcile()
	c.Expect(c.plan.Request).To(gomega.BeNil())
	c.Expect(Describe(c.Status, c.Now)).To(gomega.ConsistOf("repair m1: requested 0s ago, not finished"))
}

func TestEachRequestIsRecordedFirst(t *testing.T) {
	c := newCluster(t)
	c.Members[1].Damaged = "stream"
	c.reconcile()

	c.Members[0].Damaged = "stream"
	c.reconcile()
	c.Expect(c.plan.Request).To(gomega.BeNil())
	c.Expect(c.run(time.Second)).To(gomega.Equal("Repair m0"))
	c.Expect(c.Status.Actions).To(gomega.HaveLen(1))
}

func TestFailedReplacementsStopForGood(t *testing.T) {
	c := newCluster(t)
	c.lose(0)
	for range maxFailures {
		c.Expect(c.run(DefaultGracePeriod)).To(gomega.BeEmpty())
		c.Expect(c.run(time.Minute)).To(gomega.Equal("Replace m0"))
	}

	c.Expect(c.run(72 * time.Hour)).To(gomega.BeEmpty())
	c.Expect(c.gates()).To(gomega.Equal("NodeExists RecoveryAttemptsLeft"))

	c.heal(0)
	c.reconcile()
	c.Expect(Describe(c.Status, c.Now)).To(gomega.HaveExactElements(
		gomega.ContainSubstring("finished after"), gomega.HaveSuffix("superseded"), gomega.HaveSuffix("superseded")))
}

func TestFailuresOfOneMemberDoNotAffectAnother(t *testing.T) {
	c := newCluster(t)
	c.Members[0].Damaged = "stream"
	for range maxFailures {
		c.Expect(c.run(time.Hour)).To(gomega.Equal("Repair m0"))
	}

	c.Members[1].Damaged = "stream"
	c.Expect(c.run(time.Minute)).To(gomega.Equal("Repair m1"))

	c.heal(1)
	c.lose(0)
	c.Expect(c.run(time.Hour)).To(gomega.Equal("Replace m0"))
}

func TestSuccessfulReplacementsNeverStop(t *testing.T) {
	c := newCluster(t)
	for range 2 * maxActions {
		c.lose(0)
		c.Expect(c.run(time.Hour)).To(gomega.Equal("Replace m0"))
		c.heal(0)
		c.reconcile()
	}

	c.Expect(c.Status.Actions).To(gomega.HaveLen(maxActions))
}

func TestDamageThatKeepsReturningNeedsTheUser(t *testing.T) {
	c := newCluster(t)
	for range maxFailures {
		c.Members[0].Damaged = strings.Repeat("x", maxTarget+1)
		c.Expect(c.run(time.Minute)).To(gomega.Equal("Repair m0"))
		c.Expect(c.plan.Request.Target).To(gomega.HaveLen(maxTarget))
		c.heal(0)
		c.reconcile()
	}

	c.Members[0].Damaged = "stream"
	c.Expect(c.run(2 * failureWindow)).To(gomega.BeEmpty())
	c.Expect(c.gates()).To(gomega.Equal(GateAttempts.Name))

	c.Members[0].Damaged = "another stream"
	c.Expect(c.run(time.Minute)).To(gomega.Equal("Repair m0"))
}

func TestLostMemberIsReplacedBeforeAnotherIsRepaired(t *testing.T) {
	c := newCluster(t)
	c.Members[0].Damaged = "stream"
	c.lose(1)
	c.reconcile()
	c.Expect(c.gates()).To(gomega.Equal("OtherMembersUp GracePeriodEnded"))
	c.Expect(c.run(time.Hour)).To(gomega.Equal("Replace m1"))
}

func TestMemberThatIsDownHasNotRecovered(t *testing.T) {
	c := newCluster(t)
	c.lose(0)
	c.Expect(c.run(time.Hour)).To(gomega.Equal("Replace m0"))

	c.heal(0)
	c.Members[0].Down = fact.Known(true)
	c.reconcile()
	c.Expect(c.Status.Actions[0].FinishedAt).To(gomega.BeNil())
}

func TestMemberThatReturnsIsNotReportedAsReplaced(t *testing.T) {
	c := newCluster(t)
	before := c.Members[0]
	c.lose(0)
	c.Expect(c.run(time.Hour)).To(gomega.Equal("Replace m0"))

	c.Members[0] = before
	c.reconcile()
	c.Expect(c.Status).To(gomega.BeZero())
}

func TestGracePeriodDoesNotRunWithoutTheOperator(t *testing.T) {
	c := newCluster(t)
	c.lose(0)
	c.reconcile()

	var operator Start
	c.Now = c.Now.Add(time.Hour)
	c.Started = operator.Time(t.Context(), c.Now)
	c.Expect(c.run(DefaultGracePeriod)).To(gomega.BeEmpty())
	c.Expect(operator.Time(t.Context(), c.Now)).To(gomega.Equal(c.Started))
	c.Expect(c.run(time.Minute)).To(gomega.Equal("Replace m0"))
}

func TestHistoryOutlastsAnEarlierActionThatIsDropped(t *testing.T) {
	c := newCluster(t)
	repair := common.RecoveryRecord{Action: common.RecoveryRepair, Member: "m1", RequestedAt: stamp(start)}
	repair.FinishedAt = stamp(start)
	planned := common.RecoveryRecord{Action: common.RecoveryReplace, Member: "m0", Target: c.Members[0].Storage}
	returned := planned
	returned.RequestedAt = stamp(start)

	for _, first := range []common.RecoveryRecord{planned, returned} {
		c.Status.Actions = []common.RecoveryRecord{first, repair}
		c.reconcile()
		c.Expect(c.Status.Actions).To(gomega.ConsistOf(repair))
	}
}

func TestTargetIsKeptIfTheCRDAcceptsIt(t *testing.T) {
	g := gomega.NewWithT(t)
	longest := strings.Repeat("x", maxTarget)
	g.Expect(token(longest)).To(gomega.Equal(longest))
	g.Expect(token("")).To(gomega.HaveLen(maxTarget))
}

func TestActionEndsIfItsMemberHasLeft(t *testing.T) {
	c := newCluster(t)
	c.lose(2)
	c.Expect(c.run(time.Hour)).To(gomega.Equal("Replace m2"))

	c.Members = c.Members[:2]
	c.Busy = []string{"m2"}
	c.reconcile()
	c.Expect(c.Status.Actions[0].FinishedAt).To(gomega.BeNil())

	c.Busy = nil
	c.reconcile()
	c.Expect(c.Status.Actions[0].FinishedAt).NotTo(gomega.BeNil())
}

func TestEmptyMembers(t *testing.T) {
	loseEmpty := func(c *cluster, i int) {
		c.lose(i)
		c.Members[i].Empty = true
	}
	for name, tc := range map[string]struct {
		change func(*cluster)
		want   string
	}{
		"alone":                     {change: func(*cluster) {}, want: "Replace m0"},
		"during a recovery":         {change: func(c *cluster) { c.Busy = []string{"m7"} }, want: "Replace m0"},
		"the successor of a member": {change: func(c *cluster) { c.Busy = []string{"m0"} }, want: "Replace m0"},
		"data comes first":          {change: func(c *cluster) { c.lose(1) }, want: "Replace m1"},
		"a member is down":          {change: func(c *cluster) { c.Members[1].Down = fact.Known(true) }, want: ""},
		"two Nodes":                 {change: func(c *cluster) { loseEmpty(c, 1) }, want: ""},
		"two on one Node": {
			change: func(c *cluster) {
				loseEmpty(c, 1)
				c.Members[1].Volume = c.Members[0].Volume
			},
			want: "Replace m0",
		},
	} {
		c := newCluster(t)
		loseEmpty(c, 0)
		tc.change(c)
		c.Expect(c.run(DefaultGracePeriod)).To(gomega.BeEmpty(), name)
		c.Expect(c.run(time.Hour)).To(gomega.Equal(tc.want), name)
	}
}

func TestReplacementOfAnEmptyMemberIsCountedAfterACrash(t *testing.T) {
	c := newCluster(t)
	c.lose(0)
	c.Members[0].Empty = true
	c.Expect(c.run(DefaultGracePeriod)).To(gomega.BeEmpty())
	c.reconcile()

	c.Members[0] = Member{Name: "m0", Empty: true, Down: fact.Known(true)}
	c.reconcile()
	c.Expect(Describe(c.Status, c.Now)).To(gomega.ConsistOf(gomega.HaveSuffix("not finished")))
}
