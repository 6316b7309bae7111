package replace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const manualProcedure = " Rook's manual procedure can remove the OSD."

// unscannedDB stands for the UUID of a DB volume until the node is scanned, which precedes any use of the volume.
const unscannedDB = "unknown"

// A Request is what Kubernetes knows about a replacement that has no Record.
type Request struct {
	ID  int
	OSD rookapi.OSD
	// Cluster is the Deployment's owner, or nil.
	Cluster *rookapi.Cluster
	Support rookapi.Support
	// Nodes is the number of Kubernetes nodes that match the Deployment's node selector.
	Nodes int
	// Hostname is the value of that selector.
	Hostname string
	// InMaintenance is true if another Deployment has the same OSD ID.
	InMaintenance bool
}

// Rejection returns why the request is invalid, or "" if Inspect should follow.
func (r Request) Rejection() string {
	if rejection := r.whyUnsupported(); rejection != "" {
		return rejection
	}
	// A Deployment that is already in progress has lost its record. It must resume, if only to be cancelled.
	if r.OSD.InProgress {
		return ""
	}

	switch {
	case !r.OSD.Requested:
		return fmt.Sprintf("The annotation %s must have the value %s.",
			rookapi.AnnotationReplace, rookapi.Confirmation(r.ID))
	case r.Support == rookapi.Native:
		return "" // Rook decides, and a hazard is only reported
	case r.OSD.Paused || r.InMaintenance:
		return "The OSD is under maintenance. End the maintenance and remove the label " +
			rookapi.LabelDoNotReconcile + "."
	}
	return r.Cluster.Hazard(disks.Layout{}) // the layout is not known yet
}

func (r Request) whyUnsupported() string {
	isSupportedMode := r.OSD.Mode == "lvm" || (r.OSD.Mode == "raw" && !r.OSD.Encrypted)
	switch {
	case r.Support < rookapi.Supported:
		return "The Rook version is older than 1.18. Upgrade to Rook 1.18 or later."
	case r.Cluster == nil:
		return "The Deployment does not belong to a CephCluster."
	case r.OSD.OnPVC:
		return "OSDs on PVCs are not supported." + manualProcedure
	case r.OSD.UUID == "" || !isSupportedMode:
		return "The Deployment does not describe an LVM OSD or an unencrypted raw OSD." + manualProcedure
	case r.Nodes == 0:
		return "The Kubernetes node " + r.Hostname + " does not exist. Bring it back if you can." + manualProcedure
	case r.Nodes != 1:
		return fmt.Sprintf("The Deployment's node selector matches %d Kubernetes nodes instead of one.", r.Nodes)
	}
	return ""
}

// SlotRejection returns why the OSD map does not allow the request, or "".
func SlotRejection(d *appsv1.Deployment, osd rookapi.OSD, slot ceph.Slot) string {
	remove := func(text string) string { return wait.Do(text, wait.Kubectl("delete", d)...).String() }
	switch {
	case !slot.Exists:
		return "The OSD does not exist in Ceph, so its ID cannot be kept. " +
			remove("Take out the old disk and delete the Deployment, and Rook makes a blank disk a new OSD")
	case slot.Destroyed || slot.UUID == osd.UUID || osd.InProgress:
		return ""
	case slot.New:
		return "A new disk has already claimed this OSD ID. " +
			remove("Delete the Deployment, and Rook recreates it for that disk")
	}
	return "The Deployment and Ceph have different UUIDs for this OSD ID. Check which disk holds the OSD."
}

// Hardware is what Ceph, the node and the CephCluster know about an OSD's disks.
type Hardware struct {
	Metadata ceph.Metadata
	// Siblings has the metadata of the other OSDs of the host that are not destroyed.
	Siblings []ceph.Metadata
	// Slots is the OSD map.
	Slots     map[int]ceph.Slot
	Inventory disks.Inventory
	Selector  disks.Selector
	// Unscanned is true if Inventory is empty because the node could not be scanned.
	Unscanned bool
	// Resumed is true if the controller has worked on the request before, so the user may have pulled a good disk.
	Resumed bool
}

// NewHardware returns what Ceph knows about an OSD's disks. all is the metadata of every OSD.
func NewHardware(id int, all []ceph.Metadata, osdMap ceph.OSDMap) Hardware {
	h := Hardware{Slots: osdMap.Slots}
	h.Metadata = lists.FirstOrZero(all, func(m ceph.Metadata) bool { return m.ID == id })
	for _, m := range all {
		slot := h.Slots[m.ID]
		isOnSameHost := m.ID != id && m.Hostname == h.Metadata.Hostname
		if isOnSameHost && slot.Exists && !slot.Destroyed {
			h.Siblings = append(h.Siblings, m)
		}
	}
	return h
}

// Inspect adds the old disk and the layout to the record. It also returns why the OSD cannot be replaced, or "".
func Inspect(record Record, osd rookapi.OSD, h Hardware) (Record, string) {
	data, _ := h.Inventory.VolumeOf(osd.UUID, disks.RoleData)
	db, hasDB := h.Inventory.VolumeOf(osd.UUID, disks.RoleDB)
	if !hasDB && osd.ReadyForSwap {
		db, _ = h.Inventory.DBOf(record.FSID, record.OSD) // a failed attempt has retagged the volume
	}

	record.UUID = osd.UUID
	record.Disk = h.oldDisk(osd.UUID)
	record.Replicas = osd.Replicas
	record.Layout = disks.Layout{
		LVM:       osd.Mode == "lvm",
		Encrypted: osd.Encrypted || data.Encrypted || db.Encrypted,
		DB:        db.UUID,
	}

	if h.Unscanned && h.Metadata.DedicatedDB != 0 {
		record.Layout.DB = unscannedDB
	}

	record.DBDevice = h.Metadata.DBDisks
	record.Health = h.health(record)
	record.Known = h.knownDisks()
	record.Before = record.Before.With(h.Inventory.Disks)
	record.Successor = h.successor(record)
	record.DestroyedByHand = h.Slots[record.OSD].Destroyed
	if osd.InProgress {
		// The original state was lost with the record. Assume that the OSD was running.
		record.Replicas = 1
		record.MarkedOut = true
		record.Fenced = osd.Replicas == 0
		keptIn := osd.AllowDegraded && h.Slots[record.OSD].NoOut
		record.Degraded = osd.AllowDegraded
		record.KeepIn = keptIn
		record.SetNoOut = keptIn
		record.Offered = record.Degraded && record.Fenced
	}

	if sharers := h.sharers(record.Disk); len(sharers) > 0 || h.isSplit(record.Disk) {
		return record, sharedDiskRejection(sharers)
	}
	if problem := h.whyUnsupported(record); problem != "" {
		return record, problem + manualProcedure
	}
	if record.Layout.LVM || h.Resumed { // a replacement that has begun must resume, if only to be cancelled
		return record, ""
	}

	// The metadata of a dead OSD can be older than the image, which prepares the new disk.
	if problem := whyRawIDIsLost(cmp.Or(osd.CephVersion, h.Metadata.Version)); problem != "" {
		return record, problem + manualProcedure
	}
	return record, ""
}

// health returns the OSD's state at the request. It is Dead only if a scan has shown that its label cannot be read.
func (h Hardware) health(record Record) degraded.Health {
	mayHaveLabel := record.Disk.Unread && !record.Layout.LVM
	switch {
	case h.Resumed || h.Slots[record.OSD].Up:
		return degraded.Running
	case h.Unscanned || mayHaveLabel || len(record.Disk.OSDs) > 0:
		return degraded.Down
	}
	return degraded.Dead
}

// knownDisks returns the value of disks.Vacancy.Known.
func (h Hardware) knownDisks() (known []string) {
	for _, disk := range h.Inventory.Disks {
		known = append(known, disk.ID)
		if disk.Owner != "" {
			known = append(known, disk.Owner)
		}
	}
	return known
}

// successor returns the other OSD that is in the bay of an old disk that has left the node, or "".
func (h Hardware) successor(record Record) string {
	for _, disk := range h.Inventory.Disks {
		if len(record.Disk.OSDs) == 0 && slices.Contains(disk.Links, record.Disk.Bay()) {
			return disk.Owner
		}
	}
	return ""
}

func (h Hardware) whyUnsupported(record Record) string {
	switch {
	case h.Metadata.Bytes == 0:
		return "Ceph has no record of the OSD's devices."
	case h.Metadata.DedicatedWAL != 0:
		return "OSDs with a separate WAL device are not supported."
	case h.Metadata.DedicatedDB != 0 && !record.Layout.HasDB():
		return "The OSD has a separate DB device, but the node has no logical volume for it."
	case !h.hasPlainDevice(record):
		return "LVM OSDs on partitions, multipath devices and pre-created logical volumes are not supported."
	}
	return ""
}

// sharedDiskRejection names every OSD, because the procedure must cover them all.
func sharedDiskRejection(sharers []string) string {
	cause := "The disk is split into several OSDs."
	if len(sharers) > 0 {
		cause = "The disk is shared with other OSDs: " + strings.Join(sharers, ", ") + "."
	}
	return cause + " Replace them together, with new IDs, as described in docs/troubleshooting/rook.md."
}

// isSplit reports whether the disk has several data volumes. If it cannot be read, the CephCluster shows that.
func (h Hardware) isSplit(disk disks.Disk) bool {
	if len(disk.OSDs) == 0 {
		return h.Selector.Splits(disk)
	}
	return len(disk.OSDs) > 1
}

// sharers returns the names of the other OSDs that have their data, DB or WAL on the same physical disk.
func (h Hardware) sharers(disk disks.Disk) (names []string) {
	for _, sibling := range h.Siblings {
		if h.hasDataOn(sibling, disk) || h.includesOwnDisk(sibling, sibling.DBDisks+","+sibling.WALDisks) {
			names = append(names, ceph.Name(sibling.ID))
		}
	}
	return names
}

// hasDataOn reports whether the sibling's data is on the same physical disk. Ceph's metadata decides where the scan
// cannot.
func (h Hardware) hasDataOn(sibling ceph.Metadata, disk disks.Disk) bool {
	uuid := h.Slots[sibling.ID].UUID
	other, found := h.Inventory.DiskOf(uuid)
	switch {
	case len(disk.OSDs) > 0 && !disk.IsPartition():
		return slices.Contains(disk.OSDs, uuid)
	case found && !other.IsPartition():
		return false
	case found && disk.Parent != "":
		return other.Parent == disk.Parent
	}
	return h.includesOwnDisk(sibling, sibling.Disk)
}

// includesOwnDisk reports whether a comma-separated list of the sibling's disks includes this OSD's.
func (h Hardware) includesOwnDisk(sibling ceph.Metadata, names string) bool {
	return slices.ContainsFunc(strings.Split(names, ","), func(name string) bool {
		// A kernel name can pass to another disk when the node reboots.
		own := h.Metadata.DiskID()
		other := sibling.IDOf(name)
		if own != "" && other != "" {
			return own == other
		}
		return name != "" && name == h.Metadata.Disk
	})
}

// hasPlainDevice reports whether the OSD has one whole disk, or is a raw OSD on a partition. If the scan did not find
// the OSD, Ceph's metadata decides.
func (h Hardware) hasPlainDevice(record Record) bool {
	found := len(record.Disk.OSDs) > 0
	if !record.Layout.LVM {
		return found || record.Disk.IsPartition() || h.Metadata.DataPath == "/dev/"+h.Metadata.Disk
	}
	if data, readable := h.Inventory.VolumeOf(record.UUID, disks.RoleData); readable {
		return found && !record.Disk.IsPartition() && strings.HasSuffix(data.Name, "/osd-block-"+record.UUID)
	}
	return !strings.Contains(h.Metadata.Disk, ",")
}

// oldDisk finds the OSD's disk by its content or serial number. The kernel name that Ceph recorded may since have
// passed to another disk.
func (h Hardware) oldDisk(uuid string) disks.Disk {
	if disk, found := h.Inventory.DiskOf(uuid); found {
		return disk
	}

	m := h.Metadata
	disk := disks.Disk{Name: m.Disk, Serial: m.DiskID(), Media: disks.MediaOf(m.Disk, m.Rotational != 0)}
	opened := strings.TrimPrefix(m.DataPath, "/dev/")
	disk.Partition = disks.PartitionOf(m.Disk, opened)
	if disk.IsPartition() {
		disk.Name = opened
	}
	if path := m.DiskPath(); path != "" {
		disk.Links = []string{path + disk.LinkSuffix()}
	}

	isSame := func(d disks.Disk) bool {
		hasSameSerial := d.Serial != "" && strings.HasSuffix("_"+m.DiskID(), "_"+d.Serial)
		return hasSameSerial && d.Partition == disk.Partition && len(d.OSDs) == 0
	}
	if present, found := lists.Lookup(h.Inventory.Disks, isSame); found {
		disk = present
	}
	disk.Bytes = m.Bytes // a dead disk can report a size of zero
	return disk
}
