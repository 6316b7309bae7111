package access

import (
	"cmp"
	"context"
	"time"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// shortID is the number of digits with which Garage's own CLI abbreviates a bucket's ID.
const shortID = 16

// queryGarage calls query with the Admin API of a cluster. If that fails, it notes why and returns false.
func (r *Report) queryGarage(
	ctx context.Context, c *catalog.Catalog, namespace string, ref v1beta1.ObjectReference,
	query func(context.Context, *adminapi.Client) error,
) bool {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	cluster := clusterKey(namespace, ref)
	api, err := c.Session.GarageAdmin(ctx, cluster)
	if err == nil {
		err = query(ctx, api.Client)
	}
	if err != nil {
		r.note(catalog.Explain("GarageCluster "+cluster.String(), err) +
			" The list is from the last sync, and has at most 256 entries.")
	}
	return err == nil
}

func clusterKey(namespace string, ref v1beta1.ObjectReference) client.ObjectKey {
	return client.ObjectKey{Namespace: cmp.Or(ref.Namespace, namespace), Name: ref.Name}
}

func ofBucket(ctx context.Context, c *catalog.Catalog, resource *v1beta1.GarageBucket) *Report {
	if resource.Status.BucketID == "" {
		return nil
	}

	report := &Report{}
	var bucket adminapi.Bucket
	var keys []adminapi.Key
	query := func(ctx context.Context, api *adminapi.Client) (err error) {
		bucket, err = api.GetBucket(ctx, resource.Status.BucketID)
		if err != nil {
			return err
		}
		keys, err = api.ListKeys(ctx)
		return err
	}
	isCurrent := report.queryGarage(ctx, c, resource.Namespace, resource.Spec.ClusterRef, query)
	if !isCurrent {
		bucket.Website.Enabled = ptr.Deref(resource.Status.WebsiteEnabled, false)
		bucket.Keys = lists.Map(resource.Status.Keys, func(key v1beta1.BucketKey) adminapi.BucketKey {
			return adminapi.BucketKey{ID: key.KeyID, Name: key.Name, Permissions: adminapi.Permissions(key.Permissions)}
		})
	}

	cluster := clusterKey(resource.Namespace, resource.Spec.ClusterRef)
	managers := map[string]*v1beta1.GarageKey{}
	expiries := map[string]time.Time{}
	for _, key := range catalog.All[v1beta1.GarageKey](ctx, c, resource.Namespace) {
		if clusterKey(key.Namespace, key.Spec.ClusterRef) != cluster && managers[key.Status.AccessKeyID] != nil {
			continue // an imported key can have the same ID in another Garage cluster
		}
		managers[key.Status.AccessKeyID] = key
		managers[ptr.Deref(key.Status.PreviousKey, v1beta1.PreviousKey{}).AccessKeyID] = key
		if key.Status.ExpiresAt != nil {
			expiries[key.Status.AccessKeyID] = key.Status.ExpiresAt.Time
		}
	}
	for _, key := range keys {
		expiries[key.ID] = key.Expiration
	}

	for _, key := range bucket.Keys {
		if key.Permissions == (adminapi.Permissions{}) {
			continue
		}
		entry, isOfSchedule := scheduleEntry(key)
		neverExpires := isCurrent && expiries[key.ID].IsZero() // then it only has the name of such a key
		if !isOfSchedule || neverExpires {
			entry = describeKey(ctx, c, key, managers[key.ID]).granting(key.Permissions, expiries[key.ID])
		}
		report.Entries = append(report.Entries, entry)
	}
	if bucket.Website.Enabled {
		report.Entries = append(report.Entries, Entry{
			Kind: "website", Name: "anyone", Allowed: []Action{Read},
			Details: []string{"without a key, through the web endpoint"},
		})
	}
	return report
}

// describeKey names a key. manager is nil if the user sees no GarageKey that has it.
func describeKey(ctx context.Context, c *catalog.Catalog, key adminapi.BucketKey, manager *v1beta1.GarageKey) Entry {
	label, marked := marker.SplitKey(key.Name)
	entry := Entry{Kind: "key", Namespace: marked.Identity.Namespace, Name: cmp.Or(label, key.ID), ID: key.ID}
	switch {
	case manager != nil:
		entry = Entry{Kind: v1beta1.KindGarageKey, Namespace: manager.Namespace, Name: manager.Name, ID: key.ID}
		if manager.Status.AccessKeyID != key.ID {
			entry.Details = []string{"replaced by a rotation"}
		}
	case catalog.Sees[v1beta1.GarageKey](ctx, c, entry.Namespace):
		entry.Details = []string{"no resource manages it"}
	}
	return entry
}

// scheduleEntry describes a key of a backup schedule, which is expired between its runs.
func scheduleEntry(key adminapi.BucketKey) (entry Entry, isOfSchedule bool) {
	namespace, name, isOfSchedule := keyplan.ScheduleOf(key.Name)
	entry = Entry{
		Kind: backupv1alpha1.KindSchedule, Namespace: namespace, Name: name, ID: key.ID, Allowed: []Action{Read},
		Details: []string{"only during its runs"},
	}
	return entry, isOfSchedule && key.Permissions == adminapi.Permissions{Read: true}
}

// granting returns the entry with the permissions of a key that expires at the given time, which is zero for never.
func (e Entry) granting(permissions adminapi.Permissions, expiry time.Time) Entry {
	e.Allowed = []Action{}
	if !expiry.IsZero() && expiry.Before(time.Now()) {
		e.Details = append(e.Details, "the key has expired")
		return e
	}
	if !expiry.IsZero() {
		e.Details = append(e.Details, "until "+expiry.UTC().Format(time.RFC3339))
	}

	isAllowed := map[Action]bool{Read: permissions.Read, Write: permissions.Write, Own: permissions.Owner}
	e.Allowed = lists.Filter([]Action{Read, Write, Own}, func(action Action) bool { return isAllowed[action] })
	return e
}

func ofKey(ctx context.Context, c *catalog.Catalog, resource *v1beta1.GarageKey) *Report {
	if resource.Status.AccessKeyID == "" {
		return nil
	}

	report := &Report{isReverse: true}
	var key adminapi.Key
	query := func(ctx context.Context, api *adminapi.Client) (err error) {
		key, err = api.GetKey(ctx, resource.Status.AccessKeyID)
		return err
	}
	isCurrent := report.queryGarage(ctx, c, resource.Namespace, resource.Spec.ClusterRef, query)
	if !isCurrent {
		key = lastKnownKey(resource.Status)
	}

	managers := map[string]*v1beta1.GarageBucket{}
	for _, bucket := range catalog.All[v1beta1.GarageBucket](ctx, c, resource.Namespace) {
		managers[bucket.Status.BucketID] = bucket
	}

	for _, bucket := range key.Buckets {
		if bucket.Permissions == (adminapi.Permissions{}) {
			continue
		}

		entry := Entry{Kind: "bucket", ID: bucket.ID[:min(len(bucket.ID), shortID)]}
		entry.Name = cmp.Or(cmp.Or(bucket.GlobalAliases...), cmp.Or(bucket.LocalAliases...), entry.ID)
		if manager := managers[bucket.ID]; manager != nil {
			entry = Entry{Kind: v1beta1.KindGarageBucket, Namespace: manager.Namespace, Name: manager.Name, ID: entry.ID}
		} else if catalog.Sees[v1beta1.GarageBucket](ctx, c, "") {
			entry.Details = []string{"no resource manages it"}
		}
		report.Entries = append(report.Entries, entry.granting(bucket.Permissions, key.Expiration))
	}

	if key.Permissions.CreateBucket {
		report.note("The key can also create buckets.")
	}
	if previous := resource.Status.PreviousKey; previous != nil {
		report.note("The key " + previous.AccessKeyID + ", which a rotation has replaced, is not revoked yet.")
	}
	return report
}

func lastKnownKey(status v1beta1.GarageKeyStatus) adminapi.Key {
	key := adminapi.Key{Permissions: adminapi.KeyPermissions(status.Permissions)}
	if status.ExpiresAt != nil {
		key.Expiration = status.ExpiresAt.Time
	}
	for _, bucket := range status.Buckets {
		key.Buckets = append(key.Buckets, adminapi.KeyBucket{
			ID: bucket.BucketID, GlobalAliases: []string{bucket.GlobalAlias}, LocalAliases: bucket.LocalAliases,
			Permissions: adminapi.Permissions(bucket.Permissions),
		})
	}
	return key
}
