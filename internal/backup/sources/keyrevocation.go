package sources

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/singleflight"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// revokeKey needs no grant.
func (a Access) revokeKey(ctx context.Context, credential v1alpha1.Credential) (err error) {
	c := &Cluster{Name: keyOf(credential.Source), access: a}
	c.Target, err = connect.Find(ctx, a.Live, c.Name)
	if errors.Is(err, connect.ErrClusterGone) {
		return nil // if its servers still run, the key expires
	}
	if err == nil {
		c.garage, err = a.Pool.Connect(ctx, c.Target.Cluster)
	}
	if err == nil {
		err = c.revoke(ctx, credential)
	}
	return c.explain(adminapi.IgnoreNotFound(err))
}

// revoke expires a key, which takes one write however many buckets it has. It then deletes the key, unless a later
// backup can use it.
func (c *Cluster) revoke(ctx context.Context, credential v1alpha1.Credential) error {
	key, err := c.findKey(ctx, credential.ID)
	if err != nil {
		return err
	}
	if c.access.isRecordOf(credential.Job, key) {
		return c.revokeRecordKey(ctx, credential.Job, key)
	}
	label, isReused := c.access.keyLabel(credential.Job)
	if keyplan.LabelOf(key) != label { // the journal may have been restored or edited
		return nil
	}

	isNeeded := isReused && c.canBackUpAgain(ctx)
	if isNeeded && c.access.isLentAgain(ctx, key, credential) {
		return nil
	}
	key, err = c.expire(ctx, key.ID)
	if err != nil {
		return err
	}
	if isNeeded {
		return c.keep(ctx, key)
	}
	return c.deleteKey(ctx, key.ID)
}

// findKey returns at least the key's name and expiry. It prefers the list, for which Garage reads no buckets, but does
// not depend on it, because tenants can make it long.
func (c *Cluster) findKey(ctx context.Context, id string) (adminapi.Key, error) {
	limited, cancel := context.WithTimeout(ctx, revokeTimeout/4)
	defer cancel()
	listed, _ := c.garage.ListKeys(limited)
	if i := slices.IndexFunc(listed, func(key adminapi.Key) bool { return key.ID == id }); i >= 0 {
		return listed[i], nil
	}
	return c.garage.GetKey(ctx, id)
}

// deletions has the deletion of a key that is under way in each cluster.
var deletions singleflight.Group

// deleteKey deletes one key of a cluster at a time, because all other changes of permissions and aliases queue behind
// each deletion. If the context ends first, that is no failure of the member.
func (c *Cluster) deleteKey(ctx context.Context, id string) error {
	request := func() (any, error) { return id, c.garage.DeleteKey(context.WithoutCancel(ctx), id) }
	for ctx.Err() == nil {
		ended := deletions.DoChan(string(c.Target.Cluster.UID), request)
		select {
		case result := <-ended:
			if result.Val == id {
				return result.Err
			}
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("the expired key %s is still being deleted: %w", id, ctx.Err())
}

// canBackUpAgain reports whether the backup's schedule and its grant still exist, as far as is known.
func (c *Cluster) canBackUpAgain(ctx context.Context) bool {
	a := c.access
	name := a.locate(v1alpha1.ObjectReference{Name: a.Owner.(*v1alpha1.HoldfastBackup).Spec.ScheduleName})
	scheduleErr := a.Client.Get(ctx, name, &v1alpha1.HoldfastBackupSchedule{})
	grantErr := a.authorizeKey(ctx, c.Name)
	return !apierrors.IsNotFound(scheduleErr) && resource.ReasonOf(grantErr) != v1alpha1.ReasonReferenceNotPermitted
}

// keep leaves an expired key for the next backup, unless the cluster has too many.
func (c *Cluster) keep(ctx context.Context, key adminapi.Key) error {
	listed, err := c.garage.ListKeys(ctx)
	if adminapi.IgnoreTooLarge(err) != nil {
		return err
	}
	tenant := ""
	if c.isTenant() {
		tenant = c.access.Owner.GetNamespace()
	}
	if !keyplan.MayKeep(key.ID, tenant, listed) {
		c.access.Events.Warning(c.access.Owner, nil, "KeyNotReused", "Revoke", fmt.Sprintf("GarageCluster %s has too "+
			"many keys to list, or over %d of this namespace's schedules. Every backup therefore needs a new key, which "+
			"slows its buckets over time. Delete unused keys, or use fewer schedules", c.Name, keyplan.MaxTenantKeys))
		return c.deleteKey(ctx, key.ID)
	}

	// While a bucket has another alias, a client that deletes it only removes its own.
	for _, alias := range aliasesOf(key) {
		_, err := c.garage.RemoveBucketAlias(ctx, alias)
		isLastAlias := errors.Is(err, adminapi.ErrInvalidRequest)
		if !isLastAlias && adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err)) != nil {
			return err
		}
	}
	return nil
}

// isLentAgain reports whether another running backup Job has the key in its journal, and will therefore revoke it. A
// revocation can be repeated after the next Job has begun. If the backups cannot be read, the key is revoked.
func (a Access) isLentAgain(ctx context.Context, key adminapi.Key, revoked v1alpha1.Credential) bool {
	if revoked.ExpiresAt != nil && key.Expiration.Equal(revoked.ExpiresAt.Time) {
		return false
	}

	var list v1alpha1.HoldfastBackupList
	_ = a.Client.List(ctx, &list, client.InNamespace(a.Owner.GetNamespace()), client.UnsafeDisableDeepCopy)
	return slices.ContainsFunc(list.Items, func(other v1alpha1.HoldfastBackup) bool {
		job := other.Status.Job.Name
		hasKey := slices.ContainsFunc(other.Status.Credentials, func(credential v1alpha1.Credential) bool {
			return credential.ID == key.ID && credential.Job == job
		})
		return hasKey && job != revoked.Job && other.DeletionTimestamp == nil
	})
}
