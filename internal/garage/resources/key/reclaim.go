package key

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// hasKeyID reports whether the status names a key. Garage may not have that key yet.
func hasKeyID(key *v1beta1.GarageKey) bool { return key.Status.AccessKeyID != "" }

// hasOwnStatus reports whether the status names a key and was not restored from another incarnation. A takeover from
// garage-operator leaves a status without a holder.
func hasOwnStatus(key *v1beta1.GarageKey) bool {
	return hasKeyID(key) && (key.Status.OwnerUID == "" || key.Status.OwnerUID == marker.Holder(key))
}

func (e editor) label() string { return cmp.Or(e.key.Spec.Name, e.key.Name) }

// neverChecked is the marker's Checked before any recorded revocation was applied.
const neverChecked = 0

// name returns the current key's name in Garage, whose marker repeats the journal.
func (e editor) name(checked int64) string {
	spec := e.key.Spec
	status := e.key.Status
	marked := marker.Key{
		Identity:     e.Identity(),
		Holder:       e.Holder(),
		Cluster:      e.ClusterID,
		Local:        e.Target.IsLocal(),
		Retained:     spec.DeletionPolicy == v1beta1.DeletionRetain,
		Imported:     spec.ImportKey != nil,
		CreateBucket: status.ManagedCreateBucket,
		Grants:       marker.GrantsOf(status.ManagedGrants),
		Revision:     status.RotationRevision,
		Checked:      checked,
	}
	if status.PreviousKey != nil {
		marked.Previous = status.PreviousKey.AccessKeyID
	}
	return marked.Name(e.label())
}

// verdict decides about a key that the status names, and returns a Problem unless the GarageKey may use it. Without a
// marker, that takes the same grant as an import, because a tenant may be able to write any ID into its status.
func (e editor) verdict(ctx context.Context, key adminapi.Key) (owner.Verdict, error) {
	marked := marker.OfKey(key)
	switch {
	case !marked.IsZero():
		return e.Verdict("key "+key.ID, marked.Identity.Digest(), marked.Holder, marked.Cluster, e.key.Status.OwnerUID)
	case key.ID == "": // Garage does not have the key
		return owner.Unmarked, nil
	case e.WasHeld(e.key, "key "+key.ID) || policy.MayResume(key, e.key.Namespace):
		return owner.Unmarked, nil
	}
	return owner.Unmarked, e.AuthorizeUnmanaged(ctx, v1beta1.KindGarageKey, key.ID)
}

// lookUpKey returns a key's name and expiry as of after the given time, or the zero value. It prefers the list of keys,
// because a tenant can make the reply about its own key slow or too large.
func (e editor) lookUpKey(ctx context.Context, id string, after time.Time) (adminapi.Key, error) {
	all, err := e.Inventory.Keys(ctx, e.Garage, after)
	if i := slices.IndexFunc(all, func(k adminapi.Key) bool { return k.ID == id }); i >= 0 {
		return all[i], nil
	}

	listFailed := err != nil && !adminapi.IsUnread(err)
	if listFailed || id == "" {
		return adminapi.Key{}, adminapi.IgnoreTooLarge(err)
	}
	key, err := e.Garage.GetKey(ctx, id)
	return adminapi.Key{ID: key.ID, Name: key.Name, Expiration: key.Expiration}, adminapi.IgnoreNotFound(err)
}

// confirmHeld returns a Problem if another resource has taken the key. If the resource may not touch the key any more,
// it records that the key stays valid.
func (e editor) confirmHeld(ctx context.Context) error {
	key, err := e.lookUpKey(ctx, e.key.Status.AccessKeyID, e.MarkersAfter())
	if adminapi.IgnoreTooLarge(err) == nil {
		_, err = e.verdict(ctx, key)
	}
	if isDenied(err) {
		return e.reportUnmarked(ctx, key.ID)
	}
	return err
}

// withIdentity returns the keys that carry the identity and whose credentials have the origin that the spec asks for.
func withIdentity(all []adminapi.Key, identity owner.Identity, spec v1beta1.GarageKeySpec) []adminapi.Key {
	return lists.Filter(all, func(key adminapi.Key) bool {
		marked := marker.OfKey(key)
		return marked.Identity == identity && marked.Imported == (spec.ImportKey != nil)
	})
}

// withoutFormerTeams leaves out the generated keys of a former team, which may still have permissions on its buckets.
// The GarageKey gets a new key instead. Whoever imports a key has its secret already.
func (e editor) withoutFormerTeams(ctx context.Context, keys []adminapi.Key) (own []adminapi.Key, err error) {
	for _, key := range keys {
		isWithheld := false
		if marked := marker.OfKey(key); !marked.Imported && marked.Holder != e.Holder() {
			isWithheld, err = e.IsWithheld(ctx, v1beta1.KindGarageKey, key.ID, key.Created)
		}
		if err != nil {
			return nil, err
		}
		if !isWithheld {
			own = append(own, key)
		}
	}
	return own, nil
}

// findOwn returns the listed key that the GarageKey would reclaim, or the zero value. A Secret only chooses between
// several keys with the identity. The list is newer than the given time.
func (e editor) findOwn(ctx context.Context, inSecret string, after time.Time) (adminapi.Key, error) {
	all, err := e.Inventory.Keys(ctx, e.Garage, after)
	own, unchecked := e.withoutFormerTeams(ctx, withIdentity(all, e.Identity(), e.key.Spec))
	if unchecked != nil {
		return adminapi.Key{}, unchecked
	}

	id := marker.Current(own, inSecret)
	if id != "" && e.key.Spec.ImportKey != nil {
		id, _, err = e.readImport(ctx)
	}

	i := slices.IndexFunc(own, func(key adminapi.Key) bool {
		return key.ID == id || (e.key.Spec.ImportKey != nil && marker.OfKey(key).Holder == e.Holder())
	})
	if i < 0 {
		return adminapi.Key{}, resource.IgnoreProblem(err)
	}
	return own[i], nil
}

// takeBack makes the GarageKey the holder of a key with its identity, and rebuilds the status from the marker. It
// returns ErrReadAgain, so that the next reconcile starts with the revocations.
func (e editor) takeBack(ctx context.Context, id string) error {
	unlock := e.Inventory.TryLock(id)
	if unlock == nil {
		return resource.ErrReadAgain
	}
	defer unlock()

	if err := e.CheckCurrent(ctx); err != nil {
		return err
	}
	if err := e.AddFinalizer(ctx); err != nil {
		return err
	}

	key, err := e.Garage.GetKey(ctx, id)
	if adminapi.IgnoreNotFound(err) != nil {
		return err
	}

	label, marked := marker.SplitKey(key.Name)
	if marked.Identity != e.Identity() { // the list is out of date
		e.Inventory.Invalidate(e.Identity())
		return resource.ErrReadAgain
	}

	previous, previousErr := e.previousKey(ctx, marked.Previous)
	siteErr := e.CheckSite("key "+id, marked.Cluster)
	if err := cmp.Or(siteErr, previousErr); err != nil {
		return err
	}

	// The marker may already name this holder, but only on the nodes that a failed write reached.
	marked.Holder = e.Holder()
	marked.Cluster = e.ClusterID
	if err := e.rename(ctx, id, marked.Name(label)); err != nil {
		return err
	}

	e.Emit(managed.EventReclaimed, "Reclaimed key %s", id)
	e.key.Status = v1beta1.GarageKeyStatus{
		ResourceStatus:      e.key.Status.ResourceStatus,
		SecretRef:           e.key.Status.SecretRef,
		AccessKeyID:         id,
		OwnerUID:            e.Holder(),
		ReclaimedAt:         managed.Timestamp(e.Clock.Now()),
		ManagedCreateBucket: marked.CreateBucket,
		RotationRevision:    marked.Revision,
		PreviousKey:         previous,
	}

	journal := policy.AccessOf(marked.Grants.Journal(key)...).List()
	e.key.Status.SharedBucketIDs = e.sharedBuckets(ctx, journal)
	e.key.Status.ManagedGrants = journal

	if err := e.SaveStatus(ctx); err != nil {
		return err
	}
	if err := e.ClearReclaim(ctx); err != nil {
		return err
	}
	return resource.ErrReadAgain
}

func (e editor) rename(ctx context.Context, id, name string) error {
	e.Keys.Forget(e.Target, id)
	_, err := e.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Name: name})
	e.Inventory.NoteMarked(e.Identity(), err)
	return adminapi.IgnoreTooLarge(err)
}

// previousKey returns the state of the rotation that replaces the given key, or nil if that key is gone.
func (e editor) previousKey(ctx context.Context, id string) (*v1beta1.PreviousKey, error) {
	if id == "" {
		return nil, nil
	}
	key, err := e.Garage.GetKey(ctx, id)
	if adminapi.IgnoreTooLarge(err) != nil {
		return nil, adminapi.IgnoreNotFound(err)
	}
	started := policy.OverlapStart(e.key.Spec, key.Expiration, e.Clock.Now())
	return &v1beta1.PreviousKey{AccessKeyID: id, ReplacedAt: managed.Timestamp(started)}, nil
}

// reclaim reclaims the key of a GarageKey whose status is missing or restored.
func (s *syncer) reclaim(ctx context.Context) error {
	inSecret, _ := s.storedCredentials()
	own, err := s.findOwn(ctx, inSecret, s.Inventory.LastMarked(s.Identity()))
	if err != nil {
		return err
	}
	if own.ID == "" { // there is no key to reclaim
		return nil
	}
	if err := s.checkSameImport(ctx, own.ID); err != nil {
		return err
	}
	return s.takeBack(ctx, own.ID)
}

// checkSameImport returns an error if spec.importKey may have been edited after an import whose status was not saved.
func (s *syncer) checkSameImport(ctx context.Context, imported string) error {
	if s.key.Spec.ImportKey == nil || s.key.Generation == 1 || hasKeyID(s.key) {
		return nil
	}

	id, _, err := s.readImport(ctx)
	if err != nil || id == imported {
		return err
	}
	return resource.Stalled(v1beta1.ReasonKeyConflict, "Key %s was imported before spec.importKey changed.", imported).
		With(wait.EditSpec("Restore spec.importKey. For the other credentials, then create another GarageKey"))
}

// findSuccessor returns the key with which a copy of the GarageKey has replaced the missing one, or the zero value.
func (s *syncer) findSuccessor(ctx context.Context) (adminapi.Key, error) {
	key, err := s.findOwn(ctx, "", s.Started)
	if err != nil {
		return adminapi.Key{}, err
	}

	isOlder := s.key.Status.CreatedAt != nil && key.Created.Before(s.key.Status.CreatedAt.Time)
	if isOlder || slices.Contains(managed.KeyIDs(s.key), key.ID) || marker.OfKey(key).Disabled {
		return adminapi.Key{}, nil
	}
	return key, nil
}

// verify checks that the GarageKey still holds the observed key.
func (s *syncer) verify(ctx context.Context) error {
	status := &s.key.Status
	if status.AccessKeyID == "" {
		return nil
	}

	var err error
	key := s.observed
	if key.ID == "" && s.key.Spec.ImportKey == nil {
		key, err = s.findSuccessor(ctx)
	}

	verdict, displaced := s.verdict(ctx, key)
	if err := cmp.Or(err, displaced); err != nil {
		return err
	}
	if verdict == owner.Reclaimable {
		s.Inventory.Invalidate(s.Identity())
		if err := s.reclaim(ctx); err != nil {
			return err
		}
		return s.takeBack(ctx, key.ID)
	}

	if verdict == owner.Unmarked {
		if err := s.markEarly(ctx); err != nil {
			return err
		}
	}

	s.restoreJournal()
	isRestored := !hasOwnStatus(s.key)
	status.OwnerUID = s.Holder()
	if isRestored {
		if err := s.SaveStatus(ctx); err != nil {
			return err
		}
		return resource.ErrReadAgain
	}
	return nil
}
