package replicas

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A server that crashes shortly after a purge can return with the purged messages. Its replica is then the fuller one,
// but the others are right. The counts of one observation cannot show that, so the caller names such servers.

// HasOnlySurplusOn reports whether the replicas differ only in that some of the servers have more than all the others.
func (g Group) HasOnlySurplusOn(servers []string) bool {
	if !LacksMessages(g.Reason) || len(g.Intact) == 0 {
		return false
	}

	isNamed := func(server string) bool { return slices.Contains(servers, server) }
	return lists.All(g.Intact, isNamed) && g.Without(g.Intact).Compare().Reason == ""
}

// WithPurgeMissedBy returns the group with the sides of its finding exchanged, if HasOnlySurplusOn is true.
func (g Group) WithPurgeMissedBy(servers []string) Group {
	if g.HasOnlySurplusOn(servers) {
		g.Finding = Finding{Reason: v1beta1.ReasonPurgeMissed, Damaged: g.Intact, Intact: g.Damaged}
	}
	return g
}

// WithoutMissedPurge returns the group without the replicas that have missed a purge. No other lacks their messages.
func (g Group) WithoutMissedPurge() Group {
	if g.Reason != v1beta1.ReasonPurgeMissed {
		return g
	}
	return g.Without(g.Damaged)
}
