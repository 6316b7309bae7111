package disks

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// minSizePercent tolerates the small differences between models of one nominal size.
const minSizePercent = 95

// A Vacancy is an OSD whose disk is being replaced.
type Vacancy struct {
	OSD int
	// Open is false while the OSD cannot accept a disk. Its bay is still reserved.
	Open bool
	Old  Disk
	// Class is the OSD's CRUSH device class.
	Class string
	// StaleUUIDs are the UUIDs that the OSD ID has had. No disk may still carry one, because Rook would find two OSDs
	// with the same ID.
	StaleUUIDs []string
	// Known has the IDs and the owners of the disks that the node had at the time of the request.
	Known []string
	// Before has the disks that must not be wiped. WipeSerial is the one that the user has agreed to wipe, or "".
	Before     Baseline
	WipeSerial string
	// Faulty lists the IDs of disks on which provisioning has failed for good.
	Faulty       []string
	AllowSmaller bool
	// AllowRenamed accepts a disk in the old disk's bay if the selector matches the old disk's kernel name.
	AllowRenamed bool
	// Alone accepts a disk only if there is no other that Rook could prepare in its place.
	Alone bool
}

// A Match is the result of pairing for one vacancy.
type Match struct {
	// Disk is the disk to provision, if there is one.
	Disk *Disk
	// Stale is a disk that must be removed or wiped first.
	Stale *Disk
	// Leftover is a disk that would be chosen if it had no leftover labels.
	Leftover *Disk
	// Used is a disk that came with the swap, and would be chosen if it were blank.
	Used *Disk
	// Refused explains why disks that look like replacements were not chosen.
	Refused []string
	// Smaller is true if AllowSmaller would accept one of them.
	Smaller bool
	// Owner names the OSD that is on one of them.
	Owner string
}

// Pair assigns blank, selected disks to the open vacancies of one Kubernetes node, and returns the matches by OSD ID.
//
// A disk in the bay of a vacancy belongs to that vacancy. Other disks must have the old disk's media type. The largest
// vacancy chooses first and takes the smallest disk that fits.
func Pair(vacancies []Vacancy, present []Disk, selector Selector) map[int]Match {
	vacancies = slices.SortedFunc(slices.Values(vacancies), func(a, b Vacancy) int {
		return cmp.Or(cmp.Compare(b.Old.Bytes, a.Old.Bytes), cmp.Compare(a.OSD, b.OSD))
	})

	free := slices.SortedFunc(slices.Values(present), func(a, b Disk) int {
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Bay(), b.Bay()), cmp.Compare(a.Name, b.Name))
	})

	free = slices.DeleteFunc(free, func(d Disk) bool {
		return slices.ContainsFunc(vacancies, func(v Vacancy) bool { return v.isInBay(d) })
	})

	matches := map[int]Match{}
	for _, v := range vacancies {
		if !v.Open {
			continue
		}
		match := v.choose(present, free, selector)
		if match.Disk != nil {
			free = slices.DeleteFunc(free, func(d Disk) bool { return d.ID == match.Disk.ID })
		}
		matches[v.OSD] = match
	}
	return matches
}

// choose returns the first disk that suits the vacancy, starting with the one in its bay, or the reasons why none does.
func (v Vacancy) choose(present, free []Disk, selector Selector) (match Match) {
	if stale, found := lists.Lookup(present, v.isStale); found {
		return Match{Stale: &stale}
	}

	free = lists.Filter(free, func(d Disk) bool { return v.isCandidate(d, selector) })
	isNextToPlace := func(d Disk) bool { return v.isInBay(d) && !v.isInPlace(d) }
	free = slices.Concat(lists.Filter(present, v.isInPlace), lists.Filter(present, isNextToPlace), free)

	for _, d := range lists.Filter(free, func(d Disk) bool { return v.considers(d, selector) }) {
		if v.refusal(d, selector) == "" {
			return v.accept(d, free, selector)
		}
		match.addRefused(v, d, selector)
	}
	return match
}

// addRefused records why a disk does not suit the vacancy, and what would change that.
func (m *Match) addRefused(v Vacancy, d Disk, selector Selector) {
	lenient := v
	lenient.AllowSmaller = true
	refusal := v.refusal(d, selector)
	m.Smaller = m.Smaller || lenient.refusal(d, selector) == ""
	m.Owner = cmp.Or(m.Owner, d.Owner)
	if m.Leftover == nil && v.needsOnlyAWipe(d, selector) {
		m.Leftover = &d
	}

	if d.Used {
		switch obstacle := v.wipeRefusal(d, selector); obstacle {
		case "":
			if m.Used == nil || d.Serial == v.WipeSerial {
				m.Used = &d
			}
		case refusal: // the contents are not the cause
		default:
			refusal += ", and Holdfast does not erase it, because it " + obstacle
			m.Smaller = m.Smaller || lenient.wipeRefusal(d, selector) == ""
		}
	}
	m.Refused = append(m.Refused, d.Path()+" "+refusal)
}

// accept returns the match for a suitable disk, unless the vacancy is Alone and Rook could prepare another.
func (v Vacancy) accept(d Disk, free []Disk, selector Selector) Match {
	isRival := func(other Disk) bool { return other.ID != d.ID && other.Blank && selector.Selects(other) }
	if rival, found := lists.Lookup(free, isRival); found && v.Alone {
		return Match{Refused: []string{d.Path() + " fits, but Rook could use " + rival.String() + " until it is removed"}}
	}
	return Match{Disk: &d}
}

// isCandidate reports whether a disk in another bay looks like a replacement.
func (v Vacancy) isCandidate(d Disk, selector Selector) bool {
	if d.Blank || d.Leftover {
		return true
	}
	isNew := v.Known != nil && !slices.Contains(v.Known, d.ID) && !slices.Contains(v.Known, d.Owner)
	return isNew && selector.Selects(d)
}

// needsOnlyAWipe reports whether only leftover labels rule out the disk. That is never true of an existing OSD whose
// first block is damaged.
func (v Vacancy) needsOnlyAWipe(d Disk, selector Selector) bool {
	isMeant := v.isInPlace(d) || selector.Selects(d)
	return isMeant && d.Leftover && d.Owner == "" && v.misfit(d, selector) == ""
}

// isInBay reports whether d is the disk in the old disk's bay, or one of its partitions.
func (v Vacancy) isInBay(d Disk) bool {
	bay := strings.TrimSuffix(v.Old.Bay(), v.Old.LinkSuffix())
	return slices.Contains(d.Links, bay+d.LinkSuffix())
}

// isInPlace reports whether d has the bay and the partition number of the old device.
func (v Vacancy) isInPlace(d Disk) bool { return v.isInBay(d) && d.Partition == v.Old.Partition }

// considers reports whether the device could be meant for the OSD. A device of size zero has no disk, as in the middle
// of a swap. Only an OSD that had a partition gets one, and the rest of the disk around that partition is not worth a
// message.
func (v Vacancy) considers(d Disk, selector Selector) bool {
	if d.Bytes == 0 {
		return false
	}
	if !v.Old.IsPartition() {
		return !d.IsPartition()
	}
	_, listed := selector.entry(d)
	isUsedAsAWhole := d.Used && !d.IsPartition() && !d.Unread
	return d.Blank || d.Leftover || isUsedAsAWhole || listed || v.isInPlace(d)
}

// isStale reports whether the disk may still carry a label of the vacancy's OSD ID.
func (v Vacancy) isStale(d Disk) bool {
	// The old disk may have been wiped and given to another OSD. A damaged label has an empty UUID.
	identified := slices.ContainsFunc(d.OSDs, func(uuid string) bool { return uuid != "" })
	isUnidentifiedOldDisk := d.ID == v.Old.ID && !d.Blank && !identified
	hasStaleUUID := slices.ContainsFunc(d.OSDs, func(uuid string) bool { return slices.Contains(v.StaleUUIDs, uuid) })
	return isUnidentifiedOldDisk || hasStaleUUID
}

// refusal returns the reason why the disk cannot fill the vacancy, or "" if it can.
func (v Vacancy) refusal(d Disk, selector Selector) string {
	misfit := v.misfit(d, selector)
	switch {
	case d.Owner != "":
		return "holds " + d.Owner + " of this cluster, and must stay as it is"
	case slices.Contains(v.Faulty, d.ID):
		return "failed provisioning"
	case !d.Blank:
		return "is unavailable: " + d.Unavailable
	case misfit != "":
		return misfit
	case selector.Selects(d):
		return ""
	case v.AllowRenamed && v.isInPlace(d) && selector.Selects(Disk{Name: v.Old.Name}):
		return ""
	}
	return "is not selected by the CephCluster: to use it, " + selector.Edit(v.Old, d)
}

// misfit returns the reason why the disk would not suit the OSD even if it were blank and selected, or "".
func (v Vacancy) misfit(d Disk, selector Selector) string {
	entry, listed := selector.entry(d)
	switch {
	case selector.isForMetadata(d):
		return "is configured as a metadata device: if the names have changed, set metadataDevice to a /dev/disk/by-id link"
	case v.Old.IsPartition() && !d.IsPartition() && !listed: // the user may be about to partition it
		return "is a whole disk: create a partition on it, or name the disk in the CephCluster's list of devices"
	case !v.AllowSmaller && d.Bytes*100 < v.Old.Bytes*minSizePercent:
		return "is smaller than the old disk"
	case v.isInBay(d):
		return ""
	case d.Media != v.Old.Media:
		return "is " + d.Media + ", but the old disk was " + v.Old.Media
	case entry.Class != "" && entry.Class != v.Class:
		return "is configured for device class " + entry.Class
	}
	return ""
}
