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

// A Kind describes how to write the status of one resource kind. S is the status type.
type Kind[S any] struct {
	// Conditions returns the conditions of a status.
	Conditions func(S) []metav1.Condition
	// Waits, if set, returns status.waits.
	Waits func(S) common.Waits
	// EventRules selects the transitions that are reported as events.
	EventRules events.Rules
}

// Write updates the status of object to next, unless it is unchanged, and reports the condition transitions. current
// must point to the object's status field and is restored on error.
//
// The update uses the resourceVersion that the reconcile read, so only one of two concurrent controllers succeeds.
func (k Kind[S]) Write(
	ctx context.Context, api client.StatusClient, recorder events.Recorder, object client.Object, current *S, next S,
) error {
	if equality.Semantic.DeepEqual(*current, next) {
		return nil
	}

	previous := *current
	*current = next
	if err := api.Status().Update(ctx, object); err != nil {
		*current = previous
		return fmt.Errorf("writing the status of %s: %w", client.ObjectKeyFromObject(object), err)
	}

	recorder.Report(object, events.Transitions(k.Conditions(previous), k.Conditions(next), k.EventRules))
	if k.Waits != nil {
		recorder.Waits(object, k.Waits(previous), k.Waits(next))
	}
	return nil
}
