package retiresite

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Preview returns the record that the other steps would see, and what the retirement or its cancellation would do.
func Preview(snap observe.Snapshot, now time.Time) (*v1beta2.SiteRetirement, preview.Steps) {
	if !snap.Cluster.RetirementRequested() || snap.Cluster.Status.SiteRetirement != nil {
		return buildInput(snap).preview(now)
	}

	// The operator may reach a site that the user's machine cannot, so the start is predicted without that site.
	var unknown preview.Steps
	var reachable []observe.Site
	for _, site := range snap.Sites {
		if why := site.View.Why(); why != "" {
			unknown.Note(preview.Unknown, "The retirement starts only if the operator can reach "+site.Name+": "+why)
			continue
		}
		reachable = append(reachable, site)
	}

	snap.Sites = reachable
	record, steps := buildInput(snap).preview(now)
	return record, append(steps, unknown...)
}

func (in Input) preview(now time.Time) (*v1beta2.SiteRetirement, preview.Steps) {
	switch {
	case !in.Requested && in.Record == nil:
		return nil, nil
	case !in.Requested:
		return nil, preview.Only(preview.Rebalance, "The retirement is cancelled, and the nodes get their roles back.")
	}

	// Another operation only delays the start, so the retirement is predicted as if that operation had ended.
	var steps preview.Steps
	if in.Record == nil {
		steps.Note(preview.Wait, in.Others.WhyCannotStart(arbiter.Retirement))
		in.Others = arbiter.State{}
	}

	plan := Decide(in, now)
	switch {
	case in.layoutUnknown():
		return plan.Record, preview.Only(preview.Unknown,
			"The retirement would drain every node of the site, but "+wait.Describe(plan.Waiting))
	case plan.Record == nil:
		return nil, preview.Only(preview.Blocked, "The site cannot retire: "+wait.Describe(plan.Waiting))
	}

	for _, node := range in.Nodes {
		if node.Gateway && adminapi.HasRole(in.Layout.Roles, node.ID) {
			steps.Add(preview.Remove, "the gateways of a retiring site leave the layout", node.Name)
		}
	}
	steps.Add(preview.Drain, "the site retires, and its data moves to the other sites", plan.Record.PendingNodes...)
	if in.Record == nil {
		steps.Note(preview.Caution, "The site stops serving S3. Move its clients to another site first.")
	}
	return plan.Record, steps
}
