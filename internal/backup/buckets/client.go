// Package buckets backs up, verifies, restores and copies the objects of S3 buckets.
//
// It uses the AWS SDK. rclone hides multipart ETags, skips folder markers and adds
// metadata, so it could neither notice every change nor restore or copy a bucket exactly.
package buckets

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Client reads and writes the buckets of one cluster.
type Client struct{ s3 *s3.Client }

// NewClient returns a client. It makes no request.
func NewClient(ctx context.Context, config task.S3) *Client {
	return &Client{s3client.New(ctx, config)}
}

// Connect is like NewClient, for a service whose region may be unknown.
func Connect(ctx context.Context, config task.S3, bucket string) (*Client, error) {
	client, err := s3client.Connect(ctx, config, bucket, "")
	return &Client{client}, err
}

// list is like listUnordered, but fails unless the keys ascend.
func (c *Client) list(ctx context.Context, bucket, prefix string) iter.Seq2[task.Object, error] {
	return func(yield func(task.Object, error) bool) {
		previous := ""
		for object, err := range c.listUnordered(ctx, bucket, prefix) {
			if err == nil && object.Key <= previous {
				err = failure.New(task.SourceFailed, "listing the bucket: the key %q is out of order", object.Key)
			}
			previous = object.Key
			wantsMore := yield(object, err)
			if !wantsMore || err != nil {
				return
			}
		}
	}
}

// listUnordered yields the key, size, ETag and modification time of each object with the prefix, which can be empty.
// Not every S3 service sorts them.
func (c *Client) listUnordered(ctx context.Context, bucket, prefix string) iter.Seq2[task.Object, error] {
	return func(yield func(task.Object, error) bool) {
		pages := c.pages(bucket, prefix, nil)
		for pages.HasMorePages() {
			objects, err := nextPage(ctx, pages)
			if err != nil {
				yield(task.Object{}, failure.New(task.SourceFailed, "listing the bucket: %w", err))
				return
			}
			for _, object := range objects {
				if !yield(object, nil) {
					return
				}
			}
		}
	}
}

// pages returns a listing. A nil size leaves the size of its pages to the server.
func (c *Client) pages(bucket, prefix string, size *int32) *s3.ListObjectsV2Paginator {
	input := &s3.ListObjectsV2Input{Bucket: &bucket, EncodingType: types.EncodingTypeUrl, MaxKeys: size}
	if prefix != "" {
		input.Prefix = &prefix
	}
	return s3.NewListObjectsV2Paginator(c.s3, input, func(options *s3.ListObjectsV2PaginatorOptions) {
		options.Limit = aws.ToInt32(size)
	})
}

func nextPage(ctx context.Context, pages *s3.ListObjectsV2Paginator) ([]task.Object, error) {
	var page *s3.ListObjectsV2Output
	err := failure.Retry(ctx, func() (err error) {
		page, err = pages.NextPage(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}

	objects := make([]task.Object, len(page.Contents))
	for i, listed := range page.Contents {
		key := aws.ToString(listed.Key)
		if page.EncodingType == types.EncodingTypeUrl {
			key, err = url.QueryUnescape(key)
			if err != nil {
				return nil, err
			}
		}
		objects[i] = task.Object{
			Key: key, Digest: task.Digest{Size: aws.ToInt64(listed.Size)}, ETag: aws.ToString(listed.ETag),
			Modified: aws.ToTime(listed.LastModified),
		}
	}
	return objects, nil
}

// encodings are the values of Accept-Encoding to try, until a reply has a length. Google Cloud Storage and Cloudflare
// R2 unpack an object that is stored with gzip, unless the client accepts that encoding. Proxies compress other objects
// if it does. Neither kind of reply has a length. If both lack one, a proxy has removed it, and the first was right.
var encodings = []string{"identity", "gzip", "identity"}

// open opens an object as it is stored, and returns its size, ETag and headers. The size is zero if the server gives
// none. The reply is nil after an error, or if the object does not exist.
func (c *Client) open(ctx context.Context, bucket, key string) (_ task.Object, _ *s3.GetObjectOutput, err error) {
	var out *s3.GetObjectOutput
	var reply recorder
	for _, encoding := range encodings {
		if out != nil {
			_ = out.Body.Close()
		}
		out, err = c.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key}, reply.accepting(encoding))
		if err != nil || out.ContentLength != nil {
			break
		}
	}
	if _, deleted := errors.AsType[*types.NoSuchKey](err); deleted {
		return task.Object{}, nil, nil
	}
	if err != nil {
		return task.Object{}, nil, failure.Wrap(task.SourceFailed, err)
	}
	return objectOf(key, out.ContentLength, reply.header), out, nil
}

// head is like open, but reads no content. It returns nil if the object does not exist.
func (c *Client) head(ctx context.Context, bucket, key string) (_ *task.Object, err error) {
	var out *s3.HeadObjectOutput
	var reply recorder
	for _, encoding := range encodings {
		out, err = c.s3.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: &key}, reply.accepting(encoding))
		if err != nil || out.ContentLength != nil {
			break
		}
	}
	if failure.Status(err) == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, failure.Wrap(task.SourceFailed, err)
	}
	return new(objectOf(key, out.ContentLength, reply.header)), nil
}

// digest reads an object, and returns it with its hash. It is zero if the object does not exist.
func (c *Client) digest(ctx context.Context, bucket, key string) (task.Object, error) {
	object, reply, err := c.open(ctx, bucket, key)
	if reply == nil {
		return task.Object{}, err
	}
	defer reply.Body.Close()
	digester := repository.NewDigester(reply.Body)
	_, err = io.Copy(io.Discard, digester)
	object.Digest = digester.Digest()
	return object, failure.Wrap(task.SourceFailed, err)
}

// readAhead yields the same objects, and lets their listing run a page ahead of the caller.
func readAhead(
	ctx context.Context, list func(context.Context) iter.Seq2[task.Object, error],
) iter.Seq2[task.Object, error] {
	type listed struct {
		object task.Object
		err    error
	}
	return func(yield func(task.Object, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		queue := make(chan listed, listedAhead)
		go func() {
			defer close(queue)
			for object, err := range list(ctx) {
				queue <- listed{object: object, err: err}
			}
		}()

		wantsMore := true
		for next := range queue { // after the caller has stopped, this waits for the listing to end
			wantsMore = wantsMore && yield(next.object, next.err)
			if !wantsMore {
				cancel()
			}
		}
		cancel()
	}
}

// A cursor looks up ascending keys in a sorted sequence of objects.
type cursor struct {
	next    func() (task.Object, error, bool)
	stop    func()
	current task.Object
	// count is the number of objects that find has read.
	count int
}

func newCursor(objects iter.Seq2[task.Object, error]) *cursor {
	next, stop := iter.Pull2(objects)
	return &cursor{next: next, stop: stop}
}

func (c *cursor) find(key string) (object task.Object, found bool, err error) {
	for c.current.Key < key {
		object, err, more := c.next()
		if err != nil {
			return object, false, err
		}
		if !more {
			return object, false, nil
		}
		c.current = object
		c.count++
	}
	return c.current, c.current.Key == key, nil
}

// partSize is the size above which an object is uploaded in parts, each of which is buffered.
const partSize = 8 << 20

// upload returns the upload of an object. It calls check just before the object becomes visible.
func (c *Client) upload(bucket string, object task.Object, check func() error) *s3client.Upload {
	return &s3client.Upload{
		Client: c.s3, Bucket: bucket, Key: object.Key, Size: object.Size, PartSize: partSize, Buffers: 1, Check: check,
		Header: func([]byte) http.Header { return headerOf(object) },
	}
}

// write runs an upload. If that has left out a header, the object exists, and the error names the header.
func write(ctx context.Context, upload *s3client.Upload, body io.Reader) error {
	if err := upload.From(ctx, body); err != nil {
		return failure.Wrap(task.SourceFailed, err)
	}
	if len(upload.Omitted) > 0 {
		return failure.Final(failure.New(task.Differs, "its content was written, but Garage refuses the characters in %s",
			msgfmt.Names(upload.Omitted)))
	}
	return nil
}
