package buckets

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// sourceETag is the user metadata with an object's ETag at the source. It is set only if either side has the object in
// parts, because the ETags then differ.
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
}

// A pass compares every key of both buckets. If it writes, it removes the differences instead of counting them.
type pass struct {
	*Copy
	survey  overwrite.Survey
	writes  bool
	failed  losses
	removed atomic.Int64
}

// Run compares, copies and compares again. It returns the last comparison, or nil if that has failed.
func (c *Copy) Run(ctx context.Context) (*overwrite.Survey, error) {
	before, err := c.compare(ctx)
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

	after, err := c.compare(ctx)
	switch {
	case err != nil:
		return after, err
	case after.IsEqual():
		return after, nil
	case copying.failed.count > 0:
		return after, failure.New(task.Differs, "%w", copying.failed.describe("were not copied"))
	}

	return after, failure.New(task.Differs,
		"the buckets differ: %d objects are missing, %d changed, %d unreadable and %d only in the target",
		after.Missing, after.Changed, after.Unreadable, after.Extra)
}

func (c *Copy) compare(ctx context.Context) (*overwrite.Survey, error) {
	readOnly := &pass{Copy: c}
	return readOnly.run(ctx)
}

// run visits the source's keys, and then those that only the target has. It keeps only hashes of keys in memory.
func (p *pass) run(ctx context.Context) (*overwrite.Survey, error) {
	p.survey.Options = p.CopyOptions
	var seen []uint64
	seed := maphash.MakeSeed()
	rememberAll := func(key string) bool {
		seen = append(seen, maphash.String(seed, key))
		return true
	}
	if err := p.visit(ctx, p.Source.listUnordered(ctx, p.From, ""), rememberAll); err != nil {
		return nil, fmt.Errorf("bucket %s of the source: %w", p.From, err)
	}

	slices.Sort(seen)
	isUnseen := func(key string) bool {
		_, found := slices.BinarySearch(seen, maphash.String(seed, key))
		return !found
	}
	if err := p.visit(ctx, p.Target.list(ctx, p.To, ""), isUnseen); err != nil {
		return nil, err
	}
	p.survey.Unreadable = int64(p.failed.count)
	return &p.survey, nil
}

// visit handles the selected keys in parallel. One that fails does not stop the others.
func (p *pass) visit(ctx context.Context, listing iter.Seq2[task.Object, error], selects func(string) bool) error {
	var group errgroup.Group
	for listed, err := range listing {
		if err == nil && selects(listed.Key) {
			err = p.Slots.start(ctx, &group, listed.Key, func() error {
				err := p.failed.retry(ctx, func() error { return p.handle(ctx, listed.Key) })
				if err != nil {
					p.failed.record(listed.Key, err)
				}
				return nil
			})
		}
		if err != nil {
			_ = group.Wait() // the transfers record their errors in p.failed
			return err
		}
	}
	_ = group.Wait() // as above
	return ctx.Err()
}

// handle compares one key, and counts or resolves the difference.
func (p *pass) handle(ctx context.Context, key string) error {
	source, sourceErr := p.Source.head(ctx, p.From, key)
	target, targetErr := p.Target.head(ctx, p.To, key)
	if err := cmp.Or(sourceErr, targetErr); err != nil {
		return err
	}
	if source == nil && target == nil { // this does not prove that both sides are equal
		return failure.New(task.Corrupt, "it is listed, but was not found")
	}

	isSame, err := p.normalizeAndCompare(ctx, source, target)
	if err != nil {
		return failure.Wrap(task.SourceFailed, err)
	}
	if !p.writes {
		p.survey.Count(source, target, isSame)
		return nil
	}
	if isSame || !p.survey.Changes(source) {
		return nil
	}
	err = p.resolve(ctx, source, target)
	return failure.Wrap(task.SourceFailed, err)
}

// normalizeAndCompare reports whether two objects are the same, after it has removed from both the headers that may
// differ. It reads the content only if the ETags do not show that it is the same.
func (c *Copy) normalizeAndCompare(ctx context.Context, source, target *task.Object) (bool, error) {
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

	original, sourceErr := c.Source.digest(ctx, c.From, source.Key)
	copied, err := c.Target.digest(ctx, c.To, target.Key)
	return original.Digest == copied.Digest, cmp.Or(sourceErr, err)
}

func (p *pass) resolve(ctx context.Context, source, target *task.Object) error {
	err := p.survey.CheckReplace(target)
	if err != nil {
		return err
	}
	if source != nil {
		err = p.transfer(ctx, source.Key)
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

func (p *pass) transfer(ctx context.Context, key string) error {
	object, body, err := p.Source.get(ctx, p.From, key)
	if err != nil {
		return err
	}
	if body == nil { // deleted since the comparison
		return nil
	}
	defer body.Close()

	delete(object.Metadata, sourceETag)
	hasParts := object.Size > partSize || strings.Contains(object.ETag, "-")
	if hasParts {
		metadata := map[string]string{sourceETag: object.ETag}
		maps.Copy(metadata, object.Metadata)
		object.Metadata = metadata
	}

	err = p.Target.put(ctx, p.To, object, body, func() error { // a client may have written the key meanwhile
		current, err := p.Target.head(ctx, p.To, key)
		if err != nil {
			return err
		}
		return p.survey.CheckReplace(current)
	})
	if err == nil {
		p.Bytes.Add(object.Size)
	}
	return err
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
