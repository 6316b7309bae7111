// Package preflight runs the auth controller's checks for the kubectl plugin. It signs nothing, and uses throwaway keys
// for the objects that have none yet.
package preflight

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// NewIndex returns the index through which Checker.Planned must list.
func NewIndex() *preview.Index { return &preview.Index{Values: refs.IndexValues} }

// A Checker predicts the response to the auth resources of one plan.
type Checker struct {
	// Planned reads the objects as they are after the plan. Stored reads the previewed object as it is now.
	Planned, Stored client.Reader
	OwnerID         owner.ID
	// Streams returns the streams of an account, with their consumers.
	Streams func(context.Context, refs.ID) ([]claims.Stream, error)
}

// Preview returns what the controller would refuse or discard for a NatsOperator, an account or a NatsUser.
func (c Checker) Preview(ctx context.Context, object client.Object) (preview.Steps, error) {
	steps, err := discard.Preview(ctx, c.Stored, object)
	if err != nil {
		return nil, err
	}

	steps = lists.FlatMap(steps, func(step preview.Step) preview.Steps {
		switch step.Reason {
		case discard.CauseRoles:
			return c.withoutUnusedRoles(ctx, refs.Of(object), step)
		case discard.CauseSigningKeys:
			return c.unlessRetired(ctx, object, step)
		}
		return preview.Steps{step}
	})

	switch object := object.(type) {
	case *v1beta1.NatsAccount:
		steps = append(steps, c.previewAccount(ctx, object.DeepCopy())...)
	case *v1beta1.NatsUser:
		steps = append(steps, c.previewUser(ctx, object.DeepCopy(), steps.Has(preview.Discard))...)
	}
	return steps, nil
}

// withoutUnusedRoles reduces the loss of removed roles to those that a signed user has.
func (c Checker) withoutUnusedRoles(ctx context.Context, account refs.ID, step preview.Step) (steps preview.Steps) {
	var users v1beta1.NatsUserList
	if err := c.Planned.List(ctx, &users, client.UnsafeDisableDeepCopy); err != nil {
		steps.Fail(fmt.Errorf("the users of a removed role lose their credentials, if it has any: %w", err))
		_ = c.Planned.List(ctx, &users, client.InNamespace(account.Namespace)) // a team can still list its own
	}

	steps.Discard(step.Reason, lists.Filter(step.Loss, func(role loss.Item) bool {
		return slices.ContainsFunc(users.Items, func(user v1beta1.NatsUser) bool {
			isSigned := user.Status.PublicKey != ""
			return isSigned && string(user.Spec.Role) == role.Name && refs.AccountTarget(&user, user.Spec.AccountRef) == account
		})
	}))
	return steps
}

// unlessRetired replaces the loss of signing keys with a caution, if their removal only completes a rotation.
func (c Checker) unlessRetired(ctx context.Context, edited client.Object, step preview.Step) preview.Steps {
	stored, _ := reflect.TypeAssert[client.Object](reflect.New(reflect.TypeOf(edited).Elem()))
	if err := c.Stored.Get(ctx, client.ObjectKeyFromObject(edited), stored); err != nil {
		return preview.Steps{step}
	}

	var conditions []metav1.Condition
	if operator, isOperator := stored.(*v1beta1.NatsOperator); isOperator {
		conditions = operator.Status.Conditions
	} else {
		conditions = refs.View(stored).Status.Conditions
	}

	inUse := ptr.Deref(meta.FindStatusCondition(conditions, v1beta1.ConditionRetiringKeysInUse), metav1.Condition{})
	signers, _ := keys.NewStore(c.Stored, nil).Signers(ctx, keys.OwnerOf(stored))
	isRetiring := func(key loss.Item) bool {
		return slices.ContainsFunc(signers.Only(key.Name), func(signer keys.Key) bool { return signer.Retiring })
	}
	isUnused := inUse.Status == metav1.ConditionFalse && inUse.ObservedGeneration == stored.GetGeneration()
	if !isUnused || !lists.All(step.Loss, isRetiring) {
		return preview.Steps{step}
	}
	return preview.Only(preview.Caution, "Removing a retired signing key disconnects the applications that have not read "+
		"their Secret since the rotation began, and ends the JWTs that were signed with it elsewhere.")
}

// verdictOf returns the step for the result of the checks. A missing parent is unknown, as for the other kinds.
func verdictOf(err error, parent error) (steps preview.Steps) {
	switch {
	case resource.ReasonOf(parent) == v1beta1.ReasonReferenceNotFound:
		steps.Note(preview.Unknown, parent.Error())
	case parent != nil:
		steps.Refuse(parent)
	case !resource.IsSkip(err): // a count that is postponed for a second
		steps.Refuse(err)
	}
	return steps
}

// throwaway returns a new key. Generating one fails only without a source of randomness.
func throwaway(prefix nkeys.PrefixByte) keys.Key {
	key, _ := keys.Generate(prefix)
	return key
}

// queueLast makes an object that is not stored yet younger than all others, so that they get their places first.
func queueLast(object client.Object, now time.Time) {
	if object.GetResourceVersion() == "" {
		object.SetCreationTimestamp(metav1.NewTime(now.Add(time.Hour)))
	}
}
