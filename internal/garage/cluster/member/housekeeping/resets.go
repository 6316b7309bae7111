package housekeeping

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// recordedResets returns the variables that the operator has set on the node, with the value to which each returns. An
// entry of the annotation is "name=value", or only the name if the value is Garage's default.
func recordedResets(node observe.Node) map[string]string {
	resets := map[string]string{}
	for entry := range strings.SplitSeq(node.GarageNode.Annotations[v1beta2.AnnotationTunedWorkers], ",") {
		variable, value, _ := strings.Cut(entry, "=")
		if byDefault, known := workerDefaults[variable]; known {
			resets[variable] = cmp.Or(value, byDefault)
		}
	}
	return resets
}

// withResets returns the desired values, and the reset of each other variable that the operator has set on the node.
func withResets(desired map[string]string, cluster *v1beta2.GarageCluster, node observe.Node) map[string]string {
	wanted := recordedResets(node)
	if ptr.Deref(cluster.Spec.Blocks.DisableScrub, false) { // the variable does not exist then
		delete(wanted, scrubTranquility)
	}
	maps.Copy(wanted, desired)
	return wanted
}

// resetValues adds the variables that are about to be set to recordedResets. One that the spec sets on a node of ours
// returns to Garage's default, and any other to the value that the node has now.
func resetValues(
	cluster *v1beta2.GarageCluster, node observe.Node, has map[string]fact.Fact[string],
) map[string]string {
	resets := recordedResets(node)
	inSpec := specVariables(cluster)
	for variable := range has {
		value, known := has[variable].Get()
		switch {
		case inSpec[variable] != "" && !node.External():
			resets[variable] = workerDefaults[variable]
		case resets[variable] == "" && known:
			resets[variable] = cmp.Or(journalledReset(cluster, node, variable), value)
		}
	}
	return resets
}

// journalledReset returns the value that status.storageDrain.paced has for the variable, or "".
func journalledReset(cluster *v1beta2.GarageCluster, node observe.Node, variable string) string {
	for _, paced := range cluster.Status.StorageDrain.Paced {
		if paced.NodeID == node.GarageNode.Status.NodeID && variable == adminapi.ResyncTranquility {
			return strconv.FormatInt(paced.ResyncTranquility, 10)
		}
	}
	return ""
}

// recordResets stores the resets on the GarageNode. The write fails if that object is outdated, so a value that the
// operator has set is never recorded as the node's own.
func recordResets(ctx context.Context, env step.Env, node observe.Node, resets map[string]string) error {
	var entries []string
	for _, variable := range slices.Sorted(maps.Keys(resets)) {
		entry := variable
		if resets[variable] != workerDefaults[variable] {
			entry += "=" + resets[variable]
		}
		entries = append(entries, entry)
	}

	record := strings.Join(entries, ",")
	if node.GarageNode.Annotations[v1beta2.AnnotationTunedWorkers] == record {
		return nil
	}

	return apply.Edit(ctx, env.Client, node.GarageNode, func(object *v1beta1.GarageNode) {
		if record == "" {
			delete(object.Annotations, v1beta2.AnnotationTunedWorkers)
		} else {
			metav1.SetMetaDataAnnotation(&object.ObjectMeta, v1beta2.AnnotationTunedWorkers, record)
		}
	})
}
