package sources

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// A Bucket is a bucket that the owner may read or, in a restore, write.
type Bucket struct {
	task.Target

	id string
	// isUnnamed is true if the bucket has no global alias. The Job's key then gets a local one.
	isUnnamed bool
	// observed and declared are the bucket in Garage and the spec of its GarageBucket. Only a restore has them.
	// observed can lack all but the ID, the creation time, the aliases and the markers.
	observed adminapi.Bucket
	declared garagev1beta1.GarageBucketSpec
	// isOwnerUnknown is true if observed may lack markers that the bucket has.
	isOwnerUnknown bool
}

func (c *Cluster) isTenant() bool { return c.Name.Namespace != c.access.Owner.GetNamespace() }

// resources returns the GarageBuckets of the owner's namespace that are in this cluster. An ID in the status of any
// other means nothing: a tenant can point its own GarageCluster at a server that reports any ID.
func (c *Cluster) resources(ctx context.Context, selector labels.Selector) ([]garagev1beta1.GarageBucket, error) {
	var list garagev1beta1.GarageBucketList
	if err := c.access.Live.List(ctx, &list, client.InNamespace(c.access.Owner.GetNamespace()),
		client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return nil, err
	}

	var found []garagev1beta1.GarageBucket
	leadsHere := map[client.ObjectKey]bool{c.Name: true}
	for _, bucket := range list.Items {
		name := managed.Locate(&bucket, bucket.Spec.ClusterRef)
		if _, known := leadsHere[name]; !known && name.Namespace == c.Name.Namespace {
			target, err := connect.Find(ctx, c.access.Live, name)
			if err != nil && !errors.Is(err, connect.ErrClusterGone) {
				return nil, err
			}
			leadsHere[name] = err == nil && target.Cluster.UID == c.Target.Cluster.UID
		}
		if leadsHere[name] {
			found = append(found, bucket)
		}
	}
	return found, nil
}

// Select returns the buckets that a backup reads, with their settings. It leaves out the destination itself.
func (c *Cluster) Select(ctx context.Context, source v1alpha1.GarageSource, to task.Destination) ([]Bucket, error) {
	candidates, err := c.candidates(ctx, source)
	if err != nil {
		return nil, c.explain(err)
	}

	nameOf := func(listed adminapi.Bucket) string { return selectedName(listed, task.Selection(source.Buckets)) }
	selected := slices.DeleteFunc(candidates, func(listed adminapi.Bucket) bool { return nameOf(listed) == "" })
	described, err := c.describe(ctx, selected, to)
	if err != nil {
		return nil, c.explain(err)
	}

	var buckets []Bucket
	for i, listed := range selected {
		if described[i].isSkipped {
			continue
		}
		bucket := Bucket{id: listed.ID, isUnnamed: len(listed.GlobalAliases) == 0, Target: task.Target{
			Name: nameOf(listed), Settings: described[i].settings, PartlyDeleted: described[i].partlyDeleted,
		}}
		site := c.Target.Site(c.access.ClusterID)
		marked := marker.OfBucket(listed)
		if marked.IsFrom(c.access.OwnerID) && !site.Admits(marked.Cluster) {
			item := task.Item{Kind: task.Bucket, Source: c.Name.Name, Name: bucket.Name}
			c.Unheld = append(c.Unheld, item.Failed("Kubernetes cluster %s owns it. Exclude it or, if this cluster replaces "+
				"that one, set %s on the GarageCluster", marked.Cluster, owner.AnnotationPreviousCluster))
			continue
		}

		if described[i].lacksRules {
			c.WithoutRules = append(c.WithoutRules, bucket.Name)
		}
		bucket.Unfinished = explainUnfinished(listed.ID, described[i].recordKeys)
		buckets = append(buckets, bucket)
	}
	return buckets, nil
}

// BucketNames returns the names that a bucket can have in a backup. There is at least one.
func BucketNames(bucket adminapi.Bucket) []string {
	if len(bucket.GlobalAliases) == 0 {
		return []string{"unnamed-" + bucket.ID[:min(len(bucket.ID), 16)]}
	}
	return bucket.GlobalAliases
}

// selectedName returns the bucket's name in a backup, or "" if it is not selected. Any global alias can include it. The
// name is the alias that its GarageBucket manages, if there is one, because a restore finds the GarageBucket by it.
func selectedName(bucket adminapi.Bucket, selection task.Selection) string {
	aliases := BucketNames(bucket)
	i := slices.IndexFunc(aliases, selection.Matches)
	if i < 0 {
		return ""
	}
	managedAlias := cmp.Or(marker.OfBucket(bucket).Aliases(bucket)...) // the first, if any
	name := cmp.Or(managedAlias, aliases[i])
	if !(task.Selection{Exclude: selection.Exclude}).Matches(name) {
		return ""
	}
	return name
}

// The settings travel in a Secret, which holds 1 MiB, and a tenant chooses the size of its own.
const (
	// FitSettings halves the limit for one bucket from maxBucketSettings down to minBucketSettings.
	maxBucketSettings = 256 << 10
	minBucketSettings = 512
	// maxSettings bounds all settings before compression, and maxEncodedTask the whole task after it.
	maxSettings    = 4 << 20
	maxEncodedTask = 896 << 10
)

// candidates returns the buckets that the owner may read and whose GarageBuckets match the selector, if there is one.
func (c *Cluster) candidates(ctx context.Context, source v1alpha1.GarageSource) ([]adminapi.Bucket, error) {
	all, err := c.garage.ListBuckets(ctx)
	if err != nil {
		return all, err
	}
	selectsAll := !c.isTenant() && source.BucketSelector == nil
	if selectsAll {
		return all, nil
	}

	selector, err := parseSelector(source.BucketSelector)
	if err != nil {
		return nil, err
	}

	own, err := c.resources(ctx, selector)
	ids := map[string]bool{}
	var unheld error
	listed := markersByID(all)
	for _, bucket := range own {
		markers, exists := listed[bucket.Status.BucketID]
		if exists && c.isTenant() && !c.holds(&bucket, adminapi.Bucket{Markers: markers}) {
			name := client.ObjectKeyFromObject(&bucket)
			unheld = notReady(inspect("GarageBucket", name), "GarageBucket %s does not hold the bucket in its status", name)
			item := task.Item{Kind: task.Bucket, Source: c.Name.Name, Name: cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)}
			c.Unheld = append(c.Unheld, item.Failed("%v", unheld))
			continue
		}
		ids[bucket.Status.BucketID] = true
	}

	if len(ids) == 0 {
		return nil, cmp.Or(err, unheld)
	}
	return slices.DeleteFunc(all, func(bucket adminapi.Bucket) bool { return !ids[bucket.ID] }), err
}

func markersByID(buckets []adminapi.Bucket) map[string][]adminapi.Alias {
	markers := map[string][]adminapi.Alias{}
	for _, bucket := range buckets {
		markers[bucket.ID] = bucket.Markers
	}
	return markers
}

// holds reports whether the bucket's marker names the GarageBucket, which may be nil.
func (c *Cluster) holds(manager *garagev1beta1.GarageBucket, bucket adminapi.Bucket) bool {
	return manager != nil && marker.OfBucket(bucket).Names(c.access.OwnerID, manager)
}

// isDestination recognizes the destination by its key, because its endpoint can be any address of the cluster.
func isDestination(bucket adminapi.Bucket, to task.Destination) bool {
	return to.S3 != nil && slices.ContainsFunc(bucket.Keys, func(key adminapi.BucketKey) bool {
		return key.ID == to.S3.AccessKeyID &&
			slices.Contains(slices.Concat(bucket.GlobalAliases, key.LocalAliases), to.Bucket)
	})
}
