// Package tuning applies spec.workers to the background workers of each Garage node.
//
// # Guarantees
//
// Every reachable node with a confirmed ID gets the values in spec.workers, without a restart. Manual changes to those
// values are reverted; a variable that is removed from the spec returns to Garage's default, and one that the spec has
// never set is neither read nor changed. A rejected value, such as a scrub setting when scrubbing is disabled, is
// reported and does not block the others.
//
// No value is changed during a drain, because the drain's verification depends on the number and pacing of the workers.
//
// # Crash safety
//
// Garage persists the values, every reconcile reads them, and setting one is idempotent. At worst, a stale cache or a
// stalled leader sets an outdated value, which the next reconcile corrects. Steady state writes nothing. The
// GarageNode records a variable before it is set, and until it has been reset.
package tuning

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
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// Input is the observed state that Decide works from.
type Input struct {
	// Wanted maps worker variable names to the values in the spec.
	Wanted map[string]string
	// Members are the nodes with a confirmed node ID, sorted by name.
	Members []Member
	// Draining is the name of the node being drained, if any.
	Draining string
}

// Member holds the worker settings of one node.
type Member struct {
	Name string
	// Has maps each wanted variable to its current value on the node.
	Has map[string]fact.Fact[string]
}

// API is the part of the Garage Admin API that reads and sets worker variables.
type API interface {
	GetWorkerVariable(ctx context.Context, name string) (adminapi.Answer[string], error)
	SetWorkerVariable(ctx context.Context, name, value string) (adminapi.NodeID, error)
}

// Setting is a change to one worker variable on one node.
type Setting struct {
	Node            string
	Variable, Value string
	// Was is the value before the change.
	Was string
}

// Plan lists the variables to set and those that could not be read.
type Plan struct {
	Set []Setting
	// Unknown has one message for each variable that could not be read.
	Unknown []string
}

// Decide returns the worker variables that differ from the spec. It plans no changes during a drain.
func Decide(in Input) Plan {
	var plan Plan
	for _, member := range in.Members {
		for _, variable := range slices.Sorted(maps.Keys(in.Wanted)) {
			value, known := member.Has[variable].Get()
			switch {
			case !known:
				plan.Unknown = append(plan.Unknown,
					fmt.Sprintf("%s of %s is not known: %s", variable, member.Name, member.Has[variable].Why()))
			case value != in.Wanted[variable] && in.Draining == "":
				plan.Set = append(plan.Set, Setting{Node: member.Name, Variable: variable, Value: in.Wanted[variable], Was: value})
			}
		}
	}
	return plan
}

// Read queries one member for the wanted variables. A value is unknown if the call fails or another node replies.
func Read(ctx context.Context, api API, id adminapi.NodeID, wanted map[string]string) map[string]fact.Fact[string] {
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

// Act applies the plan, continuing after failures. It returns the settings that were applied and the joined errors.
func Act(ctx context.Context, clientFor func(node string) (API, error), plan Plan) (done []Setting, err error) {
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

// Run applies spec.workers to the responding nodes concurrently, so that a slow node does not delay the others.
// Failures are warnings and do not stop the reconcile.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	desired := desiredVariables(snap.Cluster)
	warnings := observe.Concurrently(snap.Nodes, func(node observe.Node) []string {
		return tuneNode(ctx, env, snap, node, desired)
	})
	return outcome.Outcome{Warnings: slices.Concat(warnings...)}
}

// tuneNode sets the desired variables on one node, and resets those that the spec no longer has.
func tuneNode(
	ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, desired map[string]string,
) (warnings []string) {
	process, known := snap.Processes.Verified(node).Get()
	wanted := withResets(snap.Cluster, node)
	if !known || node.IsSuspended() || len(wanted) == 0 {
		return nil
	}
	if err := recordTuned(ctx, env, node, wanted); err != nil {
		return []string{err.Error()}
	}

	api, err := env.Admin.Client(ctx, node)
	if err != nil {
		return []string{err.Error()}
	}

	current := Member{Name: node.Name(), Has: Read(ctx, api, process.ID, wanted)}
	plan := Decide(Input{Wanted: wanted, Draining: snap.DrainingNode(), Members: []Member{current}})
	if len(plan.Unknown) > 0 {
		warnings = append(warnings, plan.Unknown[0])
	}

	applied, err := Act(ctx, func(string) (API, error) { return api, nil }, plan)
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

// defaults are Garage's values of the variables in spec.workers.
var defaults = map[string]string{resyncWorkerCount: "1", adminapi.ResyncTranquility: "2", scrubTranquility: "4"}

// withResets returns the values in the spec, and the default of each variable that it has set on the node before.
func withResets(cluster *v1beta2.GarageCluster, node observe.Node) map[string]string {
	wanted := desiredVariables(cluster)
	for variable := range strings.SplitSeq(node.GarageNode.Annotations[v1beta2.AnnotationTunedWorkers], ",") {
		exists := variable != scrubTranquility || !ptr.Deref(cluster.Spec.Blocks.DisableScrub, false)
		if value, known := defaults[variable]; known && exists && wanted[variable] == "" {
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
func emitSettings(recorder events.Recorder, node observe.Node, applied []Setting) {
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

// Preview returns the settings that Run would change.
func Preview(ctx context.Context, env step.Env, snap observe.Snapshot) (steps preview.Steps) {
	settings := observe.Concurrently(snap.Nodes, func(node observe.Node) []Setting {
		wanted := withResets(snap.Cluster, node)
		if len(wanted) == 0 || node.IsSuspended() {
			return nil
		}
		api, err := env.Admin.Client(ctx, node)
		if err != nil {
			return nil
		}
		member := Member{Name: node.Name(), Has: Read(ctx, api, observe.RecordedID(node.GarageNode), wanted)}
		return Decide(Input{Wanted: wanted, Members: []Member{member}}).Set
	})
	for _, setting := range slices.Concat(settings...) {
		steps.Add(preview.Reload, setting.Variable+" becomes "+setting.Value+" without a restart", setting.Node)
	}
	return steps
}
