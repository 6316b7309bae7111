package rollout

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// older says that the node's process is of an earlier minor version than the node has run, or, where nothing is on record, than another
// one runs; empty when it is not. The image's tag need not tell (package render), so the process is asked. A node that has always run an
// earlier version than others, such as those that wait for the first one's trial, is none: nothing of it goes back.
func (w World) older(node Node) string {
	if !node.Answers {
		return "" // which is for others to say
	}
	least, recorded := node.Ran.Get()
	var told []string
	for _, other := range w.Nodes {
		version, known := other.Runs.Get()
		if !known || other.Name == node.Name {
			continue
		}
		told = append(told, fmt.Sprintf("%s runs %s", other.Name, version))
		if !recorded && version.Compare(least) > 0 {
			least = version
		}
	}
	if least == (adminapi.Version{}) {
		return "" // nobody has a version that could be gone back from
	}
	has := "a version of Garage that is not known, since " + node.Runs.Why()
	if runs, known := node.Runs.Get(); known {
		if runs.Major > least.Major || runs.Major == least.Major && runs.Minor >= least.Minor {
			return ""
		}
		has = "Garage " + runs.String()
	}
	return fmt.Sprintf("it runs %s, after %s (%s): a store cannot go back to an earlier minor version, and a spec.image of %d.%d or a newer one goes on with this node",
		has, least, msgfmt.Names(told), least.Major, least.Minor)
}
