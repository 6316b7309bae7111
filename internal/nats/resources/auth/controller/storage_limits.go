package controller

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/resource"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	kitresource "github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
)

const (
	limitsCacheSize = 8192
	limitsCacheTTL  = time.Hour
)

// storage is an amount of memory and of disk space, in bytes.
type storage [2]int64

// The indexes of a storage.
const (
	inMemory = iota
	onDisk
)

// storageFields names the spec field for each index of a storage.
var storageFields = [...]string{inMemory: "memoryStorage", onDisk: "diskStorage"}

// plus ignores negative amounts, which mean unlimited, and does not overflow.
func (s storage) plus(other storage) storage {
	for i := range s {
		s[i] += min(max(other[i], 0), math.MaxInt64-s[i])
	}
	return s
}

func (s storage) exceeds(other storage) bool {
	return s[inMemory] > other[inMemory] || s[onDisk] > other[onDisk]
}

// storageLimitsOf returns the sum of an account's limits over its tiers. The account may be nil.
func storageLimitsOf(account *jwt.AccountClaims) (sum storage) {
	if account == nil {
		return sum
	}
	for _, tier := range account.Limits.JetStreamTieredLimits {
		sum = sum.plus(storage{tier.MemoryStorage, tier.DiskStorage})
	}
	return sum.plus(storage{account.Limits.MemoryStorage, account.Limits.DiskStorage})
}

// checkFit compares an account's limits with the server's total, of which others is reserved. It returns a problem if
// they do not fit, and reports whether the previous limits must stay.
func checkFit(previous, wanted, others, total storage) (refused bool, problem error) {
	size := func(bytes int64) string { return resource.NewQuantity(bytes, resource.BinarySI).String() }
	for i, field := range storageFields {
		free := max(total[i]-others[i], 0)
		if wanted[i] <= free || refused {
			continue
		}

		state := "The limit is in effect, so the server may not start again."
		refused = wanted[i] > previous[i]
		if refused {
			state = "The previous JetStream limits apply."
		}
		problem = kitresource.Waiting(v1beta1.ReasonLimitsExceedServer,
			"The account's %s is %s, but the standalone server has %s, of which other accounts leave %s. %s", field,
			size(wanted[i]), size(total[i]), size(free), state).
			With(wait.Do("Lower or remove limits, or give the server more storage"))
	}
	return refused, problem
}

// A storageChecker keeps the JetStream storage limits of accounts within what a standalone server can reserve. It is
// safe for concurrent use.
//
// Such a server stores any account JWT. When it starts, it enables JetStream for an account only if the limits of all
// accounts fit, and it never becomes ready if that fails for an account with streams. Clusters make no such check.
type storageChecker struct {
	cache   client.Reader
	rosters *rosters
	// raising serializes the accounts of one NatsOperator that take more storage.
	raising keyLocks
	// limits saves decoding the JWT of every account for each of them.
	limits *utilcache.LRUExpireCache
}

func newStorageChecker(cache client.Reader, rosters *rosters) *storageChecker {
	return &storageChecker{cache: cache, rosters: rosters, limits: utilcache.NewLRUExpireCache(limitsCacheSize)}
}

// reserve returns a problem if the limits in wanted do not fit, and keeps the previous limits in wanted if the new
// ones are higher. connected is true if the JWT can be pushed now. Call release after storing the JWT.
func (c *storageChecker) reserve(
	ctx context.Context, s *account.State, wanted *jwt.AccountClaims, connected bool,
) (release func(), problem error) {
	previous := claimsInEffect(s)
	limits := storageLimitsOf(wanted)
	raises := limits.exceeds(storageLimitsOf(previous))
	release = func() {}
	if limits == (storage{}) {
		return release, nil
	}

	if !connected && (s.IsRecovering() || !raises) {
		return release, nil
	}
	if raises {
		release = c.raising.lock(s.Operator().String())
	}

	refused, problem := c.check(ctx, s, storageLimitsOf(previous), limits, connected)
	if problem != nil && kitresource.ReasonOf(problem) == "" {
		if !raises {
			return release, nil
		}
		refused = true
		problem = kitresource.Waiting(v1beta1.ReasonObservationFailed,
			"The higher JetStream limits apply when the servers confirm that they have the storage (%v).", problem).
			With(wait.Do("Check the Distributed condition"))
	}

	if refused {
		claims.CopyJetStreamLimits(wanted, previous)
	}
	return release, problem
}

// claimsInEffect returns the claims that the servers have, which allow nothing if they do not have the account.
func claimsInEffect(s *account.State) *jwt.AccountClaims {
	switch {
	case !s.IsRecovering():
		return s.Current
	case len(s.OnServers) > 0:
		return s.OnServers[len(s.OnServers)-1]
	}
	return &jwt.AccountClaims{}
}

// check queries the server's storage and its other accounts, and then returns the result of checkFit.
func (c *storageChecker) check(
	ctx context.Context, s *account.State, previous, wanted storage, connected bool,
) (refused bool, err error) {
	servers, err := c.rosters.servers(ctx, s.Operator())
	if err != nil || !connected {
		return false, errNotConnected
	}

	server, standalone := servers.Standalone()
	if !standalone {
		return false, nil
	}

	others, managed, err := c.managedLimits(ctx, s)
	if err == nil && wanted.exceeds(previous) {
		others, err = addUnmanagedLimits(ctx, servers, others, managed)
	}
	if err != nil {
		return false, err
	}

	// The limits must also fit next to the streams of the accounts that the server loads earlier.
	total := storage{server.Config.Memory, server.Config.Disk}
	streams := storage{}.plus(storage{int64(server.Stats.Memory), int64(server.Stats.Disk)})
	if streams.plus(wanted).exceeds(total) {
		// The error is ignored, because a server that lacks the account has none of its streams.
		own, _ := servers.Streams(ctx, s.Status.PublicKey, account.WithoutConsumers)
		streams = withoutStreams(streams, own)
		others[inMemory] = max(others[inMemory], streams[inMemory])
		others[onDisk] = max(others[onDisk], streams[onDisk])
	}
	return checkFit(previous, wanted, others, total)
}

var errNotConnected = errors.New("they cannot be queried")

// withoutStreams subtracts the storage that the streams reserve.
func withoutStreams(reserved storage, streams []claims.Stream) storage {
	for _, stream := range streams {
		size := max(stream.Config.MaxBytes, 0)
		if stream.Config.Storage == "memory" {
			reserved[inMemory] -= size
		} else {
			reserved[onDisk] -= size
		}
	}
	return reserved
}

// managedLimits returns the limits of the other NatsAccounts that may be on the servers, and the keys that it covers.
func (c *storageChecker) managedLimits(ctx context.Context, s *account.State) (storage, sets.Set[string], error) {
	var sum storage
	siblings, err := refs.ListAccounts(ctx, c.cache, refs.To(s.Operator()))
	managed := sets.New(s.Status.PublicKey)
	for _, sibling := range siblings {
		status := sibling.Status
		if sibling.JWT == "" || sibling.Is(v1beta1.ConditionRevocationsUnrecovered) || managed.Has(status.PublicKey) {
			continue
		}

		cached, _ := c.limits.Get(status.JWTHash)
		limits, found := cached.(storage)
		if !found {
			limits = storageLimitsOf(claims.DecodeAccount(sibling.JWT, status.PublicKey))
			c.limits.Add(status.JWTHash, limits, limitsCacheTTL)
		}
		sum = sum.plus(limits)
		managed.Insert(status.PublicKey)
	}
	return sum, managed, err
}

// addUnmanagedLimits adds the limits of the server's other accounts, such as disabled ones.
func addUnmanagedLimits(
	ctx context.Context, servers *resolver.Servers, sum storage, managed sets.Set[string],
) (storage, error) {
	loaded, err := servers.JetStreamAccounts(ctx)
	for key := range sets.New(loaded...).Difference(managed) {
		stored, err := servers.Lookup(ctx, key)
		if err != nil {
			return sum, err
		}
		sum = sum.plus(storageLimitsOf(claims.DecodeAccount(stored.JWTs[0], key))) // a successful lookup has a reply
	}
	return sum, err
}
