package sources

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Prepare returns the buckets that a restore writes to, and creates those that are missing.
func (c *Cluster) Prepare(ctx context.Context, targets []task.Target, renames []v1alpha1.Rename) ([]Bucket, error) {
	own, err := c.resources(ctx, labels.Everything())
	if err != nil {
		return nil, err
	}

	managers := managersByAlias(own)
	buckets, err := c.ensureBuckets(ctx, targets, managers)
	if err != nil {
		return nil, c.explain(err)
	}

	listed, err := c.garage.ListBuckets(ctx)
	if adminapi.IgnoreTooLarge(err) != nil {
		return nil, c.explain(err)
	}

	markers := markersByID(listed)
	for i := range buckets {
		bucket := &buckets[i]
		manager := managers[bucket.As]
		bucket.id = bucket.observed.ID
		bucket.takeMarkers(markers)
		if err := c.checkReceiver(*bucket, manager, renames); err != nil {
			return nil, err
		}
		if manager != nil {
			bucket.declared = manager.Spec
		}
	}
	return buckets, nil
}

// takeMarkers completes the bucket from the list of all buckets. In Garage 2.2, only that has the markers.
func (b *Bucket) takeMarkers(listed map[string][]adminapi.Alias) {
	markers, found := listed[b.observed.ID]
	if found {
		b.observed.Markers = markers
	}
	b.isOwnerUnknown = !found && len(b.observed.Markers) == 0
}

// gateReceiver waits for the user to replace a restore that would write into another tenant's bucket.
var gateReceiver = wait.Gate{Name: "BucketOfSameTenant", Reason: v1alpha1.ReasonReferenceNotPermitted}

// checkReceiver returns a problem if another tenant could read the restored data. The user can allow this only by
// renaming the bucket to its own name. A rename to another name is not consent, because it may be a collision.
func (c *Cluster) checkReceiver(bucket Bucket, manager *garagev1beta1.GarageBucket, renames []v1alpha1.Rename) error {
	site := c.Target.Site(c.access.ClusterID)
	marked := marker.OfBucket(bucket.observed)
	isConfirmed := bucket.As == bucket.Name &&
		slices.Contains(renames, v1alpha1.Rename{From: bucket.Name, To: bucket.Name})
	switch {
	case c.isTenant() && !c.holds(manager, bucket.observed):
		return c.refuseForeignBucket(bucket.As)
	case !site.Admits(marked.Cluster):
		return resource.Blocked(site.Refusal("bucket "+bucket.As, marked.Cluster))
	case c.mayReceive(bucket, manager) || isConfirmed:
		return nil
	case bucket.isOwnerUnknown:
		return notReady(wait.Do("Delete unused buckets or aliases, or restore into a GarageBucket of this namespace"),
			"The owner of bucket %s is unknown, because Garage's list of buckets lacks it or is too large to read", bucket.As)
	}

	next := "choose another name"
	if bucket.As == bucket.Name {
		next = fmt.Sprintf("exclude or rename the bucket, or confirm with rename: [{from: %[1]s, to: %[1]s}]", bucket.As)
	}
	return resource.Blocked(gateReceiver.Closedf("Bucket %s belongs to another GarageBucket, whose users could read the "+
		"data of %s", bucket.As, bucket.Name).With(c.access.Deletion("Delete this restore. In the next, " + next)))
}

// mayReceive reports whether the bucket belongs to no GarageBucket, to the one in the backup, or to one of the owner's
// namespace. Any tenant can take the name of a bucket that was lost.
func (c *Cluster) mayReceive(bucket Bucket, manager *garagev1beta1.GarageBucket) bool {
	if manager != nil && manager.Status.BucketID == bucket.observed.ID {
		return true
	}
	if bucket.isOwnerUnknown {
		return false
	}
	holder := marker.OfBucket(bucket.observed).Identity
	if holder == "" || holder == savedMarker(bucket.Target).Identity {
		return true
	}
	return manager != nil && holder == c.markerOf(manager, bucket.As).Identity
}

func savedMarker(target task.Target) marker.Bucket {
	return marker.OfBucket(adminapi.Bucket{Markers: []adminapi.Alias{{Local: settingsOf(target).Marker}}})
}

// managersByAlias returns the GarageBucket that declares each alias. It prefers one that has a bucket.
func managersByAlias(own []garagev1beta1.GarageBucket) map[string]*garagev1beta1.GarageBucket {
	managers := map[string]*garagev1beta1.GarageBucket{}
	for i, bucket := range own {
		alias := cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)
		if managers[alias] == nil || bucket.Status.BucketID != "" {
			managers[alias] = &own[i]
		}
	}
	return managers
}

// refuseForeignBucket gives the same answer whether or not another tenant has a bucket of that name.
func (c *Cluster) refuseForeignBucket(alias string) error {
	return resource.Blocked(gateGrant.Closed("This namespace can restore only into its own buckets").With(wait.Do(
		fmt.Sprintf("Create a GarageBucket for %s in GarageCluster %s, and wait until it has a bucket", alias, c.Name))))
}
