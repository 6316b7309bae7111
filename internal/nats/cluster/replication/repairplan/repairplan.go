package repairplan

import (
	"slices"
	"strconv"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

var (
	// gateRestarted waits for a server to restart and carry out a step of a repair.
	gateRestarted = wait.Gate{Name: "RepairRestart", Patience: wait.Startup}
	// gateSource waits for the replicas that a repair copies to be current, and to show no new damage.
	gateSource = wait.Gate{Name: "RepairSource", Patience: wait.Brief}
	// GateLeader waits for a replica that a repair keeps, or one with more messages, to lead its stream before a copy.
	GateLeader = wait.Gate{Name: "KeptReplicaLeads", Patience: time.Minute}
	// GateRewound waits for the user to rewind the consumers whose positions may refer to messages that a repair discards.
	GateRewound = wait.Gate{Name: "ConsumersRewound"}
	// gateRoom waits for room for the new replicas beside the files that a repair sets aside.
	gateRoom = wait.Gate{Name: "RoomForRepair"}
	// GateRebuilt waits for a repaired server to copy its streams.
	GateRebuilt = wait.Gate{Name: "ReplicasRebuilt", Patience: wait.Measured}
	// gateChecked waits for the rebuilt replicas to match the kept one. The old files stay until then.
	gateChecked = wait.Gate{Name: "RepairChecked", Patience: wait.Brief}
	// GateAccepted waits for consent to delete the old files of a repair whose result the counts cannot prove.
	GateAccepted = wait.Gate{Name: "RepairAccepted"}
)

// A Step is one restart.
type Step struct {
	Server string
	storecheck.Request
}

// ID returns the name of a repair in annotations and on volumes.
func ID(j *v1beta1.RepairStatus) string { return j.Since.UTC().Format("20060102T150405Z") }

// Steps returns the restarts of a repair, in order.
func Steps(j *v1beta1.RepairStatus) []Step {
	steps := rebuildSteps(j)
	if j.Trim == nil {
		return steps
	}

	trim := Step{Server: j.Groups[0].Keep[0], Request: storecheck.Request{ID: ID(j), Action: storecheck.Trim}}
	for _, g := range j.Groups {
		trim.Streams = append(trim.Streams, [2]string{g.Account, g.Stream})
	}
	clean := trim
	clean.Action = storecheck.Clean
	return slices.Concat([]Step{trim}, steps, []Step{clean})
}

// rebuildSteps returns the restarts of the rebuilt servers. An offline repair first suspends all of them but one.
// None of them can then copy another, and only the kept replica can be elected.
func rebuildSteps(j *v1beta1.RepairStatus) []Step {
	var servers []string
	requests := map[string]storecheck.Request{}
	for _, g := range j.Groups {
		for _, server := range g.Rebuild {
			r, listed := requests[server]
			if !listed {
				servers = append(servers, server)
			}
			r.ID = ID(j)
			r.InPlace = j.InPlace != nil
			r.RaftGroups = append(r.RaftGroups, g.RaftGroup)
			if g.Messages != nil {
				r.Streams = append(r.Streams, [2]string{g.Account, g.Stream})
			}
			if g.Consumer != "" {
				r.Consumers = append(r.Consumers, [3]string{g.Account, g.Stream, g.Consumer})
			}
			requests[server] = r
		}
	}

	offline := ptr.Deref(j.Offline, false)
	var steps []Step
	for _, action := range []storecheck.Action{storecheck.Suspend, storecheck.Rebuild, storecheck.Clean} {
		for i, server := range servers {
			needsSuspension := offline && i > 0
			if action == storecheck.Suspend && !needsSuspension {
				continue
			}
			request := requests[server]
			request.Action = action
			steps = append(steps, Step{Server: server, Request: request})
		}
	}
	return steps
}

// HasRebuilt reports whether the repair, which may be nil, covers the group and only has old files left to delete.
func HasRebuilt(j *v1beta1.RepairStatus, id v1beta1.GroupReference) bool {
	covers := func(g v1beta1.RepairedGroup) bool { return g.GroupReference == id }
	if j == nil || !slices.ContainsFunc(j.Groups, covers) {
		return false
	}

	remaining := Steps(j)[j.Restarts:]
	return !slices.ContainsFunc(remaining, func(s Step) bool { return s.Action != storecheck.Clean })
}

// Damaged returns the servers that have a damaged replica, or one whose repair has not had its last restart yet.
func Damaged(j *v1beta1.RepairStatus, reported []v1beta1.DamagedStream) []string {
	var servers []string
	for _, g := range j.Groups {
		servers = append(servers, g.Rebuild...)
	}

	for _, d := range reported {
		servers = append(servers, d.Damaged...)
	}

	for _, done := range Steps(j)[:j.Restarts] {
		if done.Action != storecheck.Clean {
			continue
		}
		stillDamaged := slices.ContainsFunc(reported, func(d v1beta1.DamagedStream) bool {
			return slices.Contains(d.Damaged, done.Server) && !HasRebuilt(j, d.GroupReference)
		})
		if !stillDamaged {
			servers = slices.DeleteFunc(servers, func(server string) bool { return server == done.Server })
		}
	}
	return servers
}

// Input is the observed state for the present step.
type Input struct {
	Journal v1beta1.RepairStatus
	Step    Step
	Groups  Groups
	Damage  []v1beta1.DamagedStream
	// PodUID and Receipt are those of the Pod of the step's server. Up is true if that server runs JetStream.
	PodUID, Receipt string
	Up              bool
	// Free is the unused space of its volume, in bytes.
	Free uint64
	// Accepted is true if the user has opened GateAccepted, and MaySkip for GateRewound.
	Accepted, MaySkip bool
	// Evidence blocks until the findings support the repair. Rescanned is true if they are from after its request.
	Evidence  wait.Wait
	Rescanned bool
	// Unsafe blocks if the state of the cluster does not allow its restart.
	Unsafe wait.Wait
	// Forced is true if the force-step annotation names the step's server.
	Forced bool
}

// Plan is the next journal. If that has a PodUID, the Pod is deleted after the journal and the request are written.
type Plan struct {
	Journal v1beta1.RepairStatus
	Wait    wait.Wait
}

// Next advances a repair. It checks the gates again for as long as the old Pod exists.
func Next(in Input) Plan {
	j := in.Journal
	restarting := gateRestarted.Closed("waiting for " + in.Step.Server + " to restart and confirm the request").
		With(wait.Do("Check its Pod. If that has started without the request, delete it again"))

	confirmed := in.Receipt == in.Step.Receipt()
	podGone := in.PodUID == ""
	podReplaced := j.PodUID != "" && j.PodUID != in.PodUID
	switch {
	case confirmed && in.Up:
		j.Restarts++
		return Plan{Journal: withoutRestart(j)}
	case confirmed || podGone || podReplaced:
		return Plan{Journal: j, Wait: restarting}
	}

	if j.Restarts == 0 {
		j.InPlace = nil
	}
	room := in.checkRoom()
	if room.Blocks() && j.ReusesScans != nil && j.Restarts == 0 { // a rebuild in place needs scans from after the request
		j.ReusesScans = nil
		return Plan{Journal: withoutRestart(j)}
	}
	if room.Blocks() && in.canRebuildInPlace() {
		j.InPlace = new(true)
		room = wait.Wait{}
	}

	if closed := wait.Closed(in.Evidence, in.checkGroups(), in.Unsafe, room, in.checkConsumers()); len(closed) > 0 {
		return Plan{Journal: withoutRestart(j), Wait: closed[0]}
	}

	j.PodUID = in.PodUID
	if in.Forced {
		j.Forced = new(true)
	}
	return Plan{Journal: j, Wait: restarting}
}

func withoutRestart(j v1beta1.RepairStatus) v1beta1.RepairStatus {
	j.PodUID = ""
	j.Forced = nil
	return j
}

// checkGroups returns the wait of the first repaired group that is not ready for the step.
func (in Input) checkGroups() wait.Wait {
	var w wait.Wait
	for _, g := range in.Journal.Groups {
		now, listed := in.Groups[g.GroupReference]
		isGone := !listed || now.RaftGroup != g.RaftGroup
		switch {
		case !listed && g.Messages == nil: // Unsafe covers the meta group and healthy consumers
		case isGone && in.Step.Action == storecheck.Clean: // its owner has deleted it
		case isGone:
			w = gateSource.Closedf("stream %s is unavailable, or has been deleted or replaced", g.Stream)
		case in.Step.Action == storecheck.Clean:
			w = in.checkResult(g, now)
		case slices.Contains(g.Rebuild, in.Step.Server):
			w = in.checkSource(g, now)
		}

		if w.Blocks() {
			break
		}
	}
	return w
}

// faulty returns the servers on which a scan has found the group damaged.
func (in Input) faulty(g v1beta1.RepairedGroup) []string {
	return replicas.Faulty(replicas.EntryOf(in.Damage, g.GroupReference))
}

// reaches reports whether a replica ends no earlier than the kept one did.
func reaches(r replicas.Replica, kept *v1beta1.KeptMessages) bool {
	return kept == nil || r.Last.Max >= uint64(kept.LastSequence)
}

// checkSource blocks unless the step's server will copy a kept replica.
func (in Input) checkSource(g v1beta1.RepairedGroup, now replicas.Group) wait.Wait {
	offline := ptr.Deref(in.Journal.Offline, false)
	for _, server := range g.Keep {
		r := now.On(server)
		isLoaded := r.Server != "" && r.State != replicas.Unloaded
		takesPart := r.State == replicas.Current || (offline && isLoaded)
		newlyDamaged := len(g.Keep) > 1 && slices.Contains(now.Ignoring(in.faulty(g)).Damaged, server)
		if !takesPart || !reaches(r, g.Messages) || newlyDamaged {
			return gateSource.Closedf("the kept replica of %s on %s is not current, or has lost messages", now.Title, server)
		}
	}

	if offline {
		return wait.Wait{}
	}
	return in.checkQuorum(g, now)
}

// checkQuorum blocks unless the stream continues under a kept leader. If only one replica is rebuilt, its restart
// leaves no other candidates.
func (in Input) checkQuorum(g v1beta1.RepairedGroup, now replicas.Group) wait.Wait {
	for _, step := range Steps(&in.Journal)[:in.Journal.Restarts] {
		if slices.Contains(g.Rebuild, step.Server) && now.On(step.Server).State != replicas.Current {
			return copyWait(now)
		}
	}
	hasOtherCandidates := len(g.Keep)+1 < now.Size
	return GateLeader.If(hasOtherCandidates && !slices.Contains(g.Keep, now.Leader),
		"a rebuilt replica copies the leader, but "+g.Keep[0]+" does not lead "+now.Title)
}

// checkResult blocks unless the old files are no longer needed. A difference in messages that were not rebuilt is left
// to another repair.
func (in Input) checkResult(g v1beta1.RepairedGroup, now replicas.Group) wait.Wait {
	switch {
	case slices.ContainsFunc(g.Rebuild, func(server string) bool { return now.On(server).State != replicas.Current }):
		return copyWait(now)
	case g.Messages == nil:
		return wait.Wait{}
	case (!now.Agrees() && !exceedsSource(g, now)) || !reaches(now.On(now.Leader), g.Messages):
		return gateChecked.Closedf("the replicas of %s still differ, or end too early", now.Title)
	}

	// Copying can uncover damage in its source. A second kept replica would then differ.
	messagesRemoved := now.On(g.Keep[0]).Removed.Min > uint64(g.Messages.Removed)
	return GateAccepted.If(len(g.Keep) == 1 && messagesRemoved && !in.Accepted,
		"messages left "+now.Title+" during the repair, through its limits and clients or through damage to the kept replica")
}

// exceedsSource reports whether the replicas differ only in that rebuilt ones have more than the kept ones. They replay
// the leader's Raft log, which can still have the messages that its files have lost. Another repair then follows.
func exceedsSource(g v1beta1.RepairedGroup, now replicas.Group) bool {
	hasEveryKept := func(server string) bool {
		return lists.All(g.Keep, func(kept string) bool { return now.HasCopied(server, kept) })
	}
	return replicas.LacksMessages(now.Reason) && lists.All(slices.Concat(g.Keep, g.Rebuild), hasEveryKept)
}

// copyWait returns the wait for a rebuilt replica that is not current yet.
func copyWait(now replicas.Group) wait.Wait {
	cannotFollow := now.Reason == v1beta1.ReasonRaftStateCorrupt || now.Reason == v1beta1.ReasonReplicasDiverged
	if now.Leader == "" || len(now.Replicas) < now.Size || cannotFollow {
		return gateChecked.Closedf("a replica of %s does not follow a leader", now.Title)
	}
	return GateRebuilt.Closed("copying " + now.Title)
}

// blockSize is the size of a full message block.
const blockSize = 8 << 20

// checkRoom blocks unless the new replicas fit on the volume beside the files that are set aside.
func (in Input) checkRoom() wait.Wait {
	var needed uint64
	for _, g := range in.Journal.Groups {
		if g.Messages == nil || in.Step.Action == storecheck.Clean {
			continue
		}

		size := in.Groups[g.GroupReference].On(g.Keep[0]).Bytes
		if in.Step.Action == storecheck.Trim {
			kept := replicas.ScanOf(replicas.EntryOf(in.Damage, g.GroupReference), in.Step.Server)
			needed += min(size, uint64(kept.CorruptBlocks)*blockSize)
		} else if slices.Contains(g.Rebuild, in.Step.Server) {
			needed += size
		}
	}
	return gateRoom.If(needed > in.Free, "the volume of "+in.Step.Server+" has no room for a second copy of the streams").
		With(wait.EditSpec("If it can expand, raise the storage request in spec.jetstream.volumeClaimTemplate"),
			wait.Do("Or delete any files of cancelled repairs, as the repair guide describes, and restart it"),
			wait.Do("Otherwise cancel the repair, and replace the server or restore the streams"))
}

// minVerifiedSources is the number of verified replicas that make the files of a damaged one dispensable.
const minVerifiedSources = 2

// hasVerifiedSources reports whether the scans prove that the repair loses nothing, and keeps enough verified replicas.
func hasVerifiedSources(g v1beta1.RepairedGroup, d v1beta1.DamagedStream) bool {
	verified := lists.Count(g.Keep, func(server string) bool { return replicas.ScanOf(d, server).Discards != nil })
	return d.Reason == v1beta1.ReasonMessagesMissing && verified >= minVerifiedSources
}

// canRebuildInPlace reports whether the server's messages can be deleted before the copy, and the copy then fits.
func (in Input) canRebuildInPlace() bool {
	var needed, freed uint64
	for _, g := range in.Journal.Groups {
		if !slices.Equal(g.Rebuild, []string{in.Step.Server}) {
			return false
		}
		if g.Messages == nil {
			continue
		}

		d := replicas.EntryOf(in.Damage, g.GroupReference)
		if !hasVerifiedSources(g, d) {
			return false
		}
		needed += in.Groups[g.GroupReference].On(g.Keep[0]).Bytes
		freed += in.Groups[g.GroupReference].On(in.Step.Server).Bytes
	}
	return in.Rescanned && needed <= in.Free+freed
}

// checkConsumers blocks a step that discards one history of a stream while a consumer may have advanced in it. That
// consumer would skip the kept messages with the same sequences, and a work queue would delete them.
func (in Input) checkConsumers() wait.Wait {
	emptied := func(s Step) bool { return s.Server == in.Step.Server }
	if in.MaySkip || slices.ContainsFunc(Steps(&in.Journal)[:in.Journal.Restarts], emptied) {
		return wait.Wait{}
	}

	for _, g := range in.Journal.Groups {
		i := slices.IndexFunc(in.Damage, func(d v1beta1.DamagedStream) bool {
			return d.GroupReference == g.GroupReference && d.Reason == v1beta1.ReasonReplicasDiverged
		})
		if i < 0 || g.Messages == nil || !slices.Contains(g.Rebuild, in.Step.Server) {
			continue
		}

		now := in.Groups[g.GroupReference]
		kept := now.On(g.Keep[0])
		shared := sharedUpTo(kept, now.On(in.Step.Server), in.Damage[i].Intact)
		if ahead := in.consumersPast(g.GroupReference, max(shared+1, kept.First.Min)); len(ahead) > 0 {
			return GateRewound.Closedf("the positions of %s may refer to the discarded messages of %s, so they would skip "+
				"kept ones", msgfmt.Names(ahead), now.Title).With(
				wait.Do("Stop their clients until the repair ends. Except in a work queue, rewind each in account "+g.Account+
					". They then receive every message from that sequence again",
					"nats", "consumer", "reset", "--sequence", strconv.FormatUint(shared+1, 10), "--", g.Stream, ahead[0]),
				wait.Do("In a work queue, or if NATS refuses the reset, delete it, and create it again after the repair").
					Discarding(loss.Whole("consumer", ahead[0])))
		}
	}
	return wait.Wait{}
}

// sharedUpTo returns the last sequence that is known to mean the same message on both replicas. Counters show that only
// if the side with the leader has stored nothing since they diverged, or if the discarded replica has merely stopped.
func sharedUpTo(kept, discarded replicas.Replica, intact []string) uint64 {
	led, other := kept, discarded
	if !slices.Contains(intact, kept.Server) {
		led, other = discarded, kept
	}

	switch {
	case discarded.State == replicas.Unloaded:
		return kept.Last.Max
	case led.LastTime.IsZero() || led.LastTime.After(other.LastTime):
		return 0
	}
	return min(led.Last.Min, other.Last.Min)
}

// consumersPast returns the consumers of a stream that will not deliver the sequence.
func (in Input) consumersPast(stream v1beta1.GroupReference, sequence uint64) []string {
	var names []string
	for id, g := range in.Groups {
		if id.Account == stream.Account && id.Stream == stream.Stream && g.Passed >= sequence {
			names = append(names, id.Consumer)
		}
	}

	for name, position := range in.Groups[stream].Positions { // only these include the ephemeral consumers
		if position >= sequence {
			names = append(names, name)
		}
	}
	return lists.Unique(names)
}
