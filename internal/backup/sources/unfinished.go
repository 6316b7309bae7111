package sources

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A bucket is unfinished from before a restore's or a copy's Job can write to it until one has finished it. The record
// is in Garage, because it must outlive the resource: it is the read permission of a record key. At first that is the
// Job's own key under another name, so a restore that succeeds sends no request for a bucket's record. The revocation
// hands the remaining records over to an expired key. Each record key belongs to one Job, so that a Job which has
// written nothing takes back only its own record.

var (
	recordPermission = adminapi.Permissions{Read: true}
	fillPermissions  = adminapi.Permissions{Read: true, Write: true}
)

func isRecordKey(name string) bool { return keyplan.RecordedBy(name) != "" }

// isRecordOf reports whether the key is a record key of the owner's named Job.
func (a Access) isRecordOf(job string, key adminapi.Key) bool {
	return keyplan.RecordedBy(key.Name) == keyplan.JobLabel(a.Owner.GetNamespace(), job)
}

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
	err := concurrently(len(ids), func(i int) error {
		key, err := c.garage.GetKey(ctx, ids[i])
		keys[i] = withOnlyRecords(key)
		return adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err))
	})
	return lists.Filter(keys, func(key adminapi.Key) bool { return key.ID != "" }), err
}

// withOnlyRecords returns a record key without the buckets that it does not record.
func withOnlyRecords(key adminapi.Key) adminapi.Key {
	key.Buckets = lists.Filter(key.Buckets, func(bucket adminapi.KeyBucket) bool { return bucket.Permissions.Read })
	return key
}

// FillingKeys is like JobKeys, for a Job that writes whole buckets. Call RecordUnfinished before that Job starts.
//
// The buckets that an earlier Job has recorded get separate keys, so that repeated failures leave no more keys behind.
func (c *Cluster) FillingKeys(ctx context.Context, source string, buckets []Bucket) ([]task.Garage, error) {
	keys, err := c.readRecordKeys(ctx, lists.Map(buckets, func(bucket Bucket) string { return bucket.As }))
	if err != nil {
		return nil, c.explain(err)
	}
	others := slices.DeleteFunc(keys, func(key adminapi.Key) bool {
		return c.access.isRecordOf(c.access.Status.Job.Name, key)
	})
	recordedIDs := lastingRecords(others, c.access.Clock.Now())
	isRecorded := func(bucket Bucket) bool { return slices.Contains(recordedIDs, bucket.id) }
	recorded := lists.Filter(buckets, isRecorded)
	unrecorded := slices.DeleteFunc(slices.Clone(buckets), isRecorded)

	var plain, recording []task.Garage
	holder := c.jobHolder(buckets)
	if len(recorded) > 0 {
		plain, err = c.issue(ctx, holder+"/recorded", source, recorded, fillPermissions)
	}
	if err == nil && len(unrecorded) > 0 {
		recording, err = c.issue(ctx, holder, source, unrecorded, fillPermissions)
	}
	if err != nil {
		return nil, c.explain(err)
	}

	c.recordName = keyplan.RecordName(c.keyName(holder))
	c.recordKeys = lists.Map(recording, func(issued task.Garage) string { return issued.S3.AccessKeyID })
	return append(recording, plain...), nil
}

// lastingRecords returns the IDs of the buckets that ended Jobs have recorded. A Job that is still running takes its
// record back if it writes nothing, so no other Job can rely on that.
func lastingRecords(keys []adminapi.Key, now time.Time) []string {
	ofEnded := lists.Filter(keys, func(key adminapi.Key) bool { return !key.Expiration.After(now) })
	return lists.FlatMap(ofEnded, bucketIDs)
}

// RecordUnfinished records that the current Job is about to fill the buckets of FillingKeys.
func (c *Cluster) RecordUnfinished(ctx context.Context) error {
	err := concurrently(len(c.recordKeys), func(i int) error {
		_, err := c.garage.UpdateKey(ctx, c.recordKeys[i], adminapi.KeyUpdate{Name: c.recordName})
		return adminapi.IgnoreTooLarge(err)
	})
	return c.explain(err)
}

func bucketIDs(key adminapi.Key) []string {
	return lists.Map(key.Buckets, func(bucket adminapi.KeyBucket) string { return bucket.ID })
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

	isOwn := func(key adminapi.Key) bool { return c.access.isRecordOf(job, key) }
	obsolete, ended := planSettlement(keys, isOwn, outcomes, c.access.Clock.Now())
	for _, id := range obsolete {
		if err := c.access.step(func() error { return c.deleteKey(ctx, id) }); err != nil {
			return c.explain(err)
		}
	}
	return c.explain(sendEach(ctx, c.access, ended, c.garage.DenyBucketKey))
}

// planSettlement returns the IDs of the record keys to delete, and the permissions to take from the others. The key of
// another Job stays while one with the same name has a record, because it may be taking that record over.
func planSettlement(
	keys []adminapi.Key, isOwn func(adminapi.Key) bool, outcomes map[string]Outcome, now time.Time,
) (obsolete []string, ended []adminapi.PermissionChange) {
	stillRecording := sets.New[string]()
	for _, key := range keys {
		if len(endedRecords(key, isOwn(key), outcomes)) < len(key.Buckets) {
			stillRecording.Insert(key.Name)
		}
	}

	for _, key := range keys {
		if !isOwn(key) && key.Expiration.After(now) { // its Job can still write, and needs the permissions
			continue
		}
		changes := endedRecords(key, isOwn(key), outcomes)
		mayBeSuccessor := !isOwn(key) && stillRecording.Has(key.Name)
		if len(changes) == len(key.Buckets) && !mayBeSuccessor {
			obsolete = append(obsolete, key.ID)
		} else {
			ended = append(ended, changes...)
		}
	}
	return obsolete, ended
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
