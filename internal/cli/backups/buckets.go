package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// listTimeout keeps a command useful while Garage is down.
const listTimeout = 10 * time.Second

// A Bucket is a bucket in Garage.
type Bucket struct {
	// Namespace is that of its GarageBucket, or else that of its GarageCluster.
	Namespace string
	// Names has the names that its copies can have, and at least one.
	Names []string
}

// ClusterOf returns the GarageCluster at the end of any connectTo.clusterRef, as far as the user can follow that.
func ClusterOf(ctx context.Context, c *catalog.Catalog, key client.ObjectKey) client.ObjectKey {
	if target, _ := connect.Find(ctx, c, key); target.Cluster != nil {
		key.Name = target.Cluster.Name
	}
	return key
}

func clusterOfBucket(ctx context.Context, c *catalog.Catalog, bucket *v1beta1.GarageBucket) client.ObjectKey {
	ref := bucket.Spec.ClusterRef
	return ClusterOf(ctx, c, client.ObjectKey{Namespace: cmp.Or(ref.Namespace, bucket.Namespace), Name: ref.Name})
}

// Buckets returns the buckets of a cluster. If Garage cannot be queried, it returns those that GarageBuckets have
// reported, together with the error.
func Buckets(ctx context.Context, c *catalog.Catalog, cluster client.ObjectKey) (buckets []Bucket, err error) {
	cluster = ClusterOf(ctx, c, cluster)
	declared := map[string]Bucket{}
	for _, bucket := range catalog.All[v1beta1.GarageBucket](ctx, c) {
		if bucket.Status.BucketID != "" && clusterOfBucket(ctx, c, bucket) == cluster {
			found := Bucket{Namespace: bucket.Namespace, Names: []string{cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)}}
			declared[bucket.Status.BucketID] = found
			buckets = append(buckets, found)
		}
	}

	ctx, cancel := latency.WithTimeout(ctx, listTimeout)
	defer cancel()
	api, err := c.Session.GarageAdmin(ctx, cluster)
	if err != nil {
		return buckets, err
	}
	listed, err := api.ListBuckets(ctx)
	if err != nil {
		return buckets, err
	}
	return lists.Map(listed, func(bucket adminapi.Bucket) Bucket {
		own := declared[bucket.ID]
		names := sources.BucketNames(bucket)
		current := lists.Filter(own.Names, func(name string) bool { return slices.Contains(names, name) })
		return Bucket{Namespace: cmp.Or(own.Namespace, cluster.Namespace), Names: append(current, names...)}
	}), nil
}
