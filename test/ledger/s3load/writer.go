package s3load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

// Report labels for writes.
const (
	created     = "objects created"
	overwritten = "objects overwritten"
	deleted     = "objects deleted"
	inParts     = "of them in parts"
)

// writer owns the keys of one prefix, and writes one after the other.
type writer struct {
	*run.Tracker
	load   *load
	prefix string
	random *rand.ChaCha8 // used only by the writing goroutine

	mu      sync.Mutex
	objects []*object // all that were written; only the writing goroutine appends
	recent  *object   // the last that was acknowledged
}

// intent is one write.
type intent struct {
	*object
	name     string // report label
	deletion bool
}

func (w *writer) write(ctx context.Context, stop <-chan struct{}) {
	for len(w.objects) < w.load.config.First && ctx.Err() == nil && !run.Closed(stop) {
		w.execute(ctx, w.create())
	}
	w.load.runner.Ticks(ctx, stop, func() bool {
		next, found := w.choose()
		if !found {
			w.Abandon(fmt.Sprintf("all %d keys have unanswered writes, so there are none left to write", w.load.config.Keys))
			return false
		}
		w.execute(ctx, next)
		return true
	})
}

// choose selects the next write. Below the key limit, 40% of writes create a new key. A quarter of the writes to
// existing objects are deletions.
func (w *writer) choose() (intent, bool) {
	known := len(w.objects)
	if known < w.load.config.Keys && (known == 0 || w.random.Uint64()%10 < 4) {
		return w.create(), true
	}

	at := int(w.random.Uint64() % uint64(known))
	for i := range known {
		o := w.objects[(at+i)%known]
		switch {
		case o.isFrozen():
		case o.keyState().absent():
			return intent{object: o, name: created}, true
		case w.random.Uint64()%4 == 0:
			return intent{object: o, name: deleted, deletion: true}, true
		default:
			return intent{object: o, name: overwritten}, true
		}
	}

	if known < w.load.config.Keys {
		return w.create(), true
	}
	return intent{}, false
}

func (w *writer) create() intent {
	o := &object{key: keyOf(w.prefix, len(w.objects)), isLasting: isLasting(len(w.objects))}
	w.mu.Lock()
	w.objects = append(w.objects, o)
	w.mu.Unlock()
	return intent{object: o, name: created}
}

func prefixOf(name string, writer int) string { return fmt.Sprintf("%s/%d", name, writer) }

func keyOf(prefix string, number int) string { return fmt.Sprintf("%s/%06d", prefix, number) }

// isLasting reports whether the key with that number keeps its first object. Otherwise a long run would overwrite
// nearly all that a fault has damaged before the final check reads it.
func isLasting(number int) bool { return number%4 == 3 }

// execute performs one write and records its outcome.
func (w *writer) execute(ctx context.Context, i intent) {
	ctx, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	tries := &attempts{RetryerV2: w.load.retryer, failed: w.Retried, interrupted: i.interrupt}
	begin := time.Now()

	sequence := i.begin(i.deletion)
	shape := shapeOf(i.key, sequence)
	err := w.send(tries.trace(ctx), i, sequence, shape, tries)
	if err != nil {
		tries.note(err)
	}

	switch {
	case err == nil:
		i.acknowledge(tries.doubtful)
		w.acknowledged(i, sequence, len(shape.parts) > 0, time.Since(begin))
	case tries.doubtful:
		i.doubt()
		w.Failed(err)
	default:
		i.refuse()
		w.Failed(err)
	}
}

func (w *writer) acknowledged(i intent, sequence uint64, multipart bool, took time.Duration) {
	id := i.key
	under := []string{i.name}
	switch {
	case i.deletion:
		id += " deleted"
	case multipart:
		under = append(under, inParts)
	}
	w.Acknowledged(sequence, id, took, under...)
	w.mu.Lock()
	w.recent = i.object
	w.mu.Unlock()
}

func (w *writer) send(ctx context.Context, i intent, sequence uint64, shape shape, tries *attempts) error {
	bucket := &w.load.config.Bucket
	key := &i.key
	if i.deletion {
		_, err := w.load.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: key}, tries.with)
		return err
	}
	body := content(i.key, sequence)
	if len(shape.parts) == 0 {
		_, err := w.load.client.PutObject(ctx, &s3.PutObjectInput{
			Bucket: bucket, Key: key, Body: bytes.NewReader(body),
		}, tries.with)
		return err
	}
	return w.multipart(ctx, bucket, key, body, shape.parts, tries)
}

// multipart performs a multipart upload. Retrying a successful completion returns "no such upload". That is not
// mistaken for a refusal, because the earlier attempt was marked doubtful.
func (w *writer) multipart(ctx context.Context, bucket, key *string, body []byte, sizes []int, tries *attempts) error {
	upload, err := w.load.client.CreateMultipartUpload(ctx,
		&s3.CreateMultipartUploadInput{Bucket: bucket, Key: key}, tries.with)
	if err != nil {
		return err
	}
	if upload.UploadId == nil {
		return errors.New("the multipart upload has no id")
	}

	var done []types.CompletedPart
	for n, size := range sizes {
		number := aws.Int32(int32(n + 1))
		part, err := w.load.client.UploadPart(ctx, &s3.UploadPartInput{
			Bucket: bucket, Key: key, UploadId: upload.UploadId, PartNumber: number, Body: bytes.NewReader(body[:size]),
		}, tries.with)
		if err != nil {
			return err
		}
		body = body[size:]
		done = append(done, types.CompletedPart{
			PartNumber: number, ETag: part.ETag, ChecksumCRC32: part.ChecksumCRC32, ChecksumCRC64NVME: part.ChecksumCRC64NVME,
		})
	}

	_, err = w.load.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: bucket, Key: key, UploadId: upload.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: done},
	}, tries.with)
	return err
}
