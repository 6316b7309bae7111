// Package buckets backs up, verifies, restores and copies the objects of S3 buckets.
//
// It uses the AWS SDK for the buckets themselves. rclone hides multipart ETags, skips folder markers and adds
// metadata, so it could neither notice every change nor restore or copy a bucket exactly.
package buckets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Client reads and writes the buckets of one cluster.
type Client struct{ s3 *s3.Client }

// NewClient returns a client. It makes no request.
func NewClient(ctx context.Context, config task.S3) *Client {
	return &Client{repository.NewS3(ctx, config)}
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

// get opens an object, and returns its size, ETag and headers. The body is nil if the object does not exist.
func (c *Client) get(ctx context.Context, bucket, key string) (task.Object, io.ReadCloser, error) {
	out, err := c.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if _, deleted := errors.AsType[*types.NoSuchKey](err); deleted {
		return task.Object{}, nil, nil
	}
	if err != nil {
		return task.Object{}, nil, failure.Wrap(task.SourceFailed, err)
	}
	return objectOf(key, out.ContentLength, out.Metadata, out.ResultMetadata), out.Body, nil
}

// head is like get. It returns nil if the object does not exist.
func (c *Client) head(ctx context.Context, bucket, key string) (*task.Object, error) {
	out, err := c.s3.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: &key})
	if failure.Status(err) == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, failure.Wrap(task.SourceFailed, err)
	}
	return new(objectOf(key, out.ContentLength, out.Metadata, out.ResultMetadata)), nil
}

var keptHeaders = []string{
	"cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires",
	"x-amz-website-redirect-location",
}

func objectOf(key string, size *int64, metadata map[string]string, result middleware.Metadata) task.Object {
	header := awsmiddleware.GetRawResponse(result).(*smithyhttp.Response).Header
	object := task.Object{Key: key, ETag: header.Get("ETag"), Headers: map[string]string{}, Metadata: metadata}
	object.Size = aws.ToInt64(size)
	object.Modified, _ = http.ParseTime(header.Get("Last-Modified")) // Garage always sends it
	for _, name := range keptHeaders {
		if value := header.Get(name); value != "" {
			object.Headers[name] = value
		}
	}
	return object
}

// digest reads an object, and returns it with its hash. It is zero if the object does not exist.
func (c *Client) digest(ctx context.Context, bucket, key string) (task.Object, error) {
	object, body, err := c.get(ctx, bucket, key)
	if err != nil {
		return object, err
	}
	if body == nil {
		return task.Object{}, nil
	}
	defer body.Close()
	digester := repository.NewDigester(body)
	_, err = io.Copy(io.Discard, digester)
	object.Digest = digester.Digest()
	return object, failure.Wrap(task.SourceFailed, err)
}

// A cursor looks up ascending keys in a sorted sequence of objects.
type cursor struct {
	next    func() (task.Object, error, bool)
	stop    func()
	current task.Object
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
	}
	return c.current, c.current.Key == key, nil
}

const (
	// A small object occupies one slot, and any other transfer largeWeight slots.
	largeWeight = repository.SmallTransfers / repository.Transfers
	// smallSize keeps the buffers of several small objects below that of the large one whose slots they share.
	smallSize = 1 << 20
)

// Slots limits the transfers of all buckets together, and with them the agent's memory.
type Slots struct {
	free *semaphore.Weighted
	// remembered counts the entries of indexes that restores keep in memory.
	remembered *semaphore.Weighted
}

// NewSlots returns the slots of one agent.
func NewSlots() Slots {
	return Slots{free: semaphore.NewWeighted(repository.SmallTransfers), remembered: semaphore.NewWeighted(maxRemembered)}
}

// start runs a transfer in the group, as soon as fewer than repository.Transfers are running.
func (s Slots) start(ctx context.Context, group *errgroup.Group, key string, transfer func() error) error {
	return s.occupy(ctx, group, largeWeight, key, transfer)
}

// startBySize is like start, but runs more small transfers at a time. A backup leaves that capacity to the clients.
func (s Slots) startBySize(
	ctx context.Context, group *errgroup.Group, object task.Object, transfer func() error,
) error {
	if object.Size > smallSize {
		return s.start(ctx, group, object.Key, transfer)
	}
	return s.occupy(ctx, group, 1, object.Key, transfer)
}

func (s Slots) occupy(
	ctx context.Context, group *errgroup.Group, weight int64, key string, transfer func() error,
) error {
	if err := s.free.Acquire(ctx, weight); err != nil {
		return err
	}
	group.Go(func() error {
		defer s.free.Release(weight)
		if err := transfer(); err != nil {
			return fmt.Errorf("object %q: %w", key, err)
		}
		return nil
	})
	return nil
}

const (
	// partSize is the size above which an object is uploaded in parts, each of which is buffered.
	partSize = 8 << 20
	// maxParts is S3's limit for one upload.
	maxParts = 10_000
	// abortTimeout bounds the cleanup of a failed upload, which also runs when the Job is stopping.
	abortTimeout = 10 * time.Second
)

// put writes an object. It calls check after it has read the body, just before the object becomes visible.
func (c *Client) put(
	ctx context.Context, bucket string, object task.Object, body io.Reader, check func() error,
) (err error) {
	if object.Size > partSize {
		return failure.Wrap(task.SourceFailed, c.putParts(ctx, &bucket, object, body, check))
	}

	content := bytes.NewBuffer(make([]byte, 0, object.Size+bytes.MinRead))
	if _, err := content.ReadFrom(body); err != nil {
		return err
	}
	if err := check(); err != nil {
		return err
	}

	_, err = c.s3.PutObject(ctx, &s3.PutObjectInput{
		Bucket: &bucket, Key: &object.Key, Body: bytes.NewReader(content.Bytes()), Metadata: object.Metadata,
	}, withHeaders(object))
	return failure.Wrap(task.SourceFailed, err)
}

func (c *Client) putParts(
	ctx context.Context, bucket *string, object task.Object, body io.Reader, check func() error,
) (err error) {
	client := c.s3
	key := &object.Key
	upload, err := client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: bucket, Key: key, Metadata: object.Metadata,
	}, withHeaders(object))
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			_, _ = client.AbortMultipartUpload(ctx, // the first error is the one to report
				&s3.AbortMultipartUploadInput{Bucket: bucket, Key: key, UploadId: upload.UploadId})
		}
	}()

	var parts []types.CompletedPart
	size := max(partSize, object.Size/maxParts+1)
	content := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
	for number := int32(1); ; number++ {
		content.Reset()
		if _, err := io.CopyN(content, body, size); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if content.Len() == 0 {
			break
		}

		part, err := client.UploadPart(ctx, &s3.UploadPartInput{
			Bucket: bucket, Key: key, UploadId: upload.UploadId, PartNumber: &number, Body: bytes.NewReader(content.Bytes()),
		})
		if err != nil {
			return err
		}
		parts = append(parts, types.CompletedPart{ETag: part.ETag, PartNumber: new(number)})
	}
	if err := check(); err != nil {
		return err
	}

	_, err = client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: bucket, Key: key, UploadId: upload.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	return err
}

// withHeaders sends the object's headers as they were received. The SDK's fields would parse some of them.
func withHeaders(object task.Object) func(*s3.Options) {
	return func(options *s3.Options) {
		options.APIOptions = append(options.APIOptions, func(stack *middleware.Stack) error {
			return stack.Build.Add(headerSetter(object.Headers), middleware.After)
		})
	}
}

// A headerSetter sets the headers of a request, and removes the SDK's default content type.
type headerSetter map[string]string

// ID implements middleware.BuildMiddleware.
func (headerSetter) ID() string { return "ObjectHeaders" }

// HandleBuild implements middleware.BuildMiddleware.
func (headers headerSetter) HandleBuild(
	ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler,
) (middleware.BuildOutput, middleware.Metadata, error) {
	request := in.Request.(*smithyhttp.Request)
	request.Header.Del("Content-Type")
	for name, value := range headers {
		request.Header.Set(name, value)
	}
	return next.HandleBuild(ctx, in)
}
