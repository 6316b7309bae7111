package workload

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// PinPodDefaults returns status.podDefaults, or nil until a node has started, so that a wrong default can be corrected.
func PinPodDefaults(snap observe.Snapshot) *v1beta2.PodDefaults {
	started := lists.Filter(snap.Nodes, hasStartedWorkload)
	if snap.Cluster.Status.PodDefaults != nil || len(started) == 0 {
		return snap.Cluster.Status.PodDefaults
	}

	recorded := podspec.RuntimeOf(started[0].Workload.Template().ObjectMeta)
	return &v1beta2.PodDefaults{
		Resources: v1beta2.PodDefaultsResources{
			Requests: recorded.Resources.Requests,
			Limits:   recorded.Resources.Limits,
		},
		AssignedUIDs:    recorded.AssignedUIDs,
		ShortRPCTimeout: render.HasShortRPCTimeout(started[0].Workload.Template()),
		SecurityContextsAsWritten: slices.ContainsFunc(started, func(node observe.Node) bool {
			return render.LacksSecurityDefaults(node.Workload.Template().Spec)
		}),
	}
}

func hasStartedWorkload(node observe.Node) bool { return node.Workload != nil && hasStarted(node) }

// setPodDefaults gives the input the operator's defaults, except for those that the cluster or a node keeps.
func setPodDefaults(in *render.Input, snap observe.Snapshot, operator podspec.Defaults) {
	in.Defaults = operator
	pinned := PinPodDefaults(snap)
	in.IsNew = pinned == nil
	if pinned != nil {
		in.Defaults.Runtime = podspec.Runtime{Resources: pinned.Resources.Requirements(), AssignedUIDs: pinned.AssignedUIDs}
		in.SecurityContextsAsWritten = pinned.SecurityContextsAsWritten
		in.KeepsShortRPCTimeout = pinned.ShortRPCTimeout
	}

	in.Started = map[string]render.Started{}
	for _, node := range lists.Filter(snap.Nodes, hasStartedWorkload) {
		in.Started[node.Name()] = render.Started{Template: *node.Workload.Template(), NeedsNewPod: needsNewPod(node)}
	}
}

// needsNewPod reports whether a restart was requested, or the node's image may be what keeps it from running: admission
// can refuse a Pod for its registry. One member of a pool is no reason to change the template of all.
func needsNewPod(node observe.Node) bool {
	if node.Pod != nil && node.Workload.Outdated(node.Pod) {
		return true
	}
	return !node.GarageNode.InPool() && (node.Pod == nil || pods.CannotPull(node.Pod))
}
