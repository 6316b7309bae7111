// Package status builds conditions, writes an object's status and reports the resulting transitions.
package status

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
)

// A Kind describes how to write the status of one resource kind. O is the object's type, and S that of its status.
type Kind[O client.Object, S any] struct {
	// Status returns the status field of an object.
	Status func(O) *S
	// Conditions returns the conditions of a status.
	Conditions func(S) []metav1.Condition
	// Waits, if set, returns status.waits.
	Waits func(S) common.Waits
	// EventRules selects the transitions that are reported as events.
	EventRules events.Rules
}

// Write updates the status of object to next, unless it is unchanged, and reports the condition transitions. In object,
// it changes only the status and the resourceVersion, and only on success.
//
// The update uses the resourceVersion that the reconcile read, so only one of two concurrent controllers succeeds.
func (k Kind[O, S]) Write(
	ctx context.Context, api client.StatusClient, recorder events.Recorder, object O, next S,
) error {
	previous := *k.Status(object)
	if equality.Semantic.DeepEqual(previous, next) {
		return nil
	}

	written := object.DeepCopyObject().(O)
	*k.Status(written) = next
	if err := api.Status().Update(ctx, written); err != nil {
		return fmt.Errorf("writing the status of %s: %w", client.ObjectKeyFromObject(object), err)
	}
	*k.Status(object) = *k.Status(written)
	object.SetResourceVersion(written.GetResourceVersion())

	recorder.Report(object, events.Transitions(k.Conditions(previous), k.Conditions(next), k.EventRules))
	if k.Waits != nil {
		recorder.Waits(object, k.Waits(previous), k.Waits(next))
	}
	return nil
}
