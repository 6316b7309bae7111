package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateReleased waits for another GarageBucket to give up a bucket or its name.
var gateReleased = wait.Gate{Name: "BucketReleased", Patience: resource.Patience, Reason: v1beta1.ReasonBucketConflict}

const (
	// aliasPoll is the retry interval while another GarageBucket is giving up the alias.
	aliasPoll = 3 * time.Second
	// maxSwap is the largest number of buckets that can exchange their names at once.
	maxSwap = 64
)

func aliasOf(bucket *v1beta1.GarageBucket) string {
	return cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)
}

func (s *syncer) alias() string { return aliasOf(s.bucket) }

// syncAliases adds the new alias before it removes the old ones, so that the bucket always has a name. In an exchange,
// one bucket moves to a temporary name first. That name derives from the bucket's ID, so it needs no journal.
func (s *syncer) syncAliases(ctx context.Context) error {
	temporary := fmt.Sprintf("renaming-%.32s", s.observed.ID)
	journal := s.bucket.Status.ManagedGlobalAliases
	renameErr := s.rename(ctx, s.alias(), union(journal, temporary))
	renameErr = s.explainAlias(ctx, renameErr)
	if resource.ReasonOf(renameErr) == v1beta1.ReasonBucketConflict && s.isSwapping(ctx) {
		if err := s.rename(ctx, temporary, journal); err != nil {
			renameErr = err
		}
	}
	if err := s.passOnName(ctx); err != nil {
		return err
	}
	return renameErr
}

// rename gives the bucket a global alias, and then removes those of the obsolete ones that it has.
func (s *syncer) rename(ctx context.Context, name string, obsolete []string) error {
	id := s.observed.ID
	if !slices.Contains(s.observed.GlobalAliases, name) {
		if err := s.checkReserved(ctx, name); err != nil {
			return err
		}
		if err := s.record(s.Garage.AddBucketAlias(ctx, adminapi.Alias{BucketID: id, Global: name})); err != nil {
			return err
		}
		s.Emit("AliasAdded", "Added the global alias %s", name)
	}

	for _, old := range obsolete {
		if old == s.alias() || !slices.Contains(s.observed.GlobalAliases, old) {
			continue
		}
		err := s.record(s.Garage.RemoveBucketAlias(ctx, adminapi.Alias{BucketID: id, Global: old}))
		s.Keys.ForgetIf(s.Target, func(key adminapi.Key) bool { // a permission by globalAlias follows the name
			return slices.ContainsFunc(key.Buckets, func(bucket adminapi.KeyBucket) bool { return bucket.ID == id })
		})
		if err != nil {
			return err
		}
		s.Emit("AliasRemoved", "Removed the global alias %s", old)
	}

	s.bucket.Status.ManagedGlobalAliases = []string{s.alias()}
	return nil
}

// heirOf returns the GarageBucket of the same namespace that waits for the alias in from's status, or nil.
func (s *syncer) heirOf(ctx context.Context, from *v1beta1.GarageBucket) *v1beta1.GarageBucket {
	waiting, _ := s.ListBuckets(ctx, managed.DeclaringAlias(from.Status.GlobalAlias))
	return lists.Find(waiting, func(other v1beta1.GarageBucket) bool {
		return other.Namespace == from.Namespace && other.DeletionTimestamp == nil &&
			slices.Contains(other.Status.ManagedGlobalAliases, from.Status.GlobalAlias)
	})
}

// passOnName gives the name that the bucket has lost to its heir. Until then it stays in the status, which reserves it.
func (s *syncer) passOnName(ctx context.Context) error {
	name := s.bucket.Status.GlobalAlias
	if name == "" || slices.Contains(s.observed.GlobalAliases, name) {
		return nil
	}

	heir := s.heirOf(ctx, s.bucket)
	if heir == nil || heir.UID == s.bucket.UID {
		return nil
	}
	if _, err := s.Garage.GetBucketByAlias(ctx, name); !errors.Is(err, adminapi.ErrNoSuchBucket) {
		return adminapi.IgnoreTooLarge(err)
	}
	if s.checkReserved(ctx, name) != nil { // a Problem would end this bucket's own reservation
		return fmt.Errorf("a GarageBucket of another namespace also has the name %s in its status", name)
	}

	id := heir.Status.BucketID
	marked, err := s.ReadMarker(ctx, id)
	if err != nil {
		return adminapi.IgnoreNotFound(err)
	}
	if !marked.Names(s.OwnerID, heir) {
		return nil
	}

	_, err = s.Garage.AddBucketAlias(ctx, adminapi.Alias{BucketID: id, Global: name})
	s.Buckets.Forget(s.Target, id)
	if err == nil {
		s.Events.Action(heir, s.bucket, "AliasAdded", "Sync", "Added the global alias "+name)
	}
	return err
}

// checkReserved returns a Problem while the name moves between two buckets of another namespace. A tenant's
// status, which may be forged, never restricts the cluster's namespace.
func (s *syncer) checkReserved(ctx context.Context, name string) error {
	holders, err := s.ListBuckets(ctx, managed.WithAlias(name))
	for _, from := range holders {
		isLeavingElsewhere := from.Namespace != s.bucket.Namespace && aliasOf(&from) != name
		if s.IsTenant() && isLeavingElsewhere && s.heirOf(ctx, &from) != nil {
			// Without adoption, the remedy needs no bucket ID.
			return nameTaken(name, "", false /* mayAdopt */)
		}
	}
	return err
}

// findRenaming returns the GarageBucket that has the alias but declares another, or nil. It prefers the own namespace.
func (s *syncer) findRenaming(ctx context.Context, alias string) *v1beta1.GarageBucket {
	holders, _ := s.ListBuckets(ctx, managed.WithAlias(alias))
	if len(holders) == 0 {
		return nil
	}

	holder := lists.Find(holders, func(b v1beta1.GarageBucket) bool { return b.Namespace == s.bucket.Namespace })
	if holder == nil {
		holder = &holders[0]
	}
	if aliasOf(holder) == alias {
		return nil
	}
	return holder
}

// isSwapping reports whether the bucket waits for a name in a cycle of renames, where one must give up its own first.
// Every other bucket must be waiting only for its name, or the exchange would not finish.
func (s *syncer) isSwapping(ctx context.Context) bool {
	next := s.bucket
	for range maxSwap {
		next = s.findRenaming(ctx, aliasOf(next))
		if next == nil {
			return false
		}
		if next.UID == s.bucket.UID {
			return true
		}
		if next.DeletionTimestamp != nil || readyReason(next) != v1beta1.ReasonBucketConflict {
			break
		}
	}
	return false
}

// explainAlias converts the error of a request that gives the bucket its global alias.
func (s *syncer) explainAlias(ctx context.Context, err error) error {
	isInvalidRequest := errors.Is(err, adminapi.ErrInvalidRequest)
	blamesName := isInvalidRequest && strings.Contains(err.Error(), "Invalid bucket name")
	switch {
	case errors.Is(err, adminapi.ErrInvalidBucketName) || blamesName:
		return s.invalidAlias()
	case errors.Is(err, adminapi.ErrBucketExists) || isInvalidRequest:
		if conflict := s.checkAliasIsFree(ctx); conflict != nil {
			return conflict
		}
	}
	return err
}

func (s *syncer) invalidAlias() error {
	return resource.Stalled(v1beta1.ReasonInvalidSpec, "Garage does not accept the bucket name %s.", s.alias()).
		With(wait.EditSpec("Choose another spec.globalAlias"))
}

// checkAliasIsFree returns a Problem if another bucket has the declared global alias.
func (s *syncer) checkAliasIsFree(ctx context.Context) error {
	if other := s.findRenaming(ctx, s.alias()); other != nil {
		key := client.ObjectKeyFromObject(other)
		return resource.Blocked(gateReleased.Closedf("Waiting for GarageBucket %s to give up the name %s.", key, s.alias())).
			With(resource.Inspect("Check its Ready condition", v1beta1.KindGarageBucket, key)).After(aliasPoll)
	}

	other, err := s.readNamed(ctx)
	if err != nil {
		return adminapi.IgnoreNotFound(err)
	}

	isNew := !hasBucket(s.bucket)
	if isNew && s.hasIdentity(other) { // the list was out of date
		s.Inventory.Invalidate(s.Identity())
		return resource.ErrReadAgain
	}
	return nameTaken(s.alias(), other.ID, isNew && s.mayAdopt(ctx, other.ID))
}

// mayAdopt reports whether spec.bucketId could name the bucket: no GarageBucket has it, and a tenant has the grant.
func (s *syncer) mayAdopt(ctx context.Context, id string) bool {
	managers, err := s.ListBuckets(ctx, managed.WithBucketID(id))
	return err == nil && len(managers) == 0 && s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id) == nil
}

func nameTaken(alias, id string, mayAdopt bool) error {
	remedy := "Choose another spec.globalAlias"
	if mayAdopt {
		remedy += ", or adopt that bucket by setting spec.bucketId to " + id
	}
	return resource.Stalled(v1beta1.ReasonBucketConflict, "Another bucket is named %s.", alias).With(wait.EditSpec(remedy))
}
