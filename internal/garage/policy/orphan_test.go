package policy

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/marker"
)

func TestDecideOrphan(t *testing.T) {
	const late = OrphanGrace
	local, retained := marker.Key{Local: true}, marker.Key{Local: true, Retained: true}
	for name, c := range map[string]struct {
		orphan Orphan
		want   OrphanAction
	}{
		"managed":            {Orphan{Marker: local, IsLocal: true, IsManaged: true, Age: late}, OrphanIgnore},
		"in grace":           {Orphan{Marker: local, IsLocal: true, Age: late - 1}, OrphanWait},
		"after grace":        {Orphan{Marker: local, IsLocal: true, Age: late}, OrphanDisable},
		"blocked resource":   {Orphan{Marker: local, IsLocal: true, HasResource: true, Age: late}, OrphanDisable},
		"already disabled":   {Orphan{Marker: local, IsLocal: true, IsExpired: true, Age: late}, OrphanIgnore},
		"retained":           {Orphan{Marker: retained, IsLocal: true, Age: late}, OrphanIgnore},
		"seen by a handle":   {Orphan{Marker: local, Age: late}, OrphanReport},
		"issued by a handle": {Orphan{IsLocal: true, Age: late}, OrphanReport},
		"reported":           {Orphan{IsReported: true, Age: late}, OrphanIgnore},
		"record of a copy":   {Orphan{HasRecord: true, Age: late}, OrphanReport},
		"revoked by hand":    {Orphan{HasRecord: true, IsExpired: true, Age: late}, OrphanForget},

		"deleted":              {Orphan{HasRecord: true, IsDeleted: true}, OrphanDisable},
		"deleted, in grace":    {Orphan{HasRecord: true, IsDeleted: true, IsExpired: true, Age: late - 1}, OrphanWait},
		"deleted, after grace": {Orphan{HasRecord: true, IsDeleted: true, IsExpired: true, Age: late}, OrphanDelete},
		"deleted import": {
			Orphan{Marker: marker.Key{Imported: true}, HasRecord: true, IsDeleted: true, IsExpired: true, Age: late},
			OrphanForget,
		},
		"deleted and back":    {Orphan{HasRecord: true, IsDeleted: true, HasResource: true}, OrphanWait},
		"deleted and blocked": {Orphan{HasRecord: true, IsDeleted: true, HasResource: true, Age: late}, OrphanDisable},
		"taken back":          {Orphan{HasRecord: true, HasResource: true, IsManaged: true}, OrphanForget},
	} {
		if got := DecideOrphan(c.orphan); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestManages(t *testing.T) {
	own, earlier := marker.Key{Holder: "own"}, marker.Key{Holder: "earlier"}
	for name, c := range map[string]struct {
		marked marker.Key
		at     Location
		want   bool
	}{
		"held":                         {own, LocationHere, true},
		"held through another handle":  {own, LocationUnknown, true},
		"replaced before a take-back":  {earlier, LocationHere, true},
		"imported by an earlier one":   {marker.Key{Holder: "earlier", Imported: true}, LocationHere, false},
		"recreated in another cluster": {earlier, LocationUnknown, false},
		"moved by its GarageCluster":   {own, LocationElsewhere, false},
	} {
		if got := Manages(c.marked, "own", c.at); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
