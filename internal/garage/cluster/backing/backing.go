// Package backing defines how the operator uses the Kubernetes resource that runs a Garage node's Pod. Rollout,
// drain, identity and deletion code use only these interfaces. Packages statefulset and nodepool implement them.
package backing

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// A Backing finds and creates workloads of one kind.
type Backing interface {
	// List returns the workloads that carry the cluster's label.
	List(ctx context.Context, reader client.Reader, cluster *v1beta2.GarageCluster) (Inventory, error)
	// Find returns the node's workload even if it has lost its labels, or nil if the node has none.
	Find(ctx context.Context, reader client.Reader, node *v1beta1.GarageNode) (Workload, error)
	// Orphaned reports whether the node's workload exists without an owner, as it does after an orphan deletion.
	Orphaned(ctx context.Context, reader client.Reader, node *v1beta1.GarageNode) (bool, error)
	// Create starts a node that has neither a workload nor a Pod. It fails if the node has a workload by now.
	Create(ctx context.Context, applier *apply.Applier, node *v1beta1.GarageNode, desired render.Node) error
}

// An Inventory is the set of one cluster's workloads at the time they were listed.
type Inventory interface {
	// Locate returns the node's workload, and its Garage Pod from among the candidates. Either may be nil. A Pod
	// that has outlived its workload is still returned, because its process may still be running.
	Locate(node *v1beta1.GarageNode, candidates []corev1.Pod) (Workload, *corev1.Pod)
	// Templates returns the Pod templates of all listed workloads, including those that belong to no node.
	Templates() []corev1.PodTemplateSpec
}

// A Workload creates one node's Pod and recreates it after deletion. It never replaces a running Pod by itself.
// Several nodes may share the underlying object, so callers never write that object directly. Writes fail with a
// conflict if the object has changed since it was read.
type Workload interface {
	// UID returns the UID that appears in the controller reference of the workload's Pods.
	UID() types.UID
	// Template returns the template of the node's next Pod. The caller must not modify it.
	Template() *corev1.PodTemplateSpec
	// RequestedPodSpec returns the template's spec with its images and resources as they were before admission.
	RequestedPodSpec() corev1.PodSpec
	// Matches reports whether Update would change nothing. It makes no API calls.
	Matches(applier *apply.Applier, desired render.Node) (bool, error)
	// Outdated reports whether the template is known to have changed since it created pod, including changes by other
	// tools such as kubectl rollout restart.
	Outdated(pod *corev1.Pod) bool
	// CreateFailure returns why the workload cannot create the missing Pod, or "" if no reason is known.
	CreateFailure(ctx context.Context, live client.Reader) string
	// DryRun checks that the API server would accept Update.
	DryRun(ctx context.Context, applier *apply.Applier, desired render.Node) error
	// Update sets the template of the node's next Pod without restarting the current Pod.
	Update(ctx context.Context, applier *apply.Applier, desired render.Node) error
	// Stop terminates this node's Pod and prevents a new one. It deletes no data.
	Stop(ctx context.Context, applier *apply.Applier) error
}
