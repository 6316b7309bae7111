package lostnode

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// declaredRole returns the node ID that the GarageCluster's annotation declares lost, or "".
func declaredRole(cluster *v1beta2.GarageCluster) adminapi.NodeID {
	return adminapi.NodeID(strings.ToLower(consent.Value(cluster, v1beta2.AnnotationRemoveLostRole)))
}

// PendingRole returns the node ID that the GarageCluster declares lost, or "" if that loss is already recorded.
func PendingRole(cluster *v1beta2.GarageCluster) adminapi.NodeID {
	if _, recorded := observe.LostRecord(cluster, declaredRole(cluster)); recorded {
		return ""
	}
	return declaredRole(cluster)
}

func isRoleRefused(cluster *v1beta2.GarageCluster, id adminapi.NodeID) bool {
	return cluster.Annotations[v1beta2.AnnotationLostSourceRefused] == string(id)
}

func shortID(id adminapi.NodeID) string { return fmt.Sprintf("%.16s", id) }

// isInUse reports whether a GarageNode has the ID, or any process has it or sees it as up.
func isInUse(snap observe.Snapshot, id adminapi.NodeID) bool {
	for _, responses := range []observe.Processes{snap.Processes, snap.SiteViews()} {
		for _, response := range responses {
			if process, _ := response.Get(); process.ID == id || process.SeesUp(id) {
				return true
			}
		}
	}

	_, claimed := snap.Nodes.WithID(id)
	return claimed
}

// strayRoles returns this site's storage roles that are down, have no GarageNode and are not recorded as lost.
func (d *decision) strayRoles() []adminapi.NodeRole {
	if len(d.witnesses) == 0 {
		return nil
	}

	newest := slices.MaxFunc(d.witnesses, func(a, b observe.Process) int {
		return cmp.Compare(a.Layout.Version, b.Layout.Version)
	})
	return slices.DeleteFunc(newest.Layout.StorageRoles(), func(role adminapi.NodeRole) bool {
		_, recorded := observe.LostRecord(d.Cluster, role.ID)
		remote := d.Cluster.IsFederated() && role.Zone != d.Cluster.Spec.Zone
		return recorded || remote || isInUse(d.Snapshot, role.ID)
	})
}

// planRoles reports the roles without a GarageNode that seem lost, and accepts the one that the user has declared.
func (d *decision) planRoles() {
	declared := PendingRole(d.Cluster)
	stray := d.strayRoles()
	for _, role := range stray {
		if role.ID == declared {
			d.planRoleAcceptance(role)
		} else {
			d.diagnoseRole(role)
		}
	}

	if declared == "" || adminapi.HasRole(stray, declared) {
		return
	}

	why := "no member reports a storage role of this site with that ID"
	if node, claimed := d.Nodes.WithID(declared); claimed {
		why = "it has a GarageNode, so declare " + node.Name() + " lost instead"
	} else if isInUse(d.Snapshot, declared) {
		why = "Garage still reports it as up"
	}

	d.refuseRole(declared, gateConfirmed.Closed(why))
}

func (d *decision) refuseRole(id adminapi.NodeID, w wait.Wait) {
	if isRoleRefused(d.Cluster, id) {
		w.Gate = gateDeclaration
	}
	withdraw := consent.Consent{On: d.Cluster, Key: v1beta2.AnnotationRemoveLostRole}.Withdraw(withdrawRequest)
	d.reportID(id, shortID(id),
		w.Gate.Closedf("Node %.16s is not accepted as lost: %s", id, w.Cause).With(withdraw).With(w.Remedies...))
}

func (d *decision) planRoleAcceptance(role adminapi.NodeRole) {
	name := d.nameOf(role)
	switch {
	case isRoleRefused(d.Cluster, role.ID):
		d.refuseRole(role.ID, gateDeclaration.Closed("it was in use after that was requested").With(
			d.removeRole("If it is lost now, confirm again", role.ID)))
	case d.isStarting(name) && !d.isUnreachable(role.ID):
		d.refuseRole(role.ID, gateConfirmed.Closed(
			name+" is starting and may have that ID. The request is accepted after ten minutes without contact"))
	case len(withRoom(d.plan.Lost, d.Nodes)) >= maxLostNodes:
		d.refuseRole(role.ID, gateConfirmed.Closed("too many other recoveries are in progress"))
	default:
		d.plan.Actions = append(d.plan.Actions, Action{
			Kind: AcceptRole,
			Node: cmp.Or(name, shortID(role.ID)),
			ID:   role.ID,
			Host: lists.AfterPrefix(role.Tags, v1beta2.TagKubernetesNode),
		})
	}
}

// diagnoseRole reports a role without a GarageNode that seems lost.
func (d *decision) diagnoseRole(role adminapi.NodeRole) {
	name := d.nameOf(role)
	_, exists := d.Nodes.Get(name)
	advice := "Otherwise remove the role, which cannot be undone"
	isOwn := slices.Contains(role.Tags, render.ClusterTag(d.Cluster))
	if other := lists.AfterPrefix(role.Tags, v1beta2.TagCluster); other != "" && !isOwn {
		cluster, namespace, _ := strings.Cut(other, "/")
		advice = fmt.Sprintf("Otherwise declare it lost in GarageCluster %s of namespace %s, which added it and can stop "+
			"it. Only if that cluster is gone, remove the role here, which cannot be undone", cluster, namespace)
	}

	switch {
	case d.Cluster.IsHandle() && !isOwn: // something else manages the members that a handle did not add
	case exists && !d.isStarting(name):
		d.reportID(role.ID, name, gateMetadata.Closedf(
			"The layout has a role for node %.16s, but %s now runs on other volumes with another ID", role.ID, name).With(
			wait.Do("If the old volumes still exist, recreate the GarageNode on them"), d.removeRole(advice, role.ID)))
	case d.isUnreachable(role.ID):
		name = cmp.Or(name, shortID(role.ID))
		d.reportID(role.ID, name, gateReachable.Closedf(
			"The role of node %s has no running GarageNode, and has been down for ten minutes", name).With(
			wait.Do("If its disks still exist, start the node on them again"), d.removeRole(advice, role.ID)))
	}
}

// nameOf returns the name of the GarageNode in the role's tags, or "" if that node has a role of its own. The stray
// role is then likely to be from a former site with the same names.
func (d *decision) nameOf(role adminapi.NodeRole) string {
	name := render.TaggedNode(d.Cluster, role.Tags)
	node, exists := d.Nodes.Get(name)
	if exists && d.hasRole(observe.RecordedID(node.GarageNode)) {
		return ""
	}
	return name
}

// isStarting reports whether the named GarageNode exists or is about to, and has not reported an ID yet.
func (d *decision) isStarting(name string) bool {
	node, exists := d.Nodes.Get(name)
	if !exists {
		return slices.Contains(d.DesiredNodes(), name) || slices.Contains(d.Pools.Expected, name)
	}
	_, responds := d.Processes.Of(name).Get()
	return !responds && observe.RecordedID(node.GarageNode) == ""
}

// isUnreachable reports whether the node has been down for ten minutes. The other sites count only if no local node has
// a layout.
func (d *decision) isUnreachable(id adminapi.NodeID) bool {
	if d.Processes.Unreachable(id, d.Now) {
		return true
	}
	return d.Newest().Layout.Version == 0 && d.SiteViews().Unreachable(id, d.Now)
}

func (d *decision) removeRole(text string, id adminapi.NodeID) wait.Remedy {
	remedy := consent.Consent{
		On:    d.Cluster,
		Key:   v1beta2.AnnotationRemoveLostRole,
		Token: string(id),
		Loss:  observe.ReplicasOf(shortID(id)),
	}.Remedy(text)

	if isRoleRefused(d.Cluster, id) {
		remedy.Command = append(remedy.Command, v1beta2.AnnotationLostSourceRefused+"-")
	}
	return remedy
}

// refuseRunningRole is RefuseRunning for the declaration on the GarageCluster.
func refuseRunningRole(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	id := PendingRole(snap.Cluster)
	if id == "" || isRoleRefused(snap.Cluster, id) || !isInUse(snap, id) {
		return outcome.Continue()
	}

	if err := apply.Edit(ctx, env.Client, snap.Cluster, func(cluster *v1beta2.GarageCluster) {
		cluster.Annotations[v1beta2.AnnotationLostSourceRefused] = string(id)
	}, client.FieldOwner(env.Applier.Owner+"-recovery")); err != nil {
		return step.Fail(snap.Cluster, err)
	}

	env.Events.Warning(snap.Cluster, nil, eventReason, "Refuse",
		"Node "+shortID(id)+" is declared lost, but is in use. The declaration does not apply to a later outage")
	return outcome.Continue()
}

// recordLostPin gives a recreated pool member the ID that it was waiting for, once that ID is recorded as lost. The
// member is then stopped and replaced like any other lost node.
func recordLostPin(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, node observe.Node) error {
	_, lost := observe.LostRecord(cluster, adminapi.NodeID(node.RecoveryID()))
	if !lost || node.GarageNode.Status.NodeID != "" {
		return nil
	}

	next := node.GarageNode.DeepCopy()
	next.Status.NodeID = node.RecoveryID()
	if err := env.Client.Status().Update(ctx, next); err != nil {
		return fmt.Errorf("recording the lost node ID of %s: %w", node.Name(), err)
	}

	next.DeepCopyInto(node.GarageNode)
	return nil
}

// copyDeclaration annotates a lost node that was not declared lost itself, so that admission allows its deletion.
func copyDeclaration(ctx context.Context, env step.Env, node observe.Node) error {
	if node.Confirms(v1beta2.AnnotationAcknowledgeLostSource) {
		return nil
	}
	return apply.Edit(ctx, env.Client, node.GarageNode, func(node *v1beta1.GarageNode) {
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1beta2.AnnotationDrain, "true")
		node.Annotations[v1beta2.AnnotationAcknowledgeLostSource] = string(observe.RecordedID(node))
	}, client.FieldOwner(env.Applier.Owner+"-recovery"))
}
