package policy

import (
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

func TestKeysThatATenantLeavesBehindCount(t *testing.T) {
	of := func(namespace, name string) owner.Identity {
		return owner.Identity{ID: "id", Kind: "GarageKey", Namespace: namespace, Name: name}
	}

	named := func(namespace, name string) string {
		return marker.Key{Identity: of(namespace, name), Holder: "holder"}.Name("label")
	}
	own := named("eve", "app")
	other := named("eve", "other")
	suspended := Suspension{Namespace: "eve"}.Name()

	for name, tc := range map[string]struct {
		names   []string
		id      string
		imports bool
		want    int
	}{
		"other namespaces":     {names: []string{"plain", named("a", "app"), Suspension{Namespace: "a"}.Name()}, id: "1"},
		"another's rotation":   {names: []string{other, other}, want: 1},
		"own rotation":         {names: []string{own, other}, want: -1},
		"a reused name":        {names: []string{own, own, own, own}, want: 3},
		"suspended keys":       {names: []string{own, suspended, suspended}, imports: true, want: 3},
		"a key that is reused": {names: []string{suspended, suspended}, id: "1", imports: true, want: -1},
	} {
		var all []adminapi.Key
		for i, name := range tc.names {
			all = append(all, adminapi.Key{ID: fmt.Sprint(i), Name: name})
		}
		if got := CountKeys(all, of("eve", "app"), tc.id, tc.imports); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}
