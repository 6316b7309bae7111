package bucket

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

const updateCause = "the spec declares other settings"

// updateLoss returns what applying the spec discards: the objects that new lifecycle rules expire, and the settings
// that the GarageBucket did not manage so far.
func updateLoss(bucket *v1beta1.GarageBucket, observed adminapi.Bucket) loss.Loss {
	unmanaged := slices.DeleteFunc(declaredSettings(bucket.Spec), func(setting string) bool {
		return slices.Contains(bucket.Status.ManagedSettings, setting)
	})
	return append(policy.ExpiryLoss(aliasOf(bucket), observed, lifecycle(bucket.Spec.Lifecycle)),
		policy.OverwrittenSettings(observed, pendingUpdate(bucket.Spec, unmanaged, observed))...)
}

// checkAdoption blocks an adoption that would discard anything. Adopting a bucket is no consent to that.
func checkAdoption(bucket *v1beta1.GarageBucket, observed adminapi.Bucket) error {
	lost := updateLoss(bucket, observed)
	if len(lost) == 0 {
		return nil
	}
	for i, item := range lost {
		if item.Unit != "" { // counts would rewrite the status of a busy bucket
			lost[i] = loss.Whole("the "+item.Unit+"s that spec.lifecycle expires in bucket", item.Name)
		}
	}
	return resource.Stalled(v1beta1.ReasonAdoptionBlocked, "Adopting the bucket would discard %s. Make the spec match "+
		"the bucket, or remove those fields. You can change them once the GarageBucket is Ready.", lost)
}

// Preview returns what the operator would do with a changed GarageBucket, beyond an ordinary update. get reads a bucket
// from Garage.
func Preview(
	ctx context.Context, bucket *v1beta1.GarageBucket, get func(context.Context, string) (adminapi.Bucket, error),
) (steps preview.Steps) {
	id, adopts := cmp.Or(bucket.Status.BucketID, bucket.Spec.BucketID), bucket.Status.BucketID == ""
	if id == "" || !adopts && bucket.Generation == ptr.Deref(bucket.Status.ObservedGeneration, 0) {
		return nil
	}
	var (
		observed adminapi.Bucket
		err      error
	)
	if len(declaredSettings(bucket.Spec)) > 0 {
		observed, err = get(ctx, id)
	}
	switch blocked := checkAdoption(bucket, observed); {
	case err != nil:
		steps.Note(preview.Unknown, "The bucket cannot be compared with the spec: "+err.Error())
		if !adopts && len(policy.ExpiryLoss("", adminapi.Bucket{Objects: 1}, lifecycle(bucket.Spec.Lifecycle))) > 0 {
			steps.Discard("spec.lifecycle expires objects", loss.Loss{loss.Unknown("bucket", aliasOf(bucket), "object")})
		}
	case !adopts:
		steps.Discard(updateCause, updateLoss(bucket, observed))
	case blocked != nil:
		steps.Note(preview.Blocked, blocked.Error())
	default:
		steps.Add(preview.Adopt, "spec.bucketId names an existing bucket", bucket.Name)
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
