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
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// sourceETag is the user metadata with an object's ETag at the source. It is set only if either side has the object in
// parts, because the ETags then differ.
const sourceETag = "holdfast-source-etag"

// A Copy copies a bucket of any S3 service to a bucket in Garage. Its only state is the target, so it can be repeated.
type Copy struct {
	task.CopyOptions
	Source, Target *Client
	From, To       string
	Slots          Slots
	// Done and Total count the objects to copy or delete, and Bytes is the size of those that are copied.
	Done, Total, Bytes *atomic.Int64

	removed atomic.Int64
}

// A Survey is the result of one pass over both buckets.
type Survey struct {
	task.Comparison
	mutex sync.Mutex
	// size is that of the target. growth is how much the copy adds to it, and upload how much it writes.
	size, growth, upload int64
	// newer counts the changed objects that the target has got after the source.
	newer int64
	// unacknowledged is the key of an object that the copy would overwrite or delete without consent, or "".
	unacknowledged string
	failed         losses
}

// A difference has the two versions of a key. One can be nil.
type difference struct{ source, target *repository.Object }

// Run compares, copies and compares again. It returns the last comparison, or nil if that has failed.
func (c *Copy) Run(ctx context.Context) (*Survey, error) {
	before, err := c.pass(ctx, false)
	if err != nil || before.IsEqual() {
		return before, err
	}
	if err := c.checkRoom(before); err != nil || c.DryRun {
		return before, err
	}
	if err := c.checkConsent(before); err != nil {
		return before, err
	}
	c.Total.Store(before.Missing + before.Changed + c.deletions(before))
	copied, err := c.pass(ctx, true)
	if err != nil {
		return nil, err
	}
	after, err := c.pass(ctx, false)
	switch {
	case err != nil || after.IsEqual():
		return after, err
	case copied.failed.count > 0:
		return after, failure.New(task.Differs, "%w", copied.failed.describe("were not copied"))
	}
	return after, failure.New(
		task.Differs,
		"the buckets differ: %d objects are missing, %d changed, %d unreadable and %d "+
			"only in the target",
		after.Missing,
		after.Changed,
		after.Unreadable,
		after.Extra,
	)
}

func (c *Copy) deletions(s *Survey) int64 {
	if c.DeleteExtra {
		return s.Extra
	}
	return 0
}

// checkRoom does not count on deletions, which come last, or on compression.
func (c *Copy) checkRoom(s *Survey) error {
	switch objects := s.Same + s.Changed + s.Extra + s.Missing; {
	case c.MaxObjects != nil && s.Missing > 0 && objects > *c.MaxObjects:
		return failure.New(task.NoRoom, "the bucket would have %d objects, and its quota is %d", objects, *c.MaxObjects)
	case c.MaxSize != nil && s.growth > 0 && s.size+s.growth > *c.MaxSize:
		return failure.New(task.NoRoom, "the bucket would have %d bytes, and its quota is %d", s.size+s.growth, *c.MaxSize)
	case s.upload > c.Free:
		return failure.New(task.NoRoom, "the copy writes %d bytes, and the cluster has room for %d", s.upload, c.Free)
	}
	return nil
}

// pass compares every key of both buckets, and with write removes the differences.
func (c *Copy) pass(ctx context.Context, write bool) (*Survey, error) {
	s, seed := &Survey{}, maphash.MakeSeed()
	var seen []uint64
	err := c.visit(ctx, s, write, c.Source.listUnordered(ctx, c.From), func(key string) bool {
		seen = append(seen, maphash.String(seed, key))
		return true
	})
	if err != nil {
		return nil, fmt.Errorf("bucket %s of the source: %w", c.From, err)
	}
	slices.Sort(seen)
	err = c.visit(ctx, s, write, c.Target.list(ctx, c.To), func(key string) bool {
		_, found := slices.BinarySearch(seen, maphash.String(seed, key))
		return !found
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// visit handles the selected keys in parallel. One that fails does not stop the others.
func (c *Copy) visit(
	ctx context.Context, s *Survey, write bool, listing iter.Seq2[repository.Object, error], selects func(string) bool,
) error {
	var group errgroup.Group
	for listed, err := range listing {
		if err == nil && selects(listed.Key) {
			err = c.Slots.start(ctx, &group, listed.Key, func() error {
				c.handle(ctx, s, listed.Key, write)
				return nil
			})
		}
		if err != nil {
			return cmp.Or(group.Wait(), err)
		}
	}
	err := group.Wait()
	s.Unreadable = int64(s.failed.count)
	return cmp.Or(err, ctx.Err())
}

func (c *Copy) handle(ctx context.Context, s *Survey, key string, write bool) {
	var err error
	_ = failure.Retry(ctx, func() error {
		var d difference
		var isSame bool
		if d, isSame, err = c.compare(ctx, key); err == nil && write && !isSame {
			err = c.resolve(ctx, key, d)
		} else if err == nil {
			c.count(s, d, isSame)
		}
		if s.failed.areMany() { // retrying each would leave no time for the rest
			return nil
		}
		return err
	})
	if err != nil {
		s.failed.record(key, err)
	}
}

// compare reads the content only if the ETags do not show that it is the same.
func (c *Copy) compare(ctx context.Context, key string) (d difference, isSame bool, _ error) {
	source, sourceErr := c.Source.head(ctx, c.From, key)
	target, err := c.Target.head(ctx, c.To, key)
	if d = (difference{source, target}); source == nil || target == nil {
		if source == target && sourceErr == nil { // it was listed, so its absence proves no equality
			sourceErr = failure.New(task.Corrupt, "it is listed, but was not found")
		}
		return d, false, cmp.Or(sourceErr, err)
	}
	isKnown := source.ETag != "" && slices.Contains([]string{target.ETag, target.Metadata[sourceETag]}, source.ETag)
	if isSame = hasSameHeaders(*source, *target); !isSame || isKnown && !c.CompareContent {
		return d, isSame, nil
	}
	original, sourceErr := c.Source.digest(ctx, c.From, key)
	copied, err := c.Target.digest(ctx, c.To, key)
	return d, original.Digest == copied.Digest, cmp.Or(sourceErr, err)
}

func hasSameHeaders(source, target repository.Object) bool {
	delete(source.Metadata, sourceETag)
	delete(target.Metadata, sourceETag)
	if source.Headers["content-type"] == "" { // the target has a default
		delete(target.Headers, "content-type")
	}
	return source.Size == target.Size && maps.Equal(source.Headers, target.Headers) &&
		maps.Equal(source.Metadata, target.Metadata)
}

func (c *Copy) count(s *Survey, d difference, isSame bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if d.target == nil {
		s.Missing, s.growth, s.upload = s.Missing+1, s.growth+d.source.Size, s.upload+d.source.Size
		return
	}
	if s.size += d.target.Size; d.target.Modified.After(s.LastWrite) {
		s.LastWrite = d.target.Modified
	}
	switch {
	case isSame:
		s.Same++
		return
	case d.source == nil:
		s.Extra++
	default:
		s.Changed, s.growth, s.upload = s.Changed+1, s.growth+max(d.source.Size-d.target.Size, 0), s.upload+d.source.Size
		if d.target.Modified.After(d.source.Modified) {
			s.newer++
		}
	}
	if (d.source != nil || c.DeleteExtra) && c.checkReplace(d.target) != nil {
		s.unacknowledged = d.target.Key
	}
}

func (c *Copy) resolve(ctx context.Context, key string, d difference) error {
	if d.source == nil && !c.DeleteExtra {
		return nil
	}
	err := c.checkReplace(d.target)
	if err == nil && d.source != nil {
		err = c.transfer(ctx, key)
	} else if err == nil {
		err = c.remove(ctx, key)
	}
	if err == nil {
		c.Done.Add(1)
	}
	return err
}

// remove keeps to the acknowledged number, in case the source is emptied during the copy.
func (c *Copy) remove(ctx context.Context, key string) error {
	if c.removed.Add(1) > 2*c.Extra {
		return failure.New(task.WouldOverwrite, "the source has lost more objects than were acknowledged")
	}
	_, err := c.Target.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &c.To, Key: &key})
	if err != nil {
		c.removed.Add(-1)
	}
	return err
}

func (c *Copy) transfer(ctx context.Context, key string) error {
	object, body, err := c.Source.get(ctx, c.From, key)
	if body == nil {
		return err
	}
	defer body.Close()
	if delete(object.Metadata, sourceETag); object.Size > partSize || strings.Contains(object.ETag, "-") {
		metadata := map[string]string{sourceETag: object.ETag}
		maps.Copy(metadata, object.Metadata)
		object.Metadata = metadata
	}
	err = c.Target.put(ctx, c.To, object, body, func() error { // a client may have written the key meanwhile
		current, err := c.Target.head(ctx, c.To, key)
		return cmp.Or(err, c.checkReplace(current))
	})
	if err == nil {
		c.Bytes.Add(object.Size)
	}
	return err
}

// NotKept names what the source has, or may have, beyond the current versions of its objects.
func (c *Copy) NotKept(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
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
