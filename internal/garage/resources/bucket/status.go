package bucket

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// The longest values that the status accepts.
const (
	maxNameLength   = 253
	maxRuleIDLength = 255
)

// fillStatus copies the observation to the status. Keys wait for createdAt, so quotas apply before the first upload.
func (s *syncer) fillStatus() {
	status := &s.bucket.Status
	observed := s.observed
	if journal := emptying.JournalOf(observed); journal.Phase == emptying.Running {
		observed.Quotas = s.limits.Cap(journal.Quotas) // the fence is not a quota that the user should raise
	}

	if slices.Contains(observed.GlobalAliases, s.alias()) {
		status.GlobalAlias = s.alias()
	} else if !slices.Contains(observed.GlobalAliases, status.GlobalAlias) {
		status.GlobalAlias = ""
	}

	status.CreatedAt = managed.Timestamp(observed.Created)
	status.Size = msgfmt.Size(max(observed.Bytes, 0))
	last := status.QuotaUsage
	lastUploads := status.IncompleteUploadBytes
	status.QuotaUsage = (&v1beta1.QuotaUsage{
		ObjectCount: new(max(observed.Objects, 0)),
		ObjectLimit: observed.Quotas.MaxObjects,
		SizeBytes:   new(max(observed.Bytes, 0)),
		SizeLimit:   observed.Quotas.MaxSize,
	}).DeepCopy()
	status.IncompleteUploads = max(observed.Uploads, 0)
	status.IncompleteUploadBytes = max(observed.UploadBytes, 0)
	s.noteWriters()
	s.reportQuota()
	s.dateUsage(last, lastUploads)
	status.GrantLimits = s.limits.Declared()
	status.WebsiteEnabled = new(observed.Website.Enabled)
	status.WebsiteURL = ""
	if observed.Website.Enabled {
		status.WebsiteURL = s.Target.WebsiteURL(status.GlobalAlias)
	}

	status.Keys = nil
	status.LifecycleRules = nil
	for _, key := range managed.Listed(observed.Keys) {
		label, _ := marker.SplitKey(key.Name)
		status.Keys = append(status.Keys, v1beta1.BucketKey{
			KeyID:        msgfmt.Truncate(key.ID, maxNameLength),
			Name:         msgfmt.Truncate(label, maxNameLength),
			Permissions:  v1beta1.Permissions(key.Permissions),
			LocalAliases: slices.Clone(managed.Listed(key.LocalAliases)),
		})
	}

	for _, rule := range managed.Listed(observed.Lifecycle) {
		if rule.ID != "" {
			status.LifecycleRules = append(status.LifecycleRules,
				v1beta1.LifecycleRuleState{ID: msgfmt.Truncate(rule.ID, maxRuleIDLength), Status: rule.Status})
		}
	}
}

// dateUsage sets status.quotaUsage.observedTime, which advances only with the numbers.
func (s *syncer) dateUsage(last *v1beta1.QuotaUsage, lastUploads int64) {
	usage := s.bucket.Status.QuotaUsage
	usage.ObservedTime = ptr.Deref(last, v1beta1.QuotaUsage{}).ObservedTime
	isSame := equality.Semantic.DeepEqual(usage, last) && s.bucket.Status.IncompleteUploadBytes == lastUploads
	if !isSame || usage.ObservedTime == nil {
		usage.ObservedTime = managed.Timestamp(s.Clock.Now())
	}
}
