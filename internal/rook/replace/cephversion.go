package replace

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"
)

// firstKeepingRawID maps a major version of Ceph to its first release in which "ceph-volume raw prepare" can reuse the
// ID of a destroyed OSD. 18.2.0 lacks the option --osd-id (https://github.com/ceph/ceph/pull/52927), and 19.2.0 ignores
// it (https://github.com/ceph/ceph/pull/59604).
var firstKeepingRawID = map[uint]*version.Version{
	18: version.MustParseGeneric("18.2.1"),
	19: version.MustParseGeneric("19.2.1"),
}

// whyRawIDIsLost returns why a version of Ceph cannot give a raw OSD's ID to a new disk, or "". A build without a
// version number is none of the affected releases.
func whyRawIDIsLost(cephVersion string) string {
	running, err := version.ParseGeneric(cephVersion)
	if err != nil {
		return ""
	}

	fixed := firstKeepingRawID[running.Major()]
	if fixed == nil || running.AtLeast(fixed) {
		return ""
	}
	return fmt.Sprintf("Ceph %s cannot give the ID of a raw OSD to a new disk. Upgrade to Ceph %s or later.",
		running, fixed)
}
