package sources

import (
	"cmp"
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// ensureBuckets sends requests only for the targets that the list of all buckets does not identify.
func (c *Cluster) ensureBuckets(
	ctx context.Context, targets []task.Target, managers map[string]*garagev1beta1.GarageBucket,
) ([]Bucket, error) {
	listed, listErr := c.garage.ListBuckets(ctx)
	if adminapi.IgnoreTooLarge(listErr) != nil {
		return nil, listErr
	}
	named := map[string][]adminapi.Bucket{} // concurrent changes on two nodes can leave several with one alias
	for _, bucket := range listed {
		for _, alias := range bucket.GlobalAliases {
			named[alias] = append(named[alias], bucket)
		}
	}

	buckets := make([]Bucket, len(targets))
	var absent []*Bucket
	for i, target := range targets {
		if manager := managers[target.As]; c.isTenant() && (manager == nil || lastID(manager) == "") {
			return nil, c.refuseForeignBucket(target.As)
		}

		var err error
		buckets[i].Target = target
		switch matches := named[target.As]; {
		case len(matches) == 1:
			buckets[i].observed = matches[0]
		case len(matches) > 1 || listErr != nil:
			buckets[i].observed, err = c.garage.GetBucketByAlias(ctx, target.As)
		}
		if adminapi.IgnoreNotFound(err) != nil {
			return nil, err
		}
		if buckets[i].observed.ID == "" {
			absent = append(absent, &buckets[i])
		}
	}

	return buckets, c.access.stepEach(len(absent), func(i int) (err error) {
		bucket := absent[i]
		bucket.observed, err = c.createWithinLimits(ctx, bucket.Target, managers[bucket.As])
		if errors.Is(err, adminapi.ErrBucketExists) {
			bucket.observed, err = c.garage.GetBucketByAlias(ctx, bucket.As)
		}
		return err
	})
}

func (c *Cluster) markerOf(manager *garagev1beta1.GarageBucket, alias string) marker.Bucket {
	identity := c.access.OwnerID.Of(garagev1beta1.KindGarageBucket, manager)
	return marker.NewBucket(identity, marker.Holder(manager), alias, manager.Status.ManagedSettings)
}

// creations keeps two restores of one tenant from counting its buckets at the same time, and remembers the marker key.
var creations = managed.NewInventory()

// createWithinLimits applies the limits of a tenant's grants to a bucket that the operator does not create.
func (c *Cluster) createWithinLimits(
	ctx context.Context, target task.Target, manager *garagev1beta1.GarageBucket,
) (adminapi.Bucket, error) {
	if !c.isTenant() {
		return c.createBucket(ctx, target, manager)
	}

	s := managed.ForBucket(c.access.Session, creations, c.Target, manager)
	limits, err := s.Limits(ctx, c.access.Live)
	if err != nil {
		return adminapi.Bucket{}, err
	}

	if limits.Buckets != nil {
		c.counting.Lock()
		defer c.counting.Unlock()
	}
	count := func(time.Time) (int, error) {
		all, err := c.garage.ListBuckets(ctx)
		return marker.CountBuckets(all, s.Identity()), err
	}

	var created adminapi.Bucket
	create := func() (err error) {
		created, err = c.createBucket(ctx, target, manager)
		if err == nil && limits.HasQuotas() {
			created, err = c.garage.UpdateBucket(ctx, created.ID, adminapi.BucketUpdate{Quotas: &limits.Quotas})
		}
		return err
	}
	err = s.WithinLimit(limits.Buckets, count, create)
	return created, err
}

// createBucket creates the bucket together with the marker by which its GarageBucket reclaims it.
func (c *Cluster) createBucket(
	ctx context.Context, target task.Target, manager *garagev1beta1.GarageBucket,
) (created adminapi.Bucket, err error) {
	var marked marker.Bucket
	if manager != nil {
		if err := c.checkLost(ctx, manager); err != nil {
			return created, err
		}
		marked = c.markerOf(manager, target.As)
	} else if target.As == target.Name { // only the cluster's own namespace gets here, so the marker can be trusted
		marked = savedMarker(target)
	}

	if marked.Identity == "" {
		created, err = c.garage.CreateBucket(ctx, target.As)
	} else {
		marked.Serial = c.access.Clock.Now().Unix()
		marked.Cluster = c.access.ClusterID
		err = creations.WithMarkerKey(ctx, c.garage, func(key string) (err error) {
			created, err = c.garage.CreateBucket(ctx, target.As, adminapi.Alias{KeyID: key, Local: marked.String()})
			return err
		})
	}
	if err == nil {
		c.access.Emit("BucketCreated", "Created bucket %s in GarageCluster %s", target.As, c.Name)
	}
	return created, err
}

// lastID returns the ID of the bucket that the GarageBucket has or had, or "". In a new cluster only spec.bucketId has
// it, which counts once the operator has permitted the adoption and found no such bucket.
func lastID(manager *garagev1beta1.GarageBucket) string {
	ready := meta.FindStatusCondition(manager.Status.Conditions, resource.ConditionReady)
	if ready != nil && ready.Reason == garagev1beta1.ReasonBucketMissing &&
		ready.ObservedGeneration == manager.Generation {
		return cmp.Or(manager.Status.BucketID, manager.Spec.BucketID)
	}
	return manager.Status.BucketID
}

// checkLost returns a problem unless the GarageBucket has lost its bucket, and its namespace may create another.
func (c *Cluster) checkLost(ctx context.Context, manager *garagev1beta1.GarageBucket) error {
	if id := lastID(manager); id != "" {
		_, err := c.garage.GetBucket(ctx, id)
		if errors.Is(err, adminapi.ErrNoSuchBucket) {
			return c.access.authorizeCluster(ctx, garagev1beta1.KindGarageBucket, c.Name)
		}
		if err != nil {
			return err
		}
	}
	return notReady(inspect(garagev1beta1.KindGarageBucket, client.ObjectKeyFromObject(manager)),
		"Waiting for GarageBucket %s to create or rename its bucket", manager.Name)
}
