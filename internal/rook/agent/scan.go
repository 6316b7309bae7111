package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

// minDiskBytes is the smallest disk that ceph-volume accepts.
const minDiskBytes = 5 << 30

// maxScans covers a swap, which changes the list of disks twice.
const maxScans = 3

// unreadable is the value of disks.Disk.Unavailable after an I/O error.
const unreadable = "it cannot be read"

var (
	// virtualDisk matches devices that are never OSD disks. Reading an RBD image can block while Ceph recovers.
	virtualDisk = regexp.MustCompile(`^(rbd|nbd|drbd|zram|ram)\d`)
	// blueStoreLabel matches the start of a raw OSD and captures its UUID.
	blueStoreLabel = regexp.MustCompile(`^bluestore block device\n([0-9a-f-]{36})?`)
)

// A blockDevice is an entry in the output of lsblk.
type blockDevice struct {
	Name, KName, Type, Serial, WWN, MountPoint, FSType, Tran string

	Size, Rota, RO number
	Children       []blockDevice
}

// A number is a numeric or boolean column. lsblk before 2.33, as in the first Ceph 18 images, prints both as strings.
type number int64

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(value []byte) error {
	text := strings.NewReplacer(`"`, "", "true", "1", "false", "0").Replace(string(value))
	return json.Unmarshal([]byte(text), (*int64)(n))
}

func (d blockDevice) path() string { return "/dev/" + d.KName }

func (d blockDevice) partitions() []blockDevice {
	return lists.Filter(d.Children, func(child blockDevice) bool { return child.Type == "part" })
}

func (h host) listDevices(ctx context.Context) ([]blockDevice, error) {
	var listing struct{ BlockDevices []blockDevice }
	err := h.query(ctx, &listing, "lsblk", "--json", "--bytes", "--output",
		"NAME,KNAME,TYPE,SIZE,ROTA,RO,SERIAL,WWN,FSTYPE,MOUNTPOINT,TRAN")
	return listing.BlockDevices, err
}

// scan lists the node's disks, partitions and logical volumes. It only reads. It starts again if a disk was pulled or
// inserted meanwhile, because that disk would look unreadable.
func (h host) scan(ctx context.Context) (inventory disks.Inventory, err error) {
	after, err := h.listDevices(ctx)
	if err != nil {
		return inventory, err
	}

	for range maxScans {
		before := after
		inventory, err = h.describe(ctx, before)
		if err != nil {
			return inventory, err
		}

		after, err = h.listDevices(ctx)
		if err != nil || slices.Equal(fingerprints(before), fingerprints(after)) {
			break
		}
	}
	return inventory, err
}

// fingerprints returns a text for each device that changes when its disk is swapped.
func fingerprints(devices []blockDevice) []string {
	devices = lists.Filter(devices, func(d blockDevice) bool { return !virtualDisk.MatchString(d.KName) })
	return lists.Map(devices, func(d blockDevice) string { return fmt.Sprintln(d.KName, d.Size, d.hardwareID()) })
}

// describe reads the contents of the listed devices.
func (h host) describe(ctx context.Context, all []blockDevice) (disks.Inventory, error) {
	var inventory disks.Inventory
	for _, device := range lists.Filter(all, h.isDisk) {
		disk := disks.Disk{
			ID:     h.identify(device),
			Name:   device.KName,
			Serial: device.Serial,
			Bytes:  int64(device.Size),
			Media:  disks.MediaOf(device.KName, device.Rota != 0),
		}

		unsuitable := device.whyUnsuitable(all)
		h.readContents(ctx, &disk, device, unsuitable)
		inventory.Disks = append(inventory.Disks, disk)
		inventory.Disks = append(inventory.Disks, h.scanPartitions(ctx, disk, device.partitions(), unsuitable)...)
	}

	links := h.links()
	for i, disk := range inventory.Disks {
		inventory.Disks[i].Links = links[disk.Name]
	}

	err := h.addVolumes(ctx, &inventory)
	return inventory, err
}

// readContents sets the fields that describe what the device holds. unsuitable is the result of whyUnsuitable.
func (h host) readContents(ctx context.Context, disk *disks.Disk, device blockDevice, unsuitable string) {
	disk.Unavailable = unsuitable
	if unsuitable == "" && len(device.Children) > 0 {
		disk.Unavailable = "it has partitions or volumes"
	}

	disk.Unread = disk.Unavailable != "" && device.Size > 0
	if disk.Unavailable == "" {
		disk.Unavailable, disk.OSDs = h.probe(ctx, disk.Path())
	}
	if disk.Unavailable == "" {
		h.probeLabelCopies(ctx, disk)
	}

	disk.Blank = disk.Unavailable == ""
	disk.Used = !disk.Blank && unsuitable == "" && disk.Unavailable != unreadable
}

// scanPartitions describes the partitions of a disk. unsuitable is the result of whyUnsuitable for that disk.
func (h host) scanPartitions(
	ctx context.Context, parent disks.Disk, devices []blockDevice, unsuitable string,
) (partitions []disks.Disk) {
	for _, device := range devices {
		partition := disks.Disk{
			Name:      device.KName,
			Serial:    parent.Serial,
			Bytes:     int64(device.Size),
			Media:     parent.Media,
			Parent:    parent.ID,
			Partition: disks.PartitionOf(parent.Name, device.KName),
		}
		if !partition.IsPartition() { // a device-mapper device, as on a multipath disk
			continue
		}

		partition.ID = parent.ID + partition.LinkSuffix()
		h.readContents(ctx, &partition, device, device.whyUnsuitable(nil))
		looksFree := partition.Blank || partition.Leftover
		if looksFree && (unsuitable != "" || !h.hasOnlyPartitionTable(ctx, parent.Path())) {
			partition.Unavailable = cmp.Or(unsuitable, "its disk holds something other than a GPT or MBR partition table")
			partition.Blank = false
			partition.Leftover = false
		}
		partitions = append(partitions, partition)
	}
	return partitions
}

// hasOnlyPartitionTable reports whether the disk's partitions are real. The kernel can take a BlueStore label for an
// Atari partition table, and also lists the partitions inside a RAID member. Those can look blank, but hold live data.
func (h host) hasOnlyPartitionTable(ctx context.Context, path string) bool {
	if _, osds := h.probe(ctx, path); len(osds) > 0 {
		return false
	}

	found, err := h.signatures(ctx, path)
	isTable := func(signature string) bool { return slices.Contains([]string{"gpt", "PMBR", "dos"}, signature) }
	return err == nil && len(found) > 0 && lists.All(found, isTable)
}

func (h host) signatures(ctx context.Context, path string) ([]string, error) {
	out, err := h.run(ctx, "wipefs", "--no-act", "--noheadings", "--output", "TYPE", path)
	return strings.Fields(string(out)), err
}

func (h host) query(ctx context.Context, into any, argv ...string) error {
	out, err := h.run(ctx, argv...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("parsing the output of %s: %w", argv[0], err)
	}
	return nil
}

func (h host) isDisk(device blockDevice) bool {
	_, err := os.Stat(h.path("dev", device.KName))
	isWhole := device.Type == "disk" || device.Type == "loop"
	return err == nil && isWhole && !virtualDisk.MatchString(device.KName)
}

func (d blockDevice) hardwareID() string { return strings.Trim(d.Serial+"/"+d.WWN, "/") }

// whyUnsuitable returns why the device cannot be a new disk, whatever it holds, or "".
func (d blockDevice) whyUnsuitable(all []blockDevice) string {
	isOtherPath := func(other blockDevice) bool { return other.KName != d.KName && other.hardwareID() == d.hardwareID() }
	switch {
	case d.MountPoint != "":
		return "it is mounted"
	case d.RO != 0:
		return "it is read-only"
	case d.Tran == "usb":
		return "it is attached by USB"
	case d.Size < minDiskBytes:
		return "it is smaller than 5 GiB"
	case d.FSType == "mpath_member" || (d.hardwareID() != "" && slices.ContainsFunc(all, isOtherPath)):
		return "it is one of several paths to a disk"
	}
	return ""
}

// identify returns a disk's ID. A virtual disk may have no serial number. The kernel's sequence number then
// distinguishes it from the previous disk of that name, until the next boot.
func (h host) identify(device blockDevice) string {
	read := func(path ...string) string {
		content, _ := os.ReadFile(h.path(path...)) // diskseq exists since Linux 5.15
		return strings.TrimSpace(string(content))
	}
	bootID := read("proc/sys/kernel/random/boot_id")
	sequence := read("sys/block", device.KName, "diskseq")
	return cmp.Or(device.hardwareID(), fmt.Sprintf("%s/%.8s/%s", device.KName, bootID, sequence))
}

// links returns udev's symbolic links by kernel name.
func (h host) links() map[string][]string {
	links := map[string][]string{}
	paths, _ := filepath.Glob(h.path("dev/disk/*/*")) // the pattern is valid
	for _, path := range paths {
		if target, err := os.Readlink(path); err == nil {
			name := filepath.Base(target)
			links[name] = append(links[name], filepath.Join("/", strings.TrimPrefix(path, h.root)))
		}
	}
	return links
}

// probe returns why a disk is not blank, and the UUID of its raw OSD. It reads the disk, because udev's database can
// be out of date.
func (h host) probe(ctx context.Context, path string) (unavailable string, osds []string) {
	head, err := h.run(ctx, "dd", "if="+path, "iflag=direct", fmt.Sprint("bs=", labelBytes), "count=1", "status=none")
	if err != nil || len(head) == 0 {
		return unreadable, nil
	}
	if label := blueStoreLabel.FindSubmatch(head); label != nil {
		return "it contains an OSD", []string{string(label[1])}
	}

	found, err := h.signatures(ctx, path)
	if err != nil {
		return unreadable, nil
	}
	if len(found) > 0 {
		return "it has a signature of type " + found[0], nil
	}
	return "", nil
}

// addVolumes adds the logical volumes, and attributes the data volumes to their disks.
func (h host) addVolumes(ctx context.Context, inventory *disks.Inventory) error {
	var listing struct {
		Report []struct{ LV []map[string]string }
	}

	err := h.query(ctx, &listing, "lvs", "--readonly", "--driverloaded", "n", "--reportformat", "json",
		"--config", `devices { global_filter = [ "r|^/dev/[rn]bd|" ] }`,
		"--options", "lv_full_name,lv_uuid,lv_tags,devices")
	if err != nil {
		return err
	}

	for _, report := range listing.Report {
		for _, row := range report.LV {
			tags := map[string]string{}
			for tag := range strings.SplitSeq(row["lv_tags"], ",") {
				key, value, _ := strings.Cut(tag, "=")
				tags[key] = value
			}

			volume := disks.Volume{
				Name:      row["lv_full_name"],
				UUID:      row["lv_uuid"],
				Role:      tags["ceph.type"],
				FSID:      tags["ceph.cluster_fsid"],
				OSD:       tags["ceph.osd_id"],
				OSDUUID:   tags["ceph.osd_fsid"],
				Encrypted: tags["ceph.encrypted"] == "1",
			}

			inventory.Volumes = append(inventory.Volumes, volume)
			for i, disk := range inventory.Disks {
				if volume.Role == disks.RoleData && strings.HasPrefix(row["devices"], disk.Path()+"(") {
					// lvs prints one row per segment.
					inventory.Disks[i].OSDs = slices.Compact(append(disk.OSDs, volume.OSDUUID))
				}
			}
		}
	}
	return nil
}
