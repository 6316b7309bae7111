package policy

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

func TestInherited(t *testing.T) {
	for name, c := range map[string]struct {
		previous, journal, current, want string
		overlapping                      bool
	}{
		"created bucket":          {previous: "a:rwo:x", want: "a:rwo:x"},
		"manual permission":       {previous: "a:rw", journal: "a:r", want: "a:w"},
		"journalled permission":   {previous: "a:r:x", journal: "a:r:x"},
		"half copied":             {previous: "a:rwo:x", current: "a:rwo", want: "a::x", overlapping: true},
		"created in the overlap":  {previous: "a:rwo:x", want: "a:rwo:x", overlapping: true},
		"revoked in the overlap":  {previous: "a:r b:rwo:x", current: "b::x", overlapping: true},
		"the current key's own":   {current: "a:rwo:x"},
		"already copied entirely": {previous: "a:r:x", current: "a:r:x"},
	} {
		var key v1beta1.GarageKey
		key.Status.ManagedGrants = parseAccess(c.journal)
		key.Status.PreviousKey = &v1beta1.PreviousKey{}
		if c.overlapping {
			key.Status.PreviousKey.ReplacedAt = &metav1.Time{}
		}

		got := Inherited(&key, AccessOf(parseAccess(c.previous)...), AccessOf(parseAccess(c.current)...)).List()
		if !reflect.DeepEqual(got, parseAccess(c.want)) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestRescueAliases(t *testing.T) {
	id := strings.Repeat("1", 64)
	long := strings.Repeat("x", 63)
	key := adminapi.Key{Buckets: []adminapi.KeyBucket{
		{ID: id, LocalAliases: []string{"z", long}},
		{ID: "global", LocalAliases: []string{"a"}, GlobalAliases: []string{"b"}},
		{ID: "inherited", LocalAliases: []string{"c"}},
		{ID: "unnamed"},
		{ID: "collided", LocalAliases: []string{"d"}},
	}}

	want := []adminapi.Alias{
		{BucketID: id, Global: long[:46] + "-" + id[:16]}, {BucketID: "collided", Global: "d-collided"},
	}
	if got := RescueAliases(key, AccessOf(parseAccess("inherited:rwo:c collided:rwo")...)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestMayResume(t *testing.T) {
	own := Suspension{Namespace: "eve"}.Name()
	read := adminapi.Permissions{Read: true}
	names := []string{"x"}
	with := func(bucket adminapi.KeyBucket) adminapi.Key {
		return adminapi.Key{Name: own, Buckets: []adminapi.KeyBucket{bucket}}
	}

	for name, c := range map[string]struct {
		key  adminapi.Key
		want bool
	}{
		"own":               {key: adminapi.Key{Name: own}, want: true},
		"created bucket":    {key: with(adminapi.KeyBucket{Permissions: read, LocalAliases: names}), want: true},
		"alias only":        {key: with(adminapi.KeyBucket{LocalAliases: names, GlobalAliases: names}), want: true},
		"not suspended":     {key: adminapi.Key{Name: strings.TrimPrefix(own, suspensionPrefix)}, want: false},
		"other namespace":   {key: adminapi.Key{Name: Suspension{Namespace: "eve2"}.Name()}, want: false},
		"manual permission": {key: with(adminapi.KeyBucket{Permissions: read}), want: false},
		"global alias": {
			key:  with(adminapi.KeyBucket{Permissions: read, LocalAliases: names, GlobalAliases: names}),
			want: false,
		},
		"createBucket": {
			key:  adminapi.Key{Name: own, Permissions: adminapi.KeyPermissions{CreateBucket: true}},
			want: false,
		},
	} {
		if got := MayResume(c.key, "eve"); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestSuspensionKeepsTheExpiry(t *testing.T) {
	for _, want := range []time.Time{{}, time.Unix(5000, 0)} {
		key := adminapi.Key{Name: Suspension{Namespace: "a", Expiration: want}.Name(), Expiration: time.Unix(1, 0)}
		if got := Expiration(&v1beta1.GarageKey{}, key); !got.Equal(want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestExpiryLoss(t *testing.T) {
	type rules = []adminapi.LifecycleRule
	rule := func(status, prefix string, days, abort int64, date string) rules {
		r := adminapi.LifecycleRule{Status: status, Filter: adminapi.LifecycleFilter{Prefix: prefix}}
		r.Expiration.Days = days
		r.Expiration.Date = date
		r.AbortIncompleteMultipartUpload.DaysAfterInitiation = abort
		return rules{r}
	}

	after := func(prefix string, days int64) rules { return rule("Enabled", prefix, days, 0, "") }
	on := func(date string) rules { return rule("Enabled", "", 0, 0, date) }
	const objects, uploads = "up to 3 objects of bucket b", "up to 1 incomplete upload of bucket b"
	for name, c := range map[string]struct {
		has, want rules
		lost      string
	}{
		"new rule":      {has: nil, want: after("", 9), lost: objects},
		"unchanged":     {has: after("a", 9), want: after("a", 9)},
		"removed":       {has: after("", 9), want: nil},
		"shorter":       {has: after("", 10), want: after("", 9), lost: objects},
		"longer":        {has: after("", 9), want: after("", 10)},
		"narrower":      {has: after("", 9), want: after("a", 9)},
		"wider":         {has: after("a", 9), want: after("", 9), lost: objects},
		"disabled":      {has: nil, want: rule("Disabled", "", 9, 0, "")},
		"enabled":       {has: rule("Disabled", "", 9, 0, ""), want: after("", 9), lost: objects},
		"earlier date":  {has: on("2031"), want: on("2030"), lost: objects},
		"later date":    {has: on("2030"), want: on("2031")},
		"date for days": {has: after("", 9), want: on("2030"), lost: objects},
		"uploads":       {has: after("", 9), want: rule("Enabled", "", 0, 2, ""), lost: uploads},
	} {
		if got := ExpiryLoss("b", adminapi.Bucket{Objects: 3, Uploads: 1, Lifecycle: c.has}, c.want); got.String() != c.lost {
			t.Errorf("%s: got %q", name, got)
		}
		if got := ExpiryLoss("b", adminapi.Bucket{Lifecycle: c.has}, c.want); len(got) > 0 {
			t.Errorf("%s: an empty bucket loses %q", name, got)
		}
	}
}

func TestOverwrittenSettings(t *testing.T) {
	type update = adminapi.BucketUpdate
	has := adminapi.Bucket{
		Quotas: adminapi.Quotas{MaxSize: new(int64(5))}, Website: adminapi.Website{Enabled: true, IndexDocument: "a"},
		Lifecycle: []adminapi.LifecycleRule{{ID: "old"}},
	}

	for name, c := range map[string]struct {
		update update
		lost   string
	}{
		"nothing":     {},
		"the same":    {update: update{Quotas: &has.Quotas, Website: &has.Website, Lifecycle: &has.Lifecycle}},
		"added quota": {update: update{Quotas: &adminapi.Quotas{MaxSize: new(int64(5)), MaxObjects: new(int64(1))}}},
		"other quota": {
			update: update{Quotas: &adminapi.Quotas{MaxSize: new(int64(6))}},
			lost:   "setting quotas.maxSize=5",
		},
		"removed quota": {update: update{Quotas: &adminapi.Quotas{}}, lost: "setting quotas.maxSize=5"},
		"website": {
			update: update{Website: &adminapi.Website{}},
			lost:   `setting website={indexDocument: "a", errorDocument: ""}`,
		},
		"rule": {update: update{Lifecycle: &[]adminapi.LifecycleRule{{ID: "new"}}}, lost: "lifecycle rule old"},
	} {
		if got := OverwrittenSettings(has, c.update); got.String() != c.lost {
			t.Errorf("%s: got %q", name, got)
		}
		if got := OverwrittenSettings(adminapi.Bucket{}, c.update); len(got) > 0 {
			t.Errorf("%s: a bucket without settings loses %q", name, got)
		}
	}
}

func TestOverdue(t *testing.T) {
	type key = v1beta1.GarageKey
	now := time.Unix(9000, 0)
	past := new(metav1.Unix(8000, 0))
	future := new(metav1.Unix(9001, 0))

	rotating := func(overlap common.WholeDuration, replaced *metav1.Time) func(*key) {
		return func(k *key) {
			k.Spec.Rotation.Overlap = overlap
			k.Status.PreviousKey = &v1beta1.PreviousKey{AccessKeyID: "old", ReplacedAt: replaced}
		}
	}

	for name, c := range map[string]struct {
		change func(*key)
		want   string
	}{
		"steady":        {change: func(*key) {}, want: ""},
		"future expiry": {change: func(k *key) { k.Spec.ExpiresAt = future }, want: ""},
		"past expiry": {
			change: func(k *key) {
				k.Spec.ExpiresAt = past
				k.Status.ExpiresAt = future
			},
			want: "new",
		},
		"already expired": {
			change: func(k *key) {
				k.Spec.ExpiresAt = past
				k.Status.ExpiresAt = past
			},
			want: "",
		},
		"deleted": {
			change: func(k *key) {
				k.DeletionTimestamp = past
				rotating("5000s", past)(k)
			},
			want: "new old",
		},
		"retained": {
			change: func(k *key) {
				k.DeletionTimestamp = past
				k.Spec.DeletionPolicy = v1beta1.DeletionRetain
			},
			want: "",
		},
		"not in Secret": {change: rotating("1s", nil), want: ""},
		"no overlap":    {change: rotating("0s", nil), want: "old"},
		"overlapping":   {change: rotating("1001s", past), want: ""},
		"overlap ended": {change: rotating("1000s", past), want: "old"},
	} {
		k := &key{Status: v1beta1.GarageKeyStatus{AccessKeyID: "new"}}
		c.change(k)
		if got := strings.Join(slices.Sorted(maps.Keys(Overdue(k, now))), " "); got != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
