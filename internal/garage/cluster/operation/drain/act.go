package drain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// API is the part of the Garage Admin API that a drain uses to change a member.
type API interface {
	layout.API
	LaunchRepairOperation(ctx context.Context, repair adminapi.Repair) (adminapi.NodeID, error)
}

// An Actor executes the actions that Decide plans.
type Actor struct {
	// Applier writes Kubernetes objects.
	Applier *apply.Applier
	// Reread builds a fresh Input from the API server and from every member. It must contain the persisted journal.
	Reread step.Rereader[Input]
	// Now returns the current time.
	Now func() time.Time
	// ClientFor returns the Admin API client for a node.
	ClientFor func(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (API, error)
	// Witnesses are passed to layout.Write.
	Witnesses []layout.API
	// StartScan starts to count the block files of a node.
	StartScan func(ctx context.Context, node observe.Node, token string) error
}

// Act takes the action as a transaction, and returns the plan that confirmed it. journal writes the original plan to
// the status. After Complete and Abandon the caller must persist the returned journal before doing anything else.
func (a *Actor) Act(ctx context.Context, action Action, journal func(context.Context) error) (Plan, error) {
	var confirmed Plan
	err := transaction.Run(ctx, transaction.Steps[step.Live[Input], Action]{
		Name:    "drain action " + string(action.Kind),
		Action:  action,
		Journal: journal,
		Reread:  a.Reread,
		Decide: func(live step.Live[Input]) []Action {
			confirmed = Decide(live.Input, a.Now())
			return transaction.Only(confirmed.Action)
		},
		Act: func(ctx context.Context, live step.Live[Input]) error { return a.take(ctx, live.Nodes, confirmed) },
	})

	refused, isRefused := errors.AsType[*layout.RefusedError](err)
	switch {
	case isRefused && !errors.Is(err, transaction.ErrStale):
		confirmed.Journal.Refused = refused.Message
		confirmed.Gates = wait.Closed(layout.Rejection(layout.GateAccepted, refused.Message))
	case err != nil:
		return confirmed, err
	case action.Kind == Complete:
		confirmed.Journal.CompletedAt = a.Now()
	case action.Kind == Abandon:
		return Plan{}, nil
	}
	return confirmed, nil
}

func (a *Actor) take(ctx context.Context, nodes observe.Nodes, plan Plan) error {
	action := *plan.Action
	switch action.Kind {
	case Remove, RestoreRole, Withdraw:
		return a.writeLayout(ctx, nodes, action)
	case Launch:
		return a.launch(ctx, nodes, action)
	case Scan:
		return a.startScan(ctx, nodes, plan.Journal.Name, action.Token)
	case Complete, Abandon: // they change only the journal
	}
	return nil
}

func (a *Actor) writeLayout(ctx context.Context, nodes observe.Nodes, action Action) error {
	api, err := a.ClientFor(ctx, nodes, action.Node)
	if err != nil {
		return err
	}

	kind := layout.Apply
	if action.Kind == Withdraw {
		kind = layout.Withdraw
	}

	return layout.Write(ctx, api, layout.Action{
		Kind:    kind,
		Writer:  action.Node,
		Change:  action.Change,
		Version: action.Version,
		Hash:    action.Hash,
	}, a.Witnesses...)
}

// launch starts a repair and verifies that the intended node handled it.
func (a *Actor) launch(ctx context.Context, nodes observe.Nodes, action Action) error {
	api, err := a.ClientFor(ctx, nodes, action.Node)
	if err != nil {
		return err
	}

	answered, err := api.LaunchRepairOperation(ctx, action.Repair)
	if err == nil && answered != action.Node {
		return fmt.Errorf("drain action %s was meant for node %.16s, but node %.16s responded", action.Kind,
			action.Node, answered)
	}
	return err
}

func (a *Actor) startScan(ctx context.Context, nodes observe.Nodes, name, token string) error {
	node, exists := nodes.Get(name)
	if !exists || node.Pod == nil {
		return fmt.Errorf("cannot scan the disks of %s: it has no Pod", name)
	}
	return a.StartScan(ctx, node, token)
}

// DeleteNode deletes a generated GarageNode that is drained or never had a role, as a transaction. The proof on the
// GarageNode is its journal.
func (a *Actor) DeleteNode(ctx context.Context, cluster *v1beta2.GarageCluster, name string) error {
	return transaction.Run(ctx, transaction.Steps[step.Live[Input], string]{
		Name:   "the deletion of GarageNode " + name,
		Action: name,
		Reread: a.Reread,
		Decide: func(live step.Live[Input]) []string {
			return deletableNodes(cluster, Decide(live.Input, a.Now()), live.Nodes)
		},
		Act: func(ctx context.Context, live step.Live[Input]) error {
			node, _ := live.Nodes.Get(name)
			return a.Applier.Delete(ctx, node.GarageNode, apply.At(node.GarageNode))
		},
	})
}

// deletableNodes returns the names of those nodes that store no needed data and are not being deleted yet.
func deletableNodes(cluster *v1beta2.GarageCluster, plan Plan, nodes []observe.Node) []string {
	var names []string
	for _, node := range nodes {
		if node.GarageNode.DeletionTimestamp == nil && mayDelete(cluster, plan, node) {
			names = append(names, node.Name())
		}
	}
	return names
}

// DeleteStaleScanPods deletes the disk-scan Pods that belong to neither the journal nor a trial.
func (a *Actor) DeleteStaleScanPods(ctx context.Context, nodes observe.Nodes, journal *Journal, trials []Trial) error {
	for _, node := range nodes {
		for i := range node.ScanPods {
			pod := &node.ScanPods[i]
			token := pod.Annotations[v1beta2.AnnotationListing]
			referenced := journal != nil && hasToken(token, journal.FirstScan, journal.FinalScan)
			isTrial := slices.ContainsFunc(trials, func(t Trial) bool { return t.Token == token })
			if referenced || isTrial || pod.DeletionTimestamp != nil {
				continue
			}
			if err := a.Applier.Delete(ctx, pod, apply.At(pod)); err != nil {
				return err
			}
		}
	}

	return nil
}
