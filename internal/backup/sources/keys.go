package sources

import (
	"context"
	"errors"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// The sizes of a Garage key's ID and secret, before they are encoded in hexadecimal.
const (
	keyIDBytes     = 12
	keySecretBytes = 32
)

// ScheduleKeys lets the current Job of a backup read the buckets, with the keys of the schedule that has the UID.
func (c *Cluster) ScheduleKeys(ctx context.Context, schedule types.UID, buckets []Bucket) ([]task.Garage, error) {
	issued, err := c.issue(ctx, schedule, c.Name.Name, buckets, adminapi.Permissions{Read: true})
	return issued, c.explain(err)
}

// JobKeys lets the current Job read the buckets and, if write is true, change their objects, with keys of its own.
// source is the buckets' source in the task.
func (c *Cluster) JobKeys(ctx context.Context, source string, buckets []Bucket, write bool) ([]task.Garage, error) {
	// Several entries of one restore can lead to this cluster, and must not take each other's keys.
	holder := c.access.Owner.GetUID() + types.UID("/"+buckets[0].As)
	issued, err := c.issue(ctx, holder, source, buckets, adminapi.Permissions{Read: true, Write: write})
	return issued, c.explain(err)
}

// keyLabel returns the label of the keys of one of the owner's Jobs, and whether later Jobs use them too.
func (a Access) keyLabel(job string) (label string, isReused bool) {
	if backup, isBackup := a.Owner.(*v1alpha1.HoldfastBackup); isBackup {
		return keyplan.ScheduleLabel(backup.Namespace, backup.Spec.ScheduleName), true
	}
	return keyplan.JobLabel(a.Owner.GetNamespace(), job), false
}

// issue makes the keys valid only after all of them have exactly the wanted access.
func (c *Cluster) issue(
	ctx context.Context, holder types.UID, source string, buckets []Bucket, want adminapi.Permissions,
) ([]task.Garage, error) {
	label, _ := c.access.keyLabel(c.access.Status.Job.Name)
	name := keyplan.Name(label, string(holder), c.Name.String())
	keys, err := c.collectKeys(ctx, name)
	if err != nil {
		return nil, err
	}

	// A restore can name one bucket by several aliases.
	byID := map[string][]Bucket{}
	for _, bucket := range buckets {
		byID[bucket.id] = append(byID[bucket.id], bucket)
	}
	bucketsOf := func(share keyplan.Share) []Bucket {
		return lists.FlatMap(share.Buckets, func(id string) []Bucket { return byID[id] })
	}

	shares := keyplan.Distribute(keys, slices.Sorted(maps.Keys(byID)))
	for i := range shares {
		if err := c.ensureKey(ctx, &shares[i].Key, name); err != nil {
			return nil, err
		}
		if err := c.setPermissions(ctx, shares[i], want); err != nil {
			return nil, err
		}
		if err := c.addAliases(ctx, shares[i].Key, bucketsOf(shares[i])); err != nil {
			return nil, err
		}
	}

	var issued []task.Garage
	for _, share := range shares {
		if len(share.Buckets) == 0 {
			continue
		}
		login, err := c.activate(ctx, share.Key)
		if err != nil {
			return nil, err
		}
		targets := lists.Map(bucketsOf(share), func(bucket Bucket) task.Target { return bucket.Target })
		issued = append(issued, task.Garage{Source: source, S3: login, Buckets: targets})
	}
	return issued, nil
}

// collectKeys returns the keys with the name that the current Job can use, and deletes those that no Job can.
func (c *Cluster) collectKeys(ctx context.Context, name string) ([]adminapi.Key, error) {
	a := c.access
	listed, err := c.garage.ListKeys(ctx)
	if adminapi.IsTooLarge(err) { // tenants can cause that, so it must not stop a backup
		a.Events.Warning(a.Owner, nil, "KeysNotChecked", "Sync",
			"The list of keys is too large to find those of earlier Jobs")
	} else if err != nil {
		return nil, err
	}

	var ids []string
	for _, credential := range a.Status.Credentials {
		isKeyHere := credential.Type == v1alpha1.TemporaryKey && keyOf(credential.Source) == c.Name
		if isKeyHere && credential.Job == a.Status.Job.Name {
			ids = append(ids, credential.ID)
		}
	}

	for _, key := range listed {
		switch keyplan.Judge(key, name, slices.Contains(ids, key.ID), a.Clock.Now()) {
		case keyplan.Use:
			ids = append(ids, key.ID)
		case keyplan.Delete:
			if err := c.once("delete "+key.ID, func() error { return c.retire(ctx, key) }); err != nil {
				return nil, err
			}
		case keyplan.Ignore:
		}
	}

	var keys []adminapi.Key
	for _, id := range lists.Unique(ids) {
		key, err := c.garage.GetKey(ctx, id)
		if adminapi.IgnoreNotFound(err) != nil {
			return nil, err
		}
		if key.Name == name { // the journal may have been edited
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// retire expires a key and tries to delete it. The next Job repeats a deletion that fails.
func (c *Cluster) retire(ctx context.Context, key adminapi.Key) error {
	if err := c.expire(ctx, key); err != nil {
		return adminapi.IgnoreNotFound(err)
	}
	if err := c.garage.DeleteKey(ctx, key.ID); err != nil {
		c.access.warnOfExpired(key.ID, err)
	}
	return nil
}

// expire always writes, because the member that reported the key may have missed its activation.
func (c *Cluster) expire(ctx context.Context, key adminapi.Key) error {
	_, err := c.garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Expiration: policy.LongAgo})
	return adminapi.IgnoreTooLarge(err)
}

// ensureKey creates the key if it is zero. It journals the key, and gives it an expiry, before it has any permission.
func (c *Cluster) ensureKey(ctx context.Context, key *adminapi.Key, name string) (err error) {
	if key.ID == "" {
		if err := c.access.checkJournalRoom(); err != nil {
			return err
		}
		secret := managed.RandomHex(keySecretBytes)
		*key, err = c.garage.ImportKey(ctx, "GK"+managed.RandomHex(keyIDBytes), secret, name)
		if err != nil {
			return err
		}
		key.Secret = secret
	}

	if _, err := c.access.journal(ctx, v1alpha1.TemporaryKey, c.Name, key.ID); err != nil {
		return err
	}
	if key.Expiration.IsZero() {
		return c.expire(ctx, *key)
	}
	return nil
}

func (c *Cluster) setPermissions(ctx context.Context, share keyplan.Share, want adminapi.Permissions) error {
	deny, allow := share.Changes(want)
	if err := sendEach(ctx, c.access, deny, c.garage.DenyBucketKey); err != nil {
		return err
	}
	return sendEach(ctx, c.access, allow, c.garage.AllowBucketKey)
}

// addAliases gives the key a name for each bucket that has no global one.
func (c *Cluster) addAliases(ctx context.Context, key adminapi.Key, buckets []Bucket) error {
	existing := aliasesOf(key)
	var missing []adminapi.Alias
	for _, bucket := range buckets {
		alias := adminapi.Alias{BucketID: bucket.id, KeyID: key.ID, Local: bucket.Name}
		if bucket.isUnnamed && !slices.Contains(existing, alias) {
			missing = append(missing, alias)
		}
	}
	return sendEach(ctx, c.access, missing, c.garage.AddBucketAlias)
}

func aliasesOf(key adminapi.Key) (aliases []adminapi.Alias) {
	for _, bucket := range key.Buckets {
		for _, name := range bucket.LocalAliases {
			aliases = append(aliases, adminapi.Alias{BucketID: bucket.ID, KeyID: key.ID, Local: name})
		}
	}
	return aliases
}

// sendEach sends each request as one step.
func sendEach[T any](
	ctx context.Context, a Access, requests []T, send func(context.Context, T) (adminapi.Bucket, error),
) error {
	for _, request := range requests {
		err := a.step(func() error {
			_, err := send(ctx, request)
			return adminapi.IgnoreTooLarge(err)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// activate makes the key valid until the time in the journal.
func (c *Cluster) activate(ctx context.Context, key adminapi.Key) (task.S3, error) {
	region, err := c.access.Pool.Region(ctx, c.Target, c.garage)
	if err != nil {
		return task.S3{}, err
	}
	expiry, err := c.access.journal(ctx, v1alpha1.TemporaryKey, c.Name, key.ID)
	if err == nil && !key.Expiration.Equal(expiry) {
		_, err = c.garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Expiration: expiry, Deny: key.Permissions})
	}
	return task.S3{Endpoint: c.Target.S3, Region: region, AccessKeyID: key.ID, SecretAccessKey: key.Secret}, err
}

// revokeKey needs no grant.
func (a Access) revokeKey(ctx context.Context, credential v1alpha1.Credential) (err error) {
	c := &Cluster{Name: keyOf(credential.Source), access: a}
	c.Target, err = connect.Find(ctx, a.Live, c.Name)
	if errors.Is(err, connect.ErrClusterGone) {
		return nil // if its servers still run, the key expires
	}
	if err == nil {
		c.garage, err = a.Pool.Connect(ctx, c.Target.Cluster)
	}
	if err == nil {
		err = c.revoke(ctx, credential)
	}
	return c.explain(adminapi.IgnoreNotFound(err))
}

// revoke expires a key, which takes one write however many buckets it has. It then deletes the key, unless a later
// backup can use it.
func (c *Cluster) revoke(ctx context.Context, credential v1alpha1.Credential) error {
	key, err := c.garage.GetKey(ctx, credential.ID)
	if err != nil {
		return err
	}
	label, isReused := c.access.keyLabel(credential.Job)
	if keyplan.LabelOf(key) != label { // the journal may have been restored or edited
		return nil
	}

	isWithdrawn := resource.ReasonOf(c.access.authorizeKey(ctx, c.Name)) == v1alpha1.ReasonReferenceNotPermitted
	isKept := isReused && !isWithdrawn
	if isKept && c.access.isLentAgain(ctx, key, credential) {
		return nil
	}
	if err := c.expire(ctx, key); err != nil {
		return err
	}
	if !isKept {
		return c.garage.DeleteKey(ctx, key.ID)
	}

	// While a bucket has another alias, a client that deletes it only removes its own.
	for _, alias := range aliasesOf(key) {
		_, err := c.garage.RemoveBucketAlias(ctx, alias)
		isLastAlias := errors.Is(err, adminapi.ErrInvalidRequest)
		if !isLastAlias && adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err)) != nil {
			return err
		}
	}
	return nil
}

// isLentAgain reports whether another running backup Job has the key in its journal, and will therefore revoke it. A
// revocation can be repeated after the next Job has begun. If the backups cannot be read, the key is revoked.
func (a Access) isLentAgain(ctx context.Context, key adminapi.Key, revoked v1alpha1.Credential) bool {
	if revoked.ExpiresAt != nil && key.Expiration.Equal(revoked.ExpiresAt.Time) {
		return false
	}

	var list v1alpha1.HoldfastBackupList
	_ = a.Client.List(ctx, &list, client.InNamespace(a.Owner.GetNamespace()), client.UnsafeDisableDeepCopy)
	return slices.ContainsFunc(list.Items, func(other v1alpha1.HoldfastBackup) bool {
		job := other.Status.Job.Name
		hasKey := slices.ContainsFunc(other.Status.Credentials, func(credential v1alpha1.Credential) bool {
			return credential.ID == key.ID && credential.Job == job
		})
		return hasKey && job != revoked.Job && other.DeletionTimestamp == nil
	})
}
