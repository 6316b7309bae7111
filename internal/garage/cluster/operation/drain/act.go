package drain

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// API is the part of the Garage Admin API that a drain uses to change a member.
type API interface {
	layout.API
	LaunchRepairOperation(ctx context.Context, repair adminapi.Repair) (adminapi.NodeID, error)
	SetWorkerVariable(ctx context.Context, name, value string) (adminapi.NodeID, error)
}

// An Actor executes the actions that Decide plans.
type Actor struct {
	// Applier writes Kubernetes objects.
	Applier *apply.Applier
	// Reread builds a fresh Input from the API server and from every member, and returns it with the observed nodes.
	// The Input must contain the persisted journal.
	Reread func(ctx context.Context) (Input, observe.Nodes)
	// Now returns the current time.
	Now func() time.Time
	// ClientFor returns the Admin API client for a node.
	ClientFor func(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (API, error)
	// Witnesses are passed to layout.Write.
	Witnesses []layout.API
	// StartScan starts to count the block files of a node.
	StartScan func(ctx context.Context, node observe.Node, token string) error
}

// Act re-reads the cluster, decides again, and executes the action only if the new plan calls for the same one. The
// caller must persist the journal first. Act returns the new plan. After Complete and Abandon the caller must persist
// that plan's journal before doing anything else.
func (a *Actor) Act(ctx context.Context, action Action) (Plan, outcome.Outcome, error) {
	input, nodes := a.Reread(ctx)
	fresh := Decide(input, a.Now())
	if fresh.Action == nil || !reflect.DeepEqual(*fresh.Action, action) {
		return fresh, outcome.Stale(fmt.Sprintf("cluster state changed before drain action %s", action.Kind)), nil
	}

	var err error
	out := outcome.Continue()
	switch action.Kind {
	case Remove, RestoreRole, Withdraw:
		out, err = a.writeLayout(ctx, nodes, action)
	case Launch, SetTranquility:
		err = a.callNode(ctx, nodes, action)
	case Scan:
		err = a.startScan(ctx, nodes, fresh.Journal.Name, action.Token)
	case Complete:
		fresh.Journal.CompletedAt = a.Now()
	case Abandon:
		fresh = Plan{}
	}

	if refused, is := errors.AsType[*layout.RefusedError](err); is {
		fresh.Journal.Refused = refused.Message
		err = nil
		fresh.Gates = wait.Closed(layout.Rejection(GateRefused, refused.Message))
	}
	return fresh, out, err
}

func (a *Actor) writeLayout(ctx context.Context, nodes observe.Nodes, action Action) (outcome.Outcome, error) {
	api, err := a.ClientFor(ctx, nodes, action.Node)
	if err != nil {
		return outcome.Continue(), err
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

// callNode executes a Launch or SetTranquility action and verifies that the intended node handled it.
func (a *Actor) callNode(ctx context.Context, nodes observe.Nodes, action Action) error {
	api, err := a.ClientFor(ctx, nodes, action.Node)
	if err != nil {
		return err
	}

	var answered adminapi.NodeID
	if action.Kind == SetTranquility {
		answered, err = api.SetWorkerVariable(ctx, adminapi.ResyncTranquility, strconv.FormatUint(action.Tranquility, 10))
	} else {
		answered, err = api.LaunchRepairOperation(ctx, action.Repair)
	}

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

// DeleteNode re-reads the cluster and deletes the named GarageNode if allowed accepts the fresh plan. It is meant for
// operator-created nodes that are drained or never had a role. It reports whether it attempted the deletion.
func (a *Actor) DeleteNode(
	ctx context.Context, name string, allowed func(Plan, observe.Node) bool,
) (done bool, err error) {
	input, nodes := a.Reread(ctx)
	node, exists := nodes.Get(name)
	if !exists || node.GarageNode.DeletionTimestamp != nil {
		return false, nil
	}
	if plan := Decide(input, a.Now()); !allowed(plan, node) {
		return false, nil
	}
	return true, a.Applier.Delete(ctx, node.GarageNode, apply.At(node.GarageNode))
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
