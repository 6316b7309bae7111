// Package preview describes what an operator would do with a changed object. Each controller's Preview method runs its
// decisions without their actions, and the kubectl plugin prints the result.
package preview

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// An Action is one kind of consequence. docs/reference/kubectl-holdfast.md explains each.
type Action string

// Actions that the operator would perform.
const (
	None      Action = "None"
	Create    Action = "Create"
	Adopt     Action = "Adopt"
	Update    Action = "Update"
	Reload    Action = "Reload"
	Restart   Action = "Restart"
	Stop      Action = "Stop"
	Expand    Action = "Expand"
	Rebalance Action = "Rebalance"
	Drain     Action = "Drain"
	Remove    Action = "Remove"
	Replace   Action = "Replace"
	Migrate   Action = "Migrate"
	Verify    Action = "Verify"
	Discard   Action = "Discard"
)

// Changes of access. CI jobs search for these names, so they must not change.
const (
	// Gain and Lose name a client or a namespace, and what the edited spec gives or no longer gives it.
	Gain Action = "Gain"
	Lose Action = "Lose"
	// Revoke names existing resources that stop working, because a grant no longer admits them.
	Revoke Action = "Revoke"
)

// Caution is no action of the operator. It names a consequence for clients, or for what the user may do next.
const Caution Action = "Caution"

// Info is no action either. It explains a fact that is not a reason for concern.
const Info Action = "Info"

// Actions that delay or prevent the change, or its prediction.
const (
	Keep     Action = "Keep"
	Wait     Action = "Wait"
	Blocked  Action = "Blocked"
	Rejected Action = "Rejected"
	Unknown  Action = "Unknown"
	Skipped  Action = "Skipped"
)

// A Step is an action, the members or PVCs that it affects, and its cause.
type Step struct {
	Action  Action   `json:"action"`
	Targets []string `json:"targets,omitempty"`
	Reason  string   `json:"reason,omitempty"`
	// Loss is set if the action is Discard.
	Loss loss.Loss `json:"loss,omitempty"`
	// AtRisk is what an Unknown step could not rule out as a loss.
	AtRisk loss.Loss `json:"atRisk,omitempty"`
	// Err is the failure behind an Unknown step, if it has one.
	Err error `json:"-"`
}

// Steps is the predicted response to a change.
type Steps []Step

// Only returns a single step without targets.
func Only(action Action, reason string) Steps { return Steps{{Action: action, Reason: reason}} }

// Add records an action on the targets, if there are any. Steps with the same action and reason are merged.
func (s *Steps) Add(action Action, reason string, targets ...string) {
	i := slices.IndexFunc(*s, func(step Step) bool { return step.Action == action && step.Reason == reason })
	if i >= 0 {
		(*s)[i].Targets = append((*s)[i].Targets, targets...)
	} else if len(targets) > 0 {
		*s = append(*s, Step{Action: action, Reason: reason, Targets: slices.Clone(targets)})
	}
}

// Note records an action without targets, unless reason is empty.
func (s *Steps) Note(action Action, reason string) {
	if reason != "" {
		*s = append(*s, Step{Action: action, Reason: reason})
	}
}

// Discard records what the operator would discard without further confirmation, if anything. cause is a clause such as
// "spec.maxMsgs is lowered". A loss on which the operator would block is a Blocked step instead.
func (s *Steps) Discard(cause string, lost loss.Loss) {
	if lost := lost.WithoutEmpty(); len(lost) > 0 {
		*s = append(*s, Step{Action: Discard, Reason: cause, Loss: lost})
	}
}

// Loss returns everything that the steps discard.
func (s Steps) Loss() loss.Loss {
	return lists.FlatMap(s, func(step Step) loss.Loss { return step.Loss })
}

// Has reports whether any step has one of the actions.
func (s Steps) Has(actions ...Action) bool {
	return slices.ContainsFunc(s, func(step Step) bool { return slices.Contains(actions, step.Action) })
}

// Despite adjusts the steps of a request, given the steps that were predicted before it. If the request adds an action,
// the steps that were already Blocked become Wait: they belong to another operation, and the request may be its remedy.
func (s Steps) Despite(before Steps) Steps {
	isOld := func(step Step) bool {
		return slices.ContainsFunc(before, func(old Step) bool {
			return old.Action == step.Action && old.Reason == step.Reason && slices.Equal(old.Targets, step.Targets)
		})
	}
	passive := []Action{None, Caution, Keep, Wait, Blocked, Rejected, Unknown, Skipped}
	isNewAction := func(step Step) bool { return !isOld(step) && !slices.Contains(passive, step.Action) }
	if !slices.ContainsFunc(s, isNewAction) {
		return s
	}

	return lists.Map(s, func(step Step) Step {
		if step.Action == Blocked && isOld(step) {
			step.Action = Wait
		}
		return step
	})
}

type optionalKey struct{}

// Optional returns a context for reads without which a check stays open. If the user may not make them, the rest of the
// preview is still valid.
func Optional(ctx context.Context) context.Context {
	return context.WithValue(ctx, optionalKey{}, true)
}

// IsOptional reports whether ctx comes from Optional.
func IsOptional(ctx context.Context) bool { return ctx.Value(optionalKey{}) != nil }
