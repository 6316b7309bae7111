package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

// networkTransports are the values of lsblk's TRAN column for disks that several hosts can attach.
var networkTransports = []string{"iscsi", "fc", "fcoe"}

// luksLabel matches the LUKS header of an encrypted raw OSD. Despite its name, the field can hold the OSD's UUID.
var luksLabel = regexp.MustCompile(`ceph_fsid=([0-9a-f-]{36})`)

// A WipeRequest identifies a used disk.
type WipeRequest struct {
	// Disk is the disk's ID, and Serial is the serial number that the user's consent names.
	Disk   string `json:"disk"`
	Serial string `json:"serial"`
	// FSID is the Ceph cluster whose disks must not be wiped.
	FSID string `json:"fsid"`
	// Foreign is the argument of disks.Findings.Refusal.
	Foreign []string `json:"foreign,omitempty"`
}

// examine returns the findings for a used disk. It only reads.
func (h host) examine(ctx context.Context, request WipeRequest) (disks.Findings, error) {
	return h.withUsedDisk(ctx, request, func(blockDevice) error { return nil })
}

// wipeUsed makes a used disk blank. It returns an error if it wrote nothing, and a Result with an Error if the wipe
// failed. It can be repeated after an interruption.
func (h host) wipeUsed(ctx context.Context, request WipeRequest) (Result, error) {
	var wiped *blockDevice
	findings, err := h.withUsedDisk(ctx, request, func(device blockDevice) error {
		wiped = &device
		return h.removeSignatures(ctx, device)
	})
	if wiped == nil {
		if err != nil {
			return Result{}, err
		}
		return Result{}, errors.New("nothing was wiped, because " + findings.Refusal(request.Foreign))
	}

	// The kernel drops the partitions only while the disk is not locked.
	if err == nil && len(wiped.Children) > 0 {
		err = h.dropPartitions(ctx, *wiped)
	}
	if err == nil {
		_, _, err = h.blankDisk(ctx, request.Disk)
	}

	var result Result
	if err != nil {
		result.Error = err.Error()
	}
	return result, nil
}

// dropPartitions makes the kernel forget the partitions of a wiped disk. It refuses while one of them is open, and udev
// opens each device after a write to it, so this waits for up to 30 seconds.
func (h host) dropPartitions(ctx context.Context, device blockDevice) error {
	isBusy := func(err error) bool { return strings.Contains(err.Error(), "resource busy") }
	return retry.OnError(wait.Backoff{Duration: time.Second, Steps: 30}, isBusy, func() error {
		_, err := h.run(ctx, "blockdev", "--rereadpt", device.path())
		return err
	})
}

// withUsedDisk examines the requested disk, and calls permitted if the findings allow a wipe. It holds the disk's lock
// throughout, so nothing can mount the disk, and its kernel name cannot pass to another.
func (h host) withUsedDisk(
	ctx context.Context, request WipeRequest, permitted func(blockDevice) error,
) (findings disks.Findings, err error) {
	device, unique, err := h.findBySerial(ctx, request)
	if err != nil || !unique {
		return findings, err
	}

	findings.Unique = true
	findings.Local = h.isLocal(device)
	if !findings.Local {
		return findings, nil
	}

	lock, err := h.lock(device.path())
	if errors.Is(err, syscall.EBUSY) {
		return findings, nil
	}
	if err != nil {
		return findings, err
	}
	defer lock.Close()

	findings.Idle = true
	h.readLabels(ctx, device, request.FSID, &findings)

	// The disk could have been swapped before it was locked.
	current, unique, err := h.findBySerial(ctx, request)
	findings.Unique = unique && slices.Equal(current.paths(), device.paths())
	if err != nil || findings.Refusal(request.Foreign) != "" {
		return findings, err
	}
	return findings, permitted(device)
}

// isLocal reports whether only this node can use the disk. lsblk does not tell NVMe over a network from NVMe over PCIe.
func (h host) isLocal(device blockDevice) bool {
	// The device is an NVMe controller, or a subsystem with several. Both patterns are valid.
	own, _ := filepath.Glob(h.path("sys/block", device.KName, "device/transport"))
	shared, _ := filepath.Glob(h.path("sys/block", device.KName, "device/nvme*/transport"))
	isPCIe := func(file string) bool {
		transport, err := os.ReadFile(file)
		return err == nil && strings.TrimSpace(string(transport)) == "pcie"
	}
	return !slices.Contains(networkTransports, device.Tran) && lists.All(slices.Concat(own, shared), isPCIe)
}

// lock opens a device exclusively. That fails with EBUSY if it is in use, even in another mount namespace.
func (h host) lock(device string) (*os.File, error) {
	return os.OpenFile(h.path(device), os.O_RDONLY|os.O_EXCL, 0)
}

// findBySerial returns the requested disk, and whether it is the only one with its serial number.
func (h host) findBySerial(ctx context.Context, request WipeRequest) (blockDevice, bool, error) {
	all, err := h.listDevices(ctx)
	found := lists.Filter(all, func(d blockDevice) bool { return d.Serial == request.Serial })
	if err != nil || request.Serial == "" || len(found) != 1 {
		return blockDevice{}, false, err
	}
	return found[0], h.isDisk(found[0]) && h.identify(found[0]) == request.Disk, nil
}

// regions returns the disk's partitions, and then the disk itself.
func (d blockDevice) regions() []blockDevice { return append(d.partitions(), d) }

func (d blockDevice) paths() []string { return lists.Map(d.regions(), blockDevice.path) }

// readLabels sets Read, HasFSID and Labels. The cluster's ID is plain text in a BlueStore label, and in the LVM
// metadata of an OSD's volumes, even if they are encrypted or inactive.
func (h host) readLabels(ctx context.Context, device blockDevice, fsid string, findings *disks.Findings) {
	for _, region := range device.regions() {
		for _, block := range labelBlocks(int64(region.Size)) {
			data, err := h.run(ctx, "dd", "if="+region.path(), fmt.Sprint("skip=", block), "bs=1M", "count=1",
				"iflag=direct", "status=none")
			if err != nil || len(data) != testBlockBytes {
				return
			}

			findings.HasFSID = findings.HasFSID || bytes.Contains(data, []byte(fsid))
			for _, label := range slices.Concat(blueStoreLabel.FindAllSubmatch(data, 1), luksLabel.FindAllSubmatch(data, 1)) {
				findings.Labels = lists.Unique(append(findings.Labels, string(label[1])))
			}
		}
	}
	findings.Read = device.Size > 0
}

// removeSignatures removes the partition table last, so that a repeated wipe still finds the partitions.
func (h host) removeSignatures(ctx context.Context, device blockDevice) error {
	for _, region := range device.regions() {
		// Without --force, wipefs would need the lock that the caller holds.
		if _, err := h.run(ctx, "wipefs", "--all", "--force", region.path()); err != nil {
			return err
		}
		if err := h.zeroLabels(ctx, region.path(), int64(region.Size)); err != nil {
			return err
		}
	}
	return nil
}
