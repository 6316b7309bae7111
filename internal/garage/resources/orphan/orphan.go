// Package orphan revokes the keys that carry this installation's marker, but that no GarageKey manages.
//
// It also turns off the websites that deleted GarageBuckets could not, because Garage did not answer.
//
// It lists a cluster's keys when the operator first reaches it, after a GarageKey is deleted or moved, and once
// in each drift period. policy.DecideOrphan decides about each key. key.Auditor checks the same list for a rollback.
//
// # Crash safety
//
// A restart only starts the grace period again. One request expires a key and records its earlier expiry in the marker.
// The record of a pending deletion is removed after the key.
package orphan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	garagekey "github.com/holdfast-dev/holdfast/internal/garage/resources/key"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/revoked"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
)

const (
	// settle is the delay between a reason to list the keys and the list. It lets one list cover many deletions, and
	// lets the GarageKeys that were applied together with a cluster arrive.
	settle = 5 * time.Second
	// poll is the interval while a cluster is not ready, or a key is in its grace period.
	poll = 15 * time.Second
)

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	if err := mgr.Add(env.Unrevoked); err != nil {
		return err
	}

	r := &reconciler{Env: env}
	type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]
	requestLists := func(ctx context.Context, namespace string, into queue) {
		for _, request := range env.Requests(ctx, &v1beta2.GarageClusterList{}, client.InNamespace(namespace)) {
			r.requested.LoadOrStore(request.NamespacedName, time.Now())
			into.Add(request)
		}
	}

	deletions := handler.Funcs{DeleteFunc: func(ctx context.Context, deleted event.DeleteEvent, into queue) {
		switch object := deleted.Object.(type) {
		case *v1beta1.GarageKey:
			requestLists(ctx, managed.Locate(object, object.Spec.ClusterRef).Namespace, into)
		case *v1beta1.GarageBucket:
			if policy.MayServeWebsite(object) {
				requestLists(ctx, managed.Locate(object, object.Spec.ClusterRef).Namespace, into)
			}
		}
	}}

	// A GarageCluster that is created again with another connectTo.clusterRef moves its GarageKeys.
	aliases := handler.Funcs{CreateFunc: func(ctx context.Context, created event.CreateEvent, into queue) {
		if cluster, ok := created.Object.(*v1beta2.GarageCluster); ok && isAlias(cluster) {
			requestLists(ctx, cluster.Namespace, into)
		}
	}}

	gone := func(_ context.Context, request reconcile.Request) (reconcile.Result, error) {
		if known, found := r.clusters.LoadAndDelete(request.NamespacedName); found {
			known.(*memory).charge.Release()
		}
		r.requested.Delete(request.NamespacedName)
		return reconcile.Result{}, nil
	}

	build := builder.ControllerManagedBy(mgr).Named("garageorphans").
		For(&v1beta2.GarageCluster{}).
		Watches(&v1beta1.GarageKey{}, deletions).
		Watches(&v1beta1.GarageBucket{}, deletions).
		Watches(&v1beta2.GarageCluster{}, aliases)
	return fairqueue.ByNamespace(options).Complete(build, manager.ByName(env.Client, r, gone))
}

func isAlias(cluster *v1beta2.GarageCluster) bool {
	return cluster.Spec.ConnectTo != nil && cluster.Spec.ConnectTo.ClusterRef.Name != ""
}

type reconciler struct {
	managed.Env
	// clusters has a *memory for each GarageCluster, and requested has the time since which it needs a new list.
	clusters, requested sync.Map
}

// memory is what the reconciler remembers about one version of a GarageCluster.
type memory struct {
	uid        types.UID
	generation int64
	// nextList is when the keys are listed even without a request.
	nextList time.Time
	// pending has the keys that may still need an action, and since has the time at which each orphan was first seen.
	pending  []adminapi.Key
	since    map[string]time.Time
	reported map[string]bool
	charge   memlimit.Cached
}

// Reconcile revokes the orphans of one GarageCluster.
func (r *reconciler) Reconcile(ctx context.Context, cluster *v1beta2.GarageCluster) (reconcile.Result, error) {
	name := client.ObjectKeyFromObject(cluster)
	r.noteHome(ctx, cluster)
	if isAlias(cluster) || cluster.DeletionTimestamp != nil {
		return reconcile.Result{}, nil
	}

	s := sweep{Env: r.Env, memory: r.remember(cluster), target: connect.Target{Cluster: cluster}}
	requested, isRequested := r.requested.Load(name)
	needsList := isRequested || time.Now().After(s.nextList)
	if !needsList && len(s.pending) == 0 {
		return s.idle()
	}

	var unready error
	s.garage, unready = r.Pool.Connect(ctx, cluster)
	if unready != nil {
		return outcome.Result(outcome.Retry(poll, "the cluster is not ready"))
	}
	if at, _ := requested.(time.Time); time.Since(at) < settle {
		return outcome.Result(outcome.Retry(settle-time.Since(at), "more objects may follow"))
	}

	r.requested.Delete(name)
	// Losing the memory only starts the grace periods again.
	defer s.charge.Set(name.Namespace, s.memory, 0, func() { r.clusters.Delete(name) })
	if err := s.run(ctx, needsList); err != nil {
		if !adminapi.IsUnread(err) {
			r.Pool.MarkFailed(s.garage)
		}
		r.requested.LoadOrStore(name, time.Now())
		return outcome.Result(outcome.Failed(err))
	}
	if len(s.pending) > 0 {
		return outcome.Result(outcome.Retry(min(poll, r.ResyncPeriod), "keys are in their grace period"))
	}
	return s.idle()
}

func (m *memory) idle() (reconcile.Result, error) {
	return outcome.Result(outcome.Retry(time.Until(m.nextList), "the next drift check"))
}

// remember returns the memory about a GarageCluster. It requests a list if the spec has changed.
func (r *reconciler) remember(cluster *v1beta2.GarageCluster) *memory {
	name := client.ObjectKeyFromObject(cluster)
	value, _ := r.clusters.Load(name)
	known, _ := value.(*memory)
	if known == nil || known.uid != cluster.UID {
		known = &memory{uid: cluster.UID, since: map[string]time.Time{}, reported: map[string]bool{}}
		r.clusters.Store(name, known)
	}
	if known.generation != cluster.Generation {
		known.generation = cluster.Generation
		r.requested.LoadOrStore(name, time.Now())
	}
	return known
}

// A sweep is one reconcile.
type sweep struct {
	managed.Env
	*memory
	target  connect.Target
	garage  connect.Connection
	records []pendingrevocation.Credential
}

// run lists the keys and acts on each orphan. Unless needsList is set, it does so only when a pending key is due.
func (s *sweep) run(ctx context.Context, needsList bool) error {
	var unreadable error
	s.records, unreadable = s.Unrevoked.List(ctx, s.Live, v1beta1.KindGarageKey, v1beta1.KindGarageBucket)
	if unreadable != nil {
		log.FromContext(ctx).Error(unreadable, "Pending revocations are not carried out")
	}
	if !needsList {
		isDue := func(key adminapi.Key) bool { return s.decide(ctx, s.Client, key) != policy.OrphanWait }
		if !slices.ContainsFunc(s.pending, isDue) {
			return nil
		}
	}

	websitesErr := s.disableWebsites(ctx)
	keysErr := s.revokeKeys(ctx)
	return errors.Join(websitesErr, keysErr)
}

func (s *sweep) revokeKeys(ctx context.Context) (failed error) {
	all, err := s.Inventory.Keys(ctx, s.garage, time.Now())
	if err != nil {
		return err
	}

	s.nextList = time.Now().Add(s.Keys.Lifetime())
	failed = garagekey.Auditor{Env: s.Env}.RevokeAgain(ctx, s.target, s.garage.Client, all, map[string]bool{})
	failed = adminapi.IgnoreNotFound(failed) // the key was deleted after the list
	before := s.since
	s.pending = nil
	s.since = map[string]time.Time{}

	for _, key := range all {
		if !s.isOwn(key) {
			continue
		}
		s.since[key.ID] = before[key.ID]
		action := s.decide(ctx, s.Client, key)
		if action != policy.OrphanIgnore && action != policy.OrphanWait {
			err := s.act(ctx, key)
			failed = errors.Join(failed, err)
		}
		if action != policy.OrphanIgnore {
			s.pending = append(s.pending, key)
		}
	}
	return failed
}

// recordsOf returns the key's records. Those of other namespaces' GarageClusters do not count, because a tenant's
// server can report any key. A key that is newer than a record has only been imported here with the same ID.
func (s *sweep) recordsOf(key adminapi.Key) []pendingrevocation.Credential {
	marked := marker.OfKey(key)
	return lists.Filter(s.records, func(record pendingrevocation.Credential) bool {
		sameResource := record.Namespace == marked.Identity.Namespace && record.Name == marked.Identity.Name
		sameKey := record.ID == key.ID && (record.Holder == marked.Holder || key.Created.Before(record.Recorded.Time))
		return record.Kind == v1beta1.KindGarageKey && sameResource && sameKey && s.isFromProvider(record)
	})
}

func (s *sweep) isFromProvider(record pendingrevocation.Credential) bool {
	return strings.HasPrefix(record.Server, "GarageCluster "+s.target.Cluster.Namespace+"/")
}

// decide returns the next step for a key, and starts or ends its grace period.
func (s *sweep) decide(ctx context.Context, reader client.Reader, key adminapi.Key) policy.OrphanAction {
	marked := marker.OfKey(key)
	records := s.recordsOf(key)
	now := s.Clock.Now()
	var resource v1beta1.GarageKey
	err := reader.Get(ctx, client.ObjectKey{Namespace: marked.Identity.Namespace, Name: marked.Identity.Name}, &resource)
	if client.IgnoreNotFound(err) != nil { // the namespace may belong to another installation
		return policy.OrphanIgnore
	}

	isManaged := slices.Contains(managed.KeyIDs(&resource), key.ID) &&
		policy.Manages(marked, marker.Holder(&resource), s.locate(ctx, &resource))
	if isManaged {
		delete(s.since, key.ID)
	} else {
		s.since[key.ID] = cmp.Or(s.since[key.ID], now)
	}

	isFromHolder := func(record pendingrevocation.Credential) bool { return record.Holder == marked.Holder }
	return policy.DecideOrphan(policy.Orphan{
		Marker:      marked,
		IsManaged:   isManaged,
		HasResource: err == nil,
		IsLocal:     s.target.IsLocal(),
		HasRecord:   len(records) > 0,
		IsReported:  s.reported[key.ID],
		IsDeleted:   slices.ContainsFunc(records, isFromHolder),
		IsExpired:   !key.Expiration.IsZero() && !key.Expiration.After(now),
		Age:         now.Sub(s.since[key.ID]),
	})
}

// locate compares the GarageKey's cluster with the one that is swept.
func (s *sweep) locate(ctx context.Context, key *v1beta1.GarageKey) policy.Location {
	target, err := connect.Find(ctx, s.Client, managed.Locate(key, key.Spec.ClusterRef))
	switch {
	case err != nil:
		return policy.LocationUnknown
	case target.Cluster.UID == s.target.Cluster.UID:
		return policy.LocationHere
	case target.IsLocal() && s.target.IsLocal():
		return policy.LocationElsewhere
	}
	return policy.LocationUnknown
}

// act decides again without the cache, while no GarageKey can reclaim the key.
func (s *sweep) act(ctx context.Context, key adminapi.Key) error {
	cluster := s.target.Cluster
	identity := marker.OfKey(key).Identity
	unlock := s.Inventory.TryLock(key.ID)
	if unlock == nil {
		return fmt.Errorf("GarageKey %s/%s is reclaiming its key", identity.Namespace, identity.Name)
	}
	defer unlock()

	describe := fmt.Sprintf("Key %s was issued for GarageKey %s/%s, which no longer manages it", key.ID,
		identity.Namespace, identity.Name)
	entry := revoked.Entry{ID: key.ID, Created: key.Created, Namespace: identity.Namespace, Local: s.target.IsLocal()}
	switch s.decide(ctx, s.Live, key) {
	case policy.OrphanReport:
		s.reported[key.ID] = true
		s.Events.Warning(cluster, nil, "KeyOrphaned", "Revoke", describe+". Unless another Kubernetes cluster with owner "+
			"ID "+identity.ID.String()+" uses it, revoke it with: garage key set --expires-in 0s "+key.ID)
	case policy.OrphanDisable:
		entry.Holder = marker.OfKey(key).Holder
		recordErr := revoked.Record(ctx, s.Client, s.Events, cluster, entry)
		disableErr := garagekey.Disable(ctx, s.garage.Client, s.Inventory, key)
		if err := cmp.Or(disableErr, recordErr); err != nil {
			return err
		}
		s.Events.Warning(cluster, nil, "KeyDisabled", "Revoke",
			describe+". The key is expired until a GarageKey with that name reclaims it")
	case policy.OrphanDelete:
		expired, expireErr := s.garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Expiration: policy.LongAgo})
		recordErr := revoked.Record(ctx, s.Client, s.Events, cluster, entry)
		err := cmp.Or(recordErr, expireErr)
		if err == nil {
			err = garagekey.Delete(ctx, s.garage.Client, expired, nil, s.Events, cluster)
		}
		if adminapi.IgnoreTooLarge(err) != nil {
			return err
		}
		return s.forget(ctx, key)
	case policy.OrphanForget:
		return s.forget(ctx, key)
	case policy.OrphanIgnore, policy.OrphanWait: // the cache was out of date
	}
	return nil
}

// isOwn reports whether the key is from this installation, in this Kubernetes cluster or one that it replaces.
func (s *sweep) isOwn(key adminapi.Key) bool {
	marked := marker.OfKey(key)
	return marked.Identity.ID == s.OwnerID.Of("", s.target.Cluster).ID && s.target.Site(s.ClusterID).Admits(marked.Cluster)
}

func (s *sweep) forget(ctx context.Context, key adminapi.Key) (failed error) {
	for _, record := range s.recordsOf(key) {
		err := s.Unrevoked.Resolve(ctx, record)
		failed = errors.Join(failed, err)
	}
	return failed
}
