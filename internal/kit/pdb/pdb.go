// Package pdb makes a PodDisruptionBudget follow the health of a replicated service.
//
// Kubernetes counts Ready Pods, but a Ready member may be catching up, partitioned or out of disk space. Evicting a
// second member would then lose quorum. While any member is unhealthy, the budget allows no evictions, and its selector
// omits the members whose eviction costs nothing more.
package pdb

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// State is the health of one member.
type State int

const (
	// Healthy means that the member counts towards quorum.
	Healthy State = iota
	// Lagging means that the member is behind in a way that also occurs briefly under normal load.
	Lagging
	// Impaired means that the Pod is Ready, but the member is unhealthy or its health is unknown.
	Impaired
	// Down means that the Pod is missing, terminating or not Ready.
	Down
)

// A Member is one Pod that the budget covers.
type Member struct {
	// Name is the value of the Pod label that identifies the member.
	Name  string
	State State
	// Protected is true if the member's eviction would lose data, whatever its state.
	Protected bool
}

// Restrict changes budget to refuse evictions if any member is Impaired, Down or Protected, and reports whether it did.
// Members that are Down can still be evicted. An Impaired member may still be part of a quorum, so it can be evicted
// only if it is the only unhealthy one. A Protected member never can. label is the key of the Pod label that contains
// Member.Name.
func Restrict(budget *policyv1.PodDisruptionBudget, label string, members []Member) bool {
	byState := map[State][]string{}
	var protected []string
	for _, member := range members {
		byState[member.State] = append(byState[member.State], member.Name)
		if member.Protected {
			protected = append(protected, member.Name)
		}
	}

	exempt := byState[Down]
	impaired := byState[Impaired]
	if len(exempt)+len(impaired)+len(protected) == 0 {
		return false
	}
	if len(exempt) == 0 && len(impaired) == 1 {
		exempt = impaired
	}
	exempt = slices.DeleteFunc(exempt, func(name string) bool { return slices.Contains(protected, name) })

	budget.Spec.MinAvailable = nil
	budget.Spec.MaxUnavailable = new(intstr.FromInt32(0))
	if len(exempt) > 0 {
		slices.Sort(exempt)
		budget.Spec.Selector.MatchExpressions = append(budget.Spec.Selector.MatchExpressions,
			metav1.LabelSelectorRequirement{Key: label, Operator: metav1.LabelSelectorOpNotIn, Values: exempt})
	}
	return true
}

// Select returns the Pods that the budget covers. They must be in its namespace.
func Select(budget *policyv1.PodDisruptionBudget, all []corev1.Pod) []corev1.Pod {
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
	return lists.Filter(all, func(pod corev1.Pod) bool { return err == nil && selector.Matches(labels.Set(pod.Labels)) })
}

// WayOut returns the sentences that tell a user how to get past a budget, and what that risks. field is the path of the
// cluster's podDisruptionBudget setting.
func WayOut(field string) string {
	return "To evict anyway, set " + field + " to {enabled: false} or a fixed limit. To stop all Pods, set " +
		"spec.maintenance.suspended and scale them to zero. Either can cost the quorum, and data that is only in a Pod"
}

// LagTolerance is how long a previously healthy member may lag before it counts as Impaired.
const LagTolerance = 10 * time.Second

// A Debouncer keeps brief lag from changing the budget of one cluster. The zero value is ready to use. It is not safe
// for concurrent use.
type Debouncer struct {
	// tolerated contains the members that were last Healthy (zero time) or have only lagged since (start of the lag).
	tolerated map[string]time.Time
}

// Observe returns members with lasting lag changed to Impaired. Lag is not tolerated in a member that is recovering
// from another state or has not been seen before. While the result contains a Lagging member, the caller should observe
// again within LagTolerance.
func (d *Debouncer) Observe(members []Member, now time.Time) []Member {
	members = slices.Clone(members)
	tolerated := map[string]time.Time{}
	for i, member := range members {
		since, found := d.tolerated[member.Name]
		if since.IsZero() {
			since = now
		}
		switch {
		case member.State == Healthy:
			tolerated[member.Name] = time.Time{}
		case member.State == Lagging && found && now.Sub(since) < LagTolerance:
			tolerated[member.Name] = since
		case member.State == Lagging:
			members[i].State = Impaired
		}
	}

	d.tolerated = tolerated
	return members
}
