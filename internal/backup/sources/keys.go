package sources

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	// parallelKeys is the number of concurrent requests about keys. For each reply, Garage reads the key's buckets from
	// its peers, one after another.
	parallelKeys = 16
	// maxSwept bounds the abandoned keys that one backup deletes.
	maxSwept = 16
)

// ScheduleKeys lets the current Job of a backup read the buckets, with the keys of the schedule that has the UID.
func (c *Cluster) ScheduleKeys(ctx context.Context, schedule types.UID, buckets []Bucket) ([]task.Garage, error) {
	issued, err := c.issue(ctx, schedule, c.Name.Name, buckets, adminapi.Permissions{Read: true})
	return issued, c.explain(err)
}

// JobKeys lets the current Job read the buckets and, if write is true, change their objects, with keys of its own.
// source is the buckets' source in the task.
func (c *Cluster) JobKeys(ctx context.Context, source string, buckets []Bucket, write bool) ([]task.Garage, error) {
	issued, err := c.issue(ctx, c.jobHolder(buckets), source, buckets, adminapi.Permissions{Read: true, Write: write})
	return issued, c.explain(err)
}

// jobHolder tells apart the entries of one restore that lead to this cluster, which must not take each other's keys.
func (c *Cluster) jobHolder(buckets []Bucket) types.UID {
	return c.access.Owner.GetUID() + types.UID("/"+buckets[0].As)
}

// keyName returns the name of the holder's keys for the current Job.
func (c *Cluster) keyName(holder types.UID) string {
	label, _ := c.access.keyLabel(c.access.Status.Job.Name)
	return keyplan.Name(label, string(holder), c.Name.String())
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
	name := c.keyName(holder)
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

	shares = slices.DeleteFunc(shares, func(share keyplan.Share) bool { return len(share.Buckets) == 0 })
	region, err := c.access.Pool.Region(ctx, c.Target, c.garage)
	if err != nil {
		return nil, err
	}
	if err := c.activate(ctx, shares); err != nil {
		return nil, err
	}
	return lists.Map(shares, func(share keyplan.Share) task.Garage {
		login := task.S3{Endpoint: c.Target.S3, Region: region, AccessKeyID: share.Key.ID, SecretAccessKey: share.Key.Secret}
		targets := lists.Map(bucketsOf(share), func(bucket Bucket) task.Target { return bucket.Target })
		return task.Garage{Source: source, S3: login, Buckets: targets}
	}), nil
}

// concurrently calls request concurrently with each index below count, and returns the first error.
func concurrently(count int, request func(i int) error) error {
	var group errgroup.Group
	group.SetLimit(parallelKeys)
	for i := range count {
		group.Go(func() error { return request(i) })
	}
	return group.Wait()
}

// collectKeys returns the keys with the name that the current Job can use, and deletes those that no Job can.
func (c *Cluster) collectKeys(ctx context.Context, name string) ([]adminapi.Key, error) {
	a := c.access
	listed, err := c.garage.ListKeys(ctx)
	if adminapi.IgnoreTooLarge(err) != nil { // tenants can make the list too large, which must not stop a backup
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
			err = c.once("delete "+key.ID, func() error { return c.retire(ctx, key) })
		case keyplan.Abandoned:
			err = c.sweep(ctx, key)
		case keyplan.Ignore:
		}
		if err != nil {
			return nil, err
		}
	}
	return c.readKeys(ctx, lists.Unique(ids), name)
}

// readKeys returns the keys that have the name, or had it before they became records. It removes those from the journal
// whose creation has failed.
func (c *Cluster) readKeys(ctx context.Context, ids []string, name string) ([]adminapi.Key, error) {
	keys := make([]adminapi.Key, len(ids))
	err := concurrently(len(ids), func(i int) (err error) {
		keys[i], err = c.garage.GetKey(ctx, ids[i])
		return adminapi.IgnoreNotFound(err)
	})
	if err != nil {
		return nil, err
	}

	status := c.access.Status
	status.Credentials = slices.DeleteFunc(status.Credentials, func(credential v1alpha1.Credential) bool {
		i := slices.Index(ids, credential.ID)
		return i >= 0 && keys[i].ID == "" && keyOf(credential.Source) == c.Name
	})
	recordName := keyplan.RecordName(name)
	return lists.Filter(keys, func(key adminapi.Key) bool { return key.Name == name || key.Name == recordName }), nil
}

// sweep tries to delete an abandoned key. That never fails a backup, and never delays a restore.
func (c *Cluster) sweep(ctx context.Context, key adminapi.Key) error {
	made := c.access.progress()
	if c.access.Kind != v1alpha1.KindBackup || made.swept == maxSwept {
		return nil
	}
	return c.once("delete "+key.ID, func() error {
		made.swept++
		_ = c.deleteKey(ctx, key.ID) // the key has expired, and the next backup tries again
		return nil
	})
}

// retire expires a key and tries to delete it. The next Job repeats a deletion that fails.
func (c *Cluster) retire(ctx context.Context, key adminapi.Key) error {
	if _, err := c.expire(ctx, key.ID); err != nil {
		return adminapi.IgnoreNotFound(err)
	}
	if err := c.deleteKey(ctx, key.ID); err != nil {
		c.access.warnOfExpired(key.ID, err)
	}
	return nil
}

// expire always writes, because the member that reported the key may have missed its activation.
func (c *Cluster) expire(ctx context.Context, id string) (adminapi.Key, error) {
	key, err := c.garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: policy.LongAgo})
	key.ID = id // also if the reply is too large
	return key, adminapi.IgnoreTooLarge(err)
}

// ensureKey journals the key, and creates it if it is zero. A new key is expired before it gets any permission.
func (c *Cluster) ensureKey(ctx context.Context, key *adminapi.Key, name string) error {
	isNew := key.ID == ""
	if isNew {
		*key = adminapi.Key{ID: managed.NewKeyID(), Secret: managed.NewSecretKey()}
	}
	if _, err := c.access.journal(ctx, v1alpha1.TemporaryKey, c.Name, key.ID); err != nil {
		return err
	}

	if isNew {
		if _, err := c.garage.ImportKey(ctx, key.ID, key.Secret, name); err != nil {
			return err
		}
	}
	if key.Expiration.IsZero() {
		_, err := c.expire(ctx, key.ID)
		return err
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
	return a.stepEach(len(requests), func(i int) error {
		_, err := send(ctx, requests[i])
		return adminapi.IgnoreTooLarge(err)
	})
}

// activate makes the keys valid until the times in the journal.
func (c *Cluster) activate(ctx context.Context, shares []keyplan.Share) (err error) {
	expiries := make([]time.Time, len(shares))
	for i, share := range shares {
		expiries[i], err = c.access.journal(ctx, v1alpha1.TemporaryKey, c.Name, share.Key.ID)
		if err != nil {
			return err
		}
	}

	return concurrently(len(shares), func(i int) error {
		key := shares[i].Key
		if key.Expiration.Equal(expiries[i]) {
			return nil
		}
		_, err := c.garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Expiration: expiries[i], Deny: key.Permissions})
		return err
	})
}
