package bucket

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const (
	// warningPercent is below 100, because Garage refuses a large upload before the bucket is full.
	warningPercent = 90
	// clearPercent ends a warning, so that a usage that hovers around warningPercent does not keep interrupting it.
	clearPercent = 80
)

// noQuota is the result of percentOf for a bucket without that quota. It is lower than any percentage.
const noQuota = -1

// collectTimeout bounds a scrape's wait for the cache to sync.
const collectTimeout = time.Second

// percentOf returns the used share of a quota, rounded down and at most 100, or noQuota.
func percentOf(used int64, limit *int64) int32 {
	switch {
	case limit == nil:
		return noQuota
	case used >= *limit:
		return 100
	}
	return min(int32(float64(used)*100/float64(*limit)), 99)
}

// reportQuota sets QuotaAvailable from status.quotaUsage. A full bucket still matches its spec, so it stays Ready.
// Garage applies no quota to unfinished uploads, so they warn too. They are not added to the objects, which they may
// be about to replace.
func (s *syncer) reportQuota() {
	const condition = v1beta1.ConditionQuotaAvailable
	usage := s.bucket.Status.QuotaUsage
	bytes := percentOf(*usage.SizeBytes, usage.SizeLimit)
	objects := percentOf(*usage.ObjectCount, usage.ObjectLimit)
	var quota, advice string
	switch {
	case objects > bytes:
		quota = fmt.Sprint(*usage.ObjectLimit, " objects")
		advice = "Delete objects, or raise spec.quotas.maxObjects"
	case bytes >= 0:
		quota = msgfmt.Size(*usage.SizeLimit)
		advice = "Delete objects, or raise spec.quotas.maxSize"
	default:
		s.RemoveConditions(condition)
		return
	}

	if s.limits.HasQuotas() {
		advice += " within spec.limits of the GarageReferenceGrant in namespace " + s.Target.Cluster.Namespace
	}

	stored := max(bytes, objects)
	usage.Percent = new(max(stored, percentOf(s.bucket.Status.IncompleteUploadBytes, usage.SizeLimit)))
	threshold := int32(warningPercent)
	if meta.IsStatusConditionFalse(s.bucket.Status.Conditions, condition) {
		threshold = clearPercent
	}
	warn := func(reason, message string) {
		s.SetCondition(condition, false, reason, strings.TrimSpace(message+" "+DescribeUploads(s.bucket)))
	}

	switch {
	case stored == 100:
		warn(v1beta1.ReasonQuotaReached,
			fmt.Sprintf("The bucket has reached its quota of %s, so Garage refuses new objects. %s.", quota, advice))
	case stored >= threshold:
		warn(v1beta1.ReasonQuotaNearlyReached, fmt.Sprintf("The bucket is near its quota of %s. %s.", quota, advice))
	case *usage.Percent >= threshold:
		warn(v1beta1.ReasonQuotaNearlyReached,
			fmt.Sprintf("The quota of %s limits only complete objects.", msgfmt.Size(*usage.SizeLimit)))
	default:
		s.SetCondition(condition, true, v1beta1.ReasonWithinQuota,
			fmt.Sprintf("The bucket used less than %d%% of each quota at the last check.", warningPercent))
	}
}

// DescribeUploads returns sentences about the bucket's unfinished multipart uploads and the rule that removes them, or
// "" if they use no space.
func DescribeUploads(bucket *v1beta1.GarageBucket) string {
	if bucket.Status.IncompleteUploadBytes == 0 {
		return ""
	}

	usage := "Unfinished multipart uploads use " + msgfmt.Size(bucket.Status.IncompleteUploadBytes)
	if rule := AbortRule(bucket); rule != "" {
		return usage + ", until lifecycle rule " + rule + " aborts them."
	}
	if bucket.Spec.Lifecycle == nil && len(bucket.Status.LifecycleRules) > 0 {
		return usage + ". The lifecycle rules were set through S3, so check there for AbortIncompleteMultipartUpload."
	}
	return usage + ". To remove abandoned ones, add a rule with abortIncompleteMultipartUploadDays to spec.lifecycle, " +
		"which needs Garage 2.3 and replaces any rules that were set through S3."
}

// AbortRule returns the ID of a declared lifecycle rule that aborts every abandoned upload, or "".
func AbortRule(bucket *v1beta1.GarageBucket) string {
	for _, rule := range lifecycle(bucket.Spec.Lifecycle) {
		coversAll := rule.Status == adminapi.RuleEnabled && rule.Filter == adminapi.LifecycleFilter{}
		if coversAll && rule.AbortIncompleteMultipartUpload.DaysAfterInitiation > 0 {
			return rule.ID
		}
	}
	return ""
}

// UsageMetrics returns a collector for status.quotaUsage of every GarageBucket.
func UsageMetrics(cache client.Reader) prometheus.Collector {
	describe := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"namespace", "name"}, prometheus.Labels{"kind": "GarageBucket"})
	}

	// Collect relies on this order.
	return usageCollector{cache: cache, gauges: []*prometheus.Desc{
		describe("garage_operator_bucket_size_bytes", "Total size of the bucket's objects."),
		describe("garage_operator_bucket_quota_bytes", "Size quota of the bucket. Absent if it has none."),
		describe("garage_operator_bucket_objects", "Number of objects in the bucket."),
		describe("garage_operator_bucket_quota_objects", "Object quota of the bucket. Absent if it has none."),
	}}
}

type usageCollector struct {
	cache  client.Reader
	gauges []*prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c usageCollector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, gauge := range c.gauges {
		descriptions <- gauge
	}
}

// Collect implements prometheus.Collector. It reports nothing until the cache has synced.
func (c usageCollector) Collect(found chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	var buckets v1beta1.GarageBucketList
	_ = c.cache.List(ctx, &buckets, client.UnsafeDisableDeepCopy)

	for _, bucket := range buckets.Items {
		usage := ptr.Deref(bucket.Status.QuotaUsage, v1beta1.QuotaUsage{})
		for i, value := range []*int64{usage.SizeBytes, usage.SizeLimit, usage.ObjectCount, usage.ObjectLimit} {
			if value != nil {
				found <- prometheus.MustNewConstMetric(c.gauges[i], prometheus.GaugeValue, float64(*value),
					bucket.Namespace, bucket.Name)
			}
		}
	}
}
