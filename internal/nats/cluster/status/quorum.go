package status

import (
	"cmp"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// electionTime is how long ready servers may lack a quorum before Ready reports it. An election takes seconds.
const electionTime = 30 * time.Second

// whyNoQuorum returns why the responding servers have no quorum, or "". Pod readiness does not show a partition.
func whyNoQuorum(r Report, next v1beta1.NatsClusterStatus) string {
	members := countMembers(next)
	if !r.Settled.Known || members < 2 || next.NeverReady != nil {
		return ""
	}

	if r.Cluster.Spec.JetStream != nil {
		if r.Settled.MetaLeader != "" || mostFollowALeader(r) {
			return ""
		}
		return "the meta group has no leader"
	}

	for _, process := range r.Settled.Servers {
		if isMajority(process.Remotes+1, members) { // its peers and itself
			return ""
		}
	}
	return "no server has routes to a majority"
}

// mostFollowALeader reports whether most responding servers name a meta leader, which may not respond itself.
func mostFollowALeader(r Report) bool {
	followers := 0
	for _, process := range r.Settled.Servers {
		if process.KnowsMetaLeader {
			followers++
		}
	}
	return isMajority(followers, len(r.Settled.Servers))
}

func isMajority(count, total int) bool { return 2*count > total }

// noQuorumSince returns status.noQuorumSince.
func noQuorumSince(r Report, next v1beta1.NatsClusterStatus, now time.Time) *metav1.Time {
	if whyNoQuorum(r, next) == "" {
		return nil
	}
	return cmp.Or(next.NoQuorumSince, new(metav1.NewTime(now.Truncate(time.Second))))
}

// withQuorum makes a true Ready condition false if the servers have had no quorum for longer than an election. It
// becomes unknown if none of them has answered for that long.
func withQuorum(ready metav1.Condition, r Report, next v1beta1.NatsClusterStatus, now time.Time) metav1.Condition {
	if ready.Status != metav1.ConditionTrue || next.NoQuorumSince == nil ||
		now.Sub(next.NoQuorumSince.Time) < electionTime {
		return ready
	}

	if len(r.Settled.Servers) == 0 { // the Pods are ready, so clients may well work
		return condition(ready.Type, metav1.ConditionUnknown, v1beta1.ReasonObservationFailed,
			ready.Message+", but none answers the controller. Check that it can reach their monitoring port.")
	}

	advice := "Check that the servers can reach each other on port 6222."
	if r.Cluster.Spec.Gateway != nil {
		advice += " In a supercluster, also see GatewaysConnected."
	}
	why := msgfmt.Because(whyNoQuorum(r, next), msgfmt.Reasons(r.missingRoutes()))
	return condition(ready.Type, metav1.ConditionFalse, v1beta1.ReasonQuorumUnavailable,
		ready.Message+", but "+why+". "+advice)
}

// countMembers returns the number of servers that count towards the quorum. Servers that are being added to a running
// cluster do not count until they have started.
func countMembers(next v1beta1.NatsClusterStatus) int {
	return lists.Count(next.Servers, func(entry v1beta1.ServerStatus) bool {
		return wasSeenRunning(entry) || next.Version == ""
	})
}
