package buckets

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Restore restores one bucket of a run. It never deletes an object.
type Restore struct {
	Client     *Client
	Repository *repository.Repository
	Slots      Slots
	Item       repository.Item
	Target     task.Target
	// Resume is task.Task.Resume.
	Resume bool
}

// Conflicts returns the target with its current size if the restore needs an acknowledgement that it lacks, or nil.
func (r Restore) Conflicts(ctx context.Context) ([]task.Item, error) {
	if r.Target.Overwrite {
		return nil, nil
	}
	if r.Resume {
		err := r.each(ctx, func(ctx context.Context, object repository.Object, existing *repository.Object) error {
			return failure.Retry(ctx, func() error {
				_, err := r.needsUpload(ctx, object, existing)
				return err
			})
		})
		if failure.Reason(err) != task.WouldOverwrite {
			return nil, err
		}
	}
	current := task.Item{Kind: task.Bucket, Source: r.Item.Source, Name: r.Target.As}
	for object, err := range r.Client.list(ctx, r.Target.As) {
		if err != nil {
			return nil, err
		}
		current.Entries++
		current.Bytes += object.Size
	}
	if current.Entries == 0 {
		return nil, nil
	}
	return []task.Item{current}, nil
}

// Apply uploads the objects that are missing or, with an acknowledgement, different. It goes on after a damaged
// object, because other runs share its file and would fail at the same place.
func (r Restore) Apply(ctx context.Context) error {
	var lost losses
	err := r.each(ctx, func(ctx context.Context, object repository.Object, existing *repository.Object) error {
		return lost.add(ctx, object.Key, failure.Retry(ctx, func() error {
			if needed, err := r.needsUpload(ctx, object, existing); err != nil || !needed {
				return err
			}
			return r.upload(ctx, object)
		}))
	})
	if err != nil || lost.count == 0 {
		return err
	}
	return lost.describe("are not restored")
}

// ReadBack counts the objects of the copy that the target lists with the right size.
func (r Restore) ReadBack(ctx context.Context) (int64, error) {
	var found atomic.Int64
	err := r.each(ctx, func(_ context.Context, object repository.Object, existing *repository.Object) error {
		if existing != nil && existing.Size == object.Size {
			found.Add(1)
		}
		return nil
	})
	return found.Load(), err
}

const (
	// maxUnreadable is the number of objects that cannot be read at which the destination counts as failing.
	maxUnreadable = 32
	maxExamples   = 5
)

// losses counts the objects that cannot be read.
type losses struct {
	mutex      sync.Mutex
	count      int
	unreadable atomic.Int64
	examples   []string
	first      error
}

// add records the result for one object, and returns an error if the restore should stop.
func (l *losses) add(ctx context.Context, key string, err error) error {
	reason := failure.Reason(err)
	if ctx.Err() != nil || reason != task.Corrupt && reason != task.DestinationFailed {
		return err
	}
	if reason == task.DestinationFailed && l.unreadable.Add(1) >= maxUnreadable {
		return err
	}
	l.record(key, err)
	return nil
}

func (l *losses) record(key string, err error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.count++; l.count <= maxExamples {
		l.examples = append(l.examples, key)
	}
	l.first = cmp.Or(l.first, err)
}

func (l *losses) areMany() bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.count >= maxUnreadable
}

func (l *losses) describe(predicate string) error {
	slices.Sort(l.examples)
	return fmt.Errorf("%d objects %s, such as %q: %w", l.count, predicate, l.examples, l.first)
}

// each visits the objects of the backup in parallel. existing is the target's object of that key, if any.
func (r Restore) each(
	ctx context.Context, visit func(ctx context.Context, object repository.Object, existing *repository.Object) error,
) error {
	index, err := r.Repository.Index(ctx, r.Item)
	if err != nil {
		return err
	}
	defer index.Close()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		target := newCursor(r.Client.list(ctx, r.Target.As))
		defer target.stop()
		for object, indexErr := range index.Objects() {
			listed, found, err := target.find(object.Key)
			existing := &listed
			if !found {
				existing = nil
			}
			if err = cmp.Or(indexErr, err); err == nil {
				err = r.Slots.start(ctx, group, object.Key, func() error { return visit(ctx, object, existing) })
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return group.Wait()
}

// needsUpload reports whether the target lacks the object. It fails if the upload would overwrite without permission.
func (r Restore) needsUpload(ctx context.Context, object repository.Object, existing *repository.Object) (bool, error) {
	if existing == nil {
		return true, nil
	}
	if existing.Size == object.Size {
		if existing.ETag == object.ETag && !r.Target.Overwrite {
			return false, nil
		}
		if same, err := r.isRestored(ctx, object); err != nil || same {
			return false, err
		}
	}
	if !r.Target.Overwrite {
		return false, failure.New(task.WouldOverwrite, "it exists with other content")
	}
	return true, nil
}

// checkUnwritten fails if a client has written the key since the target was listed, which can be hours ago.
func (r Restore) checkUnwritten(ctx context.Context, object repository.Object) error {
	if r.Target.Overwrite {
		return nil
	}
	existing, err := r.Client.head(ctx, r.Target.As, object.Key)
	if err == nil {
		_, err = r.needsUpload(ctx, object, existing)
	}
	return err
}

// isRestored compares the target's object by content, because an ETag also depends on how the object was uploaded.
func (r Restore) isRestored(ctx context.Context, object repository.Object) (bool, error) {
	current, err := r.Client.digest(ctx, r.Target.As, object.Key)
	sameHeaders := maps.Equal(current.Headers, object.Headers) && maps.Equal(current.Metadata, object.Metadata)
	return current.Digest == object.Digest && (sameHeaders || !r.Target.Overwrite), err
}

const (
	partSize = 8 << 20
	maxParts = 10_000
)

// upload writes one object. The object becomes visible only after its hash has been checked.
func (r Restore) upload(ctx context.Context, object repository.Object) error {
	body, err := r.Repository.Open(ctx, r.Item.ObjectPath(object), object.Digest)
	if err != nil {
		return err
	}
	defer body.Close()
	return r.Client.put(ctx, r.Target.As, object, body, func() error { return r.checkUnwritten(ctx, object) })
}

// put writes an object. It calls check after it has read the body, just before the object becomes visible.
func (c *Client) put(
	ctx context.Context, bucket string, object repository.Object, body io.Reader, check func() error,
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
	ctx context.Context, bucket *string, object repository.Object, body io.Reader, check func() error,
) (err error) {
	client, key := c.s3, &object.Key
	upload, err := client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: bucket, Key: key, Metadata: object.Metadata,
	}, withHeaders(object))
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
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
func withHeaders(object repository.Object) func(*s3.Options) {
	return func(options *s3.Options) {
		for name, value := range object.Headers {
			options.APIOptions = append(options.APIOptions, smithyhttp.SetHeaderValue(name, value))
		}
	}
}
