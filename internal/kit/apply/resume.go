package apply

import (
	"context"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// Inherited reports whether live was last written for an earlier incarnation of resource, or by a restore tool. Matches
// is then false whatever its content.
func (a *Applier) Inherited(resource, live client.Object) bool {
	reference := fieldpath.MakePathOrDie("metadata", "ownerReferences",
		fieldpath.KeyByFields("uid", string(resource.GetUID())))
	return !slices.ContainsFunc(live.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		set, err := Fields(entry)
		return entry.Manager == a.Owner && err == nil && set.Has(reference)
	})
}

// Resume applies desired over an Inherited object if a dry run shows that its spec stays the same, so that Matches is
// true again without a restart. It then updates live, which must be resource's own.
func (a *Applier) Resume(ctx context.Context, resource, desired, live client.Object) error {
	want, err := a.render(resource, desired)
	if err != nil {
		return err
	}

	if err := want.keepClaimsOf(live); err != nil {
		return err
	}

	body := want.at(live.GetUID(), live.GetResourceVersion())
	next, err := a.serverSideApply(ctx, want, body, client.DryRunAll, client.DisableReadYourWritesConsistency)
	if err != nil {
		return err
	}
	if !sameSpec(live, next) {
		return nil
	}

	next, err = a.serverSideApply(ctx, want, body)
	if err != nil {
		return err
	}

	reflect.ValueOf(live).Elem().Set(reflect.ValueOf(next).Elem()) // *live = *next
	return nil
}

func sameSpec(a, b client.Object) bool {
	first, errA := toFields(a)
	second, errB := toFields(b)
	return errA == nil && errB == nil && reflect.DeepEqual(first["spec"], second["spec"])
}

// Intact is like Owns, but also accepts a field that a restore tool wrote together with the digest annotation.
func (a *Applier) Intact(live client.Object, section, key string) bool {
	if a.Owns(live, section, key) {
		return true
	}
	digest := fieldpath.MakePathOrDie("metadata", "annotations", a.DigestAnnotation)
	return slices.ContainsFunc(live.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		set, err := Fields(entry)
		return err == nil && set.Has(digest) && set.Has(fieldpath.MakePathOrDie(section, key))
	})
}
