package repository

import (
	"context"
	"crypto/x509"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/rclone/rclone/fs"
	"github.com/rclone/rclone/fs/fshttp"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// NewS3 returns a client for what rclone cannot do.
func NewS3(ctx context.Context, config task.S3) *s3.Client {
	ctx, settings := fs.AddConfig(ctx)
	settings.HTTPProxy = config.Proxy
	settings.Transfers = SmallTransfers // it determines how many connections stay open
	// This transport times out when a connection stalls, however long the transfer takes.
	client := fshttp.NewClientCustom(ctx, func(transport *http.Transport) {
		transport.DisableCompression = true
		if config.CA != nil {
			transport.TLSClientConfig.RootCAs = x509.NewCertPool()
			transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(config.CA)
		}
	})

	return s3.New(s3.Options{
		BaseEndpoint: &config.Endpoint, Region: config.Region, UsePathStyle: !config.VirtualHosted,
		Credentials:                credentialsOf(ctx, config),
		Retryer:                    aws.NopRetryer{}, // whole transfers are retried
		HTTPClient:                 client,
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	})
}

// credentialsOf returns the keys in config, or those of the Pod. A failure to find these fails each request.
func credentialsOf(ctx context.Context, config task.S3) aws.CredentialsProvider {
	if !config.PodIdentity {
		return credentials.NewStaticCredentialsProvider(config.AccessKeyID, config.SecretAccessKey, "")
	}

	found, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithDefaultRegion(config.Region))
	if err != nil {
		return aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return aws.Credentials{}, err })
	}
	return found.Credentials
}

// A lock is the retention of a file. It is zero if the file has none.
type lock struct {
	mode  types.ObjectLockRetentionMode
	until time.Time
}

func (r *Repository) locate(name string) (bucket, key *string) {
	first, rest, _ := strings.Cut(r.files.Root()+"/"+r.stored(name), "/")
	return &first, &rest
}

func (r *Repository) lockOf(ctx context.Context, name string) (found lock, err error) {
	if r.locks == nil {
		return found, nil
	}
	bucket, key := r.locate(name)
	err = failure.Retry(ctx, func() error {
		out, err := r.locks.GetObjectRetention(ctx, &s3.GetObjectRetentionInput{Bucket: bucket, Key: key})
		if err == nil && out.Retention != nil {
			found = lock{mode: out.Retention.Mode, until: aws.ToTime(out.Retention.RetainUntilDate)}
		}
		if isGone(err) {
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
			_, err := d.locks.PutObjectRetention(ctx, &s3.PutObjectRetentionInput{
				Bucket: bucket, Key: key, Retention: &types.ObjectLockRetention{Mode: d.lock.mode, RetainUntilDate: &until},
			})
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
