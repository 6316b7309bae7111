package damage

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A suspicion has no wait of its own, because that would mark the cluster as Stalled.

// acceptDifference returns the consent that ends the suspicions.
func acceptDifference(cluster *v1beta1.NatsCluster, entries ...v1beta1.DamagedStream) consent.Consent {
	ids := lists.Map(entries, func(d v1beta1.DamagedStream) string { return d.ID })
	return consent.Consent{On: cluster, Key: v1beta1.AnnotationAcceptDifference, Token: strings.Join(ids, ","), List: true}
}

// isAccepted reports whether the user has ended a suspicion, and the present difference can be measured.
func isAccepted(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	g := snap.Settled.Replicas[d.GroupReference]
	isMeasurable := g.IsComparable() && g.IsAligned() && (g.Reason == "" || g.IsSuspicion())
	return replicas.IsSuspected(d) && acceptDifference(snap.Cluster, d).Given() && isMeasurable
}

// SuspicionRemedies returns the repair of the first of the suspected streams, and the way to accept all of them.
func SuspicionRemedies(cluster *v1beta1.NatsCluster, suspected ...v1beta1.DamagedStream) []wait.Remedy {
	accept := acceptDifference(cluster, suspected...)
	d := suspected[0]
	switch {
	case d.Reason == v1beta1.ReasonMessagesLost:
		return []wait.Remedy{accept.Remedy("Restore any messages that you need from a backup, and then end this warning")}
	case d.Reason == v1beta1.ReasonPurgeMissed:
		return []wait.Remedy{
			wait.Do("To remove the purged messages, rebuild the replica on "+d.Damaged[0],
				"kubectl", "holdfast", "repair", cluster.Name+"/"+d.Damaged[0], "-n", cluster.Namespace).
				Discarding(unknownLoss(d)),
			accept.Remedy("If clients may still read them, accept the difference"),
		}
	case !replicas.NeedsChoice(d.Reason):
		return []wait.Remedy{
			wait.Do("To copy the missing messages, rebuild the replica on "+d.Damaged[0],
				"kubectl", "holdfast", "repair", cluster.Name+"/"+d.Damaged[0], "-n", cluster.Namespace),
			accept.Remedy("If they are not needed, accept the difference"),
		}
	}

	var remedies []wait.Remedy
	if kept := choices(d); len(kept) > 0 {
		remedies = append(remedies, keepRemedy(cluster, d, kept[0]))
	}
	return append(remedies, accept.Remedy("If the differing messages are not needed, accept the difference"))
}

// suspicionsOn returns the suspected streams whose replicas may still differ, and of which the server reports one. A
// lost server reports none.
func suspicionsOn(cluster *v1beta1.NatsCluster, verdict settled.Verdict, server string) []v1beta1.DamagedStream {
	return lists.Filter(cluster.Status.SuspectedStreams, func(d v1beta1.DamagedStream) bool {
		g := verdict.Replicas[d.GroupReference]
		return g.On(server).Server != "" && replicas.LacksMessages(d.Reason)
	})
}

// checkOnlyFuller blocks the deletion of the only replica that may have some messages, unless the user gives it up.
func checkOnlyFuller(cluster *v1beta1.NatsCluster, suspicions []v1beta1.DamagedStream, server string) wait.Wait {
	for _, d := range suspicions {
		others := except(slices.Concat(d.Damaged, d.Intact), []string{server})
		if !replicas.IsSole(d, server) || len(others) == 0 {
			continue
		}

		giveUp := Keep(cluster, d, others[0])
		giveUp.Loss = loss.Loss{unknownLoss(d)}
		if !giveUp.Given() {
			return GateRepaired.Closed(server+" may have messages that no other replica has, in "+d.Message).On(server).
				With(SuspicionRemedies(cluster, d)[0], giveUp.Remedy("Or give up the replica on "+server))
		}
	}
	return wait.Wait{}
}

// onlyInMemory returns the suspected memory streams of which the server may have the only fuller replica, unless a
// repair rebuilds that.
func onlyInMemory(snap observe.Snapshot, server string) []v1beta1.DamagedStream {
	return lists.Filter(suspicionsOn(snap.Cluster, snap.Settled, server), func(d v1beta1.DamagedStream) bool {
		isGivenUp := slices.Contains(repairOf(snap.Cluster.Status.Repair, d).Rebuild, server)
		return snap.Settled.Replicas[d.GroupReference].On(server).InMemory && replicas.IsSole(d, server) && !isGivenUp
	})
}

// CheckMemory blocks a restart that would empty the only fuller replica of a memory stream, unless the user gives it
// up. Evictions and revocations do not wait for it.
func CheckMemory(snap observe.Snapshot, server string) wait.Wait {
	unconfirmed := checkFindings(snap.Settled, func(id settled.Group, g replicas.Group) bool {
		isSole := replicas.IsSole(v1beta1.DamagedStream{Reason: g.Reason, Damaged: g.Damaged, Intact: g.Intact}, server)
		if !isSole || !g.On(server).InMemory || g.IsSampledOnce() || snap.Repairing() {
			return false
		}
		return !accountsFor(replicas.EntryOf(replicas.Entries(snap.Cluster.Status), id), g)
	})
	return step.First(checkOnlyFuller(snap.Cluster, onlyInMemory(snap, server), server), unconfirmed)
}

// MemoryLoss returns what restarting the server despite CheckMemory can discard.
func MemoryLoss(snap observe.Snapshot, server string) loss.Loss {
	return lists.Map(onlyInMemory(snap, server), unknownLoss)
}

// checkFullerLeads blocks the copy of a suspected stream until a replica with more messages leads it.
func checkFullerLeads(cluster *v1beta1.NatsCluster, verdict settled.Verdict, server string) wait.Wait {
	for _, d := range suspicionsOn(cluster, verdict, server) {
		g := verdict.Replicas[d.GroupReference]
		fuller := lists.Filter(d.Intact, func(name string) bool { return g.On(name).State == replicas.Current })
		if len(fuller) > 0 && slices.Contains(d.Damaged, g.Leader) {
			return repairplan.GateLeader.
				Closedf("a new replica would copy %s, which may lack messages of %s", g.Leader, g.Title).
				With(StepDown(d.GroupReference, fuller[0])).
				With(SuspicionRemedies(cluster, d)...)
		}
	}
	return wait.Wait{}
}
