// Package isolation keeps a NatsCluster's NetworkPolicy from widening what other policies allow. Policies add up, so a
// rule that admits every peer would defeat a default-deny, although its author needs no permission on NetworkPolicies.
package isolation

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// NoTenantSeparation explains why peers without logins are not enough.
const NoTenantSeparation = "Without logins, clientsFrom and other NetworkPolicies do not separate tenants: " +
	"a NatsConnection in any namespace reaches the servers through the controllers."

// A Result tells whether something other than the cluster's own NetworkPolicy restricts access to its servers.
type Result struct {
	// Policies has the sorted names of the other ingress policies that select a server.
	Policies []string
	// Assumed is true if the controller treats every cluster as isolated.
	Assumed bool
}

// IsIsolated reports whether the cluster's policy must open no port to every peer.
func (r Result) IsIsolated() bool { return r.Assumed || len(r.Policies) > 0 }

// Read returns the isolation of the cluster's planned and existing servers. assumed becomes Result.Assumed.
func Read(
	ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster, servers observe.Servers, assumed bool,
) (Result, error) {
	var policies networkingv1.NetworkPolicyList
	if err := reader.List(ctx, &policies, client.InNamespace(cluster.Namespace)); err != nil {
		return Result{}, fmt.Errorf("listing the NetworkPolicies: %w", err)
	}

	var pods []labels.Set
	for _, name := range render.ServerNames(cluster) {
		pods = append(pods, render.PodLabels(cluster, name))
	}
	for _, server := range servers {
		if server.Pod != nil { // it can have earlier labels, or those of an admission webhook
			pods = append(pods, server.Pod.Labels)
		}
	}

	result := Result{Assumed: assumed}
	for _, policy := range policies.Items {
		if policy.Name != cluster.Name && isolates(policy.Spec, pods) {
			result.Policies = append(result.Policies, policy.Name)
		}
	}
	slices.Sort(result.Policies)
	return result, nil
}

// isolates reports whether the policy restricts the ingress of one of the Pods. That is the default of policyTypes.
func isolates(policy networkingv1.NetworkPolicySpec, pods []labels.Set) bool {
	if len(policy.PolicyTypes) > 0 && !slices.Contains(policy.PolicyTypes, networkingv1.PolicyTypeIngress) {
		return false
	}

	selector, err := metav1.LabelSelectorAsSelector(&policy.PodSelector)
	if err != nil {
		return true // the network plugin may understand it
	}
	return slices.ContainsFunc(pods, func(pod labels.Set) bool { return selector.Matches(pod) })
}

// DescribeClosed names each listener that is not opened, with the field that opens it. It returns "" if there is none.
func (r Result) DescribeClosed(cluster *v1beta1.NatsCluster) string {
	closed := render.UnrestrictedListeners(cluster)
	if !r.IsIsolated() || !hasPolicy(cluster) || len(closed) == 0 {
		return ""
	}

	cause := "The installation assumes a default-deny policy"
	if len(r.Policies) > 0 {
		cause = "NetworkPolicy " + r.Policies[0] + " also selects the servers"
	}
	fields := lists.Map(closed, func(listener string) string {
		if listener == render.Client {
			return "spec.clientsFrom for the client port"
		}
		return "spec." + listener + ".from for the " + listener + " port"
	})
	if cluster.Spec.Maintenance.IsSuspended() {
		fields = append(fields, "then resume the cluster")
	}
	return cause + ", so the cluster's own policy opens no listener to everyone. " +
		"To admit peers that no other policy admits, set " + strings.Join(fields, ", and ") + "."
}

// Condition returns the AccessRestricted condition, or nil.
func (r Result) Condition(cluster *v1beta1.NatsCluster) *metav1.Condition {
	reason := v1beta1.ReasonNoLogins
	var sentences []string
	if closed := r.DescribeClosed(cluster); closed != "" {
		reason = v1beta1.ReasonOtherNetworkPolicy
		sentences = append(sentences, closed)
	}

	restrictsClients := hasPolicy(cluster) && (r.IsIsolated() || len(cluster.Spec.ClientsFrom) > 0)
	if restrictsClients && admitsAnonymous(cluster.Spec) {
		sentences = append(sentences, NoTenantSeparation)
	}

	if len(sentences) == 0 {
		return nil
	}
	return &metav1.Condition{
		Type:    v1beta1.ConditionAccessRestricted,
		Status:  metav1.ConditionTrue,
		Reason:  reason,
		Message: strings.Join(sentences, " "),
	}
}

func hasPolicy(cluster *v1beta1.NatsCluster) bool {
	return ptr.Deref(cluster.Spec.Monitor.NetworkPolicy, true)
}

// loginSettings matches the keys with which spec.extraConfig.inline, as JSON, can require a login.
var loginSettings = regexp.MustCompile(`"(authorization|accounts|verify|verify_and_map)"`)

// admitsAnonymous reports whether the spec is known to let a client connect without a login or a certificate.
func admitsAnonymous(spec v1beta1.NatsClusterSpec) bool {
	needsCertificate := spec.TLS != nil && spec.TLS.ClientAuth != v1beta1.ClientAuth{}
	if spec.Auth != nil || needsCertificate {
		return false
	}

	if static := spec.StaticAuth; static != nil {
		users := lists.FlatMap(static.Accounts, func(a v1beta1.StaticAccount) []v1beta1.StaticUser { return a.Users })
		return slices.ContainsFunc(append(users, static.Users...), func(user v1beta1.StaticUser) bool {
			return ptr.Deref(user.Anonymous, false)
		})
	}

	extra := spec.ExtraConfig
	mayHaveLogins := extra.SecretKeyRef.Name != "" || (extra.Inline != nil && loginSettings.Match(extra.Inline.Raw))
	return !mayHaveLogins
}
