package policy

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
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
		key.Status.ManagedGrants, key.Status.PreviousKey = parseAccess(c.journal), &v1beta1.PreviousKey{}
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
	id, long := strings.Repeat("1", 64), strings.Repeat("x", 63)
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
	own, read, names := Suspension{Namespace: "eve"}.Name(), adminapi.Permissions{Read: true}, []string{"x"}
	with := func(bucket adminapi.KeyBucket) adminapi.Key {
		return adminapi.Key{Name: own, Buckets: []adminapi.KeyBucket{bucket}}
	}
	for name, c := range map[string]struct {
		key  adminapi.Key
		want bool
	}{
		"own":               {adminapi.Key{Name: own}, true},
		"created bucket":    {with(adminapi.KeyBucket{Permissions: read, LocalAliases: names}), true},
		"alias only":        {with(adminapi.KeyBucket{LocalAliases: names, GlobalAliases: names}), true},
		"not suspended":     {adminapi.Key{Name: strings.TrimPrefix(own, suspensionPrefix)}, false},
		"other namespace":   {adminapi.Key{Name: Suspension{Namespace: "eve2"}.Name()}, false},
		"manual permission": {with(adminapi.KeyBucket{Permissions: read}), false},
		"global alias":      {with(adminapi.KeyBucket{Permissions: read, LocalAliases: names, GlobalAliases: names}), false},
		"createBucket":      {adminapi.Key{Name: own, Permissions: adminapi.KeyPermissions{CreateBucket: true}}, false},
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

func TestHoldsHandle(t *testing.T) {
	const soon, later, long = time.Second, time.Minute, time.Hour
	deleted, blocked := []HandleUser{{}, {Deleted: true}}, []HandleUser{{Deleted: true, Blocked: true}}
	for name, c := range map[string]struct {
		users            []HandleUser
		deleted, running time.Duration
		want             bool
	}{
		"unused":                {nil, soon, long, false},
		"keys may follow":       {[]HandleUser{{}}, soon, long, true},
		"keys stay":             {[]HandleUser{{}}, later, long, false},
		"key not tried yet":     {deleted, long, long, true},
		"brief outage":          {blocked, later, long, true},
		"long outage":           {blocked, long, long, false},
		"the operator was down": {blocked, long, soon, true},
	} {
		if got := HoldsHandle(c.users, c.deleted, c.running); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestExpiryLoss(t *testing.T) {
	type rules = []adminapi.LifecycleRule
	rule := func(status, prefix string, days, abort int64, date string) rules {
		r := adminapi.LifecycleRule{Status: status, Filter: adminapi.LifecycleFilter{Prefix: prefix}}
		r.Expiration.Days, r.Expiration.Date, r.AbortIncompleteMultipartUpload.DaysAfterInitiation = days, date, abort
		return rules{r}
	}
	after := func(prefix string, days int64) rules { return rule("Enabled", prefix, days, 0, "") }
	on := func(date string) rules { return rule("Enabled", "", 0, 0, date) }
	const objects, uploads = "up to 3 objects of bucket b", "up to 1 incomplete upload of bucket b"
	for name, c := range map[string]struct {
		has, want rules
		lost      string
	}{
		"new rule":      {nil, after("", 9), objects},
		"unchanged":     {after("a", 9), after("a", 9), ""},
		"removed":       {after("", 9), nil, ""},
		"shorter":       {after("", 10), after("", 9), objects},
		"longer":        {after("", 9), after("", 10), ""},
		"narrower":      {after("", 9), after("a", 9), ""},
		"wider":         {after("a", 9), after("", 9), objects},
		"disabled":      {nil, rule("Disabled", "", 9, 0, ""), ""},
		"enabled":       {rule("Disabled", "", 9, 0, ""), after("", 9), objects},
		"earlier date":  {on("2031"), on("2030"), objects},
		"later date":    {on("2030"), on("2031"), ""},
		"date for days": {after("", 9), on("2030"), objects},
		"uploads":       {after("", 9), rule("Enabled", "", 0, 2, ""), uploads},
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
		"nothing":       {},
		"the same":      {update{Quotas: &has.Quotas, Website: &has.Website, Lifecycle: &has.Lifecycle}, ""},
		"added quota":   {update{Quotas: &adminapi.Quotas{MaxSize: new(int64(5)), MaxObjects: new(int64(1))}}, ""},
		"other quota":   {update{Quotas: &adminapi.Quotas{MaxSize: new(int64(6))}}, "setting quotas.maxSize=5"},
		"removed quota": {update{Quotas: &adminapi.Quotas{}}, "setting quotas.maxSize=5"},
		"website":       {update{Website: &adminapi.Website{}}, `setting website={indexDocument: "a", errorDocument: ""}`},
		"rule":          {update{Lifecycle: &[]adminapi.LifecycleRule{{ID: "new"}}}, "lifecycle rule old"},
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
	past, future := new(metav1.Unix(8000, 0)), new(metav1.Unix(9001, 0))
	rotating := func(overlap int32, replaced *metav1.Time) func(*key) {
		return func(k *key) {
			k.Spec.Rotation.OverlapSeconds = &overlap
			k.Status.PreviousKey = &v1beta1.PreviousKey{AccessKeyID: "old", ReplacedAt: replaced}
		}
	}
	for name, c := range map[string]struct {
		change func(*key)
		want   string
	}{
		"steady":          {func(*key) {}, ""},
		"future expiry":   {func(k *key) { k.Spec.ExpiresAt = future }, ""},
		"past expiry":     {func(k *key) { k.Spec.ExpiresAt, k.Status.ExpiresAt = past, future }, "new"},
		"already expired": {func(k *key) { k.Spec.ExpiresAt, k.Status.ExpiresAt = past, past }, ""},
		"deleted":         {func(k *key) { k.DeletionTimestamp = past; rotating(5000, past)(k) }, "new old"},
		"retained":        {func(k *key) { k.DeletionTimestamp, k.Spec.DeletionPolicy = past, v1beta1.DeletionRetain }, ""},
		"not in Secret":   {rotating(1, nil), ""},
		"no overlap":      {rotating(0, nil), "old"},
		"overlapping":     {rotating(1001, past), ""},
		"overlap ended":   {rotating(1000, past), "old"},
	} {
		k := &key{Status: v1beta1.GarageKeyStatus{AccessKeyID: "new"}}
		c.change(k)
		if got := strings.Join(slices.Sorted(maps.Keys(Overdue(k, now))), " "); got != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
