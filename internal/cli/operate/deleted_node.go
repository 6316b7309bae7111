package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
)

// replayTimeout limits the wait for a deletion that has already happened, which the API server reports at once.
const replayTimeout = 30 * time.Second

// A nodeHistory reads the status that a GarageNode had when it was deleted. The operator can complete a drain and
// delete the node between two polls. A watch from an earlier resource version replays every change since, or fails.
type nodeHistory struct {
	api  client.Client
	node *v1beta1.GarageNode
	// since is a resource version at which the node existed.
	since string
}

// advance moves the start of the replay to the present if the node still exists, because the API server keeps only
// recent changes. After a failed read, the earlier start remains.
func (h *nodeHistory) advance(ctx context.Context) {
	var nodes v1beta1.GarageNodeList
	err := h.api.List(ctx, &nodes, h.selectAt(""))
	isSame := func(node v1beta1.GarageNode) bool { return node.UID == h.node.UID }
	if err == nil && slices.ContainsFunc(nodes.Items, isSame) {
		h.since = nodes.ResourceVersion
	}
}

// checkDrained returns an error unless the deleted node had a drain proof at the end.
func (h *nodeHistory) checkDrained(ctx context.Context) error {
	describe := fmt.Sprintf("kubectl describe garagecluster %s -n %s", h.node.Spec.ClusterRef.Name, h.node.Namespace)
	last, err := h.readLast(ctx)
	if err != nil {
		return fmt.Errorf("%s was deleted, and the result of its drain cannot be read: %w; run: %s",
			h.node.Name, err, describe)
	}
	if last.Status.DrainProof.NodeID == "" {
		return fmt.Errorf("%s was deleted without a completed drain; run: %s", h.node.Name, describe)
	}
	return nil
}

// readLast returns the deleted node as it was last stored.
func (h *nodeHistory) readLast(ctx context.Context) (*v1beta1.GarageNode, error) {
	watcher, canWatch := h.api.(client.WithWatch)
	if !canWatch {
		return nil, errors.New("the client cannot watch")
	}

	ctx, cancel := latency.WithTimeout(ctx, replayTimeout)
	defer cancel()
	changes, err := watcher.Watch(ctx, &v1beta1.GarageNodeList{}, h.selectAt(h.since))
	if err != nil {
		return nil, err
	}
	defer changes.Stop()

	for change := range changes.ResultChan() {
		if change.Type == watch.Error {
			return nil, apierrors.FromObject(change.Object)
		}
		node, isNode := change.Object.(*v1beta1.GarageNode)
		if isNode && change.Type == watch.Deleted && node.UID == h.node.UID {
			return node, nil
		}
	}
	return nil, errors.New("the API server did not report the deletion")
}

// selectAt selects the node by name, at a resource version or, if that is "", at present.
func (h *nodeHistory) selectAt(version string) *client.ListOptions {
	return &client.ListOptions{
		Namespace: h.node.Namespace,
		Raw:       &metav1.ListOptions{FieldSelector: "metadata.name=" + h.node.Name, ResourceVersion: version},
	}
}
