package housekeeping

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// workerInput is the observed state that decideWorkers works from.
type workerInput struct {
	// Wanted maps worker variable names to their values.
	Wanted map[string]string
	// Members are the nodes with a confirmed node ID, sorted by name.
	Members []workerValues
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

// decideWorkers returns the worker variables that differ from the wanted values.
func decideWorkers(in workerInput) workerPlan {
	var plan workerPlan
	for _, member := range in.Members {
		for _, variable := range slices.Sorted(maps.Keys(in.Wanted)) {
			value, known := member.Has[variable].Get()
			switch {
			case !known:
				plan.Unknown = append(plan.Unknown,
					fmt.Sprintf("%s of %s is not known: %s", variable, member.Name, member.Has[variable].Why()))
			case value != in.Wanted[variable]:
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

// TuneWorkers sets the worker variables of the responding nodes concurrently, so that a slow node does not delay the
// others. Failures are warnings and do not stop the reconcile.
func TuneWorkers(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	warnings := observe.Concurrently(snap.Nodes, func(node observe.Node) []string {
		return tuneNode(ctx, env, snap, node)
	})
	return outcome.Outcome{Warnings: slices.Concat(warnings...)}
}

// tuneNode sets the desired variables on one node, and resets those that are no longer desired.
func tuneNode(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) (warnings []string) {
	_, responds := snap.Processes.Verified(node).Get()
	id := observe.RecordedID(node.GarageNode)
	isRelayed := node.External() && id != ""
	if (!responds && !isRelayed) || node.IsSuspended() {
		return nil
	}

	desired := desiredOn(snap, node)
	wanted := withResets(desired, snap.Cluster, node)
	if len(wanted) == 0 {
		return nil
	}

	api, err := env.Admin.Reach(ctx, snap, id)
	if err != nil {
		return []string{err.Error()}
	}

	current := workerValues{Name: node.Name(), Has: readWorkers(ctx, api, id, wanted)}
	resets := resetValues(snap.Cluster, node, current.Has)
	if err := recordResets(ctx, env, node, resets); err != nil {
		return []string{err.Error()}
	}

	plan := decideWorkers(workerInput{Wanted: wanted, Members: []workerValues{current}})
	if len(plan.Unknown) > 0 {
		warnings = append(warnings, plan.Unknown[0])
	}

	applied, err := setWorkers(ctx, func(string) (workerAPI, error) { return api, nil }, plan)
	if err == nil && len(plan.Unknown) == 0 {
		maps.DeleteFunc(resets, func(variable, _ string) bool { return desired[variable] == "" })
		err = recordResets(ctx, env, node, resets)
	}
	if err != nil {
		warnings = append(warnings, err.Error())
	}

	emitSettings(env.Events, node, applied)
	return warnings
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

// PreviewWorkers returns the settings that TuneWorkers would change.
func PreviewWorkers(ctx context.Context, env step.Env, snap observe.Snapshot) (steps preview.Steps) {
	settings := observe.Concurrently(snap.Nodes, func(node observe.Node) []workerSetting {
		wanted := withResets(desiredOn(snap, node), snap.Cluster, node)
		if len(wanted) == 0 || node.IsSuspended() {
			return nil
		}
		id := observe.RecordedID(node.GarageNode)
		api, err := env.Admin.Reach(ctx, snap, id)
		if err != nil {
			return nil
		}
		member := workerValues{Name: node.Name(), Has: readWorkers(ctx, api, id, wanted)}
		return decideWorkers(workerInput{Wanted: wanted, Members: []workerValues{member}}).Set
	})
	for _, setting := range slices.Concat(settings...) {
		steps.Add(preview.Reload, setting.Variable+" becomes "+setting.Value+" without a restart", setting.Node)
	}
	return steps
}
