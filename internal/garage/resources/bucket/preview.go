package bucket

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const updateCause = "the spec declares other settings"

// updateLoss returns what applying the given settings of the spec discards: the objects that new lifecycle rules
// expire, and the settings that the GarageBucket did not manage so far.
func updateLoss(bucket *v1beta1.GarageBucket, observed adminapi.Bucket, settings []string) (lost loss.Loss) {
	if slices.Contains(settings, marker.SettingLifecycle) {
		lost = policy.ExpiryLoss(aliasOf(bucket), observed, lifecycle(bucket.Spec.Lifecycle))
	}
	unmanaged := slices.DeleteFunc(slices.Clone(settings), func(setting string) bool {
		return slices.Contains(bucket.Status.ManagedSettings, setting)
	})
	return append(lost, policy.OverwrittenSettings(observed, pendingUpdate(bucket.Spec, unmanaged, observed))...)
}

// withoutCounts describes a loss for a condition. Counts would rewrite the status of a busy bucket.
func withoutCounts(lost loss.Loss) loss.Loss {
	for i, item := range lost {
		if item.Unit != "" {
			lost[i] = loss.Whole("the "+item.Unit+"s that spec.lifecycle expires in bucket", item.Name)
		}
	}
	return lost
}

// endsAccess reports whether a declared setting turns the website off. That never waits, whatever it discards.
func endsAccess(spec v1beta1.GarageBucketSpec, setting string) bool {
	return setting == marker.SettingWebsite && !spec.Website.Enabled
}

// checkAdoption blocks an adoption that would discard anything. Adopting a bucket is no consent to that.
func checkAdoption(bucket *v1beta1.GarageBucket, observed adminapi.Bucket) error {
	settings := slices.DeleteFunc(declaredSettings(bucket.Spec), func(setting string) bool {
		return endsAccess(bucket.Spec, setting)
	})

	lost := withoutCounts(updateLoss(bucket, observed, settings))
	if len(lost) == 0 {
		return nil
	}
	return resource.Stalled(v1beta1.ReasonAdoptionBlocked, "Adopting the bucket would discard %s.", lost).
		With(wait.EditSpec("Make the spec match the bucket, or remove those fields. You can change them once the " +
			"GarageBucket is Ready"))
}

// unblockSettings removes from status.blockedSettings the settings that were edited since the bucket was reclaimed, or
// that discard nothing. It returns the declared settings that may be applied, and a Problem for the others.
func unblockSettings(bucket *v1beta1.GarageBucket, observed adminapi.Bucket) (allowed []string, blocked error) {
	var lost loss.Loss
	var fields, remaining []string
	for _, setting := range declaredSettings(bucket.Spec) {
		entry := fingerprint(bucket.Spec, setting)
		discards := updateLoss(bucket, observed, []string{setting})
		if len(discards) > 0 && slices.Contains(bucket.Status.BlockedSettings, entry) && !endsAccess(bucket.Spec, setting) {
			lost = append(lost, discards...)
			fields = append(fields, "spec."+setting)
			remaining = append(remaining, entry)
		} else {
			allowed = append(allowed, setting)
		}
	}

	bucket.Status.BlockedSettings = remaining
	if len(remaining) == 0 {
		return allowed, nil
	}

	return allowed, resource.Stalled(v1beta1.ReasonAdoptionBlocked,
		"The bucket was reclaimed without applying %s, which would discard %s.", msgfmt.Names(fields),
		withoutCounts(lost)).
		With(wait.EditSpec("Make the spec match the bucket. Any later edit of a listed field is applied"))
}

// A Reader reads buckets from Garage.
type Reader interface {
	ListBuckets(ctx context.Context) ([]adminapi.Bucket, error)
	GetBucket(ctx context.Context, id string) (adminapi.Bucket, error)
	GetBucketByAlias(ctx context.Context, alias string) (adminapi.Bucket, error)
}

// A ManagerOf returns the other GarageBucket that manages the bucket with this ID, or nil.
type ManagerOf func(id string) *v1beta1.GarageBucket

// Preview returns what the operator would do with a changed GarageBucket, beyond an ordinary update.
func Preview(
	ctx context.Context, bucket *v1beta1.GarageBucket, identity owner.Identity, connect func() (Reader, error),
	managerOf ManagerOf, site owner.Site,
) (steps preview.Steps) {
	bucket = bucket.DeepCopy()
	if !needsPreview(bucket) {
		return nil
	}

	var observed adminapi.Bucket
	garage, err := connect()
	if err == nil {
		observed, err = readForPreview(ctx, bucket, identity, garage)
	}
	if err != nil {
		return previewUnknown(bucket, err)
	}

	if marked := marker.OfBucket(observed); !site.Admits(marked.Cluster) {
		return preview.Only(preview.Blocked, wait.Describe(site.Refusal("bucket "+observed.ID, marked.Cluster)))
	}
	if observed.ID != "" {
		steps = previewChange(bucket, identity, observed, managerOf)
	}
	if steps.Has(preview.Blocked) || slices.Contains(observed.GlobalAliases, aliasOf(bucket)) {
		return steps
	}
	return append(steps, previewName(ctx, bucket, identity, garage, managerOf)...)
}

// PreviewLocalAliases returns a step if a key of the namespace has another bucket with the name of a new one.
func PreviewLocalAliases(
	ctx context.Context, reader client.Reader, bucket *v1beta1.GarageBucket, connect func() (Reader, error),
) preview.Steps {
	var keys v1beta1.GarageKeyList
	if err := reader.List(ctx, &keys, client.InNamespace(bucket.Namespace)); err != nil || len(keys.Items) == 0 {
		return nil
	}

	garage, err := connect()
	if err != nil { // Preview reports that
		return nil
	}

	all, _ := garage.ListBuckets(ctx)
	if conflict := checkLocalAliases(bucket, aliasOf(bucket), all, keys.Items); conflict != nil {
		return preview.Only(preview.Blocked, conflict.Error())
	}
	return nil
}

// PreviewDeletion returns the steps for a GarageBucket that is being deleted. A client-side apply always changes the
// annotation that cancels a deletion.
func PreviewDeletion(bucket *v1beta1.GarageBucket, isClientSide bool) (steps preview.Steps) {
	if isCancelled(bucket) || (isClientSide && isCancellable(bucket)) {
		return preview.Only(preview.Keep, "The deletion stops. Objects that it has deleted do not come back.")
	}
	if emptying.IsDeclared(bucket) {
		steps.Discard(emptyingCause, contentsOf(bucket))
	}
	return steps
}

// Risks returns what a later deletion of the GarageBucket would discard.
func Risks(bucket *v1beta1.GarageBucket) []string {
	if !emptying.IsDeclared(bucket) {
		return nil
	}
	return []string{
		"With deleteContents, deleting the GarageBucket or its namespace discards " + contentsOf(bucket).String(),
	}
}

func needsPreview(bucket *v1beta1.GarageBucket) bool {
	isEdited := bucket.Generation != ptr.Deref(bucket.Status.ObservedGeneration, 0)
	isRenamed := !slices.Contains(bucket.Status.ManagedGlobalAliases, aliasOf(bucket))
	isNew := !hasBucket(bucket)
	hasSettings := len(declaredSettings(bucket.Spec)) > 0
	return isNew || (isEdited && (isRenamed || hasSettings))
}

// previewUnknown returns the preview for a bucket that cannot be read. It assumes that the bucket has objects.
func previewUnknown(bucket *v1beta1.GarageBucket, err error) preview.Steps {
	steps := preview.Only(preview.Unknown, "The bucket cannot be compared with the spec: "+err.Error())
	assumed := adminapi.Bucket{Objects: 1}
	expires := len(policy.ExpiryLoss(aliasOf(bucket), assumed, lifecycle(bucket.Spec.Lifecycle))) > 0
	if hasBucket(bucket) && expires {
		steps.Discard("spec.lifecycle expires objects", loss.Loss{loss.Unknown("bucket", aliasOf(bucket), "object")})
	}
	return steps
}

// previewName reports whether another bucket has the name that the GarageBucket needs.
func previewName(
	ctx context.Context, bucket *v1beta1.GarageBucket, identity owner.Identity, garage Reader, managerOf ManagerOf,
) preview.Steps {
	alias := aliasOf(bucket)
	named, err := garage.GetBucketByAlias(ctx, alias)
	switch {
	case errors.Is(err, adminapi.ErrNoSuchBucket):
		return nil
	case err != nil:
		return preview.Only(preview.Unknown, "The name "+alias+" may be taken: "+err.Error())
	case !hasBucket(bucket) && marker.OfBucket(named).Identity == identity.Digest():
		return nil // a reclaim, although the list was too large to read
	}

	other := managerOf(named.ID)
	if other != nil && aliasOf(other) != alias && slices.Contains(other.Status.ManagedGlobalAliases, alias) {
		return nil // it is being renamed
	}
	mayAdopt := other == nil && !hasBucket(bucket) && bucket.Spec.BucketID == ""
	return preview.Only(preview.Blocked, nameTaken(alias, named.ID, mayAdopt).Error())
}

// readForPreview returns the bucket that the GarageBucket would manage, or the zero value if it would create one.
func readForPreview(
	ctx context.Context, bucket *v1beta1.GarageBucket, identity owner.Identity, garage Reader,
) (adminapi.Bucket, error) {
	id := cmp.Or(bucket.Status.BucketID, bucket.Spec.BucketID)
	var all []adminapi.Bucket
	if !hasBucket(bucket) {
		var err error
		all, err = garage.ListBuckets(ctx)
		if adminapi.IgnoreTooLarge(err) != nil {
			return adminapi.Bucket{}, err
		}
		id = cmp.Or(id, marker.FindBucket(all, identity, aliasOf(bucket)))
	}

	if id == "" {
		return adminapi.Bucket{}, nil
	}

	observed, err := garage.GetBucket(ctx, id)
	replacement, hasReplacement := lists.Lookup(all, func(other adminapi.Bucket) bool {
		return marker.OfBucket(other).Identity == identity.Digest() && slices.Contains(other.GlobalAliases, aliasOf(bucket))
	})
	if hasReplacement && errors.Is(err, adminapi.ErrNoSuchBucket) { // see findReplacement
		observed, err = garage.GetBucket(ctx, replacement.ID)
	}
	if len(observed.Markers) == 0 {
		observed.Markers, _ = marker.Listed(all, observed.ID)
	}
	return observed, err
}

// previewChange returns the steps for an existing bucket: its adoption, if any, and what the settings discard.
func previewChange(
	bucket *v1beta1.GarageBucket, identity owner.Identity, observed adminapi.Bucket, managerOf ManagerOf,
) (steps preview.Steps) {
	marked := marker.OfBucket(observed)
	confirmed := bucket.Annotations[owner.AnnotationReclaim]
	adoptionErr := checkAdoption(bucket, observed)
	switch {
	case hasBucket(bucket): // already managed, so there is nothing to adopt
	case marked.Identity == identity.Digest():
		restoreJournal(bucket, observed)
		steps.Add(preview.Adopt, "an earlier GarageBucket with this name left its bucket", bucket.Name)
	case managerOf(observed.ID) != nil:
		return preview.Only(preview.Blocked,
			"Another GarageBucket already manages this bucket. Delete it with deletionPolicy Retain first.")
	case !marked.IsZero() && !marked.IsFrom(identity.ID) && confirmed != marked.Holder:
		return preview.Only(preview.Blocked, "An installation with another owner ID manages the bucket.")
	case adoptionErr != nil:
		return preview.Only(preview.Blocked, adoptionErr.Error())
	default:
		steps.Add(preview.Adopt, "spec.bucketId names an existing bucket", bucket.Name)
	}

	allowed, blocked := unblockSettings(bucket, observed)
	steps.Discard(updateCause, updateLoss(bucket, observed, allowed))
	if blocked != nil {
		steps.Note(preview.Blocked, blocked.Error())
	}
	return steps
}

// SharingGrant returns the name of a grant that would give other namespaces access to the bucket once a GarageBucket
// with the given name has adopted it, or "".
func SharingGrant(ctx context.Context, reader client.Reader, name client.ObjectKey) (string, error) {
	var grants v1beta1.GarageReferenceGrantList
	err := reader.List(ctx, &grants, client.InNamespace(name.Namespace))
	for _, grant := range grants.Items {
		if policy.SharesBucket(&grant, name.Name) {
			return grant.Name, nil
		}
	}
	return "", err
}
