// Package tuning applies spec.workers to the background workers of each Garage node.
//
// # Guarantees
//
// Every reachable node with a confirmed ID gets the values in spec.workers, without a restart. Manual changes to those
// values are reverted; variables that the spec leaves unset are neither read nor changed. A rejected value, such as a
// scrub setting when scrubbing is disabled, is reported and does not block the others.
//
// No value is changed during a drain, because the drain's verification depends on the number and pacing of the workers.
//
// # Crash safety
//
// Garage persists the values, every reconcile reads them, and setting one is idempotent. At worst, a stale cache or a
// stalled leader sets an outdated value, which the next reconcile corrects. Steady state writes nothing.
package tuning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Input is the observed state that Decide works from.
type Input struct {
	// Wanted maps worker variable names to the values in the spec.
	Wanted map[string]string
	// Members are the nodes with a confirmed node ID, sorted by name.
	Members []Member
	// Drained is the name of the node being drained, if any.
	Drained string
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
			case value != in.Wanted[variable] && in.Drained == "":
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
