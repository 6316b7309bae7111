package buckets

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
)

// Garage reads through a bucket's objects to list its uploads, whatever the prefix. A listing that takes longer than
// slowListing is therefore used for reuseFactor times as long, so that a restore does not keep Garage busy with them.
const (
	slowListing = 250 * time.Millisecond
	reuseFactor = 4
)

// multipartUploads knows the unfinished uploads in parts of one bucket. Concurrent callers share a listing.
type multipartUploads struct {
	mutex sync.Mutex
	// ids has the uploads by key. It answers the calls that began before validUntil.
	ids        map[string][]string
	validUntil time.Time
}

// has reports whether a client uploads the key in parts. The uploads of restores do not count, because a Job that was
// killed leaves them behind.
func (m *multipartUploads) has(ctx context.Context, client *Client, bucket, key string) (bool, error) {
	ids, err := m.find(ctx, client, bucket, key)
	if err != nil {
		return false, fmt.Errorf("listing the unfinished uploads: %w", err)
	}
	for _, id := range ids {
		isOfRestore, err := s3client.IsMarked(ctx, client.s3, bucket, key, id)
		hasEnded := failure.Status(err) == http.StatusNotFound
		if !isOfRestore && !hasEnded {
			return err == nil, err
		}
	}
	return false, nil
}

func (m *multipartUploads) find(ctx context.Context, client *Client, bucket, key string) ([]string, error) {
	asked := time.Now()
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if asked.Before(m.validUntil) {
		return m.ids[key], nil
	}

	began := time.Now()
	ids, err := client.listUploads(ctx, bucket)
	if err != nil {
		return nil, err
	}
	m.ids = ids
	m.validUntil = began
	if took := time.Since(began); took > slowListing {
		m.validUntil = time.Now().Add(reuseFactor * took)
	}
	return ids[key], nil
}

// listUploads returns the IDs of a bucket's unfinished uploads in parts by their keys.
func (c *Client) listUploads(ctx context.Context, bucket string) (map[string][]string, error) {
	ids := map[string][]string{}
	input := &s3.ListMultipartUploadsInput{Bucket: &bucket, EncodingType: types.EncodingTypeUrl}
	for {
		page, err := c.s3.ListMultipartUploads(ctx, input)
		if err != nil {
			return nil, err
		}
		for _, upload := range page.Uploads {
			key, err := url.QueryUnescape(aws.ToString(upload.Key))
			if err != nil {
				return nil, err
			}
			ids[key] = append(ids[key], aws.ToString(upload.UploadId))
			input.KeyMarker = &key
			input.UploadIdMarker = upload.UploadId
		}
		if !aws.ToBool(page.IsTruncated) || len(page.Uploads) == 0 {
			return ids, nil
		}
	}
}
