package orphan

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
)

// NewTracker returns the tracker of the keys and websites that could not be revoked. Setup starts it.
func NewTracker(writer client.Writer, live client.Reader, recorder events.Recorder) *pendingrevocation.Tracker {
	return &pendingrevocation.Tracker{
		Recorder: pendingrevocation.Recorder{Client: writer, Events: recorder},
		Live:     live,
		Kinds:    []string{v1beta1.KindGarageKey, v1beta1.KindGarageBucket, v1beta1.KindGarageAdminToken},
		Period:   poll,
		Cluster: pendingrevocation.ClusterKind{
			Kind:   v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster),
			Label:  v1beta2.LabelCluster,
			Record: v1beta2.AnnotationDiskSettings,
		},
	}
}

// noteHome remembers whether all data behind the GarageCluster is on the PVCs or in the Pods of one GarageCluster.
func (r *reconciler) noteHome(ctx context.Context, cluster *v1beta2.GarageCluster) {
	name := client.ObjectKeyFromObject(cluster)
	server := managed.ServerName(name)
	target, err := connect.Find(ctx, r.Client, name)
	if err != nil {
		if cluster.DeletionTimestamp == nil {
			r.Unrevoked.SetHome(server, client.ObjectKey{})
		}
		return
	}

	var nodes v1beta1.GarageNodeList
	err = r.Client.List(ctx, &nodes, client.InNamespace(target.Cluster.Namespace), client.UnsafeDisableDeepCopy)
	isElsewhere := func(node v1beta1.GarageNode) bool {
		return node.Spec.ClusterRef.Name == target.Cluster.Name && (node.Spec.External != nil || node.InPool())
	}

	switch {
	case err != nil || !target.IsLocal() || slices.ContainsFunc(nodes.Items, isElsewhere):
		r.Unrevoked.SetHome(server, client.ObjectKey{})
	case !target.Deleting: // a teardown deletes the GarageNodes that show otherwise
		r.Unrevoked.SetHome(server, client.ObjectKeyFromObject(target.Cluster))
	}
}
