package settled

import (
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// dropBriefProblems removes the streams and consumers from Groups that were healthy in the earlier poll, or did not
// exist. They are being created or deleted, or are electing a leader. A lasting problem shows in the next check, like
// one that begins just after this one.
func (v *Verdict) dropBriefProblems(earlier Verdict) {
	sameProcesses := maps.EqualFunc(v.Servers, earlier.Servers, func(a, b ServerFacts) bool { return a.ID == b.ID })
	if !sameProcesses || len(v.Silent)+len(v.Down)+len(earlier.Down) > 0 {
		return
	}

	wasUnsettled := map[string]bool{}
	for _, g := range earlier.Groups {
		wasUnsettled[g.Group] = true
	}

	v.Groups = slices.DeleteFunc(v.Groups, func(g Unsettled) bool {
		// A dispute comes from the health checks, which the earlier poll may have lacked.
		canBeBrief := g.Group != kindMeta && g.Reason != v1beta1.ReasonMembersOffline && len(g.Disputed) == 0
		return canBeBrief && !wasUnsettled[g.Group]
	})
}
