package tenancy_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/tenancy"
)

func TestTenantsLeaveRoomInTheRevocationList(t *testing.T) {
	usage := tenancy.Usage{Capacity: 64}
	shares := make([]int, 8)
	for i := range shares {
		var user v1beta1.NatsUser
		user.Namespace = fmt.Sprint(i)
		user.Spec.AccountRef.Namespace = "owner"
		user.Status.PublicKey = "U"

		for ; shares[i] < 100 && usage.AdmitUser(&user, nil) == nil; shares[i]++ {
			if shares[i]%2 == 0 {
				usage.Users = append(usage.Users, user)
				usage.Recorded = usage.Recorded + 1
			} else {
				usage.Revocations = append(usage.Revocations, v1beta1.Revocation{Tenant: user.Namespace})
			}
		}
	}

	if got := fmt.Sprint(shares); got != "[24 12 6 3 2 1 0 0]" {
		t.Errorf("got the shares %s", got)
	}
}

func TestCapDividesStorageAndKeepsJetStream(t *testing.T) {
	limits := []natsv1beta1.ReferenceGrantLimits{
		{AccountDiskStorage: new(resource.MustParse("1000")), AccountMemoryStorage: new(resource.MustParse("0"))},
		{AccountDiskStorage: new(resource.MustParse("100"))},
	}
	for asked, want := range map[int64]int64{-1: 50, 0: 0, 50: 50, 51: 50} {
		tiers := jwt.JetStreamTieredLimits{"R1": {DiskStorage: asked, MemoryStorage: -1}, "R3": {}}
		account := jwt.NewAccountClaims("A")
		account.Limits.JetStreamTieredLimits = tiers
		err := tenancy.Cap(account, limits)

		got := account.Limits.JetStreamTieredLimits["R1"]
		if got.DiskStorage != want {
			t.Errorf("asking for %d: got.DiskStorage = %v, want %v", asked, got.DiskStorage, want)
		}
		if got.MemoryStorage != 1 {
			t.Errorf("asking for %d: got.MemoryStorage = %v, want 1", asked, got.MemoryStorage)
		}
		if failed := err != nil; failed != (asked > want) {
			t.Errorf("asking for %d: err = %v, want an error: %t", asked, err, asked > want)
		}

		if tiers["R1"].DiskStorage != asked {
			t.Error("the previous claims were modified")
		}
	}
}

func TestUsersOfOneSecondAreCountedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := []natsv1beta1.ReferenceGrantLimits{{MaxUsers: new(int64(1))}}
		usage := tenancy.Usage{Capacity: 64}
		admitted := map[string]bool{}
		admitAll := func() {
			for _, user := range usage.Users {
				if usage.AdmitUser(&user, limits) == nil {
					admitted[user.Name] = true
				}
			}
		}

		for _, name := range []string{"b", "a"} {
			var user v1beta1.NatsUser
			user.Name = name
			user.CreationTimestamp.Time = time.Now()
			usage.Users = append(usage.Users, user)
			admitAll()
		}

		<-time.After(time.Minute)
		admitAll()
		if len(admitted) != 1 {
			t.Errorf("admitted %v", admitted)
		}
	})
}
