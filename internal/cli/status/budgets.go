package status

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
)

// warnOfSecondBudget reports members with several PodDisruptionBudgets, which the Eviction API refuses whatever the
// budgets allow. It skips them if RBAC denies access.
func (c *Cluster) warnOfSecondBudget(ctx context.Context, reader client.Reader) error {
	var list policyv1.PodDisruptionBudgetList
	if err := reader.List(ctx, &list, client.InNamespace(c.Namespace)); err != nil && !apierrors.IsForbidden(err) {
		return err
	}

	var members, budgets []string
	for _, m := range c.Members {
		covering := lists.Filter(list.Items, func(budget policyv1.PodDisruptionBudget) bool {
			return m.Pod != nil && len(pdb.Select(&budget, []corev1.Pod{*m.Pod})) > 0
		})
		if len(covering) < 2 {
			continue
		}
		members = append(members, m.Name)
		for _, budget := range covering {
			budgets = append(budgets, budget.Name)
		}
	}

	if len(members) > 0 {
		slices.Sort(budgets)
		c.Warnings = append(c.Warnings, fmt.Sprintf("Kubernetes refuses to evict %s, because several "+
			"PodDisruptionBudgets select the Pods: %s. Delete the one that the operator did not create, or narrow its "+
			"selector.", msgfmt.Names(members), msgfmt.Names(slices.Compact(budgets))))
	}
	return nil
}
