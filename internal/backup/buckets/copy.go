package buckets

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// sourceETag is the user metadata with an object's ETag at the source. It is set only if the ETags differ, as for an
// object in parts, or one that the source has encrypted with SSE-KMS.
const sourceETag = "holdfast-source-etag"

// featureTimeout bounds the requests of NotKept, whose result is only informative.
const featureTimeout = time.Minute

// A Copy copies a bucket of any S3 service to a bucket in Garage. Its only state is the target, so it can be repeated.
type Copy struct {
	task.CopyOptions
	Source, Target *Client
	From, To       string
	Slots          Slots
	// Done and Total count the objects to copy or delete, and Bytes is the size of those that are copied.
	Done, Total, Bytes *atomic.Int64

	equal equalPairs
	// next is the baseline of the last comparison.
	next task.Baseline
}

// Run compares, copies and compares again. It returns the last comparison, or nil if that has failed.
func (c *Copy) Run(ctx context.Context) (*overwrite.Survey, error) {
	before, err := c.compare(ctx, c.DryRun /* probesMissing */)
	if err != nil {
		return before, err
	}
	if before.IsEqual() {
		return before, nil
	}
	if err := before.CheckRoom(); err != nil {
		return before, err
	}
	if c.DryRun {
		return before, nil
	}
	if err := before.CheckConsent(); err != nil {
		return before, err
	}

	c.Total.Store(before.Missing + before.Changed + before.Deletions())
	copying := &pass{Copy: c, writes: true}
	if _, err := copying.run(ctx); err != nil {
		return nil, err
	}

	after, err := c.compare(ctx, true /* probesMissing */)
	switch {
	case err != nil:
		return after, err
	case after.IsEqual():
		return after, nil
	case copying.failed.count > 0:
		return after, failure.New(task.Differs, "%w", copying.failed.describe("were not copied exactly"))
	}

	return after, failure.New(task.Differs,
		"the buckets differ: %d objects are missing, %d changed, %d unreadable and %d only in the target",
		after.Missing, after.Changed, after.Unreadable, after.Extra)
}

func (c *Copy) compare(ctx context.Context, probesMissing bool) (*overwrite.Survey, error) {
	readOnly := &pass{Copy: c, probesMissing: probesMissing}
	readOnly.next.begin(ctx, c)
	survey, err := readOnly.run(ctx)
	c.next = readOnly.next.Baseline
	return survey, err
}

// NextBaseline returns the baseline of the comparison that Run has returned.
func (c *Copy) NextBaseline() task.Baseline { return c.next }

// normalizeAndCompare reports whether two objects are the same, after it has removed from both the headers that may
// differ. It reads the content only if the ETags do not show that it is the same.
func (c *Copy) normalizeAndCompare(ctx context.Context, source, target *task.Object) (isSame bool, err error) {
	if source == nil || target == nil {
		return false, nil
	}
	hasSameETag := source.ETag != "" && (source.ETag == target.ETag || source.ETag == target.Metadata[sourceETag])
	delete(source.Metadata, sourceETag)
	delete(target.Metadata, sourceETag)
	if source.Headers["content-type"] == "" { // some clients and services add a default
		delete(target.Headers, "content-type")
	}

	if !overwrite.HasSameHeaders(*source, *target) {
		return false, nil
	}
	if hasSameETag && !c.CompareContent {
		return true, nil
	}

	err = c.Slots.run(ctx, *source, func() error {
		original, sourceErr := c.Source.digest(ctx, c.From, source.Key)
		copied, err := c.Target.digest(ctx, c.To, target.Key)
		isSame = original.Digest == copied.Digest
		return cmp.Or(sourceErr, err)
	})
	return isSame, err
}

func (p *pass) resolve(ctx context.Context, source, target *task.Object) error {
	err := p.survey.CheckReplace(target)
	if err != nil {
		return err
	}
	if source != nil {
		err = p.Slots.run(ctx, *source, func() error { return p.transfer(ctx, *source) })
	} else {
		err = p.remove(ctx, target.Key)
	}
	if err != nil {
		return err
	}
	p.Done.Add(1)
	return nil
}

// remove deletes an object of the target. It stops at the accepted number, in case the source is emptied meanwhile.
func (p *pass) remove(ctx context.Context, key string) error {
	count := p.removed.Add(1)
	if !p.survey.MayDelete(count) {
		return failure.New(task.WouldOverwrite, "the source has lost more objects than were acknowledged")
	}
	_, err := p.Target.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.To, Key: &key})
	if err != nil {
		p.removed.Add(-1)
	}
	return err
}

// transfer copies the current version of an object that the source has listed.
func (p *pass) transfer(ctx context.Context, listed task.Object) error {
	body, err := p.Source.download(ctx, p.From, listed.Key)
	if err != nil {
		return err
	}
	if body == nil { // deleted since the comparison
		return nil
	}
	defer body.Close()
	object := body.object
	delete(object.Metadata, sourceETag)

	expected := cmp.Or(object.Size, listed.Size)
	upload := p.Target.upload(p.To, object, func() error {
		if body.size != expected {
			return failure.Final(fmt.Errorf("the source has sent %d bytes for an object of %d", body.size, expected))
		}
		if err := p.Source.confirm(ctx, p.From, body); err != nil {
			return err
		}
		current, err := p.Target.head(ctx, p.To, listed.Key) // a client may have written the key meanwhile
		if err != nil {
			return err
		}
		return p.survey.CheckReplace(current)
	})
	upload.Size = expected
	upload.Header = func(content []byte) http.Header {
		header := headerOf(object)
		if content == nil || object.ETag != body.etag() {
			header.Set(metadataPrefix+sourceETag, object.ETag)
		}
		return header
	}
	if err := write(ctx, upload, body); err != nil {
		return err
	}
	p.Bytes.Add(body.size)
	return nil
}

// NotKept names what the source has, or may have, beyond the current versions of its objects.
func (c *Copy) NotKept(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, featureTimeout)
	defer cancel()
	var features []string
	add := func(feature string, has bool, err error) {
		isAbsent := slices.Contains([]int{http.StatusNotFound, http.StatusNotImplemented}, failure.Status(err))
		if has {
			features = append(features, feature)
		} else if err != nil && !isAbsent {
			features = append(features, "any "+feature)
		}
	}

	versioning, err := c.Source.s3.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &c.From})
	add("earlier versions", err == nil && versioning.Status != "", err)
	lock, err := c.Source.s3.GetObjectLockConfiguration(ctx, &s3.GetObjectLockConfigurationInput{Bucket: &c.From})
	add("object locks", err == nil && lock.ObjectLockConfiguration != nil, err)
	_, err = c.Source.s3.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: &c.From})
	add("bucket policy", err == nil, err)
	return strings.Join(append(features, "any ACLs, tags and bucket settings", "modification times"), "; ")
}
