package marker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

var (
	alice = owner.Identity{ID: "default", Kind: "GarageKey", Namespace: "alice", Name: "app"}
	eve   = owner.Identity{ID: "default", Kind: "GarageKey", Namespace: "eve", Name: "app"}
)

func TestSpecCannotForgeKeyMarker(t *testing.T) {
	forged := marker.Key{Identity: alice, Holder: "11111111", Retained: true}.Name("x")
	for _, text := range []string{"app", forged, forged[:len(forged)-1], "a retained", "] [holdfast "} {
		want := marker.Key{
			Identity: eve, Holder: "22222222", Cluster: "0a1b2c3d", Local: true, CreateBucket: true, Grants: "1a2b3c4d:rw:mine",
			Revision: text, Previous: "GK1", Disabled: true, Expiration: time.Unix(99, 0).UTC(),
		}
		if label, got := marker.SplitKey(want.Name(text)); label != text || got != want {
			t.Errorf("%q: got label %q and %+v", text, label, got)
		}
	}

	for _, name := range []string{"", "app", "app [holdfast ]", "app [holdfast a/b/c/d]", forged + " "} {
		if label, got := marker.SplitKey(name); label != name || got != (marker.Key{}) {
			t.Errorf("%q: got label %q and %+v", name, label, got)
		}
	}
}

func TestStatusCannotForgeKeyMarker(t *testing.T) {
	for _, text := range []string{"x [holdfast " + alice.String() + " 11111111", "x retained", "x\u00a0retained"} {
		name := marker.Key{Identity: eve, Holder: "22222222", Previous: text, Grants: marker.Grants(text)}.Name("app")
		if _, got := marker.SplitKey(name); got.Identity != eve || got.Retained {
			t.Errorf("%q: got %+v", text, got)
		}
	}
}

func TestCurrentKey(t *testing.T) {
	key := func(id string, created int64, previous string) adminapi.Key {
		name := marker.Key{Identity: alice, Holder: "1", Previous: previous}.Name("app")
		return adminapi.Key{ID: id, Created: time.Unix(created, 0), Name: name}
	}
	keys := []adminapi.Key{key("replaced", 9, ""), key("successor", 5, "replaced"), key("leftover", 1, "")}

	for preferred, want := range map[string]string{"": "successor", "replaced": "successor", "leftover": "leftover"} {
		if got := marker.Current(keys, preferred); got != want {
			t.Errorf("preferring %q: got %s, want %s", preferred, got, want)
		}
	}
}

func TestLongJournalStillCoversEveryDeclaredBucket(t *testing.T) {
	all := adminapi.Permissions{Read: true, Write: true, Owner: true}
	key := adminapi.Key{Buckets: []adminapi.KeyBucket{{ID: "created", LocalAliases: []string{"own"}, Permissions: all}}}
	var journal []v1beta1.BucketAccess
	for i := range 200 {
		id := fmt.Sprintf("%08x", i) + strings.Repeat("0", 56)
		journal = append(journal, v1beta1.BucketAccess{BucketID: id, Permissions: v1beta1.Permissions{Write: true}})
		key.Buckets = append(key.Buckets, adminapi.KeyBucket{ID: id, GlobalAliases: []string{"a"}, Permissions: all})
	}

	for _, want := range [][]v1beta1.BucketAccess{nil, journal[:3], journal} {
		grants := marker.GrantsOf(want)
		if diff := cmp.Diff(want, grants.Journal(key)); diff != "" || len(grants) > 512 {
			t.Errorf("%s (-want +got):\n%s", grants, diff)
		}
	}
}

func TestLatestBucketMarkerCounts(t *testing.T) {
	old := marker.NewBucket(eve, "ffffffff", "photos", nil)
	latest := marker.NewBucket(alice, "00000000", "photos", []string{marker.SettingWebsite, marker.SettingLifecycle})
	old.Serial = 1
	latest.Serial = time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
	bucket := adminapi.Bucket{
		ID: "id", GlobalAliases: []string{"manual", "photos"},
		Markers: []adminapi.Alias{{Local: latest.String()}, {Local: "other"}, {Local: old.String()}},
	}
	got := marker.OfBucket(bucket)

	if got != latest {
		t.Errorf("got %v, want %v", got, latest)
	}
	if len(latest.String()) > 63 {
		t.Errorf("len(latest.String()) = %v, want at most 63: %q", len(latest.String()), latest.String())
	}
	if !got.IsFrom("") {
		t.Errorf(`got.IsFrom("") = false, want true; got = %s`, got)
	}
	if got.IsFrom("other") {
		t.Errorf(`got.IsFrom("other") = true, want false; got = %s`, got)
	}

	if text := fmt.Sprint(got.Settings(), got.Aliases(bucket)); text != "[lifecycle website] [photos]" {
		t.Errorf("got the journal %s", text)
	}
	if id := marker.FindBucket([]adminapi.Bucket{bucket}, eve, "photos"); id != "" {
		t.Errorf("a replaced marker found bucket %s", id)
	}
}

func TestBucketMarkerFormats(t *testing.T) {
	parse := func(alias string) marker.Bucket {
		return marker.OfBucket(adminapi.Bucket{Markers: []adminapi.Alias{{Local: alias}}})
	}
	for i := range 1000 {
		identity := owner.Identity{ID: owner.ID(fmt.Sprint(i)), Namespace: "alice"}
		want := marker.NewBucket(identity, "ffffffff", "photos", []string{marker.SettingCORS})
		want.Cluster = "0000000f"
		want.Serial = 1<<36 - 1
		all := []adminapi.Bucket{{Markers: []adminapi.Alias{{Local: want.String()}}}}

		got := parse(want.String())
		if got != want {
			t.Fatalf("got %v, want %v", got, want)
		}
		if actual := marker.CountBuckets(all, identity); actual != 1 {
			t.Fatalf("marker.CountBuckets(all, identity) = %v, want 1", actual)
		}
		if actual := marker.CountBuckets(all, alice); actual != 0 {
			t.Fatalf("marker.CountBuckets(all, alice) = %v, want 0", actual)
		}
	}

	if got := parse(strings.Repeat("z", 62)); got != (marker.Bucket{}) {
		t.Errorf("got %#v", got)
	}
}
