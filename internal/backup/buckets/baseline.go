package buckets

import (
	"context"
	"sync"
	"time"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// isCovered reports whether a key has not been written on either side since a comparison found it equal. A listing has
// no headers, but new headers change an object's time.
//
// An upload has the time of its start, so one that was running during that comparison looks older than it. The ETags
// must therefore show that the content is still the same.
func isCovered(baseline task.Baseline, listed listedKey) bool {
	source := listed.source
	target := listed.target
	if source == nil || target == nil || source.Modified.IsZero() {
		return false
	}
	hasSameContent := source.ETag != "" && source.ETag == target.ETag && source.Size == target.Size
	return hasSameContent && source.Modified.Before(baseline.Source) && target.Modified.Before(baseline.Target)
}

// A nextBaseline is the baseline that a running comparison establishes.
type nextBaseline struct {
	mutex sync.Mutex
	task.Baseline
}

// begin must precede the listings.
func (n *nextBaseline) begin(ctx context.Context, c *Copy) {
	var both sync.WaitGroup
	both.Go(func() { n.Source = c.Source.now(ctx, c.From) })
	both.Go(func() { n.Target = c.Target.now(ctx, c.To) })
	both.Wait()
}

// exclude keeps the baseline from covering a key that differs or could not be compared.
func (n *nextBaseline) exclude(listed listedKey) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	switch {
	case isCovered(n.Baseline, listed):
		n.Target = listed.target.Modified.Truncate(time.Second)
	case listed.target == nil && !listed.isMissing: // the source does not sort, so the target's time is unknown
		n.Baseline = task.Baseline{}
	}
}

// now returns a time that is not after that of the service, in whole seconds. It is zero if the service does not
// answer. The Job's own clock bounds that of a proxy which runs ahead.
func (c *Client) now(ctx context.Context, bucket string) time.Time {
	own := time.Now().Truncate(time.Second)
	out, err := c.s3.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: &bucket})
	if err != nil {
		return time.Time{}
	}
	reported, _ := awsmiddleware.GetServerTime(out.ResultMetadata)
	if reported.After(own) {
		return own
	}
	return reported
}
