package key

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A declaration is the access that a key should have. It omits references that are denied or lead nowhere, which
// revokes them.
type declaration struct {
	access policy.Access
	// undecided is the journalled access that an unresolved reference may still declare.
	undecided policy.Access
	// vouchers has, by bucket ID, the GarageBuckets whose status the access relies on.
	vouchers map[string][]*v1beta1.GarageBucket
	// bucketName is the bucket for the key's Secret.
	bucketName string
	// websiteURL is that of the first bucketRef, and nil until that is resolved.
	websiteURL *string
	// required lists the IDs of the buckets that the key's own spec names.
	required []string
	// listedBy has the IDs of the buckets whose GarageBucket names the key.
	listedBy []string
	// matched is the number of buckets that spec.allBuckets covers.
	matched int
	// isBucketQueued is true if a bucketRef names a GarageBucket that has had no reconcile yet.
	isBucketQueued bool
	// blocked is the first denied or missing reference, and failed is the first error.
	blocked, failed error
}

// obsolete returns the journalled access that is known to be no longer declared.
func (d declaration) obsolete(key *v1beta1.GarageKey) policy.Access {
	return policy.AccessOf(key.Status.ManagedGrants...).Without(d.access).Without(d.undecided)
}

// journal returns the declared access, and the journalled access that is still undecided.
func (d declaration) journal(key *v1beta1.GarageKey) []v1beta1.BucketAccess {
	kept := policy.AccessOf(key.Status.ManagedGrants...).Without(d.obsolete(key))
	return policy.AccessOf(append(kept.List(), d.access.List()...)...).List()
}

// rely returns the ID in a GarageBucket's status, and has it checked before any access is granted.
func (d *declaration) rely(bucket *v1beta1.GarageBucket) string {
	id := bucket.Status.BucketID
	d.vouchers[id] = append(d.vouchers[id], bucket)
	return id
}

// note keeps the first Problem as blocked, and the first other error as failed.
func (d *declaration) note(err error) {
	if resource.IgnoreProblem(err) != nil {
		d.failed = cmp.Or(d.failed, err)
	} else {
		d.blocked = cmp.Or(d.blocked, err)
	}
}

// A resolver computes a declaration. An error affects only the reference that caused it.
type resolver struct {
	editor
	declaration
	// observed is Garage's report on the key, and isFresh is false if it is from an earlier reconcile.
	observed adminapi.Key
	isFresh  bool
	// isDeniedToBucket is true if a GarageBucket lists the key without a grant.
	isDeniedToBucket bool
	// checkpoint runs before each request to Garage, and cancels it by returning an error.
	checkpoint func(context.Context) error
	// lookUps counts the buckets that had to be looked up in Garage. Once there are many, listed has all buckets.
	lookUps int
	listed  []adminapi.Bucket
}

var errOffline = errors.New("the reference needs a request to Garage")

// declareOffline returns what can be decided without a request to Garage.
func (e editor) declareOffline(ctx context.Context) declaration {
	r := resolver{editor: e, isFresh: true, checkpoint: func(context.Context) error { return errOffline }}
	return r.declare(ctx)
}

// declare resolves the key's own references, those of the GarageBuckets that list it, and spec.allBuckets.
func (r *resolver) declare(ctx context.Context) declaration {
	r.access = policy.Access{}
	r.undecided = policy.Access{}
	r.vouchers = map[string][]*v1beta1.GarageBucket{}
	if r.isEvicted(ctx) {
		return r.declaration
	}

	var unresolved v1beta1.Permissions
	arrived := r.arrivedBuckets(ctx)
	firstRef := slices.IndexFunc(r.key.Spec.BucketPermissions, hasBucketRef)
	for i, entry := range r.key.Spec.BucketPermissions {
		id, name, err := r.resolveBucket(ctx, entry)
		r.note(err)

		switch {
		case resource.IgnoreProblem(err) != nil && id != "":
			r.undecided.Add(id, entry.Permissions)
		case resource.IgnoreProblem(err) != nil:
			unresolved = policy.Union(unresolved, entry.Permissions)
		case err == nil:
			r.access.Add(id, entry.Permissions)
			r.required = append(r.required, id)
			if i == 0 {
				r.bucketName = cmp.Or(name, id)
			}
			if i == firstRef {
				vouchers := r.vouchers[id] // resolveBucket has just added the GarageBucket
				r.websiteURL = new(vouchers[len(vouchers)-1].Status.WebsiteURL)
			}
		}
	}

	r.note(r.addFromBuckets(ctx))
	if r.key.Spec.SecretTemplate.IncludeBucketName && r.bucketName == "" {
		r.note(resource.Waiting(v1beta1.ReasonBucketNotReady, "The Secret needs a bucket name, but the key has no bucket.").
			With(wait.EditSpec("Add one to spec.bucketPermissions, or unset spec.secretTemplate.includeBucketName")))
	}
	if err := r.addAllBuckets(ctx); err != nil {
		r.note(err)
		for _, entry := range r.key.Status.ManagedGrants {
			r.undecided.Add(entry.BucketID, *r.key.Spec.AllBuckets)
		}
	}

	r.keepCandidates(ctx, unresolved)
	r.keepWhileRestoring(arrived)
	return r.declaration
}

const (
	// queuePatience is how long a new GarageKey stays without a status while its GarageBucket has none either.
	queuePatience = 30 * time.Second
	// restorePatience is how long a GarageKey that reclaimed its key waits for the other objects of a restore.
	restorePatience = 30 * time.Second
	// backlogPatience is how long such a GarageKey waits for GarageBuckets that the operator has not reached yet.
	backlogPatience = 10 * time.Minute
)

// arrivedBuckets reports which journalled buckets have a GarageBucket, or returns nil unless the key was just
// reclaimed. It must run before the references are resolved, or a GarageBucket could arrive unseen in between.
func (r *resolver) arrivedBuckets(ctx context.Context) map[string]bool {
	if at := r.key.Status.ReclaimedAt; at == nil || r.Clock.Since(at.Time) >= backlogPatience {
		return nil
	}

	arrived := map[string]bool{}
	for _, entry := range r.key.Status.ManagedGrants {
		managers, _ := r.ListBuckets(ctx, managed.WithBucketID(entry.BucketID))
		arrived[entry.BucketID] = slices.ContainsFunc(managers, isCreated)
	}
	if r.patience() > 0 {
		return arrived
	}

	anyMissing := slices.Contains(slices.Collect(maps.Values(arrived)), false)
	if anyMissing && r.hasBacklog(ctx) {
		return arrived
	}
	return nil
}

// patience returns what is left of restorePatience.
func (r *resolver) patience() time.Duration {
	return restorePatience - r.Clock.Since(r.key.Status.ReclaimedAt.Time)
}

// hasBacklog reports whether a GarageBucket of the cluster has not looked for its bucket yet.
func (r *resolver) hasBacklog(ctx context.Context) bool {
	buckets, _ := r.ListBuckets(ctx, client.InNamespace(metav1.NamespaceAll))
	return slices.ContainsFunc(buckets, func(bucket v1beta1.GarageBucket) bool {
		ready := meta.FindStatusCondition(bucket.Status.Conditions, v1beta1.ConditionReady)
		return !isCreated(bucket) && (ready == nil || ready.Reason == v1beta1.ReasonClusterNotReady)
	})
}

// keepWhileRestoring leaves access undecided if a GarageBucket or a grant that declares it may still arrive. A restore
// creates objects in any order, and must not interrupt running clients.
func (r *resolver) keepWhileRestoring(arrived map[string]bool) {
	if arrived == nil {
		return
	}

	needsGrant := r.patience() > 0 && (isDenied(r.blocked) || r.isDeniedToBucket)
	for id, entry := range r.obsolete(r.key) {
		if needsGrant || !arrived[id] {
			r.undecided.Add(id, entry.Permissions, entry.LocalAliases...)
			delay := r.patience()
			if delay <= 0 {
				delay = restorePatience
			}
			r.RequeueAfter(delay)
			r.note(resource.Waiting(v1beta1.ReasonBucketNotReady, "The key has access that nothing declares yet. "+
				"It is revoked unless its GarageBucket arrives within %s of status.reclaimedAt.", restorePatience))
		}
	}
}

// keepCandidates leaves the permissions of unresolved aliases undecided on each bucket that one of them could name and
// that the key may use. An alias of an observed bucket is never unresolved.
func (r *resolver) keepCandidates(ctx context.Context, unresolved v1beta1.Permissions) {
	if unresolved == (v1beta1.Permissions{}) {
		return
	}
	observed := accessOf(r.observed)
	for id := range r.obsolete(r.key) {
		if _, known := observed[id]; !known && !isDenied(r.authorizeBucketID(ctx, id)) {
			r.undecided.Add(id, unresolved)
		}
	}
}

// resolveBucket returns the ID and name of the bucket in an entry. If the ID is known, it is set even with an error.
func (r *resolver) resolveBucket(ctx context.Context, entry v1beta1.BucketPermission) (id, name string, err error) {
	if entry.BucketRef == nil {
		id, name, err = r.lookUp(ctx, entry)
		id = cmp.Or(id, entry.BucketID)
		if id != "" {
			if denied := r.authorizeBucketID(ctx, id); denied != nil {
				err = denied
			}
		}
		return id, cmp.Or(entry.GlobalAlias, name), err
	}

	target := managed.Locate(r.key, *entry.BucketRef)
	found, err := r.ListBuckets(ctx, managed.WithBucketName(target))
	if denied := r.Authorize(ctx, v1beta1.KindGarageBucket, *entry.BucketRef); denied != nil {
		err = denied
	}
	if len(found) > 0 && isCreated(found[0]) {
		return r.rely(&found[0]), found[0].Status.GlobalAlias, err
	}
	if err != nil {
		return "", "", err
	}

	if len(found) > 0 && found[0].Status.Phase == "" {
		r.isBucketQueued = true
	}

	return "", "", resource.Waiting(v1beta1.ReasonBucketNotReady, "Waiting for GarageBucket %s.", target).
		With(wait.Do("Check that it exists, uses the same cluster and is Ready"))
}

func hasBucketRef(entry v1beta1.BucketPermission) bool { return entry.BucketRef != nil }

func isDenied(err error) bool { return resource.ReasonOf(err) == v1beta1.ReasonReferenceNotPermitted }

func isCreated(bucket v1beta1.GarageBucket) bool {
	return bucket.Status.CreatedAt != nil && !isReleased(bucket)
}

// isReleased reports whether only other finalizers keep a GarageBucket. No limit applies to its bucket any more.
func isReleased(bucket v1beta1.GarageBucket) bool {
	return bucket.DeletionTimestamp != nil && !slices.Contains(bucket.Finalizers, v1beta1.FinalizerBucket)
}

// lookUp finds a bucket by ID or global alias. It sends no request if the key already has access to the bucket.
func (r *resolver) lookUp(ctx context.Context, entry v1beta1.BucketPermission) (id, name string, err error) {
	for _, known := range r.observed.Buckets {
		if known.ID == entry.BucketID || slices.Contains(known.GlobalAliases, entry.GlobalAlias) {
			return known.ID, cmp.Or(known.GlobalAliases...), nil
		}
	}
	if err := r.checkpoint(ctx); err != nil {
		return "", "", err
	}

	r.lookUps++
	if r.lookUps == minListed {
		r.listed = r.listedBuckets(ctx, r.lookUps)
	}
	for _, listed := range r.listed {
		if listed.ID == entry.BucketID || slices.Contains(listed.GlobalAliases, entry.GlobalAlias) {
			return listed.ID, cmp.Or(listed.GlobalAliases...), nil
		}
	}

	get := r.Garage.GetBucket
	wanted := entry.BucketID
	if wanted == "" {
		get = r.Garage.GetBucketByAlias
		wanted = entry.GlobalAlias
	}

	found, err := get(ctx, wanted)
	if errors.Is(err, adminapi.ErrNoSuchBucket) {
		err = resource.Waiting(v1beta1.ReasonBucketNotReady, "Waiting for bucket %s, which does not exist in Garage.",
			wanted).With(wait.Do("Create it, or correct spec.bucketPermissions"))
	}
	return found.ID, cmp.Or(found.GlobalAliases...), err
}

// managersOf returns at most one GarageBucket for a bucket. Where a false claim in a status could end the key's access,
// the marker decides. Elsewhere that waits until access is granted, so that a revocation needs no request.
func (r *resolver) managersOf(ctx context.Context, id string) ([]v1beta1.GarageBucket, error) {
	claims, err := r.ListBuckets(ctx, managed.WithBucketID(id))
	claims = slices.DeleteFunc(claims, isReleased)
	if i := slices.IndexFunc(claims, func(b v1beta1.GarageBucket) bool { return r.WasHeld(&b, "bucket "+id) }); i >= 0 {
		return claims[i : i+1], nil
	}
	if len(claims) == 0 {
		return claims, err
	}

	if len(claims) == 1 {
		if byID := r.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id); isDenied(byID) {
			return claims, err
		}
	}
	if err := r.checkpoint(ctx); err != nil {
		return nil, err
	}

	marked, err := r.ReadMarker(ctx, id)
	holders := slices.DeleteFunc(claims, func(b v1beta1.GarageBucket) bool { return !marked.Names(r.OwnerID, &b) })
	return holders, adminapi.IgnoreNotFound(err)
}

// authorizeBucketID requires from a tenant the same grant as a bucketRef to the GarageBucket that manages the bucket,
// unless the tenant may use every bucket.
func (r *resolver) authorizeBucketID(ctx context.Context, id string) error {
	reachesAll, err := r.ReachesAllBuckets(ctx)
	if reachesAll || err != nil {
		return err
	}

	managers, err := r.managersOf(ctx, id)
	if err != nil {
		return err
	}
	if len(managers) == 0 {
		return r.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id)
	}

	ref := v1beta1.ObjectReference{Namespace: managers[0].Namespace, Name: managers[0].Name}
	err = r.Authorize(ctx, v1beta1.KindGarageBucket, ref)
	if err == nil {
		r.rely(&managers[0])
	} else if ref.Namespace == r.Target.Cluster.Namespace {
		// A grant that names the bucket's ID stays valid after a GarageBucket in the cluster's namespace adopts the bucket.
		if byID := r.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id); !isDenied(byID) {
			return byID
		}
	}
	return err
}

// addFromBuckets adds what GarageBuckets declare for the key. A denied reference is reported on the GarageBucket only.
func (r *resolver) addFromBuckets(ctx context.Context) error {
	name := client.ObjectKeyFromObject(r.key)
	buckets, err := r.ListBuckets(ctx, managed.ReferringToKey(name))
	if err != nil {
		r.undecided = policy.AccessOf(r.key.Status.ManagedGrants...)
	}

	self := v1beta1.ObjectReference{Namespace: name.Namespace, Name: name.Name}
	for _, bucket := range buckets {
		denied := r.Check(ctx, managed.Reference(v1beta1.KindGarageBucket, &bucket, v1beta1.KindGarageKey, self))
		r.isDeniedToBucket = r.isDeniedToBucket || isDenied(denied)
		if isDenied(denied) || !isCreated(bucket) {
			continue
		}

		into := r.access
		if denied != nil {
			into = r.undecided
			err = denied
		}

		r.listedBy = append(r.listedBy, bucket.Status.BucketID)
		for _, entry := range managed.DeclaredAccess(&bucket)[name] {
			if bucket.DeletionTimestamp != nil { // the deletion may wait, but its permissions end now
				entry.Permissions = v1beta1.Permissions{}
			}
			into.Add(r.rely(&bucket), entry.Permissions, entry.LocalAliases...)
			if len(r.key.Spec.BucketPermissions) == 0 && entry.LocalAliases == nil {
				r.bucketName = cmp.Or(r.bucketName, bucket.Status.GlobalAlias)
			}
		}
	}
	return err
}

// addAllBuckets adds spec.allBuckets. Without access to every bucket, that covers the namespace's GarageBuckets.
func (r *resolver) addAllBuckets(ctx context.Context) error {
	permissions := r.key.Spec.AllBuckets
	if permissions == nil {
		return nil
	}

	reachesAll, err := r.ReachesAllBuckets(ctx)
	if err != nil {
		return err
	}

	var ids []string
	namespace := metav1.NamespaceAll
	switch {
	case !reachesAll:
		namespace = r.key.Namespace
	case r.isFresh:
		if err := r.checkpoint(ctx); err != nil {
			return err
		}
		ids, err = r.Garage.ListBucketIDs(ctx)
		if err != nil {
			return err
		}
	default:
		ids = slices.Collect(maps.Keys(accessOf(r.observed)))
	}

	buckets, err := r.ListBuckets(ctx, client.InNamespace(namespace))
	for _, bucket := range buckets {
		if !isCreated(bucket) {
			continue
		}
		if reachesAll {
			ids = append(ids, bucket.Status.BucketID)
		} else {
			ids = append(ids, r.rely(&bucket))
		}
	}

	r.matched = len(ids)
	for _, id := range ids {
		r.access.Add(id, *permissions)
	}
	return err
}
