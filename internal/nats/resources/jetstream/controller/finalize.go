package controller

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
)

// finalize runs the deletion policy.
func (s *session) finalize(ctx context.Context) error {
	if s.DeletionPolicy != v1beta1.DeletionDelete {
		return nil
	}

	if !s.isPreview() {
		if err := s.CancelDeletion(ctx); err != nil {
			return err
		}
		if s.isCancelled() { // the API server refuses the successor, for example because of a ResourceQuota
			s.Events.Warning(s.Object, nil, "Retained", "Delete", fmt.Sprintf(
				"Did not delete %s, because the manifest was applied again. Apply the manifest once more.", s.Title()))
			return nil
		}
	}

	err := s.connect(ctx)
	if err == nil {
		err = s.deleteIfOwned(ctx, "the resource is deleted with deletionPolicy Delete")
	}
	if err == nil {
		err = s.releaseList(ctx)
	}
	if err == nil {
		return nil
	}

	if s.access.MayAbandon(ctx, s.key.Namespace, err) {
		s.Events.Warning(s.Object, nil, "Retained", "Delete", fmt.Sprintf("Did not delete %s: %v", s.Title(), err))
		return nil
	}
	return err
}

// isCancelled reports whether the manifest was applied while the deletion waited.
func (s *session) isCancelled() bool {
	return canceldeletion.Canceller{Annotation: v1beta1.AnnotationDeletionPending}.IsRequested(s.Object)
}

// deleteIfOwned deletes the server object if it carries the resource's marker. It first rereads both, because the user
// may just have changed the policy. cause names the consent.
func (s *session) deleteIfOwned(ctx context.Context, cause string) error {
	if !s.isPreview() {
		if err := s.CheckCurrent(ctx); err != nil {
			return err
		}
	}

	info, err := s.api.Get(ctx, s.Spec.ServerName())
	if err != nil && !jsapi.IsStreamNotFound(err) {
		return err
	}
	if info == nil {
		return nil
	}

	if !lifecycle.MayDelete(v1beta1.DeletionDelete, s.UID(), info.Config.Owner().UID) {
		s.Events.Action(s.Object, nil, "Retained", "Delete",
			fmt.Sprintf("Did not delete %s, because this resource does not own it.", s.Title()))
		return nil
	}

	s.parent = nil // the loss is computed from a new reading
	lost, err := decide(ctx, s, lifecycle.State{Resource: s.Resource, Current: info}, lifecycle.State.DeletionLoss)
	if err != nil {
		return err
	}

	err = s.api.Delete(ctx, s.Spec.ServerName())
	if !jswire.IsRefused(err) {
		s.Events.Discard(s.Object, nil, cause, lost)
	}
	if err != nil {
		return err
	}

	s.Events.Action(s.Object, nil, "Deleted", "Delete", fmt.Sprintf("Deleted %s.", s.Title()))
	return nil
}
