package policy

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// ExpiryLoss returns the objects and uploads that new lifecycle rules can delete, and the bucket's current rules would
// keep for longer. Garage cannot count the matches of a rule, so the numbers are upper bounds.
func ExpiryLoss(name string, bucket adminapi.Bucket, rules []adminapi.LifecycleRule) loss.Loss {
	// tightens reports whether a new rule has a limit that no current rule for the same objects reaches as early.
	tightens := func(limit func(adminapi.LifecycleRule) string) bool {
		return slices.ContainsFunc(rules, func(rule adminapi.LifecycleRule) bool {
			covers := func(old adminapi.LifecycleRule) bool {
				applies := old.Filter == adminapi.LifecycleFilter{} || reflect.DeepEqual(old.Filter, rule.Filter)
				return old.Status == adminapi.RuleEnabled && applies && limit(old) != "" && limit(old) <= limit(rule)
			}
			return rule.Status == adminapi.RuleEnabled && limit(rule) != "" && !slices.ContainsFunc(bucket.Lifecycle, covers)
		})
	}

	var lost loss.Loss
	byAge := tightens(func(rule adminapi.LifecycleRule) string { return sortableDays(rule.Expiration.Days) })
	byDate := tightens(func(rule adminapi.LifecycleRule) string { return rule.Expiration.Date })
	if bucket.Objects > 0 && (byAge || byDate) {
		lost = append(lost, loss.AtMost("bucket", name, uint64(bucket.Objects), "object"))
	}

	abortsEarlier := tightens(func(rule adminapi.LifecycleRule) string {
		return sortableDays(rule.AbortIncompleteMultipartUpload.DaysAfterInitiation)
	})
	if bucket.Uploads > 0 && abortsEarlier {
		lost = append(lost, loss.AtMost("bucket", name, uint64(bucket.Uploads), "incomplete upload"))
	}
	return lost
}

// sortableDays returns a number of days as text that sorts like a date, or "" for none.
func sortableDays(days int64) string {
	if days == 0 {
		return ""
	}
	return fmt.Sprintf("%019d", days)
}

// OverwrittenSettings returns the bucket's current settings that the update changes or removes.
func OverwrittenSettings(bucket adminapi.Bucket, update adminapi.BucketUpdate) loss.Loss {
	var lost loss.Loss
	quota := func(name string, has, want *int64) {
		if has != nil && (want == nil || *has != *want) {
			lost = append(lost, loss.Whole("setting", fmt.Sprintf("quotas.%s=%d", name, *has)))
		}
	}
	if update.Quotas != nil {
		quota("maxSize", bucket.Quotas.MaxSize, update.Quotas.MaxSize)
		quota("maxObjects", bucket.Quotas.MaxObjects, update.Quotas.MaxObjects)
	}

	if has := bucket.Website; update.Website != nil && has.Enabled && has != *update.Website {
		lost = append(lost, loss.Whole("setting",
			fmt.Sprintf("website={indexDocument: %.64q, errorDocument: %.64q}", has.IndexDocument, has.ErrorDocument)))
	}
	return append(lost, overwrittenRules(bucket, update)...)
}

func overwrittenRules(bucket adminapi.Bucket, update adminapi.BucketUpdate) (lost loss.Loss) {
	for _, rule := range bucket.CORS {
		same := func(other adminapi.CORSRule) bool { return equality.Semantic.DeepEqual(rule, other) }
		if update.CORS != nil && !slices.ContainsFunc(*update.CORS, same) {
			lost = append(lost, loss.Whole("CORS rule", fmt.Sprintf("%.64s", cmp.Or(rule.ID, "without an ID"))))
		}
	}

	for _, rule := range bucket.Lifecycle {
		same := func(other adminapi.LifecycleRule) bool { return reflect.DeepEqual(rule, other) }
		if update.Lifecycle != nil && !slices.ContainsFunc(*update.Lifecycle, same) {
			lost = append(lost, loss.Whole("lifecycle rule", fmt.Sprintf("%.64s", cmp.Or(rule.ID, "without an ID"))))
		}
	}
	return lost
}
