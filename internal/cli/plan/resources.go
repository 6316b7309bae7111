package plan

import (
	"context"
	"slices"
	"time"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	garageconnect "github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/key"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/preflight"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/forecast"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/scratch"
)

// forecasts has what the previews of streams, buckets, keys, accounts and users share. Those run one at a time.
type forecasts struct {
	jetStreamIndex, garageIndex, authIndex *preview.Index

	scratch scratch.Server
	// accounts has the JetStream accounts, and routes leads there from each NatsConnection.
	accounts map[accountID]*forecast.Account
	routes   map[client.ObjectKey]route
	garages  map[client.ObjectKey]*managed.Forecast
}

func newForecasts() *forecasts {
	return &forecasts{
		jetStreamIndex: jetstreamcontroller.NewIndex(),
		garageIndex:    managed.NewIndex(),
		authIndex:      preflight.NewIndex(),
		accounts:       map[accountID]*forecast.Account{},
		routes:         map[client.ObjectKey]route{},
		garages:        map[client.ObjectKey]*managed.Forecast{},
	}
}

// reconsider predicts the refused JetStream resources and accounts again, as their controllers would retry them. A
// later manifest may have given up the subjects or the storage that they need.
func (p Planner) reconsider(ctx context.Context, objects []Object, accepted []client.Object) {
	isRefused := func(i int) bool {
		switch accepted[i].(type) {
		case *natsjetstream.NatsStream, *natsjetstream.NatsKeyValue, *natsjetstream.NatsObjectStore, *natsauth.NatsAccount:
			return objects[i].Steps.Has(preview.Blocked)
		case *natsjetstream.NatsConsumer: // it is Unknown while its stream is refused
			return objects[i].Steps.Has(preview.Blocked, preview.Unknown) && len(p.forecasts.accounts) > 0
		}
		return false
	}

	var refused []int
	for i := range accepted {
		if isRefused(i) {
			refused = append(refused, i)
		}
	}

	for previous := len(refused) + 1; len(refused) < previous && len(accepted) > 1; {
		previous = len(refused)
		refused = slices.DeleteFunc(refused, func(i int) bool {
			objects[i].fail(p.predict(ctx, &objects[i], accepted[i].DeepCopyObject().(client.Object)))
			return !isRefused(i)
		})
	}
}

// A garageView is what the preview of a bucket or key needs of its cluster.
type garageView struct {
	session  *managed.Session
	forecast *managed.Forecast
	site     owner.Site
}

// viewGarage resolves the cluster of a bucket or key, without connecting to it.
func (p Planner) viewGarage(
	ctx context.Context, kind string, object managed.Object, ref garagev1beta1.ObjectReference,
) (view garageView, err error) {
	reader := p.applied(object)
	target, err := garageconnect.Resolve(ctx, reader, managed.Locate(object, ref))
	if err != nil {
		return view, err
	}

	cluster := client.ObjectKeyFromObject(target.Cluster)
	view.forecast = p.forecasts.garages[cluster]
	if view.forecast == nil && p.creates(ctx, cluster) {
		view.forecast = managed.NewEmptyForecast()
	} else if view.forecast == nil {
		view.forecast = managed.NewForecast(ctx, func() (garageconnect.Connection, error) {
			return p.Session.GarageAdmin(ctx, cluster) // as it is stored
		})
	}
	p.forecasts.garages[cluster] = view.forecast

	view.site = p.site(ctx)
	if !view.site.RunsServers {
		view.site = target.Site(view.site.Cluster)
	}
	view.session = view.forecast.Session(resource.Env{
		Client:    p.forecasts.garageIndex.Over(reader, object.GetNamespace()),
		Live:      reader.stored,
		Clock:     clock.RealClock{},
		OwnerID:   p.Session.OwnerID(ctx, garagecontroller.Owner, object.GetNamespace()),
		ClusterID: view.site.Cluster,
	}, target, kind, object)
	return view, nil
}

// creates reports whether the input has this GarageCluster, and it does not exist yet.
func (p Planner) creates(ctx context.Context, cluster client.ObjectKey) bool {
	return p.commit.creates(ctx, cluster, &v1beta2.GarageCluster{})
}

func (p Planner) previewBucket(ctx context.Context, object *garagev1beta1.GarageBucket) (preview.Steps, error) {
	var steps preview.Steps
	if object.DeletionTimestamp != nil {
		steps = bucket.PreviewDeletion(object, !p.ServerSide)
	}

	view, err := p.viewGarage(ctx, garagev1beta1.KindGarageBucket, object, object.Spec.ClusterRef)
	if err == nil {
		steps = append(steps, bucket.Preview(ctx, view.session, view.forecast, view.site, object)...)
	} else if bucket.DependsOnGarage(object) {
		steps.Fail(err)
	}
	if !steps.Has(preview.Adopt) {
		return steps, nil
	}

	grant, err := bucket.SharingGrant(ctx, p.Session, client.ObjectKeyFromObject(object))
	if grant != "" {
		steps.Note(preview.Update, "GarageReferenceGrant "+grant+" then shares the bucket with other namespaces.")
	}
	return steps, err
}

func (p Planner) previewKey(ctx context.Context, object *garagev1beta1.GarageKey) (steps preview.Steps) {
	view, err := p.viewGarage(ctx, garagev1beta1.KindGarageKey, object, object.Spec.ClusterRef)
	if err == nil {
		steps = key.Preview(ctx, view.session, view.forecast, view.site, object)
	} else if key.IsPending(object) {
		steps.Fail(err)
	}
	return append(steps, key.PreviewRotation(object, time.Now())...)
}
