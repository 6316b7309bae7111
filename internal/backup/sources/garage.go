package sources

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Cluster is a GarageCluster that the owner may use.
type Cluster struct {
	Name   client.ObjectKey
	Target connect.Target
	// Err is why a cluster that Clusters returns cannot be used.
	Err error
	// Unheld has the buckets that Select has left out, because another GarageBucket or cluster holds them.
	Unheld []task.Item
	// WithoutRules names the selected buckets whose settings are too large to back up.
	WithoutRules []string

	access Access
	garage connect.Connection
	// counting makes a tenant's concurrent creations take turns, each of which counts its buckets.
	counting sync.Mutex
	// recordKeys has the IDs of the keys to which RecordUnfinished gives the name recordName.
	recordKeys []string
	recordName string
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
