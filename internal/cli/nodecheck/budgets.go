package nodecheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// inspectBudgets reads the eviction gate. The operators close it for reasons that one query of the servers cannot show,
// such as a member that has not caught up since its restart.
func (c *Cluster) inspectBudgets(ctx context.Context, reader client.Reader) error {
	var (
		budgets policyv1.PodDisruptionBudgetList
		all     corev1.PodList
	)
	namespace := client.InNamespace(c.Namespace)
	budgetsErr := reader.List(ctx, &budgets, namespace)
	podsErr := reader.List(ctx, &all, namespace)
	if err := cmp.Or(budgetsErr, podsErr); err != nil {
		return err
	}

	c.checkBudgets(budgets.Items, all.Items)
	return nil
}

// checkBudgets follows the rules of the Eviction API. all are the Pods of the cluster's namespace.
func (c *Cluster) checkBudgets(budgets []policyv1.PodDisruptionBudget, all []corev1.Pod) {
	coveredBy := map[string][]string{}
	for i := range budgets {
		budget := &budgets[i]
		selected := pdb.Select(budget, all)
		status := currentStatus(budget, selected)
		var counted []string
		for _, pod := range selected {
			if !slices.Contains(c.Pods, pod.Name) || ignoresBudgets(&pod) {
				continue
			}
			coveredBy[pod.Name] = append(coveredBy[pod.Name], budget.Name)
			if pods.Ready(&pod) || !releasesUnhealthyPods(budget, status) {
				counted = append(counted, pod.Name)
			}
		}
		c.judgeBudget(budget.Name, int(status.DisruptionsAllowed), counted)
	}

	for _, pod := range c.Pods {
		if len(coveredBy[pod]) > 1 {
			c.add(Unsafe, "Kubernetes cannot evict a Pod with several PodDisruptionBudgets. Delete one of "+
				msgfmt.Names(coveredBy[pod]), pod)
		}
	}
}

// judgeBudget adds a finding if the budget does not allow evicting all of the Pods at once.
func (c *Cluster) judgeBudget(budget string, allowed int, evicted []string) {
	if len(evicted) <= allowed {
		return
	}
	switch {
	case allowed == 0:
		c.add(Unsafe, fmt.Sprintf("PodDisruptionBudget %s allows no eviction now (see kubectl events -n %s)",
			budget, c.Namespace)+c.wayOut(budget), evicted...)
	case c.Kind != rookapi.ClusterKind.Kind: // after the first eviction, Rook opens the budget for the failure domain
		c.add(Safe, fmt.Sprintf("PodDisruptionBudget %s allows %d at a time, so the drain ends only if the evicted "+
			"Pods can start on other Nodes", budget, allowed)+c.wayOut(budget), evicted...)
	}
}

// wayOut returns the sentences to append to a finding about a budget, or "" if the cluster's spec does not control it.
func (c *Cluster) wayOut(budget string) string {
	isGarage := c.Kind == v1beta2.KindGarageCluster
	switch {
	case c.Kind == natscluster.KindNatsCluster && budget == c.Name:
		return ". " + pdb.WayOut("spec.podDisruptionBudget")
	case isGarage && budget == render.BudgetName(c.Name):
		return ". " + pdb.WayOut("spec.storage.podDisruptionBudget")
	case isGarage && budget == render.GatewayName(c.Name):
		return ". " + pdb.WayOut("spec.gateway.podDisruptionBudget")
	}
	return ""
}

func ignoresBudgets(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil ||
		slices.Contains([]corev1.PodPhase{corev1.PodPending, corev1.PodSucceeded, corev1.PodFailed}, pod.Status.Phase)
}

// releasesUnhealthyPods reports whether a Pod that is not ready can be evicted without counting against the budget.
func releasesUnhealthyPods(budget *policyv1.PodDisruptionBudget, status policyv1.PodDisruptionBudgetStatus) bool {
	alwaysAllows := ptr.Deref(budget.Spec.UnhealthyPodEvictionPolicy, "") == policyv1.AlwaysAllow
	isSatisfied := status.DesiredHealthy > 0 && status.CurrentHealthy >= status.DesiredHealthy
	return alwaysAllows || isSatisfied
}

// currentStatus returns the budget's status, or an estimate from the Pods if Kubernetes has not seen its latest spec.
func currentStatus(budget *policyv1.PodDisruptionBudget, selected []corev1.Pod) policyv1.PodDisruptionBudgetStatus {
	if budget.Status.ObservedGeneration >= budget.Generation {
		return budget.Status
	}

	var status policyv1.PodDisruptionBudgetStatus
	for _, pod := range selected {
		if pod.DeletionTimestamp == nil && pods.Ready(&pod) {
			status.CurrentHealthy++
		}
	}

	limit := cmp.Or(budget.Spec.MaxUnavailable, budget.Spec.MinAvailable)
	desired, _ := intstr.GetScaledValueFromIntOrPercent(limit, len(selected), true)
	if budget.Spec.MaxUnavailable != nil {
		desired = max(0, len(selected)-desired)
	}

	status.DesiredHealthy = int32(desired)
	status.DisruptionsAllowed = max(0, status.CurrentHealthy-status.DesiredHealthy)
	return status
}
