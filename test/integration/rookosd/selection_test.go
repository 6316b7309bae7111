//go:build integration

package rookosd

import (
	"fmt"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

func (f *fixture) listDevice(reference string) {
	f.Patch(f.cluster, fmt.Sprintf(`{"spec":{"storage":{"devices":[{"name":%q}]}}}`, reference))
}

func TestWipePolicyRejectsOnlyAnOSDWithADBVolume(t *testing.T) {
	f := newFixture(t)
	f.Patch(f.cluster, `{"spec":{"cleanupPolicy":{"wipeDevicesFromOtherClusters":true}}}`)
	f.request(encryptedOSD)
	f.Expect(f.untilEvent(encryptedOSD, "Rejected")).To(gomega.ContainSubstring("wipeDevicesFromOtherClusters"))
	f.requestUntilReady(1)
	f.swapAndComplete(1)
}

func TestDiskListedByIDWaitsForTheNewEntry(t *testing.T) {
	const before, after = "/dev/disk/by-id/ACME_S-sd1", "/dev/disk/by-id/ACME_S-sdnew"
	f := newFixture(t)
	f.listDevice(before)
	f.inventory.Disks[1].Links = append(f.inventory.Disks[1].Links, before)

	f.request(1)
	f.untilEvent(1, "NotSelected")
	f.untilEvent(1, "ReadyForSwap")

	f.swap(1, "sdnew")
	f.inventory.Disks[1].Links = append(f.inventory.Disks[1].Links, after)
	f.Expect(f.untilEvent(1, "DiskRefused")).
		To(gomega.ContainSubstring("change the entry %s in spec.storage.devices to %s", before, after))
	f.expectNoChange()

	f.listDevice(after)
	f.untilEvent(1, "Completed")
}

func TestDiskInTheSameBayIsFoundUnderANewKernelName(t *testing.T) {
	f := newFixture(t)
	f.listDevice("sd1")
	f.requestUntilReady(1)
	f.swap(1, "sdnew")
	f.Expect(f.untilEvent(1, "Completed")).To(gomega.ContainSubstring("add the entry {name: /dev/disk/by-path/bay-1}"))
}

func TestDeadSharedDiskIsRejected(t *testing.T) {
	f := newFixture(t)
	f.inventory.Disks = f.inventory.Disks[2:]
	f.ceph.OSDs[0].Metadata = map[string]any{"bluestore_bdev_devices": "loop1"}
	f.request(1)
	f.Expect(f.untilEvent(1, "Rejected")).To(gomega.ContainSubstring("shared with other OSDs"))
}

func TestWipeCommandIsNeverOfferedForAnExistingOSD(t *testing.T) {
	f := newFixture(t)
	f.requestUntilReady(1)

	leaveLabels := func(uuid string) {
		f.swap(1, "sdused")
		disk := &f.inventory.Disks[1]
		disk.Blank = false
		disk.Leftover = true
		disk.OSDs = []string{uuid}
	}

	const command = `kubectl -n \S+ exec job/osd-replace-host-\S+ -c agent -- /holdfast/agent wipe /dev/sdused `
	leaveLabels("old-uuid-1")
	f.Expect(f.untilEvent(1, "ReadyForSwap")).To(gomega.MatchRegexp(command + "old-uuid-1$"))

	leaveLabels("foreign")
	f.Expect(f.untilEvent(1, "DiskRefused")).To(gomega.MatchRegexp(command + "foreign$"))

	leaveLabels("old-uuid-0")
	f.inventory.Disks[0] = disks.Disk{}
	f.Expect(f.untilEvent(1, "DiskRefused")).NotTo(gomega.ContainSubstring("wipe"))
	f.Expect(f.prepared).To(gomega.BeEmpty())
}

func TestNewDiskIsAlreadyAnOSD(t *testing.T) {
	f := newFixture(t)
	f.inventory.Disks[1] = disks.Disk{}
	f.ceph.OSDs[1].In = false
	f.ceph.OSDs[1].Metadata = map[string]any{"device_paths": "loop1=" + f.inventory.Disks[0].Bay()}

	f.request(1)
	f.Expect(f.untilEvent(1, "Blocked")).To(gomega.MatchRegexp("holds osd.0. Do not wipe.*ceph osd purge osd.1"))
	f.expectOnlyQueries()
	f.Expect([]bool{f.isFenced(), f.osd(1).InProgress}).To(gomega.HaveEach(false))

	f.ceph.OSDs[1].Exists = false
	f.Expect(f.untilEvent(1, "Abandoned")).NotTo(gomega.MatchRegexp("wipe|bay-0"))

	f.Must(f.Client.Delete(t.Context(), f.deployment(1)))
	f.expectIdle()
}

func TestUsedDiskInAnotherBayIsRefused(t *testing.T) {
	f := newFixture(t)
	f.requestUntilReady(1)
	f.inventory.Disks[1] = disks.Disk{ID: "used", Name: "sdused", Bytes: 4e12, Unavailable: "it has partitions"}
	f.Expect(f.untilEvent(1, "DiskRefused")).To(gomega.ContainSubstring("): /dev/sdused is unavailable: it has part"))
}
