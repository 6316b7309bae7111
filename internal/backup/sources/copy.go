package sources

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// prepareCopyTarget returns the one bucket of a GarageBucket in the owner's namespace, and its cluster.
func (a Access) prepareCopyTarget(ctx context.Context, bucketName string) (*Cluster, []Bucket, error) {
	name := a.locate(v1alpha1.ObjectReference{Name: bucketName})
	declared := &garagev1beta1.GarageBucket{}
	if err := a.Live.Get(ctx, name, declared); client.IgnoreNotFound(err) != nil {
		return nil, nil, explainRead(err, garagev1beta1.KindGarageBucket, name.Namespace)
	}

	unready := notReady(
		inspect(garagev1beta1.KindGarageBucket, name),
		"GarageBucket %s is missing or not Ready",
		name.Name,
	)
	if !meta.IsStatusConditionTrue(declared.Status.Conditions, resource.ConditionReady) {
		return nil, nil, unready
	}

	ref := managed.Locate(declared, declared.Spec.ClusterRef)
	alias := cmp.Or(declared.Spec.GlobalAlias, declared.Name)
	cluster, err := a.Cluster(ctx, v1alpha1.ObjectReference{Namespace: ref.Namespace, Name: ref.Name})
	if err != nil {
		return nil, nil, err
	}

	buckets, err := cluster.Prepare(ctx, []task.Target{{Name: alias, As: alias}}, nil)
	if err != nil {
		return nil, nil, err
	}
	if buckets[0].id != declared.Status.BucketID {
		return nil, nil, unready
	}
	return cluster, buckets, nil
}

// AddCopyTarget adds the bucket of a GarageBucket in the owner's namespace to a task, with a key and its limits. Unless
// the task is a dry run, it records the bucket as unfinished. It returns the bucket's ID.
func (a Access) AddCopyTarget(ctx context.Context, t *task.Task, bucketName string) (string, error) {
	cluster, buckets, err := a.prepareCopyTarget(ctx, bucketName)
	if err != nil {
		return "", err
	}
	return buckets[0].id, cluster.addCopyTarget(ctx, t, buckets)
}

func (c *Cluster) addCopyTarget(ctx context.Context, t *task.Task, buckets []Bucket) error {
	observed, err := c.garage.GetBucket(ctx, buckets[0].id)
	if err != nil {
		return c.explain(err)
	}
	t.Copy.MaxObjects = observed.Quotas.MaxObjects
	t.Copy.MaxSize = observed.Quotas.MaxSize
	t.Copy.Free, err = c.freeSpace(ctx)
	if err != nil {
		return c.explain(err)
	}

	if t.Copy.DryRun {
		t.Garage, err = c.JobKeys(ctx, c.Name.Name, buckets, false /* write */)
		return err
	}
	t.Garage, err = c.FillingKeys(ctx, c.Name.Name, buckets)
	if err != nil {
		return err
	}
	return c.RecordUnfinished(ctx)
}

// SettleCopyTarget is Cluster.Settle for the bucket of a GarageBucket.
func (a Access) SettleCopyTarget(ctx context.Context, job, bucketName string, outcome Outcome) error {
	cluster, buckets, err := a.prepareCopyTarget(ctx, bucketName)
	if err != nil {
		return err
	}
	return cluster.Settle(ctx, job, map[string]Outcome{buckets[0].As: outcome})
}

// freeSpace returns how many bytes of objects fill the first of the data volumes whose nodes have reported.
func (c *Cluster) freeSpace(ctx context.Context) (int64, error) {
	layout, layoutErr := c.garage.GetClusterLayout(ctx)
	status, err := c.garage.GetClusterStatus(ctx)
	var limits []int64
	for _, role := range layout.Roles {
		stored, _ := role.StoredPartitions.Get()
		if node := status.Find(role.ID); node != nil && stored > 0 {
			if space, known := node.Data.Get(); known {
				limits = append(limits, int64(space.Available/stored*partitions))
			}
		}
	}

	if len(limits) == 0 {
		return 0, cmp.Or(layoutErr, err, errors.New("no storage node reports its free space"))
	}
	return slices.Min(limits), nil
}
