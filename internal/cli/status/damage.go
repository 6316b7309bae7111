package status

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// setDamage counts the damaged streams in the summary. Their details are causes, or else printDamage writes them. A
// suspected stream changes only the wording.
func (c *Cluster) setDamage(nats *v1beta1.NatsCluster) {
	cluster := nats.Status
	c.noteSuspicions(nats)
	c.damage = slices.Clone(cluster.DamagedStreams)
	agree := condition(cluster.Conditions, v1beta1.ConditionReplicasAgree)
	if len(cluster.MessageLoss.Disks) > 0 && c.Health == Healthy {
		c.Health = Degraded
		c.Summary = "data was lost with a disk"
	}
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

	hasIntact := func(d v1beta1.DamagedStream) bool { return len(d.Intact) > 0 }
	if !lists.All(c.damage, hasIntact) {
		c.service = ""
	} else if len(c.damage) > 0 && agree.Reason != v1beta1.ReasonMessagesLost {
		c.Summary += ", but intact replicas remain"
	}
}

// noteSuspicions puts the suspected streams into the headline. The table of streams has a row for each.
func (c *Cluster) noteSuspicions(cluster *v1beta1.NatsCluster) {
	suspected := cluster.Status.SuspectedStreams
	if len(suspected) == 0 {
		return
	}

	streams := counted(len(suspected), "stream")
	hasFullerReplica := func(d v1beta1.DamagedStream) bool { return len(d.Intact) > 0 && !replicas.NeedsChoice(d.Reason) }
	lacking := lists.FlatMap(suspected, func(d v1beta1.DamagedStream) []string { return d.Damaged })
	c.finding = "messages of " + streams + " may be missing"
	missedPurge := func(d v1beta1.DamagedStream) bool { return d.Reason == v1beta1.ReasonPurgeMissed }
	switch {
	case lists.All(suspected, missedPurge):
		c.finding = "a replica on " + msgfmt.Names(lists.Unique(lacking)) + " has purged messages of " + streams
	case lists.All(suspected, hasFullerReplica) && !slices.ContainsFunc(suspected, missedPurge):
		c.finding = "a replica on " + msgfmt.Names(lists.Unique(lacking)) + " lacks messages of " + streams
	}

	if len(cluster.Status.Waits) == 0 { // anything else comes first
		c.Next = append(c.Next, wait.Entries(cluster, damage.SuspicionRemedies(cluster, suspected...))...)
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
