package bucket

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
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
	status.QuotaUsage = (&v1beta1.QuotaUsage{
		ObjectCount: new(max(observed.Objects, 0)),
		ObjectLimit: observed.Quotas.MaxObjects,
		SizeBytes:   new(max(observed.Bytes, 0)),
		SizeLimit:   observed.Quotas.MaxSize,
	}).DeepCopy()
	status.IncompleteUploads = max(observed.Uploads, 0)
	status.IncompleteUploadBytes = max(observed.UploadBytes, 0)
	s.reportQuota()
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

// reportPermissions sets PermissionsConfigured. It is separate from Ready, so that one key cannot fail a shared bucket.
func (s *syncer) reportPermissions(ctx context.Context) error {
	const condition = v1beta1.ConditionPermissionsConfigured
	declared := managed.DeclaredAccess(s.bucket)
	if len(declared) == 0 {
		s.RemoveConditions(condition)
		return nil
	}

	byName := func(a, b client.ObjectKey) int { return cmp.Compare(a.String(), b.String()) }
	for _, name := range slices.SortedFunc(maps.Keys(declared), byName) {
		err := s.checkAccess(ctx, name, policy.AccessOf(declared[name]...))
		if blocked, ok := errors.AsType[*resource.Problem](err); ok {
			s.SetCondition(condition, false, blocked.Reason, blocked.Message)
			return nil
		}
		if err != nil {
			return err
		}
	}

	s.SetCondition(condition, true, v1beta1.ReasonSynced, "Every listed key has its permissions and local aliases.")
	return nil
}

// checkAccess returns a Problem unless the named GarageKey has the declared access to the bucket.
func (s *syncer) checkAccess(ctx context.Context, name client.ObjectKey, declared policy.Access) error {
	ref := v1beta1.ObjectReference{Namespace: name.Namespace, Name: name.Name}
	if err := s.Authorize(ctx, v1beta1.KindGarageKey, ref); err != nil {
		return err
	}

	var key v1beta1.GarageKey
	if err := s.Client.Get(ctx, name, &key); client.IgnoreNotFound(err) != nil {
		return err
	}

	applied := policy.Access{}
	for _, has := range s.observed.Keys {
		if has.ID == key.Status.AccessKeyID {
			applied.Add(s.observed.ID, v1beta1.Permissions(has.Permissions), has.LocalAliases...)
		}
	}
	if len(applied) == 0 { // Garage 2.2 omits a key without permissions, but its GarageKey reports its aliases
		reported := policy.AccessOf(key.Status.Buckets...)[s.observed.ID]
		applied.Add(s.observed.ID, v1beta1.Permissions{}, reported.LocalAliases...)
	}

	if len(declared.Without(applied)) > 0 {
		return resource.Waiting(v1beta1.ReasonKeyNotReady, "GarageKey %s does not have its access yet.", name).
			With(wait.Do("Check that it exists, uses the same cluster and is Ready"))
	}
	return nil
}
