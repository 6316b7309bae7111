package keyplan

import (
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

func TestJudge(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)
	past := now.Add(-time.Second)
	future := now.Add(time.Second)
	label := ScheduleLabel("shop", "nightly")
	own := Name(label, "uid", "garage/main")
	other := Name(label, "earlier-uid", "garage/main")
	ofJob := Name(JobLabel("shop", "restore-1"), "uid", "garage/main")

	for scenario, c := range map[string]struct {
		name         string
		age          time.Duration
		expiry       time.Time
		isJournalled bool
		want         Verdict
	}{
		"between Jobs":             {name: own, age: 30*day - time.Second, expiry: past, want: Use},
		"30 days old":              {name: own, age: 30 * day, expiry: past, want: Delete},
		"not revoked":              {name: own, expiry: future, want: Delete},
		"without an expiry":        {name: own, want: Delete},
		"in use by this Job":       {name: own, age: 30 * day, expiry: future, isJournalled: true, want: Use},
		"of another source":        {name: Name(label, "uid", "garage/other"), expiry: past, want: Ignore},
		"of another schedule":      {name: other, age: 31*day - time.Second, expiry: past, want: Ignore},
		"forged into the journal":  {name: other, expiry: past, isJournalled: true, want: Ignore},
		"abandoned by a schedule":  {name: other, age: 31 * day, expiry: past, want: Abandoned},
		"abandoned by a Job":       {name: ofJob, age: 31 * day, expiry: past, want: Abandoned},
		"in use by a long Job":     {name: other, age: 31 * day, expiry: future, want: Ignore},
		"made permanent by hand":   {name: other, age: 31 * day, want: Ignore},
		"imitated by a GarageKey":  {name: own + " [holdfast a b]", age: 31 * day, expiry: past, want: Ignore},
		"named similarly by users": {name: label, age: 31 * day, expiry: past, want: Ignore},
	} {
		key := adminapi.Key{Name: c.name, Created: now.Add(-c.age), Expiration: c.expiry}
		if got := Judge(key, own, c.isJournalled, now); got != c.want {
			t.Errorf("%s: Judge() = %s, want %s", scenario, got, c.want)
		}
	}
}

func TestLabelIsReadFromTheName(t *testing.T) {
	want := JobLabel("shop", "restore-1")
	if got := LabelOf(adminapi.Key{Name: Name(want, "uid", "garage/main")}); got != want {
		t.Errorf("LabelOf() = %q, want %q", got, want)
	}
}

func TestMayKeep(t *testing.T) {
	for scenario, c := range map[string]struct {
		id, tenant string
		keys       int
		want       bool
	}{
		"at the limit":                {id: "0", tenant: "shop", keys: MaxTenantKeys, want: true},
		"above the limit":             {id: "0", tenant: "shop", keys: MaxTenantKeys + 1},
		"another tenant is above it":  {id: "0", tenant: "sho", keys: MaxTenantKeys + 1, want: true},
		"the cluster's own namespace": {id: "0", keys: MaxTenantKeys + 1, want: true},
		"the list lacks the key":      {id: "1", keys: 1},
	} {
		var listed []adminapi.Key
		for i := range c.keys {
			listed = append(listed, adminapi.Key{ID: strconv.Itoa(i), Name: Name(ScheduleLabel("shop", "a"), "uid", "")})
		}
		if got := MayKeep(c.id, c.tenant, listed); got != c.want {
			t.Errorf("%s: MayKeep() = %t, want %t", scenario, got, c.want)
		}
	}
}

func TestDistribute(t *testing.T) {
	var many []string
	for i := range 2*BucketsPerKey + 1 {
		many = append(many, strconv.Itoa(i))
	}
	first := adminapi.Key{ID: "first", Buckets: []adminapi.KeyBucket{{ID: "a"}}}
	second := adminapi.Key{ID: "second", Buckets: []adminapi.KeyBucket{{ID: "b"}}}

	for scenario, c := range map[string]struct {
		keys    []adminapi.Key
		buckets []string
		want    []Share
	}{
		"nothing is selected": {keys: []adminapi.Key{first}, want: []Share{{Key: first}}},
		"a bucket keeps its key, and a new one takes the first with room": {
			keys: []adminapi.Key{first, second}, buckets: []string{"b", "c"},
			want: []Share{{Key: first, Buckets: []string{"c"}}, {Key: second, Buckets: []string{"b"}}},
		},
		"a full key is followed by another": {
			buckets: many, want: []Share{{Buckets: many[:200]}, {Buckets: many[200:400]}, {Buckets: many[400:]}},
		},
	} {
		if diff := cmp.Diff(c.want, Distribute(c.keys, c.buckets)); diff != "" {
			t.Errorf("%s: Distribute() (-want +got):\n%s", scenario, diff)
		}
	}
}

func TestChanges(t *testing.T) {
	read := adminapi.Permissions{Read: true}
	write := adminapi.Permissions{Read: true, Write: true}
	all := adminapi.Permissions{Read: true, Write: true, Owner: true}
	changes := func(permissions adminapi.Permissions) []adminapi.PermissionChange {
		if permissions == (adminapi.Permissions{}) {
			return nil
		}
		return []adminapi.PermissionChange{{BucketID: "bucket", KeyID: "key", Permissions: permissions}}
	}

	for scenario, c := range map[string]struct {
		has, want, deny, allow adminapi.Permissions
		isDeselected           bool
	}{
		"new":                {want: read, allow: read},
		"unchanged":          {has: read, want: read},
		"unchanged with all": {has: all, want: all},
		"too little":         {has: read, want: write, allow: write},
		"too much":           {has: all, want: read, deny: adminapi.Permissions{Write: true, Owner: true}},
		"deselected":         {has: all, want: read, isDeselected: true, deny: all},
		"only an alias":      {want: read, isDeselected: true},
	} {
		share := Share{Key: adminapi.Key{ID: "key", Buckets: []adminapi.KeyBucket{{ID: "bucket", Permissions: c.has}}}}
		if !c.isDeselected {
			share.Buckets = []string{"bucket"}
		}

		deny, allow := share.Changes(c.want)

		if !cmp.Equal(deny, changes(c.deny)) {
			t.Errorf("%s: deny = %v, want %v", scenario, deny, c.deny)
		}
		if !cmp.Equal(allow, changes(c.allow)) {
			t.Errorf("%s: allow = %v, want %v", scenario, allow, c.allow)
		}
	}
}

func TestOnlyTheKeyOfAJobBecomesARecord(t *testing.T) {
	label := JobLabel("shop", "restore-1")
	ofJob := Name(label, "uid", "garage/main")
	ofSchedule := Name(ScheduleLabel("shop", "nightly"), "uid", "garage/main")
	for name, want := range map[string]string{
		RecordName(ofJob): label, ofJob: "", RecordName(ofSchedule): "", RecordName(ofJob) + " [marker]": "",
	} {
		if got := RecordedBy(name); got != want {
			t.Errorf("RecordedBy(%q) = %q, want %q", name, got, want)
		}
	}

	old := adminapi.Key{Name: RecordName(ofJob), Expiration: time.Unix(1, 0)}
	if got := Judge(old, ofSchedule, false /* isJournalled */, time.Now()); got != Ignore {
		t.Errorf("the verdict on an old record = %s, want %s", got, Ignore)
	}
}
