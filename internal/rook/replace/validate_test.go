package replace

import (
	"fmt"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

func expectRejection(t *testing.T, name, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

func TestRequestRejection(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Request)
		want   string
	}{
		"raw":              {func(*Request) {}, ""},
		"encrypted LVM":    {func(r *Request) { r.OSD.Mode, r.OSD.Encrypted = "lvm", true }, ""},
		"lost record":      {func(r *Request) { r.OSD.InProgress, r.OSD.Paused, r.OSD.Requested = true, true, false }, ""},
		"wrong value":      {func(r *Request) { r.OSD.Requested = false }, "yes-really-replace-osd-5"},
		"foreign label":    {func(r *Request) { r.OSD.Paused = true }, "maintenance"},
		"maintenance copy": {func(r *Request) { r.InMaintenance = true }, "maintenance"},
		"old Rook":         {func(r *Request) { r.Support = rookapi.Unsupported }, "Rook version"},
		"no owner":         {func(r *Request) { r.Cluster = nil }, "CephCluster"},
		"unsafe setting":   {func(r *Request) { r.Cluster.Spec.External.Enable = true }, "external"},
		"PVC":              {func(r *Request) { r.OSD.OnPVC = true }, "PVC"},
		"no UUID":          {func(r *Request) { r.OSD.UUID = "" }, "does not describe"},
		"no mode":          {func(r *Request) { r.OSD.Mode = "" }, "does not describe"},
		"encrypted raw":    {func(r *Request) { r.OSD.Encrypted = true }, "does not describe"},
		"several nodes":    {func(r *Request) { r.Nodes = 2 }, "node selector"},
		"no node":          {func(r *Request) { r.Nodes, r.Hostname = 0, "gone" }, "gone does not exist. Bring it back"},
	} {
		request := Request{
			ID: 5, Cluster: &rookapi.Cluster{}, Support: rookapi.Supported, Nodes: 1,
			OSD: rookapi.OSD{Requested: true, UUID: "u", Mode: "raw"},
		}
		tc.change(&request)
		expectRejection(t, name, request.Rejection(), tc.want)
	}
}

func TestSlotRejection(t *testing.T) {
	d := rookapi.Ref("ns", 5)
	for want, slot := range map[string]ceph.Slot{
		"": {Exists: true, UUID: "u"}, "does not exist": {},
		"already destroyed": {Exists: true, Destroyed: true}, "different UUIDs": {Exists: true, UUID: "other"},
	} {
		expectRejection(t, "new request", SlotRejection(d, rookapi.OSD{UUID: "u"}, slot), want)
		if slot.Exists {
			expectRejection(t, "lost record", SlotRejection(d, rookapi.OSD{UUID: "u", InProgress: true}, slot), "")
		}
	}
}

// hardware describes an OSD whose disk was sdb when it started and is now sdc. The node has two metadata devices.
func hardware() Hardware {
	return Hardware{
		Selector: disks.Selector{All: true},
		Metadata: ceph.Metadata{
			Disk: "sdb", DataPath: "/dev/sdb", Bytes: 100, Rotational: 1,
			DeviceIDs: "nvme0n1=N,sdb=ACME_S1", DevicePaths: "sdb=/dev/disk/by-path/1",
		},
		Inventory: disks.Inventory{
			Disks: []disks.Disk{{Name: "sdc", Serial: "S1", OSDs: []string{"u"}}, {Name: "sdb", Serial: "1"}},
			Volumes: []disks.Volume{
				{Name: "vg/osd-block-u", Role: disks.RoleData, OSDUUID: "u"},
				{Name: "meta0/db", UUID: "other-cluster", Role: disks.RoleDB, OSDUUID: "v", FSID: "g", OSD: "5"},
				{Name: "meta1/db", UUID: "db", Role: disks.RoleDB, OSDUUID: "u", FSID: "f", OSD: "5", Encrypted: true},
			},
		},
	}
}

func TestInspectRejectsUnsupportedLayouts(t *testing.T) {
	for name, tc := range map[string]struct {
		mode   string
		change func(*Hardware)
		want   string
	}{
		"raw":             {"raw", func(*Hardware) {}, ""},
		"shared DB":       {"lvm", func(h *Hardware) { h.Metadata.DedicatedDB = 1 }, ""},
		"dead raw":        {"raw", func(h *Hardware) { h.Inventory = disks.Inventory{} }, ""},
		"dead LVM":        {"lvm", func(h *Hardware) { h.Inventory = disks.Inventory{} }, ""},
		"never started":   {"raw", func(h *Hardware) { h.Metadata = ceph.Metadata{} }, "no record"},
		"WAL":             {"lvm", func(h *Hardware) { h.Metadata.DedicatedWAL = 1 }, "WAL"},
		"DB lost":         {"lvm", func(h *Hardware) { h.Metadata.DedicatedDB, h.Inventory.Volumes = 1, nil }, "DB device"},
		"split disk":      {"lvm", func(h *Hardware) { h.Inventory.Disks[0].OSDs = []string{"u", "v"} }, "several"},
		"dead split disk": {"lvm", func(h *Hardware) { h.Inventory.Disks, h.Selector.Split = nil, true }, "several"},
		"raw partition": {
			"raw", func(h *Hardware) { h.Inventory.Disks[0].Partition, h.Metadata.DataPath = 1, "/dev/sdb1" }, "",
		},
		"raw multipath": {
			"raw", func(h *Hardware) { h.Inventory.Disks, h.Metadata.DataPath = nil, "/dev/dm-1" }, "multipath",
		},
		"LVM partition":    {"lvm", func(h *Hardware) { h.Inventory.Disks[0].Partition = 1 }, "partitions"},
		"user's volume":    {"lvm", func(h *Hardware) { h.Inventory.Volumes[0].Name = "vg/mine" }, "pre-created"},
		"dead multipath":   {"lvm", func(h *Hardware) { h.Inventory.Volumes, h.Metadata.Disk = nil, "sdb,sdc" }, "multipath"},
		"not selectable":   {"raw", func(h *Hardware) { h.Selector.All = false }, ""},
		"split only later": {"lvm", func(h *Hardware) { h.Selector.Split = true }, ""},
		"raw by a link":    {"raw", func(h *Hardware) { h.Metadata.DataPath = "/dev/disk/by-path/1" }, ""},
		"dead partition": {
			"raw", func(h *Hardware) { h.Inventory, h.Metadata.DataPath = disks.Inventory{}, "/dev/sdb1" }, "",
		},
	} {
		h := hardware()
		tc.change(&h)
		_, rejection := Inspect(Record{}, rookapi.OSD{UUID: "u", Mode: tc.mode}, h)
		expectRejection(t, name, rejection, tc.want)
	}
}

func TestInspectRejectsASharedDiskEvenIfItIsDead(t *testing.T) {
	type sibling = ceph.Metadata
	dead, live := []disks.Disk(nil), hardware().Inventory.Disks
	partitions := []disks.Disk{
		{Partition: 1, Parent: "a", OSDs: []string{"v"}}, {Partition: 2, Parent: "a", OSDs: []string{"u"}},
	}
	for name, tc := range map[string]struct {
		sibling sibling
		present []disks.Disk
		want    string
	}{
		"same kernel name":      {sibling{ID: 5, Disk: "sdb"}, dead, "shared"},
		"same serial number":    {sibling{ID: 5, Disk: "sdx", DeviceIDs: "sdx=ACME_S1"}, dead, "shared"},
		"its DB on the disk":    {sibling{ID: 5, Disk: "sdx", DBDisks: "sdb"}, live, "shared"},
		"its WAL on the disk":   {sibling{ID: 5, Disk: "sdx", WALDisks: "sdb"}, dead, "shared"},
		"next partition":        {sibling{ID: 5, Disk: "sdx"}, partitions, "OSDs: osd.5."},
		"next to a dead one":    {sibling{ID: 5, Disk: "sdb"}, partitions[:1], "OSDs: osd.5."},
		"dead next partition":   {sibling{ID: 5, Disk: "sdb"}, partitions[1:], "OSDs: osd.5."},
		"another disk":          {sibling{ID: 5, Disk: "sdx"}, dead, ""},
		"shared metadata disk":  {sibling{ID: 5, Disk: "sdx", DBDisks: "nvme0n1", DeviceIDs: "nvme0n1=N"}, dead, ""},
		"name of another disk":  {sibling{ID: 5, Disk: "sdb", DeviceIDs: "sdb=ACME_S2"}, dead, ""},
		"found on another disk": {sibling{ID: 5, Disk: "sdb"}, []disks.Disk{{OSDs: []string{"v"}}}, ""},
		"not on the live disk":  {sibling{ID: 5, Disk: "sdb"}, live, ""},
		"another host":          {sibling{ID: 5, Disk: "sdb", Hostname: "b"}, dead, ""},
		"destroyed":             {sibling{ID: 6, Disk: "sdb"}, dead, ""},
		"purged":                {sibling{ID: 7, Disk: "sdb"}, dead, ""},
	} {
		h := NewHardware(0, []ceph.Metadata{tc.sibling, hardware().Metadata}, ceph.OSDMap{Slots: map[int]ceph.Slot{
			0: {Exists: true, UUID: "u"}, 5: {Exists: true, UUID: "v"}, 6: {Exists: true, Destroyed: true},
		}})
		h.Inventory.Disks = tc.present
		_, rejection := Inspect(Record{}, rookapi.OSD{UUID: "u", Mode: "lvm"}, h)
		expectRejection(t, name, rejection, tc.want)
	}
}

func TestInspectNeverIdentifiesADiskByKernelName(t *testing.T) {
	g, h := gomega.NewWithT(t), hardware()
	g.Expect(h.oldDisk("u").Name).To(gomega.Equal("sdc"), "by content")
	h.Inventory.Disks[0].OSDs = nil
	g.Expect(h.oldDisk("u")).To(gomega.Equal(disks.Disk{Name: "sdc", Serial: "S1", Bytes: 100}), "by serial number")
	h.Inventory.Disks = h.Inventory.Disks[1:]
	g.Expect(h.oldDisk("u")).To(gomega.Equal(disks.Disk{
		Name: "sdb", Serial: "ACME_S1", Bytes: 100, Media: "hdd", Links: []string{"/dev/disk/by-path/1"},
	}), "from Ceph's metadata")

	h.Metadata.DataPath = "/dev/sdb2"
	h.Inventory.Disks = []disks.Disk{{Serial: "S1"}, {Serial: "S1", Partition: 1}}
	g.Expect(h.oldDisk("u").String()).To(
		gomega.Equal("/dev/sdb2 (0 GB hdd, serial ACME_S1, partition 2, /dev/disk/by-path/1-part2)"))
}

func TestInspectFindsTheOSDsOwnDBVolume(t *testing.T) {
	g, h, osd := gomega.NewWithT(t), hardware(), rookapi.OSD{UUID: "u", Mode: "lvm"}
	want := disks.Layout{LVM: true, Encrypted: true, DB: "db"}
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(gomega.HaveField("Layout", want))

	h.Inventory.Volumes[2].OSDUUID = "failed-attempt"
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(gomega.HaveField("Layout.DB", ""))
	osd.InProgress, osd.ReadyForSwap = true, true
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(
		gomega.And(gomega.HaveField("Layout", want), gomega.HaveField("Fenced", true)))
}

func TestInspectIgnoresAmbiguousSerialNumbers(t *testing.T) {
	g, h := gomega.NewWithT(t), hardware()
	h.Inventory.Disks = []disks.Disk{{ID: "healthy", Serial: "S1", OSDs: []string{"v"}}}
	g.Expect(h.oldDisk("u").ID).To(gomega.BeEmpty(), "another OSD's disk has the same serial number")
	h.Inventory.Disks, h.Metadata.DeviceIDs = []disks.Disk{{ID: "healthy"}}, ""
	g.Expect(h.oldDisk("u").ID).To(gomega.BeEmpty(), "neither disk has a serial number")
}

func TestInspectKeepsEncryption(t *testing.T) {
	g := gomega.NewWithT(t)
	for _, tc := range []struct{ deployment, data, db, want bool }{
		{}, {deployment: true, want: true}, {data: true, want: true}, {db: true, want: true},
	} {
		h, osd := hardware(), rookapi.OSD{UUID: "u", Mode: "lvm", Encrypted: tc.deployment}
		h.Inventory.Volumes[0].Encrypted, h.Inventory.Volumes[2].Encrypted = tc.data, tc.db
		g.Expect(Inspect(Record{}, osd, h)).To(gomega.HaveField("Layout.Encrypted", tc.want), "%+v", tc)
	}
}

func TestInspectRebuildsALostRecord(t *testing.T) {
	g, h := gomega.NewWithT(t), hardware()
	h.Inventory.Volumes[1].FSID = "f" // left by an earlier OSD with the same ID
	osd := rookapi.OSD{UUID: "u", Mode: "lvm", InProgress: true, ReadyForSwap: true}
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(gomega.HaveField("Layout.DB", "db"))
}

func TestOSDIsDeadOnlyOnEvidence(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Hardware)
		want   degraded.Health
	}{
		"no label":    {func(*Hardware) {}, degraded.Dead},
		"no disk":     {func(h *Hardware) { h.Inventory.Disks = nil }, degraded.Dead},
		"readable":    {func(h *Hardware) { *h = hardware() }, degraded.Down},
		"not read":    {func(h *Hardware) { h.Inventory.Disks[0].Unread = true }, degraded.Down},
		"scan hangs":  {func(h *Hardware) { h.Unscanned = true }, degraded.Down},
		"up":          {func(h *Hardware) { h.Slots = map[int]ceph.Slot{0: {Up: true}} }, degraded.Running},
		"lost record": {func(h *Hardware) { h.Resumed = true }, degraded.Running},
	} {
		h := hardware()
		h.Inventory.Disks[0].OSDs = nil
		tc.change(&h)
		if record, _ := Inspect(Record{}, rookapi.OSD{UUID: "u", Mode: "raw"}, h); record.Health != tc.want {
			t.Errorf("%s: got %q, want %q", name, record.Health, tc.want)
		}
	}
}

func TestKeptMetadataDeviceIsNamed(t *testing.T) {
	in, h := drained(), hardware()
	h.Metadata.DBDisks, in.OSD, in.Slot.UUID = "nvme0n1", rookapi.OSD{Requested: true, UUID: "u", Mode: "lvm"}, "u"
	in.Record, _ = Inspect(Record{}, in.OSD, h)
	gomega.NewWithT(t).Expect([]string{message(Decide(in)), fmt.Sprint(Preview(in))}).
		To(gomega.HaveEach(gomega.ContainSubstring("(nvme0n1) and the DB volume on it are kept")))
}
