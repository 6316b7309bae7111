package bucket

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// Entries of status.managedSettings.
const (
	settingQuotas    = "quotas"
	settingWebsite   = "website"
	settingLifecycle = "lifecycle"
)

// configure journals the bucket's ID and what the spec declares, and then applies it.
func (s *syncer) configure(ctx context.Context) error {
	status, declared := &s.bucket.Status, declaredSettings(s.bucket.Spec)
	lost := updateLoss(s.bucket, s.observed)
	existing := slices.DeleteFunc(status.ManagedGlobalAliases, func(alias string) bool {
		return !slices.Contains(s.observed.GlobalAliases, alias)
	})
	status.BucketID = s.observed.ID
	status.ManagedGlobalAliases = union(existing, s.alias())
	status.ManagedSettings = union(status.ManagedSettings, declared...)
	if err := s.SaveStatus(ctx); err != nil {
		return err
	}
	pending := func() adminapi.BucketUpdate { return pendingUpdate(s.bucket.Spec, status.ManagedSettings, s.observed) }
	if update := pending(); update != (adminapi.BucketUpdate{}) {
		if err := s.record(s.Garage.UpdateBucket(ctx, s.observed.ID, update)); err != nil {
			return err
		}
		if !reflect.DeepEqual(pending(), update) { // older servers ignore lifecycle rules
			s.Emit("BucketUpdated", "Applied the bucket's %s", msgfmt.Names(status.ManagedSettings))
			s.Events.Discard(s.bucket, nil, updateCause, lost)
		}
	}
	status.ManagedSettings = declared
	if err := s.syncAliases(ctx); err != nil {
		return err
	}
	if pending().Lifecycle != nil {
		return resource.Stalled(v1beta1.ReasonLifecycleUnsupported,
			"Garage did not store the lifecycle rules. Upgrade to Garage 2.3 or later, or remove spec.lifecycle.")
	}
	return nil
}

func union(list []string, more ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(list, more))))
}

// syncAliases adds the new alias before it removes the old ones, because a bucket must always have one.
func (s *syncer) syncAliases(ctx context.Context) error {
	if !slices.Contains(s.observed.GlobalAliases, s.alias()) {
		if err := s.addAlias(ctx); err != nil {
			return err
		}
		s.Emit("AliasAdded", "Added the global alias %s", s.alias())
	}
	for _, old := range s.bucket.Status.ManagedGlobalAliases {
		if old == s.alias() {
			continue
		}
		alias := adminapi.Alias{BucketID: s.observed.ID, Global: old}
		if err := s.record(s.Garage.RemoveBucketAlias(ctx, alias)); err != nil {
			return err
		}
		if old != s.reservation() {
			s.Emit("AliasRemoved", "Removed the global alias %s", old)
		}
	}
	s.bucket.Status.ManagedGlobalAliases = []string{s.alias()}
	return nil
}

func (s *syncer) addAlias(ctx context.Context) error {
	err := s.record(s.Garage.AddBucketAlias(ctx, adminapi.Alias{BucketID: s.observed.ID, Global: s.alias()}))
	switch {
	case errors.Is(err, adminapi.ErrInvalidBucketName):
		return resource.Stalled(v1beta1.ReasonInvalidSpec,
			"Garage does not accept the bucket name %s. Choose another spec.globalAlias.", s.alias())
	case errors.Is(err, adminapi.ErrInvalidRequest):
		return cmp.Or(s.checkAliasIsFree(ctx), err)
	}
	return err
}

// declaredSettings returns the settings in the spec, sorted.
func declaredSettings(spec v1beta1.GarageBucketSpec) []string {
	var declared []string
	if spec.Lifecycle != nil {
		declared = append(declared, settingLifecycle)
	}
	if spec.Quotas != nil {
		declared = append(declared, settingQuotas)
	}
	if spec.Website != nil {
		declared = append(declared, settingWebsite)
	}
	return declared
}

// pendingUpdate returns those of the given settings that differ from Garage's.
func pendingUpdate(spec v1beta1.GarageBucketSpec, settings []string, observed adminapi.Bucket) adminapi.BucketUpdate {
	var update adminapi.BucketUpdate
	differs := func(setting string, want, has any) bool {
		return slices.Contains(settings, setting) && !equality.Semantic.DeepEqual(want, has)
	}
	if want := quotas(spec.Quotas); differs(settingQuotas, want, observed.Quotas) {
		update.Quotas = &want
	}
	if want := website(spec.Website); differs(settingWebsite, want, observed.Website) {
		update.Website = &want
	}
	if want := lifecycle(spec.Lifecycle); differs(settingLifecycle, want, observed.Lifecycle) {
		update.Lifecycle = &want
	}
	return update
}

func quotas(spec *v1beta1.BucketQuotas) adminapi.Quotas {
	if spec == nil {
		return adminapi.Quotas{}
	}
	want := adminapi.Quotas{MaxObjects: spec.MaxObjects}
	if spec.MaxSize != nil {
		want.MaxSize = new(spec.MaxSize.Value())
	}
	return want
}

func website(spec *v1beta1.BucketWebsite) adminapi.Website {
	if spec == nil || !spec.Enabled {
		return adminapi.Website{}
	}
	return adminapi.Website{
		Enabled: true, IndexDocument: cmp.Or(spec.IndexDocument, "index.html"), ErrorDocument: spec.ErrorDocument,
	}
}

// lifecycle returns the rules in the form in which Garage reports them.
func lifecycle(spec *v1beta1.BucketLifecycle) []adminapi.LifecycleRule {
	rules := []adminapi.LifecycleRule{}
	for _, from := range ptr.Deref(spec, v1beta1.BucketLifecycle{}).Rules {
		rule := adminapi.LifecycleRule{ID: from.ID, Status: cmp.Or(from.Status, "Enabled")}
		rule.Expiration.Days = int64(from.ExpirationDays)
		rule.AbortIncompleteMultipartUpload.DaysAfterInitiation = int64(from.AbortIncompleteMultipartUploadDays)
		if from.ExpirationDate != nil {
			rule.Expiration.Date = from.ExpirationDate.UTC().Format(time.RFC3339)
		}
		if from.Filter != nil {
			rule.Filter = lifecycleFilter(*from.Filter)
		}
		rules = append(rules, rule)
	}
	return rules
}

func lifecycleFilter(spec v1beta1.LifecycleFilter) adminapi.LifecycleFilter {
	filter := adminapi.LifecycleFilter{
		Prefix: spec.Prefix, ObjectSizeGreaterThan: spec.ObjectSizeGreaterThan, ObjectSizeLessThan: spec.ObjectSizeLessThan,
	}
	hasMin, hasMax := spec.ObjectSizeGreaterThan != nil, spec.ObjectSizeLessThan > 0
	if hasMin && hasMax || spec.Prefix != "" && (hasMin || hasMax) {
		return adminapi.LifecycleFilter{And: &filter}
	}
	return filter
}
