package policy

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
)

func TestDecideOrphan(t *testing.T) {
	const late = OrphanGrace
	local := marker.Key{Local: true}
	retained := marker.Key{Local: true, Retained: true}
	for name, c := range map[string]struct {
		orphan Orphan
		want   OrphanAction
	}{
		"managed": {
			orphan: Orphan{Marker: local, IsLocal: true, IsManaged: true, Age: late},
			want:   OrphanIgnore,
		},
		"in grace":    {orphan: Orphan{Marker: local, IsLocal: true, Age: late - 1}, want: OrphanWait},
		"after grace": {orphan: Orphan{Marker: local, IsLocal: true, Age: late}, want: OrphanDisable},
		"blocked resource": {
			orphan: Orphan{Marker: local, IsLocal: true, HasResource: true, Age: late},
			want:   OrphanDisable,
		},
		"already disabled": {
			orphan: Orphan{Marker: local, IsLocal: true, IsExpired: true, Age: late},
			want:   OrphanIgnore,
		},
		"retained":           {orphan: Orphan{Marker: retained, IsLocal: true, Age: late}, want: OrphanIgnore},
		"seen by a handle":   {orphan: Orphan{Marker: local, Age: late}, want: OrphanReport},
		"issued by a handle": {orphan: Orphan{IsLocal: true, Age: late}, want: OrphanReport},
		"reported":           {orphan: Orphan{IsReported: true, Age: late}, want: OrphanIgnore},
		"record of a copy":   {orphan: Orphan{HasRecord: true, Age: late}, want: OrphanReport},
		"revoked by hand":    {orphan: Orphan{HasRecord: true, IsExpired: true, Age: late}, want: OrphanForget},

		"deleted": {orphan: Orphan{HasRecord: true, IsDeleted: true}, want: OrphanDisable},
		"deleted, in grace": {
			orphan: Orphan{HasRecord: true, IsDeleted: true, IsExpired: true, Age: late - 1},
			want:   OrphanWait,
		},
		"deleted, after grace": {
			orphan: Orphan{HasRecord: true, IsDeleted: true, IsExpired: true, Age: late},
			want:   OrphanDelete,
		},
		"deleted import": {
			orphan: Orphan{Marker: marker.Key{Imported: true}, HasRecord: true, IsDeleted: true, IsExpired: true, Age: late},
			want:   OrphanForget,
		},
		"deleted and back": {orphan: Orphan{HasRecord: true, IsDeleted: true, HasResource: true}, want: OrphanWait},
		"deleted and blocked": {
			orphan: Orphan{HasRecord: true, IsDeleted: true, HasResource: true, Age: late},
			want:   OrphanDisable,
		},
		"reclaimed": {orphan: Orphan{HasRecord: true, HasResource: true, IsManaged: true}, want: OrphanForget},
	} {
		if got := DecideOrphan(c.orphan); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestManages(t *testing.T) {
	own := marker.Key{Holder: "own"}
	earlier := marker.Key{Holder: "earlier"}
	for name, c := range map[string]struct {
		marked marker.Key
		at     Location
		want   bool
	}{
		"held":                        {marked: own, at: LocationHere, want: true},
		"held through another handle": {marked: own, at: LocationUnknown, want: true},
		"replaced before a reclaim":   {marked: earlier, at: LocationHere, want: true},
		"imported by an earlier one": {
			marked: marker.Key{Holder: "earlier", Imported: true},
			at:     LocationHere,
			want:   false,
		},
		"recreated in another cluster": {marked: earlier, at: LocationUnknown, want: false},
		"moved by its GarageCluster":   {marked: own, at: LocationElsewhere, want: false},
	} {
		if got := Manages(c.marked, "own", c.at); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
