package disks

import (
	"regexp"
	"slices"
	"strings"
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
}

// A Device is an entry of a device list.
type Device struct {
	Reference string
	// Class is the entry's CRUSH device class, if it sets one.
	Class string
}

// Selects reports whether Rook would create an OSD on the disk if it were blank.
func (s Selector) Selects(d Disk) bool {
	switch {
	case slices.ContainsFunc(s.MetadataDevices, d.IsNamed):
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

func (s Selector) entry(d Disk) (Device, bool) {
	return find(s.Devices, func(device Device) bool { return d.IsNamed(device.Reference) })
}

func matchesAny(pattern string, names ...string) bool {
	compiled, err := regexp.Compile(pattern)
	return err == nil && slices.ContainsFunc(names, compiled.MatchString)
}

var identityLink = regexp.MustCompile(`^/dev/disk/by-(id|uuid)/`)

// CanSelectReplacement reports whether the selector could match a disk that replaces old. It returns false only if
// every reference names the identity of the old disk or another disk that is in use.
func (s Selector) CanSelectReplacement(old Disk, present []Disk) bool {
	if len(s.Devices) == 0 {
		return s.All || s.NameFilter != "" || s.PathFilter != ""
	}
	return slices.ContainsFunc(s.Devices, func(device Device) bool {
		if old.IsNamed(device.Reference) || old.Serial != "" && strings.HasSuffix(device.Reference, old.Serial) {
			return !identityLink.MatchString(device.Reference)
		}
		return !slices.ContainsFunc(present, func(d Disk) bool { return d.IsNamed(device.Reference) && !d.Blank })
	})
}
