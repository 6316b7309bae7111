package serving

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

const (
	// auditTimeout bounds one attempt. The next one continues with the keys that are left.
	auditTimeout = 15 * time.Second
	// keySync is more than the ten seconds after which each peer pushes its key table unasked.
	keySync = 15 * time.Second
	// connectTime is how long a new process may need to find the peers that are up.
	connectTime = time.Minute
)

// A RevokeFunc withdraws, through one node, the access that a rollback of its metadata has brought back. It skips the
// key IDs in done, and adds those that it has dealt with.
type RevokeFunc func(ctx context.Context, of *v1beta2.GarageCluster, api *adminapi.Client, done map[string]bool) error

// An Audit calls Revoke, unless it is nil, for each Garage process that serves or is about to, until that succeeds.
type Audit struct {
	Revoke RevokeFunc
	// processes is keyed by incarnation.
	processes map[string]*progress
}

// progress is the state of the audit of one Garage process.
type progress struct {
	// done is the set of key IDs that Revoke has checked.
	done   map[string]bool
	passed bool
	// since is when the process could first have joined.
	since time.Time
}

// run audits the nodes that are due, and returns those of the joining nodes that may serve.
func (a *Audit) run(
	ctx context.Context, env step.Env, snap observe.Snapshot, joining []string,
) (admitted []string, out outcome.Outcome) {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()

	due := a.trackProcesses(snap, joining)
	errs := observe.Concurrently(due, func(node observe.Node) error {
		process, _ := snap.Processes.Verified(node).Get()
		state := a.processes[process.Incarnation()]
		api, err := env.Admin.Client(ctx, node)
		if err == nil {
			err = a.Revoke(ctx, snap.Cluster, api, state.done)
		}
		state.passed = err == nil
		return err
	})
	for i, node := range due {
		if errs[i] == nil {
			continue
		}
		warning := "The keys on " + node.Name() + " cannot be checked for revoked access"
		if process, _ := snap.Processes.Verified(node).Get(); !mayServeUnchecked(node, process, env.Clock.Now()) {
			joining = slices.DeleteFunc(joining, func(name string) bool { return name == node.Name() })
			warning += ", which keeps a new Pod out of the S3 Service"
			out.Incomplete = true
		}
		out.Warnings = append(out.Warnings, warning+": "+errs[i].Error())
	}

	for _, node := range due {
		process, _ := snap.Processes.Verified(node).Get()
		i := slices.Index(joining, node.Name())
		if i < 0 {
			continue
		}
		now := env.Clock.Now()
		state := a.processes[process.Incarnation()]
		if state.since.IsZero() {
			state.since = now
		}
		if state.awaitsPeers(node, process, now) {
			joining = slices.Delete(joining, i, i+1)
			out.Incomplete = true
		}
	}
	return joining, out
}

// awaitsPeers reports whether a restarted storage node may lack its peers' revocations. Revoke cannot see that: the
// Admin API merges the rows of several nodes, while S3 uses the node's own. The catch-up needs every node to be up, so
// the wait also ends with the peers' periodic sync.
func (p *progress) awaitsPeers(node observe.Node, process observe.Process, now time.Time) bool {
	takenOver := node.Pod.Annotations[v1beta2.AnnotationPredecessor] != ""
	if takenOver || node.Gateway() || node.CaughtUp() {
		return false
	}

	hasPeers := process.Health.StorageNodesUp > 1
	return hasPeers && now.Sub(p.since) < keySync
}

// trackProcesses returns the nodes to check, and forgets the processes that have ended.
func (a *Audit) trackProcesses(snap observe.Snapshot, joining []string) (due observe.Nodes) {
	previous := a.processes
	a.processes = map[string]*progress{}
	for _, node := range snap.Nodes {
		process, responds := snap.Processes.Verified(node).Get()
		if a.Revoke == nil || !responds {
			continue
		}
		state := cmp.Or(previous[process.Incarnation()], &progress{done: map[string]bool{}})
		a.processes[process.Incarnation()] = state
		switch {
		case slices.Contains(joining, node.Name()):
			due = append(due, node)
		case !state.passed && node.Pod.Labels[v1beta2.LabelS3Member] != "": // it serves without having passed
			due = append(due, node)
		}
	}
	return due
}

// mayServeUnchecked reports whether Garage cannot list keys, and nothing suggests a rollback.
func mayServeUnchecked(node observe.Node, process observe.Process, now time.Time) bool {
	record := node.GarageNode.Status.Replication
	databaseChecked := record.Process == process.Incarnation() && record.DatabaseTrusted()
	trusted := node.Gateway() || databaseChecked
	return trusted && !process.CanListKeys() && now.Sub(process.Started) >= connectTime
}
