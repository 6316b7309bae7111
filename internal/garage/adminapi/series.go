package adminapi

import (
	"fmt"
	"regexp"
)

var commitBuild = regexp.MustCompile(`^git:[0-9a-f]{7,40}(-modified)?$`)

// Series returns a name that two nodes share only if they run the same minor version, such as "2.3".
// A build that reports a commit instead of a version number, such as conda-forge's, is named by that commit.
// The result is false if the node reports neither.
func (n NodeInfo) Series() (string, bool) {
	if version, known := n.Version.Get(); known {
		return fmt.Sprintf("%d.%d", version.Major, version.Minor), true
	}
	if commitBuild.MatchString(n.GarageVersion) {
		return n.GarageVersion, true
	}
	return "", false
}
