package mover

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

const (
	// leaseDuration is how long a move Lease outlives its holder's last renewal.
	leaseDuration = time.Minute
	leaseRenewal  = 10 * time.Second
	// leaseCount is fixed, so that the chart's Role can name every move Lease and exclude those for leader election.
	leaseCount = 32
)

var errLease = errors.New("the controller cannot use the Lease that each move needs")

// LeaseName returns the name of a NATS cluster's move Lease. Clusters that share a Lease take turns.
func LeaseName(cluster string) string {
	return fmt.Sprintf("jetstream-moves-%d", crc32.ChecksumIEEE([]byte(cluster))%leaseCount)
}

func (b *balancer) identity() string { return b.kind.Name + "/" + b.key.String() }

// readLease returns the move Lease of the NATS cluster, which may not exist yet, and its holder, if any.
func (b *balancer) readLease(ctx context.Context) (lease *coordinationv1.Lease, holder string, err error) {
	lease = &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{
		Namespace: b.options.LeaseNamespace,
		Name:      LeaseName(b.status.Cluster),
	}}
	err = client.IgnoreNotFound(b.Live.Get(ctx, client.ObjectKeyFromObject(lease), lease))
	renewed := lease.Spec.RenewTime
	if renewed != nil && time.Since(renewed.Time) < leaseDuration {
		holder = ptr.Deref(lease.Spec.HolderIdentity, "")
	}
	return lease, holder, leaseError(err)
}

// acquireLease acquires or renews the move Lease. If another balancer holds it, it returns that balancer.
func (b *balancer) acquireLease(ctx context.Context) (other string, err error) {
	lease, holder, err := b.readLease(ctx)
	if err != nil {
		return holder, err
	}
	isHeld := holder != ""
	if isHeld && holder != b.identity() {
		return holder, nil
	}
	if isHeld && time.Since(lease.Spec.RenewTime.Time) < leaseRenewal {
		return "", nil
	}

	lease.Spec = coordinationv1.LeaseSpec{
		HolderIdentity:       new(b.identity()),
		RenewTime:            new(metav1.NowMicro()),
		LeaseDurationSeconds: new(int32(leaseDuration / time.Second)),
	}
	if lease.ResourceVersion != "" {
		return "", leaseError(b.Client.Update(ctx, lease))
	}
	return "", leaseError(b.Client.Create(ctx, lease))
}

func (b *balancer) releaseLease(ctx context.Context) error {
	lease, holder, err := b.readLease(ctx)
	if err != nil {
		return err
	}
	if holder != b.identity() {
		return nil
	}
	lease.Spec = coordinationv1.LeaseSpec{}
	return leaseError(b.Client.Update(ctx, lease))
}

// leaseError marks the error of a request for a Lease, which may be nil, with errLease.
func leaseError(err error) error {
	switch {
	case err == nil:
		return nil
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return resource.ErrReadAgain
	}
	return fmt.Errorf("%w: %w", errLease, err)
}
