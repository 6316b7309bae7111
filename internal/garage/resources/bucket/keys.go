package bucket

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// keyPatience bounds how long a key can delay the readiness of a new or edited bucket.
const keyPatience = 30 * time.Second

// reportPermissions sets PermissionsConfigured. It is separate from Ready, so that one key cannot fail a shared bucket.
func (s *syncer) reportPermissions(ctx context.Context) error {
	const condition = v1beta1.ConditionPermissionsConfigured
	declared := managed.DeclaredAccess(s.bucket)
	if len(declared) == 0 {
		s.RemoveConditions(condition)
		return nil
	}

	for _, name := range slices.SortedFunc(maps.Keys(declared), compareNames) {
		err := s.checkAccess(ctx, name, policy.AccessOf(declared[name]...))
		if blocked, ok := errors.AsType[*resource.Problem](err); ok {
			s.SetCondition(condition, false, blocked.Reason, blocked.Message)
			return nil
		}
		if err != nil {
			return err
		}
	}

	s.SetCondition(condition, true, v1beta1.ReasonSynced, "Every listed key has its permissions and local aliases.")
	return nil
}

// checkAccess returns a Problem unless the named GarageKey has the declared access to the bucket.
func (s *syncer) checkAccess(ctx context.Context, name client.ObjectKey, declared policy.Access) error {
	ref := v1beta1.ObjectReference{Namespace: name.Namespace, Name: name.Name}
	if err := s.Authorize(ctx, v1beta1.KindGarageKey, ref); err != nil {
		return err
	}

	var key v1beta1.GarageKey
	if err := s.Client.Get(ctx, name, &key); client.IgnoreNotFound(err) != nil {
		return err
	}

	applied := policy.Access{}
	for _, has := range s.observed.Keys {
		if has.ID == key.Status.AccessKeyID {
			applied.Add(s.observed.ID, v1beta1.Permissions(has.Permissions), has.LocalAliases...)
		}
	}
	if len(applied) == 0 { // Garage 2.2 omits a key without permissions, but its GarageKey reports its aliases
		reported := policy.AccessOf(key.Status.Buckets...)[s.observed.ID]
		applied.Add(s.observed.ID, v1beta1.Permissions{}, reported.LocalAliases...)
	}

	if len(declared.Without(applied)) > 0 {
		return resource.Waiting(v1beta1.ReasonKeyNotReady, "GarageKey %s does not have its access yet.", name).
			With(wait.Do("Check that it exists, uses the same cluster and is Ready"))
	}
	return nil
}

// awaitKeys keeps a new or edited bucket from becoming Ready before the keys that are about to get access have it.
// Otherwise both could be Ready while an upload gets status 403, which clients do not retry. isNew reports whether the
// keys learn of the bucket only from this reconcile.
func (s *syncer) awaitKeys(ctx context.Context, isNew bool) error {
	if !mayAwaitKeys(s.bucket, s.Clock.Now()) {
		return nil
	}

	declared := managed.DeclaredAccess(s.bucket)
	names := sets.KeySet(declared)
	for namespace := range sets.New(s.bucket.Namespace, s.Target.Cluster.Namespace) {
		var wide v1beta1.GarageKeyList
		if err := s.Client.List(ctx, &wide, managed.ForAllBucketsOf(namespace), client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
		for i := range wide.Items {
			names.Insert(client.ObjectKeyFromObject(&wide.Items[i]))
		}
	}

	for _, name := range slices.SortedFunc(maps.Keys(names), compareNames) {
		var key v1beta1.GarageKey
		err := s.Client.Get(ctx, name, &key)
		if client.IgnoreNotFound(err) != nil {
			return err
		}
		// A key that is missing now may be created before it can see this bucket.
		isAwaited := isNew
		if err == nil {
			isAwaited = s.willSync(&key)
		}
		if !isAwaited {
			continue
		}

		expected := policy.AccessOf(declared[name]...)
		if key.Spec.AllBuckets != nil {
			expected.Add(s.observed.ID, *key.Spec.AllBuckets)
		}
		problem, _ := errors.AsType[*resource.Problem](s.checkAccess(ctx, name, expected))
		if problem != nil && problem.Reason == v1beta1.ReasonKeyNotReady {
			return problem.After(time.Second)
		}
	}
	return nil
}

// mayAwaitKeys reports whether the bucket's spec has not been Ready yet, and keyPatience has not run out. The time in
// which a new bucket has waited for its cluster does not count, although the Ready condition includes it.
func mayAwaitKeys(bucket *v1beta1.GarageBucket, now time.Time) bool {
	ready := ptr.Deref(meta.FindStatusCondition(bucket.Status.Conditions, v1beta1.ConditionReady), metav1.Condition{})
	if ready.Reason != v1beta1.ReasonKeyNotReady {
		return ready.Status != metav1.ConditionTrue || ready.ObservedGeneration != bucket.Generation
	}

	created := ptr.Deref(bucket.Status.CreatedAt, metav1.Time{})
	return min(now.Sub(ready.LastTransitionTime.Time), now.Sub(created.Time)) <= keyPatience
}

// willSync reports whether a key belongs to the bucket's cluster, and has no problem of its own.
func (s *syncer) willSync(key *v1beta1.GarageKey) bool {
	inCluster := managed.Locate(key, key.Spec.ClusterRef) == managed.Locate(s.bucket, s.bucket.Spec.ClusterRef)
	if !inCluster || key.DeletionTimestamp != nil {
		return false
	}

	ready := meta.FindStatusCondition(key.Status.Conditions, v1beta1.ConditionReady)
	if ready == nil || ready.ObservedGeneration != key.Generation {
		return true
	}
	return ready.Status == metav1.ConditionTrue ||
		ready.Reason == v1beta1.ReasonClusterNotReady || ready.Reason == v1beta1.ReasonBucketNotReady
}

func compareNames(a, b client.ObjectKey) int { return cmp.Compare(a.String(), b.String()) }
