//go:build integration

package rookosd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/support/cephfake"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func newThreeHosts(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.ceph.ThreeReplicas = true
	return f
}

//nolint:unparam // callers name the object, which keeps the tests readable
func (f *fixture) allowDegraded(id int) {
	f.annotate(id, "osd.rook.io/replace-allow-degraded", fmt.Sprintf(`"osd.%d"`, id))
}

//nolint:unparam // callers name the object, which keeps the tests readable
func (f *fixture) status(id int) string {
	return f.deployment(id).Annotations[rookapi.AnnotationStatus]
}

func (f *fixture) rookProgress(message string) {
	f.Patch(f.cluster, fmt.Sprintf(
		`{"status":{"conditions":[{"type":"Progressing","status":"True","message":%q}]}}`, message))
}

func TestThreeHostsNeedConsentAndReportReplicasUntilTheBackfillEnds(t *testing.T) {
	const two = "Pool test has 2 of 3 replicas"
	for name, dead := range map[string]bool{"live": false, "dead": true} {
		t.Run(name, func(t *testing.T) {
			f := newThreeHosts(t)
			if dead {
				f.dead, f.ceph.OSDs[1].In, f.ceph.OSDs[1].Up = []string{"old-uuid-1"}, false, false
			}
			f.request(1)
			f.annotate(1, rookapi.AnnotationAllowDegraded, `"osd.0"`)
			osd, osds := f.osd(1), f.ceph.OSDs
			f.Expect(f.untilEvent(1, "NoRoom")).To(gomega.ContainSubstring("osd.rook.io/replace-allow-degraded=osd.1"))
			f.expectNoChange()
			f.Expect(f.osd(1)).To(gomega.Equal(osd))
			f.Expect(f.ceph.OSDs[1].Slot).To(gomega.Equal(osds[1].Slot))
			f.Expect(f.status(1)).To(gomega.HavePrefix("NoRoom: "))

			f.allowDegraded(1)
			f.Expect(f.untilEvent(1, "ReadyForSwap")).To(gomega.HavePrefix(two))
			f.Expect(f.events).To(gomega.ContainElement(gomega.HavePrefix(
				"Deployment Discarding " + "Discarding 1 replica of")))
			f.ceph.Scenario = cephfake.Backfilling
			f.swap(1, "sdnew")
			f.untilEvent(1, "Backfilling")
			f.expectNoChange()
			f.Expect(f.status(1)).To(gomega.HavePrefix("Backfilling: " + two))
			f.Expect(f.isFenced()).To(gomega.BeFalse())

			f.ceph.Scenario = cephfake.Healthy
			f.Expect(f.untilEvent(1, "Completed")).To(gomega.ContainSubstring("all their replicas again"))
			f.expectRunning(1, "uuid-sdnew")
			f.expectIdle()
		})
	}
}

func TestCancelWithdrawsTheConsent(t *testing.T) {
	f := newThreeHosts(t)
	f.dead, f.ceph.OSDs[2].Up = []string{"old-uuid-2"}, false
	f.request(1)
	f.allowDegraded(1)
	f.Expect(f.untilEvent(1, "Blocked")).To(gomega.ContainSubstring("osd.2 must be up and in"))
	f.cancel(1)
	f.expectIdle()
	f.expectRunning(1, "old-uuid-1")
}

func TestSecondFailureJustBeforeTheForcedDestroyStartsTheOSDAgain(t *testing.T) {
	f := newThreeHosts(t)
	f.request(1)
	f.allowDegraded(1)
	f.ceph.Scenario = cephfake.JustStopped
	f.untilEvent(1, "CheckingReplicas")
	f.expectNoChange()

	// The first observation allows the destroy. osd.2 fails before the second one.
	f.ceph.Scenario, f.commands = "", nil
	f.reconciler.Exec = func(ctx context.Context, pod *corev1.Pod, argv []string) ([]byte, error) {
		if slices.Contains(argv, "safe-to-destroy") && slices.Contains(f.commands, "pg ls --format json") {
			f.dead, f.ceph.OSDs[2].Up = []string{"old-uuid-2"}, false
		}
		return f.exec(ctx, pod, argv)
	}
	f.untilEvent(1, "Blocked")
	f.expectNoChange()
	f.Expect([]bool{f.ceph.OSDs[1].Up, !f.ceph.OSDs[1].Destroyed}).To(gomega.HaveEach(true))
}

func TestOSDWithAFullSiblingIsNeverMarkedOut(t *testing.T) {
	f := newThreeHosts(t)
	f.ceph.Scenario = cephfake.Sibling
	f.request(1)
	f.Expect(f.untilEvent(1, "NoRoom")).To(gomega.ContainSubstring("osd.3 would be about"))
	f.allowDegraded(1)
	f.untilEvent(1, "CheckingReplicas")
	f.ceph.Scenario = cephfake.SiblingDead
	f.untilEvent(1, "ReadyForSwap")
	f.Expect([]bool{f.ceph.OSDs[1].In, f.ceph.OSDs[1].NoOut}).To(gomega.HaveEach(true))
	f.Expect(f.commands).NotTo(gomega.ContainElement("osd out osd.1"))
	f.ceph.Scenario = cephfake.Sibling
	f.swapAndComplete(1)
}

func TestDegradedReplacementResumesAfterACrashAtEachWrite(t *testing.T) {
	tier.FullOnly(t)
	f := newThreeHosts(t)
	injector := f.crashAtEachWrite(1)
	f.request(1)
	f.allowDegraded(1)
	f.until("ready for swap", func() bool { return f.osd(1).ReadyForSwap })
	f.swap(1, killedAfterClaim) // Ceph refuses an unforced destroy, because no PG is clean
	f.until("reserved again", func() bool { return len(f.prepared) == 1 && f.ceph.OSDs[1].Destroyed })
	f.swap(1, "sdnew")
	f.until("completed", func() bool { return f.leftovers() == 0 })
	f.expectRunning(1, "uuid-sdnew")
	f.expectIdle()
	f.expectCrashes(injector, 30)
}

func TestHungDiskDelaysOnlyTheStop(t *testing.T) {
	f := newFixture(t)
	f.diskHangs = true
	f.request(encryptedOSD)
	f.Expect(f.untilEvent(encryptedOSD, "Draining")).To(gomega.ContainSubstring("timed out"))
	f.Expect(f.untilEvent(encryptedOSD, "Blocked")).To(
		gomega.ContainSubstring("does not respond, probably the OSD's (6 GB"))
	f.expectNoChange()
	f.Expect(f.ceph.OSDs[encryptedOSD].PGs).To(gomega.BeZero())
	f.Expect(strings.Join(f.commands, "\n")).NotTo(gomega.ContainSubstring("osd destroy"))

	f.diskHangs = false
	f.untilEvent(encryptedOSD, "ReadyForSwap")
	f.swapAndComplete(encryptedOSD)
	f.Expect(f.prepared[0].Layout).To(gomega.Equal(disks.Layout{LVM: true, Encrypted: true, DB: "db"}))
}
