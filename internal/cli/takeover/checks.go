package takeover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Garage is what the members of a Garage cluster report.
type Garage struct {
	// Layout is the layout of one member. Without problems, it is that of all.
	Layout adminapi.Layout
	// IDs contains the members that responded, by name.
	IDs map[string]adminapi.NodeID
	// Problems explain why the cluster is not healthy and idle.
	Problems []string
}

// CheckGarage queries every member. The cluster is healthy if the rollout gate would open, and idle if no layout change
// is staged or syncing. Like the operator, it accepts any Garage that answers on version 2 of the Admin API.
func CheckGarage(ctx context.Context, members map[string]*adminapi.Client) Garage {
	found := Garage{IDs: map[string]adminapi.NodeID{}}
	names := slices.Sorted(maps.Keys(members))
	all := observe.Concurrently(names, func(name string) health.Member { return query(ctx, name, members[name]) })
	for _, member := range all {
		report, known := member.Report.Get()
		if !known {
			continue
		}

		found.Layout = report.Layout
		found.IDs[member.Name] = member.ID
		if len(report.Layout.Staged) > 0 || report.Layout.StagedRedundancy != nil {
			found.Problems = append(found.Problems, member.Name+" has staged layout changes. Apply or revert them")
		}
	}
	if why := health.Why(all, ""); why != "" {
		found.Problems = append(found.Problems, why+". Repair the cluster, or wait until it has recovered")
	}
	return found
}

func query(ctx context.Context, name string, api *adminapi.Client) health.Member {
	info, err := api.GetNodeInfo(ctx)
	if err != nil {
		return health.Member{Name: name, Report: fact.Unknown[health.Report](err.Error())}
	}

	var report health.Report
	var statusErr, healthErr, layoutErr, historyErr error
	report.Status, statusErr = api.GetClusterStatus(ctx)
	report.Health, healthErr = api.GetClusterHealth(ctx)
	report.Layout, layoutErr = api.GetClusterLayout(ctx)
	report.History, historyErr = api.GetClusterLayoutHistory(ctx)
	if err := cmp.Or(statusErr, healthErr, layoutErr, historyErr); err != nil {
		return health.Member{Name: name, Report: fact.Unknown[health.Report](err.Error())}
	}
	return health.Member{Name: name, ID: info.Node, Report: fact.Known(report)}
}

// CheckGitOps blocks once for each Flux or Argo CD object that would undo a change to one of the objects.
func (p *Plan) CheckGitOps(ctx context.Context, c client.Client, changed ...client.Object) error {
	for _, object := range changed {
		tool, remedy, err := findGitOps(ctx, c, object)
		if err != nil {
			return err
		}
		if tool != "" && !slices.Contains(p.gitOpsRemedies, remedy) {
			p.gitOpsRemedies = append(p.gitOpsRemedies, remedy)
			p.Block("%s would restore %s. %s", tool, object.GetName(), remedy)
		}
	}
	return nil
}

var fluxKinds = []schema.GroupKind{
	{Group: "helm.toolkit.fluxcd.io", Kind: "HelmRelease"},
	{Group: "kustomize.toolkit.fluxcd.io", Kind: "Kustomization"},
}

// findGitOps returns the tool that keeps the object in sync and how to stop it, or empty strings.
func findGitOps(ctx context.Context, c client.Client, object client.Object) (tool, remedy string, err error) {
	for _, flux := range fluxKinds {
		name := object.GetLabels()[flux.Group+"/name"]
		namespace := object.GetLabels()[flux.Group+"/namespace"]
		owners, err := findOwners(ctx, c, flux, namespace, name)
		if err != nil {
			return "", "", err
		}

		for _, owner := range owners {
			if suspended, _, _ := unstructured.NestedBool(owner.Object, "spec", "suspend"); !suspended {
				return "Flux", fmt.Sprintf("Suspend its %s, also in Git: flux suspend %s %s -n %s",
					flux.Kind, strings.ToLower(flux.Kind), name, namespace), nil
			}
		}
	}
	return findArgo(ctx, c, object)
}

// ArgoApplication returns the name of the Application that would track the object, or "".
func ArgoApplication(object client.Object) string {
	name, _, _ := strings.Cut(object.GetAnnotations()["argocd.argoproj.io/tracking-id"], ":")
	name = cmp.Or(name, object.GetLabels()["argocd.argoproj.io/instance"],
		object.GetLabels()["app.kubernetes.io/instance"])
	if _, unqualified, found := strings.Cut(name, "_"); found {
		name = unqualified // an Application outside Argo CD's namespace is NAMESPACE_NAME
	}
	return name
}

func findArgo(ctx context.Context, c client.Client, object client.Object) (tool, remedy string, err error) {
	name := ArgoApplication(object)
	owners, err := findOwners(ctx, c, schema.GroupKind{Group: "argoproj.io", Kind: "Application"}, "", name)
	for _, owner := range owners {
		automated, found, _ := unstructured.NestedMap(owner.Object, "spec", "syncPolicy", "automated")
		if found && automated["enabled"] != false {
			return "Argo CD", fmt.Sprintf("Turn off automated sync for Application %s/%s, also in Git",
				owner.GetNamespace(), name), nil
		}
	}
	return "", "", err
}

// findOwners returns the objects with the name, if their kind is installed.
func findOwners(
	ctx context.Context, c client.Client, kind schema.GroupKind, namespace, name string,
) ([]unstructured.Unstructured, error) {
	if name == "" {
		return nil, nil
	}

	mapping, err := c.RESTMapper().RESTMapping(kind)
	if meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	return kube.List(ctx, c, mapping.GroupVersionKind, client.InNamespace(namespace),
		client.MatchingFields{"metadata.name": name})
}
