package metadatarepair

import (
	"slices"
	"time"
)

// The values of status.repair.step.
const (
	notStarted = ""
	Preparing  = "Preparing"
	Replacing  = "Replacing"
	CatchingUp = "CatchingUp"
)

// NoSnapshot is the choice of starting with an empty database although no intact replica may remain.
const NoSnapshot = "none"

// maxSnapshotAge is an hour less than the time for which Garage remembers deletions.
const maxSnapshotAge = 23 * time.Hour

// A Peer is another storage node.
type Peer struct {
	Name, Zone string
	// Damaged is true if its database is damaged, incomplete, lost or under repair. Otherwise it is intact only if Up.
	Damaged, Up bool
	// Behind is true if it may have missed writes.
	Behind bool
}

// TaskState is the state of the Pod that runs the current step.
type TaskState int

// The states. TaskIdle covers a Pod that is pending or has failed.
const (
	TaskAbsent TaskState = iota
	TaskIdle
	TaskRunning
	TaskSucceeded
)

// Input describes one storage node.
type Input struct {
	// Step is the journalled step, or "".
	Step string
	// Requested is true if the user asks for this repair, and Lost if the node was declared lost.
	Requested, Lost bool
	// Crashing is true if Garage keeps exiting, and Damaged if there is evidence against its database.
	Crashing, Damaged bool
	// Stopped is true if no Garage process runs or can start. CaughtUp is true if the current one has its peers' tables.
	Stopped, CaughtUp bool
	Task              TaskState
	// Unschedulable is true if a new Pod could not be scheduled where the node's volumes are.
	Unschedulable bool

	Zone  string
	Peers []Peer
	// Factor is the replication factor, and Spread is the least number of zones that have a replica of each row.
	Factor, Spread int
	// ReadQuorum is the number of replicas that answer a read, or 0 if no peer reads from this node. AllowsStaleReads is
	// true if the user accepts answers from the refilling replicas alone.
	ReadQuorum       int
	AllowsStaleReads bool

	// Snapshots are the names of the snapshots that passed the check. Choice is what the user has consented to.
	Snapshots []string
	Choice    string
	Now       time.Time
}

// A Next is an action, or the reason for waiting.
type Next string

// The actions.
const (
	// Begin journals the repair, and Stop stops the node.
	Begin Next = "Begin"
	Stop  Next = "Stop"
	// StartTask and DeleteTask apply to the Pod of the current step.
	StartTask  Next = "StartTask"
	DeleteTask Next = "DeleteTask"
	// Refill and Restore journal that the database is replaced: from the peers, or as Input.Choice says.
	Refill  Next = "Refill"
	Restore Next = "Restore"
	// Restart journals that the node may run again.
	Restart Next = "Restart"
	// Finish and Abandon remove the request and the journal.
	Finish  Next = "Finish"
	Abandon Next = "Abandon"
)

// The reasons for waiting.
const (
	AwaitRequest Next = "AwaitRequest"
	AwaitPeers   Next = "AwaitPeers"
	AwaitClients Next = "AwaitClients"
	AwaitNode    Next = "AwaitNode"
	AwaitTask    Next = "AwaitTask"
	AwaitConsent Next = "AwaitConsent"
	AwaitCatchUp Next = "AwaitCatchUp"
)

// Decide returns the next step.
func Decide(in Input) Next {
	switch {
	case in.Step == notStarted:
		return in.begin()
	case in.Lost:
		return Abandon
	case in.Step == Preparing:
		return in.prepare()
	case in.Step == Replacing:
		return in.replace()
	case in.CaughtUp:
		return Finish
	case in.Crashing && (in.Damaged || !in.Requested):
		return Abandon // another request can choose another source
	}

	return AwaitCatchUp
}

func (in Input) begin() Next {
	switch {
	case !in.Requested || in.Lost:
		return AwaitRequest
	case len(in.Awaited()) > 0:
		return AwaitPeers
	case in.CausesStaleReads() && !in.AllowsStaleReads:
		return AwaitClients
	case in.Unschedulable && !in.Crashing:
		return AwaitNode
	}
	return Begin
}

func (in Input) prepare() Next {
	switch {
	case !in.Requested:
		return Abandon
	case !in.Stopped:
		return Stop
	case len(in.Awaited()) > 0:
		return AwaitPeers
	case in.CausesStaleReads() && !in.AllowsStaleReads:
		return AwaitClients
	case in.hasIntactReplica():
		return Refill
	case in.Task == TaskAbsent:
		return StartTask
	case in.Task != TaskSucceeded:
		return AwaitTask
	case slices.Contains(in.Choices(), in.Choice):
		return Restore
	}

	return AwaitConsent
}

// replace treats a cancellation like a success, because a task that failed may have set the database aside.
func (in Input) replace() Next {
	switch {
	case in.Task == TaskSucceeded:
		return Restart
	case in.Task == TaskAbsent && !in.Requested:
		return Restart
	case in.Task == TaskIdle && !in.Requested:
		return DeleteTask
	case !in.Stopped:
		return Stop
	case in.Task == TaskAbsent:
		return StartTask
	}

	return AwaitTask
}

// Awaited returns the peers that block the repair. One that is unreachable may be intact. A database that still works
// may have rows that a damaged or outdated peer lacks, so its repair waits for those too.
func (in Input) Awaited() (names []string) {
	if in.Factor <= 1 {
		return nil
	}

	works := in.Step == notStarted && !in.Crashing && !in.Damaged
	for _, peer := range in.Peers {
		downButMayBeIntact := !peer.Up && !peer.Damaged
		mayLackRows := peer.Damaged || peer.Behind
		if downButMayBeIntact || (works && mayLackRows) {
			names = append(names, peer.Name)
		}
	}
	return names
}

// CausesStaleReads reports whether the damaged nodes are a read quorum. Peers query a node even while it is out of the
// S3 Service, so objects would appear missing until it has caught up.
func (in Input) CausesStaleReads() bool {
	damaged := slices.DeleteFunc(slices.Clone(in.Peers), func(peer Peer) bool { return !peer.Damaged })
	return in.ReadQuorum > 0 && len(damaged)+1 >= in.ReadQuorum
}

// hasIntactReplica reports whether the damaged nodes are too few, or in too few zones, to have every replica of a row.
func (in Input) hasIntactReplica() bool {
	nodes := 1
	zones := map[string]bool{in.Zone: true}
	for _, peer := range in.Peers {
		if peer.Damaged {
			nodes++
			zones[peer.Zone] = true
		}
	}

	allZonesKnown := !zones[""]
	return nodes < in.Factor || (allZonesKnown && len(zones) < in.Spread)
}

// Choices returns the snapshots that may be restored, followed by NoSnapshot. An old snapshot would bring deleted
// objects back to intact replicas.
func (in Input) Choices() (choices []string) {
	joinsIntact := in.Factor > 1 && slices.ContainsFunc(in.Peers, func(peer Peer) bool { return !peer.Damaged })
	for _, name := range in.Snapshots {
		if at, err := time.Parse(time.RFC3339, name); err == nil && (!joinsIntact || in.Now.Sub(at) < maxSnapshotAge) {
			choices = append(choices, name)
		}
	}
	return append(choices, NoSnapshot)
}
