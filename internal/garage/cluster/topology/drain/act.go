package drain

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// API is what a member is told over.
type API interface {
	layout.API
	LaunchRepairOperation(ctx context.Context, repair adminapi.Repair) (adminapi.NodeID, error)
	SetWorkerVariable(ctx context.Context, name, value string) (adminapi.NodeID, error)
}

// An Actor takes actions.
type Actor struct {
	// Applier writes.
	Applier *apply.Applier
	// Reread makes the World afresh, with the nodes that it is of: objects from the API server, new answers of every member. Its
	// Journal is the one that was written.
	Reread func(ctx context.Context) (World, observe.Nodes)
	// Now is the time.
	Now func() time.Time
	// Of is the Admin API of a node.
	Of func(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (API, error)
	// Looker makes the Pod that looks at the disks of a node.
	Looker func(node observe.Node, token string) (*corev1.Pod, error)
}

// Act takes the action if the facts, read once more, still call for it. The journal must have been written before. The plan is the
// second one: of Complete and Abandon its journal is to be written, with nothing done in between.
func (a *Actor) Act(ctx context.Context, action Action) (Plan, outcome.Outcome, error) {
	world, nodes := a.Reread(ctx)
	again := Decide(world, a.Now())
	if again.Action == nil || !reflect.DeepEqual(*again.Action, action) {
		return again, outcome.Moved(fmt.Sprintf("the facts moved before %s", action.Kind)), nil
	}
	out, err := outcome.Continue(), error(nil)
	switch action.Kind {
	case Remove, GiveBack, Withdraw:
		out, err = a.change(ctx, nodes, action)
	case Launch, Pace:
		err = a.tell(ctx, nodes, action)
	case List:
		err = a.list(ctx, nodes, again.Journal.Name, action.Token)
	case Complete:
		again.Journal.CompletedAt = a.Now()
	case Abandon:
		again = Plan{}
	}
	if refused, is := errors.AsType[*layout.RefusedError](err); is {
		again.Journal.Refused, err = refused.Message, nil
	}
	return again, out, err
}

// change has the layout's writer make the version, or drop what is staged.
func (a *Actor) change(ctx context.Context, nodes observe.Nodes, action Action) (outcome.Outcome, error) {
	api, err := a.Of(ctx, nodes, action.Node)
	if err != nil {
		return outcome.Continue(), err
	}
	kind := layout.Apply
	if action.Kind == Withdraw {
		kind = layout.Withdraw
	}
	return layout.Write(ctx, api, layout.Action{Kind: kind, Writer: action.Node, Change: action.Change, Version: action.Version, Hash: action.Hash})
}

// tell has one node do something.
func (a *Actor) tell(ctx context.Context, nodes observe.Nodes, action Action) error {
	api, err := a.Of(ctx, nodes, action.Node)
	if err != nil {
		return err
	}
	var answered adminapi.NodeID
	if action.Kind == Pace {
		answered, err = api.SetWorkerVariable(ctx, adminapi.ResyncTranquility, strconv.FormatUint(action.Tranquility, 10))
	} else {
		answered, err = api.LaunchRepairOperation(ctx, action.Repair)
	}
	if err == nil && answered != action.Node {
		return fmt.Errorf("%s was for node %.16s, and node %.16s has answered", action.Kind, action.Node, answered)
	}
	return err
}

// list has a Pod look at the disks. One that was made before is left to it.
func (a *Actor) list(ctx context.Context, nodes observe.Nodes, name, token string) error {
	node, exists := nodes.Get(name)
	if !exists || node.Pod == nil {
		return fmt.Errorf("%s has no Pod whose disks could be looked at", name)
	}
	pod, err := a.Looker(node, token)
	if err != nil {
		return err
	}
	_, err = a.Applier.Apply(ctx, node.GarageNode, pod)
	return err
}

// Dismiss deletes the GarageNode of a node that is proved, or never had a role, and that the controller has made, if the facts,
// read once more, still say so.
func (a *Actor) Dismiss(ctx context.Context, name string, may func(Plan, observe.Node) bool) (done bool, err error) {
	world, nodes := a.Reread(ctx)
	node, exists := nodes.Get(name)
	if !exists || node.GarageNode.DeletionTimestamp != nil || !may(Decide(world, a.Now()), node) {
		return false, nil
	}
	return true, a.Applier.Delete(ctx, node.GarageNode, apply.At(node.GarageNode))
}

// Sweep deletes the Pods that have looked at disks and that the journal does not name any more.
func (a *Actor) Sweep(ctx context.Context, nodes observe.Nodes, journal *Journal) error {
	for _, node := range nodes {
		for i := range node.Listings {
			pod := &node.Listings[i]
			if journal != nil && named(pod.Annotations[v1beta2.AnnotationListing], journal.Listed, journal.Last) || pod.DeletionTimestamp != nil {
				continue
			}
			if err := a.Applier.Delete(ctx, pod, apply.At(pod)); err != nil {
				return err
			}
		}
	}
	return nil
}
