package accounts

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Revoke stands in for Run while an edit is blocked. It only follows the Secrets, and ends the access that the edit
// removes. It logs an error, because the status has the reason for the block.
//
// Without spec.staticAuth, the logins last until each server restarts, because an ordinary rollout must not lock out
// the clients. They end at once if streams block that rollout, and stay ended after RevokeAll.
func Revoke(ctx context.Context, env step.Env, snap observe.Snapshot) Result {
	spec := snap.Cluster.Spec
	if spec.StaticAuth == nil && isInUse(snap) && CheckStranded(snap, render.UnmanagedJetStreamAccounts(spec)).Blocks() {
		return RevokeAll(ctx, env, snap)
	}
	return restrict(ctx, env, snap, spec.StaticAuth)
}

// RevokeAll ends every login. It is for a spec that removes spec.staticAuth and is refused, so that no rollout follows.
func RevokeAll(ctx context.Context, env step.Env, snap observe.Snapshot) Result {
	return restrict(ctx, env, snap, &v1beta1.StaticAuth{})
}

// isInUse reports whether a server mounts the file.
func isInUse(snap observe.Snapshot) bool {
	return slices.ContainsFunc(snap.Known(), observe.Server.MountsAccounts)
}

func restrict(ctx context.Context, env step.Env, snap observe.Snapshot, wanted *v1beta1.StaticAuth) Result {
	var result Result
	if !isInUse(snap) {
		return result
	}
	if err := result.writeRestricted(ctx, env, snap, wanted); err != nil {
		log.FromContext(ctx).Error(err, "Cannot update the access of the present users")
	}
	return result
}

// writeRestricted writes the spec.staticAuth that was last applied, without the access that wanted lacks. If wanted is
// nil, the present logins only follow their Secrets.
func (r *Result) writeRestricted(
	ctx context.Context, env step.Env, snap observe.Snapshot, wanted *v1beta1.StaticAuth,
) error {
	live, err := readSecret(ctx, env, snap.Cluster)
	if err != nil {
		return err
	}
	if live.Data[keyApplied] == nil {
		return nil
	}

	applied := &v1beta1.StaticAuth{}
	if err := json.Unmarshal(live.Data[keyApplied], applied); err != nil {
		return fmt.Errorf("reading key %s of Secret %s: %w", keyApplied, live.Name, err)
	}

	r.Revision = string(live.Data[keyRevision])
	record := revisionsIn(live.Data)
	if wanted == nil {
		wanted = record.remainder(r.Revision, applied)
	}

	cluster := snap.Cluster.DeepCopy()
	cluster.Spec.StaticAuth = wanted
	cluster.Spec.StaticAuth = restriction{spec: cluster.Spec, mapped: mappedTypes(snap.Known())}.apply(applied)
	f, err := readFile(ctx, env, cluster)
	if err != nil {
		return err
	}

	running, _ := runningRevisions(snap)
	r.Problem = f.refuseNewLogins(wanted, record, append(running, r.Revision))
	f.applied = applied
	return r.write(ctx, env, snap, f, live)
}
