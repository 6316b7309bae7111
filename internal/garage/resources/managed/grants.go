package managed

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// DeclaredReferences returns the distinct references to objects in other namespaces in the spec of a GarageKey or
// GarageBucket. It returns none for other kinds.
func DeclaredReferences(object runtime.Object) (references []policy.Reference) {
	add := func(ref policy.Reference) {
		if ref.FromNamespace != ref.ToNamespace && !slices.Contains(references, ref) {
			references = append(references, ref)
		}
	}

	switch from := object.(type) {
	case *v1beta1.GarageKey:
		add(Reference(v1beta1.KindGarageKey, from, v1beta2.KindGarageCluster, from.Spec.ClusterRef))
		for _, entry := range from.Spec.BucketPermissions {
			if entry.BucketRef != nil {
				add(Reference(v1beta1.KindGarageKey, from, v1beta1.KindGarageBucket, *entry.BucketRef))
			}
		}
	case *v1beta1.GarageBucket:
		add(Reference(v1beta1.KindGarageBucket, from, v1beta2.KindGarageCluster, from.Spec.ClusterRef))
		for _, entry := range from.Spec.KeyPermissions {
			add(Reference(v1beta1.KindGarageBucket, from, v1beta1.KindGarageKey, entry.KeyRef))
		}
	}
	return references
}

// Denied returns the references that no grant allows. It is for the plugin, and reads only the namespaces concerned.
func Denied(ctx context.Context, reader client.Reader, references []policy.Reference) ([]policy.Reference, error) {
	var denied []policy.Reference
	for _, ref := range references {
		var grants v1beta1.GarageReferenceGrantList
		if err := reader.List(ctx, &grants, client.InNamespace(ref.ToNamespace)); err != nil {
			return nil, err
		}

		namespaceLabels := func() (labels.Set, error) {
			var namespace corev1.Namespace
			err := reader.Get(ctx, client.ObjectKey{Name: ref.FromNamespace}, &namespace)
			return namespace.Labels, err
		}
		allowed, err := anyAllows(grants.Items, func(grant *v1beta1.GarageReferenceGrant) (bool, error) {
			return policy.Allows(grant, ref, namespaceLabels)
		})
		if err != nil {
			return nil, err
		}
		if !allowed {
			denied = append(denied, ref)
		}
	}
	return denied, nil
}

func anyAllows(
	grants []v1beta1.GarageReferenceGrant, allows func(*v1beta1.GarageReferenceGrant) (bool, error),
) (bool, error) {
	for i := range grants {
		if allowed, err := allows(&grants[i]); allowed || err != nil {
			return allowed, err
		}
	}
	return false, nil
}

// byNamespace groups references of one object by the namespace that they lead to.
func byNamespace(references []policy.Reference) [][]policy.Reference {
	namespaces := lists.Unique(lists.Map(references, func(ref policy.Reference) string { return ref.ToNamespace }))
	return lists.Map(namespaces, func(namespace string) []policy.Reference {
		return lists.Filter(references, func(ref policy.Reference) bool { return ref.ToNamespace == namespace })
	})
}

// DescribeDenied returns the message for the references of one object that no grant allows.
func DescribeDenied(denied []policy.Reference) string {
	needs := lists.Map(byNamespace(denied), func(refs []policy.Reference) string {
		targets := lists.Map(refs, func(ref policy.Reference) string {
			return fmt.Sprintf("{kind: %s, name: %s}", ref.ToKind, ref.ToName)
		})
		return fmt.Sprintf("Namespace %s needs a GarageReferenceGrant from {kind: %s, namespace: %s} to %s",
			refs[0].ToNamespace, refs[0].FromKind, refs[0].FromNamespace, msgfmt.Names(targets))
	})
	return "The reference is not permitted. " + strings.Join(needs, ". ") + "."
}

// GrantManifests returns the GarageReferenceGrants that allow exactly these references of one object, as YAML. Each
// name ends with a digest of the references, so that applying one replaces no other grant.
func GrantManifests(references []policy.Reference) string {
	const digestLength = 6
	return strings.Join(lists.Map(byNamespace(references), func(refs []policy.Reference) string {
		first := refs[0]
		manifest := fmt.Sprintf(grantTemplate, v1beta1.GroupVersion, first.FromNamespace, digest.Of(refs)[:digestLength],
			first.ToNamespace, first.FromKind)
		targets := lists.Map(refs, func(ref policy.Reference) string {
			return fmt.Sprintf("    - {kind: %s, name: %q}\n", ref.ToKind, ref.ToName)
		})
		return manifest + strings.Join(targets, "")
	}), "---\n")
}

const grantTemplate = `apiVersion: %[1]s
kind: GarageReferenceGrant
metadata:
  name: %[2]s-%[3]s
  namespace: %[4]q
spec:
  from:
    - {kind: %[5]s, namespace: %[2]q}
  to:
`
