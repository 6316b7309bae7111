package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/lifecycle"
)

// finalize runs the deletion policy and removes the finalizer.
func (s *session) finalize(ctx context.Context) error {
	if !controllerutil.ContainsFinalizer(s.object, v1beta1.Finalizer) {
		return nil
	}
	if s.DeletionPolicy == v1beta1.DeletionDelete {
		err := s.connect(ctx)
		if err == nil {
			err = s.deleteIfOwned(ctx, "the resource is deleted with deletionPolicy Delete")
		}
		if err != nil {
			if !s.mayAbandon(ctx, s.key, err) {
				return err
			}
			s.events.Warning(s.object, nil, "Retained", "Delete", fmt.Sprintf("Did not delete %s: %v", s.title(), err))
		}
	}
	return client.IgnoreNotFound(s.patch(ctx, func(o client.Object) {
		controllerutil.RemoveFinalizer(o, v1beta1.Finalizer)
	}))
}

// mayAbandon reports whether the resource is released although its server object could not be deleted. That is the
// case if it no longer has a usable reference, if its policy does not cover the loss, or if waiting would block the
// deletion of its namespace.
func (c *Controller) mayAbandon(ctx context.Context, key client.ObjectKey, cause error) bool {
	if p, ok := errors.AsType[*problem](cause); ok && slices.Contains([]string{
		v1beta1.ReasonConnectionNotFound, v1beta1.ReasonStreamNotFound,
		v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonRejected, v1beta1.ReasonWouldDiscard,
	}, p.reason) {
		return true
	}
	if isMomentary(cause) {
		return false
	}
	var namespace corev1.Namespace
	err := c.live.Get(ctx, client.ObjectKey{Name: key.Namespace}, &namespace)
	return err == nil && namespace.DeletionTimestamp != nil
}

// deleteIfOwned deletes the server object if it carries the resource's marker. It first rereads both, because the user
// may just have changed the policy. cause names the consent.
func (s *session) deleteIfOwned(ctx context.Context, cause string) error {
	live := s.kind.newObject()
	if err := s.live.Get(ctx, s.key, live); err != nil {
		return err
	}
	if live.GetResourceVersion() != s.object.GetResourceVersion() {
		return errStale
	}
	info, err := s.api.Get(ctx, s.spec.ServerName())
	if err != nil && !jsapi.IsStreamNotFound(err) {
		return err
	}
	if info == nil {
		return nil
	}
	if !lifecycle.MayDelete(v1beta1.DeletionDelete, s.uid(), info.Config.Owner().UID) {
		s.events.Action(s.object, nil, "Retained", "Delete",
			fmt.Sprintf("Did not delete %s, because this resource does not own it.", s.title()))
		return nil
	}
	lost, err := s.deletionLoss(ctx, info)
	if err != nil {
		return err
	}
	if err = s.api.Delete(ctx, s.spec.ServerName()); !jsapi.IsRefused(err) {
		s.events.Discard(s.object, nil, cause, lost)
	}
	if err != nil {
		return err
	}
	s.events.Action(s.object, nil, "Deleted", "Delete", fmt.Sprintf("Deleted %s.", s.title()))
	return nil
}
