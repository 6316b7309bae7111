// Package disks describes the disks of a Kubernetes node and pairs blank disks with destroyed OSDs. It does no I/O.
package disks

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	byID   = "/dev/disk/by-id/"
	byPath = "/dev/disk/by-path/"
)

// A Disk is a whole block device, or one of its partitions.
type Disk struct {
	// ID identifies the physical disk, whatever its name.
	ID string `json:"id,omitempty"`
	// Name is the kernel name, such as "sdf".
	Name   string `json:"name"`
	Serial string `json:"serial,omitempty"`
	Bytes  int64  `json:"bytes"`
	// Partition is the number of a partition, and Parent is the ID of the disk that it is on, if that is known.
	Partition int    `json:"partition,omitempty"`
	Parent    string `json:"parent,omitempty"`
	// Media is hdd, ssd or nvme.
	Media string `json:"media"`
	// Links are the disk's symbolic links under /dev/disk.
	Links []string `json:"links,omitempty"`
	// Blank is true if the disk is readable, unused and free of signatures. Otherwise Unavailable has the reason.
	Blank       bool   `json:"blank,omitempty"`
	Unavailable string `json:"unavailable,omitempty"`
	// Used is true if only the disk's contents make it unavailable.
	Used bool `json:"used,omitempty"`
	// OSDs lists the UUIDs of the OSDs whose data is on the disk.
	OSDs []string `json:"osds,omitempty"`
	// Leftover is true if the disk has no signature, but still has copies of the BlueStore labels of OSDs.
	Leftover bool `json:"leftover,omitempty"`
	// Unread is true if the scan did not look for the label of a raw OSD, as on a disk that seems to have partitions.
	Unread bool `json:"unread,omitempty"`
	// Owner is the name of the existing OSD of this Ceph cluster that is on the disk. The controller sets it.
	Owner string `json:"-"`
}

// MediaOf returns the Media of a disk.
func MediaOf(name string, rotational bool) string {
	switch {
	case rotational:
		return "hdd"
	case strings.HasPrefix(name, "nvme"):
		return "nvme"
	}
	return "ssd"
}

// WholeDisk is the Partition of a Disk that is not a partition.
const WholeDisk = 0

// PartitionOf returns the number of a partition, given the kernel names of its disk and itself, such as "nvme0n1" and
// "nvme0n1p2". It returns WholeDisk if the name is not that of a partition of the disk.
func PartitionOf(disk, name string) int {
	suffix, isOnDisk := strings.CutPrefix(name, disk)
	number, err := strconv.Atoi(strings.TrimPrefix(suffix, "p"))
	if !isOnDisk || err != nil {
		return WholeDisk
	}
	return number
}

// IsPartition reports whether the device is a partition.
func (d Disk) IsPartition() bool { return d.Partition != WholeDisk }

// Kind returns "disk" or "partition".
func (d Disk) Kind() string {
	if d.IsPartition() {
		return "partition"
	}
	return "disk"
}

// LinkSuffix returns what udev appends to the links of a disk to name this partition, or "" for a whole disk.
func (d Disk) LinkSuffix() string {
	if d.IsPartition() {
		return "-part" + strconv.Itoa(d.Partition)
	}
	return ""
}

// Path returns the device node.
func (d Disk) Path() string { return "/dev/" + d.Name }

// Bay returns the link that names the port to which the disk is attached, or "" if there is none.
func (d Disk) Bay() string {
	return lists.FirstOrZero(d.Links, func(link string) bool { return strings.HasPrefix(link, byPath) })
}

// StableName returns the best reference to the disk for a CephCluster: preferably the link with its serial number.
func (d Disk) StableName() string {
	links := lists.Filter(d.Links, func(link string) bool { return strings.HasPrefix(link, byID) })
	slices.Sort(links) // puts a link before its variants with a suffix
	if link, found := lists.Lookup(links, d.hasSerialIn); found {
		return link
	}
	if len(links) > 0 {
		return links[0]
	}
	return cmp.Or(d.Bay(), d.Path())
}

func (d Disk) hasSerialIn(link string) bool {
	return d.Serial != "" && strings.Contains(link, d.Serial)
}

// IsNamed reports whether a device reference of a CephCluster resolves to the disk.
func (d Disk) IsNamed(reference string) bool {
	return reference == d.Name || reference == d.Path() || slices.Contains(d.Links, reference)
}

// String returns the device node and the Details.
func (d Disk) String() string { return d.Path() + " (" + d.Details() + ")" }

// Details describes the disk for the person who has to find it.
func (d Disk) Details() string {
	details := []string{fmt.Sprintf("%.0f GB %s", float64(d.Bytes)/1e9, d.Media)}
	if d.Serial != "" {
		details = append(details, "serial "+d.Serial)
	}
	if d.IsPartition() {
		details = append(details, "partition "+strconv.Itoa(d.Partition))
	}
	if bay := d.Bay(); bay != "" {
		details = append(details, bay)
	}
	return strings.Join(details, ", ")
}

// Label is Details without the bay, which may hold another disk by now.
func (d Disk) Label() string {
	d.Links = nil
	return d.Details()
}

// The roles of a Volume.
const (
	RoleData = "block"
	RoleDB   = "db"
)

// A Volume is an LVM logical volume. Role and the fields after it come from ceph-volume's tags and may be empty.
type Volume struct {
	// Name has the form "group/volume".
	Name      string `json:"name"`
	UUID      string `json:"uuid"`
	Role      string `json:"role,omitempty"`
	FSID      string `json:"fsid,omitempty"`
	OSD       string `json:"osd,omitempty"`
	OSDUUID   string `json:"osdUUID,omitempty"`
	Encrypted bool   `json:"encrypted,omitempty"`
}

// IsDBOf reports whether the volume is tagged as the DB volume of an OSD ID in the Ceph cluster.
func (v Volume) IsDBOf(fsid string, osd int) bool {
	return v.Role == RoleDB && v.FSID == fsid && v.OSD == strconv.Itoa(osd)
}

// An Inventory is the result of scanning a Kubernetes node.
type Inventory struct {
	Disks   []Disk   `json:"disks"`
	Volumes []Volume `json:"volumes,omitempty"`
}

// Disk returns the disk with the given ID.
func (i Inventory) Disk(id string) (Disk, bool) {
	return lists.Lookup(i.Disks, func(d Disk) bool { return d.ID == id })
}

// DiskOf returns the disk that holds the data of the OSD with the given UUID.
func (i Inventory) DiskOf(osdUUID string) (Disk, bool) {
	return lists.Lookup(i.Disks, func(d Disk) bool { return slices.Contains(d.OSDs, osdUUID) })
}

// Volume returns the logical volume with the given LVM UUID.
func (i Inventory) Volume(uuid string) (Volume, bool) {
	return lists.Lookup(i.Volumes, func(v Volume) bool { return v.UUID == uuid })
}

// DBOf returns the DB volume of an OSD ID in the Ceph cluster, whatever UUID the OSD had.
func (i Inventory) DBOf(fsid string, osd int) (Volume, bool) {
	return lists.Lookup(i.Volumes, func(v Volume) bool { return v.IsDBOf(fsid, osd) })
}

// VolumeOf returns the logical volume that has the role for the OSD with the given UUID.
func (i Inventory) VolumeOf(osdUUID, role string) (Volume, bool) {
	return lists.Lookup(i.Volumes, func(v Volume) bool { return v.OSDUUID == osdUUID && v.Role == role })
}

// A Layout is the way an OSD uses its disks. The zero value is a raw OSD.
type Layout struct {
	LVM       bool `json:"lvm,omitempty"`
	Encrypted bool `json:"encrypted,omitempty"`
	// DB is the LVM UUID of the OSD's volume on a metadata device, if it has one.
	DB string `json:"db,omitempty"`
}

// HasDB reports whether the OSD has a volume on a metadata device.
func (l Layout) HasDB() bool { return l.DB != "" }
