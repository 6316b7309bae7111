package policy

import (
	"cmp"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/revoked"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

func TestDecideReturned(t *testing.T) {
	type records = []revoked.Entry
	now := time.Unix(1000, 0)

	reading := func(buckets int) *v1beta1.GarageKey {
		one := []v1beta1.BucketAccess{{BucketID: "a", Permissions: v1beta1.Permissions{Read: true}}}
		return &v1beta1.GarageKey{
			Status: v1beta1.GarageKeyStatus{AccessKeyID: "k", ManagedGrants: slices.Repeat(one, buckets)},
		}
	}

	expired := reading(0)
	deleting := reading(0)
	expired.Status.ExpiresAt = &metav1.Time{Time: now}
	deleting.DeletionTimestamp = &metav1.Time{Time: now}

	for name, c := range map[string]struct {
		marked  marker.Key
		records records
		manager *v1beta1.GarageKey
		want    Returned
	}{
		"being restored": {marked: marker.Key{Grants: "a:r", Checked: 2}, records: records{{Grants: "a:r,"}}},
		"retained": {
			marked:  marker.Key{Checked: 1},
			records: records{{Grants: "a:w,"}},
			want:    Returned{Grants: "a:w,"},
		},
		"declared since": {
			marked:  marker.Key{Grants: "a:r"},
			records: records{{Grants: "a:w,"}},
			manager: reading(1),
			want:    Returned{Grants: "a:w,"},
		},
		"could create": {
			marked:  marker.Key{},
			records: records{{CreateBucket: true}},
			manager: reading(0),
			want:    Returned{CreateBucket: true},
		},
		"fewer buckets":      {marked: marker.Key{Grants: "*:r"}, manager: reading(1), want: Returned{Grants: "*:r"}},
		"deleted":            {records: records{{Created: now}}, want: Returned{Expire: true}},
		"deleted, and taken": {records: records{{}}, manager: reading(1), want: Returned{Expire: true}},
		"deleted when newer": {records: records{{Created: now.Add(time.Hour)}}, want: Returned{Expire: true}},
		"earlier holder": {
			marked:  marker.Key{Local: true},
			records: records{{Holder: "g", Local: true}},
			want:    Returned{Disable: true},
		},
		"in a later cluster": {records: records{{Created: LongAgo}}},
		"disabled":           {records: records{{Holder: "h"}, {Holder: "g"}}, want: Returned{Disable: true}},
		"resumed elsewhere":  {records: records{{Holder: "g"}}},
		"disabled, managed":  {records: records{{Holder: "h"}}, manager: reading(0)},
		"expired":            {manager: expired, want: Returned{Disable: true}},
		"being deleted":      {manager: deleting, want: Returned{Expire: true}},
		"unchanged":          {marked: marker.Key{Grants: "a:r"}, manager: reading(1)},
		"narrowed":           {marked: marker.Key{Grants: "a:rw"}, manager: reading(1), want: Returned{Grants: "a:rw"}},
		"createBucket": {
			marked:  marker.Key{CreateBucket: true},
			manager: reading(0),
			want:    Returned{CreateBucket: true},
		},
		"many buckets": {
			marked:  marker.Key{Grants: "*:r"},
			records: records{{Grants: "b:r"}},
			manager: reading(200),
			want:    Returned{Grants: "b:r"},
		},
	} {
		for i := range c.records {
			c.records[i].Created = cmp.Or(c.records[i].Created, now)
			c.records[i].At = 2
		}
		c.marked.Holder = "h"
		c.marked.Identity = owner.ID("").Of(v1beta1.KindGarageKey, &metav1.ObjectMeta{Namespace: "n", Name: "k"})

		key := adminapi.Key{ID: "k", Name: c.marked.Name("k"), Created: now}
		if got := DecideReturned(key, c.records, c.manager, now); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}

		key.Expiration = now
		if DecideReturned(key, c.records, c.manager, now) != (Returned{}) {
			t.Errorf("%s: an expired key is revoked again", name)
		}
	}
}

func TestRecordsApplyToASuspendedKeyUnlessItWasRevivedByHand(t *testing.T) {
	for expiration, want := range map[time.Time]Returned{LongAgo: {Disable: true, Grants: "a:w,"}, {}: {}} {
		key := adminapi.Key{Name: Suspension{Namespace: "n"}.Name(), Expiration: expiration}
		if got := Recorded(key, []revoked.Entry{{Holder: "h"}, {Grants: "a:w,", At: 1}}); got != want {
			t.Errorf("expiry %s: got %+v, want %+v", expiration, got, want)
		}
	}
}
