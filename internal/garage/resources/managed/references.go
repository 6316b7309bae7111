package managed

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Reference returns the reference from an object of the given kind to another object.
func Reference(fromKind string, from client.Object, toKind string, to v1beta1.ObjectReference) policy.Reference {
	return policy.Reference{
		FromKind:      fromKind,
		FromNamespace: from.GetNamespace(),
		ToKind:        toKind,
		ToNamespace:   Locate(from, to).Namespace,
		ToName:        to.Name,
	}
}

// Authorize returns a Problem unless the object may refer to the given object.
func (s *Session) Authorize(ctx context.Context, kind string, to v1beta1.ObjectReference) error {
	return s.Check(ctx, Reference(s.kind, s.object, kind, to))
}

// AuthorizeUnmanaged returns a Problem unless the object may use a bucket or key that no object manages. For a
// tenant, a grant must name the ID. The bucketScope Cluster is not enough: narrowing it cannot undo an adoption.
func (s *Session) AuthorizeUnmanaged(ctx context.Context, kind, id string) error {
	ref := Reference(s.kind, s.object, kind, v1beta1.ObjectReference{Namespace: s.Target.Cluster.Namespace, Name: id})
	ref.Unmanaged = true
	return s.Check(ctx, ref)
}

// ReachesAllBuckets reports whether the object is in the GarageCluster's namespace, or has a grant for the cluster with
// the bucketScope Cluster.
func (s *Session) ReachesAllBuckets(ctx context.Context) (bool, error) {
	name := cmp.Or(s.Target.Path...) // the first is that of the object's clusterRef
	cluster := v1beta1.ObjectReference{Namespace: s.Target.Cluster.Namespace, Name: name}
	ref := Reference(s.kind, s.object, v1beta2.KindGarageCluster, cluster)
	ref.WithAllBuckets = true
	err := s.Check(ctx, ref)
	return err == nil, resource.IgnoreProblem(err)
}

// Check returns a Problem if the reference crosses namespaces and no grant allows it.
func (s *Session) Check(ctx context.Context, ref policy.Reference) error {
	if ref.FromNamespace == ref.ToNamespace {
		return nil
	}

	// Listing only the target namespace would fail if it is not watched. A tenant could use that to block revocations.
	var grants v1beta1.GarageReferenceGrantList
	if err := s.Client.List(ctx, &grants, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("listing GarageReferenceGrants: %w", err)
	}

	isAllowed := func(ref policy.Reference) (bool, error) {
		return anyAllows(grants.Items, func(grant *v1beta1.GarageReferenceGrant) (bool, error) {
			return s.Allows(ctx, grant, ref)
		})
	}
	if allowed, err := isAllowed(ref); allowed || err != nil {
		return err
	}

	remedy := "Create the grant, or remove the reference"
	if ref.ToKind == v1beta2.KindGarageCluster { // spec.clusterRef is required and immutable
		remedy = "Create the grant"
	}
	declared := DeclaredReferences(s.object)
	if !slices.Contains(declared, ref) {
		return notPermitted(ref).With(wait.Do(remedy))
	}

	denied := lists.Filter(declared, func(other policy.Reference) bool { // so that one edit fixes all
		allowed, err := isAllowed(other)
		return !allowed && err == nil
	})
	return notPermitted(denied...).With(wait.Do(remedy+". To print its manifest, run", "kubectl", "holdfast", "status",
		wait.KindOf(s.object)+"/"+s.object.GetName(), "-n", s.object.GetNamespace()))
}

func notPermitted(denied ...policy.Reference) *resource.Problem {
	return resource.Waiting(v1beta1.ReasonReferenceNotPermitted, "%s", DescribeDenied(denied))
}

// Allows reports whether one grant allows the reference. It reads each namespace at most once per reconcile.
func (s *Session) Allows(ctx context.Context, grant *v1beta1.GarageReferenceGrant, ref policy.Reference) (bool, error) {
	return policy.Allows(grant, ref, func() (labels.Set, error) {
		if set, known := s.namespaceLabels[ref.FromNamespace]; known {
			return set, nil
		}
		var namespace corev1.Namespace
		if err := s.Live.Get(ctx, client.ObjectKey{Name: ref.FromNamespace}, &namespace); err != nil {
			return nil, fmt.Errorf("reading the labels of namespace %s: %w", ref.FromNamespace, err)
		}
		if s.namespaceLabels == nil {
			s.namespaceLabels = map[string]labels.Set{}
		}
		s.namespaceLabels[ref.FromNamespace] = namespace.Labels
		return namespace.Labels, nil
	})
}

// InCluster reports whether another object's clusterRef leads to the connected cluster. An ID in a status means nothing
// otherwise: a tenant can point its own GarageCluster at a server that reports any ID.
func (s *Session) InCluster(ctx context.Context, other client.Object, cluster v1beta1.ObjectReference) bool {
	name := Locate(other, cluster)
	if name == client.ObjectKeyFromObject(s.Target.Cluster) {
		return true
	}
	target, err := connect.Find(ctx, s.Client, name)
	return err == nil && target.Cluster.UID == s.Target.Cluster.UID
}

// ListBuckets returns the matching GarageBuckets of the connected cluster, sorted by name. They must not be modified.
func (s *Session) ListBuckets(ctx context.Context, matching client.ListOption) ([]v1beta1.GarageBucket, error) {
	var list v1beta1.GarageBucketList
	if err := s.Client.List(ctx, &list, matching, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("listing GarageBuckets: %w", err)
	}

	slices.SortFunc(list.Items, func(a, b v1beta1.GarageBucket) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Namespace, b.Namespace))
	})

	return slices.DeleteFunc(list.Items, func(bucket v1beta1.GarageBucket) bool {
		return !s.InCluster(ctx, &bucket, bucket.Spec.ClusterRef)
	}), nil
}
