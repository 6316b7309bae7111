package workload

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
)

// setLauncher gives the input what it needs to choose each workload's launcher.
func setLauncher(in *render.Input, snap observe.Snapshot, operatorImage string, now time.Time) {
	in.OperatorImage = operatorImage
	in.Deployed = map[string]render.Deployed{}
	for _, node := range snap.Nodes {
		if node.Workload == nil {
			continue
		}
		in.Deployed[node.Name()] = render.Deployed{
			Template:  node.Workload.Template().Annotations,
			Pool:      node.GarageNode.Spec.NodeLocalPoolName,
			Pod:       node.Pod,
			Unchanged: now.Sub(lastTransition(node.Pod)),
			Restarts:  node.NeedsRestart() && !node.GarageNode.InPool(), // a new template would restart the whole pool
			IsRefused: scheduling.IsRefusedByPolicy(snap.Cluster.Status.Waits, node.Name()),
		}
	}
}

// lastTransition returns when a condition of the Pod, which may be nil, has last changed. For a Pod that waits for its
// first image, that is when its volumes were mounted.
func lastTransition(pod *corev1.Pod) (last time.Time) {
	if pod == nil {
		return last
	}
	for _, condition := range pod.Status.Conditions {
		if condition.LastTransitionTime.After(last) {
			last = condition.LastTransitionTime.Time
		}
	}
	return last
}

// LauncherWarnings names the nodes that run without the launcher because it has failed.
func LauncherWarnings(snap observe.Snapshot) []string {
	names := snap.Nodes.NamesWhere(func(node observe.Node) bool {
		return node.Pod != nil && node.Pod.Annotations[render.AnnotationLauncherFailed] != ""
	})
	if len(names) == 0 {
		return nil
	}
	return []string{"The operator's image did not run in the Pod of " + msgfmt.Names(names) + ", so Garage has the " +
		"container runtime's limit of open files. Make that image available there, allow it 256Mi of " +
		"ephemeral storage, and request a restart"}
}
