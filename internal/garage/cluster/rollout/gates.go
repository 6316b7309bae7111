package rollout

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Gate names, in evaluation order.
const (
	GateSuspended  = "NotSuspended"
	GateLayout     = "LayoutSettled"
	GatePVCs       = "PVCsRetained"
	GateLimits     = "LimitsFit"
	GateIdentified = "NodesIdentified"
	GatePods       = "PodsReady"
	GateHealthy    = "ClusterHealthy"
)

// view is the input for evaluating the gates of one node.
type view struct {
	Input
	node Node
	now  time.Time
	// unhealthy explains why the cluster is unhealthy, if it is.
	unhealthy string
	// without names the node if the gates must ignore its own state: it is unready, or the cluster is unhealthy during
	// its step. Readiness only shows that a port is open, so a template that makes Garage unresponsive could otherwise
	// never be corrected.
	without string
}

func (in Input) viewFor(node Node, now time.Time) view {
	v := view{Input: in, node: node, now: now, unhealthy: health.Why(in.Members, "")}
	if node.unready() || in.Journal != nil && v.unhealthy != "" {
		v.without = node.Name
	}
	return v
}

// checks returns the gates that apply to the node. Suspension always applies, and is the only gate for a node without
// an ID. If the node is down or no layout exists, only its PVCs are checked in addition. That includes during a drain,
// which would otherwise deadlock with the rollout. In all other cases every gate applies.
func (v view) checks() []gates.Check[view] {
	switch {
	case v.node.fresh():
		return []gates.Check[view]{{Name: GateSuspended, Blocks: suspended}}
	case v.node.down(), v.noLayoutConfirmed() && !v.node.Predecessor:
		return []gates.Check[view]{{Name: GateSuspended, Blocks: suspended}, {Name: GatePVCs, Blocks: pvcsRetained}}
	}
	return []gates.Check[view]{
		{Name: GateSuspended, Blocks: suspended},
		{Name: GateLayout, Blocks: otherOperation},
		{Name: GatePVCs, Blocks: pvcsRetained},
		{Name: GateLimits, Blocks: func(v view) (string, bool) { return v.node.LimitProblem, v.node.LimitProblem != "" }},
		{Name: GateIdentified, Blocks: identified},
		{Name: GatePods, Blocks: podsReady},
		{Name: GateHealthy, Blocks: healthyTwice},
	}
}

// noLayoutConfirmed reports whether every node with an ID confirms that no layout exists. No data is stored yet, and
// the first layout may be waiting for this rollout.
func (v view) noLayoutConfirmed() bool {
	for _, member := range v.Members {
		if report, known := member.Report.Get(); !known && member.ID != "" || report.Layout.Version > 0 {
			return false
		}
	}
	return len(v.Members) > 0
}

// suspended blocks while the user has suspended the node.
func suspended(v view) (string, bool) { return v.node.Suspended, v.node.Suspended != "" }

// otherOperation blocks while the arbiter gives priority to a drain or a layout change.
func otherOperation(v view) (string, bool) { return v.Blocked, v.Blocked != "" }

// pvcsRetained blocks if the node's PVCs would not outlive its Pod.
func pvcsRetained(v view) (string, bool) { return v.node.PVCProblem, v.node.PVCProblem != "" }

// identified blocks while any node has an identity conflict or has not confirmed its node ID.
func identified(v view) (string, bool) {
	var why []string
	for _, node := range v.Nodes {
		switch {
		case node.IdentityConflict != "":
			why = append(why, node.Name+": "+node.IdentityConflict)
		case node.Name == v.without, node.Ignored:
		case !node.Current:
			why = append(why, node.Name+": its current Pod has not confirmed the recorded node ID")
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// podsReady blocks while any Pod is missing, terminating or unready.
func podsReady(v view) (string, bool) {
	var why []string
	for _, node := range v.Nodes {
		switch {
		case node.Name == v.without, node.Ignored:
		case node.Pod == nil:
			why = append(why, node.Name+" has no Pod")
		case node.Pod.Terminating:
			why = append(why, "the Pod of "+node.Name+" is stopping")
		case !node.Pod.Ready:
			why = append(why, msgfmt.Because("the Pod of "+node.Name+" is not ready", node.Pod.Why))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// healthyTwice blocks until two observations a few seconds apart have found the cluster healthy. If the node itself is
// already unavailable, one observation of the others is enough, because replacing it removes no working replica.
func healthyTwice(v view) (string, bool) {
	why := v.unhealthy
	if v.without != "" {
		why = health.Why(v.Members, v.without)
	}
	if why != "" {
		return why, true
	}
	if v.without == "" && (v.HealthySince.IsZero() || v.now.Sub(v.HealthySince) < health.StablePeriod) {
		return fmt.Sprintf("the cluster is healthy and must stay healthy for %s", health.StablePeriod), true
	}
	return "", false
}

// timeUntilStable returns how much longer the cluster must stay healthy, or 0 if it is unhealthy.
func (v view) timeUntilStable() time.Duration {
	switch {
	case v.unhealthy != "":
		return 0
	case v.HealthySince.IsZero():
		return health.StablePeriod
	}
	return max(v.HealthySince.Add(health.StablePeriod).Sub(v.now), 0)
}
