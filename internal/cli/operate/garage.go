package operate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// minUnscrubbedFactor is the lowest replication factor at which a drain does not begin with a scrub.
const minUnscrubbedFactor = 3

// Drain returns the request that moves all data off a Garage node.
func Drain(ctx context.Context, s *kube.Session, ref string, o Options) (*Request, error) {
	cluster, member, err := status.FindMember(ctx, s, ref)
	if err != nil {
		return nil, err
	}

	node, isGarage := member.Object.(*v1beta1.GarageNode)
	if !isGarage || node.IsGateway() {
		return nil, fmt.Errorf("%s is not a Garage storage node: drain moves only Garage data", member.Name)
	}
	if o.Cancel {
		if node.Status.CyclePhase != "" {
			return nil, fmt.Errorf("%w: %s is being replaced; use replace --cancel", ErrRefused, node.Name)
		}
		r := &Request{Cluster: cluster, Title: "Cancel the drain of " + node.Name, Outcome: "The drain is cancelled."}
		return r.keepNode(node, fields{v1beta2.AnnotationDrain: nil})
	}
	return drainRequest(ctx, s.Client, cluster, node), nil
}

func drainRequest(ctx context.Context, api client.Client, cluster *status.Cluster, node *v1beta1.GarageNode) *Request {
	history := &nodeHistory{api: api, node: node, since: node.ResourceVersion}
	r := &Request{
		Cluster:      cluster,
		Title:        "Drain " + node.Name,
		Confirmation: Yes,
		Effect:       drainEffect(cluster.Object.(*v1beta2.GarageCluster), node),
		Preview:      withAnnotation(node, v1beta2.AnnotationDrain),
		Outcome:      "The data of " + node.Name + " is verified to be on the other nodes.",
		Done: func(c *status.Cluster) (bool, error) {
			now := c.Member(node.Name)
			if now == nil || now.Object.GetUID() != node.UID {
				err := history.checkDrained(ctx)
				return err == nil, err
			}
			if consent.Value(now.Object, v1beta2.AnnotationDrain) == "" {
				return false, fmt.Errorf("the drain of %s was cancelled", node.Name)
			}
			history.advance(ctx)
			return now.Activity == status.Drained, nil
		},
	}
	return r.setAnnotationPatch(node, fields{v1beta2.AnnotationDrain: "true"})
}

// drainEffect explains a drain, and what then happens to the GarageNode.
func drainEffect(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) string {
	duration := "A drain takes as long as the copy, and at least eleven minutes."
	if render.Factor(cluster) < minUnscrubbedFactor {
		duration += " It first scrubs every node, which reads all data."
	}

	switch {
	case observe.IsSurplus(cluster, node):
		effect := "The spec no longer includes the node, so the operator deletes its GarageNode after the drain. "
		if !node.InPool() {
			effect += "Its PVCs are deleted too if spec.storage.pvcRetentionPolicy.whenScaled is Delete. "
		}
		return effect + duration + " To undo it, restore the spec, and then use --cancel."
	case node.DeletionTimestamp != nil || node.Status.CyclePhase != "":
		return "The node is already being deleted or replaced, so its GarageNode is deleted after the drain. " +
			duration
	}

	return "The node leaves the layout, and nothing is deleted until you delete its GarageNode. " + duration +
		" To undo it, use --cancel."
}

func withAnnotation(node *v1beta1.GarageNode, key string) *v1beta1.GarageNode {
	node = node.DeepCopy()
	metav1.SetMetaDataAnnotation(&node.ObjectMeta, key, "true")
	return node
}

// keepNode removes the annotations that take a node out of the cluster.
func (r *Request) keepNode(node *v1beta1.GarageNode, annotations fields) (*Request, error) {
	cluster := r.Cluster.Object.(*v1beta2.GarageCluster)
	if _, lost := observe.LostRecord(cluster, observe.RecordedID(node)); lost {
		return nil, fmt.Errorf("%w: %s was declared lost, which cannot be undone", ErrRefused, node.Name)
	}
	if observe.IsSurplus(cluster, node) {
		return nil, fmt.Errorf("%w: the spec no longer includes %s; restore spec.storage.replicas or the pool's selector",
			ErrRefused, node.Name)
	}

	annotations[v1beta2.AnnotationAcknowledgeLostSource] = nil
	annotations[v1beta2.AnnotationRemoveLostRole] = nil
	annotations[v1beta2.AnnotationReplaceLostNode] = nil
	isSet := func(key string) bool { return metav1.HasAnnotation(node.ObjectMeta, key) }
	keys := slices.Collect(maps.Keys(annotations))
	if !slices.ContainsFunc(keys, isSet) {
		if cluster.IsRetiring() {
			return nil, fmt.Errorf("%w: the whole site is retiring; remove the annotation %s from the GarageCluster",
				ErrRefused, v1beta2.AnnotationDrain)
		}
		for _, member := range r.Cluster.Members {
			source, isNode := member.Object.(*v1beta1.GarageNode)
			if isNode && source.Status.CyclePhase != "" && render.SiblingName(source) == node.Name {
				return nil, fmt.Errorf("%w: %s replaces %s; use replace %[3]s --cancel", ErrRefused, node.Name, source.Name)
			}
		}
		return nil, nothingToCancel(r.Cluster, node.Name)
	}

	r.Effect = "The node keeps its role in the layout, or gets it back."
	r.Done = func(c *status.Cluster) (bool, error) { return len(c.Operations) == 0 || c.IdleSince(r.Cluster), nil }
	return r.setAnnotationPatch(node, annotations), nil
}

func (r *Request) replaceGarageNode(
	ctx context.Context, reader client.Reader, node *v1beta1.GarageNode, o Options,
) (*Request, error) {
	switch {
	case o.Cancel:
		return r.keepNode(node, fields{v1beta2.AnnotationDrain: nil, v1beta2.AnnotationCycle: nil})
	case o.Lost:
		return r.declareLost(ctx, reader, node)
	case !r.Cluster.Member(node.Name).Ready && node.Status.CyclePhase == "":
		return nil, fmt.Errorf("%w: %s is not ready; if its disks are gone for good, add --lost", ErrRefused, node.Name)
	}

	r.Effect = "The operator adds a node on new volumes, then drains and deletes this one. Its PVCs are retained."
	r.Preview = withAnnotation(node, v1beta2.AnnotationCycle)
	r.Done = func(c *status.Cluster) (bool, error) {
		return c.Member(node.Name) == nil && c.IdleSince(r.Cluster), nil
	}
	return r.setAnnotationPatch(node, fields{v1beta2.AnnotationCycle: "true"}), nil
}

// declareLost completes the request to replace a node without its data.
func (r *Request) declareLost(ctx context.Context, reader client.Reader, node *v1beta1.GarageNode) (*Request, error) {
	id := observe.RecordedID(node)
	if id == "" {
		return nil, fmt.Errorf("%w: %s is not lost, because it has never joined", ErrRefused, node.Name)
	}
	if ptr.Deref(node.Status.Connected, false) {
		return nil, fmt.Errorf("%w: %s is not lost, because the cluster reports it as connected; if it has just failed, "+
			"try again in two minutes", ErrRefused, node.Name)
	}
	if node.IsGateway() {
		return nil, fmt.Errorf("%w: gateway %s has no data; to replace it, run: kubectl delete garagenode %s -n %s",
			ErrRefused, node.Name, node.Name, node.Namespace)
	}

	cluster := r.Cluster.Object.(*v1beta2.GarageCluster)
	isGenerated := lostnode.IsGenerated(cluster, node)
	r.Title = "Replace lost node " + node.Name
	r.Effect = "The operator stops the node, removes its role, and restores its replicas from the other nodes. " +
		"You then recreate the node on empty disks."
	r.Outcome = "Delete the GarageNode, then create its replacement on empty disks."
	if isGenerated {
		r.Effect = "The operator stops the node, deletes its PVCs but keeps their PersistentVolumes, and starts a new " +
			"node that copies the data from the others. It also recreates the gateways that lost the same Node."
		r.Outcome = node.Name + " is replaced, and its replicas are restored."
	}

	var lost loss.Loss
	terms := lostnode.NoLoss
	r.Danger = "This cannot be undone, and the old disks must never rejoin."
	if why := whyLossPossible(ctx, reader, cluster, node); why != "" {
		lost = observe.ReplicasOf(node.Name)
		terms = lostnode.AnyLoss
		r.Danger += " Some data may exist only on this node, because " + why + "."
	}
	r.giveUp(node.Name, lost, "every acknowledged write has a replica on another node", render.ManagedPVCNames(node)...)
	r.warnOfSameDisk(ctx, reader)

	r.Done = func(c *status.Cluster) (bool, error) {
		entry, isLost := observe.LostRecord(c.Object.(*v1beta2.GarageCluster), id)
		if !isGenerated {
			return isLost && entry.Step.AllowsDeletion(), nil
		}
		now := c.Member(node.Name)
		isDeleted := now == nil || now.Object.GetUID() != node.UID
		return entry.Step == v1beta2.RecoveryCompleted && isDeleted, nil
	}

	annotations := fields{v1beta2.AnnotationLostSourceRefused: nil}
	for key, value := range lostnode.Replacement(observe.Node{GarageNode: node}, terms) {
		annotations[key] = value
	}
	return r.setAnnotationPatch(node, annotations), nil
}

// whyLossPossible is lostnode.WhyLossPossible for the current objects. It also explains a failure to read them.
func whyLossPossible(
	ctx context.Context, reader client.Reader, cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode,
) string {
	workloads := backing.Backing(statefulset.Backing{})
	if len(cluster.Spec.Storage.NodeLocalPools) > 0 {
		workloads = nodepool.Backing{Backing: workloads}
	}

	nodes, err := observe.Read(ctx, reader, workloads, cluster)
	if err != nil {
		return "the other nodes cannot be checked: " + err.Error()
	}
	return lostnode.WhyLossPossible(observe.Snapshot{Cluster: cluster, Nodes: nodes}, observe.Node{GarageNode: node})
}
