package bucket

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// tokenLength is the part of a node ID that Garage's own commands print.
const tokenLength = 16

// replaceMissing handles a bucket in the status that no longer exists. It reclaims a restored bucket, and otherwise
// reports the loss, which an empty replacement would hide.
func (s *syncer) replaceMissing(ctx context.Context, id string) error {
	// The status may be older than the bucket that replaced this one.
	found, err := s.findReplacement(ctx)
	if err != nil {
		return err
	}
	if found && !s.isLeftover() {
		return s.hold(ctx)
	}

	cause, err := s.checkReplaceable(ctx, id)
	if err != nil {
		return err
	}

	s.bucket.Status = v1beta1.GarageBucketStatus{ResourceStatus: s.bucket.Status.ResourceStatus}
	if err := s.SaveStatus(ctx); err != nil {
		return err
	}

	s.Events.Warning(s.bucket, nil, v1beta1.ReasonBucketMissing, "Recreate",
		"Bucket "+id+" no longer exists in Garage. It is created again, empty, because "+cause+".")
	return s.create(ctx)
}

// checkReplaceable returns the reason why an empty bucket may replace the missing one, or else a Problem.
func (s *syncer) checkReplaceable(ctx context.Context, id string) (cause string, err error) {
	missing := resource.Stalled(v1beta1.ReasonBucketMissing, "Bucket %s no longer exists in Garage.", id).
		With(wait.Do("Restore it from a backup with a HoldfastRestore"))
	if s.bucket.Spec.BucketID != "" {
		return "", missing.With(
			wait.Do("For a new, empty bucket, delete this GarageBucket and create it again without spec.bucketId"))
	}

	var keys v1beta1.GarageKeyList
	if err := s.Client.List(ctx, &keys, client.UnsafeDisableDeepCopy); err != nil {
		return "", err
	}
	if policy.WasNeverWritable(s.bucket, keys.Items) {
		return "no key could write to it", nil
	}

	accepted, err := s.acceptBucketLoss(ctx)
	if err != nil {
		return "", err
	}
	if !accepted.Given() {
		return "", missing.With(accepted.Remedy("Or start all missing buckets of the cluster empty"))
	}
	return "the annotation " + accepted.Key + " permits it", nil
}

// acceptBucketLoss returns a consent whose token is a node's ID. It therefore ends with the next loss of the cluster.
func (s *syncer) acceptBucketLoss(ctx context.Context) (consent.Consent, error) {
	cluster := s.Target.Cluster
	id := cluster.Status.ClusterID
	if id == "" { // a handle has no GarageNodes
		status, err := s.Garage.GetClusterStatus(ctx)
		if err != nil {
			return consent.Consent{}, err
		}
		ids := lists.Map(status.Nodes, func(node adminapi.NodeStatus) string { return string(node.ID) })
		slices.Sort(ids)
		id = cmp.Or(ids...)
	}

	return consent.Consent{
		On:    cluster,
		Key:   v1beta1.AnnotationAcceptBucketLoss,
		Token: id[:min(len(id), tokenLength)],
		Loss:  loss.Loss{loss.Whole("the objects of the missing buckets of GarageCluster", cluster.Name)},
	}, nil
}

// noteWriters ends status.neverWritable once the bucket has or may get objects.
func (s *syncer) noteWriters() {
	if s.isNew {
		s.bucket.Status.NeverWritable = new(true)
	}

	mayHaveObjects := s.observed.Objects > 0 || s.observed.Uploads > 0
	for _, key := range s.observed.Keys {
		mayHaveObjects = mayHaveObjects || key.Permissions.Write || key.Permissions.Owner
	}
	if mayHaveObjects {
		s.bucket.Status.NeverWritable = nil
	}
}
