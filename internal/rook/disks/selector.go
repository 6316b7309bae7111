package disks

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Selector is the device selection of a CephCluster for one Kubernetes node. The first of Devices, NameFilter,
// PathFilter and All that is set applies.
type Selector struct {
	Devices                []Device
	NameFilter, PathFilter string
	All                    bool
	// MetadataDevices are never used for data.
	MetadataDevices []string
	// Split is true if the node's disks hold several OSDs each.
	Split bool
	// Field is the path of the CephCluster's setting that applies, such as "spec.storage.devices".
	Field string
}

// A Device is an entry of a device list.
type Device struct {
	Reference string
	// Class is the entry's CRUSH device class, if it sets one.
	Class string
	// Split is true if the disk holds several OSDs.
	Split bool
}

// Selects reports whether Rook would create an OSD on the disk if it were blank.
func (s Selector) Selects(d Disk) bool {
	switch {
	case s.isForMetadata(d):
		return false
	case len(s.Devices) > 0:
		_, listed := s.entry(d)
		return listed
	case strings.HasPrefix(d.Name, "loop"):
		return false // Rook uses a loop device only if it is listed
	case s.NameFilter != "":
		return matchesAny(s.NameFilter, d.Name)
	case s.PathFilter != "":
		return matchesAny(s.PathFilter, d.Path()) || matchesAny(s.PathFilter, d.Links...)
	}
	return s.All
}

func (s Selector) isForMetadata(d Disk) bool {
	return slices.ContainsFunc(s.MetadataDevices, d.IsNamed)
}

func (s Selector) entry(d Disk) (Device, bool) {
	return lists.Lookup(s.Devices, func(device Device) bool { return d.IsNamed(device.Reference) })
}

func matchesAny(pattern string, names ...string) bool {
	compiled, err := regexp.Compile(pattern)
	return err == nil && slices.ContainsFunc(names, compiled.MatchString)
}

// Splits reports whether the disk is configured to hold several OSDs.
func (s Selector) Splits(d Disk) bool {
	if entry, listed := s.entry(d); listed {
		return entry.Split
	}
	return s.Split
}

// SelectsSuccessor reports whether the selector would match a disk of the same model in the place of old.
func (s Selector) SelectsSuccessor(old Disk) bool {
	successor := Disk{Name: old.Name}
	for _, link := range old.Links {
		if strings.HasPrefix(link, byPath) {
			successor.Links = append(successor.Links, link)
		} else if old.hasSerialIn(link) {
			successor.Links = append(successor.Links, strings.ReplaceAll(link, old.Serial, "UNKNOWN"))
		}
	}
	return s.Selects(successor)
}

// Edit returns the change to the CephCluster that selects d instead of old, as an imperative clause.
func (s Selector) Edit(old, d Disk) string {
	// Changing the entry keeps its settings. A kernel name or a bay could meanwhile refer to another disk.
	entry, listed := lists.Lookup(s.Devices, func(device Device) bool {
		reference := device.Reference
		hasOldSerial := old.Serial != "" && strings.HasSuffix(reference, old.Serial)
		return strings.HasPrefix(reference, byID) && (old.IsNamed(reference) || hasOldSerial)
	})

	switch {
	case listed:
		return fmt.Sprintf("change the entry %s in %s to %s", entry.Reference, s.Field, d.StableName())
	case len(s.Devices) == 0 && s.NameFilter != "":
		return fmt.Sprintf("extend %s to match %s", s.Field, d.Name)
	case len(s.Devices) == 0 && s.PathFilter != "":
		return fmt.Sprintf("extend %s to match %s", s.Field, d.StableName())
	}
	return fmt.Sprintf("add the entry {name: %s} to %s", d.StableName(), s.Field)
}
