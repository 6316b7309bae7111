package observe

import (
	"context"
	"fmt"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const adminTokenVariable = "GARAGE_ADMIN_TOKEN"

// Admin creates Admin API clients for the nodes of one cluster.
type Admin struct {
	// Live reads token Secrets, which are not cached.
	Live client.Reader
	// Transport carries the requests. If nil, the adminapi default is used.
	Transport http.RoundTripper
	// Port is the Admin API port.
	Port int32
	// Secret names the current token Secret and Token is its value. They are optional and save a Secret read.
	Secret, Token string
	// Endpoint is the Admin API of a management handle, and nil for other clusters. It relays all calls.
	Endpoint *adminapi.Client
}

// Client returns a client for the node's Pod, using the token that the Pod was started with.
func (a Admin) Client(ctx context.Context, node Node) (*adminapi.Client, error) {
	if a.Endpoint != nil {
		return adminapi.Through(a.Endpoint, RecordedID(node.GarageNode)), nil
	}
	if node.Pod == nil {
		return nil, fmt.Errorf("%s has no Pod", node.Name())
	}

	token, err := a.token(ctx, node.Pod)
	if err != nil {
		return nil, err
	}
	return adminapi.New(node.AdminURL(a.Port), token, a.Transport)
}

// Connect is Client with the signature that Observe requires.
func (a Admin) Connect(ctx context.Context, node Node) (API, error) { return a.Client(ctx, node) }

// ByName returns a client for the named GarageNode.
func (a Admin) ByName(ctx context.Context, nodes Nodes, name string) (*adminapi.Client, error) {
	node, exists := nodes.Get(name)
	if !exists {
		return nil, fmt.Errorf("GarageNode %s does not exist", name)
	}
	return a.Client(ctx, node)
}

// ByID returns a client for the managed node with the given recorded ID.
func (a Admin) ByID(ctx context.Context, nodes Nodes, id adminapi.NodeID) (*adminapi.Client, error) {
	if a.Endpoint != nil {
		return adminapi.Through(a.Endpoint, id), nil
	}
	for _, node := range nodes {
		if RecordedID(node.GarageNode) == id && node.Pod != nil && !node.External() {
			return a.Client(ctx, node)
		}
	}
	return nil, fmt.Errorf("node %s has no Pod", id)
}

// Relay returns a client that reaches an external node through the first member connected to it, together with
// that member's view of the cluster.
func (a Admin) Relay(
	ctx context.Context, nodes Nodes, processes Processes, id adminapi.NodeID,
) (*adminapi.Client, adminapi.ClusterStatus, error) {
	if view, _ := processes.Of(EndpointName).Get(); view.SeesUp(id) {
		return adminapi.Through(a.Endpoint, id), view.Status, nil
	}

	for _, node := range nodes {
		process, known := processes.Verified(node).Get()
		if !known || node.Pod == nil || !process.SeesUp(id) {
			continue
		}
		api, err := a.Client(ctx, node)
		if err != nil {
			return nil, adminapi.ClusterStatus{}, err
		}
		return adminapi.Through(api, id), process.Status, nil
	}
	return nil, adminapi.ClusterStatus{}, fmt.Errorf("no responding member is connected to external node %.16s", id)
}

// RememberToken sets Secret and Token to those of the Pod, so that clients for similar Pods read no Secret.
func (a *Admin) RememberToken(ctx context.Context, pod *corev1.Pod) error {
	token, err := a.token(ctx, pod)
	if err != nil {
		return err
	}
	if ref := tokenRef(pod); ref != nil {
		a.Secret = ref.Name
		a.Token = token
	}
	return nil
}

// token reads the Secret that the Pod references, because Pods keep their old token until they are replaced.
func (a Admin) token(ctx context.Context, pod *corev1.Pod) (string, error) {
	ref := tokenRef(pod)
	if ref == nil && a.Token != "" && pod.Annotations[v1beta2.AnnotationPredecessor] == "true" {
		return a.Token, nil // the Pod reads its token from a file, which the takeover has compared with a.Token
	}
	if ref == nil {
		return "", fmt.Errorf("the admin token is unknown: Pod %s does not set %s from a Secret",
			pod.Name, adminTokenVariable)
	}
	if ref.Name == a.Secret {
		return a.Token, nil
	}

	var secret corev1.Secret
	if err := a.Live.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: ref.Name}, &secret); err != nil {
		return "", fmt.Errorf("reading the admin token of Pod %s: %w", pod.Name, err)
	}
	return string(secret.Data[ref.Key]), nil
}

// tokenRef returns the Secret key with the Pod's admin token, or nil if the Pod does not show it.
func tokenRef(pod *corev1.Pod) *corev1.SecretKeySelector {
	if name := pod.Annotations[v1beta2.AnnotationAdminTokenSecret]; name != "" {
		return &corev1.SecretKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: name},
			Key:                  render.KeyAdminToken,
		}
	}

	for _, env := range podspec.Container(pod.Spec.Containers, render.ContainerGarage).Env {
		if env.Name == adminTokenVariable && env.ValueFrom != nil && env.ValueFrom.SecretKeyRef != nil {
			return env.ValueFrom.SecretKeyRef
		}
	}
	return nil
}

// Reach returns a client for any node of the layout. It relays through a member unless the operator runs the node.
func (a Admin) Reach(ctx context.Context, snap Snapshot, id adminapi.NodeID) (*adminapi.Client, error) {
	if node, exists := snap.Nodes.WithID(id); exists && !node.External() {
		return a.Client(ctx, node)
	}
	api, _, err := a.Relay(ctx, snap.Nodes, snap.Processes, id)
	return api, err
}
