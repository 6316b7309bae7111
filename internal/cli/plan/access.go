package plan

import (
	"context"
	"slices"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/access"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	natsrender "github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// previewAccess names who gains and who loses access through the object's spec. A new cluster has nothing to protect.
func (p Planner) previewAccess(ctx context.Context, object *Object, accepted client.Object) preview.Steps {
	isNew := object.stored == nil
	if (isNew && object.isCluster()) || (!isNew && !object.editsSpec()) {
		return nil
	}

	return object.withoutBlockedGains(access.Edit{
		Before:    object.stored,
		After:     accepted,
		Stored:    p.Session,
		Planned:   committed{p.commit},
		IsBlocked: object.Steps.Has(preview.Blocked),
		IsAdopted: object.Steps.Has(preview.Adopt),
	}.Preview(ctx))
}

// withoutBlockedGains drops the gains of a blocked cluster, whose clients get only what both specs allow. Other
// resources can apply a part of a blocked edit.
func (o *Object) withoutBlockedGains(steps preview.Steps) preview.Steps {
	if !o.isCluster() || !o.Steps.Has(preview.Blocked) {
		return steps
	}
	return slices.DeleteFunc(steps, func(step preview.Step) bool { return step.Action == preview.Gain })
}

// describeScaler warns if the edit of a NatsCluster breaks a scaler that can reach its monitoring port, or returns "".
func describeScaler(stored, accepted client.Object) string {
	before, isCluster := stored.(*natscluster.NatsCluster)
	if !isCluster {
		return ""
	}

	after := accepted.(*natscluster.NatsCluster).Spec
	isReachable := len(after.Monitor.From) > 0 || !ptr.Deref(after.Monitor.NetworkPolicy, true)
	hasLeaders := after.JetStream != nil && after.Replicas > 1
	if isReachable && hasLeaders && natsrender.AnnouncesPodIPs(before.Spec) && !natsrender.AnnouncesPodIPs(after) {
		return "After this change, " + natsrender.ScalerNeedsPodIPs + "."
	}
	return ""
}
