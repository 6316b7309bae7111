package sources

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
)

// maxSuccessors bounds the IDs that ensureSuccessor derives, before it takes a random one.
const maxSuccessors = 8

// errUnsettled keeps an expired key in the journal.
var errUnsettled = errors.New("the Job's result is not settled")

// RevokeUntilSettled revokes the credentials of all Jobs, while the result of the current one has yet to reach Settle.
// It only expires that Job's record keys, which Settle usually deletes. What remains is left to a later Revoke.
func (a Access) RevokeUntilSettled(ctx context.Context) {
	a.unsettledJob = a.Status.Job.Name
	_ = a.Revoke(ctx, ExceptNone)
}

// revokeRecordKey expires a key of the named Job, hands over its records, and deletes it.
func (c *Cluster) revokeRecordKey(ctx context.Context, job string, key adminapi.Key) error {
	isUnsettled := job == c.access.unsettledJob
	if isUnsettled && key.Expiration.Equal(policy.LongAgo) {
		return errUnsettled
	}
	if _, err := c.expire(ctx, key.ID); err != nil {
		return err
	}
	if isUnsettled {
		return errUnsettled
	}

	err := c.handOver(ctx, key.ID)
	switch {
	case err == nil:
		return c.deleteKey(ctx, key.ID)
	case ctx.Err() != nil: // the context has ended, so the error says nothing about the Garage node
		return fmt.Errorf("the expired key %s stays until its buckets are recorded as unfinished: %w", key.ID, ctx.Err())
	case adminapi.IgnoreTooLarge(err) == nil: // no repeat would succeed, and the key goes on recording its buckets
		c.access.warnOfExpired(key.ID, err)
		return nil
	}
	return err
}

// handOver copies the records of a Job's key to an expired key whose secret is never stored. A repeat continues.
func (c *Cluster) handOver(ctx context.Context, id string) error {
	key, err := c.garage.GetKey(ctx, id)
	recorded := bucketIDs(withOnlyRecords(key))
	if err != nil || len(recorded) == 0 {
		return err
	}

	successor, err := c.ensureSuccessor(ctx, key)
	if err == nil && successor.Expiration.IsZero() {
		_, err = c.expire(ctx, successor.ID)
	}
	if err != nil {
		return err
	}

	_, missing := keyplan.Share{Key: successor, Buckets: recorded}.Changes(recordPermission)
	for _, change := range missing {
		_, err := c.garage.AllowBucketKey(ctx, change)
		if adminapi.IgnoreTooLarge(err) != nil && !errors.Is(err, adminapi.ErrNoSuchBucket) {
			return err
		}
	}
	return nil
}

// ensureSuccessor returns the key that takes over the records. Its ID follows from that of the Job's key, so that a
// repeat finds it. An ID is passed over if it belongs to a deleted key, or to one that a user has imported.
func (c *Cluster) ensureSuccessor(ctx context.Context, key adminapi.Key) (adminapi.Key, error) {
	for attempt := range maxSuccessors {
		hash := sha256.Sum256(fmt.Append(nil, key.ID, attempt))
		id := fmt.Sprintf("GK%x", hash[:managed.KeyIDBytes])
		successor, err := c.garage.GetKey(ctx, id)
		if errors.Is(err, adminapi.ErrNoSuchKey) {
			successor, err = c.garage.ImportKey(ctx, id, managed.NewSecretKey(), key.Name)
		}
		if err != nil && !errors.Is(err, adminapi.ErrKeyExists) {
			return adminapi.Key{}, err
		}
		if err == nil && successor.Name == key.Name {
			return successor, nil
		}
	}
	return c.garage.ImportKey(ctx, managed.NewKeyID(), managed.NewSecretKey(), key.Name)
}
