package controller

import (
	"cmp"
	"context"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/grants"
)

// An objectID identifies an object of any kind.
type objectID struct {
	kind string
	client.ObjectKey
}

// String returns "Kind namespace/name".
func (id objectID) String() string { return id.kind + " " + id.ObjectKey.String() }

func idOf(object client.Object) objectID {
	return objectID{reflect.TypeOf(object).Elem().Name(), client.ObjectKeyFromObject(object)}
}

// target returns the object that a reference in from names.
func target(from client.Object, kind string, ref natsv1beta1.ObjectReference) objectID {
	return objectID{kind, client.ObjectKey{Namespace: ref.NamespaceFrom(from.GetNamespace()), Name: ref.Name}}
}

func accountTarget(from client.Object, ref v1beta1.AccountReference) objectID {
	return target(from, string(ref.Kind), ref.ObjectReference)
}

func systemAccountOf(operator *v1beta1.NatsOperator) objectID {
	return target(operator, v1beta1.KindNatsSystemAccount, operator.Spec.SystemAccountRef)
}

// authorize returns a blocked.Error unless from may reference to.
func (r *reconciler) authorize(ctx context.Context, reader client.Reader, from client.Object, to objectID) error {
	gvk, err := r.client.GroupVersionKindFor(from)
	if err != nil {
		return err
	}
	referrer := grants.Referrer{Group: gvk.Group, Kind: gvk.Kind, Namespace: from.GetNamespace()}
	referent := grants.Referent{Group: v1beta1.GroupVersion.Group, Kind: to.kind, Namespace: to.Namespace, Name: to.Name}
	if admitted, err := grants.Admitted(ctx, reader, referrer, referent); err != nil || admitted {
		return err
	}
	return blocked.Errorf(v1beta1.ReasonReferenceNotPermitted,
		"No NatsReferenceGrant in namespace %s admits %s from namespace %s to %s %s. Create one in that namespace.",
		to.Namespace, gvk.Kind, from.GetNamespace(), to.kind, to.Name)
}

// resolve authorizes a reference and reads its target from the cache.
func (r *reconciler) resolve(
	ctx context.Context, from client.Object, to objectID, into client.Object, options ...client.GetOption,
) error {
	if err := r.authorize(ctx, r.client, from, to); err != nil {
		return err
	}
	err := r.client.Get(ctx, to.ObjectKey, into, options...)
	if apierrors.IsNotFound(err) {
		return blocked.Errorf(v1beta1.ReasonReferenceNotFound, "%s does not exist. Create it.", to)
	}
	return err
}

// confirmDenial returns nil if the API server confirms that from may not reference to. Call it before revoking access.
func (r *reconciler) confirmDenial(ctx context.Context, from client.Object, to objectID) error {
	err := r.authorize(ctx, r.live, from, to)
	if err == nil {
		return errRetry
	}
	return blocked.Ignore(err)
}

func isDenied(err error) bool { return blocked.Reason(err) == v1beta1.ReasonReferenceNotPermitted }

func isDeleting(object client.Object) bool { return !object.GetDeletionTimestamp().IsZero() }

// outranks reports whether holder, which has recorded a public key, keeps it against claimant. If both have recorded
// the key, the older object keeps it.
func outranks(holder, claimant client.Object, claimantRecorded bool) bool {
	order := cmp.Or(
		holder.GetCreationTimestamp().Compare(claimant.GetCreationTimestamp().Time),
		cmp.Compare(idOf(holder).String(), idOf(claimant).String()),
	)
	return idOf(holder) != idOf(claimant) && (!claimantRecorded || order < 0)
}

func keyInUse(key string, holder objectID) error {
	return blocked.Errorf(v1beta1.ReasonPublicKeyInUse, "The key %s belongs to %s. Use another key.", key, holder)
}

// indexName is the cache index that finds objects by what they reference, by the namespaces whose grants they need, and
// by their recorded public key.
const indexName = "auth"

func referencing(id objectID) client.MatchingFields {
	return client.MatchingFields{indexName: id.String()}
}

func withKey(publicKey string) client.MatchingFields {
	return client.MatchingFields{indexName: "key " + publicKey}
}

func needingGrantIn(namespace string) client.MatchingFields {
	return client.MatchingFields{indexName: "grant " + namespace}
}

func indexValues(object client.Object) []string {
	var values []string
	var targets []objectID
	switch o := object.(type) {
	case *v1beta1.NatsOperator:
		targets = append(targets, systemAccountOf(o))
	case *v1beta1.NatsAccount, *v1beta1.NatsSystemAccount:
		view := viewAccount(o)
		values, targets = append(values, withKey(view.status.PublicKey)[indexName]), append(targets, view.operatorID())
		values = append(values, needingGrantIn(o.GetNamespace())[indexName]) // the grants of its users
		for _, imported := range view.spec.Imports {
			targets = append(targets, accountTarget(o, imported.AccountRef))
		}
	case *v1beta1.NatsUser:
		values = append(values, withKey(o.Status.PublicKey)[indexName])
		targets = append(targets, accountTarget(o, o.Spec.AccountRef))
	case *natsv1beta1.NatsOperatorTrust:
		targets = append(targets, target(o, v1beta1.KindNatsOperator, o.Spec.OperatorRef))
	case *natsv1beta1.NatsAccountTrust:
		targets = append(targets, target(o, v1beta1.KindNatsAccount, o.Spec.AccountRef))
	}
	for _, id := range targets {
		values = append(values, referencing(id)[indexName])
		if id.Namespace != object.GetNamespace() {
			values = append(values, needingGrantIn(id.Namespace)[indexName])
		}
	}
	return values
}
