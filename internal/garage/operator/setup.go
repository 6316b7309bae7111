package operator

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/admintoken"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/grant"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/handle"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/key"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/orphan"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/tenants"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// cached returns the manager's cache configuration for all controllers.
func cached() map[client.Object]cache.ByObject {
	cached := garagecontroller.Cached()
	for _, object := range []client.Object{
		&v1beta1.GarageBucket{}, &v1beta1.GarageKey{}, &v1beta1.GarageAdminToken{}, &v1beta1.GarageReferenceGrant{},
	} {
		cached[object] = cache.ByObject{Transform: canceldeletion.TrimManagedFields}
	}
	return cached
}

// setupResources registers the controllers of buckets, keys, admin tokens and grants. They use the same clients and
// recorders as clusters.
func (p *Program) setupResources(ctx context.Context, mgr ctrlmanager.Manager) error {
	clusters := p.Clusters
	cluster, err := owner.ReadCluster(ctx, clusters.Live)
	if err != nil {
		return err
	}

	env := managed.Env{
		IsNamespaced: p.IsNamespaced,
		Env: resource.Env{
			Client:        clusters.Client,
			Live:          clusters.Live,
			Events:        clusters.Events,
			Metrics:       clusters.Metrics,
			Clock:         clusters.Clock,
			ResyncPeriod:  min(p.ResyncPeriod, p.DriftPeriod),
			FailureReason: v1beta1.ReasonReconcileFailed,
			OwnerID:       clusters.OwnerID,
			ClusterID:     cluster,
		},
		Services: managed.Services{
			Pool:      connect.NewPool(clusters.Client, clusters.Live, clusters.Transport),
			Buckets:   managed.NewObservations[adminapi.Bucket](p.DriftPeriod),
			Keys:      managed.NewObservations[adminapi.Key](p.DriftPeriod),
			Inventory: managed.NewInventory(),
			Unrevoked: orphan.NewTracker(clusters.Client, clusters.Live, clusters.Events),
			Applier: &apply.Applier{
				Client:           clusters.Client,
				Reader:           clusters.Live,
				OwnerID:          clusters.OwnerID,
				Owner:            garagecontroller.Owner,
				DigestAnnotation: v1beta2.AnnotationSpecDigest,
			},
		},
	}

	if clusters.RevokeAgain == nil {
		clusters.RevokeAgain = key.Auditor{Env: env}.RevokeAgainOnNode
	}
	errs := []error{managed.AddIndexes(ctx, mgr.GetFieldIndexer())}
	for _, setup := range []func(ctrlmanager.Manager, controller.Options, managed.Env) error{
		bucket.Setup, key.Setup, admintoken.Setup, grant.Setup, handle.Setup, orphan.Setup, tenants.Setup,
	} {
		errs = append(errs, setup(mgr, p.Controller(), env))
	}
	return errors.Join(errs...)
}
