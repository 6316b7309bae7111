package buckets

import (
	"context"
	"crypto/md5" //nolint:gosec // S3 defines ETags by it
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

var errUnstable = errors.New("its content does not match its ETag, and differs between two downloads")

// A download is the content of an object at the source of a copy. It measures what has been read.
type download struct {
	io.ReadCloser
	object task.Object
	size   int64
	// sum is nil for an object in parts, whose ETag depends on their sizes.
	sum hash.Hash
	// usesKMS is true if the source has encrypted the object with SSE-KMS. Its ETag then need not be an MD5 hash.
	usesKMS bool
}

// download opens an object. It returns nil if the object does not exist.
func (c *Client) download(ctx context.Context, bucket, key string) (*download, error) {
	object, out, err := c.open(ctx, bucket, key)
	if out == nil {
		return nil, err
	}

	d := &download{ReadCloser: out.Body, object: object}
	d.usesKMS = strings.HasPrefix(string(out.ServerSideEncryption), string(types.ServerSideEncryptionAwsKms))
	if !strings.Contains(object.ETag, "-") {
		d.sum = md5.New() //nolint:gosec // see the import
	}
	return d, nil
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	d.size += int64(n)
	if d.sum != nil {
		d.sum.Write(p[:n])
	}
	return n, err
}

// etag returns the ETag that Garage gives the content in one request, or "" if the source has the object in parts.
func (d *download) etag() string {
	if d.sum == nil {
		return ""
	}
	return fmt.Sprintf(`"%x"`, d.sum.Sum(nil))
}

// confirm fails if a finished download was damaged on its way. An unexpected ETag can also be one that the source
// derives otherwise, so a second download decides. Later comparisons trust the recorded ETag, and would not notice.
func (c *Client) confirm(ctx context.Context, bucket string, first *download) error {
	if first.sum == nil || first.usesKMS || first.etag() == first.object.ETag {
		return nil
	}

	second, err := c.download(ctx, bucket, first.object.Key)
	if err != nil {
		return err
	}
	if second == nil {
		return errUnstable
	}
	defer second.Close()

	if _, err := io.Copy(io.Discard, second); err != nil {
		return err
	}
	if second.etag() != first.etag() {
		return errUnstable
	}
	return nil
}
