package autorecovery

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// startOnEmptyDisk gives the member a Pod that has found its disk empty.
func (c *cluster) startOnEmptyDisk(i int, action common.RecoveryAction, pod string) {
	c.Members[i].Down = fact.Known(true)
	c.Members[i].EmptyDisk = action
	c.Members[i].PodUID = pod
}

func TestEmptyDiskCountsOnlyInAPodThatStartedAfterTheGracePeriod(t *testing.T) {
	for action, note := range map[common.RecoveryAction]string{
		common.RecoveryReplace: "Replacing m0 automatically, because its disk has been empty",
		common.RecoveryRefill:  "Refilling m0",
	} {
		c := newCluster(t)
		c.startOnEmptyDisk(0, action, "first")
		c.Expect(c.run(DefaultGracePeriod / 2)).To(gomega.BeEmpty())

		c.startOnEmptyDisk(0, action, "within the grace period")
		c.Expect(c.run(DefaultGracePeriod / 2)).To(gomega.BeEmpty())
		c.Expect(c.gates()).To(gomega.Equal(GateGracePeriod.Name))

		c.reconcile()
		c.Expect(c.plan.Restart).To(gomega.BeEmpty(), "the Pod must be recorded first")
		c.Expect(c.run(time.Hour)).To(gomega.BeEmpty())
		c.Expect(c.plan.Restart).To(gomega.Equal("m0"))

		c.startOnEmptyDisk(0, "", "")
		c.Expect(c.run(time.Hour)).To(gomega.BeEmpty(), "a Pod that is starting shows nothing")
		c.Expect(c.plan.Restart).To(gomega.BeEmpty())

		c.startOnEmptyDisk(0, action, "after the grace period")
		c.Expect(c.run(time.Minute)).To(gomega.Equal(string(action) + " m0"))
		c.Expect(c.plan.Restart).To(gomega.BeEmpty())
		c.Expect(Note(*c.plan.Request)).To(gomega.HavePrefix(note))
	}
}

func TestEvidenceOfAnEmptyDiskEnds(t *testing.T) {
	for name, interrupt := range map[string]func(*cluster){
		"mounted late": func(c *cluster) {
			c.Members[0].EmptyDisk = ""
			c.Members[0].Down = fact.Known(false)
		},
		"another disk":       func(c *cluster) { c.startOnEmptyDisk(0, common.RecoveryRefill, "second") },
		"another is empty":   func(c *cluster) { c.startOnEmptyDisk(1, common.RecoveryRefill, "other") },
		"its Node is gone":   func(c *cluster) { c.lose(0) },
		"operator restarted": func(c *cluster) { c.Started = c.Now },
		"suspended":          func(c *cluster) { c.Suspended = true },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.startOnEmptyDisk(0, common.RecoveryReplace, "first")
			before := c.Members[0]
			c.Expect(c.run(time.Hour)).To(gomega.BeEmpty())

			interrupt(c)
			c.reconcile()
			c.Suspended = false
			c.heal(1)
			c.Members[0] = before
			c.Members[0].PodUID = "second"

			c.Expect(c.run(time.Hour)).To(gomega.BeEmpty())
			c.Expect(c.plan.Restart).To(gomega.Equal("m0"))
		})
	}
}

func TestNoPodIsRestartedUnlessItsMemberCouldBeRecovered(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*cluster)
		gates  string
	}{
		"without the policy": {change: func(c *cluster) { c.Spec.Enabled = false }},
		"two are empty": {
			change: func(c *cluster) { c.startOnEmptyDisk(1, common.RecoveryReplace, "other") },
			gates:  "OnlyOneMemberLost OnlyOneMemberLost", //nolint:dupword // one for each member
		},
		"another is down": {
			change: func(c *cluster) { c.Members[1].Down = fact.Known(true) }, gates: "GracePeriodEnded OtherMembersUp",
		},
		"still connected": {
			change: func(c *cluster) { c.Members[0].Down = fact.Known(false) }, gates: "GracePeriodEnded LostMemberDown",
		},
	} {
		c := newCluster(t)
		c.startOnEmptyDisk(0, common.RecoveryRefill, "first")
		tc.change(c)

		c.Expect(c.run(48*time.Hour)).To(gomega.BeEmpty(), name)
		c.Expect(c.plan.Restart).To(gomega.BeEmpty(), name)
		c.Expect(c.gates()).To(gomega.Equal(tc.gates), name)
	}
}

func TestReplacementWaitsForANodeThatCouldRunTheSuccessor(t *testing.T) {
	c := newCluster(t)
	c.lose(0)
	c.Members[0].NoSuccessor = true
	c.Expect(c.run(DefaultGracePeriod + SuccessorWait/2)).To(gomega.BeEmpty())
	c.Expect(c.plan.Waits[0].Cause).To(gomega.HaveSuffix("a Node that could run the successor"))

	c.Members[0].NoSuccessor = false

	c.Expect(c.run(time.Minute)).To(gomega.Equal("Replace m0"))
}

func TestWaitNamesTheMissingVolumesOfASuccessor(t *testing.T) {
	c := newCluster(t)
	c.lose(0)
	c.Members[0].NoSuccessor = true
	c.Members[0].NoSpareVolume = true

	c.Expect(c.run(DefaultGracePeriod + SuccessorWait/2)).To(gomega.BeEmpty())
	c.Expect(wait.Describe(c.plan.Waits[0])).To(gomega.MatchRegexp("for PersistentVolumes.*Create an empty"))
	c.Expect(c.run(SuccessorWait)).To(gomega.Equal("Replace m0"))
}

func TestEmptyDiskIsKeptUntilItsSuccessorHasVolumes(t *testing.T) {
	for name, tc := range map[string]struct {
		pvcDeleted bool
		restart    string
	}{
		"empty disk":  {restart: "m0"},
		"deleted PVC": {pvcDeleted: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.startOnEmptyDisk(0, common.RecoveryReplace, "first")
			c.Members[0].PVCDeleted = tc.pvcDeleted
			c.Members[0].NoSpareVolume = true
			c.Expect(c.run(DefaultGracePeriod)).To(gomega.BeEmpty())
			c.Expect(c.gates()).To(gomega.Equal(GateGracePeriod.Name))
			c.Expect(wait.Describe(c.plan.Waits[0])).To(gomega.ContainSubstring("on its own or a spare Node"))

			c.Expect(c.run(time.Minute)).To(gomega.BeEmpty())
			c.Expect(c.plan.Restart).To(gomega.Equal(tc.restart), "a late mount must not wait for a volume")

			c.Members[0].PodUID = "second"
			c.Expect(c.run(48 * time.Hour)).To(gomega.BeEmpty())
			c.Expect(c.gates()).To(gomega.Equal(GateSpareVolume.Name))
			c.Expect(c.plan.Restart).To(gomega.BeEmpty())

			c.Members[0].NoSpareVolume = false
			c.Expect(c.run(time.Minute)).To(gomega.Equal("Replace m0"))
		})
	}
}
