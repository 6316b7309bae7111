// Package recreate stops a step that keeps deleting an object which then comes back unchanged. That happens if
// admission, or another controller, undoes what the operator applies.
//
// A step asks the Ledger before each deletion that it decides on by itself. It does not ask if the user has requested
// the deletion, or if a revocation needs it. The counts are kept in status.recreations until the spec changes or the
// resource has reached it.
package recreate

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Gate waits for the user after the operator has recreated an object twice for one spec, and would have to again.
var Gate = wait.Gate{Name: "RecreationHelps", Reason: "ReconcileFailed"}

const (
	// maxDeletions allows for one repetition, which an unrelated failure can make necessary.
	maxDeletions = 2
	// maxRecords is the limit of the schema. The least recent records give way.
	maxRecords   = 64
	digestLength = 8
	// maxObject is the limit of the schema for an object's name.
	maxObject = 128
)

// A Deletion is that of an object which is then created again under the same name.
type Deletion struct {
	// Object names it for people, as in "Pod demo-0".
	Object string
	// UID identifies the present one. Repeating its deletion counts once.
	UID types.UID
	// Target is whatever determines the new object besides the resource's spec, such as a configuration revision.
	Target any
	// Why says what is wrong with the present object, as in "it differs from its template".
	Why string
	// Fixes remove the cause. The default is for an object that something else changes.
	Fixes []wait.Remedy
	// Retry is how the user can have it recreated once more.
	Retry wait.Remedy
}

// Of returns the deletion of a Kubernetes object, which the user can also delete.
func Of(object wait.Object, target any, why string) Deletion {
	return Deletion{
		Object: wait.KindOf(object) + "/" + object.GetName(),
		UID:    object.GetUID(),
		Target: target,
		Why:    why,
		Retry:  wait.Do("To try once more, delete it yourself", wait.Kubectl("delete", object)...),
	}
}

// A StoppedError refuses a deletion.
type StoppedError struct{ Wait wait.Wait }

// Error returns the cause.
func (e *StoppedError) Error() string { return e.Wait.Cause }

// A Ledger counts the deletions of one resource during a reconcile. A nil Ledger allows all, as a preview needs.
// It is safe for concurrent use.
type Ledger struct {
	generation int64

	mutex   sync.Mutex
	records common.Recreations
}

// Open returns the ledger of a resource with the given metadata.generation and status.recreations.
func Open(generation int64, records common.Recreations) *Ledger {
	return &Ledger{generation: generation, records: slices.Clone(records)}
}

// Count records a deletion that is about to happen. For the third of one object and spec, it returns a *StoppedError.
func (l *Ledger) Count(d Deletion) error {
	if l == nil {
		return nil
	}

	l.mutex.Lock()
	defer l.mutex.Unlock()

	spec := digest.Of([]any{l.generation, d.Target})[:digestLength]
	object := d.Object
	if len(object) > maxObject {
		object = object[:maxObject-digestLength] + digest.Of(object)[:digestLength]
	}

	isSameObject := func(r common.Recreation) bool { return r.Object == object }
	record := lists.FirstOrZero(l.records, isSameObject)
	if record.Spec != spec {
		record = common.Recreation{Object: object, Spec: spec}
	}

	if record.Count > 0 && record.UID == string(d.UID) {
		return nil
	}
	if record.Count >= maxDeletions {
		return &StoppedError{Wait: d.stopped()}
	}

	record.Count++
	record.UID = string(d.UID)
	l.records = append(slices.DeleteFunc(l.records, isSameObject), record)
	l.records = l.records[max(len(l.records)-maxRecords, 0):]
	return nil
}

func (d Deletion) stopped() wait.Wait {
	cause := fmt.Sprintf("The operator has stopped recreating %s. It did so twice for this spec, and again %s",
		d.Object, d.Why)
	fixes := d.Fixes
	if len(fixes) == 0 {
		fixes = []wait.Remedy{
			wait.Do("Find what changes it, such as an admission policy or another controller, and exempt it"),
			wait.EditSpec("Or make the spec agree with that change. Any edit allows two more attempts"),
		}
	}
	return Gate.Closed(cause).With(fixes...).With(d.Retry)
}

// Records returns the next status.recreations, given the next status.waits. A resource that waits for nothing has
// reached its spec, so a later deletion has a new cause.
func (l *Ledger) Records(waits common.Waits) common.Recreations {
	if l == nil || len(waits) == 0 {
		return nil
	}

	l.mutex.Lock()
	defer l.mutex.Unlock()
	return slices.Clone(l.records)
}

// WaitOf returns the wait of an error of Count, or the zero Wait for nil. It is for a step that lets later ones run.
func WaitOf(err error) wait.Wait {
	if stopped, is := errors.AsType[*StoppedError](err); is {
		return stopped.Wait
	}
	return wait.Wait{}
}
