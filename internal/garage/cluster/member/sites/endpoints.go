package sites

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// Endpoints is the state of the Services for publicEndpoint.
type Endpoints struct {
	// Services is the number of desired Services.
	Services int
	// Addresses contains the host:port of each node that has a Service of its own, by GarageNode name.
	Addresses map[string]string
	// Problems describes the Services that could not be written or have no address.
	Problems []string
}

// ReadEndpoints returns the addresses of the Services for publicEndpoint. It fails only if it cannot list them.
func ReadEndpoints(ctx context.Context, env step.Env, snap observe.Snapshot) (Endpoints, outcome.Outcome) {
	desired, backends := desiredServices(snap)
	found := Endpoints{Services: len(desired), Addresses: map[string]string{}}
	if len(desired) == 0 {
		return found, outcome.Continue()
	}

	existing, err := listServices(ctx, env, snap.Cluster)
	if err != nil {
		return found, step.Abort(err)
	}
	live := map[string]corev1.Service{}
	for _, service := range existing {
		live[service.Name] = service
	}

	for _, service := range desired {
		nodes := backends[service.GetName()]
		endpoint := snap.Plan.PublicEndpoint(nodes[0].GarageNode)
		address := endpoint.Address(live[service.GetName()])
		if address == "" {
			found.Problems = append(found.Problems, "Service "+service.GetName()+" has no external address")
		} else if len(nodes) == 1 {
			found.Addresses[nodes[0].Name()] = address
		}
	}
	return found, outcome.Continue()
}

// ApplyEndpoints creates, updates and deletes the Services for publicEndpoint.
func ApplyEndpoints(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	live, err := listServices(ctx, env, snap.Cluster)
	if err != nil {
		return err
	}

	desired, _ := desiredServices(snap)
	existing := lists.Map(live, func(service corev1.Service) client.Object { return &service })
	return env.Applier.ApplyAll(ctx, snap.Cluster, desired, existing...)
}

func listServices(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) ([]corev1.Service, error) {
	var list corev1.ServiceList
	labels := client.MatchingLabels{v1beta2.LabelCluster: cluster.Name, v1beta2.LabelPublicEndpoint: "true"}
	if err := env.Client.List(ctx, &list, client.InNamespace(cluster.Namespace), labels); err != nil {
		return nil, fmt.Errorf("listing Services: %w", err)
	}
	return list.Items, nil
}

// desiredServices returns the Services, and their nodes by Service name.
func desiredServices(snap observe.Snapshot) (services []client.Object, backends map[string]observe.Nodes) {
	backends = map[string]observe.Nodes{}
	for _, node := range snap.Nodes {
		service := snap.Plan.PublicEndpoint(node.GarageNode).Service
		if service == nil {
			continue
		}
		if backends[service.Name] == nil {
			services = append(services, service)
		}
		backends[service.Name] = append(backends[service.Name], node)
	}
	return services, backends
}
