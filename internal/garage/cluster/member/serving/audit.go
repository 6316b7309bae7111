package serving

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// auditTimeout bounds one attempt. The next one continues with the access that is left.
const auditTimeout = 15 * time.Second

// A RevokeFunc withdraws, through one node, the access that a rollback of its metadata has brought back.
type RevokeFunc func(context.Context, *v1beta2.GarageCluster, *adminapi.Client) error

// An Audit calls Revoke, unless it is nil, once for each Garage process that serves or is about to.
type Audit struct {
	Revoke RevokeFunc
	// passed has the last process of each node for which that succeeded.
	passed map[string]string
}

// run returns those of the joining nodes that have passed.
func (a *Audit) run(
	ctx context.Context, env step.Env, snap observe.Snapshot, joining []string,
) (admitted []string, out outcome.Outcome) {
	if a.Revoke == nil {
		return joining, out
	}
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	processes := make([]string, len(snap.Nodes))
	errs := make([]error, len(snap.Nodes))
	observe.ForEach(len(snap.Nodes), func(i int) {
		processes[i], errs[i] = a.check(ctx, env, snap, snap.Nodes[i], slices.Contains(joining, snap.Nodes[i].Name()))
	})
	a.passed = map[string]string{}
	for i, node := range snap.Nodes {
		if a.passed[node.Name()] = processes[i]; errs[i] != nil {
			out.Incomplete = true
			out.Warnings = append(out.Warnings, "The keys on "+node.Name()+" cannot be checked for revoked access, "+
				"which keeps a new Pod out of the S3 Service: "+errs[i].Error())
		} else if slices.Contains(joining, node.Name()) {
			admitted = append(admitted, node.Name())
		}
	}
	return admitted, out
}

// check returns the last process of the node that has passed.
func (a *Audit) check(
	ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, joins bool,
) (string, error) {
	passed := a.passed[node.Name()]
	process, responds := snap.Processes.Verified(node).Get()
	if !joins && (!responds || passed == process.Incarnation() || node.Pod.Labels[v1beta2.LabelS3Member] == "") {
		return passed, nil
	}
	api, err := env.Admin.Client(ctx, node)
	if err != nil {
		return passed, err
	}
	if err := a.Revoke(ctx, snap.Cluster, api); err != nil {
		return passed, err
	}
	return process.Incarnation(), nil
}
