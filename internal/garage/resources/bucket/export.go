package bucket

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// SpecOf returns a spec, without a clusterRef, that adopts the bucket and declares its current settings.
// It leaves out the CORS rules, which applications often set themselves through S3.
func SpecOf(observed adminapi.Bucket) v1beta1.GarageBucketSpec {
	spec := v1beta1.GarageBucketSpec{
		BucketID:       observed.ID,
		GlobalAlias:    cmp.Or(observed.GlobalAliases...),
		DeletionPolicy: v1beta1.DeletionRetain,
	}
	if observed.Quotas != (adminapi.Quotas{}) {
		spec.Quotas = &v1beta1.BucketQuotas{MaxObjects: observed.Quotas.MaxObjects}
		if size := observed.Quotas.MaxSize; size != nil {
			spec.Quotas.MaxSize = resource.NewQuantity(*size, resource.BinarySI)
		}
	}

	if site := observed.Website; site.Enabled {
		spec.Website = &v1beta1.BucketWebsite{Enabled: true}
		spec.Website.IndexDocument = site.IndexDocument
		spec.Website.ErrorDocument = site.ErrorDocument
	}

	rules := &v1beta1.BucketLifecycle{}
	for _, rule := range observed.Lifecycle {
		rules.Rules = append(rules.Rules, ruleSpec(rule))
	}

	// Rules that the spec cannot express stay unmanaged, because a changed rule could expire other objects.
	unnamed := slices.ContainsFunc(observed.Lifecycle, func(rule adminapi.LifecycleRule) bool { return rule.ID == "" })
	if len(rules.Rules) > 0 && !unnamed && reflect.DeepEqual(lifecycle(rules), observed.Lifecycle) {
		spec.Lifecycle = rules
	}
	return spec
}

func ruleSpec(from adminapi.LifecycleRule) v1beta1.LifecycleRule {
	rule := v1beta1.LifecycleRule{
		LifecycleRuleState:                 v1beta1.LifecycleRuleState{ID: from.ID, Status: from.Status},
		ExpirationDays:                     int32(from.Expiration.Days),
		AbortIncompleteMultipartUploadDays: int32(from.AbortIncompleteMultipartUpload.DaysAfterInitiation),
	}
	if date, err := time.Parse(time.RFC3339, from.Expiration.Date); err == nil {
		rule.ExpirationDate = new(metav1.NewTime(date))
	}

	if filter := ptr.Deref(from.Filter.And, from.Filter); filter != (adminapi.LifecycleFilter{}) {
		rule.Filter = &v1beta1.LifecycleFilter{
			Prefix:                filter.Prefix,
			ObjectSizeGreaterThan: filter.ObjectSizeGreaterThan,
			ObjectSizeLessThan:    filter.ObjectSizeLessThan,
		}
	}
	return rule
}
