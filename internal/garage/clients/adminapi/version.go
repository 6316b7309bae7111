package adminapi

import (
	"cmp"
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Version is a version of Garage.
type Version struct{ Major, Minor, Patch int }

// String formats the version like "2.3.0".
func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch) }

// Compare returns -1, 0 or 1 if v is older than, equal to or newer than other.
func (v Version) Compare(other Version) int {
	return cmp.Or(cmp.Compare(v.Major, other.Major), cmp.Compare(v.Minor, other.Minor), cmp.Compare(v.Patch, other.Patch))
}

// KeepsOverwrittenObjects reports whether an overwrite that fails leaves the old or the new object. Before 2.6, it can
// delete both.
func (v Version) KeepsOverwrittenObjects() bool { return v.Compare(Version{Major: 2, Minor: 6}) >= 0 }

// numbers finds the version behind the prefix of a build.
var numbers = regexp.MustCompile(`[0-9]+\.[0-9]+\.[0-9]+`)

// ParseVersion extracts the version from a string such as "v2.3.0", "cargo:2.3.0" or "git:v2.3.0-1-gabc". The result is
// unknown if there is no three-part number. Callers must not treat an unknown version as an old one.
func ParseVersion(text string) fact.Fact[Version] {
	found, err := version.ParseGeneric(numbers.FindString(text))
	if err != nil {
		return fact.Unknown[Version](fmt.Sprintf("%.40q has no version in it", text))
	}
	return fact.Known(Version{Major: int(found.Major()), Minor: int(found.Minor()), Patch: int(found.Patch())})
}
