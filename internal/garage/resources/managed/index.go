package managed

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

// A link names something that buckets and keys can have in common. A change to one reconciles the objects of the other
// kind that share a link with it.
const (
	linkIndex = "links"

	linkBucket     = "bucket:"
	linkBucketID   = "bucket-id:"
	linkAlias      = "alias:"
	linkDeclared   = "declared-alias:"
	linkHostname   = "hostname:"
	linkAllBuckets = "all-buckets:"
	linkKey        = "key:"
	linkKeyID      = "key-id:"
)

// WithBucketID selects the GarageBuckets that manage a bucket.
func WithBucketID(id string) client.ListOption { return linked(linkBucketID + id) }

// WithBucketName selects a GarageBucket by namespace and name.
func WithBucketName(name client.ObjectKey) client.ListOption {
	return linked(linkBucket + name.String())
}

// WithAlias selects the GarageBuckets whose bucket has a global alias.
func WithAlias(alias string) client.ListOption { return linked(linkAlias + alias) }

// DeclaringAlias selects the GarageBuckets whose spec asks for a global alias.
func DeclaringAlias(alias string) client.ListOption { return linked(linkDeclared + alias) }

// WithHostname selects the GarageBuckets that route a host to their website.
func WithHostname(host string) client.ListOption { return linked(linkHostname + host) }

// WithKeyID selects the GarageKeys that manage a key.
func WithKeyID(id string) client.ListOption { return linked(linkKeyID + id) }

// ForAllBucketsOf selects the GarageKeys of a namespace that have spec.allBuckets.
func ForAllBucketsOf(namespace string) client.ListOption { return linked(linkAllBuckets + namespace) }

// ReferringToKey selects the GarageBuckets with a permission or local alias for a GarageKey.
func ReferringToKey(name client.ObjectKey) client.ListOption { return linked(linkKey + name.String()) }

func linked(link string) client.ListOption { return client.MatchingFields{linkIndex: link} }

// AddIndexes registers the cache indexes that the reconcilers need.
func AddIndexes(ctx context.Context, indexer client.FieldIndexer) error {
	bucketsErr := indexer.IndexField(ctx, &v1beta1.GarageBucket{}, linkIndex, links)
	keysErr := indexer.IndexField(ctx, &v1beta1.GarageKey{}, linkIndex, links)
	return errors.Join(bucketsErr, keysErr)
}

func links(object client.Object) []string {
	var all []string
	switch o := object.(type) {
	case *v1beta1.GarageBucket:
		all = bucketLinks(o)
	case *v1beta1.GarageKey:
		all = keyLinks(o)
	}
	return slices.DeleteFunc(all, func(link string) bool { return strings.HasSuffix(link, ":") }) // unset fields
}

func bucketLinks(bucket *v1beta1.GarageBucket) []string {
	all := []string{
		linkBucket + client.ObjectKeyFromObject(bucket).String(),
		linkBucketID + bucket.Status.BucketID,
		linkAlias + bucket.Status.GlobalAlias,
		linkDeclared + cmp.Or(bucket.Spec.GlobalAlias, bucket.Name),
		linkAllBuckets + bucket.Namespace,
		linkAllBuckets + bucket.Spec.ClusterRef.Namespace,
	}

	for _, host := range ptr.Deref(bucket.Status.WebsiteExposure, v1beta1.WebsiteExposureStatus{}).Hostnames {
		all = append(all, linkHostname+host)
	}

	for key := range DeclaredAccess(bucket) {
		all = append(all, linkKey+key.String())
	}
	return all
}

func keyLinks(key *v1beta1.GarageKey) []string {
	all := []string{linkKey + client.ObjectKeyFromObject(key).String()}
	for _, id := range KeyIDs(key) {
		all = append(all, linkKeyID+id)
	}
	if key.Spec.AllBuckets != nil {
		all = append(all, linkAllBuckets+key.Namespace)
	}

	for _, entry := range key.Spec.BucketPermissions {
		all = append(all, linkBucketID+entry.BucketID, linkAlias+entry.GlobalAlias)
		if entry.BucketRef != nil {
			all = append(all, linkBucket+Locate(key, *entry.BucketRef).String())
		}
	}
	return all
}

// KeyIDs returns the access key IDs that a GarageKey manages. There are two during a rotation.
func KeyIDs(key *v1beta1.GarageKey) []string {
	ids := []string{key.Status.AccessKeyID, ptr.Deref(key.Status.PreviousKey, v1beta1.PreviousKey{}).AccessKeyID}
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" })
}

// DeclaredAccess returns the permissions and local aliases that a GarageBucket declares, by GarageKey.
func DeclaredAccess(bucket *v1beta1.GarageBucket) map[client.ObjectKey][]v1beta1.BucketAccess {
	declared := map[client.ObjectKey][]v1beta1.BucketAccess{}
	id := bucket.Status.BucketID
	for _, entry := range bucket.Spec.KeyPermissions {
		key := Locate(bucket, entry.KeyRef)
		declared[key] = append(declared[key], v1beta1.BucketAccess{BucketID: id, Permissions: entry.Permissions})
	}

	for _, entry := range bucket.Spec.LocalAliases {
		key := client.ObjectKey{Namespace: bucket.Namespace, Name: entry.KeyRef}
		declared[key] = append(declared[key], v1beta1.BucketAccess{BucketID: id, LocalAliases: []string{entry.Alias}})
	}
	return declared
}

// EnqueueLinked returns a handler that enqueues the objects of list's kind that share a link with the changed object.
func (e Env) EnqueueLinked(list client.ObjectList) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, changed client.Object) []reconcile.Request {
		return e.Linked(ctx, list, changed)
	})
}

// Linked returns a request for each object of list's kind that shares a link with the given object.
func (e Env) Linked(ctx context.Context, list client.ObjectList, object client.Object) (all []reconcile.Request) {
	for _, link := range links(object) {
		all = append(all, e.Requests(ctx, list, linked(link))...)
	}
	return all
}

// EnqueueAll returns a handler that enqueues every object of list's kind.
func (e Env) EnqueueAll(list client.ObjectList) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) []reconcile.Request {
		return e.Requests(ctx, list, client.InNamespace(metav1.NamespaceAll))
	})
}

// Requests returns a request for each matching object. It ignores errors, because a resync makes up for a missed event.
func (e Env) Requests(ctx context.Context, empty client.ObjectList, matching client.ListOption) []reconcile.Request {
	list := empty.DeepCopyObject().(client.ObjectList)
	_ = e.Client.List(ctx, list, matching, client.UnsafeDisableDeepCopy)
	return manager.Requests(list)
}

// SpecChanges limits a watch to changes outside the status.
var SpecChanges = builder.WithPredicates(manager.IgnoreStatusUpdates)

// Moves selects the events after which the clients of a GarageCluster need another address.
var Moves = builder.WithPredicates(predicate.Funcs{
	CreateFunc: func(event.CreateEvent) bool { return false },
	DeleteFunc: func(event.DeleteEvent) bool { return false },
	UpdateFunc: func(e event.UpdateEvent) bool {
		before, _ := connect.Endpoints(e.ObjectOld.(*v1beta2.GarageCluster))
		after, _ := connect.Endpoints(e.ObjectNew.(*v1beta2.GarageCluster))
		return before != after
	},
})

// Edits is SpecChanges for a controller's own kind, whose finalizer needs no further reconcile.
var Edits = builder.WithPredicates(manager.IgnoreStatusUpdates, manager.IgnoreFirstFinalizer)
