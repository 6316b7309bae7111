package disks

import (
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func bay(n int) string { return "/dev/disk/by-path/bay" + strconv.Itoa(n) }

func blank(name string, in int, bytes int64) Disk {
	return Disk{
		ID: name, Name: name, Bytes: bytes, Media: "hdd", Blank: true, Links: []string{"/dev/disk/by-id/" + name, bay(in)},
	}
}

func used(d Disk, osds ...string) Disk {
	d.Blank, d.OSDs = false, osds
	return d
}

func vacancy(id int, bytes int64) Vacancy {
	name := "old" + strconv.Itoa(id)
	return Vacancy{OSD: id, Open: true, Old: blank(name, id, bytes), Class: "hdd", StaleUUIDs: []string{name}}
}

func TestPair(t *testing.T) {
	ssd := func(d Disk) Disk { d.Media = "ssd"; return d }
	one, two := vacancy(1, 100), vacancy(2, 100)
	closed, lenient, retried, renamed, unlisted := two, one, one, one, two
	renamed.AllowRenamed, unlisted.AllowRenamed = true, true
	closed.Open, lenient.AllowSmaller, retried.Faulty = false, true, []string{"a"}
	alone := retried
	alone.Alone = true
	type (
		vs   = []Vacancy
		ds   = []Disk
		want = map[int]string
	)
	for name, tc := range map[string]struct {
		vacancies vs
		present   ds
		want      want
	}{
		"each bay keeps its OSD":      {vs{one, two}, ds{blank("a", 2, 100), blank("b", 1, 100)}, want{1: "b", 2: "a"}},
		"bay before a better fit":     {vs{one}, ds{blank("a", 8, 100), blank("b", 1, 200)}, want{1: "b"}},
		"bay of a draining OSD":       {vs{one, closed}, ds{blank("a", 2, 100)}, want{}},
		"one disk for two OSDs":       {vs{two, one}, ds{blank("a", 8, 100)}, want{1: "a"}},
		"two disks for two OSDs":      {vs{two, one}, ds{blank("a", 9, 100), blank("b", 8, 100)}, want{1: "b", 2: "a"}},
		"largest OSD first":           {vs{one, vacancy(2, 200)}, ds{blank("a", 8, 200)}, want{2: "a"}},
		"smallest disk that fits":     {vs{one}, ds{blank("a", 7, 200), blank("b", 8, 95), blank("c", 9, 94)}, want{1: "b"}},
		"too small, even in the bay":  {vs{one}, ds{blank("a", 1, 94)}, want{}},
		"smaller disk allowed":        {vs{lenient}, ds{blank("a", 1, 50)}, want{1: "a"}},
		"other media in the bay":      {vs{one}, ds{ssd(blank("a", 1, 100))}, want{1: "a"}},
		"other media elsewhere":       {vs{one}, ds{ssd(blank("a", 8, 100))}, want{}},
		"not blank":                   {vs{one}, ds{used(blank("a", 1, 100)), used(blank("b", 8, 100))}, want{}},
		"not selected":                {vs{one}, ds{blank("z", 1, 100)}, want{}},
		"new kernel name in the bay":  {vs{renamed}, ds{blank("z", 1, 100)}, want{1: "z"}},
		"new kernel name elsewhere":   {vs{renamed}, ds{blank("z", 8, 100)}, want{}},
		"old name was not listed":     {vs{unlisted}, ds{blank("z", 2, 100)}, want{}},
		"listed with another class":   {vs{one}, ds{blank("d", 8, 100)}, want{}},
		"Rook could take the faulty":  {vs{alone}, ds{blank("a", 1, 100), blank("b", 8, 100)}, want{}},
		"Rook has no other choice":    {vs{alone}, ds{blank("z", 1, 100), blank("b", 8, 100)}, want{1: "b"}},
		"faulty disk skipped":         {vs{retried}, ds{blank("a", 1, 100), blank("b", 8, 100)}, want{1: "b"}},
		"old disk unreadable":         {vs{one}, ds{used(one.Old), blank("a", 8, 100)}, want{}},
		"old disk under another name": {vs{one}, ds{used(blank("b", 9, 100), "old1"), blank("a", 1, 100)}, want{}},
		"old disk wiped for reuse":    {vs{one}, ds{one.Old}, want{1: "old1"}},
		"next to a healthy OSD":       {vs{one}, ds{used(blank("b", 9, 100), "x"), blank("a", 1, 100)}, want{1: "a"}},
		"next to a draining OSD":      {vs{closed, vacancy(3, 100)}, ds{blank("a", 3, 100)}, want{3: "a"}},
	} {
		selector := Selector{Devices: []Device{{Reference: "b", Class: "hdd"}, {Reference: "d", Class: "archive"}}}
		selector.Devices = append(selector.Devices, list("a", "c", "old1").Devices...)
		got := want{}
		for id, match := range Pair(tc.vacancies, tc.present, selector) {
			if match.Disk != nil {
				got[id] = match.Disk.Name
			}
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// The status tells the user to pull the stale disk, so it must never be the disk of another OSD.
func TestStaleDisk(t *testing.T) {
	v := vacancy(1, 100)
	v.StaleUUIDs = append(v.StaleUUIDs, "failed")
	for name, tc := range map[string]struct {
		disk Disk
		want bool
	}{
		"old disk":                       {used(v.Old, "old1"), true},
		"old disk unreadable":            {used(v.Old), true},
		"old disk with a damaged label":  {used(v.Old, ""), true},
		"unfinished OSD":                 {used(blank("a", 8, 100), "failed"), true},
		"old disk reused by another OSD": {used(v.Old, "other"), false},
		"another OSD in the bay":         {used(blank("a", 1, 100), "other"), false},
	} {
		match := Pair([]Vacancy{v}, []Disk{tc.disk, blank("b", 9, 100)}, Selector{All: true})[v.OSD]
		if (match.Stale != nil) != tc.want || (match.Disk == nil) != tc.want {
			t.Errorf("%s: got %+v, want stale: %t", name, match, tc.want)
		}
	}
}

func list(references ...string) (s Selector) {
	for _, reference := range references {
		s.Devices = append(s.Devices, Device{Reference: reference})
	}
	return s
}

func TestSelects(t *testing.T) {
	for want, selectors := range map[bool][]Selector{
		true: {
			{All: true}, {NameFilter: "^sd", PathFilter: "x"}, {PathFilter: "bay1$"}, {PathFilter: "^/dev/sdb"},
			list("sdb"), list("/dev/sdb"), list("sdc", bay(1)),
		},
		false: {
			{}, {All: true, NameFilter: "^nvme"}, {All: true, PathFilter: "bay2"}, {NameFilter: "("},
			{All: true, Devices: list("sdc").Devices}, {All: true, MetadataDevices: []string{"sdb"}},
		},
	} {
		for _, selector := range selectors {
			if selector.Selects(blank("sdb", 1, 1)) != want {
				t.Errorf("%+v: want %t", selector, want)
			}
		}
	}
	if loop := blank("loop0", 1, 1); (Selector{All: true}).Selects(loop) || !list("loop0").Selects(loop) {
		t.Error("a loop device must be selected only by name")
	}
}

func acme(serial string) Disk {
	d := blank("nvme1n1", 1, 100)
	d.ID, d.Serial = serial, serial
	d.Links = []string{
		byID + "nvme-eui." + serial[:1], byID + "nvme-ACME_" + serial + "_1", byID + "nvme-ACME_" + serial, bay(1),
	}
	return d
}

func TestSelectsSuccessor(t *testing.T) {
	for want, selectors := range map[bool][]Selector{
		true: {{All: true}, {NameFilter: "^nvme1n1$"}, {PathFilter: "by-id/nvme-ACME"}, list("nvme1n1"), list(bay(1))},
		false: {
			{}, list(byID + "nvme-ACME_OLD1"), list(byID + "nvme-eui.O"), list(byID+"unknown", bay(2)),
			{PathFilter: byID + "nvme-ACME_OLD1"},
		},
	} {
		for _, selector := range selectors {
			if selector.SelectsSuccessor(acme("OLD1")) != want {
				t.Errorf("%+v: want %t", selector, want)
			}
		}
	}
}

func TestRefusalNamesTheEntryToCommit(t *testing.T) {
	const link = byID + "nvme-ACME_NEW1"
	v := Vacancy{Open: true, Old: acme("OLD1"), AllowRenamed: true}
	for want, selector := range map[string]Selector{
		"change the entry " + byID + "nvme-ACME_OLD1 in F to " + link: list(byID + "nvme-ACME_OLD1"),
		"add the entry {name: " + link + "} to F":                     list(byID + "unknown"),
		"extend F to match " + link:                                   {PathFilter: byID + "nvme-ACME_OLD1"},
		"extend F to match nvme1n1":                                   {NameFilter: "^sd"},
		"set metadataDevice to a /dev/disk/by-id link":                {All: true, MetadataDevices: []string{link}},
	} {
		selector.Field = "F"
		match := Pair([]Vacancy{v}, []Disk{acme("NEW1")}, selector)[0]
		if len(match.Refused) != 1 || !strings.HasSuffix(match.Refused[0], want) {
			t.Errorf("got %+v, want %q", match, want)
		}
	}
}

// The status offers to wipe a leftover disk, so it must be one that the OSD could then use.
func TestLeftoverDisk(t *testing.T) {
	for name, tc := range map[string]struct {
		disk Disk
		want bool
	}{
		"in the bay": {blank("z", 1, 100), true}, "selected": {blank("a", 8, 100), true},
		"unrelated": {blank("z", 8, 100), false}, "too small": {blank("a", 1, 50), false},
	} {
		disk := used(tc.disk, "foreign")
		disk.Leftover = true
		if match := Pair([]Vacancy{vacancy(1, 100)}, []Disk{disk}, list("a"))[1]; match.Disk != nil ||
			(match.Leftover != nil) != tc.want {
			t.Errorf("%s: got %+v", name, match)
		}
	}
}

func TestInventoryFindsOnlyExactMatches(t *testing.T) {
	db := Volume{UUID: "db", Role: RoleDB, FSID: "f", OSD: "5", OSDUUID: "u"}
	inventory := Inventory{Disks: []Disk{{ID: "a"}, {ID: "b"}}, Volumes: []Volume{
		{UUID: "data", Role: RoleData, FSID: "f", OSD: "5", OSDUUID: "u"},
		{UUID: "other-cluster", Role: RoleDB, FSID: "g", OSD: "5", OSDUUID: "v"},
		{UUID: "other-osd", Role: RoleDB, FSID: "f", OSD: "6", OSDUUID: "w"},
		db,
	}}
	if got, _ := inventory.DBOf("f", 5); got != db {
		t.Errorf("DBOf: got %+v", got)
	}
	if got, _ := inventory.VolumeOf("u", RoleDB); got != db {
		t.Errorf("VolumeOf: got %+v", got)
	}
	if got, _ := inventory.Volume("db"); got != db {
		t.Errorf("Volume: got %+v", got)
	}
	if got, _ := inventory.Disk("b"); got.ID != "b" {
		t.Errorf("Disk: got %+v", got)
	}
}

func TestMediaOf(t *testing.T) {
	for want, got := range map[string]string{
		"hdd": MediaOf("sda", true), "ssd": MediaOf("sda", false), "nvme": MediaOf("nvme0n1", false),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestUsedDiskIsReportedIfItIsNew(t *testing.T) {
	v := vacancy(1, 100)
	v.Known = []string{"system", "osd.0"}
	owned := func(d Disk, owner string) Disk { d.Owner = owner; return used(d, "uuid") }
	for name, tc := range map[string]struct {
		disk Disk
		want string
	}{
		"one partition":          {used(blank("a", 8, 100)), "/dev/a is unavailable"},
		"OSD of another cluster": {used(blank("a", 8, 100), "foreign"), "/dev/a is unavailable"},
		"new OSD in another bay": {owned(blank("a", 8, 100), "osd.3"), "holds osd.3 of this cluster"},
		"new OSD in the bay":     {owned(blank("a", 1, 100), "osd.3"), "holds osd.3 of this cluster"},
		"replaced sibling":       {owned(blank("a", 8, 100), "osd.0"), ""},
		"was there before":       {used(blank("system", 8, 100)), ""},
		"not selected":           {used(blank("z", 8, 100)), ""},
	} {
		got := strings.Join(Pair([]Vacancy{v}, []Disk{tc.disk}, list("a", "system"))[1].Refused, "")
		if !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
