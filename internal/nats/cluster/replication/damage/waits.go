package damage

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	// GateRepaired waits for the user to request the repair of a damaged replica.
	GateRepaired = wait.Gate{Name: "ReplicasRepaired"}
	// GateCompared waits for a difference between the replicas of a stream to end or to be confirmed.
	GateCompared = wait.Gate{Name: "ReplicasCompared", Patience: wait.Startup}
)

// Keep returns the consent to rebuild the replicas that differ from the server's.
func Keep(cluster *v1beta1.NatsCluster, d v1beta1.DamagedStream, server string) consent.Consent {
	return consent.Consent{
		On:    cluster,
		Key:   v1beta1.AnnotationAcceptKeptReplica,
		Token: d.ID + ":" + server,
		List:  true,
		Loss:  lossOfKeeping(d, server),
	}
}

// lossOfKeeping returns what the other replicas may have beyond the server's. It is empty if the scans found nothing.
func lossOfKeeping(d v1beta1.DamagedStream, server string) loss.Loss {
	lost := unknownLoss(d)
	discards := replicas.ScanOf(d, server).Discards
	switch {
	case discards == nil:
		return loss.Loss{lost}
	case *discards == 0:
		return nil
	}
	return loss.Loss{loss.AtMost(lost.Kind, lost.Name, uint64(*discards), lost.Unit)}
}

func unknownLoss(d v1beta1.DamagedStream) loss.Item {
	return loss.Unknown("stream", d.Account+"/"+d.Stream, "message")
}

// Wait describes the damage and its remedies.
func Wait(cluster *v1beta1.NatsCluster, d v1beta1.DamagedStream) wait.Wait {
	w := GateRepaired.Closed(d.Message).On(d.Damaged...)
	consumerNeedsChoice := d.Consumer != "" && replicas.NeedsChoice(d.Reason)
	switch {
	case d.Reason == v1beta1.ReasonConsumerAhead || consumerNeedsChoice:
		return w.With(wait.Do("If the stream has lost messages, restore it from a backup"),
			wait.Do("Or delete the consumer and create it again").Discarding(loss.Whole("consumer", d.Consumer)))
	case !replicas.NeedsChoice(d.Reason):
		return w.With(wait.Do("Rebuild the damaged data on "+d.Damaged[0]+" from an intact replica",
			"kubectl", "holdfast", "repair", cluster.Name+"/"+d.Damaged[0], "-n", cluster.Namespace))
	case d.Reason == v1beta1.ReasonFilesDamaged && d.Examination == "":
		w.Cause += "; a choice may not be needed once all replicas are available and have been scanned"
	case len(d.Intact) == 0:
		w.Cause += "; no replica is known to be intact"
	case d.Reason == v1beta1.ReasonReplicasDiverged:
		w.Cause += "; each side may have messages that the other lacks, and new ones do not reach " + msgfmt.Names(d.Damaged)
	default:
		w.Cause += "; each side may have messages or deletions that the other lacks"
	}

	if slices.ContainsFunc(d.Scans, func(s v1beta1.ReplicaScan) bool { return s.Discards == nil && s.Corrupt == nil }) {
		w = w.With(ScanAgain(cluster))
	}

	if len(d.Unloaded) > 0 {
		w = w.With(wait.Do("NATS cannot copy the replica on " + msgfmt.Names(d.Unloaded) +
			`. First save its messages: see "Read the files of a replica" in the guide to damaged NATS replicas`))
	}
	for _, keep := range choices(d) {
		if len(d.Damaged)+len(d.Intact) > 1 || replicas.IsCorrupt(d, keep) {
			w = w.With(keepRemedy(cluster, d, keep))
		}
	}
	return w.With(wait.Do("If no replica has all messages, back up what is readable, delete the stream, and restore it " +
		"from the best backup").Discarding(unknownLoss(d)))
}

func keepRemedy(cluster *v1beta1.NatsCluster, d v1beta1.DamagedStream, keep string) wait.Remedy {
	text := "To keep the replica on " + keep + ", rebuild those that differ from it"
	if replicas.IsCorrupt(d, keep) {
		text = "To keep what " + keep + " can read, cut out its corrupt records, and rebuild any other replicas"
	}

	repaired := keep
	if others := except(slices.Concat(d.Damaged, d.Intact), []string{keep}); len(others) > 0 {
		repaired = others[0]
	}
	choice := Keep(cluster, d, keep)
	return wait.Do(text, "kubectl", "holdfast", "repair", cluster.Name+"/"+repaired, "-n", cluster.Namespace,
		"--keep", choice.Token).Discarding(choice.Loss...)
}

// choices returns the servers whose replica the user can keep. One intact replica stands for all of them.
func choices(d v1beta1.DamagedStream) []string {
	intact := replicas.Copyable(d, d.Intact)
	damaged := lists.Filter(d.Damaged, func(server string) bool { return replicas.CanKeep(d, server) })
	return slices.Concat(intact[:min(len(intact), 1)], damaged)
}

// Operation is the name of unrepaired damage in status.waits.
const Operation = "Damage"

// maxWaits leaves room in status.waits for other operations.
const maxWaits = 5

// awaitsFirstExamination reports whether the scans that usually make a choice unnecessary can run, and have not ended.
func awaitsFirstExamination(snap observe.Snapshot, d v1beta1.DamagedStream) bool {
	isUnexamined := replicas.NeedsChoice(d.Reason) && d.Examination == ""
	return isUnexamined && NeedsExamination(snap, d) && CanConclude(snap, d)
}

// Waits returns the waits of the first damage that no repair covers.
func (r Result) Waits(snap observe.Snapshot, repair *v1beta1.RepairStatus) []wait.Wait {
	cluster := snap.Cluster
	waits := lossWaits(cluster, r.Loss)
	for _, d := range replicas.Proven(r.Streams) {
		if len(waits) == maxWaits || isInRepair(repair, d) {
			continue
		}

		w := Wait(cluster, d)
		if repair != nil {
			w.Cause += "; another repair can start when that of " + repair.Server + " has ended"
		}
		if awaitsFirstExamination(snap, d) {
			w = GateExamined.Closed(d.Message + "; scanning the other replicas").On(d.Damaged...).With(ScanAgain(cluster))
		}

		sources := replicas.Copyable(d, d.Intact)
		misled := slices.DeleteFunc(slices.Clone(r.Misled), func(id settled.Group) bool {
			return id.Account != d.Account || id.Stream != d.Stream || len(sources) == 0
		})
		if len(misled) > 0 {
			w.Cause += "; consumers can skip messages, because the controller cannot move a leader off a damaged replica"
		}

		for _, id := range misled {
			w = w.With(StepDown(id, sources[0]))
		}
		title := cmp.Or(snap.Settled.Replicas[d.GroupReference].Title, "stream "+d.Account+"/"+d.Stream)
		waits = append(waits, wait.Operation{Name: Operation, Step: title}.Waits(w)...)
	}
	return waits
}

// StepDown returns the remedy of moving the leader of a stream or consumer.
func StepDown(id settled.Group, to string) wait.Remedy {
	kind := "stream"
	names := []string{id.Stream}
	if id.Consumer != "" {
		kind = "consumer"
		names = append(names, id.Consumer)
	}

	account := "account " + id.Account
	if id.Account == sysapi.GlobalAccount {
		account = "the default account"
	}
	return wait.Do("As a user of "+account+", move the leader of "+kind+" "+names[len(names)-1]+" to "+to,
		append([]string{"nats", kind, "cluster", "step-down", "--preferred", to, "--"}, names...)...)
}

// CheckRestart blocks if the server may have the only intact replica of a stream. A replica that catches up from a
// damaged leader can copy its gaps.
func CheckRestart(cluster *v1beta1.NatsCluster, damage []v1beta1.DamagedStream, server string) wait.Wait {
	for _, d := range damage {
		if replicas.IsSole(d, server) {
			w := Wait(cluster, d)
			w.Cause = server + " may have the only intact replica of " + w.Cause
			return w
		}
	}
	return wait.Wait{}
}

// RestartLoss returns what restarting the server despite CheckRestart can discard.
func RestartLoss(cluster *v1beta1.NatsCluster, server string) loss.Loss {
	var lost loss.Loss
	for _, d := range cluster.Status.DamagedStreams {
		if replicas.IsSole(d, server) {
			lost = append(lost, unknownLoss(d))
		}
	}
	return lost
}

// CheckRemoval blocks if copying the leaders and deleting the server's replicas could lose messages.
func CheckRemoval(cluster *v1beta1.NatsCluster, verdict settled.Verdict, server string) wait.Wait {
	return step.First(checkDeletion(cluster, verdict, server), checkFullerLeads(cluster, verdict, server))
}

// checkDeletion blocks if deleting the server's replicas could lose messages, unless the user keeps the leader's side.
// It does not wait for a confirmation.
func checkDeletion(cluster *v1beta1.NatsCluster, verdict settled.Verdict, server string) wait.Wait {
	var givenUp []string
	for _, d := range cluster.Status.DamagedStreams {
		now := verdict.Replicas[d.GroupReference]
		finding := replicas.FindingOf(d)
		if replicas.IsCorrupt(d, now.Leader) {
			now.Leader = "" // it cannot be copied
		}
		if !finding.BlocksRemoval(server, now.Leader) {
			continue
		}

		if now.Size == 1 {
			if keep := Keep(cluster, d, server); !keep.Given() {
				keep.Loss = loss.Loss{unknownLoss(d)} // NATS can drop the rest of a corrupt block
				return Wait(cluster, d).With(keep.Remedy("Or move it as it is. If that does not finish, delete the stream"))
			}
			continue
		}

		canGiveUp := slices.Contains(d.Damaged, server) && slices.Contains(d.Intact, now.Leader)
		if !canGiveUp {
			return Wait(cluster, d)
		}
		if keep := Keep(cluster, d, choices(d)[0]); !keep.Given() {
			return Wait(cluster, d).With(keep.Remedy("Or give up the replica on " + server))
		}
		if !slices.Contains(now.Damaged, now.Leader) {
			givenUp = append(givenUp, now.RaftGroup)
		}
	}

	unconfirmed := checkFindings(verdict, func(id settled.Group, g replicas.Group) bool {
		isListedSuspicion := g.IsSuspicion() && accountsFor(replicas.EntryOf(cluster.Status.SuspectedStreams, id), g)
		isInFlight := g.IsSampledOnce() && !g.HasHole()
		isDecided := isListedSuspicion || isInFlight || slices.Contains(givenUp, g.RaftGroup)
		return !isDecided && g.BlocksRemoval(server, g.Leader)
	})
	return step.First(checkOnlyFuller(cluster, suspicionsOn(cluster, verdict, server), server), unconfirmed)
}

// CheckServing blocks the restart of the last server that accepts clients. Damage can keep the others from starting.
func CheckServing(snap observe.Snapshot, server string) wait.Wait {
	isLast := len(snap.Known()) > 1 && slices.Equal(snap.Serving(), []string{server})
	return observe.GateReady.If(isLast, server+" is the only server that accepts clients")
}

// CheckStop blocks if stopping the server could lose messages.
func CheckStop(snap observe.Snapshot, server observe.Server) wait.Wait {
	return step.First(CheckUrgentStop(snap, server), CheckMemory(snap, server.Name))
}

// CheckUrgentStop is CheckStop without CheckMemory. Unlike CheckRestart, it includes unconfirmed damage
// and ignores replicas that the server has not loaded. A server without a PVC must pass checkDeletion instead.
func CheckUrgentStop(snap observe.Snapshot, server observe.Server) wait.Wait {
	all := snap.Cluster.Status.DamagedStreams
	var last wait.Wait
	if len(all) > 0 {
		last = CheckServing(snap, server.Name).With(Wait(snap.Cluster, all[0]).Remedies...)
	}
	if server.Ephemeral() {
		return step.First(checkDeletion(snap.Cluster, snap.Settled, server.Name), last)
	}

	idle := func(d v1beta1.DamagedStream) bool {
		return snap.Settled.Replicas[d.GroupReference].On(server.Name).State == replicas.Unloaded
	}

	reported := CheckRestart(snap.Cluster, slices.DeleteFunc(slices.Clone(all), idle), server.Name)
	unconfirmed := checkFindings(snap.Settled, func(id settled.Group, g replicas.Group) bool {
		d := v1beta1.DamagedStream{GroupReference: id, Reason: g.Reason, Damaged: g.Damaged, Intact: g.Intact}
		return g.IsProven() && replicas.IsSole(d, server.Name) && !idle(d)
	})
	return step.First(reported, last, unconfirmed, CheckLeader(snap, all, server.Name))
}

// CheckLeader blocks the restart of an intact follower of a damaged leader, whose gaps it could copy as it catches up.
func CheckLeader(snap observe.Snapshot, damage []v1beta1.DamagedStream, server string) wait.Wait {
	for _, d := range damage {
		if followsDamagedLeader(snap, d, server) {
			w := Wait(snap.Cluster, d)
			w.Cause = server + " could copy the damaged leader of " + w.Cause
			return w.With(StepDown(d.GroupReference, server))
		}
	}
	return wait.Wait{}
}

// UnderDamagedLeaders returns every stream for which CheckLeader blocks the server's restart, unless a repair keeps
// the replica of its leader.
func UnderDamagedLeaders(snap observe.Snapshot, server string) []v1beta1.DamagedStream {
	return lists.Filter(snap.Cluster.Status.DamagedStreams, func(d v1beta1.DamagedStream) bool {
		return followsDamagedLeader(snap, d, server) && !isLeaderKept(snap, d.GroupReference)
	})
}

func isLeaderKept(snap observe.Snapshot, id settled.Group) bool {
	repair := snap.Cluster.Status.Repair
	return repair != nil && slices.ContainsFunc(repair.Groups, func(g v1beta1.RepairedGroup) bool {
		return g.GroupReference == id && slices.Contains(g.Keep, snap.Settled.Replicas[id].Leader)
	})
}

func followsDamagedLeader(snap observe.Snapshot, d v1beta1.DamagedStream, server string) bool {
	leader := snap.Settled.Replicas[d.GroupReference].Leader
	return replicas.LacksMessages(d.Reason) && slices.Contains(d.Damaged, leader) && slices.Contains(d.Intact, server)
}

// checkFindings blocks if blocks is true for any group in the latest observation.
func checkFindings(verdict settled.Verdict, blocks func(settled.Group, replicas.Group) bool) wait.Wait {
	var differing []string
	for id, g := range verdict.Replicas {
		if blocks(id, g) {
			differing = append(differing, g.Title)
		}
	}
	slices.Sort(differing)
	return GateCompared.If(len(differing) > 0, "the replicas of "+msgfmt.Names(differing)+" differ").With(
		wait.Do("Check the ReplicasAgree condition. If it stays True, lower the load until the replicas have caught up"))
}

// ChosenLoss returns what the choices in the accept-kept-replica annotation can discard.
func ChosenLoss(cluster *v1beta1.NatsCluster) loss.Loss {
	var lost loss.Loss
	for _, d := range replicas.Entries(cluster.Status) {
		for _, server := range slices.Concat(d.Damaged, d.Intact) {
			if keep := Keep(cluster, d, server); keep.Given() {
				lost = append(lost, keep.Loss...)
			}
		}
	}
	return lost
}
