package bucket

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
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
