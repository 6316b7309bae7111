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
		"raw": {change: func(*Request) {}, want: ""},
		"encrypted LVM": {
			change: func(r *Request) {
				r.OSD.Mode = "lvm"
				r.OSD.Encrypted = true
			},
			want: "",
		},
		"lost record": {
			change: func(r *Request) {
				r.OSD.InProgress = true
				r.OSD.Paused = true
				r.OSD.Requested = false
			},
			want: "",
		},
		"wrong value":      {change: func(r *Request) { r.OSD.Requested = false }, want: "yes-really-replace-osd-5"},
		"foreign label":    {change: func(r *Request) { r.OSD.Paused = true }, want: "maintenance"},
		"maintenance copy": {change: func(r *Request) { r.InMaintenance = true }, want: "maintenance"},
		"old Rook":         {change: func(r *Request) { r.Support = rookapi.Unsupported }, want: "Rook version"},
		"no owner":         {change: func(r *Request) { r.Cluster = nil }, want: "CephCluster"},
		"unsafe setting":   {change: func(r *Request) { r.Cluster.Spec.External.Enable = true }, want: "external"},
		"PVC":              {change: func(r *Request) { r.OSD.OnPVC = true }, want: "PVC"},
		"no UUID":          {change: func(r *Request) { r.OSD.UUID = "" }, want: "does not describe"},
		"no mode":          {change: func(r *Request) { r.OSD.Mode = "" }, want: "does not describe"},
		"encrypted raw":    {change: func(r *Request) { r.OSD.Encrypted = true }, want: "does not describe"},
		"several nodes":    {change: func(r *Request) { r.Nodes = 2 }, want: "node selector"},
		"no node": {
			change: func(r *Request) {
				r.Nodes = 0
				r.Hostname = "gone"
			},
			want: "gone does not exist. Bring it back",
		},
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
	expectRejection(t, "destroyed", SlotRejection(d, rookapi.OSD{UUID: "u"}, ceph.Slot{Exists: true, Destroyed: true}), "")
	for want, slot := range map[string]ceph.Slot{
		"": {Exists: true, UUID: "u"}, "does not exist": {},
		"already claimed": {Exists: true, New: true, UUID: "other"}, "different UUIDs": {Exists: true, UUID: "other"},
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
		"raw":           {mode: "raw", change: func(*Hardware) {}, want: ""},
		"shared DB":     {mode: "lvm", change: func(h *Hardware) { h.Metadata.DedicatedDB = 1 }, want: ""},
		"dead raw":      {mode: "raw", change: func(h *Hardware) { h.Inventory = disks.Inventory{} }, want: ""},
		"dead LVM":      {mode: "lvm", change: func(h *Hardware) { h.Inventory = disks.Inventory{} }, want: ""},
		"never started": {mode: "raw", change: func(h *Hardware) { h.Metadata = ceph.Metadata{} }, want: "no record"},
		"WAL":           {mode: "lvm", change: func(h *Hardware) { h.Metadata.DedicatedWAL = 1 }, want: "WAL"},
		"DB lost": {
			mode: "lvm",
			change: func(h *Hardware) {
				h.Metadata.DedicatedDB = 1
				h.Inventory.Volumes = nil
			},
			want: "DB device",
		},
		"split disk": {
			mode:   "lvm",
			change: func(h *Hardware) { h.Inventory.Disks[0].OSDs = []string{"u", "v"} },
			want:   "several",
		},
		"dead split disk": {
			mode: "lvm",
			change: func(h *Hardware) {
				h.Inventory.Disks = nil
				h.Selector.Split = true
			},
			want: "several",
		},
		"raw partition": {
			mode: "raw",
			change: func(h *Hardware) {
				h.Inventory.Disks[0].Partition = 1
				h.Metadata.DataPath = "/dev/sdb1"
			},
			want: "",
		},
		"raw multipath": {
			mode: "raw",
			change: func(h *Hardware) {
				h.Inventory.Disks = nil
				h.Metadata.DataPath = "/dev/dm-1"
			},
			want: "multipath",
		},
		"LVM partition": {
			mode:   "lvm",
			change: func(h *Hardware) { h.Inventory.Disks[0].Partition = 1 },
			want:   "partitions",
		},
		"user's volume": {
			mode:   "lvm",
			change: func(h *Hardware) { h.Inventory.Volumes[0].Name = "vg/mine" },
			want:   "pre-created",
		},
		"dead multipath": {
			mode: "lvm",
			change: func(h *Hardware) {
				h.Inventory.Volumes = nil
				h.Metadata.Disk = "sdb,sdc"
			},
			want: "multipath",
		},
		"not selectable":   {mode: "raw", change: func(h *Hardware) { h.Selector.All = false }, want: ""},
		"split only later": {mode: "lvm", change: func(h *Hardware) { h.Selector.Split = true }, want: ""},
		"raw by a link": {
			mode:   "raw",
			change: func(h *Hardware) { h.Metadata.DataPath = "/dev/disk/by-path/1" },
			want:   "",
		},
		"dead partition": {
			mode: "raw",
			change: func(h *Hardware) {
				h.Inventory = disks.Inventory{}
				h.Metadata.DataPath = "/dev/sdb1"
			},
			want: "",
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
	dead := []disks.Disk(nil)
	live := hardware().Inventory.Disks
	partitions := []disks.Disk{
		{Partition: 1, Parent: "a", OSDs: []string{"v"}}, {Partition: 2, Parent: "a", OSDs: []string{"u"}},
	}

	for name, tc := range map[string]struct {
		sibling sibling
		present []disks.Disk
		want    string
	}{
		"same kernel name": {sibling: sibling{ID: 5, Disk: "sdb"}, present: dead, want: "shared"},
		"same serial number": {
			sibling: sibling{ID: 5, Disk: "sdx", DeviceIDs: "sdx=ACME_S1"},
			present: dead,
			want:    "shared",
		},
		"its DB on the disk":  {sibling: sibling{ID: 5, Disk: "sdx", DBDisks: "sdb"}, present: live, want: "shared"},
		"its WAL on the disk": {sibling: sibling{ID: 5, Disk: "sdx", WALDisks: "sdb"}, present: dead, want: "shared"},
		"next partition":      {sibling: sibling{ID: 5, Disk: "sdx"}, present: partitions, want: "OSDs: osd.5."},
		"next to a dead one":  {sibling: sibling{ID: 5, Disk: "sdb"}, present: partitions[:1], want: "OSDs: osd.5."},
		"dead next partition": {sibling: sibling{ID: 5, Disk: "sdb"}, present: partitions[1:], want: "OSDs: osd.5."},
		"another disk":        {sibling: sibling{ID: 5, Disk: "sdx"}, present: dead, want: ""},
		"shared metadata disk": {
			sibling: sibling{ID: 5, Disk: "sdx", DBDisks: "nvme0n1", DeviceIDs: "nvme0n1=N"},
			present: dead,
			want:    "",
		},
		"name of another disk": {sibling: sibling{ID: 5, Disk: "sdb", DeviceIDs: "sdb=ACME_S2"}, present: dead, want: ""},
		"found on another disk": {
			sibling: sibling{ID: 5, Disk: "sdb"},
			present: []disks.Disk{{OSDs: []string{"v"}}},
			want:    "",
		},
		"not on the live disk": {sibling: sibling{ID: 5, Disk: "sdb"}, present: live, want: ""},
		"another host":         {sibling: sibling{ID: 5, Disk: "sdb", Hostname: "b"}, present: dead, want: ""},
		"destroyed":            {sibling: sibling{ID: 6, Disk: "sdb"}, present: dead, want: ""},
		"purged":               {sibling: sibling{ID: 7, Disk: "sdb"}, present: dead, want: ""},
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
	g := gomega.NewWithT(t)
	h := hardware()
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
	g := gomega.NewWithT(t)
	h := hardware()
	osd := rookapi.OSD{UUID: "u", Mode: "lvm"}
	want := disks.Layout{LVM: true, Encrypted: true, DB: "db"}
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(gomega.HaveField("Layout", want))

	h.Inventory.Volumes[2].OSDUUID = "failed-attempt"
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(gomega.HaveField("Layout.DB", ""))
	osd.InProgress = true
	osd.ReadyForSwap = true
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(
		gomega.And(gomega.HaveField("Layout", want), gomega.HaveField("Fenced", true)))
}

func TestInspectIgnoresAmbiguousSerialNumbers(t *testing.T) {
	g := gomega.NewWithT(t)
	h := hardware()
	h.Inventory.Disks = []disks.Disk{{ID: "healthy", Serial: "S1", OSDs: []string{"v"}}}
	g.Expect(h.oldDisk("u").ID).To(gomega.BeEmpty(), "another OSD's disk has the same serial number")
	h.Inventory.Disks = []disks.Disk{{ID: "healthy"}}
	h.Metadata.DeviceIDs = ""
	g.Expect(h.oldDisk("u").ID).To(gomega.BeEmpty(), "neither disk has a serial number")
}

func TestInspectKeepsEncryption(t *testing.T) {
	g := gomega.NewWithT(t)
	for _, tc := range []struct{ deployment, data, db, want bool }{
		{}, {deployment: true, want: true}, {data: true, want: true}, {db: true, want: true},
	} {
		h := hardware()
		osd := rookapi.OSD{UUID: "u", Mode: "lvm", Encrypted: tc.deployment}
		h.Inventory.Volumes[0].Encrypted = tc.data
		h.Inventory.Volumes[2].Encrypted = tc.db
		g.Expect(Inspect(Record{}, osd, h)).To(gomega.HaveField("Layout.Encrypted", tc.want), "%+v", tc)
	}
}

func TestInspectRebuildsALostRecord(t *testing.T) {
	g := gomega.NewWithT(t)
	h := hardware()
	h.Inventory.Volumes[1].FSID = "f" // left by an earlier OSD with the same ID
	osd := rookapi.OSD{UUID: "u", Mode: "lvm", InProgress: true, ReadyForSwap: true}
	g.Expect(Inspect(Record{OSD: 5, FSID: "f"}, osd, h)).To(gomega.HaveField("Layout.DB", "db"))
}

func TestOSDIsDeadOnlyOnEvidence(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Hardware)
		want   degraded.Health
	}{
		"no label":    {change: func(*Hardware) {}, want: degraded.Dead},
		"no disk":     {change: func(h *Hardware) { h.Inventory.Disks = nil }, want: degraded.Dead},
		"readable":    {change: func(h *Hardware) { *h = hardware() }, want: degraded.Down},
		"not read":    {change: func(h *Hardware) { h.Inventory.Disks[0].Unread = true }, want: degraded.Down},
		"scan hangs":  {change: func(h *Hardware) { h.Unscanned = true }, want: degraded.Down},
		"up":          {change: func(h *Hardware) { h.Slots = map[int]ceph.Slot{0: {Up: true}} }, want: degraded.Running},
		"lost record": {change: func(h *Hardware) { h.Resumed = true }, want: degraded.Running},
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
	in := drained()
	h := hardware()
	h.Metadata.DBDisks = "nvme0n1"
	in.OSD = rookapi.OSD{Requested: true, UUID: "u", Mode: "lvm"}
	in.Slot.UUID = "u"

	in.Record, _ = Inspect(Record{}, in.OSD, h)
	gomega.NewWithT(t).Expect([]string{message(Decide(in)), fmt.Sprint(Preview(in))}).
		To(gomega.HaveEach(gomega.ContainSubstring("(nvme0n1) and the DB volume on it are kept")))
}
