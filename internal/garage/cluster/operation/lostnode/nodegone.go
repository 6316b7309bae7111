package lostnode

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// locateVolumes returns Input.Volumes.
func locateVolumes(
	ctx context.Context, live client.Reader, snap observe.Snapshot,
) map[string]fact.Fact[localvolume.Location] {
	silent := lists.Filter(snap.WithoutLost().Nodes, func(node observe.Node) bool {
		_, responds := snap.Processes.Of(node.Name()).Get()
		return !responds
	})
	found := observe.Concurrently(silent, func(node observe.Node) fact.Fact[localvolume.Location] {
		return locateVolumesOf(ctx, live, node)
	})

	byName := map[string]fact.Fact[localvolume.Location]{}
	for i, node := range silent {
		byName[node.Name()] = found[i]
	}
	return byName
}

// locateVolumesOf returns the node's first volume whose Kubernetes Node is gone. One is enough, because no Pod can
// start without it. Otherwise it returns any local volume, or unknown if a volume could not be located.
func locateVolumesOf(ctx context.Context, live client.Reader, node observe.Node) fact.Fact[localvolume.Location] {
	result := fact.Known(localvolume.Location{})
	claims, _ := render.PVCs(node.GarageNode) // the names are valid even if other settings are not
	for _, claim := range claims {
		found := locateClaim(ctx, live, node, claim)
		location, known := found.Get()
		_, othersKnown := result.Get()
		switch {
		case known && location.NodeGone:
			return found
		case !known, othersKnown && location.Node != "":
			result = found
		}
	}
	return result
}

func locateClaim(
	ctx context.Context, live client.Reader, node observe.Node, claim render.PVC,
) fact.Fact[localvolume.Location] {
	pvc := node.PVC(claim.Name)
	if claim.Existing { // the snapshot has only labelled PVCs
		pvc = &corev1.PersistentVolumeClaim{}
		err := live.Get(ctx, client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: claim.Name}, pvc)
		if err != nil {
			return fact.Of(localvolume.Location{}, client.IgnoreNotFound(err))
		}
	}
	return localvolume.Locate(ctx, live, pvc)
}

// hostOf returns the Kubernetes Node with the local disks of a node that does not respond, or "".
func (d *decision) hostOf(node observe.Node) string {
	location, _ := d.Volumes[node.Name()].Get()
	return cmp.Or(node.GarageNode.Spec.KubernetesNodeName, location.Node)
}

// goneNode returns the Kubernetes Node that has a volume of the node and no longer exists, or "".
func (d *decision) goneNode(node observe.Node) string {
	if location, known := d.Volumes[node.Name()].Get(); known && location.NodeGone {
		return location.Node
	}
	return ""
}

func (d *decision) isNodeGone(node observe.Node) bool { return d.goneNode(node) != "" }

// reportNodeGone names the missing Kubernetes Node of a member that package autorecovery does not report, because it is
// still being replaced or repaired.
func (d *decision) reportNodeGone(node observe.Node) {
	if !slices.Contains(d.recoveringNodes(), node.Name()) {
		return
	}

	w := d.awaitNode(node).With(d.replaceRemedy(node, ifNodeStaysAway))
	if d.isAutomatic() {
		w.Cause += ", and automatic recovery does not replace a member whose earlier recovery has not finished"
	}
	d.report(node, w)
}

func (d *decision) awaitNode(node observe.Node) wait.Wait {
	gate := autorecovery.GateNodeExists
	gate.Reason = v1beta2.ReasonNodeGone
	return gate.Closedf("Node %s, which has the volume of %s, no longer exists", d.goneNode(node), node.Name())
}

// findUnplaceable returns Input.Unplaceable. It sends no request unless automatic recovery has a node to replace.
func findUnplaceable(ctx context.Context, live client.Reader, in Input) []string {
	d := decision{Input: in}
	if !d.isAutomatic() {
		return nil
	}
	return in.WithoutLost().WithoutGateways().Nodes.NamesWhere(func(node observe.Node) bool {
		var template *corev1.PodTemplateSpec
		if node.Workload != nil {
			template = node.Workload.Template()
		}

		successor := scheduling.Successor{Namespace: in.Cluster.Namespace, Predecessor: node.Pod, Template: template}
		return d.isNodeGone(node) && (d.lacksSpareVolume(node) || !successor.HasNode(ctx, live))
	})
}

// findWithoutSpareVolume returns Input.WithoutSpareVolume. It sends requests only about static volumes.
func findWithoutSpareVolume(ctx context.Context, live client.Reader, spares *localvolume.Spares, in Input) []string {
	d := decision{Input: in}
	if !d.isAutomatic() {
		return nil
	}

	members := lists.Map(in.WithoutLost().WithoutGateways().Nodes, func(node observe.Node) localvolume.Member {
		member := localvolume.Member{Name: node.Name(), PVCs: node.ManagedPVCs(), NodeGone: d.isNodeGone(node)}
		member.EmptyDisk = !member.NodeGone && mayStoreData(node) && d.actionForEmptyDisk(node) == common.RecoveryReplace
		return member
	})
	return spares.MissingFor(ctx, live, members, in.Now)
}

func (d *decision) lacksSpareVolume(node observe.Node) bool {
	return slices.Contains(d.WithoutSpareVolume, node.Name())
}
