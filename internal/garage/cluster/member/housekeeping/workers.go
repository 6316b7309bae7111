package housekeeping

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// workerInput is the observed state that decideWorkers works from.
type workerInput struct {
	// Wanted maps worker variable names to the values in the spec.
	Wanted map[string]string
	// Members are the nodes with a confirmed node ID, sorted by name.
	Members []workerValues
	// Draining is the name of the node being drained, if any.
	Draining string
}

// workerValues holds the worker settings of one node.
type workerValues struct {
	Name string
	// Has maps each wanted variable to its current value on the node.
	Has map[string]fact.Fact[string]
}

// workerAPI is the part of the Garage Admin API that reads and sets worker variables.
type workerAPI interface {
	GetWorkerVariable(ctx context.Context, name string) (adminapi.Answer[string], error)
	SetWorkerVariable(ctx context.Context, name, value string) (adminapi.NodeID, error)
}

// workerSetting is a change to one worker variable on one node.
type workerSetting struct {
	Node            string
	Variable, Value string
	// Was is the value before the change.
	Was string
}

// workerPlan lists the variables to set and those that could not be read.
type workerPlan struct {
	Set []workerSetting
	// Unknown has one message for each variable that could not be read.
	Unknown []string
}

// decideWorkers returns the worker variables that differ from the spec. It plans no changes during a drain.
func decideWorkers(in workerInput) workerPlan {
	var plan workerPlan
	for _, member := range in.Members {
		for _, variable := range slices.Sorted(maps.Keys(in.Wanted)) {
			value, known := member.Has[variable].Get()
			switch {
			case !known:
				plan.Unknown = append(plan.Unknown,
					fmt.Sprintf("%s of %s is not known: %s", variable, member.Name, member.Has[variable].Why()))
			case value != in.Wanted[variable] && in.Draining == "":
				setting := workerSetting{Node: member.Name, Variable: variable, Value: in.Wanted[variable], Was: value}
				plan.Set = append(plan.Set, setting)
			}
		}
	}
	return plan
}

// readWorkers queries one member for the wanted variables. A value is unknown if the call fails or another node
// replies.
func readWorkers(
	ctx context.Context, api workerAPI, id adminapi.NodeID, wanted map[string]string,
) map[string]fact.Fact[string] {
	has := map[string]fact.Fact[string]{}
	for _, variable := range slices.Sorted(maps.Keys(wanted)) {
		answer, err := api.GetWorkerVariable(ctx, variable)
		switch {
		case err != nil:
			has[variable] = fact.Unknown[string](err.Error())
		case answer.Node != id:
			has[variable] = fact.Unknown[string](fmt.Sprintf("unexpected reply from node %.16s", answer.Node))
		default:
			has[variable] = fact.Known(answer.Value)
		}
	}
	return has
}

// setWorkers applies the plan, continuing after failures. It returns the settings that were applied and the joined
// errors.
func setWorkers(
	ctx context.Context, clientFor func(node string) (workerAPI, error), plan workerPlan,
) (done []workerSetting, err error) {
	var errs []error
	for _, setting := range plan.Set {
		api, err := clientFor(setting.Node)
		if err == nil {
			_, err = api.SetWorkerVariable(ctx, setting.Variable, setting.Value)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s of %s: %w", setting.Variable, setting.Node, err))
			continue
		}
		done = append(done, setting)
	}
	return done, errors.Join(errs...)
}

// TuneWorkers applies spec.workers to the responding nodes concurrently, so that a slow node does not delay the others.
// Failures are warnings and do not stop the reconcile.
func TuneWorkers(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	warnings := observe.Concurrently(snap.Nodes, func(node observe.Node) []string {
		return tuneNode(ctx, env, snap, node)
	})
	return outcome.Outcome{Warnings: slices.Concat(warnings...)}
}

// tuneNode sets the desired variables on one node, and resets those that the spec no longer has.
func tuneNode(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) (warnings []string) {
	process, known := snap.Processes.Verified(node).Get()
	if !known || node.IsSuspended() {
		return nil
	}

	desired := desiredOn(ctx, env, snap, node)
	wanted := withResets(desired, snap.Cluster, node)
	if len(wanted) == 0 {
		return nil
	}
	if err := recordTuned(ctx, env, node, wanted); err != nil {
		return []string{err.Error()}
	}

	api, err := env.Admin.Client(ctx, node)
	if err != nil {
		return []string{err.Error()}
	}

	current := workerValues{Name: node.Name(), Has: readWorkers(ctx, api, process.ID, wanted)}
	plan := decideWorkers(workerInput{Wanted: wanted, Draining: snap.DrainingNode(), Members: []workerValues{current}})
	if len(plan.Unknown) > 0 {
		warnings = append(warnings, plan.Unknown[0])
	}

	applied, err := setWorkers(ctx, func(string) (workerAPI, error) { return api, nil }, plan)
	resetsDone := err == nil && len(plan.Unknown) == 0 && snap.DrainingNode() == ""
	if resetsDone {
		err = recordTuned(ctx, env, node, desired)
	}
	if err != nil {
		warnings = append(warnings, err.Error())
	}

	emitSettings(env.Events, node, applied)
	return warnings
}

const (
	resyncWorkerCount = "resync-worker-count"
	scrubTranquility  = "scrub-tranquility"
)

// workerDefaults are Garage's values of the variables in spec.workers.
var workerDefaults = map[string]string{resyncWorkerCount: "1", adminapi.ResyncTranquility: "2", scrubTranquility: "4"}

// rebuildWorkers is the number of resync workers while lost replicas are restored, and Garage's maximum. A worker
// fetches one block at a time and then pauses, so a single one leaves the network and the disks mostly idle.
const rebuildWorkers = "8"

// desiredOn returns the values in the spec, and rebuildWorkers during a recovery unless the user has chosen a number.
func desiredOn(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) map[string]string {
	desired := desiredVariables(snap.Cluster)
	isRebuilding := snap.PendingLostNode() != "" || node.Confirms(v1beta2.AnnotationAcceptDataVolumeLoss)
	if !isRebuilding || node.Gateway() || desired[resyncWorkerCount] != "" {
		return desired
	}

	if slices.Contains(tunedVariables(node), resyncWorkerCount) || hasDefaultWorkerCount(ctx, env, node) {
		desired[resyncWorkerCount] = rebuildWorkers
	}
	return desired
}

// hasDefaultWorkerCount is false if the number was set with the Garage CLI, or is unknown.
func hasDefaultWorkerCount(ctx context.Context, env step.Env, node observe.Node) bool {
	api, err := env.Admin.Client(ctx, node)
	if err != nil {
		return false
	}
	answer, err := api.GetWorkerVariable(ctx, resyncWorkerCount)
	return err == nil && answer.Value == workerDefaults[resyncWorkerCount]
}

func tunedVariables(node observe.Node) []string {
	return strings.Split(node.GarageNode.Annotations[v1beta2.AnnotationTunedWorkers], ",")
}

// withResets returns the desired values, and the default of each other variable that the operator has set on the node.
func withResets(desired map[string]string, cluster *v1beta2.GarageCluster, node observe.Node) map[string]string {
	wanted := maps.Clone(desired)
	for _, variable := range tunedVariables(node) {
		exists := variable != scrubTranquility || !ptr.Deref(cluster.Spec.Blocks.DisableScrub, false)
		if value, known := workerDefaults[variable]; known && exists && wanted[variable] == "" {
			wanted[variable] = value
		}
	}
	return wanted
}

// recordTuned stores the names of the variables on the GarageNode, so that they can be reset later.
func recordTuned(ctx context.Context, env step.Env, node observe.Node, variables map[string]string) error {
	names := strings.Join(slices.Sorted(maps.Keys(variables)), ",")
	if node.GarageNode.Annotations[v1beta2.AnnotationTunedWorkers] == names {
		return nil
	}

	return apply.Edit(ctx, env.Client, node.GarageNode, func(object *v1beta1.GarageNode) {
		if names == "" {
			delete(object.Annotations, v1beta2.AnnotationTunedWorkers)
		} else {
			metav1.SetMetaDataAnnotation(&object.ObjectMeta, v1beta2.AnnotationTunedWorkers, names)
		}
	})
}

// emitSettings emits one event per node, because client-go merges events that differ only in their notes.
func emitSettings(recorder events.Recorder, node observe.Node, applied []workerSetting) {
	var changes []string
	for _, setting := range applied {
		changes = append(changes, fmt.Sprintf("%s from %s to %s", setting.Variable, setting.Was, setting.Value))
	}
	if len(changes) > 0 {
		recorder.Action(node.GarageNode, nil, "WorkersSet", "Set", "Changed "+strings.Join(changes, ", "))
	}
}

// desiredVariables returns the values set in spec.workers, keyed by Garage's variable names.
func desiredVariables(cluster *v1beta2.GarageCluster) map[string]string {
	spec := cluster.Spec.Workers
	desired := map[string]string{}
	if spec.ResyncWorkerCount != 0 {
		desired[resyncWorkerCount] = strconv.Itoa(int(spec.ResyncWorkerCount))
	}
	if spec.ResyncTranquility != nil {
		desired[adminapi.ResyncTranquility] = strconv.Itoa(int(*spec.ResyncTranquility))
	}
	if spec.ScrubTranquility != nil {
		desired[scrubTranquility] = strconv.Itoa(int(*spec.ScrubTranquility))
	}
	return desired
}

// PreviewWorkers returns the settings that TuneWorkers would change.
func PreviewWorkers(ctx context.Context, env step.Env, snap observe.Snapshot) (steps preview.Steps) {
	settings := observe.Concurrently(snap.Nodes, func(node observe.Node) []workerSetting {
		wanted := withResets(desiredOn(ctx, env, snap, node), snap.Cluster, node)
		if len(wanted) == 0 || node.IsSuspended() {
			return nil
		}
		api, err := env.Admin.Client(ctx, node)
		if err != nil {
			return nil
		}
		member := workerValues{Name: node.Name(), Has: readWorkers(ctx, api, observe.RecordedID(node.GarageNode), wanted)}
		return decideWorkers(workerInput{Wanted: wanted, Members: []workerValues{member}}).Set
	})
	for _, setting := range slices.Concat(settings...) {
		steps.Add(preview.Reload, setting.Variable+" becomes "+setting.Value+" without a restart", setting.Node)
	}
	return steps
}
