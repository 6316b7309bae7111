package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

// labelBytes is how much is read to look for a BlueStore label.
const labelBytes = 4096

// labelBlocks returns the offsets in MiB at which a device can have a BlueStore label, last first. Since Ceph 19, an
// OSD keeps copies at 1, 10, 100 and 1000 GiB, which wipefs leaves in place. The data of an LVM OSD starts at 1 MiB.
func labelBlocks(deviceBytes int64) (blocks []int64) {
	for _, gib := range []int64{1000, 100, 10, 1, 0} {
		mib := gib << 10
		for _, block := range []int64{mib + 1, mib} {
			if block < deviceBytes/testBlockBytes {
				blocks = append(blocks, block)
			}
		}
	}
	return blocks
}

// probeLabelCopies marks a disk without signatures as unavailable unless it is known to have no BlueStore label.
func (h host) probeLabelCopies(ctx context.Context, disk *disks.Disk) {
	for _, block := range labelBlocks(disk.Bytes) {
		data, err := h.run(ctx, "dd", "if="+disk.Path(), "iflag=direct", fmt.Sprint("bs=", labelBytes), "count=1",
			"status=none", fmt.Sprint("skip=", block*testBlockBytes/labelBytes))
		if err != nil || len(data) == 0 {
			disk.Unavailable = unreadable
			disk.Leftover = false
			return
		}
		if label := blueStoreLabel.FindSubmatch(data); label != nil && !slices.Contains(disk.OSDs, string(label[1])) {
			disk.Unavailable = "it has leftover BlueStore labels"
			disk.Leftover = true
			disk.OSDs = append(disk.OSDs, string(label[1]))
		}
	}
}

// wipe makes a disk blank. Its arguments are a device and OSD UUIDs. The user may run the command long after reading
// it, when the kernel name belongs to another disk, so the UUIDs must cover what the disk holds.
func (h host) wipe(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errors.New("usage: wipe DEVICE OSD_UUID")
	}

	inventory, err := h.scan(ctx)
	if err != nil {
		return err
	}

	device := args[0]
	uuids := args[1:]
	disk, found := lists.Lookup(inventory.Disks, func(d disks.Disk) bool { return d.IsNamed(device) })
	if found && len(disk.OSDs) == 0 {
		return h.wipeUnderVolume(ctx, disk, uuids)
	}
	if !found {
		return errNoOSD(device)
	}

	lvm := false
	for _, uuid := range disk.OSDs {
		if uuid != "" && !slices.Contains(uuids, uuid) {
			return fmt.Errorf("%s holds another OSD, so nothing was wiped", device)
		}
		_, found := inventory.VolumeOf(uuid, disks.RoleData)
		lvm = lvm || found
	}
	if lvm {
		if err := h.release(ctx, ReleaseRequest{OSDUUIDs: disk.OSDs, Deactivate: true}); err != nil {
			return err
		}
	}
	return h.erase(ctx, disk)
}

func errNoOSD(device string) error {
	return fmt.Errorf("%s is not a disk with an OSD, so nothing was wiped", device)
}

// wipeUnderVolume wipes a disk that has lost LVM's label, if the kernel still maps one of the OSDs and nothing else.
func (h host) wipeUnderVolume(ctx context.Context, disk disks.Disk, uuids []string) error {
	all, err := h.listDevices(ctx)
	if err != nil {
		return err
	}

	volumes := lists.FirstOrZero(all, func(d blockDevice) bool { return d.KName == disk.Name }).Children
	if len(volumes) != 1 || !slices.ContainsFunc(uuids, mapping{name: volumes[0].Name}.isDataOf) {
		return errNoOSD(disk.Path())
	}
	if err := h.release(ctx, ReleaseRequest{OSDUUIDs: uuids, Deactivate: true}); err != nil {
		return err
	}
	return h.erase(ctx, disk)
}

// erase zeroes every BlueStore label and LVM's label. It zeroes the first block last, so that the disk
// can still be identified and erased again after an interruption.
func (h host) erase(ctx context.Context, disk disks.Disk) error {
	lock, err := h.lock(disk.Path())
	if err != nil {
		return err
	}
	defer lock.Close()

	return h.zeroLabels(ctx, disk.Path(), disk.Bytes)
}

func (h host) zeroLabels(ctx context.Context, path string, deviceBytes int64) error {
	for _, block := range labelBlocks(deviceBytes) {
		if err := h.testBlock(ctx, path, strconv.FormatInt(block, 10), make([]byte, testBlockBytes)); err != nil {
			return err
		}
	}
	return nil
}
