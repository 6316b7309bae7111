package tuning

import (
	"fmt"
	"maps"
	"slices"
)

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
