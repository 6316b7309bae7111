package settled

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// formingTime is how long busy servers may take to start a new group and elect its first leader.
const formingTime = 10 * time.Second

// isNew reports whether a group was created within formingTime, by the server's clock.
func (a *Answer) isNew(created time.Time) bool {
	return !created.IsZero() && a.Start.Add(a.Uptime).Sub(created).Abs() < formingTime
}

// pollLimit returns the number of polls after which a check ends. It waits for longer if only new groups are unsettled.
func pollLimit(o Observation, v Verdict) int {
	if len(v.Groups) == 0 {
		return maxPolls
	}

	isNew := map[string]bool{}
	for _, answer := range responding(o.Servers) {
		for _, report := range answer.Reports {
			if report.IsNew {
				isNew[report.title()] = true
			}
		}
	}

	groups := v.Except(v.isSilent).Groups
	if len(groups) == 0 || slices.ContainsFunc(groups, func(g Unsettled) bool { return !isNew[g.Group] }) {
		return maxPolls
	}
	return int(formingTime / pollInterval)
}

// dropBriefProblems removes the streams and consumers from Groups that were healthy in the earlier poll, or did not
// exist. They are being created or deleted, or are electing a leader. A lasting problem shows in the next check, like
// one that begins just after this one.
func (v *Verdict) dropBriefProblems(earlier Verdict) {
	sameProcesses := maps.EqualFunc(v.Servers, earlier.Servers, func(a, b ServerFacts) bool { return a.ID == b.ID })
	if !sameProcesses || len(v.Down)+len(earlier.Down) > 0 {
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
