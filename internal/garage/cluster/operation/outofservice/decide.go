package outofservice

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names the stop of a pool member in status.waits.
const Operation = "OutOfService"

var (
	// gateMember waits for the user to correct a node-local-out-of-service annotation that names no pool member.
	gateMember = wait.Gate{Name: "PoolMemberNamed"}
	// gateQuorum waits for the user to withdraw the stop of a pool member without which writes would fail.
	gateQuorum = wait.Gate{Name: "WriteQuorumKept"}
	// gateReplicas waits for the other nodes to have all of their replicas before a pool member stops.
	gateReplicas = wait.Gate{Name: "OtherMembersReplicated", Patience: wait.Delegated}
	// gateStopped waits for the Pod of a pool member that goes out of service to terminate.
	gateStopped = wait.Gate{Name: "PoolMemberStopped", Patience: wait.Brief}
	// gateReturned waits for the user to return a pool member to service.
	gateReturned = wait.Gate{Name: "PoolMemberInService"}
)

// A State is how far a member is from being stopped.
type State int

// The states of a member.
const (
	// Running means that the member responds, or that a peer sees it.
	Running State = iota
	// Down means that the member serves nothing, but has a Pod that could start Garage.
	Down
	// Stopping means that the Pod is terminating.
	Stopping
	// Stopped means that no Pod can run the member's Garage.
	Stopped
)

// Input is the state that Decide evaluates.
type Input struct {
	layout.Advisor
	// Request is the value of the annotation, and Withdraw is the remedy of removing it.
	Request  string
	Withdraw wait.Remedy
	// Member is the GarageNode that the request names, or "".
	Member string
	State  State
	// Suspended, Busy and Unhealthy explain a suspension of the member, another operation, and a problem of the other
	// nodes. Each may be "".
	Suspended, Busy, Unhealthy string
	// DiskUser names an operation or a Pod that uses the member's disks beside Garage, or is "".
	DiskUser string
	// Data has the storage nodes, which are unavailable unless their replicas are verified. Roles has all nodes.
	Data, Roles redundancy.Group
}

// A Plan is the result of Decide.
type Plan struct {
	// Stop names the member whose Pod must be deleted now, or is "".
	Stop string
	// Waits is empty only without a request.
	Waits []wait.Wait
}

// Decide returns whether to delete the member's Pod, and what the request waits for.
func Decide(in Input) Plan {
	if in.Request == "" {
		return Plan{}
	}

	var plan Plan
	closed := in.closedGates()
	if len(closed) == 0 {
		plan.Stop = in.Member
	}
	plan.Waits = wait.Operation{Name: Operation, Step: in.Member}.Running(closed...)
	return plan
}

func (in Input) closedGates() []wait.Wait {
	switch {
	case in.Member == "":
		return wait.Closed(gateMember.Closedf("%.100q is not the POOL/NODE of a pool member", in.Request).With(in.Withdraw))
	case in.checkQuorum().Blocks():
		return wait.Closed(in.checkQuorum())
	case in.State == Stopped && in.DiskUser != "":
		return wait.Closed(layout.GateTurn.Closed("the disks of " + in.Member + " are still in use by " + in.DiskUser).
			With(in.Withdraw))
	case in.State == Stopped:
		return wait.Closed(in.awaitReturn())
	case in.State == Stopping:
		return wait.Closed(in.Inspect(gateStopped.Closed("the Pod of " + in.Member + " is stopping").On(in.Member)))
	case in.Suspended != "":
		return wait.Closed(in.CheckSuspended(in.Member, in.Suspended))
	case in.State == Down: // deleting its Pod costs no availability
		return nil
	}
	return wait.Check(in, Input.checkIdle, Input.checkHealthy, Input.checkReplicated)
}

// awaitReturn also warns if the disks may have the last replica of something. That can be so if the member was already
// down, or if another node has failed since.
func (in Input) awaitReturn() wait.Wait {
	cause := in.Member + " is out of service"
	if why := in.whyNotReplicated(); why != "" {
		cause += ". Keep its data, because " + why
	}

	remedy := in.Withdraw
	remedy.Text = "When its disks are ready, start it again"
	return gateReturned.Closed(cause).On(in.Member).With(remedy)
}

// checkQuorum refuses the request if the member's partitions cannot spare a replica.
func (in Input) checkQuorum() wait.Wait {
	cause := fmt.Sprintf("%s is not stopped, because a write needs %d of %d replicas",
		in.Member, in.Data.Quorum, in.Data.Replicas)
	return gateQuorum.If(in.Data.Replicas <= in.Data.Quorum, cause).With(in.Withdraw)
}

func (in Input) checkIdle() wait.Wait {
	return layout.GateTurn.If(in.Busy != "", in.Busy).With(in.Withdraw)
}

// checkHealthy includes the gateways, which count towards the majority for buckets and keys.
func (in Input) checkHealthy() wait.Wait {
	why := in.Unhealthy
	down := in.othersUnavailable(in.Roles)
	remaining := in.Roles.Replicas - len(down) - 1
	if why == "" && remaining < in.Roles.Quorum {
		why = msgfmt.Because("buckets and keys would lose their majority", msgfmt.Names(down))
	}
	return in.Inspect(health.GateHealthy.If(why != "", why)).With(in.Withdraw)
}

func (in Input) checkReplicated() wait.Wait {
	why := in.whyNotReplicated()
	return gateReplicas.If(why != "", why).With(in.Withdraw)
}

// whyNotReplicated ignores the member's own replicas, because a failing disk is the usual reason to stop it.
func (in Input) whyNotReplicated() string {
	if behind := in.othersUnavailable(in.Data); len(behind) > 0 {
		return msgfmt.Names(behind) + " may lack replicas"
	}
	return in.Data.Unknown
}

func (in Input) othersUnavailable(group redundancy.Group) []string {
	return group.Names(func(member redundancy.Member) bool { return member.Unavailable && member.Name != in.Member })
}
