package audit

import (
	"context"
	"errors"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

var operatorChecks = []check[operator]{
	{
		name:    "health",
		find:    operator.health,
		verdict: Failed,
		fix:     "Check the state and the events of its Pods.",
	},
	{
		name:    "policies",
		find:    operator.policies,
		verdict: Failed,
		fix:     "Use Kubernetes 1.30 or later, and set the chart value policies.install.",
	},
	{
		name:    "alerts",
		find:    operator.alerts,
		verdict: Failed,
		fix:     "Set the chart value metrics.serviceMonitor.enabled, and do not turn off metrics.prometheusRule.enabled.",
	},
	{
		name:    "standby",
		find:    operator.standby,
		verdict: Warning,
		fix:     "Set the chart value highAvailability, unless the Kubernetes cluster has only one Node.",
	},
	{
		name:    "namespaces",
		find:    operator.namespaces,
		verdict: Warning,
		fix:     "Set the chart value watchNamespaces, unless you use a feature that reads Nodes.",
	},
	{
		name:    "owner-id",
		find:    operator.ownerID,
		verdict: Warning,
		fix:     "For a new installation, set the chart value ownerID. Do not change it once the installation has data.",
	},
}

// guards maps the first word of a controller's name to the admission policies of its chart that deny requests. Each has
// a binding of the same name.
var guards = map[string][]string{
	"backup": inGroup(backupv1alpha1.GroupVersion.Group, "status", "token-secrets"),
	"garage": inGroup(v1beta2.GroupVersion.Group, "disk-sizes", "exposure", "garageadmintoken-delete",
		"garagecluster-delete", "garagecluster-update", "garagekey-retain", "garagenode-create", "garagenode-delete",
		"garagenode-loss", "garagereferencegrant-to", "namespace-delete", "status", "token-secrets"),
	"nats": inGroup(natsv1beta1.GroupVersion.Group,
		"finalizers.auth", "namespace-delete", "natscluster-delete.cluster", "status.auth", "token-secrets"),
}

func inGroup(group string, prefixes ...string) []string {
	return lists.Map(prefixes, func(prefix string) string { return prefix + "." + group })
}

type operator struct {
	kube.Operator
	reader client.Reader
	guards []string
}

// addOperators audits the controllers that watch the clusters' namespaces.
func (r *Report) addOperators(ctx context.Context, s *kube.Session, clusters []status.Cluster) {
	all, err := s.Operators(ctx)
	before := len(r.Results)
	for _, found := range all {
		system, _, _ := strings.Cut(found.Name, "-")
		isUsed := slices.ContainsFunc(clusters, func(c status.Cluster) bool { return found.Watches(c.Namespace) })
		if names := guards[system]; names != nil && isUsed {
			subject := operator{Operator: found, reader: s, guards: names}
			run(ctx, r, "Operator "+found.Namespace+"/"+found.Name, subject, operatorChecks)
		}
	}

	if err == nil && len(r.Results) == before {
		err = errors.New("found no operator for these clusters in " + status.Scope(s.OperatorNamespace) +
			" (see --operator-namespace)")
	}
	if err != nil {
		r.Results = append(r.Results, Result{Object: "Operators", Check: "health", Verdict: Unknown, Problem: err.Error()})
	}
}

func (o operator) health(context.Context) (string, error) {
	return when(!o.Available, "No Pod is available."), nil
}

func (o operator) policies(ctx context.Context) (string, error) {
	var inactive []string
	for _, name := range o.guards {
		// The binding stays empty if it or its policy is missing.
		var binding admissionv1.ValidatingAdmissionPolicyBinding
		for _, object := range []client.Object{&admissionv1.ValidatingAdmissionPolicy{}, &binding} {
			err := o.reader.Get(ctx, client.ObjectKey{Name: name}, object)
			if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
				break
			}
			if err != nil {
				return "", err
			}
		}
		if !slices.Contains(binding.Spec.ValidationActions, admissionv1.Deny) {
			inactive = append(inactive, name)
		}
	}
	return affecting("These admission policies are missing or do not deny requests", inactive), nil
}

func (o operator) alerts(ctx context.Context) (string, error) {
	var missing []string
	for _, kind := range []string{"PrometheusRule", "ServiceMonitor"} {
		gvk := schema.GroupVersionKind{Group: "monitoring.coreos.com", Version: "v1", Kind: kind}
		found, err := kube.List(ctx, o.reader, gvk, client.InNamespace(o.Namespace),
			client.MatchingLabels{"app.kubernetes.io/name": o.Name})
		if err != nil && !meta.IsNoMatchError(err) {
			return "", err
		}
		if len(found) == 0 {
			missing = append(missing, kind)
		}
	}
	return affecting("A blocked change can wait unnoticed, because these are missing", missing), nil
}

func (o operator) standby(context.Context) (string, error) {
	return when(o.Replicas == 1, "It has one replica, and stops for about a minute if that Pod's Node fails."), nil
}

func (o operator) namespaces(context.Context) (string, error) {
	return when(len(o.Options.WatchNamespaces) == 0, "It has its permissions in every namespace."), nil
}

func (o operator) ownerID(context.Context) (string, error) {
	return when(o.Options.OwnerID == owner.DefaultID,
		"It has the default owner ID. Installations that share servers or a backup destination need different ones."), nil
}
