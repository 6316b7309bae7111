package preview

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Refuses reports whether the wait is at a closed gate that does not open by itself.
func Refuses(w wait.Wait) bool { return w.Blocks() && (w.Gate.NeedsUser() || w.Gate.Refuses) }

// Gates records the closed gates that a decision has returned. A gate is Blocked if it Refuses, and otherwise Wait.
func (s *Steps) Gates(waits ...wait.Wait) {
	for _, w := range wait.Closed(waits...) {
		switch {
		case Refuses(w):
			s.Once(Blocked, wait.Describe(w))
		case w.Gate != wait.GateProgress:
			s.Once(Wait, wait.Describe(w))
		}
	}
}

// Once is Note, unless a step already has the action and the reason.
func (s *Steps) Once(action Action, reason string) {
	if !slices.ContainsFunc(*s, func(step Step) bool { return step.Action == action && step.Reason == reason }) {
		s.Note(action, reason)
	}
}

// AtRisk returns everything that the steps could not rule out as a loss.
func (s Steps) AtRisk() loss.Loss {
	return lists.FlatMap(s, func(step Step) loss.Loss { return step.AtRisk })
}
