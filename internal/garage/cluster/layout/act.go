package layout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
)

// API is the part of the Garage Admin API that reads and writes the layout.
type API interface {
	GetClusterLayout(ctx context.Context) (adminapi.Layout, error)
	UpdateClusterLayout(ctx context.Context, change adminapi.LayoutChange) (adminapi.Layout, error)
	PreviewClusterLayoutChanges(ctx context.Context) (adminapi.Computation, error)
	ApplyClusterLayout(ctx context.Context, version uint64) (adminapi.Computation, error)
	RevertClusterLayout(ctx context.Context) (adminapi.Layout, error)
	ClusterLayoutSkipDeadNodes(ctx context.Context, skip adminapi.SkipDeadNodes) (adminapi.SkippedNodes, error)
}

// Actor executes layout actions.
type Actor struct {
	// Journal writes the plan to the status.
	Journal func(context.Context) error
	// Reread observes the cluster again, bypassing the cache. It keeps the Input.Journal of the original decision.
	Reread step.Rereader[Input]
	// Of returns the Admin API client of a node.
	Of func(context.Context, observe.Nodes, adminapi.NodeID) (API, error)
	// Stop stops the workload of a gateway.
	Stop func(context.Context, observe.Node) error
	// Witnesses are passed to Write.
	Witnesses []API
	// Discard reports what an action has discarded with the user's consent.
	Discard func(Input)
}

// RefusedError reports that Garage rejected a staged change, which is then reverted.
type RefusedError struct{ Message string }

func (e *RefusedError) Error() string { return "Garage rejected the layout: " + e.Message }

// Act takes the action as a transaction. The caller must journal a returned *RefusedError.
func (a *Actor) Act(ctx context.Context, action Action) error {
	return transaction.Run(ctx, transaction.Steps[step.Live[Input], write]{
		Name:    "layout action " + string(action.Kind),
		Action:  action.write(),
		Journal: a.Journal,
		Reread:  a.Reread,
		Decide: func(live step.Live[Input]) []write {
			again := Decide(live.Input).Action
			if again == nil {
				return nil
			}
			return []write{again.write()}
		},
		Act: func(ctx context.Context, live step.Live[Input]) error { return a.take(ctx, live, action) },
	})
}

func (a *Actor) take(ctx context.Context, live step.Live[Input], action Action) error {
	if action.Kind == Stop {
		gateway, _ := live.Nodes.Get(action.Gateway)
		return a.Stop(ctx, gateway)
	}

	writer, err := a.Of(ctx, live.Nodes, action.Writer)
	if err != nil {
		return err
	}
	if err := Write(ctx, writer, action, a.Witnesses...); err != nil {
		return err
	}

	if action.Kind == Skip || live.Input.requested(RequestRevert, action.Hash) {
		a.Discard(live.Input)
	}
	return nil
}

// A write is the part of an Action that determines its effect. The hash stands for the change.
type write struct {
	kind         Kind
	writer       adminapi.NodeID
	version      uint64
	hash         string
	gateway      string
	allowMissing bool
}

func (a Action) write() write {
	return write{
		kind: a.Kind, writer: a.Writer, version: a.Version, hash: a.Hash, gateway: a.Gateway, allowMissing: a.AllowMissing,
	}
}

// Write executes an action within a transaction. Package drain also uses it to remove and restore roles. A change stays
// staged, and is not applied, until every witness shows it.
func Write(ctx context.Context, writer API, action Action, witnesses ...API) error {
	var err error
	switch action.Kind {
	case Apply:
		err = apply(ctx, writer, action, witnesses)
	case Stage:
		_, err = stage(ctx, writer, action)
	case Withdraw:
		err = withdraw(ctx, writer, action)
	case Skip:
		err = skip(ctx, writer, action)
	case Stop: // not a layout write
	}
	return err
}

// errLayoutChanged reports that the layout differs from the one that the decision used.
var errLayoutChanged = transaction.Stale("the layout was modified")

// apply stages the change if necessary, and applies it only if nothing else is staged.
func apply(ctx context.Context, writer API, action Action, witnesses []API) error {
	current, err := writer.GetClusterLayout(ctx)
	if err != nil {
		return err
	}

	if current.StagedChange().IsEmpty() && current.Version == action.Version-1 {
		current, err = stage(ctx, writer, action)
		if err != nil {
			return err
		}
	}

	if current.Version != action.Version-1 || !same(current.StagedChange(), action.Change) {
		return errLayoutChanged
	}
	if err := confirmStaged(ctx, witnesses, action); err != nil {
		return err
	}
	return applyStaged(ctx, writer, current, action)
}

// applyStaged applies the staged change if Garage's preview shows exactly the intended layout.
func applyStaged(ctx context.Context, writer API, current adminapi.Layout, action Action) error {
	preview, err := writer.PreviewClusterLayoutChanges(ctx)
	var answer *adminapi.Error
	if errors.As(err, &answer) && answer.Class == adminapi.Refused {
		revertErr := withdraw(ctx, writer, Action{Version: action.Version - 1, Hash: action.Hash})
		return errors.Join(&RefusedError{Message: answer.Message}, revertErr)
	}
	if err != nil {
		return err
	}
	if why := previewMismatch(current, preview.Layout, action); why != "" {
		return fmt.Errorf("the layout preview does not match the requested change: %s", why)
	}

	_, err = writer.ApplyClusterLayout(ctx, action.Version)
	return err
}

// stage stages the change and reads the layout back, because the update's reply may not show what an apply would find.
// If another leader has applied a version meanwhile, stage reverts the change, which the journal no longer identifies
// as ours.
func stage(ctx context.Context, writer API, action Action) (adminapi.Layout, error) {
	if _, err := writer.UpdateClusterLayout(ctx, action.Change); err != nil {
		return adminapi.Layout{}, err
	}

	current, err := writer.GetClusterLayout(ctx)
	staged := current.StagedChange()
	if err == nil && current.Version != action.Version-1 && within(staged, action.Change) {
		err = withdraw(ctx, writer, Action{Version: current.Version, Hash: Hash(staged)})
		current.Staged = nil
		current.StagedRedundancy = nil
	}
	return current, err
}

// within reports whether part is a non-empty subset of the other change. Garage omits staged entries that are already
// in effect.
func within(part, of adminapi.LayoutChange) bool {
	for _, role := range part.Roles {
		isSameChange := func(r adminapi.RoleChange) bool {
			return same(adminapi.LayoutChange{Roles: []adminapi.RoleChange{r}},
				adminapi.LayoutChange{Roles: []adminapi.RoleChange{role}})
		}
		if !slices.ContainsFunc(of.Roles, isSameChange) {
			return false
		}
	}

	redundancyIncluded := part.Redundancy == nil || ptr.Equal(part.Redundancy, of.Redundancy)
	return !part.IsEmpty() && redundancyIncluded
}

// previewMismatch describes how the previewed layout differs from the current layout plus the change, or returns "".
func previewMismatch(current, next adminapi.Layout, action Action) string {
	wanted := adminapi.Layout{Redundancy: ptr.Deref(action.Change.Redundancy, current.Redundancy)}
	changed := map[adminapi.NodeID]bool{}
	for _, change := range action.Change.Roles {
		changed[change.Node()] = true
		if role, assigned := change.Role(); assigned {
			wanted.Roles = append(wanted.Roles, adminapi.NodeRole{ID: change.Node(), Role: role})
		}
	}

	for _, role := range current.Roles {
		if !changed[role.ID] {
			wanted.Roles = append(wanted.Roles, role)
		}
	}

	switch {
	case next.Version != action.Version:
		return fmt.Sprintf("version %d instead of %d", next.Version, action.Version)
	case !SameRoles(wanted, next):
		return "the roles differ"
	}
	return ""
}

// withdraw reverts all staged changes if their version and hash match the action.
func withdraw(ctx context.Context, writer API, action Action) error {
	current, err := writer.GetClusterLayout(ctx)
	if err != nil {
		return err
	}
	if current.Version != action.Version || Hash(current.StagedChange()) != action.Hash {
		return errLayoutChanged
	}

	_, err = writer.RevertClusterLayout(ctx)
	return err
}

// skip advances the layout trackers of dead nodes. The call cannot name the nodes, so the caller must have just checked
// which are down.
func skip(ctx context.Context, writer API, action Action) error {
	_, err := writer.ClusterLayoutSkipDeadNodes(ctx, adminapi.SkipDeadNodes{
		Version:          action.Version,
		AllowMissingData: action.AllowMissing,
	})
	return err
}
