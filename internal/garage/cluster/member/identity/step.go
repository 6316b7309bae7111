package identity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// Run records the node IDs of new Pods in the GarageNode statuses and returns the plan that applies afterwards.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) (Plan, outcome.Outcome) {
	plan := Check(ctx, env, snap)
	if len(plan.Records) == 0 {
		return plan, outcome.Continue()
	}

	actor := Actor{Client: env.Client, Live: env.Live, Ask: env.Admin.Connect}
	for _, record := range plan.Records {
		node, _ := snap.Nodes.Get(record.Node)
		previous := observe.RecordedID(node.GarageNode)
		if err := actor.Act(ctx, node, record); err != nil {
			return plan, step.Fail(snap.Cluster, err)
		}
		if previous != "" && previous != record.ID && !node.Gateway() {
			env.Events.Warning(snap.Cluster, node.GarageNode, "EphemeralDataLost", "Record", node.Name()+
				" restarted with an empty EmptyDir and has a new node ID. Its buckets, keys and objects are lost.")
		}
		env.Events.Action(node.GarageNode, node.Pod, "IdentityRecorded", "Record",
			fmt.Sprintf("Recorded node ID %s for Pod %s", record.ID, node.Pod.Name))
	}
	return Check(ctx, env, snap), outcome.Outcome{Acted: true}
}

// Check compares the reported node IDs with the recorded ones. It writes nothing.
func Check(ctx context.Context, env step.Env, snap observe.Snapshot) Plan {
	in := Input{
		ClusterTag:       v1beta2.TagClusterUID + string(snap.Cluster.UID),
		ClusterTagPrefix: v1beta2.TagClusterUID,
		Namespace:        "/" + snap.Cluster.Namespace,
		Exists:           func(tag string) fact.Fact[bool] { return taggedClusterExists(ctx, env.Client, tag) },
	}

	for _, node := range snap.Nodes {
		response := snap.Processes.Of(node.Name())
		built := Node{
			Name:        node.Name(),
			External:    node.External(),
			InPool:      node.GarageNode.InPool(),
			Former:      formerClusterTags(node),
			Recorded:    observe.RecordedID(node.GarageNode),
			RecordedPod: node.GarageNode.Status.ObservedPodUID,
			Report:      fact.Unknown[Report](response.Why()),
		}

		built.Ephemeral = node.Pod != nil && render.EphemeralMetadata(node.Pod.Spec)
		built.Gateway = node.Gateway()
		built.HadRole = !observe.NeverInLayout(node.GarageNode.Status)
		if !node.External() {
			built.Pinned = adminapi.NodeID(cmp.Or(node.RecoveryID(), strings.ToLower(node.GarageNode.Spec.NodeID)))
		}
		if node.RecoveryID() != "" {
			built.PinnedTags = render.MemberTags(snap.Cluster, node.GarageNode)
		}

		if process, known := response.Get(); known {
			built.Report = fact.Known(Report{ID: process.ID, Pod: process.PodUID, Roles: process.Layout.Roles})
		}
		in.Nodes = append(in.Nodes, built)
	}
	return Decide(in)
}

// taggedClusterExists reports whether a GarageCluster in a watched namespace has the given layout tag.
func taggedClusterExists(ctx context.Context, reader client.Reader, tag string) fact.Fact[bool] {
	var clusters v1beta2.GarageClusterList
	if err := reader.List(ctx, &clusters, client.UnsafeDisableDeepCopy); err != nil {
		return fact.Unknown[bool](err.Error())
	}
	return fact.Known(slices.ContainsFunc(clusters.Items, func(cluster v1beta2.GarageCluster) bool {
		return v1beta2.TagClusterUID+string(cluster.UID) == tag
	}))
}

// formerClusterTags returns the layout tags of the GarageClusters that the node or its retained PVCs belonged to.
func formerClusterTags(node observe.Node) []string {
	tags := slices.DeleteFunc(slices.Clone(node.GarageNode.Status.Tags), func(tag string) bool {
		return !strings.HasPrefix(tag, v1beta2.TagClusterUID)
	})
	for _, pvc := range node.ManagedPVCs() {
		if uid := pvc.Annotations[v1beta2.AnnotationClusterUID]; uid != "" {
			tags = append(tags, v1beta2.TagClusterUID+uid)
		}
	}
	return tags
}
