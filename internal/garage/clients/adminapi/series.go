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

// HidesFailedWrites reports whether the node runs Garage before 2.3. Those versions acknowledge a block that they could
// not write completely, as on a full disk, and keep the truncated file.
func (n NodeInfo) HidesFailedWrites() bool { return n.isBefore23() }

// StoresBucketRules reports whether UpdateBucket accepts lifecycle and CORS rules. Before 2.3, Garage ignores them.
func (n NodeInfo) StoresBucketRules() bool { return !n.isBefore23() }

// isBefore23 judges a build without a version number by its hostname, which GetNodeInfo reports since Garage 2.3.
func (n NodeInfo) isBefore23() bool {
	if version, known := n.Version.Get(); known {
		return version.Compare(Version{Major: 2, Minor: 3}) < 0
	}
	_, hasHostname := n.Hostname.Get()
	return commitBuild.MatchString(n.GarageVersion) && !hasHostname
}
