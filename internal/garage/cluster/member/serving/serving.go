// Package serving says which Pods the S3 Service may send requests to (holdfast decisions, the S3 Service).
//
// # What it promises
//
// A Pod serves S3 once its process has a role in the layout that is applied, holds the tables of keys and buckets, and is
// who the GarageNode says it is. It stops as soon as its node is to be drained, has lost its role, or has another disk: a node
// without a role answers every request with "no such key". A process that does not answer is left as it is: that its
// Pod is not ready takes it out, and a controller that reaches nobody must not take everybody out.
//
// # Why that holds
//
// Being in the Service is a label of the Pod, written with the Pod's UID and resourceVersion, so that a later Pod of
// the name begins without it. It says nothing that the facts do not say again at the next pass: after a crash, or with two
// leaders, the label is only written once more.
package serving

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// A Node is one node with a Pod.
type Node struct {
	Name string
	// ID is the recorded identity.
	ID adminapi.NodeID
	// Serves says that its Pod has the label.
	Serves bool
	// Source says that the node is to be drained, or is being drained.
	Source bool
	// Held says that its process is not who is recorded, or that another GarageNode has the same identity.
	Held bool
	// Current says that its present Pod has said that it is who is recorded.
	Current bool
	// Since is the version of the layout since which it has its role; 0 where that is not known, or it may have been without one meanwhile.
	Since uint64
	// Says is what its process says of the layout.
	Says fact.Fact[Says]
}

// Says is how one process sees the layout.
type Says struct {
	Layout  adminapi.Layout
	History adminapi.LayoutHistory
}

// Plan is what to write.
type Plan struct {
	// In and Out are the nodes whose Pods come into the Service, and leave it.
	In, Out []string
}

// Decide compares the labels with what the processes say.
func Decide(nodes []Node) Plan {
	var plan Plan
	for _, node := range nodes {
		switch {
		case node.Serves && node.out():
			plan.Out = append(plan.Out, node.Name)
		case !node.Serves && node.in():
			plan.In = append(plan.In, node.Name)
		}
	}
	return plan
}

// out says that the node must not get requests.
func (n Node) out() bool {
	says, known := n.Says.Get()
	return n.Source || n.Held || known && n.Current && !n.hasRole(says)
}

// in says that the node can answer requests. The tables of keys and buckets are on every node of a layout, and come with the
// version that brings the node in: while that is being taken over they may not be there yet. A node of before has them: a version that waits
// for a dead node would otherwise keep every Pod that is replaced out of the Service.
func (n Node) in() bool {
	says, known := n.Says.Get()
	return known && n.Current && !n.out() && (layout.Settled(says.History) || n.Since > 0 && n.Since <= oldest(says.History))
}

// oldest is the first version that is still in use. What went before it was taken over by every node.
func oldest(history adminapi.LayoutHistory) uint64 {
	first := history.CurrentVersion
	for _, version := range history.Versions {
		if version.Status != adminapi.Historical {
			first = min(first, version.Version)
		}
	}
	return first
}

func (n Node) hasRole(says Says) bool {
	return slices.ContainsFunc(says.Layout.Roles, func(r adminapi.NodeRole) bool { return r.ID == n.ID })
}

// Act writes the label of one Pod, or takes it away. The Pod is the one that was decided on: another one is a conflict.
func Act(ctx context.Context, c client.Client, pod *corev1.Pod, serves bool) error {
	if _, err := apply.Patch(ctx, c, pod, func(pod *corev1.Pod) {
		if serves {
			pod.Labels[v1beta2.LabelS3Member] = "true"
		} else {
			delete(pod.Labels, v1beta2.LabelS3Member)
		}
	}); err != nil {
		return fmt.Errorf("labelling Pod %s for the S3 Service: %w", pod.Name, err)
	}
	return nil
}
