package adminapi

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"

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

var numbers = regexp.MustCompile(`([0-9]+)\.([0-9]+)\.([0-9]+)`)

// ParseVersion extracts the version from a string such as "v2.3.0", "cargo:2.3.0" or "git:v2.3.0-1-gabc". The result is
// unknown if there is no three-part number. Callers must not treat an unknown version as an old one.
func ParseVersion(text string) fact.Fact[Version] {
	unknown := fact.Unknown[Version](fmt.Sprintf("%.40q has no version in it", text))
	found := numbers.FindStringSubmatch(text)
	if found == nil {
		return unknown
	}

	var v Version
	for i, into := range []*int{&v.Major, &v.Minor, &v.Patch} {
		var err error
		*into, err = strconv.Atoi(found[i+1])
		if err != nil {
			return unknown
		}
	}
	return fact.Known(v)
}
