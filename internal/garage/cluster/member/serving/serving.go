// Package serving decides which Pods belong to the S3 Service.
//
// # Guarantees
//
// A Pod joins the Service once it has confirmed its node ID, has a role in the applied layout, and holds the key and
// bucket tables. It leaves when a drain of its node is requested, it loses its role, or it has an identity conflict. A
// node without a role would answer every request with "no such key". An unreachable node keeps its membership:
// readiness already removes failed Pods, and an operator cut off from the cluster must not empty the Service.
//
// # Crash safety
//
// Membership is a Pod label, written with UID and resourceVersion preconditions, so a replacement Pod starts without
// it, unless the user has opted in to the exception of package rejoin. Every reconcile derives the label from observed
// state, so a crash or a second leader only repeats a write.
package serving

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateEndpoint waits for the S3 Service to have a Ready Pod.
	GateEndpoint = wait.Gate{Name: "ServiceHasEndpoint", Patience: wait.Brief, Reason: v1beta2.ReasonNoServiceEndpoints}
	// GateGatewayEndpoint waits for the gateways' Service to have a Ready Pod.
	GateGatewayEndpoint = wait.Gate{
		Name: "GatewayServiceHasEndpoint", Patience: wait.Brief, Reason: v1beta2.ReasonNoServiceEndpoints,
	}
)

// Node is the observed state of a node that has a Pod.
type Node struct {
	Name string
	// ID is the recorded Garage node ID.
	ID adminapi.NodeID
	// Serves reports whether the Pod has the S3 membership label.
	Serves bool
	// Leaving reports whether a drain of this node is requested or in progress, or its metadata is under repair.
	Leaving bool
	// IdentityConflict reports whether the node failed the identity check, for example with a changed or duplicate ID.
	IdentityConflict bool
	// Current reports whether the current Pod has confirmed the recorded node ID.
	Current bool
	// Quorate reports whether the node reaches a quorum for every partition.
	Quorate bool
	// Since is the layout version from which the node has continuously had a role, or 0 if unknown.
	Since uint64
	// Report is the layout state that the node reports.
	Report fact.Fact[Report]
}

// Report is one node's view of the layout.
type Report struct {
	Layout  adminapi.Layout
	History adminapi.LayoutHistory
}

// Plan lists the changes to S3 Service membership.
type Plan struct {
	// In and Out name the nodes to add to and remove from the Service.
	In, Out []string
}

// Decide returns the nodes whose membership label must change.
func Decide(nodes []Node) Plan {
	var plan Plan
	// A node that is still connecting would fail requests that another can serve.
	betterExists := slices.ContainsFunc(nodes, func(n Node) bool { return n.Serves && n.Quorate })
	for _, node := range nodes {
		switch {
		case node.Serves && node.mustLeave():
			plan.Out = append(plan.Out, node.Name)
		case !node.Serves && node.canServe() && (node.Quorate || !betterExists):
			plan.In = append(plan.In, node.Name)
		}
	}
	return plan
}

func (n Node) mustLeave() bool {
	report, known := n.Report.Get()
	lostRole := known && n.Current && !n.hasRole(report)
	return n.Leaving || n.IdentityConflict || lostRole
}

// canServe reports whether the node can answer S3 requests. A new node may lack the key and bucket tables until the
// layout version that added it has synced. Older nodes already have them and do not wait; otherwise a version stuck on
// a dead node would keep every replaced Pod out of the Service.
func (n Node) canServe() bool {
	report, known := n.Report.Get()
	if !known || !n.Current || n.mustLeave() {
		return false
	}
	roleVersionKnown := n.Since > 0
	roleHasSynced := roleVersionKnown && n.Since <= oldestActiveVersion(report.History)
	return layout.Settled(report.History) || roleHasSynced
}

// oldestActiveVersion returns the oldest layout version still in use. Every node has synced the earlier ones.
func oldestActiveVersion(history adminapi.LayoutHistory) uint64 {
	first := history.CurrentVersion
	for _, version := range history.Versions {
		if version.Status != adminapi.Historical {
			first = min(first, version.Version)
		}
	}
	return first
}

func (n Node) hasRole(report Report) bool {
	return slices.ContainsFunc(report.Layout.Roles, func(r adminapi.NodeRole) bool { return r.ID == n.ID })
}

// MayHaveClients reports whether the Pod is or has been in the S3 Service. Leaving the Service closes no connections.
func MayHaveClients(pod *corev1.Pod) bool {
	return pod.Labels[v1beta2.LabelS3Member] != "" || pod.Annotations[v1beta2.AnnotationFormerS3Member] != ""
}

// The values of the last argument of Act.
const (
	Join  = true
	Leave = false
)

// Act adds or removes the Pod's membership label. It returns a conflict error if the Pod changed since it was read.
func Act(ctx context.Context, c client.Client, pod *corev1.Pod, serves bool) error {
	setMembership := func(pod *corev1.Pod) {
		if serves {
			pod.Labels[v1beta2.LabelS3Member] = "true"
		} else {
			delete(pod.Labels, v1beta2.LabelS3Member)
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, v1beta2.AnnotationFormerS3Member, "true")
		}
	}
	if _, err := apply.Patch(ctx, c, pod, setMembership); err != nil {
		return fmt.Errorf("labelling Pod %s for the S3 Service: %w", pod.Name, err)
	}
	return nil
}

// Run adds Pods to the S3 Service and removes them from it. leaving names the node that is draining, if any.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, identities identity.Plan, leaving string, audit *Audit,
) outcome.Outcome {
	if snap.Cluster.Status.FactorMigration.Offline() {
		return outcome.Continue() // the migration replaces every Pod, and the new ones must not join yet
	}

	var errs []error
	update := func(names []string, member bool, action, format string) {
		for _, name := range names {
			node, _ := snap.Nodes.Get(name)
			if err := Act(ctx, env.Client, node.Pod, member); err != nil {
				errs = append(errs, err)
				continue
			}
			note := fmt.Sprintf(format, node.Pod.Name)
			env.Events.Action(node.GarageNode, node.Pod, "ServiceMembershipChanged", action, note)
		}
	}

	plan := Decide(buildInput(snap, identities, leaving))
	update(plan.Out, Leave, "Remove", "Removed Pod %s from the S3 Service")
	admitted, out := audit.run(ctx, env, snap, plan.In)
	update(admitted, Join, "Add", "Added Pod %s to the S3 Service")
	if err := errors.Join(errs...); err != nil {
		return step.Fail(snap.Cluster, err)
	}
	return out
}

// Verdicts maps each node that must stay out of the S3 Service to false, and each node that has been admitted and can
// still serve to true. It omits the others, such as a node whose Pod is starting.
func Verdicts(snap observe.Snapshot, identities identity.Plan, leaving string) map[string]bool {
	verdicts := map[string]bool{}
	for _, node := range buildInput(snap, identities, leaving) {
		if node.mustLeave() {
			verdicts[node.Name] = false
		} else if node.Serves && node.canServe() {
			verdicts[node.Name] = true
		}
	}

	for _, node := range snap.Nodes { // including those without a Pod
		if isLeaving(snap, node, leaving) {
			verdicts[node.Name()] = false
		}
	}
	return verdicts
}

func buildInput(snap observe.Snapshot, identities identity.Plan, leaving string) []Node {
	var nodes []Node
	for _, node := range snap.Nodes {
		if node.Pod == nil || node.Pod.DeletionTimestamp != nil {
			continue
		}

		name := node.Name()
		built := Node{
			Name:             name,
			ID:               observe.RecordedID(node.GarageNode),
			Serves:           node.Pod.Labels[v1beta2.LabelS3Member] == "true",
			Leaving:          isLeaving(snap, node, leaving),
			IdentityConflict: identities.Conflicts[name] != "",
			Current:          identities.Current[name],
		}
		if node.Gateway() && node.GarageNode.DeletionTimestamp != nil {
			built.Leaving = true
		}

		if name != snap.DrainingNode() { // a cancelled drain may have just restored the role in a newer version
			built.Since = uint64(max(observe.RoleVersion(snap.Cluster, node), 0))
		}
		if process, known := snap.Processes.Of(name).Get(); known {
			built.Report = fact.Known(Report{Layout: process.Layout, History: process.History})
			built.Quorate = process.Health.PartitionsQuorum == process.Health.Partitions
		}
		nodes = append(nodes, built)
	}
	return nodes
}

// isLeaving reports whether the node is under repair, or about to lose its role in a drain or a retirement.
func isLeaving(snap observe.Snapshot, node observe.Node, draining string) bool {
	retiresWithSite := snap.Cluster.IsRetiring() && (node.Gateway() || draining != "")
	return node.Name() == draining || node.Repairing() || retiresWithSite
}
