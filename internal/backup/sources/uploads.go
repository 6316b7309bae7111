package sources

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// An uploadQuery asks whether a key has a running upload. Without a key, it asks whether the bucket has any that a Job
// cannot see.
type uploadQuery struct{ bucketID, key string }

// InspectUploads sets task.Target.Uploads in the issued sets of buckets that need it. earlier is what the restore's
// previous Jobs have reported. It should be the last step before the Job starts.
func (c *Cluster) InspectUploads(
	ctx context.Context, issued []task.Garage, buckets []Bucket, earlier []task.Uploads,
) error {
	ids := map[string]string{}
	var queries []uploadQuery
	for _, bucket := range buckets {
		ids[bucket.As] = bucket.id
		queries = append(queries, uploadQuery{bucketID: bucket.id})
	}
	busy, err := c.findUploads(ctx, queries)
	if err != nil {
		return c.explain(err)
	}

	for _, set := range issued {
		for i, target := range set.Buckets {
			if !slices.Contains(busy, uploadQuery{bucketID: ids[target.As]}) {
				continue
			}
			name := set.Source + "/" + target.As
			state := lists.FirstOrZero(earlier, func(uploads task.Uploads) bool { return uploads.Bucket == name })
			state.Bucket = name
			set.Buckets[i].Uploads, err = c.inspectNext(ctx, ids[target.As], state)
			if err != nil {
				return c.explain(err)
			}
		}
	}
	return nil
}

// inspectNext returns the state of a bucket after the keys that the last Job has reported.
func (c *Cluster) inspectNext(ctx context.Context, bucketID string, state task.Uploads) (*task.Uploads, error) {
	keys := state.Next[:min(len(state.Next), task.MaxInspected)]
	running, err := c.findUploads(ctx, lists.Map(keys, func(key string) uploadQuery {
		return uploadQuery{bucketID: bucketID, key: key}
	}))
	return &task.Uploads{
		Bucket: state.Bucket, Until: slices.Max(slices.Concat(keys, []string{state.Until})),
		Running: slices.Concat(state.Running, lists.Map(running, func(query uploadQuery) string { return query.key })),
	}, err
}

// findUploads returns the queries whose answer is yes. It can take several reconciles.
func (c *Cluster) findUploads(ctx context.Context, queries []uploadQuery) ([]uploadQuery, error) {
	answers := &c.access.progress().uploads
	open := lists.Filter(queries, func(query uploadQuery) bool {
		_, isAnswered := answers.Load(query)
		return !isAnswered
	})
	err := c.access.stepEach(len(open), func(i int) error {
		answer, err := c.askForUploads(ctx, open[i])
		if err == nil {
			answers.Store(open[i], answer)
		}
		return err
	})
	return lists.Filter(queries, func(query uploadQuery) bool {
		answer, _ := answers.Load(query)
		return answer == true
	}), err
}

// askForUploads answers yes if the reply is too large to read.
func (c *Cluster) askForUploads(ctx context.Context, query uploadQuery) (answer bool, err error) {
	if query.key == "" {
		answer, err = c.garage.HasPlainUploads(ctx, query.bucketID)
	} else {
		answer, err = c.garage.IsUploading(ctx, query.bucketID, query.key)
	}
	return answer || adminapi.IsTooLarge(err), adminapi.IgnoreTooLarge(err)
}
