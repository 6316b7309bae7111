package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// sync brings the server object in line with the spec, and checks a consumer's progress.
func (s *session) sync(ctx context.Context) error {
	objectErr := s.syncObject(ctx)
	consumerErr := s.inspectConsumer(ctx)
	return cmp.Or(objectErr, consumerErr)
}

func (s *session) syncObject(ctx context.Context) error {
	if err := s.prepare(ctx); err != nil {
		return err
	}

	s.readAccount(ctx)
	noticed := s.watch(ctx)
	if listed, unchanged := s.findUnchanged(ctx, noticed); unchanged {
		s.seen = listed
	} else {
		info, err := s.converge(ctx)
		if err != nil {
			return err
		}

		s.transfer = s.observeTransfer(ctx, info.Cluster)
		if s.NeedsLateInit(s.seen.marker) {
			if err := s.fillSpec(ctx, info.Config); err != nil {
				return err
			}
		}
		declared, _ := s.Declared() // valid, because it was applied
		s.applied = discard.Record(s.Object.GetGeneration(), declared, info.Config)
	}

	s.raiseReplicas(ctx)
	s.inspectPosition(ctx)
	return s.syncAnnotations(ctx)
}

// inspectPosition sets hasInvalidPosition. It sends a request only for a consumer that is suspect.
func (s *session) inspectPosition(ctx context.Context) {
	if s.seen.overrun == 0 {
		return
	}

	stream, err := s.api.Parent(ctx)
	if err != nil {
		s.hasInvalidPosition = s.Ready().Reason == v1beta1.ReasonPositionInvalid
		return
	}
	s.hasInvalidPosition = s.seen.overrun.IsImpossible(stream.State.FirstSeq)
}

// prepare connects to the server, and adds the finalizer before the resource can own an object that it must delete.
func (s *session) prepare(ctx context.Context) error {
	// The policy of an existing object takes effect even while the spec is invalid or the server is unreachable.
	if s.Status.Ownership.UID == s.UID() {
		if err := s.addFinalizerIfNeeded(ctx); err != nil {
			return err
		}
	}

	if err := holdTerminal(s.Resource, s.Clock.Now()); err != nil {
		return err
	}
	if _, err := s.Declared(); err != nil {
		return err
	}

	if err := s.connect(ctx); err != nil {
		return err
	}
	return s.addFinalizerIfNeeded(ctx)
}

// addFinalizerIfNeeded adds the finalizer only for deletionPolicy Delete. A retained object needs no cleanup.
func (s *session) addFinalizerIfNeeded(ctx context.Context) error {
	if s.DeletionPolicy != v1beta1.DeletionDelete {
		return nil
	}
	return s.AddFinalizer(ctx)
}

// syncAnnotations removes the requests that a successful sync has used up, and records that the stream had messages.
func (s *session) syncAnnotations(ctx context.Context) error {
	next := map[string]string{}
	maps.Copy(next, s.Object.GetAnnotations())
	keys := []string{v1beta1.AnnotationAcceptStreamLoss, owner.AnnotationReclaim, v1beta1.AnnotationHadMessages}
	for _, key := range keys {
		delete(next, key)
	}

	server := s.serverStatus()
	if server.HadMessages != nil && !ptr.Deref(s.RecreateOnLoss, false) {
		next[v1beta1.AnnotationHadMessages] = string(server.Created)
	}
	if maps.Equal(next, s.Object.GetAnnotations()) {
		return nil
	}
	return apply.Edit(ctx, s.Client, s.Object, func(o client.Object) { o.SetAnnotations(next) })
}

// holdTerminal skips the reconcile of a Terminal resource, as its terminal policy requires. OwnedByOther is exempt,
// because deleting the other resource ends it.
func holdTerminal(r managed.Resource, now time.Time) error {
	if !r.Has(v1beta1.ConditionTerminal) {
		return nil
	}

	terminal := meta.FindStatusCondition(r.Status.Conditions, v1beta1.ConditionTerminal)
	if terminal.Reason == v1beta1.ReasonOwnedByOther {
		return nil
	}
	if r.TerminalPolicy != v1beta1.TerminalRetry {
		return resource.Skip(0, "waiting for a spec change")
	}

	if next := r.Status.NextCheckTime; next != nil && next.After(now) {
		return resource.Skip(next.Sub(now), "the next check is not due")
	}
	return nil
}

// findUnchanged returns the object from the shared list, if a resync is due and the list shows the configuration of the
// last sync. noticed is the time of the last advisory about the object.
func (s *session) findUnchanged(ctx context.Context, noticed time.Time) (observation, bool) {
	if s.memo.digest == "" || s.Clock.Now().Before(s.memo.due) || !s.Has(v1beta1.ConditionSynced) {
		return observation{}, false
	}
	if noticed.After(s.memo.due) { // the list may be older
		return observation{}, false
	}

	// A list has every consumer of the stream, so it would cost too much for the few that are checked more often.
	isBetweenResyncs := !s.memo.due.Equal(s.memo.due.Truncate(s.ResyncPeriod))
	if s.IsConsumer() && isBetweenResyncs {
		return observation{}, false
	}

	key := listingKey{conn: s.conn, stream: s.api.Stream, due: s.memo.due.UnixNano()}
	listed := s.listings.get(ctx, key, s.api, s.Spec.ServerName())
	if listed.digest != s.memo.digest || listed.contents.IsEmptied(s.identity, s.Status.Server) {
		return observation{}, false
	}
	return listed, true
}

// read returns the state of the server object.
func (s *session) read(ctx context.Context) (state lifecycle.State, err error) {
	state.Resource = s.Resource
	state.Identity = s.identity
	state.Kept = s.memo.kept
	state.Current, err = s.api.Get(ctx, s.Spec.ServerName())
	if state.Current != nil {
		s.seen = observe(state.Current)
		s.memo.immutable = s.Spec.ImmutableFields(state.Current.Config)
		state.UpToDate = s.seen.digest == s.memo.digest
		state.OwnerExists, err = s.ownerExists(ctx, s.Spec.ServerName(), s.seen)
	}

	if err == nil {
		state.Site, err = connect.Site(ctx, s.access.Client, s.access.Live, s.connection, s.site, s.seen.marker.Cluster)
	}
	return state, err
}

// readParent returns a consumer's stream. The checks before a step share one request.
func (s *session) readParent(ctx context.Context) (_ *jsapi.Info, err error) {
	if s.parent == nil {
		s.parent, err = s.api.Parent(ctx)
	}
	return s.parent, err
}

// decide calls a decision of package lifecycle, and reads related streams only if the decision needs them.
func decide[T any](
	ctx context.Context, s *session, state lifecycle.State, decision func(lifecycle.State) (T, error),
) (T, error) {
	result, err := decision(state)
	if !errors.Is(err, lifecycle.ErrNeedsStream) {
		return result, err
	}

	if state.IsConsumer() {
		state.Parent, err = s.readParent(ctx)
		if err != nil {
			return result, err
		}
		return decision(state)
	}

	state.Origins = map[string]*jsapi.Info{}
	for _, name := range discard.Origins(state.Current.Config) {
		info, err := s.api.Get(ctx, name)
		if err != nil {
			break // the remaining origins count as unknown
		}
		state.Origins[name] = info
	}
	return decision(state)
}

// nextStep returns the next step of the lifecycle, or a problem if it is blocked or the server is too old for it.
func (s *session) nextStep(ctx context.Context, state lifecycle.State) (lifecycle.Step, error) {
	next, err := decide(ctx, s, state, lifecycle.State.Next)
	if err == nil && state.Current != nil && next.Desired != nil && !s.IsConsumer() {
		err = s.checkReplicas(ctx, state.Current, next.Desired)
	}
	if err != nil {
		return next, err
	}
	var current config.Config
	if state.Current != nil {
		current = state.Current.Config
	}
	if err := s.checkLoads(ctx, current, next.Desired); err != nil {
		return next, err
	}
	server := config.Server{Level: s.api.Level, Version: s.conn.ConnectedServerVersion()}
	if err := server.Check(ctx, s.Spec, current, next.Desired); err != nil {
		return next, err
	}
	return next, state.CheckLasting(next)
}

// converge reads the server object, takes the next step of its lifecycle and returns the resulting state.
func (s *session) converge(ctx context.Context) (*jsapi.Info, error) {
	state, err := s.read(ctx)
	if err != nil {
		return nil, err
	}

	if err := s.awaitRestore(ctx, state.Current); err != nil {
		return nil, err
	}

	next, err := s.nextStep(ctx, state)
	if next.Reclaims { // a cached earlier incarnation must not displace its successor
		if err := s.CheckCurrent(ctx); err != nil {
			return nil, err
		}
	}
	if next.Repair != nil {
		s.repair(ctx, next)
	}
	if err != nil {
		return nil, err
	}

	delay, err := s.awaitReplicas(ctx, state, next, s.Clock.Now())
	if err != nil {
		return nil, err
	}
	if delay.Wait.Blocks() {
		return nil, resource.Blocked(delay.Wait).After(movePollInterval)
	}

	info, err := s.perform(ctx, state.Current, next)
	if err == nil && delay.Warning != "" {
		s.Events.Warning(s.Object, nil, "ReplicaMissedChange", "Update", delay.Warning)
	}
	return info, err
}

// perform takes a step that the lifecycle permits. current is nil if the object does not exist.
func (s *session) perform(ctx context.Context, current *jsapi.Info, next lifecycle.Step) (*jsapi.Info, error) {
	release, err := s.reserveSubjects(ctx, current, next)
	defer release()
	switch {
	case err != nil:
	case next.Action == lifecycle.Import:
		err = s.fillSpec(ctx, current.Config)
	case next.Action == lifecycle.Recreate:
		err = s.api.ValidateConsumer(ctx, next.Desired)
		err = s.explainRefusal(ctx, nil, next.Desired, err)
		if err == nil {
			err = s.deleteIfOwned(ctx, next.Cause)
		}
	}
	if err != nil {
		return nil, err
	}

	s.memo.kept = next.Kept
	if next.Action == lifecycle.Create || next.Action == lifecycle.Recreate {
		return s.create(ctx, next)
	}
	return s.update(ctx, current, next)
}

func (s *session) create(ctx context.Context, next lifecycle.Step) (*jsapi.Info, error) {
	if s.DeadLetters != nil && !s.isPreview() {
		_, _ = s.ensureList(ctx) // a waiting client can fail on the first message. syncDeadLetters reports an error.
	}

	info, err := s.sendCreation(ctx, next.Desired)
	if err != nil {
		return nil, err
	}

	s.recordChange(info, next.Declared)
	switch {
	case ptr.Deref(s.Status.Server.HadMessages, false):
		s.Events.Warning(s.Object, nil, "Recreated", "Create",
			fmt.Sprintf("The %s was lost with its messages. Created an empty one.", s.Title()))
		s.Status.Server = v1beta1.ServerStatus{}
	case next.Action == lifecycle.Create && s.hasLostPosition(ctx, info):
		s.drift = fmt.Sprintf("The %s was lost with its position. The controller created it again. It starts where "+
			"its deliverPolicy says, and so can repeat or skip messages.", s.Title())
		s.Events.Warning(s.Object, nil, "Recreated", "Create", s.drift)
	case s.IsApplied():
		s.drift = s.describeRecreation()
		s.Events.Action(s.Object, nil, "Created", "Create", fmt.Sprintf("Created %s.", s.Title()))
	case s.Status.Server.Created != "":
		s.Events.Action(s.Object, nil, "Created", "Create", fmt.Sprintf("Created %s.", s.Title()))
	default: // the status records the first creation, so an event would only double the writes
		log.FromContext(ctx).Info(fmt.Sprintf("Created %s.", s.Title()), "reason", "Created")
	}
	return info, nil
}

// hasLostPosition reports whether a new consumer replaces one that had a position. It sends no request for a first one.
func (s *session) hasLostPosition(ctx context.Context, consumer *jsapi.Info) bool {
	if !s.IsConsumer() || s.Status.Server.Created == "" {
		return false
	}

	stream, err := s.api.Parent(ctx)
	if err != nil { // the consumer exists now, so a later reconcile could not report the loss
		stream = nil
	}
	return lifecycle.HasLostPosition(s.Status.Server.Created, consumer, stream)
}

// describeRecreation explains why an object that was in sync had to be created again. The server keeps no record of
// the cause.
func (s *session) describeRecreation() string {
	if s.seen.inactiveThreshold == 0 {
		return fmt.Sprintf("The %s was deleted outside Kubernetes. The controller created it again.", s.Title())
	}
	return fmt.Sprintf("The %s was gone, probably because it was unused for its inactiveThreshold of %s. "+
		"The controller created it again, without its position. To keep it, set a higher spec.inactiveThreshold, "+
		"after raising the one in the stream's consumerLimits, if any.", s.Title(), s.seen.inactiveThreshold)
}

// recordChange remembers the server's reply to a creation or an update.
func (s *session) recordChange(info *jsapi.Info, declared config.Config) {
	s.seen = observe(info)
	s.memo.changed = s.Clock.Now()
	s.memo.immutable = s.Spec.ImmutableFields(info.Config)
	s.memo.overridden = s.Spec.FieldNames(config.Differences(info.Config, declared))
}

// fillSpec sets the spec's omitted fields to the server's values. A field whose value the schema rejects stays
// unmanaged, which preserves its value on the server.
func (s *session) fillSpec(ctx context.Context, current config.Config) error {
	if current.Owner().AwaitsReplicas { // a number in the spec would never rise
		current = current.With(config.Config{"num_replicas": nil})
	}

	err := s.editSpec(ctx, func(spec config.Spec) { spec.Fill(current) })
	if skipped := s.Spec.Omittable(invalidPaths(err)); len(skipped) > 0 {
		current = maps.Clone(current)
		for _, field := range skipped {
			delete(current, field)
		}

		err = s.editSpec(ctx, func(spec config.Spec) { spec.Fill(current) })
		if err == nil {
			s.Events.Warning(s.Object, nil, "FieldsUnmanaged", "Adopt", fmt.Sprintf(
				"The spec cannot express the server's value of: %s. The server keeps that value.", s.Spec.FieldNames(skipped)))
		}
	}

	if apierrors.IsInvalid(err) {
		return resource.Stalled(v1beta1.ReasonRejected, "Cannot copy the server's configuration into the spec: %v.", err).
			With(wait.EditSpec("Change that value on the server and set spec.terminalPolicy to Retry"))
	}
	return err
}

// invalidPaths returns the paths of the fields that the API server rejected.
func invalidPaths(err error) (paths []string) {
	reply, ok := errors.AsType[*apierrors.StatusError](err)
	if ok && reply.ErrStatus.Details != nil {
		for _, cause := range reply.ErrStatus.Details.Causes {
			paths = append(paths, cause.Field)
		}
	}
	return paths
}

// editSpec patches the configuration in the spec, unless change has no effect.
func (s *session) editSpec(ctx context.Context, change func(config.Spec)) error {
	if s.isPreview() {
		return nil
	}

	preview := managed.View(s.Object.DeepCopyObject().(client.Object)).Spec
	change(preview)
	if equality.Semantic.DeepEqual(preview, s.Spec) {
		return nil
	}
	next, err := apply.Patch(ctx, s.Client, s.Object, func(o client.Object) { change(managed.View(o).Spec) })
	if err == nil { // the loop and s.Resource point to the object
		reflect.ValueOf(s.Object).Elem().Set(reflect.ValueOf(next).Elem())
	}
	return err
}
