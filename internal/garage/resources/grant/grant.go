// Package grant reports which objects use a GarageReferenceGrant. Authorization never depends on this status.
package grant

import (
	"cmp"
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	all := env.EnqueueAll(&v1beta1.GarageReferenceGrantList{})
	watches := builder.ControllerManagedBy(mgr).
		For(&v1beta1.GarageReferenceGrant{}, managed.SpecChanges).
		Watches(&v1beta1.GarageBucket{}, all, managed.SpecChanges).
		Watches(&v1beta1.GarageKey{}, all, managed.SpecChanges)
	return managed.Complete(watches, options, env, managed.Kind[*v1beta1.GarageReferenceGrant]{
		Kind: resource.Kind[*v1beta1.GarageReferenceGrant]{
			Name:   v1beta1.KindGarageReferenceGrant,
			Object: &v1beta1.GarageReferenceGrant{},
		},
		Sync: sync,
	})
}

func sync(ctx context.Context, s *managed.Session, grant *v1beta1.GarageReferenceGrant) error {
	all, err := listReferences(ctx, s.Client)
	if err != nil {
		return err
	}

	var users []v1beta1.GrantUser
	for _, ref := range all {
		allowed, err := s.Allows(ctx, grant, ref.Reference)
		if err != nil {
			return err
		}
		if allowed {
			user := v1beta1.ObjectReference{Namespace: ref.FromNamespace, Name: ref.fromName}
			users = append(users, v1beta1.GrantUser{Kind: ref.FromKind, ObjectReference: user})
		}
	}

	slices.SortFunc(users, func(a, b v1beta1.GrantUser) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})

	grant.Status.InUseBy = managed.Listed(slices.Compact(users))
	if len(users) > 0 {
		s.SetCondition(v1beta1.ConditionInUse, true, v1beta1.ReasonReferenced, "See status.inUseBy.")
	} else {
		s.SetCondition(v1beta1.ConditionInUse, false, v1beta1.ReasonUnreferenced, "No object uses the grant.")
	}

	message := "The grant is valid."
	for i, from := range grant.Spec.From {
		if from.Kind == v1beta1.KindGarageAdminToken {
			message = "The grant is valid. Its entries for GarageAdminToken have no effect: a token cannot cross namespaces."
		}
		if _, err := metav1.LabelSelectorAsSelector(from.NamespaceSelector); err != nil {
			return resource.Stalled(v1beta1.ReasonInvalidSpec, "spec.from[%d].namespaceSelector allows nothing: %v", i, err).
				With(wait.EditSpec("Correct the spec"))
		}
	}

	if len(grant.Spec.To) == 0 {
		message += " Without spec.to it shares every GarageBucket, and cannot be created again. Its equivalent is to: " +
			v1beta1.ImplicitGrantTargets
	}
	s.SetCondition(v1beta1.ConditionReady, true, v1beta1.ReasonSynced, message)
	return nil
}

type reference struct {
	policy.Reference
	fromName string
}

// references collects cross-namespace references.
type references []reference

func (r *references) addDeclared(from client.Object) {
	for _, ref := range managed.DeclaredReferences(from) {
		*r = append(*r, reference{Reference: ref, fromName: from.GetName()})
	}
}

func (r *references) add(kind string, from client.Object, toKind string, to v1beta1.ObjectReference) {
	if ref := managed.Reference(kind, from, toKind, to); ref.FromNamespace != ref.ToNamespace {
		*r = append(*r, reference{Reference: ref, fromName: from.GetName()})
	}
}

func (r *references) addUnmanaged(kind string, from client.Object, toKind, clusterNamespace, id string) {
	ref := managed.Reference(kind, from, toKind, v1beta1.ObjectReference{Namespace: clusterNamespace, Name: id})
	ref.Unmanaged = true
	if id != "" && ref.FromNamespace != ref.ToNamespace {
		*r = append(*r, reference{Reference: ref, fromName: from.GetName()})
	}
}

// listReferences returns the cross-namespace references of all GarageBuckets and GarageKeys.
func listReferences(ctx context.Context, reader client.Reader) (references, error) {
	const bucketKind, keyKind = v1beta1.KindGarageBucket, v1beta1.KindGarageKey
	var (
		buckets v1beta1.GarageBucketList
		keys    v1beta1.GarageKeyList
		all     references
	)

	bucketsErr := reader.List(ctx, &buckets, client.UnsafeDisableDeepCopy)
	keysErr := reader.List(ctx, &keys, client.UnsafeDisableDeepCopy)

	managers := map[string]v1beta1.ObjectReference{}
	for _, bucket := range buckets.Items {
		managers[bucket.Status.BucketID] = v1beta1.ObjectReference{Namespace: bucket.Namespace, Name: bucket.Name}
		all.addDeclared(&bucket)
		all.addUnmanaged(bucketKind, &bucket, bucketKind, bucket.Spec.ClusterRef.Namespace, bucket.Spec.BucketID)
	}

	for _, key := range keys.Items {
		all.addDeclared(&key)
		all.addUnmanaged(keyKind, &key, keyKind, key.Spec.ClusterRef.Namespace, key.Status.AccessKeyID)
		for _, entry := range key.Status.ManagedGrants { // covers references by ID and alias
			all.add(keyKind, &key, bucketKind, managers[entry.BucketID])
			all.addUnmanaged(keyKind, &key, bucketKind, key.Spec.ClusterRef.Namespace, entry.BucketID)
		}
	}
	return all, errors.Join(bucketsErr, keysErr)
}
