package bucket

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// configure journals the bucket's ID and what the spec declares, and then applies it.
func (s *syncer) configure(ctx context.Context) error {
	status := &s.bucket.Status
	allowed, blocked := unblockSettings(s.bucket, s.observed)
	lost := updateLoss(s.bucket, s.observed, allowed)
	existing := slices.DeleteFunc(status.ManagedGlobalAliases, func(alias string) bool {
		return !slices.Contains(s.observed.GlobalAliases, alias)
	})

	status.BucketID = s.observed.ID
	status.OwnerUID = s.Holder()
	status.GlobalAlias = cmp.Or(status.GlobalAlias, cmp.Or(existing...)) // a bucket that was reclaimed has its old name
	status.ManagedGlobalAliases = union(existing, s.alias())
	status.ManagedSettings = union(status.ManagedSettings, append(allowed, s.imposedSettings()...)...)
	if err := s.saveJournal(ctx); err != nil {
		return err
	}
	if err := s.ClearReclaim(ctx); err != nil {
		return err
	}

	if err := s.applySettings(ctx, lost); err != nil {
		return err
	}

	wanted := append(declaredSettings(s.bucket.Spec), s.imposedSettings()...)
	status.ManagedSettings = slices.DeleteFunc(status.ManagedSettings, func(setting string) bool {
		return !slices.Contains(wanted, setting)
	})

	aliasErr := s.syncAliases(ctx)
	if resource.IgnoreProblem(aliasErr) != nil {
		return aliasErr
	}
	if err := s.syncMarker(ctx); err != nil {
		return err
	}
	if err := cmp.Or(aliasErr, blocked); err != nil {
		return err
	}

	return checkIgnored(s.pendingUpdate())
}

// checkIgnored returns a Problem if an update that Garage ignores has rules.
func checkIgnored(ignored adminapi.BucketUpdate) error {
	switch {
	case ignored.Lifecycle != nil:
		return resource.Stalled(v1beta1.ReasonUnsupportedByServer, "Garage does not store the lifecycle rules.").
			With(wait.Do("Upgrade to Garage 2.3 or later, or remove spec.lifecycle"))
	case ignored.CORS != nil:
		return resource.Stalled(v1beta1.ReasonUnsupportedByServer, "Garage does not store the CORS rules.").
			With(wait.Do("Upgrade to Garage 2.3 or later, or remove spec.cors"))
	}
	return nil
}

// saveJournal writes the status, unless the bucket was created with its journal in the marker and needs only quotas.
// The revocation of a website or of CORS rules depends on the status.
func (s *syncer) saveJournal(ctx context.Context) error {
	others := s.pendingUpdate()
	others.Quotas = nil
	if s.isNew && s.hasOnlyCurrentMarker() && others == (adminapi.BucketUpdate{}) {
		return nil
	}
	return s.SaveStatus(ctx)
}

// syncMarker records the journal in Garage. During a rename, the marker names the alias that is still to be removed.
func (s *syncer) syncMarker(ctx context.Context) error {
	status := s.bucket.Status
	alias := s.alias()
	if i := slices.IndexFunc(status.ManagedGlobalAliases, func(old string) bool { return old != alias }); i >= 0 {
		alias = status.ManagedGlobalAliases[i]
	}

	want := s.newMarker(alias, status.ManagedSettings)
	has := marker.OfBucket(s.observed)
	want.Serial = has.Serial
	if want != has && !s.isFresh { // a copy may have taken the bucket in the meantime
		s.Buckets.Forget(s.Target, s.observed.ID)
		return resource.ErrReadAgain
	}
	return s.mark(ctx, want)
}

// pendingUpdate returns the managed settings that differ from Garage's, with the quotas capped by the grant.
func (s *syncer) pendingUpdate() adminapi.BucketUpdate {
	spec := s.bucket.Spec
	status := s.bucket.Status
	unblocked := slices.DeleteFunc(slices.Clone(status.ManagedSettings), func(setting string) bool {
		return slices.Contains(status.BlockedSettings, fingerprint(spec, setting))
	})

	update := pendingUpdate(spec, unblocked, s.observed)

	capped := s.limits.Cap(ptr.Deref(update.Quotas, s.observed.Quotas))
	update.Quotas = nil
	if !equality.Semantic.DeepEqual(capped, s.observed.Quotas) {
		update.Quotas = &capped
	}
	return update
}

func (s *syncer) applySettings(ctx context.Context, lost loss.Loss) error {
	update := s.pendingUpdate()
	if err := s.syncMarker(ctx); err != nil {
		return err
	}
	if update == (adminapi.BucketUpdate{}) {
		return nil
	}
	if err := s.record(s.Garage.UpdateBucket(ctx, s.observed.ID, update)); err != nil {
		return err
	}
	if !reflect.DeepEqual(s.pendingUpdate(), update) { // older servers ignore lifecycle and CORS rules
		s.Emit("BucketUpdated", "Applied the bucket's %s", msgfmt.Names(s.bucket.Status.ManagedSettings))
		s.Events.Discard(s.bucket, nil, updateCause, lost)
	}
	return nil
}

// fingerprint returns the entry of status.blockedSettings for a setting's current value in the spec.
func fingerprint(spec v1beta1.GarageBucketSpec, setting string) string {
	values := map[string]any{
		marker.SettingLifecycle: spec.Lifecycle,
		marker.SettingQuotas:    spec.Quotas,
		marker.SettingWebsite:   spec.Website,
		marker.SettingCORS:      spec.CORS,
	}
	const digits = 12
	return setting + "=" + digest.Of(values[setting])[:digits]
}

func union(list []string, more ...string) []string {
	all := slices.Concat(list, more)
	return lists.Unique(all)
}

// declaredSettings returns the settings in the spec, sorted.
func declaredSettings(spec v1beta1.GarageBucketSpec) []string {
	var declared []string
	if spec.CORS != nil {
		declared = append(declared, marker.SettingCORS)
	}
	if spec.Lifecycle != nil {
		declared = append(declared, marker.SettingLifecycle)
	}
	if spec.Quotas != nil {
		declared = append(declared, marker.SettingQuotas)
	}
	if spec.Website != nil {
		declared = append(declared, marker.SettingWebsite)
	}
	return declared
}

// pendingUpdate returns those of the given settings that differ from Garage's.
func pendingUpdate(spec v1beta1.GarageBucketSpec, settings []string, observed adminapi.Bucket) adminapi.BucketUpdate {
	var update adminapi.BucketUpdate
	differs := func(setting string, want, has any) bool {
		return slices.Contains(settings, setting) && !equality.Semantic.DeepEqual(want, has)
	}
	if want := policy.Quotas(spec.Quotas); differs(marker.SettingQuotas, want, observed.Quotas) {
		update.Quotas = &want
	}
	if want := websiteOf(spec.Website); differs(marker.SettingWebsite, want, observed.Website) {
		update.Website = &want
	}

	if want := lifecycle(spec.Lifecycle); differs(marker.SettingLifecycle, want, observed.Lifecycle) {
		update.Lifecycle = &want
	}
	if want := cors(spec.CORS); differs(marker.SettingCORS, want, observed.CORS) {
		update.CORS = &want
	}
	return update
}

func cors(spec *v1beta1.BucketCORS) []adminapi.CORSRule {
	rules := []adminapi.CORSRule{}
	for _, rule := range ptr.Deref(spec, v1beta1.BucketCORS{}).Rules {
		rules = append(rules, adminapi.CORSRule(rule))
	}
	return rules
}

// enforceLimits reads the limits, and lowers the quotas of an existing bucket to them. Like a revocation, it depends on
// no write to the GarageBucket, no other setting, and no reply whose size the tenant controls.
func (s *syncer) enforceLimits(ctx context.Context) (err error) {
	usage := s.bucket.Status.QuotaUsage
	s.limits, err = s.Limits(ctx, s.Client)
	if err != nil {
		return err
	}
	if usage == nil { // the bucket was never observed
		return nil
	}

	known := adminapi.Quotas{MaxSize: usage.SizeLimit, MaxObjects: usage.ObjectLimit}
	capped := s.limits.Cap(known)
	if equality.Semantic.DeepEqual(capped, known) {
		return nil
	}

	listed, err := s.readMarkers(ctx)
	if err != nil {
		return adminapi.IgnoreNotFound(err)
	}
	if !marker.OfBucket(listed).Names(s.OwnerID, s.bucket) {
		return nil
	}

	s.Buckets.Forget(s.Target, listed.ID)
	_, err = s.Garage.UpdateBucket(ctx, listed.ID, adminapi.BucketUpdate{Quotas: &capped})
	if adminapi.IgnoreTooLarge(err) != nil {
		return err
	}

	usage.SizeLimit = capped.MaxSize
	usage.ObjectLimit = capped.MaxObjects
	s.Emit("BucketUpdated", "Applied the grant's quotas")
	return nil
}

// evict restricts a bucket whose namespace may no longer use the cluster: it disables the website, and caps the
// quotas, because keys with their own grant can still write.
// denied is the result of Authorize, and is returned unless a step fails.
func (s *syncer) evict(ctx context.Context, denied error) error {
	if resource.ReasonOf(denied) == "" || !hasBucket(s.bucket) {
		return denied
	}
	if err := s.connect(ctx); err != nil {
		return denied
	}
	websiteErr := s.disableWebsite(ctx, "no grant lets this namespace use the cluster")
	limitsErr := s.enforceLimits(ctx)
	return cmp.Or(websiteErr, limitsErr, denied)
}

// imposedSettings returns the settings that the bucket has because of a grant.
func (s *syncer) imposedSettings() []string {
	if s.limits.HasQuotas() {
		return []string{marker.SettingQuotas}
	}
	return nil
}

func (s *syncer) checkQuotas() error {
	if !s.limits.Refuses(policy.Quotas(s.bucket.Spec.Quotas)) {
		return nil
	}
	return s.OverLimit("The bucket is usable, but has the grant's lower quotas. See status.quotaUsage.",
		"Lower or remove spec.quotas")
}

func websiteOf(spec *v1beta1.BucketWebsite) adminapi.Website {
	if spec == nil || !spec.Enabled {
		return adminapi.Website{}
	}
	return adminapi.Website{
		Enabled:       true,
		IndexDocument: cmp.Or(spec.IndexDocument, "index.html"),
		ErrorDocument: spec.ErrorDocument,
	}
}

// lifecycle returns the rules in the form in which Garage reports them.
func lifecycle(spec *v1beta1.BucketLifecycle) []adminapi.LifecycleRule {
	rules := []adminapi.LifecycleRule{}
	for _, from := range ptr.Deref(spec, v1beta1.BucketLifecycle{}).Rules {
		rule := adminapi.LifecycleRule{ID: from.ID, Status: cmp.Or(from.Status, adminapi.RuleEnabled)}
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
		Prefix:                spec.Prefix,
		ObjectSizeGreaterThan: spec.ObjectSizeGreaterThan,
		ObjectSizeLessThan:    spec.ObjectSizeLessThan,
	}

	hasMin := spec.ObjectSizeGreaterThan != nil
	hasMax := spec.ObjectSizeLessThan > 0
	hasSeveralConditions := (hasMin && hasMax) || (spec.Prefix != "" && (hasMin || hasMax))
	if hasSeveralConditions {
		return adminapi.LifecycleFilter{And: &filter}
	}
	return filter
}
