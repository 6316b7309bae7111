package status

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// setDamage counts the damaged streams in the summary. Their details are causes, or else printDamage writes them.
func (c *Cluster) setDamage(cluster v1beta1.NatsClusterStatus) {
	c.damage = slices.Clone(cluster.DamagedStreams)
	agree := condition(cluster.Conditions, v1beta1.ConditionReplicasAgree)
	if agree.Status != metav1.ConditionFalse || c.Health == Unavailable {
		return
	}

	streams := lists.Count(c.damage, func(d v1beta1.DamagedStream) bool { return d.Stream != "" && d.Consumer == "" })
	c.Health = Degraded
	switch {
	case agree.Reason == v1beta1.ReasonMessagesLost:
		c.Summary = "messages are probably lost"
	case streams > 1 && len(c.damage) == v1beta1.MaxDamagedStreams:
		c.Summary = fmt.Sprintf("at least %d streams are damaged", streams)
	case streams > 1:
		c.Summary = fmt.Sprintf("%d streams are damaged", streams)
	case streams == 1:
		c.Summary = "1 stream is damaged"
	default:
		c.Summary = "a consumer or the meta group is damaged"
	}
}

func (c *Cluster) reportsDamageOn(member string) bool {
	return slices.ContainsFunc(c.damage, func(d v1beta1.DamagedStream) bool { return slices.Contains(d.Damaged, member) })
}

// printDamage writes the damage that is no cause, because a repair covers it or the waits are full.
func (c *Cluster) printDamage(p *view.Printer) {
	rest := lists.Filter(c.damage, func(d v1beta1.DamagedStream) bool { return !mentions(c.Operations, d.Message) })
	for _, d := range rest[:min(len(rest), maxProblems)] {
		p.Field(view.Red, "Damaged", d.Message)
	}
	if len(rest) > maxProblems {
		p.Field(view.Plain, "", fmt.Sprintf("and %d more in status.damagedStreams", len(rest)-maxProblems))
	}
}
