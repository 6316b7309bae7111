package repository

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	// partSize is the smallest that S3 allows, and suffices for 48 GiB. A file of unknown size gets it.
	partSize = 5 << 20
	// partBuffers lets an upload read one part while it sends another.
	partBuffers = 2
)

var errReadOnly = failure.Final(errors.New("an earlier state of a bucket cannot be changed"))

// A bucketStore is a folder in an S3 bucket.
type bucketStore struct {
	client *s3.Client
	// prefix is empty, or ends in a slash.
	bucket, prefix string
	// asOf is task.Destination.AsOf.
	asOf time.Time
	// keepsVersions is true once a removal has only hidden a file behind a delete marker.
	keepsVersions atomic.Bool
}

func openBucket(ctx context.Context, destination task.Destination) (*bucketStore, error) {
	if ca := destination.S3.CA; len(ca) > 0 && !x509.NewCertPool().AppendCertsFromPEM(ca) {
		return nil, errors.New("its CA bundle has no certificate in PEM format")
	}
	b := &bucketStore{bucket: destination.Bucket, asOf: destination.AsOf.Truncate(time.Second)}
	b.prefix = asPrefix(destination.Path)
	var err error
	b.client, err = s3client.Connect(ctx, *destination.S3, b.bucket, b.prefix, s3client.WithRetries)
	return b, err
}

func asPrefix(folder string) string {
	if folder == "" {
		return ""
	}
	return folder + "/"
}

// Root implements store.
func (b *bucketStore) Root() string { return path.Join(b.bucket, b.prefix) }

func (b *bucketStore) put(ctx context.Context, name string, size int64, body io.Reader) error {
	if !b.asOf.IsZero() {
		return errReadOnly
	}
	upload := s3client.Upload{
		Client: b.client, Bucket: b.bucket, Key: b.prefix + name,
		Size: size, PartSize: partSize, Buffers: partBuffers, MD5: true,
		Header: func([]byte) http.Header { return http.Header{"Content-Type": {"application/octet-stream"}} },
	}
	return upload.From(ctx, body)
}

func (b *bucketStore) open(ctx context.Context, name string, offset int64) (io.ReadCloser, error) {
	input := &s3.GetObjectInput{Bucket: &b.bucket, Key: new(b.prefix + name)}
	if offset > 0 {
		input.Range = new(fmt.Sprintf("bytes=%d-", offset))
	}
	if !b.asOf.IsZero() {
		err := b.eachVersion(ctx, *input.Key, new("/"), func(found entry) {
			if found.key == *input.Key {
				input.VersionId = new(found.version)
			}
		})
		if err != nil {
			return nil, err
		}
		if input.VersionId == nil {
			return nil, os.ErrNotExist
		}
	}

	out, err := b.client.GetObject(ctx, input)
	if err != nil {
		return nil, err
	}
	return out.Body, nil
}

// remove never deletes a version, because asOf relies on them.
func (b *bucketStore) remove(ctx context.Context, name string) error {
	if !b.asOf.IsZero() {
		return errReadOnly
	}
	out, err := b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.bucket, Key: new(b.prefix + name)})
	if err != nil {
		return err
	}
	// While versioning is suspended, the marker replaces the file.
	if aws.ToBool(out.DeleteMarker) && aws.ToString(out.VersionId) != "null" {
		b.keepsVersions.Store(true)
	}
	return nil
}

func (b *bucketStore) list(ctx context.Context, folder string) (names []string, err error) {
	prefix := b.prefix + asPrefix(folder)
	isListed := map[string]bool{"": true} // the empty name is that of the folder's own marker
	err = b.each(ctx, prefix, new("/"), func(found entry) {
		name := strings.TrimSuffix(strings.TrimPrefix(found.key, prefix), "/")
		if !isListed[name] {
			isListed[name] = true
			names = append(names, name)
		}
	})
	return names, err
}

func (b *bucketStore) walk(ctx context.Context, folder string, visit func(name string, size int64)) error {
	return b.each(ctx, b.prefix+asPrefix(folder), nil, func(found entry) {
		if !strings.HasSuffix(found.key, "/") { // some services list folders
			visit(strings.TrimPrefix(found.key, b.prefix), found.size)
		}
	})
}

// An entry is a file or a version of one. With a delimiter it can be a folder, whose key ends in a slash.
type entry struct {
	key, version string
	size         int64
}

// each visits the entries with a prefix. It uses the first version of ListObjects, which every service has.
func (b *bucketStore) each(ctx context.Context, prefix string, delimiter *string, visit func(entry)) error {
	if !b.asOf.IsZero() {
		return b.eachVersion(ctx, prefix, delimiter, visit)
	}

	input := &s3.ListObjectsInput{Bucket: &b.bucket, Prefix: &prefix, Delimiter: delimiter}
	for {
		page, err := b.client.ListObjects(ctx, input)
		if needsEncoding(err, input.EncodingType) {
			input.EncodingType = types.EncodingTypeUrl
			continue
		}
		if err != nil {
			return b.explain(err)
		}

		last := ""
		for _, file := range page.Contents {
			last = decodeKey(file.Key, page.EncodingType)
			visit(entry{key: last, size: aws.ToInt64(file.Size)})
		}
		for _, folder := range page.CommonPrefixes {
			visit(entry{key: decodeKey(folder.Prefix, page.EncodingType)})
		}
		if !aws.ToBool(page.IsTruncated) {
			return nil
		}

		next := cmp.Or(decodeKey(page.NextMarker, page.EncodingType), last)
		if next == "" || next == aws.ToString(input.Marker) {
			return errNoNextPage
		}
		input.Marker = &next
	}
}

var errNoNextPage = errors.New("the listing is incomplete, and does not say where it continues")

// needsEncoding reports whether a listing has a key that XML cannot express. Listings are not encoded otherwise,
// because older versions of Ceph RGW then encode the keys but not the folders.
func needsEncoding(err error, current types.EncodingType) bool {
	_, isMalformed := errors.AsType[*xml.SyntaxError](err)
	return isMalformed && current == ""
}

// decodeKey returns a key of a listing. One that is not validly encoded stays as it is.
func decodeKey(listed *string, encoding types.EncodingType) string {
	key := aws.ToString(listed)
	if encoding != types.EncodingTypeUrl {
		return key
	}
	decoded, err := url.QueryUnescape(key)
	if err != nil {
		return key
	}
	return decoded
}

// explain names the bucket in the error of a listing, if the service has not found it.
func (b *bucketStore) explain(err error) error {
	if failure.Status(err) == http.StatusNotFound {
		return fmt.Errorf("the bucket %s does not exist: %w", b.bucket, err)
	}
	return err
}
