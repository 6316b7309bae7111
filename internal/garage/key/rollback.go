package key

import (
	"context"
	"errors"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/garage/revoked"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

func recordRevoked(ctx context.Context, e editor, entry revoked.Entry) error {
	entry.Namespace = e.key.Namespace
	return revoked.Record(ctx, e.Client, e.Events, e.Target.Cluster, entry)
}

// An Auditor revokes again what a rollback of Garage's metadata has brought back.
type Auditor struct{ managed.Env }

// CheckNode checks the keys through one node. Garage then also repairs that node's rows from those of its peers.
func (a Auditor) CheckNode(ctx context.Context, cluster *v1beta2.GarageCluster, garage *adminapi.Client) error {
	listed, err := garage.ListKeys(ctx)
	if err != nil {
		return adminapi.IgnoreTooLarge(err)
	}
	target, err := connect.Find(ctx, a.Client, client.ObjectKeyFromObject(cluster))
	if err != nil { // edge gateways outlive the GarageCluster that they refer to
		target = connect.Target{Cluster: cluster}
	}
	return a.Check(ctx, target, garage, listed)
}

// Check checks the listed keys. The GarageKeys of those that are missing or changed read them in their next reconcile.
func (a Auditor) Check(
	ctx context.Context, target connect.Target, garage *adminapi.Client, listed []adminapi.Key,
) error {
	records, failed := revoked.Read(ctx, a.Live, target.Cluster)
	unchanged := map[string]adminapi.Key{}
	for _, key := range listed {
		manager, err := a.manager(ctx, a.Client, target, key)
		var found []string
		if err == nil && policy.DecideReturned(key, records[key.ID], manager, a.Clock.Now()) != (policy.Returned{}) {
			// The journal is written before the marker, but the cache may be older than the list.
			if manager, err = a.manager(ctx, a.Live, target, key); err == nil {
				found, err = a.revoke(ctx, garage, key, records[key.ID], manager)
			}
			failed = errors.Join(failed, adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err)))
		}
		if len(found) == 0 {
			unchanged[key.ID] = key
			continue
		}
		a.Buckets.ForgetIf(target, func(adminapi.Bucket) bool { return true })
		a.Events.Warning(target.Cluster, nil, "AccessRevokedAgain", "Revoke", "Key "+key.ID+" had revoked access again, "+
			"as after a rollback of Garage's metadata. Revoked "+msgfmt.Names(found))
	}
	a.Keys.ForgetIf(target, func(known adminapi.Key) bool {
		return known.Name != unchanged[known.ID].Name || !known.Expiration.Equal(unchanged[known.ID].Expiration)
	})
	return failed
}

// manager returns the GarageKey that the marker names if it manages the key in this cluster, and nil otherwise.
func (a Auditor) manager(
	ctx context.Context, reader client.Reader, target connect.Target, key adminapi.Key,
) (none *v1beta1.GarageKey, err error) {
	marked, object := marker.OfKey(key), &v1beta1.GarageKey{}
	if marked.Identity.ID != a.OwnerID.Of("", target.Cluster).ID || !target.Site(a.ClusterID).Admits(marked.Cluster) {
		return none, nil
	}
	err = reader.Get(ctx, client.ObjectKey{Namespace: marked.Identity.Namespace, Name: marked.Identity.Name}, object)
	if err != nil || !hasOwnStatus(object) || !slices.Contains(managed.KeyIDs(object), key.ID) {
		return none, client.IgnoreNotFound(err)
	}
	// In a cluster that others can use, another holder may be a newer one.
	own, err := connect.Find(ctx, a.Client, managed.Locate(object, object.Spec.ClusterRef))
	if err != nil || own.Cluster.UID != target.Cluster.UID || !target.IsLocal() && marked.Holder != marker.Holder(object) {
		return none, err
	}
	return object, nil
}

// revoke returns what it has revoked.
func (a Auditor) revoke(
	ctx context.Context, garage *adminapi.Client, key adminapi.Key, records []revoked.Entry, manager *v1beta1.GarageKey,
) ([]string, error) {
	unlock := a.Inventory.TryLock(key.ID)
	if unlock == nil {
		return nil, errors.New("key " + key.ID + " is being changed")
	}
	defer unlock()
	current, err := garage.GetKey(ctx, key.ID)
	if adminapi.IgnoreTooLarge(err) != nil || err == nil && current.Name != key.Name {
		return nil, err
	}
	switch r := policy.DecideReturned(key, records, manager, a.Clock.Now()); {
	case r == policy.Returned{}:
		return nil, nil
	case r.Expire:
		_, err = garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Expiration: policy.LongAgo})
	case r.Disable, err != nil: // its permissions are too many to read
		err = Disable(ctx, garage, a.Inventory, key)
	default:
		return revokeReturned(ctx, garage, current, r, policy.AccessOf(manager.Status.ManagedGrants...))
	}
	if adminapi.IgnoreTooLarge(err) != nil {
		return nil, err
	}
	return []string{"the whole key"}, nil
}

func revokeReturned(
	ctx context.Context, garage *adminapi.Client, key adminapi.Key, r policy.Returned, journal policy.Access,
) (found []string, failed error) {
	note := func(what string, err error) {
		if err = adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err)); err == nil {
			found = append(found, what)
		}
		failed = errors.Join(failed, err)
	}
	if r.CreateBucket && key.Permissions.CreateBucket {
		_, err := garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Deny: key.Permissions})
		note("createBucket", err)
	}
	for _, entry := range policy.AccessOf(r.Grants.Journal(key)...).Without(journal).Permissions().List() {
		_, err := garage.DenyBucketKey(ctx, adminapi.PermissionChange{
			BucketID: entry.BucketID, KeyID: key.ID, Permissions: adminapi.Permissions(entry.Permissions),
		})
		note(describe(entry), err)
	}
	return found, failed
}
