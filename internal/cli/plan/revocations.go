package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	garagemanaged "github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// A tenant is a kind in a namespace, or in all, whose references a grant admits.
type tenant struct{ kind, namespace string }

// actingAs has the further kinds whose references need a grant from another kind.
var actingAs = map[string][]string{
	backupv1alpha1.KindBackup:   {backupv1alpha1.KindSchedule},
	garagev1beta1.KindGarageKey: {backupv1alpha1.KindSchedule, backupv1alpha1.KindRestore, backupv1alpha1.KindCopy},
}

// tenantsOf returns the tenants of a grant, and none for other kinds.
func tenantsOf(grant client.Object) (all []tenant) {
	add := func(kind, namespace string) {
		for _, acting := range append([]string{kind}, actingAs[kind]...) {
			if next := (tenant{kind: acting, namespace: namespace}); !slices.Contains(all, next) {
				all = append(all, next)
			}
		}
	}

	switch grant := grant.(type) {
	case *natsv1beta1.NatsReferenceGrant:
		for _, from := range grant.Spec.From {
			add(from.Kind, from.Namespace)
		}
	case *garagev1beta1.GarageReferenceGrant:
		for _, from := range grant.Spec.From {
			add(from.Kind, cmp.Or(from.Namespace, metav1.NamespaceAll)) // a selector can match any namespace
		}
	}
	return all
}

// previewRevocations names the existing objects that the stored grant admits, and that no grant admits after the
// commit. It returns no steps for other kinds.
func (p Planner) previewRevocations(ctx context.Context, grant client.Object) (steps preview.Steps) {
	var credentials loss.Loss
	for _, t := range tenantsOf(grant) {
		objects, err := p.listTenant(ctx, t)
		if err != nil {
			steps.Fail(fmt.Errorf("the objects that use the grant cannot be listed: %w", err))
		}

		for _, object := range objects {
			isRevoked, err := p.losesReference(ctx, object)
			if err != nil {
				steps.Fail(fmt.Errorf("the grants cannot be compared: %w", err))
				break
			}
			if !isRevoked {
				continue
			}

			name := client.ObjectKeyFromObject(object).String()
			steps.Add(preview.Revoke, "no grant admits a reference that is in use", t.kind+" "+name)
			if user, isUser := object.(*natsauth.NatsUser); isUser && user.Status.PublicKey != "" {
				credentials = append(credentials, loss.Whole("the credentials of NatsUser", name))
			}
		}
	}

	steps.Discard("the grant no longer admits the user, and a revert issues new credentials", credentials)
	return withDistinctTargets(steps)
}

// listTenant returns the tenant's existing objects, with the edits of the commit. They must not be modified.
func (p Planner) listTenant(ctx context.Context, t tenant) (objects []client.Object, err error) {
	kind, isKnown := lists.Lookup(kube.Kinds(), func(kind schema.GroupVersionKind) bool { return kind.Kind == t.kind })
	if !isKnown {
		return nil, nil
	}

	empty, _ := kube.Scheme.New(kind.GroupVersion().WithKind(kind.Kind + "List")) // every kind has a list
	list := empty.(client.ObjectList)
	if err := p.applied(nil).List(ctx, list, client.InNamespace(t.namespace)); err != nil {
		if meta.IsNoMatchError(err) { // its operator is not installed
			return nil, nil
		}
		return nil, err
	}

	err = meta.EachListItem(list, func(item runtime.Object) error {
		if object := item.(client.Object); object.GetResourceVersion() != "" {
			objects = append(objects, object)
		}
		return nil
	})
	return objects, err
}

// losesReference reports whether the commit's grants refuse the object something that the stored grants allow.
func (p Planner) losesReference(ctx context.Context, object client.Object) (bool, error) {
	before, beforeErr := p.findRefusals(ctx, p.Session.Client, object)
	after, afterErr := p.findRefusals(ctx, overlay{Client: p.Session.Client, commit: p.commit}, object)
	isNew := func(refusal string) bool { return !slices.Contains(before, refusal) }
	return slices.ContainsFunc(after, isNew), cmp.Or(beforeErr, afterErr)
}

// findRefusals identifies each reference of the object that the grants which c reads do not allow.
func (p Planner) findRefusals(ctx context.Context, c client.Client, object client.Object) ([]string, error) {
	denied, refusals, err := authorize(ctx, c, object)
	if len(denied) > 0 { // one message has them all
		refusals = lists.Map(denied, func(ref policy.Reference) string { return fmt.Sprint(ref) })
	}

	previewed, previewedErr := splitResults(authorizeNATS(ctx, c, object, p.previewedReferences(ctx, object)))
	refusals = append(refusals, previewed...)
	err = cmp.Or(err, previewedErr)

	if key, isKey := object.(*garagev1beta1.GarageKey); isKey {
		buckets, bucketsErr := p.findDeniedBuckets(ctx, c, key)
		return append(refusals, buckets...), cmp.Or(err, bucketsErr)
	}
	return refusals, err
}

// previewedReferences returns the references that authorize leaves to the object's own preview.
func (p Planner) previewedReferences(ctx context.Context, object client.Object) []reference {
	switch object := object.(type) {
	case *natscluster.NatsCluster:
		return referencesOfCluster(object)
	case *natsjetstream.NatsStream, *natsjetstream.NatsKeyValue, *natsjetstream.NatsObjectStore:
		return []reference{toConnection(managed.View(object).ConnectionRef)}
	case *natsjetstream.NatsConsumer:
		view := managed.View(object)
		stream := &natsjetstream.NatsStream{}
		connection := view.ConnectionRef
		key := view.StreamRef.KeyFrom(object.Namespace)
		if connection.Name == "" && p.Session.Get(ctx, key, stream) == nil { // it uses the connection of its stream
			connection = stream.Spec.ConnectionRef
			connection.Namespace = connection.NamespaceFrom(stream.Namespace)
		}
		return []reference{toConnection(connection), {ObjectReference: view.StreamRef, target: stream}}
	}
	return nil
}

// findDeniedBuckets returns the IDs of the buckets that a tenant's key has permissions on, and that no grant shares
// with it. Its spec may name those by alias or ID, or not at all.
func (p Planner) findDeniedBuckets(
	ctx context.Context, c client.Reader, key *garagev1beta1.GarageKey,
) (ids []string, err error) {
	to := func(kind string, ref garagev1beta1.ObjectReference) policy.Reference {
		return garagemanaged.Reference(garagev1beta1.KindGarageKey, key, kind, ref)
	}
	everyBucket := to(v1beta2.KindGarageCluster, key.Spec.ClusterRef)
	everyBucket.WithAllBuckets = true
	if everyBucket.ToNamespace == key.Namespace || len(key.Status.ManagedGrants) == 0 {
		return nil, nil
	}
	if denied, err := garagemanaged.Denied(ctx, c, []policy.Reference{everyBucket}); len(denied) == 0 {
		return nil, err
	}

	var buckets garagev1beta1.GarageBucketList
	if err := p.Session.List(ctx, &buckets, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	for _, entry := range key.Status.ManagedGrants {
		ref := to(garagev1beta1.KindGarageBucket,
			garagev1beta1.ObjectReference{Namespace: everyBucket.ToNamespace, Name: entry.BucketID})
		ref.Unmanaged = true
		isManager := func(bucket garagev1beta1.GarageBucket) bool { return bucket.Status.BucketID == entry.BucketID }
		if manager := lists.Find(buckets.Items, isManager); manager != nil {
			ref = to(ref.ToKind, garagev1beta1.ObjectReference{Namespace: manager.Namespace, Name: manager.Name})
		}
		if ref.ToNamespace == key.Namespace {
			continue
		}

		denied, err := garagemanaged.Denied(ctx, c, []policy.Reference{ref})
		if err != nil {
			return nil, err
		}
		if len(denied) > 0 {
			ids = append(ids, entry.BucketID)
		}
	}
	return ids, nil
}
