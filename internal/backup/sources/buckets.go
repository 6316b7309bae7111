package sources

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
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
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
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

// dropRules keeps only the quotas and the marker of settings above the limit, and then returns the bucket's name.
func dropRules(bucket *task.Target, limit int) []string {
	if len(bucket.Settings) <= limit {
		return nil
	}
	saved := settingsOf(*bucket)
	bucket.Settings, _ = json.Marshal(settings{Quotas: saved.Quotas, Marker: saved.Marker}) // it cannot fail
	return []string{bucket.Name}
}

// FitSettings drops the largest rules until the task fits in a Secret, and returns the names of their buckets.
func FitSettings(t *task.Task) (names []string) {
	for limit := maxBucketSettings / 2; limit >= minBucketSettings && !fits(t); limit /= 2 {
		for _, cluster := range t.Garage {
			for i := range cluster.Buckets {
				names = append(names, dropRules(&cluster.Buckets[i], limit)...)
			}
		}
	}
	return names
}

func fits(t *task.Task) bool {
	size := 0
	for _, cluster := range t.Garage {
		for _, bucket := range cluster.Buckets {
			size += len(bucket.Settings)
		}
	}
	if size > maxSettings {
		return false
	}
	encoded, err := task.Encode(*t)
	return err == nil && len(encoded) <= maxEncodedTask
}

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
