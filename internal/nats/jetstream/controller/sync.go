package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/lifecycle"
)

// sync brings the server object in line with the spec.
func (s *session) sync(ctx context.Context) error {
	if err := s.connect(ctx); err != nil {
		return err
	}
	if !controllerutil.ContainsFinalizer(s.object, v1beta1.Finalizer) {
		if err := s.patch(ctx, func(o client.Object) { controllerutil.AddFinalizer(o, v1beta1.Finalizer) }); err != nil {
			return err
		}
	}
	if !s.isListedUnchanged(ctx) {
		info, err := s.converge(ctx)
		if err != nil {
			return err
		}
		s.transfer = s.observeTransfer(ctx, info.Cluster)
		if s.needsLateInit() {
			if err := s.fillSpec(ctx, info.Config); err != nil {
				return err
			}
		}
	}
	if _, set := s.object.GetAnnotations()[v1beta1.AnnotationRecreate]; set {
		return s.patch(ctx, func(o client.Object) { delete(o.GetAnnotations(), v1beta1.AnnotationRecreate) })
	}
	return nil
}

// isListedUnchanged reports whether a resync is due and the shared list shows the configuration of the last sync.
func (s *session) isListedUnchanged(ctx context.Context) bool {
	if s.memo.digest == "" || time.Now().Before(s.memo.due) || !s.has(v1beta1.ConditionSynced) {
		return false
	}
	listed := s.listings.get(ctx, listingKey{s.conn, s.api.Stream, s.memo.due.UnixNano()}, s.api, s.spec.ServerName())
	if listed.digest != s.memo.digest {
		return false
	}
	s.seen = listed
	return true
}

// converge reads the server object, takes the next step of its lifecycle and returns the resulting state.
func (s *session) converge(ctx context.Context) (*jsapi.Info, error) {
	next, err := s.plan(ctx)
	if err != nil {
		return nil, err
	}
	switch next.action {
	case lifecycle.Create:
		return s.create(ctx, next.declared)
	case lifecycle.Recreate:
		return s.recreate(ctx, next)
	case lifecycle.Import:
		if err := s.fillSpec(ctx, next.current.Config); err != nil {
			return nil, err
		}
		return s.update(ctx, next)
	default:
		return s.update(ctx, next)
	}
}

func (s *session) create(ctx context.Context, declared config.Config) (*jsapi.Info, error) {
	owner := v1beta1.Ownership{UID: s.uid(), Origin: v1beta1.OriginCreated}
	info, err := s.api.Create(ctx, s.spec.ServerName(), config.Merge(s.spec.Defaults(), declared).OwnedBy(owner))
	if err != nil {
		return nil, err
	}
	s.recordChange(info, declared)
	switch {
	case ptr.Deref(s.status.Server.HadMessages, false):
		s.events.Warning(s.object, nil, "Recreated", "Create",
			fmt.Sprintf("The %s was lost with its messages. Created an empty one.", s.title()))
		return info, nil
	case s.has(v1beta1.ConditionReady):
		s.drift = fmt.Sprintf("The %s was deleted outside Kubernetes. The controller created it again.", s.title())
	}
	s.events.Action(s.object, nil, "Created", "Create", fmt.Sprintf("Created %s.", s.title()))
	return info, nil
}

func (s *session) recreate(ctx context.Context, next step) (*jsapi.Info, error) {
	if err := s.api.ValidateConsumer(ctx, config.Merge(s.spec.Defaults(), next.declared)); err != nil {
		return nil, err
	}
	if err := s.deleteIfOwned(ctx, next.cause); err != nil {
		return nil, err
	}
	return s.create(ctx, next.declared)
}

// update applies the declared fields and the ownership marker to an existing object.
func (s *session) update(ctx context.Context, next step) (*jsapi.Info, error) {
	current, request := next.current, next.desired
	if len(config.Diff(current.Config, request)) == 0 {
		return current, nil
	}
	if current.Cluster.Name != "" {
		request = config.NextUpdate(current.Config, request)
	}
	_, adopting := s.marker()
	info, err := s.api.Update(ctx, s.spec.ServerName(), request)
	if !jsapi.IsRefused(err) {
		s.events.Discard(s.object, nil, next.cause, next.lost)
	}
	if err != nil {
		return nil, err
	}
	s.recordChange(info, next.declared)
	switch changed := s.spec.FieldNames(config.Diff(current.Config, info.Config)); {
	case adopting:
		s.events.Action(s.object, nil, "Adopted", "Adopt", fmt.Sprintf("Adopted %s.", s.title()))
	case changed == "":
	case s.has(v1beta1.ConditionReady):
		s.drift = fmt.Sprintf("The %s was changed outside Kubernetes. The controller restored: %s.", s.title(), changed)
	default:
		s.events.Action(s.object, nil, "Updated", "Update", fmt.Sprintf("Updated %s: %s.", s.title(), changed))
	}
	if len(config.Diff(request, next.desired)) > 0 {
		return nil, errReconfiguring
	}
	return info, nil
}

// marker returns the ownership marker for an existing object, and whether writing it adopts the object.
func (s *session) marker() (owner v1beta1.Ownership, adopting bool) {
	switch {
	case s.seen.owner.UID == s.uid():
		return s.seen.owner, false
	case s.status.Ownership.UID == s.uid() && s.status.Server.Created == s.seen.server.Created:
		return s.status.Ownership, false
	}
	return v1beta1.Ownership{UID: s.uid(), Origin: v1beta1.OriginAdopted}, true
}

func (s *session) recordChange(info *jsapi.Info, declared config.Config) {
	s.seen, s.memo.changed = observe(info), time.Now()
	s.memo.overridden = s.spec.FieldNames(config.Differences(info.Config, declared))
}

// fillSpec sets the spec's omitted fields to the server's values. A field whose value the schema rejects stays
// unmanaged, which preserves its value on the server.
func (s *session) fillSpec(ctx context.Context, current config.Config) error {
	err := s.editSpec(ctx, func(spec config.Spec) { spec.Fill(current) })
	if skipped := s.spec.Omittable(invalidPaths(err)); len(skipped) > 0 {
		current = maps.Clone(current)
		for _, field := range skipped {
			delete(current, field)
		}
		if err = s.editSpec(ctx, func(spec config.Spec) { spec.Fill(current) }); err == nil {
			s.events.Warning(s.object, nil, "FieldsUnmanaged", "Adopt", fmt.Sprintf(
				"The spec cannot express the server's value of: %s. The server keeps that value.", s.spec.FieldNames(skipped)))
		}
	}
	if apierrors.IsInvalid(err) {
		return problemf(v1beta1.ReasonRejected, "Cannot copy the server's configuration into the spec: %v. "+
			"Change that value on the server and set spec.terminalPolicy to Retry.", err)
	}
	return err
}

// invalidPaths returns the paths of the fields that the API server rejected.
func invalidPaths(err error) (paths []string) {
	if reply, ok := errors.AsType[*apierrors.StatusError](err); ok && reply.ErrStatus.Details != nil {
		for _, cause := range reply.ErrStatus.Details.Causes {
			paths = append(paths, cause.Field)
		}
	}
	return paths
}

// editSpec patches the configuration in the spec, unless change has no effect.
func (s *session) editSpec(ctx context.Context, change func(config.Spec)) error {
	preview := view(s.object.DeepCopyObject().(client.Object)).spec
	if change(preview); equality.Semantic.DeepEqual(preview, s.spec) {
		return nil
	}
	return s.patch(ctx, func(o client.Object) { change(view(o).spec) })
}

// patch changes the resource, unless it was modified since it was read.
func (s *session) patch(ctx context.Context, change func(client.Object)) error {
	next, err := apply.Patch(ctx, s.client, s.object, change)
	if err == nil {
		s.resource = view(next)
	}
	return err
}

// declared returns the server fields that the spec sets.
func (s *session) declared() (config.Config, error) {
	declared, err := s.spec.Declared()
	if err != nil {
		return nil, problemf(v1beta1.ReasonRejected, "The spec is invalid: %v.", err)
	}
	// Omitting deliverSubject declares a pull consumer, except in a manifest that adopts: it can be applied again.
	adopts := s.mayAdopt() && s.status.Ownership.Origin != v1beta1.OriginCreated
	if s.kind.name == v1beta1.KindNatsConsumer && !adopts {
		declared["deliver_subject"] = declared.Text("deliver_subject")
	}
	return declared, nil
}
