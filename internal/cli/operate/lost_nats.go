package operate

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// replaceLostServer asks the operator to replace a server without evacuating it. If the operator cannot remove a server
// from the meta group, the plugin gives the server an empty volume instead.
func (r *Request) replaceLostServer(
	ctx context.Context, reader client.Reader, member *status.Member,
) (*Request, error) {
	cluster := r.Cluster.Object.(*v1beta1.NatsCluster)
	server := readServer(ctx, reader, cluster, member)
	r.giveUp(server.Name, removal.Acknowledgement(cluster, server).Loss,
		"according to the meta leader, each file stream of "+server.Name+" has another replica. Any memory stream "+
			"without one was lost when the server stopped.",
		render.PVCName(server.Name))
	r.warnOfSameDisk(ctx, reader)

	gone, down := r.missingServers(ctx, reader)
	why := render.WhyNotRemovable(cluster, server.Name)
	hasMetaLeader := ptr.Deref(cluster.Status.JetStream, v1beta1.JetStreamStatus{}).MetaLeader != ""
	if !hasMetaLeader && 2*len(gone) >= len(r.Cluster.Members) {
		why = "too few servers are left to elect a meta leader"
	}

	switch {
	case why == "":
		r.Effect = "The operator removes the server from the cluster, keeps its PersistentVolume, and recreates it with " +
			"an empty one. The other servers then refill it. This takes at least five minutes."
		r.Done = r.serverReplaced(server.Name)
		return r.setAnnotationPatch(cluster, fieldsOf(removal.LostRequest(cluster, server))), nil
	case !slices.Contains(gone, server.Name):
		return nil, fmt.Errorf(`%w: %s; if the disk is lost, follow "Replace a volume by hand" in the lost Node guide`,
			ErrRefused, why)
	case len(down) > 0: // an empty server could help to elect a leader that lacks their writes
		return nil, fmt.Errorf("%w: %s may have the only other replica of recent messages; start it first, or delete "+
			"its Node if that is lost too", ErrRefused, msgfmt.Names(down))
	}
	return r.emptyServer(server, gone), nil
}

// readServer returns the server's Pod and PVC. It omits a PVC that cannot be read, or lacks the label by which the
// controller finds it.
func readServer(
	ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster, member *status.Member,
) observe.Server {
	key := client.ObjectKey{Namespace: cluster.Namespace, Name: render.PVCName(member.Name)}
	pvc, _ := fact.Object[corev1.PersistentVolumeClaim](ctx, reader, key).Get()
	if pvc != nil && pvc.Labels[v1beta1.LabelCluster] != cluster.Name {
		pvc = nil
	}
	return observe.Server{Name: member.Name, Pod: member.Pod, PVC: pvc}
}

// missingServers returns the servers that may not be running: those whose Node is known to be gone, and the others that
// have data. Readiness does not show that. It outlasts a Node, and a server without a meta leader can be unready.
func (r *Request) missingServers(ctx context.Context, reader client.Reader) (gone, down []string) {
	cluster := r.Cluster.Object.(*v1beta1.NatsCluster)
	settled := meta.FindStatusCondition(cluster.Status.Conditions, v1beta1.ConditionSettled)
	for _, member := range r.Cluster.Members {
		seen := observe.LastSeen(cluster, member.Name)
		isSilent := settled == nil || settled.Status == metav1.ConditionUnknown ||
			(slices.Contains(silentReasons, settled.Reason) && ptr.Deref(seen.Unsettled, false))
		server := readServer(ctx, reader, cluster, &member)
		if !isSilent && !server.Stopped() && isNodeReady(ctx, reader, member.Pod) {
			continue
		}

		location, _ := localvolume.Locate(ctx, reader, server.PVC).Get()
		if location.NodeGone {
			gone = append(gone, member.Name)
		} else if seen.Version != "" {
			down = append(down, member.Name)
		}
	}
	return gone, down
}

// silentReasons are the reasons of Settled under which an unsettled server may not be answering.
var silentReasons = []string{v1beta1.ReasonServersSilent, v1beta1.ReasonWriteFailed}

// isNodeReady reports whether the Pod's Node is known to be Ready. Unlike the cluster's status, that does not depend on
// the operator.
func isNodeReady(ctx context.Context, reader client.Reader, pod *corev1.Pod) bool {
	node := &corev1.Node{}
	if pod == nil || reader.Get(ctx, client.ObjectKey{Name: pod.Spec.NodeName}, node) != nil {
		return false
	}
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// emptyServer completes the request that deletes the PVC and the Pod of a server whose Node is gone.
func (r *Request) emptyServer(server observe.Server, gone []string) *Request {
	r.Effect = "This command keeps the server's PersistentVolume, and deletes its PVC and its Pod. The server starts " +
		"with an empty volume, and copies what the other servers have."
	r.Done = func(c *status.Cluster) (bool, error) {
		now := observe.LastSeen(c.Object.(*v1beta1.NatsCluster), server.Name)
		return now.VolumeUID != string(server.PVC.UID) && ptr.Deref(now.Ready, false), nil
	}

	r.perform = func(ctx context.Context, c client.Client) error {
		goneNow, down := r.missingServers(ctx, c) // the prompt can take any time
		if !slices.Equal(goneNow, gone) || len(down) > 0 {
			return fmt.Errorf("%w: a Node has returned, failed or cannot be read; run the command again", ErrRefused)
		}

		w, err := localvolume.Retain(ctx, c, c, server.PVC)
		if err != nil {
			return err
		}
		if w.Blocks() {
			return fmt.Errorf("%w: %s", ErrRefused, wait.Describe(w))
		}

		if err := c.Delete(ctx, server.PVC, client.Preconditions{UID: &server.PVC.UID}); err != nil || server.Pod == nil {
			return err
		}
		return client.IgnoreNotFound(c.Delete(ctx, server.Pod, client.Preconditions{UID: &server.Pod.UID}))
	}
	return r
}
