package rebuild

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Run advances the verification for the nodes that have lost data. It returns what the verification waits for, or ""
// once it has passed. The snapshot must not include lost nodes.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, p *Progress, losses []adminapi.NodeID, eventReason string,
) string {
	if why := health.Why(health.Members(snap), ""); why != "" {
		p.interrupt()
		return why
	}
	current := currentLayout(snap)
	if subject := fmt.Sprint(losses, current.Version, snap.Processes.Incarnations()); p.subject != subject {
		*p = Progress{subject: subject}
	}
	for p.round < len(rounds) {
		now := env.Clock.Now()
		if now.Before(p.notBefore) {
			return "the first repair is complete, and the second starts at " + p.notBefore.UTC().Format("15:04 MST")
		}
		c := caller{admin: env.Admin, snap: snap, repair: rounds[p.round]}
		launch, waiting := p.observe(observe.Concurrently(participants(current, c.repair, losses),
			func(id adminapi.NodeID) Member { return c.query(ctx, id) }), now)
		for i, err := range observe.Concurrently(launch, func(m Member) error { return c.launch(ctx, m.ID) }) {
			if err != nil {
				waiting = slices.Insert(waiting, 0, fmt.Sprintf("%s cannot start a repair: %v", launch[i].Name, err))
				continue
			}
			p.launched(launch[i], env.Clock.Now())
			env.Events.Action(snap.Cluster, nil, eventReason, "Repair",
				fmt.Sprintf("Started a %s repair on %s", c.repair, launch[i].Name))
		}
		if len(waiting) > 0 {
			return msgfmt.Reasons(waiting)
		}
	}
	return ""
}

// currentLayout returns the layout of a healthy cluster, on which all members agree.
func currentLayout(snap observe.Snapshot) adminapi.Layout {
	for _, node := range snap.Nodes {
		if process, known := snap.Processes.Verified(node).Get(); known {
			return process.Layout
		}
	}
	return adminapi.Layout{}
}

// participants returns the nodes that run a repair. If the affected nodes kept their roles, only they lack blocks.
func participants(current adminapi.Layout, repair adminapi.Repair, losses []adminapi.NodeID) []adminapi.NodeID {
	removed := func(id adminapi.NodeID) bool { return !adminapi.HasRole(current.Roles, id) }
	if repair == adminapi.RepairBlocks && !slices.ContainsFunc(losses, removed) {
		return losses
	}
	var ids []adminapi.NodeID
	for _, role := range current.Roles {
		if _, stores := role.Capacity.Storage(); stores {
			ids = append(ids, role.ID)
		}
	}
	return ids
}

// A caller sends the Admin API requests of one round.
type caller struct {
	admin  observe.Admin
	snap   observe.Snapshot
	repair adminapi.Repair
}

// connect reaches a node that the operator does not run through a member.
func (c caller) connect(ctx context.Context, id adminapi.NodeID) (*adminapi.Client, error) {
	if node, exists := c.snap.Nodes.WithID(id); exists && !node.External() {
		return c.admin.Client(ctx, node)
	}
	api, _, err := c.admin.Relay(ctx, c.snap.Nodes, c.snap.Processes, id)
	return api, err
}

func (c caller) query(ctx context.Context, id adminapi.NodeID) Member {
	member := Member{Name: fmt.Sprintf("node %.16s", id), ID: id}
	if node, exists := c.snap.Nodes.WithID(id); exists {
		member.Name = node.Name()
	}
	var (
		workers observe.WorkerList
		failed  adminapi.Answer[[]adminapi.BlockError]
	)
	api, err := c.connect(ctx, id)
	if err == nil {
		workers, err = observe.PollWorkers(ctx, api.ListWorkers, func(all []adminapi.Worker) bool {
			busy := func(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle }
			return c.repair == adminapi.RepairBlocks && slices.ContainsFunc(adminapi.ResyncWorkers(all), busy)
		})
	}
	if err == nil && c.repair == adminapi.RepairBlocks {
		failed, err = api.ListBlockErrors(ctx)
	}
	member.Workers, member.FailedBlocks = observe.WorkersOf(id, workers, err), len(failed.Value)
	return member
}

func (c caller) launch(ctx context.Context, id adminapi.NodeID) error {
	api, err := c.connect(ctx, id)
	if err != nil {
		return err
	}
	responder, err := api.LaunchRepairOperation(ctx, c.repair)
	if err == nil && responder != id {
		return fmt.Errorf("node %.16s responded instead", responder)
	}
	return err
}
