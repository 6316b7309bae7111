package rollout

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// checkNoDowngrade blocks if the node reports an earlier Garage minor version than it ran before or, without a
// record, than another node runs. It uses the reported version, because an image tag may not contain one. A node that
// has simply not been upgraded yet does not count.
func (in Input) checkNoDowngrade(node Node) wait.Wait {
	if !node.Reachable {
		return wait.Wait{} // other checks report an unreachable node
	}

	least, recorded := node.Ran.Get()
	var peerVersions []string
	for _, other := range in.Nodes {
		version, known := other.Runs.Get()
		if !known || other.Name == node.Name {
			continue
		}
		peerVersions = append(peerVersions, fmt.Sprintf("%s runs %s", other.Name, version))
		if !recorded && version.Compare(least) > 0 {
			least = version
		}
	}

	if least == (adminapi.Version{}) {
		return wait.Wait{} // no version to compare with
	}

	has := "an unknown Garage version, because " + node.Runs.Why()
	if runs, known := node.Runs.Get(); known {
		sameOrNewerMinor := runs.Major == least.Major && runs.Minor >= least.Minor
		if runs.Major > least.Major || sameOrNewerMinor {
			return wait.Wait{}
		}
		has = "Garage " + runs.String()
	}

	return GateDowngrade.Closedf("it runs %s, after %s (%s): Garage cannot be downgraded to an earlier minor version",
		has, least, msgfmt.Names(peerVersions)).
		On(node.Name).With(wait.EditSpec(fmt.Sprintf("Set spec.image to %d.%d or newer", least.Major, least.Minor)))
}
