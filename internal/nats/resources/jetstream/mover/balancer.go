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
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/inventory"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

const (
	// maxPlanned is the limit of status.planned.
	maxPlanned = 20
	// leaderCooldown is how long a NatsBalancer that yields waits before it moves the same leader again.
	leaderCooldown = time.Hour
	// A balancer skips a group for refusalIntervals after the servers refused to move it, so that other groups get
	// their turn, and for at least minRefusalBackoff.
	refusalIntervals  = 5
	minRefusalBackoff = 5 * time.Minute
	// failedCheckBackoff replaces that minimum after a stream has failed its check, which reads all its files.
	failedCheckBackoff = time.Hour
	// defaultInterval is the default of spec.interval.
	defaultInterval = time.Minute
	// moveAgeDivisor adds that fraction of a move's age to movePollInterval, so that a long move is polled less often.
	moveAgeDivisor = 4
)

var balance = wait.Operation{Name: "Balance"}

// A scope contains what differs between the two balancer kinds.
type scope interface {
	// observe reads the groups to balance. It returns a problem if the balancer must not run.
	observe(ctx context.Context, movers neighbors) (*inventory.Snapshot, error)
	// assess assigns the groups of a settled snapshot to pools, restricts their moves, and updates the status.
	// It returns the name of a NatsSystemBalancer whose move is in progress, if any.
	assess(ctx context.Context, snapshot *inventory.Snapshot, movers neighbors) (yieldTo string)
}

// A balancer is one pass of a NatsBalancer or NatsSystemBalancer.
type balancer struct {
	*pass

	scope    scope
	spec     v1beta1.BalancerSpec
	status   *v1beta1.BalancerStatus
	interval time.Duration
	// tags are those that all servers of the NATS cluster have, if they are known.
	tags []string
	// copies are those of the latest snapshot.
	copies settled.Copies
}

func newBalancer(p *pass, spec v1beta1.BalancerSpec, state *v1beta1.BalancerStatus, s scope) *balancer {
	interval, _ := time.ParseDuration(string(spec.Interval)) // the schema validates it
	return &balancer{pass: p, scope: s, spec: spec, status: state, interval: cmp.Or(interval, defaultInterval)}
}

func enabledMoves(spec v1beta1.BalancerSpec) (leaders, replicas bool) {
	moves := ptr.Deref(spec.Moves, v1beta1.Moves{})
	return ptr.Deref(moves.Leader, true), ptr.Deref(moves.Placement, false)
}

// run makes at most one move.
func (b *balancer) run(ctx context.Context) error {
	b.status.Planned = nil
	if err := b.connect(ctx); err != nil {
		return err
	}

	movers, err := b.listNeighbors(ctx)
	if err != nil {
		return err
	}

	limited, cancel := context.WithTimeout(ctx, inventoryTimeout)
	defer cancel()

	cluster := b.conn.ConnectedClusterName()
	snapshot, err := b.scope.observe(limited, movers)
	if err != nil {
		return err
	}

	b.status.Cluster = cluster
	b.tags = placement.CommonTags(snapshot.Servers)
	b.copies = snapshot.Copies
	unsettled := slices.Concat(snapshot.Missing, snapshot.Unsettled)
	if err := b.trackPending(ctx, snapshot.Groups, len(unsettled) == 0); err != nil {
		return err
	}

	if len(b.status.Pending) > 0 {
		b.AddWaits(balance.Waits(checkServers(snapshot))...)
		return b.hold(v1beta1.ReasonMovePending, pendingMessage(b.status.Pending[0]))
	}
	if len(unsettled) > 0 {
		return b.hold(v1beta1.ReasonUnsettled, "The NATS cluster is not settled: "+msgfmt.Reasons(unsettled)+".")
	}

	ownersErr := b.resolveOwners(ctx, snapshot.Groups)
	damageErr := b.markDamage(ctx, cluster, snapshot.Groups)
	if err := cmp.Or(ownersErr, damageErr); err != nil {
		return err
	}

	b.restrict(snapshot, movers.isEvacuating(b.conn.ConnectedServerId()))
	yieldTo := b.scope.assess(limited, snapshot, movers)
	return b.advance(ctx, snapshot, yieldTo)
}

// trackPending renews the Lease while the pending move lasts, and releases it afterwards.
func (b *balancer) trackPending(ctx context.Context, groups []*placement.Group, settled bool) error {
	if len(b.status.Pending) == 0 {
		return nil
	}

	move := b.status.Pending[0]
	done := placement.IsDone(move, groups)
	target := placement.Destination(move, groups)
	if err := b.keepInCluster(ctx, move, target); err != nil { // the reply to the request may have been lost
		b.skip(move, err)
	}

	inProgress := target != ""
	mayStillStart := (!settled || !done) && age(move) < placement.StartTimeout
	if inProgress || mayStillStart {
		_, err := b.acquireLease(ctx)
		return err
	}

	if !settled { // let the Lease expire, so that an outage does not block the NATS clusters that share it
		return nil
	}
	if err := b.releaseLease(ctx); err != nil {
		return err
	}

	b.status.Pending = nil
	if done {
		b.failure = wait.Wait{}
		b.Events.Action(b.object, nil, eventMoveDone, "Move", "Moved "+describeMove(move)+".")
	} else {
		b.Events.Action(b.object, nil, eventMoveCancelled, "Move", "The servers did not move "+describeMove(move)+".")
		b.failure = gateAccepted.Closedf("The servers did not move %s. The controller will retry.", describeMove(move)).
			With(wait.Do("Check the servers' logs and the user's permissions"))
	}
	return nil
}

// restrict applies the history to the groups, and excludes the streams that an evacuation will move.
func (b *balancer) restrict(snapshot *inventory.Snapshot, evacuating bool) {
	maps.DeleteFunc(b.refused, func(_ placement.ID, r refusal) bool { return time.Now().After(r.retry) })
	maps.DeleteFunc(b.leaderMoves, func(_ placement.ID, at time.Time) bool { return time.Since(at) > leaderCooldown })
	if len(snapshot.Servers) > b.maxServers {
		b.maxServers = len(snapshot.Servers)
		clear(b.tried)
		clear(b.leaderMoves) // a new server is a new reason to move them
	}

	for _, g := range snapshot.Groups {
		_, refused := b.refused[g.ID]
		differs := g.Damaged || len(g.Lacking) > 0
		fixed := refused || differs || (evacuating && !g.Owner.PinsCluster())
		g.FixedLeader = fixed
		g.FixedReplicas = fixed || g.Config.IsBusyInterest
		g.Tried = b.tried.Has(g.ID)
	}
}

// advance plans the next move of a settled cluster, and starts it if it is due.
func (b *balancer) advance(ctx context.Context, snapshot *inventory.Snapshot, yieldTo string) error {
	in := placement.Balance{
		Cluster: b.status.Cluster,
		Servers: snapshot.Servers,
		Groups:  snapshot.Groups,
		PerPool: snapshot.Account != "",
	}

	in.Leaders, in.Replicas = enabledMoves(b.spec)
	if ptr.Deref(b.spec.DryRun, false) {
		b.status.Planned = placement.Plan(in, maxPlanned)
		return b.hold(v1beta1.ReasonDryRun, "See status.planned. To make these moves, remove spec.dryRun.")
	}
	if yieldTo != "" {
		return b.hold(v1beta1.ReasonYieldingToSystemBalancer, "NatsSystemBalancer "+yieldTo+" has a pending move.")
	}

	moves := placement.Plan(in, 1)
	if len(moves) == 0 {
		b.failure = b.checkRefused()
		b.report(b.interval, v1beta1.ReasonSettled, "No permitted move improves the balance.")
		return nil
	}

	delay := b.interval - age(b.status.LastMove)
	if !isActive(b.status.MoverStatus) {
		if _, _, err := b.readLease(ctx); err != nil {
			return b.holdForLease(err)
		}
		delay = pollInterval // balancers that start together must first see each other's status
	}
	if delay > 0 {
		b.report(delay, v1beta1.ReasonSettled, "The next move waits for spec.interval.")
		return nil
	}

	if moves[0].Kind == v1beta1.MovePlacement {
		id := placement.IDOf(moves[0])
		if w := b.verifyMove(ctx, snapshot, b.status.Cluster, id); w.Blocks() {
			if !access.IsChecking(w) {
				b.refuse(id, errors.New(wait.Describe(w)), max(failedCheckBackoff, refusalIntervals*b.interval))
			}
			return b.hold(w.Gate.ConditionReason(), w.Cause)
		}
	}

	holder, err := b.acquireLease(ctx)
	if err != nil {
		return b.holdForLease(err)
	}
	if holder != "" {
		return b.hold(v1beta1.ReasonMoveLeaseHeld, holder+" is making a move and holds Lease "+
			LeaseName(b.status.Cluster)+".")
	}
	return b.start(ctx, moves[0])
}

// holdForLease reports that the Lease cannot be used, and returns any other error.
func (b *balancer) holdForLease(err error) error {
	if !errors.Is(err, errLease) {
		return err
	}
	b.failure = gateAccepted.Closedf("No move can start, because %v.", err).With(remedyFor(err))
	return b.hold(v1beta1.ReasonMoveRefused, b.failure.Cause)
}

// start records a move in the status, then requests it.
func (b *balancer) start(ctx context.Context, move v1beta1.Move) error {
	move.Time = new(metav1.Now())
	previous := b.status.LastMove
	b.status.Pending = []v1beta1.Move{move}
	b.status.LastMove = move
	b.setConditions(v1beta1.ReasonMovePending, pendingMessage(move))
	if err := b.SaveStatus(ctx); err != nil {
		return err
	}

	err := b.request(ctx, move)
	if jswire.IsRefused(err) || errors.Is(err, errLeftCluster) {
		b.skip(move, err)
		delete(b.exports, move.Account)
		b.status.Pending = nil
		b.status.LastMove = previous
		b.report(min(b.interval, recheckInterval), v1beta1.ReasonSettled, "The last move was refused.")
		saveErr := b.SaveStatus(ctx)
		releaseErr := b.releaseLease(ctx)
		return errors.Join(saveErr, releaseErr)
	}

	if err == nil {
		b.Events.Action(b.object, nil, eventMoveStarted, "Move", pendingMessage(move))
		b.warnUnverified(placement.IDOf(move))
	}

	b.RequeueAfter(min(b.interval, movePollInterval))
	return err
}

// skip excludes the group of a refused move from the next plans.
func (b *balancer) skip(move v1beta1.Move, cause error) {
	b.refuse(placement.IDOf(move), cause, max(minRefusalBackoff, refusalIntervals*b.interval))
	b.failure = b.checkRefused()
}

var errLeftCluster = errors.New("no other server in the NATS cluster accepts a replica")

func (b *balancer) request(ctx context.Context, move v1beta1.Move) error {
	api := b.mover(move.Account)
	id := placement.IDOf(move)
	if move.Kind == v1beta1.MoveLeader {
		b.leaderMoves[id] = time.Now()
		return api.StepDown(ctx, move.Stream, move.Consumer, move.To)
	}
	b.tried.Insert(id)
	target, err := api.MoveReplica(ctx, move.Stream, move.From, b.status.Cluster, b.tags)
	if err != nil {
		return err
	}
	return b.keepInCluster(ctx, move, target)
}

// keepInCluster cancels a placement move whose target is another NATS cluster, and then returns errLeftCluster.
func (b *balancer) keepInCluster(ctx context.Context, move v1beta1.Move, target string) error {
	if target == "" || target == b.status.Cluster {
		return nil
	}
	if cancelled, err := b.mover(move.Account).Cancel(ctx, move.Stream); !cancelled {
		return fmt.Errorf("%w, and the move to %s was not cancelled: %w",
			errLeftCluster, target, cmp.Or(err, errors.New("it had already finished")))
	}
	b.Events.Action(b.object, nil, eventMoveCancelled, "Move",
		fmt.Sprintf("Cancelled the move of %s, because the servers chose NATS cluster %s.", placement.IDOf(move), target))
	return errLeftCluster
}

// hold reports why this pass makes no move.
func (b *balancer) hold(reason, message string) error {
	b.series.held.WithLabelValues(b.labelValues(reason)...).Inc()
	after := min(b.interval, recheckInterval)
	if reason == v1beta1.ReasonMovePending {
		after = min(after, movePollInterval+age(b.status.Pending[0])/moveAgeDivisor)
	}
	b.report(after, reason, message)
	return nil
}

// report ends a pass with the given reason and message for the Holding condition, and schedules the next.
func (b *balancer) report(after time.Duration, reason, message string) {
	b.setConditions(reason, message)
	b.RequeueAfter(after)
}

func (b *balancer) setConditions(reason, message string) {
	pending := map[v1beta1.MoveKind]int32{v1beta1.MoveLeader: 0, v1beta1.MovePlacement: 0}
	for _, move := range b.status.Pending {
		pending[move.Kind]++
	}
	for moveKind, count := range pending {
		b.setGauge(b.series.pending, count, string(moveKind))
	}
	refused := b.checkRefused()
	if !refused.Blocks() {
		refused = b.failure
	}
	moving := gateMoved.If(reason == v1beta1.ReasonMovePending, message)
	copies := lists.Filter(b.copies, func(c settled.Copy) bool {
		return slices.ContainsFunc(b.status.Pending, func(move v1beta1.Move) bool { return move.Stream == c.Group.Stream })
	})
	if len(copies) == 0 { // a finished move stays pending until the other replicas have caught up
		copies = b.copies
	}
	requests := lists.Map(b.status.Pending, func(move v1beta1.Move) *metav1.Time { return move.Time })
	b.waits = balance.Waits(refused, measured(moving, copies, requests))

	ready := readyUnless(refused, v1beta1.ReasonBalancing, "The balancer is watching NATS cluster "+b.status.Cluster+".")
	b.SetConditions(ready, condition(v1beta1.ConditionHolding, reason != v1beta1.ReasonSettled, reason, message))
}

func age(move v1beta1.Move) time.Duration {
	return time.Since(ptr.Deref(move.Time, metav1.Time{}).Time)
}

func pendingMessage(move v1beta1.Move) string { return "Moving " + describeMove(move) + "." }

func describeMove(move v1beta1.Move) string {
	what := "a replica"
	if move.Kind == v1beta1.MoveLeader {
		what = "the leader"
	}
	return fmt.Sprintf("%s of %s from %s", what, placement.IDOf(move), move.From)
}
