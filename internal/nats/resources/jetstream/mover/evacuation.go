package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/inventory"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

var (
	// gateTags waits for an evacuation whose target tags match no server of its source.
	gateTags = wait.Gate{Name: "TargetOutsideSource", Reason: v1beta1.ReasonTargetTagsInSource}
	// gateVerified waits for proof that the source of an evacuation stores no streams that it has not loaded.
	gateVerified = wait.Gate{Name: "SourceVerified", Patience: resource.Patience, Reason: v1beta1.ReasonSourceUnverified}
	// gateDryRun waits for the removal of an evacuation's spec.dryRun, which may stay for any time.
	gateDryRun = wait.Gate{Name: "DryRunEnded", Patience: wait.Delegated, Reason: v1beta1.ReasonDryRun}
	// gateUnpinned waits for the resources that declare the source of an evacuation to declare another NATS cluster.
	gateUnpinned = wait.Gate{Name: "NoPinnedObjects", Patience: wait.Brief, Reason: v1beta1.ReasonPinnedObjects}
	// gateOwners waits for the resources of the remaining streams to finish moving or scaling them.
	gateOwners = wait.Gate{Name: "OwnersFinished", Patience: wait.Delegated, Reason: v1beta1.ReasonAwaitingOwners}
)

const (
	// maxInFlight is the number of streams that an evacuation moves at once.
	maxInFlight = 4
	// maxReported is the limit of the lists in an evacuation's status.
	maxReported = 256
	// evacuationBackoff is how long an evacuation skips a stream after the servers refused to move it.
	evacuationBackoff = time.Minute
)

// An evacuation is one pass of a NatsClusterEvacuation.
type evacuation struct {
	*pass
	self     *v1beta1.NatsClusterEvacuation
	snapshot *inventory.Snapshot
	progress placement.Progress
	// checking blocks while verifyMove is checking a stream, and failedCheck if a stream has not passed.
	checking, failedCheck wait.Wait
	// unverified explains why a source that lists no streams is not known to be empty.
	unverified error
}

// run starts the next moves.
func (e *evacuation) run(ctx context.Context) error {
	if err := e.AddFinalizer(ctx); err != nil {
		return err
	}

	e.RequeueAfter(recheckInterval)
	state := &e.self.Status
	previous := readyReason(state.MoverStatus)
	if err := e.observe(ctx); err != nil {
		switch {
		case previous == v1beta1.ReasonEvacuated || previous == v1beta1.ReasonSourceRemoved:
			e.SetConditions(state.Conditions...) // the user is expected to delete the source
		case errors.Is(err, errSourceRemoved):
			e.endWithoutSource()
		default:
			return err
		}
		return nil
	}

	next := e.selectMoves(ctx)
	ready := e.report()
	if err := e.SaveStatus(ctx); err != nil { // records the moves before they are requested
		return err
	}

	e.announce(eventMoveDone, "Moved", e.progress.Done)
	// An unverified source usually has a replica that is being removed.
	if len(state.Requested) > 0 || e.unverified != nil || e.checking.Blocks() {
		e.RequeueAfter(movePollInterval)
	}
	if ready.Reason == v1beta1.ReasonTargetTagsInSource {
		if ready.Reason != previous {
			e.Events.Warning(e.self, nil, eventEvacuationRefused, "Move", ready.Message)
		}
		return resource.Blocked(e.waits[0])
	}

	err := e.request(ctx, next)
	e.report()
	return err
}

// errSourceRemoved means that the source had servers in an earlier pass, and that the meta group has none of them now.
var errSourceRemoved = errors.New("the source has left the meta group")

// endWithoutSource reports that nothing is left to do. The source can have been retired just after its last stream
// left, or lost with its streams, so the status keeps what was last seen there.
func (e *evacuation) endWithoutSource() {
	state := &e.self.Status
	message := fmt.Sprintf("NATS cluster %s left the meta group before the evacuation saw it empty. Check that the "+
		"streams that remained (%d) are in another cluster, and delete this evacuation.",
		e.self.Spec.From.Cluster, ptr.Deref(state.Remaining, 0))
	if len(state.Requested) > 0 {
		moving := lists.Map(state.Requested, func(r v1beta1.RequestedMove) placement.ID {
			return placement.ID{Account: r.Account, Stream: r.Stream}
		})
		message += " If the source was lost, these unconfirmed moves can lack messages: " + streamNames(moving) + "."
	}

	state.Requested = nil
	state.InFlight = new(int32(0))
	e.setGauge(e.series.remaining, 0)
	e.SetConditions(condition(v1beta1.ConditionReady, true, v1beta1.ReasonSourceRemoved, message),
		condition(v1beta1.ConditionProgressing, false, v1beta1.ReasonSourceRemoved, message), e.quorumCondition())
}

// observe sets e.progress and copies it to the status, provided that every server replies.
func (e *evacuation) observe(ctx context.Context) error {
	if err := e.connect(ctx); err != nil {
		return err
	}

	limited, cancel := context.WithTimeout(ctx, inventoryTimeout)
	defer cancel()

	snapshot, err := e.system().Supercluster(limited)
	if err != nil {
		return err
	}
	if down := checkServers(snapshot); down.Blocks() {
		return resource.Blocked(down)
	}

	from := e.self.Spec.From.Cluster
	state := &e.self.Status
	if !slices.ContainsFunc(snapshot.Servers, func(s placement.Server) bool { return s.Cluster == from }) {
		if len(state.SourceServerIDs) > 0 {
			return errSourceRemoved
		}
		return resource.Blocked(gateServers.Closedf("No server belongs to NATS cluster %s.", from)).
			With(wait.Do("If it has been retired, delete this evacuation. If spec.from.cluster is wrong, create another"))
	}

	ownersErr := e.resolveOwners(ctx, snapshot.Groups)
	damageErr := e.markDamage(ctx, from, snapshot.Groups)
	if err := cmp.Or(ownersErr, damageErr); err != nil {
		return err
	}

	p := placement.Evacuate(placement.Evacuation{
		From:      from,
		Tags:      e.self.Spec.To.ServerTags,
		Servers:   snapshot.Servers,
		Streams:   snapshot.Groups,
		Requested: state.Requested,
		Now:       time.Now(),
	})

	e.progress = p
	e.snapshot = snapshot
	if p.Remaining == 0 && readyReason(state.MoverStatus) != v1beta1.ReasonEvacuated {
		e.unverified = e.system().CheckLoaded(limited, snapshot.Servers, from)
	}

	state.Moved = new(ptr.Deref(state.Moved, 0) + int32(len(p.Done)))
	state.Remaining = new(p.Remaining)
	state.Requested = p.Requested
	state.Planned = nil
	state.SourceServerIDs = p.SourceIDs
	state.Pinned = p.Pinned[:min(len(p.Pinned), maxReported)]
	state.StalePlacement = accountStreams(p.Stale)
	e.setGauge(e.series.remaining, p.Remaining)
	e.setGauge(e.series.stale, int32(len(p.Stale)))
	return nil
}

// selectMoves adds the next moves to the status and returns them. Refused streams come last, so they block no others.
func (e *evacuation) selectMoves(ctx context.Context) (next []placement.ID) {
	state := &e.self.Status
	movable := sets.New(e.progress.Movable...)
	maps.DeleteFunc(e.refused, func(id placement.ID, _ refusal) bool { return !movable.Has(id) })
	if ptr.Deref(e.self.Spec.DryRun, false) {
		state.Planned = accountStreams(e.progress.Movable)
		return nil
	}

	checks := 0
	byRetry := func(a, b placement.ID) int { return e.refused[a].retry.Compare(e.refused[b].retry) }
	for _, id := range slices.SortedStableFunc(slices.Values(e.progress.Movable), byRetry) {
		if len(state.Requested)+checks >= maxInFlight || time.Now().Before(e.refused[id].retry) {
			break
		}

		w := e.verifyMove(ctx, e.snapshot, e.self.Spec.From.Cluster, id)
		if access.IsChecking(w) {
			if checks == 0 { // the others wait for their turn
				e.checking = w
			}
			checks++
			continue
		}
		if w.Blocks() {
			e.failedCheck = w
			continue
		}

		next = append(next, id)
		state.Requested = append(state.Requested,
			v1beta1.RequestedMove{Account: id.Account, Stream: id.Stream, Time: new(metav1.Now())})
	}
	return next
}

// request starts the moves, and removes the refused ones from the status.
func (e *evacuation) request(ctx context.Context, streams []placement.ID) error {
	var started []placement.ID
	defer func() {
		e.announce(eventMoveStarted, "Moving", started)
		e.warnUnverified(started...)
	}()

	for _, id := range streams {
		err := e.mover(id.Account).MoveToTags(ctx, id.Stream, e.self.Spec.To.ServerTags)
		switch {
		case err == nil:
			delete(e.refused, id)
			started = append(started, id)
		case jswire.IsRefused(err):
			e.refuse(id, err, evacuationBackoff)
			e.self.Status.Requested = slices.DeleteFunc(e.self.Status.Requested, func(r v1beta1.RequestedMove) bool {
				return r.Account == id.Account && r.Stream == id.Stream
			})
		default:
			return err
		}
	}
	return nil
}

// report sets the conditions, and returns Ready.
func (e *evacuation) report() metav1.Condition {
	inFlight := len(e.self.Status.Requested)
	moved := int(ptr.Deref(e.self.Status.Moved, 0))
	blocked := e.checkComplete()
	operation := wait.Operation{Name: "Evacuation", Done: moved, Total: moved + int(e.progress.Remaining)}
	if blocked.Gate == gateMoved { // each move has its own time
		operation.Step = e.self.Status.Requested[0].Stream
	}

	e.waits = operation.Waits(blocked)
	ready := readyUnless(blocked, v1beta1.ReasonEvacuated, "NATS cluster "+e.self.Spec.From.Cluster+" has no streams.")
	e.self.Status.InFlight = new(int32(inFlight))
	reason := v1beta1.ReasonNothingMovable

	switch ready.Reason {
	case v1beta1.ReasonEvacuated, v1beta1.ReasonTargetTagsInSource, v1beta1.ReasonDryRun:
		reason = ready.Reason
	}
	if e.checking.Blocks() {
		reason = e.checking.Gate.ConditionReason()
	}
	if inFlight > 0 {
		reason = v1beta1.ReasonMoving
	}

	progressing := condition(v1beta1.ConditionProgressing, inFlight > 0 || e.checking.Blocks(), reason, ready.Message)
	e.SetConditions(ready, progressing, e.quorumCondition())
	return ready
}

// quorumCondition warns about the user's next step. Deleted servers remain members of the meta group.
func (e *evacuation) quorumCondition() metav1.Condition {
	if e.progress.NeededForQuorum {
		return condition(v1beta1.ConditionQuorumAtRisk, true, v1beta1.ReasonSourceNeededForQuorum,
			"Deleting NATS cluster "+e.self.Spec.From.Cluster+" would stop the JetStream API in the whole supercluster, "+
				"because it has at least half of the meta group's servers. First scale it down, or scale another cluster up.")
	}
	return condition(v1beta1.ConditionQuorumAtRisk, false, v1beta1.ReasonMajorityRemains,
		"The servers outside the source are a majority of the meta group.")
}

// checkComplete returns what keeps the evacuation from being complete.
func (e *evacuation) checkComplete() wait.Wait {
	p := e.progress
	from := e.self.Spec.From.Cluster
	switch {
	case len(p.Tagged) > 0:
		return gateTags.Closedf("The target tags match %s in the source.", msgfmt.Names(p.Tagged)).On(p.Tagged...).
			With(wait.Do("Recreate the evacuation with a tag that only the target servers have"))
	case e.unverified != nil:
		return gateVerified.Closedf("NATS cluster %s lists no streams, but can store some that it has not loaded: %v.",
			from, e.unverified).With(wait.Do("Restore any account that is named and restart the server, or let the " +
			"user request HEALTHZ and ACCOUNTZ. Do not delete the NATS cluster until this is resolved"))
	case p.Remaining == 0:
		return wait.Wait{}
	case len(e.refused) > 0:
		return e.checkRefused()
	case len(e.self.Status.Requested) > 0:
		moving := gateMoved.Closedf("Moving streams out of NATS cluster %s.", from)
		requests := lists.Map(e.self.Status.Requested, func(m v1beta1.RequestedMove) *metav1.Time { return m.Time })
		return measured(moving, e.requestedCopies(), requests).
			With(wait.Do("Or delete the evacuation, which cancels its moves"))
	case len(e.self.Status.Planned) > 0:
		return gateDryRun.Closed("This is a dry run. See status.planned.").
			With(wait.EditSpec("To make these moves, remove spec.dryRun"))
	case e.failedCheck.Blocks():
		return e.failedCheck
	case e.checking.Blocks():
		return e.checking
	case len(p.Damaged) > 0:
		return access.GateIntact.Closedf("The replicas of %s differ, or are not all current.", streamNames(p.Damaged)).
			With(access.AskForRepair, access.LetFullerLead)
	case len(p.Pinned) > 0:
		return gateUnpinned.Closedf("The resources in status.pinned declare NATS cluster %s.", from).
			With(wait.Do("Change their spec.placement.cluster"))
	default:
		return gateOwners.Closedf("Waiting for the owners to finish moving or scaling %s.", streamNames(p.Awaited)).
			With(wait.Do("Check the conditions of their resources"))
	}
}

// requestedCopies returns the copies of the streams that the evacuation is moving.
func (e *evacuation) requestedCopies() settled.Copies {
	return lists.Filter(e.snapshot.Copies, func(c settled.Copy) bool {
		return slices.ContainsFunc(e.self.Status.Requested, func(r v1beta1.RequestedMove) bool {
			return r.Account == c.Group.Account && r.Stream == c.Group.Stream
		})
	})
}

// finalize cancels the moves in progress.
func (e *evacuation) finalize(ctx context.Context) error {
	err := e.cancelMoves(ctx)
	if err == nil {
		return nil
	}
	if e.options.Access.MayAbandon(ctx, e.key.Namespace, err) {
		e.Events.Warning(e.self, nil, "MoveNotCancelled", "Move", fmt.Sprintf("The requested moves continue: %v", err))
		return nil
	}
	return err
}

func (e *evacuation) cancelMoves(ctx context.Context) error {
	if len(e.self.Status.Requested) == 0 {
		return nil
	}
	if err := e.connect(ctx); err != nil {
		return err
	}

	var cancelled []placement.ID
	var errs []error
	for _, r := range e.self.Status.Requested {
		wasMoving, err := e.mover(r.Account).Cancel(ctx, r.Stream)
		errs = append(errs, err)
		if wasMoving {
			cancelled = append(cancelled, placement.ID{Account: r.Account, Stream: r.Stream})
		}
	}

	e.announce(eventMoveCancelled, "Cancelled the move of", cancelled)
	return cmp.Or(errs...)
}

func (e *evacuation) announce(reason, verb string, streams []placement.ID) {
	if len(streams) > 0 {
		e.Events.Action(e.self, nil, reason, "Move", verb+" "+streamNames(streams)+".")
	}
}

func streamNames(streams []placement.ID) string {
	return msgfmt.Names(lists.Map(streams, placement.ID.String))
}

func accountStreams(streams []placement.ID) (list []v1beta1.AccountStream) {
	for _, id := range streams[:min(len(streams), maxReported)] {
		list = append(list, v1beta1.AccountStream{Account: id.Account, Name: id.Stream})
	}
	return list
}
