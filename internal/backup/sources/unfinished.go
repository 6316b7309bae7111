package sources

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A bucket is unfinished from before a restore's or a copy's Job can write to it until one has finished it. The record
// is in Garage, because it must outlive the resource: it is the read permission of a record key. Such a key is expired,
// and its secret is never stored. Each belongs to one Job, so that a Job which has written nothing takes back only its
// own record.

// emptyRecordKeyAge is the age from which a record key without buckets cannot be that of a Job in preparation.
const emptyRecordKeyAge = 24 * time.Hour

var (
	recordPermission = adminapi.Permissions{Read: true}
	// recordKeyPattern cannot match the key of a GarageKey, whose name ends with a marker.
	recordKeyPattern = regexp.MustCompile(`^Holdfast unfinished restore \S+/\S+$`)
)

func (a Access) recordKeyName(job string) string {
	return "Holdfast unfinished restore " + a.Owner.GetNamespace() + "/" + job
}

func isRecordKey(name string) bool { return recordKeyPattern.MatchString(name) }

// recordKeysOf returns the IDs of the keys that record the bucket as unfinished.
func recordKeysOf(bucket adminapi.Bucket) (ids []string) {
	for _, key := range bucket.Keys {
		if isRecordKey(key.Name) && key.Permissions.Read {
			ids = append(ids, key.ID)
		}
	}
	return ids
}

// explainUnfinished returns task.Target.Unfinished.
func explainUnfinished(bucketID string, recordKeys []string) string {
	if len(recordKeys) == 0 {
		return ""
	}
	return fmt.Sprintf("a restore or a copy into it has not finished. To keep it as it is, run: "+
		"garage bucket deny --read %s --key %s", bucketID, recordKeys[0])
}

// readRecordKeys returns the record keys, each with only the buckets that it records. Tenants can make the list of keys
// too large, and it then returns only the keys of the buckets with the given global aliases.
func (c *Cluster) readRecordKeys(ctx context.Context, aliases []string) ([]adminapi.Key, error) {
	listed, listErr := c.garage.ListKeys(ctx)
	if adminapi.IgnoreTooLarge(listErr) != nil {
		return nil, listErr
	}

	var ids []string
	for _, key := range listed {
		if isRecordKey(key.Name) {
			ids = append(ids, key.ID)
		}
	}
	if listErr != nil {
		for _, alias := range aliases {
			bucket, err := c.garage.GetBucketByAlias(ctx, alias)
			if adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err)) != nil {
				return nil, err
			}
			ids = append(ids, recordKeysOf(bucket)...)
		}
	}

	ids = lists.Unique(ids)
	keys := make([]adminapi.Key, len(ids))
	err := concurrently(len(ids), func(i int) (err error) {
		keys[i], err = c.garage.GetKey(ctx, ids[i])
		keys[i].Buckets = lists.Filter(keys[i].Buckets, func(b adminapi.KeyBucket) bool { return b.Permissions.Read })
		return adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err))
	})
	return lists.Filter(keys, func(key adminapi.Key) bool { return key.ID != "" }), err
}

// RecordUnfinished records that the current Job is about to fill the buckets, unless they have a record already.
func (c *Cluster) RecordUnfinished(ctx context.Context, buckets []Bucket) error {
	keys, err := c.readRecordKeys(ctx, lists.Map(buckets, func(bucket Bucket) string { return bucket.As }))
	if err != nil {
		return c.explain(err)
	}

	name := c.access.recordKeyName(c.access.Status.Job.Name)
	own := lists.Filter(keys, func(key adminapi.Key) bool { return key.Name == name })
	recorded := lists.FlatMap(keys, bucketIDs)
	wanted := lists.FlatMap(own, bucketIDs)
	for _, bucket := range buckets {
		if !slices.Contains(recorded, bucket.id) {
			wanted = append(wanted, bucket.id)
		}
	}

	for _, share := range keyplan.Distribute(own, lists.Unique(wanted)) {
		if err := c.ensureRecordKey(ctx, &share.Key, name); err != nil {
			return c.explain(err)
		}
		if err := c.setPermissions(ctx, share, recordPermission); err != nil {
			return c.explain(err)
		}
	}
	return nil
}

func bucketIDs(key adminapi.Key) []string {
	return lists.Map(key.Buckets, func(bucket adminapi.KeyBucket) string { return bucket.ID })
}

// ensureRecordKey creates the key if it is zero. It expires the key before that gets any permission.
func (c *Cluster) ensureRecordKey(ctx context.Context, key *adminapi.Key, name string) error {
	if key.ID == "" {
		key.ID = "GK" + managed.RandomHex(keyIDBytes)
		if _, err := c.garage.ImportKey(ctx, key.ID, managed.RandomHex(keySecretBytes), name); err != nil {
			return err
		}
	}
	if !key.Expiration.IsZero() {
		return nil
	}
	_, err := c.expire(ctx, key.ID)
	return err
}

// An Outcome is what a Job has done to a bucket.
type Outcome int

const (
	// Unfinished means that the Job may have written only a part.
	Unfinished Outcome = iota
	// Untouched means that the Job has written nothing.
	Untouched
	// NoWorse means that the Job has only added objects, and has named the few that the bucket still lacks. Like
	// Untouched, it ends only the Job's own record.
	NoWorse
	// Finished means that the bucket has every object that the Job was to write.
	Finished
)

// Settle removes the records that the named Job has made untrue. The outcomes are by global alias. The caller must have
// checked with Prepare that the owner may write to the finished buckets.
func (c *Cluster) Settle(ctx context.Context, job string, outcomes map[string]Outcome) error {
	keys, err := c.readRecordKeys(ctx, slices.Collect(maps.Keys(outcomes)))
	if err != nil {
		return c.explain(err)
	}

	for _, key := range keys {
		isOwn := key.Name == c.access.recordKeyName(job)
		ended := endedRecords(key, isOwn, outcomes)
		mayBeInPreparation := !isOwn && len(key.Buckets) == 0 && c.access.Clock.Since(key.Created) < emptyRecordKeyAge
		if len(ended) == len(key.Buckets) && !mayBeInPreparation {
			err = c.access.step(func() error { return c.deleteKey(ctx, key.ID) })
		} else {
			err = sendEach(ctx, c.access, ended, c.garage.DenyBucketKey)
		}
		if err != nil {
			return c.explain(err)
		}
	}
	return nil
}

// endedRecords returns the permissions to take from a record key. isOwn is true for a key of the Job with the outcomes.
func endedRecords(key adminapi.Key, isOwn bool, outcomes map[string]Outcome) (ended []adminapi.PermissionChange) {
	for _, bucket := range key.Buckets {
		var found []Outcome // a restore can name one bucket by several aliases
		for _, alias := range bucket.GlobalAliases {
			if outcome, isTarget := outcomes[alias]; isTarget {
				found = append(found, outcome)
			}
		}
		if len(found) == 0 || slices.Contains(found, Unfinished) {
			continue
		}
		if isOwn || slices.Contains(found, Finished) {
			ended = append(ended, adminapi.PermissionChange{BucketID: bucket.ID, KeyID: key.ID, Permissions: recordPermission})
		}
	}
	return ended
}

// UnfinishedBuckets returns the unfinished buckets by each of their global aliases. A tenant gets only its own.
func (c *Cluster) UnfinishedBuckets(ctx context.Context) (items []task.Item, err error) {
	keys, err := c.readRecordKeys(ctx, nil)
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	own, err := c.resources(ctx, labels.Everything())
	if err != nil {
		return nil, err
	}

	managers := managersByAlias(own)
	for _, bucket := range lists.FlatMap(keys, func(key adminapi.Key) []adminapi.KeyBucket { return key.Buckets }) {
		for _, alias := range bucket.GlobalAliases {
			isOwn := managers[alias] != nil && managers[alias].Status.BucketID == bucket.ID
			if isOwn || !c.isTenant() {
				items = append(items, task.Item{Kind: task.Bucket, Source: c.Name.Name, Name: alias})
			}
		}
	}
	return items, nil
}
