package bucket

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// revokeCORS takes from the managed CORS rules what a blocked edit removes. Like revokeWebsite, it depends on no grant,
// no write to the GarageBucket and no other setting.
func revokeCORS(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	isManaged := slices.Contains(bucket.Status.ManagedSettings, marker.SettingCORS) &&
		!slices.Contains(bucket.Status.BlockedSettings, fingerprint(bucket.Spec, marker.SettingCORS))
	if !hasBucket(bucket) || !isManaged {
		return nil
	}
	if err := session.ConnectToRevoke(ctx, bucket.Spec.ClusterRef); err != nil {
		return err
	}

	s := &syncer{Session: session, bucket: bucket}
	observed, isCached := s.Buckets.Get(s.Target, bucket.Status.BucketID, s.Version(), managed.TrustSurvey)
	if !isCached {
		var err error
		observed, err = s.Garage.GetBucket(ctx, bucket.Status.BucketID)
		if err != nil {
			return adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err))
		}
	}
	rules, removesAny := narrowCORS(observed.CORS, cors(bucket.Spec.CORS))
	if !removesAny {
		return nil
	}

	listed, err := s.readMarkers(ctx)
	if err != nil || !marker.OfBucket(listed).Names(s.OwnerID, bucket) {
		return adminapi.IgnoreNotFound(err)
	}

	_, err = s.Garage.UpdateBucket(ctx, listed.ID, adminapi.BucketUpdate{CORS: &rules})
	s.Buckets.Forget(s.Target, listed.ID)
	if adminapi.IgnoreTooLarge(err) != nil {
		return adminapi.IgnoreNotFound(err)
	}
	s.Emit("BucketUpdated", "Removed from the CORS rules the access that the spec no longer has")
	return nil
}

// narrowCORS returns the rules that allow what both lists allow, and whether that is less than live does.
func narrowCORS(live, wanted []adminapi.CORSRule) (rules []adminapi.CORSRule, removesAny bool) {
	rules = []adminapi.CORSRule{}
	for _, rule := range live {
		if slices.ContainsFunc(wanted, func(wide adminapi.CORSRule) bool { return includesRule(wide, rule) }) {
			rules = append(rules, rule)
			continue
		}

		removesAny = true
		for _, other := range wanted {
			both := other
			both.AllowedOrigins = intersectPatterns(rule.AllowedOrigins, other.AllowedOrigins)
			both.AllowedMethods = intersectPatterns(rule.AllowedMethods, other.AllowedMethods)
			both.AllowedHeaders = intersectPatterns(rule.AllowedHeaders, other.AllowedHeaders)
			both.ExposeHeaders = intersectPatterns(rule.ExposeHeaders, other.ExposeHeaders)
			if len(both.AllowedOrigins) > 0 && len(both.AllowedMethods) > 0 {
				rules = append(rules, both)
			}
		}
	}
	return rules, removesAny
}

func includesRule(wide, narrow adminapi.CORSRule) bool {
	return lists.All(narrow.AllowedOrigins, matchedBy(wide.AllowedOrigins)) &&
		lists.All(narrow.AllowedMethods, matchedBy(wide.AllowedMethods)) &&
		lists.All(narrow.AllowedHeaders, matchedBy(wide.AllowedHeaders)) &&
		lists.All(narrow.ExposeHeaders, matchedBy(wide.ExposeHeaders))
}

func intersectPatterns(a, b []string) []string {
	return lists.Unique(slices.Concat(lists.Filter(a, matchedBy(b)), lists.Filter(b, matchedBy(a))))
}

// matchedBy returns a test for the values, or narrower patterns, that one of the patterns matches. As in Garage, a
// pattern can have one asterisk.
func matchedBy(patterns []string) func(string) bool {
	return func(value string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool {
			prefix, suffix, isWildcard := strings.Cut(pattern, "*")
			return pattern == value || (isWildcard && strings.HasPrefix(value, prefix) && strings.HasSuffix(value, suffix))
		})
	}
}
