// Package status writes the status of an object at the end of a pass, and tells of the conditions that changed with it.
package status

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
)

// A Kind is what all objects of one kind have in common. S is the type of their status.
type Kind[S any] struct {
	// Conditions are those in a status.
	Conditions func(S) []metav1.Condition
	// Told says which changes of them are events.
	Told events.Rules
}

// Write has the object's status, at which current points, be next, and sends events of the conditions that changed. What is so already
// is not written. It is written with the resourceVersion that the pass was decided on: of two controllers that decided on the same
// object, one fails here. Where it fails, the object has the status that it had.
func (k Kind[S]) Write(ctx context.Context, api client.StatusClient, recorder events.Recorder, object client.Object, current *S, next S) error {
	if equality.Semantic.DeepEqual(*current, next) {
		return nil
	}
	previous := *current
	*current = next
	if err := api.Status().Update(ctx, object); err != nil {
		*current = previous
		return fmt.Errorf("writing the status of %s: %w", client.ObjectKeyFromObject(object), err)
	}
	recorder.Report(object, events.Transitions(k.Conditions(previous), k.Conditions(next), k.Told))
	return nil
}
