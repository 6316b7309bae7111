package isolation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Narrow makes the cluster's NetworkPolicy and Services admit what both the running and the new spec admit, and makes
// the policy follow the isolation. It changes nothing once the spec is applied.
func (r Result) Narrow(
	ctx context.Context, env step.Env, snap observe.Snapshot, controllerNamespace string, mesh render.Mesh,
) (reach.Changes, error) {
	cluster := snap.Cluster
	narrower := &reach.Narrower{Applier: env.Applier, Events: env.Events, Owner: cluster, DryRun: env.DryRun}
	if env.DryRun {
		ctx = preview.Optional(ctx) // the reason for the block is known without these reads
		controllerNamespace = ""
		mesh = ""
	}

	wanted, own := render.WantedRules(cluster, controllerNamespace, mesh)
	policy, policyErr := readPolicy(ctx, env, cluster)
	// Beside another policy, creating the missing one would only add access.
	if apierrors.IsNotFound(policyErr) && hasPolicy(cluster) && !r.IsIsolated() && len(snap.Known().Existing()) > 0 {
		policy = render.OpenPolicy(cluster, wanted)
	}
	if policy != nil {
		if !hasPolicy(cluster) {
			wanted = nil
		}
		follow := func(rules []reach.Rule) []reach.Rule { return r.follow(cluster, rules, controllerNamespace, mesh) }
		narrower.Policy(ctx, policy, follow, wanted, own)
	}

	var services corev1.ServiceList
	ofCluster := client.MatchingLabels{v1beta1.LabelCluster: cluster.Name}
	listErr := env.Client.List(ctx, &services, client.InNamespace(cluster.Namespace), ofCluster)
	slices.SortFunc(services.Items, func(a, b corev1.Service) int { return strings.Compare(a.Name, b.Name) })
	exposures := render.Exposures(cluster)
	for i, service := range services.Items {
		if exposure, isForClients := exposures[service.Name]; isForClients {
			narrower.Service(ctx, &services.Items[i], exposure)
		}
	}
	return narrower.Changes, errors.Join(client.IgnoreNotFound(policyErr), listErr, narrower.Err)
}

// follow returns the rules without those that admit every peer, or with them again once the isolation has ended.
func (r Result) follow(
	cluster *v1beta1.NatsCluster, rules []reach.Rule, controllerNamespace string, mesh render.Mesh,
) []reach.Rule {
	isOpen := slices.ContainsFunc(rules, func(rule reach.Rule) bool { return len(rule.From) == 0 })
	switch {
	case r.IsIsolated() && isOpen:
		return render.IsolatedPolicy(cluster, rules, controllerNamespace, mesh).Spec.Ingress
	case !r.IsIsolated() && !isOpen:
		if reopened := render.ReopenedPolicy(cluster, rules, controllerNamespace, mesh); reopened != nil {
			return reopened.Spec.Ingress
		}
	}
	return rules
}

// readPolicy returns the live NetworkPolicy. A preview does not know which peers the installation adds, so it gets the
// rules of the stored spec.
func readPolicy(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) (*networkingv1.NetworkPolicy, error) {
	live := &networkingv1.NetworkPolicy{}
	if err := env.Client.Get(ctx, client.ObjectKeyFromObject(cluster), live); err != nil {
		return nil, fmt.Errorf("reading NetworkPolicy %s: %w", cluster.Name, err)
	}
	if !env.DryRun {
		return live, nil
	}

	stored := &v1beta1.NatsCluster{}
	if err := env.Client.Get(ctx, client.ObjectKeyFromObject(cluster), stored); err != nil {
		return nil, fmt.Errorf("reading NatsCluster %s: %w", cluster.Name, err)
	}
	live.Annotations = nil
	live.Spec.Ingress, _ = render.WantedRules(stored, "", "")
	return live, nil
}
