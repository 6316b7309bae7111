// Package mover reconciles the kinds that move streams and leaders: NatsBalancer, NatsSystemBalancer and
// NatsClusterEvacuation. Package placement decides the moves, and explains why they are safe after a crash.
package mover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/inventory"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/streamscan"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/interest"
)

var (
	// gateMoved waits for the servers to finish the moves that a balancer or evacuation has requested.
	gateMoved = wait.Gate{Name: "MovesFinished", Patience: wait.Measured, Reason: v1beta1.ReasonMoving}
	// gateServers waits for servers that do not reply during a move or evacuation.
	gateServers = wait.Gate{Name: "ServersReachable", Patience: resource.Patience, Reason: v1beta1.ReasonServersDown}
	// gateAccepted waits for the servers to accept a move that they have refused.
	gateAccepted = wait.Gate{Name: "MoveAccepted", Patience: resource.Patience, Reason: v1beta1.ReasonMoveRefused}
)

const (
	// pollInterval applies to states that pass by themselves, and recheckInterval while no move is possible.
	pollInterval    = time.Second
	recheckInterval = 30 * time.Second
	// movePollInterval applies while a move is in progress.
	movePollInterval = 2 * time.Second
	// inventoryTimeout leaves a reconcile enough time to report unresponsive servers.
	inventoryTimeout = 25 * time.Second
)

// Event reasons.
const (
	eventMoveStarted       = "MoveStarted"
	eventMoveDone          = "MoveDone"
	eventMoveCancelled     = "MoveCancelled"
	eventEvacuationRefused = "EvacuationRefused"
)

// Kinds are the kinds that move streams.
var Kinds = []managed.Kind{
	{Name: v1beta1.KindNatsBalancer, Object: &v1beta1.NatsBalancer{}, List: &v1beta1.NatsBalancerList{}},
	{Name: v1beta1.KindNatsSystemBalancer, Object: &v1beta1.NatsSystemBalancer{}, List: &v1beta1.NatsSystemBalancerList{}},
	{
		Name:   v1beta1.KindNatsClusterEvacuation,
		Object: &v1beta1.NatsClusterEvacuation{},
		List:   &v1beta1.NatsClusterEvacuationList{},
	},
}

var eventRules = events.Rules{
	Types: []string{v1beta1.ConditionReady, v1beta1.ConditionOverlapping, v1beta1.ConditionQuorumAtRisk},
	Warnings: []string{
		v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonConnectionNotFound, v1beta1.ReasonConnectionFailed,
		v1beta1.ReasonReconcileFailed, v1beta1.ReasonMoveRefused, v1beta1.ReasonServersDown,
		v1beta1.ReasonStreamsInSeveralPools, v1beta1.ReasonSourceNeededForQuorum, v1beta1.ReasonInvalidSpec,
		v1beta1.ReasonNotClustered, v1beta1.ReasonDuplicateBalancer, v1beta1.ReasonTargetTagsInSource,
	},
}

// Options has the dependencies of the reconcilers. All fields are required.
type Options struct {
	Env    resource.Env
	Access access.Connector
	// Registry receives the metrics.
	Registry prometheus.Registerer
	// LeaseNamespace contains the Leases that allow one balancer at a time to move in each NATS cluster.
	LeaseNamespace string
}

// reconciler holds what one of Kinds keeps between passes.
type reconciler struct {
	options   Options
	kind      managed.Kind
	series    *moveMetrics
	histories sync.Map // client.ObjectKey to *history
}

// A history prevents futile requests. Losing it only repeats some of them.
type history struct {
	// version identifies the object and its generation.
	version string
	refused map[placement.ID]refusal
	// failure is why the last attempt at a move failed. It lasts until a move has worked, or none is needed.
	failure wait.Wait
	// leaderMoves has the time of each recent leader move.
	leaderMoves map[placement.ID]time.Time
	// tried contains the streams that had a placement move since the number of servers last grew, to maxServers.
	tried      sets.Set[placement.ID]
	maxServers int
	// exports has the time at which each account was found to have the jetstream-stepdown export.
	exports map[string]time.Time
	// confined is the connection whose user was not permitted to ask for its account. Each refusal takes a timeout.
	confined *nats.Conn
}

type refusal struct {
	cause string
	retry time.Time
}

// Setup adds the reconcilers of Kinds to mgr.
func Setup(mgr ctrlmanager.Manager, options controller.Options, o Options) error {
	series := newMoveMetrics(o.Registry)
	for _, k := range Kinds {
		r := &reconciler{options: o, kind: k, series: series}
		kind := resource.Kind[client.Object]{
			Name:       k.Name,
			Object:     k.Object,
			EventRules: resource.Always(eventRules),
			Start:      r.start,
			Forget:     r.forget,
		}

		if k.Name == v1beta1.KindNatsClusterEvacuation {
			kind.Finalizer = v1beta1.Finalizer
		}
		dependents := handler.EnqueueRequestsFromMapFunc(r.dependents)
		build := builder.ControllerManagedBy(mgr).Named(strings.ToLower(k.Name)).
			For(k.NewObject(), builder.WithPredicates(manager.IgnoreStatusUpdates)).
			Watches(&natsv1beta1.NatsConnection{}, dependents).
			Watches(&natsv1beta1.NatsReferenceGrant{}, dependents)
		err := fairqueue.ByNamespace(options).Complete(build, resource.NewReconciler(o.Env, kind))
		if err != nil {
			return err
		}
	}
	return nil
}

// dependents returns the objects whose connection is in the namespace of a changed NatsConnection or grant.
func (r *reconciler) dependents(ctx context.Context, changed client.Object) (found []reconcile.Request) {
	objects, err := r.list(ctx, r.kind)
	if err != nil {
		log.FromContext(ctx).Error(err, "Cannot list dependent resources; waiting for the next resync")
	}
	for _, o := range objects {
		if connectionRef(o).NamespaceFrom(o.GetNamespace()) == changed.GetNamespace() {
			found = append(found, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(o)})
		}
	}
	return found
}

// list returns the cached objects of a kind. The caller must not modify them.
func (r *reconciler) list(ctx context.Context, k managed.Kind) ([]client.Object, error) {
	list := k.NewList()
	err := r.options.Env.Client.List(ctx, list, client.UnsafeDisableDeepCopy)
	return manager.Objects(list), err
}

func connectionRef(object client.Object) natsv1beta1.ObjectReference {
	switch o := object.(type) {
	case *v1beta1.NatsBalancer:
		return o.Spec.ConnectionRef
	case *v1beta1.NatsSystemBalancer:
		return o.Spec.ConnectionRef
	case *v1beta1.NatsClusterEvacuation:
		return o.Spec.ConnectionRef
	}
	panic(fmt.Sprintf("%T is neither a balancer nor an evacuation", object))
}

// A pass is one reconcile of a balancer or evacuation.
type pass struct {
	*resource.Session
	*reconciler
	*history

	key    client.ObjectKey
	object client.Object
	// conn and send are set by connect.
	conn *nats.Conn
	send jswire.Transport
	// resources has the cached owners of streams, and is set by resolveOwners.
	resources map[v1beta1.PinnedObject]managed.Resource
	// clusters is set by markDamage.
	clusters access.Damage
	// unscanned has the reason for each stream whose replicas verifyMove has not all verified.
	unscanned map[placement.ID]string
	// waits belong to the latest conditions, which a pass can set several times.
	waits []wait.Wait
}

func (r *reconciler) start(s *resource.Session, object client.Object) resource.Handler {
	p := &pass{
		Session:    s,
		reconciler: r,
		history:    r.historyOf(object),
		key:        client.ObjectKeyFromObject(object),
		object:     object,
		unscanned:  map[placement.ID]string{},
	}

	h := resource.Handler{Explain: explain, Report: p.finish}
	switch o := object.(type) {
	case *v1beta1.NatsBalancer:
		h.Sync = newBalancer(p, o.Spec.BalancerSpec, &o.Status.BalancerStatus, &accountScope{pass: p, self: o}).run
	case *v1beta1.NatsSystemBalancer:
		h.Sync = newBalancer(p, o.Spec, &o.Status.BalancerStatus, &systemScope{pass: p, self: o}).run
	case *v1beta1.NatsClusterEvacuation:
		e := &evacuation{pass: p, self: o}
		h.Sync = e.run
		h.Finalize = e.finalize
	}
	return h
}

func (r *reconciler) forget(key client.ObjectKey) {
	r.histories.Delete(key)
	r.series.forget(r.kind.Name, key)
}

// historyOf returns the history of an object. Each generation starts with an empty one.
func (r *reconciler) historyOf(object client.Object) *history {
	key := client.ObjectKeyFromObject(object)
	version := fmt.Sprintf("%s/%d", object.GetUID(), object.GetGeneration())
	if known, ok := r.histories.Load(key); ok && known.(*history).version == version {
		return known.(*history)
	}

	h := &history{
		version:     version,
		refused:     map[placement.ID]refusal{},
		leaderMoves: map[placement.ID]time.Time{},
		tried:       sets.New[placement.ID](),
		exports:     map[string]time.Time{},
	}

	r.histories.Store(key, h)
	r.series.forget(r.kind.Name, key) // the spec may have lost a pool
	return h
}

func (p *pass) connect(ctx context.Context) (err error) {
	from := access.From(p.kind.Name, p.key.Namespace)
	ref := connectionRef(p.object)
	connector := p.options.Access
	connector.LocalOnly = true // moves are planned for the cluster of the connected server
	p.conn, p.send, err = connector.Connect(ctx, from, ref, natsv1beta1.ObjectReference{})
	if err != nil {
		return err
	}

	if p.conn.ConnectedClusterName() == "" && !p.conn.IsClosed() {
		return resource.Stalled(v1beta1.ReasonNotClustered,
			"The server is not part of a NATS cluster, so no stream can move.").
			With(wait.Do("Connect to a clustered server, or delete this resource"))
	}
	return nil
}

func (p *pass) system() inventory.System {
	return inventory.System{Send: p.send, ServerID: p.conn.ConnectedServerId()}
}

func (p *pass) mover(account string) jsapi.Mover {
	return jsapi.Mover{Transport: p.send, Account: account, System: p.kind.Name != v1beta1.KindNatsBalancer}
}

// resolveOwners sets the owner of each group. If a client has removed a stream's marker, the creation time or the Raft
// group identifies the stream. If a recreated resource has not reclaimed its stream yet, the marker's identity does.
func (p *pass) resolveOwners(ctx context.Context, groups []*placement.Group) error {
	type identity struct{ stream, proof string }
	owners := map[identity]placement.Owner{}
	p.resources = map[v1beta1.PinnedObject]managed.Resource{}
	for _, k := range managed.Kinds {
		if k.Name == v1beta1.KindNatsConsumer {
			continue
		}

		objects, err := p.list(ctx, k)
		if err != nil {
			return err
		}
		for _, o := range objects {
			r := managed.View(o)
			if r.WasReleased() {
				continue // it will not move the stream, although its status still describes it
			}

			owner := placement.Owner{
				PinnedObject: v1beta1.PinnedObject{Kind: k.Name, Namespace: o.GetNamespace(), Name: o.GetName()},
				Labels:       o.GetLabels(),
				Cluster:      r.PinnedCluster(),
			}
			owners[identity{stream: r.Spec.ServerName(), proof: r.UID()}] = owner
			p.resources[owner.PinnedObject] = r
			owners[identity{stream: r.Spec.ServerName(), proof: p.OwnerID.Of(k.Name, o).String()}] = owner
			owners[identity{stream: r.Spec.ServerName(), proof: string(r.Status.Server.Created)}] = owner
			owners[identity{stream: r.Spec.ServerName(), proof: r.Status.Server.RaftGroup}] = owner
		}
	}

	for _, g := range groups {
		proofs := []string{g.Config.OwnerUID, g.Config.OwnerIdentity}
		if g.Config.OwnerUID == "" {
			proofs = []string{string(g.Config.Created), g.Config.RaftGroup, g.Config.OwnerIdentity}
		}
		g.Owner = placement.Owner{}
		for _, proof := range proofs {
			if owner, found := owners[identity{stream: g.Stream, proof: proof}]; found && proof != "" {
				g.Owner = owner
				break
			}
		}
	}
	return nil
}

func (p *pass) refuse(id placement.ID, cause error, backoff time.Duration) {
	p.refused[id] = refusal{cause: cause.Error(), retry: time.Now().Add(backoff)}
}

// measured adds the progress of the copies to a wait for moves, and the ways to restart them.
func measured(w wait.Wait, copies settled.Copies, requests []*metav1.Time) wait.Wait {
	// Each request is an advance. It also adds to the amounts, so they start over.
	var latest time.Time
	for _, at := range requests {
		if at != nil && at.After(latest) {
			latest = at.Time
		}
	}

	measure := copies.Measure()
	if measure.Attempt != "" {
		measure.Attempt = fmt.Sprint(measure.Attempt, latest.Unix())
	}
	return w.Measuring(measure).Until(latest).With(access.RestartCopy...)
}

func checkServers(snapshot *inventory.Snapshot) wait.Wait {
	return gateServers.If(len(snapshot.Missing) > 0, "Moves are paused: "+msgfmt.Reasons(snapshot.Missing)+".").
		With(wait.Do("Restore the servers. If they were deleted, remove them with the plugin's command remove-peers"))
}

func (p *pass) checkRefused() wait.Wait {
	var causes []string
	for id, r := range p.refused {
		causes = append(causes, msgfmt.Because(id.String(), r.cause))
	}
	slices.Sort(causes)
	return gateAccepted.If(len(causes) > 0, "Cannot move "+msgfmt.Reasons(causes)+". The controller will retry.").
		With(wait.Do("Check that enough servers have the required tags and free storage"))
}

// readyUnless returns the Ready condition, which has the given reason and message unless w blocks.
func readyUnless(w wait.Wait, reason, message string) metav1.Condition {
	if w.Blocks() {
		reason, message = w.Gate.ConditionReason(), wait.Describe(w)
	}
	return condition(v1beta1.ConditionReady, !w.Blocks(), reason, message)
}

func explain(err error) error {
	if access.IsMomentary(err) {
		return resource.Skip(pollInterval, err.Error())
	}
	if problem, known := errors.AsType[*resource.Problem](err); known {
		return problem.After(recheckInterval)
	}
	return resource.Waiting(v1beta1.ReasonReconcileFailed, "The reconcile failed: %v. The controller will retry.", err).
		With(remedyFor(err)).
		Because(err)
}

// remedyFor tells an error of the controller's own Kubernetes client from an error of NATS.
func remedyFor(err error) wait.Remedy {
	_, isFromAPIServer := errors.AsType[*apierrors.StatusError](err)
	if isFromAPIServer || errors.Is(err, errLease) {
		return wait.Do("The fault is in the JetStream controller or its RBAC roles, not in NATS. " +
			"Check its log, and upgrade its chart again")
	}
	return wait.Do("Check the NATS servers and the user's permissions")
}

// finish publishes the waits of a pass, or replaces its conditions if it ended before it had observed the servers.
func (p *pass) finish(problem *resource.Problem) {
	switch {
	case problem == nil:
		p.AddWaits(p.waits...)
		return
	case problem.Reason == v1beta1.ReasonTargetTagsInSource:
		return
	case p.kind.Name == v1beta1.KindNatsClusterEvacuation:
		p.SetCondition(v1beta1.ConditionProgressing, false, problem.Reason, problem.Message)
	default:
		p.SetCondition(v1beta1.ConditionHolding, true, problem.Reason, problem.Message)
	}
	p.RemoveConditions(v1beta1.ConditionOverlapping, v1beta1.ConditionQuorumAtRisk)
}

func readyReason(s v1beta1.MoverStatus) string {
	return ptr.Deref(meta.FindStatusCondition(s.Conditions, v1beta1.ConditionReady), metav1.Condition{}).Reason
}

func condition(conditionType string, isTrue bool, reason, message string) metav1.Condition {
	c := metav1.Condition{Type: conditionType, Status: metav1.ConditionFalse, Reason: reason, Message: message}
	if isTrue {
		c.Status = metav1.ConditionTrue
	}
	return c
}

// markDamage adds the damage that the NatsCluster reports, which one observation can miss, and its zones.
func (p *pass) markDamage(ctx context.Context, cluster string, groups []*placement.Group) error {
	own := p.key.Namespace
	reported, err := p.options.Access.ReadDamage(ctx, p.conn, cluster, own, connectionRef(p.object).NamespaceFrom(own))
	p.clusters = reported
	zones := reported.Zones(cluster)
	for _, g := range groups {
		isSingle := !g.IsConsumer() && len(g.Members) == 1 // it has no better replica, so verifyMove judges it
		g.Damaged = g.Damaged || (!isSingle && reported.Includes(cluster, g.Stream, g.Config.Created))
		if reported.Tolerates(cluster, g.Account, g.Stream) { // only the NatsCluster knows whether the difference has grown
			g.Lacking = nil
		}
		g.Lacking = slices.Concat(g.Lacking, reported.Lacking(cluster, g.Stream, g.Config.Created))
		g.Damaged = g.Damaged || (!g.IsConsumer() && slices.Contains(g.Lacking, g.Leader))
		g.Zones = zones
	}
	return err
}

// verifyMove is access.Connector.VerifyRemoval for a stream that moves from the given NATS cluster.
func (p *pass) verifyMove(
	ctx context.Context,
	snapshot *inventory.Snapshot,
	cluster string,
	id placement.ID,
) wait.Wait {
	g := lists.FirstOrZero(snapshot.Groups, func(g *placement.Group) bool { return g.ID == id })
	if g.Config.IsBusyInterest {
		return interest.CheckIdle([]string{"stream " + id.Stream})
	}
	if g.Config.InMemory {
		return wait.Wait{}
	}

	// The connection of an evacuation can be to another NATS cluster, but the system account knows every server's ID.
	witness := access.WitnessOf(p.conn, cluster)
	isMember := func(s placement.Server) bool { return slices.Contains(g.Members, s.Name) }
	if member := lists.FirstOrZero(snapshot.Servers, isMember); member.ID != "" {
		witness = streamscan.Process{Name: member.Name, ID: member.ID}
	}

	removal := access.Removal{
		Stream: streamscan.Stream{
			Name:       g.Stream,
			Created:    g.Config.Created,
			Cluster:    cluster,
			Members:    g.Members,
			Namespaces: p.clusters.Namespaces(cluster),
			Witness:    witness,
		},
		Leader:    g.Leader,
		Requester: p.object,
	}
	if g.HasOwner() {
		removal.Owner = new(p.resources[g.Owner.PinnedObject])
	}

	w, unverified := p.options.Access.VerifyRemoval(ctx, removal)
	p.unscanned[id] = unverified
	return w
}

// warnUnverified names those of the moving streams whose replicas were not all verified.
func (p *pass) warnUnverified(started ...placement.ID) {
	var causes []string
	for _, id := range started {
		if why := p.unscanned[id]; why != "" {
			causes = append(causes, msgfmt.Because(id.String(), why))
		}
	}
	if len(causes) > 0 {
		p.Events.Warning(p.object, nil, access.EventUnverified, "Move",
			"Did not verify all replicas of "+msgfmt.Reasons(causes)+".")
	}
}
