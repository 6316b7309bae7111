package managed

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// NewIndex returns the index through which the client of a preview must list.
func NewIndex() *preview.Index { return &preview.Index{Values: links} }

// directReads is the number of buckets that a Forecast reads one by one. From then on, pages are cheaper.
const directReads = 4

var errNotCreated = errors.New("the GarageCluster does not exist yet")

// A Forecast is what one plan knows about one Garage cluster. It reads everything at most once, and counts the buckets
// and keys that the plan creates. It is not safe for concurrent use.
type Forecast struct {
	// Connect returns the connection to the cluster.
	Connect func() (connect.Connection, error)
	// Buckets and Keys return the cluster's lists, which the caller must not modify.
	Buckets func() ([]adminapi.Bucket, error)
	Keys    func() ([]adminapi.Key, error)
	// StoresRules reports whether Garage's Admin API accepts lifecycle and CORS rules.
	StoresRules func() (bool, error)

	inventory *Inventory
	details   map[string]adminapi.Bucket
	// lacksPages is true once Garage has refused a page of buckets.
	lacksPages bool
	created    map[owner.Identity]bool
}

// NewForecast returns the Forecast of an existing cluster.
func NewForecast(ctx context.Context, dial func() (connect.Connection, error)) *Forecast {
	f := NewEmptyForecast()
	f.Connect = sync.OnceValues(dial)
	f.Buckets = once(f, func(garage connect.Connection) ([]adminapi.Bucket, error) { return garage.ListBuckets(ctx) })
	f.Keys = once(f, func(garage connect.Connection) ([]adminapi.Key, error) { return garage.ListKeys(ctx) })
	f.StoresRules = once(f, func(garage connect.Connection) (bool, error) {
		node, err := garage.GetNodeInfo(ctx)
		return node.Value.StoresBucketRules(), err
	})
	return f
}

// NewEmptyForecast returns the Forecast of a cluster that the plan creates.
func NewEmptyForecast() *Forecast {
	return &Forecast{
		Connect:     func() (connect.Connection, error) { return connect.Connection{}, errNotCreated },
		Buckets:     func() ([]adminapi.Bucket, error) { return nil, nil },
		Keys:        func() ([]adminapi.Key, error) { return nil, nil },
		StoresRules: func() (bool, error) { return true, nil },
		inventory:   NewInventory(),
		details:     map[string]adminapi.Bucket{},
		created:     map[owner.Identity]bool{},
	}
}

func once[T any](f *Forecast, read func(connect.Connection) (T, error)) func() (T, error) {
	return sync.OnceValues(func() (result T, err error) {
		garage, err := f.Connect()
		if err != nil {
			return result, err
		}
		return read(garage)
	})
}

// Bucket returns the bucket with an ID, or adminapi.ErrNoSuchBucket.
func (f *Forecast) Bucket(ctx context.Context, id string) (adminapi.Bucket, error) {
	garage, err := f.Connect()
	if err != nil {
		return adminapi.Bucket{}, err
	}

	if _, isKnown := f.details[id]; !isKnown && len(f.details) >= directReads && !f.lacksPages {
		page, err := garage.ListBucketsInfo(ctx, id, surveyPage)
		f.lacksPages = err != nil // before Garage 2.5
		for _, bucket := range page {
			f.details[bucket.ID] = bucket
		}
	}
	if bucket, isKnown := f.details[id]; isKnown {
		return bucket, nil
	}

	bucket, err := garage.GetBucket(ctx, id)
	if err == nil {
		f.details[id] = bucket
	}
	return bucket, err
}

// Named returns the ID and the markers of the bucket with a global alias, or adminapi.ErrNoSuchBucket.
func (f *Forecast) Named(ctx context.Context, alias string) (adminapi.Bucket, error) {
	all, err := f.Buckets()
	if adminapi.IsTooLarge(err) {
		garage, _ := f.Connect() // it has answered the list
		return garage.GetBucketByAlias(ctx, alias)
	}

	named, found := lists.Lookup(all, func(b adminapi.Bucket) bool { return slices.Contains(b.GlobalAliases, alias) })
	if err == nil && !found {
		err = adminapi.ErrNoSuchBucket
	}
	return named, err
}

// Session returns a session in which a preview runs the checks of a reconciler. It is not connected.
func (f *Forecast) Session(env resource.Env, target connect.Target, kind string, object Object) *Session {
	env.Client = grantReader{Client: env.Client, object: object}
	return &Session{
		Session:  &resource.Session{Env: env},
		Services: Services{Inventory: f.inventory},
		Target:   target,
		kind:     kind,
		object:   object,
	}
}

// Create counts the new bucket or key of the session's object, unless WithinLimit refuses it. count returns the number
// that its namespace has in Garage.
func (f *Forecast) Create(s *Session, limit *int64, count func() (int, error)) error {
	own := s.Identity()
	delete(f.created, own)
	withPlanned := func(time.Time) (int, error) {
		used, err := count()
		for other := range f.created {
			if other.Kind == own.Kind && other.Namespace == own.Namespace {
				used++
			}
		}
		return used, err
	}

	return s.WithinLimit(limit, withPlanned, func() error {
		f.created[own] = true
		return nil
	})
}

// A grantReader lets a user who may not list the grants of all namespaces check those that an object refers to.
type grantReader struct {
	client.Client
	object Object
}

// List implements client.Reader.
func (r grantReader) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	err := r.Client.List(ctx, into, options...)
	grants, isGrants := into.(*v1beta1.GarageReferenceGrantList)
	isClusterWide := (&client.ListOptions{}).ApplyOptions(options).Namespace == ""
	if !isGrants || !isClusterWide || !apierrors.IsForbidden(err) {
		return err
	}

	grants.Items = nil
	for _, references := range byNamespace(DeclaredReferences(r.object)) {
		var found v1beta1.GarageReferenceGrantList
		if err := r.Client.List(ctx, &found, client.InNamespace(references[0].ToNamespace)); err != nil {
			return err
		}
		grants.Items = append(grants.Items, found.Items...)
	}
	return nil
}
