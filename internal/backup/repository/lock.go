package repository

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A lock is the retention of a file. It is zero if the file has none.
type lock struct {
	mode  types.ObjectLockRetentionMode
	until time.Time
}

func (r *Repository) locate(name string) (bucket, key *string) {
	return &r.bucket.bucket, new(r.bucket.prefix + r.stored(name))
}

func (r *Repository) lockOf(ctx context.Context, name string) (found lock, err error) {
	if !r.hasLocks {
		return found, nil
	}
	bucket, key := r.locate(name)
	err = failure.Retry(ctx, func() error {
		out, err := r.bucket.client.GetObjectRetention(ctx, &s3.GetObjectRetentionInput{Bucket: bucket, Key: key})
		if err == nil && out.Retention != nil {
			found = lock{mode: out.Retention.Mode, until: aws.ToTime(out.Retention.RetainUntilDate)}
		}
		// For a file without retention, MinIO has this code with status 400. Other services answer 404.
		if isGone(err) || failure.Code(err) == "NoSuchObjectLockConfiguration" {
			return nil
		}
		return destinationError("reading the retention of", name, err)
	})
	return found, err
}

// isGone reports whether a file does not exist. For a delete marker, S3 answers "method not allowed".
func isGone(err error) bool {
	return isNotFound(err) || failure.Status(err) == http.StatusMethodNotAllowed
}

// Fresh returns the upkeep of a file that this run writes.
func (d *Draft) Fresh() task.Upkeep { return task.Upkeep{Unchecked: true, Locked: d.lock.until} }

// MustExtend reports whether an inherited file would be unlocked before this run is.
func (d *Draft) MustExtend(upkeep task.Upkeep) bool { return upkeep.Locked.Before(d.lock.until) }

// Extend locks inherited files for half as long again as this run, so that most runs need no request for them. It
// returns false if one no longer exists.
func (d *Draft) Extend(ctx context.Context, upkeep *task.Upkeep, names ...string) (bool, error) {
	if !d.MustExtend(*upkeep) {
		return true, nil
	}
	margin := time.Until(d.lock.until) / 2
	until := d.lock.until.Add(margin).Truncate(time.Second)
	for _, name := range names {
		bucket, key := d.locate(name)
		err := failure.Retry(ctx, func() error {
			_, err := d.bucket.client.PutObjectRetention(ctx, &s3.PutObjectRetentionInput{
				Bucket: bucket, Key: key, Retention: &types.ObjectLockRetention{Mode: d.lock.mode, RetainUntilDate: &until},
			}, s3client.WithMD5)
			return err
		})

		if isGone(err) {
			return false, nil
		}
		if err != nil { // a longer lock cannot be shortened
			if current, _ := d.lockOf(ctx, name); current.until.Before(until) {
				return false, destinationError("extending the retention of", name, err)
			}
		}
	}
	upkeep.Locked = until
	return true, nil
}

// removeUnlocked removes a file unless it is locked. Deleting a locked file would fail, or hide the file
// behind a delete marker.
func (r *Repository) removeUnlocked(ctx context.Context, name string) (removed bool, err error) {
	current, err := r.lockOf(ctx, name)
	if err != nil {
		return false, err
	}
	if current.until.After(time.Now()) {
		return false, nil
	}
	return true, r.remove(ctx, name)
}
