// Package refs identifies, authorizes and indexes the references between the auth kinds.
package refs

import (
	"cmp"
	"context"
	"reflect"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

// An ID identifies an object of any kind.
type ID struct {
	Kind string
	client.ObjectKey
}

// String returns "Kind namespace/name".
func (id ID) String() string { return id.Kind + " " + id.ObjectKey.String() }

// Inspect returns the remedy of reading one of the object's conditions.
func (id ID) Inspect(condition string) wait.Remedy {
	return resource.Inspect("Check the "+condition+" condition of "+id.String(), id.Kind, id.ObjectKey)
}

// Of returns the ID of an object.
func Of(object client.Object) ID {
	return ID{Kind: reflect.TypeOf(object).Elem().Name(), ObjectKey: client.ObjectKeyFromObject(object)}
}

// Target returns the object that a reference in from names.
func Target(from client.Object, kind string, ref natsv1beta1.ObjectReference) ID {
	return ID{Kind: kind, ObjectKey: ref.KeyFrom(from.GetNamespace())}
}

// AccountTarget is like Target for a reference that names its kind.
func AccountTarget(from client.Object, ref v1beta1.AccountReference) ID {
	return Target(from, string(ref.Kind), ref.ObjectReference)
}

// SystemAccountOf returns the system account that a NatsOperator references.
func SystemAccountOf(operator *v1beta1.NatsOperator) ID {
	return Target(operator, v1beta1.KindNatsSystemAccount, operator.Spec.SystemAccountRef)
}

// SystemConnectionOf returns the NatsConnection in a NatsOperator's spec, and reports whether there is one.
func SystemConnectionOf(operator *v1beta1.NatsOperator) (id ID, isNamed bool) {
	ref := operator.Spec.SystemConnectionRef
	return Target(operator, natsv1beta1.KindNatsConnection, ref), ref.Name != ""
}

// Authorize returns a problem unless from may reference to.
func Authorize(ctx context.Context, reader client.Reader, from client.Object, to ID) error {
	referrer := grants.Referrer{Group: v1beta1.GroupVersion.Group, Kind: Of(from).Kind, Namespace: from.GetNamespace()}
	if strings.HasSuffix(referrer.Kind, "Trust") {
		referrer.Group = natsv1beta1.GroupVersion.Group
	}
	referent := grants.Referent{Group: v1beta1.GroupVersion.Group, Kind: to.Kind, Namespace: to.Namespace, Name: to.Name}
	if to.Kind == natsv1beta1.KindNatsConnection {
		referent.Group = natsv1beta1.GroupVersion.Group
	}
	admitted, err := grants.Admitted(ctx, reader, referrer, referent)
	if err != nil {
		return err
	}
	if admitted {
		return nil
	}
	return resource.Waiting(v1beta1.ReasonReferenceNotPermitted,
		"No NatsReferenceGrant in namespace %s admits %s from namespace %s to %s %s.", to.Namespace, referrer.Kind,
		referrer.Namespace, to.Kind, to.Name).With(wait.Do("Create one in that namespace"))
}

// Resolve authorizes a reference and reads its target.
func Resolve(
	ctx context.Context, reader client.Reader, from client.Object, to ID, into client.Object, options ...client.GetOption,
) error {
	if err := Authorize(ctx, reader, from, to); err != nil {
		return err
	}
	err := reader.Get(ctx, to.ObjectKey, into, options...)
	if apierrors.IsNotFound(err) {
		return resource.Waiting(v1beta1.ReasonReferenceNotFound, "%s does not exist.", to).With(wait.Do("Create it"))
	}
	return err
}

// ConfirmDenial returns nil if the API server confirms that from may not reference to. Call it before revoking access.
func ConfirmDenial(ctx context.Context, live client.Reader, from client.Object, to ID) error {
	err := Authorize(ctx, live, from, to)
	if err == nil {
		err = resource.ErrReadAgain // the cache lacks the grant
	}
	return resource.IgnoreProblem(err)
}

// IsDenied reports whether err means that no grant allows a reference.
func IsDenied(err error) bool { return resource.ReasonOf(err) == v1beta1.ReasonReferenceNotPermitted }

// NotSigned returns the problem of waiting for another object.
func NotSigned(id ID) error {
	return resource.Waiting(v1beta1.ReasonPending, "%s is not signed yet.", id).With(id.Inspect(v1beta1.ConditionReady))
}

// CheckHolder returns a problem if holder, which has recorded a public key, keeps it against claimant. If both have
// recorded the key, the older object keeps it.
func CheckHolder(key string, holder, claimant client.Object, claimantRecorded bool) error {
	order := cmp.Or(
		holder.GetCreationTimestamp().Compare(claimant.GetCreationTimestamp().Time),
		cmp.Compare(Of(holder).String(), Of(claimant).String()),
	)
	if Of(holder) == Of(claimant) || (claimantRecorded && order > 0) {
		return nil
	}
	return KeyInUse(key, Of(holder))
}

// KeyInUse returns the problem of a public key that belongs to another object.
func KeyInUse(key string, holder ID) error {
	return resource.Waiting(v1beta1.ReasonPublicKeyInUse, "The key %s belongs to %s.", key, holder).
		With(wait.Do("Use another key"))
}

// Index is the name of the cache index that To, WithKey, NeedingGrantIn and Leaving query.
const Index = "auth"

// To selects the objects that reference id.
func To(id ID) client.MatchingFields { return client.MatchingFields{Index: id.String()} }

// WithKey selects the objects that have recorded a public key.
func WithKey(key string) client.MatchingFields { return client.MatchingFields{Index: "key " + key} }

// NeedingGrantIn selects the objects that depend on the grants of a namespace.
func NeedingGrantIn(namespace string) client.MatchingFields {
	return client.MatchingFields{Index: "grant " + namespace}
}

// Leaving selects the accounts of a NatsOperator that are being deleted.
func Leaving(operator ID) client.MatchingFields {
	return client.MatchingFields{Index: "leaving " + operator.String()}
}

// IndexValues returns the entries of an object in Index.
func IndexValues(object client.Object) (values []string) {
	switch o := object.(type) {
	case *v1beta1.NatsAccount, *v1beta1.NatsSystemAccount:
		// An account depends on its own namespace's grants too, because it revokes the users that they do not admit.
		values = []string{WithKey(View(o).Status.PublicKey)[Index], NeedingGrantIn(o.GetNamespace())[Index]}
		if o.GetDeletionTimestamp() != nil {
			values = append(values, Leaving(View(o).Operator())[Index])
		}
	case *v1beta1.NatsUser:
		values = []string{WithKey(o.Status.PublicKey)[Index]}
	}

	for _, id := range Targets(object) {
		values = append(values, To(id)[Index])
		if id.Namespace != object.GetNamespace() {
			values = append(values, NeedingGrantIn(id.Namespace)[Index])
		}
	}
	return values
}

// Targets returns the objects that an auth or trust object references, and nil for other kinds.
func Targets(object client.Object) []ID {
	switch o := object.(type) {
	case *v1beta1.NatsOperator:
		if connection, isNamed := SystemConnectionOf(o); isNamed {
			return []ID{SystemAccountOf(o), connection}
		}
		return []ID{SystemAccountOf(o)}
	case *v1beta1.NatsAccount, *v1beta1.NatsSystemAccount:
		account := View(o)
		targets := []ID{account.Operator()}
		for _, name := range account.Spec.AuthCallout.AllowedAccounts {
			targets = append(targets, Target(o, v1beta1.KindNatsAccount, natsv1beta1.ObjectReference{Name: string(name)}))
		}

		for _, imported := range account.Spec.Imports {
			if imported.PublicKey == "" {
				targets = append(targets, AccountTarget(o, imported.AccountRef))
			}
		}
		return targets
	case *v1beta1.NatsUser:
		return []ID{AccountTarget(o, o.Spec.AccountRef)}
	case *natsv1beta1.NatsOperatorTrust:
		return []ID{Target(o, v1beta1.KindNatsOperator, o.Spec.OperatorRef)}
	case *natsv1beta1.NatsAccountTrust:
		return []ID{Target(o, v1beta1.KindNatsAccount, o.Spec.AccountRef)}
	}
	return nil
}
