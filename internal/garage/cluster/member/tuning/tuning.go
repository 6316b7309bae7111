// Package tuning keeps the settings of Garage's background workers as the spec has them (garage-operator API, spec.workers; Garage server
// facts, 3.8 Workers).
//
// # What it promises
//
// Every node whose process answers, and is who is recorded, has the values of spec.workers: one that has another is told, whoever has set
// that. What the spec does not set is neither asked for nor changed. Nothing restarts. A value that a node does not take, such as of a
// scrub that is turned off, is told of and stops nothing else.
//
// While a node is being taken away nobody is told: a drain counts the workers that have had their rest.
//
// # Why that holds
//
// Garage keeps a value and is asked for it in every pass: after a crash, or an answer that was lost, the next look finds what is
// missing. To set a value twice changes nothing. A stale cache, or a leader that stalled, sets at worst what the spec asked for a moment
// ago, and the next look sets it right. At rest values are read and none is written.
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

// World is what the decision rests on.
type World struct {
	// Wanted are the values that the spec sets, by variable.
	Wanted map[string]string
	// Members are the nodes whose processes are who is recorded, by name.
	Members []Member
	// Drained is the node that is being taken away; empty for none.
	Drained string
}

// A Member is one node.
type Member struct {
	Name string
	// Has are the values that its process has, by variable, of those that are wanted.
	Has map[string]fact.Fact[string]
}

// API is what a member is asked and told over.
type API interface {
	GetWorkerVariable(ctx context.Context, name string) (adminapi.Answer[string], error)
	SetWorkerVariable(ctx context.Context, name, value string) (adminapi.NodeID, error)
}

// A Setting is a value that a node is to be given.
type Setting struct {
	Node            string
	Variable, Value string
	// Was is the value that it has.
	Was string
}

// Plan is what to set, and what is not known.
type Plan struct {
	Set []Setting
	// Unknown says of which node which value is not known, and why.
	Unknown []string
}

// Decide says which values to set.
func Decide(w World) Plan {
	var plan Plan
	for _, member := range w.Members {
		for _, variable := range slices.Sorted(maps.Keys(w.Wanted)) {
			value, known := member.Has[variable].Get()
			switch {
			case !known:
				plan.Unknown = append(plan.Unknown, fmt.Sprintf("%s of %s is not known: %s", variable, member.Name, member.Has[variable].Why()))
			case value != w.Wanted[variable] && w.Drained == "":
				plan.Set = append(plan.Set, Setting{Node: member.Name, Variable: variable, Value: w.Wanted[variable], Was: value})
			}
		}
	}
	return plan
}

// Read asks a member for the values of the variables.
func Read(ctx context.Context, api API, id adminapi.NodeID, wanted map[string]string) map[string]fact.Fact[string] {
	has := map[string]fact.Fact[string]{}
	for _, variable := range slices.Sorted(maps.Keys(wanted)) {
		answer, err := api.GetWorkerVariable(ctx, variable)
		switch {
		case err != nil:
			has[variable] = fact.Unknown[string](err.Error())
		case answer.Node != id:
			has[variable] = fact.Unknown[string](fmt.Sprintf("node %.16s has answered in its place", answer.Node))
		default:
			has[variable] = fact.Known(answer.Value)
		}
	}
	return has
}

// Act sets what the plan says, and returns what was set, and what was not. Of is the API of a member.
func Act(ctx context.Context, of func(node string) (API, error), plan Plan) (done []Setting, err error) {
	var errs []error
	for _, setting := range plan.Set {
		api, err := of(setting.Node)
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
