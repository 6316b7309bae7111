package s3load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

// Report labels for the habits.
const (
	uploadsAborted   = "multipart uploads aborted"
	uploadsAbandoned = "multipart uploads abandoned"
	uploadsCutOff    = "uploads cut off"
	repliesIgnored   = "replies not awaited"
	batchDeleted     = "objects deleted in batches"
	expired          = "objects expired"
)

var habitCounts = []string{uploadsAborted, uploadsAbandoned, uploadsCutOff, repliesIgnored, batchDeleted, expired}

const (
	// batchSize is the number of objects that one request deletes.
	batchSize = 8
	// longestPatience is the longest time for which an impatient client waits for a reply. It is about as long as a
	// write takes, so that the disconnections hit each of the server's steps.
	longestPatience = 50 * time.Millisecond
)

// errCutOff ends the body of a request early.
var errCutOff = errors.New("the client went away")

// habits does what real applications do besides tidy writes. Only its own goroutine uses it.
type habits struct {
	*run.Tracker
	load   *load
	random *rand.ChaCha8

	// keys counts the scratch keys.
	keys int
	// temporary has the keys for the next batch deletion.
	temporary []types.ObjectIdentifier
	// expiring has the keys that the lifecycle rule has yet to delete, oldest first.
	expiring []string
}

// prefix returns the start of the scratch keys of one kind. They are outside the list that Compare verifies.
func (h *habits) prefix(kind string) string { return h.load.config.Name + "-scratch/" + kind + "/" }

func (h *habits) newKey(kind string) *string {
	h.keys++
	return aws.String(fmt.Sprintf("%s%06d", h.prefix(kind), h.keys))
}

// usedKey returns a key of a writer, whose object an unfinished upload must leave as it is.
func (h *habits) usedKey() *string {
	w := h.load.writers[h.random.Uint64()%uint64(len(h.load.writers))]
	if o := w.pick(h.random); o != nil {
		return &o.key
	}
	return h.newKey("unfinished")
}

// body returns bytes that match no write, so that a reader which receives them reports a corruption.
func (h *habits) body(size int) io.ReadSeeker {
	content := make([]byte, size)
	_, _ = h.random.Read(content) // never fails
	return bytes.NewReader(content)
}

// setLifecycle makes the expiring objects due at the server's next daily pass.
func (h *habits) setLifecycle(ctx context.Context) error {
	past := time.Date(2020, time.January, 1, 0, 0, 0, 0, time.UTC)
	rule := types.LifecycleRule{
		ID:         aws.String("expire"),
		Status:     types.ExpirationStatusEnabled,
		Filter:     &types.LifecycleRuleFilter{Prefix: aws.String(h.prefix("expiring"))},
		Expiration: &types.LifecycleExpiration{Date: &past},
	}

	_, err := h.load.client.PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{
		Bucket:                 &h.load.config.Bucket,
		LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{rule}},
	}, noRetries)
	return err
}

func noRetries(o *s3.Options) { o.Retryer = aws.NopRetryer{} }

// practise takes the habits in turn, one per interval.
func (h *habits) practise(ctx context.Context, stop <-chan struct{}) {
	all := []func(context.Context) error{
		h.writeExpiring, h.writeTemporary, h.abortUpload, h.abandonUpload, h.cutOffUpload, h.ignoreReply,
	}

	turn := 0
	h.load.runner.Ticks(ctx, stop, func() bool {
		ctx, cancel := context.WithTimeout(ctx, WriteTimeout)
		defer cancel()

		// A writer that completes a write also ends the older uploads to that key, which then fail with 404.
		err := all[turn%len(all)](ctx)
		if err != nil && statusOf(err) != http.StatusNotFound {
			h.Failed(err)
		}
		turn++
		return true
	})
}

func (h *habits) put(ctx context.Context, key *string, size int, options ...func(*s3.Options)) error {
	input := &s3.PutObjectInput{Bucket: &h.load.config.Bucket, Key: key, Body: h.body(size)}
	_, err := h.load.client.PutObject(ctx, input, options...)
	return err
}

// writeExpiring writes an object for the lifecycle rule, and counts the earlier ones that the rule has deleted.
func (h *habits) writeExpiring(ctx context.Context) error {
	key := h.newKey("expiring")
	if err := h.put(ctx, key, onePiece); err != nil {
		return err
	}
	h.expiring = append(h.expiring, *key)

	for len(h.expiring) > 0 {
		_, err := h.load.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &h.load.config.Bucket, Key: &h.expiring[0]})
		if statusOf(err) != http.StatusNotFound {
			return err
		}
		h.expiring = h.expiring[1:]
		h.Counted(expired)
	}
	return nil
}

// writeTemporary writes an object, and deletes such objects once they make a batch.
func (h *habits) writeTemporary(ctx context.Context) error {
	key := h.newKey("temporary")
	if err := h.put(ctx, key, onePiece); err != nil {
		return err
	}
	h.temporary = append(h.temporary, types.ObjectIdentifier{Key: key})
	if len(h.temporary) < batchSize {
		return nil
	}

	out, err := h.load.client.DeleteObjects(ctx, &s3.DeleteObjectsInput{
		Bucket: &h.load.config.Bucket, Delete: &types.Delete{Objects: h.temporary},
	})
	if err != nil {
		return err
	}

	h.temporary = nil
	for range out.Deleted {
		h.Counted(batchDeleted)
	}
	return nil
}

// beginUpload starts a multipart upload, sends one part, and returns the upload's ID.
func (h *habits) beginUpload(ctx context.Context, key *string) (*string, error) {
	bucket := &h.load.config.Bucket
	upload, err := h.load.client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: bucket, Key: key})
	if err != nil {
		return nil, err
	}

	_, err = h.load.client.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: bucket, Key: key, UploadId: upload.UploadId, PartNumber: aws.Int32(1), Body: h.body(onePiece),
	})
	return upload.UploadId, err
}

func (h *habits) abortUpload(ctx context.Context) error {
	key := h.usedKey()
	id, err := h.beginUpload(ctx, key)
	if err != nil {
		return err
	}

	_, err = h.load.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{
		Bucket: &h.load.config.Bucket, Key: key, UploadId: id,
	})
	if err != nil {
		return err
	}
	h.Counted(uploadsAborted)
	return nil
}

func (h *habits) abandonUpload(ctx context.Context) error {
	if _, err := h.beginUpload(ctx, h.usedKey()); err != nil {
		return err
	}
	h.Counted(uploadsAbandoned)
	return nil
}

// cutOffUpload disconnects in the second block of a PUT, so that the server has begun to store the first.
func (h *habits) cutOffUpload(ctx context.Context) error {
	const size = blockSize + blockSize/2
	cutOff := func(o *s3.Options) { o.HTTPClient = truncatingClient{next: o.HTTPClient, limit: size - onePiece} }

	key := h.usedKey()
	err := h.put(ctx, key, size, noRetries, cutOff)
	if err == nil {
		h.load.runner.Found.Problem("a PUT of %s was acknowledged without the end of its body", *key)
		return nil
	}
	if !errors.Is(err, errCutOff) {
		return err
	}
	h.Counted(uploadsCutOff)
	return nil
}

// ignoreReply sends a whole PUT and disconnects shortly afterwards. That can delete the object which it overwrites
// (see the package comment), so it takes a new key.
func (h *habits) ignoreReply(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	patience := time.Duration(h.random.Uint64() % uint64(longestPatience))
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteRequest: func(httptrace.WroteRequestInfo) { time.AfterFunc(patience, cancel) },
	})

	err := h.put(ctx, h.newKey("impatient"), onePiece, noRetries)
	if !errors.Is(err, context.Canceled) {
		return err
	}
	h.Counted(repliesIgnored)
	return nil
}

// truncatingClient sends only the first bytes of each request body, and then closes the connection.
type truncatingClient struct {
	next  s3.HTTPClient
	limit int64
}

// Do implements s3.HTTPClient.
func (c truncatingClient) Do(request *http.Request) (*http.Response, error) {
	rest, end := io.Pipe()
	_ = end.CloseWithError(errCutOff) // never fails

	request.Body = io.NopCloser(io.MultiReader(io.LimitReader(request.Body, c.limit), rest))
	return c.next.Do(request)
}
