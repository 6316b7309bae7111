package status

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// pressurePercent is the disk usage from which StoragePressure is True.
	pressurePercent = 90
	freeSpaceHint   = "Expand the volume, add nodes or delete objects."
)

// rootCause returns the first known reason why nodes are not ready, or "".
func (r Report) rootCause(next v1beta2.GarageClusterStatus) string {
	for _, node := range r.nodes() {
		if problem := r.PodProblems[node.Name()]; problem != "" {
			return "The Pod of " + node.Name() + " is not running: " + problem
		}
		if problem := r.checkDiskSpace(node); problem.Blocks() {
			return wait.Describe(problem)
		}
	}

	if r.Cluster.IsEdge() || r.Cluster.IsFederated() { // other clusters have a part in the layout
		causes := append(r.edgeConditions(), r.topology())
		return lists.FirstOrZero(causes, func(c metav1.Condition) bool { return c.Status == metav1.ConditionFalse }).Message
	}
	factor := render.Factor(r.Cluster)
	if !next.HasLayout() && ptr.Deref(next.Replicas, 0) < factor {
		return fmt.Sprintf("Replication factor %d needs at least %d nodes. Add nodes or lower spec.replication.factor.",
			factor, factor)
	}
	return ""
}

// checkDiskSpace is closed if a volume of the node is full.
func (r Report) checkDiskSpace(node observe.Node) wait.Wait {
	process, _ := r.Processes.Of(node.Name()).Get()
	if volume := process.FullDisk(); volume != "" {
		return gateDisk.Closedf("The %s volume of %s is full, so writes to it fail", volume, node.Name()).
			On(node.Name()).With(wait.EditSpec(freeSpaceHint))
	}
	return wait.Wait{}
}

// storagePressure builds the StoragePressure condition from the usage in the node statuses, which does not flap.
func (r Report) storagePressure(nodes map[string]v1beta1.GarageNodeStatus) metav1.Condition {
	var volumes, cramped []string
	for _, node := range r.nodes() {
		if observe.MetadataUsage(node) > 0 && r.snapshot().LacksSnapshotRoom(node, nodes[node.Name()]) {
			cramped = append(cramped, node.Name())
		}
		check := func(volume string, usage *v1beta1.Partition) {
			if usage != nil && ptr.Deref(usage.UsedPercent, 0) >= pressurePercent {
				volumes = append(volumes, node.Name()+" ("+volume+")")
			}
		}
		check("metadata", nodes[node.Name()].MetadataPartition)
		check("data", nodes[node.Name()].DataPartition)
	}

	var problems []string
	if len(volumes) > 0 {
		problems = append(problems,
			fmt.Sprintf("At least %d%% full: %s. %s", pressurePercent, msgfmt.Names(volumes), freeSpaceHint))
	}
	if len(cramped) > 0 {
		problems = append(problems, "Metadata snapshots may not fit on the volume of "+msgfmt.Names(cramped)+
			". Expand it, or set storage.metadataAutoSnapshotInterval to never.")
	}

	if full := lists.Filter(r.waits, func(w common.Wait) bool { return w.Gate == gateDisk.Name }); len(full) > 0 {
		return condition(v1beta2.ConditionStoragePressure, metav1.ConditionTrue, v1beta2.ReasonDiskFull, wait.Message(full))
	}
	if len(problems) > 0 {
		return condition(v1beta2.ConditionStoragePressure, metav1.ConditionTrue, v1beta2.ReasonLowDiskSpace,
			strings.Join(problems, " "))
	}
	return condition(v1beta2.ConditionStoragePressure, metav1.ConditionFalse, v1beta2.ReasonSufficientDiskSpace,
		fmt.Sprintf("No node reports a volume that is %d%% full.", pressurePercent))
}
