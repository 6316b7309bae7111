package sources

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// bucketsPerPage is the number of buckets in one reply. One bucket's error fails its whole page.
	bucketsPerPage = 200
	// minPaged is the number of buckets below which separate requests are cheaper than a page.
	minPaged = 10
)

// A description is what a backup needs of a bucket, beyond the list of all buckets.
type description struct {
	// isSkipped is true for the destination, and for a bucket that was deleted after the list.
	isSkipped     bool
	partlyDeleted bool
	// recordKeys has the IDs of the keys that record an unfinished restore or copy.
	recordKeys []string
	settings   json.RawMessage
	lacksRules bool
}

func descriptionOf(listed, observed adminapi.Bucket, to task.Destination) description {
	deletion := emptying.JournalOf(observed)
	saved := settings{
		Website: observed.Website, Quotas: deletion.Quotas, Lifecycle: observed.Lifecycle, CORS: observed.CORS,
	}
	if marked := marker.OfBucket(listed); marked.Identity != "" {
		saved.Marker = marked.String()
	}
	if len(observed.GlobalAliases) > 1 {
		saved.Aliases = observed.GlobalAliases
	}
	saved.Keys = undeclaredAccess(observed, saved.Marker != "")

	var target task.Target
	target.Settings, _ = json.Marshal(saved) // it cannot fail
	dropped := dropRules(&target, maxBucketSettings)
	return description{
		isSkipped: isDestination(observed, to), partlyDeleted: deletion.Phase != emptying.NotStarted,
		recordKeys: recordKeysOf(observed), settings: target.Settings, lacksRules: len(dropped) > 0,
	}
}

// describe returns the description of each bucket. It reads those that no earlier reconcile has read for this Job.
func (c *Cluster) describe(ctx context.Context, buckets []adminapi.Bucket, to task.Destination) ([]description, error) {
	known := c.access.progress().described
	scope := c.Name.String()
	if to.S3 != nil { // the user can still change the destination
		scope = fmt.Sprintln(scope, to.S3.AccessKeyID, to.Bucket)
	}
	unread := lists.Filter(buckets, func(bucket adminapi.Bucket) bool {
		_, isKnown := known[scope+bucket.ID]
		return !isKnown
	})
	slices.SortFunc(unread, func(a, b adminapi.Bucket) int { return strings.Compare(a.ID, b.ID) })

	var mutex sync.Mutex
	remember := func(id string, described description) error {
		mutex.Lock()
		defer mutex.Unlock()
		known[scope+id] = described
		return memlimit.Keep(ctx, memlimit.SizeOf(&described))
	}

	// Pages help until one has few buckets that are selected, or fails as all do before Garage 2.5.
	for pagesHelp := true; pagesHelp && len(unread) >= minPaged; {
		err := c.access.step(func() (err error) {
			read := c.describePage(ctx, unread, to)
			for i := range read {
				err = cmp.Or(err, remember(unread[i].ID, read[i]))
			}
			unread = unread[len(read):]
			pagesHelp = len(read) >= minPaged
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	err := c.access.stepEach(len(unread), func(i int) error {
		described, err := c.describeOne(ctx, unread[i], to)
		if err != nil {
			return err
		}
		return remember(unread[i].ID, described)
	})
	return lists.Map(buckets, func(bucket adminapi.Bucket) description { return known[scope+bucket.ID] }), err
}

// describePage describes the first of the buckets, which are sorted by their IDs. It returns none after an error.
func (c *Cluster) describePage(ctx context.Context, buckets []adminapi.Bucket, to task.Destination) []description {
	ctx, lease := memlimit.Open(ctx)
	defer lease.Release()
	ctx, cancel := context.WithTimeout(ctx, stepsTime/2) // the rest is for single buckets
	defer cancel()

	var read []description
	page, _ := c.garage.ListBucketsInfo(ctx, buckets[0].ID, bucketsPerPage)
	for _, observed := range page {
		if i := len(read); i < len(buckets) && buckets[i].ID == observed.ID {
			read = append(read, descriptionOf(buckets[i], observed, to))
		}
	}
	return read
}

func (c *Cluster) describeOne(ctx context.Context, listed adminapi.Bucket, to task.Destination) (description, error) {
	ctx, lease := memlimit.Open(ctx)
	defer lease.Release()

	observed, err := c.garage.GetBucket(ctx, listed.ID)
	if errors.Is(err, adminapi.ErrNoSuchBucket) {
		return description{isSkipped: true}, nil
	}
	// A tenant can make the reply too large. Its objects are then backed up without settings.
	described := descriptionOf(listed, observed, to)
	described.lacksRules = described.lacksRules || err != nil
	return described, adminapi.IgnoreTooLarge(err)
}
