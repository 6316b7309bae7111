package natschart

import (
	"context"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// renamedPorts are the chart's names for ports that the operator calls differently.
var renamedPorts = []string{"nats", "cluster"}

// podLabels adds the labels that Kubernetes gives the Pod of a StatefulSet.
func podLabels(template map[string]string, pod string, index int) map[string]string {
	return podspec.Overlay(template, map[string]string{
		appsv1.StatefulSetPodNameLabel: pod,
		appsv1.PodIndexLabel:           strconv.Itoa(index),
	})
}

// compare reports whether the selector matches any of the chart's Pods, and whether it would then match other servers.
func (r *run) compare(selector *metav1.LabelSelector, newLabels map[string]string) (selects, changes bool) {
	for ordinal := range r.replicas() {
		name := render.ServerName(r.set.Name, ordinal)
		before := takeover.Matches(selector, podLabels(r.set.Spec.Template.Labels, name, ordinal))
		after := takeover.Matches(selector, podLabels(newLabels, render.PodName(name), 0))
		selects = selects || before
		changes = changes || before != after
	}
	return selects, selects && changes
}

// checkSelectors finds the objects that depend on labels or port names that only the chart's Pods have.
func (r *run) checkSelectors(ctx context.Context, newLabels map[string]string, plan *takeover.Plan) error {
	var services corev1.ServiceList
	if err := r.Session.List(ctx, &services, client.InNamespace(r.set.Namespace)); err != nil {
		return err
	}

	for _, service := range services.Items {
		selects, changes := r.compare(&metav1.LabelSelector{MatchLabels: service.Spec.Selector}, newLabels)
		object := toUnstructured(&service)
		switch {
		case r.isAdopted(&object) || len(service.Spec.Selector) == 0 || !selects:
			// The operator updates the Service, or it does not select the servers.
		case changes:
			plan.Block("Service %s selects the Pods by a label that changes. Use another Pod label, or delete the Service "+
				"and create it again afterwards", service.Name)
		case slices.ContainsFunc(service.Spec.Ports, targetsRenamedPort):
			plan.Block("Service %s has a targetPort name that the Pods will not have. Use the number", service.Name)
		}
	}

	isAffected := func(policy networkingv1.NetworkPolicySpec, selector *metav1.LabelSelector) bool {
		selects, changes := r.compare(selector, newLabels)
		selectsEveryPod := selector == nil
		return changes || ((selects || selectsEveryPod) && hasRenamedPort(policy))
	}
	affected, err := takeover.FindPolicies(ctx, r.Session, plan, r.set.Namespace, isAffected)
	for _, name := range affected {
		plan.Block("NetworkPolicy %s depends on a Pod label or a port name that changes. Make it select the new Pods too, "+
			"and use port numbers", name)
	}
	return err
}

func targetsRenamedPort(port corev1.ServicePort) bool {
	return slices.Contains(renamedPorts, port.TargetPort.StrVal)
}

func hasRenamedPort(policy networkingv1.NetworkPolicySpec) bool {
	return slices.ContainsFunc(takeover.PortsOf(policy), func(port networkingv1.NetworkPolicyPort) bool {
		return port.Port != nil && slices.Contains(renamedPorts, port.Port.StrVal)
	})
}
