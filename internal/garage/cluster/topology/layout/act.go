package layout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// API is what the writer is told over.
type API interface {
	GetClusterLayout(ctx context.Context) (adminapi.Layout, error)
	UpdateClusterLayout(ctx context.Context, change adminapi.LayoutChange) (adminapi.Layout, error)
	PreviewClusterLayoutChanges(ctx context.Context) (adminapi.Computation, error)
	ApplyClusterLayout(ctx context.Context, version uint64) (adminapi.Computation, error)
	RevertClusterLayout(ctx context.Context) (adminapi.Layout, error)
	ClusterLayoutSkipDeadNodes(ctx context.Context, skip adminapi.SkipDeadNodes) (adminapi.SkippedNodes, error)
}

// An Actor takes actions.
type Actor struct {
	// Reread makes the World afresh: objects from the API server, and new answers of every member. Its Journal is the one that
	// was decided on.
	Reread func(ctx context.Context) World
	// Of is the Admin API of a node.
	Of func(adminapi.NodeID) (API, error)
}

// A RefusedError is a version that Garage will not make of what was staged. What was staged has been withdrawn again.
type RefusedError struct{ Message string }

func (e *RefusedError) Error() string { return "Garage refuses the layout: " + e.Message }

// Act takes the action if the facts, read once more, still allow it. The journal must have been written before. An error
// that is a *RefusedError belongs into the journal.
func (a *Actor) Act(ctx context.Context, action Action) (outcome.Outcome, error) {
	again := Decide(a.Reread(ctx)).Action
	if again == nil || again.Kind != action.Kind || again.Writer != action.Writer || again.Version != action.Version || again.Hash != action.Hash {
		return outcome.Moved("the facts moved before the layout was written"), nil
	}
	writer, err := a.Of(action.Writer)
	if err != nil {
		return outcome.Continue(), err
	}
	return Write(ctx, writer, action)
}

// Write takes an action that was decided on twice, with the journal in between: by this package, or by a drain for a role that goes
// or comes back.
func Write(ctx context.Context, writer API, action Action) (outcome.Outcome, error) {
	do := map[Kind]func(context.Context, API, Action) error{Apply: apply, Withdraw: withdraw, Skip: skip}[action.Kind]
	err := do(ctx, writer, action)
	if errors.Is(err, errMoved) {
		return outcome.Moved(err.Error()), nil
	}
	return outcome.Continue(), err
}

// errMoved says that the layout is not as it was decided on; nothing was done about that.
var errMoved = errors.New("the layout was written by somebody else")

// apply stages the change unless that was done before, and makes a version of exactly that.
func apply(ctx context.Context, writer API, action Action) error {
	at, err := writer.GetClusterLayout(ctx)
	if err != nil {
		return err
	}
	if empty(stagedIn(at)) && at.Version == action.Version-1 {
		if at, err = stage(ctx, writer, action); err != nil {
			return err
		}
	}
	if at.Version != action.Version-1 || !same(stagedIn(at), action.Change) {
		return errMoved
	}
	preview, err := writer.PreviewClusterLayoutChanges(ctx)
	var answer *adminapi.Error
	if errors.As(err, &answer) && answer.Class == adminapi.Refused {
		return errors.Join(&RefusedError{Message: answer.Message}, withdraw(ctx, writer, Action{Version: action.Version - 1, Hash: action.Hash}))
	}
	if err != nil {
		return err
	}
	if why := unexpected(at, preview.Layout, action); why != "" {
		return fmt.Errorf("what Garage would make of the layout is not what was asked for: %s", why)
	}
	_, err = writer.ApplyClusterLayout(ctx, action.Version)
	return err
}

// stage stages the change and reads it back: what Update answers is what it has staged, and not what a later Apply finds. Where another
// leader has made a version meanwhile, it is taken back: the journal is of something else by now, and nobody would know it for our own.
func stage(ctx context.Context, writer API, action Action) (adminapi.Layout, error) {
	if _, err := writer.UpdateClusterLayout(ctx, action.Change); err != nil {
		return adminapi.Layout{}, err
	}
	at, err := writer.GetClusterLayout(ctx)
	if staged := stagedIn(at); err == nil && at.Version != action.Version-1 && within(staged, action.Change) {
		err = withdraw(ctx, writer, Action{Version: at.Version, Hash: Hash(staged)})
		at.Staged, at.StagedRedundancy = nil, nil
	}
	return at, err
}

// within says that there is something in a change, and all of it in another one. Garage does not show as staged what is so already.
func within(part, of adminapi.LayoutChange) bool {
	for _, role := range part.Roles {
		if !slices.ContainsFunc(of.Roles, func(r adminapi.RoleChange) bool {
			return same(adminapi.LayoutChange{Roles: []adminapi.RoleChange{r}}, adminapi.LayoutChange{Roles: []adminapi.RoleChange{role}})
		}) {
			return false
		}
	}
	return !empty(part) && (part.Redundancy == nil || of.Redundancy != nil && *part.Redundancy == *of.Redundancy)
}

// unexpected says in what the version that Garage would make differs from the present one with the change.
func unexpected(at, next adminapi.Layout, action Action) string {
	wanted := adminapi.Layout{Redundancy: at.Redundancy}
	if action.Change.Redundancy != nil {
		wanted.Redundancy = *action.Change.Redundancy
	}
	changed := map[adminapi.NodeID]bool{}
	for _, change := range action.Change.Roles {
		changed[change.Node()] = true
		if role, assigned := change.Role(); assigned {
			wanted.Roles = append(wanted.Roles, adminapi.NodeRole{ID: change.Node(), Role: role})
		}
	}
	for _, role := range at.Roles {
		if !changed[role.ID] {
			wanted.Roles = append(wanted.Roles, role)
		}
	}
	switch {
	case next.Version != action.Version:
		return fmt.Sprintf("version %d instead of %d", next.Version, action.Version)
	case !SameRoles(wanted, next):
		return "other roles"
	}
	return ""
}

// withdraw drops all staging, once it is seen that all of it is our own.
func withdraw(ctx context.Context, writer API, action Action) error {
	at, err := writer.GetClusterLayout(ctx)
	if err != nil {
		return err
	}
	if at.Version != action.Version || Hash(stagedIn(at)) != action.Hash {
		return errMoved
	}
	_, err = writer.RevertClusterLayout(ctx)
	return err
}

// skip raises the trackers. What it was decided on was looked at a moment ago: the call itself cannot say which nodes it means.
func skip(ctx context.Context, writer API, action Action) error {
	_, err := writer.ClusterLayoutSkipDeadNodes(ctx, adminapi.SkipDeadNodes{Version: action.Version, AllowMissingData: action.AllowMissing})
	return err
}
