package sources

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// The sizes of a Garage key's ID and secret, before they are encoded in hexadecimal.
const (
	keyIDBytes     = 12
	keySecretBytes = 32
)

// A Cluster is a GarageCluster that the owner may use.
type Cluster struct {
	Name   client.ObjectKey
	Target connect.Target
	// Err is why a cluster that Clusters returns cannot be used.
	Err error
	// Unheld has the buckets that Select has left out, because another GarageBucket or cluster holds them.
	Unheld []task.Item

	access Access
	garage connect.Connection
}

// Clusters returns the cluster of each of a schedule's sources. It sends no request to Garage.
func (a Access) Clusters(ctx context.Context, sources []v1alpha1.GarageSource) ([]*Cluster, error) {
	var clusters []*Cluster
	for i, source := range sources {
		isNamesake := func(other v1alpha1.GarageSource) bool { return other.ClusterRef.Name == source.ClusterRef.Name }
		if slices.ContainsFunc(sources[:i], isNamesake) {
			return nil, Invalid("Remove one, or move it to another schedule",
				"spec.sources.garage has two entries named %s", source.ClusterRef.Name)
		}
		if _, err := parseSelector(source.BucketSelector); err != nil {
			return nil, err
		}
		cluster, err := a.Cluster(ctx, source.ClusterRef)
		if err != nil {
			cluster = &Cluster{Name: a.locate(source.ClusterRef), Err: err}
		}
		clusters = append(clusters, cluster)
	}
	return clusters, nil
}

// Cluster resolves a reference to a GarageCluster.
func (a Access) Cluster(ctx context.Context, ref v1alpha1.ObjectReference) (*Cluster, error) {
	if err := a.authorizeKey(ctx, a.locate(ref)); err != nil {
		return nil, err
	}
	c := &Cluster{Name: a.locate(ref), access: a}
	var err error
	c.Target, err = connect.Resolve(ctx, a.Live, c.Name)
	if err == nil {
		c.garage, err = a.Pool.Connect(ctx, c.Target.Cluster)
	}
	return c, c.explain(explainRead(err, v1beta2.KindGarageCluster, c.Name.Namespace))
}

// explain converts the error of a request, and makes the next reconcile use another member if this one failed.
func (c *Cluster) explain(err error) error {
	if failure, failed := errors.AsType[*adminapi.Error](err); failed && failure.Class != adminapi.Refused {
		c.access.Pool.MarkFailed(c.garage)
	}
	if err == nil || resource.ReasonOf(err) != "" {
		return err
	}
	return notReady(inspect(v1beta2.KindGarageCluster, c.Name), "Waiting for GarageCluster %s: %v", c.Name, err)
}

// authorizeKey checks that the owner's namespace may have keys in the cluster, which is all that a Job gets.
func (a Access) authorizeKey(ctx context.Context, cluster client.ObjectKey) error {
	return a.authorizeCluster(ctx, garagev1beta1.KindGarageKey, cluster)
}

func (a Access) authorizeCluster(ctx context.Context, fromKind string, cluster client.ObjectKey) error {
	ref := policy.Reference{
		FromKind: fromKind, FromNamespace: a.Owner.GetNamespace(),
		ToKind: v1beta2.KindGarageCluster, ToNamespace: cluster.Namespace, ToName: cluster.Name,
	}
	if ref.FromNamespace == ref.ToNamespace {
		return nil
	}

	var list garagev1beta1.GarageReferenceGrantList
	if err := a.Live.List(ctx, &list, client.InNamespace(cluster.Namespace)); err != nil {
		return explainRead(err, "GarageReferenceGrant", cluster.Namespace)
	}

	for i := range list.Items {
		allowed, err := policy.Allows(&list.Items[i], ref, func() (labels.Set, error) {
			var namespace corev1.Namespace
			err := a.Live.Get(ctx, client.ObjectKey{Name: ref.FromNamespace}, &namespace)
			return namespace.Labels, err
		})
		if err != nil {
			return err
		}
		if allowed {
			return nil
		}
	}

	return resource.Blocked(gateGrant.Closedf("The reference to GarageCluster %s is not permitted", cluster).With(wait.Do(
		fmt.Sprintf("In namespace %s, create a GarageReferenceGrant from {kind: %s, namespace: %s} to {kind: %s, name: %s}",
			ref.ToNamespace, ref.FromKind, ref.FromNamespace, ref.ToKind, ref.ToName))))
}

// The values of Key's write parameter.
const (
	ReadOnly  = false
	ReadWrite = true
)

// Key issues the current Job's key. It can read the buckets and, if write is true, change their objects.
func (c *Cluster) Key(ctx context.Context, buckets []Bucket, write bool) (task.S3, error) {
	a := c.access
	sum := sha256.Sum256(fmt.Append(nil, a.Owner.GetUID(), a.Status.Job.Name, c.Name))
	id := "GK" + hex.EncodeToString(sum[:keyIDBytes])
	expiry, err := a.journal(ctx, v1alpha1.TemporaryKey, c.Name, id)
	if err != nil {
		return task.S3{}, err
	}

	key, err := c.ensureKey(ctx, id, a.keyName(a.Status.Job.Name))
	if err != nil {
		return task.S3{}, c.explain(err)
	}
	if !key.Expiration.Equal(expiry) { // the key gets its expiry before any permission
		if _, err := c.garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: expiry}); err != nil {
			return task.S3{}, c.explain(err)
		}
	}

	if err := c.allow(ctx, key, buckets, adminapi.Permissions{Read: true, Write: write}); err != nil {
		return task.S3{}, c.explain(err)
	}
	region, err := a.Pool.Region(ctx, c.Target, c.garage)
	return task.S3{Endpoint: c.Target.S3, Region: region, AccessKeyID: id, SecretAccessKey: key.Secret}, c.explain(err)
}

// keyName returns the name of a Job's key. It cannot be that of a GarageKey's key, which ends with a marker.
func (a Access) keyName(job string) string {
	return "Holdfast backup Job " + a.Owner.GetNamespace() + "/" + job
}

// gateKeyID waits for the user to replace a backup or a restore whose temporary key cannot be created.
var gateKeyID = wait.Gate{Name: "KeyIDAvailable", Reason: v1alpha1.ReasonSourceNotReady}

func (c *Cluster) ensureKey(ctx context.Context, id, name string) (adminapi.Key, error) {
	key, err := c.garage.GetKey(ctx, id)
	if errors.Is(err, adminapi.ErrNoSuchKey) {
		random := make([]byte, keySecretBytes)
		_, _ = rand.Read(random) // it never fails
		key, err = c.garage.ImportKey(ctx, id, hex.EncodeToString(random), name)
		key.Secret = hex.EncodeToString(random)
	}
	isAnotherKey := err == nil && key.Name != name
	if isAnotherKey || errors.Is(err, adminapi.ErrKeyExists) {
		return key, resource.Blocked(gateKeyID.Closedf("The key ID %s is taken or was deleted in GarageCluster %s",
			id, c.Name).With(c.access.Deletion("Delete this " + c.access.Kind + ", and create another")))
	}
	return key, err
}

// allow grants the key access. It skips earlier grants, so that many buckets can take several reconciles.
func (c *Cluster) allow(ctx context.Context, key adminapi.Key, buckets []Bucket, want adminapi.Permissions) error {
	has := map[string]adminapi.KeyBucket{}
	for _, bucket := range key.Buckets {
		has[bucket.ID] = bucket
	}

	for _, bucket := range buckets {
		var aliasErr, err error
		if bucket.isUnnamed && len(has[bucket.id].LocalAliases) == 0 {
			alias := adminapi.Alias{BucketID: bucket.id, KeyID: key.ID, Local: bucket.Name}
			_, aliasErr = c.garage.AddBucketAlias(ctx, alias)
		}
		if has[bucket.id].Permissions != want {
			change := adminapi.PermissionChange{BucketID: bucket.id, KeyID: key.ID, Permissions: want}
			_, err = c.garage.AllowBucketKey(ctx, change)
		}
		if err := cmp.Or(adminapi.IgnoreTooLarge(aliasErr), adminapi.IgnoreTooLarge(err)); err != nil {
			return err
		}
	}
	return nil
}

// revokeKey needs no grant. It checks the key's name, because the journal may have been restored or edited.
func (a Access) revokeKey(ctx context.Context, credential v1alpha1.Credential) (err error) {
	c := &Cluster{Name: keyOf(credential.Source), access: a}
	c.Target, err = connect.Find(ctx, a.Live, c.Name)
	if errors.Is(err, connect.ErrClusterGone) {
		return nil // if its servers still run, the key expires
	}
	if err == nil {
		c.garage, err = a.Pool.Connect(ctx, c.Target.Cluster)
	}
	if err != nil {
		return c.explain(err)
	}

	key, err := c.garage.GetKey(ctx, credential.ID)
	if err == nil && key.Name == a.keyName(credential.Job) {
		err = c.garage.DeleteKey(ctx, key.ID)
	}
	return c.explain(adminapi.IgnoreNotFound(err))
}
