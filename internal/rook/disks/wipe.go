package disks

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Baseline lists the disks that a Kubernetes node had before a swap. None of them is ever wiped.
type Baseline struct {
	Serials []string `json:"serials,omitempty"`
	// Final is true once the user has been asked to swap the disk. Until then, no disk counts as new.
	Final bool `json:"final,omitempty"`
}

// With returns the baseline with the disks added, unless it is Final.
func (b Baseline) With(present []Disk) Baseline {
	if b.Final {
		return b
	}
	serials := lists.Map(present, func(d Disk) string { return d.Serial })
	return Baseline{Serials: lists.Unique(slices.Concat(b.Serials, serials))}
}

// wipeRefusal returns why a disk that is not blank must not be wiped for the vacancy, or "" if its Findings decide. The
// reason follows the disk's name in a sentence.
func (v Vacancy) wipeRefusal(d Disk, selector Selector) string {
	switch {
	case d.IsPartition():
		return "is a partition"
	case d.Serial == "":
		return "has no serial number"
	case !v.Before.Final || slices.Contains(v.Before.Serials, d.Serial):
		return "may have been in the node before the swap"
	}

	wiped := d
	wiped.Blank = true
	return v.refusal(wiped, selector)
}

// Findings are the result of examining a used disk on its node. The zero value forbids a wipe.
type Findings struct {
	// Unique is true if the disk has the expected serial number, and no other disk of the node does.
	Unique bool `json:"unique"`
	// Local is false for a disk that is attached over a network.
	Local bool `json:"local"`
	// Idle is true if the disk could be opened exclusively, which covers its partitions.
	Idle bool `json:"idle"`
	// Read is true if every place for a label could be read, on the disk and on its partitions.
	Read bool `json:"read"`
	// HasFSID is true if one of those places mentions the ID of this Ceph cluster.
	HasFSID bool `json:"hasFSID"`
	// Labels has the OSD UUIDs in BlueStore labels and LUKS headers, not all of which name their cluster.
	Labels []string `json:"labels,omitempty"`
}

// IsBusy reports whether the disk was found, and the node is using it.
func (f Findings) IsBusy() bool { return f.Unique && f.Local && !f.Idle }

// Refusal returns why the disk must not be wiped, or "". foreign has the OSD UUIDs that are known to belong to no OSD
// of this Ceph cluster.
func (f Findings) Refusal(foreign []string) string {
	isForeign := func(uuid string) bool { return slices.Contains(foreign, uuid) }
	switch {
	case !f.Unique:
		return "its serial number does not identify exactly one disk"
	case !f.Local:
		return "it is attached over a network, so another host may be using it"
	case !f.Idle:
		return "it is in use"
	case !f.Read:
		return "it cannot be read"
	case f.HasFSID || !lists.All(f.Labels, isForeign):
		return "it has a label of this Ceph cluster"
	}
	return ""
}
